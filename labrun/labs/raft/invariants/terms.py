"""The invariants within a term: it never decreases, its vote is constant, and older messages change nothing."""

from collections.abc import Iterator
from typing import NamedTuple

from labrun.labs.raft.invariants.instances import SETTLING_TIME, RaftInstance, Roles
from labrun.labs.raft.invariants.wrong_step import wrong_step
from labrun.labs.raft.model.cluster import RaftCall
from labwatch import journal as j
from labwatch.findings.finding import STRICT, Finding
from labwatch.findings.handlers import decisions_in_handler
from labwatch.findings.state_index import MAX_TRANSITION_TIME, Transition
from labwatch.state.recording import Branch, Change
from labwatch.state.values import PRESENT
from labwatch.wording import time_of


class Vote(NamedTuple):
    """A vote that has counted in an election, and the event that shows it."""

    candidate: int
    event: j.Event


def term_never_decreases(server: RaftInstance) -> Iterator[Finding]:
    """currentTerm "increases monotonically" (Figure 2, State).

    A correct server may take back a term that no request has had yet.
    """
    for edit in server.term.edits:
        if edit.after >= edit.before:
            continue
        event = server.event_before(edit.change)
        if not _was_newer_term_sent(server, edit.after, event):
            continue
        yield wrong_step(
            "term decreases",
            f"{server} went back from term {edit.before} to term {edit.after} at {edit.change.time:.3f} s "
            "(Figure 2: currentTerm increases monotonically)",
            event=event,
            change=edit.change,
        )


def _was_newer_term_sent(server: RaftInstance, term: int, event: j.Event) -> bool:
    """Whether any server has sent a request of a term above `term`, up to an event."""
    for call in server.history.calls.values():
        if call.kind == "other":
            continue  # a PreVote has a term that its sender has not begun
        if call.term > term and call.sent.number <= event.number:
            return True
    return False


def vote_is_constant(server: RaftInstance) -> Iterator[Finding]:
    """votedFor, the "candidateId that received vote in current term", stays the same in that term (Figure 2, State).

    Two correct designs change it within a term:
    - A candidate that never leads the term withdraws its own vote (`withdrawn-vote`).
    - A follower notes the term's leader as its vote (`leader-as-vote`).
    """
    for edit in server.vote.edits:
        term = server.term.before(edit.transition.changes[0])
        if server.final_value(server.term, edit.transition.changes[-1]) != term:
            continue  # a new term has a new vote

        event = server.event_before(edit.change)
        if max(*server.term.until(event), *map(server.term.after, edit.transition.changes)) > term:
            continue  # the server has had a newer term, so the wrong step is that its term went back

        votes = _counted_votes(server, term)
        given_votes = [vote for vote in votes if vote.candidate == edit.before and vote.event.number <= event.number]
        if not given_votes:
            continue  # the old value was "nobody", or a vote that has not counted, such as a withdrawn one
        if type(edit.after) is int and server.history.may_have_won(edit.after, term, event):
            continue  # the term already has this leader, so the vote decides nothing

        has_voted_for_another = any(vote.candidate != edit.before for vote in votes)
        yield wrong_step(
            "vote changes",
            f"{server} voted for server {edit.before!r} in term {term}, and at {edit.change.time:.3f} s changed "
            "its vote in that term",
            "is votedFor cleared only for a newer term, and checked before each vote?",
            event=event,
            change=edit.change,
            context=[server.vote.last_change(given_votes[0].event)],
            has_effect=has_voted_for_another,
        )


def _counted_votes(server: RaftInstance, term: int) -> list[Vote]:
    """Return the votes that any incarnation of a server has granted in a term, and then its own vote if it has won."""
    granted_votes = []
    own_votes = []
    for incarnation in server.all_incarnations():
        for grant in incarnation.grants:
            if grant.call.term == term:
                granted_votes.append(Vote(grant.call.sent.server, grant.ended))
        if term in incarnation.led and term in incarnation.candidacies:
            own_votes.append(Vote(server.me, incarnation.candidacies[term]))
    return granted_votes + own_votes


