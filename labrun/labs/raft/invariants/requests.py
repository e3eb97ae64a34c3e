"""A request describes its sender's state, and a granted vote agrees with the voter's log (Figures 2 and 13).

A request may leave long after it was built. So it is right if it fits any state that its sender has had in the
request's term.
"""

import ast
from collections.abc import Iterable, Iterator
from typing import NamedTuple

from labrun.labs.raft.invariants.instances import Log, RaftInstance, commands_differ
from labrun.labs.raft.invariants.wrong_step import wrong_step
from labrun.labs.raft.model.cluster import RaftCall
from labwatch import journal as j
from labwatch.findings.finding import Certainty, Finding
from labwatch.findings.handlers import decision_to_accept
from labwatch.findings.sources import request_built
from labwatch.source import Line
from labwatch.state.recording import Change
from labwatch.wording import time_of

TOGETHER = "does it read all fields of a request, and its role, in one critical section?"


class LogEnd(NamedTuple):
    """The last entry of a log. The greater of two ends is more up-to-date (section 5.4.1)."""

    term: int
    last_index: int

    def __str__(self) -> str:
        return f"entry {self.last_index} of term {self.term}"


# --- RequestVote ---


def candidate_describes_its_log(server: RaftInstance) -> Iterator[Finding]:
    """LastLogIndex and LastLogTerm are those of the "candidate's last log entry" (Figure 2, RequestVote).

    A correct candidate may understate its log: it may name an earlier entry, or a lower index with its last term. Any
    other understatement is safe, too, but describes no log that the candidate has had. It gets a warning.

    A server that has left the request's term may describe any log, because it counts no vote of that term.
    """
    for call in _distinct_requests(server, "vote"):
        claim = _claimed_end(server, call)
        ends = _ends_of_log(server, call.term, call.sent)
        if claim is None or not ends or server.term.at(call.sent) != call.term:
            continue
        is_overstated = claim > max(ends)
        if not is_overstated:
            has_last_term = any(end.term == claim.term for end in ends)
            logs = server.logs_in(call.term, call.sent)
            if has_last_term or any(server.may_have_entry(log, claim.last_index, claim.term) for log in logs):
                continue
        yield _wrong_request(
            "wrong last entry",
            server,
            call,
            f"described its log as ending with {claim}, but it ended with {ends[-1]}",
            "do LastLogIndex and LastLogTerm follow the log, also after a conflict, a snapshot and a restart?",
            server.log.last_change(call.sent),
            certainty="proved" if is_overstated else "warning",
        )


def vote_needs_an_up_to_date_log(server: RaftInstance) -> Iterator[Finding]:
    """A server votes only if the "candidate's log is at least as up-to-date" as its own (Figure 2, RequestVote).

    A correct server may grant any request of a server that already leads the term (`leader-as-vote`). The servers may
    also share a convention for LastLogIndex that the lab does not know, so the candidate's real log must be older, too.
    """
    for call, _, ended in server.grants:
        candidate = server.sender_of(call)
        claim = _claimed_end(server, call)
        if call.kind != "vote" or claim is None or candidate is None:
            continue
        if any(server.history.may_have_won(peer, call.term, ended) for peer in server.peers):
            continue  # the vote decides nothing
        own_ends = _ends_of_log(server, call.term, ended)
        candidates_ends = _ends_of_log(candidate, call.term, call.sent)
        if not own_ends or not candidates_ends or max(claim, *candidates_ends) >= min(own_ends):
            continue
        sent_end = LogEnd(call.args.lastlogterm or 0, claim.last_index)
        if sent_end >= max(own_ends):  # the voter has compared correctly
            contradiction = f"had LastLogTerm {sent_end.term} for an empty log, and so got the vote of {server}"
            question = "is LastLogTerm 0 while the log is empty?"
            yield _wrong_request("vote for an older log", candidate, call, contradiction, question, None)
            continue
        vote = server.vote.last_change(ended)
        yield wrong_step(
            "vote for an older log",
            f"at {time_of(ended)} {server} voted for {candidate}, whose log ends with {candidates_ends[-1]}, although "
            f"its own ends with {own_ends[-1]} (Figure 2, RequestVote, rule 2)",
            "does it compare first the terms and then the indices, with the last entry that it has when it votes?",
            event=ended,
            change=vote,
            decision=decision_to_accept(server.state, call, str(call.method.reply.keys["votegranted"])),
            line=server.handler_of(call),
            context=[server.log.last_change(ended)],
            places=_comparing_functions(server, vote) if vote else (),
            has_effect=call.term in candidate.led,
        )


def _comparing_functions(server: RaftInstance, vote: Change) -> list[Line]:
    """Return the functions that the conditions before a vote have called, and that may compare the logs."""
    state = server.state
    functions: list[Line] = []
    for decision in state.guards_passed(server.owner, vote.origin, state.position[vote]):
        functions += state.code.computing(decision.line)
    return [line for line in functions if any(map(_has_comparison, state.source.functions_at(line)))]


def _has_comparison(function: ast.FunctionDef) -> bool:
    return any(isinstance(node, ast.Compare) for node in ast.walk(function))


def _claimed_end(server: RaftInstance, request: RaftCall) -> LogEnd | None:
    """Return the last entry that a RequestVote names; None if the lab cannot tell how its fields count."""
    first_request = next(server.history.calls_of("vote"), None)
    if first_request is None or first_request.args.lastlogindex != 0 or request.args.lastlogterm is None:
        return None
    if not request.args.lastlogindex:
        return LogEnd(0, 0)  # an empty log, whose LastLogTerm may be any number
    return LogEnd(request.args.lastlogterm, request.args.lastlogindex)


