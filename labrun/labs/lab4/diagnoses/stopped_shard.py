"""Say where a shard has stopped whose owner keeps refusing an operation.

The failure's message already has the key's owner and its answers (shardkv/_harness/hangs.py).
"""

from __future__ import annotations

import math
from collections.abc import Iterator, Sequence
from dataclasses import replace
from itertools import islice

from labrpc.harness.wording import time_of
from labrun.labs.lab3.diagnoses.copies import Effect, effects_of
from labrun.labs.lab3.diagnoses.handling import Handler, lines_of
from labrun.labs.lab3.diagnoses.snapshots import lost_in_snapshot
from labrun.labs.lab3.diagnoses.stages import Hang
from labrun.labs.lab3.service_model import fields_of
from labrun.labs.lab4.diagnoses.broken_transfer import (
    confirmed_without_commit,
    is_plain_confirmation,
    only_copy_deleted,
)
from labrun.labs.lab4.diagnoses.shard_way import Move, ShardWay, Transfer
from labrun.labs.lab4.diagnoses.sharded_model import GroupModel, ShardedModel
from labrun.labs.lab4.diagnoses.transfers import acceptance_of
from labwatch.findings.fact import Fact
from labwatch.findings.finding import Finding
from labwatch.findings.obstacles import why_not_reached
from labwatch.findings.sources import removals_behind
from labwatch.messages import plainly
from labwatch.source import Line
from labwatch.state.recording import Owner
from labwatch.trial_model import Call, quote_request, quote_sent
from labwatch.views.narrator import fields_of_reply
from shardkv.api import key2shard

LATELY = 5.0  # s before the failure, in which a group that still tries to move a shard has made a Call
TIME_TO_APPLY = 2.0  # s in which a group applies a configuration that it has fetched


