"""A process that forks server processes. It has imported what they need, so each of them starts in 5 ms instead of 50.

It runs no line of any submission, so a server process inherits nothing from another.

Its stdin is the connection to the judge, who sends the commands of labrun.run.isolated.protocol.fork_commands. When a
process has ended, the fork server kills those that it has started.

The fork server ends when the connection is closed. labrun.run.isolated.server.real_server uses it for servers in real
time, and labrun.run.isolated.server.virtual_server for those in virtual time.
"""

import contextlib
import copy
import gc
import os
import signal
import site
import socket
import sys
import time
from collections.abc import Callable
from typing import NoReturn, Protocol

import msgspec

from labrun.run.isolated.protocol import machine_errors as preparation
from labrun.run.isolated.protocol.fork_commands import ANSWER, COMMAND, END, LOAD, START
from labrun.run.isolated.protocol.processor import use_core
from labrun.run.isolated.protocol.turns import LoadSolution
from labrun.solution import pinned_files


class Forked(Protocol):
    """A sandbox for the forked processes."""

    def confine(self) -> None:
        """Confine the current process, which has just been forked."""

    def ended(self, process: int) -> None:
        """Remove what a process has left."""


def _imitate_site() -> None:
    """Give the solution the usual builtins and error messages, although this process runs with `python -S`."""
    site.setquit()  # a solution may end a thread with `exit`
    site.sethelper()
    site.setcopyright()
    # Otherwise a traceback blames -S for each missing module, and suggests no similar name.
    sys.flags = copy.replace(sys.flags, no_site=0)


def serve(
    load: Callable[[LoadSolution], object],
    become: Callable[[socket.socket], NoReturn],
    sandbox: Forked | None,
    at_exit: Callable[[], object] = lambda: None,
) -> NoReturn:
    """Obey the judge's commands. `load` prepares for a solution; `become` runs a server in a forked process."""
    _imitate_site()
    judge = socket.socket(fileno=0)
    core = -1
    running: set[int] = set()
    while True:
        data, files, _, _ = socket.recv_fds(judge, COMMAND.size, 2)
        if not data:
            for process in running:  # the judge was killed
                _wait_for(process, kill=True)
            at_exit()
            os._exit(0)
        number, command, value = COMMAND.unpack(data)
        ended, status = False, 0
        if command == LOAD:
            begin = msgspec.msgpack.decode(judge.recv(value, socket.MSG_WAITALL), type=LoadSolution)
            os.chdir(begin.folder)
            pinned_files.pin({os.fsdecode(path): content for path, content in begin.pinned.items()})
            load(begin)
            gc.freeze()
        elif command == START:
            if value != core:
                core = value
                use_core(core)
            connection, errors = files
            status = _fork(connection, errors, become, sandbox)
            running.add(status)
        else:
            ended, status = _wait_for(value, kill=command == END)
            if ended:
                running.discard(value)
                if sandbox:
                    sandbox.ended(value)
        judge.sendall(ANSWER.pack(number, ended, status))


def _fork(connection: int, errors: int, become: Callable[[socket.socket], NoReturn], sandbox: Forked | None) -> int:
    """Start a server process, and return its number. An error ends the process in which it is raised."""
    preparation.begin(errors)
    try:
        process = os.fork()
        if process == 0:
            os.setsid()  # a group of its own, so that it can be killed together with what it has started
            if sandbox:
                sandbox.confine()
            nothing = os.open(os.devnull, os.O_RDWR)
            for stream in (0, 1, 2):
                os.dup2(nothing, stream)
            os.close(nothing)
            become(socket.socket(fileno=connection))
    except Exception as e:
        preparation.report(e)
        raise
    preparation.finish()
    os.close(connection)
    return process


def _wait_for(process: int, *, kill: bool) -> tuple[bool, int]:
    """Whether a process has ended, and its status or CPU time."""
    if_possible = contextlib.suppress(ProcessLookupError, PermissionError)
    if kill:
        with if_possible:
            os.kill(process, signal.SIGKILL)
    found, how = os.waitpid(process, 0 if kill else os.WNOHANG)
    if found:
        with if_possible:
            os.killpg(process, signal.SIGKILL)  # what it has started and left
        return True, os.waitstatus_to_exitcode(how)
    try:
        return False, time.clock_gettime_ns(~process << 3 | 2)  # clock_getcpuclockid(3) on Linux
    except OSError:
        return False, 0
