"""Two steps after which a transfer can never end: a confirmation without a commit, and a deletion of the only copy.

Each finding continues a sentence about the stopped shard (`stopped_shard`). Both need a recording.
"""

import math

from kvraft._harness.operation import Operation
from labrun.labs.raft.apply_channel import receipts_in
from labrun.labs.service.diagnoses.copies import effects_of, losses_in
from labrun.labs.service.diagnoses.handling import Handler, lines_of, way_to_call
from labrun.labs.service.diagnoses.trail import removal_steps
from labrun.labs.service.service_model import REFUSAL, looks_refused, reply_of
from labrun.labs.shards.diagnoses.shard_way import Move, ShardWay
from labrun.labs.shards.diagnoses.sharded_model import GroupModel
from labwatch.findings.finding import Finding
from labwatch.findings.state_index import MAX_TRANSITION_TIME
from labwatch.messages import sent_fields
from labwatch.source import Line
from labwatch.trial_model import Call
from labwatch.views.narrator import fields_of_reply
from labwatch.wording import time_of


def confirmed_without_commit(situation: str, way: ShardWay, group: GroupModel) -> Finding | None:
    """Another group has taken a group's last answer for a confirmation, but the request's entry was never applied."""
    answered = [call for call in way.calls_of(group) if call.delivered and call.sent.to in group.numbers]
    confirmed = [call for call in answered if call.ended and not looks_refused(call)]
    call = next(filter(way.is_about_shard, reversed(confirmed)), None)
    if call is None or call.ended is None or group.state is None:
        return None
    handler, origins = Handler(group.service, call), group.state.recording.origins
    start = handler.start()
    took = next((each for each in group.accepted if start and origins.get(each.number) is start), None)
    if took is None or took.index is None:
        return None
    entry = group.service.log.get(took.index)
    is_in_log = entry and entry.took is took
    if is_in_log or _was_committed(call, group, took.index):
        return None

    server, method, reply = call.sent.to, call.sent.method_name, fields_of_reply(call)
    observation = f"{situation}; server {server} answered {method} with {reply} at {time_of(call.ended)}"
    if not is_plain_confirmation(call):
        return Finding(
            f"{observation}, its entry at index {took.index} was never committed, and no retry has got further",
            "does the caller repeat a request until it is confirmed, and does the handler confirm only its own entry?",
            places=[*way_to_call(group.service, call)[:1], *group.service.places.handler(method)],
            servers=[call.sent.server, server],
            times=[call.ended.time],
        )

    facts = [*handler.last_decisions(), *handler.reply_line(f"answered {reply}")]
    lines = [*handler.deciding_lines(), *lines_of(facts)]
    places = list(group.service.places.handler(method))
    rival = entry.applied.get(server) if entry else None
    if rival is None or rival.time > call.ended.time:
        observation += f", but its entry at index {took.index} was never committed"
        question = "does the handler wait until its own entry is applied?"
    else:
        observation += f", after another command had taken index {took.index}, which Start had returned"
        question = "does the handler check that the applied command is its own?"
        places += group.service.places.applying()[:1]
    times = [call.ended.time]
    return Finding(observation, question, places=places, lines=lines, facts=facts, servers=[server], times=times)


def _was_committed(call: Call, group: GroupModel, index: int) -> bool:
    """Whether a copy of a request was applied at the handler's index or later, so that it rightly confirmed."""
    assert call.ended is not None
    for entry in group.service.log.values():
        if entry.request is None or entry.index < index or entry.committed > call.ended.time:
            continue
        other = entry.request.sent
        if other.method_name == call.sent.method_name and other.request.args == call.sent.request.args:
            return True
    return False


def is_plain_confirmation(call: Call) -> bool:
    """Whether a reply says "OK", or has a flag such as Success, and has no other flag or status.

    The lab cannot tell what `Serving=False` means. A zero value is not sent, so only the reply's class shows it.
    """
    sent = reply_of(call)
    says_ok = False
    for field in sent_fields(call.sent.request.reply_type):
        value = sent.get(field.name, field.plain_default)
        text = field.name if value is True else value
        is_no_error = not value and REFUSAL.search(field.name)  # such as WrongLeader=False
        if isinstance(text, str) and text.lower().rpartition(".")[2] in ("ok", "success"):
            says_ok = True
        elif isinstance(value, bool | int | str) and not is_no_error:
            return False
    return says_ok


def only_copy_deleted(move: Move, write: Operation) -> Finding | None:
    """The old owner's leader has kept a value when it took a configuration, and has removed its last copy later."""
    server = move.old.leader
    taking = None if server is None else move.old.taking_of(move.number, server)
    if server is None or taking is None:
        return None
    effects = effects_of(move.old.service, server, write, math.inf, in_any_field=True)
    copies = {effect.place: effect.times for effect in effects}
    if not effects or any(copies.values()) or effects[-1].time <= taking.time + MAX_TRANSITION_TIME:
        return None
    # A waiting handler may keep the command that has brought the value, and drop it after the deletion.
    deletions = []
    for loss in losses_in(effects):
        is_of_applier = loss.change.origin.ident == taking.origin.ident
        if is_of_applier and loss.time > taking.time + MAX_TRANSITION_TIME:
            deletions.append(loss)
    (removal,) = removal_steps(move.old.service, (deletions or effects)[-1:])
    return Finding(
        f"{move}, and no message took it there, but {removal}",
        "does a group delete a shard only when its new owner has it, and only for the configuration of that move?",
        places=_makers_of_entry(move.old, server, removal.time),
        lines=lines_of(removal.facts),
        facts=removal.facts,
        times=[removal.time],
    )


def _makers_of_entry(group: GroupModel, server: int, time: float) -> list[Line]:
    """Return the line of the handler or thread that has started the entry which a server executes at a time (s)."""
    assert group.state is not None
    recording = group.state.recording
    receipts = [each for each in receipts_in(recording) if each.owner.server == server and each.origin.time <= time]
    index = receipts[-1].index if receipts else None
    entry = group.service.log.get(index) if isinstance(index, int) else None
    origin = recording.origins.get(entry.took.number) if entry else None
    return list(origin.stack[-1:]) if origin else []
