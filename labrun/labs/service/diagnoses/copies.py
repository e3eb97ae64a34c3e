"""The copies of a written value in the recorded fields of one server: when each appears, and when it vanishes."""

from collections.abc import Container, Iterable, Iterator
from dataclasses import replace
from typing import Any, NamedTuple

from kvraft._harness.operation import Operation
from labrun.labs.service.diagnoses.execution import stores_of
from labrun.labs.service.service_model import ServiceIndex
from labwatch.findings.fact import Fact
from labwatch.findings.state_index import MAX_TRANSITION_TIME, StateIndex
from labwatch.state.recording import Change, Owner
from labwatch.state.values import Key, Object, Path, Value, parts_of, path_text, value_text


class Effect(NamedTuple):
    """A change in how often one place of a server contains a write's value."""

    change: Change
    place: Path
    fact: Fact
    times: int  # afterwards

    @property
    def time(self) -> float:
        return self.change.time


def effects_of(
    service: ServiceIndex, server: int, write: Operation, until: float, *, in_any_field: bool = False
) -> list[Effect]:
    """Return a server's effects up to a time (s), in order. Without a recording or a value, there are none.

    By default, only the fields count in which the service stores writes.
    """
    state = service.trial.state
    if state is None or not service.written_value(write):
        return []
    effects = []
    counts: dict[Path, int] = {}  # by the place of a copy
    instance = emptied_instance = None
    for change in changes_of_key(service, server, write.key, until, in_any_field=in_any_field):
        if change.time < write.called:
            continue
        if change.owner != instance and any(counts.values()):  # the server has restarted
            fields = {path[0] for path, count in counts.items() if count}
            if loss := _lost_in_restart(state, change.owner, fields, write):
                effects.append(loss)
                counts.clear()
                emptied_instance = change.owner
        instance = change.owner
        if instance == emptied_instance:
            continue
        for path, text in _texts_after(change, write.key, counts).items():
            count = text.count(write.value)
            if count != counts.get(path, 0):
                counts[path] = count
                effects.append(Effect(change, path, _describe(state, change, path, write.value, count), count))
    return effects


def is_ambiguous(service: ServiceIndex, write: Operation, until: float) -> bool:
    """Whether a key's value may have a write's text from another write, as in a test that appends single letters."""
    others = [each for each in service.harness.history if each.key == write.key and each is not write]
    puts = [each.called for each in others if each.kind == "Put" and each.returned < write.called]
    since = max(puts, default=0.0)
    return any(each.kind != "Get" and since <= each.called <= until and write.value in each.value for each in others)


def losses_in(effects: list[Effect]) -> list[Effect]:
    """Return the effects that remove a copy, unless the server makes another one at the same moment."""
    losses = []
    for effect in effects:
        at_once = [other for other in effects if abs(other.time - effect.time) <= MAX_TRANSITION_TIME]
        newest = {other.place: other.times for other in at_once}
        if not effect.times and not any(newest.values()):
            losses.append(effect)
    return losses


def changes_of_key(
    service: ServiceIndex, server: int, key: str, until: float, *, in_any_field: bool = False
) -> list[Change]:
    """Return a server's changes that may concern the stored value of a key, up to a time (s)."""
    state = service.trial.state
    assert state is not None
    # Other fields than these have copies in commands and results.
    tables = set() if in_any_field else {store.field for store in stores_of(service)}
    changes = []
    for change in state.recording.changes_until(until):
        if change.owner.identity != (service.part, server) or (tables and change.field not in tables):
            continue
        if Key(key) in change.path or {type(change.old), type(change.new)} & {dict, Object, tuple}:
            changes.append(change)

    # A constructor begins with an empty table, also if it then restores data. Only its result counts.
    results: dict[tuple[Owner, str], Change] = {}
    for change in changes:
        if change.is_initial:
            earlier = results.get((change.owner, change.field))
            if earlier is None or texts_under(change, key) or not texts_under(earlier, key):
                results[change.owner, change.field] = change
    return [change for change in changes if not change.is_initial or change in results.values()]


def texts_under(change: Change, key: str) -> dict[Path, str]:
    """Return the strings that a change leaves under a key, by their places. A table may lie at any depth."""

    def find(path: Path, value: Value, start: int = 0) -> Iterator[tuple[Path, str]]:
        if Key(key) in path:
            yield path, _text(value)
        else:
            for step, part in parts_of(value, start).items():
                yield from find((*path, step), part)

    return dict(find(change.path, change.new, change.start or 0))


def _text(value: Value) -> str:
    """Join the strings in a value. A service may keep a key's appended parts in a list, or in an object."""
    if isinstance(value, str):
        return value
    if isinstance(value, Object | tuple):
        return "".join(map(_text, parts_of(value).values()))
    return ""


def _texts_after(change: Change, key: str, known_places: Iterable[Path]) -> dict[Path, str]:
    """Return the strings under a key after a change, with "" for each known place that it has removed."""
    depth = len(change.path)
    removed = {}
    for place in known_places:
        if place[:depth] != change.path:
            continue
        if change.start is None or place[depth : depth + 1] in _replaced_items(change):
            removed[place] = ""
    return removed | texts_under(change, key)


def _replaced_items(change: Change) -> list[Path]:
    """Return the steps to the items of a list that a change has replaced."""
    return [(step,) for step in parts_of(change.old, change.start or 0)]


def _describe(state: StateIndex[Any], change: Change, place: Path, value: str, count: int) -> Fact:
    text = f"{path_text(place)} {'now contains' if count else 'no longer contains'} {value_text(value)}"
    if count > 1:
        text += f" {count} times"
    if change.is_initial and change.origin.stack:
        text += " after the restart"
    return replace(state.fact(change), text=text)


def _lost_in_restart(
    state: StateIndex[Any], owner: Owner, fields: Container[object], write: Operation
) -> Effect | None:
    """Return the last line of a restart that set one of the fields, if neither it nor the log has restored a value."""
    changes = [change for change in state.recording.changes if change.owner == owner and change.field in fields]
    assignments = [change for change in changes if change.is_initial and len(change.path) == 1]
    if not assignments:
        return None
    last = assignments[-1]
    for change in changes[changes.index(last) :]:
        if any(write.value in text for text in texts_under(change, write.key).values()):
            return None
    text = f"had {value_text(write.value)} before its restart, and not after it; {last.field} was last set"
    return Effect(last, last.path, replace(state.fact(last), text=text), 0)
