"""Find the solution that an option such as `--raft PATH` names.

PATH is one of these:

- a Python file; for a piece of several files, the main one, or one with all entry points;
- a folder, in which the grader's rules find the file (labrun.solution.in_folder). Where the grader would ask, the
  first of the piece's usual files counts;
- for a piece of one file, a dotted module name, found where `import` would find it.

`find` looks at files only, and raises SolutionError.
"""

import difflib
import functools
import os
import sys
from dataclasses import dataclass
from pathlib import Path

from labrun.installation.description import Piece
from labrun.installation.lab_files import BASES, HOME, PACKAGES, STUDENT_PACKAGES, TESTS
from labrun.installation.labs import DEFAULT_LAB
from labrun.solution import pinned_files
from labrun.solution.needed_files import imported_by, with_data, with_modules
lazy from labrun.installation.code_origin import is_harness, lies_in
lazy from labrun.solution.in_folder import Folder, TooMuchSource

__tracebackhide__ = True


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
        return self.root.name == piece.package or not _needs_reference(self)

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
        return [self.file, *(file for file in beside if has_usual_name and pinned_files.exists(file))]

    def modules(self) -> list[Path]:
        """The Python files that it needs, including a reference solution on which it builds."""
        programs = [self.file, *pinned_files.modules_below(self.root)] if self.package else self.entry_files()
        aliases = (*self.piece.aliases, self.piece.package)
        return with_modules(programs, self.folders, lambda file: self.owns(str(file)), aliases)

    def files(self) -> list[Path]:
        """Its modules, and the data files that they name."""
        return with_data(self.modules(), self.folders[-1])

    def owns(self, path: str) -> bool:
        """Whether a file belongs to the solution, or is a reference solution on which it may be based."""
        return _owns(self, path)

    def contains(self, file: Path) -> bool:
        """Whether a file lies in the solution's folders, and is neither the harness's nor a library's."""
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


def find(what: str, base: Path, piece: Piece = DEFAULT_LAB.subject) -> Solution:
    """Find the solution `what`: a path relative to `base`, or a dotted module. Raises SolutionError."""
    path = Path(os.path.abspath(base / Path(what).expanduser()))
    try:
        if not piece.is_one_file and path == HOME / piece.package and (HOME / piece.main_file).is_file():
            file = HOME / piece.main_file
        elif path.is_dir() or not piece.is_one_file:
            file = _search(path, piece)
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


def _search(path: Path, piece: Piece) -> Path:
    """The main file of a piece in the folder `path`. For a piece of several files, `path` may also be this file."""
    folder = Folder(path.parent, [path.name]) if path.is_file() else Folder.on_disk(path)
    names = [path.name] if path.is_file() else piece.usual_files
    usual, entry = [name for name in names if name in folder.python], piece.entry_points[0].name
    try:
        held = {} if piece.is_one_file else {name: folder.pieces_in(name) or [piece] for name in usual}
        fitting = [name for name in usual if piece in held.get(name, [piece])]
        if held and fitting and "/" not in fitting[0]:  # the user has named its own folder
            return folder.root / fitting[0]
        found = folder.find(piece)
    except (TooMuchSource, OSError) as e:
        problem = str(e) or f"the folder {path} holds too much Python to look for {entry} in"
        raise SolutionError(f"{problem}; name the file of your {piece.name}") from None
    if found.chosen or found.usual:
        return path / (found.chosen or found.usual[0])
    if found.candidates:
        raise SolutionError(f"several files define {entry}; name one of {', '.join(found.candidates[:10])}")
    if piece.is_one_file and "__init__.py" in folder.python:
        fitting.append("__init__.py")
    if fitting:
        return path / fitting[0]  # loading it tells what it defines
    if held:
        file, other = folder.root / usual[0], held[usual[0]][0]
        raise SolutionError(f"{file} belongs to a {other.name}, not to a {piece.name}: name it with {other.option}")
    if piece.is_one_file:
        raise SolutionError(f"the folder {path} has no Python file that defines {entry}")
    raise SolutionError(f"there is no Python file {path}, nor a folder of that name with a {piece.entry_files[0]}")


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
