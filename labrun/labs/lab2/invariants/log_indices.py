"""Learn the indices of the items in a Raft's log from the messages.

After a follower has added the entries of a request, its log ends with the request's last index. A way to compute this
index from the fields is confirmed if it gives the right result each time.
"""

from __future__ import annotations

import math
from collections.abc import Iterator, Sequence
from typing import Any, NamedTuple

from labrun.labs.lab2.invariants.instances import SETTLING_TIME, Instance, Log
from labrun.labs.lab2.model.cluster import RaftCall
from labrun.labs.lab2.variables.log_layout import find_log
from labrun.labs.lab2.variables.names import is_name_of_index
from labwatch.findings.state_index import concerns
from labwatch.findings.track import Track
from labwatch.source.code import Variable
from labwatch.state.recording import Change
from labwatch.state.values import Key, Value, parts_of


class Numbering(NamedTuple):
    """A way to compute a log's last index, up to a constant. By default, from the list's length or the dict's keys."""

    offset: Variable = ()  # a field that is added to the length
    index_part: str | Key | None = None  # the part of an entry that has its index

    def last(self, log: Value, offset: Value) -> int | None:
        items = _items(log)
        if items is None:
            return None
        if isinstance(log, dict):
            return max(log, default=None)
        if self.index_part is not None:
            index = parts_of(items[-1]).get(self.index_part) if items else None
            return index if type(index) is int else None
        if self.offset:
            return len(items) + offset if type(offset) is int else None
        return len(items)


class Growth(NamedTuple):
    """A request whose entries have made a follower's log longer."""

    instance: Instance
    call: RaftCall
    change: Change  # the last one of the transition
    log: Value  # afterwards


def log_tracks(
    instances: Sequence[Instance], field: Variable, offsets: Sequence[Variable]
) -> dict[Instance, Track[Log | None]] | None:
    """Return each instance's track of a field as its log, or {} if the messages do not confirm that.

    `offsets` are the fields that may say where a trimmed log begins. If the messages confirm no numbering for a trimmed
    log, the tracks end before the trial's first snapshot. The result is None if the trial cannot tell, for example
    because no follower's log has grown before that.
    """
    state, history = instances[0].state, instances[0].history
    changes = [change for change in state.in_order if concerns(change, field)]
    layout = find_log(changes, history.accepted, min(state.events, default=0))
    if layout is None or layout.path != field or history.counts_from_snapshots:
        return {}
    term_part = layout.term
    lists = {instance: Track[Any](state, instance.owner, [field]) for instance in instances}
    growths = [growth for instance in instances for growth in _growths(instance, lists[instance])]
    if not growths or not all(track.is_exact for track in lists.values()):
        return None
    if any(_passes_entries_on(instance, log) for instance, log in lists.items()):
        return {}

    until = _first_snapshot(instances[0])
    numbering = _numbering_of_trimmed_logs(lists, growths, offsets) if until != math.inf else None
    if numbering:
        until = math.inf
    else:  # after a mistake, a log may be too long, so only the first request to each server counts
        numbering = Numbering()
        growths = list({g.instance.me: g for g in reversed(growths) if g.change.time < until}.values())
        if not growths:
            return None
    shifts = _shifts(numbering, growths)
    shift = shifts.pop() if len(shifts) == 1 else None
    if shift is None or not all(_has_term_in(growth, term_part) for growth in growths):
        return {}

    def combine(log: Value, offset: Value) -> Log | None:
        last = numbering.last(log, offset)
        return None if last is None else Log(last + shift, _items(log) or (), term_part)

    tracks = {each: Track(state, each.owner, [field, numbering.offset], combine, until) for each in instances}
    empty = (track.first for each, track in tracks.items() if each.owner.incarnation == 1 and not state.recording.since)
    return {} if any(log and log.last > 0 for log in empty) else tracks


def _items(log: Value) -> Sequence[Value] | None:
    """The items of a list, or of a dict whose keys are consecutive numbers."""
    if isinstance(log, dict) and all(type(key) is int for key in log):
        indices = range(min(log, default=0), max(log, default=-1) + 1)
        return tuple(log[index] for index in indices) if len(indices) == len(log) else None
    return log if isinstance(log, tuple) else None


def _growths(instance: Instance, log: Track[Any]) -> list[Growth]:
    found = {}
    for edit in log.edits:
        calls = [call for call in instance.requests_in(edit.transition) if call.entries]
        grows = len(_items(edit.after) or ()) > len(_items(edit.before) or ())
        if grows and len(calls) == 1 and calls[0].reply.success and calls[0].previous is not None:
            found[calls[0]] = Growth(instance, calls[0], edit.transition.changes[-1], edit.after)
    return list(found.values())


def _first_snapshot(instance: Instance) -> float:
    """The time (s) before which no server has trimmed its log."""
    servers = instance.history.servers.values()
    made = [snapshot.time for server in servers for snapshot in server.snapshots]
    saved = [saved.time - SETTLING_TIME for server in servers for saved in server.saves if saved.snapshot]
    return min(made + saved, default=math.inf)


