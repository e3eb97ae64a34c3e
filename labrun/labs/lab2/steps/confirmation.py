"""Confirm the fields that `variables` has found: a field is trusted only if its values agree with the messages.

A mistake can make some messages disagree, so most agreements are enough.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Iterable, Iterator, Sequence
from typing import Any

from labrun.labs.lab2.model.cluster import RaftCall
from labrun.labs.lab2.model.history import History
from labrun.labs.lab2.steps.instances import SETTLING_TIME, Instance, Roles
from labrun.labs.lab2.steps.log_indices import log_tracks
from labrun.labs.lab2.steps.match_index import acknowledged_by
from labrun.labs.lab2.variables import USUAL_NAMES, Variables
from labwatch.findings.state_index import StateIndex
from labwatch.findings.track import Track, by_key
from labwatch.messages import plainly
from labwatch.source.code import Variable

MIN_AGREEMENT = 0.9

Test = Callable[[Instance, Track[Any]], Iterable[bool]]
"""Compares a field with each message that says something about the variable."""


def confirmed_instances(state: StateIndex[RaftCall], history: History, variables: Variables) -> list[Instance]:
    """Return the instances with the tracks of the confirmed fields; none if not even the term is confirmed."""
    owners = [owner for owner, changes in state.changes.items() if owner.part == "server" and changes]
    instances = [Instance(state, history, variables, owner) for owner in owners]
    terms = _numbers(_confirm(instances, variables["term"], _is_term))
    if not terms:
        return []
    for instance, term in zip(instances, terms, strict=True):
        instance.term, instance.others = term, instances
    roles = _roles(instances, variables["role"])
    confirmed = {
        "vote": _confirm(instances, variables["vote"], _is_vote),
        "role": _confirm(instances, variables["role"], lambda i, track: _is_role(i, track, roles)),
        "commit": _numbers(_confirm(instances, variables["commit"], _is_commit)),
        "match": _confirm_match(instances, variables),
        "snapshot": next(filter(None, (_confirm(instances, f, _is_snapshot, 1) for f in _fields_of_bytes(state))), []),
        "log": log_tracks(instances),
    }
    for name, tracks in confirmed.items():
        for instance, track in zip(instances, tracks, strict=False):
            setattr(instance, name, track)
    for instance in instances:
        instance.roles = roles if confirmed["role"] else None
    return instances


def _confirm(
    instances: Sequence[Instance], field: Variable, test: Test, least: float = MIN_AGREEMENT
) -> list[Track[Any]]:
    """Return a field's track for each instance, or [] if the field fails the test."""
    tracks: list[Track[Any]] = [Track(instance.state, instance.owner, [field]) for instance in instances]
    if not field or not all(track.is_exact for track in tracks):
        return []
    results = [fits for instance, track in zip(instances, tracks, strict=True) for fits in test(instance, track)]
    return tracks if results and sum(results) >= least * len(results) else []


def _numbers(tracks: list[Track[Any]]) -> list[Track[Any]]:
    """Return the tracks if all their values are ints, or else []."""
    values = (value for track in tracks for value in (track.first, *map(track.after, track.changes)))
    return tracks if all(type(value) is int for value in values) else []


def _is_term(instance: Instance, track: Track[Any]) -> Iterator[bool]:
    """The field has had each term in which its server has sent requests, or that GetState has returned."""
    for term, sent in (instance.led | instance.candidacies).items():
        yield term in track.until(sent)
    for said in instance.states:
        yield said.term in track.until(said)


def _is_vote(instance: Instance, track: Track[Any]) -> Iterator[bool]:
    for call, _, ended in instance.grants:
        if instance.term.at(ended) == call.term:
            vote = track.at(ended)
            yield type(vote) is int and vote == call.sent.server


def _roles(instances: Sequence[Instance], field: Variable) -> Roles | None:
    """The usual values of a field when a server first asks for votes in a term, and when it first acts as leader."""
    tracks = [(instance, Track[Any](instance.state, instance.owner, [field])) for instance in instances]
    candidates = [track.at(sent) for instance, track in tracks for sent in instance.candidacies.values()]
    leaders = [track.at(sent) for instance, track in tracks for sent in instance.led.values()]
    if not candidates or not leaders:
        return None
    roles = Roles(max(candidates, key=candidates.count), max(leaders, key=leaders.count))
    return roles if roles.candidate != roles.leader else None


def _is_role(instance: Instance, track: Track[Any], roles: Roles | None) -> Iterator[bool]:
    """A server is no leader after it has granted a vote, and a leader says that it leads."""
    if roles is None:
        return
    for _, _, ended in instance.grants:
        yield track.at(ended) != roles.leader
    for said in instance.states:
        yield said.leads == (track.at(said) == roles.leader)


def _is_commit(instance: Instance, track: Track[Any]) -> Iterator[bool]:
    """The field has had each new LeaderCommit."""
    firsts = {call.commit: call.sent for call in reversed(instance.sent) if call.commit > 0}
    return (commit in track.until(sent) for commit, sent in firsts.items())


def _confirm_match(instances: Sequence[Instance], variables: Variables) -> list[Track[Any]]:
    """A wrong matchIndex is wrong after many replies, so fewer agreements are enough.

    A field for PrevLogIndex behaves much like it. So the name must fit, or another field must be nextIndex.
    """
    field = variables["match"]
    if field and re.fullmatch(USUAL_NAMES["match"], plainly(field[-1])):
        return _confirm(instances, field, _is_match, least=0.25)
    return _confirm(instances, field, _is_match, least=0.6) if variables["next"] else []


def _is_match(instance: Instance, track: Track[Any]) -> Iterator[bool]:
    """The field has an item for each server or peer, which rises to the last index of a successful request."""
    n = instance.history.n
    for edit in track.edits:
        before, after = by_key(edit.before), by_key(edit.after)
        if not set(after) <= set(range(n)) or (isinstance(edit.after, tuple) and len(after) not in (0, n)):
            yield False
            continue
        term, event = instance.term.after(edit.change), instance.event_before(edit.change)
        for peer, new in after.items():
            old = before.get(peer)
            if peer != instance.me and type(new) is int and type(old) is int and new > max(old, 0):
                yield new in acknowledged_by(instance, peer, term, event)


def _fields_of_bytes(state: StateIndex[RaftCall]) -> list[Variable]:
    changes = (change for step in state.steps for change in step.changes if type(change.new) is bytes)
    return list(dict.fromkeys(change.variable for change in changes))


def _is_snapshot(instance: Instance, track: Track[Any]) -> Iterator[bool]:
    """The field only gets snapshots, and never becomes empty."""
    sizes = {saved.snapshot for server in instance.history.servers.values() for saved in server.saves} - {0}
    settled = (edit for edit in track.edits if edit.change.time + SETTLING_TIME < instance.end)
    return (type(edit.after) is bytes and len(edit.after) in sizes for edit in settled)
