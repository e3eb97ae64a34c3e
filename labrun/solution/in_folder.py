"""Find a solution among the files of a folder, for pytest's options and for the grader. Nothing is executed.

The solution is the first of these that offers its first entry point, in the innermost folder with all Python files:

1. the file or folder that the ini setting in a handout's pyproject.toml names
2. `__init__.py`, unless it only imports from one of the usual files: the folder is a package
3. the piece's usual files, in their order
4. the only file anywhere that defines the entry point, or else the only one that mentions it; of several, the only one
   with the usual name

In the first three, a file that contains the entry point's name offers it, because it can be defined in many ways. The
lab's own skeleton and reference solution, if the student has not changed them, count only if there is nothing else.
"""

from __future__ import annotations

import ast
import contextlib
import functools
import hashlib
import itertools
import os
import posixpath
import symtable
import sys
import tomllib
from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any, NamedTuple, cast

from labrpc.harness.stacks.source_files import no_syntax_warnings, parse
from labrpc.harness.wording import shown
from labrun.catalog import DEFAULT_LAB, LABS
from labrun.catalog.record import Piece
from labrun.lab_files import HOME, MANIFEST, PACKAGES, STUDENT_PACKAGES

LAB = frozenset((*PACKAGES, "labgrade", "tests", "conftest"))
"""The names of the lab's own packages and modules."""

MEGABYTE = 1_000_000
MAX_FILES = 20_000  # that `Folder.on_disk` lists
TOOL_FOLDERS = {"venv", "node_modules", "site-packages", "__pycache__", "__MACOSX"}  # and those that begin with a dot


class TooMuchSource(Exception):
    """A folder has more Python than its limit allows to parse."""


@dataclass(frozen=True)
class Source:
    """The properties of a Python file, found by parsing it."""

    problem: str = ""  # "is not valid in Python ..."
    tree: ast.Module | None = None
    mentions: bool = False  # the name of the entry point occurs, or may come from `import *`
    defines: bool = False  # the entry point, by def, class or assignment
    imports: frozenset[str] = frozenset()  # modules, by absolute imports
    shipped: bool = False  # the lab's skeleton or reference solution, apart from comments and docstrings

    @classmethod
    def of(cls, code: bytes, name: str, piece: Piece = DEFAULT_LAB.subject) -> Source:
        if not code.strip():
            is_package = posixpath.basename(name) == "__init__.py"
            return cls(problem="" if is_package else f"is empty: hand in the file with your {piece.name}")
        if problem := encoding_problem(code):
            return cls(problem=problem)
        try:
            with no_syntax_warnings():
                tree = parse(code)
                symbols = symtable.symtable(cast(Any, code), "solution.py", "exec").get_symbols()  # it takes bytes, too
        except SyntaxError as e:
            line = f", line {e.lineno}" if e.lineno else ""
            version = "{}.{}".format(*sys.version_info)
            return cls(problem=f"is not valid in Python {version}{line}: {shown(str(e.msg), 100)}")
        except (ValueError, RecursionError, MemoryError) as e:  # too many nested brackets
            return cls(problem=f"cannot be read as Python: {shown(str(e), 100) or type(e).__name__}")
        modules = {alias.name for node in ast.walk(tree) if isinstance(node, ast.Import) for alias in node.names}
        modules |= {n.module for n in ast.walk(tree) if isinstance(n, ast.ImportFrom) and n.module and not n.level}
        entry = piece.entry_points[0].name
        defines = any(symbol.get_name() == entry and symbol.is_assigned() for symbol in symbols)
        return cls(
            tree=tree,
            imports=frozenset(modules),
            mentions=entry.encode() in code or b"import *" in code,
            defines=defines,
            shipped=defines and _is_shipped(code, tree, piece),
        )

    def only_forwards(self, files: Iterable[str]) -> bool:
        """Whether the file imports from one of these files, and has no code besides imports and `__all__`."""
        body = self.tree.body if self.tree else []
        modules = {(node.module or "").rpartition(".")[2] for node in body if isinstance(node, ast.ImportFrom)}
        code = [node for node in body if not isinstance(node, ast.Import | ast.ImportFrom) and not _is_docstring(node)]
        forwards = any(Path(file).stem in modules for file in files)
        return forwards and all(ast.unparse(node).startswith("__") for node in code)


