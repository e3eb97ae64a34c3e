"""Compute how late the graded files of a submission are.

The staff's decision comes first. Then come the platform's statement and the dates, and where these disagree, the later
deadline counts. labgrade.students.lateness judges a single row, and labgrade.results.attempts finds that row.
"""

import functools
from collections import Counter
from collections.abc import Collection, Iterator, Sequence
from dataclasses import replace
from datetime import UTC, datetime

from labgrade.base.dates import write_date
from labgrade.base.delay import HOUR, ON_TIME, UNKNOWN_DELAY, Delay, describe_deadline
from labgrade.base.questions import Answer, Question, grade_new_download, pass_new_list, pass_policy
from labgrade.results.attempts import Attempts
from labgrade.store.course import Course
from labgrade.store.current_files import Current
from labgrade.store.decisions import NO_EXTENSION, AboutFiles, Late, OnTime
from labgrade.store.extensions import read_extension
from labgrade.store.places import download_id
from labgrade.students.lateness import (
    ANY_DELAY,
    DECIDE,
    HOURS_ANSWER,
    ON_TIME_ANSWER,
    Lateness,
    OwnDeadlines,
    by_dates,
    by_worksheet,
    question_about_cells,
)
from labgrade.students.roster_dates import Submitted
from labgrade.students.student import Student

LATE_ANSWER = Answer("To count it as late", "return {out} {late}")
WITHOUT_TIME = Lateness(ON_TIME)
"""The lateness of files without a time, if the policy has no deadline that they could have missed."""

ACCEPT_FOR_ALL = "accept {out} --lateness"
NO_TIME = Question(
    "the policy has a deadline, but nothing shows when these files were handed in",
    (
        Answer("For each late one", "return {out} --late {name}=HOURS"),
        Answer("To count all others as on time", ACCEPT_FOR_ALL),
    ),
    is_for_all=True,
)
UNSEEN_EXTENSIONS = Question(
    "the work is late, but Gradescope's export does not show extensions",
    (
        Answer("If nobody else has an extension", ACCEPT_FOR_ALL),
        Answer("To grant one", "extend {out} STUDENT DATE"),
        pass_new_list("Or pass Gradescope's table of grades, which has each delay"),
    ),
    is_for_all=True,
)
OLD_LIST = Question(
    "the files are newer than the class list, which tells who was late",
    (pass_new_list("Pass a current one"), Answer("If the list already describes these files", "accept {out} {names}")),
    topic="class list",
)
NO_ROW = Question("no class list shows when the graded files were submitted", DECIDE)
LATE_BEFORE = Question(
    "it counted as late before its files or its deadline changed, and nothing shows its time", (*DECIDE, LATE_ANSWER)
)
EMPTY_CELL = Question(
    "the class list has no time under Submitted", (pass_new_list("Add the time, and pass the list"), *DECIDE)
)
OTHER_MEMBERS = Question("the class list has different delays for the members of the group", DECIDE)
PUNCTUAL_SOLUTION = Question(
    "the graded files arrived on time, but a further file was late", (ON_TIME_ANSWER, LATE_ANSWER)
)
OLD_ZIP = "(Canvas may repeat your last one for up to a day)"  # `submission_zip` in its lib/api/v1/submission.rb
EXTENDED = Question(
    "the student has a deadline of her own, but the platform only marks her files as LATE",
    (
        grade_new_download(f"Grant the extension on the platform, and grade a new download {OLD_ZIP}"),
        ON_TIME_ANSWER,
        LATE_ANSWER,
    ),
)


