"""The request between two groups at which a shard's move has stood still."""

from collections.abc import Sequence
from dataclasses import replace

from labrun.labs.service.diagnoses.handling import Handler
from labrun.labs.service.service_model import looks_refused
from labrun.labs.shards.diagnoses.broken_transfer import is_plain_confirmation
from labrun.labs.shards.diagnoses.shard_way import ShardWay
from labrun.labs.shards.diagnoses.sharded_model import LATELY, GroupModel, ShardedModel
from labwatch.findings.fact import Fact
from labwatch.findings.finding import Finding
from labwatch.findings.sources import request_built
from labwatch.trial_model import Call, quote_request, quote_sent
from labwatch.views.narrator import fields_of_reply

REACTION_TIME = 2.0  # s in which a group applies a configuration that it has fetched, or repeats a request


def open_calls(way: ShardWay, group: GroupModel, *others: GroupModel) -> list[Call]:
    """Return a group's Calls with other groups in the last seconds in which it ran, without the finished requests."""
    end = group.last_run
    calls = [call for call in way.calls_of(group, *others, since=end - LATELY) if call.sent.time <= end]
    last_attempts = {call.sent.request.args: call for call in calls}
    return [call for call in calls if not is_finished(last_attempts[call.sent.request.args], end)]


def is_finished(last_attempt: Call, end: float) -> bool:
    """Whether a request was accepted, and its sender has not repeated it for a while before a time (s)."""
    is_accepted = last_attempt.delivered is not None and not looks_refused(last_attempt)
    return is_accepted and last_attempt.sent.time < end - REACTION_TIME


class StuckRequest:
    """A request from one group to another, with all Calls that have repeated it.

    The first Calls may be refused for a good reason, and the last ones may go to a group that has been shut down. So
    `call` stands for all: it is from the first seconds, and if possible the receiver's leader has answered it.
    """

    def __init__(self, trial: ShardedModel, attempt: Call) -> None:
        self._trial = trial
        self._sender = trial.group_with(attempt.sent.server)
        self._receiver = trial.group_with(attempt.sent.to)
        self._attempts: list[Call] = []
        for call in trial.calls.values():
            sent = call.sent
            is_equal = sent.request.args == attempt.sent.request.args and sent.method_name == attempt.sent.method_name
            if is_equal and sent.server in self._sender.numbers and sent.to in self._receiver.numbers:
                self._attempts.append(call)
        self._since = self._attempts[0].sent.time  # s
        self.call = max(self._attempts, key=self._weight)

    @classmethod
    def about_shard(cls, trial: ShardedModel, way: ShardWay, calls: Sequence[Call]) -> StuckRequest:
        """Return the last request of some Calls that is about a shard, or else the last one of all."""
        return cls(trial, next(filter(way.is_about_shard, reversed(calls)), calls[-1]))

    def _weight(self, call: Call) -> tuple[bool | float, ...]:
        time, state = call.sent.time, self._trial.state
        went_to_leader = call.began is not None and call.sent.to == self._receiver.leader_at(call.began.time)
        is_waiting = call.began is not None and call.ended is None and time < self._trial.end - LATELY
        is_telling = is_waiting or (went_to_leader and call.delivered is not None)
        is_recorded = state is not None and state.recording.since <= time < state.end
        return is_telling, call.began is not None, is_recorded, -abs(self._since + REACTION_TIME - time)

    def __str__(self) -> str:
        call, receiver = self.call, self._receiver
        if call.delivered:
            answer = f"server {call.sent.to} of {receiver.name} answered {fields_of_reply(call)}"
        elif call.began and not call.ended:
            answer = f"server {call.sent.to} of {receiver.name} has not answered"
        elif receiver.down_since is not None:
            answer = f"{receiver.name} is shut down"
        else:
            answer = f"server {call.sent.to} of {receiver.name} gave no reply"

        last = self._attempts[-1].sent.time
        if last < self._since + REACTION_TIME:
            when = f"last at {last:.3f} s" if len(self._attempts) > 1 else f"at {last:.3f} s"
        elif last > self._sender.last_run - LATELY:
            when = f"again and again since {self._since:.3f} s"
        else:
            when = f"from {self._since:.3f} s to {last:.3f} s"
        return f"{self._sender.name} sent {quote_sent(call.sent)} {when}, and {answer}"

    def explain(self, situation: str) -> Finding:
        """Continue a sentence with the request. Show what its handler does with it, unless the sender is wrong."""
        call, sent = self.call, self.call.sent
        finding = Finding(f"{situation}; {self}", servers=[sent.server, sent.to], times=[self._since, sent.time])
        sending = self._trial.lines_that_sent([each.sent for each in self._attempts])
        confirmed = [each for each in self._attempts if each.delivered and is_plain_confirmation(each)]
        if call in confirmed[1:]:
            return replace(finding, question="why does the sender repeat a request that was confirmed?", lines=sending)
        if self._has_missed_leader():
            observation = f"{finding.observation}; no request went to its leader, server {self._receiver.leader}"
            question = "does the sender try each server of that group?"
            return replace(finding, observation=observation, question=question, lines=sending)
        if call.began is None:  # no handler has run, so its code says nothing
            question = "does the sender call the right servers, and must it wait for their answer?"
            return replace(finding, question=question, lines=sending)

        handler = Handler(self._receiver.service, call)
        waiting = [] if call.ended else handler.waiting_lines(sent.method_name, sent.to)[:1]
        finding = replace(
            finding,
            observation=finding.observation + (f"; its handler waits at {waiting[0]}" if waiting else ""),
            places=[self._trial.source.head(sent.method_name)],
            lines=waiting or (handler.deciding_lines() if handler.start() else ()),
            facts=self.decision_of_handler(),
        )
        is_refused_at_once = call.delivered and looks_refused(call) and not handler.start()
        return self._with_other_side(finding, handler) if is_refused_at_once else finding

    def _with_other_side(self, finding: Finding, handler: Handler) -> Finding:
        """Add the second place for a request that was refused at once.

        If the handler has looked at fields that never change, its group has not prepared for the request when it took
        the configuration. Otherwise the request may ask for the wrong thing.
        """
        state, decisions = self._trial.state, handler.decisions()
        if state is None or not decisions:
            return finding
        last = decisions[-1]
        changes = state.changes_before(last.owner, state.code.variables_read(last.line), last.changes)
        if all(change.is_initial for change in changes):
            return replace(finding, places=[*finding.places, *self._receiver.taking_configurations()])
        return replace(finding, facts=[*finding.facts, *request_built(state, self.call.sent)])

    def _has_missed_leader(self) -> bool:
        """Whether the receiver has a leader, and the sender has long repeated the request only to other servers."""
        is_long = self._attempts[-1].sent.time > self._since + LATELY
        leader = self._receiver.leader
        return is_long and leader is not None and all(call.sent.to != leader for call in self._attempts)

    def decision_of_handler(self) -> list[Fact]:
        """Describe the handler's last decision."""
        state = self._trial.state
        decisions = Handler(self._receiver.service, self.call).decisions()
        if state is None or not decisions:
            return []
        return [state.decided(decisions[-1], f"got {quote_request(self.call)}; ")]
