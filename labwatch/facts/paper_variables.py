"""Find the fields that hold the paper's variables, by what a Raft does with them.

The log is the list that grows in Start, votedFor the field that gets the candidate's number in RequestVote, and so on.
A field that never behaved like that in the trial is found by its name, if it has a usual one, or from the source. A
wrong result only leads to less helpful facts, because no fact says which of the paper's variables a field is.
"""

from __future__ import annotations

import re
from collections import Counter, defaultdict
from collections.abc import Container, Iterator
from typing import Literal

from labwatch.facts.code import Variable
from labwatch.facts.state_index import StateIndex, Step, is_opaque, variable_of
from labwatch.messages import plainly
from labwatch.state.recording import Change
from labwatch.state.values import PRESENT, Key, Object, Opaque

Name = Literal["term", "vote", "role", "log", "commit", "applied", "next", "match", "timer", "base"]
"""`timer` is the election timeout, and `base` the last index in the snapshot."""

USUAL_NAMES: dict[Name, str] = {
    "term": "(curr?(ent)?)?term",
    "vote": "vote(dfor)?",
    "role": "role|state|status|isleader",
    "log": "logs?|entries",
    "commit": "commit(ted)?(index|idx)?",
    "applied": "(last)?applied(index)?",
    "next": "next(index|idx)?",
    "match": "match(index|idx)?",
    "timer": "(election)?(deadline|due|timer)|last(heard|contact)",
    "base": "(lastincluded|snapshot|snap)(index|idx)|base|offset",
}


def find_variables(state: StateIndex) -> dict[Name, Variable]:
    """Return the field for each name, or () if there is none."""
    scores: dict[Name, Counter[Variable]] = defaultdict(Counter)
    putting = {(put.origin.ident, put.index) for put in state.recording.puts}
    for step in state.steps:
        for change in step.changes:
            for name, fits in _evidence(step, change, state.trial.elections):
                scores[name][variable_of(change)] += 1 if fits else -1
            if type(change.new) is int and len(change.path) == len(variable_of(change)):
                scores["applied"][variable_of(change)] += 1 if (change.origin.ident, change.new) in putting else -1

    existing = dict.fromkeys(variable_of(c) for c in state.recording.changes if c.owner.part == "raft")
    said = state.code.returned("GetState")
    in_source = {"term": said, "role": said, "commit": state.code.assigned_from("LeaderCommit")}
    found: dict[Name, Variable] = {}
    for name, pattern in USUAL_NAMES.items():
        named = [variable for variable in existing if re.fullmatch(pattern, plainly(variable[-1]))]
        likely = [*named, *(variable for variable in in_source.get(name, ()) if variable in existing)]
        ranked = sorted((+scores[name]).items(), key=lambda item: (item[0] not in likely, -item[1]))
        candidates = [*(variable for variable, _ in ranked), *likely]
        found[name] = next((variable for variable in candidates if variable not in found.values()), ())
    return found


def _evidence(step: Step, change: Change, elections: Container[tuple[int, int, int]]) -> Iterator[tuple[Name, bool]]:
    """Yield the variables that a change says something about, each with whether it fits."""
    request, answered, new = step.handling, step.answered, change.new
    grows = change.start is not None and len(new) > len(change.old)
    if (grows or isinstance(new, Object)) and (step.is_in("Start") or (request and request.entries)):
        yield "log", True
    is_label = isinstance(new, str | Opaque | Object) and not is_opaque(new) and new is not PRESENT
    if is_label and answered and answered.kind == "vote":
        yield "role", True
    if (type(new) is float or is_opaque(new)) and change.start is None and request and request.kind == "append":
        yield "timer", True
    if type(new) is not int:
        return
    if step.is_in("Snapshot"):
        yield "base", type(change.old) is int and new > change.old
    if (step.owner.server, step.owner.incarnation, new) in elections and not request and change.old == new - 1:
        yield "term", True
    if request:
        yield "term", new == request.term
    if request and request.kind == "vote" and request.reply.votegranted and new >= 0:
        yield "vote", new == request.sent.server
    if request and request.kind == "append":
        yield "commit", new == min(request.commit, request.last) or new == request.commit
    if answered and answered.kind == "append" and answered.yes and Key(answered.sent.to) in change.path:
        yield "next", new == answered.last + 1
        yield "match", new == answered.last
