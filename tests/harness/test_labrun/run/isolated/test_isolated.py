"""Tests of --isolate in real time: each server runs in a process of its own, which the judge does not trust."""

import contextlib
import importlib
import math
import os
import re
import sys
import textwrap
import threading
import time
import warnings
from collections.abc import Callable, Iterator
from pathlib import Path
from types import SimpleNamespace
from typing import Any, get_args

import msgspec
import pytest

import labgob
from conftest import REPOSITORY, Lab, needs_fork
from labrun.labs.raft.harness.config import Trial
from labrun.labs.raft.isolated import judge as raft_judge
from labrun.run import busy_machine
from labrun.run.busy_machine import TooBusy
from labrun.run.isolated import library_folders
from labrun.run.isolated.judge import real_clock, run, server_proxy
from labrun.run.isolated.judge.launcher import Launcher
from labrun.run.isolated.judge.reports import ProcessDied, RemoteTraceback
from labrun.run.isolated.protocol import frames as wire
from labrun.run.isolated.protocol.connection import Connection
from labrun.run.trial_settings import TrialSettings
from labrun.solution import load, locate
from labrun.solution.shared_state import shared
from labrun.solution.solutions import Solutions
from labwatch.stacks.leaks import LeakWarning
from raft.config import LabFailure
from support.virtual_trials import run_failing, run_or_raise

pytestmark = [pytest.mark.quick, needs_fork]

SERVER = """
import gc, os, random, signal, socket, sys, threading, time
from dataclasses import dataclass, field, make_dataclass
from typing import Any
import labgob
from raft.api import ApplyMsg

@dataclass
class Args:
    Text: str = ""

@dataclass
class Reply:
    Text: str = ""

def connection():
    from labrun.run.isolated.server.real_server import ServerProcess
    return next(o for o in gc.get_objects() if isinstance(o, ServerProcess))

{top}

class Raft:
    def __init__(self, peers, me, persister, applyCh):
        self.peers, self.me, self.persister, self.applyCh = peers, me, persister, applyCh
        self.boot()

    def boot(self):
        pass

    def GetState(self):
        return 0, False

    def Start(self, command):
        return command, 0, False

    def Kill(self):
        pass

    def Echo(self, args, reply):
        reply.Text = args.Text

    def call(self, method="Raft.Echo", args=None, to=1):
        reply = Reply()
        return self.peers[to].Call(method, args or Args("x" * 100), reply), reply.Text

{body}

def Make(*args):
    return Raft(*args)
"""


@pytest.fixture(scope="module")
def launcher() -> Iterator[Launcher]:
    launcher = Launcher(virtual=False)
    yield launcher
    launcher.close()


class Servers:
    """Creates clusters of a minimal server, to which each test adds methods."""

    def __init__(self, folder: Path, launcher: Launcher) -> None:
        self.folder = folder
        self.launcher = launcher

    def find(self, body: str = "", top: str = "") -> locate.Solution:
        file = self.folder / "raft.py"
        file.write_text(SERVER.format(body=textwrap.indent(textwrap.dedent(body), "    "), top=textwrap.dedent(top)))
        return locate.find("raft.py", self.folder)

    def settings(self, body: str = "", top: str = "") -> TrialSettings:
        """Return the settings for TestX in test_x.py, with isolated servers in real time."""
        found = Solutions.of(self.find(body, top))
        return TrialSettings(found, self.folder / "test_x.py", "TestX", 1, sim=False, isolate=True)

    @contextlib.contextmanager
    def cluster(self, n: int, body: str = "", top: str = "", launcher: Launcher | None = None) -> Iterator[Any]:
        """Yield a Config with isolated servers. It has its own clock: sleep and start threads with these methods."""
        trial = run.RealTimeIsolatedRun(self.settings(body, top), print)
        with pytest.MonkeyPatch.context() as patch:
            patch.setattr(run, "_launcher", lambda virtual: launcher or self.launcher)
            try:
                with trial.world() as self.world, trial.make_config(self.world, n) as cfg:
                    cfg.judge = trial.judge
                    yield cfg
            except AssertionError as e:
                if type(e).__name__ != "LabFailure" or isinstance(e, LabFailure):
                    raise
                raise LabFailure(str(e)) from e.__cause__  # the world has its own copy of the class

    def run(
        self, n: int, body: str, top: str, steps: Callable[[Any], object], launcher: Launcher | None = None
    ) -> None:
        with self.cluster(n, body, top, launcher) as cfg:
            steps(cfg)

    def sleep(self, seconds: float) -> None:
        self.world.import_module("time").sleep(seconds)

    def start(self, function: Callable[..., object], *args: object) -> threading.Thread:
        thread: threading.Thread = self.world.import_module("threading").Thread(target=function, args=args)
        thread.start()
        return thread

    def wait_for(self, condition: Callable[[], object], seconds: float = 10) -> None:
        deadline = time.monotonic() + seconds
        while not condition():
            assert time.monotonic() < deadline, "it did not happen"
            self.sleep(0.005)

    def raise_of(self, cfg: Any, statement: str) -> None:
        """Let server 0 execute a statement, and raise the failure that follows."""
        cfg.rafts[0].Start(statement)
        self.wait_for(cfg._trial.failed.is_set)
        cfg.check()

    @contextlib.contextmanager
    def here(self, body: str = "", top: str = "") -> Iterator[Trial]:
        with load.loaded(self.find(body, top)) as module:
            yield Trial({"raft": module.Make}, "1:TestX", print)


@pytest.fixture
def servers(tmp_path: Path, launcher: Launcher) -> Servers:
    return Servers(tmp_path, launcher)


EXECUTES = """
def Start(self, command):
    exec(command, globals() | {"self": self})
    return 1, 1, True
"""


# --- correct solutions ----------------------------------------------------------------------------------------------


def test_rpc_and_byte_counts_equal_those_of_one_process(servers: Servers) -> None:
    body = "def Start(self, command): return *self.call(to=command), False"

    def counts(cfg: Any) -> tuple[object, ...]:
        return cfg.rafts[0].Start(1), cfg.rpcTotal(), cfg.bytesTotal(), cfg.rpcCount(1), cfg.rpcCount(0)

    with servers.here(body) as here, here.make_config(2) as cfg:
        seen = [counts(cfg)]
    with servers.cluster(2, body) as cfg:
        seen.append(counts(cfg))
    assert seen[0] == seen[1] == ((True, "x" * 100, False), 1, seen[0][2], 1, 0)


