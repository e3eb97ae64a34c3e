"""The way of one shard through the groups, as the journal shows it.

Each solution has RPCs of its own for moving shards. So a value that a clerk has written marks the shard: a Call between
two groups carries the shard if its request or its reply contains that value.
"""

import dataclasses
import functools
import math
from collections.abc import Container, Iterator
from typing import NamedTuple

from kvraft._harness.operation import Operation
from labrun.labs.service.service_model import fields_of, looks_refused, reply_of
from labrun.labs.shards.diagnoses.sharded_model import GroupModel, ShardedModel
from labrun.labs.shards.ownership import configs_in_replies
from labwatch.findings.finding import Finding
from labwatch.messages import class_of_args, sent_fields
from labwatch.trial_model import Call, quote_sent, request_fields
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
    """A request or a reply that has arrived from one group at another."""

    call: Call
    is_reply: bool
    sender: GroupModel
    receiver: GroupModel
    made: float  # s
    time: float  # s, of its arrival

    @property
    def method(self) -> str:
        return self.call.sent.method_name

    @property
    def data(self) -> bytes:
        return self.call.delivered.reply if self.is_reply and self.call.delivered else self.call.sent.request.args

    @property
    def from_server(self) -> int:
        return self.call.sent.to if self.is_reply else self.call.sent.server

    @property
    def to_server(self) -> int:
        return self.call.sent.server if self.is_reply else self.call.sent.to

    def __str__(self) -> str:
        return f"{self.method} brought it to {self.receiver.name} at {self.time:.3f} s"


