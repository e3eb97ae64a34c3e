"""Guess which fields of a Raft hold the paper's variables, such as currentTerm, votedFor and the log.

An explanation of a failure shows the lines that changed the term or the log, whatever the student has called them. The
guess has three sources of evidence:

- Behaviour (`behaviour`). Each recorded change counts for or against a variable. For example, a field that takes the
  candidate's number when a vote is granted behaves like votedFor. `log_layout` finds the log by what Start adds to it.
- Names (`names`): each variable has a pattern of usual names.
- The source: GetState returns the term and the role, and commitIndex is assigned from LeaderCommit.

`find_variables` prefers a field that behaves like the variable. Among several, it prefers one with a usual name, then
one to which the source points, and only then the highest score, because a mistake can make a field behave like another
variable. If no field behaves like the variable, or there is no recording, names and the source decide alone. No field
stands for two variables; the order of USUAL_NAMES decides which variable chooses first.

Invariant: the result of `find_variables` only explains a failure, and never causes one. A wrong guess makes facts,
diagnoses and the picture less helpful. The invariants of --inspect choose their fields by stricter means
(labrun.labs.raft.invariants.confirmation). They do share `names` and `log_layout`, so a change there can change a
finding.

Limits: a variable whose field has an unusual name stays unknown unless the source or a recorded change shows it. The
candidate's votes are known only by their name.
"""

import ast
from collections import Counter
from collections.abc import Mapping, Sequence
from typing import NamedTuple

from labrun.labs.raft.variables.names import USUAL_NAMES, has_usual_name
from labrun.labs.raft.variables.names import Name as Name
from labwatch.source import Source
from labwatch.source.code import Code, Variable, split_chain

Variables = dict[Name, Variable]
"""The field for each name, or () if there is none."""


class Behaviour(NamedTuple):
    """The evidence in a recording."""

    fields: Sequence[Variable]  # all recorded fields of the Rafts
    scores: Mapping[Name, Counter[Variable]]  # how much more often a field behaved like a variable than it did not


def find_variables(source: Source, behaviour: Behaviour | None = None) -> Variables:
    """Find the variables of a Raft. Without a recording, only names tell."""
    attributes = [node for node in source.nodes(ast.Attribute) if source.is_live(node)]
    mentions = Counter(node.attr for node in attributes if is_field(node))
    stores = [node for node in attributes if isinstance(node.ctx, ast.Store) and is_field(node)]
    assignments = Counter(split_chain(node)[1] for node in stores)
    fields = behaviour.fields if behaviour else list(assignments)
    unused = {name for name, count in Counter(node.attr for node in attributes).items() if count == 1}
    used = sorted((field for field in fields if field[-1] not in unused), key=lambda field: -mentions[field[-1]])

    code = Code(source)
    said = code.returned("GetState")
    in_source = {"term": said, "role": said, "commit": code.assigned_from("LeaderCommit")}
    found: Variables = {}
    for name in USUAL_NAMES:
        named = [field for field in used if _is_named(field, name)]
        likely = [*named, *(field for field in in_source.get(name, ()) if field in fields)]
        if name == "role":
            # `state` may be an object with all other variables. But each role may be an object, too, which replaces
            # the one before it.
            containers = {field[:-1] for field in fields if assignments[field[:-1]] <= 1}
            likely = [field for field in likely if field not in containers]
        scores = +behaviour.scores[name] if behaviour else Counter[Variable]()
        if likely:  # a mistake can make a field behave like another variable, such as matchIndex like nextIndex
            scores = Counter({field: n for field, n in scores.items() if field in likely or not _has_usual_name(field)})
        ranks = {field: (field not in likely, field not in named, -score) for field, score in scores.items()}
        candidates = [*sorted(ranks, key=ranks.__getitem__), *likely]
        found[name] = next((field for field in candidates if field not in found.values()), ())
    return found


def _is_named(field: Variable, name: Name) -> bool:
    """The types of fields are unknown here, so a field inside an object `log` does not count as the log."""
    return has_usual_name(field[-1:] if name == "log" else field, name)


def _has_usual_name(field: Variable) -> bool:
    return any(_is_named(field, name) for name in USUAL_NAMES)


def is_field(node: ast.AST) -> bool:
    """Whether a node such as `self.log` belongs to the server, and not to a message."""
    return isinstance(node, ast.Attribute) and split_chain(node)[0] in ("self", "rf")
