"""Learn the indices of the items in a Raft's log from the messages.

After a follower has added the entries of a request, its log ends with the request's last index. A *formula* computes
this index from the fields. It is confirmed if it gives the right result each time. A *container* is the track of the
solution's own list or dict, whose items have no indices yet.
"""

import functools
import math
from collections.abc import Iterator, Sequence
from typing import Any, NamedTuple

from labrun.labs.raft.invariants.instances import SETTLING_TIME, Log, RaftInstance
from labrun.labs.raft.model.cluster import RaftCall
from labrun.labs.raft.model.history import History
from labrun.labs.raft.variables.log_layout import find_log
from labrun.labs.raft.variables.names import is_name_of_index
from labwatch import journal as j
from labwatch.findings.state_index import concerns
from labwatch.findings.track import Edit, Track
from labwatch.source.code import Variable
from labwatch.state.recording import Change
from labwatch.state.values import Key, Value, parts_of


class IndexFormula(NamedTuple):
    """A way to compute a log's last index from the fields, up to a constant that `_constant_shift` finds.

    Without `offset` and `index_part`, the result is the length of a list, or the highest key of a dict.
    """

    offset: Variable = ()  # a field that is added to the length, such as lastIncludedIndex
    index_part: str | Key | None = None  # the attribute or key under which an entry has its own index

    def last_index(self, log: Value, offset: Value) -> int | None:
        """Return the result for the values of the log's field and the offset's field; None if these do not fit."""
        items = _items(log)
        if items is None:
            return None
        if isinstance(log, dict):
            return max(log, default=None)
        if self.index_part is not None:
            index = _parts_of_last_item(log).get(self.index_part)
            return index if type(index) is int else None
        if self.offset:
            return len(items) + offset if type(offset) is int else None
        return len(items)

    def offset_track(self, instance: RaftInstance) -> Track[Any]:
        """Return the history of the offset's field. Its value is always None if the formula has no offset."""
        return Track[Any](instance.state, instance.owner, [self.offset])


class Growth(NamedTuple):
    """A request whose entries have made a follower's log longer."""

    instance: RaftInstance
    call: RaftCall
    change: Change  # the last one of the transition
    log: Value  # the field's value afterwards


def log_tracks(
    instances: Sequence[RaftInstance], field: Variable, offsets: Sequence[Variable]
) -> dict[RaftInstance, Track[Log | None]] | None:
    """Return each instance's track of a field as its log, or {} if the messages do not confirm the field as the log.

    `offsets` are the fields that may say where a trimmed log begins. If the messages confirm no formula for a trimmed
    log, the tracks end before the trial's first snapshot. The result is None if the trial cannot tell, for example
    because no follower's log has grown before that.
    """
    state = instances[0].state
    history = instances[0].history
    changes = [change for change in state.in_order if concerns(change, field)]
    layout = find_log(changes, history.accepted, min(state.events, default=0))
    if layout is None and not history.accepted:
        return None  # without a command, the requests may have had only placeholders
    if layout is None or layout.path != field:
        return {}  # the field's own items are not entries with a term
    if history.counts_from_snapshots:
        return None  # the requests do not show the indices of Start, and the rules say so

    containers = {instance: Track[Any](state, instance.owner, [field]) for instance in instances}
    growths: list[Growth] = []
    for instance, container in containers.items():
        growths += _growths(instance, container)
    if not growths or not all(container.is_exact for container in containers.values()):
        return None
    if any(_is_only_the_tail(instance, container) for instance, container in containers.items()):
        return {}

    first_snapshot = _time_of_first_snapshot(history)
    formula = None
    if first_snapshot != math.inf:
        formula = _formula_for_trimmed_logs(containers, growths, offsets)
    if formula is not None:
        valid_until = math.inf
    else:
        # Until the first snapshot, if there is one, the length of the log gives its last index.
        formula = IndexFormula()
        valid_until = first_snapshot
        # After a mistake, a log may be too long. So only the first request to each server must fit.
        growths = _first_growth_of_each_server(growths, valid_until)
        if not growths:
            return None

    shift = _constant_shift(formula, growths)
    if shift is None or not all(_ends_with_sent_term(growth, layout.term) for growth in growths):
        return {}

    read_log = functools.partial(_read_log, formula, shift, layout.term)
    tracks: dict[RaftInstance, Track[Log | None]] = {}
    for instance in instances:
        tracks[instance] = Track(state, instance.owner, [field, formula.offset], read_log, valid_until)
    if any(_is_born_with_entries(instance, track) for instance, track in tracks.items()):
        return {}
    return tracks


