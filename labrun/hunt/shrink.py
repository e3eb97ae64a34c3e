"""Make a failing walk shorter, because most of its lines do not matter, and the student must read them all.

Shrinking is a greedy search. It runs the walks that `smaller` yields, keeps the first one that has the same failure and
a smaller size, and continues from there until no candidate succeeds. It works on lines, and not on the random choices
that generated them, because that needs fewer runs.

Removing a line changes the schedule of everything after it, so a candidate may pass by luck. Hence there are two
passes. The first tries each candidate with the current seed. The second tries further seeds, when few are left.

Only a run decides: the reported walk has failed with the reported seed. Each accepted candidate is strictly smaller by
`_size_of`, so shrinking cannot go in a circle.

Limits: the result is a local minimum at best. "The same failure" means the same cause, and the same rule or the same
message apart from its numbers. So shrinking can slip from one mistake to another with the same message.
"""

import re
from collections import defaultdict
from collections.abc import Callable, Container, Iterator
from dataclasses import dataclass, field, replace

from labrun.hunt.execute import Outcome, Target, execute
from labrun.hunt.walks import Lines, Walks, pause_in, sleep, tidy

SEEDS_TRIED = (1, 5)  # for each candidate in the first pass, and in the second. Five is a guess
SHORT_PAUSES = (0.01, 0.2, 1.0)  # s that replace a pause of more than twice their length
TOPIC = re.compile(r'^cfg[\w.]*|"[^"]*"')  # the function of a line, and its strings, such as a key or a method


@dataclass
class Shrinking:
    """The shrinking of one walk that has failed, or that has passed with a warning."""

    target: Target
    first: Outcome
    runs: int = 0
    work: int = 0  # the scheduling events of these runs
    seconds: float = 0.0  # their real time
    is_cut_short: bool = False  # by a limit, or by Ctrl-C
    _results: list[Outcome] = field(init=False)  # ever smaller
    _tried: set[tuple[Lines, int]] = field(default_factory=set, init=False)

    def __post_init__(self) -> None:
        self._results = [self.first]

    @property
    def best(self) -> Outcome:
        return self._results[-1]

    def run(self, goes_on: Callable[[Shrinking], bool]) -> None:
        """Shrink for as long as `goes_on` allows. Afterwards, also after Ctrl-C, `best` is a proved result."""
        try:
            for seeds in SEEDS_TRIED:
                start: int | None = 0
                while start is not None:
                    start = self._shrink_once(seeds, start, goes_on)
            if self.first.is_hang:
                self._confirm()
        except KeyboardInterrupt:
            self.is_cut_short = True
            if self.first.is_hang:
                self._results = [self.first]
            raise

    def _shrink_once(self, seeds: int, start: int, goes_on: Callable[[Shrinking], bool]) -> int | None:
        """Run candidates until one is accepted, and return its position. Return None if there is none, or at a limit.

        They begin at position `start` and wrap around, because the earlier reductions have just failed.
        """
        candidates = list(enumerate(smaller(tidy(self.best.scenario.lines), self.target.plan.walks)))
        for place, lines in candidates[start:] + candidates[:start]:
            for seed in range(self.best.seed, self.best.seed + seeds):
                if (lines, seed) in self._tried:
                    continue
                if not goes_on(self):
                    self.is_cut_short = True
                    return None
                self._tried.add((lines, seed))
                # Proving a hang takes ten times as long as the walk itself, so only the last result gets the proof.
                outcome = execute(
                    self.target, replace(self.first.scenario, lines=lines), seed, is_patient=not self.first.is_hang
                )
                self.runs += 1
                self.work += outcome.work
                self.seconds += outcome.seconds
                if self._is_like_first(outcome) and _size_of(outcome) < _size_of(self.best):
                    self._results.append(outcome)
                    return place
        return None

    def _is_like_first(self, outcome: Outcome) -> bool:
        first = self.first
        if first.is_hang:
            return outcome.is_hang
        if first.is_harm and not outcome.is_harm:
            return False  # two leaders have the same kind, whether or not GetState confirms them
        if outcome.kind != first.kind:
            return False
        has_only_warned = first.kind is None
        return not has_only_warned or next(iter(first.warnings)) in outcome.warnings

    def _confirm(self) -> None:
        """Go back to an earlier result until a patient run of it fails. A slow solution only seems to hang."""
        while len(self._results) > 1:
            outcome = execute(self.target, self.best.scenario, self.best.seed)
            if outcome.kind:
                self._results[-1] = outcome
                return
            del self._results[(len(self._results) + 1) // 2 :]


def _size_of(outcome: Outcome) -> tuple[int, float, int, Lines]:
    """Return the key by which shrinking compares runs. The number of lines to read counts most."""
    lines = tidy(outcome.scenario.lines)
    return len(lines), sum(pause_in(line) or 0 for line in lines), sum(map(len, lines)), lines


def smaller(lines: Lines, walks: Walks) -> Iterator[Lines]:
    """Yield a walk with one reduction each, the greatest first.

    Lines go first without their pauses, so that the others keep their times: most failures depend on timers.
    """
    steps = [n for n, line in enumerate(lines) if n >= walks.first_lines and pause_in(line) is None]
    places_by_topic: dict[str, set[int]] = defaultdict(set)
    for n in steps:
        for topic in TOPIC.findall(lines[n]):
            places_by_topic[topic].add(n)
    for places in sorted(places_by_topic.values(), key=len, reverse=True):
        if len(places) > 1:
            yield _without(lines, places)

    size = (len(steps) + 1) // 2
    while size:
        for end in range(len(steps), 0, -size):  # later steps are needed less often
            block = steps[max(0, end - size) : end]
            yield _without(lines, block)
            yield _without(lines, range(block[0], steps[end] if end < len(steps) else len(lines)))
        size //= 2

    yield from walks.simpler(lines)
    for n, line in enumerate(lines):
        for shorter in (0, *SHORT_PAUSES):
            if 2 * shorter < (pause_in(line) or 0):
                yield tidy((*lines[:n], sleep(shorter), *lines[n + 1 :]))


def _without(lines: Lines, places: Container[int]) -> Lines:
    return tidy(line for n, line in enumerate(lines) if n not in places)
