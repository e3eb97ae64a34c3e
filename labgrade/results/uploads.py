"""Return the grades of a class: write the pages and the files to upload, and say what is left for a person to do."""

from __future__ import annotations

import functools
import shlex
from collections import Counter, defaultdict
from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from pathlib import Path

from labgrade.base.policy import Grading
from labgrade.base.program import PROGRAM
from labgrade.base.scratch import update_file
from labgrade.platforms import PLATFORMS, platform_called
from labgrade.platforms.common import Platform
from labgrade.results import gradebooks
from labgrade.results.attempts import notes_on_reopened, questions_about_attempts
from labgrade.results.changes import WrittenScores, describe_changes, read_scores, with_new_scores
from labgrade.results.corrections import list_corrections
from labgrade.results.differences import Difference, questions_about, replacements
from labgrade.results.feedback_files import write_feedback
from labgrade.results.file_questions import question_about_left_out, question_after_trials
from labgrade.results.grades import Grade, has_score, is_finished, is_of_test_student, pieces_in_question
from labgrade.results.pages import write_pages
from labgrade.results.texts import (
    Agenda,
    Excused,
    agenda_lines,
    describe_grade,
    missing_submissions,
    scores_from_partners,
    ungraded_submissions,
)
from labgrade.results.upload_history import UploadHistory
from labgrade.store.folder_lock import mark_results_written
from labgrade.store.grades_folder import FEEDBACK, FEEDBACK_ZIP, PLATFORM_CSV, SCORES, disk_errors, own_file
from labgrade.students.lateness import notes_on_deadlines, questions_about_lateness
from labgrade.students.matches import Matches, joined_names
from labgrade.students.open_questions import open_question, questions_about_groups
from labgrade.students.roster import Roster
from labgrade.students.score_column import ScoreColumn
from labgrade.students.student import Student
from labgrade.students.unread_parts import question_about_list
from labgrade.submissions.similar_submissions import alike
from labgrade.submissions.submission import Submission
from labrpc.harness.wording import MAX_LISTED, counted, listed, shown_path


@dataclass(frozen=True)
class ClassResults:
    """The submissions that count, with their grades and their students."""

    grading: Grading
    submissions: Mapping[str, Submission]
    grades: Mapping[str, Grade]
    roster: Roster | None
    matches: Matches
    question_about_export: str = ""
    question_about_due: str = ""
    question_about_parts: str = ""  # while it is open, there is nothing to upload
    history: UploadHistory | None = None  # None in a folder of version 1.0, which cannot store decisions
    removed: Sequence[Submission] = ()
    changed_sources: Sequence[str] = ()  # labgrade.store.sources
    is_restored: bool = False  # whether the command has begun by restoring the folder's backup

    @property
    def differences(self) -> list[Difference]:
        return list(self.history.differences.values()) if self.history else []

    @property
    def final(self) -> list[Grade]:
        """The grades that students may see: nothing is missing or undecided, and it is clear whose they are."""
        settled = [g for g in self.grades.values() if is_finished(g) and not g.withheld]
        return [g for g in settled if not self.roster or g.name in self.matches.students]

    @property
    def excused(self) -> dict[Student, str]:
        """The students whom the class list excuses from the assignment, each with the cell that says so."""
        if not self.roster:
            return {}
        column = ScoreColumn(self.roster, self.grading.assignment)
        return {x: self.roster.cell(x.row, column.index) for x in self.roster.students if column.is_excused(x)}

    @property
    def reopened(self) -> list[str]:
        """The submissions whose students have got a new attempt, and have handed in nothing for it."""
        names = []
        for name, s in self.submissions.items():
            status = "" if s.is_newer_than_list else self.matches.status(s)
            is_draft = status == "draft" and s.decisions.answered_status != "draft"
            if status == "reopened" or (is_draft and self._had_score_before(name)):
                names.append(name)
        return names

    def _had_score_before(self, name: str) -> bool:
        return self.history is not None and any(map(self.history.had_score_before, self.matches.students[name]))

    @property
    def with_accepted_old_files(self) -> set[str]:
        """The submissions whose files the staff has accepted for a later attempt. They keep their own lateness."""
        if not (self.history and self.roster):
            return set()
        submissions = self.matches.by_student(self.roster, self.submissions)
        return {s.name for student, s in submissions.items() if self.history.has_accepted_old_files(student, s)}

    @functools.cached_property
    def without_grade(self) -> set[str]:
        """The submissions whose scores would reach no gradebook. The grader asks nothing about these scores."""
        names = {*self.reopened, *_excused(self).uncounted}
        for name in self.matches.strangers:
            if not open_question(self.submissions[name], self.matches, ""):  # its answer may name the student
                names.add(name)
        names |= {name for name, g in self.grades.items() if is_of_test_student(g)}
        names |= {each.submission for each in self.differences if each.is_waiting}
        names -= {each.submission for each in self.differences if each.state == "replaced"}
        return names


