"""Treat a loose file that `grade` gets for a student with an upload as `regrade --file` would.

An *upload* is a submission that a platform has named, or that has come with a download of the class, such as a
repository. A loose file may stay on the command line for the rest of the term. So it counts only when it is new: it
replaces neither a later upload nor a later correction.
"""

from __future__ import annotations

import shlex
from collections.abc import Collection, Sequence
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
    downloads = folder.sources.download_folders(folder.out)
    own_submissions = {s.path for s in folder.submissions.values() if not (s.is_from_platform or s.is_from_staff)}
    loose = [s for s in found if not s.is_from_platform and s.path not in own_submissions]
    sent_files = _find_sent_files(loose, found, downloads, folder, roster) if roster and loose else []
    sent_paths = {sent.file.path for sent in sent_files}
    return with_known_names([s for s in found if s.path not in sent_paths], folder, roster), sent_files


def _find_sent_files(
    loose: Sequence[Submission],
    found: Sequence[Submission],
    downloads: Collection[Path],
    folder: GradesFolder,
    roster: Roster,
) -> list[SentFile]:
    def is_upload(s: Submission) -> bool:
        return s.is_from_platform or s.is_from_staff or s.path.parent in downloads

    known = [*folder.submissions.values(), *found]
    if any(s.is_from_platform for s in known):  # then the staff may have put a loose file into the download's folder
        found_uploads = [s for s in found if s.is_from_platform]
    else:
        found_uploads = list(filter(is_upload, found))
        loose = [s for s in loose if not is_upload(s)]
    if not loose:
        return []
    named = folder.submissions | {s.name: s for s in with_known_names(found_uploads, folder, roster)}
    uploads = {name: s for name, s in named.items() if is_upload(s) and not s.decisions.removed}
    owners, senders = match(uploads.values(), roster), match(loose, roster)
    sent_files = []
    for s in loose:
        students = {student.who for student in senders.students.get(s.name, ())} & senders.have_own & owners.have_own
        names = {name for student in students for name in owners.submissions[student]}
        if len(names) != 1:
            continue
        (name,) = names
        is_same_repository = (
            s.path.is_dir() and s.path.name == uploads[name].path.name and not uploads[name].is_from_staff
        )
        if not is_same_repository:  # otherwise it is the student's next attempt
            sent_files.append(SentFile(s, name, s.name in senders.guessed))
    return sent_files


def with_sent_files(
    found: Sequence[Submission],
    sent_files: Sequence[SentFile],
    folder: GradesFolder,
    roster: Roster | None,
    read: NameReader,
) -> list[Submission]:
    """Return the submissions to grade, and add to the folder's news and questions. Raises GradingError."""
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
            folder.questions.append(f"{path} is left out, and the upload of {name} still counts: {sent.reason}")
        elif is_guess:
            command = whole_path(shlex.join(["regrade", shown_path(folder.out), name, "--file", str(sent.path)]))
            folder.questions.append(
                f"{path} is left out, because it has only a part of a student's name. To count it in place of the "
                f"upload of {name}, run `{command}`"
            )
        elif name in new_paths:
            raise GradingError(f"{new_paths[name]} and {path} are both for {name}: name only one")
        else:
            new_paths[name] = path
            submissions[name] = with_correction(upload, str(sent.path), read, roster, folder)
            folder.news.append(f"{path} counts in place of the upload of {name}, as with `regrade --file`")
    return list(submissions.values())


def _has_counted(sent: Submission, name: str, folder: GradesFolder) -> bool:
    """Whether a loose file has been graded for a submission, or for one that this submission has replaced."""
    own = [s for s in folder.submissions.values() if name in (s.name, s.replaced_by)]
    return any(was_graded(sent, [s, *read_earlier_attempts(folder.out, s.name)]) for s in own)
