"""Decide whether a mistake of the Raft can explain a failure of the service above it.

A Raft with a wrong step may still have served its service well in this trial. Its finding must then not hide the
service's own mistake.
"""

from __future__ import annotations

from labrun.labs.lab2.diagnoses import stages
from labrun.labs.lab2.diagnoses.last_phase import LastPhase
from labrun.labs.lab3.diagnoses.snapshots import lost_in_snapshot
from labrun.labs.lab3.service_model import ServiceIndex
from labwatch import journal as j
from labwatch.findings.finding import first_missing


def delivers_one_log(service: ServiceIndex) -> bool:
    """Whether all instances got the same commands without a gap, each at the index that Start had returned."""
    commands = {index: repr(entry.took.command) for index, entry in service.log.items()}
    for known in service.trial.servers.values():
        last: dict[int, int] = {}  # by incarnation: the index of its last message
        for message in known.messages:
            previous = last.get(message.incarnation)
            last[message.incarnation] = message.index
            if not isinstance(message, j.Applied):
                continue
            if previous is not None and message.index != previous + 1:
                return False
            if commands.get(message.index) != repr(message.command):
                return False
    return not service.trial.evidence.journal.dropped


def has_served_well(service: ServiceIndex) -> bool:
    """Whether a group's Rafts have done all that their service needs, in a trial with a wrong result or a hang."""
    trial = service.trial
    if not (trial.evidence.is_hang or trial.evidence.failure == "wrong result") or not delivers_one_log(service):
        return False
    has_snapshots = any(known.made_snapshots for known in trial.servers.values())
    if has_snapshots and (trial.state is None or lost_in_snapshot(service)):
        return False  # only the fields show whether a Raft has passed on the right snapshot
    return not trial.evidence.is_hang or first_missing(stages.STAGES, LastPhase(trial)) is None
