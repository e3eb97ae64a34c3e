"""The one rule that decides, in all labs, whether a finding may explain a failure.

A solution often has several mistakes, and most have done no harm in a given trial. A report that begins with one of
those sends its reader to the wrong code. So each finding is compared with the failure's `Scene`:

    unlinked   It has happened after the failure or on other servers, its line has never run, it can only have delayed
               a trial that has a wrong result, or its detector has seen that it had no effect. It is never first, gets
               no excerpt, and hides no other finding.
    proved     Its detector has followed it to the failing operation, entry or server. It comes first.
    possible   Any other finding. These keep the order of the lab's detectors, which has causes before their effects.

Only the failure's own exception and a linked stall (labwatch.findings.stalls) precede these findings.
"""

from __future__ import annotations

from collections.abc import Hashable, Sequence

from labwatch.findings.examined_model import AnyModel
from labwatch.findings.finding import Family, Finding
from labwatch.findings.locate import locate
from labwatch.findings.state_index import MAX_TRANSITION_TIME
from labwatch.findings.wording import has_happened
from labwatch.source import Line


def link_of(finding: Finding, exception: Finding | None, trial: AnyModel) -> bool | None:
    """Return True for a proved link, None for a possible one, and False for none. `exception` has ended the trial."""
    if trial.state and not has_happened(finding, trial):
        return False
    if finding.is_linked is not None or finding.family is Family.CONTEXT:
        return finding.is_linked  # its detector has decided, or it is a circumstance of the whole run

    scene = trial.scene
    if finding.period and finding.period[0] > scene.time + MAX_TRANSITION_TIME:
        return False
    if finding.servers and set(finding.servers) <= scene.bystanders:
        return False
    if finding.only_delays and scene.is_wrong_result:
        return False
    if exception is not None and not _concerns_exception(finding, exception, trial):
        return False
    return None


def in_order_of_evidence(findings: Sequence[Finding]) -> list[Finding]:
    """Return the findings that may explain a failure, with the proved ones first."""
    linked = [finding for finding in findings if finding.is_linked is not False]
    return sorted(linked, key=lambda finding: not finding.is_linked)


def _concerns_exception(earlier: Finding, exception: Finding, trial: AnyModel) -> bool:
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
