"""Let the old paths of labsim's modules work in a program that has not imported labrun, which has their table."""

import importlib
import sys
from importlib.machinery import ModuleSpec


class _Finder:
    """Imports the table only when a module has no file, so other programs never load labrun."""

    def find_spec(self, name: str, path: object = None, target: object = None) -> ModuleSpec | None:
        if not name.startswith("labsim."):
            return None
        spec: ModuleSpec | None = importlib.import_module("labrun.moved_modules").FINDER.find_spec(name)
        return spec


sys.meta_path.append(_Finder())
