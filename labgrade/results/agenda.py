"""The things that the staff should attend to, for the terminal and the class page."""

import shlex
import textwrap
from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import NamedTuple

from labgrade.base.program import PROGRAM
from labgrade.results.class_results import ClassResults
from labgrade.results.decision_table import DecisionRow, list_decisions
from labgrade.results.grades import Grade, could_not_be_graded, is_of_test_student, without_secrets
from labgrade.results.notes import list_notes
from labgrade.results.texts import first_failure, unchecked_rules
from labgrade.results.upload.rules import GradebookEntry
from labgrade.students.matches import Matches, joined_names
from labgrade.students.student import Student
from labgrade.submissions.similar_submissions import alike
from labrpc.harness.wording import counted
from labwatch.wording import listed, shown_path

MAX_ABSENT = 10  # students that the terminal lists; the class page has all


class MessageToStudent(NamedTuple):
    """A message for the students of a submission, or for a student without one."""

    submission: str
    to: str
    emails: tuple[str, ...]
    text: str

    @property
    def address(self) -> str:
        return " ".join(dict.fromkeys((self.to, *self.emails)))


@dataclass(frozen=True)
class Agenda:
    questions: Sequence[str] = ()
    notes: Sequence[str] = ()
    replacements: Sequence[str] = ()  # the grades that the upload replaces by a decision
    to_contact: Sequence[MessageToStudent] = ()
    missing: Sequence[MessageToStudent] = ()
    similar: Sequence[Sequence[str]] = ()
    from_partners: Sequence[str] = ()  # scores that students get because of their group
    settled: Mapping[str, Sequence[str]] = field(default_factory=dict)  # by submission: notes about chosen files
    decisions: Sequence[DecisionRow] = ()
    excused: Sequence[str] = ()  # students
    removed: Sequence[str] = ()  # submissions, each with its students
    out: str = ""  # the grades folder, as a command names it
    uncounted: Collection[str] = ()  # the submissions whose students are all excused

    def notes_to_review(self, g: Grade) -> list[str]:
        """The staff notes that a person should read, such as warnings."""
        return [note for note in g.look if note not in self.settled.get(g.name, ())]

    def notes_on(self, g: Grade) -> list[str]:
        """The staff notes that need no action. If a choice of files matters, there is a question about it."""
        notes = list(self.settled.get(g.name, ()))
        if rules := unchecked_rules(g):
            notes.append(f"not checked: {rules}")
        return notes

    def about(self, names: Collection[str]) -> Agenda:
        """Keep all that bears on the upload, and of the rest only what concerns some submissions."""
        to_contact = [message for message in self.to_contact if message.submission in names]
        similar = [group for group in self.similar if any(name in names for name in group)]
        shared = [line for line in self.from_partners if line.endswith(tuple(f"({name})" for name in names))]
        return replace(self, to_contact=to_contact, missing=(), similar=similar, from_partners=shared)

    def lines(self, grades: Iterable[Grade]) -> list[str]:
        """The agenda for the terminal, with the staff notes on some grades. The most urgent part comes last."""
        absent = [message.address for message in self.missing[:MAX_ABSENT]]
        if len(self.missing) > MAX_ABSENT:
            absent.append(f"and {len(self.missing) - MAX_ABSENT} more, whom the class page lists")
        sections = {
            "look at": [f"{g.name}: {note}" for g in grades for note in self.notes_to_review(g)],
            "the same code except for names, comments and layout": list(map(listed, self.similar)),
            f"{counted(len(self.missing), 'student')} without a submission": absent,
            "write to these students, who have no score": [f"{x.address}: {x.text}" for x in self.to_contact],
            "scores from a partner or a group": self.from_partners,
            "notes": self.notes,
            "the upload replaces these grades": self.replacements,
            "questions": self.questions,
        }
        return [line for title, items in sections.items() for line in section(title, items)]


def section(title: str, items: Sequence[str]) -> list[str]:
    return ["", f"{title}:", *(textwrap.indent(item, "    ").removeprefix("  ") for item in items)] if items else []


def make_agenda(results: ClassResults) -> Agenda:
    course, grades = results.course, results.grades.values()
    replaced = [each for each in results.all_entries if each.state == "replaced"]
    doubts = {name: current.submission.doubts for name, current in course.counting.items()}
    everybody = course.match([each.submission for each in course.everybody.values()]) if course.removed else Matches()
    return Agenda(
        questions=[*results.texts(), *_questions_about_grades(results)],
        notes=list_notes(results),
        replacements=list(map(_describe_replacement, replaced)),
        to_contact=[_message_about(g, results) for g in grades if could_not_be_graded(g) and not g.withheld],
        missing=[] if results.about_class else _missing_submissions(results, everybody),
        similar=_similar_submissions(results),
        from_partners=_scores_from_partners(results),
        settled={g.name: (*doubts[g.name], *g.choices) for g in grades if not g.reason},
        decisions=list_decisions(results),
        excused=list(dict.fromkeys(student.label for student in results.excused)),
        uncounted=results.uncounted,
        removed=[f"{name} ({names})" if (names := everybody.names(name)) else name for name in sorted(course.removed)],
        out=shlex.quote(shown_path(course.out)),
    )


