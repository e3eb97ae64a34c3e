"""Note each file that the user's code imports, reads or changes in a worker of --check (labrun.check.used_files).

The notes belong to the process, and not to a job, because a later job finds some modules imported already. Each note
is written before its file is touched, so the check never takes the solution's own write for an edit.

An audit hook would see more, but makes each `id()` and each look at a frame ten times as slow.
"""

import builtins
import contextlib
import functools
import importlib
import io
import os
import sys
import traceback
from collections.abc import Callable
from importlib.machinery import SourceFileLoader
from pathlib import Path
from typing import Any

import msgspec

from labrun.check.interruptions import stamp_of
from labrun.check.worker.exchange import FILE_USES, FileUse
from labrun.guards import file_overlay
from labrun.installation.code_origin import is_users

__tracebackhide__ = True

_NO_FILES = ("/dev/", "/proc/", "/sys/")  # they change all the time


@functools.cache
def observe_files(folder: Path) -> None:
    """Write the notes into the worker's `folder` from now on. It also has the temporary files, which do not count."""
    note = _Notes(folder).note

    def opens(file: Any = None, mode: str = "r", *args: Any, **kwargs: Any) -> None:
        if "r" in mode:
            note(file, is_write=False)
        if set(mode) & set("wax+"):
            note(file, is_write=True)

    def opens_descriptor(path: Any, flags: int, *args: Any, dir_fd: int | None = None, **kwargs: Any) -> None:
        if dir_fd is None:
            note(path, is_write=bool(flags & (os.O_WRONLY | os.O_RDWR)))

    def changes(*args: Any, **kwargs: Any) -> None:
        if not any(name.endswith("dir_fd") and value is not None for name, value in kwargs.items()):
            for path in args:
                note(path, is_write=True)

    def connects(database: Any, *args: Any, **kwargs: Any) -> None:
        if not os.fsdecode(database).startswith((":memory:", "file:")):
            opens(database, "r+")

    table: list[tuple[object, str, Callable[..., None]]] = [
        (builtins, "open", opens),
        (io, "open", opens),
        (io, "open_code", opens),
        (os, "open", opens_descriptor),
        *((os, name, changes) for name in ("remove", "rename", "replace", "unlink")),
    ]
    with contextlib.suppress(ImportError):  # Python can be built without it
        table.append((importlib.import_module("sqlite3"), "connect", connects))
    for owner, name, observer in table:
        setattr(owner, name, _Observed(getattr(owner, name), observer))

    get_code = SourceFileLoader.get_code

    def note_and_get_code(loader: SourceFileLoader, fullname: str) -> Any:
        note(loader.path, is_write=False)  # even if Python takes the code from a cache
        return get_code(loader, fullname)

    SourceFileLoader.get_code = note_and_get_code  # type: ignore[method-assign, assignment]


class _Observed:
    """Passes its arguments to `observer` first. It is no Python function, which a class would bind as a method."""

    def __init__(self, function: Callable[..., Any], observer: Callable[..., None]) -> None:
        functools.update_wrapper(self, function)
        self._function = function
        self._observer = observer

    def __call__(self, *args: Any, **kwargs: Any) -> Any:
        try:
            self._observer(*args, **kwargs)
        except TypeError, ValueError:  # the function itself has the right words for wrong arguments
            pass
        return self._function(*args, **kwargs)


class _Notes:
    def __init__(self, folder: Path) -> None:
        self._file = (folder / FILE_USES).open("ab", buffering=0)
        self._ignored = (f"{folder}{os.sep}", f"{folder.resolve()}{os.sep}", *_NO_FILES)
        self._noted: set[tuple[str, bool]] = set()

    def note(self, file: Any, *, is_write: bool) -> None:
        if isinstance(file, int):  # a descriptor
            return
        path = os.path.abspath(os.fsdecode(file))
        if (path, is_write) in self._noted or path.startswith(self._ignored) or not is_users(path):
            return
        callers = [frame.f_code.co_filename for frame, _ in traceback.walk_stack(sys._getframe())]
        # pytest has files of its own, and a hidden run copies a log before the solution appends to it.
        if any(map(is_users, callers)) and file_overlay.__file__ not in callers:
            self._noted.add((path, is_write))
            self._file.write(msgspec.json.encode(FileUse(os.fsencode(path), is_write, stamp_of(Path(path)))) + b"\n")
