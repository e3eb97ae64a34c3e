"""The feedback pages of a class in one folder, and in a zip with the names that Moodle and Canvas expect."""

from __future__ import annotations

import zipfile
from collections.abc import Sequence
from pathlib import Path

from labgrade.base.scratch import keep_only, update_file
from labgrade.store.grades_folder import FEEDBACK, FEEDBACK_ZIP, own_file
from labgrade.students.matches import Matches
from labgrade.students.student import Student
from labgrade.submissions.submission import Submission


def write_feedback(
    out: Path, submissions: Sequence[Submission], to_upload: Sequence[Submission], matches: Matches
) -> list[str]:
    """Copy the pages of `submissions` into the folder, and the pages of `to_upload` into the zip, too.

    Return the names of the submissions whose page the zip has. Raises OSError.
    """
    folder, archive = own_file(out, FEEDBACK), own_file(out, FEEDBACK_ZIP)
    keep_only(folder, [f"{s.name}.html" for s in submissions])
    names = {s.name: "" for s in submissions}
    names |= {s.name: _name_in_zip(s, matches.students.get(s.name, ())) for s in to_upload}
    unfinished = archive.with_name(f"{archive.name}.part")  # a zip with only some of the pages would look complete
    with zipfile.ZipFile(unfinished, "w", zipfile.ZIP_DEFLATED) as whole:
        for submission, name in names.items():
            page = (out / submission / "feedback.html").read_bytes()
            update_file(folder / f"{submission}.html", page)
            if name and name not in whole.NameToInfo:
                whole.writestr(name, page)
    unfinished.replace(archive)
    if not whole.namelist():
        archive.unlink()
    return [submission for submission, name in names.items() if name]


def _name_in_zip(s: Submission, students: Sequence[Student]) -> str:
    """The page's name; "" if the platform would give it to nobody, or to a user whose score it is not."""
    users = {student.canvas_id for student in students} - {""}
    if s.platform.numbers_uploads and s.id.isdigit() and users and s.id not in users:
        return ""
    return s.platform.feedback_name(s.student, s.id, s.upload)
