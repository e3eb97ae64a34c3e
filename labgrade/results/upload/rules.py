"""Decide whether a student's score goes into the next upload. The first case that applies counts.

the student, in the newest class list                              the upload has
has an answer for this grade and this score                        what the answer says
has a reopened attempt that she has not submitted                  no row
is in an upload that no newer list follows, and her score
    is the same now                                                no row
    has risen                                                      a row
    has fallen                                                     no row, and the staff gets a question
has a grade that equals the score                                  no row
has no grade, and has had none for this attempt                    a row
has the lab's last uploaded score, and the score has risen         a row
anything else                                                      no row, and the staff gets a question
"""

import contextlib
import functools
import itertools
from collections import defaultdict
from collections.abc import Sequence
from dataclasses import dataclass, replace
from datetime import datetime
from typing import Literal, NamedTuple

from labgrade.base.errors import GradingError
from labgrade.store.class_lists import Row
from labgrade.store.course import Course
from labgrade.store.decisions import AboutGrade, Keep, Replace
from labgrade.store.uploads import Upload, UploadRow
from labgrade.students.score_column import ScoreColumn
from labgrade.students.student import Student

State = Literal[
    "same",  # the grade equals the score
    "row",
    "replaced",  # a row, because of `accept`
    "uploaded",  # an earlier upload has the score, and no newer class list shows whether it has arrived
    "kept",
    "open",  # a question
    "waiting",  # for the answer to a question about another member of the group
    "reopened",
]


@dataclass(frozen=True)
class GradebookEntry:
    """A student's score beside her grade in the gradebook. Both are on the gradebook's scale."""

    submission: str
    student: Student
    score: float
    grade: str = ""
    state: State = "row"
    last_uploaded: float | None = None  # her score in the last upload that has her
    is_unconfirmed: bool = False  # whether no class list is newer than that upload
    answer: AboutGrade | None = None  # that has decided the state
    why_by_name: str = ""  # the reason why `--listed` does not answer an open question

    @property
    def key(self) -> str:
        return self.student.key

    @property
    def label(self) -> str:
        return self.student.label

    @property
    def has_row(self) -> bool:
        """Whether the next upload has the score."""
        return self.state in ("row", "replaced")

    @property
    def is_below_score(self) -> bool:
        """Whether the grade is a number between 0 and the score. A 0 usually stands for missing work."""
        try:
            return 0 < float(self.grade) < self.score
        except ValueError:  # no grade, or a letter
            return False

    @property
    def is_above_score(self) -> bool:
        """Whether the grade may be higher than the score."""
        try:
            return bool(self.grade) and float(self.grade) > self.score
        except ValueError:  # such as a letter
            return True

    @property
    def is_about_upload(self) -> bool:
        """Whether the question is about an upload that may not have arrived, so that there is no grade to keep."""
        return self.state == "open" and self.is_unconfirmed and (self.last_uploaded or 0) > self.score

    @property
    def has_grade_to_keep(self) -> bool:
        """Whether `keep` can answer. An empty grade counts if somebody may have cleared it."""
        return self.state != "same" and not self.is_about_upload and bool(self.grade or self.why_by_name or self.answer)

    def describe(self) -> str:
        if self.is_about_upload:
            return f"the lab's score is {self.score:g}, but you may have uploaded {self.last_uploaded:g}"
        return f"the gradebook has {self.grade or 'no grade'}, and the lab's score is {self.score:g}"


class _Seen(NamedTuple):
    date: datetime  # of a class list
    grade: str


class _Sent(NamedTuple):
    position: int  # among the uploads
    upload: Upload
    row: UploadRow


