"""An index keeps its entry, unless a leader's entry conflicts with it or a snapshot replaces it (Figures 2 and 13)."""

from collections.abc import Iterator
from itertools import pairwise
from typing import NamedTuple

from labrpc.harness.wording import counted
from labrun.labs.raft.invariants import refutation
from labrun.labs.raft.invariants.instances import Log, RaftInstance
from labrun.labs.raft.invariants.wrong_step import wrong_step
from labrun.labs.raft.model.cluster import RaftCall
from labwatch.findings.finding import Finding
from labwatch.findings.track import Edit
from labwatch.state.recording import Change
from labwatch.state.values import Value


class LeaderWithLog(NamedTuple):
    """A leader, and the log that it had at some moment of its term."""

    instance: RaftInstance
    log: Log


def index_keeps_its_entry(server: RaftInstance) -> Iterator[Finding]:
    """An entry stays at its index until a leader's entry conflicts with it, or a snapshot replaces it.

    These are rules 3 and 4 of AppendEntries (Figure 2), and rules 6 and 7 of InstallSnapshot (Figure 13).

    A correct server may:
    - keep a request that has overtaken others, and append its entries later (`buffered-requests`);
    - cut its log and restore the entries at once, even in separate critical sections;
    - remove entries that its leader does not have;
    - keep the item at a snapshot's last index as a mere placeholder, with its old term.
    """
    for edit in server.log.edits:
        old = edit.before
        new = edit.after
        if old is None or new is None:
            continue  # the indices are unknown, for example after a snapshot

        # A log without entries has nothing to misplace. Its last index rises if a snapshot ends after the old log.
        if new.last > old.last and len(new.items) > 1:
            misplaced = _check_appended_entries(server, edit, old, new) or _check_trimming(server, edit, old, new)
            if misplaced:
                yield misplaced
                return  # the indices of this log are wrong from now on

        removed = _check_removed_entries(server, edit, old, new)
        if removed:
            yield removed
        kept = _check_installed_snapshot(server, edit, old, new) or _check_order_of_terms(server, edit, old, new)
        if kept:
            yield kept


def _check_appended_entries(server: RaftInstance, edit: Edit[Log | None], old: Log, new: Log) -> Finding | None:
    """Return a finding if the handler of AppendEntries has made the log grow beyond the request's last entry."""
    request = edit.transition.handling
    if request is None or request.kind != "append" or request.previous is None:
        return None
    if new.last <= request.last or _may_have_buffered_a_request(server, edit.change, new):
        return None
    return wrong_step(
        "entries at wrong indices",
        f"at {_change_that_removes(edit).time:.3f} s {server} got entries up to index {request.last}, and its log "
        f"grew from index {old.last} to {new.last}",
        "does AppendEntries skip the entries that the log already has?",
        event=server.event_before(edit.changes[0]),
        change=edit.change,
    )


def _may_have_buffered_a_request(server: RaftInstance, change: Change, new: Log) -> bool:
    """Whether the server has refused a request of its current term whose entries end where the log ends now.

    Such a request may have overtaken the others, and a follower may keep it until the gap is filled.
    """
    for call in server.received:
        has_arrived = call.began is not None and call.began.number <= change.origin.event
        is_refused_in_this_term = call.term == server.term.after(change) and not call.reply.success
        has_last_entry = call.entries and call.last == new.last
        if has_arrived and is_refused_in_this_term and has_last_entry:
            return True
    return False


def _check_trimming(server: RaftInstance, edit: Edit[Log | None], old: Log, new: Log) -> Finding | None:
    """Return a finding if a log's last index has risen only because a snapshot has removed too few items."""
    is_trimmed = new.first > old.first
    has_same_last_entry = bool(old.items) and new.items[-1] == old.items[-1]
    if not is_trimmed or not has_same_last_entry:
        return None

    # If the transition may have added entries, the last one may only look like the old last one.
    for request in server.requests_in(edit.transition):
        if request.kind == "append" or request.is_unreadable:
            return None
    if any(_only_adds_items(change) for change in edit.changes):
        return None

    change = _change_that_removes(edit)
    removed_items = len(old.items) - len(new.items)
    replaced_entries = new.first - old.first
    return wrong_step(
        "snapshot moves entries",
        f"at {change.time:.3f} s {server} removed {counted(removed_items, 'item')} from its log "
        f"for a snapshot that replaces {replaced_entries}, so entry {old.last} moved to index {new.last}",
        event=server.event_before(edit.changes[0]),
        change=change,
        context=edit.changes,
    )


