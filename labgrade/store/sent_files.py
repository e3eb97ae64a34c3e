"""Treat a loose file that `grade` gets for a student with an upload as `regrade --file` would.

An *upload* is a submission that a platform has named, or a student's folder, such as a repository. Only a Python file
corrects a folder. Any other further file or folder from outside the platforms is the student's next attempt.

A loose file may stay on the command line for the rest of the term. So it counts only when it is new: it replaces
neither a later upload nor a later correction.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace
from pathlib import Path
from typing import NamedTuple

from labgrade.base.errors import GradingError
from labgrade.store.chosen_files import with_correction
from labgrade.store.grades_folder import GradesFolder, read_earlier_attempts
from labgrade.store.resubmissions import examine_again, was_graded, with_known_names
from labgrade.students.matching import match
from labgrade.students.readings import NameReader
from labgrade.students.roster import Roster
from labgrade.submissions.archives import kind_by_name
from labgrade.submissions.submission import Submission
from labrpc.harness.wording import shown_path, whole_path


class SentFile(NamedTuple):
    file: Submission
    upload: str  # the name of the submission in whose place it may count
    is_guess: bool  # whether its name has only a part of the student's


def take_out_sent_files(
    found: Sequence[Submission], folder: GradesFolder, roster: Roster | None
) -> tuple[list[Submission], list[SentFile]]:
    """Return the other submissions under their known names, and the loose files of students who have an upload."""
    own_submissions = {s.path for s in folder.submissions.values() if not (s.is_from_platform or s.is_from_staff)}
    loose = [s for s in found if not s.is_from_platform and s.path not in own_submissions]
    sent_files = _find_sent_files(loose, found, folder, roster) if roster and loose else []
    sent_paths = {sent.file.path for sent in sent_files}
    return with_known_names([s for s in found if s.path not in sent_paths], folder, roster), sent_files


def _find_sent_files(
    loose: Sequence[Submission], found: Sequence[Submission], folder: GradesFolder, roster: Roster
) -> list[SentFile]:
    if any(s.is_from_platform for s in (*found, *folder.submissions.values())):
        found_uploads = [s for s in found if s.is_from_platform]  # a folder among them has been sent, too
    else:
        found_uploads = list(filter(_is_repository, found))
    known = folder.submissions | {s.name: s for s in with_known_names(found_uploads, folder, roster)}
    uploads = [s for s in known.values() if (s.is_from_platform or _is_repository(s)) and not s.decisions.removed]
    owners, senders = match(uploads, roster), match(loose, roster)
    sent_files = []
    for s in loose:
        students = {student.who for student in senders.students.get(s.name, ())} & senders.have_own & owners.have_own
        own = [known[name] for name in {name for student in students for name in owners.submissions[student]}]
        # A folder or an archive in place of a repository is its next version
        if len(own) == 1 and (own[0].is_from_platform or s.path.suffix == ".py"):
            sent_files.append(SentFile(s, own[0].name, senders.found[s.name].is_guess))
    return sent_files


def _is_repository(s: Submission) -> bool:
    """Whether a submission is a folder, or a file that the staff has put in a folder's place.

    The name decides, because the staff may have deleted the folder since.
    """
    path = Path(s.left_out.path) if s.left_out and s.left_out.path and s.is_from_staff else s.path
    return path.suffix != ".py" and not kind_by_name(path.name)


def with_sent_files(
    found: Sequence[Submission],
    sent_files: Sequence[SentFile],
    folder: GradesFolder,
    roster: Roster | None,
    read: NameReader,
) -> list[Submission]:
    """Return the submissions to grade, and add to the folder's news. Raises GradingError."""
    submissions = {s.name: s for s in found}
    new_paths: dict[str, str] = {}  # by the upload's name
    for sent, name, is_guess in sent_files:
        upload = submissions.get(name) or replace(folder.submissions[name], piece=sent.piece)
        path = whole_path(shown_path(sent.path))
        if sent.has_same_files(upload):
            counting = examine_again(upload, read) or with_correction(upload, str(sent.path), read, roster, folder)
            submissions.setdefault(name, counting)  # it may lack trials
        elif _has_counted(sent, name, folder):
            folder.news.append(f"{path} is left out, because other files of {name} have replaced it")
        elif sent.reason:
            raise GradingError(f"{path} cannot replace the upload of {name}, so leave it out: {sent.reason}")
        elif is_guess:
            raise GradingError(
                f"{path} may be for {name}, but its name contains only part of the student's name: rename it to the "
                "student's ID or full name, or leave it out. Nothing was graded"
            )
        elif name in new_paths:
            raise GradingError(f"{new_paths[name]} and {path} are both for {name}: pass only one")
        else:
            new_paths[name] = path
            submissions[name] = with_correction(upload, str(sent.path), read, roster, folder)
            folder.news.append(f"{path} counts in place of the upload of {name}, as with `regrade --file`")
    return list(submissions.values())


def _has_counted(sent: Submission, name: str, folder: GradesFolder) -> bool:
    """Whether a loose file has been graded for a submission, or for one that this submission has replaced."""
    own = [s for s in folder.submissions.values() if name in (s.name, s.replaced_by)]
    return any(was_graded(sent, [s, *read_earlier_attempts(folder.out, s.name)]) for s in own)
