"""An index keeps its entry, unless a leader's entry conflicts with it or a snapshot replaces it (Figures 2 and 13)."""

from __future__ import annotations

from collections.abc import Iterator

from labrpc.harness.wording import counted
from labrun.labs.lab2.invariants.instances import Instance, Log
from labrun.labs.lab2.invariants.wrong_step import wrong_step
from labrun.labs.lab2.model.cluster import RaftCall
from labwatch.findings.finding import Finding
from labwatch.findings.track import Edit
from labwatch.state.recording import Change


def index_keeps_its_entry(server: Instance) -> Iterator[Finding]:
    for edit in server.log.edits:
        if edit.before is None or edit.after is None:
            continue
        if misplaced := _misplaced(server, edit, edit.before, edit.after):
            yield misplaced
            return  # the indices of this log are wrong from now on
        if lost := _lost(server, edit, edit.before, edit.after):
            yield lost
        if kept := _kept_conflict(server, edit, edit.before, edit.after):
            yield kept


def _misplaced(server: Instance, edit: Edit[Log | None], old: Log, new: Log) -> Finding | None:
    """The log has become longer than any request or command explains."""
    if new.last <= old.last or len(new.items) <= 1:  # a snapshot may end after the log
        return None
    requests = [call for call in server.requests_in(edit.transition) if call.kind == "append"]
    change, event = _removal(edit), server.event_before(edit.changes[0])
    if edit.transition.handling and requests and requests[0].previous is not None and new.last > requests[0].last:
        if _may_have_kept_a_request(server, edit.change, new):
            return None
        return wrong_step(
            "entries at wrong indices",
            f"at {change.time:.3f} s {server} got entries up to index {requests[0].last}, and its log grew from "
            f"index {old.last} to {new.last}",
            "does AppendEntries skip the entries that the log already has?",
            event=event,
            change=edit.change,
        )
    may_get_entries = requests or any(call.is_unreadable for call in server.requests_in(edit.transition))
    has_same_end = old.items and new.items[-1] == old.items[-1]
    if new.first > old.first and has_same_end and not may_get_entries and not any(map(_adds, edit.changes)):
        return wrong_step(
            "snapshot moves entries",
            f"at {change.time:.3f} s {server} removed {counted(len(old.items) - len(new.items), 'item')} from its log "
            f"for a snapshot that replaces {new.first - old.first}, so entry {old.last} moved to index {new.last}",
            event=event,
            change=change,
            context=edit.changes,
        )
    return None


def _may_have_kept_a_request(server: Instance, change: Change, new: Log) -> bool:
    """Whether a request has overtaken the others, and ends where the log ends now. A follower may keep it for later."""
    for call in server.received:
        has_arrived = call.began is not None and call.began.number <= change.origin.event
        is_refused = call.term == server.term.after(change) and not call.reply.success
        if has_arrived and is_refused and call.entries and call.last == new.last:
            return True
    return False


def _lost(server: Instance, edit: Edit[Log | None], old: Log, new: Log) -> Finding | None:
    """The log has lost an entry that its leader has, so nothing conflicts with this entry."""
    if new.has_same_entry(old.last, old) or (server.final_value(server.log, edit.change) or new).has_same_entry(
        old.last, old
    ):
        return None  # by Log Matching, the earlier entries are the same, too
    index = next(i for i in range(min(old.first, new.last + 1), old.last + 1) if not new.has_same_entry(i, old))
    change = _removal(edit)
    for term in server.possible_terms(edit.changes[0]):
        leader, of_leader = leader_with_log(server, term, edit.changes[0])
        if leader is None or of_leader is None or old.term(index) is None or of_leader.term(index) != old.term(index):
            return None
    whose = f"which its leader, {leader}, has"
    if leader is server:
        whose = "as leader" if term in server.led else "although no other server has led since"
    question = "does it remove entries only after a conflict, even if a request comes late?"
    if new.first != old.first:
        question = "does it keep all entries after the snapshot?"
    return wrong_step(
        "removes an entry",
        f"at {change.time:.3f} s {server} removed entry {index} of term {old.term(index)!r}, {whose}",
        question,
        event=server.event_before(change),
        change=change,
        context=edit.changes,
    )


def _kept_conflict(server: Instance, edit: Edit[Log | None], old: Log, new: Log) -> Finding | None:
    """Figure 13, rules 6 and 7: the entries after a snapshot stay only if the log has the snapshot's last entry."""
    for call in server.requests_in(edit.transition) if new.first > old.first else ():
        index, term = call.args.lastincludedindex, call.args.lastincludedterm
        if not (index and term and old.first < index <= old.last and index <= new.first <= index + 1):
            continue
        if index == old.last and not _uses_kept_term(server, call, old.term(index)):
            continue  # the item may only stand for the snapshot
        conflicts = old.term(index) != term and (index, term) in {(e.index, e.term) for e in server.history.accepted}
        if conflicts and (server.final_value(server.log, edit.change) or new).term(old.last) == old.term(old.last):
            return wrong_step(
                "keeps a conflict",
                f"at {edit.change.time:.3f} s {server} installed a snapshot that ends with entry {index} of term "
                f"{term}, and kept its log from its own entry {index} of term {old.term(index)!r} on (Figure 13)",
                "does it discard its whole log if the terms differ?",
                event=server.event_before(edit.changes[0]),
                change=edit.changes[0],
            )
    return None


def _uses_kept_term(server: Instance, snapshot: RaftCall, kept_term: object) -> bool:
    """Whether a server asks for votes with the replaced entry's term, or refuses the entries after the snapshot."""
    index = snapshot.args.lastincludedindex
    votes = (call.args for call in server.sent if call.kind == "vote" and call.term > snapshot.term)
    if any((args.lastlogindex, args.lastlogterm) == (index, kept_term) for args in votes):
        return True
    wanted = snapshot.term, index, snapshot.args.lastincludedterm
    later = (call for call, began, _ in server.handled if snapshot.ended and began.number > snapshot.ended.number)
    answers = [
        call.reply.success for call in later if (call.reply.term, call.previous, call.args.prevlogterm) == wanted
    ]
    return answers[-2:] == [False, False]


def leader_with_log(server: Instance, own: int, change: Change) -> tuple[Instance | None, Log | None]:
    """The only leader of the server's term or of the newest one before, and its last log in that term so far."""
    terms = [
        (term, other)
        for other in server.all_instances
        for term, sent in other.led.items()
        if term <= own and sent.number <= change.origin.event
    ]
    newest = max((term for term, _ in terms), default=0)
    leaders = [other for term, other in terms if term == newest]
    if len(leaders) != 1:
        return None, None
    leader = leaders[0]
    ends = (edit.transition.changes[0] for edit in leader.term.edits if edit.after > newest)
    return leader, leader.log.before(min(change, next(ends, change), key=server.state.position.__getitem__))


def _removal(edit: Edit[Log | None]) -> Change:
    """A transition's change that cuts the end of the list, or else takes items out of it, or else its first one."""
    removals = [change for change in edit.changes if change.start is not None and change.old]
    at_end = [change for change in removals if change.start == change.length - len(change.new)]
    return (at_end or removals or edit.changes)[0]


def _adds(change: Change) -> bool:
    return change.start is not None and not change.old
