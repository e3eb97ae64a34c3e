"""Decide whether a mistake of the Raft can explain a failure of the service above it.

A Raft with a wrong step may still have served its service well in this trial. Its finding must then not hide the
service's own mistake.
"""

from operator import attrgetter

from labrun.labs.raft.diagnoses import MISTAKES, stages
from labrun.labs.raft.diagnoses.last_phase import LastPhase
from labrun.labs.service.diagnoses.snapshots import lost_in_snapshot
from labrun.labs.service.service_model import ServiceIndex, ServiceModel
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


def _passes_snapshots_on(trial: ServiceModel) -> bool:
    """Whether each snapshot that a service got, on applyCh or at a restart, has the size that belongs to its index."""
    made = {(snapshot.index, snapshot.size) for known in trial.servers.values() for snapshot in known.made_snapshots}
    for known in trial.servers.values():
        if any((snapshot.index, snapshot.size) not in made for snapshot in known.applied_snapshots):
            return False
        for start in known.starts:
            earlier = [snapshot for snapshot in known.snapshots if snapshot.number < start.number]
            saves = [save for save in known.saves if save.number < start.number]
            if earlier and not (saves and saves[-1].snapshot == max(earlier, key=attrgetter("index")).size):
                return False
    return True


def suspects_raft(trial: ServiceModel) -> bool:
    """Whether the journal shows that a group's Rafts may have failed their service. Only then are they recorded."""
    if not (_delivers_one_log(trial.service) and _passes_snapshots_on(trial)):
        return True
    if any(next(iter(detector.find(trial)), None) for detector in MISTAKES):
        return True
    if not trial.evidence.is_hang:
        return False
    phase = LastPhase(trial)
    return phase.has_majority and first_missing(stages.STAGES, phase) is not None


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
