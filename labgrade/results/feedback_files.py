"""The feedback pages of a class in one folder, and in a zip with the names that Moodle and Canvas expect.

Moodle's "Upload multiple feedback files in a zip" finds the student by the number in
"Ada Bos_1234_assignfeedback_file_feedback.html". It expects the number that it has put into the name of the exported
file: in a group assignment, the group's (mod/assign/feedback/file/importziplib.php).

Canvas's "Re-Upload Submissions" takes the first two numbers in "bosada_1234_56789_feedback.html" for the user and one
of the files that the user has handed in (Assignment#infer_comment_context_from_filename).
"""

from __future__ import annotations

import re
import shutil
import zipfile
from collections.abc import Sequence
from pathlib import Path

from labgrade.store.grades_folder import FEEDBACK, FEEDBACK_ZIP, own_file
from labgrade.students.matching import Matches
from labgrade.students.roster import Student
from labgrade.students.roster_columns import letters
from labgrade.submissions.submission import Submission


def write_feedback(out: Path, submissions: Sequence[Submission], matches: Matches) -> list[str]:
    """Copy the pages of these submissions. Return the submissions whose page the zip has. Raises OSError."""
    folder, archive = own_file(out, FEEDBACK), own_file(out, FEEDBACK_ZIP)
    shutil.rmtree(folder, ignore_errors=True)
    folder.mkdir()
    names = {s.name: _names_in_zip(s, matches.students.get(s.name, ())) for s in submissions}
    with zipfile.ZipFile(archive, "w", zipfile.ZIP_DEFLATED) as whole:
        for s in submissions:
            page = shutil.copyfile(out / s.name / "feedback.html", folder / f"{s.name}.html")
            for name in names[s.name]:
                if name not in whole.NameToInfo:
                    whole.write(page, name)
    if not whole.namelist():
        archive.unlink()
    return [submission for submission, in_zip in names.items() if in_zip]


def _names_in_zip(s: Submission, students: Sequence[Student]) -> list[str]:
    if s.platform == "moodle" and s.id:
        name = " ".join(re.findall(r"[^\W_]+", s.student)) or "Participant"
        return [f"{name}_{s.id}_assignfeedback_file_feedback.html"]
    if not (upload := s.upload):
        return []
    if not s.id.isdigit():
        return [f"{s.id}_{upload}_feedback.html"]
    # Canvas exports a group's file once, but it is in the submission of each member
    users = {student.canvas_id: student.name for student in students if student.canvas_id} | {s.id: s.student}
    return [f"{_without_numbers(name)}_{user}_{upload}_feedback.html" for user, name in users.items()]


def _without_numbers(name: str) -> str:
    return re.sub(r"^\d*$", "student", letters(name))
