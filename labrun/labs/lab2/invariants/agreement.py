"""Compare a field's values with the messages that say something about one of the paper's variables."""

from __future__ import annotations

import itertools
from collections.abc import Callable, Iterable, Iterator
from typing import Any, NamedTuple

from labrun.labs.lab2.invariants.instances import SETTLING_TIME, Instance, Roles
from labrun.labs.lab2.invariants.match_index import acknowledged_in
from labwatch.findings.track import Track, by_key
from labwatch.state.values import Value

Tracks = dict[Instance, Track[Any]]

MOST = 0.9
"""The share of messages that must agree. A mistake can make some of them disagree."""

MANY = 0.3
"""The share for an index that changes before or after its message. Another number agrees only by chance."""

MIN_EVIDENCE = 3  # messages from which the lab concludes that a field disagrees
MIN_REST = 0.01  # s after a reply in which its thread may still wait for the lock


class Comparison(NamedTuple):
    """A function with a result for each telling message, and the share of these results that must be True."""

    compare: Callable[[Instance, Track[Any]], Iterable[bool]]
    least: float = MOST

    def results(self, tracks: Tracks) -> list[bool]:
        return [fits for instance, track in tracks.items() for fits in self.compare(instance, track)]

    def agrees(self, tracks: Tracks) -> bool | None:
        """Return None if the messages do not tell. Among hundreds of short scenarios, a few disagree by chance."""
        results = self.results(tracks)
        if not results:
            return None
        share = sum(results) / len(results)
        if share >= self.least:
            return True
        is_clear = self.least == 1 or (len(results) >= MIN_EVIDENCE and share < self.least / 2)
        return False if is_clear else None


def is_number(instance: Instance, track: Track[Any]) -> Iterator[bool]:
    return (type(value) is int for value in (track.first, *map(track.after, track.changes)))


def has_had_terms(instance: Instance, track: Track[Any]) -> Iterator[bool]:
    """The field has had each term in which its server has sent requests, or that GetState has returned."""
    for term, sent in (instance.led | instance.candidacies).items():
        yield term in track.until(sent)
    for answer in instance.states:
        yield answer.term in track.until(answer)


def has_terms(instance: Instance, track: Track[Any]) -> Iterator[bool]:
    """The field still has these terms, unlike a counter that has passed them."""
    for term, sent in (instance.led | instance.candidacies).items():
        yield term == track.at(sent)
    for answer in instance.states:
        yield answer.term == track.at(answer)


def has_had_terms_of_votes(instance: Instance, track: Track[Any]) -> Iterator[bool]:
    return (call.term in track.until(ended) for call, _, ended in instance.grants)


def has_votes(instance: Instance, track: Track[Any]) -> Iterator[bool]:
    for call, _, ended in instance.grants:
        if instance.term.at(ended) == call.term:
            vote = track.at(ended)
            yield type(vote) is int and vote == call.sent.server


def usual_roles(tracks: Tracks) -> Roles | None:
    """The usual values of a field when a server first asks for votes in a term, and when it first acts as leader."""
    candidates = [track.at(sent) for instance, track in tracks.items() for sent in instance.candidacies.values()]
    leaders = [track.at(sent) for instance, track in tracks.items() for sent in instance.led.values()]
    if not candidates or not leaders:
        return None
    return Roles(max(candidates, key=candidates.count), max(leaders, key=leaders.count))


def has_roles(roles: Roles, instance: Instance, track: Track[Any]) -> Iterator[bool]:
    """A server is no leader after it has granted a vote, and a leader says that it leads."""
    for _, _, ended in instance.grants:
        yield track.at(ended) != roles.leader
    for answer in instance.states:
        yield answer.leads == (track.at(answer) == roles.leader)


def has_reached_commits(instance: Instance, track: Track[Any]) -> Iterator[bool]:
    """The field has reached each new LeaderCommit. A leader may send less, such as the receiver's matchIndex."""
    firsts = {call.commit: call.sent for call in reversed(instance.sent) if call.commit > 0}
    return (commit <= max(track.until(sent)) for commit, sent in firsts.items())


