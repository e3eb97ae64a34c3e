"""Figure 2, State: the term, the vote and the log are saved before a message relies on them."""

import itertools
import math
from collections import defaultdict
from collections.abc import Callable, Iterator, Sequence
from typing import Any, NamedTuple

from labrun.labs.raft.invariants.instances import SETTLING_TIME, Log, RaftInstance
from labrun.labs.raft.invariants.match_index import highest_acknowledged
from labrun.labs.raft.invariants.wrong_step import wrong_step
from labwatch import journal as j
from labwatch.detectors.premises import has_lock
from labwatch.findings.finding import Certainty, Finding
from labwatch.findings.state_index import MAX_TRANSITION_TIME
from labwatch.findings.track import Track
from labwatch.state.recording import Change
from labwatch.wording import time_of


class UseOfVote(NamedTuple):
    """An event at which a server relies on its vote in a term."""

    event: j.Event
    term: int
    action: str  # for the finding, as in "server 1 granted its vote"
    certainty: Certainty  # of the finding, if the vote is not saved


class UseOfEntry(NamedTuple):
    """An event at which the cluster relies on a server's copy of an entry."""

    event: j.Event
    entry_index: int
    action: str  # for the finding, as in "server 1 acknowledged"


# --- votedFor ---


def vote_is_saved(server: RaftInstance) -> Iterator[Finding]:
    """A server saves votedFor and its term before it grants a vote, or leads by its own vote (Figure 2, State).

    A correct server may:
    - save a new vote first, and assign the field then;
    - save only its term, and never vote in a term that it has restored;
    - grant an unsaved vote to a server that already leads the term (`leader-as-unsaved-vote`);
    - ask for votes while it is still saving its own vote.
    """
    if _saves_votes_ahead(server) or not _saves_contain_votes(server):
        return
    for use in _uses_of_vote(server):
        vote = server.vote.at(use.event)
        has_vote_of_term = server.term.at(use.event) == use.term and type(vote) is int and vote >= 0
        if not has_vote_of_term:
            continue  # the fields do not show the vote that this event relies on

        action = f"{use.action} in term {use.term}"
        if _value_at_last_save(server, server.vote, use.event) != vote:
            vote_change = server.vote.last_change(use.event)
            yield _describe_unsaved("vote not saved", server, action, use.event, vote_change, use.certainty)
            continue
        # The last Save has the same candidate, but it may be the vote of an earlier term.
        term_change = _unsaved_change_to_term(server, use.term, use.event)
        if term_change:
            yield _describe_unsaved("term not saved", server, action, use.event, term_change, use.certainty)


def _uses_of_vote(server: RaftInstance) -> Iterator[UseOfVote]:
    """Yield the events at which a server's vote should be saved."""
    for call, _, ended in server.grants:
        if not server.history.may_have_won(call.sent.server, call.term, ended):  # or else the vote decides nothing
            yield UseOfVote(ended, call.term, "granted its vote", "proved")

    for term, first_request in server.led.items():
        yield UseOfVote(first_request, term, "acted as leader", "proved")

    # The own vote of a candidate that does not win has decided nothing, so a missing Save is only a warning.
    for term, first_request in server.candidacies.items():
        deadline = first_request.time + SETTLING_TIME
        saves_soon = any(first_request.time <= save.time <= deadline for save in server.saves)
        could_save = deadline < server.end and not server.is_stalled(first_request.time, deadline)
        if term not in server.led and could_save and not saves_soon:
            yield UseOfVote(first_request, term, "asked for votes", "warning")


def _saves_votes_ahead(server: RaftInstance) -> bool:
    """Whether every change of votedFor in the trial comes right after a Save, which may then contain the new vote.

    Unlike in `_line_saves_ahead`, a single line tells nothing, because a voter has usually just saved the new term.
    """
    for instance in server.all_instances:
        for change in instance.vote.changes:
            if not _follows_a_save(instance, change):
                return False
    return True


def _saves_contain_votes(server: RaftInstance) -> bool:
    """Whether the solution seems to save votedFor: no two Saves with the same bytes were made with different votes."""
    votes_by_digest: dict[int, set[str]] = defaultdict(set)
    for instance in server.all_instances:
        for save in instance.saves:
            votes_by_digest[save.digest].add(repr(instance.vote.at(save)))
    return all(len(votes) == 1 for votes in votes_by_digest.values())


# --- the log ---


