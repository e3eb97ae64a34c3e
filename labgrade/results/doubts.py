"""The questions about a submission. While one is open, the submission has no score, no row and no feedback.

The staff sees only the first question about each submission, because its answer may settle the others.
"""

import shlex
from collections.abc import Iterable, Iterator, Sequence

from labgrade.base.questions import Answer, Question, grade_new_download, pass_new_list, take_back
from labgrade.platforms.common import NOT_HANDED_IN
from labgrade.results.attempts import Attempts, topic_of_attempt
from labgrade.results.grades import Grade, describe_doubt, is_finished, is_of_test_student, uploaded_names
from labgrade.results.hidden_reads import question_about_hidden_reads
from labgrade.results.late_work import NO_TIME
from labgrade.results.version_doubts import ACCEPT, CHOOSE, about_versions
from labgrade.store.course import Course
from labgrade.store.current_files import Current
from labgrade.store.decisions import DIGITS, Choose, Correct, Late
from labgrade.store.graded_class import GradedClass
from labgrade.students.lateness import DECIDE, Lateness
from labgrade.students.roster_columns import title_key
from labwatch.wording import listed, one_line

RUN_TRIALS = Answer("To run them", "grade --out {out}")


def first_open(course: Course, current: Current, questions: Iterable[Question]) -> Question | None:
    return next((each for each in questions if not (each.topic and course.is_confirmed(current, each.topic))), None)


def about_column(course: Course) -> Question | None:
    """Ask if the class list is for another assignment than the uploads, unless the staff has named its column."""
    column, current = course.column, course.lists.current
    uploaded = {upload.column for upload in course.folder.uploads if upload.rows} - {""}
    if not (column and current and column.assignment):  # no list names an assignment
        return None
    if not uploaded or column.assignment in uploaded:  # no upload contradicts the list
        return None
    if column.title == course.grading.assignment or title_key(column.title) in course.decisions.meanings.columns:
        return None
    answers = (
        take_back("If it is the wrong list", course.kept_list.id),
        Answer("If the scores belong there", "return {out} --column", shlex.quote(f"{one_line(column.title)}=Score")),
    )
    problem = f"{current.roster.file} has {one_line(column.title)!r}, but earlier uploads were for another assignment"
    return Question(problem, answers)


def about_inputs(course: Course, current: Current, attempts: Sequence[Attempts]) -> Iterator[Question]:
    """Ask whose files these are, and whether they are the ones to grade. No trial is needed for that."""
    yield from course.matches.questions.get(current.name, ())
    yield from about_versions(course, current, attempts)
    yield from _about_status(course, current, attempts)
    for row in (each.now.student for each in attempts if each.has_newer_files):
        answers = [
            grade_new_download("Download the submissions again, and grade them"),
            Answer("If the student has handed in the same files again", ACCEPT),
        ]
        if not row.status:  # the staff has written the time
            if course.decisions.about(current.name, current.upload.content, Late):
                continue
            answers.append(Answer("If you have only corrected the time", "return {out} {late}"))
        problem = "the class list has an attempt that is newer than the files"
        yield Question(problem, tuple(answers), topic_of_attempt(row))


def _about_status(course: Course, current: Current, attempts: Sequence[Attempts]) -> Iterator[Question]:
    status, platform = course.matches.status(current.submission), current.upload.platform
    new_list = pass_new_list(f"If the student has submitted since, pass a new {platform.list_name}")
    if status == "reopened" and current.earlier_dates and any(each.is_list_older for each in attempts):
        yield Question(f"the files are newer than the {platform.list_name}, whose status is 'reopened'", (new_list,))
    if status in NOT_HANDED_IN and not is_waiting(course, current, attempts):
        accept = Answer("To count these files", ACCEPT)
        answers = accept, Answer("To leave them out", "remove {out} {names}"), new_list
        if any(each.is_list_older for each in attempts):
            answers = new_list, *answers[:2]
        elif earlier := _earlier_files(course, current):
            answers = Answer("To count the earlier files", CHOOSE, earlier), accept, new_list
        problem = f"the status in {platform.title}'s {platform.list_name} is {status!r}"
        yield Question(problem, answers, status)
    if status == "submitted" and current.is_earlier and any(each.was_draft for each in attempts):
        problem = "earlier files count in place of a draft, which the student has submitted since"
        choices = Answer("To grade it", CHOOSE, current.digest), Answer("To stay with the earlier files", ACCEPT)
        yield Question(problem, choices, "earlier files")


