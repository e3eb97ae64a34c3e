"""The one function of the grader: from the inputs of a grades folder to each score, question and row of the upload.

It reads no earlier output, and writes nothing. labgrade.results.publish turns its result into files.
"""

import contextlib
import functools
import itertools
from collections import Counter, defaultdict
from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path

from labgrade.base.questions import Answer, Question, pass_new_list
from labgrade.results import doubts
from labgrade.results.attempts import Attempts
from labgrade.results.grades import Grade, could_not_be_graded, grade
from labgrade.results.late_work import LateWork, question_about_due
from labgrade.results.upload.rules import GradebookEntry, UploadRules
from labgrade.store.course import Course
from labgrade.store.graded_class import GradedClass
from labgrade.students.lookup import Lookup
from labgrade.students.matches import joined_names
from labgrade.students.score_column import scaled
from labgrade.students.student import Student
from labgrade.students.unread_parts import question_about_list
from labwatch.wording import one_line, shown_path

REMOVE_ONE = Answer("To leave out the one that should not count", "remove {out} NAME")
MEMBER_IN_QUESTION = "the gradebook has a different grade for a member of the group"  # her partners may read this
EXCUSED = "the gradebook excuses the student"


def read_trials(course: Course) -> GradedClass:
    """Raises OSError."""
    submissions = [current.submission for current in course.counting.values()]
    return GradedClass(course.out, course.grading, course.folder.settings.tests, submissions)


class Doubts:
    """The part of the results that needs no trial, so that the staff can consider it while the trials run."""

    def __init__(self, course: Course) -> None:
        self.course = course
        self.late_work = LateWork(course)
        students = course.matches.students
        self.attempts = {
            name: [Attempts(course, current, student) for student in students.get(name, ())]
            for name, current in course.counting.items()
        }
        self.excused = (
            [x for x in course.roster.students if course.column.is_excused(x)]
            if course.roster and course.column
            else []
        )
        excused = set(self.excused)
        self.uncounted = {name for name, own in students.items() if own and excused.issuperset(own)}
        self.about_class = self._question_about_class()
        self.questions: dict[str, Question] = {}  # the first open one of each submission
        for name, current in course.counting.items():
            asked = doubts.about_inputs(course, current, self.attempts[name])
            if question := self.about_class or doubts.first_open(course, current, asked):
                self._ask(name, question)

    def _ask(self, name: str, question: Question) -> None:
        if name not in self.uncounted:
            self.questions.setdefault(name, question)

    def _question_about_class(self) -> Question | None:
        roster, column = self.course.roster, self.course.column
        if not (roster and column):
            return None
        if question := question_about_list(roster, self.course.grading):
            return question
        if question := doubts.about_column(self.course):
            return question
        platform = roster.platform
        fix = f"Give the assignment points on {platform.title}" if platform else "Write a number such as 100"
        for students in self.course.matches.students.values():
            for student in students:
                try:
                    column.cell(student, 0, 0)
                except ValueError as e:
                    return Question(
                        f"{roster.file}: {e}", (pass_new_list(f"{fix}, and pass the {platform.list_name}"),)
                    )
                if platform and not column.maximum(student):
                    purpose = f"Download the {platform.list_name} again, and keep {platform.place_of_maximum}"
                    return Question(f"{roster.file} lacks the assignment's maximum", (pass_new_list(purpose),))
        return None

    def texts(self) -> list[str]:
        """The questions for the staff. Equal ones about several submissions are joined."""
        out = Path(shown_path(self.course.out))
        if self.about_class:
            return [self.about_class.text_for((), out)]
        names = defaultdict(list)
        for name, question in sorted(self.questions.items()):
            names[question].append(name)
        return [question.text_for(asked, out) for question, asked in names.items()]


