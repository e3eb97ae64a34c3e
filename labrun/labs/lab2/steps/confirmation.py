"""Confirm the fields that `variables` has found: a field is trusted only if its values agree with the messages.

A mistake can make some messages disagree, so most agreements are enough.
"""

from __future__ import annotations

import functools
import re
from collections.abc import Callable, Iterable, Iterator, Sequence
from typing import Any

from labrun.labs.lab2.model.cluster import RaftCall
from labrun.labs.lab2.model.history import History
from labrun.labs.lab2.model.message_fields import AS_IN_THE_PAPER, Numbering
from labrun.labs.lab2.steps.instances import SETTLING_TIME, Instance, Roles
from labrun.labs.lab2.steps.log_indices import log_tracks
from labrun.labs.lab2.steps.match_index import acknowledged_by
from labrun.labs.lab2.variables import USUAL_NAMES, Variables
from labwatch.findings.state_index import StateIndex
from labwatch.findings.track import Track, by_key
from labwatch.messages import plainly
from labwatch.source.code import Variable
from labwatch.state.recording import Change
from labwatch.state.values import Value

MIN_AGREEMENT = 0.9

Test = Callable[[Instance, Track[Any]], Iterable[bool]]
"""Compares a field with each message that says something about the variable."""


def readings(state: StateIndex[RaftCall], history: History, variables: Variables) -> Iterator[list[Instance]]:
    """Yield the instances with the tracks of the confirmed fields, once for each field that may be the term."""
    owners = [owner for owner, changes in state.changes.items() if owner.part == "server" and changes]
    for term in _possible_terms([Instance(state, history, variables, owner) for owner in owners]):
        reading: Variables = {**variables, "term": term}
        yield _with_tracks([Instance(state, history, reading, owner) for owner in owners], state, reading)


def _possible_terms(instances: Sequence[Instance]) -> list[Variable]:
    """The fields that fit the messages best: the one that `variables` has taken for the term, and its rivals."""
    if not instances or not _numbers(_confirm(instances, likely := instances[0].variables["term"], _is_term)):
        return []

    def agreements(field: Variable, test: Test) -> list[bool]:
        return [fits for each in instances for fits in test(each, _track(each, field, AS_IN_THE_PAPER))]

    current = agreements(likely, _is_current_term)
    least = MIN_AGREEMENT * sum(current) / len(current)
    others = (field for field in _fields_of_type(instances[0].state, int) if field != likely)
    fields = [likely, *(field for field in others if _numbers(_confirm(instances, field, _is_current_term, least)))]
    scores = {field: sum(agreements(field, _is_term) + agreements(field, _is_term_of_vote)) for field in fields}
    return [field for field in fields if scores[field] == max(scores.values())]


def _with_tracks(instances: list[Instance], state: StateIndex[RaftCall], variables: Variables) -> list[Instance]:
    _assign(instances, "term", [_track(instance, variables["term"], AS_IN_THE_PAPER) for instance in instances])
    _assign(instances, "vote", _confirm(instances, variables["vote"], _is_vote))
    of_commit = _numbering(instances, variables["commit"], _is_commit, "leadercommit")
    _assign(instances, "commit", _numbers(_confirm(instances, variables["commit"], _is_commit, numbering=of_commit)))
    _assign(instances, "log", log_tracks(instances))
    of_match = _numbering(instances, variables["match"], _is_acknowledged, "prevlogindex")
    _assign(instances, "match", _confirm_match(instances, variables, of_match))
    snapshots = (_confirm(instances, field, _is_snapshot, least=1) for field in _fields_of_type(state, bytes))
    _assign(instances, "snapshot", next(filter(None, snapshots), []))
    roles = _roles(instances, variables["role"])
    tracks = _confirm(instances, variables["role"], functools.partial(_is_role, roles)) if roles else []
    _assign(instances, "role", tracks)
    for instance in instances:
        instance.others, instance.roles = instances, roles if tracks else None
        instance.match_numbering = of_match
    return instances


def _assign(instances: Sequence[Instance], name: str, tracks: Sequence[Track[Any]]) -> None:
    """Give each instance its track of a variable. Without tracks, the variable stays unknown."""
    for instance, track in zip(instances, tracks, strict=False):
        setattr(instance, name, track)


def _as_server(instance: Instance, value: Value) -> Value:
    """Convert an index into `peers` to the server's number in the trial."""
    return value + instance.history.numbers.start if type(value) is int and value >= 0 else value


def _by_server(instance: Instance, value: Value) -> Value:
    """Give a list or dict with an item for each peer the servers' numbers in the trial as keys."""
    servers = instance.history.numbers
    if servers.start and (isinstance(value, dict) or len(by_key(value)) == len(servers)):
        return {_as_server(instance, key): item for key, item in by_key(value).items()}
    return value


def _confirm(
    instances: Sequence[Instance],
    field: Variable,
    test: Test,
    least: float = MIN_AGREEMENT,
    numbering: Numbering = AS_IN_THE_PAPER,
) -> list[Track[Any]]:
    """Return a field's track for each instance, or [] if the field fails the test."""
    tracks = [_track(instance, field, numbering) for instance in instances]
    if not field or not all(track.is_exact for track in tracks):
        return []
    results = [fits for instance, track in zip(instances, tracks, strict=True) for fits in test(instance, track)]
    return tracks if results and sum(results) >= least * len(results) else []


