"""Which submissions are late.

A person's decision (`--late`, `--on-time`) comes first, then the class list (its dates, or Moodle's status), then the
word LATE in the name that Canvas gave the newest file. Gradescope has the dates in a file beside the submission.
"""

from __future__ import annotations

import json
from collections.abc import Iterable, Iterator, Sequence
from datetime import datetime
from pathlib import Path

from labgrade.students.matching import Matches
from labgrade.students.roster import Student
from labgrade.submissions.submission import Submission
from labrpc.harness.wording import listed


def is_late(s: Submission, students: Sequence[Student]) -> bool:
    """Whether a submission is late. `students` are its rows in the class list."""
    if s.decisions.late is not None:
        return s.decisions.late
    told = [student.late for student in students if student.late is not None]
    return any(told) if told else s.export_name.late


def questions_about_lateness(submissions: Iterable[Submission], matches: Matches) -> Iterator[str]:
    """Ask about submissions whose lateness the class list contradicts, or cannot know."""
    newer, without_time = [], []
    for s in (s for s in submissions if s.decisions.late is None):
        students = matches.students.get(s.name, ())
        is_told = any(student.late is not None for student in students)
        if s.late and (doubt := _reason_to_be_in_time(s, students)):
            yield f"{s.name} counts as late, but {doubt}: decide with `return --on-time NAME` or `--late NAME`"
        elif is_told and s.is_newer_than_list:
            newer.append(s.name)
        elif not is_told and not s.platform.marks_late_files and any(map(_has_deadline, students)):
            without_time.append(s.name)
    if newer:
        yield f"{listed(newer)} came after the class list, which tells who was late: pass a current one to `return`"
    if without_time:
        yield (
            f"the class list has no time of submission for {listed(without_time)}: these count as in time. Decide with "
            "`return --late NAME` or `--on-time NAME`, or add the times in a column Submitted"
        )


def _has_deadline(student: Student) -> bool:
    """Whether the class list would tell a student's lateness if it knew of the submission."""
    return student.has_due_date or student.status == "no submission"


def _reason_to_be_in_time(s: Submission, students: Sequence[Student]) -> str:
    if s.has_punctual_solution:
        return f"the file with the {s.piece.name} that is graded came in time"
    if s.platform.lists_status and s.decisions.rejected:
        return "the staff has chosen one of its attempts, and the class list tells only about the last one"
    if s.platform.lists_status and s.decisions.assigned:
        return "it was assigned to its student, whose row in the class list may not be about this file"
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
