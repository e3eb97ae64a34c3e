"""Decide whether a student's score goes into the upload, given her grade in the newest class list.

    her grade                        the lab's score          the upload has
    equals the score                                          no row
    is empty                                                  a row
    is an earlier score of the lab   is higher now            a row
    is any other                     is still the offered one no row: a colleague or the platform has changed the grade
    anything else                                             no row, and the staff gets a question

There are three exceptions to the second rule. Somebody may have cleared the grade. The list may be older than a higher
score that the lab has offered. And on Moodle, a grade would close a reopened attempt before the student has used it.
"""

from __future__ import annotations

import contextlib
import functools
from collections import defaultdict
from collections.abc import Sequence
from dataclasses import dataclass, replace
from datetime import datetime
from typing import Literal, NamedTuple

import msgspec

from labgrade.base.errors import GradingError
from labgrade.store.class_lists import DatedList, Row
from labgrade.store.course import Course
from labgrade.store.current_files import Current
from labgrade.store.decisions import AboutGrade, Choose, Correct, Decision, Keep, Late, Replace
from labgrade.store.offers import Offer
from labgrade.students.score_column import ScoreColumn
from labgrade.students.student import Student

State = Literal["same", "row", "replaced", "kept", "open", "reopened"]


@dataclass(frozen=True)
class GradebookEntry:
    """A student's score beside her grade in the gradebook. Both are on the gradebook's scale."""

    submission: str
    key: str  # of the student, as offers and decisions have it
    label: str
    score: float
    student: Student | None = None  # None without a class list
    grade: str = ""
    state: State = "row"
    last_offer: float | None = None
    why_by_name: str = ""  # the reason why `--listed` does not answer an open question

    @property
    def is_uploaded(self) -> bool:
        return self.state in ("row", "replaced")

    @property
    def is_lowered(self) -> bool:
        """Whether the score may be less than the grade."""
        try:
            return bool(self.grade) and float(self.grade) > self.score
        except ValueError:  # such as a letter
            return True

    @property
    def has_grade_to_keep(self) -> bool:
        """False if the question is about an upload that no class list shows, and that may never have arrived."""
        return bool(self.grade or self.why_by_name) or self.state == "kept"

    def describe(self) -> str:
        if not self.has_grade_to_keep and self.last_offer not in (None, self.score):
            return f"the lab's score is {self.score:g}, but you may have uploaded {self.last_offer:g}"
        return f"the gradebook has {self.grade or 'no grade'}, and the lab's score is {self.score:g}"


class _Seen(NamedTuple):
    date: datetime  # of a class list
    grade: str


