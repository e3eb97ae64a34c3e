"""Find the recorded fields whose names say that they hold one of the paper's variables."""

from __future__ import annotations

import ast
from collections.abc import Iterator

from labrun.labs.lab2.model.cluster import RaftCall
from labrun.labs.lab2.variables.names import Name, as_written, has_best_name, has_usual_name
from labwatch.findings.state_index import StateIndex
from labwatch.source import Source
from labwatch.source.code import Variable, split_chain
from labwatch.state.values import Object, Value

MESSAGES = ("args", "reply")  # the usual names of their variables


class RecordedFields:
    """The fields of the servers in a recording."""

    def __init__(self, state: StateIndex[RaftCall]) -> None:
        self._source = state.source
        self._types: dict[Variable, set[type]] = {}
        for change in state.in_order:
            if change.owner.part == "server":
                self._add(change.variable, change.new, with_parts=change.is_initial and change.path == change.variable)

    def _add(self, field: Variable, value: Value, *, with_parts: bool) -> None:
        self._types.setdefault(field, set()).add(type(value))
        if with_parts and isinstance(value, Object):
            for attribute, part in value.fields.items():
                self._add((*field, attribute), part, with_parts=True)

    def of_type(self, *types: type) -> list[Variable]:
        """Return the fields that have had a value of one of these types. A recorded list is a tuple."""
        return [field for field, seen in self._types.items() if not seen.isdisjoint(types)]

    def named(self, name: Name) -> list[Variable]:
        """Return the fields with a usual name of a variable, the best name first.

        A field that no line reads is a note for debugging. With the best name, the missing line may be the mistake.
        """
        fields = self.of_type(tuple, dict) if name == "log" else list(self._types)  # `log` may also be a logger
        usual = [field for field in fields if has_usual_name(field, name)]
        best = [field for field in usual if has_best_name(field, name)]
        return best + [field for field in usual if field not in best and any(_reads(self._source, field[-1]))]


def _reads(source: Source, attribute: str) -> Iterator[ast.Attribute]:
    for node in source.nodes(ast.Attribute):
        is_load = node.attr == as_written(attribute) and isinstance(node.ctx, ast.Load)
        if is_load and split_chain(node)[0] not in MESSAGES and not _is_only_changed(source, node):
            yield node


def _is_only_changed(source: Source, node: ast.Attribute) -> bool:
    """Whether the node is the container in a statement such as `self.notes.append(x)` or `self.notes[key] = x`."""
    match list(source.around(node))[1:]:
        case [ast.Attribute() as method, ast.Call() as call, ast.Expr(), *_]:
            return call.func is method
        case [ast.Subscript(ctx=ast.Store()) as item, *_]:
            return item.value is node
    return False
