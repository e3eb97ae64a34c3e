"""Confirm the fields that `variables` has found: a field is trusted only if its values agree with the messages.

A mistake can make some messages disagree, so most agreements are enough.
"""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Sequence
from typing import Any

from labrun.labs.lab2.model.cluster import RaftCall
from labrun.labs.lab2.model.history import History
from labrun.labs.lab2.steps.instances import Instance, Roles
from labrun.labs.lab2.steps.log_indices import log_tracks
from labrun.labs.lab2.steps.match_index import acknowledged_by
from labrun.labs.lab2.variables import USUAL_NAMES, Variables
from labwatch.findings.state_index import StateIndex
from labwatch.findings.track import Track, by_key
from labwatch.messages import plainly
from labwatch.source.code import Variable

MIN_AGREEMENT = 0.9
MIN_AGREEMENT_OF_MATCH = 0.6  # a wrong matchIndex is often wrong after many replies

Test = Callable[[Instance, Track[Any]], Iterable[bool]]
"""Compares a field with each message that says something about the variable."""


def confirmed_instances(state: StateIndex[RaftCall], history: History, variables: Variables) -> list[Instance]:
    """Return the instances with the tracks of the confirmed fields; none if not even the term is confirmed."""
    instances = [Instance(state, history, variables, o) for o in list(state.changes) if o.part == "server"]
    terms = _confirm(instances, variables["term"], _is_term, combine=lambda term: 0 if term is None else term)
    if not terms:
        return []
    for instance, term in zip(instances, terms, strict=True):
        instance.term, instance.others = term, instances
    roles = _roles(instances, variables["role"])
    confirmed = {
        "vote": _confirm(instances, variables["vote"], _is_vote),
        "role": _confirm(instances, variables["role"], lambda i, track: _is_role(i, track, roles)),
        "commit": _confirm(instances, variables["commit"], _is_commit),
        "match": _confirm(instances, _match_field(variables), _is_match, MIN_AGREEMENT_OF_MATCH),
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
    instances: Sequence[Instance], field: Variable, test: Test, least: float = MIN_AGREEMENT, **options: Any
) -> list[Track[Any]]:
    """Return a field's track for each instance, or [] if the field fails the test."""
    tracks: list[Track[Any]] = [Track(instance.state, instance.owner, [field], **options) for instance in instances]
    if not field or not all(track.is_exact for track in tracks):
        return []
    if test in (_is_term, _is_commit) and not all(map(_has_only_numbers, tracks)):
        return []
    results = [fits for instance, track in zip(instances, tracks, strict=True) for fits in test(instance, track)]
    return tracks if results and sum(results) >= least * len(results) else []


def _has_only_numbers(track: Track[Any]) -> bool:
    return type(track.first) is int and all(type(track.after(change)) is int for change in track.changes)


def _is_term(instance: Instance, track: Track[Any]) -> Iterator[bool]:
    """The field has had the term of each election, and of each request that its server has accepted."""
    for term, sent in instance.candidacies.items():
        yield term in track.until(sent)
    for said in instance.history.servers[instance.me].states:
        if said.incarnation == instance.owner.incarnation and instance.state.recording.since < said.time < instance.end:
            yield said.term in track.until(said)
    for term, sent in instance.led.items():
        yield term in track.until(sent)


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
    for said in instance.history.servers[instance.me].states:
        if said.incarnation == instance.owner.incarnation and instance.state.recording.since < said.time < instance.end:
            yield said.leads == (track.at(said) == roles.leader)


def _is_commit(instance: Instance, track: Track[Any]) -> Iterator[bool]:
    """The field has had each new LeaderCommit."""
    firsts = {call.commit: call.sent for call in reversed(instance.sent) if call.commit > 0}
    return (commit in track.until(sent) for commit, sent in firsts.items())


def _match_field(variables: Variables) -> Variable:
    """A field for PrevLogIndex behaves much like matchIndex. So the name must fit, or nextIndex must be known."""
    field = variables["match"]
    is_named = field and re.fullmatch(USUAL_NAMES["match"], plainly(field[-1]))
    return field if is_named or variables["next"] else ()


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
    return list(Counter(change.variable for change in changes))


def _is_snapshot(instance: Instance, track: Track[Any]) -> Iterator[bool]:
    """The field only gets snapshots, and never becomes empty."""
    sizes = {saved.snapshot for server in instance.history.servers.values() for saved in server.saves} - {0}
    return (
        type(edit.after) is bytes and len(edit.after) in sizes
        for edit in track.edits
        if edit.change.time < instance.end - 0.05
    )
