"""A job is a few trials, or a hunt: an ordinary session of pytest in a worker (labrun.worker)."""

from __future__ import annotations

import signal
from collections import Counter
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from typing import NamedTuple

import msgspec

from labrun.check.checks import HUNT, Check, Part
from labrun.check.workers import Workers
from labrun.items.lifecycle.claims import Answer
from labrun.known_failures import KnownFailure, SavedScenario
from labrun.record import from_line
from labrun.trial_id import Key
from labrun.worker.exchange import (
    CURRENT,
    OUTCOMES,
    PROGRESS,
    UNEXPLAINED,
    Outcome,
    Progress,
    Skip,
    Task,
    decode_line,
    worker_arguments,
)

# In a worker, these plugins would overwrite the data that the user's last run has saved in pytest's cache.
UNWANTED_PLUGINS = ("lab terminal", "lfplugin", "nfplugin")
# These signals come from outside, so the running trial is not blamed. A crash has other signals, such as SIGSEGV.
KILLING_SIGNALS = ("SIGKILL", "SIGTERM", "SIGHUP")


@dataclass(frozen=True, eq=False)
class Job:
    """Trials of one part in one check. The check numbers each trial by its seed."""

    part: Part
    check: Check
    trials: tuple[Key, ...]
    seconds: float  # the estimated duration; for a hunt's search, the time limit
    repeats: KnownFailure | None = None  # the earlier failure that this job runs again
    scenarios: tuple[SavedScenario, ...] = ()  # a hunt runs these stored scenarios in place of a search
    checklist: Mapping[str, list[str]] = field(default_factory=dict)  # the same for written scenarios; see Task
    is_retry: bool = False  # whether these trials run again, because their first process ended too early
    is_first_hunt: bool = False  # whether the hunt ends before `seconds` once it has the walks that "Done" needs
    # Earlier jobs have recorded these symptoms already, so this job need not record them again.
    recorded: Mapping[str, Answer] = field(default_factory=dict)
    settings: tuple[str, ...] = ()  # the options of pytest and of the project, such as ("-W", "error")
    # --check has reported these already. A trial continues past them, to find other mistakes.
    reported_rules: frozenset[str] = frozenset()

    @property
    def is_real(self) -> bool:
        return self.check.is_real

    @property
    def way(self) -> tuple[str, ...]:
        """The options that choose the kind of run, such as ("--race",)."""
        return self.repeats.way if self.repeats else self.check.options

    @property
    def first_seed(self) -> int:
        return min((seed for test, seed in self.trials if test not in self.part.scenarios), default=0)

    def number_of(self, key: Key) -> int:
        """Return pytest's number for a trial. A test that a hunt has written counts from the seed in its marker."""
        return key.trial if key.test in self.part.scenarios else key.trial - self.first_seed

    @property
    def options(self) -> list[str]:
        if self.check == HUNT:
            amount = "1x" if self.scenarios else f"{self.seconds:.1f}"
            words = ["-m", self.part.name, f"--hunt={amount}", "--inspect", *self.way]
        else:
            words = [*self.way, f"--trials={max(Counter(test for test, _ in self.trials).values())}"]
            if self.part.has_rules:
                words.append("--paper")
        return [*words, *self.settings, f"--seed={self.first_seed}"]


class EarlyEnd(NamedTuple):
    """The reason why a job has ended before all of its trials had an outcome."""

    description: str
    crash: Outcome | None  # the failure of the running trial, unless there was none or the process was killed
    is_refused: bool = False  # whether pytest has ended by itself before the first trial


class RunningJob:
    """A job in a worker.

    `arguments` are pytest's other ones, `addresses` has each test's address by name, and `project` has the options
    for the ini file that printed commands need.
    """

    def __init__(
        self,
        job: Job,
        workers: Workers,
        arguments: Sequence[str],
        addresses: Mapping[str, str],
        project: Sequence[str] = (),
    ) -> None:
        self.job = job
        self.waiting = list(job.trials)  # the trials that have no outcome yet
        addresses = {} if job.check == HUNT else addresses
        self._trials = {Key(addresses.get(k.test, k.test), job.number_of(k)): k for k in job.trials}
        self._workers = workers
        self._worker = workers.take(is_real=job.is_real)
        self._folder = self._worker.folder / f"job{self._worker.jobs}"
        self._folder.mkdir()
        Task(
            list(self._trials),
            settings=[*project, *job.settings],
            hunts_one_round=job.is_first_hunt,
            recorded=dict(job.recorded),
            reported_rules=job.reported_rules,
            scenarios=job.scenarios,
            written=dict(job.checklist),
        ).write(self._folder)
        self._outcomes = (self._folder / OUTCOMES).open("w+b")
        self._unread = b""
        plugins = [*worker_arguments(self._folder), *(f"-pno:{name}" for name in UNWANTED_PLUGINS)]
        self._worker.begin([*plugins, *arguments, *job.options])

    def has_ended(self) -> bool:
        return self._worker.status is not None

    def new_outcomes(self) -> list[Outcome | Skip]:
        """Return the outcomes since the last call, with the job's names and numbers for their trials."""
        *lines, self._unread = (self._unread + self._outcomes.read()).split(b"\n")
        outcomes = [self._renamed(decode_line(line)) for line in lines]
        ended = {outcome.key for outcome in outcomes if isinstance(outcome, Skip) or not outcome.scenario}
        self.waiting[:] = [key for key in self.waiting if key not in ended]
        return outcomes

    def _renamed(self, outcome: Outcome | Skip) -> Outcome | Skip:
        key = self._trials[outcome.key]
        if isinstance(outcome, Skip):
            return Skip(key, outcome.reason)
        return msgspec.structs.replace(outcome, record=outcome.record.changed(test=key.test, trial=key.trial))

    def unexplained(self) -> Outcome | None:
        """Return the failure that the worker is explaining, if there is one."""
        try:
            outcome = self._renamed(decode_line((self._folder / UNEXPLAINED).read_bytes()))
        except OSError:
            return None
        return outcome if isinstance(outcome, Outcome) and outcome.key in self.waiting else None

    def progress(self) -> Progress | None:
        """Return the scenarios that a hunt has finished, until its outcome has them."""
        if not self.waiting or self.job.repeats:
            return None
        try:
            return msgspec.json.decode((self._folder / PROGRESS).read_bytes(), type=Progress)
        except OSError:
            return None

    def early_end(self) -> EarlyEnd:
        """Describe the end of a job that has trials waiting."""
        status = self._worker.status or 0
        if killer := next((name for name in KILLING_SIGNALS if -status == getattr(signal, name, None)), None):
            return EarlyEnd(f"its process got {killer}; does the machine have enough memory?", None)
        description = f"pytest ended with status {status}:\n{self._worker.last_lines()}"
        current = self._folder / CURRENT
        record = from_line(current.read_bytes()) if current.exists() else None
        if record is None or self._trials[record.key] not in self.waiting:
            return EarlyEnd(description, None, is_refused=record is None)
        key, message = self._trials[record.key], f"{record.message} (exit status {status})"
        record = record.changed(test=key.test, trial=key.trial, message=message)
        return EarlyEnd(description, Outcome(record, f"{message}\n{self._worker.last_lines()}"))

    def close(self) -> None:
        """End the job. If it still runs, its worker ends, too."""
        self._outcomes.close()
        self._workers.give_back(self._worker, is_sound=self.has_ended() and not self.waiting)
