"""Share the time of a user's hunt among its items in one process, and end the hunt soon after a failure.

Each written scenario runs, because the checklist must be whole. Only the sweeps that learn their cases can take long,
so they share a part of the time, and the walks get the rest.
"""

import math
from collections import defaultdict
from dataclasses import dataclass, field

import pytest

# The values are guesses.
WRITTEN_SHARE = 0.5  # of a part's time. Later cases of its sweeps are left out
MIN_WALKS_SHARE = 1 / 3  # of a part's time, even if its written scenarios have taken long
WORK_AFTER_FAILURE = 250_000  # scheduling events: about 2 s, but the same on a busy machine
EXPLANATION_COST = 6  # in runs of the failing scenario


@dataclass
class Budget:
    """The state of the hunt in one process."""

    seconds: dict[str, float] = field(default_factory=lambda: defaultdict(float))  # by part: used so far
    has_failed: bool = False
    work_after_failure: float = 0
    shown_warnings: set[str] = field(default_factory=set)  # their kinds

    @property
    def is_used_up(self) -> bool:
        """Whether the list has gone on for long enough after a failure, to show how much else works."""
        return self.work_after_failure > WORK_AFTER_FAILURE

    def count(self, part: str, seconds: float, work: int, *, has_failed: bool) -> None:
        self.seconds[part] += seconds
        self.has_failed |= has_failed
        if self.has_failed:
            self.work_after_failure += work * (EXPLANATION_COST if has_failed else 1)

    def for_sweep(self, part: str, limit: float | None, sweeps_left: int) -> float:
        """Return the seconds for a sweep, given the part's limit, and the number of sweeps from this one on."""
        return math.inf if limit is None else (WRITTEN_SHARE * limit - self.seconds[part]) / sweeps_left

    def for_walks(self, part: str, limit: float) -> float:
        return max(limit - self.seconds[part], MIN_WALKS_SHARE * limit)


_BUDGET = pytest.StashKey[Budget]()


def budget_of(config: pytest.Config) -> Budget:
    return config.stash.setdefault(_BUDGET, Budget())
