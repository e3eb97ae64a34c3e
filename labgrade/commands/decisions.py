"""`accept`, `keep`, `assign`, `remove`, `--late` and `--on-time`. Each only adds entries to `decisions.toml`."""

import argparse
import re
import shlex
from collections.abc import Collection, Sequence

from labgrade.base.delay import describe_hours
from labgrade.base.errors import GradingError
from labgrade.base.program import PROGRAM
from labgrade.commands.folder import for_changing, save_and_publish
from labgrade.platforms.common import NOT_HANDED_IN
from labgrade.platforms.gradescope import Submitter
from labgrade.results.class_results import ClassResults, Doubts
from labgrade.results.upload.rules import GradebookEntry
from labgrade.store.course import Course
from labgrade.store.decisions import DIGITS, Assign, Confirm, ConfirmAll, Keep, Late, OnTime, Remove, Replace, Sender
from labgrade.students.lookup import Lookup
from labgrade.students.matching import NOBODY
from labgrade.students.readings import NameReader, choices
from labgrade.submissions.submission import Submission
from labwatch.wording import listed, one_line, shown_path


def remove(options: argparse.Namespace) -> None:
    """Leave submissions out of all results, until their files change or `regrade` names them."""
    with for_changing(options.out) as folder:
        course = Course(folder)
        named = {current.name: current for current in map(course.find, options.names)}
        if course.removed.union(named) >= course.everybody.keys():
            raise GradingError(f"no submission would be left: delete the folder {folder.out} instead")
        for name, current in named.items():
            if name not in course.removed:
                folder.decisions.add(Remove(name, current.digest, course.status(current) in NOT_HANDED_IN))
        news = f"removed {listed(list(named))} from the results; `regrade` brings a submission back"
        save_and_publish(course.updated(), [news], about=named)


def accept(options: argparse.Namespace) -> None:
    """Answer the open question about some submissions with yes, or else let their scores replace the grades."""
    if [bool(options.names), options.listed, options.lateness].count(True) != 1:
        raise GradingError("accept requires exactly one of: submission names, --listed, --lateness")
    with for_changing(options.out) as folder:
        results = ClassResults(Course(folder))
        course, news = results.course, []
        confirmed, entries = _named_answers(results, options.names)
        if options.listed:
            entries = _listed_entries(results)
        for name in confirmed:
            folder.decisions.add(Confirm(name, course.counting[name].digest, results.questions[name].topic))
        if confirmed:
            news.append(f"accepted {listed(confirmed)}")
        if options.lateness:
            for topic in sorted({each.topic for each in results.questions.values() if each.is_for_all}):
                folder.decisions.add(ConfirmAll(topic))
                news.append(f"accepted: {topic}")
        for each in entries:
            column, date = results.rules.assignment, results.rules.list_date
            folder.decisions.add(Replace(each.key, each.grade, each.score, each.label, column, date))
        if not (news or entries):
            news.append("nothing is left to accept")
        save_and_publish(course, news, about={*confirmed, *(each.submission for each in entries)})


def _named_answers(results: ClassResults, texts: Sequence[str]) -> tuple[list[str], list[GradebookEntry]]:
    """Return the submissions whose question `accept` answers, and the grades that it replaces."""
    course = results.course
    confirmed, entries = [], []
    for text in texts:
        current = course.find(text)
        name, question = current.name, results.questions.get(current.name)
        own = results.entries_called(text)
        if question and question.topic:
            confirmed.append(name)
        elif question:
            raise GradingError(f"`accept` does not answer this question. {question.text_for([name], course.out)}")
        elif asked := [each for each in own if each.state == "open"]:
            entries += asked
        elif without_row := [each for each in own if each.state in ("kept", "reopened")]:
            entries += without_row
        elif any(isinstance(each.answer, Replace) for each in own):
            continue  # this repeats a command
        elif not course.decisions.about(name, current.upload.content, Confirm):
            raise GradingError(f"there is no question about {name}, and no conflicting grade: nothing to accept")
    return list(dict.fromkeys(confirmed)), list(dict.fromkeys(entries))


def keep(options: argparse.Namespace) -> None:
    """Let the gradebook's grades of some students stay, although the lab has other scores."""
    if bool(options.names) == options.listed:
        raise GradingError("keep requires either submission names or --listed")
    with for_changing(options.out) as folder:
        results = ClassResults(Course(folder))
        entries = [each for each in _listed_entries(results) if not each.is_about_upload] if options.listed else []
        for text in options.names:
            entries += _entries_to_keep(results, text)
        news = []
        for each in dict.fromkeys(entries):
            folder.decisions.add(Keep(each.key, each.grade, each.score, each.label, results.rules.assignment))
            news.append(f"{each.label}: {f'{one_line(each.grade)} stays' if each.grade else 'the grade stays empty'}")
        about = {each.submission for each in entries}
        save_and_publish(results.course, news or ["there is no grade to keep"], about)


def _entries_to_keep(results: ClassResults, text: str) -> list[GradebookEntry]:
    course = results.course
    name = course.find(text).name
    if question := results.questions.get(name):
        raise GradingError(f"first answer this question. {question.text_for([name], course.out)}")
    own = [each for each in results.entries_called(text) if each.has_grade_to_keep]
    if not own:
        raise GradingError(
            f"the class list has no conflicting grade for {course.matches.names(name) or name}. If the gradebook has "
            f"changed, download it, and run `{PROGRAM} return {shlex.quote(shown_path(course.out))} --roster FILE`"
        )
    return [each for each in own if each.state == "open"] or own


def _listed_entries(results: ClassResults) -> list[GradebookEntry]:
    return [each for each in results.all_entries if each.state == "open" and not each.why_by_name]


