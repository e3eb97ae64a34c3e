"""Say what keeps a group from the configuration that moves a shard (see `stopped_shard`)."""

from collections.abc import Iterator
from dataclasses import replace

from labrun.labs.service.diagnoses.execution import Execution
from labrun.labs.service.diagnoses.handling import lines_of
from labrun.labs.service.service_model import AcceptedEntry, looks_refused
from labrun.labs.shards.diagnoses.broken_transfer import confirmed_without_commit
from labrun.labs.shards.diagnoses.shard_way import Move, ShardWay
from labrun.labs.shards.diagnoses.sharded_model import GroupModel, ShardedModel
from labrun.labs.shards.diagnoses.stuck_request import REACTION_TIME, StuckRequest, open_calls
from labwatch.detectors.waits import wait_fact
from labwatch.findings.fact import Fact
from labwatch.findings.finding import Finding, Subquestion, asking
from labwatch.state.recording import Origin
from labwatch.trial_model import Call, request_fields


class HeldUpGroup:
    """One of the two groups of a move, up to the last moment at which it ran.

    Its *poller* is the thread of its leader that asks the controller.
    """

    def __init__(self, trial: ShardedModel, way: ShardWay, move: Move, group: GroupModel) -> None:
        self._trial = trial
        self._way = way
        self._move = move
        self._group = group
        self._end = min(group.state.end, group.last_run) if group.state else group.last_run  # s
        self._queries = way.calls_to_controller([group.leader_at(group.last_run)])
        self._polling = group.service.places.polling()

    def findings(self) -> Iterator[Finding]:
        """Yield a finding if the group has skipped a configuration, or has stopped at an earlier one."""
        group, move = self._group, self._move
        newest = max(self._way.fetched(group), default=0)
        if newest:
            for finding in self._way.wrong_polling(group):
                yield replace(finding, observation=f"{move}, and {finding.observation}")
        if group.leader_at(group.last_run) is None or group.last_run < move.time + REACTION_TIME:
            return  # it has had no chance

        awaited = self._awaited_number()
        if not newest:
            yield self._waiting(f"{move}, but {group.name} has got no configuration")
        elif awaited <= move.number and awaited in self._way.fetched(group, until=self._end - REACTION_TIME):
            yield self._not_applied(awaited)
        elif newest < move.number:
            yield self._waiting(f"{move}, but {group.name} has fetched none after number {newest}")

    def _awaited_number(self) -> int:
        """Return the number of the configuration that the group would apply next, or 0 if that is unknown."""
        if applied := self._group.applied_configuration:
            return applied + 1
        if not self._queries or self._has_stopped_polling():
            return 0
        numbers = [value for name, value in request_fields(self._queries[-1].sent).items() if name.lower() == "num"]
        return max(numbers[0], 0) if numbers and type(numbers[0]) is int else 0

    def _not_applied(self, number: int) -> Finding:
        group = self._group
        observation = f"{self._move}; {group.name} fetched number {number}, but had not applied it by {self._end:.3f} s"
        if self._own_calls():
            return self._waiting(observation)  # it may rightly wait for the end of a transfer
        entry = self._entry_of_poller(number)
        execution = Execution.at(group.service, entry.took.server, entry.index) if entry else None
        facts = execution.why_without_effect() if execution else self._last_step_of_poller()
        is_logged = entry is not None
        return asking(
            Finding(observation + self._awaiting_request(), facts=facts, lines=lines_of(facts[:1]) or self._polling),
            Subquestion(
                "does its leader pass the configuration to Start until it is applied", is_logged, self._polling
            ),
            Subquestion("what keeps the group from taking it", not is_logged, group.taking_configurations()),
        )

    def _waiting(self, observation: str) -> Finding:
        """Show for what the group waits before it takes the next configuration: its own Call, or a condition."""
        group = self._group
        if own := self._own_calls():
            return StuckRequest.about_shard(self._trial, self._way, own).explain(observation)
        if confirmed := confirmed_without_commit(observation, self._way, group):
            return confirmed

        facts = list(group.why_not_reached(self._polling)) or self._last_step_of_poller()
        stuck = self._oldest_request()
        if stuck and not self._is_about_later_configuration(stuck.call):
            facts[1:1] = stuck.decision_of_handler()
        else:  # the group may have confirmed a request without doing its part
            stuck = self._last_accepted_request() or stuck
        return Finding(
            f"{observation}; {stuck}" if stuck else observation,
            "why does the group not go on to the next configuration?",
            places=self._polling,
            lines=lines_of(facts[:2]),
            facts=facts,
        )

    # --- Calls between the groups ---

    def _own_calls(self) -> list[Call]:
        return [call for call in open_calls(self._way, self._group) if call.sent.server in self._group.numbers]

    def _oldest_request(self) -> StuckRequest | None:
        """Return the oldest open request to the group. The group rightly refuses those of later configurations."""
        requests = {call.sent.request.args for call in open_calls(self._way, self._group)}
        for call in self._way.calls_of(self._group):
            if call.sent.request.args in requests:
                return StuckRequest(self._trial, call)
        return None

    def _awaiting_request(self) -> str:
        """Continue a sentence with the request of another group that waits for this one, if there is such a request."""
        stuck = self._oldest_request()
        return f"; {stuck}" if stuck else ""

    def _last_accepted_request(self) -> StuckRequest | None:
        for call in reversed(self._way.calls_of(self._group)):
            if call.sent.to in self._group.numbers and call.delivered and not looks_refused(call):
                return StuckRequest(self._trial, call)
        return None

    def _is_about_later_configuration(self, call: Call) -> bool:
        numbers = [value for name, value in request_fields(call.sent).items() if "num" in name.lower()]
        newest = max(self._way.fetched(self._group), default=0)
        return any(type(number) is int and number > newest for number in numbers)

    # --- the poller ---

    def _has_stopped_polling(self) -> bool:
        return bool(self._queries) and self._queries[-1].sent.time < self._end - REACTION_TIME

    def _last_query(self) -> Origin | None:
        """Return where the poller has last called the controller, as far as the recording goes."""
        origins = self._group.state.recording.origins if self._group.state else {}
        for call in reversed(self._queries):
            if call.sent.number in origins:
                return origins[call.sent.number]
        return None

    def _entry_of_poller(self, number: int) -> AcceptedEntry | None:
        """Return the last applied entry that the poller has started, if it had fetched a configuration by then."""
        state, query = self._group.state, self._last_query()
        if state is None or query is None:
            return None
        for entry in reversed(self._group.service.log.values()):
            origin = state.recording.origins.get(entry.took.number)
            if origin and origin.ident == query.ident:
                return entry if number in self._way.fetched(self._group, until=origin.time) else None
        return None

    def _last_step_of_poller(self) -> list[Fact]:
        """If the poller has stopped asking, describe its wait, or else its last condition. Screen: poller-ends."""
        state, query = self._trial.state, self._last_query()
        if state is None or query is None or not query.stack:  # the recording does not show the poller
            return []
        if not self._has_stopped_polling():
            return []
        for wait, until in state.recording.waits.for_signals.items():
            is_of_group = wait.owner is not None and wait.owner.server in self._group.numbers
            is_of_poller = is_of_group and wait.stack[-1].function == query.stack[-1].function
            if is_of_poller and until > query.time + REACTION_TIME:
                return [wait_fact(wait, "began to wait, and has asked for no configuration since")]
        for decision in reversed(state.recording.decisions):
            if decision.ident == query.ident and decision.line.file not in self._trial.evidence.references:
                return [state.decided(decision, after=" in this thread's last step")]
        return []
