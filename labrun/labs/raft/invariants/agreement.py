"""Compare a field's values with the messages that say something about one of the paper's variables."""

from collections.abc import Callable, Iterable, Iterator
from typing import Any, NamedTuple

from labrun.labs.raft.invariants.instances import SETTLING_TIME, RaftInstance, Roles
from labrun.labs.raft.invariants.match_index import acknowledged_in
from labrun.labs.raft.model.cluster import RaftCall
from labwatch import journal as j
from labwatch.findings.track import Track, by_key
from labwatch.state.recording import Change
from labwatch.state.values import Value

Tracks = dict[RaftInstance, Track[Any]]
"""The history of one field in each instance."""

ALL = 1
"""The share of checks that must pass if a single failure rules the field out."""

MOST = 0.9
"""The usual share of checks that must pass. A mistake can make some messages disagree with the right field."""

MANY = 0.3
"""The share for an index that changes before or after its message. Another number agrees only by chance."""

MIN_EVIDENCE = 3  # messages from which the lab concludes that a field disagrees
MIN_REST = 0.01  # s after a reply in which its thread may still wait for the lock


class Mismatch(NamedTuple):
    """A result of a comparison that says how a field differs from a message. It counts as False."""

    change: Change | None  # that gave the field its value
    value: Value
    expected: Value

    def __bool__(self) -> bool:
        return False


Result = bool | Mismatch


def _equals(track: Track[Any], event: j.Event, expected: Value) -> Result:
    value = track.at(event)
    return (
        True
        if value == expected and type(value) is type(expected)
        else Mismatch(track.last_change(event), value, expected)
    )


class Comparison(NamedTuple):
    """A check of a field, and the share of its results that must be True.

    `compare` yields one result for each message or value that says something about the variable.
    """

    compare: Callable[[RaftInstance, Track[Any]], Iterable[Result]]
    min_share: float = MOST

    def results(self, tracks: Tracks) -> list[Result]:
        """Return the results of all instances."""
        results: list[Result] = []
        for instance, track in tracks.items():
            results.extend(self.compare(instance, track))
        return results

    def count_agreeing(self, tracks: Tracks) -> int:
        return sum(map(bool, self.results(tracks)))

    def agrees(self, tracks: Tracks) -> bool | None:
        """Return True if enough results agree, False if the field clearly disagrees, and None if that is unclear."""
        results = self.results(tracks)
        if not results:
            return None
        share = sum(map(bool, results)) / len(results)
        if share >= self.min_share:
            return True
        if self.min_share == ALL:
            return False
        # A report tells the student of a field that disagrees. Among hundreds of short scenarios, a right field misses
        # the share in a few by chance, so False needs several messages and a wide margin.
        if len(results) >= MIN_EVIDENCE and share < self.min_share / 2:
            return False
        return None


def agrees(tracks: Tracks, comparisons: Iterable[Comparison]) -> bool | None:
    """Whether a field passes all comparisons. The first one that it does not pass decides between False and None."""
    for comparison in comparisons:
        verdict = comparison.agrees(tracks)
        if not verdict:
            return verdict
    # The invariants depend on the moment of each change, which is unknown for a change that was found later.
    return all(track.is_exact for track in tracks.values())


def first_mismatch(tracks: Tracks, comparisons: Iterable[Comparison]) -> Mismatch | None:
    """Return an example from the comparison that a field clearly fails, if possible one with a change."""
    for comparison in comparisons:
        if comparison.agrees(tracks) is False:
            mismatches = (result for result in comparison.results(tracks) if isinstance(result, Mismatch))
            return min(mismatches, key=lambda mismatch: mismatch.change is None, default=None)
    return None


def is_number(instance: RaftInstance, track: Track[Any]) -> Iterator[bool]:
    """Yield for each value of the field whether it is an int."""
    yield type(track.first) is int
    for change in track.changes:
        yield type(track.after(change)) is int


# --- currentTerm ---


def has_had_terms(instance: RaftInstance, track: Track[Any]) -> Iterator[Result]:
    """Yield for each term that the server has shown whether the field has had this term by then."""
    for term, event in _shown_terms(instance):
        yield term in track.until(event) or _equals(track, event, term)


def has_terms(instance: RaftInstance, track: Track[Any]) -> Iterator[Result]:
    """Yield for each term that the server has shown whether the field still has it, unlike a counter that passed it."""
    for term, event in _shown_terms(instance):
        yield _equals(track, event, term)


def _shown_terms(instance: RaftInstance) -> Iterator[tuple[int | None, j.Event]]:
    """Yield each term in which a server has sent requests, with one request; then each answer of GetState."""
    first_requests = instance.led | instance.candidacies
    yield from first_requests.items()
    for answer in instance.states:
        yield answer.term, answer


