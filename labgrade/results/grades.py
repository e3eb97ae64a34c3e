"""Grades: the score of a submission and the reasons for it, from the records of its trials.

labrun.report.scoring computes the points of a test from the numbers of passed trials. A submission that could not be
graded has a `reason` and no points.

`Grade` and the classes of its fields are also the schema of `grades.json`, where `final_score` is called `score`.
"""

import itertools
import re
from collections import Counter
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field, replace

from labgrade.base.delay import describe_hours
from labgrade.base.policy import Grading
from labgrade.platforms import platform_called
from labgrade.store.graded_class import GradedClass
from labgrade.store.trial_results import STAGES, Graded
from labgrade.students.lateness import Lateness
from labgrade.students.score_column import scaled
from labgrade.submissions.find_solution import Work
from labgrade.submissions.submission import Submission
from labgrade.worker.run_folder import Stage
from labrpc.harness.wording import counted
from labrun.installation.description import Piece
from labrun.installation.labs import part_in_name
from labrun.record import Cause, Record, without_numbers
from labrun.report.mistakes import failures_by_mistake
from labrun.report.scoring import cost_of_hunt, is_charged
from labrun.report.trials_table import grouped
from labrun.trial_id import TrialKey
from labwatch.wording import listed, one_line, shown

MAX_STAFF_NOTES = 10  # a grade lists this many, and only counts the rest
MAX_FILES = 10  # that a grade names for one piece
MAX_WARNING = 600  # characters; the lab's own warnings are shorter, and end with their advice
STILL_TOO_BUSY = "the machine was too busy to judge; rerun the command to retry them"
HIDDEN = "this test is hidden, so the feedback has no details"
HIDDEN_QUESTION = "the staff must answer a question about a hidden test"
CANNOT_RUN = {"import", "exit", "forbidden", "unsupported"}  # causes of failures before a solution has done anything


@dataclass
class Failure:
    """Failures of one test that have the same cause and the same likely mistake."""

    message: str
    seeds: list[int]  # of the failed trials; empty for trials without a record
    repeat: str  # the command that repeats one of the trials
    stage: Stage = "trials"
    cause: Cause = ""
    causes: list[str] = field(default_factory=list)  # likely mistakes in the solution, from one of the trials
    log: str = ""  # file of one of the trials, relative to the folder with the submission's results
    picture: str = ""  # like `log`
    code: str = ""  # the line that the first cause blames, as "FILE:LINE | CODE"


@dataclass
class TestGrade:
    test: str
    passed: int
    trials: int
    score: float
    max_score: float
    failures: list[Failure]
    warnings: dict[str, int] = field(default_factory=dict)  # each warning, and the number of passed trials that had it
    loads: int = 0  # trials that were run again, because the machine was too busy
    broken: int = 0  # trials in which a rule of the paper was broken
    unchecked: list[str] = field(default_factory=list)  # rules that could not be judged, and why
    part: str = ""
    is_hidden: bool = False

    __test__ = False  # pytest would collect this class, because its name begins with Test


@dataclass
class HuntResult:
    """The result of the hunt in one part: a scenario that fails, or a hunt that did not finish."""

    part: str
    cause: Cause
    message: str
    story: str  # the failing scenario as a lab test; "" if the hunt did not finish
    repeat: str
    cost: float  # points that the submission loses for the scenario
    hides_cost: bool = False  # whether students may not see yet how many these are
    # Only of the scenarios that `harm_cost` runs:
    is_charged: bool = False  # see labrun.report.scoring
    is_harm: bool = False
    causes: list[str] = field(default_factory=list)  # the most likely one


