"""The commands `remove`, `accept`, `keep` and `assign`, which store the staff's decisions."""

from __future__ import annotations

import shlex
from collections import defaultdict
from collections.abc import Collection, Mapping, Sequence
from dataclasses import replace

from labgrade.base.errors import GradingError
from labgrade.base.program import PROGRAM
from labgrade.base.spelling import letters
from labgrade.commands.grade import return_class
from labgrade.platforms.common import NOT_HANDED_IN, Status
from labgrade.platforms.gradescope import Submitter
from labgrade.results.attempts import ways_to_earlier_score
from labgrade.results.differences import Difference
from labgrade.results.file_questions import doubtful_work
from labgrade.results.grades import grade, pieces_in_question, why_withheld
from labgrade.results.student_history import Answer, StudentKey
from labgrade.results.upload_history import UploadHistory
from labgrade.store.folder_lock import mark_results_behind
from labgrade.store.graded_class import GradedClass
from labgrade.store.grades_folder import GradesFolder, read_grading
from labgrade.store.kept_roster import load_roster
from labgrade.students.lookup import Lookup
from labgrade.students.matching import find, match
from labgrade.students.readings import NameReader, choices
from labgrade.students.roster import Roster
from labgrade.students.student import Student
from labgrade.submissions.decisions import NOBODY
from labgrade.submissions.submission import Submission
from labrpc.harness.wording import listed, one_line, shown_path


def find_stored(folder: GradesFolder, texts: Sequence[str], roster: Roster | None) -> list[Submission]:
    """The submissions that a user calls `texts` (labgrade.students.matching.find), each once. Raises GradingError."""
    read_grading(folder.out)
    known = folder.submissions
    counting = [s for s in known.values() if not s.decisions.removed]
    matches = match(counting, roster)
    named = {}
    for text in texts:
        name = text if text in known else find(text, counting, matches)
        if name not in known:
            name = find(text, known.values(), match(known.values(), roster))
        if name not in known and letters(text) in matches.whole_names:
            raise GradingError(f"{one_line(text)} has no submission: name the file after this student, and `grade` it")
        if name not in known:
            raise GradingError(
                f"there is no submission {one_line(text)} in {folder.out}; there are {listed(list(known))}"
            )
        named[name] = known[name]
    return list(named.values())


def remove(folder: GradesFolder, names: Sequence[str]) -> None:
    """Leave submissions out of all results, until their files change or `regrade` names them.

    While the grader asks about a student's grade, only keep that grade: in version 1.6, `remove` was this answer.
    """
    roster = load_roster(folder.out)
    history = UploadHistory.read(folder.out)
    removed, unchanged = {}, []
    kept: dict[StudentKey, Difference] = {}
    for name, students in _with_named_students(folder, names, roster).items():
        s = folder.submissions[name]
        if asked := {key: x for key, x in history.differences_of(name, students).items() if x.state == "open"}:
            kept |= asked
            unchanged.append(s)
            folder.news.append(
                f"{name} was not removed, because its grade was in question; rerun the command to remove it"
            )
        else:
            removed[name] = s.deciding(removed=True, answered_status=_open_status(s, roster))
    if all(s.decisions.removed or name in removed for name, s in folder.submissions.items()):
        raise GradingError(f"no submission would be left: delete the folder {folder.out} instead")
    if removed:
        folder.news.append(f"removed {listed(list(removed))} from the results; `regrade` brings a submission back")
    _store_answer(folder, history, kept, "kept")
    return_class(folder, roster, [*removed.values(), *unchanged])


def keep(folder: GradesFolder, names: Sequence[str]) -> None:
    """Let the gradebook's grades of some students stay, although the lab has other scores."""
    roster = load_roster(folder.out)
    history = UploadHistory.read(folder.out)
    named = _with_named_students(folder, names, roster)
    kept: dict[StudentKey, Difference] = {}
    for name, students in named.items():
        differences = history.differences_of(name, students)
        if not differences:
            who = listed([student.label for student in students]) or name
            raise GradingError(
                f"the gradebook has no conflicting grade for {who}. If the gradebook has changed, "
                f"download it, and run `{PROGRAM} return {shlex.quote(shown_path(folder.out))} --roster FILE`"
            )
        kept |= differences
    if without_grade := [each for key, each in kept.items() if not history.has_grade_to_keep(key)]:
        raise GradingError(_no_grade_to_keep(without_grade, folder))
    _store_answer(folder, history, kept, "kept")
    return_class(folder, roster, [folder.submissions[name] for name in named])


def _no_grade_to_keep(differences: Sequence[Difference], folder: GradesFolder) -> str:
    out = shlex.quote(shown_path(folder.out))
    lines = [
        f"the class list has no grade to keep for {listed([each.student for each in differences])}",
        f"If you have uploaded a grade, pass a new class list that shows it: `{PROGRAM} return {out} --roster FILE`",
    ]
    if with_new_files := [each for each in differences if each.state in ("old list", "replaced")]:
        lines.append(ways_to_earlier_score(with_new_files, folder.submissions, out))
    return "\n".join(lines)