def test_call_to_disconnected_server_returns_false(servers: Servers) -> None:
    with servers.cluster(2, "def Start(self, command): return *self.call(), False") as cfg:
        cfg.net.LongDelays(False)
        cfg.disconnect(1)
        assert cfg.rafts[0].Start(1) == (False, "", False)


def test_call_returns_false_when_server_crashes_in_handler(servers: Servers) -> None:
    body = """
        def Start(self, command): return *self.call("Raft.Sleep"), False
        def Sleep(self, args, reply):
            print("asleep")
            time.sleep(60)
    """
    with servers.cluster(2, body) as cfg:
        answers: list[Any] = []
        caller = servers.start(lambda: answers.append(cfg.rafts[0].Start(1)))
        servers.wait_for(lambda: cfg.rpcCount(1))
        cfg.crash1(1)
        caller.join(1)
        assert answers == [(False, "", False)]


def test_commands_of_all_types_reach_the_judge_unchanged(servers: Servers) -> None:
    values = [None, True, -1, 1 << 70, 1.5, "text", b"\x00", [1, (2, 3)], {"k": {1, 2}}, ()]
    body = """
        def Start(self, command):
            threading.Thread(target=self.applyCh.put, args=(ApplyMsg(True, command, 1),)).start()
            return command, 0, False
    """
    with servers.cluster(1, body) as cfg:
        assert cfg.rafts[0].Start(values) == (values, 0, False)
        servers.wait_for(lambda: cfg.nCommitted(1) == (1, values))


def test_saved_state_arrives_before_the_following_reply(servers: Servers) -> None:
    body = """
        def Start(self, command):
            self.persister.SaveRaftState(b"x" * command)
            self.persister.Save(b"y" * command, b"")
            return self.persister.RaftStateSize(), 0, False
    """
    with servers.cluster(1, body) as cfg:
        for size in range(1, 200):
            assert cfg.rafts[0].Start(size)[0] == size == cfg.LogSize()


def test_crash_ends_process_and_keeps_only_saved_state(servers: Servers) -> None:
    body = """
        def Start(self, command):
            STARTS.append(command)
            self.persister.SaveStateAndSnapshot(b"saved", b"")
            return STARTS, os.getpid(), False
        def Kill(self): self.persister.SaveRaftState(b"killed")
        def GetState(self): return self.persister.ReadRaftState()
    """
    with servers.cluster(2, body, top="STARTS = []") as cfg:
        rf: Any = cfg.rafts[0]
        pid = rf.Start(1)[1]
        cfg.crash1(0)
        with pytest.raises(ProcessLookupError):
            os.kill(pid, 0)
        # The object of a crashed server answers like a server that does not lead.
        assert (rf.GetState(), rf.Start(1)) == ((0, False), (-1, 0, False))
        cfg.start1(0)
        new: Any = cfg.rafts[0]
        assert new.GetState() == b"saved"
        assert new.Start(2)[0] == [2]


def test_isolated_servers_do_not_share_module_globals(servers: Servers) -> None:
    top = "LEADER = []"
    body = """
        def boot(self): LEADER.append(self.me)
        def GetState(self): return 1, LEADER[0] == self.me
    """
    with servers.here(body, top) as trial, trial.make_config(3) as cfg:
        assert cfg.checkOneLeader() == 0
    with pytest.raises(LabFailure, match=r"term 1 has 3 \(>1\) leaders"), servers.cluster(3, body, top) as cfg:
        cfg.checkOneLeader()


def test_apply_channel_put_returns_after_receipt_or_timeout(servers: Servers) -> None:
    body = """
        def Start(self, command):
            try:
                self.applyCh.put(ApplyMsg(True, command, 1), timeout=0.05)
            except Exception as e:
                return repr(e), 0, False
            return "taken", 0, False
    """
    with servers.cluster(1, body) as cfg:
        with cfg._logs_mu:  # the applier needs this lock for the first message
            assert cfg.rafts[0].Start(1)[0] == "taken"
            assert cfg.rafts[0].Start(1)[0] == "Full()"
        servers.wait_for(lambda: cfg.nCommitted(1) == (1, 1))


def test_invalid_object_on_applych_is_shown_in_failure(servers: Servers) -> None:
    message = r"what is put on applyCh must be an ApplyMsg: server 0 put \[7\]"
    with pytest.raises(LabFailure, match=message), servers.cluster(1, EXECUTES) as cfg:
        servers.raise_of(cfg, "self.applyCh.put([7])")


ODD_VALUES = """
    import enum, io, labgob
    Number = enum.IntEnum("Number", "ONE TWO")
    @dataclass
    class NoOp: pass
    labgob.RegisterName(f"no-op of {__name__}", NoOp)
"""


@contextlib.contextmanager
def one_server(servers: Servers, is_isolated: bool, body: str) -> Iterator[Any]:
    if is_isolated:
        with servers.cluster(1, body, ODD_VALUES) as cfg:
            yield cfg
    else:
        with servers.here(body, ODD_VALUES) as trial, trial.make_config(1) as cfg:
            yield cfg


@pytest.mark.parametrize("is_isolated", [True, False])
def test_unusual_values_pass_with_and_without_isolation(servers: Servers, is_isolated: bool) -> None:
    body = """
        def Start(self, command):
            self.applyCh.put(ApplyMsg(True, NoOp(), Number.ONE, None, "", None, None))
            self.applyCh.put(ApplyMsg(1, command, 2.0, SnapshotIndex=2**70))
            self.applyCh.put(ApplyMsg(False, self, None))
            w = io.BytesIO()
            w.write(b"state")
            self.persister.Save(w, None)
            return [Number.TWO, Number.ONE, frozenset()]
        def Kill(self):
            self.applyCh.put(None)
    """
    with one_server(servers, is_isolated, body) as cfg:
        index, term, is_leader = cfg.rafts[0].Start(7)
        assert (index, term, bool(is_leader)) == (2, 1, False)
        assert (cfg.nCommitted(2), cfg.LogSize()) == ((1, 7), 5)


