"""Run a few trials, or a hunt, as an ordinary run of pytest in a process of its own."""

from __future__ import annotations

import contextlib
import os
import subprocess
import sys
import tempfile
import time
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import msgspec

from labrpc.harness.wording import shown
from labrun.check.checks import HUNT, Check, Part
from labrun.check.job_plugin import OUTCOMES, TRIALS, Line
from labrun.check.results import Outcome
from labrun.record import Record

NICENESS = 15
LAST_LINES = 8  # of the output of a process that has ended without a verdict


@dataclass(frozen=True)
class Job:
    """Trials of one part in one check."""

    part: Part
    check: Check
    trials: tuple[tuple[str, int], ...]  # tests with their seeds
    seconds: float  # that it should take
    is_repetition: bool = False  # of a failure in an earlier version of the solution

    @property
    def options(self) -> list[str]:
        words = [*(["-m", self.part.name] if self.part.name else []), *self.check.options]
        if self.check == HUNT:
            # Each hunt begins with the scenario that has failed last.
            words += ["--hunt=1x" if self.is_repetition else f"--hunt={self.seconds:.1f}"]
        return [*words, f"--seed={min(seed for _, seed in self.trials)}"]


class Process:
    """The process of a job. `arguments` are the words of pytest's command line that all jobs share."""

    def __init__(self, job: Job, arguments: Sequence[str], *, can_wait: bool) -> None:
        self.job = job
        self.began = time.monotonic()
        self.waiting = [test for test, _ in job.trials]  # one for each trial without an outcome
        self._running: Record | None = None  # what to report if the process ends now
        self._scratch = tempfile.TemporaryDirectory(prefix="raft-lab-", ignore_cleanup_errors=True)
        self._folder = Path(self._scratch.name)
        (self._folder / TRIALS).write_bytes(msgspec.json.encode(job.trials))
        self._outcomes = (self._folder / OUTCOMES).open("w+b")
        self._unread = b""
        plugin = ["-p", "labrun.check.job_plugin", f"--lab-job={self._folder}"]
        command = [sys.executable, "-P", "-m", "pytest", *plugin, *job.options, *arguments]
        with (self._folder / "output").open("wb") as output:
            self._process = _start(command, output.fileno(), can_wait=can_wait)

    def has_ended(self) -> bool:
        return self._process.poll() is not None

    def new_outcomes(self) -> list[Outcome]:
        """Return the outcomes since the last call."""
        *lines, self._unread = (self._unread + self._outcomes.read()).split(b"\n")
        outcomes = []
        for line in lines:
            self._running, outcome = msgspec.json.decode(line, type=Line)
            if outcome:
                self.waiting.remove(outcome.record.test)
                outcomes.append(outcome)
        return outcomes

    def crash(self) -> Outcome | None:
        """Return a failure if the process has ended in the middle of a trial."""
        if self._running is None:
            return None
        message = f"{self._running.message} (exit status {self._process.returncode})"
        return Outcome(self._running.changed(message=message), f"{message}\n{self._last_lines()}")

    def error(self) -> str:
        """Describe why a process that has ended could not run its trials. Return "" if it could."""
        status = self._process.returncode
        return "" if status in (0, 1) else f"pytest ended with status {status}:\n{self._last_lines()}"

    def _last_lines(self) -> str:
        lines = (self._folder / "output").read_text("utf-8", "replace").strip().splitlines()
        return "\n".join(map(shown, lines[-LAST_LINES:]))

    def close(self) -> None:
        """End the process. The processes of isolated servers end when they lose their judge."""
        self._process.kill()
        self._process.wait()
        self._outcomes.close()
        self._scratch.cleanup()


def _start(command: list[str], output: int, *, can_wait: bool) -> subprocess.Popen[bytes]:
    """Start a process that Ctrl-C does not reach. If it `can_wait`, trials on real threads get the processor first."""
    environment = {name: value for name, value in os.environ.items() if name != "PYTEST_ADDOPTS"}
    streams: dict[str, Any] = {"stdin": subprocess.DEVNULL, "stdout": output, "stderr": output}
    if sys.platform == "win32":
        flags = subprocess.CREATE_NEW_PROCESS_GROUP | (subprocess.BELOW_NORMAL_PRIORITY_CLASS if can_wait else 0)
        return subprocess.Popen(command, env=environment, creationflags=flags, **streams)
    process = subprocess.Popen(command, env=environment, process_group=0, **streams)
    if can_wait:
        with contextlib.suppress(OSError):  # it may have ended
            os.setpriority(os.PRIO_PROCESS, process.pid, os.nice(0) + NICENESS)
    return process
