"""The way of one shard through the groups, as the journal shows it.

Each solution has RPCs of its own for moving shards. So a value that a clerk has written marks the shard: a Call between
two groups carries the shard if its request or its reply contains that value.
"""

from __future__ import annotations

import math
from collections.abc import Iterator
from typing import NamedTuple

from kvraft._harness.operation import Operation
from labrun.labs.lab4.diagnoses.sharded_model import GroupModel, ShardedModel
from labrun.labs.lab4.ownership import configs_in_replies, configurations
from labwatch.findings.finding import Finding
from labwatch.trial_model import Call
from shardkv.api import key2shard


class Move(NamedTuple):
    """A configuration that gives a shard to another group."""

    shard: int
    number: int
    time: float  # s at which the configuration is first known to exist
    old: GroupModel
    new: GroupModel
    is_certain: bool  # otherwise nobody has asked for the configuration before it

    def __str__(self) -> str:
        if not self.is_certain:
            return f"shard {self.shard} has gone from {self.old.name} to {self.new.name} by configuration {self.number}"
        return f"configuration {self.number} moves shard {self.shard} from {self.old.name} to {self.new.name}"


class Transfer(NamedTuple):
    """A message that has brought a value from one group to another."""

    time: float
    sender: GroupModel
    receiver: GroupModel
    call: Call

    def __str__(self) -> str:
        return f"{self.call.sent.method_name} brought it to {self.receiver.name} at {self.time:.3f} s"


class ShardWay:
    """The moves of a key's shard, and the Calls between groups."""

    def __init__(self, trial: ShardedModel, key: str) -> None:
        self._trial = trial
        self._controller = next(iter(trial.of_groups))
        self._groups = {server: group for group in trial.shard_groups for server in group.numbers}
        self.shard = key2shard(key)
        self.moves = self._find_moves()
        # A student's controller may send its configurations in a form that the lab cannot read
        self.knows_replies = any(configs_in_replies(trial.evidence.events, self._controller))

    def _find_moves(self) -> list[Move]:
        evidence = self._trial.evidence
        by_name = {group.name: group for group in self._trial.shard_groups}
        replies = configs_in_replies(evidence.events, self._controller)
        moves = []
        old = None
        last_known = 0
        for time, number, gids in configurations(evidence.harness.controller_history, replies):
            new = by_name.get(f"group {gids[self.shard]}") if gids else None
            if old and new and new is not old:
                moves.append(Move(self.shard, number, time, old, new, is_certain=number == last_known + 1))
            old = new or old
            last_known = number if gids else last_known
        return moves

    def group_of(self, server: int) -> GroupModel:
        return self._groups[server]

    def fetched(self, group: GroupModel) -> set[int]:
        """The numbers of the configurations in the controller's replies to a group."""
        calls = (call for call in self._trial.calls.values() if call.sent.server in group.numbers)
        replies = [call.ended for call in calls if call.ended]
        return {number for _, number, _ in configs_in_replies(replies, self._controller)}

    def wrong_polling(self, group: GroupModel) -> Iterator[Finding]:
        """Yield a finding if a group has fetched no configuration, or has skipped one."""
        fetched = self.fetched(group)
        places = group.service.places.polling()
        if self.knows_replies and not fetched:
            yield Finding(
                f"{group.name} never got a configuration from the controller",
                "does a thread of its leader ask for the next configuration, and pass it through the log?",
                places=places,
            )
        elif skipped := set(range(1, max(fetched, default=0))) - fetched:
            observation = f"{group.name} fetched configuration {max(fetched)}, but never number {min(skipped)}"
            yield Finding(observation, "does a group take the configurations one at a time?", places=places)

    def calls_of(self, *groups: GroupModel, since: float = 0.0) -> list[Call]:
        """The Calls from one group to another in which all of `groups` take part."""
        calls = []
        for call in self._trial.calls.values():
            ends = {self._groups.get(call.sent.server), self._groups.get(call.sent.to)} - {None}
            if len(ends) == 2 and ends.issuperset(groups) and call.sent.time >= since:
                calls.append(call)
        return calls

    def transfers(self, write: Operation, until: float = math.inf) -> list[Transfer]:
        """The messages between groups that have arrived with the value of a write, in order."""
        value = write.value.encode()
        transfers = []
        for call in self.calls_of(since=write.called):
            caller, called = self._groups[call.sent.server], self._groups[call.sent.to]
            if call.began and value in call.sent.request.args:
                transfers.append(Transfer(call.began.time, caller, called, call))
            elif call.delivered and value in call.delivered.reply:
                transfers.append(Transfer(call.delivered.time, called, caller, call))
        return sorted((each for each in transfers if each.time <= until), key=lambda each: each.time)
