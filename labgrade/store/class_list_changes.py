"""Bring a stored submission in line with a new class list, which may read its name differently or bring it back."""

from __future__ import annotations

import os
from dataclasses import replace

from labgrade.students.matching import match
from labgrade.students.readings import NameReader
from labgrade.students.roster import Roster
from labgrade.submissions.old_choices import with_old_choice
from labgrade.submissions.submission import Submission, examine

BACK = "{} counts again: it was removed before it was submitted, and the class list now shows it as submitted"
# If a name is read anew
KEPT = (
    *("late", "known_timing", "is_newer_than_list", "packages", "own_tests"),
    *("replaced_by", "has_newer_rival", "left_out", "has_ignored_mark"),
)


def is_handed_in_now(s: Submission, roster: Roster | None) -> bool:
    """Whether `remove` has answered the status of a draft, or of no submission, and the student has submitted since."""
    decisions = s.decisions
    return bool(decisions.removed and decisions.answered_status) and match([s], roster).status(s) == "submitted"


def marked_if_newer(s: Submission, before: Submission | None, roster: Roster) -> Submission:
    """Note that a class list from an earlier command cannot tell the lateness of changed or new files.

    A new submission is marked only if the list describes each student's last attempt.
    """
    is_newer = not s.has_same_files(before) if before else roster.platform.lists_status
    if s.receipt or not is_newer:  # a receipt has its own time
        return s
    timing = s.known_timing if s.known_timing and s.known_timing.is_decided else None
    return replace(s, is_newer_than_list=True, known_timing=timing)


def brought_back(s: Submission) -> Submission:
    return s.deciding(removed=False, answered_status="")


def reread(s: Submission, read: NameReader) -> Submission:
    """Give a misread submission the facts in its name, if its results stay valid. Otherwise it must be graded again."""
    if not read.was_misread(s):
        return s
    files = s.files_on_disk(read)
    if not files:
        name = read(s.path.name)
        return replace(s, student=name.student, id=name.id, platform=name.platform, files=())
    again = with_old_choice(examine(s.name, files, s.decisions, s.piece), s)
    if again.path != s.path or not set(filter(os.path.lexists, s.paths)) <= set(again.paths):
        return s
    kept = {name: getattr(s, name) for name in KEPT}
    is_same_file = again.only_file and again.digest == s.digest  # earlier releases did not store `only_file`
    return replace(again, **kept) if is_same_file or again.has_same_solution(s) else s
