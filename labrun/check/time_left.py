"""Estimate how long --check still needs, from the time that its items have taken so far."""

import statistics
from collections import defaultdict
from collections.abc import Iterable

from labrun.check.checks import HUNT, ISOLATED, RACE, TESTS
from labrun.check.queue import Item

MIN_WALKS = 10  # for an estimate. A worker's first walk also learns the solution's activity, so it takes longer
SLOWDOWNS = {RACE.name: 3, ISOLATED.name: 3}  # how many times as long a test takes as in plain virtual time, roughly


class Durations:
    """The seconds that finished items have taken. Trials on real threads run beside the others, and do not count."""

    def __init__(self) -> None:
        self._seconds: dict[tuple[str, str, bool], list[float]] = defaultdict(list)

    def add(self, item: Item, seconds: float) -> None:
        self._seconds[item.check.name, item.test, bool(item.written)].append(seconds)

    def time_left(self, items: Iterable[Item], cores: int) -> float | None:
        """Return the seconds that some items will take, or None if no comparable item has ended for one of them."""
        means = {
            kind: statistics.fmean(seconds) for kind, seconds in self._seconds.items() if _are_enough(kind, seconds)
        }
        total = 0.0
        for item in items:
            if item.check.is_real:
                continue
            own = means.get((item.check.name, item.test, bool(item.written)))
            plain = means.get((TESTS.name, item.test, False))
            if own is not None:
                total += own
            elif plain is not None:
                total += plain * SLOWDOWNS.get(item.check.name, 1)
            else:
                return None
        return total / cores or None


def _are_enough(kind: tuple[str, str, bool], seconds: list[float]) -> bool:
    check, _, is_written = kind
    return is_written or check != HUNT.name or len(seconds) >= MIN_WALKS