@dataclass
class _Upload:
    """The files that the staff must upload, and the notes and questions that the grader prints about them."""

    files: list[str] = field(default_factory=list)  # each file to upload, with its contents
    notes: list[str] = field(default_factory=list)  # a command prints the new ones, and `status` prints all
    questions: list[str] = field(default_factory=list)
    has_new_list: bool = False  # whether the command has got another class list than the last one
    platforms: list[Platform] = field(default_factory=list)  # those that get a file of their own, such as canvas.csv


def return_grades(
    out: Path, results: ClassResults, before: WrittenScores | None = None, answered: Collection[str] = ()
) -> list[str]:
    """Write the files for students and platforms. Return the lines for the terminal. Raises GradingError.

    `before` are the scores that the folder had when the command began. `answered` are the submissions that the
    command was about; the lines then leave out all other submissions whose scores have stayed the same.
    """
    out = Path(shown_path(out))
    matches, grades = results.matches, list(results.grades.values())
    pieces = results.grading.pieces_of({t.test: t.part for g in grades for t in g.tests})
    outlines = {g.name: results.submissions[g.name].outlines_of(pieces) for g in grades if not is_of_test_student(g)}
    parts = {t.part for g in grades for t in g.tests}
    similar = alike(outlines, results.grading.syllabus, results.grading.solution_outlines.values(), parts)
    optional = [own_file(out, name) for name in (SCORES, *PLATFORM_CSV.values(), FEEDBACK_ZIP)]
    with disk_errors(out):
        existing = [file for file in optional if file.exists()]
        upload = _Upload()
        if results.question_about_parts:
            _withdraw_scores(out, results)
        else:
            _write_scores(out, results, upload)
        differences = defaultdict(list)
        for difference in results.differences:
            differences[difference.submission].append(difference)
        submissions = [*results.submissions.values(), *results.removed]
        questions = [*matches.questions_for(out), *_questions(out, results), *upload.questions]
        questions[:0] = filter(None, [results.question_about_parts, results.question_about_due])
        agenda = Agenda(
            questions=[*questions, *_questions_about_grades(out, results)],
            to_contact=ungraded_submissions(grades, matches),
            missing=missing_submissions(results.roster, matches, results.grading.syllabus.piece, results.excused),
            similar=[group for group in similar if len({matches.owner(name) for name in group}) > 1],
            from_partners=scores_from_partners([g.name for g in grades if has_score(g)], matches),
            settled={g.name: (*results.submissions[g.name].doubts, *g.choices) for g in grades if not g.reason},
            corrections=list_corrections(out, submissions, results.roster, matches, pieces, results.history),
            changed_sources=results.changed_sources,
            differences=differences,
            excused=_excused(results),
        )
        if question := question_about_list(results.roster, out, results.grading):
            agenda = replace(agenda, questions=[f"no submission has a score yet: {question}"], missing=[])
        write_pages(out, grades, results.grading, agenda)
        _write_gradebook_notices(out, results, agenda)
        _write_feedback(out, results, agenda, upload)
        upload.notes += _notes_on_files_without_time(out, results)
        if penalty := results.grading.late_penalty:
            upload.notes += notes_on_deadlines(results.submissions.values(), matches, penalty, results.grading.deadline)
        new_notes = [_why_deleted(file, results) for file in existing if not file.exists()]
        new_notes += _keep_notes(out, results.history, upload.notes)
        mark_results_written(out)
    now = read_scores(out, results.roster)
    changes = describe_changes(before, now)
    ending = [
        f"{_summary_of_changes(results, before, now, changes)}; the class page is {out / 'index.html'}",
        *_request_for_answers(out, results, agenda),
        *_request_for_class_list(out, results, upload, is_first_upload=before is None),
        f"upload {'; then '.join(upload.files)}" if upload.files else "there is nothing to upload",
        *_pointer_to_status(out, agenda, upload),
    ]
    if answered:
        students = with_new_scores(before, now)
        grades = [g for g in grades if g.name in answered or any(x.label in students for x in matches.partners(g.name))]
        agenda = _agenda_about(grades, agenda, matches)
    lines = agenda_lines(agenda, grades)
    sections = {
        "notes": [*new_notes, *agenda.changed_sources],
        "changed scores": changes,
        "the upload replaces these grades": replacements(results.differences),
    }
    for title, items in sections.items():
        if items:
            lines += ["", f"{title}:", *(f"  {item}" for item in items)]
    return [*lines, "", *ending]


