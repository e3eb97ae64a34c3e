"""A restart restores what the server had saved and still needs (Figure 2, State; section 7)."""

from __future__ import annotations

from collections.abc import Iterator
from typing import TypeVar

from labrpc.harness.wording import time_of
from labrun.labs.lab2.invariants.instances import SETTLING_TIME, Instance, Log
from labrun.labs.lab2.invariants.wrong_step import wrong_step
from labrun.labs.lab2.variables import Name
from labwatch import journal as j
from labwatch.findings.fact import Fact
from labwatch.findings.finding import Finding
from labwatch.findings.state_index import MAX_TRANSITION_TIME
from labwatch.findings.track import Track
from labwatch.source import Line
from labwatch.source.code import Variable
from labwatch.state.recording import Change
from labwatch.state.values import ABSENT, Key, parts_of, value_text

T = TypeVar("T")

KINDS = {"term": "term not restored", "vote": "vote not restored", "log": "log not restored"}


def state_is_restored(server: Instance) -> Iterator[Finding]:
    """A server may restart in a later term, or with a vote for itself, which keeps it from voting again."""
    old = server.predecessor
    saved = _last_save(old) if old else None
    if old is None or saved is None or _start(server).time + SETTLING_TIME > server.end:
        return
    term, restored = _saved(old, old.term, saved), max(_restored(server, server.term))
    if restored < term:
        yield _forgotten("term", server, old, saved, f"in term {restored}", f"was in term {term}")
        return  # a wrong order of the saved values is one mistake
    if restored == term:
        yield from _check_vote(server, old, saved, term)
    yield from _check_log(server, old, saved)


def _check_log(server: Instance, old: Instance, saved: j.Saved) -> Iterator[Finding]:
    log, at_save, at_crash = _saved(old, old.log, saved), old.log.at(saved), old.log.at_time(old.crash)
    logs = [each for each in _restored(server, server.log) if each]
    if not (log and at_save and at_crash and server.log.first):
        return
    is_short = at_crash.has_same_entry(log.last, log) and not any(each.has_same_entry(log.last, log) for each in logs)
    longest = max(log.last, at_save.last, at_crash.last)
    is_long = saved.time + MAX_TRANSITION_TIME < old.crash and all(each.last > longest for each in logs)
    if is_short or is_long:
        after, before = f"with a log up to index {logs[0].last}", f"had one up to index {log.last}"
        if logs[0].last == log.last:
            after, before = f"with entry {log.last} of term {logs[0].term(log.last)!r}", "had another one"
        yield _forgotten("log", server, old, saved, after, before)
    elif log == at_crash and (index := _other_command(server, log, logs[-1])):
        yield _forgotten("log", server, old, saved, f"with a command at index {index}", "had another one")


def _other_command(server: Instance, one: Log, other: Log) -> int | None:
    """The first index at which two logs have the same term, but different numbers or strings as commands."""
    names = next((fields.entry for fields in server.history.classes.values() if fields.entry), None)
    key = names.keys.get("command") if names else None
    part = key if isinstance(key, str) else Key(key)
    for index in range(max(one.first, other.first) + 1, min(one.last, other.last) + 1):
        a, b = (parts_of(log.items[index - log.first]).get(part) for log in (one, other))
        if type(a) is type(b) and type(a) in (int, str) and a != b and one.term(index) == other.term(index):
            return index
    return None


def _check_vote(server: Instance, old: Instance, saved: j.Saved, term: int) -> Iterator[Finding]:
    vote, votes = _saved(old, old.vote, saved), _restored(server, server.vote)
    has_voted = any(call.term == term for call, _, _ in old.grants) or term in old.led
    no_vote = [other.vote.first for other in server.all_instances if other.owner.incarnation == 1]
    if has_voted and vote == old.vote.at(saved) and vote not in no_vote and all(each in no_vote for each in votes):
        before = f"had voted for server {value_text(vote)} in term {term}"
        has_effect = any(call.term == term and call.sent.server != vote for call, _, _ in server.grants)
        yield _forgotten("vote", server, old, saved, "without a vote", before, has_effect=has_effect)


