"""Grades as text: the table at the end of a grading, and the reasons for a submission's grade."""

import shlex
from collections.abc import Iterable, Sequence
from dataclasses import replace
from typing import NamedTuple

from labgrade.base.policy import Grading
from labgrade.results.grades import (
    Failure,
    Grade,
    HuntResult,
    TestGrade,
    could_not_be_graded,
    hunt_summary,
    paper_summary,
    warnings_of,
)
from labrpc.harness.wording import counted, joined
from labrun.report.scoring import Scoring
from labrun.report.trials_table import table
from labrun.session.command_line import shell
from labwatch.wording import shown_seeds

MESSAGE = 200  # the most characters of a message in a table
NAMES = 30  # the most characters of students' names in a table


class SumRow(NamedTuple):
    """A step from the points of the tests to the score that counts."""

    title: str
    points: str


def sum_rows(g: Grade) -> list[SumRow]:
    """The rows below the points of the tests, for both forms of the feedback. They add up in the lab's points."""
    rows = []
    for found in g.hunted:
        if found.cost:
            rows.append(SumRow(f"failed scenario of part {found.part}", f"\N{MINUS SIGN}{found.cost:g}"))
    if g.withheld or could_not_be_graded(g):
        return rows
    if g.penalty:
        rows.append(SumRow("late penalty", f"\N{MINUS SIGN}{g.penalty:g}"))
    if rows or g.is_scaled or g.kept:
        rows.append(SumRow("the lab's score", f"{g.score:g} of {g.max_score:g}"))
    maximum = f"{g.scaled_max_score:g}"
    if g.is_scaled:
        rows.append(
            SumRow(f"scaled to the gradebook's {maximum} points", f"{g.to_class_scale(g.score):g} of {maximum}")
        )
    if g.kept and g.final_score not in (None, g.score):  # a letter, or a group member's grade, has only the notice
        rows.append(SumRow("the gradebook's grade, which counts", f"{g.scaled_score:g} of {maximum}"))
    return rows


def score_notices(g: Grade) -> list[str]:
    """The sentences that tell a student why the lab's score does not count."""
    notices = []
    if g.withheld:
        notices.append(f"The score is withheld: {g.withheld.rstrip('.')}.")
    if g.notice:
        notices.append(g.notice)
    return notices


def describe_warnings(tests: Iterable[TestGrade]) -> list[str]:
    """A line for each kind of warning, with all its tests, because a warning may cost points in each of them."""
    lines = []
    for note in warnings_of(tests):
        trials = counted(note.passed_trials, "trial")
        lines.append(f"warning: {note.text} (in {trials} that passed, of {joined(note.tests)})")
    return lines


def describe_test(t: TestGrade, scoring: Scoring) -> list[str]:
    """The lines that a student reads about a test."""
    lines = [f"{t.passed} of {t.trials} trials passed" + (", and all must pass" if scoring.needs_all_trials else "")]
    for failure in t.failures:
        lines += ["", failure.message]
        for cause in failure.causes:
            lines.append(f"    {cause}" if cause.startswith("remark: ") else f"    likely cause: {cause}")
        if failure.code:
            lines.append(f"        {failure.code}")
        if failure.seeds:
            lines.append(f"    with {shown_seeds(failure.seeds)}")
        lines += [f"    {line}" for line in _how_to_repeat(failure)]
    lines += [f"warning: {warning} (in {counted(count, 'trial')})" for warning, count in t.warnings.items()]
    return lines


def _how_to_repeat(failure: Failure | HuntResult) -> list[str]:
    commands = {"repeat with": failure.repeat, "on Windows": repeat_on_windows(failure)}
    lines = [f"{title}: {command}" for title, command in commands.items() if command]
    return [*lines, advice] if (advice := how_to_get_facts(failure)) else lines


def repeat_on_windows(failure: Failure | HuntResult) -> str:
    """The command that takes the place of the repeat command on Windows; "" if that one works there.

    Without --isolate a seed gives another schedule, so in virtual time this command tries several seeds.
    """
    try:
        words = shlex.split(failure.repeat)
    except ValueError:  # the grader has shortened it
        return ""
    if "--isolate" in words:
        words.remove("--isolate")
        if "--sim" in words or "--race" in words:
            words += ["--trials", "20", "-x"]
    command = shell.join(words, windows=True)
    return "" if command == failure.repeat else command


def how_to_get_facts(failure: Failure | HuntResult) -> str:
    """A sentence to follow the repeat command; "" if changes of fields cannot explain the failure.

    Graded trials have no recording. Only a trial in virtual time, and in one process, gets one. A seed gives another
    schedule there than on real threads or with --isolate, so the student needs several trials.
    """
    words = failure.repeat.split()
    if not words or failure.cause not in ("lab", "died", "paper", "duty"):
        return ""
    steps = ["remove --isolate"] if "--isolate" in words else []
    gets_another_schedule = "--isolate" in words or "--sim" not in words
    if gets_another_schedule and "--hunt" not in words:
        steps.append("add --trials 20" if "--sim" in words else "add --sim --trials 20")
    return f"To see which lines changed your servers' fields, {' and '.join(steps) or 'run this command'}."


