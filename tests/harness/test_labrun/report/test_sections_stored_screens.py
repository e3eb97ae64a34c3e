"""The reports of the failures in tests/harness/screens/: one for each layout word for word, and where the others lead."""

import re
from dataclasses import replace

import pytest

from conftest import REPOSITORY
from screens import STORED, VERBATIM, Failure
from screens.summary import Summary, closest_summary

HOW_TO_UPDATE = "if the change is intended, run `python -m tests.harness.tools.screens`"


def failures_in(folder, marks=()):
    return [pytest.param(file, marks=marks, id=file.stem) for file in sorted(folder.glob("*.txt"))]


@pytest.mark.parametrize("file", [failures_in(VERBATIM, pytest.mark.quick)[0], *failures_in(VERBATIM)[1:]])
def test_last_screen_is_the_stored_one(file):
    stored = Failure.read(file)
    assert stored.screen
    assert stored.run().screen == stored.screen, HOW_TO_UPDATE


@pytest.mark.parametrize(
    "file",
    [
        *failures_in(STORED / "summaries"),
        *failures_in(STORED / "slow_summaries", pytest.mark.release),
    ],
)
def test_report_has_its_finding_and_leads_to_the_change(file):
    stored = Failure.read(file)
    expected = Summary.parse(stored.screen)
    assert expected.finding
    found = closest_summary(stored)
    assert found, "no test fails"
    assert found.lacks(expected) == [], HOW_TO_UPDATE


@pytest.mark.quick
@pytest.mark.parametrize(
    ("screen", "functions", "lines"),
    [
        ("  105 | pass", ("Start",), ("pass",)),
        ("plain_raft.py:105 in Start  pass", ("Start",), ("pass",)),
        ("--- plain_raft.py:104 in Start ---\n  104 | self.put_entries(", ("Start",), ()),
        ("--- plain_raft.py:152 in put_entries ---\n  152 | pass", (), ()),
        ("other.py:105", (), ()),
    ],
)
def test_summary_has_only_the_changed_code_that_a_screen_has(screen, functions, lines):
    failure = replace(Failure.read(VERBATIM / "raft-Start.txt"), screen=screen, kind="not saved")
    summary = Summary.of(failure)
    assert summary == ("not saved", functions, lines)
    assert Summary.parse("\n".join(summary.rows())) == summary


@pytest.mark.quick
def test_each_screen_that_a_docstring_names_is_stored():
    sources = [file.read_text("utf-8") for file in REPOSITORY.glob("lab*/**/*.py")]
    named = set(re.findall(r"Screen: ([\w-]+)\.", "".join(sources)))
    assert named
    assert named <= {file.stem for file in STORED.glob("*/*.txt")}
