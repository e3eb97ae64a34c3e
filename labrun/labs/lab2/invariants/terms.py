"""The invariants within a term: it never decreases, its vote is constant, and older messages change nothing."""

from __future__ import annotations

from collections.abc import Iterator

from labrpc.harness.wording import time_of
from labrun.labs.lab2.invariants.instances import SETTLING_TIME, Instance
from labrun.labs.lab2.invariants.wrong_step import wrong_step
from labrun.labs.lab2.model.cluster import RaftCall
from labwatch import journal as j
from labwatch.findings.finding import STRICT, Finding
from labwatch.findings.state_index import MAX_TRANSITION_TIME, Transition, concerns
from labwatch.state.recording import Change
from labwatch.state.values import PRESENT, Value


def term_never_decreases(server: Instance) -> Iterator[Finding]:
    """Figure 2, State: currentTerm "increases monotonically". A server may take back a term that no message has."""
    for edit in server.term.edits:
        event = server.event_before(edit.change)
        if edit.after < edit.before and any(
            _shows_term_above(c, edit.after, event) for c in server.history.calls.values()
        ):
            yield wrong_step(
                "term decreases",
                f"{server} went back from term {edit.before} to term {edit.after} at {edit.change.time:.3f} s "
                "(Figure 2: currentTerm increases monotonically)",
                event=event,
                change=edit.change,
            )


def _shows_term_above(call: RaftCall, term: int, event: j.Event) -> bool:
    return call.kind != "other" and call.term > term and call.sent.number <= event.number


def vote_is_constant(server: Instance) -> Iterator[Finding]:
    """Figure 2, State: votedFor is the "candidateId that received vote in current term".

    It is safe to note the term's leader instead, or for a candidate that never leads to withdraw its own vote.
    """
    own = [other for other in server.all_instances if other.me == server.me]
    for edit in server.vote.edits:
        term, event = server.term.before(edit.transition.changes[0]), server.event_before(edit.change)
        if term != server.final_value(server.term, edit.transition.changes[-1]):
            continue
        votes: list[tuple[int, j.Event]] = []
        votes += [(call.sent.server, ended) for each in own for call, _, ended in each.grants if call.term == term]
        votes += [(server.me, each.candidacies[term]) for each in own if term in each.led and term in each.candidacies]
        given = next((at for vote, at in votes if vote == edit.before and at.number <= event.number), None)
        is_for_leader = type(edit.after) is int and server.history.may_have_won(edit.after, term, event)
        if given and not is_for_leader:
            yield wrong_step(
                "vote changes",
                f"{server} voted for server {edit.before!r} in term {term}, and at {edit.change.time:.3f} s changed "
                "its vote in that term",
                "is votedFor cleared only for a newer term, and checked before each vote?",
                event=event,
                change=edit.change,
                context=[server.vote.last_change(given)],
                has_effect=any(vote != edit.before for vote, _ in votes),
            )


def older_request_changes_nothing(server: Instance) -> Iterator[Finding]:
    """Figures 2 and 13, rule 1 of each RPC: "Reply false if term < currentTerm"."""
    tracks = (server.term, server.log, server.vote, server.role, server.commit)
    for edit in (edit for track in tracks for edit in track.edits):
        call = edit.transition.handling
        if call and call.began and call.kind != "other" and 0 < call.term < (term := server.term.at(call.began)):
            # Even an old leader's snapshot has only committed entries.
            is_safe = call.kind == "install" and server.term.after(edit.transition.changes[-1]) >= term
            remark = f" (Figure 13, rule 1; {STRICT})" if is_safe else ""
            yield wrong_step(
                "obeys an older term",
                f"{server} was in term {term}, and at {time_of(call.began)} {call.sent.method_name} of term "
                f"{call.term} changed its {edit.changes[0].field}{remark}",
                "does the handler refuse older terms first?",
                event=call.began,
                change=edit.changes[0],
                context=[server.term.last_change(call.began)],
            )


