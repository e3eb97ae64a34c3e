"""The roles and terms in the servers' own fields, for the lanes of a picture (schema: labwatch.journal).

Messages show a change of role only some time later (model.server_roles), so the lane would contradict the fields.
"""

import itertools
import math
from collections.abc import Iterable, Iterator, Sequence

from labrun.labs.raft.diagnoses.raft_model import RaftModel
from labrun.labs.raft.invariants.confirmation import Reading
from labrun.labs.raft.invariants.instances import RaftInstance
from labrun.labs.raft.model.server_roles import Role
from labwatch.state.values import Value

Row = tuple[int, float, float, Role, int]  # server, begin and end (s), role, term


def recorded_roles(groups: Iterable[RaftModel]) -> list[Row]:
    """Return the periods in which a server has the same role and term. There are none unless both fields are known."""
    rows: list[Row] = []
    for group in groups:
        if group.state is None or group.evidence.journal.dropped:
            continue
        instances = Reading(group.state, group, wanted=("term", "role")).instances
        names = _names_of_roles(instances)
        for instance in instances if names else ():
            crashed = group.servers[instance.owner.server].crashes.get(instance.owner.incarnation, math.inf)
            rows += _periods(instance, names, min(crashed, group.state.recording.until or math.inf, group.end))
    return rows


def _names_of_roles(instances: Sequence[RaftInstance]) -> list[tuple[Value, Role]]:
    """Return the values of the three roles, or [] if the field has only two, as a flag `is_leader` does."""
    roles = instances[0].roles if instances else None
    if roles is None:
        return []
    values = [instance.role.first for instance in instances]
    values += [instance.role.after(change) for instance in instances for change in instance.role.changes]
    others = [value for value in values if value not in (*roles, None)]
    if not others:
        return []
    return [(roles.leader, "leader"), (roles.candidate, "candidate"), (max(others, key=others.count), "follower")]


def _periods(instance: RaftInstance, names: Sequence[tuple[Value, Role]], end: float) -> Iterator[Row]:
    times = [time for time in _times_of_changes(instance) if time < end]
    for begin, until in itertools.pairwise([*times, end]):
        known = [name for value, name in names if value == instance.role.at_time(begin)] or ["unknown"]
        term = instance.term.at_time(begin)
        yield instance.owner.server, begin, until, known[0], term if type(term) is int else 0


def _times_of_changes(instance: RaftInstance) -> list[float]:
    """Return when the role or the term has changed (s). One critical section counts once, at its last such change.

    Otherwise a leader that adopts a newer term and then steps down would seem to lead that term in between.
    """
    changes = filter(None, (instance.role.made, *instance.role.changes, *instance.term.changes))
    times: dict[object, float] = {}
    for change in sorted(changes, key=lambda change: change.time):
        times[instance.state.transition_of.get(change, change)] = change.time
    return sorted(set(times.values()))