def _passes_entries_on(instance: Instance, log: Track[Any]) -> bool:
    """Whether a list loses its first items before any snapshot. It is then only a part of the log, such as its tail."""
    made = (snapshot.time for server in instance.history.servers.values() for snapshot in server.snapshots)
    until = min(made, default=_first_snapshot(instance))
    for edit in log.edits:
        old, new = _items(edit.before) or (), _items(edit.after) or ()
        is_suffix = 0 < len(new) < len(old) and old[-len(new) :] == new
        if is_suffix and edit.change.time < until and not instance.requests_in(edit.transition):
            return True
    return False


def _numbering_of_trimmed_logs(
    logs: dict[Instance, Track[Any]], growths: Sequence[Growth], offsets: Sequence[Variable]
) -> Numbering | None:
    """Find out how a solution computes an entry's index after a snapshot has trimmed its log; None if that is unclear.

    `offsets` are the fields that may count the trimmed entries. A numbering must fit all requests in `growths`. An
    entry keeps its index, so the best numberings are those under which the fewest entries seem to move.
    """
    moves: dict[Numbering, int] = {}
    for numbering in _numberings(growths[0].log, offsets):
        shifts = _shifts(numbering, growths)
        if len(shifts) == 1 and None not in shifts:  # it differs from all requests by the same constant
            moves[numbering] = sum(_moves(numbering, instance, log) for instance, log in logs.items())
    if not moves:
        return None
    fewest_moves = min(moves.values())
    candidates = [numbering for numbering in moves if moves[numbering] == fewest_moves]

    # The gap between a log's last index and its length changes when the log is trimmed.
    gaps = {growth.call.last - len(_items(growth.log) or ()) for growth in growths}
    has_trimmed_log_grown = len(gaps) > 1
    if has_trimmed_log_grown:
        return candidates[0]
    # The requests say nothing about trimmed logs, but correct trimming keeps the last index
    if fewest_moves == 0:
        for numbering in candidates:
            if all(_keeps_end(numbering, instance, log) for instance, log in logs.items()):
                return numbering
    if growths[0].instance.state.failure:  # then the trimming itself may be the mistake
        return next((numbering for numbering in candidates if numbering.offset), None)
    return None


def _moves(numbering: Numbering, instance: Instance, log: Track[Any]) -> int:
    """Count the transitions after which a log still has its last entry, but at another index."""
    offset, count = Track[Any](instance.state, instance.owner, [numbering.offset]), 0
    for transition in {edit.transition for edit in (*log.edits, *offset.edits)}:
        first, last = transition.changes[0], transition.changes[-1]
        before, after = log.before(first), log.after(last)
        old, new = _items(before) or (), _items(after) or ()
        growth = (numbering.last(after, offset.after(last)) or 0) - (numbering.last(before, offset.before(first)) or 0)
        if len(old) > 1 and not (0 <= growth < len(new) and new[-1 - growth] == old[-1]):
            count += old[-1] in new
    return count


def _keeps_end(numbering: Numbering, instance: Instance, log: Track[Any]) -> bool:
    """Whether the last index stays the same whenever a server trims its log for its own snapshot."""
    offset = Track[Any](instance.state, instance.owner, [numbering.offset])
    return all(
        numbering.last(before, offset.before(transition.changes[0]))
        == numbering.last(after, offset.after(transition.changes[-1]))
        for transition, _, before, after in log.edits
        if len(_items(after) or ()) < len(_items(before) or ()) and not instance.requests_in(transition)
    )


def _numberings(log: Value, offsets: Sequence[Variable]) -> Iterator[Numbering]:
    """The candidates. A dict needs no offset."""
    if isinstance(log, dict):
        yield Numbering()
    yield from (Numbering(offset=field) for field in offsets)
    last = (_items(log) or [None])[-1]
    for part in parts_of(last):
        name = part.value if isinstance(part, Key) else part
        if is_name_of_index(str(name)):
            yield Numbering(index_part=part)


def _shifts(numbering: Numbering, growths: Sequence[Growth]) -> set[int | None]:
    """The differences between the last indices in the requests and those of a numbering; None where it has none."""
    instances = {growth.instance for growth in growths}
    offsets = {each: Track[Any](each.state, each.owner, [numbering.offset]) for each in instances}
    lasts = ((g.call.last, numbering.last(g.log, offsets[g.instance].after(g.change))) for g in growths)
    return {None if own is None else sent - own for sent, own in lasts}


def _has_term_in(growth: Growth, part: str | Key) -> bool:
    """Whether the last item of the log has the term of the request's last entry in this part."""
    call, term = growth.call, parts_of((_items(growth.log) or [None])[-1]).get(part)
    names = call.method.args.entry
    sent = names.decode(call.entries[-1]).term if names else None
    return type(term) is int and (term <= call.term if sent is None else term == sent)