class ShardWay:
    """The moves of a key's shard, and the Calls between groups."""

    def __init__(self, trial: ShardedModel, key: str) -> None:
        self._trial = trial
        self._controller = next(iter(trial.of_groups))
        self._groups = {server: group for group in trial.shard_groups for server in group.numbers}
        self.shard = key2shard(key)
        self.moves: list[Move] = []
        self.owner: GroupModel | None = None  # in the newest known configuration
        self._find_moves()
        # A student's controller may send its configurations in a form that the lab cannot read
        self.knows_replies = any(configs_in_replies(trial.evidence.events, self._controller))

    def _find_moves(self) -> None:
        by_name = {group.name: group for group in self._trial.shard_groups}
        old = None
        last_known = 0
        for time, number, gids in self._trial.configurations:
            new = by_name.get(f"group {gids[self.shard]}") if gids else None
            if old and new and new is not old:
                self.moves.append(Move(self.shard, number, time, old, new, is_certain=number == last_known + 1))
            old = new or old
            if gids:
                self.owner, last_known = new, number

    def departure(self, group: GroupModel, since: float) -> Move | None:
        """Return the move that takes the shard from a group which has it at a time (s).

        A group takes a configuration after it exists, so this move may be older than that time.
        """
        arrivals = [move.number for move in self.moves if move.new is group and move.time <= since]
        later = (move for move in self.moves if move.old is group and move.number > max(arrivals, default=0))
        return next(later, None)

    def fetched(self, group: GroupModel, until: float = math.inf) -> set[int]:
        """The numbers of the configurations in the controller's replies to a group, up to a time (s)."""
        return self.fetched_by(group.numbers, until)

    def fetched_by(self, senders: Container[int], until: float = math.inf) -> set[int]:
        """The numbers of the configurations in the controller's replies that have reached some servers or clerks."""
        replies = [call.ended for call in self.calls_to_controller(senders) if call.ended and call.delivered]
        return {number for time, number, _ in configs_in_replies(replies, self._controller) if time <= until}

    def calls_to_controller(self, senders: Container[int | None]) -> list[Call]:
        calls = self._trial.calls.values()
        return [call for call in calls if call.sent.server in senders and call.sent.to in self._controller]

    def wrong_polling(self, group: GroupModel) -> Iterator[Finding]:
        """Yield a finding if a group has fetched no configuration, or has skipped one."""
        fetched = self.fetched(group)
        places = group.service.places.polling()
        if self.knows_replies and not fetched:
            observation = f"{group.name} never got a configuration from the controller"
            if requests := self.calls_to_controller(group.numbers):
                observation += f", although it sent {quote_sent(requests[-1].sent)}"
                question = "does it ask for the next number, and repeat that until the controller has it?"
            else:
                question = "does a thread of its leader ask for the next configuration, and pass it through the log?"
            yield Finding(observation, question, places=places)
        elif skipped := set(range(1, max(fetched, default=0))) - fetched:
            observation = f"{group.name} fetched configuration {max(fetched)}, but never number {min(skipped)}"
            yield Finding(observation, "does a group take the configurations one at a time?", places=places)

    def calls_of(self, *groups: GroupModel, since: float = 0.0) -> list[Call]:
        """The Calls from one group to another in which all of `groups` take part."""
        return [
            call
            for call in self._trial.calls_between_groups
            if call.sent.time >= since and {self._groups[call.sent.server], self._groups[call.sent.to]} >= set(groups)
        ]

    @functools.cached_property
    def _messages(self) -> list[Transfer]:
        """All messages that have arrived between the groups, in order."""
        messages = []
        for call in self.calls_of():
            caller, called = self._groups[call.sent.server], self._groups[call.sent.to]
            if call.began:
                messages.append(Transfer(call, False, caller, called, call.sent.time, call.began.time))
            if call.ended and call.delivered:
                messages.append(Transfer(call, True, called, caller, call.ended.time, call.delivered.time))
        return sorted(messages, key=lambda message: message.time)

    def transfers(self, write: Operation, until: float = math.inf) -> list[Transfer]:
        """Return the messages between groups that have arrived with the value of a write, in order."""
        value = write.value.encode()
        in_period = (message for message in self._messages if write.called <= message.made and message.time <= until)
        return [message for message in in_period if value and value in message.data]

    def transfers_without(self, write: Operation, until: float) -> list[Transfer]:
        """Return the messages that have brought the shard to a group, but not the value of a write.

        A message counts if it is like one that has had data: a refusal or a mere request is no transfer.
        """
        keys = {operation.key for operation in self._trial.evidence.harness.history}
        with_data = {_form_of(message) for message in self._messages if _has_data(message, keys)}
        transfers = []
        for message in self._messages:
            is_transfer = _form_of(message) in with_data if with_data else _may_have_data(message)
            is_empty_transfer = is_transfer and write.value.encode() not in message.data
            if is_empty_transfer and message.time <= until and self.is_about_shard(message.call):
                transfers.append(message)
        return transfers

    def last_accepted_push(self, move: Move) -> Transfer | None:
        """Return the last request about the shard that its new owner has accepted from the old one."""
        for message in reversed(self._messages):
            is_push = not message.is_reply and (message.sender, message.receiver) == (move.old, move.new)
            is_of_this_move = is_push and message.made >= move.time and self.is_about_shard(message.call)
            if is_of_this_move and not _is_refused(message):
                return message
        return None

    def is_about_shard(self, call: Call) -> bool:
        """Whether a Call may be about the shard. Its request names it, unless no field is named after shards."""
        of_shards = [value for name, value in request_fields(call.sent).items() if "shard" in name.lower()]
        named = [value for value in of_shards if isinstance(value, int | list | tuple | dict)]
        for value in named:
            shards = [value] if isinstance(value, int) else value
            if self.shard in shards:
                return True
        return not named


def _form_of(message: Transfer) -> tuple[object, ...]:
    """Return what all accepted transfers have in common: the method, the direction, and the status in the reply."""
    reply = reply_of(message.call)
    status = [(name, value) for name, value in reply.items() if "." not in name and isinstance(value, str | bool)]
    return message.method, message.is_reply, *status


def _has_data(message: Transfer, keys: Container[str]) -> bool:
    """Whether a message has a table with one of the clerks' keys, and has not been refused."""
    has_key = any("." in name and name.rpartition(".")[2] in keys for name in fields_of(message.data))
    return has_key and not _is_refused(message)


def _may_have_data(message: Transfer) -> bool:
    """Whether a message has a table or an object, or a field for one. The lab has seen no message with data."""
    request = message.call.sent.request
    if _is_refused(message):
        return False
    if any("." in name for name in fields_of(message.call.ended.reply if message.call.ended else None)):
        return message.is_reply  # the reply has more than a status
    for field in sent_fields(request.reply_type if message.is_reply else class_of_args(request)):
        is_table_or_object = field.factory not in (dataclasses.MISSING, list, set)
        if is_table_or_object or field.default is None:  # None may stand for either
            return True
    return False


def _is_refused(message: Transfer) -> bool:
    return looks_refused(message.call)
