"""The lines that follow the message of a failure."""

from __future__ import annotations

import traceback
from dataclasses import dataclass, replace
from pathlib import Path
from typing import TYPE_CHECKING, NamedTuple

from labwatch.findings.finding import Finding

if TYPE_CHECKING:
    from labwatch.findings.highlights import Highlight
    from labwatch.source import Source


@dataclass(frozen=True)
class Mistake:
    """The kind and the line of a failure's main finding. They are equal in all failures that one mistake causes."""

    kind: str = ""  # such as "two votes"; empty if no finding explains the failure
    place: str = ""  # such as "myraft.py:169"; empty if the line is unknown

    def __str__(self) -> str:
        return f"{self.kind} at {self.place}" if self.place else self.kind


class Cause(NamedTuple):
    """A finding that a report shows, with its sentence."""

    finding: Finding
    text: str
    brief: str | None = None  # without what the rest of the report says, if that differs

    @classmethod
    def of(cls, text: str) -> Cause:
        """Return a cause that no detector has found, such as a busy machine."""
        return cls(Finding(text), text)


@dataclass(frozen=True)
class Explanation:
    facts: tuple[str, ...] = ()  # in the order of time
    found: tuple[Cause, ...] = ()  # the most telling one first
    fact_ranks: tuple[int, ...] = ()  # for each fact: 0 for the most telling one, and so on
    fact_code: tuple[str, ...] = ()  # for each fact: its line as "LINE | CODE", or ""
    facts_with_line: tuple[str, ...] = ()  # a screen with code shows these only as notes
    code: str = ""  # the line that the main finding blames, as "FILE:LINE | CODE"
    highlights: tuple[Highlight, ...] = ()  # the lines to show
    table: tuple[str, ...] = ()  # rows about the state of the servers at the failure
    source: Source | None = None  # that has these lines
    mistake: Mistake = Mistake()

    @property
    def causes(self) -> tuple[str, ...]:
        return tuple(cause.text for cause in self.found)

    @property
    def kinds(self) -> tuple[str, ...]:
        return tuple(cause.finding.kind for cause in self.found if cause.finding.kind)

    def with_first_cause(self, text: str) -> Explanation:
        return replace(self, found=(Cause.of(text), *self.found)) if text else self


def no_cause(error: Exception) -> str:
    return f"unknown, because a diagnosis failed; {_ask_to_report(error)}"


def no_facts(error: Exception) -> str:
    return f"field changes are not shown; {_ask_to_report(error)}"


def _ask_to_report(error: Exception) -> str:
    place = traceback.extract_tb(error.__traceback__)[-1]
    return f"please report this internal error: {error!r} at {Path(place.filename).name}:{place.lineno}"