def decide_lateness(course: Course, late: Sequence[str], on_time: Sequence[str]) -> dict[str, str]:
    """Apply the values of `--late` and `--on-time`. Return a confirmation for each submission."""
    hours = {course.find(text).name: amount for text, amount in map(_split_hours, late)}
    punctual = {course.find(text).name for text in on_time}
    if both := punctual & hours.keys():
        raise GradingError(f"--late {min(both)} and --on-time {min(both)} contradict each other")
    if not (hours or punctual):
        return {}
    doubts, news = Doubts(course), {}
    for name in (*hours, *sorted(punctual)):
        current = course.everybody[name]
        files, attempts = current.timed.content[:DIGITS], doubts.attempts.get(name, ())
        extension = doubts.late_work.extension(current, attempts)
        course.decisions.add(OnTime(name, files) if name in punctual else Late(name, files, hours[name], extension))
        news[name] = (
            f"the present files of {name} count as {'on time' if name in punctual else describe_hours(hours[name])}"
        )
    return news


def _split_hours(text: str) -> tuple[str, float | None]:
    """Read NAME or NAME=HOURS."""
    name, _, written = text.rpartition("=")
    if not name:
        return text, None
    hours = float(written.replace(",", ".")) if re.fullmatch(r"\d{1,5}([.,]\d+)?", written.strip()) else 0
    if not hours:
        raise GradingError(f"--late {text}: write the hours as a number above 0, as in {name}=26.5, or use --on-time")
    return name, hours


def assign(options: argparse.Namespace) -> None:
    """Decide that a submission is from a student of the class list, or from a platform's user."""
    with for_changing(options.out) as folder:
        course = Course(folder)
        s = course.find(options.name).submission
        news = _assign_to_user(course, s, options.student) or _assign_to_student(
            course, s, options.student, options.submitter
        )
        save_and_publish(course.updated(), [news], about=[s.name])


def _assign_to_user(course: Course, s: Submission, text: str) -> str:
    """Choose among the readings of a file's name. Return a confirmation, or "" if the text is about none."""
    called = Lookup(course.roster).called(text) if course.roster else []
    senders = _senders(course, s, {text, *(x.canvas_id for x in called if x.canvas_id)})
    for file, user in senders.items():
        course.decisions.add(Sender(file, user))
    if senders:
        return f"{listed(list(senders))} is now assigned to user {one_line(min(senders.values()))}"
    for file in course.reader.unclear_files(s):
        readings = course.reader.remaining(file)
        if all(reading.platform for reading in readings):
            raise GradingError(f"{one_line(file)} is from the user {choices(readings)}: specify one of these")
    return ""


def _senders(course: Course, s: Submission, users: Collection[str]) -> dict[str, str]:
    """Return the sender of each file with an ambiguous name, if exactly one reading of the name fits `users`.

    `users` may contain a platform's numbers, such as "3456", and whole senders, such as "team_12_3456".
    """
    reader = NameReader(course.roster, {})  # without earlier decisions, which the staff may correct
    senders = {}
    for path in s.paths:
        readings = reader.remaining(path.name)
        fitting = [x for x in readings if x.platform and (x.id in users or x.sender in users)]
        if len(readings) > 1 and len(fitting) == 1:
            senders[path.name] = fitting[0].sender
    return senders


def _assign_to_student(course: Course, s: Submission, text: str, member: str) -> str:
    """In a group from Gradescope, `member` names the submitter whom the student stands for. Return a confirmation."""
    if not course.roster:
        raise GradingError(f"{course.out} has no class list: pass one to `return` with --roster")
    lookup = Lookup(course.roster)
    submitter = _submitter_meant(s, lookup, member)
    found = {x.who: x.label_with_row for x in lookup.called(text)}
    if text == NOBODY and not found:
        if not (submitter and s.receipt and len(s.receipt.submitters) > 1):
            raise GradingError("`nobody` needs --for and a member of a group. To leave out a submission, use `remove`")
        course.decisions.add(Assign(s.name, NOBODY, submitter.key))
        return f"in {s.name}, {submitter.label} is left out from now on"
    if len(found) != 1:
        who = listed(list(found.values())) or "nobody in the class list"
        raise GradingError(f"{one_line(text)} matches {who}: specify the student's full ID, e-mail address or name")
    (label,) = found.values()
    submitters = s.receipt.submitters if s.receipt and not submitter else ()
    known = tuple(filter(None, (each for x in submitters for each in (x.name, x.key))))
    course.decisions.add(Assign(s.name, text, submitter.key if submitter else "", known))
    return (
        f"in {s.name}, {submitter.label} is now matched to {label}"
        if submitter
        else f"{s.name} is now assigned to {label}"
    )


def _submitter_meant(s: Submission, lookup: Lookup, text: str) -> Submitter | None:
    """Return the unclear submitter from Gradescope whom `assign` is about; None if it is about the whole submission.

    `text` is the value of --for. Raises GradingError.
    """
    submitters = s.receipt.submitters if s.receipt else ()
    unclear = [submitter for submitter in submitters if not lookup.students_for(submitter)]
    if not unclear:
        if text:
            raise GradingError(
                f"--for requires a Gradescope submitter who is not in the class list, and {s.name} has none. "
                "To change a group, edit it on the platform, and download the submissions again"
            )
        return None

    if not text and len(unclear) > 1 and not s.partners:
        return None  # the student gets the score, and the question about each submitter stays open
    candidates = [submitter for submitter in unclear if not text or submitter.is_called(text)]
    if len(candidates) != 1:
        options = " or ".join(f"--for {shlex.quote(submitter.key)}" for submitter in unclear)
        raise GradingError(f"specify which submitter of {s.name} you mean: {options}")
    return candidates[0]
