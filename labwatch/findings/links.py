"""The one rule that decides, in all labs, whether a finding may explain a failure.

A solution often has several mistakes, and most have done no harm in a given trial. A report that begins with one of
those sends its reader to the wrong code. So each finding is compared with the failure's `Scene`, and gets a `Link`:

    NONE       It has happened after the failure or on other servers, its servers have recovered from it, or its line
               has never run. Or the code that has raised the exception, or that should have ended a wait, does not use
               its field. Or it can only have delayed a trial that has a wrong result, it needs a restart that has not
               come, or its detector has seen that it had no effect. It is never first, gets no excerpt, and hides no
               other finding. If it is certainly wrong, one line calls it another mistake.
    PROVED     Its detector has seen its effect, or it is about the failed operation, that operation's handler or its
               entry, or about the messages that the test has counted. It comes first.
    POSSIBLE   Any other finding.

Findings with the same link keep the order of the lab's detectors, which has causes before their effects. A finding
hides its consequences only if their link is no stronger than its own.

Only the failure's own exception and the origin of its bad value (labwatch.findings.origins) precede these findings. The
needed stalls (labwatch.findings.stalls) are context, and follow the first of them.
"""

from collections.abc import Hashable, Iterable, Iterator, Sequence

from labwatch import journal as j
from labwatch.findings.examined_model import AnyModel, Footprint
from labwatch.findings.finding import Family, Finding, Link
from labwatch.findings.locate import is_about_traffic, locate
from labwatch.findings.state_index import MAX_TRANSITION_TIME, concerns
from labwatch.findings.wording import has_happened
from labwatch.source import Line
from labwatch.state.recording import Change

ABOUT_TOTALS = ("too slow", "RPCs for election", "RPCs for entries", "RPCs while idle", "RPC bytes")  # of a whole test
MAX_PAUSE = 6.0  # s between two steps of a test that advances. The labs' tests let their clerks work for 5 s


def link_of(finding: Finding, exception: Finding | None, trial: AnyModel) -> Link:
    """Decide how well a finding is linked to the failure. `exception` has ended the trial."""
    if trial.state and not has_happened(finding, trial):
        return Link.NONE
    if finding.needs_restart and not _restart_has_followed(finding, trial):
        return Link.NONE
    if finding.link is not Link.POSSIBLE or finding.family is Family.CONTEXT:
        return finding.link  # its detector has decided, or it is a circumstance of the whole run

    scene = trial.scene
    # If labgob has dropped a field of a message, the lab may have misread the operation.
    operation = None if trial.evidence.complaints else scene.operation
    if operation and finding.is_about_operation:
        return Link.PROVED
    if finding.period and finding.period[0] > scene.time + MAX_TRANSITION_TIME:
        return Link.NONE
    if finding.servers and set(finding.servers) <= scene.bystanders:
        return Link.NONE
    if finding.family is Family.SYMPTOM and finding.servers and all(map(trial.is_absent, finding.servers)):
        return Link.NONE
    if finding.only_delays and scene.is_wrong_result:
        return Link.NONE
    if exception is not None and not _concerns_exception(finding, exception, trial):
        return Link.NONE
    if _is_over(finding, trial):
        return Link.NONE
    if trial.evidence.failure in ABOUT_TOTALS and is_about_traffic(finding):  # it counts what the test has counted
        return Link.PROVED
    if finding.family is Family.PITFALL:  # the detector of a pitfall reports only what has had its typical effect
        return Link.PROVED
    is_about_code = finding.family is Family.DEFECT or finding.blamed is not None
    if operation and is_about_code and _lies_on_way_of(operation, finding):
        return Link.PROVED
    return Link.POSSIBLE


def may_block(step: Finding, stage: Finding, trial: AnyModel) -> bool:
    """Whether a wrong step may have kept a stage from happening: the stage's code has the step, or uses its field.

    A wrong matchIndex does not explain why a server applies none of its committed entries.
    """
    of_stage = [*_own_lines(stage), *filter(None, stage.places)]
    of_stage += [fact.stack[0] for fact in stage.facts if fact.stack and fact.stack[0].function != "__init__"]
    change = step.recorded[0] if step.recorded else None
    if not isinstance(change, Change) or not of_stage:
        return True
    functions = {(line.file, line.function) for line in of_stage}
    if any((line.file, line.function) in functions for line in change.origin.stack[:2]):
        return True
    for line in of_stage:
        if concerns(change, *trial.code.variables_in_function(line), *trial.code.variables_read(line)):
            return True
    return False