def _track(instance: Instance, field: Variable, numbering: Numbering) -> Track[Any]:
    """Return the track of a field whose numbers, also those in a list or dict, count in this way.

    Peers get their numbers in the trial.
    """

    def as_indices(value: Value) -> Value:
        if isinstance(value, tuple):
            return tuple(map(as_indices, value))
        if isinstance(value, dict):
            return {key: as_indices(item) for key, item in value.items()}
        return numbering.to_index(value) if type(value) is int else value

    def read(value: Value) -> Value:
        value = value if numbering == AS_IN_THE_PAPER else as_indices(value)
        return _as_server(instance, value) if field == instance.variables["vote"] else _by_server(instance, value)

    return Track(instance.state, instance.owner, [field], read)


def _numbering(instances: Sequence[Instance], field: Variable, test: Test, name: str) -> Numbering:
    """A field counts as `name` does in messages, or as Start does. In doubt, the lower indices accuse no server."""
    of_messages = instances[0].history.conventions.numbering(name)
    if of_messages.shift == 0:
        return of_messages

    def score(numbering: Numbering) -> tuple[int, int]:
        return sum(sum(test(each, _track(each, field, numbering))) for each in instances), -numbering.shift

    return max(of_messages, AS_IN_THE_PAPER, key=score)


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


def _is_current_term(instance: Instance, track: Track[Any]) -> Iterator[bool]:
    """The field still has these terms, unlike a counter that has passed them."""
    yield from (term == track.at(sent) for term, sent in (instance.led | instance.candidacies).items())
    yield from (said.term == track.at(said) for said in instance.states)


def _is_term_of_vote(instance: Instance, track: Track[Any]) -> Iterator[bool]:
    return (call.term in track.until(ended) for call, _, ended in instance.grants)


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


def _is_role(roles: Roles, instance: Instance, track: Track[Any]) -> Iterator[bool]:
    """A server is no leader after it has granted a vote, and a leader says that it leads."""
    for _, _, ended in instance.grants:
        yield track.at(ended) != roles.leader
    for said in instance.states:
        yield said.leads == (track.at(said) == roles.leader)


def _is_commit(instance: Instance, track: Track[Any]) -> Iterator[bool]:
    """The field has had each new LeaderCommit."""
    firsts = {call.commit: call.sent for call in reversed(instance.sent) if call.commit > 0}
    return (commit in track.until(sent) for commit, sent in firsts.items())


def _confirm_match(instances: Sequence[Instance], variables: Variables, numbering: Numbering) -> list[Track[Any]]:
    """A wrong matchIndex is wrong after many replies. So a field with its name only has to count as the messages do.

    A field for PrevLogIndex behaves much like matchIndex, so without that name, another field must be nextIndex.
    """
    field = variables["match"]
    is_named = field and re.fullmatch(USUAL_NAMES["match"], plainly(field[-1]))
    if is_named and (tracks := _confirm(instances, field, _counts_like_messages, 1, numbering)):
        return tracks
    return _confirm(instances, field, _is_acknowledged, 0.6, numbering) if is_named or variables["next"] else []


def _counts_like_messages(instance: Instance, track: Track[Any]) -> Iterator[bool]:
    """No index is above the highest one that the server ever sends, or that Start returns."""
    indices = [call.args.lastincludedindex or call.last for call in instance.sent]
    indices += [took.index or 0 for took in instance.history.accepted if took.server == instance.me]
    highest = max(indices, default=0)
    return (peer is not None and index <= highest for _, peer, index in _rises(instance, track))


def _is_acknowledged(instance: Instance, track: Track[Any]) -> Iterator[bool]:
    for change, peer, index in _rises(instance, track):
        term, event = instance.term.after(change), instance.event_before(change)
        yield peer is not None and index in acknowledged_by(instance, peer, term, event)


def _rises(instance: Instance, track: Track[Any]) -> Iterator[tuple[Change, int | None, int]]:
    """The new indices for peers. The peer is None if the field's keys cannot be the numbers of the servers."""
    servers = instance.history.numbers
    for edit in track.edits:
        before, after = by_key(edit.before), by_key(edit.after)
        is_by_server = set(after) <= set(servers) and (isinstance(edit.after, dict) or len(after) == len(servers))
        for key, new in after.items():
            old = before.get(key)
            if key != instance.me and type(new) is int and type(old) is int and new > max(old, 0):
                yield edit.change, key if is_by_server else None, new


def _fields_of_type(state: StateIndex[RaftCall], kind: type) -> list[Variable]:
    changes = (change for step in state.steps for change in step.changes if type(change.new) is kind)
    return list(dict.fromkeys(change.variable for change in changes))


def _is_snapshot(instance: Instance, track: Track[Any]) -> Iterator[bool]:
    """The field only gets snapshots, and never becomes empty."""
    sizes = {saved.snapshot for server in instance.history.servers.values() for saved in server.saves} - {0}
    settled = (edit for edit in track.edits if edit.change.time + SETTLING_TIME < instance.end)
    return (type(edit.after) is bytes and len(edit.after) in sizes for edit in settled)
