"""Find the solution that `--raft WHAT` names.

WHAT is one of these:

- a Python file;
- a folder, in which the grader's rules find the Raft (labrun.solution.raft_in_folder);
- a dotted module name, found where `import` would find it.

`find` looks at files only, and raises SolutionError.
"""

from __future__ import annotations

import difflib
import functools
import os
import re
import sys
from dataclasses import dataclass
from pathlib import Path

from labrun.lab_files import HOME, PACKAGES, REFERENCE_RAFT, REFERENCE_SERVICE, TESTS

__tracebackhide__ = True

NAME, SERVICE = "solution", "service"  # the names of modules that are loaded from a file
FILE_NAMES = (NAME, SERVICE)
SHIPPED = REFERENCE_RAFT
OTHERS_FOLDERS = [TESTS, HOME / "labgrade", REFERENCE_SERVICE.parent]  # with tests and with other solutions
MAX_NAMES = 1000  # of imported modules that `likely_files` looks for: a submission may import any number


class SolutionError(Exception):
    """There is no solution that can run. The message says what is wrong, where, and what to do."""

    cause = "import"


@dataclass(frozen=True)
class Solution:
    """The location of a solution."""

    what: str  # as the user wrote it
    name: str  # the name to load it under
    file: Path
    package: bool  # `file` is the __init__.py of a package
    home: Path  # the folder in which its absolute imports are found
    root: Path  # the folder of its own modules

    @property
    def place(self) -> Path:
        """Its file, or a package's folder."""
        return self.root if self.package else self.file

    @property
    def replaces_kvraft(self) -> bool:
        """Whether this is a service from another copy of the lab, for which `kvraft.common` is its own module."""
        return self.name == SERVICE and self.root.name == "kvraft" and self.root != HOME / "kvraft"

    @property
    def folders(self) -> list[Path]:
        """The folders in which its absolute imports are found.

        The second one is the folder above, from which students run pytest, if the solution needs it: a folder `raft`
        has the rest of the tree beside it, and `myraft/raft.py` may import `myraft.messages`.
        """
        tree = self.home.parent
        if self.name != NAME:
            return [self.home]
        return [self.home, tree] if self.home.name == "raft" or _imports_from(self.file, tree) else [self.home]

    def likely_files(self) -> list[Path]:
        """The files that are probably executed when the solution is loaded."""
        if self.package:
            return sorted(self.root.rglob("*.py"))
        found, seen = [self.file], {"raft"}  # the lab's package is no module of the solution
        for file in found:  # the list grows meanwhile
            names = sorted(imported_by(file) - seen)[: MAX_NAMES - len(seen)]
            seen.update(names)
            for name in names:
                found += [f for f in self._files_of(name) if f not in found and self.owns(str(f))]
        return found

    def _files_of(self, name: str) -> list[Path]:
        """The files of a module or package that the solution imports."""
        if name == "raft.raft":
            return [SHIPPED]
        places = [self.file.parent.joinpath(*name.lstrip(".").removeprefix("raft.").split("."))]
        if not name.startswith("."):
            places += [folder.joinpath(*name.split(".")) for folder in self.folders]
        files: list[Path] = []
        for place in dict.fromkeys(places):
            package = place / "__init__.py"
            if self.file.is_relative_to(place):
                files.append(package)  # and not all files beside the solution
            elif place.is_dir() and (package.is_file() or not place.with_suffix(".py").is_file()):
                files += sorted(place.glob("*.py"))
            else:
                files.append(place.with_suffix(".py"))
        return [file for file in files if file.is_file()]

    def owns(self, path: str) -> bool:
        """Whether a file belongs to the solution, or is the shipped Raft, on which a solution may be based."""
        return Path(path) == SHIPPED or self.contains(Path(path))

    def contains(self, file: Path) -> bool:
        """Whether a file lies in the solution's folders, and is neither the harness's nor a library's."""
        from labrun.code_origin import is_harness, lies_in  # not in other projects, which import this module

        return (
            lies_in(str(file), [str(folder) for folder in (self.root, *self.folders)])
            and not is_harness(str(file))
            and not any(file.is_relative_to(f) and not self.root.is_relative_to(f) for f in OTHERS_FOLDERS)
        )


