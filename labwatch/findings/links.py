"""Decide whether an earlier finding is linked to a failure, and so may lead its report.

A solution often has several mistakes. If the earliest finding always led, a harmless one would hide the evidence of the
failure itself: the line of an exception, or the stage that has not happened.
"""

from __future__ import annotations

from collections.abc import Hashable

from labwatch import journal as j
from labwatch.findings.examined_model import AnyModel
from labwatch.findings.finding import Finding
from labwatch.findings.locate import functions_of, locate
from labwatch.source import Line


def are_linked(earlier: Finding, own: Finding, trial: AnyModel) -> bool:
    """Whether a finding and the failure's `own` evidence concern the same line, field, message or entry."""
    lines = _lines_of(own, trial)
    stacks = (line for fact in locate(own, trial) for line in fact.stack)
    callers = (line for line in stacks if line.function != "__init__")  # which starts threads, and uses every field
    context = {variable[0] for line in {*lines, *callers} for variable in trial.code.variables_in_function(line)}
    return not _subjects(earlier, trial).isdisjoint(_subjects(own, trial) | context)


def _lines_of(finding: Finding, trial: AnyModel) -> list[Line]:
    lines = (finding.blamed, finding.quoted, *finding.lines, *functions_of(finding, trial))
    return list(filter(None, lines))


def _subjects(finding: Finding, trial: AnyModel) -> set[Hashable]:
    """The names of the fields that a finding is about, its lines, its Calls and its entries."""
    subjects: set[Hashable] = {*finding.fields, *(name for each in finding.variables for name in trial.field(each)[:1])}
    lines = [
        finding.blamed,
        finding.quoted,
        *finding.lines,
        *(line for f in locate(finding, trial) for line in f.stack[:1]),
    ]
    for line in filter(None, lines):
        subjects.add(line.location)
        subjects.update(variable[0] for variable in trial.code.variables_read(line))
    for event in finding.events:
        if isinstance(event, j.OfCall):
            subjects.add(("call", event.call))
        elif isinstance(event, j.Applied | j.AppliedSnapshot):
            subjects.add(("entry", event.index))
    return subjects
