"""Write the next upload: the scores and the feedback pages that no earlier upload has."""

import hashlib
import zipfile
from pathlib import Path

from labgrade.base.dates import zone_called
from labgrade.base.scratch import replace_file
from labgrade.results import gradebooks
from labgrade.results.class_results import ClassResults
from labgrade.results.grades import Grade
from labgrade.store.grades_folder import FEEDBACK, FEEDBACK_ZIP, SCORES, UPLOADS
from labgrade.store.uploads import Upload, UploadRow, recording


class NextUpload:
    """The contents of an upload, if the staff asked for one now. Its methods raise OSError."""

    def __init__(self, results: ClassResults) -> None:
        self._results = results
        self._course = results.course
        self.rows = [entry for entry in results.all_entries if entry.has_row]
        self.pages: dict[str, str] = {}  # the names in the zip, by submission
        self.pages_to_send: list[str] = []  # the submissions whose pages the zip cannot deliver
        self._choose_pages()

    def __bool__(self) -> bool:
        return bool(self.rows or self.pages)

    def _choose_pages(self) -> None:
        results = self._results
        uploaded: dict[str, str] = {}
        for upload in results.rules.uploads:
            if not self._was_skipped(upload):
                uploaded |= upload.pages
        names_in_zip = set()
        for name in results.with_feedback:
            entries = results.entries[name]
            if any(entry.state == "reopened" for entry in entries):
                continue
            name_in_zip = self._name_in_zip(name)
            has_further_row = any(entry.has_row and entry.last_uploaded is not None for entry in entries)
            if not name_in_zip or name_in_zip in names_in_zip:
                self.pages_to_send.append(name)
            elif has_further_row or uploaded.get(name) != _digest_of_results(results.grades[name]):
                self.pages[name] = name_in_zip
            names_in_zip.add(name_in_zip)

    def _was_skipped(self, upload: Upload) -> bool:
        """Whether a newer class list shows that none of an upload's rows has arrived."""
        if not upload.rows or self._results.rules.is_unconfirmed(upload):
            return False
        grades = {entry.key: entry.grade for entry in self.rows}
        return all(grades.get(key) == row.grade for key, row in upload.rows.items())

    def _name_in_zip(self, name: str) -> str:
        """The page's name; "" if the platform would give it to nobody, or to a user whose score it is not."""
        s = self._course.counting[name].submission
        users = {student.canvas_id for student in self._course.matches.students.get(name, ())} - {""}
        names_a_user = s.platform.numbers_uploads and s.id.isdigit()
        is_for_other_user = names_a_user and users and s.id not in users
        if is_for_other_user:
            return ""
        return s.platform.feedback_name(s.student, s.id, s.upload)

    def write(self) -> Upload:
        """Add the upload to the folder, which must have today's feedback pages."""
        folder, grades = self._course.folder, self._results.grades
        rows = {entry.key: UploadRow(entry.score, entry.label, entry.grade) for entry in self.rows}
        pages = {name: _digest_of_results(grades[name]) for name in self.pages}
        upload = Upload(folder.date, self._results.rules.assignment, rows, pages)
        with recording(upload, folder.out / UPLOADS) as place:
            if self.rows:
                self._write_scores(place / SCORES)
            if self.pages:
                with zipfile.ZipFile(place / FEEDBACK_ZIP, "w", zipfile.ZIP_DEFLATED, compresslevel=1) as archive:
                    for name, name_in_zip in self.pages.items():
                        archive.writestr(name_in_zip, (folder.out / FEEDBACK / f"{name}.html").read_bytes())
        folder.all_uploads.append(upload)
        return upload

    def _write_scores(self, file: Path) -> None:
        class_list, column = self._course.lists.current, self._course.column
        assert class_list
        assert column
        cells = {}
        for entry in sorted(self.rows, key=lambda entry: entry.student.row):
            g = self._results.grades[entry.submission]
            cells[entry.student] = column.cell(entry.student, g.score, g.max_score)
        zone = self._course.grading.worksheet_zone
        gradebooks.write_scores(file, class_list, column, cells, zone_called(zone) if zone else None)


def _digest_of_results(g: Grade) -> str:
    """A page is new if its results are. A new release's wording or layout does not count."""
    results = g.digest, g.score, g.max_score, g.scaled_max_score, g.kept, [(t.test, t.passed) for t in g.tests]
    return hashlib.sha256(ascii(results).encode()).hexdigest()[:16]


def unconfirmed_uploads(results: ClassResults) -> list[Upload]:
    """Return the uploads that no class list with grades has followed, the oldest first."""
    rules = results.rules
    return [upload for upload in rules.uploads if not upload.offer and rules.is_unconfirmed(upload)]


def outdated_students(upload: Upload, results: ClassResults) -> list[str]:
    """Return the names of an upload's students whose scores have fallen, or no longer count."""
    entries = {entry.key: entry for entry in results.all_entries if entry.state == "uploaded" or entry.has_row}
    names = []
    for key, row in upload.rows.items():
        entry = entries.get(key)
        if entry is None or entry.score < row.score or not results.rules.is_for(row, entry):
            names.append(row.name)
    return names


def ready_upload(results: ClassResults) -> Upload | None:
    """Return the last upload, unless a class list has followed it, or it has results that no longer count."""
    uploads = unconfirmed_uploads(results)
    if not uploads or outdated_students(uploads[-1], results):
        return None
    pages = {name: _digest_of_results(results.grades[name]) for name in results.with_feedback}
    return uploads[-1] if uploads[-1].pages.items() <= pages.items() else None


def copy_to_top(upload: Upload | None, out: Path) -> None:
    """Let the files at the top of a grades folder be those of an upload, or remove them."""
    for name in SCORES, FEEDBACK_ZIP:
        if upload and (file := out / UPLOADS / upload.name / name).exists():
            replace_file(out / name, file.read_bytes())
        else:
            (out / name).unlink(missing_ok=True)