def _check_removed_entries(server: RaftInstance, edit: Edit[Log | None], old: Log, new: Log) -> Finding | None:
    """Return a finding if a log has lost an entry that its leader has, so that nothing conflicts with this entry."""
    if new.has_same_entry(old.last, old):
        return None  # by Log Matching, the earlier entries are the same, too
    if _final_log(server, edit, new).has_same_entry(old.last, old):
        return None  # the thread has restored the entries at once

    index = _first_lost_index(old, new)
    entry_term = old.term(index)
    if entry_term is None:
        return None  # the index lies before the old log's first item, or the item has no term

    # The transition may also adopt a term. The removal is wrong only if the leaders of both terms have the entry.
    terms = server.possible_terms(edit.changes[0])
    leaders = []
    for term in terms:
        leader = find_leader(server, term, edit.changes[0])
        if leader is None or leader.log.term(index) != entry_term:
            return None
        leaders.append(leader.instance)

    newest_term = terms[-1]
    newest_leader = leaders[-1]
    if newest_leader is not server:
        circumstance = f"which its leader, {newest_leader}, has"
    elif newest_term in server.led:
        circumstance = "as leader"
    else:
        circumstance = "although no other server has led since"

    if new.first != old.first:
        question = "does it keep all entries after the snapshot?"
    else:
        question = "does it remove entries only after a conflict, even if a request comes late?"

    change = _change_that_removes(edit)
    return wrong_step(
        "removes an entry",
        f"at {change.time:.3f} s {server} removed entry {index} of term {entry_term!r}, {circumstance}",
        question,
        event=server.event_before(change),
        change=change,
        context=edit.changes,
        refutation=refutation.of_no_conflict(server, index, entry_term, server.event_before(change)),
    )


def _check_order_of_terms(server: RaftInstance, edit: Edit[Log | None], old: Log, new: Log) -> Finding | None:
    """Return a finding if new entries have replaced conflicting ones, and an entry of an older term follows them.

    A design may keep dead items at the end of its list, so this only explains a failure, and never causes one.
    """
    if new.last != old.last or not edit.change.new or not edit.change.old:
        return None
    log = _final_log(server, edit, new)
    terms = [log.term(index) for index in range(log.first + 1, log.last + 1)]  # the first item may be a placeholder
    for index, (term, next_term) in enumerate(pairwise(terms), log.first + 1):
        if type(term) is int and type(next_term) is int and next_term < term != old.term(index):
            return wrong_step(
                "keeps entries after a conflict",
                f"at {edit.change.time:.3f} s {server} replaced entry {index} by one of term {term}, and kept entry "
                f"{index + 1} of term {next_term} after it",
                "does it delete a conflicting entry and all that follow it (Figure 2, AppendEntries, rule 3)?",
                event=server.event_before(edit.change),
                change=edit.change,
                certainty="suspected",
            )
    return None


def _first_lost_index(old: Log, new: Log) -> int:
    """Return the lowest index at which the new log lacks the old log's entry. It must lack the old last entry."""
    index = min(old.first, new.last + 1)
    while new.has_same_entry(index, old):
        index += 1
    return index


def _final_log(server: RaftInstance, edit: Edit[Log | None], new: Log) -> Log:
    """Return the log after an edit and the changes that its thread adds at once; `new` if that log is unknown."""
    return server.final_value(server.log, edit.change) or new


