"""Notes for the staff: work that is left to do by hand, and facts that explain why a row is missing.

A note never stands for a doubt about a score. labgrade.results.doubts has those.
"""

import hashlib
import shlex
from collections.abc import Iterator, Sequence
from dataclasses import replace

from labgrade.base.program import PROGRAM
from labgrade.base.spelling import letters, words
from labgrade.results.class_results import ClassResults
from labgrade.results.late_work import WITHOUT_TIME
from labgrade.store.class_lists import Row
from labgrade.store.course import Course
from labgrade.store.policy_file import note_on_edited_policy
from labgrade.students.matches import joined_names
from labgrade.students.student import Student
from labwatch.wording import listed, shown_path, whole_path


def list_notes(results: ClassResults) -> list[str]:
    course = results.course
    out = shlex.quote(shown_path(course.out))
    return [
        *notes_on_edited_files(course),
        *_on_groups(course, out),
        *_on_lateness(results, out),
        *_on_missing_rows(results, out),
        *_on_skipped_rows(results),
        *_on_withdrawn_scores(results),
    ]


def notes_on_edited_files(course: Course) -> Iterator[str]:
    """The folder works with its own copies, so that a half-finished edit changes no score."""
    yield from filter(None, [note_on_edited_policy(course.folder.settings, course.out)])
    for option in ("--roster", "--groups"):
        lists = course.folder.lists.newest_first(is_groups=option == "--groups")
        if not lists:
            continue
        kept = lists[0]
        if kept.path.parent == course.out or not kept.path.is_file():
            continue
        try:
            with kept.path.open("rb") as file:
                digest = hashlib.file_digest(file, "sha256").hexdigest()
        except OSError:  # another member of the staff may have passed it
            continue
        if digest != kept.digest:
            command = shlex.join(["return", shown_path(course.out), option, shown_path(kept.path)])
            yield f"{whole_path(shown_path(kept.path))} has changed. To apply the change: `{PROGRAM} {command}`"


def _on_groups(course: Course, out: str) -> Iterator[str]:
    roster, matches = course.roster, course.matches
    if not roster:
        return
    if not roster.is_group_work:
        with_files = {student.group for students in matches.students.values() for student in students}
        teams = [team for group, team in roster.index.teams.items() if group in with_files]
        if any(not matches.submissions.get(member.who) for team in teams for member in team):
            title = next(roster.titles[c] for c, kind in roster.columns.items() if kind == "group")
            yield (
                f"students who handed in nothing get no score from their group in {roster.file}. If this is group "
                f"work: `{PROGRAM} return {out} --column {shlex.quote(f'{title}=Group')}`"
            )
    names = []
    for name, current in course.counting.items():
        s, authors = current.submission, matches.authors(name)
        if not s.platform or s.platform.numbers_groups:  # a group's file cannot pass for one student's
            continue
        if s.assigned or matches.is_named_after_group(name):  # its owners are known
            continue
        if authors and not any(_is_spelled(student, s.student) for student in authors):
            names.append(name)
    if names:  # Canvas gives a group's file the group's name and one member's number, and its gradebook has no groups
        yield (
            f"{listed(names)}: the file is not named after the student. If it is named after a group, give all "
            f"members the score: `{PROGRAM} return {out} --groups FILE`"
        )


def _is_spelled(student: Student, name: str) -> bool:
    """Whether a name in a file from Canvas is a student's. Only Canvas's own list must have all of its words."""
    if student.canvas_id and student.name:
        return letters(name) in map("".join, replace(student, ids=(), email="").names_in_files)
    return not student.name or any(word in letters(name) for word in words(student.name))