def _earlier_files(course: Course, current: Current) -> str:
    """The digest of the files that counted before the last upload; "" if there are none."""
    for s in reversed(current.versions):
        if s.content != current.upload.content:
            correction = course.decisions.latest(s.name, s.content, Correct)
            return correction.instead if correction else s.content[:DIGITS]
    return ""


def is_waiting(course: Course, current: Current, attempts: Sequence[Attempts]) -> bool:
    """Whether the graded files belong to a closed attempt, and the student has not submitted her next one."""
    status = course.matches.status(current.submission)
    if status != "draft" or course.is_confirmed(current, status):
        return status == "reopened"
    if current.is_earlier:
        return True
    return any(each.of_files and each.of_files is not each.now for each in attempts)


def about_score(
    course: Course, current: Current, graded_class: GradedClass, g: Grade, lateness: Lateness
) -> Iterator[Question]:
    """Ask about the trials, and about each doubt that turns out to decide points."""
    s, grading = current.submission, course.grading
    graded = graded_class.submissions[current.name]
    for piece, work in s.work_on(graded_class.pieces).items():
        if work.others and not work.files:
            problem = f"its {piece.name} may be in {listed(uploaded_names(s, work.others))}"
            yield Question(problem, (Answer("To choose", CHOOSE, "FILE"),))
    lacks_hunt = grading.hunt_cost and graded_class.missing_trials(graded, "hunt")
    needs_trials = not is_finished(g) or lacks_hunt or graded_class.missing_trials(graded, "scenarios")
    must_run = needs_trials or graded.outdated
    if must_run and not s.kept_copy:
        answer = grade_new_download("Pass the download again")
        yield Question("trials must run, but an earlier version of the lab has kept no copy of the files", (answer,))
    if graded.outdated:
        yield Question(f"the trials must run again, because {graded.outdated}", (RUN_TRIALS,))
    if needs_trials:
        yield Question("trials are missing", (RUN_TRIALS,))
    if not g.reason:
        yield from _about_choices(course, current, graded_class, g)
        if question := question_about_hidden_reads(graded, grading):
            yield question
    is_asked_for_all = lateness.question == NO_TIME  # that answer also holds for a later regrade of work without points
    has_known_cost = lateness.delay.has_known_cost(grading.late_penalty)
    may_cost_points = g.score or g.penalty or is_asked_for_all
    if may_cost_points and not has_known_cost and not is_of_test_student(g):
        yield lateness.question
    former = (current.correction or current.upload).former_score
    if former is not None and former != g.score:
        answers = (Answer("To count today's score", ACCEPT), *(DECIDE if grading.late_penalty else ()))
        problem = f"an earlier version of the lab gave {former:g} points, and today's rules give {g.score:g}"
        yield Question(problem, answers, "converted score")


def _about_choices(course: Course, current: Current, graded_class: GradedClass, g: Grade) -> Iterator[Question]:
    """No rule can tell a student's work from a backup in every layout, so the file in the documented place runs.

    If it gets all points, another file could not do better. An unchanged file of the lab is always in question,
    because a reference solution would earn points for no work. So is a file that the student may have replaced.
    """
    if not g.choices:
        return
    s = current.submission
    hunted_parts = {found.part for found in g.hunted if found.cost}
    losses = {t.test: t.part for t in g.tests if t.score < t.max_score or t.part in hunted_parts}
    with_losses = course.grading.pieces_of(losses) if losses else []
    chosen = {each.file for each in course.decisions.about(s.name, s.content, Choose)}
    doubts, is_untouched, is_left_over = [], False, False
    for piece, work in s.work_on(graded_class.pieces).items():
        doubt = describe_doubt(s, piece, work)
        may_be_old = current.may_be_left_over(piece.key)
        if not doubt or work.files[0] in chosen:  # the file is certain, or the staff has chosen it
            continue
        if piece in with_losses or work.is_untouched or may_be_old:
            doubts.append(doubt)
            is_untouched |= work.is_untouched
            is_left_over |= may_be_old
    if doubts:
        reason = "a later download has added files to its folder" if is_left_over else "it has lost points"
        problem = ". ".join(doubts) if is_untouched else f"{reason}, and {'. '.join(doubts)}"
        answers = Answer("To confirm this", ACCEPT), Answer("To choose another file", CHOOSE, "FILE")
        yield Question(problem, answers, f"choice in {s.content[:DIGITS]}")
