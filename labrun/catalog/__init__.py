"""The list of labs, with their parts and pieces.

A lab has three places: its package for students, its description here, and its tools in labrun.labs. All other code
knows the lab only through its description.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping

from labrun.catalog import lab2, lab3, lab4
from labrun.catalog.description import Lab, Piece

LABS = tuple(
    lab
    for lab in (lab2.LAB, lab3.LAB, lab4.CONTROLLER_LAB, lab4.SHARDED_LAB)
    if lab is lab2.LAB or (lab.home / lab.package / "_harness").is_dir()
)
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
