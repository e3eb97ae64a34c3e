"""The details of a trial that the terminal shows, and that its record does not store.

They travel in pytest's report, as `report.lab_details`. The record is a separate attribute, `report.lab`, because the
hooks of courses read it there. labrun.plugin encodes both for xdist.
"""

from dataclasses import dataclass

import pytest

from labrun.record import Record
from labrun.report.sections import Section

NOT_RUN = "not run, because an earlier scenario has failed"  # the reason for which a hunt skips an item


@dataclass(frozen=True)
class Coverage:
    """How much an item of a hunt has run."""

    tried: int = 0  # cases of a written scenario, or walks
    cases: int = 0
    missed: tuple[str, ...] = ()  # the situations that were tried in vain, with the reasons


@dataclass(frozen=True, kw_only=True)
class TerminalDetails:
    whole_message: str = ""  # of a failure; the record has only its first line
    notes: tuple[str, ...] = ()  # sentences for the end of the output
    note_on_output: str = ""  # says where the user's prints are, if the last screen is about this trial
    note_on_test: str = ""  # says that a failed test is optional, if the last screen is about this trial
    picture_error: str = ""  # why the lab could not write the picture
    watched: tuple[Section, ...] = ()  # the fields that --watch names
    broken_rule: Record | None = None  # after a pass: the failure that --paper would have reported
    coverage: Coverage = Coverage()


def details_of(report: pytest.TestReport) -> TerminalDetails:
    """Return a report's details. They are empty if the trial did not end normally, as when its process crashed."""
    return getattr(report, "lab_details", TerminalDetails())