def answer_listed(folder: GradesFolder, answer: Answer) -> None:
    """Give one answer for all conflicting grades and lower scores, except for kept or cleared grades."""
    read_grading(folder.out)
    history = UploadHistory.read(folder.out)
    asked: dict[StudentKey, Difference] = {}
    skipped = []
    for key, difference in history.open_differences().items():
        if difference.is_listed and (answer == "replaced" or history.has_grade_to_keep(key)):
            asked[key] = difference
        else:
            skipped.append(difference.student)
    if skipped:
        folder.news.append(f"--listed skips {listed(skipped)}: use one of the commands in the question below")
    elif not asked:
        folder.news.append("there are no open questions about grades")
    _store_answer(folder, history, asked, answer)
    names = dict.fromkeys(difference.submission for difference in asked.values())
    return_class(folder, load_roster(folder.out), [folder.submissions[name] for name in names])


def _store_answer(
    folder: GradesFolder, history: UploadHistory, differences: Mapping[StudentKey, Difference], answer: Answer
) -> None:
    if not differences:
        return
    history.answer(differences, answer)
    mark_results_behind(folder.out)
    history.store(folder.out)
    for difference in differences.values():
        grade = difference.grade_to_replace
        kept = f"{grade} stays" if difference.grade else "the grade stays empty"
        outcome = kept if answer == "kept" else f"the lab's {difference.score} replaces {grade}{difference.caveat}"
        folder.news.append(f"{difference.student}: {outcome}")


def _with_named_students(folder: GradesFolder, texts: Sequence[str], roster: Roster | None) -> dict[str, list[Student]]:
    """Return the names of the submissions that a user calls `texts`, each with the students whom these texts name."""
    named: dict[str, list[Student]] = defaultdict(list)
    for text in texts:
        (s,) = find_stored(folder, [text], roster)
        named[s.name] += Lookup(roster).called(text) if roster else []
    return named


def accept(folder: GradesFolder, names: Sequence[str]) -> None:
    """Answer the open question of submissions with yes: confirm the files that were graded, or count a draft.

    Without such a question, let the lab's score replace the gradebook's grade. Without `names`, confirm the
    graded files of all submissions, and nothing else.
    """
    roster = load_roster(folder.out)
    named = _with_named_students(folder, names, roster)
    confirmed = _with_confirmed_files(folder, roster)
    history = UploadHistory.read(folder.out)
    accepted = []
    replaced: dict[StudentKey, Difference] = {}
    with_grades = []
    for name in named or confirmed:
        s = folder.submissions[name]
        if name in confirmed:
            accepted.append(confirmed[name])
        elif status := _open_status(s, roster):
            accepted.append(s.deciding(removed=False, answered_status=status))
        elif differences := history.differences_of(name, named[name]):
            replaced |= differences
            with_grades.append(s)
        elif not _was_accepted(s):  # otherwise this repeats a command that was stopped
            raise GradingError(
                f"{name} is neither a draft nor withdrawn in the class list, its files need no confirmation, "
                "and the gradebook has no conflicting grade: nothing to accept"
            )
    if accepted:
        folder.news.append(f"accepted {listed([s.name for s in accepted])}")
    if not names and history.open_differences():
        folder.news.append("--all confirms only files, and replaces no grade: the question about grades is still open")
    elif not (accepted or replaced):
        folder.news.append("nothing is left to accept" if names else "no files need confirmation")
    _store_answer(folder, history, replaced, "replaced")
    return_class(folder, roster, [*accepted, *with_grades])


def _was_accepted(s: Submission) -> bool:
    return any(map(s.is_chosen, s.work.values())) or bool(s.left_out and s.left_out.why == "choice")


def _with_confirmed_files(folder: GradesFolder, roster: Roster | None) -> dict[str, Submission]:
    """Return the submissions whose open question is about their graded files, each with the answer yes."""
    grading, tests = read_grading(folder.out)
    everybody = {graded.name: graded for graded in folder.renew((), grading, roster)}
    graded_class = GradedClass(folder.out, grading, tests, everybody, roster)
    confirmed = {}
    for graded in graded_class:
        s = graded.submission
        if s.left_out and s.left_out.why == "question":
            s = confirmed[s.name] = replace(s, left_out=replace(s.left_out, why="choice"))
        if not doubtful_work(s, graded_class.pieces):
            continue
        g = grade(graded_class, graded)
        if why_withheld(graded_class, graded, has_points=bool(g.score or g.penalty)):
            continue
        for work in s.work_on(pieces_in_question(s, g, grading)).values():
            s = confirmed[s.name] = s.choosing(work, work.files[0])
    return confirmed


