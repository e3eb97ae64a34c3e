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
from labwatch.findings.finding import Link, first_missing


def _delivers_one_log(service: ServiceIndex) -> bool:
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


def link_of_raft(service: ServiceIndex) -> Link:
    """Return the link of a mistake of a group's Rafts: NONE if they have done all that their service needs."""
    trial = service.trial
    if not (trial.evidence.is_hang or trial.evidence.failure == "wrong result"):
        return Link.POSSIBLE
    if not _delivers_one_log(service):
        return Link.PROVED
    if trial.evidence.is_hang and first_missing(stages.STAGES, LastPhase(trial)):
        return Link.PROVED
    if any(known.made_snapshots for known in trial.servers.values()):
        if trial.state is None:  # only the fields show whether a Raft has passed on the right snapshot
            return Link.POSSIBLE
        if lost_in_snapshot(service):
            return Link.PROVED
    return Link.NONE