def _check_installed_snapshot(server: RaftInstance, edit: Edit[Log | None], old: Log, new: Log) -> Finding | None:
    """Return a finding if a server has kept its log, although a leader's snapshot conflicts with the log.

    The entries after a snapshot stay only if the log has the snapshot's last entry (Figure 13, rules 6 and 7).
    """
    if new.first <= old.first:
        return None  # the transition has not trimmed the log
    for request in server.requests_in(edit.transition):
        index = request.args.lastincludedindex
        snapshot_term = request.args.lastincludedterm
        if not index or not snapshot_term:
            continue  # the request has no snapshot
        ends_in_old_log = old.first < index <= old.last
        is_installed = new.first in (index, index + 1)  # with or without a placeholder
        if not ends_in_old_log or not is_installed:
            continue

        own_term = old.term(index)
        if own_term == snapshot_term:
            continue
        if (index, snapshot_term) not in server.history.started_entries:
            continue  # only the request claims that such an entry exists
        if index == old.last and not _uses_replaced_term(server, request, own_term):
            continue  # the only item that is left may be a mere placeholder

        keeps_last_entry = _final_log(server, edit, new).term(old.last) == old.term(old.last)
        if keeps_last_entry:
            return wrong_step(
                "keeps a conflict",
                f"at {edit.change.time:.3f} s {server} installed a snapshot that ends with entry {index} of term "
                f"{snapshot_term}, and kept its log from its own entry {index} of term {own_term!r} on (Figure 13)",
                "does it discard its whole log if the terms differ?",
                event=server.event_before(edit.changes[0]),
                change=edit.changes[0],
            )
    return None


def _uses_replaced_term(server: RaftInstance, snapshot: RaftCall, replaced_term: Value) -> bool:
    """Whether a server's later messages show that it still has its own old term at a snapshot's last index."""
    index = snapshot.args.lastincludedindex

    # As a candidate, it describes its log with the replaced entry.
    for call in server.sent:
        is_later_election = call.kind == "vote" and call.term > snapshot.term
        if is_later_election and call.args.lastlogindex == index and call.args.lastlogterm == replaced_term:
            return True

    # As a follower, it keeps refusing the requests that follow the snapshot's last entry.
    if snapshot.ended is None:
        return False
    successes = []
    for call, began, _ in server.handled:
        is_later_in_same_term = began.number > snapshot.ended.number and call.reply.term == snapshot.term
        follows_snapshot = call.previous == index and call.args.prevlogterm == snapshot.args.lastincludedterm
        if is_later_in_same_term and follows_snapshot:
            successes.append(call.reply.success)
    return successes[-2:] == [False, False]


def find_leader(server: RaftInstance, term: int, change: Change) -> LeaderWithLog | None:
    """Return the newest leader of a term up to `term` that has sent a request before a change, with its log.

    The log is the leader's log just before the change, or its last log in that term if it has moved on since. Return
    None if there is no such leader, if that term has two leaders, or if the log is unknown.
    """
    leaders_by_term: dict[int, list[RaftInstance]] = {}
    for instance in server.all_instances:
        for led_term, first_request in instance.led.items():
            if led_term <= term and first_request.number <= change.origin.event:
                leaders_by_term.setdefault(led_term, []).append(instance)
    if not leaders_by_term:
        return None
    newest_term = max(leaders_by_term)
    if len(leaders_by_term[newest_term]) != 1:
        return None
    leader = leaders_by_term[newest_term][0]

    # In a later term, another leader may have overwritten this leader's log.
    position = server.state.position
    moment = change
    departure = _first_change_beyond_term(leader, newest_term)
    if departure and position[departure] < position[change]:
        moment = departure
    log = leader.log.before(moment)
    return LeaderWithLog(leader, log) if log else None


def _first_change_beyond_term(server: RaftInstance, term: int) -> Change | None:
    """Return the first change of the transition that takes a server into a term above `term`."""
    for edit in server.term.edits:
        if edit.after > term:
            return edit.transition.changes[0]
    return None


def _change_that_removes(edit: Edit[Log | None]) -> Change:
    """Return an edit's first change that cuts the end of the list, or else that takes items out, or else its first."""
    removals = [change for change in edit.changes if change.start is not None and change.old]
    for change in removals:
        reaches_end_of_list = change.start == change.length - len(change.new)
        if reaches_end_of_list:
            return change
    if removals:
        return removals[0]
    return edit.changes[0]


def _only_adds_items(change: Change) -> bool:
    """Whether a change puts items into a list, and takes none out."""
    return change.start is not None and not change.old
