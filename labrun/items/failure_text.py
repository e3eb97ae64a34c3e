"""The explanation of a failure: its likely causes, the facts with the solution's lines, and the repeat command.

Editors and JUnit XML show only the text of a failure, so the explanation is a part of that text. In the terminal it
belongs at the end, below the test's steps and its output.
"""

from __future__ import annotations

import contextlib
import copy
from collections.abc import Iterator
from itertools import zip_longest
from typing import Any

import pytest

from labrun.record import Record

FACTS, LIKELY_CAUSES, REPEAT_WITH = "facts", "likely causes", "repeat with"  # begin the titles of sections

Section = tuple[str, str]  # title and text


def explanation_of(record: Record) -> list[Section]:
    causes = [text for cause in record.causes if (text := _without_message(cause, record))]
    if record.code:  # it follows the cause that names its place
        place = record.code.partition(" | ")[0]
        causes.insert(next((n for n, cause in enumerate(causes, 1) if place in cause), 1), f"    {record.code}")
    facts = [
        f"{fact}\n    {code}" if code and not record.code.endswith(f":{code}") else fact
        for fact, code in zip_longest(record.facts, record.fact_code)
    ]
    origin = "" if record.fact_seed is None else f" of another run that fails alike: --sim --seed {record.fact_seed}"
    sections = [(LIKELY_CAUSES, "\n".join(causes)), (FACTS + origin, "\n".join(facts)), (REPEAT_WITH, record.repeat)]
    return [(title, text) for title, text in sections if text]


def is_explanation(section: Section) -> bool:
    return section[0].startswith((FACTS, LIKELY_CAUSES, REPEAT_WITH))


def _without_message(cause: str, record: Record) -> str:
    """Return a likely cause. If it repeats the broken rule that has failed the trial, return only its advice."""
    _, repeated, advice = cause.partition(record.message) if record.cause == "paper" else ("", "", "")
    return advice.lstrip(";: ") if repeated else cause


class FailureTexts:
    """The failed reports of a run, each in two forms."""

    def __init__(self) -> None:
        self._other_forms: list[tuple[pytest.TestReport, Any, list[Section]]] = []

    def move_advice_into_text(self, report: pytest.TestReport) -> None:
        advice = list(filter(is_explanation, report.sections))
        self._other_forms.append((report, report.longrepr, report.sections))
        report.longrepr = _with_sections(report.longrepr, advice)
        report.sections = [section for section in report.sections if section not in advice]

    @contextlib.contextmanager
    def advice_in_sections(self) -> Iterator[None]:
        """Give all reports their original form for a while."""
        self._swap_forms()
        try:
            yield
        finally:
            self._swap_forms()

    def _swap_forms(self) -> None:
        for n, (report, longrepr, sections) in enumerate(self._other_forms):
            self._other_forms[n] = report, report.longrepr, report.sections
            report.longrepr, report.sections = longrepr, sections


def _with_sections(longrepr: Any, sections: list[Section]) -> Any:
    """Return a failure's text, which is a traceback or a string, with sections at its end."""
    if not hasattr(longrepr, "addsection"):
        return "\n".join([str(longrepr), *(f"{f' {title} ':-^80}\n{text}" for title, text in sections)])
    longer = copy.copy(longrepr)
    longer.sections = list(longrepr.sections)
    for title, text in sections:
        longer.addsection(title, text)
    return longer
