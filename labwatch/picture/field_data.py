"""Convert the recorded changes of the servers' fields to the data from which fields.js rebuilds them at any time.

    {"since", "until": in us; until is null if the record lasts to the end,
     "shortened": whether changes before `since` were recorded, but are left out,
     "values": [a text, or [kind, class, parts]]  kind: "list", "set", "dict" or "object". Parts are places in this
                                                  table: items, or keys and values in turn
     "paths": [[text of a step, ...]],            "stacks": [[text of a line, ...]], innermost first
     "owners": [{"server", "part", and the columns of its changes:
                 "after": us since its previous change,  "path", "stack",  "value": -1 if the value is deleted,
                 "start", "removed": of an edit of a list, whose new items are `value`; otherwise start is -1}],
     "log": null, or {"path", "term": the step from an entry to its term, "command": likewise, "has_placeholder",
                      "indices": [[value of an entry, index]]}}

Equal values have one place, so an entry is stored once for all servers.
"""

from collections.abc import Callable, Hashable, Sequence
from typing import Any

from labwatch.picture.data import PictureData
from labwatch.source.lines import Line
from labwatch.state.recording import Change, Origin, Recording, by_owner, fields_after
from labwatch.state.values import ABSENT, CLASS_NAMES, Key, Members, Object, Path, Value, value_text
from labwatch.views.narrator import LogLayout, microseconds

MAX_VALUE = 100  # characters of a string
MAX_STACK = 3  # lines
NONE = -1


def field_data(
    recording: Recording, trial: PictureData, most: int, log: LogLayout | None, reword_float: Callable[[str], str]
) -> dict[str, Any] | None:
    """Return the data for the last `most` changes of servers and services, or None if there are no changes.

    Without `log`, the lab's narrator looks for the log among the changes.
    """
    changes = [change for change in recording.changes if not change.owner.is_client]
    if not changes:
        return None
    log = log or trial.narration.find_log(changes)
    since, until = recording.since, changes[-1].time if recording.error else recording.until
    shortened = len(changes) > most
    if shortened:
        since = changes[-most - 1].time
        changes = [*_values_after(changes[: len(changes) - most]), *changes[len(changes) - most :]]
    tables = _Tables(reword_float)
    owners = [
        {"server": owner.server, "part": owner.part} | tables.columns(of) for owner, of in by_owner(changes).items()
    ]
    return {
        "since": microseconds(since),
        "until": None if until is None else microseconds(until),
        "shortened": shortened,
        "owners": owners,
        "log": log
        and {
            "path": _path_texts(log.path),
            "term": _step_text(log.term),
            "command": None if log.command is None else _step_text(log.command),
            "has_placeholder": log.has_placeholder,
            "indices": [(tables.value(entry), index) for entry, index in log.indices],
        },
        "values": list(tables.values),
        "paths": list(map(_path_texts, tables.paths)),
        "stacks": [list(map(_line_text, stack)) for stack in tables.stacks],
    }


def _values_after(changes: Sequence[Change]) -> list[Change]:
    """Replace changes by the values that they leave in the newest instance of each server. These have no line."""
    origin = Origin(changes[-1].time, 0, "", 0, ())
    newest = {(owner.part, owner.server): (owner, of) for owner, of in by_owner(changes).items()}
    return [
        Change(owner, origin, (name,), ABSENT, value)
        for owner, of in newest.values()
        for name, value in fields_after(of).items()
    ]


class _Tables:
    """The distinct values, paths and stacks, each with its place."""

    def __init__(self, reword_float: Callable[[str], str]) -> None:
        self._reword_float = reword_float
        self.values: dict[Hashable, int] = {}
        self.paths: dict[Path, int] = {}
        self.stacks: dict[Any, int] = {}
        self._containers: dict[int, int] = {}  # by id: copies never change, and the changes keep them alive

    def columns(self, changes: Sequence[Change]) -> dict[str, list[int]]:
        times = [microseconds(change.time) for change in changes]
        return {
            "after": [time - before for before, time in zip([0, *times], times, strict=False)],
            "path": [self.paths.setdefault(change.path, len(self.paths)) for change in changes],
            "stack": [self.stacks.setdefault(c.origin.stack[:MAX_STACK], len(self.stacks)) for c in changes],
            "value": [NONE if change.new is ABSENT else self.value(change.new) for change in changes],
            "start": [NONE if change.start is None else change.start for change in changes],
            "removed": [0 if change.start is None else len(change.old) for change in changes],
        }

    def value(self, value: Value) -> int:
        if isinstance(value, float):
            return self._place(self._reword_float(value_text(value)))
        if not isinstance(value, (tuple, dict, Object)):
            return self._place(_encodable(value_text(value, MAX_VALUE)))
        if id(value) not in self._containers:
            self._containers[id(value)] = self._place(self._container(value))
        return self._containers[id(value)]

    def _container(self, value: tuple[Value, ...] | dict[Any, Value] | Object) -> Hashable:
        if isinstance(value, tuple):
            return "list", CLASS_NAMES.get(type(value), ""), tuple(map(self.value, value))
        if isinstance(value, Object):
            kind, name, steps, parts = "object", value.cls, list(map(_step_text, value.fields)), value.fields.values()
        else:
            kind, name = "set" if isinstance(value, Members) else "dict", CLASS_NAMES.get(type(value), "")
            steps, parts = [_step_text(Key(key)) for key in value], value.values()
        places = (n for step, part in zip(steps, parts, strict=True) for n in (self._place(step), self.value(part)))
        return kind, _encodable(name), tuple(places)

    def _place(self, value: Hashable) -> int:
        return self.values.setdefault(value, len(self.values))


def _line_text(line: Line) -> str:
    return _encodable(f"{line.function} ({line})" if line.file else line.function)


def _path_texts(path: Path) -> list[str]:
    return list(map(_step_text, path))


def _step_text(step: str | Key) -> str:
    return _encodable(value_text(step.value, 4 * MAX_VALUE) if isinstance(step, Key) else step)


def _encodable(text: str) -> str:
    """Escape unpaired surrogates, which UTF-8 lacks."""
    return text if text.isascii() else text.encode(errors="backslashreplace").decode()
