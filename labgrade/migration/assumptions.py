"""Record the assumptions of earlier releases as decisions, so that today's grader does not ask about them."""

from collections.abc import Iterator

import msgspec

from labgrade.base.questions import Question
from labgrade.results.class_results import ClassResults
from labgrade.results.version_doubts import UNLISTED_FILES, is_corrected, is_edited
from labgrade.store.course import Course
from labgrade.store.current_files import Current, topic_of_rival
from labgrade.store.decisions import Confirm, ConfirmAll, Correct, Decision
from labgrade.store.grades_folder import GradesFolder


def decide_as_before(folder: GradesFolder, reason: str) -> ClassResults:
    """Return the results with these decisions. Raises GradingError and OSError."""
    results = ClassResults(Course(folder))
    while decisions := list(dict.fromkeys(_answers(results))):  # an answer may uncover the next question
        for decision in decisions:
            folder.decisions.add_unsigned(msgspec.structs.replace(decision, reason=reason))
        results = ClassResults(results.course.updated())
    return results


def _answers(results: ClassResults) -> Iterator[Decision]:
    for name, question in results.questions.items():
        current = results.course.counting[name]
        is_about_canvas = current.timed.platform.marks_late_files and current.timed.late  # 2.0 has asked that, too
        if is_edited(current):
            yield Correct(name, current.digest, current.digest)
        elif question.topic == UNLISTED_FILES or _was_rival_settled(results.course, current, question):
            yield Confirm(name, current.digest, question.topic)
        elif question.is_for_all and not is_about_canvas:
            yield ConfirmAll(question.topic)


def _was_rival_settled(course: Course, current: Current, question: Question) -> bool:
    """In 2.0, any correction ended the question about a rival, and `accept` ended it for all downloads."""
    if not (current.rival and question.topic.startswith(topic := topic_of_rival(current.rival))):
        return False
    return is_corrected(course, current) or course.is_confirmed(current, topic)