def snapshot_is_restored(server: Instance) -> Iterator[Finding]:
    """A field with a copy of the snapshot may stay empty, until the server sends or saves that copy."""
    old = server.predecessor
    saved = _last_save(old) if old else None
    if old is None or saved is None or not saved.snapshot or server.snapshot.made is None:
        return
    uses: list[tuple[j.Event, str]] = [(each, "saved") for each in server.saves if not each.snapshot]
    for call in server.sent:
        values = (call.args.sent or {}).values()
        if call.kind == "install" and not any(value for value in values if type(value) is not int):
            uses.append((call.sent, "sent"))
    for event, act in uses:
        if not any(server.snapshot.until(event)):
            yield wrong_step(
                "snapshot not restored",
                f"{server} had saved a snapshot of {saved.snapshot} bytes, restarted at {time_of(_start(server))}, "
                f"and {act} an empty one at {time_of(event)}",
                f"does Make set {'.'.join(server.snapshot.made.variable)} from ReadSnapshot?",
                event=event,
                change=server.snapshot.made,
                context=[saved],
                places=_readers(server),
            )


def _forgotten(
    name: Name, server: Instance, old: Instance, saved: j.Saved, after: str, before: str, *, has_effect: bool = True
) -> Finding:
    state, start, readers = server.state, _start(server), _readers(server)
    made, last = getattr(server, name).made, getattr(old, name).last_change(saved)
    said = f"{server} restarted at {time_of(start)} {after}, but {before} at its last Save"
    context: list[Change | j.Saved | Fact | None] = [
        made,
        last,
        saved,
        _copy_behind(old, server.variables[name], saved),
    ]
    kind, question = (
        KINDS[name],
        f"does the Save contain the {name}, and does Make decode the values in the order of Encode?",
    )
    change, line = made, state.source.head("Make")
    lines = []
    if not any(map(state.source.has_run, readers)):
        kind, question, change = "nothing restored", "does Make call ReadRaftState of its persister?", None
        if readers and (reason := server.places.why_uncalled(readers)):
            lines = [readers[0], *reason.lines]
            question = f"Make does not reach {readers[0]}, which reads the saved state, because {reason}"
    elif made and made.old is ABSENT:  # no line has replaced the constructor's value
        idle = next(state.unchanged(server.owner, made.variable, start.time, start.time + MAX_TRANSITION_TIME), None)
        writers = {writer.location for writer in state.code.writers(made.variable)}
        if idle and idle.stack and idle.stack[0].location in writers:
            change, line = None, idle.stack[0]
        context.append(idle)
    return wrong_step(
        kind,
        said,
        question,
        event=start,
        change=change,
        line=line,
        context=context,
        places=readers,
        lines=lines,
        has_effect=has_effect,
    )


def _copy_behind(old: Instance, field: Variable, saved: j.Saved) -> Change | None:
    """The last change of a field's copy that the saving function reads, such as an encoded log."""
    line = old.line_of(saved)
    variables = old.state.code.variables_in_function(line) if line else []
    copies = []
    for variable in variables:
        if variable in old.variables.values():
            continue
        # A variable counts as a copy if it changes only in transitions that also change the field.
        changing_transitions = (transition for transition in old.transitions if transition.of(variable))
        if all(transition.of(field) for transition in changing_transitions):
            copies.append(variable)
    changes = old.state.last_changes(old.owner, copies, saved.time)
    return next((change for change in changes if not change.is_initial), None)


def _start(server: Instance) -> j.Start:
    return server.history.servers[server.me].starts[server.owner.incarnation - 1]


def _readers(server: Instance) -> list[Line]:
    return server.state.source.reads("ReadRaftState") or server.state.source.reads("ReadState")


def _last_save(old: Instance) -> j.Saved | None:
    """The Save from which the next instance starts; None if that is uncertain, as after a Save during the crash."""
    server = old.history.servers[old.me]
    saves = [saved for saved in (*server.saves, *server.late_saves) if saved.incarnation == old.owner.incarnation]
    return saves[-1] if old.saves and old.saves[-1] is saves[-1] else None


def _saved(old: Instance, track: Track[T], saved: j.Saved) -> T:
    """The value that a Save certainly contains. A thread may encode the state, release the lock, and then save."""
    origins, value = old.state.recording.origins, track.at(saved)
    for change in reversed([change for change in track.changes if change.origin.event < saved.number]):
        savers = {origins[each.number].ident for each in old.saves if each.number > change.origin.event}
        if change.origin.ident in savers or change.time < saved.time - SETTLING_TIME:
            break
        value = track.before(change)
    return value


def _restored(server: Instance, track: Track[T]) -> list[T]:
    """The value when Make returns, and those that the server's own threads assign soon afterwards."""
    until, transition_of = _start(server).time + SETTLING_TIME, server.state.transition_of
    soon = (change for change in track.changes if change.time < until and not transition_of[change].handling)
    return [track.first, *map(track.after, soon)]
