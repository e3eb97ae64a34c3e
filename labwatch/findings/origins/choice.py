"""Decide whether a report shows the origin of a wrong value, which then precedes the causes."""

from collections.abc import Iterator, Sequence

from labwatch.findings.examined_model import AnyModel
from labwatch.findings.finding import Family, Finding
from labwatch.findings.origins.offending import last_set, origin_of_exception


def find_origin(trial: AnyModel, linked: Sequence[Finding]) -> Iterator[Finding]:
    """Yield the origin of a failure, given its linked findings. There is none if a cause has that line itself."""
    cause = next((finding for finding in linked if finding.observation), None)
    if cause and cause.family in (Family.PITFALL, Family.DEFECT):  # it knows more than where a value was stored
        return
    origin = origin_of_exception(trial) or last_set(trial)
    if origin is None:
        return

    is_too_late = origin.period is not None and origin.period[0] > trial.scene.time
    lines = [fact.stack[0].location for fact in origin.facts if fact.stack]
    is_blamed_already = cause is not None and cause.blamed is not None and cause.blamed.location in lines
    if not (is_too_late or is_blamed_already):
        yield origin