def _ends_of_log(server: RaftInstance, term: int, event: j.Event) -> list[LogEnd]:
    """Return each end that a server's log may have had in a term, up to an event; [] if one of them is unknown."""
    ends = []
    for log in server.logs_in(term, event):
        terms = server.terms_of_entry(log, log.last)
        if not terms:
            return []
        ends += [LogEnd(last_term, log.last) for last_term in terms]
    return ends


# --- AppendEntries and InstallSnapshot ---


def leader_sends_its_log(server: RaftInstance) -> Iterator[Finding]:
    """PrevLogIndex, PrevLogTerm and Entries are a piece of the log that the sender had as leader of the request's term.

    A correct leader may send any such piece. It may leave PrevLogTerm out of a heartbeat.
    """
    for call in _distinct_requests(server, "append"):
        if call.term not in server.campaigns:
            continue  # `leader_steps_down` describes this better
        logs = server.logs_in(call.term, call.sent)
        if logs and all(_difference(server, call, log) for log in reversed(logs)):
            yield _wrong_request(
                "sends another log",
                server,
                call,
                _difference(server, call, logs[-1]),
                f"do PrevLogIndex, PrevLogTerm and Entries belong together, and {TOGETHER}",
                server.log.last_change(call.sent),
            )


def _difference(server: RaftInstance, request: RaftCall, log: Log) -> str:
    """Say how an AppendEntries contradicts a log, or return ""."""
    previous = request.previous
    previous_term = request.args.prevlogterm
    if previous is None or previous_term is None or (previous_term <= 0 and not request.entries):
        return ""
    if request.last > log.last:
        return f"reached up to index {request.last}, but its log in that term ended at index {log.last}"
    if not server.may_have_entry(log, previous, previous_term):
        own_term = server.terms_of_entry(log, previous)[0]
        return f"had PrevLogTerm {previous_term} for index {previous}, but that entry has term {own_term}"

    fields = request.method.args.entry
    if fields is None or not request.entries:
        return ""
    # Decoding all entries would be slow, and a shifted or replaced piece differs at one of its ends.
    for index, encoded in ((previous + 1, request.entries[0]), (request.last, request.entries[-1])):
        entry = fields.decode(encoded)
        has_other_term = entry.term is not None and not server.may_have_entry(log, index, entry.term)
        has_other_command = index > log.first and commands_differ(entry.command, server.command_in(log, index))
        if has_other_term or has_other_command:
            return f"had another entry at index {index} than its log in that term"
    return ""


def leader_sends_its_commit_index(server: RaftInstance) -> Iterator[Finding]:
    """LeaderCommit is at most the commitIndex that the sender had as leader of the request's term (Figure 2).

    A correct leader may also take its snapshot for committed, although its commitIndex is 0 after a restart.
    """
    if not server.variables["commit"]:
        return
    in_snapshots = {snapshot.index for snapshot in server.history.servers[server.me].snapshots}
    for call in _distinct_requests(server, "append"):
        indices = [index or 0 for index in server.values_in(call.term, server.commit, call.sent)]
        if indices and call.commit > max(0, *indices) and call.commit not in in_snapshots:
            yield _wrong_request(
                "wrong LeaderCommit",
                server,
                call,
                f"announced index {call.commit} as committed, but its commitIndex in that term was {max(indices)}",
                TOGETHER,
                server.commit.last_change(call.sent),
            )


def snapshot_has_its_term(server: RaftInstance) -> Iterator[Finding]:
    """LastIncludedTerm is the "term of lastIncludedIndex" (Figure 13).

    A snapshot has only committed entries, so a leader may send any snapshot, even one that it has got since its term.
    """
    for call in _distinct_requests(server, "install"):
        index = call.args.lastincludedindex or 0
        is_end_of_snapshot = any(made.index == index for made in server.history.servers[server.me].snapshots)
        term = server.committed_term(index)
        if is_end_of_snapshot and term is not None and call.args.lastincludedterm not in (None, term):
            yield _wrong_request(
                "wrong LastIncludedTerm",
                server,
                call,
                f"had LastIncludedTerm {call.args.lastincludedterm} for index {index}, but that entry has term {term}",
                "does it keep, save and send the term of the snapshot's last entry together with its index?",
                server.log.last_change(call.sent),
            )


def _distinct_requests(server: RaftInstance, kind: str) -> Iterable[RaftCall]:
    """Return a server's requests of a kind. Of equal ones, keep the first that has arrived, or else the first."""
    by_arguments: dict[bytes, RaftCall] = {}
    for call in server.sent:
        if call.kind == kind:
            first = by_arguments.setdefault(call.sent.request.args, call)
            if first.began is None and call.began is not None:
                by_arguments[call.sent.request.args] = call
    return by_arguments.values()


def _wrong_request(
    kind: str,
    server: RaftInstance,
    call: RaftCall,
    contradiction: str,
    question: str,
    last_change: Change | None,
    certainty: Certainty = "proved",
) -> Finding:
    """Blame the line that has built a request, or else its Call. `last_change` is that of the described variable."""
    sent = call.sent
    built = next(request_built(server.state, sent), None)
    has_left_term = server.term.at(sent) != call.term
    # After the end of the term, a field was more likely read too late than computed wrongly.
    helpers = server.state.code.computing(built.stack[0]) if built and not has_left_term else []
    return wrong_step(
        kind,
        f"the {sent.method_name} of term {call.term} that {server} sent at {time_of(sent)} {contradiction}",
        question,
        event=sent,
        fact=built,
        line=server.line_of(sent),
        context=[server.term.last_change(sent) if has_left_term else None, last_change],
        places=[*helpers, server.line_of(sent)],
        certainty=certainty,
        has_effect=certainty == "proved" and call.began is not None,
    )