def encoding_problem(code: bytes) -> str:
    """Say why Python refuses a file with NUL bytes, as the rest of a sentence about the file; "" if it has none."""
    if b"\0" not in code:
        return ""
    if code.startswith((b"\xff\xfe", b"\xfe\xff")) or code[:4].count(0) == 2:
        return "is saved as UTF-16: save it as UTF-8"
    line = code.partition(b"\0")[0].count(b"\n") + 1
    return f"has NUL bytes in line {line}, as a crash or a full disk leaves them: remove them, or restore the file"


def _is_docstring(node: ast.AST) -> bool:
    return isinstance(node, ast.Expr) and isinstance(node.value, ast.Constant)


def _is_shipped(code: bytes, tree: ast.Module, piece: Piece) -> bool:
    digest = hashlib.sha256(code.replace(b"\r\n", b"\n")).hexdigest()
    if digest[:16] in piece.released_digests:
        return True
    manifest = HOME / MANIFEST  # in a handout, whose solution is the student's, it has the digests of all files
    return digest.encode() in manifest.read_bytes() if manifest.is_file() else _shape(tree) in _shipped_shapes(piece)


def _shape(tree: ast.AST) -> tuple[object, ...]:
    """The kinds of a file's nodes and its numbers. Comments, docstrings, names and texts do not change it."""
    shape: list[object] = []
    nodes = [tree]
    for node in nodes:  # the list grows meanwhile
        nodes += itertools.filterfalse(_is_docstring, ast.iter_child_nodes(node))
        is_number = isinstance(node, ast.Constant) and not isinstance(node.value, str | bytes)
        shape.append(cast(ast.Constant, node).value if is_number else type(node))
    return tuple(shape)


@functools.cache
def _shipped_shapes(piece: Piece) -> set[tuple[object, ...]]:
    main = piece.files[0]
    files = [HOME / main.reference, HOME / main.skeleton] if piece.package else []  # only the project's labs ship any
    return {_shape(parse(file.read_bytes())) for file in files if file.is_file()}


class Candidates(NamedTuple):
    """The files that may be the solution: none, one, or several among which the rules do not decide.

    A single file may have a `problem`, which then is the reason why no solution was found.
    """

    files: list[str]
    rule: str = ""  # why it was chosen: "settings", "name" or "search"
    usual_name: str = ""  # which decides among several files

    @property
    def best(self) -> str | None:
        """The only file, or the only one with the usual name; None if there is neither."""
        files = self.files
        if len(files) > 1:
            files = [name for name in files if name.endswith(f"/{self.usual_name}")]
        return files[0] if len(files) == 1 else None