class LateWork:
    def __init__(self, course: Course) -> None:
        self._course = course
        self._grading = course.grading
        self._due = course.grading.deadline

    def lateness(self, current: Current, attempts: Sequence[Attempts]) -> Lateness:
        """`attempts` are those of the submission's students."""
        stated, decision = self._stated(current, attempts), self.decision(current, attempts)
        if decision is None:
            return stated
        return replace(_as_decided(stated, decision), has_missed_due=stated.has_missed_due)

    def decision(self, current: Current, attempts: Sequence[Attempts]) -> AboutFiles | None:
        """The staff's word about the lateness of these files, unless a later extension has ended it."""
        alike = [current.upload, *current.with_same_solution]
        has_same_time = any(s.content == current.timed.content for s in alike)
        versions = alike if has_same_time else [current.timed]  # the staff may have chosen an earlier attempt
        decision = self._course.decisions.latest_among(versions, Late, OnTime)
        if isinstance(decision, Late) and self.extension(current, attempts) not in (NO_EXTENSION, decision.extension):
            return None
        return decision

    def extension(self, current: Current, attempts: Sequence[Attempts]) -> str:
        """Describe the deadlines that only these students have, as a decision stores them."""
        dates = set()
        for own in map(self._own_deadlines, attempts):
            dates |= {*own.extension.dates, *(set(own.dates) - self._usual_deadlines)}
        texts = sorted(map(write_date, dates))
        marks = self._marks(current)
        if any(marks) and not marks[-1]:
            texts.append("no longer LATE")
        return ", ".join(texts) or NO_EXTENSION

    def questions_about_penalty(self, current: Current, attempts: Sequence[Attempts]) -> Iterator[Question]:
        """Ask before a penalty rests on Gradescope's export, which has no extensions."""
        receipt = current.timed.receipt
        if not receipt or self.decision(current, attempts) or receipt.number in self._course.lists.gradescopes_rows:
            return
        for each in attempts:
            lists_extensions = "extension" in each.now.roster.columns.values()
            if lists_extensions or self._own_deadlines(each).extension:
                return
        download = download_id(current.dates_of(current.timed)[0])
        topic = f"all extensions on Gradescope are known for the download {download}"
        yield replace(UNSEEN_EXTENSIONS, topic=topic)

    def _own_deadlines(self, attempts: Attempts) -> OwnDeadlines:
        granted = self._course.extensions.of(attempts.rows)
        rows = [row.student for row in attempts.rows]
        return OwnDeadlines.from_rows(rows, read_extension(granted.until) if granted else None)

    @functools.cached_property
    def _usual_deadlines(self) -> set[datetime]:
        """A list may repeat the class's deadline in each row."""
        students = self._course.roster.students if self._course.roster else []
        counts = Counter(date for x in students for date in {*x.due.dates, x.platform_deadline})
        return {date for date, count in counts.items() if date and count > max(1, len(students) / 2)}

    def _marks(self, current: Current) -> list[bool]:
        """Whether each download of these files had the mark LATE. A repair keeps the number of its upload."""
        timed = current.timed
        return [x.late for x in current.versions if x.content == timed.content or 0 < timed.upload == x.upload]

    def _stated(self, current: Current, attempts: Sequence[Attempts]) -> Lateness:
        if current.timed.receipt and (found := self._by_receipt(current, attempts)):
            return found
        by_rows = [found for each in attempts if (found := self._by_row(current, each))]
        if current.timed.platform.marks_late_files and all(each.delay == ANY_DELAY for each in by_rows):
            return self._by_mark(current, attempts)
        if by_rows:
            return _of_group(by_rows)
        has_status = any(each.now.student.status for each in attempts)
        should_have_row = current.timed.receipt or (current.timed.platform and has_status)
        if should_have_row:
            return Lateness(ANY_DELAY, question=NO_ROW)
        if not has_status and any("submitted" in each.now.roster.columns.values() for each in attempts):
            return Lateness(ANY_DELAY, question=EMPTY_CELL)
        if any(self._course.decisions.about(s.name, s.content, Late) for s in current.versions):
            return Lateness(ANY_DELAY, question=LATE_BEFORE)
        if not (self._due and self._grading.late_penalty):
            return WITHOUT_TIME
        dates = [current.dates_of(s)[0] for s in (current.timed, *current.with_same_solution)]
        topics = [f"the new files in the download {download_id(date)} are on time" for date in dates]
        if any(self._course.is_confirmed(current, topic) for topic in topics):
            return Lateness(ON_TIME)
        return Lateness(ANY_DELAY, question=replace(NO_TIME, topic=topics[0]))

    def _by_receipt(self, current: Current, attempts: Sequence[Attempts]) -> Lateness | None:
        """A group on Gradescope hands in at one moment, and the latest deadline of its members counts."""
        receipt = current.timed.receipt
        assert receipt
        found = []
        if receipt.time:
            same_files = [x.receipt for x in current.versions if x.receipt and x.content == current.timed.content]
            time = min(x.time.astimezone(UTC) for x in (receipt, *same_files) if x.time)
            for own in list(map(self._own_deadlines, attempts)) or [OwnDeadlines.from_rows([])]:
                found.append(by_dates(Submitted(time, time), own, self._due))
        if rows := self._course.lists.gradescopes_rows.get(receipt.number):
            found = [each for each in found if each.delay != ANY_DELAY]
            found += [Lateness(row.delay) for row in rows if row.delay]
        if not found:
            return None
        best = min(found, key=lambda each: each.delay.least)
        shortest = functools.reduce(Delay.or_shorter, (each.delay for each in found))
        longest = max((each.delay for each in found), key=lambda delay: delay.least)
        has_missed_due = next((each.has_missed_due for each in found if each.has_missed_due is not None), None)
        return replace(best, delay=shortest, other_delay=longest, has_missed_due=has_missed_due)

    def _by_row(self, current: Current, attempts: Attempts) -> Lateness | None:
        row, own = attempts.of_files, self._own_deadlines(attempts)
        last = attempts.now.student
        if row is None:  # an earlier attempt is at most as late as the last one
            return self._of_student(last, own).doubted(NO_ROW) if last.status and last.delay else None
        found = self._of_student(
            row.student, replace(own, on_platform=own.on_platform or row.student.platform_deadline)
        )
        if row is not attempts.now and last.status and last.delay:  # the platform may have granted an extension since
            later = self._of_student(last, own)
            found = later if found.delay.exceeds(later.delay) else found
        if attempts.is_list_older and not self._course.is_confirmed(current, OLD_LIST.topic):
            return Lateness(Delay(found.delay.least, None), question=OLD_LIST)
        return found

    def _of_student(self, student: Student, own: OwnDeadlines) -> Lateness:
        if student.status:
            return self._with_platforms_advice(by_worksheet(student, own, self._grading))
        if student.submitted:
            return by_dates(student.submitted, own, self._due)
        return Lateness(ANY_DELAY, question=question_about_cells(student.unread_times))

    def _with_platforms_advice(self, lateness: Lateness) -> Lateness:
        roster = self._course.roster
        if not roster or lateness.question.answers != (HOURS_ANSWER,):
            return lateness
        return replace(lateness, question=_unknown_hours(roster.platform.about_unknown_delay))

    def _by_mark(self, current: Current, attempts: Sequence[Attempts]) -> Lateness:
        """Files that any download has without the mark were on time, or have got an extension."""
        if not all(self._marks(current)):
            return Lateness(ON_TIME)
        platform = current.timed.platform
        marked = Lateness(UNKNOWN_DELAY, question=_unknown_hours(platform.about_unknown_delay))
        if current.timed.has_punctual_solution:
            return marked.doubted(PUNCTUAL_SOLUTION)
        for own in map(self._own_deadlines, attempts):
            if own.extension or set(own.due.dates) - self._usual_deadlines:
                return marked.doubted(EXTENDED)
        topic = f"due {self._grading.due}"
        if self._due and not self._course.is_confirmed(current, topic):
            problem = (
                f"{platform.title} marks the files as LATE, but has no time to compare with the policy's deadline, "
                f"{self._grading.due}"
            )
            answers = (
                Answer(f"If {platform.title} has the same deadline", ACCEPT_FOR_ALL),
                grade_new_download(f"Otherwise set it there, and grade a new download {OLD_ZIP}"),
                pass_policy("To rely on the marks from now on, remove `due`, and pass the policy"),
            )
            return marked.doubted(Question(problem, answers, topic, is_for_all=True))
        return marked


