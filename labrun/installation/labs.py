"""The labs that this copy has. Each folder in labrun/labs/ describes its own, in its `description.py`."""

import importlib
from collections.abc import Iterable, Mapping
from pathlib import Path

from labrun.installation.description import Lab, Piece

FOLDER = Path(__file__).parent.with_name("labs")


def _find_labs() -> tuple[Lab, ...]:
    labs: list[Lab] = []
    for file in FOLDER.glob("*/description.py"):
        package = f"labrun.labs.{file.parent.name}"
        if f'"{package}.' in file.read_text(encoding="utf-8"):  # a backup of a folder names the original's tools
            labs += importlib.import_module(f"{package}.description").LABS
    first, *later = sorted(labs, key=lambda lab: (lab.number, lab.name))
    return first, *(lab for lab in later if (lab.home / lab.package / "_harness").is_dir())


LABS = _find_labs()
"""The labs of this project, without those that a handout omits. A lab comes after those on which it builds."""

DEFAULT_LAB = LABS[0]
"""The lab that plain `pytest` runs, and the lab of a test that names no other."""

PARTS = {part.name: part for lab in LABS for part in lab.parts}
PIECES = tuple(lab.subject for lab in LABS)


def lab_of_part(part: str) -> Lab:
    """Return the lab of this project that has a part, or the default lab."""
    return next((lab for lab in LABS if lab.part(part)), DEFAULT_LAB)


def pieces_from(first: Piece) -> list[Piece]:
    """Return a piece, and the pieces of this project's labs that build on it."""
    return [first, *(lab.subject for lab in LABS if first in lab.pieces[:-1])]


def part_in_name(test: str) -> str:
    """Return the part of this project's labs with which a test's name ends, or ""."""
    return next((part for part in PARTS if test.endswith(part)), "")


def with_parts(tests: Iterable[str], stored: Mapping[str, str]) -> dict[str, str]:
    """Return the part of each test by its name. Earlier releases stored no parts, because the names ended in them."""
    return {test: stored[test] if test in stored else part_in_name(test) for test in tests}