def has_commits(instance: Instance, track: Track[Any]) -> Iterator[bool]:
    """The field has each LeaderCommit when one of the requests with it leaves, unlike a length or a counter."""
    requests = [call for call in instance.sent if call.commit > 0]
    matched = {call.commit for call in requests if call.commit == track.at(call.sent)}
    return (commit in matched for commit in {call.commit for call in requests})


def has_acknowledgements(instance: Instance, track: Track[Any]) -> Iterator[bool]:
    """The field has the highest index that each peer has acknowledged."""
    return (value == index for index, value in _values_by_acknowledgement(instance, track))


def counts_like_acknowledgements(instance: Instance, track: Track[Any]) -> Iterator[bool]:
    """The field is no length, which would be one more than this index."""
    return (type(value) is int and value != index + 1 for index, value in _values_by_acknowledgement(instance, track))


def _values_by_acknowledgement(instance: Instance, track: Track[Any]) -> Iterator[tuple[int, Value]]:
    """Yield each index that was a peer's highest for a while, with the peer's item once the leader has reacted."""
    for (peer, term), calls in instance.sent_to.items():
        replies = sorted((call.delivered.time, acknowledged_in(call)) for call in calls if call.delivered)
        arrivals: dict[int, float] = {}  # by index
        highest = 0
        for time, index in replies:
            if index > highest:
                highest = index
                arrivals[index] = time
        periods = itertools.pairwise([*arrivals.values(), instance.end])
        for index, (start, end) in zip(arrivals, periods, strict=True):
            moment = min(start + SETTLING_TIME, end, instance.end)
            if moment >= start + MIN_REST and instance.term.at_time(moment) == term:
                yield index, by_key(track.at_time(moment)).get(peer)


def is_by_server(instance: Instance, track: Track[Any]) -> Iterator[bool]:
    """The keys can be the numbers of the servers. In a list without the leader's own item, they are not."""
    servers = instance.history.numbers
    for edit in track.edits:
        if keys := set(by_key(edit.after)):
            yield keys <= set(servers) and (isinstance(edit.after, dict) or len(keys) == len(servers))


def has_committed_entries(instance: Instance, track: Track[Any]) -> Iterator[bool]:
    """A leader's log reaches as far as the leader has committed or applied, unlike a part of the log."""
    for call in instance.sent:
        log = track.at(call.sent)
        if log and call.kind == "append" and instance.term.at(call.sent) == call.term:
            yield log.last >= min(call.commit, call.last)
    server = instance.history.servers[instance.me]
    # A wrong Snapshot can remove entries that are already on their way to applyCh.
    until = min([instance.end, *(snapshot.time for snapshot in server.made_snapshots)])
    for applied in server.applied_in(instance.owner.incarnation):
        log = track.at(applied)
        if log and applied.time < until and instance.term.at(applied) in instance.led:
            yield log.last >= applied.index


def has_snapshots(instance: Instance, track: Track[Any]) -> Iterator[bool]:
    """The field only gets snapshots, and never becomes empty."""
    servers = instance.history.servers.values()
    sizes = {saved.snapshot for server in servers for saved in (*server.saves, *server.late_saves)} - {0}
    settled = (edit for edit in track.edits if edit.change.time + SETTLING_TIME < instance.end)
    return (type(edit.after) is bytes and len(edit.after) in sizes for edit in settled)


OF_TERM = Comparison(has_had_terms), Comparison(has_terms, MANY), Comparison(is_number, 1)
OF_VOTE = (Comparison(has_votes),)
OF_COMMIT = Comparison(has_commits, MANY), Comparison(is_number, 1), Comparison(has_reached_commits)
OF_MATCH = Comparison(has_acknowledgements, MANY), Comparison(is_by_server, 1)
OF_PAPERS_MATCH = Comparison(counts_like_acknowledgements, MANY), Comparison(is_by_server, 1)
"""A wrong matchIndex can be wrong after most replies. So with this very name, it only has to count in the same way."""
OF_LOG = (Comparison(has_committed_entries, 1),)
OF_SNAPSHOT = (Comparison(has_snapshots, 1),)


def agrees(tracks: Tracks, comparisons: Iterable[Comparison]) -> bool | None:
    """Whether a field passes all comparisons. Return None if the messages do not tell."""
    for comparison in comparisons:
        verdict = comparison.agrees(tracks)
        if not verdict:
            return verdict
    return all(track.is_exact for track in tracks.values())
