"""What the diagnoses of a hang know about a group whose Rafts are stand-ins, which send no messages.

The stand-ins report each change of their term or role, as if GetState had been called. They are correct, so an entry
that a connected leader has not applied proves that its service does not read applyCh.
"""

import functools
from collections.abc import Iterator

from labrun.labs.raft.diagnoses.last_phase import LastPhase
from labrun.labs.raft.diagnoses.raft_model import RaftModel
from labwatch import journal as j
from labwatch.findings.finding import STAGE, Finding, detects
from labwatch.state.recording import Owner


def has_stand_ins(trial: RaftModel) -> bool:
    return bool(getattr(trial.evidence.harness, "uses_stand_in", False))


def latest_election(trial: RaftModel, time: float) -> j.Said | None:
    """Return the event with which the leader of the newest term at a time (s) has reported its role."""
    claims = (state for known in trial.servers.values() for state in known.states if state.leads and state.time <= time)
    return max(claims, key=lambda state: state.term or 0, default=None)


class PhaseOfStandIns(LastPhase):
    """The last phase of a group of stand-ins."""

    @functools.cached_property
    def _election(self) -> j.Said | None:
        return latest_election(self.trial, self.end)

    @functools.cached_property
    def leader(self) -> Owner | None:
        return self.servers.get(self._election.server) if self._election else None

    @property
    def term(self) -> int:
        return (self._election.term or 0) if self._election else 0

    @property
    def is_leader_blocked(self) -> bool:
        """Whether the leader's service has stopped reading its applyCh."""
        return self.leader is not None and self.applied(self.leader.server) < self.wanted


@detects("entry of an older term waits", STAGE)
def has_entry_of_its_term(phase: LastPhase) -> Iterator[Finding]:
    trial = phase.trial
    if phase.leader is None or any(took.term == phase.term for took in trial.accepted):
        return
    server = phase.leader.server
    if last := trial.evidence.harness.stand_ins[trial.numbers].last_uncommitted(server - trial.numbers.start):
        yield Finding(
            f"server {server}, leader of term {phase.term}, may not commit the entries up to {last} before an entry of "
            "its own term (section 5.4.2), and has none",
            "does the service start an empty command then?",
            servers=[server],
        )