class StoppedShard:
    """The shard of a hanging operation, from the group that last served it to its `owner`.

    The last value that was written to the shard marks it in the messages. Without one, the lab cannot follow it.
    """

    def __init__(self, trial: ShardedModel, way: ShardWay, hang: Hang, owner: GroupModel) -> None:
        self._trial = trial
        self._way = way
        self._hang = hang
        self._owner = owner
        history = trial.evidence.harness.history
        finished = [each for each in history if key2shard(each.key) == way.shard and each.returned < math.inf]
        writes = [each for each in finished if each.kind != "Get" and each.value]
        if not writes:  # a write may have been executed although its clerk still waits
            writes = [each for each in history if key2shard(each.key) == way.shard and way.transfers(each)]
        self._write = writes[-1] if writes else None
        self._transfers = way.transfers(self._write) if self._write else []
        self._moves = way.moves
        if finished and (answer := owner.service.answer(finished[-1])):
            self._moves = self._moves_after(trial.group_with(answer.server), answer.ended)

    def _moves_after(self, group: GroupModel, time: float) -> list[Move]:
        """Return the shard's moves, without those that had brought it to a group which served it at a time (s)."""
        arrivals = [move.number for move in self._way.moves if move.new is group and move.time < time]
        return [move for move in self._way.moves if move.number > max(arrivals, default=0)]

    def findings(self) -> Iterator[Finding]:
        """Yield the first stage that has not happened, and then later ones."""
        if not self._way.knows_replies:
            return
        yield from self._way.wrong_polling(self._owner)
        yield from self._lost_fields()

        arrival = None
        for move in self._moves:
            yield from self._configuration_is_missing(move)
            since = max(move.time, arrival.time if arrival else 0.0)
            arrivals = (each for each in self._transfers if each.receiver is move.new and each.time >= since)
            arrival = next(arrivals, None)
            if arrival is None and self._is_known_to_be_open(move):
                yield self._not_sent(move)
        if arrival:
            yield self._arrived_in_vain(self._moves[-1], arrival)
        yield from self._owner_refuses()

    def _lost_fields(self) -> Iterator[Finding]:
        situation = self._moves[-1] if self._moves else f"{self._owner.name} owns shard {self._way.shard}"
        for group in self._trial.shard_groups:
            if loss := lost_in_snapshot(group.service):
                yield replace(loss, observation=f"{situation}; in {group.name}, {loss.observation}")

    def _is_known_to_be_open(self, move: Move) -> bool:
        """Whether a move without a seen arrival has certainly not ended. An empty shard may have moved unseen."""
        if self._write:  # the lab cannot find the value in a compressed message, but the recording may show it
            return not any(effect.times for effect in self._effects_at_leader(move.new, move.time))
        calls = self._way.calls_of(move.old, move.new, since=move.time)
        has_gone_quiet = bool(calls) and not self._is_recent(calls[-1])
        return move is self._moves[-1] and not has_gone_quiet

    def _effects_at_leader(self, group: GroupModel, since: float) -> list[Effect]:
        """Return the changes with which a group's leader has stored or removed the shard's value since a time (s)."""
        if group.leader is None or self._write is None:
            return []
        effects = effects_of(group.service, group.leader, self._write, math.inf)
        return [effect for effect in effects if effect.time >= since]

    def _is_recent(self, call: Call) -> bool:
        return call.sent.time > self._trial.end - LATELY

    # --- the configuration ---

    def _configuration_is_missing(self, move: Move) -> Iterator[Finding]:
        """One of the two groups has skipped a configuration, or has stopped at an earlier one."""
        newest = {group: max(self._way.fetched(group), default=0) for group in (move.old, move.new)}
        for group in sorted(newest, key=newest.__getitem__):
            if newest[group]:
                for finding in self._way.wrong_polling(group):
                    yield replace(finding, observation=f"{move}, and {finding.observation}")
            if group.leader is None:
                continue
            if not newest[group]:
                yield self._held_up(group, f"{move}, but {group.name} has got no configuration")
            elif self._has_fetched_in_vain(group, move):
                yield self._not_applied(group, move)
            elif newest[group] < move.number:
                yield self._held_up(group, f"{move}, but {group.name} has fetched none after number {newest[group]}")

    def _has_fetched_in_vain(self, group: GroupModel, move: Move) -> bool:
        """Whether a group has had time to apply the next configuration on the way to a move, and has not done so."""
        applied = group.applied_configuration
        if group.state is None or applied is None or applied >= move.number:
            return False
        return applied + 1 in self._way.fetched(group, until=group.state.end - TIME_TO_APPLY)

    def _not_applied(self, group: GroupModel, move: Move) -> Finding:
        assert group.state is not None
        number = (group.applied_configuration or 0) + 1
        observation = f"{move}; {group.name} fetched number {number}, but had not applied it by {group.state.end:.3f} s"
        if any(self._way.calls_of(group, since=self._trial.end - LATELY)):
            return self._held_up(group, observation)  # it may rightly wait for the end of a transfer
        polling = group.service.places.polling()
        return Finding(
            observation,
            "does its leader pass a configuration to Start until it is applied, and what else does it wait for?",
            places=[*polling, *group.taking_configurations()],
            lines=polling,
        )

    def _held_up(self, group: GroupModel, observation: str) -> Finding:
        """Show for what a group waits before it takes the next configuration: its own Call, or another group's."""
        calls = self._way.calls_of(group, since=self._trial.end - LATELY)
        if own := [call for call in calls if call.sent.server in group.numbers]:
            return self._still_calling(observation, own)
        if confirmed := confirmed_without_commit(observation, self._way, group):
            return confirmed

        # It rightly refuses the transfers of later configurations, so only the oldest request can show a mistake.
        calls = self._repetitions_of_oldest(calls)
        polling = group.service.places.polling()
        facts = list(self._why_not_reached(group, polling))
        if calls:
            facts[1:1] = self._decision_of_handler(self._recorded_like(last_telling_call(self._trial, calls)))
        return Finding(
            observation + self._last_call(calls or self._way.calls_of(group)),
            "what does the group wait for before it takes the next one, and which line should end that wait?",
            places=polling,
            lines=lines_of(facts[:2]),
            facts=facts,
        )

    def _repetitions_of_oldest(self, calls: list[Call]) -> list[Call]:
        """Return those of some Calls whose request was the first to be sent in the trial."""
        requests = {call.sent.request.args for call in calls}
        oldest = next((call for call in self._way.calls_of() if call.sent.request.args in requests), None)
        return [call for call in calls if oldest and call.sent.request.args == oldest.sent.request.args]

    def _why_not_reached(self, group: GroupModel, lines: Sequence[Line]) -> Iterator[Fact]:
        """Say what has lately kept the threads of a group's leader from some lines."""
        state = self._trial.state
        if state and group.leader is not None:
            leader = Owner("service", group.leader, group.live[group.leader])
            yield from why_not_reached(state, leader, lines, state.end - LATELY)

    # --- the transfer ---

    def _not_sent(self, move: Move) -> Finding:
        """Both groups have fetched a configuration, and the shard has not travelled."""
        if early := self._moved_on_without_shard(move):
            return early
        if self._write and (deleted := only_copy_deleted(move, self._write)):
            return deleted
        calls = self._way.calls_of(move.old, move.new, since=move.time)
        if calls and self._is_recent(calls[-1]):
            return self._still_calling(str(move), calls)

        places = move.new.service.places
        sites = places.calls_of_server()
        if not sites and not self._way.calls_of():
            return Finding(
                f"{move}, and no group has called another: next, write an RPC that moves the data of a shard"
            )
        if sites and (reason := places.why_uncalled(sites)):
            return Finding(f"{move}, but {reason}", lines=reason.lines)
        since = calls[-1].sent.time if calls else move.time
        facts = [fact for group in (move.new, move.old) for fact in islice(self._why_not_reached(group, sites), 2)]
        return Finding(
            f"{move}; both fetched it, but neither has called the other since {since:.3f} s{self._last_call(calls)}",
            places=[*sites[:1], *move.new.taking_configurations()],
            facts=facts,
            times=[since],
        )

    def _moved_on_without_shard(self, move: Move) -> Finding | None:
        """The new owner has gone on to a later configuration, although no message has brought the shard."""
        question = "does a group wait for all shards of one configuration before it takes the next one?"
        if taking := move.new.taking_of(move.number + 1):
            state = move.new.state
            assert state is not None
            guards = state.guards_passed(taking.owner, taking.origin, state.position[taking])
            own_guards = [
                each for each in guards if taking.origin.line and each.line.function == taking.origin.line.function
            ]
            facts = [*map(state.decided, own_guards[-1:]), state.fact(taking)]
            helpers = [helper for line in lines_of(facts[:1]) for helper in move.new.service.places.helpers(line)]
            return Finding(
                f"{move}, and no message took it there, but {move.new.name} took the next one at {taking.time:.3f} s",
                question,
                places=[*lines_of(facts), *helpers],
                lines=lines_of(facts),
                facts=facts,
            )
        newest = max(self._way.fetched(move.new), default=0)
        if newest > move.number + 1 and move.new.applied_configuration is None:  # a group may fetch ahead
            observation = (
                f"{move}, and no message took it there, but {move.new.name} has gone on to fetch number {newest}"
            )
            return Finding(observation, question, places=move.new.service.places.polling())
        return None

    def _still_calling(self, observation: str, calls: list[Call]) -> Finding:
        """A group still calls another one. Show what the handler does with the request, unless it confirms it."""
        recent = [call for call in calls if self._is_recent(call) and self._way.is_about_shard(call)]
        call = last_telling_call(self._trial, recent or calls)
        sent = call.sent
        observation += f"; {describe_call(self._trial, call, verb='still sent')}"
        confirmed = [each.sent for each in calls if _is_confirmed_copy(each, call)]
        if sent in confirmed[1:]:
            question = "why does the sender repeat a request that was confirmed?"
            lines = self._trial.lines_that_sent(confirmed)
            return Finding(observation, question, lines=lines, servers=[sent.server, sent.to], times=[sent.time])
        handler = Handler(self._trial.group_with(sent.to).service, self._recorded_like(call) if call.ended else call)
        waiting = [] if call.ended else handler.waiting_lines(sent.method_name, sent.to)[:1]
        if waiting:
            observation += f"; its handler waits at {waiting[0]}"
        return Finding(
            observation,
            places=[self._trial.source.head(sent.method_name)],
            lines=waiting or (handler.deciding_lines() if handler.start() else ()),
            facts=self._decision_of_handler(self._recorded_like(call)),
            servers=[sent.server, sent.to],
            times=[sent.time],
        )

    def _recorded_like(self, call: Call) -> Call:
        """Return the last Call with the same server and reply that the recording has. It may end before the retries."""
        state = self._trial.state
        reply = call.ended.reply if call.ended else None
        for other in reversed(self._way.calls_of()):
            is_alike = other.sent.to == call.sent.to and other.ended is not None and other.ended.reply == reply
            if state and is_alike and other.ended and other.ended.time <= state.end:
                return call if call.sent.time < other.sent.time else other
        return call

    def _decision_of_handler(self, call: Call) -> list[Fact]:
        """Describe the last decision of a Call's handler, and the removal of an item that it has looked for."""
        state = self._trial.state
        decisions = Handler(self._trial.group_with(call.sent.to).service, call).decisions()
        if state is None or not decisions:
            return []
        decided = state.decided(decisions[-1], f"got {quote_request(call)}; ")
        return [decided, *state.facts(removals_behind(state, decisions[-1], call))]

    def _last_call(self, calls: list[Call]) -> str:
        """Continue a sentence with the last of some Calls, if there is one."""
        return f"; last, {describe_call(self._trial, last_telling_call(self._trial, calls))}" if calls else ""

    # --- the owner ---

    def _arrived_in_vain(self, move: Move, arrival: Transfer) -> Finding:
        arrivals = [each for each in self._transfers if each.receiver is move.new and each.time >= arrival.time]
        is_fetched_again = any(each.is_reply and self._is_recent(each.call) for each in arrivals)
        calls = self._way.calls_of(move.old, move.new, since=self._trial.end - LATELY)
        if calls and not is_fetched_again:
            return self._still_calling(str(move), calls)

        if confirmed := confirmed_without_commit(str(move), self._way, move.new):
            return confirmed

        effects = self._effects_at_leader(self._owner, arrival.time)
        if not effects and all(map(_was_turned_away, arrivals)):
            return self._not_repeated(move, last_telling_call(self._trial, [each.call for each in arrivals]))
        installing = [effects[-1].fact] if effects else acceptance_of(arrival)
        again = " keeps fetching it, and" if is_fetched_again else ""
        observation = f"{move}, and {arrival}, but that group{again} gives the clerk no result"
        question = "does the group install the shard, and then serve it?"
        if any(effect.times for effect in effects):
            observation += ", although its leader has stored the shard"
            question = "does the group keep an installed shard, and mark it as ready to serve?"
        return Finding(
            observation,
            question,
            lines=lines_of(installing[:1]),
            facts=[*installing, *self._hang.facts],
            times=[arrival.time],
        )

    def _not_repeated(self, move: Move, call: Call) -> Finding:
        """The new owner has turned the shard away, and the old owner has stopped sending it."""
        sites = move.old.service.places.calls_of_server()
        return Finding(
            f"{move}; {describe_call(self._trial, call)} without logging the shard, and {move.old.name} has stopped "
            "sending it",
            "does the sender repeat a transfer until it is confirmed, and does the receiver confirm only what it logs?",
            places=sites[:1],
            facts=[*islice(self._why_not_reached(move.old, sites), 2), *self._decision_of_handler(call)],
            times=[call.sent.time],
        )

    def _owner_refuses(self) -> Iterator[Finding]:
        if any("wronggroup" in plainly(str(fields_of(call.reply))) for call in self._hang.to_leader):
            owner = self._owner
            yield Finding(
                f"{owner.name} owns shard {self._way.shard}, has fetched configuration "
                f"{max(self._way.fetched(owner))}, and still refuses the key",
                facts=self._hang.facts,
                places=owner.taking_configurations(),
            )


