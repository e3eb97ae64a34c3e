"""Find the Raft among the files of a folder, for `pytest --raft FOLDER` and for the grader. Nothing is executed.

The Raft is the first of these that offers `Make`, in the innermost folder that contains all Python files:

1. the file or folder that the handout's pyproject.toml names (`raft = "mine.py"`)
2. `__init__.py`, unless it only imports from `raft.py` or `myraft.py`: the folder is a package
3. `raft.py`
4. `raft/raft.py`, as in the whole handout
5. `myraft.py`, as in the student guide
6. the only file anywhere that defines `Make`, or else the only one that mentions it; of several, the only `raft.py`

In the first five, a file that contains the name `Make` offers it, because it can be defined in many ways. The lab's own
skeleton and reference Raft, if the student has not changed them, count only if there is nothing else.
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
import warnings
from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any, NamedTuple, cast

from labrpc.harness.wording import shown
from labrun.lab_files import HOME, PACKAGES, RAFT_SKELETON, REFERENCE_RAFT

LAB = frozenset((*PACKAGES, "labgrade", "tests", "conftest"))
"""The names of the lab's own packages and modules."""

USUAL_FILES = ("raft.py", "raft/raft.py", "myraft.py")
MEGABYTE = 1_000_000
MAX_FILES = 20_000  # that `Folder.on_disk` lists
TOOL_FOLDERS = {"venv", "node_modules", "site-packages", "__pycache__", "__MACOSX"}  # and those that begin with a dot

RELEASED_FILES = {
    *("621bb6fafd2396e2", "baabbae43d17c4d4"),  # 97a521f
    *("349c9c954ffe0141", "a590aa2c0b08ede4"),  # 79d03a1
    *("194eb583a27f789a", "ce1ee639d49d724b"),  # b7ef8d7
    *("c5ca56a30c7c2f68", "ce1ee639d49d724b"),  # e33de1a
}
"""How the SHA-256 of the skeleton and of the reference Raft begins in each release. Students keep their copies."""


class TooMuchSource(Exception):
    """A folder has more Python than its limit allows to parse."""


@dataclass(frozen=True)
class Source:
    """The properties of a Python file, found by parsing it."""

    problem: str = ""  # "is not valid in Python ..."
    tree: ast.Module | None = None
    mentions: bool = False  # the name Make occurs, or may come from `import *`
    defines: bool = False  # Make, by def, class or assignment
    imports: frozenset[str] = frozenset()  # modules, by absolute imports
    shipped: bool = False  # the lab's skeleton or reference Raft, apart from comments and docstrings

    @classmethod
    def of(cls, code: bytes, name: str) -> Source:
        if not code.strip():
            is_package = posixpath.basename(name) == "__init__.py"
            return cls(problem="" if is_package else "is empty: hand in the file with your Raft")
        if problem := encoding_problem(code):
            return cls(problem=problem)
        try:
            with warnings.catch_warnings(action="ignore"):  # of a backslash that escapes nothing
                tree = ast.parse(code)
                symbols = symtable.symtable(cast(Any, code), "raft.py", "exec").get_symbols()  # it takes bytes, too
        except SyntaxError as e:
            line = f", line {e.lineno}" if e.lineno else ""
            version = "{}.{}".format(*sys.version_info)
            return cls(problem=f"is not valid in Python {version}{line}: {shown(str(e.msg), 100)}")
        except (ValueError, RecursionError, MemoryError) as e:  # too many nested brackets
            return cls(problem=f"cannot be read as Python: {shown(str(e), 100) or type(e).__name__}")
        modules = {alias.name for node in ast.walk(tree) if isinstance(node, ast.Import) for alias in node.names}
        modules |= {n.module for n in ast.walk(tree) if isinstance(n, ast.ImportFrom) and n.module and not n.level}
        defines = any(symbol.get_name() == "Make" and symbol.is_assigned() for symbol in symbols)
        return cls(
            tree=tree,
            imports=frozenset(modules),
            mentions=b"Make" in code or b"import *" in code,
            defines=defines,
            shipped=defines and _is_shipped(code, tree),
        )

    @property
    def only_forwards(self) -> bool:
        """Whether the file imports from a module `raft` or `myraft`, and has no code besides imports and `__all__`."""
        body = self.tree.body if self.tree else []
        modules = {(node.module or "").rpartition(".")[2] for node in body if isinstance(node, ast.ImportFrom)}
        code = [node for node in body if not isinstance(node, ast.Import | ast.ImportFrom) and not _is_docstring(node)]
        return bool(modules & {"raft", "myraft"}) and all(ast.unparse(node).startswith("__") for node in code)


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


