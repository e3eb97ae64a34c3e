"""Complete the decisions that the staff has written by hand.

Such an entry has a kind, a name, perhaps a value, and a reason. It is about the files and the grade that the folder has
when a command first reads it, so that command adds them to the entry.
"""

from __future__ import annotations

from typing import Any

import msgspec

from labgrade.base.errors import GradingError
from labgrade.results.class_results import ClassResults
from labgrade.store.course import Course
from labgrade.store.decisions import (
    DIGITS,
    NAME_KEYS,
    AboutGrade,
    Choose,
    Confirm,
    Correct,
    Decision,
    Draft,
    Late,
    OnTime,
    Replace,
)
from labgrade.store.grades_folder import GradesFolder
from labgrade.students.score_column import plain_grade
from labrpc.harness.wording import listed


def complete_drafts(folder: GradesFolder) -> None:
    """Raises GradingError with the line of an entry that fits nobody. `folder.save` writes the result."""
    for is_answer in False, True:  # an answer is about the score that the other decisions give
        drafts = {
            line: each
            for line, each in folder.decisions.with_lines()
            if isinstance(each, Draft) and issubclass(each.kind_of_entry, AboutGrade | Confirm) == is_answer
        }
        if not drafts:
            continue
        results = ClassResults(Course(folder))
        completed = {}
        for line, draft in drafts.items():
            try:
                completed[line] = _complete(draft, results)
            except GradingError as e:
                raise folder.decisions.error(line, str(e)) from None
            except msgspec.ValidationError as e:
                raise folder.decisions.error(line, f"this entry is not valid: {e}") from None
        folder.decisions.complete(completed)


def _complete(draft: Draft, results: ClassResults) -> Decision:
    keys, kind = dict(draft.keys), draft.kind_of_entry
    names = [str(keys.pop(key)) for key in NAME_KEYS if key in keys]
    if not names:
        raise GradingError('say whom this entry is about, as in student = "Ada Bos"')
    current = results.course.find(names[0])
    if kind is Correct:
        raise GradingError("the grader must copy and run the other files: pass them to `regrade --file` instead")
    if kind is Confirm and current.name not in results.questions:  # as the command, it then answers for a grade
        kind = Replace
        keys["kind"] = Replace.__struct_config__.tag
    if issubclass(kind, AboutGrade):
        return msgspec.convert(keys | _keys_of_grade(names[0], keys, results), kind)

    keys |= {"submission": current.name, "files": current.digest}
    if kind in (Late, OnTime):
        keys["files"] = current.timed.content[:DIGITS]
    if kind is Late:
        keys["extension"] = results.late_work.extension(current, results.attempts.get(current.name, ()))
    elif kind is Choose:
        keys["files"] = current.submission.content[:DIGITS]
        candidates = [name for work in current.submission.work.values() for name in work.candidates]
        if keys.get("file") not in candidates:
            raise GradingError(f"`file` must be one of {listed(candidates)}")
    elif kind is Confirm:
        question = results.questions[current.name]
        if not question.topic:
            raise GradingError(f"`accept` does not answer the question about {current.name}: {question.problem}")
        keys["question"] = question.topic
    return msgspec.convert(keys, kind)


def _keys_of_grade(text: str, written: dict[str, Any], results: ClassResults) -> dict[str, Any]:
    entries = [each for each in results.entries_called(text) if each.state != "same"]
    if len(entries) != 1:
        problem = "name one member of the group" if entries else "the class list has no conflicting grade"
        raise GradingError(f"{text}: {problem}")
    (entry,) = entries
    if plain_grade(str(written.get("grade", entry.grade))) != entry.grade:
        raise GradingError(f"{text}: {entry.describe()}. Enter the grade on the platform, and pass a new class list")
    keys: dict[str, Any] = {"student": entry.key, "name": entry.label, "grade": entry.grade, "score": entry.score}
    keys["column"] = results.rules.assignment
    if written["kind"] == Replace.__struct_config__.tag:
        keys["class_list"] = results.rules.list_date
    return keys
