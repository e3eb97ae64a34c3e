"""Write the files that the staff uploads: the scores, and a zip with the feedback pages."""

from __future__ import annotations

import zipfile
from collections.abc import Iterator
from pathlib import Path

from labgrade.base.dates import zone_called
from labgrade.base.scratch import keep_only, update_file
from labgrade.platforms import PLATFORMS
from labgrade.platforms.common import Platform, Score
from labgrade.results import gradebooks
from labgrade.results.class_results import ClassResults
from labgrade.results.upload_rules import GradebookEntry
from labgrade.store.grades_folder import FEEDBACK, FEEDBACK_ZIP, OFFERED, PLATFORM_CSV, SCORES
from labgrade.store.offers import write_offers
from labrpc.harness.wording import counted, listed, shown_path


class Upload:
    """The files of one upload. Its methods raise OSError."""

    def __init__(self, results: ClassResults) -> None:
        self._results = results
        self._course = results.course
        self._out = Path(shown_path(results.course.out))
        self._rows = [entry for entry in results.all_entries if entry.is_uploaded]
        self.files: list[str] = []  # each with its contents
        self.notes: list[str] = []

    def write_scores(self) -> None:
        """The folder records each score before any file has it."""
        if new := self._results.rules.new_offers(self._rows):
            self._course.folder.offers += new
            write_offers(self._out / OFFERED, self._course.folder.offers)
        self._write_for_class_list()
        for platform in PLATFORMS:
            self._write_for_platform(platform)

    def _write_for_class_list(self) -> None:
        class_list, column, file = self._course.lists.current, self._course.column, self._out / SCORES
        if not (class_list and column):
            return
        cells = {}
        for entry in sorted(self._rows, key=lambda entry: entry.student.row if entry.student else 0):
            g = self._results.grades[entry.submission]
            if entry.student:
                cells[entry.student] = column.cell(entry.student, g.score, g.max_score)
        zone = self._course.grading.worksheet_zone
        gradebooks.write_scores(file, class_list, column, cells, zone_called(zone) if zone else None)
        if not cells:
            return
        g = self._results.grades[self._rows[0].submission]
        what = f"the scores of {counted(len(cells), 'student')} in {column.title!r}"
        if not g.max_in_class_list:
            what += f", out of {g.max_score:g} points (for another maximum, add a column Max points to the class list)"
        elif g.max_in_class_list != g.max_score:
            what += f", scaled from {g.max_score:g} to {g.max_in_class_list:g} points"
        self.files.append(f"{file}: {what}")

    def _write_for_platform(self, platform: Platform) -> None:
        """Without the platform's own class list, the number in the name of an exported file identifies a student."""
        grading, file = self._course.grading, self._out / PLATFORM_CSV[platform]
        grades = {entry.submission: self._results.grades[entry.submission] for entry in self._by_number(platform)}
        scores = [
            Score(grades[x.submission].student, grades[x.submission].id, x.score) for x in self._by_number(platform)
        ]
        maximum = next((g.max_in_class_list or g.max_score for g in grades.values()), 0)
        assignment = grading.assignment or f"{grading.syllabus.title} {grading.parts}".strip()
        table = platform.gradebook(list(dict.fromkeys(scores)), maximum, assignment)
        if table.rows:
            gradebooks.write_csv(file, table.header, table.rows)
            self.files.append(f"{file}: {table.advice}")
        else:
            file.unlink(missing_ok=True)
        self.notes += filter(None, [table.left_out])
        self.notes += platform.advice_on_zeros([score.student for score in scores if not score.points])

    def _by_number(self, platform: Platform) -> Iterator[GradebookEntry]:
        roster, matches = self._course.roster, self._course.matches
        for entry in () if roster and roster.platform else self._rows:
            s = self._course.counting[entry.submission].submission
            # Moodle gives a group's file the group's number, which may also be the number of an unrelated student
            has_groups_number = platform.numbers_groups and matches.is_named_after_group(s.name)
            if s.platform is platform and s.id and not (s.assigned or has_groups_number):
                yield entry

    def write_feedback(self, pages: Iterator[tuple[str, bytes]]) -> None:
        """Put those of all submissions' pages that students may see into the folder and the zip."""
        folder, archive, matches = self._out / FEEDBACK, self._out / FEEDBACK_ZIP, self._course.matches
        final = {name for name, g in self._results.grades.items() if not g.withheld}
        if self._course.roster:
            final &= matches.students.keys()
        waiting = {entry.submission for entry in self._results.all_entries if entry.state == "reopened"}
        keep_only(folder, [f"{name}.html" for name in final])
        zipped, by_hand = [], []
        unfinished = archive.with_name(f"{archive.name}.part")  # a zip with only some of the pages would look complete
        with zipfile.ZipFile(unfinished, "w", zipfile.ZIP_DEFLATED, compresslevel=1) as whole:
            for name, page in pages:
                if name not in final:
                    continue
                update_file(folder / f"{name}.html", page)
                if name in waiting:
                    continue
                name_in_zip = self._name_in_zip(name)
                if name_in_zip and name_in_zip not in whole.NameToInfo:
                    whole.writestr(name_in_zip, page)
                    zipped.append(name)
                else:
                    by_hand.append(name)
        unfinished.replace(archive)
        if not zipped:
            archive.unlink()
            return
        self.files.append(f"{archive}: the feedback pages of {counted(len(zipped), 'submission')}")
        if by_hand:
            self.notes.append(f"the zip lacks {listed(by_hand)}: send the pages in {folder} yourself")
        # A platform gives a page to the whole group only if the group has handed the file in.
        if names := [name for name in zipped if matches.partners(name) and not matches.is_named_after_group(name)]:
            self.notes.append(f"partners do not get the pages of {listed(names)} from the zip: send them yourself")

    def _name_in_zip(self, name: str) -> str:
        """The page's name; "" if the platform would give it to nobody, or to a user whose score it is not."""
        s = self._course.counting[name].submission
        users = {student.canvas_id for student in self._course.matches.students.get(name, ())} - {""}
        if s.platform.numbers_uploads and s.id.isdigit() and users and s.id not in users:
            return ""
        return s.platform.feedback_name(s.student, s.id, s.upload)