def _read_log(formula: IndexFormula, shift: int, term_part: str | Key, log: Value, offset: Value) -> Log | None:
    """Return the Log that the values of the log's field and the offset's field stand for, if the formula fits them."""
    last_index = formula.last_index(log, offset)
    if last_index is None:
        return None
    return Log(last_index + shift, _items_or_empty(log), term_part)


def _is_born_with_entries(instance: RaftInstance, track: Track[Log | None]) -> bool:
    """Whether a server seems to have entries at its very first start, which shows that the indices are wrong."""
    is_first_start = instance.owner.incarnation == 1 and not instance.state.recording.since
    return is_first_start and track.first is not None and track.first.last > 0


# --- the items of a field ---


def _items(log: Value) -> Sequence[Value] | None:
    """Return the items of a list, or of a dict whose keys are consecutive numbers; None for any other value."""
    if isinstance(log, tuple):  # a recorded list
        return log
    if not isinstance(log, dict) or not all(type(key) is int for key in log):
        return None
    if not log:
        return ()
    indices = range(min(log), max(log) + 1)
    has_gaps = len(indices) != len(log)
    if has_gaps:
        return None
    return tuple(log[index] for index in indices)


def _items_or_empty(log: Value) -> Sequence[Value]:
    return _items(log) or ()


def _length(log: Value) -> int:
    return len(_items_or_empty(log))


def _parts_of_last_item(log: Value) -> dict[str | Key, Value]:
    """Return the attributes or items of a log's last entry; {} if the log is empty."""
    items = _items(log)
    return parts_of(items[-1]) if items else {}


# --- what the requests and snapshots show ---


def _growths(instance: RaftInstance, container: Track[Any]) -> list[Growth]:
    """Return the accepted requests that have made an instance's list or dict longer."""
    growths: dict[RaftCall, Growth] = {}  # if a request adds its entries in several transitions, the last one counts
    for edit in container.edits:
        if _length(edit.after) <= _length(edit.before):
            continue
        calls = [call for call in instance.requests_in(edit.transition) if call.entries]
        if len(calls) != 1:
            continue  # the entries come from Start, or it is unclear from which request
        call = calls[0]
        if call.reply.success and call.previous is not None:
            growths[call] = Growth(instance, call, edit.transition.changes[-1], edit.after)
    return list(growths.values())


def _first_growth_of_each_server(growths: Sequence[Growth], until: float) -> list[Growth]:
    """Return each server's first growth, if that happened before a time (s)."""
    first_growths: dict[int, Growth] = {}
    for growth in growths:
        if growth.change.time < until:
            first_growths.setdefault(growth.instance.me, growth)
    return list(first_growths.values())


def _constant_shift(formula: IndexFormula, growths: Sequence[Growth]) -> int | None:
    """Return the constant that turns a formula's result into the last index of each request; None if there is none."""
    instances = {growth.instance for growth in growths}
    offsets = {instance: formula.offset_track(instance) for instance in instances}
    shifts = set()
    for growth in growths:
        offset = offsets[growth.instance].after(growth.change)
        computed_index = formula.last_index(growth.log, offset)
        if computed_index is None:
            return None
        shifts.add(growth.call.last - computed_index)
    return shifts.pop() if len(shifts) == 1 else None


