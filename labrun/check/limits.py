"""The limits of a verdict: rules that did not apply to the solution, and situations that no hunt has reached."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from labrpc.harness.wording import counted
from labrun.check.checks import Part
from labrun.check.results import Results


def limits_of(results: Results, parts: Sequence[Part]) -> Iterator[str]:
    """Yield a line for each limit. A failure ends its scenario early, so only parts without one have situations."""
    yield from dict.fromkeys(reason for part in parts for reason in results.unchecked_rules.get(part.name, ()))
    untried = 0
    for part in (part for part in parts if not results.has_failed(part)):
        for situation, tries in results.coverage.get(part.name, {}).items():
            untried += not tries.count
            if tries.count and not tries.is_reached:
                yield f"never reached in {counted(tries.count, 'scenario')} of {part.name}: {situation}"
    if untried:
        yield f"the hunts have ended before they tried {counted(untried, 'situation')}"
