"""The scenarios that pytest's cache keeps for later hunts with the same options."""

from __future__ import annotations

import zlib
from collections.abc import Iterator
from typing import NamedTuple

import pytest

from labrun.hunt.execute import Target
from labrun.hunt.plan import Outcome
from labrun.hunt.steps import Scenario, Step


class Saved(NamedTuple):
    key: str
    scenario: Scenario
    seed: int  # of its world
    is_shrunk: bool


class SavedScenarios:
    """The scenario that failed last, and the finds of --check by their hunt's seed and their number."""

    def __init__(self, cache: pytest.Cache | None, target: Target, seed: int) -> None:
        self._cache, self._target, self._seed = cache, target, seed
        base, *above = (solution.file for solution in target.solutions)
        options = str(base), " ".join(map(str, above)) or None, target.schedule, target.race_share
        self._last, self._of_earlier_releases = (
            f"lab/hunt/{target.part}-{zlib.crc32(str(key).encode()):08x}" for key in (options, base)
        )

    def _key(self, number: int) -> str:
        return f"{self._last}-{self._seed}-{number}" if number else self._last

    def save(self, outcome: Outcome, number: int = 0) -> None:
        """Save a scenario of --check, or without a number the shrunk scenario that has failed."""
        if self._cache:
            scenario = outcome.scenario
            saved = {"servers": scenario.servers, "steps": scenario.steps, "seed": outcome.seed}
            self._cache.set(
                self._key(number), saved | {"is_shrunk": not number, "checks_duties": scenario.checks_duties}
            )

    def load(self, number: int) -> Iterator[Saved]:
        """Yield the scenario with this number, and then the one that failed last."""
        for key in dict.fromkeys([self._key(number), self._last, self._of_earlier_releases]):
            if saved := self._cache and self._cache.get(key, None):
                steps = tuple(Step(*step) for step in saved["steps"])
                checks_duties = saved.get("checks_duties", False) and self._target.extended_rules == "all"
                scenario = Scenario(self._target.part, saved["servers"], steps, checks_duties)
                yield Saved(key, scenario, saved["seed"], saved.get("is_shrunk", True))

    def note_pass(self, saved: Saved) -> None:
        """Forget the last failure. A scenario with a number stays, because it may still show a wrong step."""
        if self._cache and saved.key in (self._last, self._of_earlier_releases):
            self._cache.set(saved.key, None)
