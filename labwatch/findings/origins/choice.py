"""Choose the origin that a report shows before its other causes."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from itertools import islice

from labwatch.findings.examined_model import AnyModel
from labwatch.findings.fact import MAX_FACTS
from labwatch.findings.finding import Family, Finding
from labwatch.findings.locate import locate
from labwatch.findings.origins.new_behaviour import Field, first_new_behaviour
from labwatch.findings.origins.offending import origin_of_exception
from labwatch.findings.state_index import MAX_TRANSITION_TIME
from labwatch.state.recording import Owner


def find_origin(trial: AnyModel, linked: Sequence[Finding]) -> Iterator[Finding]:
    """Yield the origin of a failure, given its linked findings. There is none if a cause has an earlier line itself."""
    cause = next((finding for finding in linked if finding.observation), None)
    if cause and cause.family in (Family.PITFALL, Family.DEFECT):
        return
    until = trial.scene.time
    if cause and cause.family is Family.WRONG_STEP and cause.period:
        until = min(until, cause.period[1] + MAX_TRANSITION_TIME)

    origin = origin_of_exception(trial, has_cause=cause is not None)
    if origin is None or (origin.period and origin.period[0] > until):
        origin = first_new_behaviour(trial, list(_fields_behind(linked, trial)), until)
    if origin and not (cause and _has_shown(cause, origin)):
        yield origin


def _fields_behind(findings: Sequence[Finding], trial: AnyModel) -> Iterator[Field]:
    """Yield the fields on which a failure depends: those that its operation or the lines of its findings have read."""
    if operation := trial.scene.operation:
        for variable in operation.fields:
            yield from (("service", variable), ("controller", variable))
    for finding in findings:
        for variable in filter(None, map(trial.field, finding.variables)):
            yield "server", variable
        for fact in islice(locate(finding, trial), MAX_FACTS):
            if isinstance(fact.owner, Owner) and fact.stack:
                line = fact.stack[0]
                for variable in trial.code.variables_read(line):
                    yield fact.owner.part, variable


def _has_shown(cause: Finding, origin: Finding) -> bool:
    """Whether a cause shows the change of an origin already, or blames its line."""
    if any(step is change for step in cause.recorded for change in origin.recorded):
        return True
    lines = [fact.stack[0].location for fact in origin.facts if fact.stack]
    return cause.blamed is not None and cause.blamed.location in lines