def _write_gradebook_notices(out: Path, results: ClassResults, agenda: Agenda) -> None:
    """If the lab's score may not count, say so in the feedback as text, and keep that notice for `explain`."""
    notices = {name: notice for name in results.grades if (notice := agenda.line_for_students(name))}
    for name, notice in notices.items():
        text = "\n".join(describe_grade(results.grades[name], results.grading.rule, about_gradebook=notice))
        update_file(out / name / "feedback.txt", f"{text}\n".encode(errors="replace"))
    if results.history:
        results.history.remarks = notices


def _keep_notes(out: Path, history: UploadHistory | None, notes: list[str]) -> list[str]:
    """Store the notes for `status`. Return those that the last command did not have."""
    if history is None:
        return notes
    new_notes = [note for note in notes if note not in history.notes]
    history.notes = notes
    history.store(out)
    return new_notes


def _summary_of_changes(
    results: ClassResults, before: WrittenScores | None, now: WrittenScores | None, changes: Sequence[str]
) -> str:
    if before is None or now is None:
        return "the results are written"
    if changes:
        return "scores have changed, as listed above"
    if results.is_restored:
        return "the earlier scores count again"
    if before.of_submissions.keys() == now.of_submissions.keys() and before.of_submissions != now.of_submissions:
        return "only scores that are not in the upload have changed"
    if set(before.without_row) != set(now.without_row) or (before.of_students is None) != (now.of_students is None):
        return "the upload now has different rows, but the lab's scores are unchanged"
    return "no score has changed"


def _request_for_answers(out: Path, results: ClassResults, agenda: Agenda) -> list[str]:
    if not agenda.questions:
        return []
    folder = shlex.quote(str(out))
    line = f"answer {counted(len(agenda.questions), 'question')} above before you upload"
    with_left_out = {name for name, s in results.submissions.items() if question_about_left_out(s, folder)}
    if len(about_files := with_left_out.union(_questions_about_files(out, results))) > 1:
        line += f"; `{PROGRAM} accept {folder} --all` confirms the graded files of all {len(about_files)}"
    return [line]


def _request_for_class_list(out: Path, results: ClassResults, upload: _Upload, *, is_first_upload: bool) -> list[str]:
    """Ask for a new class list if the upload may repeat grades that somebody has changed on the platform since.

    A new class list ends an answer that lowers a grade, unless the upload has come first.
    """
    roster = results.roster
    if upload.has_new_list or results.question_about_parts:
        return []
    if upload.platforms and not is_first_upload:
        platform = upload.platforms[0]
    elif roster and (roster.platform or ScoreColumn(roster, results.grading.assignment).exists):
        platform = roster.platform
    else:  # a list without grades protects none
        return []
    name = platform.list_name
    command = f"{PROGRAM} return {shlex.quote(str(out))} --roster FILE"
    if lowered := [each.student for each in results.differences if each.is_lowered]:
        return [
            f"upload the lower grade of {listed(lowered)} before you pass a new {name}; if you have done so, pass a "
            f"new one now, so that the next upload overwrites nothing: `{command}`"
        ]
    return [
        f"if a grade has changed on {platform.title or 'your platform'}, first pass a new {name}: `{command}`. "
        f"Otherwise {platform.risk_of_old_list}"
    ]


def _pointer_to_status(out: Path, agenda: Agenda, upload: _Upload) -> list[str]:
    counts = {"correction": len(agenda.corrections), "note": len(upload.notes)}
    contents = [counted(count, noun) for noun, count in counts.items() if count]
    return [f"`{PROGRAM} status {shlex.quote(str(out))}` lists {' and '.join(contents)}"] if contents else []


