"""The stages of an operation in lab 4. The first one that has not happened explains a hang.

Each group's servers work as in lab 3, the newest configuration reaches each group, the shard reaches its owner, and the
clerk asks the owner's leader and accepts its reply.

The failure's message already has the key's owner and its answers (shardkv/_harness/hangs.py).
"""

from __future__ import annotations

import math
from collections.abc import Iterator
from dataclasses import replace
from itertools import islice
from typing import TYPE_CHECKING

from kvraft._harness.operation import Operation
from labrpc.harness.wording import time_of
from labrun.labs.lab2.diagnoses.log_stages import has_entry_of_its_term
from labrun.labs.lab3.diagnoses import stages
from labrun.labs.lab3.diagnoses.operations import effects_of
from labrun.labs.lab3.diagnoses.snapshots import lost_in_snapshot
from labrun.labs.lab3.service_model import fields_of
from labrun.labs.lab4.diagnoses.shard_way import Move, ShardWay, Transfer
from labrun.labs.lab4.diagnoses.sharded_model import GroupModel, ShardedModel
from labwatch.findings.fact import Fact
from labwatch.findings.finding import STAGE, Finding, detects, first_missing
from labwatch.findings.obstacles import why_not_reached
from labwatch.findings.sources import removals_behind
from labwatch.findings.state_index import StateIndex
from labwatch.groups import in_group
from labwatch.messages import plainly
from labwatch.state.recording import Owner
from labwatch.trial_model import Call, quote_request, quote_sent
from labwatch.views.narrator import fields_of_reply
from shardkv.api import key2shard

if TYPE_CHECKING:
    from shardkv._harness.hangs import Hang

LATELY = 5.0  # s before the failure, in which a group that still tries to move a shard has made a Call


@detects("hanging operation", STAGE)
def hanging_operation(trial: ShardedModel) -> Iterator[Finding]:
    if not trial.evidence.is_hang:
        return
    hang: Hang | None = getattr(trial.evidence.harness, "hang", None)  # part 4A has none
    groups = sorted(trial.of_groups.values(), key=lambda group: hang is None or group.numbers != hang.awaited)
    views = {group: stages.Hang(group.service) for group in groups}

    def missing_in(group: GroupModel, found: Finding | None) -> Iterator[Finding]:
        if found and found.observation:
            yield in_group(found, group.numbers, group.name) if len(groups) > 1 else found

    for group, view in views.items():
        yield from missing_in(group, first_missing(stages.OF_SERVERS, view))
    if views[groups[0]].at_deposed_leader:  # nothing that the leader does could help this clerk
        yield from missing_in(groups[0], first_missing(stages.OF_CLERK, views[groups[0]]))
    if hang and hang.config:
        serving = [group for group in groups if group.serves_shards]
        for group in serving:  # a group that refuses all requests gets no new entry from them
            yield from missing_in(group, first_missing([has_entry_of_its_term], views[group].phase))
        if hang.operation and groups[0].serves_shards and _is_answered(views[groups[0]]):
            yield from _shard_has_stopped(trial, ShardWay(trial, hang.operation.key), views[groups[0]], groups[0])
    of_clerk = first_missing(stages.OF_CLERK, views[groups[0]])
    if of_clerk and groups[0].serves_shards and not views[groups[0]].calls:
        of_clerk = replace(
            of_clerk, question="does it ask the controller for the newest configuration after a refusal?"
        )
    yield from missing_in(groups[0], of_clerk)
    yield Finding(facts=views[groups[0]].facts)


def _is_answered(of_owner: stages.Hang) -> bool:
    """Whether the owner answers the clerk, so that neither the clerk's search nor a silent handler is the reason."""
    return any(call.reply is not None for call in of_owner.calls)


def _shard_has_stopped(
    trial: ShardedModel, way: ShardWay, of_owner: stages.Hang, owner: GroupModel
) -> Iterator[Finding]:
    """Follow the shard from the group that last served it, and say where it has stopped."""
    if not way.knows_replies:
        return
    ownership = f"{owner.name} owns shard {way.shard}"
    yield from way.wrong_polling(owner)
    history = trial.evidence.harness.history
    finished = [each for each in history if key2shard(each.key) == way.shard and each.returned < math.inf]
    writes = [each for each in finished if each.kind != "Get" and each.value]
    transfers = way.transfers(writes[-1]) if writes else []
    moves = _moves_after(finished[-1], way, owner) if finished else way.moves

    for group in trial.shard_groups:
        if loss := lost_in_snapshot(group.service):
            place = moves[-1] if moves else ownership
            yield replace(loss, observation=f"{place}; in {group.name}, {loss.observation}")

    arrival = None
    for move in moves:
        yield from _configuration_is_missing(trial, way, move)
        since = max(move.time, arrival.time if arrival else 0.0)
        arrival = next((each for each in transfers if each.receiver is move.new and each.time >= since), None)
        calls = way.calls_of(move.old, move.new, since=move.time)
        has_gone_quiet = bool(calls) and calls[-1].sent.time < trial.end - LATELY
        may_be_done = not writes and has_gone_quiet  # without a value in the shard, the lab cannot follow it
        if arrival is None and (writes or move is moves[-1]) and not may_be_done:
            yield _not_sent(trial, way, move)
    if arrival and (calls := way.calls_of(moves[-1].old, moves[-1].new, since=trial.end - LATELY)):
        yield _still_calling(trial, str(moves[-1]), calls)
    if arrival:
        state = trial.state
        yield Finding(
            f"{moves[-1]}, and {arrival}, but that group still refuses the key",
            "does the group install the shard through its log, and then serve it?",
            facts=[*_after_arrival(state, owner, writes[-1], arrival), *of_owner.facts] if state else (),
            times=[arrival.time],
        )
    if any("wronggroup" in plainly(str(fields_of(call.reply))) for call in of_owner.to_leader):
        yield Finding(
            f"{ownership}, has fetched configuration {max(way.fetched(owner))}, and still refuses the key",
            facts=of_owner.facts,
            places=owner.taking_configurations(),
        )