def _open_status(s: Submission, roster: Roster | None) -> Status:
    """The status of a submission that is not handed in according to the platform; "" for any other one."""
    status = match([s], roster).status(s)
    return status if status in NOT_HANDED_IN else ""


def assign(folder: GradesFolder, name: str, student: str, submitter_text: str = "") -> None:
    """Decide that a submission is from the student with this ID, e-mail address or name, or from a platform's user.

    In a group from Gradescope, `submitter_text` names the member whom the student stands for. Raises GradingError.
    """
    roster = load_roster(folder.out)
    (s,) = find_stored(folder, [name], roster)
    called = Lookup(roster).called(student) if roster else []
    senders = _senders(s, roster, {student, *(x.canvas_id for x in called if x.canvas_id)})
    stored = folder.submissions
    if not senders.items() <= {decided for other in stored.values() for decided in other.decisions.senders}:
        folder.news.append(f"{listed(list(senders))} is now assigned to user {one_line(min(senders.values()))}")
        # An earlier decision about a file stays with the submission to which the file belonged then
        others = [x for x in stored.values() if x.name != s.name and senders.keys() & dict(x.decisions.senders)]
        changed = [s.deciding(assigned=""), *others]
        return_class(folder, roster, [_with_senders(x, senders) for x in changed])
        return
    read = NameReader(roster, stored.values())
    for file in read.unclear_files(s):
        if all(reading.platform for reading in read.remaining(file)):
            raise GradingError(
                f"{one_line(file)} is from the user {choices(read.remaining(file))}: specify one of these"
            )
    if not roster:
        raise GradingError(f"{folder.out} has no class list: pass one to `return` with --roster")
    submitter = _submitter_meant(s, Lookup(roster), submitter_text)
    if student == "nobody" and not called:
        if not (submitter and s.receipt and len(s.receipt.submitters) > 1):
            raise GradingError("`nobody` needs --for and a member of a group. To leave out a submission, use `remove`")
        folder.news.append(f"in {s.name}, {submitter.label} is left out from now on")
        return_class(folder, roster, [_with_answer(s, submitter, NOBODY)])
        return
    found = {x.who: x.label_with_row for x in called}
    if len(found) != 1:
        who = listed(list(found.values())) or "nobody in the class list"
        raise GradingError(f"{one_line(student)} matches {who}: specify the student's full ID, e-mail address or name")
    label = found.popitem()[1]
    if submitter:
        s = _with_answer(s, submitter, student)
        folder.news.append(f"in {s.name}, {submitter.label} is now matched to {label}")
    else:
        s = s.deciding(assigned=student)
        folder.news.append(f"{s.name} is now assigned to {label}")
    return_class(folder, roster, [s])


def _submitter_meant(s: Submission, lookup: Lookup, text: str) -> Submitter | None:
    """Return the unclear submitter from Gradescope whom `assign` is about; None if it is about the whole submission.

    `text` is the value of --for. Raises GradingError.
    """
    submitters = s.receipt.submitters if s.receipt else ()
    unclear = [submitter for submitter in submitters if not lookup.students_for(submitter, s)]
    if not unclear:
        if text:
            raise GradingError(
                f"--for requires a Gradescope submitter who is not in the class list, and {s.name} has none. "
                "To change a group, edit it on the platform, and download the submissions again"
            )
        return None

    if not text and len(unclear) > 1 and not s.decisions.partners:
        return None  # the student gets the score, and the question about each submitter stays open
    candidates = [submitter for submitter in unclear if not text or submitter.is_called(text)]
    if len(candidates) != 1:
        options = " or ".join(f"--for {shlex.quote(submitter.key)}" for submitter in unclear)
        raise GradingError(f"specify which submitter of {s.name} you mean: {options}")
    return candidates[0]


def _with_answer(s: Submission, submitter: Submitter, student: str) -> Submission:
    answers = dict(s.decisions.partners) | {submitter.key: student}
    return s.deciding(partners=tuple(answers.items()), assigned="")


def _with_senders(s: Submission, senders: dict[str, str]) -> Submission:
    return s.deciding(senders=tuple((dict(s.decisions.senders) | senders).items()))


def _senders(s: Submission, roster: Roster | None, users: Collection[str]) -> dict[str, str]:
    """Return the sender of each file with an ambiguous name, if exactly one reading of the name fits `users`.

    `users` may contain a platform's numbers, such as "3456", and whole senders, such as "team_12_3456".
    """
    reader = NameReader(roster, [])  # without earlier decisions, which the staff may correct
    senders = {}
    for path in s.paths:
        readings = reader.remaining(path.name)
        if len(readings) <= 1:
            continue
        platform_readings = [reading for reading in readings if reading.platform]
        matches = [reading for reading in platform_readings if reading.id in users or reading.sender in users]
        if len(matches) == 1:
            senders[path.name] = matches[0].sender
    return senders