def _agenda_about(grades: list[Grade], agenda: Agenda, matches: Matches) -> Agenda:
    """Keep all open questions, and of the rest only what concerns some submissions."""
    return replace(
        agenda,
        to_contact=ungraded_submissions(grades, matches),
        missing=(),
        similar=[group for group in agenda.similar if any(g.name in group for g in grades)],
        from_partners=scores_from_partners([g.name for g in grades if has_score(g)], matches),
    )


def _why_deleted(file: Path, results: ClassResults) -> str:
    if results.question_about_parts:
        why = "it lacks the added parts"
    elif results.roster and results.roster.platform and file.suffix == ".csv":
        why = f"with the platform's own class list, {SCORES} replaces it"
    else:
        why = "it would be empty now"
    return f"deleted {file}, so that nobody uploads outdated results: {why}"


def _withdraw_scores(out: Path, results: ClassResults) -> None:
    """Delete the files with scores, and drop the questions about them. The staff's answers stay."""
    for name in (SCORES, *PLATFORM_CSV.values()):
        own_file(out, name).unlink(missing_ok=True)
    if results.history:
        results.history.differences = {}


def _write_scores(out: Path, results: ClassResults, upload: _Upload) -> None:
    """Write the files with scores that fit the class list."""
    roster = results.roster
    scores = {grade.name: grade for grade in results.final if has_score(grade)}
    if roster:
        _write_for_class_list(out, roster, results, scores, upload)
        if roster.platform:
            scores = {}  # scores.csv replaces the platforms' files, and a file without scores is deleted below
    grades, duplicates = _identify_by_number(results, scores)
    if duplicates:
        upload.questions.append(
            f"{listed(duplicates)} cannot be uploaded, because the same platform ID occurs twice: "
            "`remove` the older one"
        )
    kept = {each.submission for each in results.differences if each.state != "replaced"}
    grades = [grade for grade in grades if grade.name not in kept]
    if results.history:
        results.history.offer_by_submission(g for g in scores.values() if g.name not in kept)
        results.history.store(out)
    for platform in PLATFORMS:
        platform_grades = [grade for grade in grades if grade.platform == platform.name]
        file = own_file(out, PLATFORM_CSV[platform])
        contents, notes = gradebooks.write_for_platform(file, platform, platform_grades, results.grading)
        if contents:
            upload.files.append(f"{file}: {contents}")
            upload.platforms.append(platform)
        upload.notes += notes


def _identify_by_number(results: ClassResults, scores: Mapping[str, Grade]) -> tuple[list[Grade], list[str]]:
    """Return the grades that can be uploaded by number, and the names of the submissions that share a number.

    Without the platform's own class list, only the number in the name of an exported file identifies a student.
    """
    # Moodle gives a group's file the group's number, which may also be the number of an unrelated student.
    group_submissions = set()
    for name, submission in results.submissions.items():
        if submission.platform.numbers_groups and results.matches.is_named_after_group(name):
            group_submissions.add(name)
    number_counts = Counter((g.platform, g.id) for g in results.grades.values() if g.name not in group_submissions)
    grades = []
    duplicates = []
    for grade in scores.values():
        if not grade.id or grade.name in group_submissions:
            continue
        if results.submissions[grade.name].decisions.assigned:  # the staff's choice overrides the file's number
            continue
        if grade.platform and number_counts[grade.platform, grade.id] > 1:
            duplicates.append(grade.name)
        else:
            grades.append(grade)
    return grades, duplicates