def _moves_after(operation: Operation, way: ShardWay, owner: GroupModel) -> list[Move]:
    """The shard's moves, without those that had brought it to the group that served an operation."""
    answer = owner.service.answer(operation)
    if not answer:
        return way.moves
    group = way.group_of(answer.server)
    arrivals = (move.number for move in way.moves if move.new is group and move.time < answer.ended)
    last_arrival = max(arrivals, default=0)
    return [move for move in way.moves if move.number > last_arrival]


def _configuration_is_missing(trial: ShardedModel, way: ShardWay, move: Move) -> Iterator[Finding]:
    """One of the two groups has skipped a configuration, or has stopped at an earlier one."""
    for group in sorted((move.old, move.new), key=lambda group: max(way.fetched(group), default=0)):
        newest = max(way.fetched(group), default=0)
        places = group.service.places.polling()
        if newest:
            yield from (
                replace(found, observation=f"{move}, and {found.observation}") for found in way.wrong_polling(group)
            )
        if newest >= move.number or group.leader is None:
            continue
        observation = f"{move}, but {group.name} fetched " + (f"none after number {newest}" if newest else "none")
        if calls := way.calls_of(group, since=trial.end - LATELY):
            yield _still_calling(trial, observation, calls)
        facts = list(_why_no_query(trial.state, group)) if trial.state else []
        question = "what does the group wait for before it takes the next one, and which line should end that wait?"
        yield Finding(observation, question, places=places, facts=facts)


def _not_sent(trial: ShardedModel, way: ShardWay, move: Move) -> Finding:
    """Both groups have fetched a configuration, and the shard has not travelled."""
    calls = way.calls_of(move.old, move.new, since=move.time)
    if (newest := max(way.fetched(move.new), default=0)) > move.number + 1:
        return Finding(
            f"{move}, and no message took it there, but {move.new.name} has gone on to fetch number {newest}",
            "does a group wait for all shards of one configuration before it takes the next one?",
            places=move.new.service.places.polling(),
        )
    if calls and calls[-1].sent.time > trial.end - LATELY:
        return _still_calling(trial, str(move), calls)
    sites = move.new.service.places.calls_of_server()
    if not sites and not way.calls_of():
        return Finding(f"{move}, and no group has called another: next, write an RPC that moves the data of a shard")
    if sites and (reason := move.new.service.places.why_uncalled(sites)):
        return Finding(f"{move}, but {reason}", lines=reason.lines)
    since = calls[-1].sent.time if calls else move.time
    facts: list[Fact] = []
    for group in (move.new, move.old):
        if trial.state and group.leader is not None:
            facts += islice(why_not_reached(trial.state, _leader_of(group), sites, trial.end - LATELY), 2)
    return Finding(
        f"{move}; both fetched it, but neither has called the other since {since:.3f} s",
        places=sites[:1],
        facts=facts,
        times=[since],
    )


def _still_calling(trial: ShardedModel, observation: str, calls: list[Call]) -> Finding:
    call = _most_telling(trial, calls)
    sent = call.sent
    if call.delivered:
        result = f"answered {fields_of_reply(call)}"
    else:
        result = "gave no reply" if call.lost else "has not answered"
    return Finding(
        f"{observation}; {trial.name_of_group(sent.server)} still sent {quote_sent(sent)} at {time_of(sent)}, and "
        f"server {sent.to} of {trial.name_of_group(sent.to)} {result}",
        places=[trial.source.head(sent.method_name)],
        facts=list(_decision_of_handler(trial.state, call)) if trial.state else (),
        servers=[sent.server, sent.to],
        times=[sent.time],
    )


def _after_arrival(state: StateIndex[Call], group: GroupModel, write: Operation, arrival: Transfer) -> Iterator[Fact]:
    """The line at which a group's leader has stored a shard that arrived, or else the decision of the handler."""
    effects = effects_of(state, group.leader, write, state.end) if group.leader is not None else ()
    stored = [fact for fact, _ in effects if fact.time >= arrival.time]
    yield from stored[-1:] or _decision_of_handler(state, arrival.call)


def _most_telling(trial: ShardedModel, calls: list[Call]) -> Call:
    """The last Call, or a recent one that the receiver's leader has answered: a follower only says that it follows."""
    leader = trial.of_groups[trial.group_of(calls[-1].sent.to)].leader
    recent = (call for call in reversed(calls) if call.sent.time > trial.end - LATELY)
    return next((call for call in recent if call.sent.to == leader and call.delivered), calls[-1])


def _decision_of_handler(state: StateIndex[Call], call: Call) -> Iterator[Fact]:
    if call.began and (origin := state.recording.origins.get(call.began.number)):
        decisions = state.decisions[Owner("service", call.began.server, call.began.incarnation)]
        until = call.ended.number if call.ended else float("inf")
        own = [d for d in decisions if d.ident == origin.ident and call.began.number <= d.event < until]
        if own:
            yield state.decided(own[-1], f"got {quote_request(call)}; ")
            yield from state.facts(removals_behind(state, own[-1], call))


def _why_no_query(state: StateIndex[Call], group: GroupModel) -> Iterator[Fact]:
    return why_not_reached(state, _leader_of(group), group.service.places.polling(), state.end - LATELY)


def _leader_of(group: GroupModel) -> Owner:
    assert group.leader is not None
    return Owner("service", group.leader, group.live[group.leader])
