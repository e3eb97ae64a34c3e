"""The outcome of a term with one version of the grader, and the differences between two outcomes."""

import re
from collections.abc import Iterator, Sequence
from enum import Enum
from typing import NamedTuple

from support.course.recorded_course import STUDENTS, Output, Step, Upload

CLASS = "the class"  # takes the place of a student if a difference concerns no particular one

TOPICS = {
    "a deadline that nobody has met": "nobody has handed in by",
    "changed files": "the files have changed",
    "a conflicting grade": "the gradebook has",
    "a lower score": "the new files score less|you may have uploaded",
    "an attempt": "the worksheet has a new attempt|is an old download|attempt that is newer",
    "the time zone": "the worksheet's times are in|worksheet_zone",
    "the status": "status (in|is)",
    "an old class list": "newer than the (class list|grading worksheet)",
    "lateness": r"\blate\b|deadline",
}
"""The patterns that tell what a question is about, in the words of any version. The first match counts."""


class Kind(Enum):
    HIGHER = "a higher grade"
    LOWER = "a lower grade"
    ROW_GONE = "a row is gone"
    ROW_NEW = "a row is new"
    QUESTION_GONE = "a question is gone"
    QUESTION_NEW = "a question is new"
    REFUSED = "only the older version accepts an input"
    ACCEPTED = "only the newer version accepts an input"


class Outcome(NamedTuple):
    steps: list[Step]
    results: list[Output | Upload]
    transcript: list[str]
    setting: str = ""  # `Term.setting`; only the version that plays the term has this field and the next one
    mistakes: Sequence[str] = ()  # by the term's own rules


class Difference(NamedTuple):
    kind: Kind
    student: str  # or CLASS
    detail: str  # the two scores, the topic of the question, or the command and its error


def differences(old: Output | Upload, new: Output | Upload) -> list[Difference]:
    """Compare the results that one step of a term has with two versions."""
    if isinstance(new, Upload):
        return list(_differences_of_uploads(old, new))
    if old.status or new.status:
        return _differences_of_errors(old, new)
    old_questions, new_questions = _questions_in(old), _questions_in(new)
    added = [Difference(Kind.QUESTION_NEW, *question) for question in sorted(new_questions - old_questions)]
    gone = []
    for student, topic in sorted(old_questions - new_questions):
        successors = [f", replaced by {other}" for asked, other in sorted(new_questions) if asked == student]
        gone.append(Difference(Kind.QUESTION_GONE, student, topic + "".join(successors)))
    return gone + added


def _differences_of_uploads(old: Upload, new: Upload) -> Iterator[Difference]:
    for student in STUDENTS:
        old_score, new_score = _change_in(old, student), _change_in(new, student)
        if old_score == new_score:
            continue
        if new_score is None:
            kind = Kind.ROW_GONE
        elif old_score is None:
            kind = Kind.ROW_NEW
        else:
            kind = Kind.HIGHER if new_score > old_score else Kind.LOWER
        if new.is_from_autograder:
            yield Difference(kind, student, f"the autograder gives {new_score}, not {old_score}")
        else:
            grade = new.gradebook.get(student)
            detail = f"the upload has {new_score}, not {old_score}, for the grade {grade}"
            if student in new.earlier_scores and new.earlier_scores[student] in (old_score, new_score):
                detail += "; an earlier upload had that score"
            yield Difference(kind, student, detail)


def _change_in(upload: Upload, student: str) -> float | None:
    """A row that repeats the student's grade counts as none."""
    score = upload.scores.get(student)
    return None if score == upload.gradebook.get(student) else score


def _differences_of_errors(old: Output, new: Output) -> list[Difference]:
    if old.status and new.status:
        return []
    kind, refusal = (Kind.REFUSED, new) if new.status else (Kind.ACCEPTED, old)
    error = " ".join(refusal.text.split())
    return [Difference(kind, student, f"`{new.command}`: {error}") for student in _students_in(new.command)]


def _questions_in(output: Output) -> set[tuple[str, str]]:
    """Return the student and the topic of each question. The first line stands for an unknown topic."""
    questions = set()
    for question in output.list_of_questions:
        topics = [topic for topic, pattern in TOPICS.items() if re.search(pattern, question)]
        topic = topics[0] if topics else question.splitlines()[0]
        questions.update((student, topic) for student in _students_in(question))
    return questions


def _students_in(text: str) -> list[str]:
    """Find the students whom a text names, also by their submissions. Without any, the text is about the class."""
    return [
        student
        for student in STUDENTS
        if student in text.replace("_", " ") or re.search(rf"_{STUDENTS[student]}\b", text)
    ] or [CLASS]
