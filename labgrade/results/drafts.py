"""Complete the decisions that the staff has written by hand.

Such an entry has a kind, a name, perhaps a value, and a reason. It is about the files and the grade that the folder has
when a command first reads it, so that command adds them to the entry. If the folder has none that fit, the entry is
about those that the command passes.
"""

from collections.abc import Iterable
from typing import Any

import msgspec

from labgrade.base.errors import GradingError
from labgrade.results.class_results import ClassResults
from labgrade.results.input_table import list_inputs
from labgrade.store.course import Course
from labgrade.store.decisions import (
    DIGITS,
    NAME_KEYS,
    AboutFiles,
    AboutGrade,
    Choose,
    Confirm,
    Correct,
    Decision,
    Draft,
    Extension,
    Late,
    OnTime,
    Replace,
    Undo,
)
from labgrade.store.grades_folder import DECISIONS, GradesFolder
from labgrade.students.score_column import plain_grade
from labwatch.wording import listed, one_line


def complete_drafts(folder: GradesFolder, *, expects_inputs: bool = False) -> list[Decision]:
    """Return the completed entries. `folder.save` writes them. Raises GradingError with the line of a mistake.

    With `expects_inputs`, an entry that fits nothing stays a draft, until the command calls this function again.
    """
    _check_undone(folder)
    extensions = [line for line, each in folder.decisions.with_lines() if isinstance(each, Extension)]
    folder.decisions.add_comments(extensions)
    decisions: list[Decision] = []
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
                if not expects_inputs:
                    raise folder.decisions.error(line, str(e)) from None
            except msgspec.ValidationError as e:
                raise folder.decisions.error(line, f"this entry is not valid: {e}") from None
        folder.decisions.complete(completed)
        decisions += completed.values()
    return decisions


def refuse_new_files(completed: Iterable[Decision], before: Course, course: Course) -> None:
    """Raise GradingError if a command brings new files for an entry that it has completed. It may mean either."""
    for name in (each.submission for each in completed if isinstance(each, AboutFiles)):
        if before.everybody[name].digest != course.everybody[name].digest:
            raise GradingError(
                f"{DECISIONS} has a new entry about {name}, and this command has new files. If the entry is about the "
                "earlier files, run `return` first. Otherwise add it after this command. Nothing has changed"
            )


def _check_undone(folder: GradesFolder) -> None:
    undone = {line: each.id for line, each in folder.decisions.with_lines() if isinstance(each, Undo)}
    known = {row.id for row in list_inputs(folder)} if undone else set()
    for line, id in undone.items():
        if id not in known:
            raise folder.decisions.error(line, f"there is no input or upload {one_line(id)}")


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
    is_accept = written["kind"] == Replace.__struct_config__.tag
    entries = []
    for each in results.entries_called(text):
        can_be_accepted = is_accept and each.state == "open"
        if each.has_grade_to_keep or can_be_accepted:
            entries.append(each)
    if len(entries) != 1:
        problem = "name one member of the group" if entries else "the class list has no conflicting grade"
        raise GradingError(f"{text}: {problem}")
    (entry,) = entries
    if plain_grade(str(written.get("grade", entry.grade))) != entry.grade:
        raise GradingError(f"{text}: {entry.describe()}. Enter the grade on the platform, and pass a new class list")
    keys: dict[str, Any] = {"student": entry.key, "name": entry.label, "grade": entry.grade, "score": entry.score}
    keys["column"] = results.rules.assignment
    if is_accept:
        keys["class_list"] = results.rules.list_date
    return keys
