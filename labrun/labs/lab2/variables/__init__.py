"""Find the fields that hold the paper's variables: by what a Raft does with them (`behaviour`), else by their names.

Facts, diagnoses and the picture use this result; the picture also needs the parts of the log (`log_layout`).
A wrong result only leads to less helpful explanations. No finding of --inspect rests on it.
"""

from __future__ import annotations

import ast
from collections import Counter
from collections.abc import Mapping, Sequence
from typing import NamedTuple

from labrun.labs.lab2.variables.names import USUAL_NAMES, has_usual_name
from labrun.labs.lab2.variables.names import Name as Name
from labwatch.source import Source
from labwatch.source.code import Code, Variable, split_chain

Variables = dict[Name, Variable]
"""The field for each name, or () if there is none."""


class Behaviour(NamedTuple):
    """The evidence in a recording."""

    fields: Sequence[Variable]  # all that a Raft had
    scores: Mapping[Name, Counter[Variable]]  # how much more often a field behaved like a variable than it did not


def find_variables(source: Source, behaviour: Behaviour | None = None) -> Variables:
    """Find the variables of a Raft. Without a recording, only names tell."""
    attributes = [node for node in source.nodes(ast.Attribute) if source.is_live(node)]
    mentions = Counter(node.attr for node in attributes if is_field(node))
    stored = (split_chain(node)[1] for node in attributes if isinstance(node.ctx, ast.Store) and is_field(node))
    fields = behaviour.fields if behaviour else list(dict.fromkeys(stored))
    unused = {name for name, count in Counter(node.attr for node in attributes).items() if count == 1}
    used = sorted((field for field in fields if field[-1] not in unused), key=lambda field: -mentions[field[-1]])

    code = Code(source)
    said = code.returned("GetState")
    in_source = {"term": said, "role": said, "commit": code.assigned_from("LeaderCommit")}
    found: Variables = {}
    for name in USUAL_NAMES:
        named = [field for field in used if _is_named(field, name)]
        likely = [*named, *(field for field in in_source.get(name, ()) if field in fields)]
        if name == "role":  # `state` may be an object with all other variables
            likely = [field for field in likely if not any(other[:-1] == field for other in fields)]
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
