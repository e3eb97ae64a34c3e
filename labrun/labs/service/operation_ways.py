"""The clerks' operations for the picture, each with its Calls and its entries (schema: labwatch.journal)."""

import bisect
import math
from collections import defaultdict
from collections.abc import Sequence
from typing import Any, Protocol

from kvraft._harness.contradictions import first_contradiction
from labrpc.harness.wording import short_end, short_repr
from labrun.labs.service.diagnoses.stages import hanging_operation
from labrun.labs.service.diagnoses.wrong_result import WrongResult
from labrun.labs.service.service_model import AnyOperation, ServiceIndex
from labwatch import journal as j
from labwatch.findings.evidence import Evidence


class ModelOfService(Protocol):
    """The model of a trial of any service."""

    evidence: Evidence

    @property
    def wrong_result(self) -> WrongResult | None: ...


def describe_operations(services: Sequence[ServiceIndex], trial: ModelOfService) -> dict[str, Any]:
    """Return the fields "operations" and "suspects". `services` has the index of each group."""
    harness = trial.evidence.harness
    of_clerks = (call.operation for call in harness.clerk_calls if call.echo_of is None)
    known = {id(each): each for each in (*harness.history, *getattr(harness, "controller_history", ()), *of_clerks)}
    operations = sorted(known.values(), key=lambda operation: operation.called)
    calls = defaultdict(list)  # by the id of an operation
    for call in harness.clerk_calls:
        # The echo of a Get joins the history only if it gets a result. Otherwise it is shown with the original.
        calls[id(call.operation if id(call.operation) in known else call.echo_of)].append(call)
    other_requests = _unrecorded_requests(trial.evidence)

    described = []
    for operation in operations:
        own = calls[id(operation)]
        clerk = -1 - (own[0].clerk if own else operation.client)
        echoes = [call.request.number for call in own if call.echo_of is not None]
        is_echo = bool(own) and len(echoes) == len(own)
        others = () if is_echo else _during(operation, other_requests[clerk])
        starts = set()
        for each in {id(each): each for each in (operation, *(call.operation for call in own))}.values():
            starts |= {entry.took.number for service in services for entry in service.entries(each)}
        way = {
            "client": operation.client,
            "clerk": clerk,
            "called": operation.called,
            "returned": operation.returned if operation.returned < math.inf else None,
            "calls": sorted([call.request.number for call in own] + [sent.call for sent in others]),
            "echoes": echoes,
            "starts": sorted(starts),
        }
        described.append(_in_words(operation) | way)

    positions = {id(operation): position for position, operation in enumerate(operations)}
    suspects = [positions[id(operation)] for operation in _suspects(services[0], trial) if id(operation) in positions]
    return {"operations": described, "suspects": suspects}


def _in_words(operation: AnyOperation) -> dict[str, Any]:
    """Return an operation's kind, its key, and as "value" what it writes or has read."""
    if hasattr(operation, "key"):
        has_value = operation.kind != "Get" or operation.returned < math.inf
        return {"kind": operation.kind, "key": operation.key, "value": short_end(operation.value) if has_value else ""}
    result = operation.result
    value = f"configuration {short_repr(result.Num)} with Shards {short_repr(result.Shards)}" if result else ""
    return {"kind": operation.as_call, "key": None, "value": value}


def _suspects(service: ServiceIndex, trial: ModelOfService) -> list[AnyOperation]:
    """Return the operation that hangs or that a minority has served, or a wrong read and its conflicting write."""
    evidence = trial.evidence
    if evidence.is_hang:
        return [hanging_operation(evidence.harness)]
    if evidence.failure == "served by a minority":
        return [operation for operation in service.operations if _is_served_by_minority(service, operation)][:1]
    if evidence.failure != "wrong result":
        return []
    result = trial.wrong_result
    if result and result.write:  # the likely causes are about these two
        return [result.read, result.write]
    if contradiction := first_contradiction(evidence.harness.history):
        return [contradiction.get, contradiction.write]
    return [result.read] if result else []


def _is_served_by_minority(service: ServiceIndex, operation: AnyOperation) -> bool:
    answer = service.answer(operation)
    if answer is None or operation.returned == math.inf or service.applied_entries(operation):
        return False
    return service.trial.servers[answer.server].was_cut_off(answer.sent, answer.ended)


def _unrecorded_requests(evidence: Evidence) -> dict[int, list[j.Sent]]:
    """Return, by clerk, the requests that belong to no recorded operation, such as a sharded clerk's Queries."""
    recorded = {call.request.number for call in evidence.harness.clerk_calls}
    requests = defaultdict(list)
    for event in evidence.all_events:
        if type(event) is j.Sent and event.server < 0 and event.call not in recorded:
            requests[event.server].append(event)
    return requests


def _during(operation: AnyOperation, requests: Sequence[j.Sent]) -> Sequence[j.Sent]:
    first = bisect.bisect_left(requests, operation.called, key=lambda sent: sent.time)
    return requests[first : bisect.bisect_left(requests, operation.returned, key=lambda sent: sent.time)]
