"""Figure 2, State: matchIndex is "known to be replicated", and "reinitialized after election"."""

from __future__ import annotations

import math
from collections.abc import Iterator

from labrpc.harness.wording import time_of
from labrun.labs.lab2.invariants.instances import Instance
from labrun.labs.lab2.invariants.wrong_step import wrong_step
from labrun.labs.lab2.model.cluster import RaftCall
from labwatch import journal as j
from labwatch.findings.finding import Finding
from labwatch.findings.track import Edit, by_key
from labwatch.state.values import Value


def match_is_acknowledged(server: Instance) -> Iterator[Finding]:
    """A leader counts at most what a follower has acknowledged in this term.

    A committed index is harmless, so a leader may begin with one. It may reset an item until it first calls that peer.
    """
    if server.may_know_more:
        return
    first_calls = {(call.term, call.sent.to): call.sent for call in reversed(server.sent) if not call.asks_for_vote}
    for (term, peer), sent in first_calls.items():
        if peer != server.me and server.term.at(sent) == term and term in server.campaigns:
            yield from _check_start(server, peer, term, sent)
    for edit in server.match.edits:
        last, event = edit.transition.changes[-1], server.event_before(edit.change)
        term = server.term.after(last)
        if term not in server.campaigns or (server.roles and server.role.after(last) != server.roles.leader):
            continue
        for peer, index in by_key(edit.after).items():
            first = first_calls.get((term, peer))
            if first and first.number <= event.number and peer != server.me and index != by_key(edit.before).get(peer):
                yield from _check_edit(server, peer, term, edit)


def _check_start(server: Instance, peer: int, term: int, sent: j.Sent) -> Iterator[Finding]:
    index = by_key(server.match.at(sent)).get(peer)
    if type(index) is not int or index <= may_know_of(server, peer, term, sent):
        return
    earlier = (edit for edit in reversed(server.match.edits) if edit.change.origin.event < sent.number)
    edit = next((edit for edit in earlier if by_key(edit.before).get(peer) != index), None)
    set_in = server.term.after(edit.change) if edit else term
    is_committed = index <= _committed(server, sent)
    if edit is None or (is_committed and (set_in == term or _has_reset(server))):
        return
    won = server.role.last_change(sent) if set_in < term else edit.change
    source = f", from term {set_in}" if set_in < term else ""
    value = server.match_numbering.to_value
    yield wrong_step(
        "matchIndex not reset",
        f"{server} began to lead term {term} at {time_of(sent)} with matchIndex {value(index)} for server "
        f"{peer}{source}",
        f"does a new leader set matchIndex to {value(0)}?",
        event=sent,
        change=won,
        line=server.line_of(sent),
        context=[edit.change],
        certainty="warning" if is_committed else "proved",
        has_effect=not is_committed,
    )


def _has_reset(server: Instance) -> bool:
    """Whether a line has assigned matchIndex, other than in Make or after a reply. It may have kept the old value."""
    state = server.state
    usual_changes = [server.match.made]
    for instance in server.all_instances:
        for update in instance.match.changes:
            call = state.transition_of[update].answered
            if call and call.kind != "vote":  # a vote may make a leader, which then resets matchIndex
                usual_changes.append(update)

    usual_locations = set()
    for change in usual_changes:
        if change and change.origin.line:
            usual_locations.add(change.origin.line.location)
    writers = state.code.writers(server.variables["match"])
    return any(state.source.has_run(line) and line.location not in usual_locations for line in writers)


def _check_edit(server: Instance, peer: int, term: int, edit: Edit[Value]) -> Iterator[Finding]:
    index = by_key(edit.after)[
        peer
    ]  # without a lock, a transition may begin in an earlier term, so its last change counts
    change = next(c for c in reversed(edit.changes) if by_key(server.match.before(c)).get(peer) != index)
    event = server.event_before(change)
    known = may_know_of(server, peer, term, event)
    if type(index) is not int or index <= known:
        return
    call, is_committed = edit.transition.answered, index <= _committed(server, event)
    question = "does the leader compute matchIndex from the request that it sent, and only after a success?"
    if call and call.term < term:
        question = f"the reply belongs to a request of term {call.term}; are such replies dropped?"
    acknowledged = max(acknowledged_by(server, peer, term, event), default=0)
    value = server.match_numbering.to_value
    yield wrong_step(
        "matchIndex too high",
        f"{server} set matchIndex of server {peer} to {value(index)} at {change.time:.3f} s, but had its "
        f"acknowledgement only up to {value(acknowledged)} in term {term}",
        question,
        event=event,
        change=change,
        certainty="warning" if is_committed else "proved",
        has_effect=not is_committed,
    )


def acknowledged_by(server: Instance, peer: int, term: int, event: j.Event) -> Iterator[int]:
    """The last indices of the requests that a peer has accepted in a term, as far as the leader knows at an event."""
    return map(acknowledged_in, _replies(server, peer, term, event))


def acknowledged_in(call: RaftCall) -> int:
    """The last index of a request whose delivered reply accepts it, or else 0."""
    if call.kind == "install" and call.reply_term <= call.term:
        return call.args.lastincludedindex or 0
    return call.last if call.kind == "append" and call.yes else 0


def _replies(server: Instance, peer: int, term: int, event: j.Event) -> Iterator[RaftCall]:
    calls = server.sent_to.get((peer, term), ())
    return (call for call in calls if call.delivered and call.delivered.number <= event.number)


def may_know_of(server: Instance, peer: int, term: int, event: j.Event) -> float:
    """The highest index that a leader may know a peer to have. A field that the paper lacks may tell any index."""
    indices: list[float] = [0, *acknowledged_by(server, peer, term, event)]
    for call in _replies(server, peer, term, event):
        if call.kind == "install" and call.args.lastincludedindex is None:
            return math.inf
        sent = call.reply.sent or {}
        numbers = (value for name, _ in call.method.reply.own if type(value := sent.get(name)) is int)
        indices += map(server.match_numbering.to_index, numbers)
    return max(indices)


def _committed(server: Instance, event: j.Event) -> int:
    """The highest index that this server knows to be committed at an event, or that any server has applied."""
    applied = (i for i, puts in server.history.put.items() if any(put.number <= event.number for put in puts.values()))
    return max(server.commit.at(event) or 0, max(applied, default=0))
