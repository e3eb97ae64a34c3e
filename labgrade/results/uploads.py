"""Return the grades of a class: write the pages and the files to upload, and say what is left for a person to do."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from pathlib import Path

from labgrade.base.policy import Grading
from labgrade.base.spelling import letters, words
from labgrade.base.wording import listed, shown_path
from labgrade.platforms import PLATFORMS
from labgrade.results import gradebooks
from labgrade.results.feedback_files import write_feedback
from labgrade.results.grades import Grade, could_not_be_graded, is_finished
from labgrade.results.pages import write_pages
from labgrade.results.texts import Agenda, agenda_lines, missing_submissions, ungraded_submissions
from labgrade.store.grades_folder import FEEDBACK, FEEDBACK_ZIP, PLATFORM_CSV, SCORES, disk_errors, own_file
from labgrade.students.lateness import questions_about_lateness
from labgrade.students.matching import Matches
from labgrade.students.roster import Roster
from labgrade.students.score_column import ScoreColumn
from labgrade.submissions.similar_submissions import alike
from labgrade.submissions.submission import Submission
from labrun.trials_table import counted


@dataclass(frozen=True)
class ClassResults:
    """The submissions that count, with their grades and their students."""

    grading: Grading
    submissions: Mapping[str, Submission]
    grades: Mapping[str, Grade]
    roster: Roster | None
    matches: Matches

    @property
    def final(self) -> list[Grade]:
        """The grades that students may see: nothing is missing or undecided, and it is clear whose they are."""
        settled = [g for g in self.grades.values() if is_finished(g) and not g.withheld]
        return [g for g in settled if not self.roster or g.name in self.matches.students]


def return_grades(out: Path, results: ClassResults) -> list[str]:
    """Write the files for students and platforms. Return the lines for the terminal. Raises GradingError."""
    out = Path(shown_path(out))
    matches, grades = results.matches, list(results.grades.values())
    similar = alike({name: s.outlines for name, s in results.submissions.items()})
    with disk_errors(out):
        uploads, by_hand = _write_scores(out, results)
        agenda = Agenda(
            questions=[*matches.questions, *_questions(results), *by_hand],
            to_contact=ungraded_submissions(grades, matches),
            missing=missing_submissions(results.roster, matches),
            similar=[group for group in similar if len({matches.owners.get(name, name) for name in group}) > 1],
        )
        write_pages(out, grades, results.grading, agenda)
        uploads += _write_feedback(out, results)
    if agenda.questions:
        uploads.insert(0, f"answer {counted(len(agenda.questions), 'question')} above before you upload")
    return [*agenda_lines(agenda, grades), "", *uploads]


def _write_scores(out: Path, results: ClassResults) -> tuple[list[str], list[str]]:
    """Write the files with scores that fit the class list. Return what to upload, and what to enter by hand."""
    roster = results.roster
    scores = {g.name: g for g in results.final if not could_not_be_graded(g)}
    uploads, by_hand = _write_for_class_list(out, roster, results, scores) if roster else ([], [])
    if roster and roster.platform:
        scores = {}
    # Without the platform's own list, the numbers in the names of its files identify the students
    own = [g for g in scores.values() if g.id and not results.submissions[g.name].decisions.assigned]
    numbers = Counter((g.platform, g.id) for g in results.grades.values())
    if twice := [g.name for g in own if g.platform and numbers[g.platform, g.id] > 1]:
        by_hand.append(
            f"{listed(twice)} cannot be uploaded, because the same number occurs twice: `remove` the older one"
        )
        own = [g for g in own if g.name not in twice]
    for platform in PLATFORMS:
        of_groups = results.matches.named_after_group if platform.numbers_groups else set()
        grades = [g for g in own if g.platform == platform.name and g.name not in of_groups]
        file = own_file(out, PLATFORM_CSV[platform])
        uploads += gradebooks.write_for_platform(file, platform, grades, results.grading)
    return uploads, by_hand


def _write_for_class_list(
    out: Path, roster: Roster, results: ClassResults, scores: Mapping[str, Grade]
) -> tuple[list[str], list[str]]:
    column, file = ScoreColumn(roster, results.grading.assignment), own_file(out, SCORES)
    cells, by_hand = gradebooks.scores_of_students(roster, column, results.matches, scores)
    gradebooks.write_scores(file, roster, column, cells)
    if not cells:
        return [f"no student has a score in {file}"], by_hand
    what = f"the scores of {counted(len({student.who for student in cells}), 'student')} in {column.title!r}"
    scales = {(g.max_score, g.max_in_class_list) for g in scores.values() if g.max_in_class_list}
    what += "".join(f", scaled from {old:g} to {new:g} points" for old, new in sorted(scales) if old != new)
    zeros = [f"{x.label} ({x.participant})" for x, cell in cells.items() if cell == "0"]
    return [f"upload {file}: {what}", *roster.platform.advice_on_zeros(zeros)], by_hand


def _write_feedback(out: Path, results: ClassResults) -> list[str]:
    submissions = [results.submissions[g.name] for g in results.final]
    zipped = write_feedback(out, submissions, results.matches)
    if not zipped:
        return []
    lines = [f"then upload {own_file(out, FEEDBACK_ZIP)}: the feedback pages of {counted(len(zipped), 'submission')}"]
    if others := [s.name for s in submissions if s.name not in zipped]:
        lines.append(f"the zip lacks {listed(others)}: send the pages in {own_file(out, FEEDBACK)} yourself")
    return lines


def _questions(results: ClassResults) -> Iterator[str]:
    """Ask about submissions whose score is missing from the uploads, or may be wrong."""
    if unfinished := [name for name, g in results.grades.items() if not is_finished(g)]:
        yield f"left out of the files to upload, because trials are missing: {listed(unfinished)}. `grade` them again"
    yield from (f"{name} has no score yet: {g.withheld}" for name, g in results.grades.items() if g.withheld)
    if gone := [name for name, s in results.submissions.items() if s.path.parent.is_dir() and not s.files_on_disk()]:
        yield f"the files of {listed(gone)} are gone, and their scores still count: `remove` any that should not"
    if results.grading.late_penalty:
        yield from questions_about_lateness(results.submissions.values(), results.matches)
    if groups := [name for name, s in results.submissions.items() if _may_be_of_unknown_group(s, results.matches)]:
        yield (
            f"{listed(groups)}: the name in the file is not the student's. If it is a group's, pass the groups with "
            "--groups, so that all members get the score"
        )


def _may_be_of_unknown_group(s: Submission, matches: Matches) -> bool:
    """Canvas gives a group's file the group's name and one member's number, and its gradebook has no groups."""
    students = matches.students.get(s.name, ())
    if (
        not s.platform
        or s.platform.numbers_groups
        or s.decisions.assigned
        or not students
        or any(student.group for student in students)
    ):
        return False
    return all(x.name and not any(word in letters(s.student) for word in words(x.name)) for x in students)