def entries_are_saved(server: RaftInstance) -> Iterator[Finding]:
    """A follower saves entries before it acknowledges them, and a leader before it counts its own copy (Figure 2).

    A correct server may:
    - save new entries first, and assign the field then;
    - as a follower, reply before it has saved, and say in a further field of the reply how much is saved;
    - as a leader, save an entry only when it commits that entry, or commit an entry that a majority has without it.
    """
    uses: list[UseOfEntry] = []
    has_further_fields = any(exchange.call.reply.own for exchange in server.handled if exchange.call.entries)
    may_be_progress_reports = has_further_fields and not server.history.put
    if server.history.has_unexplained_successes or may_be_progress_reports:
        # The replies have fields of unknown meaning. Only a commit shows that a leader took one for an acknowledgement.
        uses += _unsafe_commits_of_leaders(server)
    else:
        uses += _acknowledgements(server)
    if not server.may_know_more:
        uses += _commits_with_own_copy(server)

    for event, index, action in uses:
        log = server.log.at(event)
        saved_log = _value_at_last_save(server, server.log, event)
        if log is None or saved_log is None or log.term(index) is None:
            continue  # the log is not confirmed, or no longer has the entry
        if saved_log.has_same_entry(index, log):
            continue
        change = _change_that_added_entry(server, index, log, event)
        if change and not _line_saves_ahead(server, change, lambda instance: instance.log):
            yield _describe_unsaved("entry not saved", server, f"{action} entry {index}", event, change)


def _acknowledgements(follower: RaftInstance) -> Iterator[UseOfEntry]:
    """Yield the last acknowledged entry of each request with entries that a follower has accepted."""
    for exchange in follower.handled:
        call = exchange.call
        is_in_term_of_request = follower.term.at(exchange.ended) == call.term
        if call.entries and exchange.is_accepted and is_in_term_of_request:
            yield UseOfEntry(exchange.ended, call.acknowledged, "acknowledged")


def _unsafe_commits_of_leaders(follower: RaftInstance) -> Iterator[UseOfEntry]:
    """Yield the other servers' commits of entries that a follower has accepted, and that no majority has saved."""
    for leader in follower.all_instances:
        if leader.me == follower.me:
            continue
        for edit in leader.commit.edits:
            index = edit.after
            log = leader.log.after(edit.change)
            event = leader.event_after(edit.change)
            if not index or log is None:
                continue
            if event.time >= follower.end:
                continue  # the follower's fields and Saves are not known at this time
            term = leader.term.after(edit.change)
            has_accepted = highest_acknowledged(leader, follower.me, term, event) >= index
            if has_accepted and not _majority_may_have_saved(leader, index, log, event):
                yield UseOfEntry(event, index, "was counted for the commit of")


def _majority_may_have_saved(leader: RaftInstance, index: int, log: Log, event: j.Event) -> bool:
    """Whether a majority may have saved the entry at an index of a leader's log, before an event.

    In doubt the answer is True: a server counts if any of its incarnations, even a later one, may have the entry.
    """
    savers = {leader.me}  # `_commits_with_own_copy` judges the leader's copy
    for instance in leader.all_instances:
        saved_log = _value_at_last_save(instance, instance.log, event)
        if saved_log is None or saved_log.has_same_entry(index, log):  # an unknown log may have the entry
            savers.add(instance.me)
    return len(savers) > leader.history.n // 2


def _commits_with_own_copy(leader: RaftInstance) -> Iterator[UseOfEntry]:
    """Yield the commits for which a leader needs its own copy of the entry, and after which it does not save soon."""
    for edit in leader.commit.edits:
        index = edit.after
        term = leader.possible_terms(edit.change)[-1]
        if not index or term not in leader.led:
            continue
        event = leader.event_after(edit.change)
        followers = [peer for peer in leader.peers if highest_acknowledged(leader, peer, term, event) >= index]
        if len(followers) > leader.history.n // 2:
            continue  # the followers alone are a majority
        could_save = not leader.is_stalled(event.time, event.time + SETTLING_TIME)
        if could_save and not _saves_within(leader, event, SETTLING_TIME):
            yield UseOfEntry(event, index, "committed")


def _change_that_added_entry(server: RaftInstance, index: int, log: Log, event: j.Event) -> Change | None:
    """Return the last change before an event that gave a server the entry which `log` has at an index."""
    for edit in reversed(server.log.edits):
        # Within a transition, the indices may be in disorder. So first find a transition that began without the entry.
        if edit.before and edit.before.has_same_entry(index, log):
            continue
        changes: Sequence[Change] = edit.changes
        for change in reversed(changes):
            if change.origin.event >= event.number:
                continue
            old_log = server.log.before(change)
            if old_log is None or not old_log.has_same_entry(index, log):
                return change
    return None


# --- currentTerm ---


