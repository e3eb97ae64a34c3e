"""Figure 2, All Servers, rule 2: a server that sees a newer term adopts it, and converts to follower."""

from collections.abc import Iterator, Sequence

from labrun.labs.raft.invariants.instances import SETTLING_TIME, Exchange, RaftInstance
from labrun.labs.raft.invariants.wrong_step import wrong_step
from labrun.labs.raft.model.cluster import REACTION_TIME, RaftCall
from labrun.labs.raft.model.history import HANDLERS
from labwatch import journal as j
from labwatch.detectors.premises import has_lock
from labwatch.findings.finding import STRICT, Certainty, Finding
from labwatch.findings.handlers import decisions_in_handler
from labwatch.findings.sources import request_built
from labwatch.findings.state_index import Transition
from labwatch.state.recording import Branch, Change
from labwatch.wording import time_of

LEADS_ON = "leads on in a newer term"

MIN_LEASE = 1.5  # s for which any server may ignore candidates, however short its election timeout is
PROMPT_TIME = SETTLING_TIME / 2  # s after a reply in which a change or a test of its thread is a reaction to it


def leader_steps_down(server: RaftInstance) -> Iterator[Finding]:
    """A server that adopts a newer term converts to follower, so it never leads a term that it has only learned.

    A correct leader has run for its term. It may have asked for the votes with any RPC other than AppendEntries and
    InstallSnapshot, also with one that the lab does not recognise.
    """
    for term, act in _first_acts_as_leader(server).items():
        adoption = _first_change_to_term(server, term)
        if adoption is None or server.may_have_asked_for_votes(term):
            continue
        if _has_received_term(server, term, adoption):
            yield _describe_leading_on(server, term, adoption, act)


def _first_acts_as_leader(server: RaftInstance) -> dict[int, j.OfServer]:
    """Return a server's first request as leader, or its first answer of GetState or Start that says so, by term."""
    acts: dict[int, j.OfServer] = dict(server.led)
    claims: list[j.Said | j.Took] = [*server.states, *server.commands]
    for claim in claims:
        if not (claim.leads and claim.term and _has_kept_its_role(server, claim)):
            continue
        if claim.term not in acts or claim.number < acts[claim.term].number:
            acts[claim.term] = claim
    return acts


def _has_kept_its_role(server: RaftInstance, claim: j.Said | j.Took) -> bool:
    """Whether a former leader makes a claim, and its role agrees. Otherwise GetState or Start itself may be wrong."""
    has_led = any(request.number < claim.number for request in server.led.values())
    return has_led and (server.roles is None or server.role.at(claim) == server.roles.leader)


def _first_change_to_term(server: RaftInstance, term: int) -> Change | None:
    for edit in server.term.edits:
        if edit.after == term:
            return edit.change
    return None


def _has_received_term(server: RaftInstance, term: int, change: Change) -> bool:
    """Whether a request or a reply with a term had reached a server before a change."""
    for call in server.received:
        if call.term == term and call.began and call.began.number <= change.origin.event:
            return True
    for call in server.sent:
        if call.reply_term == term and call.delivered and call.delivered.number <= change.origin.event:
            return True
    return False


def _describe_leading_on(server: RaftInstance, term: int, adoption: Change, request: j.OfServer) -> Finding:
    """Return the finding for a leader's act in an adopted term. The history of the role shows the line to blame."""
    observation = (
        f"{server} learned of term {term} at {adoption.time:.3f} s, and at {time_of(request)} acted as its leader"
    )
    role_change = server.role.last_change(request)

    if server.roles:
        is_in_this_term = role_change and role_change.time > adoption.time and server.term.after(role_change) == term
        if role_change and is_in_this_term and role_change.new == server.roles.leader:
            # The server became leader after the adoption, without an election in this term.
            return wrong_step(
                LEADS_ON,
                f"{observation}, after it had become leader at {role_change.time:.3f} s",
                "does it check its term and its role in the critical section in which it becomes leader?",
                event=request,
                change=role_change,
                context=[adoption],
            )
        transition = server.state.transition_of[adoption]
        if server.role.after(transition.changes[-1]) not in (server.roles.leader, server.roles.candidate):
            # The server was a follower after the adoption, but a thread has acted anyway.
            return wrong_step(
                LEADS_ON,
                observation,
                "does it read its role and its term together, under the lock, each time that it acts as leader?",
                rests_on=[has_lock],
                event=request,
                fact=next(request_built(server.state, request), None) if isinstance(request, j.Sent) else None,
                line=server.line_of(request),
                context=[adoption, role_change],
            )

    # The adoption has left the server a leader or a candidate. If the role is not confirmed, the lab cannot tell.
    return wrong_step(
        LEADS_ON,
        observation,
        "does it become a follower whenever it adopts a term?" if server.roles else "",
        event=server.event_before(adoption),
        change=adoption,
        context=[role_change],
        lines=[] if server.roles else [*filter(None, [server.line_of(request)])],
    )


