"""Let a solution import its own modules in the ways that the handout's tree suggests.

In a handout a solution lies in its lab's package P, and a module beside it is `P.messages`. The same files may arrive
as a folder of any name, or without one, and the package P is the lab's. So, while a solution is loaded:

- `from P.messages import Role` finds `messages.py` beside the solution. It is the same module as `.messages`, so both
  give the same classes. The lab's own modules keep their names (`lab_files.LAB_MODULES`).
- A module's name may be stored composed (é) or decomposed (e and an accent, as macOS does), whatever the import says.
- A module has the source with which the run began (labrun.solution.pinned_files).
"""

import contextlib
import importlib
import os
import sys
import unicodedata
from collections.abc import Iterator, Sequence
from importlib.abc import Loader, MetaPathFinder
from importlib.machinery import (
    BYTECODE_SUFFIXES,
    EXTENSION_SUFFIXES,
    SOURCE_SUFFIXES,
    ExtensionFileLoader,
    FileFinder,
    ModuleSpec,
    PathFinder,
    SourceFileLoader,
    SourcelessFileLoader,
)
from importlib.util import spec_from_file_location
from pathlib import Path
from types import ModuleType

from labrun.installation.lab_files import LAB_MODULES
from labrun.solution.pinned_files import PINNED, PinnedLoader


class _Aliases(MetaPathFinder, Loader):
    """Finds `package.x` as the module `x` of the solution, if the solution has one."""

    def __init__(self, solution: str, package: str) -> None:
        self._package = package
        self._solution = solution
        self._specs: dict[str, ModuleSpec | None] = {}  # of the solution's modules, by their names in the package

    def find_spec(
        self, name: str, path: Sequence[str] | None = None, target: ModuleType | None = None
    ) -> ModuleSpec | None:
        package, _, rest = name.partition(".")
        if package != self._package or not rest or f"{package}.{rest.partition('.')[0]}" in LAB_MODULES:
            return None
        own_name = f"{self._solution}.{rest}"
        parent = importlib.import_module(own_name.rpartition(".")[0]) if "." in rest else sys.modules[self._solution]
        found = PathFinder.find_spec(own_name, getattr(parent, "__path__", []))
        return ModuleSpec(name, self) if found else None

    def create_module(self, spec: ModuleSpec) -> ModuleType:
        module = importlib.import_module(f"{self._solution}.{spec.name.partition('.')[2]}")
        self._specs[spec.name] = module.__spec__  # the import system is about to replace it
        return module

    def exec_module(self, module: ModuleType) -> None:
        assert module.__spec__ is not None
        module.__spec__ = self._specs[module.__spec__.name]


@contextlib.contextmanager
def aliases(solution: str, package: str) -> Iterator[None]:
    """Let `import package.x` find the module `x` of the solution, which is loaded under the name `solution`."""
    finder = _Aliases(solution, package)
    sys.meta_path.insert(0, finder)
    try:
        yield
    finally:
        sys.meta_path.remove(finder)


class _SolutionFinder(FileFinder):
    """Finds the modules in a folder of a solution."""

    def find_spec(self, name: str, target: ModuleType | None = None) -> ModuleSpec | None:
        return self._find_pinned(name) or self._find_in_any_normalization(name, target)

    def _find_pinned(self, name: str) -> ModuleSpec | None:
        """Find a module even if its file is gone. Many editors remove a file for a moment when they save it."""
        stem = os.path.abspath(os.path.join(self.path, name.rpartition(".")[2]))
        for file in (os.path.join(stem, "__init__.py"), f"{stem}.py"):
            if file in PINNED:
                return spec_from_file_location(name, file, loader=PinnedLoader(name, file))  # type: ignore[arg-type]
        return None

    def _find_in_any_normalization(self, name: str, target: ModuleType | None) -> ModuleSpec | None:
        spec = super().find_spec(name, target)
        if spec is not None or name.isascii():
            return spec
        wanted = unicodedata.normalize("NFKC", name.rpartition(".")[2])
        for entry in os.listdir(self.path):
            stored = entry.partition(".")[0]
            if not stored.isascii() and unicodedata.normalize("NFKC", stored) == wanted:
                found = super().find_spec(stored)
                if found and found.origin:
                    folders = found.submodule_search_locations
                    return spec_from_file_location(name, found.origin, submodule_search_locations=folders)
        return None


LOADERS = (
    (ExtensionFileLoader, EXTENSION_SUFFIXES),
    (SourceFileLoader, SOURCE_SUFFIXES),
    (SourcelessFileLoader, BYTECODE_SUFFIXES),
)


@contextlib.contextmanager
def solution_finders(root: Path) -> Iterator[None]:
    """Let imports find the pinned modules, and those below `root` whatever the normalization of their names."""
    pinned_folders = {os.path.dirname(file) for file in PINNED}
    pinned_folders |= {os.path.dirname(os.path.dirname(file)) for file in PINNED if file.endswith("__init__.py")}

    def hook(path: str) -> FileFinder:
        if os.path.normpath(path) in pinned_folders or (Path(path).is_relative_to(root) and os.path.isdir(path)):
            return _SolutionFinder(path, *LOADERS)
        raise ImportError

    def forget_finders() -> None:
        for path in list(sys.path_importer_cache):
            if path in pinned_folders or path.startswith(str(root)):
                sys.path_importer_cache.pop(path, None)

    sys.path_hooks.insert(0, hook)
    forget_finders()
    try:
        yield
    finally:
        sys.path_hooks.remove(hook)
        forget_finders()
