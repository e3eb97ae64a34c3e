"""HTML pages with results: one for each submission, and one for the class.

Each page is a single file. Its Content-Security-Policy allows the lab's own styles and scripts, by their hashes, and
nothing else. This module computes the values for the templates (labgrade.results.pages.rendering). The script of the
class page sorts and searches, and the script of the feedback opens its pictures. Both pages are readable without them.

`NAME/feedback.html` is for the student: points, failures with their messages, likely causes, a command that repeats
them, one trial's log and picture, and failing scenarios of hunts. `index.html` is for staff: the questions, the
scores with links, the students to contact, staff notes, the kinds of failure, the failures of hidden tests, and the
folded notes. `anonymous/` has both without names (labgrade.results.pages.anonymous), logs and pictures.

The pages compute no score. They show `Grade.scaled_score`, which is on the class list's scale, as the upload is. The
points of tests and penalties are the lab's, so that they add up.
"""

import os
import re
import shlex
import statistics
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import NamedTuple

from labgrade.base.policy import MODES, Grading, describe_harm_cost
from labgrade.base.program import PROGRAM
from labgrade.base.scratch import keep_only, update_file
from labgrade.platforms import platform_called
from labgrade.results.agenda import Agenda
from labgrade.results.grades import Grade, TestGrade, is_finished, is_of_test_student, without_secrets
from labgrade.results.pages.anonymous import anonymize
from labgrade.results.pages.rendering import STATES, render, state
from labgrade.results.texts import (
    describe_submission,
    describe_warnings,
    how_to_get_facts,
    repeat_on_windows,
    score_notices,
    sum_rows,
)
from labrpc.harness.wording import counted
from labrun.record import without_numbers
from labwatch.wording import cut

MAX_LOG = 30_000  # characters of a log that a page has
MAX_COMPARED = 200  # characters of a message that decide its kind of failure
RELATIVE_FOLDER = r"\.\./[\w./-]{0,200}"  # as seen from a worker's folder
BINS = 10  # of the distribution of scores


class StaffNote(NamedTuple):
    grade: Grade
    text: str


class Histogram(NamedTuple):
    edges: list[float]  # in points; one more than there are bins
    counts: list[int]


class KindOfFailure(NamedTuple):
    """Failures whose messages differ only in numbers."""

    message: str  # of the first one
    grades: list[Grade]
    tests: list[str]


class HiddenFailures(NamedTuple):
    """The failures of a submission in a hidden test, which its feedback leaves out."""

    grade: Grade
    test: TestGrade
    repeat: str  # the command for staff


def write_class_pages(out: Path, grades: Sequence[Grade], grading: Grading, agenda: Agenda) -> None:
    """Write the class page, and all pages without names. Raises OSError and GradingError."""
    update_file(out / "index.html", _class_page(grades, grading, agenda))
    anonymous = out / "anonymous"
    hidden = anonymize(map(without_secrets, _of_students(grades, agenda)), grading.syllabus.piece)
    keep_only(anonymous, [f"{g.name}.html" for g in hidden])
    for g in hidden:
        update_file(anonymous / f"{g.name}.html", feedback_page(g, grading, {}))
    update_file(anonymous / "index.html", _class_page(hidden, grading, None))


def feedback_page(g: Grade, grading: Grading, files: Mapping[str, bytes]) -> bytes:
    """`files` are the logs and pictures that the grade's failures name."""
    scoring = _describe_scoring(g, grading)
    g = without_secrets(g)
    mode = MODES[grading.mode]
    about = [*describe_submission(g), *([f"{mode}, seeds starting at {grading.seed}"] if g.lab else [])]
    functions = {"how_to_get_facts": how_to_get_facts, "repeat_on_windows": repeat_on_windows}
    return render(
        "feedback.html",
        title=_title(g),
        about=about,
        g=g,
        mode=mode,
        scoring=scoring,
        notices=score_notices(g),
        sum_rows=sum_rows(g),
        warnings=describe_warnings(g.tests),
        files=_logs_and_pictures(g, files, grading),
        **functions,
    )


def _describe_scoring(g: Grade, grading: Grading) -> str:
    """Say how trials become points. Mention trials without a record only if the grade has any."""
    text = grading.scoring.in_words()
    if not is_finished(g):
        counts = "count as failed" if grading.not_run == "fail" else "do not count, but at least one trial must pass"
        text += f"; trials without a record {counts}"
    if grading.warning_cost:
        text += (
            f". A test loses {100 * grading.warning_cost:g}% of these points if a trial passes with a warning, "
            'unless the warning says "costs no points"'
        )
    if grading.harm_cost:
        text += f". {describe_harm_cost(grading)}"
    return f"{text}."


def _title(g: Grade) -> str:
    """The names of a submission's students, as far as they are known. Canvas's "doejane" is no name to show."""
    return g.names or (g.student if platform_called(g.platform).keeps_full_names else "") or g.name


