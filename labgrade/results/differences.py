"""A grade in the gradebook that is not the lab's score, and the texts about it.

The grader cannot know who has entered a number, so a text only names both numbers.
"""

from __future__ import annotations

import shlex
from collections.abc import Sequence
from dataclasses import dataclass
from typing import Literal

from labgrade.base.program import PROGRAM
from labrpc.harness.wording import one_line

State = Literal["open", "kept", "replaced"]
"""Only a student whose grade is "replaced" has a row in the upload."""


@dataclass(frozen=True)
class Difference:
    student: str  # the label
    submission: str
    grade: str  # in the gradebook; "" if it has none
    score: str  # the lab's, on the gradebook's scale
    state: State
    is_shared: bool = False  # whether the submission has other students
    last_grade: str = ""  # if the gradebook has gone back to an earlier grade: the grade that it had in between
    is_repeated: bool = False  # whether the staff has already answered a question with these numbers

    @property
    def name(self) -> str:
        """The argument for `accept` and `keep`."""
        return shlex.quote(self.student if self.is_shared else self.submission)

    def describe(self) -> str:
        last_grade = f" (another download had {one_line(self.last_grade)})" if self.last_grade else ""
        return f"the gradebook has {one_line(self.grade) or 'no grade'}{last_grade}, and the lab {self.score}"

    @property
    def counting_grade(self) -> str:
        """The kept number of points, for the heading of the student's own page; "" if there is none."""
        is_number = self.grade.replace(".", "", 1).isdecimal()
        return self.grade if self.state == "kept" and is_number and not self.is_shared else ""


def question_about(differences: Sequence[Difference], out: str) -> str:
    """Return one question for all open differences; "" if there are none."""
    asked = [each for each in differences if each.state == "open"]
    if not asked:
        return ""
    if len(asked) == 1:
        names = asked[0].name
        lines = [f"{asked[0].student} has no row in the upload: {asked[0].describe()}"]
    else:
        names = "--listed"
        lines = [f"{len(asked)} students have no row in the upload, because the gradebook differs from the lab:"]
        lines += [f"  {each.student}: {each.describe()} (NAME: {each.name})" for each in asked]
    if any(each.last_grade for each in asked):
        lines.append(f"If this gradebook is an old download, pass a new one: `{PROGRAM} return {out} --roster FILE`")
    if any(each.is_repeated for each in asked):
        lines.append("Somebody may have restored a grade since your last answer. If not, answer again, and then upload")
    lines.append(f"To upload the lab's score: `{PROGRAM} accept {out} {names}`")
    lines.append(f"To keep the gradebook's grade: `{PROGRAM} keep {out} {names}`")
    if len(asked) > 1:
        lines.append("To answer for some students, write their NAMEs in place of --listed")
    lines.append("The feedback waits for your answer, too")
    return "\n".join(lines)


def replacements(differences: Sequence[Difference]) -> list[str]:
    """Return a line for each grade that the upload replaces."""
    replaced = [each for each in differences if each.state == "replaced"]
    return [f"{each.student}: {one_line(each.grade) or 'no grade'} by {each.score}" for each in replaced]


def line_for_students(differences: Sequence[Difference]) -> str:
    """Return the sentence for the feedback of a submission, given its differences; "" if the lab's score counts."""
    kept = [each for each in differences if each.state == "kept" and each.grade]
    if not kept:
        return ""
    if kept[0].is_shared:
        return "For some members of the group, the gradebook has another grade. The grade in the gradebook counts."
    grade, score = one_line(kept[0].grade), kept[0].score
    return f"The gradebook has {grade}, and the lab {score}. The grade in the gradebook counts."
