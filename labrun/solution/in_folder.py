"""Find a student's work in a folder, for each piece of each lab. The grader and pytest's options use these rules.

1. Environments, tests and the lab's own packages are set aside, at any depth.
2. A candidate is a file that defines the piece's first entry point. Equal candidates count once.
3. Unchanged skeletons and reference solutions count only if there is no other candidate.
4. Of several candidates, the one that a handout's pyproject.toml names counts, or else the only one in a place that
   the instructions name (Piece.usual_files). A barely changed file of the lab does not win in this way.

If several candidates remain, a person must choose.
"""

import contextlib
import hashlib
import itertools
import os
import posixpath
import re
from collections.abc import Iterable, Iterator, Sequence
from pathlib import Path, PurePosixPath
from typing import NamedTuple

from labrun.installation.description import Piece
from labrun.installation.lab_files import (
    HOME,
    LAB_MODULES,
    PACKAGES,
    SOLUTIONS,
    STUDENT_PACKAGES,
    TOOLS,
    has_references,
    module_of,
)
from labrun.installation.labs import LABS, PIECES
from labrun.installation.toml_text import parse_toml
from labrun.solution.needed_files import imported_by, with_modules
from labrun.solution.parsed_file import Outline, ParsedFile, outline_of

LAB = frozenset((*PACKAGES, "labgrade", "tests", "conftest"))
"""The names of the lab's own packages and modules."""

MEGABYTE = 1_000_000
MAX_FILES = 20_000  # that `Folder.on_disk` lists
BARELY_CHANGED = 0.8  # the share of a file's lines that the lab has given
TOOL_FOLDERS = {"venv", "node_modules", "site-packages", "__pycache__", "__MACOSX"}  # and those that begin with a dot

SIGNS_OF_ENVIRONMENT = frozenset({"pyvenv.cfg", "conda-meta"})
PARTS_OF_ENVIRONMENT = SIGNS_OF_ENVIRONMENT.union(
    ("bin", "include", "lib", "lib64", "share"), ("DLLs", "Include", "Lib", "Library", "Scripts")
)
"""The names that belong to an environment in a folder with one of its signs. `python -m venv .` shares its folder."""

_BESIDE_SOLUTIONS = {module.partition(".")[2] for module in LAB_MODULES if module.startswith(STUDENT_PACKAGES)}
_SOLUTION_MODULES = {module_of(file).partition(".")[2] for file in (*SOLUTIONS.keys(), *SOLUTIONS.values())}
_HARNESS = _BESIDE_SOLUTIONS - _SOLUTION_MODULES
"""The harness's modules in the packages that students work in, without the package's name: "config", for example."""


class TooMuchSource(Exception):
    """A folder has more Python than its limit allows to parse."""


class Candidates(NamedTuple):
    """The main files of a piece's candidates, those in the usual places first."""

    candidates: Sequence[str] = ()
    chosen: str = ""  # "" if the rules do not decide
    usual: Sequence[str] = ()  # the candidates in a place that the settings or the instructions name
    is_own: bool = False  # whether the candidates are certainly solutions of the piece, and differ from the lab's


