"""Name the lines at which a failure needs its threads to stall.

A trial may have hundreds of stalls, and most are harmless. So the report has only what hidden runs have shown: the
failure vanishes without the stalls, and it remains without those at some other lines.
"""

import ast
from collections.abc import Iterator
from typing import Any

from labwatch import journal as j
from labwatch.findings.examined_model import AnyModel
from labwatch.findings.fact import Fact
from labwatch.findings.finding import Finding
from labwatch.findings.state_index import StateIndex
from labwatch.source import Line
from labwatch.stacks.source_files import head_of, name_of
from labwatch.wording import listed

MAX_LINES = 5  # in the list of stalled lines


def list_stalled_lines(trial: AnyModel) -> Iterator[Finding]:
    """Name the lines at which threads have stalled, and show the line if there is only one.

    Screen: stall-between-two-sections.
    """
    if not trial.evidence.needs_stalls or trial.state is None:
        return
    stalls = list(_needed_stalls(trial, trial.state))
    lines = list(dict.fromkeys(stall.stack[0] for stall in stalls))
    if lines:
        yield Finding(
            "this scenario fails only if threads stall, as they can on a busy machine; "
            f"they stalled at {listed(list(map(str, lines)), MAX_LINES)}",
            quoted=lines[0] if len(lines) == 1 else None,
            facts=stalls if len(stalls) == 1 else (),  # of several stalls, any may be the harmful one
        )


def _needed_stalls(trial: AnyModel, state: StateIndex[Any]) -> Iterator[Fact]:
    """Describe the stalls before the failure, unless the failure is known not to need their line."""
    for number, origin in state.recording.origins.items():
        event = state.events.get(number)
        if not isinstance(event, j.Stalled) or event.time >= min(state.end, trial.scene.time):
            continue
        places = [f"{line.file}:{line.number}" for line in origin.stack]
        if event.where not in places or event.where in trial.evidence.needless_stalls:
            continue
        if depth := places.index(event.where):  # the frames inside that line belong to a helper that takes the lock
            origin = origin._replace(stack=origin.stack[depth:], visit=())
        if not _makes_a_call(origin.stack[0], state):  # such a stall only delays a request, as a slow network can
            server = None if event.server is None else j.name_of(event.server)
            yield Fact.at(origin, server, f"waited {event.seconds:.2f} s here")


def _makes_a_call(line: Line, state: StateIndex[Any]) -> bool:
    statement = state.source.statement(line)
    nodes = (node for part in (head_of(statement) if statement else []) for node in ast.walk(part))
    return any(isinstance(node, ast.Call) and name_of(node.func) == "Call" for node in nodes)
