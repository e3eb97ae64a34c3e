"""Let the old paths of moved modules work in a program that has not imported labrun, which has their table."""

import os
import sys
from importlib.machinery import ModuleSpec, SourceFileLoader
from types import ModuleType

_TABLE = os.path.abspath(os.path.join(__file__, "..", "..", "..", "labrun", "moved_modules.py"))


class _Finder:
    """Reads the table only when a module has no file, so other programs never load labrun.

    A finder holds Python's import lock, so importing labrun here could deadlock with another thread that imports it.
    """

    def find_spec(self, name: str, path: object = None, target: object = None) -> ModuleSpec | None:
        if not name.startswith(("raft.", "kvraft.", "labwatch.")):
            return None
        if not os.path.isfile(_TABLE):  # the port also runs without labrun
            return None
        table = ModuleType("moved_modules")
        table.__file__ = _TABLE
        SourceFileLoader(table.__name__, _TABLE).exec_module(table)
        spec: ModuleSpec | None = table.Finder().find_spec(name)
        return spec


if all(type(finder).__module__ != __name__ for finder in sys.meta_path):  # each simulated world executes this module
    sys.meta_path.append(_Finder())