class Folder:
    """The files below `root`, by their relative paths with slashes. Methods may raise TooMuchSource and OSError."""

    def __init__(
        self, root: Path, files: Iterable[str], max_file: int = MEGABYTE, max_total: int = 2 * MEGABYTE
    ) -> None:
        """`max_file` and `max_total` limit the bytes that are parsed."""
        self.root = root
        self._all = {name for name in files if name.endswith(".py")}
        self.python = sorted(name for name in self._all if not self.is_of_lab(name))
        self._max_file = max_file
        self._left = max_total
        self._parsed: dict[bytes, ParsedFile] = {}

    @classmethod
    def on_disk(cls, root: Path) -> Folder:
        """The files in a student's folder, without those of tools."""
        return cls(root, itertools.islice(_list_files(root), MAX_FILES))

    def is_of_lab(self, name: str) -> bool:
        """Whether a file belongs to the harness, the tools or the tests in a copy of the lab or of one package."""
        path = PurePosixPath(name)
        for folder, part in zip(reversed(path.parents), (*path.parent.parts, path.stem), strict=True):
            if part in LAB and part not in STUDENT_PACKAGES and self._is_lab(folder):
                return True
            if part == TOOLS and self._is_lab(folder / TOOLS):  # in the handout of a course's own lab
                return True
            if part in _HARNESS and (folder.name in STUDENT_PACKAGES or self._has(folder, "api.py", "config.py")):
                return True
        return False

    def _is_lab(self, folder: PurePosixPath) -> bool:
        return self._has(folder, "labrpc/__init__.py")

    def _has(self, folder: PurePosixPath, *names: str) -> bool:
        return all(str(folder / name) in self._all for name in names)

    def code(self, name: str) -> bytes:
        with (self.root / name).open("rb") as file:
            return file.read(self._max_file + 1).replace(b"\r\n", b"\n")

    def parsed(self, name: str) -> ParsedFile:
        if (self.root / name).stat().st_size > self._max_file:
            return ParsedFile(f"is larger than {self._max_file / MEGABYTE:g} MB: hand in the source")
        code = self.code(name)
        if code not in self._parsed:
            if len(code) > self._left:
                raise TooMuchSource
            self._left -= len(code)
            self._parsed[code] = ParsedFile.of(code)
        return self._parsed[code]

    def problem(self, piece: Piece, name: str) -> str:
        """Say why a file cannot be run as a solution, as the rest of a sentence about it; "" if it can."""
        is_empty = not self.code(name).strip() and not name.endswith("__init__.py")
        return f"is empty: hand in the file with your {piece.name}" if is_empty else self.parsed(name).problem

    def modules(self, piece: Piece, name: str) -> list[str]:
        """Return a candidate's main file, and the student's other modules that it needs."""
        file, own = self.root / name, {self.root / other for other in self.python}
        programs = [self.root / entry for entry in _entry_files(piece, name)]
        folders = [folder for folder in file.parents[:2] if folder.is_relative_to(self.root)]
        found = with_modules(programs, folders, own.__contains__, (*piece.aliases, piece.package))
        return [module.relative_to(self.root).as_posix() for module in found]

    def digest(self, piece: Piece, name: str) -> str:
        """Return a text that is equal for candidates with the same code."""
        return " ".join(hashlib.sha256(self.code(module)).hexdigest() for module in self.modules(piece, name))

    def without_tests(self) -> list[str]:
        """Return the student's Python files that are no tests."""
        top = _common_folder(self._all)
        return [name for name in self.python if not re.search(r"(^|/)(tests/|test_[^/]*$)", name.removeprefix(top))]

    def find(self, piece: Piece) -> Candidates:
        """Apply the rules at the top of this module."""
        search = self._files_with_entry if piece.is_one_file else self._folders_with_entry
        certain, doubtful = search(piece, self.without_tests() or self.python)
        own = [name for name in certain if not self.is_unchanged(piece, name)]
        everything = [*certain, *doubtful]
        base = _common_folder(everything)
        places = [base + name for name in ("__init__.py", *piece.usual_files)]
        named = self._named_in_settings(piece, own, base)
        places = named or places
        in_order = sorted(own or everything, key=lambda name: ([*places, name].index(name), name.count("/"), name))
        distinct: dict[object, str] = {}
        for name in in_order:
            if own or name in doubtful:
                distinct.setdefault(self.digest(piece, name), name)
            else:  # a skeleton with the student's name in a comment is still that skeleton
                distinct.setdefault(self._given_outlines(piece, name), name)
        candidates = list(distinct.values())
        usual = [name for name in candidates if name in places]
        if usual:  # its modules are no rivals
            modules = self.modules(piece, usual[0])[1:]
            candidates = [name for name in candidates if name not in modules]
            usual = [name for name in usual if name not in modules]
        is_decided = bool(named) or len(candidates) == 1
        if not is_decided and own and len(usual) == 1:
            is_decided = self._outranks(piece, *candidates)
        return Candidates(candidates, candidates[0] if is_decided else "", usual, bool(own))

    def _given_outlines(self, piece: Piece, name: str) -> tuple[Outline, ...]:
        """Return the outlines of an unchanged candidate."""
        return tuple(self.parsed(file).outline for file in _entry_files(piece, name))

    def _outranks(self, piece: Piece, usual: str, *others: str) -> bool:
        """Whether the instructions prefer the only candidate in a usual place to the others."""
        in_lab = [name for name in (usual, *others) if any(map(self._is_lab, PurePosixPath(name).parents))]
        if in_lab and usual not in in_lab:  # the student's handout lies beside it, and the instructions mean that
            return False
        given = {line.strip() for code in _given_code(piece) for line in code.splitlines()}
        lines = {line.strip() for name in self.modules(piece, usual) for line in self.code(name).splitlines()}
        return len(lines & given) < BARELY_CHANGED * len(lines)

    def is_unchanged(self, piece: Piece, name: str) -> bool:
        """Whether a candidate is a skeleton or a reference solution, apart from comments, names and texts."""
        return all(self.is_given(piece, file) for file in _entry_files(piece, name))

    def is_given(self, piece: Piece, name: str) -> bool:
        """Whether one file is the lab's, as for `is_unchanged`."""
        if hashlib.sha256(self.code(name)).hexdigest()[:16] in piece.released_digests:
            return True
        return self.parsed(name).outline in map(outline_of, _given_code(piece))

    def mentions_entry(self, piece: Piece, name: str) -> bool:
        """Whether a file has the name of the first entry point, which it may define in many ways, or `import *`."""
        code = self.code(name).replace(b"\0", b"")  # also in UTF-16
        return re.search(rf"\b{piece.entry_points[0].name}\b|import \*".encode(), code) is not None

    def _files_with_entry(self, piece: Piece, names: Sequence[str]) -> tuple[list[str], list[str]]:
        """Return the candidates for a piece of one file: the certain ones, or else the doubtful ones."""
        entry, usual_names = piece.entry_points[0].name, set(map(posixpath.basename, piece.usual_files))
        mentioning = [name for name in names if self.mentions_entry(piece, name)]
        usual = [name for name in names if posixpath.basename(name) in usual_names]
        certain = {name for name in mentioning if entry in self.parsed(name).defined or self.problem(piece, name)}
        certain |= {name for name in usual if name in mentioning or self.problem(piece, name)}
        for package in (name for name in mentioning if posixpath.basename(name) == "__init__.py"):
            modules = self.modules(piece, package)[1:]
            if package in certain or certain.intersection(modules).difference(usual):
                certain = certain.difference(modules) | {package}
        if certain:
            return sorted(certain), []
        later_apis = {f"{lab.package}.api" for lab in LABS if piece in lab.pieces[:-1]}  # they pass calls on to it
        return [], [name for name in mentioning if later_apis.isdisjoint(imported_by(self.root / name))]

    def _folders_with_entry(self, piece: Piece, names: Sequence[str]) -> tuple[list[str], list[str]]:
        """Return the main files of the folders that hold a piece of several files, and of those that may hold it."""
        certain = []
        doubtful = []
        for name in names:
            if posixpath.basename(name) != piece.entry_files[0]:
                continue
            if not self._all.issuperset(_entry_files(piece, name)):
                continue
            pieces = self.pieces_in(name)
            if piece in pieces:
                certain.append(name)
            elif not pieces:
                doubtful.append(name)
        return certain, doubtful

    def pieces_in(self, name: str) -> list[Piece]:
        """Return the services of which the file `name` may be the main file; an empty list if nothing tells.

        The services give their files, and even their entry points, the same names, and students swap folders. So the
        entry point's parameters decide, or else the last lab whose `api` the file imports, or else the folder's name.
        """
        file = self.root / name
        parsed = self.parsed(name)
        pieces = [piece for piece in PIECES if not piece.is_one_file]

        matching_pieces = []
        for piece in pieces:
            entry = piece.entry_points[0]
            parameter_count = entry.parameters.count(",") + 1
            if parsed.has_function(entry.name, parameter_count):
                matching_pieces.append(piece)
        if matching_pieces:
            return matching_pieces

        for piece in reversed(pieces):
            if f"{piece.package}.api" in imported_by(file):
                return [piece]
        return [piece for piece in pieces if file.parent.name == piece.package]

    def _named_in_settings(self, piece: Piece, candidates: Sequence[str], base: str) -> list[str]:
        """Return the one candidate that the ini setting of a handout around `base` means, or no candidate."""
        for lab in filter(self._is_lab, PurePosixPath(base, "*").parents):
            with contextlib.suppress(OSError, ValueError, LookupError, TypeError):
                settings = parse_toml(self.code(str(lab / "pyproject.toml")).decode())
                what = posixpath.normpath(settings["tool"]["pytest"]["ini_options"][piece.setting])
                path, module = lab / what, lab / what.replace(".", "/")
                prefixes = f"{path}/", f"{module}/", f"{module}.py/"
                inside = [name for name in candidates if f"{name}/".startswith(prefixes)]
                named = [name for name in inside if name == str(path / piece.usual_files[0])] or inside
                if len(named) == 1:
                    return named
        return []


