"""Tests of deadlines, and of the cells that should have dates."""

from __future__ import annotations

import json
from datetime import datetime
from pathlib import Path

import pytest

from labgrade.platforms.gradescope import Receipt
from labgrade.students.lateness import is_late_on_gradescope, with_lateness
from labgrade.students.roster import Roster
from labgrade.submissions.submission import Submission


@pytest.mark.parametrize(
    ("time", "delay", "late"),
    [("2026-12-01T23:59:20-05:00", "00:00:20", False), ("2026-12-02T00:00:00-05:00", "00:01:00", True)],
)
def test_deadline_includes_its_minute_everywhere(tmp_path: Path, time: str, delay: str, late: bool) -> None:
    due = "2026-12-01T23:59:00-05:00"
    metadata = tmp_path / "metadata.json"
    metadata.write_text(json.dumps({"created_at": time, "assignment": {"due_date": due}}))
    assert is_late_on_gradescope(metadata) == late
    exported = Submission(Path("submission_1"), "ada", receipt=Receipt("1", (), datetime.fromisoformat(time)))
    for table in (f"Name,Due\nAda,{due}", f"Name,Lateness (H:M:S)\nAda,{delay}"):
        assert with_lateness(exported, Roster(table.encode(), "class.csv").students).late == late
