"""Only the leader of a term creates its entries, and Start says where it has put its command (Figure 2, Leaders)."""

from collections import Counter
from collections.abc import Iterator
from typing import NamedTuple

from labrun.labs.raft.invariants import refutation
from labrun.labs.raft.invariants.instances import SETTLING_TIME, Log, RaftInstance, commands_differ
from labrun.labs.raft.invariants.wrong_step import wrong_step
from labwatch.findings.finding import Finding
from labwatch.findings.handlers import answer_to_harness
from labwatch.state.recording import Change
from labwatch.wording import time_of


class Creation(NamedTuple):
    """A transition that has appended one entry which no other server has sent."""

    change: Change
    term: int  # of the entry
    before: Log
    after: Log
    is_in_start: bool


def only_the_leader_creates_entries(server: RaftInstance) -> Iterator[Finding]:
    """A new entry has the term in which its server leads.

    If its log is still the one with which it has led, a correct server may append an entry of that term a little late:
    - With separate locks for the log and for the term, it may lose its office while Start holds the lock of the log.
    - Start may only reserve an index, and leave the entry to another thread.
    """
    for change, term, before, after, is_in_start in _creations(server):
        refuted = ""
        if _has_led(server, term, change):
            if server.term.before(change) == term:
                continue
            has_same_log = before in server.logs_in(term, server.event_after(change))
            has_just_left = server.term.at_time(change.time - SETTLING_TIME) <= term
            may_be_late = has_just_left or not is_in_start  # the two cases above
            if has_same_log and may_be_late:
                continue
            circumstance = f"it was already in term {server.term.before(change)}"
        else:
            circumstance = "it did not lead that term"
            refuted = refutation.of_not_leading(server, term)
        now = server.event_after(change)
        yield wrong_step(
            "creates an entry without leading",
            f"at {change.time:.3f} s {server} created entry {after.last} with term {term}, although {circumstance}",
            "does it check its role, read its term and append the entry in one critical section?",
            event=server.event_before(change),
            change=change,
            context=[server.role.last_change(now), server.term.last_change(now)],
            refutation=refuted,
        )


def _has_led(server: RaftInstance, term: int, change: Change) -> bool:
    """Whether a server may have become the leader of a term before a change."""
    if server.roles is None:
        return server.may_have_asked_for_votes(term)
    last_change = server.state.transition_of[change].changes[-1]  # a new leader may first append, and then take office
    if (server.term.after(last_change), server.role.after(last_change)) == (term, server.roles.leader):
        return True
    victories = [edit.change for edit in server.role.edits if edit.after == server.roles.leader]
    return any(server.term.after(victory) == term and victory.time <= change.time for victory in victories)


def start_returns_its_entry(server: RaftInstance) -> Iterator[Finding]:
    """Start returns the index and the term of the entry that it has created.

    A correct Start may leave the entry to another thread, and may append the commands of other calls. Its index
    is lower than the entry's if the Raft hides no-ops from its service, but then no two calls return the same one.
    """
    origins = server.state.recording.origins
    creations = [creation for creation in _creations(server) if creation.is_in_start]
    answers = Counter((took.index, took.term) for took in server.commands)
    for took in server.commands:
        thread = origins[took.number].ident
        own = []
        for creation in creations:
            if creation.change.origin.event >= took.number:
                break
            if creation.change.origin.ident == thread:
                own.append(creation)
        for creation in own:
            creations.remove(creation)
        if len(own) != 1 or took.index is None:
            continue
        change, term, _, log, _ = own[0]
        may_hide_entries = 0 < took.index < log.last and answers[took.index, took.term] == 1
        has_right_index = took.index == log.last or may_hide_entries
        if took.term == term and has_right_index:
            continue
        if commands_differ(took.command, server.command_in(log, log.last)):
            continue
        question = "does it compute both in the critical section in which it appends the entry?"
        if log.first > 1 and took.index <= len(log.items):
            question = "does the index count the entries in the snapshot?"
        yield wrong_step(
            "Start returns another entry",
            f"Start of {server} created entry {log.last} with term {term}, and at {time_of(took)} returned index "
            f"{took.index} and term {took.term}",
            question,
            event=took,
            fact=next(answer_to_harness(server.state, took, "Start"), None),
            line=server.state.source.head("Start"),
            context=[change],
        )


def _creations(server: RaftInstance) -> Iterator[Creation]:
    if not server.peers or server.state.recording.since:
        return  # the lab sees no election, or not all of them
    for edit in server.log.edits:
        before, after = edit.before, edit.after
        if before is None or after is None or (after.first, after.last) != (before.first, before.last + 1):
            continue
        term = after.term(after.last)
        if edit.transition.handling or type(term) is not int:
            continue
        # An event loop with a backlog may run Start and a handler in one transition.
        is_in_start = any(line.function == "Start" for line in edit.change.origin.stack)
        if is_in_start or not _may_be_a_copy(server, after.last, term, edit.change):
            yield Creation(edit.change, term, before, after, is_in_start)


def _may_be_a_copy(server: RaftInstance, index: int, term: int, change: Change) -> bool:
    """Whether a thread may have taken an entry from the saved state, or from a request that a handler has passed on."""
    if server.may_know_more or not any(took.time <= change.time for took in server.commands):
        return True
    for call in server.received:
        has_arrived = call.began is not None and call.began.number <= change.origin.event
        last = call.args.lastincludedindex or call.last
        if has_arrived and call.term >= term and (call.previous or 0) < index <= last:
            return True
    return False