@dataclass
class Grade:
    name: str
    path: str
    score: float  # from the trials and the penalty
    max_score: float
    student: str = ""
    id: str = ""
    platform: str = ""  # "moodle" or "canvas" if the file comes from its export
    late: bool = False
    penalty: float = 0.0  # points lost for being late
    solution: str = ""  # the graded files of each piece
    digest: str = ""  # of the submission's files
    lab: str = ""  # the version of the lab that judged it
    notes: list[str] = field(default_factory=list)
    reason: str = ""  # why it could not be graded
    look: list[str] = field(default_factory=list)  # staff notes
    tests: list[TestGrade] = field(default_factory=list)
    hunted: list[HuntResult] = field(default_factory=list)  # the failures that hunts have found
    names: str = ""  # of its students, from the class list
    max_in_class_list: float = 0.0  # the maximum score there, if it has one: pages and uploads use its scale
    withheld: str = ""  # the open question, or another reason why the score does not count
    choices: list[str] = field(default_factory=list)  # for each piece with several files: the graded one, and the rest
    pythons: list[str] = field(default_factory=list)  # the versions that have judged it; "" for an unknown one
    hours_late: float | None = None  # 0 if it is on time; None if the amount is unknown
    late_share: float = 0.0  # of its points that it loses for being late
    deadline: str = ""  # that a late submission has missed, in words; "" if it is unknown
    kept: str = ""  # the gradebook's grade, if it counts in place of the score
    notice: str = ""  # tells the students that the score does not count for some of them
    final_score: float | None = None  # the score or the kept grade, on the lab's scale; None if neither counts

    def to_class_scale(self, points: float) -> float:
        """Convert a total of the lab's points as the upload does. Converted parts would not add up, once rounded."""
        return scaled(points, self.max_score, self.max_in_class_list)

    @property
    def scaled_score(self) -> float | None:
        """The score that counts, on the class list's scale; None if none counts."""
        return None if self.final_score is None else self.to_class_scale(self.final_score)

    @property
    def scaled_max_score(self) -> float:
        """The maximum of `scaled_score`."""
        return self.max_in_class_list or self.max_score

    @property
    def is_scaled(self) -> bool:
        return self.scaled_max_score != self.max_score

    @property
    def lateness(self) -> str:
        """The delay and its penalty in words; "" while the score is withheld, because an answer may change both."""
        if self.withheld:
            return ""
        if not self.penalty:
            return self.how_late if self.hours_late else ""
        points = "point is" if self.penalty == 1 else "points are"
        if self.is_scaled:  # the score beside this text has another unit
            points = "of the lab's points is" if self.penalty == 1 else "of the lab's points are"
        return f"{self.how_late}: {self.penalty:g} {points} lost ({100 * self.late_share:g}%)"

    @property
    def how_late(self) -> str:
        return describe_hours(self.hours_late)


def without_secrets(g: Grade) -> Grade:
    """The grade as students may see it: of a hidden test, only the numbers."""
    if not any(t.is_hidden for t in g.tests):
        return g
    tests = []
    for t in g.tests:
        causes = dict.fromkeys(failure.cause for failure in t.failures)
        failures = [Failure(HIDDEN, [], "", cause=cause) for cause in causes][:1]
        tests.append(replace(t, failures=failures, warnings={}, unchecked=[]) if t.is_hidden else t)
    withheld = g.withheld
    if "hidden test" in withheld or any(t.is_hidden and t.test in withheld for t in g.tests):
        withheld = HIDDEN_QUESTION  # the question may quote the test
    return replace(g, tests=tests, look=[], withheld=withheld)


