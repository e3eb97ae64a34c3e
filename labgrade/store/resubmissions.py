"""Recognise a submission that a grades folder already knows: unchanged, moved, or handed in again."""

from __future__ import annotations

import os
from collections.abc import Collection, Mapping, Sequence
from dataclasses import replace
from pathlib import Path

from labgrade.base.errors import GradingError
from labgrade.platforms.common import HandedInFile
from labgrade.platforms.gradescope import read_receipts
from labgrade.store.grades_folder import read_earlier_attempts
from labgrade.students.matching import match
from labgrade.students.readings import NameReader
from labgrade.students.roster import Roster
from labgrade.submissions.export_names import ReadName, group_files, names_a_person
from labgrade.submissions.last_attempt import last_attempt, newest_upload
from labgrade.submissions.submission import Submission, examine, with_old_choice
from labrpc.harness.wording import one_line


def with_known_names(
    found: Sequence[Submission], earlier: Mapping[str, Submission], roster: Roster | None
) -> list[Submission]:
    """Give submissions the names under which they have results. Each test is tried for all before the next one."""
    names: dict[str, str] = {}  # known names, by the names in `found`
    twins = _twin_folders(found, earlier.values())
    now, before = match(found, roster), match([s for s in earlier.values() if not s.decisions.removed], roster)

    def is_same(s: Submission, known: Submission) -> bool:
        return s.who == known.who or s.path == known.path

    def is_renamed(s: Submission, known: Submission) -> bool:
        """A student's name may change, and it appears when an anonymous grading ends."""
        return bool(s.platform and s.id) and (s.platform, s.id) == (known.platform, known.id)

    def has_same_submitters(s: Submission, known: Submission) -> bool:
        """Gradescope gives each attempt a new folder."""
        return bool(s.receipt and known.receipt and s.receipt.submitters == known.receipt.submitters != ())

    def is_moved(s: Submission, known: Submission) -> bool:
        if _file_of(s) != _file_of(known):
            return False
        return not known.path.exists() or known.path.samefile(s.path) or (_folder_of(s), _folder_of(known)) in twins

    def is_of_same_student(s: Submission, known: Submission) -> bool:
        """The class list tells that files with other names are the same student's."""
        people = {student.who for student in now.students.get(s.name, ())} & now.have_own & before.have_own
        return any(known.name in before.submissions[who] for who in people)

    for fits in (is_same, is_renamed, has_same_submitters, is_moved, is_of_same_student):
        for s in (s for s in found if s.name not in names):
            free = [known for known in earlier.values() if fits(s, known) and known.name not in names.values()]
            if free:
                names[s.name] = min(free, key=lambda known: (known.path != s.path, known.digest != s.digest)).name
    return [replace(s, name=names.get(s.name, s.name)) for s in found]


def continued(s: Submission, before: Submission | None) -> Submission:
    """Carry the decisions about a stored submission over to the files that were found for it now."""
    if before is None:
        return s
    if before.decisions.rejected or before.decisions.chosen:
        s = replace(examine(s.name, s.handed_in, before.decisions, s.piece), receipt=s.receipt)
    return _with_decisions_of(before, with_old_choice(s, before))


def examine_again(stored: Submission, read: NameReader, file: str | None = None) -> Submission:
    """Examine the files of a stored submission as they are now. Raises GradingError.

    `file` is one of its several solutions, which counts from now on, or the path of a file that replaces them.
    """
    files = stored.files_on_disk(read)
    if file and not (files and last_attempt(files, stored.piece).rivals_of(file)):
        if files and (choices := _choices_with(examine(stored.name, files, stored.decisions, stored.piece), file)):
            stored = stored.deciding(chosen=choices)
        else:
            files = _replacing_files(stored, Path(os.path.abspath(file)), read)
    if not files:
        raise GradingError(f"{one_line(str(stored.path))} is gone: name the file of {stored.name} with --file")
    rejected = set(stored.decisions.rejected)
    if chosen := file and last_attempt(files, stored.piece).rivals_of(file):
        rejected = (rejected | chosen[1]) - {chosen[0]}
    stored = stored.deciding(rejected=tuple(sorted(rejected)), removed=False)
    s = _with_decisions_of(stored, examine(stored.name, files, stored.decisions, stored.piece))
    if s.upload < stored.upload:  # Canvas accepts feedback only for a file of the last attempt
        s = s.deciding(replaced_upload=stored.upload)
    s = replace(s, receipt=read_receipts([s.path]).get(s.path, stored.receipt))
    if s.platform or s.receipt or (s.path == stored.path and not stored.has_substitute):
        return s
    # The file's name does not tell whose it is, or that Canvas has marked the submission as late
    if not stored.platform and not s.decisions.assigned:
        s = s.deciding(assigned=_first_student(stored, read))
    if stored.export_name.late:
        s = s.deciding(late=stored.late)
    return replace(s, platform=stored.platform, student=stored.student, id=stored.id)


