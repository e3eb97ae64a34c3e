"""A wrong result of any service: a read, and the write whose effect it lacks or shows twice.

The same detectors explain it in labs 3, 4A and 4B. `wrong_answers` looks at the handlers and the clerk, `wrong_effects`
at the thread that executes the log, and `trail` follows a value that was executed and then lost.
"""

import math
from collections.abc import Sequence
from dataclasses import dataclass, replace
from typing import Literal

from kvraft._harness.contradictions import Contradiction, first_contradiction
from kvraft._harness.operation import Operation
from labrun.labs.service.diagnoses.execution import Execution, footprint_of, shows_stores
from labrun.labs.service.service_model import AnyOperation, ServiceIndex
from labwatch.findings.examined_model import Scene
lazy from labrun.labs.service.harness.clerk_calls import ClerkCall
lazy from labrun.labs.service.harness.trial import ServiceTrial

Harm = Literal["lost", "repeated", "late", "other"]
"""How the write went wrong: the service lost it, executed it twice, or executed it after a later write.

"other" stands for any other wrong result.
"""


@dataclass
class WrongResult:
    """A read with a wrong result. `services` has the index of each group that serves the read's clerk."""

    services: Sequence[ServiceIndex]
    read: AnyOperation
    write: AnyOperation  # None if no single write is known to be affected
    harm: Harm
    unsaid: str = ""  # why the result is wrong, unless the failure's message says so
    may_be_stale: bool = True  # whether old data could explain the result

    def answer(self, operation: AnyOperation) -> ClerkCall | None:
        """Return the last Call that ended before an operation returned. Each index has the Calls to all groups."""
        return self.services[0].answer(operation)

    def service_of(self, operation: AnyOperation) -> ServiceIndex:
        """Return the index of the group that has answered an operation."""
        answer = self.answer(operation)
        for service in self.services:
            if answer and answer.server in service.trial.numbers:
                return service
        return self.services[0]

    def has_returned_early(self, write: AnyOperation) -> bool:
        """Whether a write is known to have returned before a server had applied it.

        A group may rightly confirm without an entry what another group has executed before the shard moved.
        """
        confirming = self.service_of(write)
        if not confirming.shows_operations():
            return False
        candidates = [confirming] if confirming.entries(write) else self.services
        return not any(service.was_committed_in_time(write) for service in candidates)

    @property
    def period(self) -> list[float]:
        """The times (s) from the write to the read."""
        return [(self.write or self.read).called, self.read.returned]

    @property
    def scene(self) -> Scene:
        footprint = footprint_of(self.services, list(filter(None, (self.read, self.write))))
        return Scene(self.read.returned, is_wrong_result=True, operation=footprint)


def wrong_get(services: Sequence[ServiceIndex]) -> WrongResult | None:
    """Return the first Get of a trial that a write contradicts, or else the one that the test has rejected."""
    harness = services[0].harness
    contradiction = first_contradiction(harness.history)
    if contradiction is None:
        get = _rejected_get(harness)
        return _with_suspect_write(WrongResult(services, get, None, "other")) if get else None
    is_in_message = harness.judgement is not None and str(contradiction) in harness.judgement.explanation
    write, harm = _harm_of(contradiction, services)
    result = WrongResult(services, contradiction.get, write, harm, "" if is_in_message else str(contradiction))
    return result if write else _with_suspect_write(result)


def _rejected_get(harness: ServiceTrial) -> Operation | None:
    """Return a Get that no order of the operations explains, or whose value the test has not expected."""
    judgement = harness.judgement
    if judgement and judgement.verdict == "illegal" and judgement.result:
        suspects = [judgement.operations[number] for number in judgement.result.candidates]
    else:
        suspects = [operation for operation in harness.history if operation.key == harness.unexpected_key][-1:]
    gets = [operation for operation in suspects if operation.kind == "Get" and operation.returned < math.inf]
    return min(gets, key=lambda get: get.returned, default=None)


def _with_suspect_write(result: WrongResult) -> WrongResult:
    """Add the last write on a wrong Get's key that has returned too early, or has been executed twice or never.

    The results alone cannot show this if the write overlaps with others. Writes that the Get shows come first.
    """
    get = result.read
    of_key = [each for each in reversed(result.services[0].harness.history) if each.key == get.key]
    writes = [each for each in of_key if each.kind != "Get" and each.called <= get.returned]
    for write in sorted(writes, key=lambda write: write.value not in get.value):
        if write.returned < math.inf and result.has_returned_early(write):
            return replace(result, write=write, harm="late")
        if any(_has_executed_twice(service, write) for service in result.services):
            return replace(result, write=write, harm="repeated")
    for write in writes:
        is_rarer = get.value.count(write.value) < sum(each.value.count(write.value) for each in writes)
        if write.kind == "Append" and write.returned < get.called and is_rarer and _has_stored_nothing(result, write):
            return replace(result, write=write, harm="lost")
    return result


def _has_stored_nothing(result: WrongResult, write: Operation) -> bool:
    """Whether the recording shows that each leader has applied its entry for a write without storing a value."""
    executions = []
    for service in result.services:
        executions += [Execution.at(service, each.took.server, each.index) for each in service.applied_entries(write)]
    if not executions or any(execution is None or execution.stores for execution in executions):
        return False
    return shows_stores(result.services[0])


def _has_executed_twice(service: ServiceIndex, write: Operation) -> bool:
    entries = service.applied_entries(write)
    if len(entries) < 2:
        return False
    executions = [Execution.at(service, entries[-1].took.server, entry.index) for entry in entries]
    return sum(bool(execution and execution.stores) for execution in executions) > 1


def _harm_of(contradiction: Contradiction, services: Sequence[ServiceIndex]) -> tuple[Operation | None, Harm]:
    get, write, kind = contradiction
    if kind == "missing" and _was_replaced(write, get, services):
        return None, "other"  # the Get should have shown one of the two values, but neither is known to be lost
    if kind == "missing":
        return write, "lost"
    if kind == "repeated":
        return write, "repeated"
    if kind in ("replaced", "reordered") and any(_is_repeated_after_a_put(write, service) for service in services):
        return write, "repeated"
    if kind == "replaced":  # the Put that should have replaced the value is lost
        for put in reversed(services[0].harness.history):
            is_between = write.returned < put.called and put.returned < get.called
            if (put.kind, put.key) == ("Put", get.key) and is_between:
                return put, "lost"
    return write, "late" if kind == "reordered" else "other"


def _was_replaced(write: Operation, get: Operation, services: Sequence[ServiceIndex]) -> bool:
    """Whether a Put was first committed after a write, and has returned during a Get on their key."""

    def first_commit(operation: Operation) -> float:
        entries = [entry for service in services for entry in service.applied_entries(operation)]
        return min((entry.committed for entry in entries), default=math.inf)

    for put in services[0].harness.history:
        is_during_get = (put.kind, put.key) == ("Put", get.key) and get.called < put.returned < get.returned
        if is_during_get and first_commit(write) < first_commit(put) < math.inf:
            return True
    return False


def _is_repeated_after_a_put(write: Operation, service: ServiceIndex) -> bool:
    """Whether a log has a write both before and after a Put on its key."""
    entries = service.applied_entries(write)
    for other in service.operations if len(entries) > 1 else ():
        of_put = service.applied_entries(other) if (other.kind, other.key) == ("Put", write.key) else []
        if of_put and entries[0].index < of_put[0].index < entries[-1].index:
            return True
    return False
