"""Find a change of a service's replicated state that has not come through the log, in labs 3 and 4."""

from collections.abc import Iterator, Sequence

from labrun.labs.raft.apply_channel import receipts_in
from labrun.labs.service.diagnoses.request_numbers import clerk_ids
from labrun.labs.service.diagnoses.stages import hanging_operation
from labrun.labs.service.diagnoses.wrong_effects import has_executed
from labrun.labs.service.diagnoses.wrong_result import WrongResult
from labrun.labs.service.service_model import ServiceIndex
from labwatch.findings.examined_model import Scene
from labwatch.findings.finding import Finding, Link
from labwatch.findings.state_index import concerns
from labwatch.state.recording import Change, Owner
from labwatch.state.values import ABSENT, Key, path_text

OUTSIDE_THE_LOG = "change outside the log"


def changed_by_another_thread(service: ServiceIndex, result: WrongResult | None, scene: Scene) -> Iterator[Finding]:
    """Describe the first change outside the log that can have led to the failure, or else the first harmless one."""
    state = service.trial.state
    changes = list(_changes_outside_the_log(service))
    if state is None or not changes:
        return
    suspects = _suspects(service, changes, result)
    if service.trial.evidence.is_hang and scene.operation:
        fields = scene.operation.fields
        suspects = (each for each in suspects if concerns(each, *fields) or _servers_differ(service, each))
    suspect = next(suspects, None)
    change = suspect or changes[0]
    link = Link.POSSIBLE if suspect else Link.NONE
    if suspect and result and _servers_differ(service, suspect):  # the lab has seen its effect
        link = Link.PROVED
    yield Finding(
        f"at {change.time:.3f} s, {change.origin.stack[-1].function} changed {path_text(change.path)} on server "
        f"{change.owner.server}, although it is not the thread that reads applyCh, so the other servers do not "
        "make this change at the same index",
        link=link,
        servers=[change.owner.server],
        times=[change.time],
        blamed=change.origin.line,
        facts=[state.fact(change)],
        recorded=[change],
    )


def _changes_outside_the_log(service: ServiceIndex) -> Iterator[Change]:
    """Yield other threads' changes of a field in which the reader of applyCh keeps data, or that a snapshot has."""
    trial, state = service.trial, service.trial.state
    has_fitting_failure = trial.evidence.is_hang or trial.evidence.failure == "wrong result"
    if state is None or not has_fitting_failure:
        return
    readers = {receipt.origin.ident for receipt in receipts_in(state.recording)}
    changes = [each for each in state.in_order if each.owner.part != "server" and not each.owner.is_client]
    changes = [each for each in changes if not each.is_initial and each.origin.stack and each.time <= state.end]
    changes = [each for each in changes if each.new or each.old is not ABSENT]  # reading a defaultdict adds a zero
    encoding = (line for name in ("Encode", "dumps") for line in service.source.reads(name))
    saved = {variable[0] for line in encoding for variable in state.code.variables_read(line)}
    keys = {Key(operation.key) for operation in service.harness.history}

    def is_replicated(change: Change) -> bool:
        is_value_of_key = isinstance(change.new, str) and not keys.isdisjoint(change.path)
        return change.field in saved or is_value_of_key

    fields = {change.field for change in changes if change.origin.ident in readers and is_replicated(change)}
    restoring = {line.function for name in ("Decode", "loads") for line in service.source.reads(name)}
    for change in changes:
        line = change.origin.stack[0]
        if change.field in fields and change.origin.ident not in readers and line.function not in restoring:
            yield change


def _suspects(service: ServiceIndex, changes: Sequence[Change], result: WrongResult | None) -> Iterator[Change]:
    """Yield the changes that can have affected the failed operation.

    A table's item for one key or one clerk affects only that key or clerk. Any other change may affect all operations.
    """
    failed = result.read if result else hanging_operation(service.harness)
    if failed is None:
        yield from changes
        return
    other_keys = {Key(each.key) for each in service.harness.history} - {Key(getattr(failed, "key", None))}
    harmless_ids: set[str] = set()
    for operation in service.operations:
        harmless_ids |= clerk_ids(service, operation)
    if result is None or result.write is None:
        harmless_ids -= clerk_ids(service, failed)
    elif not _was_lost_after_execution(result):
        harmless_ids -= clerk_ids(service, result.write)

    for change in changes:
        items = {str(step.value) for step in change.path if isinstance(step, Key)}
        if change.time > failed.returned or other_keys & set(change.path) or harmless_ids & items:
            continue
        if result and result.harm == "repeated":
            is_about_writer = items & clerk_ids(service, result.write)
            if is_about_writer and _is_raised(change):
                continue  # a higher number lets no old request pass
        yield change


def _servers_differ(service: ServiceIndex, change: Change) -> bool:
    """Whether a group's running servers disagree about a changed field at the end. Otherwise they have caught up."""
    trial, state = service.trial, service.trial.state
    assert state is not None
    owners = [Owner(change.owner.part, server, incarnation) for server, incarnation in trial.live.items()]
    values = [state.value(owner, change.variable, state.position_at(state.end)) for owner in owners]
    return any(value != values[0] for value in values)


def _is_raised(change: Change) -> bool:
    old = 0 if change.old is ABSENT else change.old
    return isinstance(old, int) and isinstance(change.new, int) and change.new > old


def _was_lost_after_execution(result: WrongResult) -> bool:
    """Whether a lost write was executed, and no server has skipped it. Its clerk's number has then done no harm."""
    if result.harm != "lost":
        return False
    service = result.service_of(result.write)
    outcomes = [has_executed(service, server, result.write, result.read.returned) for server in service.trial.numbers]
    return True in outcomes and False not in outcomes