def _entry_files(piece: Piece, main: str) -> list[str]:
    return [main, *(posixpath.join(posixpath.dirname(main), name) for name in piece.entry_files[1:])]


def _given_code(piece: Piece) -> list[bytes]:
    """The code of a piece's skeleton, and of its reference solution if students may have it."""
    if not piece.package:
        return [piece.skeleton_code.encode()] if piece.skeleton_code else []
    skeletons = _read(file.skeleton for file in piece.files)
    references = _read(file.reference for file in piece.files) if has_references() else []
    return [*skeletons, *references]


def _read(names: Iterable[str]) -> list[bytes]:
    return [(HOME / name).read_bytes() for name in names if (HOME / name).is_file()]


def _common_folder(names: Iterable[str]) -> str:
    """The innermost folder that contains all of these files: empty, or with a slash at its end."""
    common = posixpath.commonpath([posixpath.dirname(name) for name in names] or [""])
    return f"{common}/" if common else ""


def parts_of_environment(folder: Path) -> frozenset[str]:
    """Return the names in a folder that belong to a Python environment."""
    is_environment = any(os.path.lexists(folder / sign) for sign in SIGNS_OF_ENVIRONMENT)
    return PARTS_OF_ENVIRONMENT if is_environment else frozenset()


def _list_files(root: Path) -> Iterator[str]:
    """The relative paths of the files below `root`, those of upper folders first."""
    folders = [""]
    for folder in folders:  # the list grows meanwhile
        ignored = TOOL_FOLDERS | parts_of_environment(root / folder)
        with contextlib.suppress(OSError), os.scandir(root / folder) as entries:
            for entry in entries:
                if entry.name.startswith(".") or entry.name in ignored:
                    continue
                if entry.is_file():
                    yield folder + entry.name
                elif not (entry.is_symlink() and folder):
                    folders.append(f"{folder}{entry.name}/")