def _as_decided(stated: Lateness, decision: AboutFiles) -> Lateness:
    if not isinstance(decision, Late):
        return Lateness(ON_TIME)
    if decision.hours:
        return Lateness(Delay.exactly(max(1, round(decision.hours * HOUR))))
    if stated.delay == ON_TIME:
        return Lateness(UNKNOWN_DELAY)
    return stated if stated.delay.least else Lateness(Delay(1, stated.delay.most))


def question_about_due(everybody: Collection[Lateness], due: datetime | None) -> Question | None:
    """Ask if several students have a known time, and none has met `due`. It may be another assignment's."""
    missed = [each.has_missed_due for each in everybody if each.has_missed_due is not None]
    if due is None or len(missed) < 2 or not all(missed):
        return None
    answers = pass_policy("If it is wrong, correct it, and pass the policy"), Answer("If it is right", ACCEPT_FOR_ALL)
    problem = f"nobody has handed in by the policy's `due`, {describe_deadline([due])}"
    return Question(problem, answers, f"the deadline {write_date(due)} is right", is_for_all=True)


def _unknown_hours(advice: str) -> Question:
    return Question(f"the penalty depends on how late the work is. {advice}".removesuffix(". "), (HOURS_ANSWER,))


def _of_group(members: Sequence[Lateness]) -> Lateness:
    """Each member's row has its own time, and nothing tells which one is about the graded files."""
    first = members[0]
    if all(each.delay == first.delay for each in members):
        return first
    limits = [each.delay.most for each in members if each.delay.most is not None]
    most = max(limits) if len(limits) == len(members) else None
    return Lateness(Delay(min(each.delay.least for each in members), most), question=OTHER_MEMBERS)
