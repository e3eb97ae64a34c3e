"""The processes that run the jobs of --check (labrun.check.worker.serve).

Starting Python, importing pytest and instrumenting a solution take longer than most trials. So a worker that has
finished a job in virtual time gets the next one.
"""

import contextlib
import itertools
import json
import os
import subprocess
import sys
import tempfile
from collections.abc import Sequence
from pathlib import Path
from typing import Any

from labrun.check.worker import serve
from labrun.run.isolated.protocol.processor import WORKER_NUMBER
from labwatch.wording import shown

MAX_JOBS = 40  # of a worker, because pytest keeps some memory of each session
NICENESS = 15
LAST_LINES = 8  # of the output of a session that has ended without a verdict


class Worker:
    """A process that Ctrl-C does not reach, and that keeps its temporary files in `folder`.

    If it `can_wait`, trials on real threads get the processor first. Workers with different numbers prefer different
    cores.
    """

    def __init__(self, number: int, *, can_wait: bool) -> None:
        self.number = number
        self.jobs = 0  # that it has begun
        self._scratch = tempfile.TemporaryDirectory(prefix="raft-lab-", ignore_cleanup_errors=True)
        self.folder = Path(self._scratch.name)
        environment = {name: value for name, value in os.environ.items() if name != "PYTEST_ADDOPTS"}
        environment["TMPDIR"] = str(self.folder)  # Python prefers this name on all systems
        environment[WORKER_NUMBER] = str(number)
        with (self.folder / "output").open("wb") as output:
            self._process = _start(environment, output.fileno(), can_wait=can_wait)

    @property
    def _status_file(self) -> Path:
        return self.folder / f"status{self.jobs}"

    def begin(self, arguments: Sequence[str]) -> None:
        """Start a session of pytest."""
        assert self._process.stdin is not None
        self.jobs += 1
        with contextlib.suppress(OSError):  # the process has ended, as `status` shows
            self._process.stdin.write(f"{json.dumps([str(self._status_file), *arguments])}\n".encode())
            self._process.stdin.flush()

    @property
    def is_alive(self) -> bool:
        return self._process.poll() is None

    @property
    def status(self) -> int | None:
        """The exit status of the last session, or of the process if it has ended earlier. None while both run."""
        of_process = self._process.poll()
        of_session = self._status_file.read_text() if self._status_file.exists() else ""
        return int(of_session) if of_session else of_process

    def last_lines(self) -> str:
        lines = (self.folder / "output").read_text("utf-8", "replace").strip().splitlines()
        return "\n".join(map(shown, lines[-LAST_LINES:]))

    def close(self) -> None:
        """End the process, and remove its files. The processes of isolated servers end when they lose their judge."""
        self._process.kill()
        with contextlib.suppress(OSError):  # a request that it has not read
            self._process.communicate()
        self._process.wait()
        self._scratch.cleanup()


def _start(environment: dict[str, str], output: int, *, can_wait: bool) -> subprocess.Popen[bytes]:
    command = [sys.executable, "-P", serve.__file__]
    streams: dict[str, Any] = {"stdin": subprocess.PIPE, "stdout": output, "stderr": output}
    if sys.platform == "win32":
        flags = subprocess.CREATE_NEW_PROCESS_GROUP | (subprocess.BELOW_NORMAL_PRIORITY_CLASS if can_wait else 0)
        return subprocess.Popen(command, env=environment, creationflags=flags, **streams)
    process = subprocess.Popen(command, env=environment, process_group=0, **streams)
    if can_wait:
        with contextlib.suppress(OSError):  # it may have ended
            os.setpriority(os.PRIO_PROCESS, process.pid, os.nice(0) + NICENESS)
    return process


class WorkerPool:
    """Lends workers to jobs. With `prefers_real_threads`, the workers for virtual time run at a lower priority."""

    def __init__(self, *, prefers_real_threads: bool = False) -> None:
        self._prefers_real_threads = prefers_real_threads
        self._virtual: list[Worker] = []
        self._idle: list[Worker] = []  # of the workers for virtual time

    def prepare(self, number: int) -> None:
        """Start some workers for virtual time, so that they import pytest while this process collects the tests."""
        for _ in range(number):
            self._idle.append(self._new_virtual())

    def take(self, *, is_real: bool) -> Worker:
        """Return an idle worker. Real threads always get a new one, because they may outlive their trial."""
        if is_real:
            return Worker(0, can_wait=False)
        while self._idle:
            worker = self._idle.pop()
            if worker.is_alive:
                return worker
            self._close(worker)
        return self._new_virtual()

    def _new_virtual(self) -> Worker:
        used = {worker.number for worker in self._virtual}
        number = next(number for number in itertools.count() if number not in used)
        self._virtual.append(Worker(number, can_wait=self._prefers_real_threads))
        return self._virtual[-1]

    def give_back(self, worker: Worker, *, is_sound: bool) -> None:
        """Keep a worker for the next job, or end it. It `is_sound` if its session has ended with all its trials."""
        if is_sound and worker in self._virtual and worker.jobs < MAX_JOBS:
            self._idle.append(worker)
        else:
            self._close(worker)

    def _close(self, worker: Worker) -> None:
        if worker in self._virtual:
            self._virtual.remove(worker)
        worker.close()

    def close(self) -> None:
        """End the idle workers."""
        while self._idle:
            self._close(self._idle.pop())
