"""The source of a run's solutions as it was at the start, so that the user can go on editing.

A pinned file keeps its path, so tracebacks, debuggers and coverage name the user's own file. Code that needs a
solution's source reads it through this module or through `linecache`, and never from the disk.
"""

import contextlib
import hashlib
import io
import linecache
import os
from collections.abc import Iterable, Mapping
from importlib.machinery import SourceFileLoader
from importlib.util import decode_source
from pathlib import Path
from types import CodeType

__tracebackhide__ = True

PINNED: dict[str, bytes] = {}
"""The contents of the pinned files, by absolute path."""


def pin(contents: Mapping[str, bytes]) -> None:
    """Pin these contents, also in `linecache`."""
    for path, content in contents.items():
        PINNED[path] = content
        with contextlib.suppress(SyntaxError, UnicodeError):  # loading the file reports a wrong encoding
            lines = io.StringIO(decode_source(content).removesuffix("\n") + "\n").readlines()
            linecache.cache[path] = len(content), None, lines, path  # an entry without a time never expires


def unpin(paths: Iterable[str]) -> None:
    for path in paths:
        PINNED.pop(path, None)
        linecache.cache.pop(path, None)


def read(file: Path) -> bytes:
    """Return a file's pinned content, or else its content on the disk. Raises OSError."""
    content = PINNED.get(str(file))
    return file.read_bytes() if content is None else content


def exists(file: Path | str) -> bool:
    return str(file) in PINNED or os.path.isfile(file)


def modules_below(folder: Path) -> list[Path]:
    """Return the Python files of a package: the pinned ones, if it has any."""
    pinned = [file for file in map(Path, PINNED) if folder in file.parents]
    return sorted(pinned or folder.rglob("*.py"))


def changed() -> list[Path]:
    """Return the pinned files that have been edited or removed."""
    files = []
    for path, content in PINNED.items():
        with contextlib.suppress(OSError):
            if Path(path).read_bytes() == content:
                continue
        files.append(Path(path))
    return files


class PinnedLoader(SourceFileLoader):
    """Loads a module from its pinned source, if it has one."""

    def get_code(self, fullname: str) -> CodeType | None:
        if self.path in PINNED:
            return self.source_to_code(PINNED[self.path], self.path)
        return super().get_code(fullname)


def digest_of(solution: Path) -> str:
    """A digest of the names and contents of a solution's Python files."""
    files = [solution] if exists(solution) else modules_below(solution)
    whole = hashlib.sha256()
    for file in files:
        name = os.fsencode(file.relative_to(solution.parent))
        whole.update(name + b"\0" + hashlib.sha256(read(file)).digest())
    return whole.hexdigest()
