"""Find the recorded fields whose names say that they hold one of the paper's variables."""

import ast

from labrun.labs.raft.model.cluster import RaftCall
from labrun.labs.raft.variables.names import Name, as_written, has_best_name, has_usual_name
from labwatch.findings.state_index import StateIndex
from labwatch.source import Source
from labwatch.source.code import Variable, split_chain
from labwatch.state.values import Deque, FrozenDict, Object, Value

MESSAGES = ("args", "reply")  # the usual names of the variables that hold a request and a reply

_LIKE: dict[type, type] = {Deque: tuple, FrozenDict: dict}  # the copies that may be a log, too


class RecordedFields:
    """The fields of the servers in a recording, each with the types of the values that it has had."""

    def __init__(self, state: StateIndex[RaftCall]) -> None:
        self._source = state.source
        self._types: dict[Variable, set[type]] = {}
        for change in state.in_order:
            if change.owner.part != "server":
                continue
            # Make may assign a whole object, whose attributes are then fields, too. An object in a list or dict, such
            # as a log entry, is no field. The attributes of a later object count once a change assigns them.
            is_in_container = change.path != change.variable  # the path has an index or a key
            self._add(change.variable, change.new, with_attributes=change.is_initial and not is_in_container)

    def _add(self, field: Variable, value: Value, *, with_attributes: bool) -> None:
        """Note the type of a field's value. `with_attributes` makes an object's attributes fields, as `snap.index`."""
        self._types.setdefault(field, set()).add(_LIKE.get(type(value), type(value)))
        if with_attributes and isinstance(value, Object):
            for attribute, attribute_value in value.fields.items():
                self._add((*field, attribute), attribute_value, with_attributes=True)

    def of_type(self, *types: type) -> list[Variable]:
        """Return the fields that have had a value of one of these types. A recorded list is a tuple."""
        return [field for field, seen_types in self._types.items() if not seen_types.isdisjoint(types)]

    def named(self, name: Name) -> list[Variable]:
        """Return the fields that have a usual name of one of the paper's variables, with the best name first."""
        # A field called `log` may also be a logger.
        fields = self.of_type(tuple, dict) if name == "log" else list(self._types)

        with_best_name = []
        with_other_name = []
        for field in fields:
            if not has_usual_name(field, name):
                continue
            if has_best_name(field, name):
                with_best_name.append(field)  # even if no line reads it, because the missing line may be the mistake
            elif _is_read(self._source, field[-1]):  # a field that no line reads is a note for debugging
                with_other_name.append(field)
        return with_best_name + with_other_name


def _is_read(source: Source, attribute: str) -> bool:
    """Whether a line of the solution uses the value of an attribute with this name."""
    for node in source.nodes(ast.Attribute):
        if node.attr != as_written(attribute) or not isinstance(node.ctx, ast.Load):
            continue
        root_variable = split_chain(node)[0]
        if root_variable in MESSAGES:
            continue  # `args.term` is a field of a message, and not the server's `term`
        if not _is_only_changed(source, node):
            return True
    return False


def _is_only_changed(source: Source, node: ast.Attribute) -> bool:
    """Whether a statement loads an attribute only to change its contents."""
    ancestors = list(source.around(node))[1:]  # innermost first
    match ancestors:
        case [ast.Attribute() as method, ast.Call() as call, ast.Expr(), *_]:  # self.notes.append(note)
            return call.func is method
        case [ast.Subscript(ctx=ast.Store()) as item, *_]:  # self.notes[key] = note
            return item.value is node
    return False