def _on_lateness(results: ClassResults, out: str) -> Iterator[str]:
    penalty = results.course.grading.late_penalty
    if not penalty:
        return
    without_time, with_two_deadlines = [], []
    for name, each in results.lateness.items():
        if each is WITHOUT_TIME and results.grades[name].final_score:
            without_time.append(name)
        elif each.other_delay and each.other_delay.least_cost(penalty) > each.delay.least_cost(penalty):
            with_two_deadlines.append(name)
    if without_time:
        name = without_time[0] if len(without_time) == 1 else "NAME"
        yield (
            f"on time, because nothing shows a time of submission: {listed(without_time)}. For late work: "
            f"`{PROGRAM} return {out} --late {name}`"
        )
    rows = (each.rows for attempts in results.attempts.values() for each in attempts)
    if lasting := [own[0].student.label for own in rows if _has_emptied_extension(own)]:
        yield (
            f"an extension from an earlier class list still counts for {listed(lasting)}. To revoke it, write the "
            "usual deadline into the cell"
        )
    if with_two_deadlines:
        yield (
            f"the policy, the platform or the members have different deadlines for {listed(with_two_deadlines)}, and "
            "the latest one counts"
        )


def _has_emptied_extension(rows: Sequence[Row]) -> bool:
    newest, *older = rows
    has_column = "extension" in newest.roster.columns.values()
    return has_column and not newest.student.extension and any(row.student.extension for row in older)


def _on_missing_rows(results: ClassResults, out: str) -> Iterator[str]:
    roster, column = results.course.roster, results.course.column
    if not (roster and column):
        return
    if results.excused:
        cells = {student.label: roster.cell(student.row, column.index) for student in results.excused}
        names = listed([f"{label} ({cell})" for label, cell in cells.items()])
        advice = roster.platform.advice_on_excused(cells.values())
        yield f"no row and no feedback for {names}: {roster.file} excuses them from this assignment. {advice}"
    if kept := [f"{each.label} ({each.grade or 'none'})" for each in results.all_entries if each.state == "kept"]:
        yield f"no row, because the gradebook's grade counts: {listed(kept)}"
    reopened = [each for each in results.all_entries if each.state == "reopened"]
    if reopened:
        yield f"no row for a reopened attempt, until the student hands in again: {listed([x.label for x in reopened])}"
    for each in reopened:
        if each.last_uploaded != each.score:
            yield (
                f"{each.label}'s score of {each.score:g} has not been in the upload. Enter it in Moodle's gradebook, "
                "or put it on the reopened attempt, which automatic attempts would use up: "
                f"`{PROGRAM} accept {out} {each.submission}`"
            )


def _on_skipped_rows(results: ClassResults) -> Iterator[str]:
    """Name the students whose rows the platform's import will skip."""
    roster, column = results.course.roster, results.course.column
    scores = {each.student: each.score for each in results.all_entries if each.has_row or each.state == "uploaded"}
    if not (roster and column and scores):
        return
    platform = roster.platform
    if locked := joined_names([_with_identifier(student) for student in scores if column.is_locked(student)]):
        yield (
            f"{platform.title} will skip the scores of {locked}, because their grades are locked or overridden in its "
            "gradebook. Unlock them first, or their feedback will show another score than the gradebook"
        )
    yield from platform.advice_on_zeros([_with_identifier(student) for student, score in scores.items() if not score])
    earlier = next((other.platform for _, other in results.course.lists.lists if other.platform), None)
    if earlier and not platform:
        yield f"{earlier.title} cannot import scores.csv, because {roster.file} is newer than its {earlier.list_name}"


def _on_withdrawn_scores(results: ClassResults) -> Iterator[str]:
    """A submission may have been removed, taken back or assigned to somebody else after the import of its score."""
    course, names = results.course, {}
    if not course.roster:
        return
    for student in course.roster.students:
        own = course.matches.submissions.get(student.who, ())
        has_score_or_question = any(results.entries[name] or name in results.questions for name in own)
        is_zero = course.column and course.column.grade(student) == "0"  # as the staff enters it for missing work
        is_withdrawn = results.rules.has_uploaded_grade(student) and not has_score_or_question
        if is_withdrawn and not is_zero and not results.about_class:
            names[student.who] = student.label
    if names:
        yield (
            f"the gradebook still has the uploaded scores of {joined_names(list(names.values()))}, which no longer "
            "count. An upload clears no grade, so change these on the platform"
        )


def _with_identifier(student: Student) -> str:
    return f"{student.label} ({student.participant})"