def _write_for_class_list(
    out: Path, roster: Roster, results: ClassResults, scores: Mapping[str, Grade], upload: _Upload
) -> None:
    column, file = ScoreColumn(roster, results.grading.assignment), own_file(out, SCORES)
    cells, questions = gradebooks.scores_of_students(roster, column, results.matches, scores)
    upload.questions += questions
    if results.history and not results.history.is_gradebook(roster):
        results.history.differences = {}
        results.history.gradebook = ""
    elif results.history:
        submissions = results.matches.by_student(roster, results.submissions)
        upload.has_new_list = results.history.is_new_gradebook(roster)
        cells = results.history.plan_upload(roster, cells, column, results.matches, submissions)
        upload.notes += notes_on_reopened(results.differences, shlex.quote(str(out)))
        results.history.store(out)  # first, so that the folder knows each score that may reach the platform
    gradebooks.write_scores(file, roster, column, cells)
    for name in results.reopened:
        if reason := results.grades[name].withheld:
            upload.notes.append(f"{name} has no score yet: {reason}")
    upload.notes += _notes_on_excused(roster, results.excused)
    if not cells:
        return
    what = f"the scores of {counted(len({student.who for student in cells}), 'student')} in {column.title!r}"
    scales = {(g.max_score, g.max_in_class_list) for g in scores.values() if g.max_in_class_list}
    what += "".join(f", scaled from {old:g} to {new:g} points" for old, new in sorted(scales) if old != new)
    platform = roster.platform
    if not all(map(column.maximum, cells)):
        points = max(g.max_score for g in scores.values())
        what += f", out of the lab's {points:g} points"
        if platform:
            upload.questions.append(
                f"{roster.file} lacks the assignment's maximum, so the scores are out of {points:g}: download the "
                f"{platform.list_name} again, keep {platform.place_of_maximum}, and pass it to `return` with --roster"
            )
        else:
            what += f" (for another maximum, add {platform.place_of_maximum} to the class list)"
    if not platform and results.history and (earlier := platform_called(results.history.platform or "")):
        what += (
            f". {earlier.title} cannot import this file, because another class list has replaced its "
            f"{earlier.list_name}: first pass the {earlier.list_name} to `return` again"
        )
    upload.files.append(f"{file}: {what}")
    upload.notes += _notes_on_skipped_rows(platform, column, cells)
    if names := joined_names([student.label for student in gradebooks.with_unreadable_times(roster, cells)]):
        upload.notes.append(
            f"{platform.title} will skip the scores of {names}, because it cannot read the times in their rows. Tick "
            '"Allow updating records that have been modified more recently" when you upload, or use it in English'
        )


def _notes_on_files_without_time(out: Path, results: ClassResults) -> Iterator[str]:
    """Name the files, such as mailed ones, that count as on time because only a platform's uploads are marked late."""
    submissions = results.submissions.values()
    if not (results.grading.late_penalty and any(s.platform.marks_late_files for s in submissions)):
        return
    for s in submissions:
        if not (s.is_from_platform or s.late or s.known_timing or s.decisions.late is not None):
            command = f"{PROGRAM} return {shlex.quote(str(out))} --late {s.name}"
            yield f"{s.name} counts as on time, because its file has no time. If it was late, run `{command}`"


def _notes_on_skipped_rows(platform: Platform, column: ScoreColumn, cells: Mapping[Student, str]) -> list[str]:
    """Name the students whose scores the platform's import will skip."""
    lines = []
    if locked := joined_names([_with_identifier(student) for student in cells if column.is_locked(student)]):
        lines.append(
            f"{platform.title} will skip the scores of {locked}, because their grades are locked or overridden in its "
            "gradebook. Unlock them first, or their feedback will show another score than the gradebook"
        )
    return lines + platform.advice_on_zeros([_with_identifier(x) for x, cell in cells.items() if cell == "0"])


def _with_identifier(student: Student) -> str:
    return f"{student.label} ({student.participant})"


def _notes_on_excused(roster: Roster, excused: Mapping[Student, str]) -> list[str]:
    if not excused:
        return []
    names = joined_names([f"{student.label} ({cell})" for student, cell in excused.items()])
    advice = roster.platform.advice_on_excused(excused.values())
    return [f"no row and no feedback for {names}: {roster.file} excuses them from this assignment. {advice}"]


def _excused(results: ClassResults) -> Excused:
    excused = results.excused
    by_submission = {name: [x.label for x in xs if x in excused] for name, xs in results.matches.students.items()}
    return Excused(
        students=list(dict.fromkeys(f"{student.label} ({cell})" for student, cell in excused.items())),
        by_submission={name: labels for name, labels in by_submission.items() if labels},
        uncounted={name for name, xs in results.matches.students.items() if xs and all(x in excused for x in xs)},
    )


