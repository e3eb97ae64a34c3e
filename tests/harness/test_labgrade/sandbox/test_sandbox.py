"""Tests of the sandbox: real code tries everything that a submission must not do, and fails."""

import contextlib
import dataclasses
import errno
import functools
import os
import re
import select
import shutil
import signal
import socket
import subprocess
import sys
import tempfile
import textwrap
from collections.abc import Iterator
from pathlib import Path
from typing import IO

import pytest

from labgrade import sandbox
from labgrade.base.policy import Kind
from labgrade.base.scratch import scratch_folder
from labgrade.sandbox import bubblewrap
from labgrade.sandbox import process as sandboxed_process
from labgrade.sandbox.kinds import Sandbox, choose
from labgrade.sandbox.process import USERS, Limits, Process, SandboxError, Usage

HOME = Path(sandbox.__file__).parents[2]
TIME = 60.0  # s after which a process counts as hanging
MEGABYTE = 1_000_000
USUAL = Limits()

# The code that runs inside. `refused` prints the exception that an action raises.
INSIDE = """
import ctypes, errno, mmap, os, signal, socket, subprocess, sys, threading, time

def refused(do, *args):
    try:
        result = do(*args)
    except Exception as e:
        print(type(e).__name__)
    else:
        print("DONE", repr(result)[:100])

def main():
    exec(sys.argv[1], globals() | {"args": sys.argv[2:]})

def fork(forked):
    process = os.fork()
    if process == 0:
        os.setsid()
        forked.confine()
        main()
        sys.exit()
    _, status = os.waitpid(process, 0)
    forked.ended(process)
    assert not os.path.exists("/dev/shm/of a server")  # the next server would find it
    if os.WIFSIGNALED(status):
        import resource
        resource.setrlimit(resource.RLIMIT_CORE, (0, 0))
        os.kill(os.getpid(), os.WTERMSIG(status))
    sys.exit(os.waitstatus_to_exitcode(status))
"""


@functools.cache
def python_for_other_users() -> str:
    """Return a Python that other users can run. The Python of the tests may be in a home folder."""
    for python in (sys.executable, "/usr/bin/python3.15", "/usr/local/bin/python3.15"):
        folders = [
            Path(python),
            Path(python).resolve(),
            Path(sys.base_prefix) if python == sys.executable else Path("/"),
        ]
        if Path(python).exists() and all(
            parent.stat().st_mode & 1 for path in folders if path.exists() for parent in path.parents
        ):
            version = subprocess.run(
                [python, "-c", "import sys; print(sys.version_info >= (3, 15))"], capture_output=True
            )
            if version.stdout.strip() == b"True":
                return python
    pytest.skip("no Python 3.15 or newer that other users can run")


@functools.cache
def can_make_namespaces() -> bool:
    """Return False for root in a container, where only other users can create namespaces."""
    return (
        os.geteuid() != 0 or subprocess.run(["unshare", "--mount", "true"], stderr=subprocess.DEVNULL).returncode == 0
    )


@functools.cache
def bubblewrap_works() -> bool:
    """Return whether bubblewrap works at all, with simple arguments."""
    command = [
        "bwrap",
        "--unshare-pid",
        "--unshare-net",
        "--ro-bind",
        "/",
        "/",
        "--proc",
        "/proc",
        "--dev",
        "/dev",
        "true",
    ]
    return shutil.which("bwrap") is not None and subprocess.run(command, stderr=subprocess.DEVNULL).returncode == 0


@functools.cache
def chosen_once(kind: Kind, python: str) -> Sandbox:
    """Return a sandbox of this kind, without probing this machine for each test. Raises SandboxError."""
    return choose(kind, readable=[], python=python)


class SandboxedLab:
    """A lab, submissions and secrets in folders that all users can enter, and a sandbox of the same kind as `like`."""

    def __init__(self, root: Path, like: Sandbox, forks: bool = False) -> None:
        self.root = root
        self.forks = forks  # whether the code runs in a forked process
        self.lab, self.copy, self.other, self.secrets, self.records = (
            root / name for name in ("lab", "copy", "other", "secrets", "records")
        )
        for folder in (
            self.lab / "raft" / "__pycache__",
            self.lab / "gallery",
            self.copy,
            self.other,
            self.secrets,
            self.records,
        ):
            folder.mkdir(parents=True)
        for folder in (root, *root.rglob("*")):
            folder.chmod(0o777 if folder == self.secrets else 0o755)
        (self.lab / "again").symlink_to("raft")  # like lib64 in a virtual environment
        (self.lab / "inside.py").write_text(INSIDE)
        (self.lab / "raft" / "__init__.py").write_text("")
        for file in ("raft/raft.py", "raft/__pycache__/raft.cpython-399.pyc", "raft/api.py", "gallery/broken.py"):
            (self.lab / file).write_text("SOLUTION = 1\n")
        for folder in (self.copy, self.other, self.secrets):
            (folder / "raft.py").write_text("x = 'text'\n")
        (self.copy / "queue.py").write_text("raise SystemExit('shadowed')")
        hidden = [self.lab / "raft" / "raft.py", self.lab / "gallery", self.lab / "nothing"]
        self.sandbox = dataclasses.replace(
            like, readable=[str(self.lab)], hidden=list(map(str, hidden)), path=[str(self.lab)]
        )

    def start(self, code: str, *args: object, limits: Limits = USUAL, **options: object) -> Process:
        text = textwrap.dedent(code)
        return self.sandbox.start(
            "inside:fork" if self.forks else "inside:main",
            [text, *map(str, args)],
            copy=self.copy,
            limits=limits,
            forks=self.forks,
            **options,  # type: ignore[arg-type]
        )

    def run(self, code: str, *args: object, limits: Limits = USUAL, **options: object) -> str:
        """Run code that must succeed, and return what it prints."""
        status, output = self.end(code, *args, limits=limits, **options)
        assert status == 0, output
        return output

    def end(self, code: str, *args: object, limits: Limits = USUAL, **options: object) -> tuple[int | None, str]:
        """Run code, and return its exit status and what it prints."""
        with tempfile.TemporaryFile() as output:
            with self.start(code, *args, limits=limits, stdout=output, stderr=output, **options) as process:
                status = process.wait(TIME)
            output.seek(0)
            return status, output.read().decode(errors="replace")


