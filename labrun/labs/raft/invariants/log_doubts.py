"""Find evidence that a list or dict is not the log that it seems to be.

`log_indices` reads each item as an entry, and each entry in a request as one that the follower must store. A correct
Raft may do otherwise, and the invariants would then accuse it. So they leave such a log alone, and the report says why.
"""

from collections.abc import Mapping, Sequence
from typing import Any

from labrun.labs.raft.invariants.instances import Log, RaftInstance
from labrun.labs.raft.model.cluster import RaftCall
from labrun.labs.raft.variables.names import as_written
from labwatch.findings.track import Track
from labwatch.source.code import Variable

Logs = Mapping[RaftInstance, Track[Log | None]]

END_SHIFTS = (-1, 0, 1)  # a field for the end may count from 0 or 1, and may point to the last item or beyond it


def doubt_about(logs: Logs) -> str:
    """Return why the invariants cannot judge these logs, with the remedy; "" if they can."""
    if _sends_placeholders(logs):
        return "your heartbeats have a placeholder entry that followers do not store; send an empty list"
    for field in _lowered_by_requests(list(logs)):
        if _marks_the_end(field, logs):
            name = ".".join(map(as_written, field))
            return (
                f"your log seems to keep items beyond the position in your field {name}; delete them after a conflict"
            )
    return ""


def _sends_placeholders(logs: Logs) -> bool:
    """Whether a request's only entry has no command, and is in no log (`heartbeat-placeholder`).

    A leader does store its no-op entry, and a follower stores an item 0 that its leader sends by mistake.
    """
    placeholders = set()
    for instance, log in logs.items():
        for request in instance.sent:
            own_log = log.at(request.sent) if instance.term.at(request.sent) == request.term else None
            if own_log and request.last > own_log.last and _may_be_a_heartbeat(request):
                placeholders.add(request)
    if not placeholders:
        return False

    for instance, log in logs.items():
        for edit in log.edits:
            requests = instance.requests_in(edit.transition)
            has_grown = edit.before and edit.after and edit.after.last > edit.before.last
            if has_grown and requests and placeholders.issuperset(requests):
                return False
    return True


def _may_be_a_heartbeat(request: RaftCall) -> bool:
    """Whether a request has a single entry, in which the lab sees no command."""
    fields = request.method.args.entry
    if len(request.entries) != 1:
        return False
    return fields is None or fields.decode(request.entries[0]).command in (None, "", b"")


def _lowered_by_requests(instances: Sequence[RaftInstance]) -> list[Variable]:
    """Return the numeric fields that a leader's request has lowered, as a conflict lowers the end of a log.

    Fields with a confirmed meaning are left out. For example, a newer term lowers a vote to -1.
    """
    fields: dict[Variable, None] = {}
    for instance in instances:
        for transition in instance.transitions:
            for change in transition.changes:
                if change.variable in instance.variables.values():
                    continue
                is_lowered = type(change.old) is int and type(change.new) is int and change.new < change.old
                if is_lowered and any(not request.asks_for_vote for request in instance.requests_in(transition)):
                    fields[change.variable] = None
    return list(fields)


def _marks_the_end(field: Variable, logs: Logs) -> bool:
    """Whether a field follows each growth of the logs, and has moved back without its log (`log-with-its-end`).

    A copy of the last index that a mistake leaves outdated does not qualify: there the log changes without the field.
    """
    ends = {instance: Track[Any](instance.state, instance.owner, [field]) for instance in logs}
    if not any(_changes_with_growth(ends[instance], log) for instance, log in logs.items()):
        return False  # while logs are short, a server's number can equal their last index by chance
    for measure in (lambda log: log.last, lambda log: len(log.items)):
        shifts = set()  # between the field and the measure, after each growth
        lowered = []  # the same, after each time that the field has moved back
        for instance, log in logs.items():
            for edit in log.edits:
                if edit.before and edit.after and len(edit.after.items) > len(edit.before.items):
                    end = ends[instance].after(edit.transition.changes[-1])
                    shifts.add(end - measure(edit.after) if type(end) is int else None)
            for move in ends[instance].edits:
                items = log.after(move.transition.changes[-1])
                if items and type(move.before) is int and type(move.after) is int and move.after < move.before:
                    lowered.append(move.after - measure(items))
        for shift in END_SHIFTS:
            if shifts == {shift} and min(lowered, default=shift) < shift:
                return True
    return False


def _changes_with_growth(end: Track[Any], log: Track[Log | None]) -> bool:
    """Whether some transition has both added items to a log and changed a field."""
    moves = [move.transition for move in end.edits]
    for edit in log.edits:
        has_grown = edit.before and edit.after and len(edit.after.items) > len(edit.before.items)
        if has_grown and edit.transition in moves:
            return True
    return False
