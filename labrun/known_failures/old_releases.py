"""Move the failures that releases up to 1.3 have kept in pytest's cache into the store.

    lab/failed                    the last run's failed trials, without their solution and their way
    lab/check/CRC                 the results of --check, with `findings` and `to_repeat`
    lab/hunt/PART-CRC             the shrunk scenario of the last failed hunt
    lab/hunt/PART-CRC-SEED-N      a scenario that --check has listed

A CRC stands for the solution's paths, and a hunt's also for its options. So only a run with these finds the key.
"""

from __future__ import annotations

import zlib
from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import Any, TypeVar

import msgspec
import pytest

from labrun.known_failures.store import ANY_SOLUTION, KnownFailure, KnownFailures, SavedScenario, name_solution
from labrun.trial_id import hunt_of

WAYS_OF_CHECKS: dict[str, tuple[str, ...]] = {
    "tests": ("--sim",),
    "steps": ("--sim", "--inspect"),
    "race": ("--race",),
    "isolated": ("--sim", "--isolate"),
}
RACE_SHARE = 0.02  # their default

T = TypeVar("T")


@dataclass
class _StoredTrial:
    test: str
    trial: int  # its seed


@dataclass
class _Finding:
    part: str
    check: str
    record: _StoredTrial
    scenario: int = 1


@dataclass
class _Results:
    findings: list[_Finding]
    to_repeat: list[_Finding] = field(default_factory=list)
    addresses: dict[str, str] = field(default_factory=dict)


def move_last_run(cache: pytest.Cache, store: KnownFailures) -> None:
    """Move `lab/failed`. Call this before a run replaces the seed that belongs to it."""
    failed = _take(cache, "lab/failed", dict[str, list[int]])
    if not failed:
        return
    store.set_last_run(failed)
    for test, trials in failed.items():
        for trial in trials:
            store.add(KnownFailure(ANY_SOLUTION, test, WAYS_OF_CHECKS["tests"]), cache.get("lab/seed", 0) + trial)


@dataclass(frozen=True)
class OldFailures:
    """The keys of a run's solutions. `files_of` returns the main files of the solution that runs in a part."""

    cache: pytest.Cache
    store: KnownFailures
    root: Path
    files_of: Callable[[str], Sequence[Path]]

    def move_hunt(self, part: str, way: tuple[str, ...], schedule: str, race_share: float | None) -> None:
        """Move the scenario of the last hunt in this way. Version 1.1 (79d03a1) kept one scenario for all ways."""
        for key in (self._hunt_key(part, schedule, race_share), f"lab/hunt/{part}-{_crc(self.files_of(part)[0])}"):
            if scenario := _take(self.cache, key, SavedScenario):
                self._add_scenario(part, way, replace(scenario, is_shrunk=True))

    def move_listed_scenario(self, part: str, hunt_seed: int, number: int) -> None:
        key = f"{self._hunt_key(part, 'random', None)}-{hunt_seed}-{number}"
        if scenario := _take(self.cache, key, SavedScenario):
            self._add_scenario(part, (), replace(scenario, hunt_seed=hunt_seed, number=number, is_listed=True))

    def move_for_check(self, key: str, parts: Iterable[str]) -> None:
        """Move the findings under the key of a check's results, and the scenarios of these parts' usual hunts."""
        for part in parts:
            self.move_hunt(part, (), "random", None)
            self.move_hunt(part, ("--race",), "random", RACE_SHARE)
            self.move_hunt(part, ("--schedule=pct",), "pct", None)
            self.move_hunt(part, ("--race", "--schedule=pct"), "pct", RACE_SHARE)
        results = _convert(self.cache.get(key, None), _Results) or _Results([])
        for finding in (*results.findings, *results.to_repeat):
            test, seed = finding.record.test, finding.record.trial
            if finding.check == "hunt":
                self.move_listed_scenario(finding.part, seed, finding.scenario)
            else:
                address, way = results.addresses.get(test, test), WAYS_OF_CHECKS.get(finding.check, ())
                self.store.add(KnownFailure(self._solution(finding.part), address, way), seed)

    def _solution(self, part: str) -> str:
        return name_solution(self.files_of(part), self.root)

    def _add_scenario(self, part: str, way: tuple[str, ...], scenario: SavedScenario) -> None:
        self.store.add(KnownFailure(self._solution(part), hunt_of(part), way, scenario), scenario.seed)

    def _hunt_key(self, part: str, schedule: str, race_share: float | None) -> str:
        base, *above = map(str, self.files_of(part))
        return f"lab/hunt/{part}-{_crc((base, ' '.join(above) or None, schedule, race_share))}"


def _crc(value: object) -> str:
    return f"{zlib.crc32(str(value).encode()):08x}"


def _convert(value: Any, kind: type[T]) -> T | None:
    try:
        return msgspec.convert(value, kind)
    except msgspec.ValidationError:
        return None


def _take(cache: pytest.Cache, key: str, kind: type[T]) -> T | None:
    """Read a key, and empty it."""
    value = cache.get(key, None)
    if value:
        cache.set(key, {})
    return _convert(value, kind)
