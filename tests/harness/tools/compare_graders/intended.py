"""The differences that each version of the grader is meant to have from the version before it."""

import re
from collections.abc import Iterator, Sequence
from typing import NamedTuple

from .outcomes import Difference, Kind, Outcome, differences


class Intended(NamedTuple):
    version: tuple[int, int]  # the first one that behaves in the new way
    kind: Kind
    detail: str  # a pattern for `Difference.detail`
    reason: str
    setting: str = ""  # a pattern for `Outcome.setting`, which may have {student}, if only some terms may differ
    # The older version gets the answers to the newer version's questions. So after some differences, it is in another
    # state, and the rest of the term cannot be compared for this student.
    ends_comparison: bool = False

    def covers(self, difference: Difference, setting: str) -> bool:
        if difference.kind != self.kind:
            return False
        is_in_setting = re.search(self.setting.format(student=difference.student), setting)
        return bool(re.search(self.detail, difference.detail) and is_in_setting)


INTENDED: list[Intended] = []
"""The differences from the last release. Empty this list after each release."""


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
            if entry.ends_comparison:
                incomparable_students.add(difference.student)
        yield from ((each, None) for each in unexplained if each.student not in incomparable_students)
