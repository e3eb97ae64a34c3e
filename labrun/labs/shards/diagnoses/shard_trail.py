"""Follow a lost value through the moves of its shard (see labrun.labs.service.diagnoses.trail).

The *holder* is the last group that has got the value: from the clerk, or with a transfer. The value is lost at the
holder, or on the move that takes the shard from there.
"""

import math
from collections.abc import Iterator
from dataclasses import replace

from labrun.labs.service.diagnoses.copies import Effect, effects_of, losses_in
from labrun.labs.service.diagnoses.execution import shows_stores
from labrun.labs.service.diagnoses.trail import (
    LOST_VALUE,
    ValueEvent,
    answer_step,
    confirmation_step,
    describe_trail,
    is_only_appended,
    lost_in_one_group,
    removal_steps,
    trail_at_reader,
)
from labrun.labs.service.diagnoses.wrong_result import WrongResult
from labrun.labs.service.service_model import reply_of
from labrun.labs.shards.diagnoses.shard_way import Move, ShardWay, Transfer
from labrun.labs.shards.diagnoses.sharded_model import ShardedModel
from labrun.labs.shards.diagnoses.transfers import acceptance_of, source_of
from labrun.labs.shards.harness.walk import TRANSFER_TIME
from labwatch.findings.finding import SYMPTOM, Finding, diagnosis
from labwatch.source import Line
from labwatch.wording import describe_fields

ONLY_ONCE = "does a group install or delete a shard only once, and only for the configuration of that move?"
ONLY_AFTERWARDS = "does the group install a shard exactly once, and serve its keys only afterwards?"
IN_ONE_STEP = "does a server check its ownership in the step that applies the operation?"


@diagnosis(LOST_VALUE, SYMPTOM)
def lost_value(trial: ShardedModel) -> Iterator[Finding]:
    """A Get lacks the value of a write that a group has confirmed."""
    result = trial.wrong_result
    if result is None or trial.violation or result.harm != "lost":
        return
    if not (result.answer(result.write) and result.answer(result.read)):
        return
    trail = ShardTrail(trial, result)
    if trail.way.moves and not is_only_appended(result):
        yield trail.explain()
    if trail.reader is not trail.holder:
        yield from trail.way.wrong_polling(trail.reader)
    yield from lost_in_one_group(result)


