"""Match the facts in one function to one visit, so that an excerpt never mixes two calls, or two rounds of a loop."""

import ast
from typing import Any

from labwatch.findings.fact import Fact
from labwatch.findings.state_index import StateIndex
from labwatch.source import Line, Source
from labwatch.state.recording import Owner
from labwatch.state.visits import LOOPS


def in_same_visit(fact: Fact, anchor: Fact, state: StateIndex[Any]) -> Fact | None:
    """Return what a fact's line did in the visit of `anchor`, another fact in its function; None if that is unknown."""
    if fact == anchor:
        return fact
    if not anchor.visit:
        return None
    line = fact.stack[0]
    # The two lines have the call in common, and a round of each loop that contains both.
    common_loops = _loops_around(line, state.source) & _loops_around(anchor.stack[0], state.source)
    visit = anchor.visit[: 1 + len(common_loops)]
    if fact.visit[: len(visit)] == visit:
        return fact

    for change in state.changes[anchor.owner] if isinstance(anchor.owner, Owner) else ():
        if change.origin.line == line and change.origin.visit[: len(visit)] == visit:
            return state.fact(change)
    return None


def _loops_around(line: Line, source: Source) -> set[ast.AST]:
    """Return the loops of a line's function that repeat the line. These include a `while` itself, but not a `for`."""
    statement = source.statement(line)
    loops: set[ast.AST] = set()
    for node in source.around(statement) if statement else ():
        if isinstance(node, ast.FunctionDef):
            break
        if isinstance(node, LOOPS) and (node is not statement or isinstance(node, ast.While)):
            loops.add(node)
    return loops
