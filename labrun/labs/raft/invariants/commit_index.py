"""Figure 2: commitIndex rises only by a leader's word (AppendEntries, rule 5) or by counting (Leaders, rule 4)."""

from collections.abc import Iterator, Sequence
from typing import NamedTuple

from labrun.labs.raft.invariants.entries import find_leader
from labrun.labs.raft.invariants.instances import RaftInstance
from labrun.labs.raft.invariants.match_index import highest_known_match
from labrun.labs.raft.invariants.wrong_step import wrong_step
from labrun.labs.raft.model.cluster import RaftCall
from labwatch.findings.finding import Finding
from labwatch.findings.track import by_key
from labwatch.state.recording import Change


class WrongCommitWords(NamedTuple):
    """The words for a wrong commit."""

    kind: str
    reason: str  # continues the sentence "server 1 committed index 5 at 1.000 s, ..."
    question: str


def commit_has_a_reason(server: RaftInstance) -> Iterator[Finding]:
    """commitIndex rises only to an entry that is committed (Figure 2).

    A follower raises it up to LeaderCommit, over entries that match its leader's log (AppendEntries, rule 5). A leader
    raises it to an entry of its own term that a majority has (Leaders, rule 4).

    A correct server may:
    - raise commitIndex too far, and lower it again at once;
    - learn of a commit in other ways (`_highest_known_commit`, `RaftInstance.may_know_more`);
    - note LeaderCommit before it has the right entries (`_check_learned_commit`);
    - count replicas late, or commit an older entry that all servers have (`_check_counted_commit`).
    """
    if server.may_know_more:
        return
    for edit in server.commit.edits:
        change = edit.change
        final_index = server.final_value(server.commit, change) or 0
        index = min(edit.after or 0, final_index)
        if index <= (edit.before or 0):
            continue

        if index <= _highest_known_commit(server, change):
            mistake = _check_learned_commit(server, index, change)
        else:
            mistake = _check_counted_commit(server, index, change)
        if mistake:
            yield wrong_step(
                mistake.kind,
                f"{server} committed index {index} at {change.time:.3f} s, {mistake.reason}",
                mistake.question,
                event=server.event_before(change),
                change=change,
            )
            return  # later commits may build on this one


def commit_covers_the_snapshot(server: RaftInstance) -> Iterator[Finding]:
    """commitIndex does not fall below the server's snapshot, because the log no longer has those entries (section 7).

    A correct server may:
    - lower commitIndex within its log, as rule 5 of AppendEntries does if it is read literally;
    - begin with commitIndex 0 after a restart;
    - lower commitIndex too far, and raise it again at once.
    """
    for edit in server.commit.edits:
        change = edit.change
        log = server.log.before(change)
        if log is None:
            continue
        last_discarded = log.first - 1  # the first item may be an entry, or a placeholder for the snapshot
        index = server.final_value(server.commit, change) or 0
        if index < last_discarded <= (edit.before or 0):
            yield wrong_step(
                "commit index below the snapshot",
                f"{server} lowered its commit index from {edit.before} to {index} at {change.time:.3f} s, "
                "below the end of its own snapshot",
                "does it only ever raise commitIndex? A new leader's LeaderCommit can be lower than a follower's",
                event=server.event_before(change),
                change=change,
            )
            return


def _highest_known_commit(server: RaftInstance, change: Change) -> int:
    """Return the highest index that a server may know to be committed when it makes `change`, without counting.

    The bound is generous, because a commit beyond it may be reported as a wrong step. If a message has a field that the
    paper lacks (`says_more`), this field may pass on what any server has committed.
    """
    now = change.origin.event
    own_commit = _highest_commit_so_far(server.all_incarnations(), change)
    cluster_commit = _highest_commit_so_far(server.all_instances, change)
    indices = [own_commit]

    for request in server.received:
        if request.began and request.began.number <= now:
            indices.append(request.commit)
            indices.append(request.args.lastincludedindex or 0)  # a snapshot has only committed entries
            is_unclear = request.args.says_more or (request.kind != "vote" and request.is_unreadable)
            indices.append(cluster_commit if is_unclear else 0)

    # With three servers, a follower and its leader are a majority, so a handler may commit its request's entries.
    current_request = server.state.transition_of[change].handling
    if current_request and server.history.n <= 3:
        indices.append(current_request.last)

    for call in server.sent:
        is_answered = call.delivered and call.delivered.number <= now
        if is_answered and call.reply.says_more:
            indices += _commits_in_extra_fields(call, cluster_commit)
    return max(indices)


def _commits_in_extra_fields(call: RaftCall, cluster_commit: int) -> Iterator[int]:
    """Yield the highest commit that each set field of a reply may pass on, for the fields that the paper lacks."""
    for value in call.reply.own:
        if not value:
            continue
        if type(value) is int:
            yield min(cluster_commit, value + 1)  # the field may count entries from 0
        else:
            yield cluster_commit


def _highest_commit_so_far(instances: Sequence[RaftInstance], change: Change) -> int:
    """Return the highest commitIndex that any of some instances has had before a change."""
    highest_indices = []
    for instance in instances:
        if instance.start_time > change.time:
            continue
        # `until` ends at the last event, so it lacks the value that was assigned between that event and the change.
        values = [*instance.commit.until(instance.event_before(change)), instance.commit.before(change)]
        indices = [value for value in values if value]
        highest_indices.append(max(indices, default=0))
    return max(highest_indices)


