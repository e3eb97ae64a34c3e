"""Figure 2: commitIndex rises only by a leader's word (AppendEntries, rule 5) or by counting (Leaders, rule 4)."""

from __future__ import annotations

from collections.abc import Iterator

from labrun.labs.lab2.invariants.entries import leader_with_log
from labrun.labs.lab2.invariants.instances import Instance
from labrun.labs.lab2.invariants.match_index import may_know_of
from labrun.labs.lab2.invariants.wrong_step import wrong_step
from labwatch.findings.finding import Finding
from labwatch.findings.track import by_key
from labwatch.state.recording import Change

Trouble = tuple[str, str, str]  # the kind of a wrong step, the end of its sentence, and a question


def commit_has_a_reason(server: Instance) -> Iterator[Finding]:
    if server.may_know_more:
        return
    for edit in server.commit.edits:
        change, index = edit.change, min(edit.after or 0, server.final_value(server.commit, edit.change) or 0)
        if index <= (edit.before or 0):
            continue
        if index <= _highest_known_commit(server, change):
            trouble = _check_entry(server, index, change)
        else:
            trouble = _check_count(server, index, change)
        if trouble:
            kind, why, question = trouble
            said = f"{server} committed index {index} at {change.time:.3f} s, {why}"
            yield wrong_step(kind, said, question, event=server.event_before(change), change=change)
            return  # later commits may build on this one


def _highest_known_commit(server: Instance, change: Change) -> int:
    """Return the highest index that a server may know to be committed when it makes `change`.

    The bound is generous, because a commit beyond it is reported as a wrong step. If a message has a field that the
    paper lacks (`says_more`), this field may pass on what any server has committed.
    """
    now = change.origin.event
    commits = list(_highest_commits(server, change))
    cluster_commit = max(index for _, index in commits)
    indices = [index for me, index in commits if me == server.me]

    for call in server.received:
        if call.began and call.began.number <= now:
            is_unclear = call.args.says_more or (call.kind != "vote" and call.is_unreadable)
            indices.append(call.commit)
            indices.append(call.args.lastincludedindex or 0)
            indices.append(cluster_commit if is_unclear else 0)

    # With three servers, a follower and its leader are a majority, so a handler may commit its request's entries
    request = server.state.transition_of[change].handling
    if request and server.history.n <= 3:
        indices.append(request.last)

    for call in server.sent:
        is_answered = call.delivered and call.delivered.number <= now
        if is_answered and call.reply.says_more:
            for value in filter(None, call.reply.own):
                if type(value) is int:
                    indices.append(min(cluster_commit, value + 1))  # the field may count entries from 0
                else:
                    indices.append(cluster_commit)
    return max(indices)


def _highest_commits(server: Instance, change: Change) -> Iterator[tuple[int, int]]:
    """For each instance that has started before a change: its server's number, and its highest commitIndex so far."""
    event = server.event_before(change)
    for instance in server.all_instances:
        first_change = server.state.changes[instance.owner][0]
        if first_change.time <= change.time:
            indices = [instance.commit.before(change), *instance.commit.until(event)]
            yield instance.me, max(filter(None, indices), default=0)


def _check_entry(server: Instance, index: int, change: Change) -> Trouble | None:
    """A follower may note LeaderCommit early. That is wrong only if it applies an entry that its leader lacks."""
    applied = server.history.put.get(index, {}).get(server.me)
    if applied is None or applied.number <= change.origin.event or server.state.owner_of(applied) != server.owner:
        return None
    log, later = server.log.after(change), server.log.at(applied)
    leader, of_leader = leader_with_log(server, server.possible_terms(change)[-1], change)
    if not (log and later and of_leader) or index <= max(log.first, later.first, of_leader.first):
        return None
    own, other = log.term(index), of_leader.term(index)
    if None in (own, other) or own == other or own != later.term(index):
        return None
    return (
        "commits another entry",
        f"where it has an entry of term {own!r}, and its leader, {leader}, one of term {other!r}",
        "does it check the log and remove conflicts first, and commit at most the request's last entry?",
    )


def _check_count(server: Instance, index: int, change: Change) -> Trouble | None:
    """A leader may count after it has stepped down, and may commit an older entry that all servers have (5.4.2)."""
    event, log, n = server.event_before(change), server.log.after(change), server.history.n
    peers = [peer for peer in server.history.numbers if peer != server.me]
    terms = [term for term, sent in server.led.items() if sent.number <= event.number]
    if not peers:
        return None
    has = {term: sorted(may_know_of(server, peer, term, event) for peer in peers) for term in terms}
    for term, indices in has.items():
        highest = indices[-(n // 2)]
        last_term = log.term(int(min(highest, log.last))) if log else None
        is_everywhere = index <= indices[0] and term == server.term.after(change)
        if is_everywhere or (index <= highest and last_term in (None, term)):
            return None
    term = server.term.after(change)
    if term not in has:
        if term in server.led or (server.roles and server.role.after(change) == server.roles.leader):
            return None  # it has just won, and matchIndex has its own invariant
        return (
            "follower commits",
            "above every LeaderCommit that it had received",
            "does a follower commit only up to LeaderCommit, without counting replicas?",
        )
    copies = 1 + sum(index <= each for each in has[term])
    if log and copies > n // 2:
        return (
            "commits an older entry",
            f"an entry of term {log.term(index)!r}, by counting replicas as leader of term {term} (Figure 8)",
            "does it count replicas only for entries of its own term?",
        )
    matches = by_key(server.match.after(change))
    if 1 + sum(type(match := matches.get(peer)) is int and index <= match for peer in peers) > copies:
        return None  # matchIndex is wrong
    return "commits without a majority", f"when it knew of {copies} of {n} copies", "does it wait for more than half?"
