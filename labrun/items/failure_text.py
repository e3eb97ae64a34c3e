"""The place of a failure's explanation (labrun.layout.sections) in pytest's report.

Editors and JUnit XML show only the text of a failure, so the explanation is a part of that text. In the terminal it
belongs at the end, below the test's steps and its output.
"""

from __future__ import annotations

import contextlib
import copy
from collections.abc import Iterator
from typing import Any

import pytest

from labrun.layout.sections import Section, is_explanation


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
