"""Figure 2, All Servers, rule 2: a server that sees a newer term adopts it, and converts to follower."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from labrpc.harness.wording import time_of
from labrun.labs.lab2.invariants.instances import SETTLING_TIME, Exchange, Instance
from labrun.labs.lab2.invariants.wrong_step import wrong_step
from labrun.labs.lab2.model.cluster import REACTION_TIME, RaftCall
from labrun.labs.lab2.model.history import HANDLERS
from labwatch import journal as j
from labwatch.findings.finding import STRICT, Finding
from labwatch.state.recording import Change, Decision

LEADS_ON = "leads on in a newer term"

MIN_LEASE = 1.5  # s for which any server may ignore candidates, however short its election timeout is


def leader_steps_down(server: Instance) -> Iterator[Finding]:
    """A server acts as leader of a term that it has only learned from another server."""
    for term, sent in server.led.items():
        adopted = next((edit.change for edit in server.term.edits if edit.after == term), None)
        has_asked = any(
            call.term == term and call.method.kind not in ("append", "install") and call.sent.server == server.me
            for call in server.history.calls.values()
        )
        if adopted is None or has_asked or not _has_learned(server, term, adopted):
            continue
        said = f"{server} learned of term {term} at {adopted.time:.3f} s, and at {time_of(sent)} acted as its leader"
        transition = server.state.transition_of[adopted]
        office = server.role.last_change(sent)
        if server.roles and office and office.time > adopted.time and office.new == server.roles.leader:
            said += f", after it had become leader at {office.time:.3f} s"
            question = "does it check its term and its role in the critical section in which it becomes leader?"
            yield wrong_step(LEADS_ON, said, question, event=sent, change=office, context=[adopted])
        elif server.roles and server.role.after(transition.changes[-1]) != server.role.before(transition.changes[0]):
            question = "does it check its role before each request, under the lock?"
            context = [adopted, server.role.last_change(sent)]
            yield wrong_step(LEADS_ON, said, question, event=sent, line=server.line_of(sent), context=context)
        else:
            question = "does it become a follower whenever it adopts a term?"
            event, context = server.event_before(adopted), [server.role.last_change(sent)]
            yield wrong_step(LEADS_ON, said, question, event=event, change=adopted, context=context)


def _has_learned(server: Instance, term: int, change: Change) -> bool:
    """Whether a message with a term had reached a server before a change."""
    arrivals: list[j.Event | None] = [began for call, began, _ in server.handled if call.term == term]
    arrivals += [call.delivered for call in server.sent if call.reply_term == term]
    return any(event and event.number <= change.origin.event for event in arrivals)


def term_of_request_is_adopted(server: Instance) -> Iterator[Finding]:
    """A handler may leave it to another thread to adopt the term, unless it grants a vote or accepts entries."""
    for exchange in server.handled:
        call, began, ended = exchange
        term = server.term.at(ended)
        if term >= call.term or server.term.at(began) > term:
            continue
        obeys = exchange.is_accepted and (call.asks_for_vote or bool(call.entries))
        if obeys or (_is_seen(server, exchange) and _stays_below(server, call.term, ended.time + REACTION_TIME)):
            remark = "" if obeys else f" ({STRICT})"
            yield wrong_step(
                "ignores a newer term",
                f"{server} stayed in term {term} after {call.sent.method_name} of term {call.term} at "
                f"{time_of(began)}{remark}",
                "does the handler first adopt a newer term?",
                event=ended,
                decision=_guard_of_adoption(server, server.state.decisions_in_handler(call)),
                line=server.handler_of(call),
                context=[server.term.last_change(ended)],
                certainty="proved" if obeys or not call.asks_for_vote else "warning",
            )


def _is_seen(server: Instance, exchange: Exchange) -> bool:
    """Whether a request's term must have been looked at. A busy server may refuse at once, with an empty reply."""
    call, _, ended = exchange
    if not call.asks_for_vote:
        return exchange.is_accepted or call.reply.term == server.term.at(ended) > 0
    return not _may_be_loyal(server, exchange)


