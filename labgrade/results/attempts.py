"""Relate the files of a submission to the attempts that the class lists describe.

A list describes only a student's last attempt, which may be older or newer than the downloaded files. The order in
which the staff has passed the files and the lists tells which. An attempt's own time helps, too: files cannot be from
an attempt that came after the staff passed them.
"""

import functools
import itertools
from datetime import datetime, tzinfo

from labgrade.base.dates import FIRST_ZONE, LAST_ZONE, zone_called
from labgrade.store.class_lists import Row
from labgrade.store.course import Course
from labgrade.store.current_files import Current
from labgrade.store.decisions import Confirm
from labgrade.students.roster_dates import in_zone
from labgrade.students.student import Student

CLOCKS = 600  # s by which two clocks in one zone may differ
DAY = 86_400  # s
SESSION = 3600  # s between the commands that pass a list and the files that belong to it


class Attempts:
    """The attempts of one student of a submission."""

    def __init__(self, course: Course, current: Current, student: Student) -> None:
        self._course = course
        self._current = current
        self._is_from_worksheet = current.upload.platform.lists_status
        self._is_draft_accepted = course.is_confirmed(current, "draft")
        self.rows = course.lists.rows_of(student)  # the newest first
        self.now = next(row for row in self.rows if row.student is student)
        self._timed = [row for row in self.rows if _has_time(row.student)]

    @functools.cached_property
    def of_files(self) -> Row | None:
        """The row that describes the graded files. Files that were handed in twice have the first time."""
        current = self._current
        first_seen = current.dates_of(current.timed)[0]
        if not self._is_from_worksheet:
            for row in self._timed:
                has_same_files = self._course.is_confirmed(current, topic_of_attempt(row.student))
                is_for_later_files = current.is_earlier and self._is_after(row, first_seen)
                if not (has_same_files or is_for_later_files):
                    return row
            return None
        candidates = []
        for row in self._timed:
            if row.student.status == "draft" and not self._is_draft_accepted:
                continue
            is_outdated = row is not self.now and not current.is_earlier and self._describes_earlier_files(row)
            if not is_outdated:
                candidates.append(row)
        for row in candidates:
            if not self._is_after(row, first_seen):
                return row
        if current.is_earlier:
            return None
        return candidates[-1] if candidates else next((row for row in self._timed if row is self.now), None)

    @property
    def was_draft(self) -> bool:
        """Whether a list shows the student's last files as a draft."""
        first_seen = self._current.dates_of(self._current.upload)[0]
        return any(row.student.status == "draft" and row.date.timestamp() > first_seen - SESSION for row in self.rows)

    @property
    def has_newer_files(self) -> bool:
        """Whether the student has handed in after the last download of her files."""
        if self.now.student.status not in ("", "submitted") or self._current.upload.receipt:
            return False
        may_cost_points = self.now.student.delay and self.now.student.delay.is_late  # then a doubt is enough to ask
        zone = LAST_ZONE if may_cost_points else FIRST_ZONE
        return self.now in self._timed and self._is_after(self.now, self._current.versions[-1].date, zone)

    @property
    def has_no_attempt_for_files(self) -> bool:
        """Whether the files have changed, although Moodle's worksheet shows no new attempt."""
        is_submitted = self._is_from_worksheet and self.now.student.status == "submitted"
        return is_submitted and self.now in self._timed and self._describes_earlier_files(self.now)

    @property
    def is_list_older(self) -> bool:
        """Whether the student may have handed in the files after the download of the class list."""
        current = self._current
        seconds = current.dates_of(current.upload)[0] - self._date_of(self.now).timestamp()
        if seconds <= 0 or current.is_earlier or current.is_chosen:
            return False
        if self.now not in self._timed:
            return True
        if current.earlier_dates:
            return seconds > SESSION or self._describes_earlier_files(self.now)
        return self._is_from_worksheet and seconds > DAY

    def _date_of(self, row: Row) -> datetime:
        """The staff edits its own list for many reasons. So a row of such a list is as old as its time's cell."""
        same = itertools.takewhile(lambda x: x.student.time == row.student.time, self.rows[self.rows.index(row) :])
        return row.date if row.student.status else min(each.date for each in same)

    def _first_listed(self, row: Row) -> float:
        """Return the date of the first list that has a row's attempt."""
        older = self._timed[self._timed.index(row) :]
        same = itertools.takewhile(lambda each: not _is_earlier(each.student, row.student), older)
        return min(each.date for each in same).timestamp()

    def _describes_earlier_files(self, row: Row) -> bool:
        """Whether a row's attempt belongs to an earlier version of the student's files."""
        earlier_dates = self._current.earlier_dates
        if not earlier_dates:
            return False
        first_listed = self._first_listed(row)
        if first_listed <= max(earlier_dates):
            return True
        for s in self._current.versions:  # the staff may have said that this attempt has the earlier files
            confirmed = self._course.decisions.about(s.name, s.content, Confirm) if s.date in earlier_dates else []
            if any(each.question == topic_of_attempt(row.student) for each in confirmed):
                return True
        came_before_files = first_listed < self._current.dates_of(self._current.upload)[0]
        return came_before_files and not self._is_after(row, max(earlier_dates))

    def _is_after(self, row: Row, date: float, unknown_zone: tzinfo = FIRST_ZONE) -> bool:
        """Whether a row's attempt came after the files that the staff has passed on a date.

        Moodle's times lack their zone. In FIRST_ZONE, a time is as early as it can be, so that a yes is certain.
        """
        first_listed = self._first_listed(row)
        if first_listed <= date:
            return False
        if any(_is_earlier(other.student, row.student) and self._has_seen(other, date) for other in self._timed):
            return True
        if not (self._is_from_worksheet and row.student.submitted):
            return False
        time = in_zone(row.student.submitted.earliest, self._zone_of(row.student) or unknown_zone)
        return min(time.timestamp(), first_listed) > date + CLOCKS

    def _has_seen(self, row: Row, date: float) -> bool:
        """Whether a row's attempt was still the last one when the staff passed the files of a date."""
        seconds_before = date - row.date.timestamp()
        if seconds_before <= 0 and row.student.status:  # the staff's own list may lack a time that it has not entered
            return True
        is_about_other_files = any(self._first_listed(row) <= each < date for each in self._current.earlier_dates)
        return seconds_before <= SESSION and not is_about_other_files

    def _zone_of(self, student: Student) -> tzinfo | None:
        """The policy may name the zone of a row's time, or `due` in its own zone may give the row's delay."""
        grading = self._course.grading
        if grading.worksheet_zone:
            return zone_called(grading.worksheet_zone)
        if not (grading.deadline and student.submitted and student.delay and student.delay.is_late):
            return None
        gives_delay = student.submitted.delay_after([grading.deadline]).overlaps(student.delay)
        return grading.deadline.tzinfo if gives_delay else None


def topic_of_attempt(student: Student) -> str:
    """The topic under which the staff confirms that a row's attempt has the same files as an earlier one."""
    return f"attempt {student.submitted.earliest:%Y-%m-%d %H:%M}" if student.submitted else f"attempt {student.time}"


def _has_time(student: Student) -> bool:
    """The time of a reopened attempt is about no file."""
    if student.status:
        return student.delay is not None
    return bool(student.submitted or student.unread_times)


def _is_earlier(first: Student, second: Student) -> bool:
    if not (first.submitted and second.submitted):  # in an unknown language; `first` is from the older list
        return bool(first.time and second.time) and first.time != second.time
    return first.submitted.latest.replace(tzinfo=None) < second.submitted.earliest.replace(tzinfo=None)