def closing_table(grades: Sequence[Grade], grading: Grading, tests: Iterable[str], width: int = 0) -> list[str]:
    """A row for each submission, with its first failure. `width` is the terminal's, or 0 for a pipe."""
    paper, named = grading.paper != "off", any(g.names for g in grades)
    titles = [test.removeprefix("Test") for test in tests]

    def row(name: str, student: str, results: list[str], rules: str, details: str) -> list[str]:
        who = [name, student] if named else [name]
        return [*who, *results, rules, details] if paper else [*who, *results, details]

    rows = [row("submission", "student", ["score", *titles], "paper", "")]
    for g in grades:
        points = g.final_score if g.kept else g.score  # the grades of `verify` have no final score
        if points is None or g.withheld or could_not_be_graded(g):
            score = "none"
        else:
            score = f"{round(points, 2):g}/{g.max_score:g}"
        counts = [f"{t.passed}/{t.trials}" for t in g.tests]
        details = "; ".join(
            filter(
                None, [g.withheld and "withheld", g.kept and f"kept: {g.kept}", g.lateness, first_failure(g)[:MESSAGE]]
            )
        )
        rows.append(row(g.name, g.names[:NAMES], [score, *counts], paper_summary(g) or "-", details))
    submitted = counted(len(grades), "submission")
    trials = grading.describe_trials([t.test for t in grades[0].tests] if grades else [])
    heading = f"{submitted}, {trials} starting at seed {grading.seed}, {grading.mode}:"
    left = 2 if named else 1
    lines = [heading, *(_fitted_table(rows, left, width) if width else table(rows, left=left))]
    if loads := sum(t.loads for g in grades for t in g.tests):
        lines += ["", f"rerun because the machine was too busy to judge: {counted(loads, 'trial')}"]
    return lines


def _fitted_table(rows: list[list[str]], left: int, width: int) -> list[str]:
    """Leave out the columns after the score if they do not fit, and shorten the last one. The pages have it all."""
    if max(map(len, table([row[:-1] for row in rows], left=left))) > width:
        rows = [[*row[: left + 1], row[-1]] for row in rows]
    return [line if len(line) <= width else f"{line[: width - 4]} ..." for line in table(rows, left=left)]


def _unchecked(g: Grade) -> list[str]:
    return list(dict.fromkeys(rule for t in g.tests if t.passed for rule in t.unchecked))


def unchecked_rules(g: Grade) -> str:
    """One line about the rules of the paper that could not be checked; "" if all could."""
    rules = [rule.removeprefix("not checked: ") for rule in _unchecked(g)]
    return "".join(rules[:1])[:MESSAGE] + (f" (and {len(rules) - 1} more)" if len(rules) > 1 else "")


def first_failure(g: Grade) -> str:
    """The first line of the first test's failure, or else of a scenario whose harm or exception costs points."""
    messages = [t.failures[0].message for t in g.tests if t.failures]
    messages += [hunt_summary(found) for found in g.hunted if found.is_charged]
    return messages[0].partition("\n")[0] if messages else ""


def _describe_judge(g: Grade) -> str:
    """Name the versions of the lab and of Python that have judged a submission, as far as they are known."""
    pythons = [f"Python {version}" for version in g.pythons if version]
    if not pythons:
        return f"lab {g.lab}"
    if "" in g.pythons:
        pythons.append("an unknown version")
    return f"lab {g.lab} with {joined(pythons)}"


def describe_submission(g: Grade) -> list[str]:
    """The lines that a student reads above the results of the tests."""
    digest = f"the digest of the submission begins with {g.digest[:12]}"
    judged = f"judged by {_describe_judge(g)}; {digest}" if g.lab else ""
    graded = f"graded: {g.solution}" if g.solution else ""
    unchecked = [f"paper: {rule}" for rule in _unchecked(g)]
    lateness = f"{g.lateness}. The deadline was {g.deadline}" if g.lateness and g.deadline else g.lateness
    return list(filter(None, [lateness, g.reason, graded, *g.choices, *g.notes, *unchecked, judged]))


def describe_grade(g: Grade, scoring: Scoring, test: str = "") -> list[str]:
    """All lines that a student reads about a submission, or about one of its tests."""
    who = f"{g.name} ({g.names})" if g.names else g.name
    lines = [f"{who}: {_describe_score(g)}", *score_notices(g), *describe_submission(g)]
    tests = [t for t in g.tests if test in ("", t.test) and not g.reason]
    for t in tests:
        lines += ["", f"{t.test}: {t.score:g} of {t.max_score:g} points"]
        lines += [f"  {line}".rstrip() for line in describe_test(replace(t, warnings={}), scoring)]
    for warning in describe_warnings(tests):
        lines += ["", warning]
    if test:
        return lines
    lines += describe_hunts(g.hunted)
    if rows := sum_rows(g):
        lines.append("")
    for row in rows:  # not every terminal has a minus sign
        lines.append(f"{row.title}: {row.points}".replace("\N{MINUS SIGN}", "-"))
    return lines


def _describe_score(g: Grade) -> str:
    if g.scaled_score is not None:
        return f"{g.scaled_score:g} of {g.scaled_max_score:g} points"
    if g.kept and not g.withheld:  # such as a letter
        return f"{g.kept} in the gradebook"
    return "no score"


def describe_hunts(hunted: Iterable[HuntResult], *, with_scenarios: bool = True) -> list[str]:
    """The lines that a student reads about failed scenarios, with an empty one before each."""
    lines = []
    for found in hunted:
        lines += ["", hunt_summary(found), *(f"  likely cause: {cause}" for cause in found.causes)]
        lines += [f"    {line}".rstrip() for line in found.story.splitlines() if with_scenarios]
        lines += [f"  {line}" for line in _how_to_repeat(found)]
    return lines
