"""Compare a field's values with the messages that say something about one of the paper's variables."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator
from typing import Any, NamedTuple

from labrun.labs.lab2.steps.instances import SETTLING_TIME, Instance, Roles
from labrun.labs.lab2.steps.match_index import acknowledged_in
from labwatch.findings.track import Track, by_key

Tracks = dict[Instance, Track[Any]]

MOST = 0.9
"""The share of messages that must agree. A mistake can make some of them disagree."""

MANY = 0.3
"""The share for an index that may have moved on before its request leaves. Another number agrees only by chance."""


class Comparison(NamedTuple):
    """A function with a result for each telling message, and the share of these results that must be True."""

    compare: Callable[[Instance, Track[Any]], Iterable[bool]]
    least: float = MOST

    def results(self, tracks: Tracks) -> list[bool]:
        return [fits for instance, track in tracks.items() for fits in self.compare(instance, track)]

    def agrees(self, tracks: Tracks) -> bool | None:
        """Return None if no message tells."""
        results = self.results(tracks)
        return sum(results) >= self.least * len(results) if results else None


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


def has_had_commits(instance: Instance, track: Track[Any]) -> Iterator[bool]:
    """The field has had each new LeaderCommit."""
    firsts = {call.commit: call.sent for call in reversed(instance.sent) if call.commit > 0}
    return (commit in track.until(sent) for commit, sent in firsts.items())


def has_commits(instance: Instance, track: Track[Any]) -> Iterator[bool]:
    """The field still has LeaderCommit when a request leaves, unlike a length or a counter."""
    return (call.commit == track.at(call.sent) for call in instance.sent if call.commit > 0)


def has_acknowledgements(instance: Instance, track: Track[Any]) -> Iterator[bool]:
    """When a leader sends a request, the field has the highest index that the receiver has acknowledged."""
    for (peer, term), calls in instance.sent_to.items():
        replies = [(call.delivered.number, acknowledged_in(call)) for call in calls if call.delivered]
        replies.sort(reverse=True)
        highest = 0
        for call in calls:
            while replies and replies[-1][0] < call.sent.number:
                highest = max(highest, replies.pop()[1])
            if highest and instance.term.at(call.sent) == term:
                yield by_key(track.at(call.sent)).get(peer) == highest


def is_by_server(instance: Instance, track: Track[Any]) -> Iterator[bool]:
    """The keys can be the numbers of the servers. In a list without the leader's own item, they are not."""
    servers = instance.history.numbers
    for edit in track.edits:
        if keys := set(by_key(edit.after)):
            yield keys <= set(servers) and (isinstance(edit.after, dict) or len(keys) == len(servers))


def has_committed_entries(instance: Instance, track: Track[Any]) -> Iterator[bool]:
    """A leader's log reaches as far as its requests say that it has committed, unlike a part of the log."""
    for call in instance.sent:
        log = track.at(call.sent)
        if log and call.kind == "append" and instance.term.at(call.sent) == call.term:
            yield log.last >= min(call.commit, call.last)


def has_snapshots(instance: Instance, track: Track[Any]) -> Iterator[bool]:
    """The field only gets snapshots, and never becomes empty."""
    sizes = {saved.snapshot for server in instance.history.servers.values() for saved in server.saves} - {0}
    settled = (edit for edit in track.edits if edit.change.time + SETTLING_TIME < instance.end)
    return (type(edit.after) is bytes and len(edit.after) in sizes for edit in settled)


OF_TERM = Comparison(has_had_terms), Comparison(has_terms, MANY), Comparison(is_number, 1)
OF_VOTE = (Comparison(has_votes),)
OF_COMMIT = Comparison(has_commits, MANY), Comparison(has_had_commits), Comparison(is_number, 1)
OF_MATCH = Comparison(has_acknowledgements, MANY), Comparison(is_by_server, 1)
OF_LOG = (Comparison(has_committed_entries, 1),)
OF_SNAPSHOT = (Comparison(has_snapshots, 1),)


def agrees(tracks: Tracks, comparisons: Iterable[Comparison]) -> bool | None:
    """Whether a field passes all comparisons. Return None if no message tells."""
    for comparison in comparisons:
        verdict = comparison.agrees(tracks)
        if not verdict:
            return verdict
    return all(track.is_exact for track in tracks.values())
