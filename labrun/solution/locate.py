"""Find the solution that an option such as `--raft WHAT` names.

For a piece of one file, WHAT is one of these:

- a Python file;
- a folder, in which the grader's rules find the file (labrun.solution.in_folder);
- a dotted module name, found where `import` would find it.

For a piece of several files, WHAT is a folder that has them under their usual names, also in a folder below it
(labrun.solution.piece_folders), or a file with all entry points.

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

from labrun.catalog import DEFAULT_LAB
from labrun.catalog.record import Piece
from labrun.lab_files import BASES, HOME, PACKAGES, STUDENT_PACKAGES, TESTS

__tracebackhide__ = True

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
    piece: Piece

    @property
    def is_from_path(self) -> bool:
        """Whether it is loaded from a file or a folder, and not imported by a dotted name."""
        return self.name == self.piece.module

    @property
    def place(self) -> Path:
        """Its file, or a package's folder."""
        return self.root if self.package else self.file

    @property
    def replaces_package(self) -> bool:
        """Whether it has several files, lies outside its lab's package, and is imported by that package's name."""
        piece = self.piece
        if piece.is_one_file or self.root == HOME / piece.package:
            return False
        return self.root.name == piece.package or not (piece.is_found_by_name or _needs_reference(self))

    @property
    def folders(self) -> list[Path]:
        """The folders in which its absolute imports are found.

        The second one is the folder above, from which students run pytest, if the solution needs it: a folder with the
        name of the lab's package has the rest of the tree beside it, and `mine/main.py` may import `mine.messages`.
        """
        tree = self.home.parent
        if not (self.is_from_path and self.piece.is_one_file):
            return [self.home]
        needs_tree = self.home.name in self.piece.aliases or _imports_from(self.file, tree)
        return [self.home, tree] if needs_tree else [self.home]

    def entry_files(self) -> list[Path]:
        """Its main file, and the files beside it that may define entry points."""
        beside = [self.file.with_name(f"{entry.module}.py") for entry in self.piece.entry_points if entry.module]
        has_usual_name = self.file.name == Path(self.piece.main_file).name
        return [self.file, *(file for file in beside if has_usual_name and file.is_file())]

    def likely_files(self) -> list[Path]:
        """The files that are probably executed when the solution is loaded."""
        if self.package:
            return sorted(self.root.rglob("*.py"))
        found, seen = self.entry_files(), set(self.piece.aliases)  # the lab's package is no module of the solution
        for file in found:  # the list grows meanwhile
            names = sorted(imported_by(file) - seen)[: MAX_NAMES - len(seen)]
            seen.update(names)
            for name in names:
                found += [f for f in self._files_of(name) if f not in found and self.owns(str(f))]
        return found

    def _files_of(self, name: str) -> list[Path]:
        """The files of a module or package that the solution imports."""
        if name in BASES:
            return [BASES[name]]
        steps = name.lstrip(".").split(".")
        if len(steps) > 1 and steps[0] in self.piece.aliases:
            del steps[0]
        places = [self.file.parent.joinpath(*steps)]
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
        """Whether a file belongs to the solution, or is a reference solution on which it may be based."""
        return _owns(self, path)

    def contains(self, file: Path) -> bool:
        """Whether a file lies in the solution's folders, and is neither the harness's nor a library's."""
        from labrun.code_origin import is_harness, lies_in  # not in other projects, which import this module

        return (
            lies_in(str(file), [str(folder) for folder in (self.root, *self.folders)])
            and not is_harness(str(file))
            and not any(
                file.is_relative_to(f) and not self.root.is_relative_to(f) for f in _foreign_folders(self.piece)
            )
        )


@functools.lru_cache(maxsize=4096)  # each trial asks about the same files
def _owns(solution: Solution, path: str) -> bool:
    return Path(path) in BASES.values() or solution.contains(Path(path))


@functools.cache
def _needs_reference(solution: Solution) -> bool:
    """Whether a solution of a piece with several files lacks one of them, or imports its namesake in the reference."""
    piece = solution.piece
    files = [solution.root / Path(file.reference).name for file in piece.files]
    if solution.file != files[0] or not all(map(Path.is_file, files)):
        return True
    return any(f"{piece.package}.{file.stem}" in imported_by(file) for file in files)


@functools.cache
def _foreign_folders(piece: Piece) -> list[Path]:
    """The project's folders with tests and with solutions of other pieces."""
    return [TESTS, HOME / "labgrade", *(HOME / name for name in STUDENT_PACKAGES if name not in piece.aliases)]


