"""Find a loop of the solution that sleeps so briefly that it uses most of a trial's CPU time.

In virtual time, a trial costs about as much as its threads wake up. Only a repetition with a recording counts the
wake-ups (labsim.scheduler.wait_sampler), so other trials pay nothing.
"""

from collections import Counter
from collections.abc import Callable
from typing import NamedTuple

from labsim.scheduler.core import SECOND
from labsim.scheduler.wait_sampler import SHORT_WAIT, WakeUps
from labwatch.source import Source
from labwatch.wording import shown

COST_OF_POLL = 0.25  # in other wake-ups, which also encode and deliver messages
MIN_SPEEDUP = 2.0  # a longer sleep then saves at least half of the time


class Polling(NamedTuple):
    """A loop that polls, and the factor by which a longer sleep would speed up a trial."""

    speedup: float
    message: str


def find_polling(wake_ups: WakeUps, is_solution: Callable[[str], bool], source: Source) -> Polling | None:
    """Return the solution's line that wakes most often, if longer sleeps would save most of the time."""
    short = {wait: count for wait, count in wake_ups.short.items() if is_solution(wait.file)}
    polls = sum(short.values())
    others = wake_ups.total - polls
    slower_polls = sum(count * wait.timeout / SHORT_WAIT for wait, count in short.items())
    speedup = (others + COST_OF_POLL * polls) / (others + COST_OF_POLL * slower_polls or 1)
    if speedup < MIN_SPEEDUP:
        return None
    lines: Counter[tuple[str, int, str]] = Counter()
    for wait, count in short.items():
        lines[wait.place] += count
    ((place, count),) = lines.most_common(1)
    mean = sum(wait.timeout * n for wait, n in short.items() if wait.place == place) / count
    more = " and in other such loops" if count < polls else ""
    return Polling(
        speedup,
        shown(
            f"polling uses most of the time: {source.line(*place)}, in {place[2]}, sleeps for "
            f"{1000 * mean / SECOND:.2g} ms. With {1000 * SHORT_WAIT // SECOND} ms there{more}, trials would run "
            f"about {speedup:.0f} times as fast"
        ),
    )
