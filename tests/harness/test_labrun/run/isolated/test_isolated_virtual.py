"""Tests of isolated servers in virtual time."""

import importlib
import os
import select
import sys
import textwrap
import time
import warnings
from collections.abc import Callable, Iterator
from contextlib import nullcontext
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest

from conftest import REPOSITORY, Lab, needs_fork
from labrun import HOME
from labrun.installation.labs import lab_of_part
from labrun.run.isolated.judge import run as isolated_run
from labrun.run.isolated.judge import server_proxy, shared_clock
from labrun.run.isolated.judge.judge import Judge
from labrun.run.isolated.protocol import frames as wire
from labrun.run.isolated.protocol.turns import NEVER, Go, LoadSolution
from labrun.run.isolated.server import virtual_server
from labrun.run.trial_settings import TrialSettings
from labrun.solution import load, locate
from labrun.solution.solutions import Solutions
from labsim import World
from labsim.scheduler.core import SECOND
from raft.config import LabFailure
from support.virtual_trials import run_or_raise

pytestmark = [pytest.mark.quick, needs_fork]

SHIPPED = REPOSITORY / "raft/raft.py"
SERVER = """
from __future__ import annotations

import os, sys, threading, time
from dataclasses import dataclass

from raft.api import ApplyMsg

@dataclass
class Args:
    Text: str = ""

@dataclass
class Reply:
    Text: str = ""

class Raft:
    def __init__(self, peers, me, persister, applyCh):
        self.peers, self.me, self.persister, self.applyCh = peers, me, persister, applyCh

    def GetState(self):
        return 0, False

    def Start(self, command):
        exec(command, globals() | {"self": self})
        return self.result, 0, False

    def Kill(self):
        pass

    def Echo(self, args, reply):
        reply.Text = args.Text

    def call(self, text="x", to=1, method="Raft.Echo"):
        reply = Reply()
        return self.peers[to].Call(method, Args(text), reply), reply.Text

    result = 0
"""

# A loop without end, which labsim stops after 0.2 s instead of its usual 3 s
SPINS = "from labsim.scheduler.spin_watchdog import _watchdog, hurry\nassert _watchdog.target[1] == 3\nhurry()\nwhile True: pass"

Run = Callable[..., list[str]]


@pytest.fixture(autouse=True, scope="module")
def fork_server() -> Iterator[None]:
    yield
    isolated_run.close()


@pytest.fixture
def run(tmp_path: Path) -> Run:
    """Return a function that runs a test with three servers, which execute the statements given to Start.

    `body` is the body of the test. The function returns the lines that the test has printed.
    """

    def run(body: str, *, server: str = "", isolate: bool = True, sim: bool = True) -> list[str]:
        (tmp_path / "raft.py").write_text(SERVER + textwrap.indent(textwrap.dedent(server), "    ") + MAKE)
        body = textwrap.indent(textwrap.dedent(body), " " * 8)
        (tmp_path / "test_x.py").write_text(f"def TestX(make_config):\n    with make_config(3) as cfg:\n{body}")
        lines: list[str] = []
        found = locate.find("raft.py", tmp_path)
        settings = TrialSettings(Solutions.of(found), tmp_path / "test_x.py", "TestX", 1, isolate=isolate, sim=sim)
        run_or_raise(settings, out=lines.append)
        return lines

    return run


MAKE = """
def Make(*args):
    return Raft(*args)
"""


# --- the same results as in one process ------------------------------------------------------------------------------


@pytest.mark.ci
def test_same_seed_prints_the_same_lines_in_every_run(lab: Lab) -> None:
    def lines() -> list[str]:
        result = lab.run("-k", "TestReElection2A", "--sim", "--isolate", "--seed", "7", "--raft", SHIPPED)
        result.assert_outcomes(passed=1)
        return [line for line in result.outlines if "Passed" in line]

    first = lines()
    assert len(first) == 1
    assert first == lines()


@pytest.mark.parametrize("isolate", [False, True])
def test_rpc_and_byte_counts_equal_those_of_one_process(run: Run, isolate: bool) -> None:
    body = """
        cfg.begin("calls")
        cfg.rafts[0].Start("assert self.call('x' * 100, to=1) == (True, 'x' * 100)")
        cfg.print(f"{cfg.rpcTotal()} {cfg.bytesTotal()} {cfg.rpcCount(1)} {cfg.rpcCount(0)}")
    """
    lines = run(body, isolate=isolate)
    calls, size, to_1, to_0 = map(int, lines[1].split())
    assert (calls, to_1, to_0) == (1, 1, 0)
    assert 200 < size < 300


