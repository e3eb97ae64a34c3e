"""Go through patterns in rounds, and note which of their situations the scenarios have reached.

Drawing each pattern at random would leave some of them out for hundreds of scenarios.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass
from random import Random

from labrun.hunt.plan import Outcome, Pattern, Plan
from labrun.hunt.steps import Scenario

# A pattern that misses its situation runs again at once, until it has had this many tries. The value is a guess.
MAX_FIRST_TRIES = 3


@dataclass
class Tries:
    """How often a pattern or a fixed scenario has run. Varied scenarios do not count, but extended ones do."""

    count: int = 0
    is_reached: bool = False  # whether one of them has reached the pattern's situation
    has_failed: bool = False  # whether one of them has failed; only fixed scenarios set this

    @property
    def is_enough(self) -> bool:
        """Whether the situation is reached, or has had its first tries."""
        return self.is_reached or self.count >= MAX_FIRST_TRIES


class Rounds:
    """Each round has all patterns in a random order. After `plain_rounds` rounds comes one with varied scenarios.

    The first round ends with the late patterns. A pattern is varied only after it has reached its situation.
    """

    def __init__(self, rng: Random, plan: Plan, patterns: Sequence[Pattern], *, plain_rounds: int) -> None:
        self.tries = {pattern.situation: Tries() for pattern in patterns}
        self._rng = rng
        self._plan = plan
        self._patterns = patterns
        self._plain_rounds = plain_rounds
        self._round = 0
        self._due: list[Pattern] = []  # the rest of the round; the next pattern is the last
        self._unchanged: Pattern | None = None  # the pattern of the last scenario, unless it was varied

    @property
    def has_untried(self) -> bool:
        return any(not tries.count for tries in self.tries.values())

    @property
    def is_first_round_over(self) -> bool:
        """Whether each pattern has reached its situation, or has had its first tries."""
        return all(tries.is_enough for tries in self.tries.values())

    def draw(self) -> Scenario:
        """Return the next scenario."""
        if not self._due:
            self._round += 1
            self._due = self._rng.sample(self._patterns, len(self._patterns))
            if self._round == 1:
                self._due.sort(key=lambda pattern: not pattern.is_late)
        pattern = self._due.pop()
        scenario = self._plan.from_pattern(self._rng, pattern)
        is_varied = self._round % (self._plain_rounds + 1) == 0 and self.tries[pattern.situation].is_reached
        self._unchanged = None if is_varied else pattern
        return self._plan.vary(self._rng, scenario) if is_varied else scenario

    def note(self, outcome: Outcome) -> None:
        """Note the outcome of the last scenario that was drawn."""
        if pattern := self._unchanged:
            tries = self.tries[pattern.situation]
            tries.count += 1
            tries.is_reached |= pattern.has_reached(outcome)
            if not tries.is_enough:
                self._due.append(pattern)
