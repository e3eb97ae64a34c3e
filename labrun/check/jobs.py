"""Run a few trials, or a hunt, in a worker (labrun.worker): an ordinary run of pytest in a process of its own."""

from __future__ import annotations

import contextlib
import os
import signal
import subprocess
import sys
import tempfile
from collections import Counter
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any, NamedTuple

import msgspec

from labrpc.harness.wording import shown
from labrun.check.checks import HUNT, Check, Part
from labrun.record import from_line
from labrun.trial_id import Key
from labrun.worker.exchange import CURRENT, OUTCOMES, Outcome, Skip, Task, decode_line, worker_arguments

NICENESS = 15
LAST_LINES = 8  # of the output of a process that has ended without a verdict
UNWANTED_PLUGINS = ("lab terminal", "lfplugin", "nfplugin")  # they would replace what the user's last run has saved
KILLING_SIGNALS = ("SIGKILL", "SIGTERM", "SIGHUP")  # a crash, such as a segmentation fault, has other ones


@dataclass(frozen=True, eq=False)
class Job:
    """Trials of one part in one check. The check numbers each trial by its seed."""

    part: Part
    check: Check
    trials: tuple[Key, ...]
    seconds: float  # that it should take
    is_repetition: bool = False  # of a failure in an earlier version of the solution
    is_retry: bool = False  # of trials whose process has ended too early

    @property
    def first_seed(self) -> int:
        return min(seed for _, seed in self.trials)

    @property
    def options(self) -> list[str]:
        if self.check == HUNT:
            # Each hunt begins with the scenario that has failed last.
            words = ["-m", self.part.name, "--hunt=1x" if self.is_repetition else f"--hunt={self.seconds:.1f}"]
        else:
            words = [*self.check.options, f"--trials={max(Counter(test for test, _ in self.trials).values())}"]
            if self.part.has_rules:
                words.append("--paper")
        return [*words, f"--seed={self.first_seed}"]


class EarlyEnd(NamedTuple):
    """How a process has ended that had trials left."""

    description: str
    crash: Outcome | None  # the failure of the running trial, unless there was none or the process was killed


class Process:
    """The process of a job. `arguments` are pytest's other ones, and `addresses` has each test's address by name."""

    def __init__(self, job: Job, arguments: Sequence[str], addresses: Mapping[str, str], *, can_wait: bool) -> None:
        self.job = job
        self.waiting = list(job.trials)  # those without an outcome
        addresses = {} if job.check == HUNT else addresses
        self._trials = {Key(addresses.get(k.test, k.test), k.trial - job.first_seed): k for k in job.trials}
        self._scratch = tempfile.TemporaryDirectory(prefix="raft-lab-", ignore_cleanup_errors=True)
        self._folder = Path(self._scratch.name)
        Task(list(self._trials)).write(self._folder)
        self._outcomes = (self._folder / OUTCOMES).open("w+b")
        self._unread = b""
        plugins = [*worker_arguments(self._folder), *(f"-pno:{name}" for name in UNWANTED_PLUGINS)]
        command = [sys.executable, "-P", "-m", "pytest", *plugins, *arguments, *job.options]
        with (self._folder / "output").open("wb") as output:
            self._process = _start(command, self._folder, output.fileno(), can_wait=can_wait)

    def has_ended(self) -> bool:
        return self._process.poll() is not None

    def new_outcomes(self) -> list[Outcome | Skip]:
        """Return the outcomes since the last call, with the job's names and numbers for their trials."""
        *lines, self._unread = (self._unread + self._outcomes.read()).split(b"\n")
        outcomes = [self._renamed(decode_line(line)) for line in lines]
        ended = {outcome.key for outcome in outcomes}
        self.waiting[:] = [key for key in self.waiting if key not in ended]
        return outcomes

    def _renamed(self, outcome: Outcome | Skip) -> Outcome | Skip:
        key = self._trials[outcome.key]
        if isinstance(outcome, Skip):
            return Skip(key, outcome.reason)
        return msgspec.structs.replace(outcome, record=outcome.record.changed(test=key.test, trial=key.trial))

    def early_end(self) -> EarlyEnd:
        """Describe the end of a process that has trials waiting."""
        status = self._process.returncode
        if killer := next((name for name in KILLING_SIGNALS if -status == getattr(signal, name, None)), None):
            return EarlyEnd(f"its process got {killer}; does the machine have enough memory?", None)
        description = f"pytest ended with status {status}:\n{self._last_lines()}"
        current = self._folder / CURRENT
        record = from_line(current.read_bytes()) if current.exists() else None
        if record is None or self._trials[record.key] not in self.waiting:
            return EarlyEnd(description, None)
        key, message = self._trials[record.key], f"{record.message} (exit status {status})"
        record = record.changed(test=key.test, trial=key.trial, message=message)
        return EarlyEnd(description, Outcome(record, f"{message}\n{self._last_lines()}"))

    def _last_lines(self) -> str:
        lines = (self._folder / "output").read_text("utf-8", "replace").strip().splitlines()
        return "\n".join(map(shown, lines[-LAST_LINES:]))

    def close(self) -> None:
        """End the process, and remove its files. The processes of isolated servers end when they lose their judge."""
        self._process.kill()
        self._process.wait()
        self._outcomes.close()
        self._scratch.cleanup()


def _start(command: list[str], folder: Path, output: int, *, can_wait: bool) -> subprocess.Popen[bytes]:
    """Start a process that Ctrl-C does not reach, and that keeps its temporary files in `folder`.

    If it `can_wait`, trials on real threads get the processor first.
    """
    environment = {name: value for name, value in os.environ.items() if name != "PYTEST_ADDOPTS"}
    environment["TMPDIR"] = str(folder)  # Python prefers this name on all systems
    streams: dict[str, Any] = {"stdin": subprocess.DEVNULL, "stdout": output, "stderr": output}
    if sys.platform == "win32":
        flags = subprocess.CREATE_NEW_PROCESS_GROUP | (subprocess.BELOW_NORMAL_PRIORITY_CLASS if can_wait else 0)
        return subprocess.Popen(command, env=environment, creationflags=flags, **streams)
    process = subprocess.Popen(command, env=environment, process_group=0, **streams)
    if can_wait:
        with contextlib.suppress(OSError):  # it may have ended
            os.setpriority(os.PRIO_PROCESS, process.pid, os.nice(0) + NICENESS)
    return process