class UploadRules:
    def __init__(self, course: Course) -> None:
        self._course = course
        self._column = course.column
        self.assignment = course.column.assignment if course.column else ""
        self.list_date = self._first_list_with_these_grades()
        self.earlier_offers = list(map(self._for_this_list, course.folder.offers))
        self._offers: defaultdict[str, list[Offer]] = defaultdict(list)
        for offer in self.earlier_offers:
            if self._is_this_assignment(offer.column):
                self._offers[offer.student].append(offer)
        answers = [each for each in course.decisions.of_kind(AboutGrade) if self._is_this_assignment(each.column)]
        self._answers = {each.student: (position, each) for position, each in enumerate(answers)}

    def _first_list_with_these_grades(self) -> datetime | None:
        """A list that shows no change may be a copy or an edit of the one before. It proves nothing about an upload."""
        current = self._course.lists.current
        if current is None:
            return None
        first, now = current.date, self._gradebook_in(current)
        for older in (each for each in self._course.lists.lists if each.date < current.date):
            then = self._gradebook_in(older)
            if any(then.get(key, cells) != cells for key, cells in now.items()) or now.keys().isdisjoint(then):
                break
            first = older.date
        return first

    def _gradebook_in(self, dated: DatedList) -> dict[str, tuple[str, ...]]:
        """Each student's grade, and on Moodle her attempt."""
        column = self._columns.get(dated.date)
        return {
            x.key: (column.grade(x) if column else "", x.status, x.status and x.time) for x in dated.roster.students
        }

    def _for_this_list[D: (Offer, Replace)](self, dated: D) -> D:
        is_current = dated.class_list and self.list_date and dated.class_list >= self.list_date
        return msgspec.structs.replace(dated, class_list=self.list_date) if is_current else dated

    def judge(
        self, entry: GradebookEntry, current: Current, rows: Sequence[Row], *, is_reopened: bool
    ) -> GradebookEntry:
        """Complete an entry. `rows` are the student's in all class lists, the newest first."""
        keys = {entry.key, *(row.student.key for row in rows)}
        offers = [offer for key in keys for offer in self._offers.get(key, ())]
        if current.upload.platform and current.upload.id not in keys:  # from the time before the first class list
            offers += [offer for offer in self._offers.get(current.upload.id, ()) if offer.class_list is None]
        offers.sort(key=lambda offer: offer.upload)
        _, answer = max((self._answers[key] for key in keys if key in self._answers), default=(0, None))
        seen = self._grades_in(rows)
        entry = replace(entry, grade=seen[0].grade if seen else "", last_offer=offers[-1].score if offers else None)

        if self._is_equal(entry.grade, entry.score):  # an upload since the list's download may have changed that
            return entry if _has_other_score(offers, self.list_date, entry.score) else replace(entry, state="same")
        if answer and (answered := self._apply_answer(entry, answer, seen, is_reopened)):
            return answered
        if is_reopened:
            return replace(entry, state="reopened")
        if not entry.grade:
            return self._judge_empty(entry, current, offers, seen, is_kept=isinstance(answer, Keep))
        is_kept_grade = isinstance(answer, Keep) and answer.grade == entry.grade
        for offer in () if is_kept_grade else self._pending(offers, seen):
            if self._is_equal(entry.grade, offer.score):
                return entry if offer.score < entry.score else replace(entry, state="open")
        if isinstance(answer, Keep):
            return replace(entry, state="kept") if answer.score == entry.score else _asked_again(entry)
        if offers:
            is_unchanged = not _has_other_score(offers, offers[-1].class_list, entry.score)
        else:
            is_unchanged = any(self._is_equal(each.grade, entry.score) for each in seen)
        return replace(entry, state="kept" if is_unchanged else "open")

    def new_offers(self, entries: Sequence[GradebookEntry]) -> list[Offer]:
        """Return an offer for each row of the upload, unless the folder already has it for this class list."""
        number = 1 + max((offer.upload for offer in self.earlier_offers), default=0)
        new: dict[str, Offer] = {}
        for entry in entries:
            files = self._course.everybody[entry.submission].digest
            offer = Offer(number, entry.key, entry.score, files, self.assignment, self.list_date)
            earlier = self._offers.get(entry.key)
            if not (earlier and offer == msgspec.structs.replace(earlier[-1], upload=number)):
                new[entry.key] = offer
        return list(new.values())

    def _apply_answer(
        self, entry: GradebookEntry, answer: AboutGrade, seen: Sequence[_Seen], is_reopened: bool
    ) -> GradebookEntry | None:
        """An answer holds while both numbers stay the same."""
        if isinstance(answer, Keep):
            if answer.score == entry.score and (answer.grade == entry.grade or is_reopened):
                return replace(entry, state="kept", grade=answer.grade)
            return None
        assert isinstance(answer, Replace)
        if (answer.grade, answer.score) != (entry.grade, entry.score):
            return None
        since = [each.grade for each in seen if answer.class_list is None or each.date > answer.class_list]
        if self._for_this_list(answer).class_list == self.list_date:
            return replace(entry, state="replaced")
        if is_reopened or any(grade != answer.grade for grade in since):  # the upload has arrived
            return None
        # Somebody may have undone the upload before the next list. So a grade is never lowered a second time unasked.
        return replace(entry, state="open" if entry.is_lowered and answer.class_list else "replaced")

    def _judge_empty(
        self, entry: GradebookEntry, current: Current, offers: Sequence[Offer], seen: Sequence[_Seen], *, is_kept: bool
    ) -> GradebookEntry:
        roster = self._course.roster
        is_new = roster and entry.student and roster.platform.is_attempt_ungraded(roster, entry.student.row)
        if seen and not is_new:
            earlier = [offer for offer in offers if offer.class_list != self.list_date]
            has_arrived = any(offer.upload <= self._arrived.get(offer.class_list, 0) for offer in earlier)
            if is_kept or has_arrived or any(each.grade for each in seen):
                return replace(entry, state="open", why_by_name="somebody may have cleared the grade")
        if offers and offers[-1].score > entry.score and (not seen or offers[-1].class_list == self.list_date):
            decided: list[Decision] = self._course.decisions.about(
                current.name, current.upload.content, Late, Correct, Choose
            )
            if not (decided and offers[-1].files == current.digest):
                return replace(entry, state="open")
        return entry

    def _pending(self, offers: Sequence[Offer], seen: Sequence[_Seen]) -> Sequence[Offer]:
        """Return the last offer that a list has shown, and those after it. Only a person brings an older one back."""
        for position in reversed(range(len(offers))):
            offer = offers[position]
            later = [each for each in seen if offer.class_list is None or each.date > offer.class_list]
            if any(self._is_equal(each.grade, offer.score) for each in later):
                return offers[position:]
        return offers

    @functools.cached_property
    def _arrived(self) -> dict[datetime | None, int]:
        """For each class list, its last upload of which the gradebook shows at least half.

        That file also had the earlier offers for the list. Somebody may have entered a few grades by hand.
        """
        roster, column = self._course.roster, self._column
        if not (roster and column):
            return {}
        is_shown = defaultdict(list)
        for key, offers in self._offers.items():
            for student in roster.with_key(key)[:1]:
                for offer in offers:
                    is_shown[offer.upload, offer.class_list].append(self._is_equal(column.grade(student), offer.score))
        arrived = [key for key, shown in is_shown.items() if 2 * sum(shown) >= len(shown)]
        return {date: upload for upload, date in sorted(arrived, key=lambda key: key[0])}

    def _grades_in(self, rows: Sequence[Row]) -> list[_Seen]:
        """A student's grade in each list, the newest first; none if the current list has no column for them."""
        if not (self._column and self._column.exists):
            return []
        return [
            _Seen(row.date, self._columns[row.date].grade(row.student)) for row in rows if row.date in self._columns
        ]

    @functools.cached_property
    def _columns(self) -> dict[datetime, ScoreColumn]:
        """The column of this assignment in each list that has one, by the list's date."""
        columns = {}
        for date, roster in self._course.lists.lists:
            with contextlib.suppress(GradingError):  # an old list may lack the assignment
                column = ScoreColumn(roster, self._course.grading.assignment)
                is_gradebook = roster is self._course.roster or not roster.is_gradescopes_table
                if column.exists and is_gradebook and self._is_this_assignment(column.assignment):
                    columns[date] = column
        return columns

    def _is_this_assignment(self, assignment: str) -> bool:
        return not (assignment and self.assignment) or assignment == self.assignment

    def _is_equal(self, grade: str, score: float) -> bool:
        return bool(grade and self._column and self._column.is_equal(grade, score))


def _has_other_score(offers: Sequence[Offer], class_list: datetime | None, score: float) -> bool:
    """Whether another score was offered for a class list. Nothing tells which of the files the staff has uploaded."""
    return any(offer.class_list == class_list and offer.score != score for offer in offers)


def _asked_again(entry: GradebookEntry) -> GradebookEntry:
    return replace(entry, state="open", why_by_name="the staff has kept this student's grade before")