def test_only_saved_state_survives_a_crash(run: Run) -> None:
    run(
        """
        cfg.rafts[0].Start("self.persister.SaveRaftState(b'saved'); os.environ['X'] = sys.lab = 'left'")
        cfg.crash1(0)
        cfg.start1(0)
        cfg.rafts[0].Start("assert self.persister.ReadRaftState() == b'saved'")
        cfg.rafts[0].Start("assert 'X' not in os.environ and not hasattr(sys, 'lab')")
        """
    )


def test_trials_do_not_share_process_state(run: Run) -> None:
    for _ in range(2):
        run("cfg.rafts[0].Start(\"assert 'X' not in os.environ; os.environ['X'] = 'left'\")")


def test_apply_msgs_reach_a_slow_service_in_order(run: Run) -> None:
    body = """
        cfg.rafts[0].Start("for i in range(1, 30): self.applyCh.put(ApplyMsg(True, i * i, i))")
        cfg.sleep(0.1)
        assert cfg.nCommitted(29) == (1, 29 * 29)
    """
    run(body)


def test_output_is_prefixed_with_server_number(run: Run, capsys: pytest.CaptureFixture[str]) -> None:
    run("cfg.rafts[2].Start(\"print('hello'); print('\\x1b[2J', file=sys.stderr)\")")
    assert capsys.readouterr().out == "server 2: hello\nserver 2: \\x1b[2J\n"


@pytest.mark.parametrize(
    ("sim", "statement", "end"),
    [
        (True, "pass", nullcontext()),
        (False, "pass", nullcontext()),
        (True, "sys.stdout.flush(); sys.stdout.close()", nullcontext()),
        (False, "os._exit(3)", pytest.raises(LabFailure, match="os._exit")),
        (True, SPINS, pytest.raises(LabFailure, match="has run for 0.2 s")),
    ],
)
def test_last_line_is_shown_without_its_newline(
    run: Run, capsys: pytest.CaptureFixture[str], sim: bool, statement: str, end: Any
) -> None:
    statements = f"print('first'); print('last', end='')\n{statement}"
    with end:
        run(f"cfg.rafts[1].Start({statements!r})", sim=sim)
    assert capsys.readouterr().out == "server 1: first\nserver 1: last\n"


@pytest.mark.parametrize(("isolate", "name"), [(False, ""), (True, "server 1: ")])
def test_threads_may_print_after_kill(run: Run, capsys: pytest.CaptureFixture[str], isolate: bool, name: str) -> None:
    server = """
        def Kill(self): self.killed = True
        killed = False
        def loop(self):
            while not self.killed: time.sleep(0.1)
            print("ended")
    """
    run("cfg.rafts[1].Start('threading.Thread(target=self.loop).start()')", server=server, isolate=isolate)
    assert capsys.readouterr().out == f"{name}ended\n"


def test_thread_may_print_any_amount_after_kill(run: Run, capsys: pytest.CaptureFixture[str]) -> None:
    server = """
        def Kill(self): self.killed = True
        killed = False
        def loop(self):
            while not self.killed: time.sleep(0.1)
            for _ in range(40): print(("x" * 1000 + "\\n") * 1000)
    """
    run("cfg.rafts[1].Start('threading.Thread(target=self.loop).start()')", server=server)
    assert capsys.readouterr().out.startswith("server 1: xxx")


@pytest.mark.parametrize("sim", [True, False])
def test_process_that_a_server_has_started_ends_with_it(
    run: Run, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, sim: bool
) -> None:
    monkeypatch.setattr(shared_clock, "MAX_SILENCE", 1)
    os.mkfifo(tmp_path / "pipe")
    pipe = os.open(tmp_path / "pipe", os.O_RDONLY | os.O_NONBLOCK)
    statements = f"""
        import ctypes
        system = ctypes.CDLL(None)  # os.fork() is refused in virtual time
        os.open({str(tmp_path / "pipe")!r}, os.O_WRONLY)
        system.fork() or system.sleep(20)
        system._exit(3)
    """
    with pytest.raises(LabFailure, match="its process was ended|exit status 3"):
        run(f"cfg.rafts[1].Start({textwrap.dedent(statements)!r})", sim=sim)
    assert select.select([pipe], [], [], 5)[0] == [pipe]  # no process has the other end open
    os.close(pipe)


