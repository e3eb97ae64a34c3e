"""Find the configurations among a solution's recorded values, whatever their class and place."""

from __future__ import annotations

from collections.abc import Iterator

from labwatch.state.values import Object, Path, Value, parts_of


def configurations_in(path: Path, value: Value, start: int = 0) -> Iterator[tuple[Path, Object]]:
    """Yield each configuration in the value at `path`, with its own path. The items of a list count from `start`."""
    if isinstance(value, Object) and type(value.fields.get("Num")) is int and "Groups" in value.fields:
        yield path, value
    else:
        for step, part in parts_of(value, start).items():
            yield from configurations_in((*path, step), part)