def _check_learned_commit(server: RaftInstance, index: int, change: Change) -> WrongCommitWords | None:
    """Check that a server has its leader's entry at an index which it knows to be committed.

    A correct follower may note LeaderCommit early, and replace a conflicting entry before it applies anything. So the
    commit is wrong only if the follower goes on to apply the conflicting entry.
    """
    applied = server.history.put.get(index, {}).get(server.me)
    if applied is None:
        return None
    is_result_of_commit = applied.number > change.origin.event and server.state.owner_of(applied) == server.owner
    if not is_result_of_commit:
        return None

    log_at_commit = server.log.after(change)
    log_at_apply = server.log.at(applied)
    newest_term = server.possible_terms(change)[-1]
    leader = find_leader(server, newest_term, change)
    if log_at_commit is None or log_at_apply is None or leader is None:
        return None
    if index <= max(log_at_commit.first, log_at_apply.first, leader.log.first):
        return None  # one log may have only a snapshot or a placeholder there

    own_term = log_at_commit.term(index)
    leaders_term = leader.log.term(index)
    if own_term is None or leaders_term is None or own_term == leaders_term:
        return None
    if log_at_apply.term(index) != own_term:
        return None  # the follower has replaced the entry in time
    return WrongCommitWords(
        "commits another entry",
        f"where it has an entry of term {own_term!r}, and its leader, {leader.instance}, one of term {leaders_term!r}",
        "does it check the log and remove conflicts first, and commit at most the request's last entry?",
    )


def _check_counted_commit(server: RaftInstance, index: int, change: Change) -> WrongCommitWords | None:
    """Check a commit that no message has announced, so that the server must have counted the replicas as leader."""
    if not server.peers:
        return None  # a single server is its own majority

    # A leader may count after it has stepped down, so each term that the server has led so far may justify the commit.
    event = server.event_before(change)
    matches_by_term: dict[int, list[float]] = {}  # for each peer, the highest index that it may be known to have
    for led_term, first_request in server.led.items():
        if first_request.number <= event.number:
            matches_by_term[led_term] = [highest_known_match(server, peer, led_term, event) for peer in server.peers]
    for led_term, matches in matches_by_term.items():
        if _may_commit_by_counting(server, index, change, led_term, matches):
            return None

    term = server.term.after(change)
    if term in matches_by_term:
        return _describe_wrong_count(server, index, change, matches_by_term[term])

    has_role_of_leader = server.roles is not None and server.role.after(change) == server.roles.leader
    if term in server.led or has_role_of_leader:
        return None  # it has just won and sent nothing yet; an old matchIndex has its own invariant
    return WrongCommitWords(
        "follower commits",
        "above every LeaderCommit that it had received",
        "does a follower commit only up to LeaderCommit, without counting replicas?",
    )


def _may_commit_by_counting(server: RaftInstance, index: int, change: Change, term: int, matches: list[float]) -> bool:
    """Whether the leader of `term` may commit an index, if its peers have its log up to the indices in `matches`."""
    if index <= min(matches) and term == server.term.after(change):
        return True  # all servers have the entry, so it may be of an older term (5.4.2; `commits-what-all-have`)

    followers_needed = server.history.n // 2  # together with the leader, these are a majority
    highest_first = sorted(matches, reverse=True)
    majority_index = highest_first[followers_needed - 1]
    if index > majority_index:
        return False

    # The last entry that a majority has must be of the leader's term. It commits all entries before it.
    log = server.log.after(change)
    if log is None:
        return True  # the log is not confirmed, so the entry's term is unknown
    entry_term = log.term(int(min(majority_index, log.last)))
    return entry_term is None or entry_term == term


def _describe_wrong_count(
    server: RaftInstance, index: int, change: Change, matches: list[float]
) -> WrongCommitWords | None:
    """Say why a leader must not commit an index. Return None if its count was right for the values in matchIndex."""
    group_size = server.history.n
    copies = _count_copies(index, matches)
    log = server.log.after(change)
    if log and copies > group_size // 2:
        term = server.term.after(change)
        return WrongCommitWords(
            "commits an older entry",
            f"an entry of term {log.term(index)!r}, by counting replicas as leader of term {term} (Figure 8)",
            "does it count replicas only for entries of its own term?",
        )

    match_field = by_key(server.match.after(change))
    believed_matches: list[float] = []
    for peer in server.peers:
        value = match_field.get(peer)
        if type(value) is int:
            believed_matches.append(value)
    if _count_copies(index, believed_matches) > copies:
        return None  # matchIndex is too high, which has its own invariant
    return WrongCommitWords(
        "commits without a majority",
        f"when it knew of {copies} of {group_size} copies",
        "does it wait for more than half?",
    )


def _count_copies(index: int, matches: list[float]) -> int:
    """Count the copies of an entry: the leader's own one, and one for each peer whose match reaches the index."""
    peers_with_entry = [match for match in matches if match >= index]
    return 1 + len(peers_with_entry)
