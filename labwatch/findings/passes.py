"""Match the facts in one function to one pass through it, so that an excerpt never mixes the rounds of a loop."""

from __future__ import annotations

import math
from typing import Any

from labwatch.findings.fact import Fact
from labwatch.findings.state_index import MAX_TRANSITION_TIME, StateIndex
from labwatch.state.recording import Owner


def in_same_pass(fact: Fact, anchor: Fact, state: StateIndex[Any]) -> Fact | None:
    """Return what a fact's line did in the pass of another fact in its function, or None if that is unknown."""
    if fact == anchor:
        return fact
    if fact.owner != anchor.owner:
        return None
    line, is_near = fact.stack[0], abs(fact.time - anchor.time) <= MAX_TRANSITION_TIME
    if math.inf in (fact.position, anchor.position) or not isinstance(fact.owner, Owner):
        return fact if is_near else None
    comes_first = line.number < anchor.stack[0].number
    if not isinstance(fact.position, int):  # a decision, or a message that was built
        is_in_order = fact.position == anchor.position or (fact.position < anchor.position) == comes_first
        return fact if is_near and is_in_order else None
    if line.number == anchor.stack[0].number:
        return fact if fact.time == anchor.time else None

    of_line = (change for change in state.changes[fact.owner] if change.origin.line == line)
    near = [change for change in of_line if abs(change.time - anchor.time) <= MAX_TRANSITION_TIME]
    on_its_side = [change for change in near if (state.position[change] < anchor.position) == comes_first]
    if not on_its_side:
        return None
    change = on_its_side[-1 if comes_first else 0]
    return fact if state.position[change] == fact.position else state.fact(change)
