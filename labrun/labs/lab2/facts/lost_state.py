"""Facts that matter whatever the failure is: state that two fields share, and state that a server has lost."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from dataclasses import replace
from itertools import islice

from labrun.labs.lab2.variables import Name
from labwatch import journal as j
from labwatch.facts.state_index import StateIndex, Step, concerns
from labwatch.findings.fact import Fact
from labwatch.source.code import Variable
from labwatch.state.recording import Alias, Change, Origin, Owner
from labwatch.state.values import ABSENT, Path, path_text

Variables = Mapping[Name, Variable]

MAKING_TIME = 0.002  # s from the last change in Make to its return
SAVING_TIME = 0.05  # s after a change in which a crash may rightly lose it, because nothing depends on it yet


def shared_objects(state: StateIndex) -> Iterator[Fact]:
    """The first object that two fields, two servers or two items of a list had in common, and that was then changed."""
    for alias in state.recording.aliases:
        (one, path), (other, other_path) = alias.first, alias.second
        are_fields = all(isinstance(step, str) for step in (*path, *other_path))
        if (are_fields or path[:-1] == other_path[:-1]) and _was_changed(state, alias):
            text = f"{path_text(path)} and {path_text(other_path)} are one object"
            if one != other:
                text = f"{path_text(other_path)} is the same object as {path_text(path)} of {one}"
            yield Fact.at(alias.origin, other, text + ", an attribute of the class" * alias.is_of_class)
            return


def _was_changed(state: StateIndex, alias: Alias) -> bool:
    """Whether one execution of a line has changed something at both places."""
    one, other = (
        {c.origin for c in state.changes[owner] if c.path[: len(path)] == path and not _replaces(c, path)}
        for owner, path in (alias.first, alias.second)
    )
    return any(alias.origin.time <= origin.time for origin in (one & other) - {alias.origin})


def _replaces(change: Change, path: Path) -> bool:
    return change.path == path and change.start is None


def removed_entries(state: StateIndex, variables: Variables) -> Iterator[Fact]:
    """The first change in which a follower lost entries that it had accepted from the leader of its term."""
    log = variables["log"]
    accepted: dict[Owner, Step] = {}  # the step that has added the last entries
    for step in state.steps:
        changes, call, known = step.of(log), step.handling, accepted.get(step.owner)
        if step.of(variables["term"]):
            known = None
            accepted.pop(step.owner, None)
        if not changes or changes[0].time > state.end:
            continue
        if known and known.handling and (covered := _covered_index(state, step)) < known.handling.last:
            positions = state.position[changes[0]], state.position[changes[-1]] + 1
            is_at_end = any(c.start is not None and c.old and c.start + len(c.new) == c.length for c in changes)
            before, after = (state.value(step.owner, log, p) for p in positions) if is_at_end else ((), ())
            if isinstance(before, tuple) and isinstance(after, tuple) and before[-1:] != after[-1:]:
                last, leader = known.handling.last, known.handling.sent.server
                added, removed = state.facts([known.of(log)[-1], next(change for change in changes if change.old)])
                yield replace(removed, text=f"{removed.text}, for a message that ends at index {covered}")
                yield replace(added, text=f"{added.text}, for server {leader}'s entries up to index {last}")
                return
        if call and call.kind == "append" and call.reply.success and call.entries:
            accepted[step.owner] = step


def _covered_index(state: StateIndex, step: Step) -> float:
    """The last index of the request or the snapshot that a step deals with; infinite if it is unknown."""
    if call := step.handling:
        index = call.args.lastincludedindex if call.kind == "install" else call.args.last
        return index if index is not None and not state.trial.counts_from_snapshots else float("inf")
    server, time = state.trial.servers[step.owner.server], step.changes[-1].time
    if step.is_in("Snapshot"):
        return next((e.index for e in reversed(server.made_snapshots) if e.time <= time), float("inf"))
    if step.is_in("CondInstallSnapshot"):
        return max((e.index for e in server.applied_snapshots if e.time <= time), default=float("inf"))
    return float("inf")


def lost_in_restart(state: StateIndex, variables: Variables) -> Iterator[Fact]:
    """The first restart after which a persistent variable differed: its last change, the last save, and its value."""
    for owner, changes in list(state.changes.items()):
        old = owner._replace(incarnation=owner.incarnation - 1)
        crash = state.trial.servers[owner.server].crashes.get(old.incarnation) if owner.part == "server" else None
        if crash is None or not state.changes.get(old) or changes[0].time > state.end:
            continue
        for variable in (variables["term"], variables["log"], variables["vote"], variables["base"]):
            first = next((c for c in reversed(changes) if c.is_initial and concerns(c, variable)), None)
            last = next(iter(state.last_changes(old, [variable], crash)), None)
            if first is None or last is None or last.time > crash - SAVING_TIME:
                continue
            before, after = (state.value(c.owner, variable, state.position[c] + 1) for c in (last, first))
            if before != after:
                yield from state.facts([last, first])
                yield from last_save(state, old, crash)
                yield from _saved_in_its_place(state, variables, last, variable, crash)
                if first.old is ABSENT:  # nothing has replaced the constructor's value
                    made = max(change.time for change in changes if change.is_initial) + MAKING_TIME
                    yield from islice(state.unchanged(owner, variable, first.time, made), 1)
                return


def _saved_in_its_place(
    state: StateIndex, variables: Variables, last: Change, variable: Variable, crash: float
) -> Iterator[Fact]:
    """If a save followed a variable's last change: the last change of a copy that the saving function reads.

    A copy, such as the encoded log, is a field that has only changed together with the variable.
    """
    origin = _origin_of_last_save(state, last.owner, crash)
    if origin is None or origin.line is None or origin.time < last.time:
        return
    steps = [step for step in state.steps if step.owner == last.owner]
    others = [read for read in state.code.variables_in_function(origin.line) if read not in variables.values()]
    copies = [other for other in others if all(step.of(variable) for step in steps if step.of(other))]
    changes = state.last_changes(last.owner, copies, crash)
    yield from state.facts([change for change in changes if not change.is_initial][:1])


def _origin_of_last_save(state: StateIndex, owner: Owner, until: float) -> Origin | None:
    saves: list[j.Saved] = state.trial.servers[owner.server].saves
    saved = next((e for e in reversed(saves) if e.incarnation == owner.incarnation and e.time <= until), None)
    return state.recording.origins.get(saved.number) if saved else None


def last_save(state: StateIndex, owner: Owner, until: float) -> Iterator[Fact]:
    if origin := _origin_of_last_save(state, owner, until):
        yield state.action(origin, owner, f"saved for the last time before {until:.3f} s")
