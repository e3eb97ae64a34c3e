"""Decide whether an earlier finding is linked to an exception, and so may lead its report.

A solution often has several mistakes. If the earliest finding always led, a harmless one would hide the line of the
exception.
"""

from __future__ import annotations

from collections.abc import Hashable

from labwatch.findings.examined_model import AnyModel
from labwatch.findings.finding import Finding
from labwatch.findings.locate import locate
from labwatch.source import Line


def are_linked(earlier: Finding, exception: Finding, trial: AnyModel) -> bool:
    """Whether a finding concerns a line of an exception, or a field that the functions on its stack use.

    Screen: exception-after-a-wrong-step.
    """
    of_exception = _subjects(exception, trial) | _fields_on_stack(exception, trial)
    return not of_exception.isdisjoint(_subjects(earlier, trial))


def _subjects(finding: Finding, trial: AnyModel) -> set[Hashable]:
    """Return the locations of a finding's lines, and the names of its fields and of the fields that the lines read."""
    subjects: set[Hashable] = set(finding.fields)
    for variable in finding.variables:
        field = trial.field(variable)
        if field:
            subjects.add(field[0])

    lines = _own_lines(finding) + [fact.stack[0] for fact in locate(finding, trial) if fact.stack]
    for line in lines:
        subjects.add(line.location)
        subjects.update(field[0] for field in trial.code.variables_read(line))
    return subjects


def _fields_on_stack(exception: Finding, trial: AnyModel) -> set[Hashable]:
    """Return the names of the fields that the raising function and its callers use."""
    lines = _own_lines(exception)
    for fact in locate(exception, trial):
        # A constructor may be on a stack because it starts threads, and it uses every field.
        lines += [line for line in fact.stack if line.function != "__init__"]
    names: set[Hashable] = set()
    for line in lines:
        names.update(field[0] for field in trial.code.variables_in_function(line))
    return names


def _own_lines(finding: Finding) -> list[Line]:
    return [line for line in (finding.blamed, finding.quoted, *finding.lines) if line]