def _choices_with(s: Submission, file: str) -> tuple[tuple[str, str], ...]:
    """Return the staff's choices with `file`, if it names one of several candidates in a submission, or its folder."""
    meant = {Path(os.path.abspath(file)), s.path / file}
    for work in (work for work in s.work.values() if work.others):
        candidates = [*work.files[:1], *work.others]
        named = [name for name in candidates if meant & {s.path / name, (s.path / name).parent} - {s.path}]
        if len(named) == 1:
            return *(choice for choice in s.decisions.chosen if choice[0] not in candidates), (named[0], s.digest)
    return ()


def _first_student(s: Submission, read: NameReader) -> str:
    """The ID or name of a submission's first student. A comma may separate two names, or belong to one."""
    name = s.student.partition("; ")[0]
    is_one_name = not s.id and read.lookup is not None and bool(read.lookup.called(name))
    return name if is_one_name else (s.id or name).partition(", ")[0]


def _replacing_files(stored: Submission, file: Path, read: ReadName) -> list[HandedInFile]:
    option = f"--file {one_line(file.name)}"
    if not file.exists():
        raise GradingError(f"{option}: there is no such file, and {stored.name} has no such {stored.piece.name}")
    (files,) = group_files([file], read)
    name = files[-1].name
    if name.platform and stored.platform and name.id != stored.id:
        raise GradingError(f"{option} is another submission than {stored.name}: pass it to `grade`")
    attempt = last_attempt(files, stored.piece)
    solutions = [solution.path for solution in attempt.solutions]
    if file.is_file() and solutions and file not in solutions and not attempt.rivals_of(str(file)):
        raise GradingError(
            f"{option} has no {stored.piece.name} of the student's own: to grade it all the same, copy it to "
            "another folder, and name the copy"
        )
    return files


def _with_decisions_of(before: Submission, s: Submission) -> Submission:
    """Carry over the staff's decisions, and what is known of the submission's lateness."""
    s = replace(s, late=before.late, is_newer_than_list=before.is_newer_than_list, decisions=before.decisions)
    if s.has_same_files(before):
        return replace(s, known_timing=before.known_timing)
    return s.deciding(removed=False, answered_status="")


def is_older_attempt(s: Submission, stored: Submission, out: Path) -> bool:
    """Whether a command names an older attempt than the one that has been graded, whose files are still there."""
    if stored.decisions.removed or s.has_same_files(stored) or not stored.path.exists() or stored.path in s.paths:
        return False
    if any(s.path == old.path and s.has_same_files(old) for old in read_earlier_attempts(out, s.name)):
        return True
    graded, named = (newest_upload(x.handed_in[-1:]) for x in (stored, s))
    return s.platform is stored.platform and s.platform.came_after(graded, named)


def _twin_folders(found: Sequence[Submission], earlier: Collection[Submission]) -> set[tuple[Path, Path]]:
    """Pairs of a folder that is graded now and one that was graded before, of which it is a copy or a later download.

    Both have a student's file with the same name and content.
    """
    folders = {(_file_of(known), known.digest): _folder_of(known) for known in earlier if known.digest}
    return {(_folder_of(s), folders[key]) for s in found if (key := (_file_of(s), s.digest)) in folders}


def _file_of(submission: Submission) -> Path:
    """The file's name. If many students may use this name, the folder's name comes before it."""
    return submission.path.relative_to(_folder_of(submission))


def _folder_of(submission: Submission) -> Path:
    """The folder with the submissions of the class."""
    path = submission.path
    return path.parent if names_a_person(path.stem, submission.piece) else path.parent.parent
