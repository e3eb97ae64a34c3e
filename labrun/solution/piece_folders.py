"""Tell apart the folders of pieces that have several files. Nothing is executed.

Such pieces give their files, and even their entry points, the same names, and students rename and swap folders. So a
main file is recognised by the first of these that applies:

1. it defines a piece's first entry point, with as many parameters as the harness passes
2. it imports the `api` of a piece's package; of several, the last lab's counts
3. its folder has the name of a piece's package
"""

from __future__ import annotations

import ast
import contextlib
import posixpath
from pathlib import Path
from typing import NamedTuple

from labrpc.harness.stacks.source_files import no_syntax_warnings, parse
from labrun.catalog import PIECES
from labrun.catalog.record import EntryPoint, Piece
from labrun.solution.in_folder import MEGABYTE, Folder, TooMuchSource

_PIECES = [piece for piece in PIECES if not piece.is_one_file]


def pieces_in(file: Path) -> list[Piece]:
    """Return the pieces whose main file this is; empty if nothing tells."""
    try:
        with file.open("rb") as opened:
            code = opened.read(MEGABYTE)
    except OSError:
        code = b""
    functions = _functions_in(code)
    defined = [piece for piece in _PIECES if any(_is_entry_point(f, piece.entry_points[0]) for f in functions)]
    imported = [piece for piece in _PIECES if f"{piece.package}.api".encode() in code]
    return defined or imported[-1:] or [piece for piece in _PIECES if file.parent.name == piece.package]


def _functions_in(code: bytes) -> list[ast.FunctionDef]:
    try:
        with no_syntax_warnings():
            return [node for node in parse(code).body if isinstance(node, ast.FunctionDef)]
    except (SyntaxError, ValueError, RecursionError, MemoryError):  # loading the file reports it
        return []


def _is_entry_point(function: ast.FunctionDef, entry: EntryPoint) -> bool:
    parameters = len(function.args.posonlyargs) + len(function.args.args)
    return function.name == entry.name and parameters == len(entry.parameters.split(","))


class Candidate(NamedTuple):
    """A folder that may hold a piece. The better of two candidates is the smaller one."""

    is_unknown: bool  # whether nothing tells which piece it holds
    is_of_lab: bool  # whether the student has got it with the lab: an unchanged solution or skeleton, or a test's
    is_renamed: bool
    folder: Path

    def ties_with(self, other: Candidate) -> bool:
        """Whether both are the student's work, and only their names decide."""
        return self[:-1] == other[:-1] and not (self.is_unknown or self.is_of_lab)


def find_folders(piece: Piece, root: Path) -> list[Candidate]:
    """Return the folders in `root` that have the entry files of a piece and hold no other piece, the best first."""
    files = Folder.on_disk(root, piece)
    main, *others = piece.entry_files
    found = []
    for name in files.python:
        file = root / name
        if file.name != main or not all(file.with_name(other).is_file() for other in others):
            continue
        pieces = pieces_in(file)
        if piece in pieces or not pieces:
            found.append(Candidate(not pieces, _is_of_lab(files, name), file.parent.name != piece.package, file.parent))
    return sorted(found)


def _is_of_lab(files: Folder, name: str) -> bool:
    if "tests" in posixpath.dirname(name).split("/"):
        return True
    with contextlib.suppress(TooMuchSource, OSError):
        return files.source(name).shipped
    return False