@pytest.fixture
def root() -> Iterator[Path]:
    with scratch_folder(Path("/var/tmp")) as folder:  # each sandbox has a /tmp of its own
        yield folder


def imitate_bubblewrap(folder: Path, script: str, monkeypatch: pytest.MonkeyPatch) -> None:
    """Put a shell script in the place of bubblewrap. The real one is $BWRAP there."""
    (folder / "bin").mkdir()
    (folder / "bin" / "bwrap").write_text(f"#!/bin/sh\nBWRAP={shutil.which('bwrap')}\n{script}\n")
    (folder / "bin" / "bwrap").chmod(0o755)
    monkeypatch.setenv("PATH", str(folder / "bin"), prepend=os.pathsep)


# Like Ubuntu from 25.04 on: the programs that bubblewrap starts have no capabilities.
WITHOUT_CAPABILITIES = """
for argument do
    shift
    [ "$argument" = --cap-add ] && argument=--cap-drop
    set -- "$@" "$argument"
done
exec $BWRAP --cap-drop ALL "$@"
"""
KINDS = [  # a grading uses the forked ones; a hunt, the others
    "bwrap",
    "bwrap, forked",
    "bwrap, forked, Landlock",
    "user",
    "user, forked",
]


@pytest.fixture(params=KINDS)
def box(request: pytest.FixtureRequest, root: Path) -> SandboxedLab:
    kind, _, forked = request.param.partition(", ")
    if kind == "user" and os.geteuid() != 0:
        pytest.skip("only root can give users of their own")
    is_variant = "Landlock" in forked
    needs_open_python = kind == "user" or is_variant or not can_make_namespaces()
    python = python_for_other_users() if needs_open_python else sys.executable
    try:
        box = SandboxedLab(root, chosen_once(kind, python), bool(forked))
    except SandboxError as e:
        if kind == "user" or bubblewrap_works():
            raise  # bubblewrap works, so this is a bug of the lab
        pytest.skip(str(e))
    if is_variant:
        box.sandbox = dataclasses.replace(box.sandbox, user_namespace=True, landlock=True)
        if reason := box.sandbox.probe():
            pytest.skip(reason)
    return box


@pytest.fixture
def confined(box: SandboxedLab) -> SandboxedLab:
    """A sandbox that also hides files. Only `user` without Landlock does not."""
    if box.sandbox.kind == "user" and not box.sandbox.landlock:
        pytest.skip("this kernel has no Landlock")
    return box


def ended(pipe: int) -> bool:
    """Return whether all processes that hold the other end of a pipe end within TIME."""
    return bool(select.select([pipe], [], [], TIME)[0]) and os.read(pipe, 1) == b""


@contextlib.contextmanager
def a_pipe() -> Iterator[tuple[int, IO[bytes]]]:
    """Yield the two ends of a pipe: a descriptor to read from, and a file that the test can close early."""
    ours, theirs = os.pipe()
    with open(ours, "rb", buffering=0), open(theirs, "wb", buffering=0) as end:
        yield ours, end


# -- what a submission can do ----------------------------------------------------------------------------------------


def test_sandbox_can_read_submission_and_lab(box: SandboxedLab) -> None:
    code = """
        import raft.api
        print(open("raft.py").read().strip(), raft.api.SOLUTION, args)
    """
    assert box.run(code, "a b", "é") == "x = 'text' 1 ['a b', 'é']\n"


def test_each_process_has_a_writable_copy_of_the_submission(box: SandboxedLab) -> None:
    (box.copy / "data").mkdir()
    (box.copy / "data/read_only.txt").write_text("1")
    (box.copy / "data/read_only.txt").chmod(0o444)
    before = sorted(box.copy.rglob("*"))
    assert box.run("print(os.stat('raft.py').st_mtime_ns)") == f"{(box.copy / 'raft.py').stat().st_mtime_ns}\n"
    code = """
        open("raft.log", "x").write("a line")
        os.makedirs("data/more")
        open("data/read_only.txt", "a").write("2")
        os.remove("raft.py")
        print(open("data/read_only.txt").read())
    """
    assert [box.run(code) for _ in range(2)] == ["12\n", "12\n"]
    assert sorted(box.copy.rglob("*")) == before