def test_server_ignores_a_reply_that_arrives_after_kill() -> None:
    """The judge hands over a reply that arrives at 2 s. Kill returns at 1 s, and ends the Call without a reply."""
    call = SimpleNamespace(id=7)
    turn = Go(until=NEVER, messages=[(2 * SECOND, wire.Done(call.id, b"late"))])
    judge = SimpleNamespace(send=lambda idle: None, receive=iter([turn, Go(until=NEVER, messages=[])]).__next__)
    answers = []

    def serve(world: World) -> None:
        threading = world.import_module("threading")
        turns = world.scheduler.outside = virtual_server.Turns(world.scheduler, threading, judge, now=0)
        threading.Thread(target=lambda: answers.append(turns.ask(call))).start()
        world.scheduler.sleep(SECOND)
        turns.retire()
        turns.send_soon(wire.Done(8, b""))  # a handler ends, so the process looks for messages once more
        assert turns._arriving, "the reply must still be on its way"
        world.scheduler.sleep(2 * SECOND)
        assert not turns._arriving

    with World("seed", fresh=[]) as world:
        world.run(serve, world)
    assert answers == [wire.Done(call.id, None)]


def test_thread_that_ignores_kill_is_reported(run: Run) -> None:
    with pytest.warns(UserWarning, match=r"a thread still runs after Kill, in Raft.loop, \S+:\d+"):
        run(
            "cfg.rafts[1].Start(\"threading.Thread(target=self.loop, name='loop').start()\")",
            server="def loop(self):\n    while True: time.sleep(0.1)",
        )


def test_thread_started_at_import_is_not_a_leak(run: Run) -> None:
    with warnings.catch_warnings():
        warnings.simplefilter("error")
        run("cfg.crash1(0)", server="threading.Thread(target=time.sleep, args=(99,), daemon=True).start()")


# --- servers that fail ------------------------------------------------------------------------------------------------

FAILURES = {
    "exits": ("os._exit(3)", "server 1: os._exit(3) was called", "exit"),
    "is killed": ("os.kill(os.getpid(), 9)", "server 1: the process ended (SIGKILL)", "exit"),
    "raises": ("1 / 0", "Start of server 1 raised ZeroDivisionError: division by zero", "died"),
    "computes for ever": (SPINS, "server 1: labrpc handler has run for 0.2 s of CPU time at", "spin"),
    "waits in real time": ("os.read(os.pipe()[0], 1)", "server 1 sent nothing for 1 s of real time", "died"),
    "waits for ever": ("threading.Event().wait()", "Start has not returned for 10 s", "deadlock"),
    "uses a socket": ("import socket; socket.socket()", "server 1: opening a socket at ", "unsupported"),
    "sends garbage": ("garbage(b'\\0\\0\\0\\4abcd')", "server 1 sent ", "died"),
    "answers nothing": ("turns().send(wire.Done(12345, b''))", "server 1 sent a Done that answers nothing", "died"),
    "floods": (
        "send = turns().send\nfor i in range(200): send(wire.Carry(i, 0, 'Raft.X', ('a', 'b'), b'', ('a', 'b')))",
        "server 1 sent too much at once: more than 100 Calls and messages are under way",
        "died",
    ),
    "sends too much": (
        "garbage(b'\\xff' * 100)",
        "server 1 sent a message of 4294967295 bytes; the maximum is ",
        "died",
    ),
    "sends too much at once": (
        "send = turns().send\nfor i in range(6): send(wire.Save(bytes(7_000_000), None))",
        "server 1: sent too much at once",
        "died",
    ),
    "breaks off": ("garbage(b'\\0\\0\\1\\0abcd'); os._exit(0)", "server 1: the process ended (exit status 0)", "exit"),
}
GARBAGE = """
import gc, stat
from labrun.run.isolated.protocol import frames as wire

def turns():
    return next(o for o in gc.get_objects() if type(o).__name__ == "Turns")

def garbage(data):
    "Write to the connection to the judge."
    for file in range(3, 100):
        try:
            if stat.S_ISSOCK(os.fstat(file).st_mode): os.write(file, data)
        except OSError: pass
"""