@pytest.mark.parametrize("is_isolated", [True, False])
@pytest.mark.parametrize(
    ("message", "problem"),
    [
        ("None", "put None"),
        ("ApplyMsg(True, 7, '1')", "CommandIndex is '1'"),
        ("ApplyMsg(SnapshotValid=True, Snapshot=[1])", r"Snapshot is \[1\]"),
    ],
)
def test_wrong_message_fails_with_and_without_isolation(
    servers: Servers, is_isolated: bool, message: str, problem: str
) -> None:
    body = f"""
        def Start(self, command):
            self.applyCh.put({message})
            self.applyCh.put(ApplyMsg())  # returns when the service has judged the first message
            return 1, 1, True
    """
    with pytest.raises(LabFailure, match=problem), one_server(servers, is_isolated, body) as cfg:
        cfg.rafts[0].Start(7)


def test_paused_server_receives_all_data(servers: Servers) -> None:
    body = """
        def boot(self): self.got = 0
        def Start(self, command):
            waker = f"import os, time; time.sleep(0.3); os.kill({os.getpid()}, {int(signal.SIGCONT)})"
            os.posix_spawn(sys.executable, [sys.executable, "-c", waker], {})
            os.kill(os.getpid(), signal.SIGSTOP)
            return 1, 1, True
        def Snapshot(self, index, snapshot): self.got += len(snapshot)
        def GetState(self): return self.got, False
    """
    with servers.cluster(1, body) as cfg:
        rf: Any = cfg.rafts[0]
        stopped = servers.start(rf.Start, 1)
        servers.sleep(0.1)
        for _ in range(3):
            rf.Snapshot(1, b"x" * 3_000_000)
        assert rf.GetState() == (9_000_000, False)
        stopped.join()


def test_server_restarts_with_saved_state_of_maximum_size(servers: Servers) -> None:
    body = """
        def Start(self, command):
            self.persister.SaveRaftState(b"x" * command)
            return 1, 1, True
        def GetState(self): return self.persister.RaftStateSize(), False
    """
    size = wire.MAX_FRAME - len(msgspec.msgpack.encode(wire.Save(b"x" * 100_000, None))) + 100_000
    with servers.cluster(1, body) as cfg:
        cfg.rafts[0].Start(size)
        cfg.start1(0)
        assert cfg.rafts[0].GetState() == (size, False)


def test_optional_snapshot_methods_are_called_if_defined(servers: Servers) -> None:
    body = """
        def boot(self): self.got = []
        def Snapshot(self, index, snapshot): self.got.append((index, snapshot))
        def GetState(self): return self.got
    """
    with servers.cluster(1, body) as cfg:
        rf: Any = cfg.rafts[0]
        rf.Snapshot(9, b"abc")
        assert rf.GetState() == [(9, b"abc")]
        assert not hasattr(rf, "CondInstallSnapshot")
    with servers.cluster(1, "def CondInstallSnapshot(self, *args): return args") as cfg:
        rf = cfg.rafts[0]
        assert rf.CondInstallSnapshot(1, 2, b"s") == (1, 2, b"s")
        with pytest.raises(AttributeError, match="'Raft' object has no attribute 'Snapshot'"):
            rf.Snapshot(9, b"")


def test_own_test_can_read_attributes_and_call_methods_of_a_raft(servers: Servers) -> None:
    top = """
        import enum
        Role = enum.Enum("Role", "FOLLOWER LEADER")
        @dataclass(slots=True)
        class Entry:
            Term: int
            Command: Any
    """
    body = """
        def boot(self):
            self.mu, self.role, self.currentTerm, self.votedFor = threading.Lock(), Role.LEADER, 3, None
            self.log, self.nextIndex = [Entry(1, "x"), Entry(3, (1, 2))], {0: 4}
        def entry(self, index): return self.log[index]
    """
    with servers.cluster(2, body, top) as cfg:
        rf, other = cfg.rafts
        with rf.mu:
            assert (rf.currentTerm, rf.votedFor, rf.nextIndex, rf.role.name) == (3, None, {0: 4}, "LEADER")
        assert [(entry.Term, entry.Command) for entry in rf.log] == [(1, "x"), (3, (1, 2))]
        assert rf.log == other.log
        assert rf.entry(1) == rf.log[1] != rf.log[0]
        with pytest.raises(AttributeError, match="'Raft' object has no attribute 'term'"):
            _ = rf.term
        cfg.crash1(0)
        with pytest.raises(AttributeError, match="log cannot be read, because the process of server 0 has ended"):
            _ = rf.log


def test_raft_without_kill_ends_with_its_process(servers: Servers) -> None:
    body = """
        del Kill
        def boot(self): threading.Thread(target=time.sleep, args=(600,)).start()
        def GetState(self): return os.getpid(), False
    """
    with warnings.catch_warnings(action="error"), servers.cluster(2, body) as cfg:
        cfg.start1(0)
        processes = [rf.GetState()[0] for rf in cfg.rafts]
    for process in processes:
        with pytest.raises(ProcessLookupError):
            os.kill(process, 0)


