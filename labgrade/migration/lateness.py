"""Turn the lateness that an old folder has stored into a decision, if today's inputs cannot give it."""

from labgrade.base.delay import HOUR, ON_TIME, UNKNOWN_DELAY, Delay
from labgrade.migration.old_folder import OldAttempt
from labgrade.results.attempts import Attempts
from labgrade.results.late_work import LateWork
from labgrade.store.course import Course
from labgrade.store.decisions import DIGITS, Decision, Late, OnTime
from labgrade.submissions.export_names import parse_name, plain_name


def lateness_decision(name: str, old: OldAttempt, course: Course, late_work: LateWork) -> Decision | None:
    current, timing = course.everybody[name], old.known_timing
    matches = course.matches if name in course.counting else course.match([current.submission])
    attempts = [Attempts(course, current, student) for student in matches.students.get(name, ())]
    today = late_work.lateness(current, attempts).delay
    delay = ON_TIME
    if old.late:
        delay = old.delay or (timing.delay if timing and timing.late else UNKNOWN_DELAY)
    penalty = course.grading.late_penalty
    is_same = today.is_late == old.late and today.overlaps(delay)
    is_same &= today.has_known_cost(penalty) or not delay.has_known_cost(penalty)
    if not _is_decided(old, today) and (is_same or not _is_lost_fact(old, today, attempts)):
        return None
    files = current.timed.content[:DIGITS]
    if not old.late:
        return OnTime(name, files)
    hours = round(delay.least / HOUR, 3) if old.delay or (delay.most and not is_same) else None
    return Late(name, files, hours, late_work.extension(current, attempts))


def _is_decided(old: OldAttempt, today: Delay) -> bool:
    if old.decided is None:  # the lateness is the staff's unless the file's name or the class list has told it
        return old.late not in ((parse_name if old.platform else plain_name)(old.path.name).late, today.is_late)
    return old.decided or bool(old.delay or (old.known_timing and old.known_timing.is_decided))


def _is_lost_fact(old: OldAttempt, today: Delay, attempts: list[Attempts]) -> bool:
    """Whether the timing rests on a time or on an extension that only an earlier class list had."""
    timing = old.known_timing
    if timing is None or timing.late != old.late:
        return False
    time = timing.time_of_delay or timing.time
    if not (old.receipt or any(each.now.student.time == time for each in attempts)):
        return True
    return not timing.is_by_policy and (not old.late or today.exceeds(timing.delay))
