"""Questions about a submission's student or status that hold back its score, each with the commands that answer it."""

from __future__ import annotations

from labgrade.base.wording import shown
from labgrade.platforms.common import ExportName
from labgrade.students.matching import Matches
from labgrade.submissions.submission import Submission


def open_question(s: Submission, matches: Matches, out: str) -> str:
    """The question about a submission in the grades folder `out`; "" if there is none."""
    if s.name in matches.unclear:
        file, readings = matches.unclear[s.name]
        is_plain = not all(name.platform for name in readings)
        answer = f"`assign {out} {s.name} NUMBER`" + " (for a file from elsewhere, the student's name)" * is_plain
        return (
            f"{shown(file)} may be from {' or from '.join(map(_describe, readings))}. Pass the platform's class list "
            f"and groups to `return` with --roster and --groups, or name the user with {answer}"
        )
    status = matches.status(s)
    if status in ("draft", "no submission") and status != s.decisions.answered_status:
        return (
            f"its status in {s.platform.title}'s {s.platform.list_name} is {status!r}. Count it with "
            f"`accept {out} {s.name}`, leave it out with `remove {out} {s.name}`, or pass a newer list to `return`"
        )
    return ""


def _describe(name: ExportName) -> str:
    return f"{name.platform.title}'s user {name.id} ({shown(name.student)!r})" if name.platform else "elsewhere"
