"""The changes of the fields that `--watch` names.

    watch = Watch(recording, ["votedFor", "log.entries"])
    watch.lines()      # "   2.401 s  server 2  votedFor: 0 -> -1  in sendEntries (myraft.py:194)", ...
    watch.problems()   # names that match no field, with advice

A name is a field of a server, a service or a client, or a dotted path into its objects. Indices and keys are left out:
`peers.match` matches `peers[1].match` and `peers[2].match`. A key that is a string may be named like an attribute.
"""

import difflib
from collections.abc import Iterator, Sequence
from dataclasses import replace

from labwatch.messages import plainly
from labwatch.state.recording import Change, Recording
from labwatch.state.values import ABSENT, Key, Path, Value, parts_of

MAX_SUGGESTIONS = 3

NameParts = tuple[str, ...]  # the parts of a dotted name


class Watch:
    """The changes in a recording that concern some fields, in the order of time."""

    def __init__(self, recording: Recording, names: Sequence[str]) -> None:
        self._recording = recording
        self._unknown = dict.fromkeys(names)
        self.changes: list[Change] = []
        wanted = [(name, tuple(name.split("."))) for name in self._unknown]
        for change in recording.changes:
            found: dict[Path, Change] = {}  # two names may match the same change
            for name, name_parts in wanted:
                for part in _parts_named(change, name_parts):
                    self._unknown.pop(name, None)
                    found.setdefault(part.path, part)
            self.changes += found.values()

    def lines(self) -> list[str]:
        """Describe each change with its time, its owner and its line."""
        lines, owners = [], set()
        for change in self.changes:
            start, line = f"{change.time:8.3f} s  {change.owner}", change.origin.line
            if change.owner not in owners and change.owner.incarnation > 1:
                lines.append(f"{start}  starts again")
            owners.add(change.owner)
            lines.append(f"{start}  {change}" + (f"  in {line.function} ({line})" if line else ""))
        return lines

    def problems(self) -> list[str]:
        """Say which names match nothing and which fields exist, and whether the recording has ended early."""
        found = []
        if error := self._recording.error:
            found.append(f"the recording ended early because of an internal error; please report it: {error!r}")
        if not self._unknown:
            return found
        if not self._recording.changes:
            return [*found, "no fields were recorded"]
        known: dict[str, dict[str, None]] = {}  # dotted names, by the part that has them
        for change in self._recording.changes:
            dotted = map(".".join, _names_in(change.variable, change.new))
            known.setdefault(change.owner.part, {}).update(dict.fromkeys(dotted))
        for name in self._unknown:
            similar = _similar_names(name, [other for names in known.values() for other in names])
            advice = f"; did you mean {' or '.join(similar)}?" if similar else ""
            found.append(f"this trial has no field {name}{advice}")
        for part, names in known.items():
            fields = sorted(name for name in names if "." not in name)
            found.append(f"the fields of the {part} are {', '.join(fields)}")
        return found


def _parts_named(change: Change, name_parts: NameParts) -> Iterator[Change]:
    """Yield a change that lies in the named field, or else the changes that it causes in that field."""
    if name_parts[0] != change.field:
        return
    rest: NameParts | None = name_parts
    for key in change.path:
        rest = _after(rest, key)
    if rest is None:
        return
    if not rest:
        yield change
        return
    for path, old, new in _differences(change.path, change.old, change.new, rest, change.start or 0):
        yield replace(change, path=path, old=old, new=new, start=None)


def _after(name_parts: NameParts | None, key: str | Key) -> NameParts | None:
    """Return the parts of a name that remain after one key of a path, or None if the path leads elsewhere."""
    if not name_parts:
        return name_parts
    if isinstance(key, Key):
        return name_parts[1:] if key.value == name_parts[0] else name_parts
    return name_parts[1:] if key == name_parts[0] else None


def _differences(
    path: Path, old: Value, new: Value, name_parts: NameParts, start: int = 0
) -> Iterator[tuple[Path, Value, Value]]:
    """Yield the places inside two values to which `name_parts` lead, if the values differ there."""
    if not name_parts:
        if old != new:
            yield path, old, new
        return
    before, after = parts_of(old, start), parts_of(new, start)
    for key in before | after:
        if (rest := _after(name_parts, key)) is not None:
            yield from _differences((*path, key), before.get(key, ABSENT), after.get(key, ABSENT), rest)


def _names_in(name_parts: NameParts, value: Value) -> Iterator[NameParts]:
    """Yield the name of a value, and those of the attributes inside it. One item stands for all of its container."""
    yield name_parts
    for key, part in parts_of(value[:1] if isinstance(value, tuple) else value).items():
        yield from _names_in(name_parts if isinstance(key, Key) else (*name_parts, key), part)
        if isinstance(key, Key):
            break


def _similar_names(name: str, known: Sequence[str]) -> list[str]:
    """Return the known names whose last part is spelt much like that of `name`, the shortest paths first."""

    def spelling(dotted: str) -> str:
        return plainly(dotted.rpartition(".")[2])

    best = difflib.get_close_matches(spelling(name), set(map(spelling, known)), n=1, cutoff=0.7)
    similar = (other for other in dict.fromkeys(known) if spelling(other) in best)
    return sorted(similar, key=lambda other: other.count("."))[:MAX_SUGGESTIONS]