def term_of_request_is_adopted(server: RaftInstance) -> Iterator[Finding]:
    """A server adopts the newer term of a request (Figure 2, All Servers, rule 2).

    A handler that grants a vote or accepts entries must have adopted the term when it ends. In other cases, a correct
    server may:
    - leave the adoption to another thread, for up to REACTION_TIME;
    - refuse a request without looking at it;
    - ignore a candidate while it believes that a leader exists (section 6; `stickiness`, `loyal-until-timeout`).
    """
    for exchange in server.handled:
        call, began, ended = exchange
        own_term = server.term.at(ended)
        if own_term >= call.term:
            continue
        if server.term.at(began) > own_term:
            continue  # the term has decreased meanwhile, which is the subject of another invariant

        certainty: Certainty = "proved"
        suffix = ""
        if not exchange.is_promise:
            if not _must_have_seen_term(server, exchange):
                continue
            if not _stays_below(server, call.term, ended.time + REACTION_TIME):
                continue
            suffix = f" ({STRICT})"
            if call.asks_for_vote:
                certainty = "warning"  # the lab can only estimate how long the server may ignore candidates

        yield wrong_step(
            "ignores a newer term",
            f"{server} stayed in term {own_term} after {call.sent.method_name} of term {call.term} at "
            f"{time_of(began)}{suffix}",
            "does the handler first adopt a newer term?",
            event=ended,
            decision=_decision_against_adoption(server, decisions_in_handler(server.state, call)),
            line=server.handler_of(call),
            context=[server.term.last_change(ended)],
            certainty=certainty,
        )


def _must_have_seen_term(server: RaftInstance, exchange: Exchange) -> bool:
    """Whether a server has no excuse for overlooking the term of a request."""
    if exchange.call.asks_for_vote:
        return not _may_believe_in_a_leader(server, exchange)
    if exchange.is_accepted:
        return True
    # A busy server may refuse at once, with an empty reply. A reply with its term shows that it has done more.
    own_term = server.term.at(exchange.ended)
    return exchange.call.reply.term == own_term and own_term > 0


def _may_believe_in_a_leader(server: RaftInstance, exchange: Exchange) -> bool:
    """Whether a server may ignore a candidate's request, because it believes that a leader exists (section 6).

    That belief lasts for an election timeout, whose length only the server's own next election shows.
    """
    now = exchange.ended.time
    last_contact = _last_contact_with_leader(server, now)
    waits = []  # s from the last contact to each election that the server has begun since
    for request in server.candidacies.values():
        if last_contact < request.time <= now:
            waits.append(request.time - last_contact)
    if not waits:
        return True  # its election timeout has not expired yet

    longest_timeout = 2 * min(waits)  # timeouts are random, and this one may have been the shortest
    return exchange.began.time < last_contact + max(MIN_LEASE, longest_timeout)


def _last_contact_with_leader(server: RaftInstance, now: float) -> float:
    """Return the last time (s) up to `now` at which a server may have sent or received a leader's request."""
    last_contact = server.start_time  # a restarted server cannot know when it last heard a leader
    for call in server.history.calls.values():
        may_be_from_leader = call.kind in ("append", "install") or call.method.is_unknown  # such as a heartbeat RPC
        if not may_be_from_leader:
            continue
        for event in (call.sent, call.began):
            if event and event.server == server.me and event.time <= now:
                last_contact = max(last_contact, event.time)
    return last_contact


def _stays_below(server: RaftInstance, term: int, until: float) -> bool:
    """Whether a server is known to be in a term below `term` at a time (s). After its end, nothing is known."""
    return until < server.end and server.term.at_time(until) < term