@functools.cache
def _imports_from(file: Path, folder: Path) -> bool:
    """Whether a file imports a module or package that lies in a folder."""
    names = {name.partition(".")[0] for name in imported_by(file)} - {"", *PACKAGES}  # "": of a relative import
    return any((folder / name).is_dir() or (folder / f"{name}.py").is_file() for name in names)


# "from a.b import c as d, e": the module and the rest, which parentheses or backslashes may continue on other lines
_IMPORT = re.compile(r"^[ \t]*(?:from[ \t]*([\w.]+)[ \t]+)?import\b[ \t]*(\([^)]*|(?:\\\r?\n|[^\n#])*)", re.MULTILINE)
_IMPORTED_NAME = re.compile(r"(\w[\w.]*)(?:[ \t]+as[ \t]+\w+)?")


def imported_by(file: Path) -> set[str]:
    """The modules that a file may import, such as "raft.messages" or ".messages", without those of Python."""
    try:
        source = file.read_text("utf-8", "replace")
    except OSError:
        return set()
    found = set()
    for module, names in _IMPORT.findall(source):
        package = module if not module or module.endswith(".") else f"{module}."
        found |= {module, *(f"{package}{name}" for name in _IMPORTED_NAME.findall(names))}
    return {
        name
        for name in found
        if name.strip(".") and len(name.encode()) < 200 and name.partition(".")[0] not in sys.stdlib_module_names
    }


def find(what: str, base: Path) -> Solution:
    """Find the solution `what`: a path relative to `base`, or a dotted module. Raises SolutionError."""
    path = Path(os.path.abspath(base / Path(what).expanduser()))
    if path.is_file():
        if path.suffix != ".py":
            raise SolutionError(f"--raft {what}: {path} is not a Python file")
        return Solution(what, NAME, path, False, path.parent, path.parent)
    if path.is_dir():
        file = path / _find_in_folder(what, path)
        if file.name == "__init__.py":
            return Solution(what, NAME, file, True, file.parents[1], file.parent)
        return Solution(what, NAME, file, False, file.parent, file.parent)
    if path.suffix != ".py" and all(part.isidentifier() for part in what.split(".")):
        return _find_module(what, base)
    similar = difflib.get_close_matches(path.name, [file.name for file in path.parent.glob("*")], n=1)
    advice = f"; did you mean {path.with_name(similar[0])}?" if similar else ""
    raise SolutionError(f"--raft {what}: there is no file or folder {path}{advice}")


def _find_in_folder(what: str, path: Path) -> str:
    """The file of the Raft, relative to the folder `path`."""
    from labrun.solution.raft_in_folder import (  # a process for one server does without
        USUAL_FILES,
        Folder,
        TooMuchSource,
    )

    folder = Folder.on_disk(path)
    try:
        found = folder.find_raft()
    except (TooMuchSource, OSError) as e:
        problem = str(e) or f"the folder {path} holds too much Python to look for Make in"
        raise SolutionError(f"--raft {what}: {problem}; name the file of your Raft") from None
    if found.best:
        return found.best
    if found.files:
        raise SolutionError(f"--raft {what}: several files offer Make; name one of {', '.join(found.files[:10])}")
    for name in (*USUAL_FILES, "__init__.py"):
        if name in folder.python:
            return name  # loading it tells what it defines instead of Make
    raise SolutionError(f"--raft {what}: the folder {path} holds no Python file that offers Make")


def _find_module(what: str, base: Path) -> Solution:
    """Find a dotted module without importing its packages."""
    for folder in (str(base), *sys.path):
        home = Path(os.path.abspath(folder))
        path = home.joinpath(*what.split("."))
        if (path / "__init__.py").is_file():
            return Solution(what, what, path / "__init__.py", True, home, path)
        file = path.with_suffix(".py")
        if file.is_file():
            return Solution(what, what, file, False, home, home / what.partition(".")[0] if "." in what else file)
    raise SolutionError(f"--raft {what}: there is no module {what}, and no file or folder of that name in {base}")
