"""The limits of a verdict: rules that did not apply to the solution, and situations that no hunt has reached."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from typing import NamedTuple

from labrpc.harness.wording import counted
from labrun.check.checks import Part
from labrun.check.results import Results


class Unreached(NamedTuple):
    """A situation that the hunts of a part have never reached."""

    part: str
    situation: str
    tries: int  # 0 if the hunts have ended before its turn


@dataclass(frozen=True)
class Limits:
    unchecked: Sequence[str]  # each reads "not checked: RULES, because REASON"
    unreached: Sequence[Unreached]  # the most often tried situations come first

    @classmethod
    def of(cls, results: Results, parts: Sequence[Part]) -> Limits:
        unchecked = dict.fromkeys(reason for part in parts for reason in results.unchecked_rules.get(part.name, ()))
        unreached = [
            Unreached(part.name, situation, tries.count)
            for part in parts
            for situation, tries in results.coverage.get(part.name, {}).items()
            if not tries.is_reached
        ]
        return cls(list(unchecked), sorted(unreached, key=lambda missed: -missed.tries))

    def summary(self) -> Iterator[str]:
        """Yield one line for the rules, and one for the situations."""
        if self.unchecked:
            rules = (reason.removeprefix("not checked: ").partition(", because")[0] for reason in self.unchecked)
            yield f"not checked (see above): {'; '.join(dict.fromkeys(rules))}"
        tried = [missed.situation for missed in self.unreached if missed.tries]
        untried = len(self.unreached) - len(tried)
        if tried:
            rest = f", {untried} not tried" if untried else ""
            yield f"{counted(len(tried), 'situation')} never reached{rest} (see above): {'; '.join(tried)}"
        elif untried:
            yield f"the hunts have ended before they tried {counted(untried, 'situation')}"

    def details(self) -> Iterator[str]:
        """Yield a line for each reason, and for each situation that was tried in vain."""
        yield from self.unchecked
        for part, situation, tries in self.unreached:
            if tries:
                yield f"never reached in {counted(tries, 'scenario')} of {part}: {situation}"