def grade(graded_class: GradedClass, graded: Graded, lateness: Lateness) -> Grade:
    """Compute the grade of a submission. Raises OSError for trouble of the machine."""
    known: dict[Stage, dict[TrialKey, Record]] = {stage: {} for stage in STAGES}
    with graded.errors_as_trouble():  # a submission can damage the files of its runs
        known |= graded.records()
    s, g = graded.submission, graded_class.grading
    work = s.work_on(graded_class.pieces)
    tests = [_grade_test(graded_class, graded, known, test) for test in graded_class.tests]
    hunted = _grade_hunts(g, known, tests)
    score = sum(t.score for t in tests) - sum(found.cost for found in hunted)
    delay = lateness.delay
    penalty = round(score * delay.least_cost(g.late_penalty), 2)
    choices = list(filter(None, (describe_doubt(s, piece, work[piece]) for piece in work)))
    return Grade(
        name=s.name,
        path=shown(str(s.path)),
        score=round(score - penalty, 2),
        max_score=round(sum(t.max_score for t in tests), 2),
        student=s.student,
        id=s.id,
        platform=s.platform.name,
        late=bool(delay.is_late),
        hours_late=delay.hours,
        penalty=penalty,
        late_share=delay.least_cost(g.late_penalty),
        deadline=lateness.deadline if delay.is_late else "",
        solution=_describe_files(s, work),
        digest=s.content,
        lab=graded.lab,
        notes=list(s.notes),
        reason=graded.trouble,
        look=[*s.doubts, *choices, *map(hunt_summary, hunted), *_staff_notes(tests)],
        tests=tests,
        hunted=hunted,
        choices=choices,
        pythons=sorted(graded.pythons),
    )


def describe_doubt(s: Submission, piece: Piece, work: Work) -> str:
    """Say which file is graded for a piece, and what was left; "" if the grader had no choice."""
    left = [*uploaded_names(s, (*work.others, *work.strays)), *s.skipped]
    if not work.files or not (left or work.is_untouched):
        return ""
    text = f"{one_line(s.renamed.get(work.files[0], work.files[0]))} is graded as the {piece.name}"
    if work.is_untouched:
        text += ", although it is an unchanged file of the lab"
    if left:
        text += f"; left out: {listed(left)}"
    return text


def uploaded_names(s: Submission, names: Iterable[str]) -> list[str]:
    return [s.renamed.get(name, name) for name in names]


def _describe_files(s: Submission, graded: Mapping[Piece, Work]) -> str:
    text = s.how
    for piece, work in graded.items():
        if piece == s.piece and work.files[1:]:
            text += f", with {listed(work.files[1:], MAX_FILES)}"
        elif piece != s.piece and work.files and text:
            text += f"; the {piece.name}: {listed(work.files, MAX_FILES)}"
    return text


def _grade_hunts(
    g: Grading, known: dict[Stage, dict[TrialKey, Record]], tests: Sequence[TestGrade]
) -> list[HuntResult]:
    """The failed hunts. A failure costs a share of the points that the submission has earned in its part, once."""

    def result(r: Record, share: float) -> HuntResult:
        part = part_in_name(r.test)
        cost = cost_of_hunt(sum(t.score for t in tests if t.part == part), share) if r.story else 0.0
        return HuntResult(part, r.cause, r.message, r.story, r.repeat, cost)

    results = []
    if g.harm_cost:
        for r in known["scenarios"].values():
            if r.passed:
                continue
            found = result(r, g.harm_cost if is_charged(r) else 0.0)
            has_cause = r.causes and not r.causes[0].startswith("remark: ")
            causes = [r.causes[0]] if has_cause else []
            results.append(replace(found, is_charged=is_charged(r), is_harm=r.is_harm, causes=causes))
    # Version 2.0 has marked the records of broken rules as harm, too. So a hunt's record says nothing about it here.
    results += [result(r, g.hunt_cost) for r in known["hunt"].values() if g.hunt and not r.passed]

    by_part: dict[str, HuntResult] = {}
    for found in sorted(results, key=lambda found: found.cost, reverse=True):
        by_part.setdefault(found.part, found)
    return [by_part[part] for part in sorted(by_part)]


def hunt_summary(found: HuntResult) -> str:
    if not found.story:
        return f"{found.part}: the scenarios did not finish: {found.message}"
    if not found.cost:
        cost = "no points"
    elif found.hides_cost:
        cost = "points"
    else:
        cost = "1 point" if found.cost == 1 else f"{found.cost:g} points"
    return f"{found.part}: a scenario {'shows harm' if found.is_harm else 'fails'}: {found.message}, which costs {cost}"


