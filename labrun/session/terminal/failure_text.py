"""The place of a failure's explanation (labrun.report.sections) in pytest's report.

Editors and JUnit XML show only the text of a failure, so the explanation is a part of that text. In the terminal it
belongs at the end, below the test's steps and its output.
"""

import contextlib
import copy
from collections import UserString
from collections.abc import Iterator
from typing import Any

import pytest

from labrun.report.sections import Section, is_explanation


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


def without_message(longrepr: Any, message: str) -> Any:
    """Return a failure's text without the lines of its `message`, and with nothing for pytest's short summary."""
    count = len(message.splitlines())
    if isinstance(longrepr, str):
        return UserString("\n".join(longrepr.split("\n")[count:]))  # pytest would put a str into the summary
    shorter = copy.deepcopy(longrepr)
    shorter.reprcrash = None
    for traceback, *_ in getattr(shorter, "chain", ())[-1:]:
        for entry in traceback.reprentries[-1:]:
            errors = [number for number, line in enumerate(entry.lines) if line.startswith("E ")]
            entry.lines = [line for number, line in enumerate(entry.lines) if number not in errors[:count]]
    return shorter


def _with_sections(longrepr: Any, sections: list[Section]) -> Any:
    """Return a failure's text, which is a traceback or a string, with sections at its end."""
    if not hasattr(longrepr, "addsection"):
        return "\n".join([str(longrepr), *(f"{f' {title} ':-^80}\n{text}" for title, text in sections)])
    longer = copy.copy(longrepr)
    longer.sections = list(longrepr.sections)
    for title, text in sections:
        longer.addsection(title, text)
    return longer