def _logs_and_pictures(g: Grade, files: Mapping[str, bytes], grading: Grading) -> dict[str, str]:
    logs = {failure.log for t in g.tests for failure in t.failures}
    texts = {name: _with_students_paths(data.decode(errors="replace"), grading) for name, data in files.items()}
    return {name: cut(text, MAX_LOG) if name in logs else text for name, text in texts.items()}


def _with_students_paths(text: str, grading: Grading) -> str:
    """Name the files of tests as a handout does, and not by their place on the grader's machine."""
    folder = "" if grading.lab else "tests/"
    of_labs = (lab.tests / part.file for lab in grading.syllabus.labs for part in lab.parts)
    for test in (*of_labs, *map(Path, grading.tests)):
        places = [re.escape(str(test.parent)), re.escape(os.path.realpath(test.parent)), RELATIVE_FOLDER]
        text = re.sub(f"({'|'.join(places)})/(?={re.escape(test.name)})", folder, text)
    return text


def _class_page(grades: Sequence[Grade], grading: Grading, agenda: Agenda | None) -> bytes:
    """The class page, whose lists are in the order of `grades`. The anonymous one has no agenda."""
    tests = [t.test for t in grades[0].tests]
    of_students = _of_students(grades, agenda or Agenda())
    scores = [g.scaled_score for g in of_students if g.scaled_score is not None]
    max_score = max(g.scaled_max_score for g in of_students)
    lab = next((f"; lab {g.lab}" for g in grades if g.lab), "")
    trials = f"{grading.describe_trials(t.test for t in grades[0].tests)} of each test in {MODES[grading.mode]}"
    return render(
        "class.html",
        title=f"{grading.syllabus.title}, {grading.syllabus.in_words(t.part for t in grades[0].tests)}",
        subject=f"Your {grading.syllabus.piece.name}",
        about=[f"{counted(len(grades), 'submission')}; {trials}{lab}"],
        is_named=agenda is not None,
        agenda=agenda,
        grades=grades,
        tests=tests,
        median=round(statistics.median(scores), 2) if scores else None,
        without_score=len(of_students) - len(scores),
        max_score=max_score,
        histogram=_histogram(scores, max_score or 1.0),
        states=_count_states(of_students),
        failures=_kinds_of_failure(grades),
        hidden_failures=_hidden_failures(grades, agenda.out) if agenda else {},
        to_review=[StaffNote(g, text) for g in grades for text in (agenda.notes_to_review(g) if agenda else g.look)],
        notes=[StaffNote(g, text) for g in grades for text in agenda.notes_on(g)] if agenda else [],
    )


def _of_students(grades: Sequence[Grade], agenda: Agenda) -> Sequence[Grade]:
    """The grades for the statistics: not those of the test student or of excused ones, if there are others."""
    return [g for g in grades if not (is_of_test_student(g) or g.name in agenda.uncounted)] or grades


def _histogram(scores: Sequence[float], max_score: float) -> Histogram:
    bins = [min(BINS - 1, max(0, int(score / max_score * BINS))) for score in scores]
    return Histogram([max_score * n / BINS for n in range(BINS + 1)], [bins.count(n) for n in range(BINS)])


def _count_states(grades: Sequence[Grade]) -> dict[str, dict[str, int]]:
    """For each test, the number of submissions in each of STATES."""
    counts: dict[str, dict[str, int]] = {}
    for t in (t for g in grades for t in g.tests):
        counts.setdefault(t.test, dict.fromkeys(STATES, 0))[state(t)] += 1
    return counts


def _hidden_failures(grades: Sequence[Grade], out: str) -> dict[str, HiddenFailures]:
    """The failures of hidden tests by their IDs on the class page, "SUBMISSION/TEST". `out` is quoted for a shell."""
    found = {}
    for g in grades:
        for t in g.tests:
            if t.is_hidden and any(failure.seeds for failure in t.failures):  # without seeds, no trial has run
                repeat = f"{PROGRAM} repeat {out} {shlex.join([g.name, t.test])}"
                found[f"{g.name}/{t.test}"] = HiddenFailures(g, t, repeat)
    return found


def _kinds_of_failure(grades: Sequence[Grade]) -> list[KindOfFailure]:
    """The kinds of failure in a class, the most frequent first."""
    kinds: dict[str, KindOfFailure] = {}
    for g in grades:
        if g.reason:  # the submission is among the students to contact
            continue
        for t in g.tests:
            for first_line in (f.message.partition("\n")[0] for f in t.failures if f.cause != "not_run"):
                wording = without_numbers(first_line)[:MAX_COMPARED]
                kind = kinds.setdefault(wording, KindOfFailure(first_line, [], []))
                if not kind.grades or kind.grades[-1] is not g:
                    kind.grades.append(g)
                if t.test not in kind.tests:
                    kind.tests.append(t.test)
    return sorted(kinds.values(), key=lambda kind: (-len(kind.grades), kind.message))