class ShardTrail:
    """The way of a lost value, from its confirmation to its holder."""

    def __init__(self, trial: ShardedModel, result: WrongResult) -> None:
        self._trial = trial
        self._result = result
        self._write = result.write
        confirmation, answer = result.answer(result.write), result.answer(result.read)
        assert confirmation is not None
        assert answer is not None
        self._answer = answer
        self._confirming = confirmation.server
        self.way = ShardWay(trial, self._write.key)
        self.reader = trial.group_with(answer.server)

        self.holder = trial.group_with(confirmation.server)
        self._server = confirmation.server  # of the holder, whose fields are followed
        self._since = confirmation.ended  # s at which the holder has the value
        self._steps = [confirmation_step(result)]
        self._ignored: list[Transfer] = []  # that have brought the value to a group which has not stored it
        self._has_travelled = False  # whether the holder has got the value with a transfer
        self._follow_transfers()

    def _follow_transfers(self) -> None:
        arrival = None
        for transfer in self.way.transfers(self._write, self._answer.ended):
            if transfer.sender is not self.holder:
                continue  # a late or repeated message
            storing = self._first_to_store(transfer)
            if storing is None and shows_stores(self.holder.service):
                self._ignored.append(transfer)
                continue
            arrival = transfer
            self.holder, self._ignored = transfer.receiver, []
            self._server = storing.change.owner.server if storing else transfer.to_server
            self._since = storing.time if storing else transfer.time
        self._has_travelled = arrival is not None
        if arrival:
            self._steps.append(ValueEvent(arrival.time, f"{arrival.method} brought it to {self.holder.name}"))
        elif self.reader is not self.holder and not self.reader.service.applied_entries(self._write):
            self._follow_unreadable_transfer()

    def _follow_unreadable_transfer(self) -> None:
        """If the reader's server has stored the value, a message has brought it, perhaps in a compressed form."""
        storing = next((effect for effect in self._effects(self._answer.server) if effect.times), None)
        if storing is None:
            return
        self.holder = self.reader
        self._server = self._answer.server
        self._since = storing.time
        self._has_travelled = True
        self._steps.append(ValueEvent(storing.time, f"it reached {self.reader.name}"))

    def _first_to_store(self, transfer: Transfer) -> Effect | None:
        """Return the first effect with which the receiving group has stored the value after a transfer."""
        effects = [effect for server in transfer.receiver.numbers for effect in self._effects(server)]
        storing = [effect for effect in effects if effect.times and effect.time >= transfer.time]
        return min(storing, key=lambda effect: effect.time, default=None)

    def _effects(self, server: int) -> list[Effect]:
        return effects_of(self._trial.group_with(server).service, server, self._write, self._answer.ended)

    # --- the cases ---

    def explain(self) -> Finding:
        departure = self.way.departure(self.holder, self._since)
        if departure and departure.time > self._answer.ended:
            departure = None
        empty = self._transfer_without_value(departure) if departure else None
        if late := self._executed_after_departure(empty):
            return late
        if departure and empty:
            return self._came_without_value(departure, empty)
        if self.holder is self.reader:
            return self._lost_at_reader(departure)
        if departure:
            return self._has_not_arrived(departure)
        return self._reader_is_no_owner()

    def _transfer_without_value(self, departure: Move) -> Transfer | None:
        """Return the first transfer that the holder's successor has got instead, or else one that the reader has."""
        transfers = self.way.transfers_without(self._write, self._answer.ended)
        later = [transfer for transfer in transfers if transfer.time >= departure.time]
        for receiver in (departure.new, self.reader):
            for transfer in later:
                if transfer.receiver is receiver and transfer.receiver is not self.holder:
                    return transfer
        return None

    def _came_without_value(self, departure: Move, empty: Transfer) -> Finding:
        """Explain why a group has sent the shard without the value, from the sending server's recorded fields."""
        transfer = _empty_step(empty)
        effects = [effect for effect in self._effects(empty.from_server) if effect.time >= self._write.called]
        losses = [loss for loss in losses_in(effects) if self._since <= loss.time <= empty.made]
        stored = next((effect for effect in effects if effect.times), None)

        if losses and empty.sender is self.holder:
            removals = removal_steps(empty.sender.service, losses)
            return describe_trail([*self._steps, *removals, transfer], ONLY_ONCE, suspects=[removals[-1], transfer])
        if origin := _earlier_origin(empty, departure):
            accepted = transfer._replace(facts=acceptance_of(empty))
            ending = f"{origin}, before configuration {departure.number} moved the shard"
            question = "does a group accept only the shard of the move for which it waits?"
            return describe_trail([*self._steps, accepted], question, suspects=[accepted], ending=ending)
        was_sent_before_arrival = self._has_travelled and empty.made < self._since
        if empty.sender is not self.holder or was_sent_before_arrival:
            return self._handed_over_before_arrival(empty, transfer)
        if stored and not self._has_travelled and empty.made < stored.time:
            storing = self._storing_step(stored)
            question = "does the shard leave only after its old owner has applied the configuration that takes it away?"
            return describe_trail([*self._steps, storing, transfer], question, suspects=[transfer, storing])
        question = "does the old owner send all data of the shard, as it was when this configuration took it away?"
        places = [*empty.sender.taking_configurations(), self._trial.source.head(empty.method)]
        return describe_trail([*self._steps, transfer], question, suspects=[transfer], places=places)

    def _handed_over_before_arrival(self, empty: Transfer, transfer: ValueEvent) -> Finding:
        taking = empty.sender.taking_configurations()
        ending = f"{empty.sender.name} did not have the value when it made that message"
        question = "does a group take the next configuration only when its shards have arrived?"
        finding = describe_trail([*self._steps, transfer], question, suspects=[transfer], ending=ending, places=taking)
        return replace(finding, lines=[*taking, *finding.lines])

    def _executed_after_departure(self, empty: Transfer | None) -> Finding | None:
        """The confirming server has executed the write after the configuration that takes the shard from its group."""
        server = self._confirming
        stored = next((effect for effect in self._effects(server) if effect.times), None)
        if stored is None or self._has_travelled:
            return None
        last_move = None
        for move in self.way.moves:
            taking = self.holder.taking_of(move.number, server)
            if self.holder in (move.old, move.new) and taking and taking.time < stored.time:
                last_move = move
        if last_move is None or last_move.old is not self.holder:
            return None
        storing = self._storing_step(stored)
        steps = [*self._steps, storing, *([_empty_step(empty)] if empty else [])]
        ending = f"{last_move}, and server {server} had applied that configuration before the write"
        return describe_trail(steps, IN_ONE_STEP, suspects=[storing], ending=ending)

    def _storing_step(self, stored: Effect) -> ValueEvent:
        """Describe the first condition that a write has passed, and then its effect."""
        state, change = self.holder.state, stored.change
        assert state is not None
        passed = state.guards_passed(change.owner, change.origin, state.position[change])
        in_function = [
            each for each in passed if change.origin.line and each.line.function == change.origin.line.function
        ]
        facts = [*map(state.decided, in_function[-1:]), stored.fact]
        return ValueEvent(stored.time, f"server {change.owner.server} stored it", facts)

    def _lost_at_reader(self, departure: Move | None) -> Finding:
        """The reader's group has had the value."""
        effects = self._effects(self._answer.server)
        if not effects and not self._has_travelled:
            return next(lost_in_one_group(self._result), Finding())
        if not effects and not shows_stores(self.reader.service):  # the server may have stored the value unseen
            return describe_trail([*self._steps, answer_step(self._result)], ONLY_AFTERWARDS)
        if not effects:
            text = f"server {self._answer.server} had not stored it when it answered the Get"
            answered = answer_step(self._result)._replace(text=text)
            question = "does the group serve the keys of a shard only when it has installed that shard?"
            return describe_trail([*self._steps, answered], question, suspects=[answered], places=self._serving())
        taking = self.reader.taking_of(departure.number, self._answer.server) if departure else None
        if departure and taking and taking.time <= self._answer.ended:
            return self._answered_after(departure)
        arrivals = [move.time for move in self.way.moves if move.new is self.reader and move.time < self._since]
        was_written_during_move = self._since < max(arrivals, default=-math.inf) + TRANSFER_TIME
        question = ONLY_AFTERWARDS if was_written_during_move and not self._has_travelled else ONLY_ONCE
        return trail_at_reader(self._result, self._steps, effects, question)

    def _answered_after(self, departure: Move) -> Finding:
        answered = answer_step(self._result)
        places = [*self._result.service_of(self._result.read).handler(self._result.read), *self._serving()]
        steps = [*self._steps, answered]
        return describe_trail(steps, IN_ONE_STEP, suspects=[answered], ending=f"but {departure}", places=places)

    def _reader_is_no_owner(self) -> Finding:
        """The holder still owns the shard, so the reader's group should have refused the Get."""
        departures = [move for move in self.way.moves if move.old is self.reader and move.time < self._answer.ended]
        if departures:
            return self._answered_after(departures[-1])
        answered = answer_step(self._result)
        ending = f"no known configuration has moved shard {self.way.shard} to {self.reader.name}"
        return describe_trail([*self._steps, answered], IN_ONE_STEP, suspects=[answered], ending=ending)

    def _has_not_arrived(self, departure: Move) -> Finding:
        """The shard has left the holder by its configuration, but no transfer has been seen to take its place."""
        if found := next(self.way.wrong_polling(self.reader), None):
            return found
        answered = answer_step(self._result)
        if self._ignored:
            last = self._ignored[-1]
            reply = f", and got the answer {describe_fields(reply_of(last.call))}" if last.call.ended else ""
            text = f"{last.method} brought it to {last.receiver.name}" + ("" if last.is_reply else reply)
            arrival = ValueEvent(last.time, text, acceptance_of(last))
            question = "does the group install the shard, and serve its keys only afterwards?"
            ending = "that group had not stored it by then"
            steps = [*self._steps, arrival, answered]
            return describe_trail(steps, question, suspects=[arrival], ending=ending, places=self._serving())

        ending = f"{departure}, but no message had taken the value there"
        if not self.way.calls_of() and not self.holder.service.places.calls_of_server():
            return describe_trail(
                [*self._steps, answered], "", ending=f"{ending}: next, write an RPC that moves the data of a shard"
            )
        question = (
            "does each configuration make a group give up the shards that it loses, and wait for all that it gains?"
        )
        places = [*self.reader.taking_configurations(), *self._serving()]
        removals = removal_steps(self.holder.service, losses_in(self._effects(self._server)))
        finding = describe_trail([*self._steps, *removals, answered], question, ending=ending, places=places)
        return replace(finding, lines=places[:2])

    def _serving(self) -> list[Line]:
        """Return the line that executes the clerks' writes, whose function decides whether a group serves a key."""
        effects = self._effects(self._confirming)
        return list(effects[0].change.origin.stack[:1]) if effects else []


def _earlier_origin(transfer: Transfer, move: Move) -> str:
    """If a transfer belongs to the time before a move, say why. Otherwise return ""."""
    if transfer.made < move.time:
        return f"that message was made at {transfer.made:.3f} s"
    if transfer.call.sent.time < move.time:
        return f"that reply answers a request from {transfer.call.sent.time:.3f} s"
    return ""


def _empty_step(empty: Transfer) -> ValueEvent:
    text = f"{empty.method} came from {empty.sender.name} to {empty.receiver.name} without it"
    return ValueEvent(empty.time, text, source_of(empty))