@pytest.mark.ci
@pytest.mark.filterwarnings("ignore:server . thread .* still runs")
@pytest.mark.parametrize("what", FAILURES)
def test_misbehaving_server_fails_its_trial_and_is_named(run: Run, what: str, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(shared_clock, "MAX_SILENCE", 1)
    monkeypatch.setattr(server_proxy, "MAX_CALLS", 100)
    statement, message, cause = FAILURES[what]
    with pytest.raises(LabFailure) as failure:
        run(f"cfg.rafts[1].Start({GARBAGE + statement!r})\ncfg.sleep(1)")
    assert failure.value.message.startswith(message)
    assert failure.value.cause == cause
    run("cfg.rafts[0].Start('self.call()')")  # the next trial is not affected


@pytest.mark.parametrize(
    ("statement", "message"),
    [
        ("self.persister.SaveRaftState(bytes(9_000_000))", "the saved state has 9,000,000 bytes; .* is 8 MB"),
        ("self.persister.Save(bytes(8_000_000), bytes(1_000_000))", "with its snapshot has 9,000,000 bytes; .* 8 MB"),
        ("self.peers[0].Call('Raft.Echo', Args('x' * 9_000_000), Reply())", "request of Raft.Echo has 9,0.* is 8 MB"),
        ("self.applyCh.put(ApplyMsg(SnapshotValid=True, Snapshot=bytes(2_000_000)))", "snapshot has 2,0.* is 1 MB"),
    ],
)
def test_too_large_data_names_the_limit_and_the_line(run: Run, statement: str, message: str) -> None:
    with pytest.raises(LabFailure, match=rf"{message}: in (Raft\.)?act, \S*raft.py:\d+"):
        run("cfg.rafts[1].Start('self.act()')", server=f"def act(self): {statement}")


def test_too_large_reply_names_the_limit_and_the_handler(run: Run) -> None:
    server = "def Long(self, args, reply): reply.Text = 'x' * 9_000_000"
    with pytest.raises(LabFailure, match=r"Raft.Long.* the reply has 9,0.* is 8 MB"):
        run("cfg.rafts[0].Start('self.call(method=\"Raft.Long\")')\ncfg.sleep(1)", server=server)


def test_too_many_open_files_name_the_limit_and_the_line(run: Run) -> None:
    server = """
        def act(self):
            import resource
            resource.setrlimit(resource.RLIMIT_NOFILE, (100, 100))
            [open(os.devnull) for _ in range(100)]
    """
    with pytest.raises(LabFailure, match=r"Too many open files.*; the limit is 100: in .*raft.py:\d+"):
        run("cfg.rafts[1].Start('self.act()')", server=server)


def test_warning_without_a_line_fails_no_trial(run: Run) -> None:
    server = """
        def act(self):
            import warnings
            warnings.warn_explicit("a file is still open", UserWarning, __file__, -1)
    """
    with pytest.warns(UserWarning, match="a file is still open"):
        run("cfg.rafts[1].Start('self.act()')\ncfg.sleep(1)", server=server)


def test_leader_without_election_fails(run: Run) -> None:
    server = "def GetState(self): return 1 + int(time.monotonic()), self.me == int(time.monotonic()) % 3"
    with pytest.raises(LabFailure, match=r"server \d says that it leads term \d+, but cannot have been elected"):
        run("for _ in range(3): cfg.checkOneLeader()\n", server=server)


def test_import_that_hides_an_impossible_call_fails_with_the_call(run: Run) -> None:
    hide = "try: os.fork()\nexcept Exception as e: raise ValueError from e"
    with pytest.raises(LabFailure, match=r"server 0: os\.fork\(\) at "):
        run("pass", server=hide)


def test_imported_files_are_compiled_before_the_servers_start(tmp_path: Path) -> None:
    lines = ["import time, labrpc", f"import missing, {'x' * 300}", f"import {'x' * 300}", "from messages import Args"]
    (tmp_path / "raft.py").write_text("\n".join(lines))
    for folder in ("raft", "log"):
        (tmp_path / folder).mkdir()
    for name in ("roles", "time", "unused", "raft/unused", "log/__init__", "log/entry"):
        (tmp_path / f"{name}.py").touch()
    (tmp_path / "messages.py").write_text("from raft import log\nfrom . import (\n    raft,\n    roles,\n)")
    files = locate.find("raft.py", tmp_path).modules()
    names = [str(file.relative_to(tmp_path)) for file in files]
    assert names == ["raft.py", "messages.py", "roles.py", "log/__init__.py"]


def test_files_of_a_dotted_module_are_found(tmp_path: Path) -> None:
    """One beside it, and one in the package above."""
    files = ["lab/mine/raft.py", "lab/common.py", "lab/mine/messages.py", "lab/mine/unused.py"]
    (tmp_path / "lab" / "mine").mkdir(parents=True)
    for file in files:
        (tmp_path / file).write_text("from lab.common import Log\nfrom lab.mine import messages")
    found = locate.find("lab.mine.raft", tmp_path).modules()
    assert [str(file.relative_to(tmp_path)) for file in found] == files[:3]


@pytest.mark.parametrize(
    ("source", "names"),
    [
        ("from .types import Entry", ["types.py"]),  # Python's module has the same name
        ("from types import FunctionType", []),
        ("from raft import \\\n    notes, raft as base", ["notes.py", str(SHIPPED)]),
        ("from raft import api as raft", []),
        ("import labrpc  # see notes", []),
    ],
)
def test_imports_are_read_as_python_does(tmp_path: Path, source: str, names: list[str]) -> None:
    (tmp_path / "mine.py").write_text(source)
    for name in ("types", "notes"):
        (tmp_path / f"{name}.py").touch()
    assert locate.find("mine.py", tmp_path).modules()[1:] == [tmp_path / name for name in names]


@pytest.mark.ci
def test_files_that_import_very_much_are_found_quickly(tmp_path: Path) -> None:
    names = [f"n{i}" for i in range(200)]
    for name in ("raft", *names):
        (tmp_path / f"{name}.py").write_text(f"import {', '.join(names)}")
    (tmp_path / "n199.py").write_text(f"import {', '.join(f'missing{i}' for i in range(50_000))}")
    start = time.process_time()
    assert len(locate.find("raft.py", tmp_path).modules()) == 201
    assert time.process_time() - start < 5


@pytest.mark.ci
def test_compiling_before_the_servers_start_is_limited_and_writes_no_files(
    run: Run, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The judge waits for it. The server processes compile the other files, with limits of their own."""
    run("pass")
    assert not list(tmp_path.rglob("raft*.pyc"))

    compiled: list[str] = []
    world: Any = nullcontext()
    world.compile = lambda file: compiled.append(file.name)
    monkeypatch.setattr(virtual_server, "World", lambda *_, **__: world)
    (tmp_path / "raft.py").write_text("import long\nimport short")
    (tmp_path / "long.py").write_text("#" * virtual_server.MAX_FILE)
    (tmp_path / "short.py").touch()
    found = locate.find("raft.py", tmp_path)
    load = Judge.load(Solutions.of(found))
    for seconds, names in ((2.0, ["raft.py", "short.py"]), (0.0, [])):
        monkeypatch.setattr(virtual_server, "MAX_COMPILING", seconds)
        worlds = virtual_server._Worlds(shares_files=True)
        worlds.prepare(LoadSolution(b"", load, 0, "random", None, b"", False))
        assert compiled == names
        compiled.clear()


def test_all_pieces_are_compiled_and_parsed_before_the_servers_start(monkeypatch: pytest.MonkeyPatch) -> None:
    compiled: list[Path] = []
    parsed: list[str] = []
    world: Any = nullcontext()
    world.compile = compiled.append
    monkeypatch.setattr(virtual_server, "World", lambda *_, **__: world)
    monkeypatch.setattr(virtual_server, "read_source", parsed.append)
    pieces = lab_of_part("3A").pieces
    found = [locate.find(piece.files[0].reference, HOME, piece) for piece in pieces]
    worlds = virtual_server._Worlds(shares_files=True)
    worlds.prepare(LoadSolution(b"", Judge.load(Solutions.of(*found)), 0, "random", None, b"", True))
    assert {HOME / "raft/raft.py", HOME / "kvraft/server.py", HOME / "kvraft/client.py"} <= set(compiled)
    assert parsed == list(map(str, compiled))


def test_lab_finds_its_own_module_beside_one_of_the_solution(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """In real time, a server process imports labwatch.stacks.leaks only when the server ends."""
    (tmp_path / "raft.py").write_text("def Make(*_): pass")
    (tmp_path / "leaks.py").touch()
    monkeypatch.delitem(sys.modules, "labwatch.stacks.leaks", raising=False)
    with load.loaded(locate.find("raft.py", tmp_path)):
        assert importlib.import_module("labwatch.stacks.leaks").wait_for_threads


SAVES_TWICE = """
def save_twice(self):
    time.sleep(0.1)
    self.persister.Save(b"first", None)
    self.persister.Save(b"second", None)
    self.call()
"""


@pytest.mark.parametrize(("isolate", "sim"), [(False, True), (True, True), (True, False)])
def test_crash_after_save_keeps_the_first_save_and_nothing_later(run: Run, isolate: bool, sim: bool) -> None:
    body = """
        with cfg.scenario as scenario:
            cfg.rafts[0].Start("threading.Thread(target=self.save_twice).start()")
            scenario.crash_after_save(0)
            scenario.restart(0)
        assert not scenario.missed
        assert cfg.rafts[0].Start("self.result = int(self.persister.ReadRaftState() == b'first')")[0] == 1
        assert cfg.rpcCount(1) == 0
    """
    run(body, server=SAVES_TWICE, isolate=isolate, sim=sim)
