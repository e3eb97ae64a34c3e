"""Tell the program's files from those of libraries, wherever the program and the libraries are installed.

The innermost known folder around a file decides. So an environment inside the program's folder contains libraries, and
an installed package can count as a program (`count_as_program`).
"""

import builtins
import os
import sysconfig
from collections.abc import Collection, Iterable, Iterator
from functools import lru_cache
from pathlib import Path
from types import FrameType

LABSIM = os.path.dirname(os.path.abspath(__file__))
PACKAGE_FOLDERS = ("site-packages", "dist-packages")


def _spellings(path: str) -> set[str]:
    """A path with and without its symbolic links."""
    return {os.path.abspath(path), os.path.realpath(path)}


_LIBRARY_FOLDERS = {
    spelling
    for folder in (LABSIM, *map(sysconfig.get_path, ("stdlib", "platstdlib", "purelib", "platlib")))
    for spelling in _spellings(folder)
}
_installed_programs: set[str] = set()


@lru_cache(maxsize=4096)
def is_library(path: str) -> bool:
    """Whether a source file belongs to the standard library, an installed package or labsim, or does not exist."""
    if not path or path.startswith("<"):
        return True
    return any(
        any(map(_holds_libraries, _outwards(file))) and not lies_in(file, _installed_programs)
        for file in _spellings(path)
    )


def is_in_world(frame: FrameType) -> bool:
    """Whether a frame's module was executed in a world. These modules have builtins of their own."""
    return frame.f_builtins is not vars(builtins)


def count_as_program(paths: Iterable[Path]) -> None:
    """From now on, treat these packages or files as a program, although they may be installed like libraries."""
    for path in map(str, paths):
        if is_library(path) and not _holds_libraries(path):
            _installed_programs.update(_spellings(path))
            is_library.cache_clear()


def lies_in(path: str, folders: Collection[str]) -> bool:
    """Whether a path is one of `folders` or lies below one, with no folder of libraries in between.

    All paths must be absolute and normalized.
    """
    for place in _outwards(path):
        if _holds_libraries(place):
            return False
        if place in folders:
            return True
    return False


def _holds_libraries(folder: str) -> bool:
    return folder in _LIBRARY_FOLDERS or os.path.basename(folder) in PACKAGE_FOLDERS


def _outwards(path: str) -> Iterator[str]:
    """Yield a path, and then the folders around it."""
    yield path
    while (parent := os.path.dirname(path)) != path:
        yield (path := parent)
