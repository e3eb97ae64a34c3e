"""A process that runs a submission: its job, its limits, and the user that it runs as."""

import contextlib
import os
import random
import re
import select
import signal
import socket
import subprocess
import sys
import time
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Self

from labgrade.base.scratch import scratch_folder

MEGABYTE = 1_000_000
OVERHEAD = 256 * MEGABYTE  # address space that Python and its libraries map without using it
USERS = range(60706, 61184)  # systemd lists these numbers as unused, and containers map them
OUTPUT = 65_536  # bytes that a pipe holds
MAX_OUTPUT = 5_000  # bytes of the latest output that are kept
POLL = 0.05  # s between two checks whether a process has ended, because its children may keep its output open


class SandboxError(Exception):
    """The sandbox cannot be used here. The message says why, and what to do."""


@dataclass(frozen=True)
class Limits:
    """Limits of a process."""

    memory: int = 1024 * MEGABYTE  # bytes of address space of each process, in addition to OVERHEAD; not on macOS
    processes: int = 512  # processes and threads in all; not with `none`, where the grader's own would count
    files: int = 4096  # open files of each process; a student's machine usually allows 256 or 1024
    file_size: int = 64 * MEGABYTE  # bytes of each file; with bwrap also of all files in /tmp, and in /dev/shm
    folder_size: int = 256 * MEGABYTE  # bytes of all files in its copy of the submission, with bwrap
    seconds: int = 600  # CPU time of each process

    def resources(self, *, own_user: bool, user_namespace: bool) -> dict[str, int]:
        """Return the limits that this system can set for such a process, by their names in the module `resource`."""
        found = {
            "RLIMIT_CORE": 0,
            "RLIMIT_CPU": self.seconds,
            "RLIMIT_FSIZE": self.file_size,
            "RLIMIT_NOFILE": self.files,
        }
        if sys.platform != "darwin":  # macOS refuses it
            found["RLIMIT_AS"] = self.memory + OVERHEAD
        # This limit counts all processes of a user, and since Linux 5.14 separately in each user namespace.
        kernel = tuple(map(int, re.findall(r"\d+", os.uname().release)[:2]))
        if own_user or (user_namespace and kernel >= (5, 14)):
            found["RLIMIT_NPROC"] = self.processes
        return found


@dataclass
class SandboxJob:
    """A Python function that a process runs, with its folders and limits.

    target     the function, such as "pytest:main"
    arguments  its sys.argv[1:]
    copy       the submission's folder. In a sandbox the process starts in a writable copy of its own, which is deleted
               when the process ends: with `bwrap` at the same path, with `user` in its scratch folder
    writable   a folder of the caller, in which only this process and root may write until it has ended
    forks      whether the process is a fork server. Its function then gets a confine.Forked. The sandbox is
               around each forked process, and each has a copy of its own, also with `none`
    """

    target: str
    arguments: Sequence[str] = ()
    copy: Path | None = None
    limits: Limits = Limits()
    writable: Path | None = None
    forks: bool = False

    def __post_init__(self) -> None:
        self.copy = self.copy and self.copy.absolute()
        self.writable = self.writable and self.writable.absolute()


@dataclass(frozen=True)
class Usage:
    """The resources that a process and its descendants use."""

    seconds: float  # CPU time so far
    memory: int  # bytes of resident memory; what processes share counts once


@dataclass
class User:
    """A system user for one process at a time. The socket's name reserves it on this machine, for all graders."""

    id: int
    lock: socket.socket


def take_user() -> User:
    """Reserve a user, until its lock is closed. Raises SandboxError if all are taken.

    The choice is random, because a process may leave zombies behind, which count towards the limits of its user.
    """
    for number in random.SystemRandom().sample(USERS, len(USERS)):
        lock = socket.socket(socket.AF_UNIX)
        try:
            lock.bind(f"\0raft-lab user {number}")
        except OSError:
            lock.close()
        else:
            return User(number, lock)
    raise SandboxError(f"all {len(USERS)} user IDs for submissions are in use: run fewer processes at once")