def older_vote_does_not_count(server: Instance) -> Iterator[Finding]:
    """Section 5.2: a candidate needs votes "for the same term"."""
    for transition in server.transitions:
        call, first = transition.answered, transition.changes[0]
        if not (call and call.delivered and call.kind == "vote" and call.yes and server.roles):
            continue
        term = server.term.before(first)
        is_reaction = first.time < call.delivered.time + SETTLING_TIME and term == server.term.after(
            transition.changes[-1]
        )
        is_candidate = server.role.before(first) == server.roles.candidate
        if call.term < term and is_reaction and is_candidate and (change := _counting_in(server, transition)):
            yield wrong_step(
                "counts an older vote",
                f"{server} was a candidate in term {term}, and at {first.time:.3f} s counted a vote for term "
                f"{call.term}",
                "after the Call, does it check that its term is still the request's?",
                event=call.delivered,
                change=change,
                has_effect=term in server.led,
            )


def _counting_in(server: Instance, transition: Transition[RaftCall]) -> Change | None:
    """The change with which a transition counts a vote in the current election, or else makes its server leader."""
    votes = server.variables["votes"]
    if any(edit.transition.of(votes) for edit in server.term.edits):  # elections reset the field
        for change in transition.of(votes):
            is_counter = change.path == votes and type(change.new) is int and change.old == change.new - 1
            if is_counter or (change.path[:-1] == votes and change.new is PRESENT):
                return change
    roles = (change for change in transition.changes if concerns(change, server.variables["role"]))
    return next((change for change in roles if server.roles and change.new == server.roles.leader), None)


def voter_is_no_candidate(server: Instance) -> Iterator[Finding]:
    """Figure 2, Candidates: "Vote for self". A candidate that votes for a rival must no longer count its own vote.

    The count may be a local variable, so this is only a warning. A candidate that asks itself counts only replies.
    """
    if server.roles is None or _followers_look_like(server, server.roles.candidate):
        return
    if any(call.sent.to == call.sent.server for call in server.history.calls_of("vote")):
        return
    for call, began, ended in server.grants:
        candidacy = server.candidacies.get(call.term)
        if candidacy is None or candidacy.number > began.number:
            continue
        if server.history.may_have_won(call.sent.server, call.term, ended):
            continue
        recounts = any(
            transition.of(server.variables["votes"])
            for transition in server.transitions
            if call in server.requests_in(transition)
        )
        stays = server.term.at(ended) == call.term and server.role.at(ended) == server.roles.candidate
        if stays and not recounts:
            yield wrong_step(
                "candidate votes for a rival",
                f"{server} voted for server {call.sent.server} at {time_of(ended)}, and stayed a candidate in term "
                f"{call.term} (Figure 2, Candidates: vote for self)",
                "does it still count its own vote?",
                event=ended,
                change=server.vote.last_change(ended),
                line=server.handler_of(call),
                certainty="warning",
                has_effect=False,  # if it wins, the rule about two votes explains that
            )


def _followers_look_like(server: Instance, role: Value) -> bool:
    """Whether the field has this value for followers, too, as `isLeader` has for candidates."""
    return any(other.role.first == role for other in server.all_instances)


def candidate_yields(server: Instance) -> Iterator[Finding]:
    """Figure 2, Candidates: "If AppendEntries RPC received from new leader: convert to follower"."""
    if server.roles is None or _followers_look_like(server, server.roles.candidate):
        return
    for call, began, ended in server.handled:
        later = ended.time + SETTLING_TIME
        if call.kind != "append" or call.term not in server.candidacies or later > server.end:
            continue
        is_seen = call.reply.success or call.reply.term == call.term
        has_changed = any(began.time <= change.time <= later for change in server.role.changes)
        is_candidate = server.role.at(ended) == server.roles.candidate and not has_changed
        if is_seen and is_candidate and server.term.at_time(ended.time + MAX_TRANSITION_TIME) == call.term:
            role, decisions = server.variables["role"], server.state.decisions_in_handler(call)
            yield wrong_step(
                "stays a candidate",
                f"{server} stayed a candidate in term {call.term} after AppendEntries from that term's leader at "
                f"{time_of(began)} (Figure 2, Candidates: convert to follower; {STRICT})",
                event=ended,
                decision=next((d for d in decisions if role in server.state.code.variables_read(d.line)), None),
                line=server.handler_of(call),
                context=[server.role.last_change(began)],
                has_effect=call.term + 1 in server.candidacies,
            )