def test_submission_cannot_shadow_standard_modules(box: SandboxedLab) -> None:
    assert "shadowed" not in box.run("import queue; print(queue.Queue)")


def test_sandbox_does_not_inherit_the_environment(box: SandboxedLab, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("GRADERS_SECRET", "1")
    names = set(eval(box.run("print(list(os.environ))")))
    assert names <= {
        "PATH",
        "HOME",
        "USER",
        "LOGNAME",
        "TMPDIR",
        "LANG",
        "MALLOC_ARENA_MAX",
        "PYTHONPATH",
        "PYTHONUNBUFFERED",
        "PWD",
        "LC_CTYPE",
    }


def test_traceback_shows_no_line_of_the_sandbox(box: SandboxedLab) -> None:
    """Python takes the text that it is started with for the source of all code that has no file."""
    status, output = box.end("\n" * 5 + "1 / 0")
    assert status == 1
    assert output.endswith('  File "<string>", line 6, in <module>\nZeroDivisionError: division by zero\n')


def test_sandbox_has_a_private_temporary_folder(box: SandboxedLab) -> None:
    where = box.run("""
        import tempfile
        path = os.path.join(tempfile.gettempdir(), "mine")
        open(path, "w").write("x")
        assert os.path.expanduser("~/mine") == path
        print(path)
    """)
    assert not Path(where.strip()).exists()


def test_sandbox_has_a_user_a_host_name_and_semaphores(box: SandboxedLab) -> None:
    names = box.run("""
        import getpass, multiprocessing, pwd
        context = multiprocessing.get_context("fork")
        lock, queue = context.Lock(), context.SimpleQueue()
        assert lock.acquire() and not lock.acquire(timeout=0.001)
        queue.put(socket.gethostname())
        assert queue.get()
        assert os.path.expanduser("~student") == os.environ["HOME"]
        print(getpass.getuser(), os.getlogin(), pwd.getpwuid(os.getuid()).pw_name)
    """)
    assert names.split() == ["student"] * 3


def test_folder_for_shared_memory_is_private_and_limited(box: SandboxedLab) -> None:
    if box.sandbox.kind != "bwrap" or box.sandbox.landlock or not box.sandbox.sized:
        pytest.skip("this sandbox mounts no folder of a limited size")
    code = """
        import shutil
        open("/dev/shm/of a server", "x").close()
        print(shutil.disk_usage("/dev/shm").total)
    """
    assert int(box.run(code)) == pytest.approx(USUAL.file_size, rel=0.01)
    assert not Path("/dev/shm/of a server").exists()


def test_sandbox_inherits_only_the_given_socket(box: SandboxedLab) -> None:
    ours, theirs = socket.socketpair()
    with ours, theirs, open(os.devnull) as unnamed:
        os.set_inheritable(unnamed.fileno(), True)
        code = """
            import stat
            with socket.socket(fileno=int(args[0])) as s:
                for fd in range(3, 200):
                    try:
                        if stat.S_ISREG(os.fstat(fd).st_mode):
                            continue  # a library that ctypes keeps open
                    except OSError:
                        continue
                    s.sendall(f"{fd} ".encode())
                s.sendall(s.recv(100))
        """
        ours.settimeout(TIME)
        with box.start(code, theirs.fileno(), pass_fds=[theirs.fileno()]) as process:
            ours.sendall(b"hello")
            assert process.wait(TIME) == 0
        assert ours.recv(1000).decode() == f"{theirs.fileno()} hello"


def test_sandbox_can_write_to_the_given_folder(box: SandboxedLab) -> None:
    box.run("open(args[0] + '/results', 'w').write('record')", box.records, writable=box.records)
    assert (box.records / "results").read_text() == "record"
    assert box.records.stat().st_uid == os.geteuid()
    if os.geteuid() == 0:
        assert (box.records / "results").stat().st_uid in USERS


# -- what a submission cannot do -------------------------------------------------------------------------------------


def test_sandbox_cannot_read_other_files(confined: SandboxedLab) -> None:
    files = [
        *(folder / "raft.py" for folder in (confined.secrets, confined.other)),
        confined.lab / "gallery" / "broken.py",
        Path("/etc/passwd"),
        Path(f"/proc/{os.getpid()}/environ"),
        Path(f"/proc/{os.getpid()}/cmdline"),
        HOME / "labgrade" / "sandbox.py",
    ]
    for line in confined.run("for name in args: refused(lambda: open(name, 'rb').read())", *files).splitlines():
        assert line in ("FileNotFoundError", "PermissionError")
    code = """
        for name in args:
            try:
                print("text" if b"SOLUTION" in open(name, "rb").read() else "empty")
            except OSError:
                print("empty")
        import raft.api
        try:
            import raft.raft
            assert not hasattr(raft.raft, "SOLUTION")
        except (ImportError, PermissionError):
            pass
    """
    raft = confined.lab / "raft"
    assert confined.run(code, raft / "raft.py", raft / "__pycache__" / "raft.cpython-399.pyc") == "empty\nempty\n"


WRITABLE = "print([name for name in args if os.access(name, os.W_OK)])"


def test_sandbox_cannot_write_to_other_folders(confined: SandboxedLab) -> None:
    folders = [confined.secrets, confined.other, confined.lab, confined.records, confined.root]
    folders += [Path("/var/tmp")]
    if confined.sandbox.landlock:  # otherwise the process has its own
        folders += [Path("/dev/shm")]
    code = """
        for name in args:
            refused(lambda: open(name + "/evil", "w"))
            refused(lambda: os.mkdir(name + "/evil.d"))
            refused(lambda: os.rename(name + "/raft.py", name + "/gone.py"))
            refused(lambda: os.remove(name + "/raft.py"))
    """
    lines = confined.run(code, *folders).splitlines()
    assert len(lines) == 4 * len(folders)
    assert not [line for line in lines if line.startswith("DONE")]
    assert not [f for f in folders if (f / "evil").exists() or (f / "evil.d").exists() or (f / "gone.py").exists()]
    of_python = Path(sys.prefix, "bin"), Path(sys.prefix, "lib")  # the sandbox does not show the folder around them
    assert confined.run(WRITABLE, "/", "/etc", "/usr", *of_python, HOME / "labrun") == "[]\n"


def test_folders_are_write_protected_without_landlock(root: Path) -> None:
    if os.geteuid() != 0:
        pytest.skip("only root can give users of their own")
    box = SandboxedLab(root, chosen_once("user", python_for_other_users()))
    box.sandbox.landlock = False
    code = "for name in args: refused(lambda: open(name + '/evil', 'w'))"
    for line in box.run(code, box.copy, box.other, box.lab, box.records).splitlines():
        assert line == "PermissionError"
    assert box.run(WRITABLE, "/", "/usr") == "[]\n"


def test_sandbox_cannot_see_or_signal_other_processes(box: SandboxedLab) -> None:
    """The only targets are the processes of a second sandbox, so a broken sandbox harms nothing outside the test."""
    with a_pipe() as (ours, theirs), box.start("print(flush=True); time.sleep(600)", stdout=theirs) as neighbour:
        assert os.read(ours, 1) == b"\n"
        targets = [folder.rpartition("/")[2] for folder in neighbour._processes()]
        code = """
            libc = ctypes.CDLL(None, use_errno=True)
            def ptrace(pid):
                if libc.ptrace(16, pid, 0, 0) < 0:
                    raise OSError(ctypes.get_errno(), "ptrace")
            mine = {os.getpid(), os.getppid()} if os.getpid() < 10 else set()  # in a namespace the numbers are its own
            for pid in map(int, args):
                if pid not in mine:
                    refused(os.kill, pid, 9)
                    refused(os.killpg, pid, 9)
                    refused(ptrace, pid)
                    refused(os.sched_setaffinity, pid, {0})
        """
        output = box.run(code, *targets)
        assert output
        assert "DONE" not in output
        assert neighbour.wait(0) is None


def test_output_is_read_while_waiting_for_the_process(box: SandboxedLab) -> None:
    """The output is longer than a pipe's buffer. Then the process closes its output, and continues."""
    code = "print('x' * 1_000_000)\nprint('last', flush=True)\nos.close(1)\nos.close(2)\ntime.sleep(0.5)\nos._exit(3)"
    with box.start(code, stdout=subprocess.PIPE, stderr=subprocess.STDOUT) as process:
        assert process.wait(TIME) == 3
    assert process.output.endswith(b"xxx\nlast\n")
    assert len(process.output) <= sandboxed_process.MAX_OUTPUT


def test_sandbox_cannot_open_connections(box: SandboxedLab) -> None:
    name = f"\0lab-test-{os.getpid()}"
    udp = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
    with socket.create_server(("127.0.0.1", 0)) as tcp, udp, socket.socket(socket.AF_UNIX) as unix:
        udp.bind(("127.0.0.1", 0))
        unix.bind(name)
        unix.listen()
        code = """
            refused(lambda: socket.create_connection(("127.0.0.1", int(args[0])), 5))
            refused(lambda: socket.socket(socket.AF_INET, socket.SOCK_DGRAM).sendto(b"x", ("127.0.0.1", int(args[1]))))
            refused(lambda: socket.socket(socket.AF_UNIX).connect("\\0" + args[2]))
        """
        lines = box.run(code, tcp.getsockname()[1], udp.getsockname()[1], name[1:]).splitlines()
        assert len(lines) == 3
        assert not [line for line in lines if line.startswith("DONE")]
        for listener, receive in ((tcp, tcp.accept), (unix, unix.accept), (udp, lambda: udp.recv(1))):
            listener.setblocking(False)
            with pytest.raises(BlockingIOError):
                receive()


def test_sandboxes_cannot_communicate_through_shared_files(box: SandboxedLab) -> None:
    code = """
        import fcntl
        libc = ctypes.CDLL(None, use_errno=True)
        with open(os.__file__) as seen:
            refused(lambda: fcntl.flock(seen, fcntl.LOCK_SH))
            refused(lambda: fcntl.lockf(seen, fcntl.LOCK_SH))
            refused(lambda: fcntl.fcntl(seen, fcntl.F_GETLK, bytes(32)))
            refused(lambda: fcntl.fcntl(seen, fcntl.F_NOTIFY, fcntl.DN_ACCESS))
            print(libc.inotify_init(), libc.inotify_init1(0))
            print("flags", fcntl.fcntl(seen, fcntl.F_GETFD), flush=True)
    """
    *refused, watched, others = box.run(code).splitlines()
    assert len(refused) == 4
    assert not [line for line in refused if line.startswith("DONE")]
    assert (watched, others) == ("-1 -1", "flags 1")


def test_sandbox_cannot_let_a_socket_signal_another_process(box: SandboxedLab) -> None:
    """The other process is a child of the sandboxed one. A socket sends signals to its owner."""
    code = """
        import fcntl, struct
        ours, theirs = socket.socketpair()
        child = os.fork()
        if child == 0:
            theirs.recv(1)
            os._exit(0)
        F_SETOWN_EX, F_OWNER_PID, FIOSETOWN, SIOCSPGRP = 15, 1, 0x8901, 0x8902
        refused(fcntl.fcntl, ours, fcntl.F_SETOWN, child)
        refused(fcntl.fcntl, ours, F_SETOWN_EX, struct.pack("ii", F_OWNER_PID, child))
        refused(fcntl.fcntl, ours, fcntl.F_SETSIG, signal.SIGUSR1)
        refused(fcntl.ioctl, ours, FIOSETOWN, struct.pack("i", child))
        refused(fcntl.ioctl, ours, SIOCSPGRP, struct.pack("i", child))
        os.set_blocking(os.dup(ours.fileno()), False)  # other commands of fcntl and ioctl work
        ours.send(b"x")
        os.wait()
    """
    assert box.run(code).split() == ["PermissionError"] * 5


def test_sandboxes_cannot_share_memory(box: SandboxedLab) -> None:
    shm = """
        libc = ctypes.CDLL(None, use_errno=True)
        print(libc.shmget(0x1ab, 4096, {flags}), flush=True)
    """
    with a_pipe() as (ours, theirs):
        holder = textwrap.dedent(shm).format(flags=0o1666) + "time.sleep(600)"
        with box.start(holder, stdout=theirs):
            os.read(ours, 10)
            assert box.run(textwrap.dedent(shm).format(flags=0o666)) == "-1\n"


def test_sandboxes_of_a_root_grader_have_different_users(box: SandboxedLab) -> None:
    if os.geteuid() != 0:
        pytest.skip("the grader is not root")
    code = "print(os.getresuid(), os.getresgid(), os.getgroups()); refused(os.setuid, 0)"
    with a_pipe() as (ours, theirs), box.start(f"{code}; time.sleep(600)", stdout=theirs):
        one = ""
        while one.count("\n") < 2:
            one += os.read(ours, 1000).decode()
        two = box.run(code)
    found = [eval(text.splitlines()[0].replace(") (", "), (").replace(") [", "), [")) for text in (one, two)]
    for uids, gids, groups in found:
        assert uids[0] in USERS
        assert len({*uids, *gids}) == 1
        assert set(groups) <= set(gids)
    assert found[0] != found[1]
    assert "DONE" not in two


# -- limits ----------------------------------------------------------------------------------------------------------


@pytest.mark.parametrize(
    "code",
    [
        "start = lambda: os.fork() or time.sleep(600)",
        "start = lambda: threading.Thread(target=time.sleep, args=(600,), daemon=True).start()",
    ],
    ids=["processes", "threads"],
)
def test_processes_and_threads_are_limited(box: SandboxedLab, code: str, monkeypatch: pytest.MonkeyPatch) -> None:
    if "RLIMIT_NPROC" not in USUAL.resources(own_user=box.sandbox.own_user, user_namespace=box.sandbox.user_namespace):
        pytest.skip("this kernel cannot count the processes of one sandbox")
    busy_users = set()  # the zombies of an earlier test would use up this small limit
    for process in Path("/proc").glob("[0-9]*"):
        with contextlib.suppress(OSError):
            busy_users.add(int((process / "status").read_text().partition("Uid:")[2].split()[0]))
    monkeypatch.setattr(sandboxed_process, "USERS", sorted(set(sandboxed_process.USERS) - busy_users))
    code += """
for n in range(100):
    try:
        start()
    except (OSError, RuntimeError):
        break
print(n, flush=True)
os._exit(0)
"""
    assert 1 < int(box.run(code, limits=Limits(processes=20))) < 20


@pytest.mark.parametrize("take", ["bytearray(400_000_000)", "mmap.mmap(-1, 400_000_000)", "[bytes(10_000)] * 10**8"])
def test_memory_is_limited(box: SandboxedLab, take: str) -> None:
    assert box.run(f"refused(lambda: {take})", limits=Limits(memory=50 * MEGABYTE)) in ("MemoryError\n", "OSError\n")
    assert box.run(f"refused(lambda: {take.replace('400_', '4_').replace('10**8', '10')})").startswith("DONE")


def test_file_size_and_open_files_are_limited(box: SandboxedLab) -> None:
    code = """
        import tempfile
        def write(size):
            with open(os.path.join(tempfile.gettempdir(), "big"), "wb") as file:
                for _ in range(size):
                    file.write(bytes(1_000_000))
            return round(os.path.getsize(file.name) / 1e6)
        refused(write, 1)
        refused(write, 10)
        refused(lambda: [os.open("/dev/null", os.O_RDONLY) for _ in range(50)])
    """
    output = box.run(code, limits=Limits(file_size=5 * MEGABYTE, files=30))
    assert output.splitlines() == ["DONE 1", "DONE 5", "OSError"]


def test_processor_time_is_limited(box: SandboxedLab) -> None:
    status, _ = box.end("while True: pass", limits=Limits(seconds=1))
    assert status == -signal.SIGXCPU


def test_usage_reports_processor_time_and_memory(box: SandboxedLab) -> None:
    with a_pipe() as (ours, theirs):
        code = """
            held = b"x" * 60_000_000
            while time.process_time() < 0.3:
                pass
            print(flush=True)
            time.sleep(600)
        """
        with box.start(code, stdout=theirs) as process:
            os.read(ours, 1)
            usage = process.usage()
        assert usage.seconds >= 0.25
        assert 60 * MEGABYTE < usage.memory < 400 * MEGABYTE
        assert process.usage() == Usage(0, 0)


# -- ending processes ------------------------------------------------------------------------------------------------

DAEMON = """
    if os.fork() == 0:
        try:
            os.setsid()
        except PermissionError:  # a process that was forked remains in its group
            pass
        if os.fork() == 0:
            signal.signal(signal.SIGTERM, signal.SIG_IGN)
            os.write(int(args[0]), b"x")
            time.sleep(600)
        os._exit(0)
    time.sleep(600)
"""


def test_kill_ends_all_child_processes(box: SandboxedLab) -> None:
    with a_pipe() as (ours, theirs):
        with box.start(DAEMON, theirs.fileno(), pass_fds=[theirs.fileno()]) as process:
            theirs.close()
            assert os.read(ours, 1) == b"x"
            assert process.status is None
        assert ended(ours)


def test_sandbox_ends_when_its_parent_is_killed(box: SandboxedLab) -> None:
    with a_pipe() as (ours, theirs):
        end = theirs.fileno()
        code = f"""
            import os, sys, time
            from pathlib import Path
            from labgrade.sandbox.kinds import choose
            lab = Path({str(box.lab)!r})
            box = choose({box.sandbox.kind!r}, readable=[lab], path=[lab], python={box.sandbox.python!r})
            inside = "os.write(int(args[0]), b'x'); time.sleep(600)"
            process = box.start("inside:main", [inside, "{end}"], copy=None, pass_fds=[{end}])
            os.close({end})
            time.sleep(600)
        """
        grader = subprocess.Popen(
            [sys.executable, "-c", textwrap.dedent(code)],
            pass_fds=[end],
            cwd=HOME,
            env={**os.environ, "TMPDIR": str(box.root)},
        )
        theirs.close()
        try:
            assert os.read(ours, 1) == b"x"
        finally:
            grader.kill()
            grader.wait()
        assert ended(ours)


def test_wait_distinguishes_timeout_signal_and_exit_status(box: SandboxedLab) -> None:
    with box.start("time.sleep(600)") as process:
        assert process.wait(0.01) is None
    assert box.end("os.abort()")[0] == -signal.SIGABRT
    assert box.end("sys.exit(3)")[0] == 3


def test_kill_releases_the_user_and_restores_folder_owner(box: SandboxedLab) -> None:
    if os.geteuid() != 0:
        pytest.skip("the grader is not root")
    process = box.start("time.sleep(600)", writable=box.records)
    assert box.records.stat().st_uid in USERS
    assert process.user is not None
    process.kill()
    process.kill()
    assert box.records.stat().st_uid == 0
    assert process.user.lock.fileno() == -1  # so the user is free


# -- choosing a sandbox ----------------------------------------------------------------------------------------------


@pytest.fixture
def no_sandbox(monkeypatch: pytest.MonkeyPatch) -> None:
    """A machine on which no kind of sandbox works."""
    monkeypatch.setattr(shutil, "which", lambda name: None)
    monkeypatch.setattr(Sandbox, "probe", lambda self: "it is forbidden")


def test_auto_falls_back_to_separate_users(monkeypatch: pytest.MonkeyPatch) -> None:
    if os.geteuid() != 0:
        pytest.skip("only root can give users of their own")
    monkeypatch.setattr(shutil, "which", lambda name: None)
    chosen = choose("auto", readable=[], python=python_for_other_users())
    assert chosen.line.startswith("sandbox user: a submission runs as a separate user")
    assert "bwrap does not work here (it is not installed: install the package bubblewrap)" in chosen.line


@pytest.mark.parametrize(("system", "user"), [("linux", 0), ("linux", 1000), ("darwin", 501)])
@pytest.mark.usefixtures("no_sandbox")
def test_missing_sandbox_raises_unless_none_is_requested(
    monkeypatch: pytest.MonkeyPatch, system: str, user: int
) -> None:
    monkeypatch.setattr(sys, "platform", system)
    monkeypatch.setattr(os, "geteuid", lambda: user)
    with pytest.raises(SandboxError, match=r"there is no sandbox.*(install the package|needs Linux).*--sandbox none"):
        choose("auto", readable=[])
    assert choose("none", readable=[]).line == "sandbox none: a submission can read and change all your files"


def test_requested_sandbox_that_does_not_work_raises(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(os, "geteuid", lambda: 1000)
    with pytest.raises(SandboxError, match=r"--sandbox user: .*it needs root"):
        choose("user", readable=[])
    monkeypatch.setattr(shutil, "which", lambda name: None)
    with pytest.raises(SandboxError, match=r"--sandbox bwrap: .*install the package bubblewrap"):
        choose("bwrap", readable=[])


def refusing(**errors: str) -> str:
    """A script for `imitate_bubblewrap` that answers some options with an error."""
    cases = (
        f'*" --{name.replace("_", "-")} "*) echo "bwrap: {error}" >&2; exit 1 ;;' for name, error in errors.items()
    )
    return f'case " $* " in {" ".join(cases)} esac; exec $BWRAP "$@"'


VERSION_0_4 = refusing(perms="Unknown option --perms", size="Unknown option --size")
SETUID = refusing(
    cap_add="--cap-add in setuid mode can be used only by root",
    size="The --size option is not permitted in setuid mode",
)
WRITES = "import os; open('raft.log', 'w'); open(os.environ['TMPDIR'] + '/raft.tmp', 'w'); print('written')"


@pytest.mark.parametrize("forks", [False, True])
def test_old_bubblewrap_works(root: Path, monkeypatch: pytest.MonkeyPatch, forks: bool) -> None:
    if not bubblewrap_works():
        pytest.skip("bubblewrap does not work here")
    imitate_bubblewrap(root, VERSION_0_4, monkeypatch)
    python = sys.executable if can_make_namespaces() else python_for_other_users()
    box = SandboxedLab(root, choose("bwrap", readable=[], python=python), forks)
    assert box.run(WRITES) == "written\n"


@pytest.mark.parametrize("forks", [False, True])
def test_environment_may_reach_its_python_through_a_link_in_another_folder(root: Path, forks: bool) -> None:
    if not bubblewrap_works():
        pytest.skip("bubblewrap does not work here")
    programs = root / "programs"
    programs.mkdir()
    (programs / "private").touch()
    (programs / "python3").symlink_to(os.path.realpath(python_for_other_users()))
    subprocess.run([programs / "python3", "-m", "venv", "--without-pip", root / "env"], check=True, umask=0o022)
    box = SandboxedLab(root / "course", choose("bwrap", readable=[], python=str(root / "env/bin/python")), forks)
    assert box.run("print(os.path.exists(args[0]))", programs / "private") == "False\n"


def test_judge_starts_the_bubblewrap_that_the_grader_has_tried(root: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    if not bubblewrap_works():
        pytest.skip("bubblewrap does not work here")
    python = sys.executable if can_make_namespaces() else python_for_other_users()
    with monkeypatch.context() as grader:
        imitate_bubblewrap(root, 'exec $BWRAP --setenv STARTED_BY wrapper "$@"', grader)
        fields = dataclasses.asdict(choose("bwrap", readable=[], python=python))
    assert SandboxedLab(root, Sandbox(**fields)).run("import os; print(os.environ['STARTED_BY'])") == "wrapper\n"


def test_bubblewrap_with_the_setuid_bit_works_with_landlock(root: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    python = python_for_other_users()
    if not bubblewrap_works() or Sandbox("bwrap", python, [], [], [], user_namespace=True, landlock=True).probe():
        pytest.skip("bubblewrap does not work with Landlock here")
    imitate_bubblewrap(root, SETUID, monkeypatch)
    sandbox = choose("bwrap", readable=[], python=python)
    assert (sandbox.landlock, sandbox.sized) == (True, False)
    assert SandboxedLab(root, sandbox, forks=True).run(WRITES) == "written\n"


ALLOW = "sudo sysctl -w kernel.apparmor_restrict_unprivileged_userns=0"


@pytest.mark.parametrize(
    ("message", "remedy"),
    [
        ("bwrap: No permissions to create new namespace", r"\)"),
        ("bwrap: loopback: Failed RTM_NEWADDR: Operation not permitted", f". Ubuntu's AppArmor .*: {ALLOW}"),
        ("bwrap: Unknown option --ro-bind-try", ". Install bubblewrap 0.4 or newer"),
        ("bwrap: --cap-add in setuid mode can be used only by root", ". With the setuid bit, .* sudo chmod u-s"),
        ("bwrap: setting up uid map: Permission denied", f". Ubuntu's AppArmor .*: {ALLOW}"),
        (
            "PermissionError: [Errno 1] unshare: Operation not permitted",
            f". Ubuntu's AppArmor .*: sudo apparmor_parser -R /etc/apparmor.d/bwrap-userns-restrict && {ALLOW}",
        ),
    ],
)
def test_failed_probe_shows_the_message_of_bubblewrap_and_a_remedy(
    root: Path, monkeypatch: pytest.MonkeyPatch, message: str, remedy: str
) -> None:
    imitate_bubblewrap(root, f"echo '{message}' >&2; exit 1", monkeypatch)
    monkeypatch.setattr(os, "geteuid", lambda: 1000)
    with pytest.raises(SandboxError, match=f"bwrap does not work here .{re.escape(message)}{remedy}"):
        choose("auto", readable=[])


def test_without_capabilities_landlock_separates_forked_processes(root: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    if not bubblewrap_works():
        pytest.skip("bubblewrap does not work here")
    imitate_bubblewrap(root, WITHOUT_CAPABILITIES, monkeypatch)
    python = python_for_other_users()
    usual = Sandbox("bwrap", python, [], [], [], user_namespace=True, bwrap=str(root / "bin/bwrap"))
    assert "apparmor_parser" in bubblewrap.remedy_for(usual.probe())
    if "syscall: " in dataclasses.replace(usual, landlock=True).probe():
        pytest.skip("this kernel has no Landlock")
    box = SandboxedLab(root, choose("auto", readable=[], python=python), forks=True)
    assert (box.sandbox.kind, box.sandbox.landlock) == ("bwrap", True)
    code = """
        open("raft.log", "w")
        refused(os.listdir, os.path.dirname(os.environ["HOME"]))
        for folder in ("/tmp", os.path.dirname(os.environ["HOME"]), args[0]):
            refused(open, f"{folder}/for the others", "w")
    """
    assert box.run(code, box.copy).split() == ["PermissionError"] * 4


def test_submission_in_a_closed_folder_is_reported(root: Path) -> None:
    if os.geteuid() != 0:
        pytest.skip("only root can give users of their own")
    box = SandboxedLab(root, chosen_once("user", python_for_other_users()))
    closed = root / "closed"
    (closed / "copy").mkdir(parents=True)
    closed.chmod(0o700)
    with pytest.raises(SandboxError, match=f"{closed} is not accessible to other users.*chmod o.x {closed}"):
        box.sandbox.start("sys:exit", copy=closed / "copy")


def test_limits_apply_without_a_sandbox(root: Path) -> None:
    box = SandboxedLab(root, choose("none", readable=[]))
    assert "shadowed" not in box.run("import queue; print(queue.Queue)")
    assert box.run("refused(bytearray, 400_000_000)", limits=Limits(memory=50 * MEGABYTE)) == "MemoryError\n"
    with a_pipe() as (ours, theirs):
        with box.start("os.write(int(args[0]), b'x'); time.sleep(600)", theirs.fileno(), pass_fds=[theirs.fileno()]):
            theirs.close()
            assert os.read(ours, 1) == b"x"
        assert ended(ours)


def test_processes_are_ended_without_a_sandbox(root: Path) -> None:
    box = SandboxedLab(root, choose("none", readable=[]))
    assert box.end("os.abort()")[0] == -signal.SIGABRT
    with a_pipe() as (ours, theirs):
        with box.start("os.fork() or time.sleep(600)", pass_fds=[theirs.fileno()]) as process:
            theirs.close()
            assert process.wait(TIME) == 0
        assert ended(ours)


def test_failure_to_start_a_process_raises_os_error(box: SandboxedLab, monkeypatch: pytest.MonkeyPatch) -> None:
    def fail(*args: object, **options: object) -> None:
        raise OSError(errno.EAGAIN, "Resource temporarily unavailable")

    monkeypatch.setattr(subprocess, "Popen", fail)
    with pytest.raises(OSError, match="Resource temporarily"):
        box.start("pass")


# --- the course's files ---


@pytest.fixture(params=["bwrap", "user"])
def in_course(request) -> Iterator[tuple[Sandbox, Path]]:
    """A sandbox with the Python of `python -m venv .` in a course's folder, and this folder."""
    with scratch_folder() as course:
        subprocess.run([python_for_other_users(), "-m", "venv", "--without-pip", course], check=True, umask=0o022)
        (course / "lib/grades").mkdir(0o755)
        for name in ("class.csv", "lib/ada.py", "lib/grades/grading.json"):
            (course / name).touch(0o644)
        try:
            chosen_once(request.param, python_for_other_users())
        except SandboxError as e:
            pytest.skip(str(e))
        yield choose(request.param, readable=[], python=str(course / "bin/python")), course


def test_course_is_hidden_beside_and_inside_pythons_folders(in_course) -> None:
    box, course = in_course
    if not box._hides_files:
        pytest.skip("this kernel has no Landlock")
    secrets = [course / name for name in ("class.csv", "lib/ada.py", "lib/grades")]
    assert box._find_readable(secrets) == secrets[1:]
    box.keep_secret(secrets)
    assert box._find_readable(secrets) == []
    records = course / "lib/grades/ada/records"
    records.mkdir(parents=True)
    with box.start("zipfile:main", ["-c", str(records / "r.zip"), str(course / "pyvenv.cfg")], writable=records) as p:
        assert p.wait(TIME) == 0


def test_sandbox_that_shows_a_secret_is_refused(in_course, monkeypatch: pytest.MonkeyPatch) -> None:
    box, course = in_course
    monkeypatch.setattr("labgrade.sandbox.files.VisibleFiles.surround", lambda self, path: False)
    if box.kind == "bwrap":
        with pytest.raises(SandboxError, match=r"the sandbox bwrap does not hide .*ada\.py"):
            box.keep_secret([course / "lib/ada.py"])
    else:
        box.landlock = False
        with pytest.raises(SandboxError, match=r"cannot hide files without Landlock.*bubblewrap"):
            box.keep_secret([])
