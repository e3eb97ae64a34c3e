"""The report of a measurement: the table, the changes that pass, outdated judgements, and misplaced likely causes."""

from __future__ import annotations

import ast
import re
from collections import Counter
from collections.abc import Iterator, Sequence

from .changes import functions
from .measurement import Measurement
from .steps import STEPS
from .subject import Mutant

COLUMNS = {
    "crash": "crash",
    "lab": "lab's tests",
    "paper": "`--paper`",
    "warning": "warning",
    "hunt": "hunt",
    "harmless": "harmless",
    "none": "not caught",
}


def table(measurement: Measurement, names: Sequence[str]) -> list[str]:
    """Return a Markdown table that counts the measured changes by the step that catches them."""
    counts = Counter(column for name in names if (column := _column(measurement, name)))
    rows = [
        ["solution", "changes", *COLUMNS.values()],
        ["---"] * (len(COLUMNS) + 2),
        [measurement.subject.name, counts.total(), *(counts[column] for column in COLUMNS)],
    ]
    return [f"| {' | '.join(map(str, row))} |" for row in rows]


def _column(measurement: Measurement, name: str) -> str | None:
    step, judgement = measurement.results.step(name, measurement.seeds), measurement.judgements.get(name)
    return "harmless" if step == "none" and judgement and judgement.is_harmless else step


def problems(measurement: Measurement, names: Sequence[str]) -> Iterator[str]:
    """Yield a line for each change that passes without a judgement, and for each judgement that no longer holds."""
    for name in measurement.judgements.keys() - measurement.subject.mutants.keys():
        yield f"listed, but no longer exists: {name}"
    for name in names:
        findings, judgement = measurement.results.findings(name, measurement.seeds), measurement.judgements.get(name)
        step = measurement.results.step(name, measurement.seeds)
        if step == "none" and judgement is None:
            yield f"passes, and is not listed: {name}"
        elif step and judgement and judgement.is_harmless and findings[0].step != "none":
            yield f"listed as harmless, but {findings[0].test} reports it: {name}\n    {findings[0].message}"
        elif step in STEPS[:-1] and judgement:
            yield f"listed as missed, but caught: {name}"


def misplaced_causes(measurement: Measurement, names: Sequence[str]) -> Iterator[str]:
    """Yield the first likely cause of each failure if it names lines, but none near the change.

    A line is near the change if it is in the changed function, or in one that calls this function.
    """
    for name in names:
        mutant = measurement.subject.mutants[name]
        for finding in measurement.results.findings(name, measurement.seeds)[:1]:
            named = functions_in(finding.causes[0], mutant) if finding.causes else set()
            if named and not named & functions_near(mutant):
                yield f"{name}\n    {finding.test} points to {', '.join(sorted(named))}: {finding.causes[0]}"


def functions_near(mutant: Mutant) -> set[str]:
    changed = mutant.change.function.partition(".")[0]
    return {changed} | {
        name.partition(".")[0]
        for name, function in functions(ast.parse(mutant.change.source))
        if any(changed in (getattr(node, "attr", None), getattr(node, "id", None)) for node in ast.walk(function))
    }


def functions_in(cause: str, mutant: Mutant) -> set[str]:
    """Return the functions of a changed file in which a text names lines, as in "raft.py:12"."""
    lines = [int(line) for line in re.findall(rf"\b{re.escape(mutant.file.name)}:(\d+)", cause)]
    return {
        name.partition(".")[0]
        for name, function in functions(ast.parse(mutant.change.source))
        if any(function.lineno <= line <= function.end_lineno for line in lines)
    }