def term_is_saved(server: RaftInstance) -> Iterator[Finding]:
    """A server saves currentTerm "before responding to RPCs" (Figure 2, State).

    Only a reply that grants a vote or acknowledges entries makes an unsaved term unsafe. After another reply, the
    finding is a warning, and only for the handler that has adopted the term itself.

    A correct server may save a new term first, and assign the field then.
    """
    for exchange in server.handled:
        call = exchange.call
        change = _unsaved_change_to_term(server, call.term, exchange.ended)
        if change is None:
            continue
        certainty: Certainty
        if exchange.is_promise:
            certainty = "proved"
        elif server.state.transition_of[change].handling is call:
            certainty = "warning"
        else:
            continue  # another thread has adopted the term, and may be about to save it
        action = f"answered {call.sent.method_name} in term {call.term}"
        yield _describe_unsaved("term not saved", server, action, exchange.ended, change, certainty)


def _unsaved_change_to_term(server: RaftInstance, term: int, event: j.Event) -> Change | None:
    """Return the change that has brought a server into a term, if at an event it is in this term without a Save."""
    if server.term.at(event) != term:
        return None
    if _value_at_last_save(server, server.term, event) >= term:
        return None
    change = server.term.last_change(event)
    if change is None or _line_saves_ahead(server, change, lambda instance: instance.term):
        return None
    return change


# --- the order of Saves ---


def saves_keep_their_order(server: RaftInstance) -> Iterator[Finding]:
    """No Save replaces a newer state by an older one.

    The recording does not show when a thread has encoded its state. But a thread that stalls inside Save has done so.
    """
    origins = server.state.recording.origins
    for newer, save in itertools.pairwise(server.saves):
        origin = origins[save.number]
        stalls = [stall for stall in server.state.stalls.get(origin.ident, ()) if stall.number < save.number]
        if not stalls or save.digest == newer.digest:
            continue
        stall = stalls[-1]
        is_inside_save = origins[stall.number].stack == origin.stack
        if not is_inside_save or server.state.time_since(stall.time, origin) > MAX_TRANSITION_TIME:
            continue
        for change in (*server.log.changes, *server.vote.changes, *server.term.changes):
            is_of_newer_save = change.origin.ident == origins[newer.number].ident != origin.ident
            if is_of_newer_save and stall.number <= change.origin.event < newer.number:
                yield wrong_step(
                    "older state saved",
                    f"at {time_of(save)} {server} saved its state of {time_of(stall)}, and so overwrote a change of "
                    f"{change.field} that it had saved at {time_of(newer)}",
                    "does it hold its lock from encoding the state until Save returns?",
                    rests_on=[has_lock],
                    event=save,
                    fact=next(server.state.save(save, "saved without a lock")),
                    context=[change],
                    has_effect=save is server.saves[-1] and server.crash <= server.end,
                )
                return


# --- the Saves of a server ---


def _describe_unsaved(
    kind: str, server: RaftInstance, action: str, event: j.Event, change: Change | None, certainty: Certainty = "proved"
) -> Finding:
    """Return the finding that an action relies on an unsaved change. It has an effect if a crash loses the change."""
    ends_with_crash = server.crash <= server.end
    is_lost = ends_with_crash and not _saves_within(server, event, math.inf)
    loss = f", and its crash at {server.crash:.3f} s lost the change" if is_lost else ""
    field = ".".join(change.variable) if change else "its state"
    return wrong_step(
        kind,
        f"{server} {action} at {time_of(event)} with no Save since it changed {field}{loss} (Figure 2, State)",
        event=event,
        change=change,
        context=[server.last_save(event)],
        certainty=certainty,
        has_effect=is_lost,
    )


def _value_at_last_save[T](server: RaftInstance, track: Track[T], event: j.Event) -> T:
    """Return a variable's value at the last Save before an event. Without a Save, return its value after Make."""
    save = server.last_save(event)
    return track.at(save) if save else track.first


def _saves_within(server: RaftInstance, event: j.Event, seconds: float) -> bool:
    """Whether a server saves at an event, or at most some seconds later."""
    return any(event.number <= save.number and save.time <= event.time + seconds for save in server.saves)


def _line_saves_ahead(server: RaftInstance, change: Change, track_of: Callable[[RaftInstance], Track[Any]]) -> bool:
    """Whether a change's line always runs right after a Save, which may then contain the value that the line assigns.

    `track_of` returns an instance's track of the changed variable. The same line with another caller counts as another
    line, because a Raft may save ahead in some places only.
    """
    line_and_caller = change.origin.stack[:2]
    for instance in server.all_instances:
        for other_change in track_of(instance).changes:
            if other_change.origin.stack[:2] == line_and_caller and not _follows_a_save(instance, other_change):
                return False
    return True


def _follows_a_save(server: RaftInstance, change: Change) -> bool:
    """Whether the last Save before a change comes from the same thread, at most MAX_TRANSITION_TIME earlier."""
    save = server.last_save(server.event_after(change))
    if save is None:
        return False
    is_same_thread = server.state.recording.origins[save.number].ident == change.origin.ident
    return is_same_thread and server.state.time_since(save.time, change.origin) <= MAX_TRANSITION_TIME
