"""Find a Raft's log among its recorded fields, whatever they are called, and the indices of its entries.

The log is the list or dict to which a leader adds an item with its term whenever Start accepts a command.
"""

from collections import Counter, defaultdict
from collections.abc import Iterator, Sequence

from labrun.labs.raft.model.message_fields.names import meaning_of
from labwatch import journal as j
from labwatch.state.recording import Change, by_owner, fields_after
from labwatch.state.values import ABSENT, Key, Object, Path, Value, parts_of
from labwatch.views.narrator import LogLayout


def find_log(changes: Sequence[Change], accepted: Sequence[j.Took], first_event: int) -> LogLayout | None:
    """Find the log, given the commands that Start accepted and the number of the journal's oldest event."""
    changes = [change for change in changes if change.owner.part == "server"]
    starts: dict[tuple[int, int], list[j.Took]] = defaultdict(list)  # by server and term
    for start in accepted:
        if start.term is not None:
            starts[start.server, start.term].append(start)
    seen: Counter[tuple[Path, str | Key]] = Counter()  # how often each candidate has gained items
    lists = {change.path for change in changes if change.start is not None}
    added: dict[tuple[Path, str | Key], dict[tuple[int, int], list[Change]]] = defaultdict(lambda: defaultdict(list))
    for change in changes:
        is_traceable = not change.is_initial and change.origin.event >= first_event  # to a call of Start
        for path, entry, is_single in _last_items(change):
            for step, number in _numbers_in(entry):
                seen[path, step] += 1
                if is_single and is_traceable and (change.owner.server, number) in starts:
                    added[path, step][change.owner.server, number].append(change)

    # A candidate is a container, and the part of its items that may be the term. The best one has gained the most items
    # that match a call of Start. Ties go to a list, then to a part whose name contains "term", then to the busiest one.
    def evidence(candidate: tuple[Path, str | Key]) -> tuple[int, bool, bool, int]:
        matches = sum(min(len(found), len(starts[key])) for key, found in added[candidate].items())
        return matches, matches > 0 and candidate[0] in lists, "term" in str(candidate[1]).lower(), seen[candidate]

    best = max(seen, key=evidence, default=None)
    if best is None or not any(evidence(best)[:3]):
        return None
    indices: list[tuple[Value, int]] = []
    for key, found in added[best].items():
        numbers = sorted(start.index or 0 for start in starts[key] if start.number > found[0].origin.event)
        entries = (change.new if change.start is None else change.new[0] for change in found)
        indices += zip(entries, numbers, strict=False)
    command = _step_to_command(indices[0][0], best[1]) if indices else None
    return LogLayout(*best, command, not _is_ever_empty(changes, best[0]), indices)


def _step_to_command(entry: Value, term: str | Key) -> str | Key | None:
    """Return the part of an entry that is named like a command, or else the only one beside the term."""
    steps = [step for step in parts_of(entry) if step != term]
    named = [step for step in steps if meaning_of(str(getattr(step, "value", step)), "entry") == "command"]
    candidates = named or steps
    return candidates[0] if len(candidates) == 1 else None


def _is_ever_empty(changes: Sequence[Change], path: Path) -> bool:
    """Whether the list at `path` is empty when Make returns, or after a later edit."""
    edits = (change for change in changes if not change.is_initial and change.start is not None)
    if any(edit.path == path and edit.length == 0 for edit in edits):
        return True
    for of in by_owner(change for change in changes if change.is_initial).values():
        value: Value = Object("", fields_after(of))
        for step in path:
            value = parts_of(value).get(step)
        if value == ():
            return True
    return False


def _last_items(change: Change) -> Iterator[tuple[Path, Value, bool]]:
    """Yield each container that gains items, with the last of them, and whether the change only appends that one."""
    last = change.path[-1]
    if change.start is not None:
        if change.new:
            yield change.path, change.new[-1], len(change.new) == 1 and not change.old
    elif isinstance(last, Key) and type(last.value) is int:
        yield change.path[:-1], change.new, change.old is ABSENT
    else:
        yield from ((path, item, False) for path, item in _containers_in(change.path, change.new))


def _containers_in(path: Path, value: Value) -> Iterator[tuple[Path, Value]]:
    if isinstance(value, tuple) and value:
        yield path, value[-1]
    elif isinstance(value, dict) and value and type(key := next(reversed(value))) is int:
        yield path, value[key]
    else:
        for step, part in _named_parts(value):
            yield from _containers_in((*path, step), part)


def _numbers_in(entry: Value) -> Iterator[tuple[str | Key, int]]:
    """Yield the parts of an object, dict or tuple that could be a term."""
    # That a tuple has its term among the first four items is a guess.
    parts = parts_of(entry[:4]).items() if isinstance(entry, tuple) else _named_parts(entry)
    return ((step, part) for step, part in parts if type(part) is int)


def _named_parts(value: Value) -> Iterator[tuple[str | Key, Value]]:
    if isinstance(value, Object):
        yield from value.fields.items()
    elif isinstance(value, dict):
        yield from ((Key(key), part) for key, part in value.items() if isinstance(key, str))
