"""Which submissions are late.

A person's decision (`--late`, `--on-time`) comes first, then the class list (its dates, or Moodle's status), then the
word LATE in the name that Canvas gave the newest file. Gradescope has the dates in a file beside the submission.
"""

from __future__ import annotations

import json
from collections.abc import Sequence
from datetime import datetime
from pathlib import Path

from labgrade.export_names import parse_name
from labgrade.roster import Student
from labgrade.safe_copy import listed
from labgrade.submissions import Submission


def is_late(s: Submission, students: Sequence[Student]) -> bool:
    """Whether a submission is late. `students` are its rows in the class list."""
    if s.decided:
        return s.late
    told = [student.late for student in students if student.late is not None]
    return any(told) if told else parse_name(s.path.name).late


def doubt_about_lateness(s: Submission, students: Sequence[Student]) -> str:
    """A reason to think that a late submission should lose no points; "" if there is none."""
    if s.decided or not s.late:
        return ""
    if in_time := [student.label for student in students if student.late is False]:
        return f"the class list says that {listed(in_time)} was in time"
    if extended := [student.label for student in students if student.has_extension and student.late is None]:
        return f"{listed(extended)} has an extension, and the class list has no time in a column Submitted"
    return ""


def is_late_on_gradescope(metadata_file: Path) -> bool:
    """Whether the submission came after the due date, or after the latest extension of its students."""
    try:
        metadata = json.loads(metadata_file.read_text())
        own = [user.get("assignment", {}).get("due_date") for user in metadata.get("users", [])]
        due = [datetime.fromisoformat(date) for date in own if date]
        due = due or [datetime.fromisoformat(metadata["assignment"]["due_date"])]
        return datetime.fromisoformat(metadata["created_at"]) > max(due)
    except (OSError, ValueError, KeyError, TypeError, AttributeError):  # without a date, it is in time
        return False
