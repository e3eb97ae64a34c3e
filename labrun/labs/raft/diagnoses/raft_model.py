"""The model that Raft's detectors get: the history of a trial, its evidence, and the places in the Raft's source."""

import functools
from collections.abc import Iterator
from typing import cast

from labrun.labs.raft.apply_channel import puts_in
from labrun.labs.raft.diagnoses.recovery import has_recovered, is_forgotten
from labrun.labs.raft.invariants import find_wrong_steps
from labrun.labs.raft.invariants.confirmation import Reading
from labrun.labs.raft.model.cluster import REACTION_TIME, RaftCall, RaftServer
from labrun.labs.raft.model.history import History
from labrun.labs.raft.places import Places
from labrun.labs.raft.requirements import REQUIREMENTS
from labrun.labs.raft.variables import Name, Variables, find_variables
from labrun.labs.raft.variables.behaviour import observe
from labwatch import journal as j
from labwatch.findings.evidence import Evidence
from labwatch.findings.examined_model import ExaminedModel
from labwatch.findings.fact import Fact
from labwatch.findings.finding import Finding
from labwatch.findings.handlers import answer_to_harness
from labwatch.findings.sources import message_built
from labwatch.source import Line
from labwatch.source.code import Variable
from labwatch.state.recording import Change

WAIT = 2.0  # s; the shortest time for which a test waits for a command


class RaftModel(History, ExaminedModel[RaftCall, RaftServer]):
    """The model of a finished trial of Rafts."""

    serves_the_test = True  # whether the harness reads applyCh, and not a service of the student

    def __init__(self, evidence: Evidence) -> None:
        super().__init__(evidence.events)
        self.examine(evidence)

    @functools.cached_property
    def variables(self) -> Variables:
        return find_variables(self.source, observe(self.state, self) if self.state else None)

    @functools.cached_property
    def places(self) -> Places:
        return Places(self.source, self.variables, self)

    @functools.cached_property
    def reading(self) -> Reading | None:
        """The fields that the invariants judge. Unlike `variables`, it has no guesses."""
        if self.state is None or self.evidence.journal.dropped:
            return None
        return Reading(self.state, self)

    @functools.cached_property
    def wrong_steps(self) -> list[Finding]:
        """The steps that break an invariant, in order."""
        return find_wrong_steps(self.reading, durable=self.evidence.durable) if self.reading else []

    @functools.cached_property
    def failed_at(self) -> float:
        """The time (s) at which the test failed, or else the end of the trial."""
        return next((e.time for e in self.evidence.all_events if isinstance(e, j.Failed)), self.end)

    @property
    def has_waited_in_vain(self) -> bool:
        """Whether the test has failed because a command was not applied."""
        return self.evidence.failure in ("no agreement", "no progress", "duty")

    # --- for the code that knows no protocol ---

    def has_recovered_from(self, finding: Finding, until: float) -> bool:
        if finding.period is None or not finding.servers or self.evidence.journal.dropped:
            return False
        until = min(until, self.failed_at) - REACTION_TIME  # the step that shows the failure proves no recovery
        change = finding.recorded[0] if finding.recorded else None
        if isinstance(change, Change) and change.is_initial:
            return False  # what a restart has lost, such as a snapshot, may be missed much later
        if self.has_waited_in_vain:
            if isinstance(change, Change) and is_forgotten(self, change, self.variables, until):
                return True
        elif self.state and self.state.recording.until is not None:
            return False  # the step may have happened again after the recording
        servers = [server for server in finding.servers if server in self.servers]
        return all(has_recovered(self, server, finding.period[1], until) for server in servers)

    def is_absent(self, server: int) -> bool:
        known = self.servers.get(server)
        if known is None or not self.has_waited_in_vain:
            return False
        return known.was_cut_off(self.failed_at - WAIT, self.failed_at - REACTION_TIME)

    def requirement_against(self, kind: str) -> str:
        return REQUIREMENTS.get(kind, "")

    def unchecked_steps(self) -> list[str]:
        if self.reading is None:
            return []
        wrong_steps = self.wrong_steps  # finding them also tells the reading what it has misread
        misreadings = list(self.reading.misreadings())
        if self.evidence.has_stalls:  # late messages can disagree with the right field
            return misreadings
        has_broken_rule = any(finding.certainty == "proved" for finding in self.evidence.of_rules)
        has_other_mistake = has_broken_rule or wrong_steps
        is_disturbed = self.reading.has_disagreeing_field and has_other_mistake
        return [*misreadings, *self.reading.unchecked(names_fields=not is_disturbed)]

    def field(self, variable: str) -> Variable:
        return self.variables[cast(Name, variable)]

    def writers(self, variable: str) -> list[Line]:
        return self.places.setters(cast(Name, variable))

    def action(self, event: j.OfServer) -> Iterator[Fact]:
        """Describe an answer of Start or GetState, or the `put` of a message that has come out of applyCh."""
        if self.state is not None and isinstance(event, j.Took | j.Said):
            yield from answer_to_harness(self.state, event, "Start" if isinstance(event, j.Took) else "GetState")
        if self.state is None or not isinstance(event, j.Applied | j.AppliedSnapshot):
            return
        is_snapshot = isinstance(event, j.AppliedSnapshot)
        message = self.state.owner_of(event), event.index, is_snapshot
        earlier = (put for put in reversed(puts_in(self.state.recording)) if put.origin.event < event.number)
        if put := next((put for put in earlier if (put.owner, put.index, put.is_snapshot) == message), None):
            what = f"a snapshot up to index {event.index}" if is_snapshot else f"entry {event.index}"
            yield self.state.action(put.origin, put.owner, f"thread {put.origin.thread!r} put {what} on applyCh")
            yield from message_built(self.state, put.owner, put.origin, put.message)

    def is_refusal(self, call: RaftCall) -> bool:
        return call.yes is False