def _write_feedback(out: Path, results: ClassResults, agenda: Agenda, upload: _Upload) -> None:
    """Write the feedback files, and note which pages the staff must send by hand."""
    matches = results.matches
    in_question = {each.submission for each in results.differences if each.state == "open" and not each.is_shared}
    left_out = in_question.union(agenda.excused.uncounted)
    submissions = [results.submissions[grade.name] for grade in results.final if grade.name not in left_out]
    waiting = {each.submission for each in results.differences if each.is_waiting}
    to_upload = [] if results.question_about_parts else [s for s in submissions if s.name not in waiting]
    names_in_zip = write_feedback(out, submissions, to_upload, matches)
    if not names_in_zip:
        return
    upload.files.append(
        f"{own_file(out, FEEDBACK_ZIP)}: the feedback pages of {counted(len(names_in_zip), 'submission')}"
    )
    missing_names = [submission.name for submission in to_upload if submission.name not in names_in_zip]
    if missing_names:
        folder = own_file(out, FEEDBACK)
        upload.notes.append(f"the zip lacks {listed(missing_names)}: send the pages in {folder} yourself")
    # A platform gives a page to the whole group only if the group has handed the file in.
    names_with_partners = [name for name in names_in_zip if matches.partners(name)]
    if names := [name for name in names_with_partners if not matches.is_named_after_group(name)]:
        upload.notes.append(f"partners do not get the pages of {listed(names)} from the zip: send them yourself")


def _questions_about_files(out: Path, results: ClassResults) -> dict[str, str]:
    """The questions about choices that may have cost points, by name. Another question of a submission comes first."""
    questions = {}
    for name, g in results.grades.items():
        s = results.submissions[name]
        question = question_after_trials(s, pieces_in_question(s, g, results.grading), shlex.quote(str(out)))
        if question and g.withheld in ("", question) and name not in results.without_grade:
            questions[name] = question
    return questions


def _questions(out: Path, results: ClassResults) -> Iterator[str]:
    """Ask about submissions whose score is missing from the uploads, or may be wrong."""
    if results.question_about_export:
        yield results.question_about_export
    yield from questions_about_attempts(results.differences, results.submissions, shlex.quote(str(out)))
    unfinished = [name for name, grade in results.grades.items() if not is_finished(grade)]
    if unfinished:
        yield f"left out of the files to upload, because trials are missing: {listed(unfinished)}. `grade` them again"
    yield from _questions_about_withheld_scores(results)
    folder = shlex.quote(str(out))
    yield from filter(None, (question_about_left_out(s, folder) for s in results.submissions.values()))
    for name, question in _questions_about_files(out, results).items():
        if not results.grades[name].withheld:
            yield f"{name} keeps the score from an earlier release, but {question}"
    names = [name for name, submission in results.submissions.items() if _has_lost_its_files(submission)]
    if names:
        yield f"the files of {listed(names)} are gone, and their scores still count: `remove` any that should not"
    if results.grading.late_penalty:
        submissions = []
        unasked = results.without_grade.difference(results.reopened)  # an extension may change an earlier grade
        unasked |= results.with_accepted_old_files
        for name, grade in results.grades.items():
            if (grade.score or grade.penalty) and not grade.withheld and name not in unasked:
                submissions.append(results.submissions[name])
        yield from questions_about_lateness(
            submissions, results.matches, results.grading.late_penalty, folder, results.grading.deadline
        )
    yield from questions_about_groups(results.submissions.values(), results.matches)


def _questions_about_grades(out: Path, results: ClassResults) -> list[str]:
    """These come last, because another question may need a new class list, which would end an answer to these."""
    questions = questions_about(results.differences, shlex.quote(str(out)))
    asked = [each for each in results.differences if each.state == "open" and each.is_listed]
    if any(results.grades[each.submission].penalty for each in asked):
        questions[-1] += (
            "\nThe lab's scores include its late penalty: if the platform has one too, students are penalised twice"
        )
    return questions


def _questions_about_withheld_scores(results: ClassResults) -> Iterator[str]:
    """Ask once for each reason why scores are withheld."""
    names_by_reason = defaultdict(list)
    for grade in results.grades.values():
        if grade.withheld and grade.name not in results.without_grade:
            names_by_reason[grade.withheld].append(grade.name)
    for reason, names in names_by_reason.items():
        verb = "has" if len(names) == 1 else "have"
        most = len(names) if "NAME" in reason else MAX_LISTED  # the staff needs each name for its answer
        yield f"{listed(names, most)} {verb} no score yet: {reason}"


def _has_lost_its_files(submission: Submission) -> bool:
    """Whether a submission's files are gone, although the folder that contained them still exists."""
    return submission.path.parent.is_dir() and not submission.files_on_disk()