@dataclass
class TestNote:
    """A warning, or a message about missing trials, with the tests that have it."""

    text: str
    tests: list[str]
    passed_trials: int = 0  # that had the warning

    __test__ = False  # pytest would collect this class, because its name begins with Test


def warnings_of(tests: Iterable[TestGrade]) -> list[TestNote]:
    """Return each kind of warning once."""
    notes = []
    for t in tests:
        for warning, passed_trials in t.warnings.items():
            notes.append(TestNote(warning, [t.test], passed_trials))
    return _merge_notes(notes)


def _notes_on_missing_trials(tests: Iterable[TestGrade]) -> list[TestNote]:
    notes = []
    for t in tests:
        for failure in t.failures:
            # A failure without seeds stands for missing trials or, with "import", for a submission that cannot start.
            if not failure.seeds and failure.cause != "import":
                notes.append(TestNote(failure.message, [t.test]))
    return _merge_notes(notes)


def _merge_notes(notes: Iterable[TestNote]) -> list[TestNote]:
    """Merge the notes whose texts differ only in numbers. The first text stands for the others."""
    by_wording: dict[str, TestNote] = {}
    for note in notes:
        merged = by_wording.setdefault(without_numbers(note.text), TestNote(note.text, []))
        merged.tests = list(dict.fromkeys(merged.tests + note.tests))
        merged.passed_trials += note.passed_trials
    return list(by_wording.values())


def _staff_notes(tests: Sequence[TestGrade]) -> list[str]:
    """Describe missing trials and warnings for a human. Each staff note begins with the names of its tests."""
    texts = []
    for note in (*_notes_on_missing_trials(tests), *warnings_of(tests)):
        text = f"{listed(note.tests)}: {note.text}"
        if note.passed_trials:
            text += f" (in {counted(note.passed_trials, 'trial')} that passed)"
        texts.append(text)
    if len(texts) <= MAX_STAFF_NOTES:
        return texts
    return [*texts[:MAX_STAFF_NOTES], f"and {len(texts) - MAX_STAFF_NOTES} other notes"]


def is_finished(g: Grade) -> bool:
    """Whether all trials have a record. Otherwise the score may rise, and must not be uploaded."""
    return not any(f.cause in ("not_run", "load") and not f.seeds for t in g.tests for f in t.failures)


def could_not_be_graded(g: Grade) -> bool:
    """Whether a submission has no solution that starts. A person should look at it, so uploads have no score for it."""
    causes = {failure.cause for t in g.tests for failure in t.failures if failure.cause != "not_run"}
    cannot_run = causes and causes <= CANNOT_RUN and not any(t.passed for t in g.tests)
    return is_finished(g) and bool(g.reason or cannot_run)


def is_of_test_student(g: Grade) -> bool:
    """Whether the staff has handed in this submission as the platform's test student, and assigned it to nobody."""
    return bool(g.platform) and not g.names and platform_called(g.platform).is_test_student(g.student)


def paper_summary(g: Grade) -> str:
    """The result of checking the paper's rules, in a word or two; "" if the submission has not run."""
    has_run = any(t.passed or {f.cause for f in t.failures} - {"exit", "import", "not_run"} for t in g.tests)
    if g.reason or not has_run:
        return ""
    broken = sum(t.broken for t in g.tests)
    if broken:
        return f"{broken} broken"
    return "unchecked" if any(t.unchecked for t in g.tests) else "ok"


