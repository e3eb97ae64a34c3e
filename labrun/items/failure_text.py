"""Put the facts, the likely causes and the repeat command into the text of a failure.

Editors and JUnit XML show only that text. In the terminal, the last two belong at the end, below the test's steps and
its output. So all three are sections of the report again while pytest prints it.
"""

from __future__ import annotations

import contextlib
import copy
from collections.abc import Iterator
from typing import Any

import pytest

FACTS, LIKELY_CAUSES, REPEAT_WITH = "facts", "likely causes", "repeat with"  # titles of sections


class FailureTexts:
    """The failed reports of a run, each in two forms."""

    def __init__(self) -> None:
        self._other_forms: list[tuple[pytest.TestReport, Any, list[tuple[str, str]]]] = []

    def move_advice_into_text(self, report: pytest.TestReport) -> None:
        advice = [section for section in report.sections if section[0] in (FACTS, LIKELY_CAUSES, REPEAT_WITH)]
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


def _with_sections(longrepr: Any, sections: list[tuple[str, str]]) -> Any:
    """Return a failure's text, which is a traceback or a string, with sections at its end."""
    if not hasattr(longrepr, "addsection"):
        return "\n".join([str(longrepr), *(f"{f' {title} ':-^80}\n{text}" for title, text in sections)])
    longer = copy.copy(longrepr)
    longer.sections = list(longrepr.sections)
    for title, text in sections:
        longer.addsection(title, text)
    return longer
