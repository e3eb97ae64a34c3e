"""Match the facts in one function to one pass through it, so that an excerpt never mixes the rounds of a loop."""

from __future__ import annotations

import math
from typing import Any

from labwatch.findings.fact import Fact
from labwatch.findings.state_index import MAX_TRANSITION_TIME, StateIndex
from labwatch.state.recording import Owner


def in_same_pass(fact: Fact, anchor: Fact, state: StateIndex[Any]) -> Fact | None:
    """Return what a fact's line did in the pass of `anchor`, another fact in its function; None if that is unknown.

    In one pass, a line above the anchor's line runs just before it, and a line below just after it.
    """
    if fact == anchor:
        return fact
    if fact.owner != anchor.owner:
        return None
    is_at_same_moment = abs(fact.time - anchor.time) <= MAX_TRANSITION_TIME
    if math.inf in (fact.position, anchor.position) or not isinstance(fact.owner, Owner):
        return fact if is_at_same_moment else None  # only the times are known, as for a `put` or a clerk's fact

    line_number = fact.stack[0].number
    anchors_number = anchor.stack[0].number
    is_above = line_number < anchors_number
    if not isinstance(fact.position, int):  # a decision, or a message that was built
        # Facts without a change between them have the same position, so their order is unknown.
        is_in_order = fact.position == anchor.position or (fact.position < anchor.position) == is_above
        return fact if is_at_same_moment and is_in_order else None
    if line_number == anchors_number:  # a line can change several fields
        return fact if fact.time == anchor.time else None
    return _nearest_change_of_line(fact, fact.owner, anchor, state, is_above=is_above)


def _nearest_change_of_line(
    fact: Fact, owner: Owner, anchor: Fact, state: StateIndex[Any], *, is_above: bool
) -> Fact | None:
    """Describe the last change that a fact's line made just before the anchor, or else its first one just after it.

    The fact itself may be about another pass. Screen: raft-accepts_leader.
    """
    changes = []
    for change in state.changes[owner]:
        if change.origin.line != fact.stack[0] or abs(change.time - anchor.time) > MAX_TRANSITION_TIME:
            continue
        is_before_anchor = state.position[change] < anchor.position
        if is_before_anchor == is_above:
            changes.append(change)
    if not changes:
        return None
    nearest = changes[-1] if is_above else changes[0]
    if state.position[nearest] == fact.position:
        return fact  # whose detector may have given it other words
    return state.fact(nearest)
