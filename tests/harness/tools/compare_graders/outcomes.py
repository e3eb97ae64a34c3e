"""The outcome of a term with one version of the grader, and the rules that compare two outcomes."""

from __future__ import annotations

from collections.abc import Iterator
from typing import NamedTuple

from support.course.recorded_course import Step, Upload

LOWER, UNASKED = "a lower grade", "a question is gone"


class Outcome(NamedTuple):
    steps: list[Step]
    uploads: list[Upload]
    transcript: list[str]
    has_begun: bool  # whether the version has accepted the term's policy
    mistakes: list[str]  # by the term's own rules; only the version that plays the term has any


def regressions(old_uploads: list[Upload], new_uploads: list[Upload]) -> Iterator[tuple[str, str]]:
    """Yield the kind and the description of each difference that makes a student worse off."""
    for number, (old, new) in enumerate(zip(old_uploads, new_uploads, strict=True), 1):
        for student, grade in new.gradebook.items():
            new_grade = new.scores.get(student, grade)
            if student in old.scores and (new_grade or 0) < old.scores[student]:
                yield LOWER, f"upload {number}: {student} has {new_grade}, not {old.scores[student]}"
            is_lowered = (new_grade or 0) < (grade or 0)
            if is_lowered and student in old.asked and student not in new.asked:
                yield UNASKED, f"upload {number}: {student} goes from {grade} to {new_grade}"