def term_of_reply_is_adopted(server: RaftInstance) -> Iterator[Finding]:
    """A server adopts the newer term of a reply (Figure 2, All Servers, rule 2).

    A correct server may drop the reply to a request from an earlier term or role. It may also put a reply aside, for
    example for its ticker. So a finding needs evidence that the thread with the reply has worked on it:
    - The thread has changed nextIndex or the role, but not the term. This proves the wrong step.
    - The thread has tested the term or the role, and the term stays behind for REACTION_TIME. This is a warning.
    """
    for call in server.sent:
        arrival = call.delivered
        if arrival is None or call.reply_term <= call.term:
            continue
        if not _is_still_in_role(server, call, arrival):
            continue  # it may drop the reply
        if not _stays_below(server, call.reply_term, arrival.time + SETTLING_TIME):
            continue

        change = _change_in_reaction(server, call, arrival)
        decision = _test_in_reaction(server, arrival)
        is_lasting = _stays_below(server, call.reply_term, arrival.time + REACTION_TIME)
        certainty: Certainty
        if change:
            certainty = "proved"
        elif decision and is_lasting:
            certainty = "warning"
        else:
            continue  # it may have put the reply aside

        # The helpers that get the reply are worth a look, too.
        helpers = server.places.after_call(call.kind)[1:] if call.kind in HANDLERS else ()
        yield wrong_step(
            "ignores a newer term",
            f"{server} stayed in term {call.term} after a reply of term {call.reply_term} at {time_of(arrival)} "
            f"({STRICT})",
            "does it adopt the newer term of every reply?",
            event=arrival,
            change=change,
            decision=decision,
            places=helpers,
            certainty=certainty,
            has_effect=is_lasting,
        )


def _is_still_in_role(server: RaftInstance, call: RaftCall, arrival: j.Delivered) -> bool:
    """Whether a server is still the leader or the undecided candidate that sent a request, when the reply arrives."""
    if server.term.at(arrival) != call.term or arrival.time >= server.end:
        return False
    if server.roles is None:
        # A leader usually leads for its whole term, but a candidate may have won or lost by now.
        return not call.asks_for_vote
    role_of_sender = server.roles.candidate if call.asks_for_vote else server.roles.leader
    return server.role.at(arrival) == role_of_sender


def _change_in_reaction(server: RaftInstance, call: RaftCall, arrival: j.Delivered) -> Change | None:
    """Return the change with which the thread that got a reply has at once lowered nextIndex, or stepped down."""
    for transition in server.transitions:
        is_reaction = transition.answered is call and transition.changes[0].time < arrival.time + PROMPT_TIME
        if not is_reaction:
            continue
        change = _change_that_backs_up(server, transition) or _change_to_follower(server, transition)
        if change:
            return change
    return None


def _change_that_backs_up(server: RaftInstance, transition: Transition[RaftCall]) -> Change | None:
    """Return the change with which a transition lowers nextIndex, as a leader does after a conflict."""
    for change in transition.of(server.variables["next"]):
        if type(change.old) is int and type(change.new) is int and change.new < change.old:
            return change
    return None


def _change_to_follower(server: RaftInstance, transition: Transition[RaftCall]) -> Change | None:
    """Return the change with which a transition gives its server a role that is neither candidate nor leader."""
    if server.roles is None:
        return None
    for edit in server.role.edits:
        if edit.transition is transition and edit.after not in (server.roles.candidate, server.roles.leader):
            return edit.change
    return None


def _test_in_reaction(server: RaftInstance, arrival: j.Delivered) -> Branch | None:
    """Return a condition on the term or the role that the thread with a reply has tested at once, without a result.

    Prefer a condition that has kept the thread from assigning the term.
    """
    if server.role.at_time(arrival.time + SETTLING_TIME) != server.role.at(arrival):
        return None  # the role has changed, so a test may have had a result

    state = server.state
    thread = state.recording.origins[arrival.number].ident
    term_and_role = {server.variables["term"], server.variables["role"]}
    tests = []
    for decision in state.decisions[server.owner]:
        if decision.ident != thread:
            continue
        is_prompt = decision.event >= arrival.number and decision.time < arrival.time + PROMPT_TIME
        if is_prompt and not term_and_role.isdisjoint(state.code.variables_read(decision.line)):
            tests.append(decision)
    if not tests:
        return None
    return _decision_against_adoption(server, tests) or tests[0]


def _decision_against_adoption(server: RaftInstance, decisions: Sequence[Branch]) -> Branch | None:
    """Return the first of some decisions that has kept a thread from a line which assigns the term."""
    code = server.state.code
    blocking: set[tuple[tuple[str, int], bool]] = set()  # conditions, each with the outcome that avoids such a line
    for assignment in code.writers(server.variables["term"]):
        for condition, needed_outcome in code.guards(assignment):
            blocking.add((condition.location, not needed_outcome))

    for decision in decisions:
        if (decision.line.location, decision.outcome) in blocking:
            return decision
    return None