class Process:
    """A process and all its descendants. Leaving its `with` block kills them.

    If it forks the processes that run a submission, each of them makes its own folder in `scratch`.
    """

    def __init__(self, user: User | None, job: SandboxJob, bwrap: bool) -> None:
        self.user = user
        self.writable = job.writable
        self._folders = contextlib.ExitStack()
        self.scratch = None if bwrap else self._folders.enter_context(scratch_folder())  # its home
        self.output = b""  # the latest output, if it was started with stdout=PIPE
        self._bwrap = bwrap  # whether it runs in bubblewrap, whose namespace ends with all processes in it
        self._popen: subprocess.Popen[bytes] | None = None
        self._output_events = select.poll()
        self._killed = False
        if self.scratch and user and not job.forks:
            self.scratch.chmod(0o700)
            os.chown(self.scratch, user.id, user.id)
        elif self.scratch:  # of a judge, or a fork server
            self.scratch.chmod(0o711)

    def begin(self, command: Sequence[str], **options: Any) -> None:
        """Start the process, as labgrade.sandbox does."""
        if self.user and self.writable:
            os.chown(self.writable, self.user.id, self.user.id)
        self._popen = subprocess.Popen(command, start_new_session=True, **options)
        if self._popen.stdout:
            os.set_blocking(self._popen.stdout.fileno(), False)
            self._output_events.register(self._popen.stdout, select.POLLIN)

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *error: object) -> None:
        self.kill()

    @property
    def status(self) -> int | None:
        """The exit status, -N after signal N, or None while the process runs.

        bubblewrap reports signal N as exit status 128 + N. So in it, a process that exits with 128 + N looks the same.
        """
        if self._popen is None:
            return None
        if self._popen.returncode is None and self._popen.poll() is not None:
            self._kill_group()  # now, because another group may get this number when all processes have ended
        status = self._popen.returncode
        return 128 - status if self._bwrap and status and 128 < status < 128 + signal.NSIG else status

    @property
    def ending(self) -> str:
        """How the process has ended, for a sentence that begins with "the process"."""
        status = self.status
        if status is not None and status < 0:
            return f"was ended by signal {-status} ({signal.strsignal(-status)})"
        return f"ended (exit status {status})"

    @property
    def last_line(self) -> str:
        """The last line of the output."""
        return self.output.decode(errors="replace").strip().rpartition("\n")[2]

    def wait(self, seconds: float) -> int | None:
        """Wait up to `seconds` of real time for the end, and read output meanwhile. Return `status`."""
        until = time.monotonic() + seconds
        while (status := self.status) is None and (left := until - time.monotonic()) > 0:
            for stdout, _ in self._output_events.poll(1000 * min(left, POLL)):
                if not self._read():
                    self._output_events.unregister(stdout)
        return status

    def _read(self) -> bytes:
        """Read some output. Return b"" if no process can write any more."""
        assert self._popen is not None
        assert self._popen.stdout is not None
        data = os.read(self._popen.stdout.fileno(), OUTPUT)
        self.output = (self.output + data)[-MAX_OUTPUT:]
        return data

    def usage(self) -> Usage:
        """Measure the process and its descendants, including those that have ended and were waited for."""
        ticks = kilobytes = 0
        for process in self._processes():
            with contextlib.suppress(OSError):  # the process has ended meanwhile
                ticks += sum(map(int, Path(f"{process}/stat").read_bytes().rpartition(b")")[2].split()[11:15]))
                found = re.search(rb"^Pss: *(\d+)", Path(f"{process}/smaps_rollup").read_bytes(), re.M)
                kilobytes += int(found[1]) if found else 0
        return Usage(ticks / os.sysconf("SC_CLK_TCK"), 1024 * kilobytes)

    def _processes(self) -> Iterator[str]:
        """Yield the folders below /proc of the process and its descendants."""
        todo = [self._popen.pid] if self._popen and self.status is None else []
        while todo:
            process = f"/proc/{todo.pop()}"
            yield process
            with contextlib.suppress(OSError):
                for task in os.listdir(f"{process}/task"):
                    todo += map(int, Path(f"{process}/task/{task}/children").read_bytes().split())

    def kill(self) -> None:
        """Kill the process and its descendants."""
        if self._killed:
            return
        self._killed = True
        if self._popen:
            if self.status is None:
                self._kill_group()
            self._popen.wait()
            if self._popen.stdout:
                with contextlib.suppress(BlockingIOError):  # a surviving process may still hold the pipe
                    self._read()
                self._popen.stdout.close()
        if self.user:
            if self._popen and not self._bwrap:  # descendants may have left the session
                _kill_processes_of(self.user.id)
            if self.writable:
                with contextlib.suppress(OSError):
                    os.chown(self.writable, os.geteuid(), os.getegid())
            self.user.lock.close()
        self._folders.close()

    def _kill_group(self) -> None:
        assert self._popen is not None
        with contextlib.suppress(ProcessLookupError, PermissionError):
            os.killpg(self._popen.pid, signal.SIGKILL)


def _kill_processes_of(user: int) -> None:
    """Kill all processes of a user in one system call, so that none can start another one in time."""
    kill = ["/bin/sh", "-c", "kill -9 -1"]
    subprocess.run(kill, cwd="/", user=user, group=user, extra_groups=[], stderr=subprocess.DEVNULL, check=False)
