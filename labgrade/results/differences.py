"""A grade in the gradebook that is not the lab's score, and the texts about it.

The grader cannot know who has entered a number, so a text only names both numbers.
"""

from __future__ import annotations

import shlex
from collections.abc import Sequence
from dataclasses import dataclass
from typing import Literal, get_args

from labgrade.base.program import PROGRAM
from labrpc.harness.wording import one_line

Waiting = Literal["reopened", "old files", "old list"]
"""Why the graded files are not those of a student's last attempt (labgrade.results.attempts)."""

State = Literal["open", "kept", "replaced", Waiting]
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
    was_kept: bool = False  # whether the staff has kept this grade before, `last_grade`, or one for the attempt before
    was_offered: bool = False  # whether the gradebook has this score, or an upload for this or the previous attempt
    other_scores: tuple[float, ...] = ()  # that uploads have had for the previous attempt
    is_below_last_upload: bool = False  # whether the last upload for this attempt had a higher score
    why_skipped: str = ""  # if the platform's import may skip a row with the lab's score

    @property
    def is_listed(self) -> bool:
        """Whether `--listed` answers it. A grade that somebody has kept or cleared needs an answer by name."""
        is_cleared = not self.grade and self.last_grade != "N/A"  # which Canvas removes when it posts an assignment
        if self.is_lower_than_unseen_upload:
            return not self.was_kept
        return self.state == "open" and not (is_cleared or self.was_kept)

    @property
    def is_asked(self) -> bool:
        """Whether the grader prints a question about it. A reopened attempt gets only a note."""
        return self.state in ("open", "old files", "old list")

    @property
    def is_lower_than_unseen_upload(self) -> bool:
        """Whether the grader asks about new files that score less than an upload which the class list does not show."""
        return self.state == "old list" and self.is_below_last_upload

    @property
    def shows_no_earlier_score(self) -> bool:
        """Whether the last upload had a higher score, and no class list has had a grade."""
        return self.is_below_last_upload and not (self.grade or self.last_grade)

    @property
    def is_waiting(self) -> bool:
        return self.state in get_args(Waiting)

    @property
    def is_lowered(self) -> bool:
        """Whether the upload lowers the grade."""
        return self.state == "replaced" and is_higher(self.grade, float(self.score))

    @property
    def name(self) -> str:
        """The argument for `accept` and `keep`."""
        return shlex.quote(self.student if self.is_shared else self.submission)

    def describe(self) -> str:
        last_grade = f" (another download had {one_line(self.last_grade)})" if self.last_grade else ""
        grade = one_line(self.grade) or "no grade"
        return f"the gradebook has {grade}{last_grade}, and the lab's score is {self.score}"

    @property
    def grade_to_replace(self) -> str:
        if self.shows_no_earlier_score:
            return "the earlier upload's grade"
        return one_line(self.grade) or "the empty grade"

    @property
    def caveat(self) -> str:
        """The end of each sentence which says that the lab's score replaces the grade."""
        return f", but {self.why_skipped}" if self.why_skipped else ""

    @property
    def counting_grade(self) -> str:
        """The kept points, or a dash, for the heading of the student's own page; "" if the lab's score counts."""
        if self.state != "kept" or self.is_shared:
            return ""
        if not self.grade:
            return "\u2013"
        return self.grade if self.grade.replace(".", "", 1).isdecimal() else ""


def is_higher(grade: str, score: float) -> bool:
    try:
        return float(grade) > score
    except ValueError:  # a letter is not higher than a score
        return False


def questions_about(differences: Sequence[Difference], out: str) -> list[str]:
    """Return a question for the open differences that need an answer by name, and then one for the others."""
    listed = [each for each in differences if each.state == "open" and each.is_listed]
    apart = [each for each in differences if each.state == "open" and not each.is_listed]
    questions = [_question_apart(apart, out)] if apart else []
    if listed:
        is_only_list = len(listed) == sum(each.is_listed for each in differences)
        questions.append(_question_about_list(listed, out, is_only_list=is_only_list))
    return questions


