"""The failures that --check, --hunt and `--seed failed` repeat. Their store is a folder in pytest's cache.

Each run adds its failures at once. A wrong step or a warning that prevents "Done" counts as a failure here. The store
says only what to run again, so nothing can be printed from it as if it had just happened. A failure is removed when it
has not come back in enough trials (labrun.check.repetitions).

Each failure has a file of its own, so runs at the same time do not overwrite each other's failures.
"""

from __future__ import annotations

import contextlib
import hashlib
import os
import time
from collections import Counter
from collections.abc import Iterable, Sequence
from dataclasses import dataclass, replace
from pathlib import Path
from typing import NamedTuple, Protocol, TypeVar

import msgspec
import pytest

from labrun import pinned_files
from labrun.lab_files import HOME, SOLUTIONS
from labrun.record import without_numbers
from labrun.scenario import Scenario

FORMAT = 3
"""Raise this number if a stored failure, scenario or seed would mean something else. A run ignores other formats."""

FOLDER = f"lab-failures-{FORMAT}"
LAST_RUN = "last-run"  # the file for `--seed failed`

MAX_SEEDS = 50  # of one test in one way
MAX_REAL_SEEDS = 5  # in real time, where trials are slow and a seed does not repeat the schedule
MIN_TRIES, MAX_TRIES = 3, 20
ENOUGH_SECONDS = 2.0  # for the tries of one failure

T = TypeVar("T")


def has_tried_enough(tries: int, seconds: float) -> bool:
    """Whether so many passes, which took these seconds together, are enough to drop a failure.

    One pass is not, because a seed may give another run after an edit, or on real threads.
    """
    return tries >= MAX_TRIES or (tries >= MIN_TRIES and seconds >= ENOUGH_SECONDS)


def lasting_doubt(doubts: Sequence[str]) -> str:
    """Return why a failure cannot be repeated, or "". `doubts` has such a reason, or "", for each of its passes."""
    return doubts[0] if doubts and all(doubts) else ""


def digest(value: object) -> str:
    return hashlib.sha256(msgspec.json.encode(value)).hexdigest()[:20]


@dataclass(frozen=True)
class SavedScenario:
    """A run of a hunt's scenario."""

    scenario: Scenario
    seed: int  # of its world
    reported_rules: tuple[str, ...] = ()  # past which it has continued


class FailedTrial(NamedTuple):
    """One of the trials in which a known failure has occurred."""

    seed: int  # for a test that --hunt has written: the trial's number, because its marker has the seed
    kind: str  # equal for messages that differ only in numbers
    time: int  # ns
    version: str  # of the solution


@dataclass(frozen=True)
class KnownFailure:
    """The failed trials of one test, or one failed scenario, for one solution and one way of running."""

    solution: str  # see `name_solution`
    test: str  # its address, or the name of a hunt
    way: tuple[str, ...]  # the lab's options, such as ("--race",); none for real threads or for a plain hunt
    scenario: SavedScenario | None = None
    settings: tuple[str, ...] = ()  # the options of pytest and of the project, such as ("-W", "error")
    sightings: tuple[FailedTrial, ...] = ()  # the oldest first

    @property
    def key(self) -> str:
        return digest(replace(self, sightings=()))

    @property
    def seeds(self) -> list[int]:
        """The seeds, the newest first."""
        return [trial.seed for trial in reversed(self.sightings)]

    @property
    def is_real(self) -> bool:
        """Whether a test in this way runs in real time."""
        return {"--sim", "--race"}.isdisjoint(self.way)


def name_solution(files: Iterable[Path], root: Path) -> str:
    """Return a name for the main files of a solution. It stays the same when the project `root` or the lab moves."""
    references = {} if root == HOME else {HOME / name: Path("<lab>", name) for name in SOLUTIONS}
    files = [references.get(file, file) for file in files]
    paths = [file.relative_to(root) if file.is_relative_to(root) else file for file in files]
    return digest([os.fsencode(path.as_posix()) for path in paths])


class _Solutions(Protocol):
    @property
    def main_files(self) -> list[Path]: ...

    def modules(self) -> list[Path]: ...


class StoredSolution(NamedTuple):
    """How the store identifies a solution."""

    name: str
    version: str  # changes with each edit

    @classmethod
    def of(cls, solutions: _Solutions, root: Path) -> StoredSolution:
        contents = []
        for file in solutions.modules():
            with contextlib.suppress(OSError):  # a trial reports it
                contents.append(pinned_files.read(file))
        return cls(name_solution(solutions.main_files, root), digest(contents))


class KnownFailures:
    """The store. Without a folder, or with one that cannot be written, it keeps nothing."""

    def __init__(self, folder: Path | None) -> None:
        self._folder = folder

    @classmethod
    def in_cache(cls, cache: pytest.Cache | None) -> KnownFailures:
        try:
            return cls(cache.mkdir(FOLDER) if cache else None)
        except OSError:  # pytest warns of a cache that it cannot write
            return cls(None)

    def of(self, name: str) -> list[KnownFailure]:
        """Return the failures of the solution with this name, the newest first."""
        failures = []
        for file in self._folder.glob("*.json") if self._folder else ():
            failure = self._read(file.name, KnownFailure)
            if failure and failure.sightings and failure.solution == name:
                failures.append(failure)
        return sorted(failures, key=lambda failure: failure.sightings[-1].time, reverse=True)

    def failed_trials(self, failure: KnownFailure) -> tuple[FailedTrial, ...]:
        stored = self._read(f"{failure.key}.json", KnownFailure)
        return stored.sightings if stored else ()

    def add(self, failure: KnownFailure, seed: int, message: str = "", version: str = "") -> None:
        """Add a failed trial. Beyond the limit, the most frequent message loses a seed, so a rare one keeps its own."""
        trials = [trial for trial in self.failed_trials(failure) if trial.seed != seed]
        trials.append(FailedTrial(seed, digest(without_numbers(message)), time.time_ns(), version))
        if len(trials) > (MAX_REAL_SEEDS if failure.is_real else MAX_SEEDS):
            frequency = Counter(trial.kind for trial in trials)
            trials.remove(max(trials, key=lambda trial: frequency[trial.kind]))
        self._replace(failure, trials)

    def drop(self, failure: KnownFailure) -> None:
        """Remove a failure that `of` has returned. Trials that have failed since then stay."""
        self._replace(failure, [trial for trial in self.failed_trials(failure) if trial not in failure.sightings])

    def last_run(self) -> dict[str, list[int]]:
        """Return the numbers of the trials that failed in the last run, by the addresses of their tests."""
        return self._read(LAST_RUN, dict[str, list[int]]) or {}

    def set_last_run(self, trials: dict[str, list[int]]) -> None:
        self._write(LAST_RUN, trials)

    def _replace(self, failure: KnownFailure, trials: list[FailedTrial]) -> None:
        name = f"{failure.key}.json"
        if trials:
            self._write(name, replace(failure, sightings=tuple(trials)))
        elif self._folder:
            with contextlib.suppress(OSError):
                (self._folder / name).unlink()

    def _read(self, name: str, kind: type[T]) -> T | None:
        if self._folder is None:
            return None
        try:
            return msgspec.json.decode((self._folder / name).read_bytes(), type=kind)
        except (OSError, ValueError, msgspec.MsgspecError):
            return None

    def _write(self, name: str, value: object) -> None:
        if self._folder is None:
            return
        draft = self._folder / f"draft-{os.getpid()}"
        with contextlib.suppress(OSError):
            draft.write_bytes(msgspec.json.encode(value))
            draft.replace(self._folder / name)  # so that a run which is killed leaves no half file