@functools.cache
def _imports_from(file: Path, folder: Path) -> bool:
    """Whether a file imports a module or package that lies in a folder."""
    names = {name.partition(".")[0] for name in imported_by(file)} - {"", *PACKAGES}  # "": of a relative import
    return any((folder / name).is_dir() or (folder / f"{name}.py").is_file() for name in names)


# "from a.b import c as d, e": the module and the rest, which parentheses or backslashes may continue on other lines
_IMPORT = re.compile(r"^[ \t]*(?:from[ \t]*([\w.]+)[ \t]+)?import\b[ \t]*(\([^)]*|(?:\\\r?\n|[^\n#])*)", re.MULTILINE)
_IMPORTED_NAME = re.compile(r"(\w[\w.]*)(?:[ \t]+as[ \t]+\w+)?")


def imported_by(file: Path) -> set[str]:
    """The modules that a file may import, such as "mine.messages" or ".messages", without those of Python."""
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


def find(what: str, base: Path, piece: Piece = DEFAULT_LAB.subject) -> Solution:
    """Find the solution `what`: a path relative to `base`, or a dotted module. Raises SolutionError."""
    path = Path(os.path.abspath(base / Path(what).expanduser()))
    try:
        if not piece.is_one_file:
            file = _find_usual_file(path, piece)
        elif path.is_dir():
            file = path / _find_in_folder(path, piece)
        elif not path.is_file() and path.suffix != ".py" and all(part.isidentifier() for part in what.split(".")):
            return _find_module(what, base, piece)
        else:
            file = _check_file(path)
    except SolutionError as e:
        raise SolutionError(f"{piece.option} {what}: {e}") from None
    if file.name == "__init__.py" and file != path:
        return Solution(what, piece.module, file, True, file.parents[1], file.parent, piece)
    return Solution(what, piece.module, file, False, file.parent, file.parent, piece)


def _check_file(path: Path) -> Path:
    if not path.is_file():
        similar = difflib.get_close_matches(path.name, [file.name for file in path.parent.glob("*")], n=1)
        advice = f"; did you mean {path.with_name(similar[0])}?" if similar else ""
        raise SolutionError(f"there is no file or folder {path}{advice}")
    if path.suffix != ".py":
        raise SolutionError(f"{path} is not a Python file")
    return path


def _find_usual_file(path: Path, piece: Piece) -> Path:
    """The main file of a piece with several files. `path` is this file, its folder, or a folder above."""
    if path == HOME / piece.package and (HOME / piece.main_file).is_file():
        return HOME / piece.main_file
    from labrun.solution.piece_folders import find_folders, pieces_in  # the usual run does without

    usual = [path / name for name in ("", *piece.usual_files)]
    held = {file: pieces_in(file) or [piece] for file in usual if file.suffix == ".py" and file.is_file()}
    if fitting := [file for file, pieces in held.items() if piece in pieces]:
        return fitting[0]
    if found := find_folders(piece, path):
        return found[0].folder / piece.entry_files[0]
    if held:
        file, (other, *_) = next(iter(held.items()))
        raise SolutionError(f"{file} belongs to a {other.name}, not to a {piece.name}: name it with {other.option}")
    raise SolutionError(f"there is no Python file {path}, nor a folder of that name with a {piece.entry_files[0]}")


def _find_in_folder(path: Path, piece: Piece) -> str:
    """The main file of a piece, relative to the folder `path`."""
    from labrun.solution.in_folder import Folder, TooMuchSource  # a process for one server does without

    folder, entry = Folder.on_disk(path, piece), piece.entry_points[0].name
    try:
        found = folder.find_solution()
    except (TooMuchSource, OSError) as e:
        problem = str(e) or f"the folder {path} holds too much Python to look for {entry} in"
        raise SolutionError(f"{problem}; name the file of your {piece.name}") from None
    if found.best:
        return found.best
    if found.files:
        raise SolutionError(f"several files offer {entry}; name one of {', '.join(found.files[:10])}")
    for name in (*piece.usual_files, "__init__.py"):
        if name in folder.python:
            return name  # loading it tells what it defines instead
    raise SolutionError(f"the folder {path} holds no Python file that offers {entry}")


def _find_module(what: str, base: Path, piece: Piece) -> Solution:
    """Find a dotted module without importing its packages."""
    for folder in (str(base), *sys.path):
        home = Path(os.path.abspath(folder))
        path = home.joinpath(*what.split("."))
        if (path / "__init__.py").is_file():
            return Solution(what, what, path / "__init__.py", True, home, path, piece)
        file = path.with_suffix(".py")
        if file.is_file():
            root = home / what.partition(".")[0] if "." in what else file
            return Solution(what, what, file, False, home, root, piece)
    raise SolutionError(f"there is no module {what}, and no file or folder of that name in {base}")