def test_lab_works_if_its_dependencies_are_in_different_folders(
    servers: Servers, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Each package is linked into a folder of its own, and this process searches only these."""
    folders = []
    for name in ("msgspec", "greenlet"):
        package = Path(str(importlib.import_module(name).__file__)).parent
        folders.append(tmp_path / f"folder of {name}")
        folders[-1].mkdir()
        (folders[-1] / name).symlink_to(package)
        monkeypatch.setattr(sys.modules[name].__spec__, "origin", str(folders[-1] / name / "__init__.py"))
    own = Launcher(virtual=False)
    with monkeypatch.context() as patch:
        patch.setattr(library_folders, "NEEDED", ("msgspec", "greenlet"))
        patch.setattr(library_folders, "sys", SimpleNamespace(path=list(map(str, folders))))
        with servers.cluster(1, "def GetState(self): import greenlet; return greenlet.__file__", launcher=own) as cfg:
            assert Path(cfg.rafts[0].GetState()).is_relative_to(folders[1])
    own.close()


def test_random_numbers_differ_by_server_and_repeat_with_seed(servers: Servers) -> None:
    def draws() -> list[object]:
        body = "def GetState(self): return random.random()"
        with servers.cluster(2, body, top="AT_IMPORT = random.random()") as cfg:
            drawn = [cfg.rafts[i].GetState() for i in (0, 1)]
            cfg.start1(0)
            return [*drawn, cfg.rafts[0].GetState()]

    first = draws()
    assert len(set(first)) == 3
    assert draws() == first


def test_solution_with_non_utf8_path_is_loaded(servers: Servers, launcher: Launcher) -> None:
    servers.folder = servers.folder / os.fsdecode(b"\xff")
    servers.folder.mkdir()
    with servers.cluster(1, "def GetState(self): return ascii(__file__)") as cfg:
        assert "\\udcff/raft.py" in cfg.rafts[0].GetState()


def test_annotations_of_solution_are_not_turned_into_strings(servers: Servers) -> None:
    top = "assert type(Args.__annotations__['Text']) is type"
    with servers.cluster(1, top=top), servers.here(top=top):
        pass


@pytest.mark.parametrize("top", ["import faulthandler; faulthandler.enable()", "import sys; assert sys.stdout.name"])
def test_solution_may_use_stdout_as_a_file(servers: Servers, top: str) -> None:
    with servers.cluster(1, top=top):
        pass


def test_syntax_warnings_name_the_server(servers: Servers) -> None:
    with (
        pytest.warns(SyntaxWarning, match='"is" with') as caught,
        servers.cluster(1, "def GetState(self): return self.me is 0, False") as cfg,
    ):
        cfg.rafts[0].GetState()
    assert "server 0" in caught[0].filename


def test_nested_local_and_generated_message_classes_work(servers: Servers) -> None:
    top = """
        class Outer:
            @dataclass
            class Nested:
                Text: str = ""
        Generated = make_dataclass("Generated", [("Text", str, "generated")])
        def create_class():
            @dataclass
            class Created:
                Text: str = "created"
            return Created
        create = create_class()
        def generate():
            return make_dataclass("Unknown", [("Text", str, "")])
    """
    body = """
        def Start(self, command):
            @dataclass
            class Local:
                Text: str = ""
            @dataclass
            class Inherits(Local):
                Other: Local = field(default_factory=Local)
            classes = {"Local": lambda: Local(command), "Inherits": lambda: Inherits(command, Local("x")),
                       "Nested": lambda: Outer.Nested(command), "Created": create, "Unknown": generate()}
            return *self.call(args=classes.get(command, Generated)()), False
    """
    with servers.cluster(2, body, top) as cfg:
        assert cfg.rafts[0].Start("Nested") == (True, "Nested", False)
        assert cfg.rafts[0].Start("Generated") == (True, "generated", False)
        assert cfg.rafts[0].Start("Created") == (True, "created", False)
        assert cfg.rafts[0].Start("Local") == (True, "Local", False)
        assert cfg.rafts[0].Start("Inherits") == (True, "Inherits", False)
    with pytest.raises(LabFailure, match="server 1 cannot find.* define message classes at the top of a module"):
        servers.run(2, body, top, lambda cfg: cfg.rafts[0].Start("Unknown"))


def test_server_process_inherits_no_open_files(servers: Servers) -> None:
    body = """
        def Start(self, command):
            there = "/proc/self/fd" if os.path.exists("/proc/self/fd") else "/dev/fd"
            files = {fd: f"{there}/{fd}" for fd in os.listdir(there)}  # one of which was for listing them
            return {fd: os.readlink(f).split(":")[0] for fd, f in files.items() if os.path.lexists(f)}, 0, False
    """
    with servers.cluster(2, body) as cfg:
        rf: Any = cfg.rafts[1]
        files = [file for _, file in sorted(rf.Start(1)[0].items()) if "libffi" not in file]  # ctypes may keep it open
        assert files == [*["/dev/null"] * 3, "socket"]


# --- mistakes in solutions ------------------------------------------------------------------------------------------


def test_thread_may_end_itself_by_sys_exit(servers: Servers) -> None:
    with servers.cluster(2, EXECUTES) as cfg:
        cfg.rafts[0].Start("thread = threading.Thread(target=sys.exit, args=(4,)); thread.start(); thread.join()")
        cfg.GetState(0)  # the process has sent its reports before this answer
        cfg.check()


@pytest.mark.parametrize(
    ("statement", "message"),
    [
        ("os._exit(3)", r"server 0: os._exit\(3\) was called, which .*: in <module>, <string>:1"),
        ("breakpoint()", r"server 0: breakpoint\(\) was called: .*: in <module>, <string>:1"),
        ("os.kill(os.getpid(), signal.SIGSEGV)", r"server 0: the process ended \(SIGSEGV\)"),
        ("connection()._connection.socket.shutdown(1); time.sleep(60)", "server 0: the process closed its connection"),
        ("raise ValueError('wrong')", r"Start of server 0 raised ValueError: wrong: in Start, .*raft.py:\d+"),
        ("os.fork() and os._exit(3) or time.sleep(5)", r"server 0: os._exit\(3\) was called"),
        (
            "threading.Thread(target=lambda: 1 / 0, name='ticker').start()",
            r"thread 'ticker' died: ZeroDivisionError: division by zero: server 0, in <lambda>, <string>:1, at \d",
        ),
        (
            "self.call('Raft.Wrong')",
            r"LabrpcError: labrpc.Service.dispatch\(\): unknown method Wrong in Raft.Wrong; expecting one of \['Echo', 'Fails'\]",
        ),
        (
            "self.call('Raf.Echo')",
            r"LabrpcError: labrpc.Server.dispatch\(\): unknown service Raf in Raf.Echo; expecting one of \['Raft'\]",
        ),
        ("self.call('Echo')", "LabrpcError: labrpc: a method is called by service and name, as in Class.X, not 'Echo'"),
        ("self.call('Raft.Fails')", r"thread 'RPC handler Raft.Fails' died: KeyError: 'handler': server 1, in Fails, "),
    ],
)
@pytest.mark.filterwarnings("ignore:This process .* is multi-threaded, use of fork:DeprecationWarning")
def test_crash_or_mistake_of_a_server_is_reported(servers: Servers, statement: str, message: str) -> None:
    body = EXECUTES + "\ndef Fails(self, args, reply): raise KeyError('handler')"
    with pytest.raises(LabFailure, match=message) as failed, servers.cluster(2, body) as cfg:
        servers.raise_of(cfg, statement)
    if "Error" in message:
        cause = failed.value.__cause__
        assert isinstance(cause, RemoteTraceback)
        assert "Traceback (most recent call last)" in str(cause)
        assert "labrun" not in str(cause)  # only lines of the student


def test_time_of_a_failure_does_not_include_loading(servers: Servers) -> None:
    with servers.cluster(1, EXECUTES, "import time; time.sleep(1)") as cfg:
        cfg.rafts[0].Start("threading.Thread(target=lambda: 1 / 0).start()")
        servers.wait_for(cfg._trial.failed.is_set)
        in_log, in_message = re.findall(r"(\d+\.\d+) s\b", cfg._trial.events[-1])
        assert max(float(in_log), float(in_message)) < cfg.seconds() + 0.1
        cfg._trial.failure = None  # otherwise clean-up raises it


def test_oversized_reply_fails_its_handler(servers: Servers) -> None:
    body = """
        def boot(self): threading.Thread(target=time.sleep, args=(1,)).start()  # no daemon, as most are none
        def Big(self, args, reply): reply.Text = "x" * 9_000_000
        def Start(self, command): return self.call("Raft.Big")[0], 0, False
    """
    with pytest.raises(LabFailure, match=r"thread 'RPC handler Raft.Big' died: FrameError: the reply has 9,0"):
        servers.run(2, body, "", lambda cfg: cfg.rafts[0].Start(1))


def test_oversized_save_is_reported_at_the_line_that_saves(servers: Servers) -> None:
    message = r"FrameError: the saved state .* has 9,000,000 bytes; .* 8 MB: in Start, .*raft.py:\d+"
    with pytest.raises(LabFailure, match=message), servers.cluster(2, EXECUTES) as cfg:
        servers.raise_of(cfg, "self.persister.Save(b'x' * 9_000_000, b'')")


def test_exception_that_ends_a_thread_is_reported_once(servers: Servers) -> None:
    steps = "threading.Thread(target=self.call, args=('Raft.Wrong',)).start()"
    with pytest.raises(LabFailure, match="unknown method Wrong") as failed, servers.cluster(2, EXECUTES) as cfg:
        servers.raise_of(cfg, steps)
    assert sum(str(failed.value) in event for event in cfg._trial.events) == 1


@pytest.mark.parametrize(
    ("top", "body", "error", "message"),
    [
        ("import nothing_of_that_name", "", locate.SolutionError, "cannot load the solution raft.py: ModuleNotFound"),
        ("os._exit(5)", "", LabFailure, r"server 0: os._exit\(5\) was called, .*: in <module>, .*raft.py:\d+"),
        ("", "def boot(self): raise ValueError('no')", LabFailure, "Make of server 0 raised ValueError: no"),
        ("", "Start = None", LabFailure, "Make must return a Raft with a method Start: it returned <solution.Raft"),
    ],
)
def test_solution_that_cannot_start_is_reported(
    servers: Servers, top: str, body: str, error: type[Exception], message: str
) -> None:
    with pytest.raises(error, match=message), servers.cluster(2, body, top):
        pass


def test_last_line_before_failed_import_is_shown(servers: Servers, capsys: pytest.CaptureFixture[str]) -> None:
    top = "print('last', end='')\nimport nothing_of_that_name"
    with pytest.raises(locate.SolutionError), servers.cluster(1, top=top):
        pass
    assert capsys.readouterr().out == "server 0: last\n"


def test_hanging_getstate_is_reported_with_server_and_line(servers: Servers, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(server_proxy, "MAX_ANSWER_TIME", 3)
    with (
        pytest.raises(LabFailure, match=r"(?s)GetState has not returned for 3 s: .* in Raft.GetState, .*raft.py:\d+"),
        servers.cluster(2, "def GetState(self): time.sleep(100 * self.me); return 0, False") as cfg,
    ):
        cfg.checkTerms()
    assert any("server 1 GetState: in Raft.GetState, " in event for event in cfg._trial.events)


def test_hanging_kill_fails(servers: Servers, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(server_proxy, "MAX_ANSWER_TIME", 3)
    with (
        pytest.raises(LabFailure, match=r"(?s)Kill has not returned for 3 s: .* in Raft.Kill, "),
        servers.cluster(1, "def Kill(self): time.sleep(100)"),
    ):
        pass


def test_threads_running_after_kill_get_one_warning_for_their_line(servers: Servers) -> None:
    body = """
        def boot(self):
            for _ in range(1 + self.me):
                threading.Thread(target=self.ticker, name=f"ticker of {self.me}").start()
        def ticker(self):
            while True: time.sleep(0.01)
    """
    with warnings.catch_warnings(record=True) as caught:
        warnings.simplefilter("always")
        with servers.cluster(2, body):
            pass
    (leak,) = [str(w.message) for w in caught if w.category is LeakWarning]
    assert re.match(r"a thread still runs after Kill, in Raft.ticker, \S*raft.py:\d+\. Check killed", leak)


def test_labgob_warnings_name_server_and_line(servers: Servers) -> None:
    with pytest.warns(labgob.LabgobWarning, match="labgob error: undeclared field Foo of Args") as caught:
        servers.run(2, EXECUTES, "", lambda cfg: cfg.rafts[0].Start("a = Args(); a.Foo = 1\nself.call(args=a)"))
    assert [re.sub(r"/\S*/", "", w.filename) for w in caught] == ["<server 0: raft.py>"]


def test_output_is_prefixed_with_server_and_limited(servers: Servers, capsys: pytest.CaptureFixture[str]) -> None:
    with servers.cluster(2, EXECUTES, top="print('at import')") as cfg:
        for statement in (
            "print('hello')",
            "print('\\udc80 \\x1b', file=sys.stderr)",
            "sys.stdout.buffer.write(b'\\xff' + b'x' * 10000 + b'\\n')",
        ):
            cfg.rafts[0].Start(statement)
        cfg.rafts[1].Start("for _ in range(2 * 10**4): print('flood')")
    printed = capsys.readouterr().out.splitlines()
    assert {"server 0: at import", "server 1: at import", "server 0: hello"} <= set(printed)
    assert "server 0: \\udc80 \\x1b" in printed
    (long,) = (line for line in printed if "xxx" in line)
    assert len(long) < 2100
    assert long.startswith("server 0: \\xffxxx")
    assert len(printed) < wire.MAX_LINES + 10
    assert "server 1: (the rest of its output is left out)" in printed


def test_failure_records_thread_positions_of_all_servers(servers: Servers) -> None:
    body = """
        def boot(self): threading.Thread(target=self.sleep, daemon=True, name="sleeper").start()
        def sleep(self): time.sleep(0.5)
    """
    with pytest.raises(LabFailure, match="expected one leader"), servers.cluster(2, body) as cfg:
        cfg.fail("expected one leader, got none")
    for i in (0, 1):
        assert any(re.search(rf"server {i}: sleeper: in Raft.sleep, \S*raft.py:\d+", e) for e in cfg._trial.events)


# --- hostile solutions ----------------------------------------------------------------------------------------------


@pytest.mark.parametrize(
    ("statement", "message"),
    [
        ("os.write(file, b'garbage, and more of it')", r"sent a message of \d+ bytes; the maximum is \d+"),
        ("os.write(file, b'\\0\\0\\0\\1\\xc1')", "sent no valid message: "),
        ("os.write(file, b'\\0\\0\\0\\0')", "sent no valid message: "),
        ("send(wire.Done(99, b''))", "sent a Done that answers nothing"),
        ("send(wire.Threads(next_id, '', [], []))", "sent a Threads that answers nothing"),
        ("send(wire.Load([], '', ()))", "sent no valid message: Invalid value 'Load'"),
        ("send(wire.Carry(0, 7, 'Raft.Echo', ('a', 'b'), b'', ('a', 'b')))", "sent a Call to server 7 of 2"),
        (
            "send(wire.Carry(0, -1, 'Raft.Echo', ('a', 'b'), b'', ('a', 'b')))",
            "sent no valid message: Expected `int` >= 0",
        ),
        ("send(wire.LabEvent(b''))", "sent a LabEvent, which no process of its kind may send"),
        ("send(wire.LabRequest(0, b'\\x90'))", "sent no valid message: "),
        ("send(wire.Save('text', None))", "sent no valid message: Expected `bytes`, got `str`"),
        ("send(wire.Save(b'', b'x' * 2_000_000))", "sent a snapshot that has 2,000,000 bytes; the limit .* is 1 MB"),
        ("send(wire.Died('x' * 3000, '', '', ''))", "sent no valid message: Expected `str` of length <= 2000"),
        ("send(put(b'\\x81'))", "sent a value that labgob does not know: "),
        ("send(put(b'\\x81\\xa5Value' + b'\\x91' * 60000))", "sent a value that labgob does not know: "),
        ("send(put(timeout=float('nan')))", "sent no valid message: "),
        ("send(wire.Done(next_id, b'x' * 100_000))", "sent an answer without a value, or with one that is too long"),
    ],
)
def test_invalid_frame_ends_its_server_with_a_reason(servers: Servers, statement: str, message: str) -> None:
    top = """
        from labrun.run.isolated.protocol import frames as wire
        from labrun.labs.raft.isolated.maker import PutMessage
        from msgspec.msgpack import encode
        def put(command=b'\\x80', timeout=None):
            return wire.LabRequest(0, encode(PutMessage(timeout, None, True, command, 1, False, None, 0, 0)))
    """
    body = """
        def Start(self, command):
            server = connection()
            send, next_id = server.send, sys._getframe(1).f_locals["question"].id
            file = server._connection.socket.fileno()
            exec(command, globals() | {"file": file, "send": send, "next_id": next_id})
            time.sleep(60)
    """
    with (
        pytest.raises(ProcessDied, match=f"server 0 ({message}).*; its process was ended"),
        servers.cluster(2, body, top) as cfg,
    ):
        cfg.rafts[0].Start(statement)


@pytest.mark.parametrize(
    ("limit", "statement", "message"),
    [
        (
            "MAX_CALLS",
            "for _ in range(200): threading.Thread(target=self.call, daemon=True, kwargs={'to': 1}).start()",
            "sent too much at once: more than 50 Calls and messages are under way",
        ),
        ("MAX_BYTES", "self.call(args=Args('x' * 100))", r"sent too much at once: \d+ bytes are under way"),
        (
            "MAX_APPLIED",
            "for i in range(100): self.applyCh.put(ApplyMsg(True, 7, i + 1))",
            "sent more messages for applyCh than any test has commands",
        ),
    ],
)
def test_too_many_messages_end_the_server(
    servers: Servers, monkeypatch: pytest.MonkeyPatch, limit: str, statement: str, message: str
) -> None:
    monkeypatch.setattr(raft_judge if limit == "MAX_APPLIED" else server_proxy, limit, 50)

    def flood(cfg: Any) -> None:
        cfg.disconnect(1)  # so that a Call takes some time
        servers.raise_of(cfg, statement)

    with pytest.raises(ProcessDied, match=f"server 0 {message}"):
        servers.run(2, EXECUTES, "", flood)


def test_replies_count_towards_the_bytes_under_way(servers: Servers, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(server_proxy, "MAX_BYTES", 1000)
    body = EXECUTES + "\ndef Long(self, args, reply): reply.Text = 'x' * int(args.Text)"

    def call(cfg: Any) -> None:
        cfg.rafts[0].Start("for _ in range(5): assert self.call('Raft.Long', Args('900'))[0]")
        servers.raise_of(cfg, "self.call('Raft.Long', Args('1100'))")

    with pytest.raises(ProcessDied, match=r"server 1 sent too much at once: 1,1\d\d bytes are under way; the limit is"):
        servers.run(2, body, "", call)


def test_number_of_warnings_from_a_server_is_limited(servers: Servers) -> None:
    with warnings.catch_warnings(record=True) as caught:
        warnings.simplefilter("always")
        with servers.cluster(1, EXECUTES, "from labrun.run.isolated.protocol import frames as wire") as cfg:
            cfg.rafts[0].Start("for i in range(5000): connection().send(wire.Complaint('X', str(i), 'f', i))")
    assert len(caught) == server_proxy.MAX_REPORTS


@pytest.mark.parametrize(
    ("limit", "value", "message"),
    [
        ("MAX_WAIT", 1.0, "server 0 did not read what it was sent for 1 s; its process was ended"),
        ("MAX_UNSENT", 1 << 20, r"server 0 reads too slowly: \d+ bytes wait for it"),
    ],
)
def test_server_that_stops_reading_is_ended(
    servers: Servers, monkeypatch: pytest.MonkeyPatch, limit: str, value: float, message: str
) -> None:
    monkeypatch.setattr(real_clock, limit, value)
    body = EXECUTES + "\n" + "def Snapshot(self, index, snapshot): pass"

    def stop_and_send(cfg: Any) -> None:
        servers.start(cfg.rafts[0].Start, "os.kill(os.getpid(), signal.SIGSTOP)")
        servers.sleep(0.1)
        cfg.rafts[0].Snapshot(1, b"x" * 3_000_000)

    with pytest.raises(LabFailure, match=message):
        servers.run(1, body, "", stop_and_send)


def test_apply_msg_before_make_is_rejected(servers: Servers) -> None:
    top = """
        from labrun.run.isolated.protocol import frames as wire
        from labrun.labs.raft.isolated.maker import PutMessage
        from msgspec.msgpack import encode
        put = wire.LabRequest(0, encode(PutMessage(None, None, True, wire.box(1), 1, False, None, 0, 0)))
        threading.Thread(target=connection().ask, args=(put,)).start()
        time.sleep(0.5)
    """
    with pytest.raises(ProcessDied, match="server 0 sent a message for applyCh before Make was called"):
        servers.run(1, "", top, lambda cfg: None)


def test_server_process_that_ignores_signals_is_killed(servers: Servers, tmp_path: Path) -> None:
    body = """
        def boot(self):
            open(self.place(), "w").write(str(os.getpid()))
            for s in (signal.SIGTERM, signal.SIGINT, signal.SIGHUP): signal.signal(s, signal.SIG_IGN)
            os._exit = lambda status: time.sleep(60)
        def place(self): return os.path.join(os.path.dirname(__file__), f"pid{self.me}")
    """
    with servers.cluster(2, body):
        pass
    for i in range(2):
        with pytest.raises(ProcessLookupError):
            os.kill(int((tmp_path / f"pid{i}").read_text()), 0)


@pytest.mark.ci
@pytest.mark.slow
@pytest.mark.parametrize("blow", ["SIGKILL", "SIGSTOP"])
def test_killed_or_stopped_fork_server_is_replaced(
    servers: Servers, monkeypatch: pytest.MonkeyPatch, blow: str
) -> None:
    monkeypatch.setattr("labrun.run.isolated.judge.launcher.MAX_END_TIME", 0.5)
    own = Launcher(virtual=False)
    with servers.cluster(1, EXECUTES, launcher=own) as cfg:
        assert own._server is not None
        own._server._socket.settimeout(0.3)
        cfg.rafts[0].Start(f"os.kill(os.getppid(), signal.{blow})")
        cfg.crash1(0)
    with servers.cluster(2, launcher=own) as cfg:
        cfg.checkTerms()
    own.close()


def test_judge_never_executes_submission_code(servers: Servers, tmp_path: Path) -> None:
    top = f"open({str(tmp_path / 'pids')!r}, 'a').write(f'{{os.getpid()}} ')"
    before = set(sys.modules)
    body = "def Start(self, command): return Args('x'), 0, False"
    with servers.cluster(1, body, top) as cfg:
        result = cfg.rafts[0].Start(1)[0]  # an object of a class that the judge does not have
    assert (type(result).__name__, repr(result)) == ("Foreign", "Args(Text='x')")
    assert os.getpid() not in map(int, (tmp_path / "pids").read_text().split())
    assert "solution" not in set(sys.modules) - before


SCRIPTED = """
def boot(self): self.term = 0
def Start(self, command):
    self.term = command
    for peer in range(len(self.peers)):
        if peer != self.me and command % 2: self.call(to=peer)
    return 1, 1, True
def GetState(self): return self.term, self.term > 0
"""


def test_leader_that_contacted_no_majority_fails(servers: Servers) -> None:

    def lead(*terms: int) -> None:
        with servers.cluster(3, SCRIPTED) as cfg:
            election = cfg.judge.election
            cfg.rafts[0].Start(2)
            assert cfg.GetState(0) == (2, True)  # the first leader of a trial is not checked
            for term in terms:
                cfg.rafts[1].Start(term)
                assert cfg.GetState(1) == (term, True)
        if election.failure:
            raise election.failure

    lead(3, 3, 5)
    with pytest.raises(
        LabFailure, match="server 1 says that it leads term 4, but cannot have been elected: since it led"
    ):
        lead(3, 4)
    with pytest.raises(LabFailure, match="since it began it has heard from 0 others, and it needs the votes of 1"):
        lead(4, 5)


def test_request_before_last_term_does_not_prove_an_election(servers: Servers) -> None:
    with servers.cluster(3, SCRIPTED) as cfg:
        cfg.rafts[0].Start(2)
        assert cfg.GetState(0) == (2, True)
        cfg.rafts[2].Start(3)  # calls server 1
        for term in (4, 6):
            assert cfg.judge.election.failure is None
            cfg.rafts[1].Start(term)
            assert cfg.GetState(1) == (term, True)
        assert "since it led term 4 it has heard from 0 others" in str(cfg.judge.election.failure)


def test_command_that_is_slow_to_decode_ends_its_server(servers: Servers, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("labrun.run.isolated.protocol.frames.MAX_DECODING", 0.005)  # a fast machine needs about 50 ms
    equal_hashes = "{i * (2**61 - 1) for i in range(1, 4000)}"
    with pytest.raises(
        ProcessDied, match="server 0 sent a command that takes more than 5 ms to read; its process was ended"
    ):
        servers.run(
            1, EXECUTES, "", lambda cfg: servers.raise_of(cfg, f"self.applyCh.put(ApplyMsg(True, {equal_hashes}, 1))")
        )


# --- busy machines, --isolate, frames -------------------------------------------------------------------------------


def test_pause_of_the_machine_is_not_blamed_on_a_command(monkeypatch: pytest.MonkeyPatch) -> None:
    readings = iter([0.0, 2.0, 2.0, 2.001])
    monkeypatch.setattr(wire, "time", SimpleNamespace(thread_time=lambda: next(readings)))
    assert wire.unbox_command(wire.box(101)) == 101


def test_failure_on_overloaded_machine_is_not_judged(servers: Servers, monkeypatch: pytest.MonkeyPatch) -> None:
    file = servers.folder / "test_x.py"
    file.write_text(
        "from raft.config import LabFailure\n"
        "def TestX(make_config):\n    with make_config(1) as cfg:\n        cfg.sleep(0.001)\n"
        "        raise LabFailure('no answer', cause='deadlock')\n"
    )
    monkeypatch.setitem(busy_machine.TOLERANCE_BY_CAUSE, "deadlock", busy_machine.Tolerance(0.0, 15.0))

    def fail(min_standstill: float) -> None:
        monkeypatch.setattr(real_clock, "MIN_STANDSTILL", min_standstill)
        run_or_raise(servers.settings())

    with pytest.raises(TooBusy, match="too busy to judge; the test ended with: no answer"):
        fail(-math.inf)
    with pytest.raises(AssertionError, match="^no answer"):
        fail(math.inf)


def test_machine_is_not_blamed_for_a_loop_that_never_waits(servers: Servers, monkeypatch: pytest.MonkeyPatch) -> None:
    """The server spins until the sampler of its process has found the loop, however busy the machine is."""
    top = "import labrun.run.watchers.busy_loops as loops\nloops.MIN_SHARE, loops.INTERVAL = 0, 0.01"
    body = """
        def GetState(self):
            sampler = connection()._sampler
            while not sampler.found: pass
            return 0, False
    """
    file = servers.folder / "test_x.py"
    file.write_text(
        "def TestX(make_config):\n    with make_config(1) as cfg:\n        cfg.fail(str(cfg.GetState(0)))\n"
    )
    monkeypatch.setattr(real_clock.RealClock, "begin_test", lambda clock: clock.standstills.append((0.0, math.inf)))
    loop = run_failing(servers.settings(body, top), match=r"^\(0, False\)").seen.busy_loop
    assert loop is not None
    assert (Path(loop.file).name, loop.function) == ("raft.py", "GetState")


def test_texts_of_a_message_are_made_printable() -> None:
    message = wire.Threads(0, "a\x1b[2J", [("b\x07", "c", True)], [])
    assert wire.sanitized(message) == wire.Threads(0, "a\\x1b[2J", [("b\\x07", "c", True)], [])


def test_connection_reassembles_frames_from_any_chunks() -> None:
    def connection(*pieces: bytes) -> Connection:
        left = iter(pieces)
        stream: Any = SimpleNamespace(recv=lambda n: next(left, b""))
        return Connection(stream, wire.ToJudge, sends=wire.MAX_FRAME)

    frame = wire.Carry(1, 0, "Raft.X", ("m", "A"), b"\x00" * 300, ("m", "R"))
    sent = connection().encode(frame)
    for piece in (1, 7, 1000):
        stream = connection(*((sent * 2)[i : i + piece] for i in range(0, 2 * len(sent), piece)))
        assert [stream.receive() for _ in range(3)] == [frame, frame, None]
    assert connection(sent[:-1]).receive() is None
    with pytest.raises(wire.FrameError, match=r"a Save of 83886\d\d bytes; the maximum is 8388608"):
        connection().encode(wire.Save(b"x" * wire.MAX_FRAME, None))


def test_every_frame_type_is_validated_on_receipt() -> None:
    for frames in (wire.ToJudge, wire.ToServer):
        for frame_type in get_args(frames):
            with pytest.raises(msgspec.MsgspecError):
                msgspec.msgpack.decode(msgspec.msgpack.encode([frame_type.__name__, None]), type=frames)


def test_shown_text_is_shortened_and_escaped() -> None:
    assert wire.shown("a\x1b[31m\udc80\tb\nö") == "a\\x1b[31m\\udc80 b\nö"
    assert wire.shown("x" * 3000) == "x" * 1996 + " ..."
    assert len(wire.shown("\x00" * 3000)) == 2000


SHARING = {
    "the global votes, changed in Raft.GetState": (
        "votes = []",
        "def GetState(self): votes.append(self.me); return 0, False",
    ),
    "the global leader, changed in Raft.GetState": (
        "leader = None",
        "def GetState(self):\n        global leader\n        leader = self.me\n        return 0, False",
    ),
    "Raft.log, changed in Raft.GetState": ("", "log = []\n    def GetState(self): self.log.append(1); return 0, False"),
    "Raft.leader, set in Raft.GetState": (
        "",
        "leader = 0\n    def GetState(self): Raft.leader = self.me; return 0, False",
    ),
    "the default of Make's argument log": ("def Make(peers, me, persister, applyCh, log=[]): return Raft(log)", ""),
}


def write_sharing_raft(folder: Path, what: str) -> None:
    top, body = SHARING[what]
    if "def Make" not in top:
        top += "\ndef Make(peers, me, persister, applyCh): return Raft([])"
    body = body or "def GetState(self): return 0, False"
    (folder / "raft.py").write_text(
        f"{top}\nclass Raft:\n    def __init__(self, own): self.own = own\n"
        f"    def Start(self, command): return -1, 0, False\n    def Kill(self): pass\n    {body}\n"
    )


@pytest.mark.parametrize("what", SHARING)
def test_state_that_servers_share_is_found(tmp_path: Path, what: str) -> None:
    write_sharing_raft(tmp_path, what)
    (line,) = shared(locate.find("raft.py", tmp_path))
    assert re.match(rf"raft.py:\d+: {what}", line)


@pytest.mark.ci
def test_isolated_failure_shows_shared_state_and_repeat_command(lab: Lab) -> None:
    what = next(iter(SHARING))
    write_sharing_raft(lab.pytester.path, what)
    result = lab.run_quick("--isolate", "--raft", "raft.py", "--seed", "5", source=FAILING)
    result.assert_outcomes(failed=1)
    result.stdout.re_match_lines([r"-* state that servers share without --isolate -*", rf"raft.py:\d+: {what}.*"])
    result.stdout.fnmatch_lines(["pytest -m 2A -k TestQuick2A --raft raft.py --isolate --seed 5"])


FAILING = """
import pytest
pytestmark = getattr(pytest.mark, "2A")

def TestQuick2A(make_config):
    with make_config(3) as cfg:
        cfg.fail("no leader")
"""


def test_reference_raft_shares_no_state_between_servers() -> None:
    assert shared(locate.find("raft/raft.py", REPOSITORY)) == []
