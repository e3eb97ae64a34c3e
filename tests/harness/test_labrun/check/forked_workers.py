"""Run pytest with workers of --check that are forked, because a new interpreter costs more than most of their jobs.

After `fork_workers`, a test's runs with --check execute this module, which forks some spare processes before pytest
starts. Each spare process waits until the check needs a worker, and then runs the worker's own program.

A test of the files that a worker observes (labrun.check.used_files) needs new interpreters.
"""

import json
import os
import runpy
import signal
import socket
import sys
import tempfile
from typing import NoReturn

import pytest

from labrun.check import workers
from labrun.check.worker import serve

SPARES = 4  # any further worker starts as usual
MAX_MESSAGE = 1 << 20  # bytes


def fork_workers(monkeypatch: pytest.MonkeyPatch) -> None:
    """Let the checks that the fixture `lab` runs fork their workers, where support.fork_server forks, too."""
    from support.fork_server import run_module  # not above: a run cannot import it

    def run(module: str, *args: object) -> object:
        is_check = any(str(word).startswith("--check") for word in args)
        return run_module(f"tests.harness.{__name__}" if is_check else module, *args)

    if sys.platform == "linux":
        monkeypatch.setattr("conftest.run_module", run)


class Spare:
    """A child process, with the part of Popen's interface that a Worker uses."""

    def __init__(self, others: list[Spare]) -> None:
        self._socket, theirs = socket.socketpair(type=socket.SOCK_SEQPACKET)
        self._status: int | None = None
        self.pid = os.fork()
        if self.pid == 0:
            for spare in (self, *others):
                spare._socket.close()
            _become_worker(theirs)
        theirs.close()

    def start(self, environment: dict[str, str], output: int) -> Spare:
        reader, writer = os.pipe()
        socket.send_fds(self._socket, [json.dumps(environment).encode()], [reader, output])
        os.close(reader)
        self.stdin = open(writer, "wb")  # noqa: SIM115 - `communicate` closes it
        return self

    def poll(self, *, waits: bool = False) -> int | None:
        if self._status is None:
            has_ended, status = os.waitpid(self.pid, 0 if waits else os.WNOHANG)
            self._status = os.waitstatus_to_exitcode(status) if has_ended else None
        return self._status

    def wait(self) -> int | None:
        return self.poll(waits=True)

    def kill(self) -> None:
        if self.poll() is None:
            os.kill(self.pid, signal.SIGKILL)

    def communicate(self) -> None:
        self.stdin.close()


def _become_worker(requests: socket.socket) -> NoReturn:
    message, files, _, _ = socket.recv_fds(requests, MAX_MESSAGE, 2)
    if not message:  # the check has died
        os._exit(0)
    reader, output = files
    for number, file in enumerate([reader, output, output]):
        os.dup2(file, number)
    os.setpgid(0, 0)
    os.environ.clear()
    os.environ.update(json.loads(message))
    tempfile.tempdir = None  # so that TMPDIR is read again
    sys.path.remove(os.getcwd())  # as with -P
    serve.main()
    os._exit(0)


def main() -> None:
    spares: list[Spare] = []
    for _ in range(SPARES):
        spares.append(Spare(spares))
    start_interpreter = workers._start

    def start(environment: dict[str, str], output: int, *, can_wait: bool) -> object:
        if spares:
            return spares.pop().start(environment, output)
        return start_interpreter(environment, output, can_wait=can_wait)

    workers._start = start
    try:
        runpy.run_module("pytest", run_name="__main__", alter_sys=True)
    finally:
        for spare in spares:
            spare.kill()
            spare.wait()


if __name__ == "__main__":
    main()