def has_had_terms_of_votes(instance: RaftInstance, track: Track[Any]) -> Iterator[bool]:
    """Yield for each vote that the server has granted whether the field has had the candidate's term by then."""
    for grant in instance.grants:
        yield grant.call.term in track.until(grant.ended)


# --- votedFor ---


def has_votes(instance: RaftInstance, track: Track[Any]) -> Iterator[Result]:
    """Yield for each vote that the server has granted whether the field has the candidate when the handler ends."""
    for grant in instance.grants:
        if instance.term.at(grant.ended) != grant.call.term:
            continue  # the field has the vote of another term
        yield _equals(track, grant.ended, grant.call.sent.server)


# --- the role ---


def usual_roles(tracks: Tracks) -> Roles | None:
    """Return a field's most common values when a server first asks for votes in a term, and first acts as leader.

    Return None if the trial has no candidate or no leader.
    """
    of_candidates: list[Value] = []
    of_leaders: list[Value] = []
    for instance, track in tracks.items():
        for requests, values in ((instance.candidacies, of_candidates), (instance.led, of_leaders)):
            for term, request in requests.items():
                if instance.term.at(request) == term:  # a late request says nothing about the role
                    values.append(track.at(request))
    if not of_candidates or not of_leaders:
        return None
    return Roles(candidate=max(of_candidates, key=of_candidates.count), leader=max(of_leaders, key=of_leaders.count))


def has_roles(roles: Roles, instance: RaftInstance, track: Track[Any]) -> Iterator[bool]:
    """Yield whether the field shows no leader after each granted vote, and agrees with each answer of GetState."""
    for grant in instance.grants:
        yield track.at(grant.ended) != roles.leader
    for answer in instance.states:
        field_shows_leader = track.at(answer) == roles.leader
        yield answer.leads == field_shows_leader


# --- commitIndex ---


def has_reached_commits(instance: RaftInstance, track: Track[Any]) -> Iterator[bool]:
    """Yield for each LeaderCommit whether the field had reached it when the leader first sent it.

    A leader may send less than its commitIndex, such as the receiver's matchIndex.
    """
    first_events: dict[int, j.Event] = {}
    for commit, event in _shown_commits(instance):
        first_events.setdefault(commit, event)
    for commit, first in first_events.items():
        yield commit <= max(track.until(first))


def has_commits(instance: RaftInstance, track: Track[Any]) -> Iterator[Result]:
    """Yield for each LeaderCommit whether the field had exactly this value when some request with it left.

    This tells commitIndex from a length or a counter, which reaches each LeaderCommit, too.
    """
    results: dict[int, Result] = {}  # by LeaderCommit
    for commit, event in _shown_commits(instance):
        if not results.get(commit):
            results[commit] = _equals(track, event, commit)
    yield from results.values()


def _shown_commits(instance: RaftInstance) -> list[tuple[int, j.OfServer]]:
    """Return each LeaderCommit that an instance has sent, with its request.

    Harm can end a scenario before any leader has sent one. Then the last entry on applyCh stands for it.
    """
    history = instance.history
    if history.has_sent_a_commit:
        return [(call.commit, call.sent) for call in instance.sent if call.commit > 0]
    applied = history.servers[instance.me].applied_in(instance.owner.incarnation)
    if applied and applied[-1].time < instance.end:
        return [(applied[-1].index, applied[-1])]
    return []


# --- matchIndex ---


class Acknowledgement(NamedTuple):
    """The arrival of a follower's reply at its leader."""

    time: float  # s
    last_index: int  # that the reply acknowledges; 0 for a refusal


def has_acknowledgements(instance: RaftInstance, track: Track[Any]) -> Iterator[Result]:
    """Yield for each new highest index that a peer has acknowledged whether the field has this index for the peer."""
    for item in _items_after_acknowledgements(instance, track):
        yield item.value == item.expected or item


def counts_like_acknowledgements(instance: RaftInstance, track: Track[Any]) -> Iterator[Result]:
    """Yield for each new highest index that a peer has acknowledged whether the field has a number that is no length.

    A length would be one more than the index.
    """
    for item in _items_after_acknowledgements(instance, track):
        yield (type(item.value) is int and item.value - 1 != item.expected) or item