class UploadRules:
    def __init__(self, course: Course) -> None:
        self._course = course
        self._column = course.column
        self.assignment = course.column.assignment if course.column else ""
        self.list_date = course.lists.current.date if course.lists.current else None
        self.uploads = [each for each in course.folder.uploads if self._is_this_assignment(each.column)]
        self._sent: defaultdict[str, list[_Sent]] = defaultdict(list)
        for position, upload in enumerate(self.uploads):
            for key, row in upload.rows.items():
                self._sent[key].append(_Sent(position, upload, row))
        answers = [each for each in course.decisions.of_kind(AboutGrade) if self._is_this_assignment(each.column)]
        self._answers = {each.student: (position, each) for position, each in enumerate(answers)}

    def is_unconfirmed(self, upload: Upload) -> bool:
        """Whether the staff has passed no list with grades since an upload."""
        return all(date <= upload.date for date in self._columns)

    def is_for(self, row: UploadRow, entry: GradebookEntry) -> bool:
        """Whether the row with a student's key is hers. In its own list, the staff may have corrected an ID since."""
        roster = self._course.roster
        is_from_platform = roster is not None and bool(roster.platform)
        return is_from_platform or row.name == entry.label

    def judge(self, entry: GradebookEntry, rows: Sequence[Row], *, is_reopened: bool) -> GradebookEntry:
        """Complete an entry. `rows` are the student's in all class lists, the newest first."""
        keys = {row.student.key for row in rows}
        sent = sorted((each for key in keys for each in self._sent.get(key, ())), key=lambda each: each.position)
        _, answer = max((self._answers[key] for key in keys if key in self._answers), default=(0, None))
        seen = [_Seen(x.date, self._columns[x.date].grade(x.student)) for x in rows if x.date in self._columns]
        entry = replace(entry, grade=seen[0].grade if seen else "")
        if sent:
            entry = replace(entry, last_uploaded=sent[-1].row.score)
            entry = replace(entry, is_unconfirmed=self.is_unconfirmed(sent[-1].upload))
        by_upload = self._by_unconfirmed_upload(entry, sent[-1]) if entry.is_unconfirmed else None
        is_equal = self._is_equal(entry.grade, entry.score)

        if isinstance(answer, Keep) and answer.score == entry.score:
            has_kept_grade = answer.grade == entry.grade
            if has_kept_grade or is_reopened:
                return replace(entry, state="kept", grade=answer.grade, answer=answer)
        if isinstance(answer, Replace) and self._still_holds(answer, entry, seen, is_reopened=is_reopened):
            return replace(entry, state="uploaded" if by_upload == "uploaded" else "replaced", answer=answer)
        if is_reopened and not is_equal:
            return replace(entry, state="reopened")
        # The staff has kept this grade against another score, so no row may replace it without a new answer.
        was_kept = isinstance(answer, Keep) and answer.grade == entry.grade
        if by_upload and not was_kept:
            return replace(entry, state=by_upload)
        if is_equal:
            return replace(entry, state="same")
        if not entry.grade:
            if self._may_be_cleared(entry, seen):
                return replace(entry, state="open", why_by_name="somebody may have cleared the grade")
            return replace(entry, state="row")
        if not was_kept and self._is_own_lower_score(entry, sent, seen):
            return replace(entry, state="row")
        is_own = any(self._is_equal(entry.grade, each.row.score) for each in sent)
        is_manual_after_keep = isinstance(answer, Keep) and not is_own  # no upload has had the present grade
        if was_kept or is_manual_after_keep:
            return replace(entry, state="open", why_by_name="the staff has kept this student's grade before")
        return replace(entry, state="open")

    def _still_holds(self, answer: Replace, entry: GradebookEntry, seen: Sequence[_Seen], *, is_reopened: bool) -> bool:
        """An `accept` is used up once a later list shows another grade, or a new attempt."""
        if (answer.grade, answer.score) != (entry.grade, entry.score):
            return False
        since = [each.grade for each in seen if answer.class_list is None or each.date > answer.class_list]
        if not since:
            return True
        # A colleague may have restored the higher grade after the import. So one answer lowers a grade only once.
        has_been_lowered = entry.is_above_score and entry.last_uploaded == entry.score and not entry.is_unconfirmed
        if is_reopened or has_been_lowered:
            return False
        return all(grade == answer.grade for grade in since)

    def _by_unconfirmed_upload(self, entry: GradebookEntry, last: _Sent) -> State | None:
        """Return the state that follows from an upload which no list has followed; None if the grade decides."""
        if entry.score < last.row.score:
            return "open"
        if last.upload.offer:  # an earlier release wrote it, and the staff may not have imported it
            return "row" if entry.score > last.row.score and self._is_equal(entry.grade, entry.score) else None
        if entry.grade != last.row.grade:  # it was made from another list, before an `undo` or a merge in git
            return None
        is_sent = entry.score == last.row.score and self.is_for(last.row, entry)
        return "uploaded" if is_sent else "row"

    def _may_be_cleared(self, entry: GradebookEntry, seen: Sequence[_Seen]) -> bool:
        roster, row = self._course.roster, entry.student.row
        assert roster
        if roster.platform.is_attempt_ungraded(roster, row):
            return False
        _, graded = roster.platform.times_of_changes(roster, row)
        has_changed_after_upload = graded is not None and entry.last_uploaded is not None and not entry.is_unconfirmed
        return has_changed_after_upload or any(each.grade for each in seen)

    def _is_own_lower_score(self, entry: GradebookEntry, sent: Sequence[_Sent], seen: Sequence[_Seen]) -> bool:
        """Whether the grade comes from the last upload that a list has shown, and nobody has changed it since."""
        for _, upload, row in reversed(sent):
            since = [each.grade for each in seen if each.date > upload.date]  # the newest first
            shows_score = [self._is_equal(grade, row.score) for grade in since]
            if not any(shows_score):
                continue
            unchanged = len(list(itertools.takewhile(bool, shows_score)))  # the lists since the import
            is_untouched = all(grade == row.grade or self._is_own(grade, sent, upload) for grade in since[unchanged:])
            return unchanged > 0 and is_untouched and row.score < entry.score
        return False

    def _is_own(self, grade: str, sent: Sequence[_Sent], later: Upload) -> bool:
        """Whether a grade is the score of an upload before a later one."""
        return any(self._is_equal(grade, each.row.score) for each in sent if each.upload.date < later.date)

    def has_uploaded_grade(self, student: Student) -> bool:
        """Whether a student's grade is her last uploaded score."""
        sent = self._sent.get(student.key)
        return bool(sent and self._column and self._is_equal(self._column.grade(student), sent[-1].row.score))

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
        is_unknown = not assignment or not self.assignment
        return is_unknown or assignment == self.assignment

    def _is_equal(self, grade: str, score: float) -> bool:
        return bool(grade and self._column and self._column.is_equal(grade, score))