def _grade_test(
    graded_class: GradedClass, graded: Graded, known: dict[Stage, dict[TrialKey, Record]], test: str
) -> TestGrade:
    g, policy = graded_class.grading, graded_class.policy
    points, part = policy.points[test], policy.parts[test]
    if graded.trouble:
        failure = Failure(graded.trouble, [], "", cause="not_run" if graded.not_judged else "import")
        return TestGrade(test, 0, g.trials_of(test), 0.0, points, [failure], part=part, is_hidden=test in g.hidden)
    counts = graded.count_trials(test, g)
    records = [known["trials"][key] for key in sorted(known["trials"]) if key.test == test]
    failures = list(_failures(records))
    for failure in failures:
        if test in g.hidden:  # no handout has the test
            failure.repeat = ""
        if failure.cause == "memory":
            failure.message += f"\nThe grader allows {g.memory} MB for each server"
    if counts.missing:
        load = graded.loads(test) and not graded_class.out_of_time
        why = STILL_TOO_BUSY if load else _why_not_run(graded_class)
        missing = f"{counted(counts.missing, 'trial')} without a record: {why}"
        failures.append(Failure(missing, [], "", cause="load" if load else "not_run"))
    return TestGrade(
        test=test,
        passed=counts.passed,
        trials=counts.wanted,
        score=policy.score(test, counts.share),
        max_score=points,
        failures=failures,
        warnings=_count_warnings([_warnings_in(r) for r in records if r.passed]),
        loads=graded.loads(test),
        broken=sum(bool(r.broken) for r in records),
        unchecked=list(dict.fromkeys(rule for r in records for rule in r.unchecked)),
        part=part,
        is_hidden=test in g.hidden,
    )


def _warnings_in(record: Record) -> tuple[str, ...]:
    excused = (f"an earlier run failed while the machine was busy: {message}" for message in record.excused)
    return *record.warnings, *(f"(costs no points) {remark}" for remark in (*record.remarks, *excused))


def _why_not_run(graded_class: GradedClass) -> str:
    if not graded_class.out_of_time:
        return "to run them, rerun `grade`"
    costs = graded_class.grading.not_run == "fail"
    return "there was no time for them" + costs * ", and they count as failed: if all others pass, tell the staff"


def _count_warnings(warnings: list[tuple[str, ...]]) -> dict[str, int]:
    """Count the trials by kind of warning. Warnings of a kind differ only in numbers, and the first one names it."""
    kinds: dict[str, str] = {}
    for warning in itertools.chain(*warnings):
        kinds.setdefault(without_numbers(warning), shown(warning, MAX_WARNING))
    return Counter(kinds[kind] for of_trial in warnings for kind in dict.fromkeys(map(without_numbers, of_trial)))


_TEST_PATH = re.compile(r"""^pytest ('[^']*'|"[^"]*"|[^-'"\s]\S*) """)
_FOLDER_OF_TEST = re.compile(r"""^(pytest ['"]?)(?!-)[^:]*?(?=[^/'"]+\.py::)""")


def _for_students(repeat: str) -> str:
    """Remove the grader's folders from a command that repeats a trial.

    The students' copy of the lab has the course's tests in its folder `tests`. -k finds them there without a path.
    """
    with_address, found = _FOLDER_OF_TEST.subn(r"\1tests/", repeat)
    return with_address if found else _TEST_PATH.sub("pytest ", repeat)


def _failures(records: Sequence[Record]) -> Iterable[Failure]:
    """Group the failed trials by their likely mistake, the most frequent kind of failure first.

    Different causes stay apart, because the causes decide whether a submission could be graded.
    """
    by_cause: dict[Cause, list[Record]] = {}
    for kind in grouped(records):
        by_cause.setdefault(kind[0].cause, []).extend(kind)
    for failed in (mistake for of_cause in by_cause.values() for mistake in failures_by_mistake(of_cause)):
        first = next((r for r in failed if r.log), failed[0])
        yield Failure(
            first.message,
            seeds=sorted(r.seed for r in failed),
            repeat=_for_students(first.repeat),
            cause=first.cause,
            causes=next((list(r.causes) for r in failed if r.causes), []),
            code=next((r.code for r in failed if r.causes), first.code),
            log=first.log or "",
            picture=next((r.picture for r in failed if r.picture), ""),
        )
