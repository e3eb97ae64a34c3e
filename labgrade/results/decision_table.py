"""The staff's decisions in words, so that a colleague can explain each score. The class page and `status` show them."""

from collections.abc import Mapping
from datetime import date
from typing import NamedTuple

from labgrade.base.delay import describe_hours
from labgrade.results.class_results import ClassResults
from labgrade.results.input_table import list_inputs
from labgrade.results.upload.rules import GradebookEntry
from labgrade.store import decisions as kinds
from labgrade.store.decisions import AboutFiles, AboutGrade, AboutSubmission, Decision
from labgrade.store.extensions import find_student
from labgrade.students.matching import NOBODY
from labwatch.wording import one_line, shown, shown_path, whole_path


class DecisionRow(NamedTuple):
    student: str
    text: str
    signature: str  # the login, the day and the reason
    line: int  # in decisions.toml
    ended: str = ""  # why the decision no longer counts; "" if it counts


def list_decisions(results: ClassResults) -> list[DecisionRow]:
    rows = []
    entries = results.course.decisions.with_lines()
    last_lines = {_subject_of(decision, results): line for line, decision in entries}
    inputs = {row.id: row.text for row in list_inputs(results.course.folder)}
    by_student = {entry.key: entry for entry in results.all_entries}
    for line, decision in entries:
        text = _describe(decision, results, inputs)
        last_line = last_lines[_subject_of(decision, results)]
        end = f"line {last_line} overrides it" if last_line != line else _why_ended(decision, results, by_student)
        day = f"{decision.at:%Y-%m-%d}" if isinstance(decision.at, date) else ""
        signature = ", ".join(filter(None, [one_line(decision.by), day, shown(decision.reason)]))
        rows.append(DecisionRow(_student_of(decision, results), text, signature, line, end))
    return rows


def _subject_of(decision: Decision, results: ClassResults) -> object:
    """Return the same value for the decisions of which only the last one counts."""
    match decision:
        case kinds.Late() | kinds.OnTime():
            return "lateness", decision.submission, decision.files
        case kinds.Remove() | kinds.Restore():
            return "removal", decision.submission, decision.files
        case kinds.Correct():
            return "files", decision.submission, decision.files
        case kinds.Assign():
            return "student", decision.submission, decision.member
        case AboutGrade():
            return "grade", decision.student, decision.column
        case kinds.Extension():
            return "extension", find_student(decision.student, results.course.lists)[1].who
        case kinds.Sender():
            return "sender", decision.file
        case kinds.Column():
            return "column", decision.title
        case kinds.Status():
            return "status", decision.text
    return id(decision)


def _student_of(decision: Decision, results: ClassResults) -> str:
    if isinstance(decision, AboutSubmission):
        course, current = results.course, results.course.everybody.get(decision.submission)
        matches = course.match([current.submission]) if current and current.name in course.removed else course.matches
        return matches.names(decision.submission) or decision.submission
    if isinstance(decision, kinds.Extension):
        return one_line(decision.student)
    return one_line(decision.name or decision.student) if isinstance(decision, AboutGrade) else "all"


def _describe(decision: Decision, results: ClassResults, inputs: Mapping[str, str]) -> str:
    match decision:
        case kinds.Assign(member=""):
            return f"{decision.submission} is from {one_line(decision.student)}"
        case kinds.Assign():
            answer = "is left out" if decision.student == NOBODY else f"is {one_line(decision.student)}"
            return f"the submitter {one_line(decision.member)} {answer}"
        case kinds.Confirm() | kinds.ConfirmAll():
            return f"accepted: {one_line(decision.question)}"
        case kinds.Remove():
            return "removed"
        case kinds.Restore():
            return "brought back"
        case kinds.Correct():
            folder = results.course.folder
            other = next(
                s for s in (*folder.corrections, *folder.all_versions) if s.content.startswith(decision.instead)
            )
            return f"the files {decision.instead} count, from {whole_path(shown_path(other.path))}"
        case kinds.Choose():
            return f"{one_line(decision.file)} is graded"
        case kinds.OnTime():
            return "on time"
        case kinds.Late():
            return describe_hours(decision.hours)
        case kinds.Keep():
            return f"{one_line(decision.grade) or 'no grade'} stays, although the lab's score is {decision.score:g}"
        case kinds.Replace():
            return f"the lab's {decision.score:g} replaces {one_line(decision.grade) or 'no grade'}"
        case kinds.Extension():
            return f"an extension until {one_line(decision.until)}"
        case kinds.Undo():
            return f"took back {inputs.get(decision.id, one_line(decision.id))}"
        case kinds.Sender():
            return f"{one_line(decision.file)} is from the user {one_line(decision.user)}"
        case kinds.Column():
            return f"the column {one_line(decision.title)!r} means {one_line(decision.meaning)}"
        case kinds.Status():
            return f"the status {one_line(decision.text)!r} means {one_line(decision.meaning)}"
    raise AssertionError(decision)


def _why_ended(decision: Decision, results: ClassResults, by_student: Mapping[str, GradebookEntry]) -> str:
    if isinstance(decision, AboutGrade) and (entry := by_student.get(decision.student)):
        has_arrived = isinstance(decision, kinds.Replace) and entry.score == decision.score and entry.state == "same"
        return "" if entry.answer == decision or has_arrived else f"{entry.describe()} now"
    if not isinstance(decision, AboutFiles):
        return ""
    if decision.submission not in results.course.everybody:
        return "its download was taken back"
    current = results.course.everybody[decision.submission]
    versions = [current.upload, current.submission, current.timed]
    if isinstance(decision, kinds.Late | kinds.OnTime | kinds.Remove | kinds.Restore):
        versions += current.with_same_solution
    if not any(s.content.startswith(decision.files) for s in versions):
        return "the student has other files now"
    if isinstance(decision, kinds.Correct) and not current.submission.content.startswith(decision.instead):
        return "other files count now"
    attempts = results.attempts.get(current.name, ())
    if isinstance(decision, kinds.Late) and not results.late_work.decision(current, attempts):
        return f"the extension is {results.late_work.extension(current, attempts)} now"
    return ""
