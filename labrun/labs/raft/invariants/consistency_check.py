"""A follower that accepts a request has the entry before it, and stores its entries (Figure 2, AppendEntries)."""

from collections.abc import Iterator

from labrun.labs.raft.invariants.instances import SETTLING_TIME, Exchange, Log, RaftInstance
from labrun.labs.raft.invariants.wrong_step import wrong_step
from labrun.labs.raft.model.cluster import RaftCall
from labwatch.findings.finding import Finding
from labwatch.findings.handlers import decision_to_accept
from labwatch.findings.track import by_key
from labwatch.wording import time_of


def success_needs_the_entry(server: RaftInstance) -> Iterator[Finding]:
    """A follower whose log lacks the entry at PrevLogIndex gives its leader no success that counts as a copy of it.

    A correct follower may answer a heartbeat without looking at its log, if its leader concludes nothing from that
    answer. So the step is wrong only if the leader raises matchIndex to this index while the follower lacks the entry.
    """
    if server.may_know_more:
        return
    for exchange in server.handled:
        call, _, ended = exchange
        if call.kind != "append" or not exchange.is_accepted or call.delivered is None:
            continue
        log = server.log.at(ended)
        if log is None or server.term.at(ended) != call.term or not _lacks_previous_entry(log, call):
            continue
        if not _is_counted(server, exchange, call.delivered.time):
            continue

        index = call.previous or 0
        own_entry = f"ends at index {log.last}" if index > log.last else f"has term {log.term(index)!r} there"
        request = "entries" if call.entries else "a heartbeat"
        yield wrong_step(
            "accepts an index that it lacks",
            f"at {time_of(ended)} {server} accepted {request} after entry {index} of term {call.args.prevlogterm}, "
            f"although its log {own_entry}, and its leader counted that as a copy",
            "does it check PrevLogIndex and PrevLogTerm before each success, also without entries?",
            event=ended,
            decision=decision_to_accept(server.state, call, str(call.method.reply.keys["success"])),
            line=server.handler_of(call),
            places=[server.handler_of(call)],
        )
        return  # later requests build on this answer


def success_stores_the_entries(server: RaftInstance) -> Iterator[Finding]:
    """A follower that acknowledges entries has them in its log (rules 3 and 4).

    A correct follower may say in a further field of its reply that it has stored less. A later leader may replace the
    entries before the reply leaves.
    """
    if server.may_know_more:
        return
    for exchange in server.handled:
        call, _, ended = exchange
        fields = call.method.args.entry
        if not (call.entries and fields and exchange.is_accepted) or call.reply.says_more:
            continue
        term = fields.decode(call.entries[-1]).term
        logs = server.logs_in(call.term, ended)
        if term is None or not logs or server.term.at(ended) != call.term:
            continue
        if any(call.last < log.first or server.may_have_entry(log, call.last, term) for log in reversed(logs)):
            continue
        log = logs[-1]
        own_entry = f"ends at index {log.last}" if call.last > log.last else f"has term {log.term(call.last)!r} there"
        yield wrong_step(
            "acknowledges an entry that it lacks",
            f"at {time_of(ended)} {server} acknowledged entry {call.last} of term {term}, but its log {own_entry}",
            "before each success, does it replace all conflicting entries, and append all new ones?",
            event=ended,
            decision=decision_to_accept(server.state, call, str(call.method.reply.keys["success"])),
            line=server.handler_of(call),
            places=[server.handler_of(call)],
            has_effect=call.delivered is not None,
        )


def _lacks_previous_entry(log: Log, request: RaftCall) -> bool:
    index, term = request.previous, request.args.prevlogterm
    if index is None or index <= log.first:
        return False  # the log may have only a snapshot or a placeholder there
    if index > log.last:
        return True
    return term is not None and type(log.term(index)) is int and log.term(index) != term


def _is_counted(follower: RaftInstance, exchange: Exchange, arrival: float) -> bool:
    """Whether a reply that arrived at a time (s) has raised matchIndex to an entry that the follower still lacks."""
    call = exchange.call
    index = call.previous or 0
    for leader in follower.all_instances:
        if leader.owner != follower.state.owner_of(call.sent):
            continue
        for edit in leader.match.edits:
            change = edit.change
            if not arrival <= change.time < min(arrival + SETTLING_TIME, follower.end):
                continue
            before, after = by_key(edit.before).get(follower.me), by_key(edit.after).get(follower.me)
            if type(before) is not int or type(after) is not int or not before < index <= after:
                continue
            log = follower.log.after(change)
            is_same_term = leader.term.after(change) == follower.term.after(change) == call.term
            if is_same_term and log is not None and _lacks_previous_entry(log, call):
                return True
    return False