def _items_after_acknowledgements(instance: RaftInstance, track: Track[Any]) -> Iterator[Mismatch]:
    """Yield each index that was a peer's highest for a while, with the peer's item once the leader has reacted."""
    for (peer, term), calls in instance.sent_to.items():
        rises = _rising_acknowledgements(call for call in calls if not _may_have_a_placeholder(call, instance))
        for position, rise in enumerate(rises):
            # Read the field as late as SETTLING_TIME allows, but not after a higher acknowledgement has arrived.
            moment = min(rise.time + SETTLING_TIME, instance.end)
            if position + 1 < len(rises):
                moment = min(moment, rises[position + 1].time)

            has_had_time_to_react = moment >= rise.time + MIN_REST and not instance.is_stalled(rise.time, moment)
            if has_had_time_to_react and instance.term.at_time(moment) == term:
                change = next((change for change in track.changes if rise.time <= change.time <= moment), None)
                yield Mismatch(change, by_key(track.at_time(moment)).get(peer), rise.last_index)


def _may_have_a_placeholder(call: RaftCall, instance: RaftInstance) -> bool:
    """Whether a request has one entry, which Start had not accepted in the request's term when the reply arrived.

    A heartbeat with a placeholder entry seems to reach one index further, so a length would pass for an index.
    """
    if len(call.entries) != 1 or call.delivered is None:
        return False
    took = instance.history.started.get((call.sent.server, call.last))
    return took is None or took.term != call.term or took.number > call.delivered.number


def _rising_acknowledgements(calls: Iterable[RaftCall]) -> list[Acknowledgement]:
    """Return the delivered replies that acknowledge more than all earlier ones, in the order of their arrival."""
    replies = [Acknowledgement(call.delivered.time, acknowledged_in(call)) for call in calls if call.delivered]
    rises = []
    highest = 0
    for reply in sorted(replies):
        if reply.last_index > highest:
            highest = reply.last_index
            rises.append(reply)
    return rises


def is_by_server(instance: RaftInstance, track: Track[Any]) -> Iterator[bool]:
    """Yield for each new list or dict in the field whether its keys can be the numbers of the servers."""
    servers = set(instance.history.numbers)
    for edit in track.edits:
        keys = set(by_key(edit.after))
        if not keys:
            continue
        if isinstance(edit.after, dict):
            yield keys <= servers  # a dict may leave out servers, such as the leader itself
        else:
            yield keys == servers  # in a list without the leader's own item, the positions are not the numbers


# --- the log and the snapshot ---


def has_committed_entries(instance: RaftInstance, track: Track[Any]) -> Iterator[bool]:
    """Yield for each AppendEntries and each applied entry of a leader whether its log reaches the committed index.

    This tells the whole log from a field that holds only a part of it.
    """
    for call in instance.sent:
        log = track.at(call.sent)
        is_current_append = call.kind == "append" and instance.term.at(call.sent) == call.term
        if log and is_current_append:
            yield log.last >= min(call.commit, call.last)

    # A wrong Snapshot can remove entries that are already on their way to applyCh. So stop at the first Snapshot.
    server = instance.history.servers[instance.me]
    snapshot_times = [snapshot.time for snapshot in server.made_snapshots]
    until = min([instance.end, *snapshot_times])
    for applied in server.applied_in(instance.owner.incarnation):
        log = track.at(applied)
        is_leader = instance.term.at(applied) in instance.led
        if log and applied.time < until and is_leader:
            yield log.last >= applied.index


def has_snapshots(instance: RaftInstance, track: Track[Any]) -> Iterator[bool]:
    """Yield for each new value of the field whether it is as long as a saved snapshot. An empty value never is."""
    saved_sizes = set()
    for server in instance.history.servers.values():
        for save in (*server.saves, *server.late_saves):
            if save.snapshot != 0:
                saved_sizes.add(save.snapshot)

    for edit in track.edits:
        has_had_time_to_save = edit.change.time + SETTLING_TIME < instance.end
        if has_had_time_to_save:
            yield type(edit.after) is bytes and len(edit.after) in saved_sizes


# --- the comparisons that a field must pass, in this order ---

OF_TERM = (Comparison(has_had_terms), Comparison(has_terms, MANY), Comparison(is_number, ALL))
OF_VOTE = (Comparison(has_votes),)
OF_LOG = (Comparison(has_committed_entries, ALL),)
OF_SNAPSHOT = (Comparison(has_snapshots, ALL),)

EQUALS_COMMITS = Comparison(has_commits, MANY)
OF_COMMIT = (EQUALS_COMMITS, Comparison(is_number, ALL), Comparison(has_reached_commits))

EQUALS_ACKNOWLEDGEMENTS = Comparison(has_acknowledgements, MANY)
OF_MATCH = (EQUALS_ACKNOWLEDGEMENTS, Comparison(is_by_server, ALL))
OF_PAPERS_MATCH = (Comparison(counts_like_acknowledgements, MANY), Comparison(is_by_server, ALL))
"""A wrong matchIndex can be wrong after most replies. So with this very name, it only has to count in the same way."""
