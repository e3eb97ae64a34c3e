"""Starts the server processes of isolated trials.

A fork server forks them (labrun.run.isolated.server.fork_server), because a new Python would take ten times as long.
All trials of a session share it. A Launcher can take another function to start the fork server, such as in a sandbox.

A server process has the connection to the judge, and no other open file. It leads a session, so that it can be killed
together with the processes that it has started.
"""

import contextlib
import itertools
import os
import signal
import socket
import subprocess
import sys
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import NamedTuple

import msgspec

from labrun import HOME
from labrun.run.isolated.library_folders import library_folders
from labrun.run.isolated.protocol.fork_commands import ANSWER, COMMAND, END, LOAD, POLL, START
from labrun.run.isolated.protocol.turns import LoadSolution

# All three values are guesses.
MAX_ANSWER_TIME = 60.0  # s for an answer of the fork server, which may first have to start on a busy machine
MAX_END_TIME = 10.0  # s for the fork server to end by itself, before it is killed
MAX_ERRORS = 65_536  # bytes of error messages that `read_errors` takes at once

# -I and -S: no environment variable, user's folder, .pth file or current folder decides what is imported.
_PYTHON = [os.path.abspath(sys.executable), "-I", "-S", "-X", "utf8", "-c"]
# It begins with empty lines, because Python shows its lines in tracebacks of all code that has no file.
_PROGRAM = "\n" * 50 + "import sys; sys.path += sys.argv[1:]; from labrun.run.isolated.server import {0}; {0}.main()"


class Started(NamedTuple):
    """A fork server that has been started."""

    end: Callable[[], object]  # ends it, after its connection has been closed
    copies: Path | None = None  # if each server process works in a copy of the submission: COPIES/PID/ORIGINAL/PATH


Start = Callable[[str, int], Started]
"""Starts a fork server, given the name of its module and the open file that becomes its stdin. Raises OSError."""


def start_unconfined(module: str, stdin: int) -> Started:
    """Start a fork server without a sandbox, and with the environment of this process.

    The grader starts its judges with a small fixed environment, so its own variables never reach a submission.
    """
    process = subprocess.Popen(
        [*_PYTHON, _PROGRAM.format(module), *map(str, [HOME, *library_folders()])],
        stdin=stdin,
        start_new_session=True,
    )

    def end() -> None:
        try:
            process.wait(MAX_END_TIME)  # it ends because its connection has been closed
        except subprocess.TimeoutExpired:
            process.kill()
            process.wait()

    return Started(end)


class LauncherError(Exception):
    """No server process can be started on this machine. That says nothing about the solution."""

    cause = "load"


class Launcher:
    """Starts server processes: in virtual time if `virtual`, otherwise in real time."""

    def __init__(self, *, virtual: bool, start: Start = start_unconfined) -> None:
        self.core = -1  # on which server processes run (labrun.run.isolated.protocol.processor)
        self._module = "virtual_server" if virtual else "real_server"
        self._start = start
        self._begin = b""
        self._server: _ForkServer | None = None
        self._errors: list[str] = []  # of server processes that could not be started or prepared

    def prepare(self, begin: LoadSolution) -> None:
        """Set the solution and the settings of the next server processes."""
        self._begin = msgspec.msgpack.encode(begin)

    def start(self, connection: int) -> LaunchedProcess:
        """Start a server process, given its end of the connection, which stays open here. Raises LauncherError."""
        try:
            if self._server is not None:
                try:
                    return self._server.start(self._begin, connection, self.core)
                except OSError:  # a submission has killed or stopped it
                    self.close()
            self._server = _ForkServer(self._start, self._module)
            return self._server.start(self._begin, connection, self.core)
        except OSError as e:
            self._errors.append(str(e))  # the harness may catch the exception, as in a thread of the test
            raise LauncherError(f"no process for a server could be started: {e}") from e

    @contextlib.contextmanager
    def blamed_for_failure(self) -> Iterator[None]:
        """Replace a trial's failure with a LauncherError if one of its processes could not be started or prepared."""
        self._take_errors()  # of earlier trials
        try:
            yield
        except Exception as e:
            if errors := self._take_errors():
                raise LauncherError(f"no process for a server could be started: {errors[0]}") from e
            raise

    def _take_errors(self) -> list[str]:
        errors = self._server.read_errors() if self._server else []
        errors += self._errors
        self._errors = []
        return errors

    def close(self) -> None:
        """End the fork server. All server processes must have ended."""
        if self._server:
            self._errors += self._server.read_errors()
            self._server.close()
            self._server = None


class _ForkServer:
    """The fork server, as the judge sees it."""

    def __init__(self, start: Start, module: str) -> None:
        self._numbers = itertools.count()
        self._loaded = b""
        self._errors, self._their_errors = socket.socketpair()
        self._errors.setblocking(False)
        self._their_errors.setblocking(False)
        self._socket, theirs = socket.socketpair()
        with theirs:
            self._socket.settimeout(MAX_ANSWER_TIME)
            self._end, self.copies = start(module, theirs.fileno())

    def start(self, begin: bytes, connection: int, core: int) -> LaunchedProcess:
        if begin != self._loaded:
            self._ask(LOAD, len(begin), more=begin)
            self._loaded = begin
        return LaunchedProcess(self, self._ask(START, core, (connection, self._their_errors.fileno()))[1])

    def read_errors(self) -> list[str]:
        """Return the errors that labrun.run.isolated.protocol.machine_errors has sent since the last call."""
        try:
            return self._errors.recv(MAX_ERRORS).decode(errors="replace").splitlines()
        except BlockingIOError:
            return []

    def command(self, command: bytes, process: int) -> tuple[bool, int]:
        try:
            return self._ask(command, process)
        except OSError:  # a submission has killed or stopped the fork server, which is not used any more
            with contextlib.suppress(OSError):
                self._socket.shutdown(socket.SHUT_RDWR)
            return True, -signal.SIGKILL

    def _ask(self, command: bytes, value: int, files: tuple[int, ...] = (), more: bytes = b"") -> tuple[bool, int]:
        number = next(self._numbers)
        message = COMMAND.pack(number, command, value)
        if files:
            socket.send_fds(self._socket, [message], files)
        else:  # CPython's own tests do not send an empty list of files on macOS
            self._socket.sendall(message)
        self._socket.sendall(more)
        while answer := self._socket.recv(ANSWER.size, socket.MSG_WAITALL):
            answered, ended, status = ANSWER.unpack(answer)
            if answered == number:  # otherwise Ctrl-C has interrupted the wait for an earlier answer
                return ended, status
        raise OSError("the process that starts them has ended")

    def close(self) -> None:
        for end in (self._socket, self._errors, self._their_errors):
            end.close()
        self._end()


class LaunchedProcess:
    """A server's process."""

    def __init__(self, fork_server: _ForkServer, number: int) -> None:
        self._fork_server = fork_server
        self._number = number
        self.private_folder = f"{fork_server.copies}/{number}" if fork_server.copies else ""  # see Started
        self._status: int | None = None  # None while it runs. Afterwards another process may get its number
        self.seconds = 0.0  # its CPU time when it was last polled; 0 if the system does not tell

    def poll(self, command: bytes = POLL) -> int | None:
        """Its exit status, or minus the signal that ended it; None while it runs."""
        if self._status is None:
            ended, value = self._fork_server.command(command, self._number)
            if ended:
                self._status = value
            else:
                self.seconds = value / 1e9
        return self._status

    def end(self) -> None:
        """Kill it with what it has started, if it still runs, and wait for its end."""
        self.poll(END)
