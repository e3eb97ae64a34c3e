"""What a detector has found in a trial."""

from __future__ import annotations

from dataclasses import dataclass


@dataclass(frozen=True)
class Broken:
    """A violation of a rule. `events` are the journal numbers of the two events that contradict each other."""

    rule: str  # a short name, such as "two votes"
    message: str
    time: float  # s, of the second event
    events: tuple[int, int]
