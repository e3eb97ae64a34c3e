"""The questions about which version of a submission counts. labgrade.store.current_files finds the candidates."""

from collections.abc import Iterator, Sequence

from labgrade.base.questions import Answer, Question, pass_new_list, take_back
from labgrade.results.attempts import Attempts
from labgrade.store.course import Course
from labgrade.store.current_files import Current, topic_of_rival
from labgrade.store.decisions import DIGITS, Confirm, Correct
from labgrade.store.places import download_id
from labgrade.submissions.submission import Submission
from labwatch.wording import shown_path, whole_path

ACCEPT = "accept {out} {names}"
CHOOSE = "regrade {out} {name} --file"
CONFIRM = Answer("To count the graded files", ACCEPT)
UNLISTED_FILES = "files without a new attempt"  # a topic


def about_versions(course: Course, current: Current, attempts: Sequence[Attempts]) -> Iterator[Question]:
    if objection := (current.correction or current.upload).objection:
        yield Question(objection, (CONFIRM, Answer("To grade others", CHOOSE, "FILE")), "files")
    if current.rival:
        yield _about_rival(current, current.rival)
    elif later := _group_between_equal_exports(course, current):
        problem = f"the last export has earlier groups again, which differ from those in {_folder_of(later)}"
        undo = take_back("If it is an old export", download_id(current.upload.date))
        yield Question(problem, (undo, CONFIRM), f"the group is not that of {download_id(later.date)}")
    if is_corrected(course, current):
        yield from _about_replaced_files(current)
        return
    if any(each.has_no_attempt_for_files for each in attempts):
        yield _about_unlisted_files(current)
    yield from _about_ended_correction(course, current)


def _about_unlisted_files(current: Current) -> Question:
    download = download_id(current.dates_of(current.upload)[0])
    answers = (
        pass_new_list("If the worksheet is older than the files, pass a new one"),
        Answer("If the student has handed them in", ACCEPT),
        Answer("If you have edited them", CHOOSE, download),
        take_back("If it is an old download", download),
    )
    return Question("the files have changed, but the worksheet shows no new attempt", answers, UNLISTED_FILES)


def _about_rival(current: Current, rival: Submission) -> Question:
    """Many students may have the same question, so it names their downloads, and not their files."""
    graded = current.upload
    graded_id, rival_id = download_id(current.dates_of(graded)[0]), download_id(rival.date)
    topic = topic_of_rival(rival)
    answers: tuple[Answer, ...]
    if is_edited(current):
        answers = (
            Answer("To grade the changed files", CHOOSE, graded.content[:DIGITS]),
            Answer("To grade the earlier ones", CHOOSE, rival.content[:DIGITS]),
        )
        path = whole_path(shown_path(graded.path))
        return Question(f"{path} has changed, although the student has handed in nothing new", answers)
    if graded.date > rival.date:  # Gradescope's last export counts
        problem = f"the export {_folder_of(graded)} goes back to other attempts than the export before it"
        answers = (
            take_back("If it is an old export", download_id(graded.date)),
            Answer("If the student has activated this attempt again", ACCEPT),
            Answer("To grade the other attempt", CHOOSE, rival_id),
        )
        return Question(problem, answers, topic)
    between = "it" if rival.path.parent == graded.path.parent else _folder_of(graded)
    problem = f"{_folder_of(rival)} has earlier files again, after {between} had other ones"
    answers = (
        take_back("If it is an old download", rival_id),
        Answer("To keep the later files, and the rest of this download", ACCEPT),
        take_back("If the download with the later files was a mistake", graded_id),
        Answer("If the student has gone back to the earlier files", CHOOSE, rival_id),
    )
    # The answer holds only for this download, because the student may go back to these files later.
    return Question(problem, answers, f"{topic} in the download {rival_id}")


def is_edited(current: Current) -> bool:
    """Whether the last download has other files for an attempt that the folder already had."""
    rival = current.rival
    return bool(rival and rival.is_same_attempt(current.upload) and current.versions[-1].content != rival.content)


def _folder_of(s: Submission) -> str:
    return whole_path(shown_path(s.path.parent))


def is_corrected(course: Course, current: Current) -> bool:
    return course.decisions.latest(current.name, current.upload.content, Correct) is not None


def _group_between_equal_exports(course: Course, current: Current) -> Submission | None:
    """Return a version with other submitters that has come after this submission, and before its last export."""
    upload = current.upload
    if not upload.receipt or len(current.versions) == 1:
        return None
    students = upload.receipt.students
    first_seen = min(s.date for s in current.versions if s.receipt == upload.receipt)
    for student in students:
        for other in course.versions_on_gradescope[student]:
            if first_seen < other.date < upload.date and other.receipt and other.receipt.students != students:
                return other
    return None


def _about_ended_correction(course: Course, current: Current) -> Iterator[Question]:
    """A commit that changes only a README ends a correction, although the student has not repaired her solution."""
    topic = "the correction has ended"
    for s in current.with_same_solution:
        correction = course.decisions.latest(s.name, s.content, Correct)
        if correction and correction.instead != correction.files:
            answers = (
                Answer("To keep the correction", CHOOSE, correction.instead),
                Answer("To grade the student's own files", ACCEPT),
            )
            yield Question("the staff has corrected this solution, and only other files have changed", answers, topic)
        is_answered = any(each.question == topic for each in course.decisions.about(s.name, s.content, Confirm))
        if correction or is_answered:
            return


def _about_replaced_files(current: Current) -> Iterator[Question]:
    """The staff has chosen files to which a student went back. Since then, she has handed in the other ones again."""
    last, chosen = current.versions[-1], current.correction
    if chosen is None or last.upload or last.receipt:  # on Canvas and Gradescope, each attempt has its number
        return
    dates = current.dates_of(chosen)
    has_gone_back = dates and dates[-1] > current.dates_of(current.upload)[0]
    if has_gone_back and last.content == current.upload.content and last.date > dates[-1]:
        answers = Answer("To grade them", CHOOSE, current.digest), Answer("To stay with the chosen files", ACCEPT)
        problem = f"{_folder_of(last)} has the later files again, after the staff had chosen earlier ones"
        yield Question(problem, answers, f"other files after the download {download_id(dates[-1])}")
