"""The record of a broken solution, and the records of the mistakes that other tables already have."""

from typing import Literal, NamedTuple

from support.changes import write_raft
from support.unsafe_rafts import UNSAFE
from tools.traps.measuring import PLANTED
from tools.traps.trap import Writer

Finding = Literal["failure", "wrong step", "warning"]


class Mistake(NamedTuple):
    """A solution with a single mistake."""

    name: str
    broken: Writer
    expected: Finding = "failure"  # at least; less than a failure only if the scenario cannot show a harm
    correct: Writer | None = None  # the solution without the mistake, unless test_labs_traps.py runs that design


def planted(name: str, expected: Finding = "failure") -> Mistake:
    """Return a mistake of tools.traps in its first design."""
    return Mistake(name, next(iter(PLANTED[name].designs.values())), expected)


def unsafe(name: str) -> Mistake:
    """Return a mistake of support.unsafe_rafts."""
    return Mistake(name, lambda folder: write_raft(folder, UNSAFE[name].source))
