"""Diagnoses of the ids and numbers by which the servers of a key/value service recognise a repeated request."""

from __future__ import annotations

import itertools
import re
from collections.abc import Iterator
from dataclasses import replace
from typing import Any

from kvraft._harness.operation import Operation
from labrpc.harness.wording import describe_fields
from labrun.labs.lab3.service_index import ServiceIndex, fields_of
from labwatch.findings.finding import Finding

KIND_FIELD = re.compile(r"(op|operation|kind|type|method)$", re.IGNORECASE)  # a kind may be sent as a number


def looks_repeated(service: ServiceIndex, operation: Operation) -> Iterator[Finding]:
    """Explain why a server may have taken a new operation for a repeated one."""
    for found in itertools.chain(_reused_identity(service, operation), _decreased_number(service, operation)):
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
            yield Finding(f"two clerks have the same id, so new operations look like repeated ones: {said}")
        yield Finding(
            f"two operations of one clerk had the same number, so the second looks like a repeated one: {said}",
            places=[*service.clerk(other), *service.clerk(operation)],
        )


def _identity(request: bytes, operation: Operation) -> dict[str, Any]:
    """The fields of a request that can identify it: all but the operation's kind, key and value."""
    content = {operation.kind, operation.kind.lower(), operation.kind.upper(), operation.key, operation.value}
    return {
        name: value
        for name, value in fields_of(request).items()
        if type(value) in (int, str) and value not in content and not KIND_FIELD.search(name)
    }


def _numbers_gets(service: ServiceIndex) -> bool:
    """Whether the first requests of most Gets differ from those of the other operations of their clerks."""
    firsts = [service.calls(operation)[0] for operation in service.operations]
    identities = [(call.clerk, str(_identity(call.args, call.operation))) for call in firsts]
    return 2 * (len(identities) - len(set(identities))) < sum(call.operation.kind == "Get" for call in firsts)


def _decreased_number(service: ServiceIndex, operation: Operation) -> Iterator[Finding]:
    """The last request of an operation had a lower number than an earlier request of its clerk."""
    answer = service.answer(operation)
    if answer is None:
        return
    last = _identity(answer.args, operation)
    earlier = [call for call in service.harness.clerk_calls if call.clerk == answer.clerk and call.sent < answer.sent]
    for name in _counters(service, answer.method):
        for call in reversed(earlier):
            before, after = fields_of(call.args).get(name, 0), last.get(name, 0)  # 0 is not sent
            if call.method == answer.method and type(before) is type(after) is int and after < before:
                yield Finding(
                    f"the clerk sent {name}={after} for {operation}, after {name}={before} at {call.sent:.3f} s, so "
                    "the operation looks like a repeated one: a clerk must never decrease or reuse its number",
                    places=service.clerk(operation),
                )


def _counters(service: ServiceIndex, method: str) -> list[str]:
    """The fields of a request that mostly increase from one operation of a clerk to its next one."""
    firsts = sorted((service.calls(operation)[0] for operation in service.operations), key=lambda call: call.clerk)
    requests = [(call.clerk, fields_of(call.args)) for call in firsts if call.method == method]
    pairs = [(a, b) for (one, a), (other, b) in itertools.pairwise(requests) if one == other]
    names = {name for _, fields in requests for name, value in fields.items() if type(value) is int}
    steps = {name: [(a.get(name, 0), b.get(name, 0)) for a, b in pairs] for name in sorted(names)}
    return [
        name
        for name, of_name in steps.items()
        if 3 * sum(type(a) is type(b) is int and 0 < b - a < 100 for a, b in of_name) > 2 * len(pairs)
    ]
