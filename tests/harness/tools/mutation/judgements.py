"""The changes that the lab does not catch, each with a reason: one TOML file for each solution in `judged/`.

    [[harmless]]            # or [[missed]], for a mistake that nothing catches
    reason = "Another line has the same effect: ..."
    changes = ["function | statement | kind", ...]

A harmless change makes another correct solution, which no step may report. The judgements are model-labelled.
"""

import tomllib
from pathlib import Path
from typing import NamedTuple

FOLDER = Path(__file__).with_name("judged")


class Judgement(NamedTuple):
    is_harmless: bool
    reason: str


def read_judgements(solution: str) -> dict[str, Judgement]:
    """Return the judgements for a solution, by the name of the change. Raises ValueError."""
    file = FOLDER / f"{solution}.toml"
    tables = tomllib.loads(file.read_text()) if file.exists() else {}
    judgements: dict[str, Judgement] = {}
    for verdict in ("harmless", "missed"):
        for entry in tables.get(verdict, ()):
            for name in entry["changes"]:
                if name in judgements:
                    raise ValueError(f"{file}: {name!r} is listed twice")
                judgements[name] = Judgement(verdict == "harmless", entry["reason"])
    return judgements
