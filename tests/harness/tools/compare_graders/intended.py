"""The differences that each version of the grader is meant to have from the version before it."""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence
from typing import Literal, NamedTuple

from support.course.attempts_term import UNCLEAR_DUES

from .outcomes import Difference, Kind, Outcome, differences

EASTERN_ZONE = r"Moodle, due = .*(UTC|Oslo|\+05:30)"
OTHER_ZONE = f"{EASTERN_ZONE}|Moodle, due = .*-08:00"
POSTPONED = "Moodle, due = 2026-12-0[56] .*-05:00"


class Intended(NamedTuple):
    version: tuple[int, int]  # the first one that behaves in the new way
    kind: Kind
    detail: str  # a pattern for `Difference.detail`
    reason: str
    setting: str = ""  # a pattern for `Outcome.setting`, if only some terms may have the difference
    # The older version gets the answers to the newer version's questions. So after some differences, it is in another
    # state, and the rest of the term cannot be compared for this student, or for anybody.
    ends_comparison_of: Literal["", "student", "term"] = ""

    def covers(self, difference: Difference, setting: str) -> bool:
        if difference.kind != self.kind:
            return False
        return bool(re.search(self.detail, difference.detail) and re.search(self.setting, setting))


INTENDED = [
    Intended(
        (1, 11),
        Kind.ACCEPTED,
        r'due = "\d{4}-\d\d-\d\d (\S+ \w+/\w+|\S+ PM \S+)"',
        "`due` may have the name of a zone, and AM or PM",
        ends_comparison_of="term",
    ),
    Intended(
        (1, 11), Kind.HIGHER, "the autograder", "the latest deadline of a group, of Gradescope and of `due` counts"
    ),
    Intended(
        (1, 11),
        Kind.HIGHER,
        "the upload",
        "the latest deadline of a group on Gradescope counts",
        setting="Gradescope.* with a team",
        ends_comparison_of="student",
    ),
    Intended(
        (1, 11),
        Kind.QUESTION_GONE,
        "^lateness$",
        "an extension covers the whole group on Gradescope",
        setting="Gradescope.* with a team",
        ends_comparison_of="student",
    ),
    Intended(
        (1, 11),
        Kind.QUESTION_GONE,
        "^lateness",
        "if `due` is later than Moodle's deadline, `due` counts",
        setting=POSTPONED,
        ends_comparison_of="student",
    ),
    Intended(
        (1, 11),
        Kind.QUESTION_NEW,
        "a conflicting grade",
        "on Moodle, edited files neither lower a grade nor replace a kept one without a question",
        setting="Moodle",
        ends_comparison_of="student",
    ),
    Intended(
        (1, 11), Kind.QUESTION_NEW, "a lower score", "the last upload may have arrived after the class list was made"
    ),
    Intended(
        (1, 11), Kind.QUESTION_GONE, "replaced by a lower score", "the question about the lower score comes first"
    ),
    Intended(
        (1, 11), Kind.ACCEPTED, " accept .*nothing to accept", "`accept` answers the question about a lower score"
    ),
    Intended(
        (1, 11),
        Kind.QUESTION_GONE,
        "the added parts",
        "the way back restores the first assignment",
        ends_comparison_of="term",
    ),
    Intended(
        (1, 12),
        Kind.REFUSED,
        "|".join(re.escape(f'due = "{due}"') for due in UNCLEAR_DUES),
        "`due` must have one reading, and a possible time",
        ends_comparison_of="term",
    ),
    Intended(
        (1, 12),
        Kind.REFUSED,
        "no grade to keep",
        "`keep` would leave the student without a grade",
        ends_comparison_of="student",
    ),
    Intended((1, 12), Kind.REFUSED, "--on-time .*the upload waits", "the way back would discard the decision"),
    Intended(
        (1, 12),
        Kind.QUESTION_NEW,
        "the time zone",
        "`due` in another zone may also be a later deadline",
        setting=OTHER_ZONE,
    ),
    Intended(
        (1, 12),
        Kind.LOWER,
        "the upload",
        "`due` in a zone east of the worksheet's no longer cancels a late penalty",
        setting=EASTERN_ZONE,
        ends_comparison_of="student",
    ),
    Intended(
        (1, 12),
        Kind.QUESTION_NEW,
        "a conflicting grade",
        "with that penalty, new files may score less than the grade",
        setting=EASTERN_ZONE,
    ),
    Intended(
        (1, 12),
        Kind.QUESTION_GONE,
        "^lateness",
        '`due` in another zone also tells the minutes that Moodle omits from "1 day late"',
        setting=OTHER_ZONE,
        ends_comparison_of="student",
    ),
]


def intended_between(old: tuple[int, ...], new: tuple[int, ...]) -> list[Intended]:
    return [each for each in INTENDED if old < each.version <= new]


def judge(old: Outcome, new: Outcome, intended: Sequence[Intended]) -> Iterator[tuple[Difference, Intended | None]]:
    """Yield each difference in a term, with the entry that allows it, or with None."""
    incomparable_students = set()
    for old_result, new_result in zip(old.results, new.results, strict=True):
        unexplained = []
        for difference in differences(old_result, new_result):
            if difference.student in incomparable_students:
                continue
            entry = next((each for each in intended if each.covers(difference, new.setting)), None)
            if entry is None:
                unexplained.append(difference)
                continue
            yield difference, entry
            if entry.ends_comparison_of == "term":
                return
            if entry.ends_comparison_of == "student":
                incomparable_students.add(difference.student)
        yield from ((each, None) for each in unexplained if each.student not in incomparable_students)
