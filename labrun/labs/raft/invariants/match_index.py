"""Figure 2, State: matchIndex is "known to be replicated", and "reinitialized after election"."""

import math
from collections.abc import Iterator

from labrun.labs.raft.invariants.instances import RaftInstance
from labrun.labs.raft.invariants.wrong_step import wrong_step
from labrun.labs.raft.model.cluster import RaftCall
from labwatch import journal as j
from labwatch.findings.finding import Finding
from labwatch.findings.track import Edit, by_key
from labwatch.state.recording import Change
from labwatch.state.values import Value
from labwatch.wording import time_of


def match_is_acknowledged(server: RaftInstance) -> Iterator[Finding]:
    """A leader's matchIndex for a peer is at most what this peer has acknowledged in the leader's term (Figure 2).

    A correct leader may:
    - keep any value as its own item;
    - reset a peer's item as late as just before its first request to that peer;
    - begin with a committed index, such as its commitIndex, because counting that index commits nothing new;
    - take the index from a field of the reply that the paper lacks (`match-in-reply`).
    """
    if server.may_know_more:
        return
    first_requests = _first_requests_as_leader(server)

    for (term, peer), request in first_requests.items():
        # The request may have left after the term had ended, or in a term that the server has only adopted.
        is_elected_in_term = server.term.at(request) == term and term in server.campaigns
        if peer != server.me and is_elected_in_term:
            yield from _check_first_value(server, peer, term, request)

    for edit in server.match.edits:
        last_change = edit.transition.changes[-1]
        term = server.term.after(last_change)
        is_known_not_to_lead = server.roles is not None and server.role.after(last_change) != server.roles.leader
        if term not in server.campaigns or is_known_not_to_lead:
            continue  # matchIndex has a meaning only in a leader
        for peer, index in by_key(edit.after).items():
            if peer == server.me or index == by_key(edit.before).get(peer):
                continue
            first_request = first_requests.get((term, peer))
            if first_request is None or first_request.number > edit.change.origin.event:
                continue  # the leader may still reset this item
            yield from _check_new_value(server, peer, term, edit)


def _first_requests_as_leader(server: RaftInstance) -> dict[tuple[int, int], j.Sent]:
    """Return a server's first AppendEntries or InstallSnapshot, by term and receiver."""
    first_requests = {}
    for call in reversed(server.sent):  # backwards, so that an earlier request replaces a later one
        if not call.asks_for_vote:
            first_requests[call.term, call.sent.to] = call.sent
    return first_requests


def _check_first_value(server: RaftInstance, peer: int, term: int, first_request: j.Sent) -> Iterator[Finding]:
    """Yield a finding if matchIndex is too high when a new leader sends its first request to a peer."""
    index = by_key(server.match.at(first_request)).get(peer)
    if type(index) is not int or index <= highest_known_match(server, peer, term, first_request):
        return
    assignment = _change_that_set_item(server, peer, index, first_request)
    if assignment is None:
        return  # the item still has its value from Make

    term_of_assignment = server.term.after(assignment)
    is_committed = index <= _highest_committed(server, first_request)
    if is_committed and (term_of_assignment == term or _has_run_a_reset(server)):
        return  # the leader begins with a committed index on purpose

    if term_of_assignment < term:
        # The value is left over. The reset is missing where the server became leader.
        blamed_change = server.role.last_change(first_request)
        origin = f", from term {term_of_assignment}"
    else:
        blamed_change = assignment
        origin = ""
    to_field_value = server.match_numbering.to_value
    yield wrong_step(
        "matchIndex not reset",
        f"{server} began to lead term {term} at {time_of(first_request)} with matchIndex {to_field_value(index)} for "
        f"server {peer}{origin}",
        f"does a new leader set matchIndex to {to_field_value(0)}?",
        event=first_request,
        change=blamed_change,
        line=server.line_of(first_request),
        context=[assignment],
        certainty="warning" if is_committed else "proved",
        has_effect=not is_committed,
    )


def _change_that_set_item(server: RaftInstance, peer: int, index: int, event: j.Event) -> Change | None:
    """Return the change that ends the last edit before an event which set a peer's matchIndex to `index`."""
    for edit in reversed(server.match.edits):
        change: Change = edit.change
        if change.origin.event < event.number and by_key(edit.before).get(peer) != index:
            return change
    return None


