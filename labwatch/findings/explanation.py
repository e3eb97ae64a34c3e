"""The lines that follow the message of a failure."""

from __future__ import annotations

import traceback
from dataclasses import dataclass
from pathlib import Path
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from labwatch.findings.leads import Lead


@dataclass(frozen=True)
class Mistake:
    """The kind and the line of a failure's main finding. They are equal in all failures that one mistake causes."""

    kind: str = ""  # such as "two votes"; empty if no finding explains the failure
    place: str = ""  # such as "myraft.py:169"; empty if the line is unknown

    def __str__(self) -> str:
        return f"{self.kind} at {self.place}" if self.place else self.kind


@dataclass(frozen=True)
class Explanation:
    facts: tuple[str, ...] = ()  # in the order of time
    causes: tuple[str, ...] = ()  # the most telling one first
    kinds: tuple[str, ...] = ()  # of the causes
    fact_ranks: tuple[int, ...] = ()  # for each fact: 0 for the most telling one, and so on
    fact_code: tuple[str, ...] = ()  # for each fact: its line as "LINE | CODE", or ""
    facts_with_line: tuple[str, ...] = ()  # a screen with code shows these only as notes
    code: str = ""  # the line that the main finding blames, as "FILE:LINE | CODE"
    leads: tuple[Lead, ...] = ()  # the lines to show
    mistake: Mistake = Mistake()
    period: tuple[float, float] | None = None  # s; of the events behind the first cause


def no_cause(error: Exception) -> str:
    return f"unknown, because a diagnosis failed; {_ask_to_report(error)}"


def no_facts(error: Exception) -> str:
    return f"no changes of fields are shown; {_ask_to_report(error)}"


def _ask_to_report(error: Exception) -> str:
    place = traceback.extract_tb(error.__traceback__)[-1]
    return f"please report this internal error: {error!r} at {Path(place.filename).name}:{place.lineno}"
