"""A copy-on-write view of the file system, which keeps all changes in a temporary folder.

Before a path is changed, the overlay *takes* it: it copies the file or folder, if there is one, and leaves a mark. From
then on, the path and all paths below it stand for their copies. A mark without a copy is a removed file.

The marks are files, so forked server processes share the view. Nothing has to be restored, so a killed process does no
harm, and other processes can write to the same files meanwhile.

A debugging log can have gigabytes, so the copy of a long file begins empty. Only a file that is updated in place, such
as a database, is always copied in full.
"""

import functools
import hashlib
import math
import os
import shutil
import tempfile
from contextlib import suppress
from pathlib import Path

__tracebackhide__ = True

MAX_COPIED = 1_000_000  # bytes of one file


class FileOverlay:
    """Translates paths. Each method `for_...` returns the path to use for one kind of access."""

    def __init__(self) -> None:
        self._temporary_folder = os.path.realpath(tempfile.gettempdir())
        self._begin()

    def _begin(self) -> None:
        """Choose a new folder, because Windows cannot remove open files from the old one. The first change makes it."""
        self._root = os.path.join(self._temporary_folder, f"raft-lab-{os.urandom(6).hex()}")
        self._working_folder = os.getcwd()
        # The copies of written files, by working folder and path. A solution may open its log for each line, and
        # following the links and marks each time would double the time of a hunt.
        self._written: dict[tuple[str, str], str] = {}

    def discard(self) -> None:
        """Forget all changes."""
        if self._is_copy(os.getcwd()):
            os.chdir(self._working_folder)
        shutil.rmtree(self._root, ignore_errors=True)
        self._begin()

    def for_reading(self, path: str) -> str:
        """For reading a file, or the file that a link leads to."""
        if copy := self._written.get((os.getcwd(), path)):
            return copy
        if not os.path.isdir(self._root):
            return path
        return self._copy_if_taken(self._target_of(path)) or path

    def for_examining(self, path: str) -> str:
        """For looking at an entry of a folder, which may be a link."""
        if not os.path.isdir(self._root):
            return path
        return self._copy_if_taken(_absolute(path)) or path

    def for_writing(self, path: str, max_copied: float = MAX_COPIED) -> str:
        """For changing a file, or the file that a link leads to."""
        key = os.getcwd(), path
        if key not in self._written:
            self._written[key] = path if _is_device(path) else self._take(self._target_of(path), max_copied)
        return self._written[key]

    def for_updating(self, path: str) -> str:
        """For reading and changing a file in place."""
        return self.for_writing(path, max_copied=math.inf)

    def for_moving(self, path: str, max_copied: float = MAX_COPIED) -> str:
        """For changing an entry of a folder, which may be a link."""
        self._written.clear()  # a path may lead to another file afterwards
        return self._take(_absolute(path), max_copied)

    def for_creating(self, path: str) -> str:
        """For a call that fails if the path exists, such as `os.mkdir`."""
        current = self.for_examining(path)
        return current if os.path.lexists(current) else self.for_moving(path)

    def for_removing(self, path: str) -> str:
        """For a call that removes a file or an empty folder."""
        is_folder = os.path.isdir(path) and not os.path.islink(path)
        if is_folder and self.for_examining(path) == path and self.entries(path):
            return self._full_folder()
        return self.for_moving(path, max_copied=0)

    def for_removing_tree(self, path: str) -> str:
        """For `shutil.rmtree`, which leaves a file as it is."""
        return self.for_moving(path, max_copied=MAX_COPIED if os.path.isfile(path) else 0)

    def for_temporary_files(self, folder: str) -> str:
        """Return the folder for the copies of a folder's files. Paths in it need no translation."""
        if not os.path.isdir(self.for_reading(folder)):
            return self.for_reading(folder)
        return self._make_folder(self._copy_of(self._target_of(folder)))

    def entries(self, folder: str) -> list[os.DirEntry[str]]:
        """List a folder. Raises OSError."""
        current = self.for_reading(folder)
        entries = list(os.scandir(current))
        copy = self._copy_of(os.path.realpath(folder))
        if self._is_copy(os.path.abspath(current)) or not os.path.isdir(copy):
            return entries
        by_name = {entry.name: entry for entry in os.scandir(copy)}
        for entry in entries:
            if not self._copy_if_taken(_absolute(entry.path)):
                by_name[entry.name] = entry
        return list(by_name.values())

    def _take(self, path: str, max_copied: float) -> str:
        """Copy an absolute path unless it is taken already, and return the path of its copy.

        The copy of a file with more than `max_copied` bytes is empty. With 0, the copy of a folder is empty, too.
        """
        if copy := self._copy_if_taken(path):
            return copy
        copy = self._copy_of(path)
        if not os.path.isdir(os.path.dirname(path)):
            return copy  # its parent is missing, too, so the call fails as it should
        self._make_folder(os.path.dirname(copy))
        with suppress(FileNotFoundError):  # a trial in another process has just removed it
            self._make_copy(path, copy, max_copied)
        Path(_marks_of(self._root, path)[0]).touch()
        return copy

    def _make_copy(self, path: str, copy: str, max_copied: float) -> None:
        if os.path.islink(path):
            os.symlink(os.readlink(path), copy)
        elif os.path.isdir(path):
            self._make_folder(copy)
            if max_copied:
                for name in os.listdir(path):
                    self._take(os.path.join(path, name), max_copied)
        elif os.path.isfile(path) and os.path.getsize(path) <= max_copied:
            shutil.copy2(path, copy)
        elif os.path.exists(path):
            Path(copy).touch()

    def _copy_if_taken(self, path: str) -> str | None:
        if self._is_copy(path):
            return path
        is_taken = any(os.access(mark, os.F_OK) for mark in _marks_of(self._root, path))
        return self._copy_of(path) if is_taken else None

    def _target_of(self, path: str) -> str:
        """Return the absolute path behind links, which may exist only in the overlay."""
        path = _absolute(path)
        visited = set()
        while path not in visited:
            visited.add(path)
            current = self._copy_if_taken(path) or path
            if os.path.islink(current):
                path = _absolute(os.path.join(os.path.dirname(path), os.readlink(current)))
        return path

    def _is_copy(self, path: str) -> bool:
        return path.startswith(self._root)

    def _copy_of(self, path: str) -> str:
        if self._is_copy(path):
            return path
        drive, rest = os.path.splitdrive(path)
        drive_name = "".join(filter(str.isalnum, drive))
        return os.path.join(self._root, f"files{drive_name}", rest.lstrip(os.sep))

    def _full_folder(self) -> str:
        """Return a folder that is not empty, so that the system refuses to remove it with its usual error."""
        return os.path.dirname(self._make_folder(os.path.join(self._root, "full", "entry")))

    def _make_folder(self, folder: str) -> str:
        os.makedirs(self._root, mode=0o700, exist_ok=True)  # other users must not read the copies
        os.makedirs(folder, exist_ok=True)
        return folder


@functools.lru_cache(maxsize=256)
def _marks_of(root: str, path: str) -> tuple[str, ...]:
    """Return the mark of an absolute path, and then the marks of the folders around it."""
    places = (Path(path), *Path(path).parents)
    digests = (hashlib.sha256(os.fsencode(os.path.normcase(place))) for place in places)
    return tuple(os.path.join(root, digest.hexdigest()) for digest in digests)


def _absolute(path: str) -> str:
    """Return an absolute path in which only the last name may be a link."""
    parent, name = os.path.split(os.path.abspath(path))
    return os.path.join(os.path.realpath(parent), name)


def _is_device(path: str) -> bool:
    """Whether a path is neither a file nor a folder, like `os.devnull` or a pipe."""
    return os.path.exists(path) and not os.path.isfile(path) and not os.path.isdir(path)