def _has_run_a_reset(server: RaftInstance) -> bool:
    """Whether a line has assigned matchIndex, other than in Make or after a follower's reply.

    This function asks which lines have run, because a reset that assigns the old value leaves no recorded change.
    """
    state = server.state
    ordinary_changes = [server.match.made]
    for instance in server.all_instances:
        for update in instance.match.changes:
            call = state.transition_of[update].answered
            if call and call.kind != "vote":  # a vote may make a leader, which then resets matchIndex
                ordinary_changes.append(update)

    ordinary_lines = set()
    for change in ordinary_changes:
        if change and change.origin.line:
            ordinary_lines.add(change.origin.line.location)
    writers = state.code.writers(server.variables["match"])
    return any(state.source.has_run(line) and line.location not in ordinary_lines for line in writers)


def _check_new_value(server: RaftInstance, peer: int, term: int, edit: Edit[Value]) -> Iterator[Finding]:
    """Yield a finding if an edit sets a peer's matchIndex above all that the peer has acknowledged."""
    index = by_key(edit.after)[peer]
    if type(index) is not int:
        return
    change = _last_change_of_item(server, peer, index, edit)
    event = server.event_before(change)
    if index <= highest_known_match(server, peer, term, event):
        return

    call = edit.transition.answered
    if call and call.term < term:
        question = f"the reply belongs to a request of term {call.term}; are such replies dropped?"
    else:
        question = "does the leader compute matchIndex from the request that it sent, and only after a success?"
    acknowledged = highest_acknowledged(server, peer, term, event)
    is_committed = index <= _highest_committed(server, event)  # then counting it commits nothing new
    to_field_value = server.match_numbering.to_value
    yield wrong_step(
        "matchIndex too high",
        f"{server} set matchIndex of server {peer} to {to_field_value(index)} at {change.time:.3f} s, but had its "
        f"acknowledgement only up to {to_field_value(acknowledged)} in term {term}",
        question,
        event=event,
        change=change,
        certainty="warning" if is_committed else "proved",
        has_effect=not is_committed,
    )


def _last_change_of_item(server: RaftInstance, peer: int, index: int, edit: Edit[Value]) -> Change:
    """Return the change within an edit that gave a peer's matchIndex its final value, `index`.

    Without a lock, a transition may begin in an earlier term, so an earlier change of the item does not count.
    """
    for change in reversed(edit.changes[1:]):
        if by_key(server.match.before(change)).get(peer) != index:
            return change
    return edit.changes[0]


def _highest_committed(server: RaftInstance, event: j.Event) -> int:
    """Return the highest index that this server knows to be committed at an event, or that any server has applied."""
    applied_indices = []
    for index, applied_by_server in server.history.put.items():
        if any(applied.number <= event.number for applied in applied_by_server.values()):
            applied_indices.append(index)
    own_commit = server.commit.at(event) or 0
    return max(own_commit, max(applied_indices, default=0))


# --- what a leader knows of a peer's log ---


def acknowledged_in(call: RaftCall) -> int:
    """Return the last index of a request whose delivered reply accepts it, or else 0."""
    if call.kind == "install" and call.reply_term <= call.term:  # the paper's reply to a snapshot has only a term
        return call.args.lastincludedindex or 0
    if call.kind == "append" and call.yes:
        return call.last
    return 0


def highest_acknowledged(leader: RaftInstance, peer: int, term: int, event: j.Event) -> int:
    """Return the highest index that a peer has acknowledged to the leader of a term, up to an event; 0 if none."""
    indices = [acknowledged_in(call) for call in _answered_requests(leader, peer, term, event)]
    return max(indices, default=0)


def highest_known_match(leader: RaftInstance, peer: int, term: int, event: j.Event) -> float:
    """Return the highest index that the leader of a term may know a peer to have, at an event.

    Unlike `highest_acknowledged`, this is a generous bound, which may be infinite.
    """
    indices = [0]
    for call in _answered_requests(leader, peer, term, event):
        if call.kind == "install" and call.args.lastincludedindex is None:
            return math.inf  # the lab cannot read how far this snapshot reaches
        indices.append(acknowledged_in(call))

        # Any number in a field that the paper lacks may be an index that the peer has.
        reply_values = call.reply.sent or {}
        for name, _default in call.method.reply.own:
            value = reply_values.get(name)
            if type(value) is int:
                indices.append(leader.match_numbering.to_index(value))
    return max(indices)


def _answered_requests(leader: RaftInstance, peer: int, term: int, event: j.Event) -> Iterator[RaftCall]:
    """Yield the requests of a term to a peer whose replies have arrived up to an event."""
    for call in leader.sent_to.get((peer, term), ()):
        if call.delivered and call.delivered.number <= event.number:
            yield call