def _may_be_loyal(server: Instance, exchange: Exchange) -> bool:
    """Whether a server may ignore a candidate, because it believes that a leader exists (section 6).

    That belief lasts for an election timeout, whose length only the server's own next election shows. The longest
    timeout may be twice as long as this one.
    """
    now = exchange.ended.time
    contact = server.state.changes[server.owner][0].time  # a restarted server cannot know when it last heard a leader
    for call in server.history.calls.values():
        if call.kind in ("append", "install") or call.method.is_unknown:
            for event in (call.sent, call.began):
                if event and event.server == server.me and event.time <= now:
                    contact = max(contact, event.time)
    timeouts = [sent.time - contact for sent in server.candidacies.values() if contact < sent.time <= now]
    return not timeouts or exchange.began.time < contact + max(MIN_LEASE, 2 * min(timeouts))


def _stays_below(server: Instance, term: int, until: float) -> bool:
    return until < server.end and server.term.at_time(until) < term


def term_of_reply_is_adopted(server: Instance) -> Iterator[Finding]:
    """A server may put a reply aside, or drop the reply to a request from an earlier term or role.

    So a reply counts only if its thread has acted on it, or has tested the term or role and nothing has followed.
    """
    for call in server.sent:
        arrival = call.delivered
        if arrival is None or call.reply_term <= call.term or not _is_current(server, call, arrival):
            continue
        if not _stays_below(server, call.reply_term, arrival.time + SETTLING_TIME):
            continue
        change, decision = _reaction_to(server, call), _test_after(server, arrival)
        is_lasting = _stays_below(server, call.reply_term, arrival.time + REACTION_TIME)
        if change or (decision and is_lasting):
            yield wrong_step(
                "ignores a newer term",
                f"{server} stayed in term {call.term} after a reply of term {call.reply_term} at {time_of(arrival)} "
                f"({STRICT})",
                "does it adopt the newer term of every reply?",
                event=arrival,
                change=change,
                decision=decision,
                places=server.places.after_call(call.kind)[1:] if call.kind in HANDLERS else (),
                certainty="proved" if change else "warning",
                has_effect=is_lasting,
            )


def _is_current(server: Instance, call: RaftCall, arrival: j.Delivered) -> bool:
    """Whether a server is still the leader or the undecided candidate that sent a request."""
    if server.term.at(arrival) != call.term or arrival.time >= server.end:
        return False
    if server.roles:
        return server.role.at(arrival) == (server.roles.candidate if call.asks_for_vote else server.roles.leader)
    return not call.asks_for_vote


def _reaction_to(server: Instance, call: RaftCall) -> Change | None:
    """The change with which the sender of a request has given up its role, or gone back in the log."""
    for transition in server.transitions:
        if (
            transition.answered is call
            and call.delivered
            and transition.changes[0].time < call.delivered.time + SETTLING_TIME / 2
        ):
            for change in transition.of(server.variables["next"]):
                if type(change.old) is int and type(change.new) is int and change.new < change.old:
                    return change
            for edit in server.role.edits:
                if edit.transition is transition and server.roles and edit.after not in server.roles:
                    return edit.change
    return None


def _test_after(server: Instance, arrival: j.Delivered) -> Decision | None:
    """A condition on the server's term or role that the thread with a reply has tested at once, without a result."""
    if server.role.at_time(arrival.time + SETTLING_TIME) != server.role.at(arrival):
        return None
    state, fields = server.state, {server.variables["term"], server.variables["role"]}
    thread, until = state.recording.origins[arrival.number].ident, arrival.time + SETTLING_TIME / 2
    prompt = (
        d for d in state.decisions[server.owner] if d.ident == thread and d.event >= arrival.number and d.time < until
    )
    tests = [decision for decision in prompt if not fields.isdisjoint(state.code.variables_read(decision.line))]
    return _guard_of_adoption(server, tests) or next(iter(tests), None)


def _guard_of_adoption(server: Instance, decisions: Sequence[Decision]) -> Decision | None:
    """The first of some decisions that has kept a thread from a line which assigns the term."""
    code = server.state.code
    guards: set[tuple[tuple[str, int], bool]] = set()  # conditions, each with the outcome that leads to the line
    for line in code.writers(server.variables["term"]):
        guards.update((guard.location, outcome) for guard, outcome in code.guards(line))
    return next((decision for decision in decisions if (decision.line.location, not decision.outcome) in guards), None)
