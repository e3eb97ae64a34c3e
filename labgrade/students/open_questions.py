"""Questions about a submission's students and status, each with the commands that answer it."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from dataclasses import replace

from labgrade.base.program import PROGRAM
from labgrade.base.spelling import letters, words
from labgrade.platforms.common import NOT_HANDED_IN, ExportName
from labgrade.students.matches import Matches
from labgrade.students.readings import choices
from labgrade.students.student import Student
from labgrade.submissions.submission import Submission
from labrpc.harness.wording import listed, one_line


def open_question(s: Submission, matches: Matches, out: str) -> str:
    """The question that holds back the score of a submission in the grades folder `out`; "" if there is none."""
    if s.name in matches.unclear:
        file, readings = matches.unclear[s.name]
        users = choices(readings)
        if not all(name.platform for name in readings):
            users += ", or the student's name for a file from elsewhere"
        return (
            f"{one_line(file)} may be from {' or from '.join(map(_describe, readings))}. Pass the platform's class "
            f"list and groups to `return` with --roster and --groups, or run "
            f"`{PROGRAM} assign {out} {s.name} USER` with {users}"
        )
    if s.receipt and s.receipt.problem and not s.decisions.assigned:
        return (
            f"its entry in Gradescope's export cannot be read ({s.receipt.problem}). Export the submissions again, or "
            f"run `{PROGRAM} assign {out} {s.name} STUDENT`"
        )
    status = matches.status(s)
    if status in NOT_HANDED_IN and status != s.decisions.answered_status:
        if s.is_newer_than_list:
            return (
                f"its status is {status!r} in a {s.platform.list_name} that is older than the files. "
                f"Pass a current one with `{PROGRAM} return {out} --roster FILE`"
            )
        return (
            f"its status in {s.platform.title}'s {s.platform.list_name} is {status!r}. Count it with "
            f"`{PROGRAM} accept {out} {s.name}`, leave it out with `{PROGRAM} remove {out} {s.name}`, "
            "or pass a newer list to `return`"
        )
    return ""


def _describe(name: ExportName) -> str:
    return f"{name.platform.title}'s user {name.id} ({one_line(name.student)!r})" if name.platform else "elsewhere"


def questions_about_groups(submissions: Iterable[Submission], matches: Matches) -> Iterator[str]:
    """Ask about files that may be from a group which the class list lacks. Their senders keep their scores."""
    if names := [s.name for s in submissions if _may_be_of_unknown_group(s, matches)]:
        yield (
            f"{listed(names)}: the file is not named after the student. If it is named after a group, pass the current "
            "groups to `return` with --groups, so that all members get the score. Otherwise `assign` it"
        )


def _may_be_of_unknown_group(s: Submission, matches: Matches) -> bool:
    """Canvas gives a group's file the group's name and one member's number, and its gradebook has no groups."""
    authors = matches.authors(s.name)
    if not s.platform or s.platform.numbers_groups or s.decisions.assigned or matches.is_named_after_group(s.name):
        return False
    return bool(authors) and not any(_is_spelled(student, s.student) for student in authors)


def _is_spelled(student: Student, name: str) -> bool:
    """Whether a name in a file from Canvas is a student's. Only Canvas's own list must have all of its words."""
    if student.canvas_id and student.name:
        return letters(name) in map("".join, replace(student, ids=(), email="").names_in_files)
    return not student.name or any(word in letters(name) for word in words(student.name))