def _ends_with_sent_term(growth: Growth, term_part: str | Key) -> bool:
    """Whether the log's last item has the term of the request's last entry, under the attribute or key `term_part`."""
    call = growth.call
    stored_term = _parts_of_last_item(growth.log).get(term_part)
    entry_fields = call.method.args.entry
    sent_term = entry_fields.decode(call.entries[-1]).term if entry_fields else None
    if type(stored_term) is not int:
        return False
    if sent_term is None:
        return stored_term <= call.term  # the lab cannot read the entry, but no entry is newer than its request
    return stored_term == sent_term


def _time_of_first_snapshot(history: History) -> float:
    """Return a time (s) before which no server has trimmed its log; infinity if the trial has no snapshots."""
    times = _times_of_snapshots(history)
    for server in history.servers.values():
        for save in server.saves:
            if save.snapshot:
                times.append(save.time - SETTLING_TIME)  # a server may trim its log a moment before it saves
    return min(times, default=math.inf)


def _times_of_snapshots(history: History) -> list[float]:
    """Return the times (s) at which a service has made a snapshot, or has got one from applyCh."""
    times = []
    for server in history.servers.values():
        for snapshot in server.snapshots:
            times.append(snapshot.time)
    return times


def _is_only_the_tail(instance: RaftInstance, container: Track[Any]) -> bool:
    """Whether a list loses its first items before any snapshot, and without a request.

    A correct Raft may move its committed entries into a second list (`log-in-two-parts`).
    """
    snapshot_times = _times_of_snapshots(instance.history)
    until = min(snapshot_times) if snapshot_times else _time_of_first_snapshot(instance.history)
    for edit in container.edits:
        old_items = _items_or_empty(edit.before)
        new_items = _items_or_empty(edit.after)
        keeps_only_its_end = 0 < len(new_items) < len(old_items) and old_items[-len(new_items) :] == new_items
        has_lost_its_start = keeps_only_its_end or (not new_items and _is_added_elsewhere(old_items, edit))
        if has_lost_its_start and edit.change.time < until and not instance.requests_in(edit.transition):
            return True
    return False


def _is_added_elsewhere(items: Sequence[Value], edit: Edit[Any]) -> bool:
    """Whether the transition of an edit puts the last of these items into another list."""
    for change in edit.transition.changes:
        if items and change not in edit.changes and change.start is not None and items[-1] in change.new:
            return True
    return False


# --- logs that a snapshot has trimmed ---


def _formula_for_trimmed_logs(
    containers: dict[RaftInstance, Track[Any]], growths: Sequence[Growth], offsets: Sequence[Variable]
) -> IndexFormula | None:
    """Find out how a solution computes an entry's index after a snapshot has trimmed its log; None if that is unclear.

    `offsets` are the fields that may count the trimmed entries. A formula must fit all requests in `growths`. An
    entry keeps its index, so the best formulas are those under which the fewest entries seem to move.
    """
    moves: dict[IndexFormula, int] = {}
    for formula in _possible_formulas(growths[0].log, offsets):
        shift = _constant_shift(formula, growths)
        if shift is None:
            continue
        found = {instance: _moves(formula, instance, log) for instance, log in containers.items()}
        if not any(found.values()) or _are_real_moves(found, formula, shift, containers):
            moves[formula] = sum(map(len, found.values()))
    if not moves:
        return None
    fewest_moves = min(moves.values())
    best_formulas = [formula for formula in moves if moves[formula] == fewest_moves]

    # The gap between a log's last index and its length changes when the log is trimmed. With several gaps, the requests
    # have tested the formulas on a trimmed log.
    gaps = {growth.call.last - _length(growth.log) for growth in growths}
    if len(gaps) > 1:
        return best_formulas[0]

    # The requests say nothing about trimmed logs, but correct trimming keeps the last index.
    if fewest_moves == 0:
        for formula in best_formulas:
            if all(_survives_trimming(formula, instance, log) for instance, log in containers.items()):
                return formula

    # No formula fits the trimming. If the trial has failed, the trimming itself may be the mistake.
    if growths[0].instance.state.failure:
        for formula in best_formulas:
            if formula.offset:
                return formula
    return None


