"""Parse TOML within limits, because tomllib recurses for nested values, and needs quadratic time for a dotted key."""

import tomllib
from typing import Any

MAX_CHARACTERS = 2**20
MAX_DEPTH = 20  # of tables and arrays
MAX_DOTS = 500  # in a line


def parse_toml(text: str) -> dict[str, Any]:
    """Return the top table. Raises ValueError."""
    if len(text) > MAX_CHARACTERS:
        raise ValueError("it is longer than 1 MB")
    too_deep = ValueError(f"it nests values more than {MAX_DEPTH} deep")
    if any(line.count(".") > MAX_DOTS for line in text.split("\n")):
        raise ValueError(f"a line has more than {MAX_DOTS} dots")
    try:
        table = tomllib.loads(text)
    except RecursionError:
        raise too_deep from None
    level: list[Any] = [table]
    for _ in range(MAX_DEPTH):
        values = (x for outer in level for x in (outer.values() if isinstance(outer, dict) else outer))
        level = [value for value in values if isinstance(value, dict | list)]
    if level:
        raise too_deep
    return table
