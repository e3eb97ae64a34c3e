"""Let imports find the lab's packages, or leave their names to another project.

pytest loads the plugin in every project of its environment. Another project may have a package of the same name, a
student a solution of this name with tests beside it, and a handout all packages of the lab. So the plugin calls `claim`
only when lab tests are to run, and `release` before a later session in the same process imports its project.

Courses and students may have modules with the name of a later lab's package. They keep it (`own_packages`, `hidden`).
"""

import contextlib
import os
import re
import sys
from collections.abc import Iterable, Iterator, Sequence
from importlib.abc import MetaPathFinder
from importlib.machinery import FileFinder, ModuleSpec, PathFinder
from pathlib import Path
from types import ModuleType

from labrun.installation.description import Lab
from labrun.installation.lab_files import HOME, PACKAGES
from labrun.installation.labs import LABS
lazy from labrun.solution.imports import LOADERS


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


def own_packages(folders: Iterable[str | Path]) -> list[str]:
    """Return the names of later labs' packages that one of the folders uses for a module or package of its own."""
    paths = list(map(Path, folders))
    packages = []
    for lab in LABS:
        if lab.sign_of_package and any(_has_namesake(path, lab) for path in paths):
            packages.append(lab.package)
    return packages


def _has_namesake(folder: Path, lab: Lab) -> bool:
    """Whether a folder has a module with the name of a lab's package that is neither a copy nor a solution for it."""
    name = lab.package
    files = [*folder.glob(f"{name}.py"), *folder.glob(f"{name}/*.py")]
    is_whole = folder / name / "api.py" in files
    sign = re.escape(lab.sign_of_package) if is_whole else rf"{name}\.api\b|from {name} import api\b"
    return bool(files) and not any(re.search(sign.encode(), file.read_bytes()) for file in files)


@contextlib.contextmanager
def hidden(packages: Iterable[str]) -> Iterator[None]:
    """Let imports search `sys.path` as if the lab lacked these packages, also in a simulated world."""
    claimed, finder = _FINDER.packages, sys.path_importer_cache.get(str(HOME))
    names = frozenset(PACKAGES).difference(claimed).union(packages)
    if not names:
        yield
        return
    _FINDER.packages -= names
    sys.path_importer_cache[str(HOME)] = _FinderWithout(names)
    imported = [(name, package) for name in sys.modules if (package := name.partition(".")[0]) in names]
    of_lab = {name: sys.modules.pop(name) for name, package in imported if _is_of_lab(sys.modules[name], package)}
    try:
        yield
    finally:
        _FINDER.packages = claimed
        sys.path_importer_cache[str(HOME)] = finder or FileFinder(str(HOME), *LOADERS)
        sys.modules.update(of_lab)


class _FinderWithout(FileFinder):
    """Finds the modules in HOME, except some."""

    def __init__(self, names: frozenset[str]) -> None:
        super().__init__(str(HOME), *LOADERS)
        self._names = names

    def find_spec(self, name: str, target: ModuleType | None = None) -> ModuleSpec | None:
        return None if name in self._names else super().find_spec(name, target)