def _possible_formulas(log: Value, offsets: Sequence[Variable]) -> Iterator[IndexFormula]:
    """Yield the formulas that may survive trimming, given one value of the log's field."""
    if isinstance(log, dict):
        yield IndexFormula()  # the keys are the indices
    for field in offsets:
        yield IndexFormula(offset=field)
    for part in _parts_of_last_item(log):
        name = part.value if isinstance(part, Key) else part
        if is_name_of_index(str(name)):  # by its values alone, a command could pass for an index
            yield IndexFormula(index_part=part)


def _moves(formula: IndexFormula, instance: RaftInstance, container: Track[Any]) -> list[Change]:
    """Return the ends of the transitions after which the formula gives a log's last entry another index."""
    offset = formula.offset_track(instance)
    transitions = {edit.transition for edit in (*container.edits, *offset.edits)}
    moves = []
    for transition in transitions:
        first_change = transition.changes[0]
        last_change = transition.changes[-1]
        old_log = container.before(first_change)
        new_log = container.after(last_change)
        old_items = _items_or_empty(old_log)
        new_items = _items_or_empty(new_log)
        if len(old_items) <= 1:
            continue  # a single item may be only a placeholder

        old_last_index = formula.last_index(old_log, offset.before(first_change)) or 0
        new_last_index = formula.last_index(new_log, offset.after(last_change)) or 0
        added = new_last_index - old_last_index
        # If the old last entry has kept its index, exactly `added` items follow it now.
        old_last_entry = old_items[-1]
        has_kept_its_index = 0 <= added < len(new_items) and new_items[-1 - added] == old_last_entry
        if not has_kept_its_index and old_last_entry in new_items:
            moves.append(last_change)
    return moves


def _are_real_moves(
    moves: dict[RaftInstance, list[Change]],
    formula: IndexFormula,
    shift: int,
    containers: dict[RaftInstance, Track[Any]],
) -> bool:
    """Whether the servers themselves count as a formula does, after it has given their entries other indices.

    Otherwise the formula is wrong: a correct list may begin before the snapshot's index (`log-with-an-overlap`). If no
    server has said anything since, only a failure of the trial makes a mistake likely.
    """
    agreements = []
    for instance, changes in moves.items():
        offset = formula.offset_track(instance)
        moved_offsets = [offset.after(change) for change in changes]
        for event, stated_index in _stated_last_indices(instance, containers[instance]):
            if offset.at(event) in moved_offsets:
                last_index = formula.last_index(containers[instance].at(event), offset.at(event))
                agreements.append(last_index == stated_index - shift)
    if agreements:
        return sum(agreements) > len(agreements) / 2  # a log may have grown between a statement and its event
    return any(instance.state.failure for instance in moves)


def _stated_last_indices(instance: RaftInstance, container: Track[Any]) -> Iterator[tuple[j.Event, int]]:
    """Yield the last index that a server has shown by an answer of Start, or by appending a request's entries."""
    for took in instance.commands:
        if took.index is not None:
            yield took, took.index
    for growth in _growths(instance, container):
        yield instance.event_after(growth.change), growth.call.last


def _survives_trimming(formula: IndexFormula, instance: RaftInstance, container: Track[Any]) -> bool:
    """Whether the formula's result stays the same whenever a server trims its log for its own snapshot.

    An entry's own index needs no such proof, unless trimming leaves no entry, or a placeholder without its index.
    """
    offset = formula.offset_track(instance)
    for edit in container.edits:
        if _length(edit.after) >= _length(edit.before):
            continue
        if instance.requests_in(edit.transition) or _is_in_cond_install(edit.change):
            continue  # a leader's entries or snapshot may change the last index
        old_last_index = formula.last_index(edit.before, offset.before(edit.transition.changes[0]))
        new_last_index = formula.last_index(edit.after, offset.after(edit.transition.changes[-1]))
        if formula.index_part is not None and new_last_index not in (-1, 0, None):
            continue
        if old_last_index != new_last_index:
            return False
    return True


def _is_in_cond_install(change: Change) -> bool:
    return any(line.function == "CondInstallSnapshot" for line in change.origin.stack)
