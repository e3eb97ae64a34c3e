"""Let `import raft` find the lab's package, or leave the name `raft` to another project.

pytest loads the plugin in every project of its environment. Another project may have a `raft` of its own, a student a
`raft.py` with tests beside it, and an older copy of the lab all packages of the lab. So the plugin calls `release`
before pytest imports the project, and `claim` when lab tests are to run. Without pytest, the names are claimed from the
beginning, because a `raft.py` in the current folder is a solution.

The name `kvraft` was free in earlier releases, so courses and students have modules of that name. They keep it
(`has_own_kvraft`, `lab_kvraft_hidden`).
"""

from __future__ import annotations

import contextlib
import os
import re
import sys
from collections.abc import Iterable, Iterator, Sequence
from importlib.abc import MetaPathFinder
from importlib.machinery import FileFinder, ModuleSpec, PathFinder
from pathlib import Path
from types import ModuleType

from labrun.lab_files import HOME, PACKAGES
from labrun.solution.imports import LOADERS


class _LabFinder(MetaPathFinder):
    """Finds the lab's packages beside this one."""

    packages = frozenset(PACKAGES)

    def find_spec(
        self, name: str, path: Sequence[str] | None = None, target: ModuleType | None = None
    ) -> ModuleSpec | None:
        return PathFinder.find_spec(name, [str(HOME)]) if name in self.packages else None


_FINDER = _LabFinder()


def release() -> None:
    """Let imports find a project's own packages of these names."""
    if is_claimed():  # pytest may start twice (labrun.plugin.pytest_cmdline_main)
        sys.meta_path.remove(_FINDER)


def is_claimed() -> bool:
    return _FINDER in sys.meta_path


def claim() -> None:
    """Let imports find the lab's packages, even if the project has imported others of these names."""
    if is_claimed():
        return
    sys.meta_path.insert(0, _FINDER)
    for name, module in list(sys.modules.items()):
        package = name.partition(".")[0]
        if package in _FINDER.packages and not _is_of_lab(module, package):
            del sys.modules[name]


def _is_of_lab(module: ModuleType, package: str) -> bool:
    file = getattr(module, "__file__", None)
    return file is not None and os.path.abspath(file).startswith(os.path.join(HOME, package, ""))


def has_own_kvraft(folders: Iterable[str | Path]) -> bool:
    """Whether a folder has a module or package `kvraft` that is neither a copy of the lab's nor a service for it."""
    for folder in map(Path, folders):
        files = [*folder.glob("kvraft.py"), *folder.glob("kvraft/*.py")]
        api = folder / "kvraft" / "api.py"
        sign_of_lab = rb"def use_raft\(" if api in files else rb"kvraft\.api\b|from kvraft import api\b"
        if files and not any(re.search(sign_of_lab, file.read_bytes()) for file in files):
            return True
    return False


def is_lab_kvraft_hidden() -> bool:
    return "kvraft" not in _FINDER.packages


@contextlib.contextmanager
def lab_kvraft_hidden() -> Iterator[None]:
    """Let `import kvraft` search `sys.path` as if the lab had no such package, also in a simulated world."""
    packages, finder = _FINDER.packages, sys.path_importer_cache.get(str(HOME))
    _FINDER.packages -= {"kvraft"}
    sys.path_importer_cache[str(HOME)] = _WithoutKvraft(str(HOME), *LOADERS)
    names = [name for name in sys.modules if name.partition(".")[0] == "kvraft"]
    of_lab = {name: sys.modules.pop(name) for name in names if _is_of_lab(sys.modules[name], "kvraft")}
    try:
        yield
    finally:
        _FINDER.packages = packages
        sys.path_importer_cache[str(HOME)] = finder or FileFinder(str(HOME), *LOADERS)
        sys.modules.update(of_lab)


class _WithoutKvraft(FileFinder):
    """Finds the modules in a folder, except `kvraft`."""

    def find_spec(self, name: str, target: ModuleType | None = None) -> ModuleSpec | None:
        return None if name == "kvraft" else super().find_spec(name, target)
