"""Tell whether a real thread waits, from the function that it is in. No code of the solution runs."""

import ast
import builtins
import inspect
import itertools
from types import BuiltinFunctionType, FrameType, MethodDescriptorType

from labwatch.stacks.source_files import read_source

_WAITING_MODULES = ("selectors", "threading")  # every wait of a Queue, a Future or an event loop ends in one of them
_WAITING_FUNCTIONS = ("join", "select", "wait")  # there
_WAITING_BUILTINS = ("SimpleQueue.get", "input", "select", "sleep")  # they have no frame of their own
_UNKNOWN = object()


def waits(frame: FrameType) -> bool:
    """Whether the thread with this innermost frame sleeps or waits. A wait for a lock does not count."""
    if frame.f_globals.get("__name__") in _WAITING_MODULES:
        return frame.f_code.co_name in _WAITING_FUNCTIONS
    call = _running_call(frame)
    if call is None:
        return False
    function = _value_of(call.func, frame)
    if function is _UNKNOWN:  # as in `self.inboxes[peer].get()`. Doubt favours the student
        return isinstance(call.func, ast.Attribute) and call.func.attr in ("get", "sleep")
    if not isinstance(function, BuiltinFunctionType | MethodDescriptorType):
        return False
    only_yields = function.__qualname__ == "sleep" and list(map(ast.unparse, call.args)) == ["0"]
    return function.__qualname__ in _WAITING_BUILTINS and not only_yields


def _running_call(frame: FrameType) -> ast.Call | None:
    """Return the call at which a frame stands, or None if it stands at another instruction."""
    positions = frame.f_code.co_positions()
    position = next(itertools.islice(positions, frame.f_lasti // 2, None))  # each instruction has two bytes
    for node in read_source(frame.f_code.co_filename).nodes:
        if isinstance(node, ast.Call) and (node.end_lineno, node.end_col_offset) == (position[1], position[3]):
            return node
    return None


def _value_of(node: ast.expr, frame: FrameType) -> object:
    """Return the value of a name with its attributes, such as `self.inbox.get`."""
    if isinstance(node, ast.Name):
        scopes = frame.f_locals, frame.f_globals, vars(builtins)
        return next((scope[node.id] for scope in scopes if node.id in scope), _UNKNOWN)
    if isinstance(node, ast.Attribute) and (owner := _value_of(node.value, frame)) is not _UNKNOWN:
        value = inspect.getattr_static(owner, node.attr, _UNKNOWN)
        return _UNKNOWN if inspect.isdatadescriptor(value) else value  # a property or a slot
    return _UNKNOWN
