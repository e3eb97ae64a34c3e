"""The lines behind a message between two groups: where its sender has made it, and where its receiver has taken it."""

import math

from labrun.labs.service.diagnoses.execution import Execution
from labrun.labs.service.diagnoses.handling import Handler
from labrun.labs.shards.diagnoses.shard_way import Transfer
from labwatch.findings.fact import Fact
from labwatch.findings.state_index import MAX_TRANSITION_TIME
from labwatch.journal import Took
from labwatch.state.recording import Origin, Owner

MAX_START_TIME = 0.05  # s from the arrival of a transfer until its receiver passes it to Start


def source_of(transfer: Transfer) -> list[Fact]:
    """Describe the line that has made a message, and for a reply the handler's last decision."""
    sender = transfer.sender
    if transfer.is_reply:
        handler = Handler(sender.service, transfer.call)
        text = f"made the reply to {transfer.method}"
        return [*(handler.last_built(text) or handler.reply_line(text)), *handler.last_decisions()[:1]]

    state, sent = sender.state, transfer.call.sent
    sending = state.recording.origins.get(sent.number) if state else None
    if state is None or sending is None:
        return []
    facts = [Fact.at(sending, Owner("service", sent.server, sent.incarnation), f"called {transfer.method}")]
    for built in reversed(state.recording.built):
        is_of_class = getattr(built.value, "cls", "") == sent.request.args_type.__name__
        is_earlier = built.owner.server == sent.server and built.origin.event < sent.number
        is_for_call = built.origin.ident == sending.ident or built.origin.time >= sending.time - MAX_TRANSITION_TIME
        if is_of_class and is_earlier and is_for_call:
            return [Fact.at(built.origin, built.owner, f"made the request of {transfer.method}"), *facts]
    return facts


def acceptance_of(transfer: Transfer) -> list[Fact]:
    """Describe how the receiver has treated a transfer: its decision about the entry, and its call of Start.

    If it has passed nothing to Start, this is the last decision of its handler, or the first one about its reply.
    """
    receiver, server = transfer.receiver, transfer.to_server
    state, receiving = receiver.state, _arrival_of(transfer)
    if state is None or receiving is None:
        return []
    if took := start_after(transfer):
        origin = state.recording.origins[took.number]
        owner = Owner("service", server, took.incarnation)
        # The function that has made the Call, or the handler, has decided to log the transfer.
        functions = {line.function for line in receiving.stack} or {transfer.method}
        stack = tuple(line for line in origin.stack if line.function in functions) or origin.stack
        starting = Fact(origin.time, owner, f"passed it on to Start, index {took.index}", stack)
        execution = Execution.at(receiver.service, server, took.index or 0)
        return [*(execution.decision_about_data() if execution else ()), starting]

    if not transfer.is_reply:
        return Handler(receiver.service, transfer.call).last_decisions()
    for decision in state.recording.decisions:
        if decision.ident == receiving.ident and decision.event >= receiving.event:
            return [state.decided(decision, f"got the reply to {transfer.method}; ")]
    return []


def start_after(transfer: Transfer) -> Took | None:
    """Return the call of Start with which the thread that got a transfer has logged it, if the recording shows one."""
    state, receiving = transfer.receiver.state, _arrival_of(transfer)
    if state is None or receiving is None:
        return None
    # The thread of a handler goes on to other requests.
    end = transfer.call.ended.number if transfer.call.ended and not transfer.is_reply else math.inf
    for took in transfer.receiver.accepted:
        origin = state.recording.origins.get(took.number)
        is_soon = receiving.event < took.number < end and took.time <= receiving.time + MAX_START_TIME
        if origin and is_soon and origin.ident == receiving.ident:
            return took
    return None


def _arrival_of(transfer: Transfer) -> Origin | None:
    state = transfer.receiver.state
    arrival = transfer.call.delivered if transfer.is_reply else transfer.call.began
    return state.recording.origins.get(arrival.number) if state and arrival else None