class Folder:
    """The files below `root`, by their relative paths with slashes. Each is parsed when it is first needed."""

    def __init__(
        self,
        root: Path,
        files: Iterable[str],
        max_file: int = MEGABYTE,
        max_total: int = 2 * MEGABYTE,
        piece: Piece = DEFAULT_LAB.subject,
    ) -> None:
        """`max_file` and `max_total` limit the bytes that are parsed."""
        self.root = root
        self.piece = piece
        self.python = sorted(name for name in files if name.endswith(".py"))
        common = posixpath.commonpath([posixpath.dirname(name) for name in self.python] or [""])
        self.top = f"{common}/" if common else ""  # the innermost folder that contains all Python files
        self._is_handout = f"{self.top}labrpc/__init__.py" in self.python
        self._max_file = max_file
        self._left = max_total
        self._sources: dict[str, Source] = {}

    @classmethod
    def on_disk(cls, root: Path, piece: Piece = DEFAULT_LAB.subject) -> Folder:
        """The files in a student's folder, without those of tools."""
        return cls(root, itertools.islice(_list_files(root), MAX_FILES), piece=piece)

    def source(self, name: str) -> Source:
        """Parse a file. Raises TooMuchSource and OSError."""
        if name not in self._sources:
            file = self.root / name
            size = file.stat().st_size
            if size > self._max_file:
                most = f"{self._max_file / MEGABYTE:g} MB"
                return Source(problem=f"is larger than {most}, which no {self.piece.name} is: hand in the source")
            self._left -= size
            if self._left < 0:
                raise TooMuchSource
            self._sources[name] = Source.of(file.read_bytes(), name, self.piece)
        return self._sources[name]

    def find_solution(self) -> Candidates:
        """Apply the rules at the top of this module. Raises TooMuchSource and OSError."""
        shipped = ""
        for rule, names in (("settings", self._named_in_settings()), ("name", self._usual_files(self.top))):
            for name in names:
                source = self.source(name)
                if source.shipped:
                    shipped = shipped or name
                elif source.mentions or (source.problem and not name.endswith("__init__.py")):
                    return Candidates([name], rule)
        if not shipped:
            return self._search(self.python)
        foreign = LAB - {self.piece.package} if self._is_handout else ()
        of_lab = tuple(f"{self.top}{name}{end}" for name in foreign for end in ("/", ".py"))
        own = [name for name in self.python if not name.startswith(of_lab) and not self.source(name).shipped]
        has_own = any(self.source(name).defines and not _is_api(name) for name in own)
        return self._search(own) if has_own else Candidates([shipped], "name")

    def other_solutions(self, chosen: str) -> list[str]:
        """The student's other files that define the entry point, at the top or beside the chosen one, unused by it."""
        source, others = self.source(chosen), []
        imported = {part for node in ast.walk(source.tree or ast.Pass()) for part in _imported_names(node)}
        folders = {posixpath.dirname(chosen), posixpath.dirname(self.top)}
        with contextlib.suppress(TooMuchSource):
            for name in self.python:
                folder, file = posixpath.split(name)
                if name == chosen or folder not in folders or file.removesuffix(".py") in imported:
                    continue
                if self.source(name).defines and not self.source(name).shipped:
                    others.append(name)
        return others

    def _usual_files(self, folder: str) -> list[str]:
        """The files of rules 2 and 3 that exist in a folder, which is "" or ends in a slash."""
        package = f"{folder}__init__.py"
        usual = [f"{folder}{name}" for name in self.piece.usual_files if f"{folder}{name}" in self.python]
        if package in self.python:
            usual.insert(len(usual) if self.source(package).only_forwards(self.piece.usual_files) else 0, package)
        return usual

    def _named_in_settings(self) -> Iterator[str]:
        """The files that the ini setting of a handout may mean: a file, a folder, or a dotted module."""
        if not self._is_handout:
            return
        try:
            settings = tomllib.loads((self.root / self.top / "pyproject.toml").read_text("utf-8"))
            what = posixpath.normpath(settings["tool"]["pytest"]["ini_options"][self.piece.setting])
        except (OSError, ValueError, LookupError, TypeError, RecursionError):
            return
        for path in dict.fromkeys((self.top + what, self.top + what.replace(".", "/"))):
            if path in self.python:
                yield path
            yield from self._usual_files(f"{path}/")
            inside = [name for name in self.python if name.startswith(f"{path}/") or name == f"{path}.py"]
            if best := self._search(inside).best:
                yield best

    def _search(self, names: list[str]) -> Candidates:
        """Look for the entry point in these files. Without it, return the first file that cannot be parsed."""
        names = [name for name in names if not _is_api(name)]
        offering = [name for name in names if self.source(name).defines]
        later_apis = {f"{lab.package}.api" for lab in LABS if self.piece in lab.pieces[:-1]}  # pass calls on to it
        mentioning = (name for name in names if self.source(name).mentions)
        offering = offering or [name for name in mentioning if later_apis.isdisjoint(self.source(name).imports)]
        offering = offering or [name for name in names if self.source(name).problem][:1]
        return Candidates(offering, "search", self.piece.usual_files[0])


def _is_api(name: str) -> bool:
    """Whether a path is that of a lab's api.py, which may have a function that only passes a call on to a solution."""
    return f"/{name}".endswith(tuple(f"/{package}/api.py" for package in STUDENT_PACKAGES))


def _imported_names(node: ast.AST) -> list[str]:
    """All parts of the dotted names in an import statement; empty for other nodes."""
    if not isinstance(node, ast.Import | ast.ImportFrom):
        return []
    return ".".join([getattr(node, "module", None) or "", *(alias.name for alias in node.names)]).split(".")


def _list_files(root: Path) -> Iterator[str]:
    """The relative paths of the files below `root`, those of upper folders first."""
    folders = [""]
    for folder in folders:  # the list grows meanwhile
        with contextlib.suppress(OSError), os.scandir(root / folder) as entries:
            for entry in entries:
                if entry.name.startswith(".") or entry.name in TOOL_FOLDERS:
                    continue
                if entry.is_file():
                    yield folder + entry.name
                elif not (entry.is_symlink() and folder) and not os.path.exists(f"{entry.path}/pyvenv.cfg"):
                    folders.append(f"{folder}{entry.name}/")
