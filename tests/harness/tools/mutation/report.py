"""The report of a measurement: the table, the times, the changes that pass, and outdated judgements."""

from collections import Counter
from collections.abc import Iterator, Sequence
from statistics import median

from .measurement import Measurement
from .steps import OUT_OF_TIME, STEPS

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
    row = [measurement.subject.name, counts.total(), *(counts[column] for column in COLUMNS)]
    heads = ["solution", "changes", *COLUMNS.values()]
    return [f"| {' | '.join(map(str, cells))} |" for cells in (heads, ["---"] * len(heads), row)]


def _column(measurement: Measurement, name: str) -> str | None:
    step, judgement = measurement.results.step(name, measurement.seeds), measurement.judgements.get(name)
    return "harmless" if step == "none" and judgement and judgement.is_harmless else step


def times(measurement: Measurement, names: Sequence[str]) -> Iterator[str]:
    """Yield a line for the tests and one for the hunts: the CPU time until they have caught a change."""
    findings = [finding for name in names for finding in measurement.results.findings(name, measurement.seeds)]
    for stage, steps in (("the tests", STEPS[:-2]), ("a hunt", ("hunt",))):
        if seconds := [finding.cpu for finding in findings if finding.step in steps]:
            yield f"{stage} caught a change after {median(seconds):.1f} s (median), and after {max(seconds):.1f} s at most"


def problems(measurement: Measurement, names: Sequence[str]) -> Iterator[str]:
    """Yield a line for each change that passes without a judgement, and for each judgement that no longer holds."""
    for name in measurement.judgements.keys() - measurement.subject.mutants.keys():
        yield f"listed, but no longer exists: {name}"
    for name in names:
        findings, judgement = measurement.results.findings(name, measurement.seeds), measurement.judgements.get(name)
        step = measurement.results.step(name, measurement.seeds)
        if step == "none" and (late := next((f for f in findings if f.message == OUT_OF_TIME), None)):
            yield f"not caught, and {late.test} {late.message}: {name}"
        elif step == "none" and judgement is None:
            yield f"passes, and is not listed: {name}"
        elif step and judgement and judgement.is_harmless and findings[0].step != "none":
            yield f"listed as harmless, but {findings[0].test} reports it: {name}\n    {findings[0].message}"
        elif step in STEPS[:-1] and judgement:
            yield f"listed as missed, but caught: {name}"
