"""The operations of a controller, in the form in which lab 3's detectors explain those of any service."""

from collections.abc import Iterator, Sequence

from labrun.labs.service.diagnoses.execution import Execution
from labrun.labs.service.diagnoses.request_numbers import looks_repeated
from labrun.labs.service.diagnoses.wrong_effects import has_executed
from labrun.labs.service.diagnoses.wrong_result import WrongResult
from labrun.labs.service.service_model import AnyOperation, ServiceIndex
from labrun.labs.shards.controller_harness.invariants import Violation
from labwatch.messages import plainly
from labwatch.state.recording import Change
from labwatch.state.values import Object, Path, Value, parts_of
from shardctrler._harness.client import ControllerOperation

ARGUMENTS = ("num", "shard", "gid")  # the skeleton's names for the arguments that are numbers


class ControllerIndex(ServiceIndex):
    """The Joins, Leaves, Moves and Queries of a trial, with their Calls and their entries."""

    read_kind = "Query"
    write_kinds = ("Join", "Leave", "Move")
    part = "controller"

    def written_value(self, operation: AnyOperation) -> str:
        return ""

    def is_argument(self, operation: AnyOperation, name: str, value: object) -> bool:
        """A request's number may be equal to an argument, so the name counts, too."""
        if isinstance(value, list | tuple):  # the gids of a Leave, or the servers of a group
            return True
        return plainly(name.rpartition(".")[2]) in ARGUMENTS and value in operation.args

    def has_empty_result(self, read: AnyOperation) -> bool:
        return read.result is not None and read.result.Num == 0

    def is_store(self, change: Change) -> bool:
        """Whether a change adds a configuration to a list of them, or to a dict in which it has its number."""
        for path, config in configurations_in(change.path, change.new, change.start or 0):
            is_appended = change.start is not None and not change.old
            has_own_number = len(path) == len(change.path) and getattr(path[-1], "value", None) == config.fields["Num"]
            if is_appended or has_own_number:
                return True
        return False


def configurations_in(path: Path, value: Value, start: int = 0) -> Iterator[tuple[Path, Object]]:
    """Yield each configuration in the value at `path`, whatever its class, with its path. Lists count from `start`."""
    if isinstance(value, Object) and type(value.fields.get("Num")) is int and "Groups" in value.fields:
        yield path, value
    else:
        for step, part in parts_of(value, start).items():
            yield from configurations_in((*path, step), part)


def wrong_query(
    service: ControllerIndex, violation: Violation, history: Sequence[ControllerOperation]
) -> WrongResult | None:
    """Return the Query whose configuration has a wrong number, with the change that is lost or repeated."""
    query = violation.query
    if query is None:
        return None
    changes = [operation for operation in history if not service.is_read(operation)]
    if violation.subject == "surplus" and (change := _repeated_change(service, changes, query)):
        return WrongResult([service], query, change, "repeated")
    finished = [change for change in changes if change.returned < query.called]
    if violation.subject == "stale" and finished:
        return WrongResult([service], query, _lost_change(service, finished, query), "lost")
    return WrongResult([service], query, None, "other", may_be_stale=violation.subject == "stale")


def _repeated_change(
    service: ControllerIndex, changes: Sequence[ControllerOperation], query: ControllerOperation
) -> ControllerOperation | None:
    """Return the first change that has made two configurations. Without a recording, any that the log has twice."""
    answer = service.answer(query)
    for change in changes:
        entries = service.applied_entries(change)
        if len(entries) < 2 or answer is None:
            continue
        executions = [Execution.at(service, answer.server, entry.index, until=answer.ended) for entry in entries]
        if sum(execution is None or bool(execution.stores) for execution in executions) > 1:
            return change
    return None


def _lost_change(
    service: ControllerIndex, finished: Sequence[ControllerOperation], query: ControllerOperation
) -> ControllerOperation:
    """Return the change that has made no configuration. If all have, the Query has an old one, and lacks the last."""
    answer = service.answer(query)
    if service.shows_operations():
        for change in finished:
            if not service.was_committed_in_time(change):
                return change
    for change in finished:
        was_executed = has_executed(service, answer.server, change, answer.ended) if answer else None
        if was_executed is False or (was_executed is None and any(looks_repeated(service, change))):
            return change
    return max(finished, key=lambda change: change.returned)