def _describe_replacement(entry: GradebookEntry) -> str:
    grade = f"the uploaded {entry.last_uploaded:g}" if entry.is_unconfirmed else entry.grade or "no grade"
    return f"{entry.label}: {grade} by {entry.score:g}"


def _questions_about_grades(results: ClassResults) -> list[str]:
    """These come last, because another question may need a new class list, which may end an answer to these."""
    asked = [each for each in results.all_entries if each.state == "open"]
    reasons = sorted({each.why_by_name for each in asked}, reverse=True)
    return [_question_about([each for each in asked if each.why_by_name == reason], results) for reason in reasons]


def _question_about(asked: Sequence[GradebookEntry], results: ClassResults) -> str:
    out, first = shlex.quote(shown_path(results.course.out)), asked[0]
    names = [_name_for_commands(each, results) for each in asked]
    who = " ".join(names) if first.why_by_name or len(asked) == 1 else "--listed"
    reason = f"; {first.why_by_name}" if first.why_by_name else ""
    lines = [f"{first.label} has no score yet: {first.describe()}{reason}"]
    if len(asked) > 1:
        lines = [f"{len(asked)} students have no score yet, because their grades conflict{reason}"]
        lines += [f"  {each.label}: {each.describe()} (NAME: {name})" for each, name in zip(asked, names, strict=True)]
        lines.append("To answer for some of them, pass only their NAMEs")
    answers = [f"To upload the lab's score: `{PROGRAM} accept {out} {who}`"]
    if not all(each.is_about_upload for each in asked):
        answers.append(f"To keep the gradebook's grade: `{PROGRAM} keep {out} {who}`")
    lines += reversed(answers) if first.why_by_name else answers  # somebody has decided on these grades
    if any(each.is_about_upload or not each.grade for each in asked):
        lines.append(f"If the class list is not today's, pass a new one: `{PROGRAM} return {out} --roster FILE`")
    if twice := [each.label for each in asked if each.is_below_score and results.grades[each.submission].penalty]:
        lines.append(
            f"{listed(twice)} may pay twice: the lab's score includes its late penalty, and the platform may have "
            "deducted another one. If so, turn off one of the two"
        )
    return "\n".join(lines)


def _name_for_commands(entry: GradebookEntry, results: ClassResults) -> str:
    """The name of a submission stands for all its students."""
    if len(results.entries[entry.submission]) == 1:
        return entry.submission
    return shlex.quote(next(iter(entry.student.ids), entry.student.email or entry.student.name))


def _message_about(g: Grade, results: ClassResults) -> MessageToStudent:
    emails = tuple(student.email for student in results.course.matches.students.get(g.name, ()) if student.email)
    text = f"Your submission could not be graded: {(g.reason or first_failure(without_secrets(g))).rstrip('.')}."
    return MessageToStudent(g.name, g.names or g.student or g.name, emails, text)


def _missing_submissions(results: ClassResults, with_removed: Matches) -> list[MessageToStudent]:
    """The messages for the students to whom not even a removed submission can belong, and who are not excused."""
    course = results.course
    if not course.roster:
        return []
    listed_already = {
        *course.matches.in_doubt,
        *with_removed.submissions,
        *(student.who for student in results.excused),
    }
    text = f"We have not received your {course.grading.syllabus.piece.name}."
    messages = []
    for x in course.roster.students:
        if x.who not in listed_already and not course.matches.submissions.get(x.who):
            listed_already.add(x.who)
            messages.append(MessageToStudent("", x.label, (x.email,) if x.email else (), text))
    return messages


def _similar_submissions(results: ClassResults) -> list[Sequence[str]]:
    course, grading = results.course, results.course.grading
    outlines = {}
    for name, g in results.grades.items():
        if not is_of_test_student(g):
            outlines[name] = course.counting[name].submission.outlines_of(results.trials.pieces)
    groups = alike(outlines, grading.syllabus, grading.solution_outlines.values(), set(results.trials.tests.values()))
    return [group for group in groups if len({course.matches.owner(name) for name in group}) > 1]


def _scores_from_partners(results: ClassResults) -> list[str]:
    """A line for each submission whose score goes to students whom its file does not name."""
    matches = results.course.matches
    lines = []
    for name, g in results.grades.items():
        if g.final_score is not None and (partners := matches.partners(name)):
            group, authors = f"the group {partners[0].group_cell!r}", matches.authors(name)
            source = f"{_labels(authors)} of {group}" if authors else group
            lines.append(f"{_labels(partners)}: from {source} ({name})")
    return lines


def _labels(students: Iterable[Student]) -> str:
    return joined_names(list(dict.fromkeys(student.label for student in students)))