def without_effects(steps: Iterable[Finding], trial: AnyModel) -> Iterator[Finding]:
    """Leave out the wrong steps of a server whose state an earlier one has made wrong. `steps` are in order of time.

    Correct code goes wrong on a wrong state: after a term has gone back, a server seems to change its vote.
    """
    corrupted: dict[int, Finding] = {}  # by server
    for step in steps:
        server = step.servers[0] if step.servers else -1
        earlier = corrupted.get(server)
        if earlier and earlier.blamed != step.blamed and not trial.has_recovered_from(earlier, step.events[0].time):
            continue
        if step.certainty == "proved" and step.has_effect and isinstance(step.recorded[0], Change):
            corrupted[server] = step
        yield step


def strength_of(finding: Finding) -> Link:
    """Return the strongest link of the consequences that a finding hides. A circumstance distorts all observations."""
    return Link.PROVED if finding.family is Family.CONTEXT else finding.link


def in_order_of_evidence(findings: Sequence[Finding]) -> list[Finding]:
    """Return the findings that may explain a failure, with the proved ones first."""
    linked = [finding for finding in findings if finding.link is not Link.NONE]
    return sorted(linked, key=lambda finding: finding.link, reverse=True)


def was_cut_short(trial: AnyModel) -> bool:
    """Whether a limit of real time has ended a test that still advanced. Then no finding explains the failure."""
    evidence = trial.evidence
    if not evidence.has_timed_out or evidence.has_busy_loop or evidence.journal.dropped:
        return False
    steps = [event.time for event in j.before_clean_up(evidence.all_events) if _is_step_of_test(event)]
    return trial.end - max(steps, default=0.0) < MAX_PAUSE


def _is_step_of_test(event: j.Event) -> bool:
    """Whether the test has changed the cluster, or has gone on to its next check or pause."""
    if isinstance(event, j.Check):
        return event.step == "began"
    return isinstance(event, j.Start | j.Crash | j.Connect | j.Partition)


def _is_over(finding: Finding, trial: AnyModel) -> bool:
    """Whether a step's servers have recovered from it before the failure. Saved state may do its harm much later."""
    error = trial.evidence.error
    if error is None or finding.family not in (Family.WRONG_STEP, Family.WARNING) or finding.needs_restart:
        return False
    is_failure_itself = finding.observation == error.message
    is_about_totals = trial.evidence.failure in ABOUT_TOTALS
    if is_failure_itself or is_about_totals:
        return False
    return trial.has_recovered_from(finding, trial.scene.time)


def _restart_has_followed(finding: Finding, trial: AnyModel) -> bool:
    """Whether a server has restarted after a finding. A rule that has failed the trial needs no restart."""
    error = trial.evidence.error
    if error is None or error.is_broken_rule:
        return True
    since = finding.period[0] if finding.period else 0.0
    return any(start.time >= since for server in trial.servers.values() for start in server.starts[1:])


def _lies_on_way_of(operation: Footprint, finding: Finding) -> bool:
    """Whether a finding has a line in the functions of the failed operation, or has changed a field that it reads."""
    lines = [*_own_lines(finding), *filter(None, finding.places)]
    lines += [fact.stack[0] for fact in finding.facts if fact.stack]
    if any((line.file, line.function) in operation.functions for line in lines):
        return True
    return any(isinstance(step, Change) and concerns(step, *operation.fields) for step in finding.recorded)


def _concerns_exception(earlier: Finding, exception: Finding, trial: AnyModel) -> bool:
    """Whether a finding concerns a server of an exception, and a line or a field that the functions on its stack use.

    Screen: exception-after-a-wrong-step.
    """
    servers = _servers_of_exception(trial)
    if earlier.servers and servers and servers.isdisjoint(earlier.servers):
        return False
    of_exception = _subjects(exception, trial) | _fields_on_stack(exception, trial)
    return not of_exception.isdisjoint(_subjects(earlier, trial))


def _servers_of_exception(trial: AnyModel) -> set[int]:
    """Return the server that has raised the exception, and the other end of its thread's RPC; none if unknown."""
    raised = trial.state.recording.raised if trial.state else None
    if trial.state is None or raised is None:  # the exception is not recorded
        return set()
    if raised.owner is None or raised.owner.is_client:  # no server has raised it
        return set()
    servers = {raised.owner.server}
    for call in filter(None, trial.state.calls_at(raised.origin)):
        servers |= {call.sent.server, call.sent.to}
    return servers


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