class ClassResults(Doubts):
    """`trials` saves the time to read them again. Raises OSError if they cannot be read."""

    def __init__(self, course: Course, trials: GradedClass | None = None) -> None:
        super().__init__(course)
        self.trials = trials or read_trials(course)
        self.lateness = {
            name: self.late_work.lateness(each, self.attempts[name]) for name, each in course.counting.items()
        }
        self._about_due = question_about_due(self.lateness.values(), course.grading.deadline)
        self.grades = {name: self._grade(name) for name in course.counting}
        self._ask_about_double_scores()
        self.rules = UploadRules(course)
        self.entries = {name: _together(list(self._entries(name))) for name in self.grades}  # of those with a score
        for name, g in self.grades.items():
            self._conclude(g, self.entries[name])

    @property
    def all_entries(self) -> list[GradebookEntry]:
        return [entry for entries in self.entries.values() for entry in entries]

    @property
    def has_questions(self) -> bool:
        return bool(self.questions or self.about_class) or any(each.state == "open" for each in self.all_entries)

    @property
    def with_feedback(self) -> list[str]:
        """The submissions whose pages students may get."""
        names = [name for name, g in self.grades.items() if not g.withheld]
        return [name for name in names if name in self.course.matches.students] if self.course.roster else names

    def entries_called(self, text: str) -> list[GradebookEntry]:
        """Return the entries of a submission, or only one member's if the text names a member. Raises GradingError."""
        course = self.course
        entries = self.entries.get(course.find(text).name, [])
        called = Lookup(course.roster).called(text) if course.roster and text not in course.everybody else []
        return [each for each in entries if each.student in called] or entries

    def _grade(self, name: str) -> Grade:
        course, current = self.course, self.course.counting[name]
        graded, lateness = self.trials.submissions[name], self.lateness[name]
        g = grade(self.trials, graded, lateness)
        s, students = current.submission, course.matches.students.get(name, [])
        g.names = course.matches.names(name)
        if s.receipt and not students:
            g.student = joined_names([x.label for x in s.receipt.submitters])
            g.id = ", ".join(x.id for x in s.receipt.submitters if x.id)
        elif not s.platform:
            g.student, g.id = g.names, ", ".join(x.ids[0] for x in students if x.ids)
        if course.roster and course.column:
            g.max_in_class_list = course.column.maximum((students or course.roster.students)[0])
        asked = doubts.about_score(course, current, self.trials, g, lateness)
        if g.penalty:
            about_due = [self._about_due] if self._about_due and lateness.has_missed_due else []
            asked = itertools.chain(
                asked, about_due, self.late_work.questions_about_penalty(current, self.attempts[name])
            )
        if question := doubts.first_open(course, current, asked):
            self._ask(name, question)
        return g

    def _ask_about_double_scores(self) -> None:
        """A student may be in two groups, or a number in the names of two submissions."""
        for names in self.course.matches.submissions.values():
            scores = {self.grades[name].score for name in names if not could_not_be_graded(self.grades[name])}
            if len(scores) > 1 and self.questions.keys().isdisjoint(names):
                for name in names:
                    self._ask(name, Question("they have different scores, and one student in common", (REMOVE_ONE,)))
        if not self.course.roster:
            counts = Counter((g.platform, g.id) for g in self.grades.values())
            for g in self.grades.values():
                if g.platform and g.id and counts[g.platform, g.id] > 1:
                    self._ask(g.name, Question(f"they have the same ID, {g.id}", (REMOVE_ONE,)))

    def _entries(self, name: str) -> Iterator[GradebookEntry]:
        course, current, g = self.course, self.course.counting[name], self.grades[name]
        if name in self.questions or could_not_be_graded(g) or not course.column:
            return
        is_reopened = doubts.is_waiting(course, current, self.attempts[name])
        for attempts in self.attempts[name]:
            student = attempts.now.student
            if student in self._excused or not self.questions.keys().isdisjoint(
                course.matches.submissions[student.who]
            ):
                continue
            entry = GradebookEntry(name, student, scaled(g.score, g.max_score, course.column.maximum(student)))
            yield self.rules.judge(entry, attempts.rows, is_reopened=is_reopened)

    @functools.cached_property
    def _excused(self) -> set[Student]:
        return set(self.excused)

    def _conclude(self, g: Grade, entries: list[GradebookEntry]) -> None:
        """Fill in the score that counts, and tell the students if it is not the lab's."""
        students = self.course.matches.students.get(g.name, ())
        if g.name in self.uncounted:
            g.withheld = EXCUSED
            g.notice = "The gradebook excuses you from this assignment, so the lab's score does not count."
        elif g.name in self.questions:
            g.withheld = self.questions[g.name].problem
        elif asked := [each for each in entries if each.state == "open"]:
            g.withheld = MEMBER_IN_QUESTION if len(students) > 1 else asked[0].describe()
        elif not could_not_be_graded(g):
            g.final_score = g.score
        kept = [each for each in entries if each.state == "kept"]
        if kept and len(students) > 1:
            g.kept = "; ".join(f"{each.label}: {each.grade or 'no grade'}" for each in kept)
            g.notice = "For some members of the group, the gradebook has a different grade, which counts."
        elif kept:
            g.kept = one_line(kept[0].grade) or "no grade"
            verdict = "The grade in the gradebook counts" if kept[0].grade else "The lab's score does not count"
            g.notice = f"The gradebook has {g.kept}, and the lab's score is {kept[0].score:g}. {verdict}."
            g.final_score = None
            with contextlib.suppress(ValueError):  # such as a letter
                g.final_score = float(kept[0].grade) * g.max_score / (g.max_in_class_list or g.max_score or 1)
        if g.name not in self.uncounted and not self._excused.isdisjoint(students):
            g.notice = f"{g.notice} The score does not count for a member who is excused.".strip()


def _together(entries: list[GradebookEntry]) -> list[GradebookEntry]:
    """A question about one member's grade withholds the group's score and its page, and so all of its rows."""
    if not any(each.state == "open" for each in entries):
        return entries
    return [replace(each, state="waiting") if each.has_row else each for each in entries]