def older_request_changes_nothing(server: RaftInstance) -> Iterator[Finding]:
    """A request of an older term changes no variable: "Reply false if term < currentTerm" (Figures 2 and 13, rule 1).

    The invariant does not judge a request without a term, or a request that the paper does not have, such as a PreVote.
    If the term ends while a handler waits between two critical sections, that handler may still commit entries and
    install a snapshot, because what is committed stays so.
    """
    for track in (server.term, server.log, server.vote, server.role, server.commit):
        for edit in track.edits:
            call = edit.transition.handling
            if call is None or call.began is None:
                continue  # no handler has made this change
            if call.kind == "other" or not call.term:
                continue
            own_term = server.term.at(call.began)
            if call.term >= own_term:
                if track is server.vote or (track is server.log and call.kind == "append"):
                    yield from _check_late_change(server, call, edit.changes[0])
                continue

            # Even an old leader's snapshot has only committed entries. It is safe to install it, and keep the term.
            is_safe = call.kind == "install" and server.term.after(edit.transition.changes[-1]) >= own_term
            suffix = f" (Figure 13, rule 1; {STRICT})" if is_safe else ""
            change = edit.changes[0]
            yield wrong_step(
                "obeys an older term",
                f"{server} was in term {own_term}, and at {time_of(call.began)} {call.sent.method_name} of term "
                f"{call.term} changed its {change.field}{suffix}",
                "does the handler refuse older terms first?",
                event=call.began,
                change=change,
                context=[server.term.last_change(call.began)],
            )


def _check_late_change(server: RaftInstance, request: RaftCall, change: Change) -> Iterator[Finding]:
    """Yield a finding if a handler has begun in its request's term, but makes a change well after that term's end.

    With separate locks, a correct handler may complete its change while another thread adopts a term.
    """
    own_term = server.term.at_time(change.time - SETTLING_TIME)
    if request.term < own_term <= server.term.after(change):
        yield wrong_step(
            "obeys an older term",
            f"{server} entered term {own_term} while it handled {request.sent.method_name} of term {request.term}, and "
            f"at {change.time:.3f} s that handler still changed its {change.field}",
            "does the handler check the term and act in one critical section?",
            event=server.event_before(change),
            change=change,
            context=[server.term.last_change(server.event_after(change))],
        )


def older_vote_does_not_count(server: RaftInstance) -> Iterator[Finding]:
    """A candidate counts only votes "for the same term" (section 5.2).

    A correct thread may get a late vote, and then go on with other work, such as a new election. A correct candidate
    may also count each election separately, so that a late vote raises only the count of the old election.
    """
    if server.roles is None:
        return
    for transition in server.transitions:
        call = transition.answered
        if call is None or call.delivered is None or call.kind != "vote" or not call.yes:
            continue  # the thread's last Call has not brought a vote
        first_change = transition.changes[0]
        term = server.term.before(first_change)
        if call.term >= term or server.role.before(first_change) != server.roles.candidate:
            continue

        is_prompt = server.state.time_since(call.delivered.time, first_change.origin) < SETTLING_TIME
        keeps_term = server.term.after(transition.changes[-1]) == term
        if not is_prompt or not keeps_term:
            continue  # the transition is other work of the thread, and no reaction to the vote

        change = _change_that_counts_a_vote(server, transition) or _change_to_leader(server, server.roles, transition)
        if change:
            yield wrong_step(
                "counts an older vote",
                f"{server} was a candidate in term {term}, and at {first_change.time:.3f} s counted a vote for term "
                f"{call.term}",
                "after the Call, does it check that its term is still the request's?",
                event=call.delivered,
                change=change,
                has_effect=term in server.led,
            )


def _change_that_counts_a_vote(server: RaftInstance, transition: Transition[RaftCall]) -> Change | None:
    """Return the change with which a transition adds a vote to the count of the current election."""
    votes_field = server.variables["votes"]
    is_reset_by_elections = any(edit.transition.of(votes_field) for edit in server.term.edits)
    if not is_reset_by_elections:
        return None  # the field is not known to belong to the current election

    for change in transition.of(votes_field):
        raises_counter = change.path == votes_field and type(change.new) is int and change.old == change.new - 1
        adds_voter_to_set = change.path[:-1] == votes_field and change.new is PRESENT
        if raises_counter or adds_voter_to_set:
            return change
    return None


