"""Diagnoses of the ids and numbers by which the servers of a key/value service recognise a repeated request."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import replace
from typing import Any

from kvraft._harness.operation import Operation
from labrpc.harness.wording import describe_fields
from labrun.labs.lab3.service_model import ServiceIndex, fields_of
from labwatch.findings.finding import Finding


def looks_repeated(service: ServiceIndex, operation: Operation) -> Iterator[Finding]:
    """Explain why a server may have taken a new operation for a repeated one."""
    for found in _reused_identity(service, operation):
        yield replace(found, kind="looks repeated")


def _reused_identity(service: ServiceIndex, operation: Operation) -> Iterator[Finding]:
    """A request of another operation was equal to one of this operation, apart from the kind, key and value.

    A clerk may send Gets without a new number. So Gets count only if the clerks usually number them.
    """
    answer = service.answer(operation)
    identity = _identity(answer.args, operation) if answer else {}
    if answer is None or not identity:
        return
    numbers_gets = _numbers_gets(service)
    for call in service.harness.clerk_calls:
        other = call.operation
        if other is operation or call.sent > answer.ended or _identity(call.args, other) != identity:
            continue
        said = f"the requests of {other} and of {operation} both have {describe_fields(identity)}"
        if "Get" in (other.kind, operation.kind) and not numbers_gets:
            continue
        if call.clerk != answer.clerk:
            if other.client == operation.client:
                said += ", and the test had given this client a new clerk"
            yield Finding(f"two clerks have the same id, so new operations look like repeated ones: {said}")
        yield Finding(
            f"two operations of one clerk had the same number, so the second looks like a repeated one: {said}",
            places=[*service.clerk(other), *service.clerk(operation)],
        )


def _identity(request: bytes, operation: Operation) -> dict[str, Any]:
    """The fields of a request that can identify it: all but the operation's kind, key and value."""
    content = [operation.kind, operation.kind.lower(), operation.kind.upper(), operation.key, operation.value]
    return {name: value for name, value in fields_of(request).items() if value not in content}


def _numbers_gets(service: ServiceIndex) -> bool:
    """Whether the first requests of most Gets differ from those of the other operations of their clerks."""
    firsts = [service.calls(operation)[0] for operation in service.operations]
    identities = [(call.clerk, str(_identity(call.args, call.operation))) for call in firsts]
    return 2 * (len(identities) - len(set(identities))) < sum(call.operation.kind == "Get" for call in firsts)
