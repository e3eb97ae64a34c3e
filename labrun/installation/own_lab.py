"""An instructor's own lab: a folder whose `lab.toml` has a table [lab] (docs/own-lab.md). Reading it runs no code."""

import contextlib
import functools
import os
import re
from dataclasses import replace
from pathlib import Path, PurePosixPath

import msgspec

from labrun.installation.description import EntryPoint, File, Lab, Part, Piece
from labrun.installation.home import TESTS
from labrun.installation.toml_text import parse_toml

FILE_NAME = "lab.toml"
OPTION = "--solution"
HELP = f"for a lab defined by a {FILE_NAME}: your solution, a file or a folder (default: as set in {FILE_NAME})"


class LabError(Exception):
    """A lab's description is wrong. The message says where, and what to write instead."""


class _Part(msgspec.Struct, forbid_unknown_fields=True):
    subject: str
    tests: str


class _Table(msgspec.Struct, forbid_unknown_fields=True):
    name: str
    solution: str
    server: str
    parts: dict[str, _Part]
    skeleton: str = ""
    client: str = ""
    pages: tuple[str, ...] = ()


def own_lab_around(path: Path) -> Lab | None:
    """Return the lab in whose folder a file or folder lies, or None. Raises LabError."""
    path = Path(os.path.abspath(path))
    if path.is_relative_to(TESTS):  # the project may be installed in such a folder
        return None
    return next(filter(None, map(own_lab_in, (path, *path.parents))), None)


def own_lab_in(folder: Path) -> Lab | None:
    """Return the lab that a folder's lab.toml describes, or None if the folder has no such table. Raises LabError."""
    file = Path(os.path.abspath(folder)) / FILE_NAME
    try:
        text = file.read_bytes().decode("utf-8-sig", "replace")
    except OSError:
        return None
    return _parse(file, text) if re.search(r"^[ \t]*\[[ \t]*lab[ \t]*[].]", text, re.MULTILINE) else None


@functools.cache
def _parse(file: Path, text: str) -> Lab:
    try:
        table = msgspec.convert(parse_toml(text).get("lab"), _Table)
        _check(table, file.parent)
    except (ValueError, msgspec.ValidationError, LabError) as e:
        reason = str(e).replace("Object ", "[lab] ").replace("`$", "`lab").replace("field", "key")
        raise LabError(f"{file}: {reason}") from None
    piece = own_piece(table.solution, table.skeleton, table.server, table.client)
    with contextlib.suppress(OSError):  # a handout has no skeleton
        piece = replace(piece, skeleton_code=(file.parent / table.skeleton).read_text("utf-8-sig", "replace"))
    parts = tuple(Part(name, part.subject, part.tests) for name, part in table.parts.items())
    return Lab(name=table.name, home=file.parent, tests=file.parent, parts=parts, pieces=(piece,), pages=table.pages)


def own_piece(solution: str, skeleton: str, server: str, client: str = "") -> Piece:
    """Return the piece that these keys of lab.toml describe."""
    entry_points = [EntryPoint("server", server, "peers, me, persister")]
    if client:
        entry_points.append(EntryPoint("client", client, "servers"))
    return Piece(
        name="solution",
        option=OPTION,
        help=HELP,
        entry_points=tuple(entry_points),
        files=(File(solution, skeleton),),
        usual_files=tuple(dict.fromkeys([PurePosixPath(solution).name, solution])),
    )


def _check(table: _Table, folder: Path) -> None:
    """Raise LabError for a wrong value. The solution and the skeleton may be missing, as in a sandbox or a handout."""
    if not table.parts:
        raise LabError("the lab has no part: add a table such as [lab.parts.A], with the keys subject and tests")
    for key, function in (("server", table.server), ("client", table.client or table.server)):
        if not function.isidentifier():
            raise LabError(f"{key} takes the name of a function of the solution, not {function!r}")
    for name, part in table.parts.items():
        if not re.fullmatch(r"[A-Za-z0-9]\w*", name, re.ASCII) or name in ("and", "or", "not"):
            raise LabError(f"a part's name is a marker for -m, so it has only letters, digits and _, not {name!r}")
        if not re.fullmatch(r"test_\w+\.py", part.tests):
            raise LabError(f"part {name}: tests takes a file test_NAME.py beside {FILE_NAME}, not {part.tests!r}")
    files = [part.tests for part in table.parts.values()]
    if len(set(files)) < len(files):
        raise LabError("two parts have the same file of tests: give each part a file of its own")
    for key, name in (("solution", table.solution), ("skeleton", table.skeleton or table.solution)):
        if not name.endswith(".py"):
            raise LabError(f"{key} takes a Python file, not {name!r}")
    for name in (table.solution, table.skeleton, *table.pages):
        if not Path(os.path.abspath(folder / name)).is_relative_to(folder):
            raise LabError(f"{name} must lie in the folder of {FILE_NAME}")
