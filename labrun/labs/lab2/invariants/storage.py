"""Figure 2, State: the term, the vote and the log are saved before a message relies on them."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Iterator, Sequence
from typing import Any, TypeVar

from labrpc.harness.wording import time_of
from labrun.labs.lab2.invariants.instances import SETTLING_TIME, Instance, Log
from labrun.labs.lab2.invariants.match_index import acknowledged_by
from labrun.labs.lab2.invariants.wrong_step import wrong_step
from labwatch import journal as j
from labwatch.findings.finding import Certainty, Finding
from labwatch.findings.state_index import MAX_TRANSITION_TIME
from labwatch.findings.track import Track
from labwatch.state.recording import Change

T = TypeVar("T")


def vote_is_saved(server: Instance) -> Iterator[Finding]:
    """A candidate may ask for votes while it saves its own one, but it must have saved that before it leads."""
    if all(_follows_a_save(each, c) for each in server.all_instances for c in each.vote.changes):
        return  # a single line tells nothing, because a voter has usually just saved the new term
    if not _saves_contain_votes(server):
        return
    uses: list[tuple[j.Event, int, str, Certainty]] = []
    for call, _, ended in server.grants:
        if not server.history.may_have_won(call.sent.server, call.term, ended):
            uses.append((ended, call.term, "granted its vote", "proved"))
    uses += [(sent, term, "acted as leader", "proved") for term, sent in server.led.items()]
    for term, sent in server.candidacies.items():
        saves_soon = any(sent.time <= saved.time <= sent.time + SETTLING_TIME for saved in server.saves)
        if term not in server.led and not saves_soon and sent.time + SETTLING_TIME < server.end:
            uses.append((sent, term, "asked for votes", "warning"))
    for event, term, act, certainty in uses:
        vote = server.vote.at(event)
        if server.term.at(event) != term or type(vote) is not int or vote < 0:
            continue
        if _saved(server, server.vote, event) != vote:
            kind, change = "vote not saved", server.vote.last_change(event)
        elif change := _unsaved_term(server, term, event):
            kind = "term not saved"
        else:
            continue
        yield _unsaved(kind, server, f"{act} in term {term}", event, change, certainty)


def entries_are_saved(server: Instance) -> Iterator[Finding]:
    """A follower saves entries before it acknowledges them, and a leader before it counts its own copy.

    If a reply has fields of unknown meaning, only a commit shows that the leader took it for an acknowledgement.
    """
    uses: list[tuple[j.Event, int, str]] = []
    if not server.history.has_unexplained_successes:
        accepted = (e for e in server.handled if e.is_accepted and server.term.at(e.ended) == e.call.term)
        uses += [(ended, call.acknowledged, "acknowledged") for call, _, ended in accepted if call.entries]
    else:
        uses += [(event, index, "was counted for the commit of") for event, index in _unsafe_commits(server)]
    for edit in () if server.may_know_more else server.commit.edits:
        event, term = _event_after(edit.change), server.possible_terms(edit.change)[-1]
        counts_itself = edit.after and _copies(server, term, edit.after, event) <= server.history.n // 2
        if edit.after and term in server.led and counts_itself and not _saves_after(server, event, SETTLING_TIME):
            uses.append((event, edit.after, "committed"))
    for event, index, act in uses:
        log, saved = server.log.at(event), _saved(server, server.log, event)
        if not log or not saved or log.term(index) is None or saved.has_same_entry(index, log):
            continue
        change = _adding(server, index, log, event)
        if change and not _is_saved_ahead(server, change, lambda each: each.log):
            yield _unsaved("entry not saved", server, f"{act} entry {index}", event, change)


def _unsafe_commits(server: Instance) -> Iterator[tuple[j.Event, int]]:
    """The commits of entries that this follower has accepted, and that too few followers have saved."""
    for leader in (other for other in server.all_instances if other.me != server.me):
        for edit in leader.commit.edits:
            event, index, log = _event_after(edit.change), edit.after, leader.log.after(edit.change)
            accepted = acknowledged_by(leader, server.me, leader.term.after(edit.change), event)
            if index and log and event.time < server.end and max(accepted, default=0) >= index:
                savers = {each.me for each in server.all_instances if _may_have_saved(each, index, log, event)}
                if len({leader.me, *savers}) <= server.history.n // 2:
                    yield event, index


def _may_have_saved(server: Instance, index: int, log: Log, event: j.Event) -> bool:
    saved = _saved(server, server.log, event)
    return saved is None or saved.has_same_entry(index, log)


def term_is_saved(server: Instance) -> Iterator[Finding]:
    """A handler saves the term that it adopts before it replies. Only a vote or entries make this unsafe."""
    for exchange in server.handled:
        call, _, ended = exchange
        change = _unsaved_term(server, call.term, ended)
        relies = exchange.is_accepted and (call.asks_for_vote or bool(call.entries))
        if change and (relies or server.state.transition_of[change].handling is call):
            act = f"answered {call.sent.method_name} in term {call.term}"
            yield _unsaved("term not saved", server, act, ended, change, "proved" if relies else "warning")


def _unsaved_term(server: Instance, term: int, event: j.Event) -> Change | None:
    """The change that has brought a server into a term, if it is in this term at an event and has not saved it."""
    if server.term.at(event) != term or _saved(server, server.term, event) >= term:
        return None
    change = server.term.last_change(event)
    return change if change and not _is_saved_ahead(server, change, lambda each: each.term) else None


def _unsaved(
    kind: str, server: Instance, act: str, event: j.Event, change: Change | None, certainty: Certainty = "proved"
) -> Finding:
    is_lost = server.crash <= server.end and not _saves_after(server, event, server.end)
    crash = f", and its crash at {server.crash:.3f} s lost the change" if is_lost else ""
    field = ".".join(change.variable) if change else "its state"
    return wrong_step(
        kind,
        f"{server} {act} at {time_of(event)} with no Save since it changed {field}{crash} (Figure 2, State)",
        event=event,
        change=change,
        context=[server.last_save(event)],
        certainty=certainty,
        has_effect=is_lost,
    )


def _saved(server: Instance, track: Track[T], event: j.Event) -> T:
    """The value of a variable at the last Save before an event."""
    saved = server.last_save(event)
    return track.at(saved) if saved else track.first


def _saves_after(server: Instance, event: j.Event, seconds: float) -> bool:
    return any(event.number <= saved.number and saved.time <= event.time + seconds for saved in server.saves)


def _adding(server: Instance, index: int, log: Log, event: j.Event) -> Change | None:
    """The last change before an event that gave the log an entry. Indices may be in disorder within a transition."""
    for edit in reversed(server.log.edits):
        if edit.before and edit.before.has_same_entry(index, log):
            continue
        changes: Sequence[Change] = edit.changes
        for change in reversed(changes):
            if change.origin.event >= event.number:
                continue
            old_log = server.log.before(change)
            had_entry = old_log and old_log.has_same_entry(index, log)
            if not had_entry:
                return change
    return None


def _copies(server: Instance, term: int, index: int, event: j.Event) -> int:
    """The number of followers that have acknowledged an index to a leader."""
    peers = (peer for peer in server.history.numbers if peer != server.me)
    return sum(max(acknowledged_by(server, peer, term, event), default=0) >= index for peer in peers)


def _is_saved_ahead(server: Instance, change: Change, track_of: Callable[[Instance], Track[Any]]) -> bool:
    """Whether a change's line always runs right after a Save, which may then contain the value that it assigns."""
    place = change.origin.stack[:2]
    changes = (
        (each, c) for each in server.all_instances for c in track_of(each).changes if c.origin.stack[:2] == place
    )
    return all(_follows_a_save(each, c) for each, c in changes)


def _follows_a_save(server: Instance, change: Change) -> bool:
    saved = server.last_save(_event_after(change))
    if saved is None:
        return False
    is_own = server.state.recording.origins[saved.number].ident == change.origin.ident
    return is_own and change.time <= saved.time + MAX_TRANSITION_TIME


def _event_after(change: Change) -> j.Event:
    """A stand-in for the next event, at the time of the change."""
    return j.Event(change.origin.event + 1, change.time)


def _saves_contain_votes(server: Instance) -> bool:
    """Whether different votes give different Saves. A Raft may save only the term, and not vote in it again."""
    votes: dict[int, set[str]] = defaultdict(set)  # by digest
    for other in server.all_instances:
        for saved in other.saves:
            votes[saved.digest].add(repr(other.vote.at(saved)))
    return all(len(each) == 1 for each in votes.values())