def _is_shipped(code: bytes, tree: ast.Module) -> bool:
    digest = hashlib.sha256(code.replace(b"\r\n", b"\n")).hexdigest()
    if digest[:16] in RELEASED_FILES:
        return True
    manifest = HOME / ".lab.json"  # in a handout, whose raft.py is the student's, it has the digests of all files
    return digest.encode() in manifest.read_bytes() if manifest.is_file() else _shape(tree) in _shipped_shapes()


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
def _shipped_shapes() -> set[tuple[object, ...]]:
    files = [REFERENCE_RAFT, RAFT_SKELETON]
    return {_shape(ast.parse(file.read_bytes())) for file in files if file.is_file()}


class Candidates(NamedTuple):
    """The files that may be the Raft: none, one, or several among which the rules do not decide.

    A single file may have a `problem`, which then is the reason why no Raft was found.
    """

    files: list[str]
    rule: str = ""  # why it was chosen: "settings", "name" or "search"

    @property
    def best(self) -> str | None:
        """The only file, or the only one that is called raft.py; None if there is neither."""
        files = self.files if len(self.files) == 1 else [name for name in self.files if name.endswith("/raft.py")]
        return files[0] if len(files) == 1 else None


class Folder:
    """The files below `root`, by their relative paths with slashes. Each is parsed when it is first needed."""

    def __init__(self, root: Path, files: Iterable[str], max_file: int = MEGABYTE, max_total: int = 2 * MEGABYTE):
        """`max_file` and `max_total` limit the bytes that are parsed."""
        self.root = root
        self.python = sorted(name for name in files if name.endswith(".py"))
        common = posixpath.commonpath([posixpath.dirname(name) for name in self.python] or [""])
        self.top = f"{common}/" if common else ""  # the innermost folder that contains all Python files
        self._is_handout = f"{self.top}labrpc/__init__.py" in self.python
        self._max_file = max_file
        self._left = max_total
        self._sources: dict[str, Source] = {}

    @classmethod
    def on_disk(cls, root: Path) -> Folder:
        """The files in a student's folder, without those of tools."""
        return cls(root, itertools.islice(_list_files(root), MAX_FILES))

    def source(self, name: str) -> Source:
        """Parse a file. Raises TooMuchSource and OSError."""
        if name not in self._sources:
            file = self.root / name
            size = file.stat().st_size
            if size > self._max_file:
                most = f"{self._max_file / MEGABYTE:g} MB"
                return Source(problem=f"is larger than {most}, which no Raft is: hand in the source")
            self._left -= size
            if self._left < 0:
                raise TooMuchSource
            self._sources[name] = Source.of(file.read_bytes(), name)
        return self._sources[name]

    def find_raft(self) -> Candidates:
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
        of_lab = tuple(f"{self.top}{name}{end}" for name in LAB - {"raft"} for end in ("/", ".py") if self._is_handout)
        own = [name for name in self.python if not name.startswith(of_lab) and not self.source(name).shipped]
        has_own = any(self.source(name).defines and not _is_service_api(name) for name in own)
        return self._search(own) if has_own else Candidates([shipped], "name")

    def other_rafts(self, chosen: str) -> list[str]:
        """The student's other files that define Make, at the top or beside the chosen one, and that it does not use."""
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
        """The files of rules 2 to 5 that exist in a folder, which is "" or ends in a slash."""
        package = f"{folder}__init__.py"
        usual = [f"{folder}{name}" for name in USUAL_FILES if f"{folder}{name}" in self.python]
        if package in self.python:
            usual.insert(len(usual) if self.source(package).only_forwards else 0, package)
        return usual

    def _named_in_settings(self) -> Iterator[str]:
        """The files that the setting `raft` of a handout may mean: a file, a folder, or a dotted module."""
        if not self._is_handout:
            return
        try:
            settings = tomllib.loads((self.root / self.top / "pyproject.toml").read_text("utf-8"))
            what = posixpath.normpath(settings["tool"]["pytest"]["ini_options"]["raft"])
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
        """Look for Make in these files. Without it, return the first file that cannot be parsed."""
        names = [name for name in names if not _is_service_api(name)]
        offering = [name for name in names if self.source(name).defines]
        offering = offering or [name for name in names if self.source(name).mentions]
        return Candidates(offering or [name for name in names if self.source(name).problem][:1], "search")


def _is_service_api(name: str) -> bool:
    """Whether a path is that of the lab's kvraft/api.py, whose Make only passes a call on to the Raft."""
    return f"/{name}".endswith("/kvraft/api.py")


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