def _is_confirmed_copy(call: Call, original: Call) -> bool:
    """Whether a Call has the same request as another one, and its sender has got a confirmation."""
    is_copy = (call.sent.method_name, call.sent.request.args) == (original.sent.method_name, original.sent.request.args)
    return is_copy and call.delivered is not None and is_plain_confirmation(call)


def _was_turned_away(transfer: Transfer) -> bool:
    """Whether a transfer is a request that its server has answered without a new entry in its log."""
    began, ended = transfer.call.began, transfer.call.ended
    if transfer.is_reply or began is None or ended is None:
        return False
    of_server = [took for took in transfer.receiver.accepted if took.server == transfer.to_server]
    return not any(began.number < took.number < ended.number for took in of_server)


def last_telling_call(trial: ShardedModel, calls: list[Call]) -> Call:
    """Return the last Call, or a recent one of its method that the leader has answered: a follower only refuses."""
    leader = trial.group_with(calls[-1].sent.to).leader
    for call in reversed(calls):
        is_alike = call.sent.method_name == calls[-1].sent.method_name
        if is_alike and call.sent.time > calls[-1].sent.time - LATELY and call.sent.to == leader and call.delivered:
            return call
    return calls[-1]


def describe_call(trial: ShardedModel, call: Call, verb: str = "sent") -> str:
    """Describe a Call between two groups, with its answer."""
    sent = call.sent
    if call.delivered:
        answer = f"answered {fields_of_reply(call)}"
    elif call.lost:
        answer = "gave no reply"
    else:
        answer = "has not answered"
    sender, receiver = trial.name_of_group(sent.server), trial.name_of_group(sent.to)
    return f"{sender} {verb} {quote_sent(sent)} at {time_of(sent)}, and server {sent.to} of {receiver} {answer}"