def _change_to_leader(server: RaftInstance, roles: Roles, transition: Transition[RaftCall]) -> Change | None:
    """Return the change with which a transition makes its server leader."""
    for change in transition.of(server.variables["role"]):
        if change.new == roles.leader:
            return change
    return None


def voter_is_no_candidate(server: RaftInstance) -> Iterator[Finding]:
    """A candidate has voted for itself (Figure 2, Candidates), so it grants no vote to a rival of the same term.

    A correct candidate may grant that vote in these cases:
    - It does not count its own vote in advance, but sends RequestVote to itself, too.
    - The rival already leads the term.
    - It withdraws its own vote: it steps down (`withdrawn-vote`), or changes its count.

    The count may be a local variable, whose changes are not recorded. So a finding is only a warning.
    """
    if server.roles is None or _followers_look_like_candidates(server, server.roles):
        return
    candidates_ask_themselves = any(call.sent.to == call.sent.server for call in server.history.calls_of("vote"))
    if candidates_ask_themselves:
        return

    for call, began, ended in server.grants:
        candidacy = server.candidacies.get(call.term)
        if candidacy is None or candidacy.number > began.number:
            continue  # the server had not asked for votes in this term
        rival = call.sent.server
        if server.history.may_have_won(rival, call.term, ended):
            continue
        stays_candidate = server.term.at(ended) == call.term and server.role.at(ended) == server.roles.candidate
        if not stays_candidate or _changes_count_of_votes(server, call):
            continue  # it has withdrawn its own vote
        yield wrong_step(
            "candidate votes for a rival",
            f"{server} voted for server {rival} at {time_of(ended)}, and stayed a candidate in term "
            f"{call.term} (Figure 2, Candidates: vote for self)",
            "does it still count its own vote?",
            event=ended,
            change=server.vote.last_change(ended),
            line=server.handler_of(call),
            certainty="warning",
            has_effect=False,  # if it wins, the rule about two votes explains that
        )


def _changes_count_of_votes(server: RaftInstance, request: RaftCall) -> bool:
    """Whether a server has changed its count of votes while it worked on a request."""
    for transition in server.transitions:
        if transition.of(server.variables["votes"]) and request in server.requests_in(transition):
            return True
    return False


def _followers_look_like_candidates(server: RaftInstance, roles: Roles) -> bool:
    """Whether the role's field has the same value for both, as `isLeader` has. Each instance starts as a follower."""
    return any(instance.role.first == roles.candidate for instance in server.all_instances)


def candidate_yields(server: RaftInstance) -> Iterator[Finding]:
    """A candidate converts to follower "if AppendEntries RPC received from new leader" (Figure 2, Candidates).

    A correct candidate may refuse a request without looking at it, or leave the change to another thread. A field such
    as `isLeader` does not show the change at all.
    """
    if server.roles is None or _followers_look_like_candidates(server, server.roles):
        return
    for call, began, ended in server.handled:
        if call.kind != "append" or call.term not in server.candidacies:
            continue
        has_looked_at_request = call.reply.success or call.reply.term == call.term
        if not has_looked_at_request or server.role.at(ended) != server.roles.candidate:
            continue

        deadline = ended.time + SETTLING_TIME  # for another thread to change the role
        if deadline > server.end:
            continue
        if any(began.time <= change.time <= deadline for change in server.role.changes):
            continue
        # If the term changes at once, the server is a candidate of another term. A later change is no excuse: it is
        # the next election, which a follower would not have begun so soon.
        if server.term.at_time(ended.time + MAX_TRANSITION_TIME) != call.term:
            continue

        yield wrong_step(
            "stays a candidate",
            f"{server} stayed a candidate in term {call.term} after AppendEntries from that term's leader at "
            f"{time_of(began)} (Figure 2, Candidates: convert to follower; {STRICT})",
            event=ended,
            decision=_first_test_of_role(server, call),
            line=server.handler_of(call),
            context=[server.role.last_change(began)],
            has_effect=call.term + 1 in server.candidacies,  # its next election has disturbed the leader
        )


def _first_test_of_role(server: RaftInstance, request: RaftCall) -> Branch | None:
    """Return the first condition in a request's handler that reads the role."""
    for decision in decisions_in_handler(server.state, request):
        if server.variables["role"] in server.state.code.variables_read(decision.line):
            return decision
    return None