def _question_about_list(asked: Sequence[Difference], out: str, *, is_only_list: bool) -> str:
    """`is_only_list` says that `--listed` would answer no other question. A pasted command must answer only its own."""
    names = "--listed" if len(asked) > 1 and is_only_list else " ".join(each.name for each in asked)
    if len(asked) == 1:
        lines = [f"{asked[0].student} has no row in the upload: {asked[0].describe()}"]
    else:
        lines = [f"{len(asked)} students have no row in the upload, because the gradebook differs from the lab:"]
        lines += [f"  {each.student}: {each.describe()} (NAME: {each.name})" for each in asked]
    lines += _doubts_about_gradebook(asked, out)
    lines.append(f"To upload the lab's score: `{PROGRAM} accept {out} {names}`")
    lines.append(f"To keep the gradebook's grade: `{PROGRAM} keep {out} {names}`")
    if names == "--listed":
        lines.append("To answer for some students, pass their NAMEs instead of --listed")
    return "\n".join([*lines, _about_feedback(asked)])


def _question_apart(asked: Sequence[Difference], out: str) -> str:
    """Ask about grades that somebody has decided. The first command leaves them as they are."""
    if len(asked) == 1:
        name = asked[0].name
        lines = [f"{asked[0].student} has no row in the upload: {asked[0].describe()}; {_why_apart(asked[0])}"]
    else:
        name = "NAME"
        lines = [f"{len(asked)} students have no row in the upload, and you must name each one in your answer:"]
        lines += [f"  {each.student}: {each.describe()}; {_why_apart(each)} (NAME: {each.name})" for each in asked]
    lines += _doubts_about_gradebook(asked, out)
    lines.append(f"To keep the gradebook's grade: `{PROGRAM} keep {out} {' '.join(each.name for each in asked)}`")
    lines.append(f"To upload the lab's score: `{PROGRAM} accept {out} {name}`")
    return "\n".join([*lines, _about_feedback(asked)])


def _about_feedback(asked: Sequence[Difference]) -> str:
    exception = ", except for a group's page" if any(each.is_shared for each in asked) else ""
    return f"The feedback is also withheld until you answer{exception}"


def _why_apart(difference: Difference) -> str:
    if difference.was_kept:
        return "the staff has kept this student's grade before"
    if difference.last_grade:
        return "somebody may have cleared the grade"
    return "the upload with this student's score was imported, so somebody may have cleared it"


def _doubts_about_gradebook(asked: Sequence[Difference], out: str) -> list[str]:
    lines = []
    if any(each.last_grade for each in asked):
        lines.append(f"If this gradebook is an old download, pass a new one: `{PROGRAM} return {out} --roster FILE`")
    if any(each.is_repeated for each in asked):
        lines.append("Somebody may have restored a grade since your last answer. If not, answer again, and then upload")
    return lines


def replacements(differences: Sequence[Difference]) -> list[str]:
    """Return a line for each grade that the upload replaces."""
    replaced = [each for each in differences if each.state == "replaced"]
    return [f"{each.student}: {each.grade_to_replace} by {each.score}{each.caveat}" for each in replaced]


def line_for_students(differences: Sequence[Difference]) -> str:
    """Return the sentence for the feedback of a submission, given its differences; "" if the lab's score counts."""
    kept = [each for each in differences if each.state == "kept"]
    if not kept:
        return ""
    if kept[0].is_shared:
        return "For some members of the group, the gradebook has a different grade. The grade in the gradebook counts."
    grade, score = one_line(kept[0].grade) or "no grade", kept[0].score
    verdict = "The grade in the gradebook counts" if kept[0].grade else "The lab's score does not count"
    return f"The gradebook has {grade}, and the lab's score is {score}. {verdict}."
