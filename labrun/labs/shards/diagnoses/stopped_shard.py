"""Say where a shard has stopped whose owner keeps refusing an operation.

The failure's message already has the key's owner and its answers (labrun/labs/shards/harness/hangs.py). A move may have
stood still long before the failure, and the test may have shut one of its groups down since. So each finding is about
the last moment at which its group ran (`held_up_group`), and about the first seconds of a repeated request
(`stuck_request`).
"""

import math
from collections.abc import Iterator
from dataclasses import replace
from itertools import islice

from labrun.labs.service.diagnoses.copies import Effect, effects_of
from labrun.labs.service.diagnoses.handling import lines_of
from labrun.labs.service.diagnoses.snapshots import lost_in_snapshot
from labrun.labs.service.diagnoses.stages import OpenOperationCalls
from labrun.labs.service.service_model import reply_of
from labrun.labs.shards.diagnoses.broken_transfer import (
    confirmed_without_commit,
    only_copy_deleted,
)
from labrun.labs.shards.diagnoses.held_up_group import HeldUpGroup
from labrun.labs.shards.diagnoses.shard_way import Move, ShardWay, Transfer
from labrun.labs.shards.diagnoses.sharded_model import LATELY, GroupModel, ShardedModel
from labrun.labs.shards.diagnoses.stuck_request import StuckRequest, is_finished, open_calls
from labrun.labs.shards.diagnoses.transfers import acceptance_of, start_after
from labwatch.findings.finding import Finding, Subquestion, asking
from labwatch.messages import plainly
from labwatch.trial_model import Call, quote_sent
from shardkv.api import key2shard


class StoppedShard:
    """The shard of a hanging operation, from the group that last served it to its `owner`.

    The last value that was written to the shard marks it in the messages. Without one, the lab cannot follow it.
    """

    def __init__(self, trial: ShardedModel, way: ShardWay, hang: OpenOperationCalls, owner: GroupModel) -> None:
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
            for group in sorted((move.old, move.new), key=lambda group: max(self._way.fetched(group), default=0)):
                yield from HeldUpGroup(self._trial, self._way, move, group).findings()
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
        return call.sent.time > self._trial.group_with(call.sent.server).last_run - LATELY

    # --- the transfer ---

    def _not_sent(self, move: Move) -> Finding:
        """Both groups have fetched a configuration, and the shard has not travelled."""
        if early := self._moved_on_without_shard(move):
            return early
        if self._write and (deleted := only_copy_deleted(move, self._write)):
            return deleted
        calls = self._way.calls_of(move.old, move.new, since=move.time)
        last = StuckRequest.about_shard(self._trial, self._way, calls) if calls else None
        is_open = bool(calls) and not is_finished(calls[-1], self._trial.end)
        if last and is_open and self._is_recent(calls[-1]):
            return last.explain(str(move))

        places = move.new.service.places
        sites = places.calls_of_server()
        if not sites and not self._way.calls_of():
            return Finding(
                f"{move}, and no group has called another: next, write an RPC that moves the data of a shard"
            )
        if sites and (reason := places.why_uncalled(sites)):
            return Finding(f"{move}, but {reason}", lines=reason.lines)
        since = calls[-1].sent.time if calls else move.time
        facts = [fact for group in (move.new, move.old) for fact in islice(group.why_not_reached(sites), 2)]
        for group in (move.new, move.old):
            facts += group.notes_of_shard(move.number, move.shard)[:1]
        observation = f"{move}; both fetched it, but neither has called the other since {since:.3f} s"
        return Finding(
            f"{observation}; {last}" if is_open else observation,
            places=[*sites[:1], *move.new.taking_configurations()],
            lines=[*lines_of(facts[:1]), *sites[:1]],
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

    # --- the owner ---

    def _arrived_in_vain(self, move: Move, arrival: Transfer) -> Finding:
        arrivals = [each for each in self._transfers if each.receiver is move.new and each.time >= arrival.time]
        is_fetched_again = any(each.is_reply and self._is_recent(each.call) for each in arrivals)
        calls = open_calls(self._way, move.new, move.old)
        if calls and not is_fetched_again:
            return StuckRequest.about_shard(self._trial, self._way, calls).explain(str(move))

        if confirmed := confirmed_without_commit(str(move), self._way, move.new):
            return confirmed

        effects = self._effects_at_leader(self._owner, arrival.time)
        if not effects and all(map(_was_turned_away, arrivals)):
            return self._not_repeated(move, StuckRequest(self._trial, arrivals[-1].call))
        installing = [effects[-1].fact] if effects else acceptance_of(arrival)
        again = " keeps fetching it, and" if is_fetched_again else ""
        observation = f"{move}, and {arrival}, but that group{again} gives the clerk no result"
        is_stored = any(effect.times for effect in effects)
        if is_stored:
            observation += ", although its leader has stored the shard"
        is_logged = start_after(arrival) is not None
        facts = [*installing, *self._hang.facts]
        return asking(
            Finding(observation, lines=lines_of(installing[:1]), facts=facts, times=[arrival.time]),
            Subquestion("does the group pass the shard to Start", is_stored or is_logged),
            Subquestion("does the group install the shard when its entry is applied", is_stored),
            Subquestion("does the group keep an installed shard, and mark it as ready to serve", not is_stored),
        )

    def _not_repeated(self, move: Move, stuck: StuckRequest) -> Finding:
        """The new owner has turned the shard away, and the old owner has stopped sending it."""
        sites = move.old.service.places.calls_of_server()
        return Finding(
            f"{move}; {stuck} without logging the shard, and {move.old.name} has stopped sending it",
            "does the sender repeat a transfer until it is confirmed, and does the receiver confirm only what it logs?",
            places=sites[:1],
            facts=[*islice(move.old.why_not_reached(sites), 2), *stuck.decision_of_handler()],
            times=[stuck.call.sent.time],
        )

    def _owner_refuses(self) -> Iterator[Finding]:
        if not any("wronggroup" in plainly(str(reply_of(call))) for call in self._hang.to_leader):
            return
        owner = self._owner
        finding = Finding(
            f"{owner.name} owns shard {self._way.shard}, has fetched configuration "
            f"{max(self._way.fetched(owner))}, and still refuses the key",
            facts=self._hang.facts,
            places=owner.taking_configurations(),
        )
        # No value marks an empty shard, but a request may name it.
        if self._moves and (push := self._way.last_accepted_push(self._moves[-1])):
            taking = acceptance_of(push)
            finding = replace(
                finding,
                observation=f"{finding.observation}, although it confirmed {quote_sent(push.call.sent)} of "
                f"{push.sender.name} at {push.time:.3f} s",
                facts=taking or finding.facts,
                lines=lines_of(taking[:1]),
            )
        yield finding


def _was_turned_away(transfer: Transfer) -> bool:
    """Whether a transfer is a request that its server has answered without a new entry in its log."""
    began, ended = transfer.call.began, transfer.call.ended
    if transfer.is_reply or began is None or ended is None:
        return False
    of_server = [took for took in transfer.receiver.accepted if took.server == transfer.to_server]
    return not any(began.number < took.number < ended.number for took in of_server)
