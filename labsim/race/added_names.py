"""Keep the names that instrumenting adds to a module out of the program's sight.

Hooks become builtins of the world, so `globals()` does not have them. Temporary variables must be local, so the world
gets its own `locals`, `vars` and `dir`, which leave them out.
"""

import builtins
import sys
from collections.abc import Mapping
from types import FrameType, ModuleType
from typing import Any

__tracebackhide__ = True  # for pytest: a failure points at the line that called, not in here

PREFIX = "_labsim_"  # of all added names. With two underscores, names in a class would be mangled


def add_builtins(module: ModuleType, hooks: Mapping[str, object]) -> None:
    """Give a module the hooks that its instrumented code calls. All modules of its world get them, too."""
    names = vars(module).setdefault("__builtins__", dict(vars(builtins)))
    names.update(hooks, locals=_locals, vars=_vars, dir=_dir)


def _variables(frame: FrameType) -> dict[str, Any]:
    variables = frame.f_locals
    own = {name: value for name, value in variables.items() if not str(name).startswith(PREFIX)}
    # A module or a class may define names by writing to the result. A function's f_locals is no dict.
    return variables if isinstance(variables, dict) and len(own) == len(variables) else own


def _locals() -> dict[str, Any]:
    return _variables(sys._getframe(1))


def _vars(*obj: Any) -> dict[str, Any]:
    return vars(*obj) if obj else _variables(sys._getframe(1))


def _dir(*obj: Any) -> list[str]:
    return dir(*obj) if obj else sorted(_variables(sys._getframe(1)))
