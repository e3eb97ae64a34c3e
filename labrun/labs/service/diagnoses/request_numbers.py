"""Diagnoses of the ids and numbers by which the servers of a service recognise a repeated request."""

from collections.abc import Iterator
from dataclasses import replace
from typing import Any

from labrun.labs.service.diagnoses.handling import lines_of, way_to_call
from labrun.labs.service.service_model import AnyOperation, ServiceIndex, fields_of
from labwatch.findings.fact import Fact
from labwatch.findings.finding import Finding
from labwatch.state.recording import Change
from labwatch.wording import describe_fields
lazy from labrun.labs.service.harness.clerk_calls import ClerkCall

LOOKS_REPEATED = "looks repeated"
MIN_ID_LENGTH = 6  # characters. A shorter value may be the number of a request, and occur anywhere


def looks_repeated(service: ServiceIndex, operation: AnyOperation) -> Iterator[Finding]:
    """A request of another operation was equal to one of this operation, apart from the kind and the arguments.

    A clerk may send reads without a new number. So reads count only if the clerks usually number them.
    """
    answer = service.answer(operation)
    identity = identity_of(service, answer) if answer else {}
    if answer is None or not identity:
        return
    numbers_reads = _numbers_reads(service)
    for other in service.operations:
        has_read = service.is_read(other) or service.is_read(operation)
        if other is operation or (has_read and not numbers_reads):
            continue
        for call in service.calls(other):
            if call.sent <= answer.ended and identity_of(service, call) == identity:
                yield _same_identity(service, call, answer, identity)
                return


def _same_identity(service: ServiceIndex, earlier: ClerkCall, later: ClerkCall, identity: dict[str, Any]) -> Finding:
    requests = f"the requests of {earlier.operation} and of {later.operation} both have {describe_fields(identity)}"
    if earlier.clerk == later.clerk:
        return Finding(
            f"two operations of one clerk had the same number, so the second looks like a repeated one: {requests}",
            kind=LOOKS_REPEATED,
            places=[*service.clerk(earlier.operation), *service.clerk(later.operation)],
        )
    if earlier.operation.client == later.operation.client:
        requests += ", and the test had given this client a new clerk"
    facts = _first_values(service, later, identity)
    return Finding(
        f"two clerks have the same id, so new operations look like repeated ones: {requests}",
        kind=LOOKS_REPEATED,
        facts=facts,
        lines=lines_of(facts),
    )


def _first_values(service: ServiceIndex, call: ClerkCall, identity: dict[str, Any]) -> list[Fact]:
    """Describe the lines at which a clerk got those values of a request that it has had from its start."""
    state = service.trial.state
    if state is None:
        return []
    last_changes: dict[str, Change] = {}  # by field
    for change in state.recording.changes:
        if change.owner.is_client and change.owner.server == call.clerk and len(change.path) == 1:
            last_changes[change.field] = change
    facts = []
    for change in last_changes.values():
        if change.is_initial and change.origin.stack and change.new in identity.values():
            facts.append(state.fact(change))
    return facts


def repeated_with_another_number(service: ServiceIndex, write: AnyOperation, observation: str) -> Iterator[Finding]:
    """Continue a sentence about a write that was executed twice, if the numbers in its requests differ.

    A sharded clerk may rightly send the number of its configuration, which changes.
    """
    calls = service.calls(write)
    first = identity_of(service, calls[0]) if calls else {}
    for call in calls:
        later = identity_of(service, call)
        names = [name for name in first | later if first.get(name) != later.get(name) and "conf" not in name.lower()]
        if not names:
            continue
        before = describe_fields({name: first.get(name, 0) for name in names})
        after = describe_fields({name: later.get(name, 0) for name in names})
        facts = _renumbering(service, call, [later.get(name) for name in names])
        yield Finding(
            f"{observation}; its clerk sent {before} and then {after}: repeat an operation with the same number",
            kind="repeats with another number",
            places=[*way_to_call(service, service.in_journal(call))[1:], *service.clerk(write)],
            facts=facts,
            lines=lines_of(facts),
        )
        return


def _renumbering(service: ServiceIndex, call: ClerkCall, numbers: list[Any]) -> list[Fact]:
    """Describe the line that gave a clerk's field one of some numbers while the operation of a Call was open."""
    state = service.trial.state
    for change in reversed(state.recording.changes_until(call.sent) if state else ()):
        is_of_clerk = change.owner.is_client and change.owner.server == call.clerk
        if state and is_of_clerk and change.time > call.operation.called and change.new in numbers:
            return [replace(state.fact(change), owner=f"client {call.operation.client}")]
    return []


def identity_of(service: ServiceIndex, call: ClerkCall) -> dict[str, Any]:
    """Return the fields of a request that can identify its operation: all but the kind and the arguments."""
    operation = call.operation
    identity = {}
    for name, value in fields_of(call.args).items():
        is_kind = isinstance(value, str) and value.lower() == operation.kind.lower()
        if not is_kind and not service.is_argument(operation, name, value):
            identity[name] = value
    return identity


def clerk_ids(service: ServiceIndex, operation: AnyOperation) -> set[str]:
    """Return the long values that identify an operation, as texts. One of them should be the id of its clerk."""
    calls = service.calls(operation)
    if not calls:
        return set()
    texts = map(str, identity_of(service, calls[-1]).values())
    return {text for text in texts if len(text) >= MIN_ID_LENGTH}


def _numbers_reads(service: ServiceIndex) -> bool:
    """Whether the first requests of most reads differ from those of the other operations of their clerks."""
    first_calls = [service.calls(operation)[0] for operation in service.operations]
    identities = [(call.clerk, str(identity_of(service, call))) for call in first_calls]
    repetitions = len(identities) - len(set(identities))
    reads = sum(service.is_read(operation) for operation in service.operations)
    return 2 * repetitions < reads
