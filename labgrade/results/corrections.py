"""The table of corrections: the staff's decisions and repairs, on which scores rest.

The class page and `status` show it, so that a colleague can explain each score, and can undo each correction.
"""

from __future__ import annotations

import shlex
from collections.abc import Collection, Iterator, Sequence
from pathlib import Path
from typing import NamedTuple

from labgrade.base.delay import describe_hours
from labgrade.base.program import PROGRAM
from labgrade.results.differences import Difference
from labgrade.results.file_questions import command_for_left_out, describe_doubt
from labgrade.results.upload_history import UploadHistory
from labgrade.students.matches import Matches
from labgrade.students.matching import match
from labgrade.students.roster import Roster
from labgrade.submissions.decisions import NOBODY
from labgrade.submissions.submission import LeftOut, Submission
from labrpc.harness.wording import one_line, shown_path, whole_path
from labrun.catalog.description import Piece


class Correction(NamedTuple):
    student: str
    counts: str  # what counts, and in place of what
    undo: str  # a command; the reader replaces its words in capitals


Row = tuple[str, str]  # the last two fields of a Correction


def list_corrections(
    out: Path,
    submissions: Collection[Submission],
    roster: Roster | None,
    matches: Matches,
    pieces: Sequence[Piece],
    history: UploadHistory | None,
) -> list[Correction]:
    """Return the corrections in the order of the students. `submissions` include the removed ones."""
    folder = shlex.quote(shown_path(out))
    removed = {s.name for s in submissions if s.decisions.removed}
    found = list(_of_grades(history, removed, folder)) if history else []
    counting = [s for s in submissions if not s.decisions.removed and s.name not in matches.replaced]
    has_platform = any(s.is_from_platform for s in counting)
    for s in counting:
        rows = [*_of_files(s, pieces, folder), *_of_lateness(s, folder), *_of_students(s, roster, matches, folder)]
        if has_platform and not (s.is_from_platform or s.left_out):
            rows.append((f"{_path(s.path)}, which is not from the platform", f"remove {folder} {s.name}"))
        found += [Correction(matches.names(s.name) or s.student or s.name, *row) for row in rows]
    for s in submissions:
        if s.decisions.removed:
            student = match([s], roster).names(s.name) or s.student or s.name
            found.append(Correction(student, f"not {_path(s.path)}, which is removed", f"regrade {folder} {s.name}"))
    found.sort(key=lambda correction: correction.student.casefold())
    return [correction._replace(undo=f"{PROGRAM} {correction.undo}") for correction in found]


def _of_grades(history: UploadHistory, removed: Collection[str], out: str) -> Iterator[Correction]:
    for each in history.differences.values():
        if each.state == "kept":
            yield Correction(each.student, f"the kept grade: {each.describe()}", f"accept {out} {each.name}")
    for key, accepted in history.accepted.items():
        now = history.differences.get(key)
        if now and now.state != "replaced":  # the gradebook's grade counts, at least until the staff answers
            continue
        for each in accepted:
            if each.submission in removed:
                continue
            if each.shows_no_earlier_score:  # it has replaced no grade that the staff could restore
                if now and now.shows_no_earlier_score:
                    counts = f"the accepted score {now.score}, in place of {now.grade_to_replace}"
                    yield Correction(each.student, counts, f"regrade {out} {now.name} --file FILE")
                continue
            counts = _describe_accepted(each, history.students[key].offered)
            if now and now.grade == each.grade:
                yield Correction(each.student, counts, f"keep {out} {now.name}")
            else:  # the upload has arrived
                counts += "; to undo this, first restore that grade in the gradebook, and download a new CLASS_LIST"
                yield Correction(each.student, counts, f"return {out} --roster CLASS_LIST")


def _describe_accepted(accepted: Difference, offered: Sequence[float]) -> str:
    """Say which score counts after an `accept`. `offered` has the student's scores in uploads, the newest last."""
    replaced = one_line(accepted.grade) or "no grade"
    if offered and f"{offered[-1]:g}" != accepted.score:
        return f"the lab's score {offered[-1]:g}; its earlier score was accepted in place of {replaced}"
    return f"the accepted score {accepted.score}, in place of {replaced}"


def _of_files(s: Submission, pieces: Sequence[Piece], out: str) -> Iterator[Row]:
    any_file = f"regrade {out} {s.name} --file FILE"
    if s.left_out:
        yield _describe_left_out(s, s.left_out), command_for_left_out(s, out)
    elif s.decisions.rejected and s.decisions.overruled:
        yield "the version of the files that the staff has chosen", any_file
    for piece, work in s.work_on(pieces).items():
        if s.is_chosen(work) and (choice := describe_doubt(s, piece, work)):
            others = [shlex.quote(s.renamed.get(name, name)) for name in work.others]
            undo = f"regrade {out} {s.name} --file {one_line(others[0])}" if len(others) == 1 else any_file
            yield f"by the staff's choice, {choice}", undo
    if status := s.decisions.answered_status:
        yield f"{_path(s.path)}, although its status was {status!r}", f"remove {out} {s.name}"


def _describe_left_out(s: Submission, left_out: LeftOut) -> str:
    graded, other = _path(s.path), _path(Path(left_out.path))
    if left_out.why == "repair":
        how = "was repaired" if s.number else "was repaired, or replaced by a download,"
        return f"{graded}, which {how} after its first grading"
    if left_out.lies_in(s.paths):
        graded, other = "the files that were graded last", f"the current {other}"
    reason = "a question about them is open" if left_out.why == "question" else "this was the staff's decision"
    return f"{graded}, and not {other}; {reason}"


def _of_lateness(s: Submission, out: str) -> Iterator[Row]:
    undo = f"return {out} {'--on-time' if s.late else '--late'} {s.name}"
    if s.late and s.decisions.delay:
        yield f"{describe_hours(s.decisions.delay.hours)}, by the staff's decision", f"return {out} --late {s.name}"
    elif s.decisions.late is not None or (s.known_timing and s.known_timing.is_decided):
        yield f"{'late' if s.late else 'on time'}, by the staff's decision", undo
    elif s.has_ignored_mark and not s.late:
        yield "on time, although a download marks it LATE: the same upload was graded without this mark", undo


def _of_students(s: Submission, roster: Roster | None, matches: Matches, out: str) -> Iterator[Row]:
    assign = f"assign {out} {s.name}"
    if _has_effect_of_assign(s, roster, matches):
        yield f"{_path(s.path)}, which the staff has assigned to {one_line(s.decisions.assigned)}", f"{assign} STUDENT"
    for submitter, student in s.decisions.partners:
        answer = "is left out" if student == NOBODY else f"is matched to {one_line(student)}"
        member = one_line(shlex.quote(submitter))
        yield f"in {s.name}, the submitter {member} {answer}", f"{assign} STUDENT --for {member}"
    own_files = {path.name for path in s.paths}
    for file, sender in s.decisions.senders:
        if file in own_files:
            yield f"{one_line(file)}, which the staff has assigned to the user {one_line(sender)}", f"{assign} USER"


def _has_effect_of_assign(s: Submission, roster: Roster | None, matches: Matches) -> bool:
    """`regrade --file` assigns its file, too, and that decision outlasts the file."""
    if not s.decisions.assigned or (s.is_from_staff and not s.platform):
        return False
    return match([s.deciding(assigned="")], roster).authors(s.name) != matches.authors(s.name)


def _path(path: Path) -> str:
    return whole_path(shown_path(path))
