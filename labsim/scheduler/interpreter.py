"""Change parts of CPython for which it has no public interface."""

import ctypes
import gc
import sys
import typing
from contextlib import ExitStack


def remove_monitoring_callbacks(restore: ExitStack) -> None:
    """Remove the callbacks that coverage and others use, until `restore` is closed."""
    register = sys.monitoring.register_callback
    events = {name: event for name, event in vars(sys.monitoring.events).items() if event}
    del events["BRANCH"]  # it stands for two others
    for tool in filter(sys.monitoring.get_tool, range(6)):
        for event in events.values():
            restore.callback(register, tool, event, register(tool, event, None))


def set_in_builtin_class(cls: type, name: str, value: object) -> None:
    """Replace a method of a class that is written in C, which `setattr` refuses."""
    (attributes,) = gc.get_referents(vars(cls))  # the dict behind the read-only view
    previous = attributes[name]  # Python's caches point to it without a reference, until they are told of the change
    attributes[name] = value
    ctypes.pythonapi.PyType_Modified(ctypes.py_object(cls))
    del previous


def clear_typing_caches() -> None:
    """Make `typing` forget annotations such as `Optional[Entry]`. Through the class, each would keep a whole world."""
    for clear in vars(typing)["_cleanups"]:
        clear()
