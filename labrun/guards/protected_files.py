"""Keep a hidden run from changing the student's files: Python's functions for files lead to a FileOverlay.

Only the calls of simulated worlds are redirected, so pytest and the lab write their own files as usual. pathlib, shutil
and logging are built on the redirected functions.

The redirection covers `open`, `os`, `tempfile`, `shelve`, `sqlite3` and the libraries that use them. Other C libraries,
`io.FileIO`, SQLite's URIs, calls with `dir_fd`, and files that a fixture or a library has opened earlier reach the real
files. They do not see the folders that a hidden run has made, except those from `tempfile` without `dir=`. The copy of
a file of more than 1 MB begins empty, unless it is a database or is opened with `r+`.
"""

import builtins
import dbm
import functools
import inspect
import io
import os
import shutil
import sys
import tarfile
import tempfile
import weakref
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager, suppress
from types import FrameType
from typing import Any, ClassVar, Self

from labrun.guards.file_overlay import FileOverlay
from labrun.solution import libraries
from labsim.code_origin import is_in_world

__tracebackhide__ = True

_LAUNCHER = (
    "labrun.run.isolated.judge.launcher"  # the judge's world calls it, but the folders of its sandbox must be real
)
_REAL_OPEN = os.open

Function = Callable[..., Any]
Access = Callable[[FileOverlay, str], str]  # one of the methods `for_...`

_closers: weakref.WeakSet[Any] = weakref.WeakSet()  # of the NamedTemporaryFiles of hidden runs


@contextmanager
def files_protected() -> Iterator[None]:
    """Discard the changes that worlds make to files. Create the worlds inside, because they copy `open` and `os`."""
    if _Redirected.overlay is not None:  # a hunt repeats a scenario
        yield
        return
    with ExitStack() as restore:
        overlay = _Redirected.overlay = FileOverlay()
        restore.callback(overlay.discard)
        restore.callback(_disown_temporary_files)
        restore.callback(setattr, _Redirected, "overlay", None)
        for owner, name, redirected in _redirected_functions():
            restore.callback(setattr, owner, name, vars(owner)[name])
            setattr(owner, name, redirected)
        yield


def limit_hidden_files() -> None:
    """Discard the changes of the previous trial, so that the logs of a long hunt do not fill the disk."""
    if _Redirected.overlay is not None:
        _disown_temporary_files()
        _Redirected.overlay.discard()


def _disown_temporary_files() -> None:
    """Keep the finalizer of an open NamedTemporaryFile from removing a file that has gone with the other copies."""
    for closer in _closers:
        closer.delete = False


class _Redirected:
    """Replaces a function. For a call from a world, `handler` receives the function and the arguments.

    A module may keep this object after the hidden run. It is no Python function, which a class would bind as a method.
    """

    overlay: ClassVar[FileOverlay | None] = None  # of the current hidden run

    def __init__(self, function: Function, handler: Function) -> None:
        functools.update_wrapper(self, function)
        self._function = function
        self._handler = handler

    def __call__(self, *args: Any, **kwargs: Any) -> Any:
        if self.overlay is not None and _is_called_in_world():
            return self._handler(self._function, *args, **kwargs)
        return self._function(*args, **kwargs)


def _is_called_in_world() -> bool:
    """Whether a module of a world is on the stack, or the code that closes the solution's libraries after a world."""
    frame: FrameType | None = sys._getframe(1)
    while frame is not None:
        module = frame.f_globals.get("__name__")
        if module == _LAUNCHER:
            return False
        if is_in_world(frame) or module == libraries.__name__:
            return True
        frame = frame.f_back
    return False


def _redirected_functions() -> Iterator[tuple[object, str, _Redirected]]:
    """Yield the owner, the name and the replacement of each function that this system has."""
    table: list[tuple[object, str, Any]] = [
        (builtins, "open", _open),
        (io, "open", _open),
        (os, "open", _open_descriptor),
        (os, "stat", _stat),
        (os, "access chdir getxattr listxattr statvfs", _reads),
        (os, "lstat readlink", _examines),
        (os, "listdir", _listdir),
        (os, "scandir", _scandir),
        (os, "chflags chmod chown removexattr setxattr truncate utime", _writes),
        (os, "mkdir mkfifo", _with_paths(path=FileOverlay.for_creating)),
        (os, "remove rmdir unlink", _with_paths(path=FileOverlay.for_removing)),
        (os, "rename replace", _with_paths(src=FileOverlay.for_moving, dst=FileOverlay.for_moving)),
        (os, "link", _with_paths(src=FileOverlay.for_writing, dst=FileOverlay.for_creating)),
        (os, "symlink", _with_paths(src=lambda overlay, path: path, dst=FileOverlay.for_creating)),
        # The others bypass the functions above, at least on some systems and versions of Python.
        (shutil, "rmtree", _with_paths(path=FileOverlay.for_removing_tree)),
        (tempfile, "mkdtemp mkstemp NamedTemporaryFile", _make_named_temporary),
        (tempfile, "TemporaryFile", _make_temporary),
        (tarfile, "bltn_open", _open),
        (dbm, "open", _with_paths(file=FileOverlay.for_updating)),
    ]
    with suppress(ImportError):  # Python can be built without it
        import sqlite3

        table.append((sqlite3, "connect", _with_paths(database=_for_database)))
    with suppress(ImportError):
        import bz2

        table.append((bz2, "_builtin_open", _open))
    if sys.platform == "win32":
        copies = _with_paths(existing_file_name=FileOverlay.for_reading, new_file_name=FileOverlay.for_writing)
        table.append((sys.modules["_winapi"], "CopyFile2", copies))
        table += [(os.path, "exists isdir isfile", _reads), (os.path, "islink lexists", _examines)]
    for owner, names, handler in table:
        for name in vars(owner).keys() & names.split():
            yield owner, name, _Redirected(getattr(owner, name), handler)


def _ask_overlay[T](method: Callable[[FileOverlay, str], T], path: str) -> T:
    """Call a method of the overlay, which needs the real files. No other thread of the world runs meanwhile."""
    overlay = _Redirected.overlay
    assert overlay is not None
    try:
        _Redirected.overlay = None
        return method(overlay, path)
    finally:
        _Redirected.overlay = overlay


def _translate(access: Access, path: Any) -> Any:
    """Translate a path. A file descriptor or a wrong argument stays as it is."""
    if not path or not isinstance(path, (str, bytes, os.PathLike)):
        return path
    translated = _ask_overlay(access, os.fsdecode(path))
    return os.fsencode(translated) if isinstance(path, bytes) else translated


def _with_paths(**accesses: Access) -> Function:
    """Return the handler of a function whose first parameters are paths, given the access for each one's name."""

    def call(function: Function, *args: Any, **kwargs: Any) -> Any:
        if kwargs and any(kwargs.get(name) is not None for name in ("dir_fd", "src_dir_fd", "dst_dir_fd")):
            return function(*args, **kwargs)
        arguments = list(args)
        originals = {}
        for position, (name, access) in enumerate(accesses.items()):
            if position < len(args):
                arguments[position] = _translate(access, args[position])
                originals[arguments[position]] = args[position]
            elif name in kwargs:
                original = kwargs[name]
                kwargs[name] = _translate(access, original)
                originals[kwargs[name]] = original
        try:
            return function(*arguments, **kwargs)
        except OSError as error:  # a repetition must fail with the same message as the first run
            for attribute in ("filename", "filename2"):
                path = getattr(error, attribute)
                if isinstance(path, str) and path in originals:
                    setattr(error, attribute, os.fspath(originals[path]))
            raise

    return call


_reads = _with_paths(path=FileOverlay.for_reading)
_examines = _with_paths(path=FileOverlay.for_examining)
_writes = _with_paths(path=FileOverlay.for_writing)
_updates = _with_paths(path=FileOverlay.for_updating)


def _open(function: Function, *args: Any, opener: Function | None = None, **kwargs: Any) -> Any:
    """Redirect `open` through an opener, so that the file object has the name that the solution gave."""
    return function(*args, opener=opener or _opener, **kwargs)


def _opener(path: Any, flags: int) -> Any:
    return _open_descriptor(_REAL_OPEN, path, flags, 0o666)


def _open_descriptor(function: Function, path: Any, flags: int, *args: Any, **kwargs: Any) -> Any:
    handler = _reads
    if flags & os.O_RDWR and not flags & (os.O_APPEND | os.O_TRUNC):
        handler = _updates
    elif flags & (os.O_WRONLY | os.O_RDWR | os.O_CREAT | os.O_TRUNC):
        handler = _writes
    return handler(function, path, flags, *args, **kwargs)


def _stat(function: Function, *args: Any, **kwargs: Any) -> Any:
    handler = _reads if kwargs.get("follow_symlinks", True) else _examines
    return handler(function, *args, **kwargs)


def _listdir(function: Function, path: Any = ".") -> Any:
    if not isinstance(path, str | os.PathLike):
        return function(_translate(FileOverlay.for_reading, path))
    return [entry.name for entry in _scandir(os.scandir, path)]


def _scandir(function: Function, path: Any = ".") -> Any:
    if not isinstance(path, str | os.PathLike):
        return function(_translate(FileOverlay.for_reading, path))
    return _Listing(os.fspath(path))


class _Listing:
    """The result of `os.scandir`."""

    def __init__(self, folder: str) -> None:
        self._folder = folder
        self._entries = iter(_ask_overlay(FileOverlay.entries, folder))

    def __iter__(self) -> Self:
        return self

    def __next__(self) -> _Entry:
        return _Entry(self._folder, next(self._entries))

    def __enter__(self) -> Self:
        return self

    def close(self, *exception: object) -> None:
        """Do nothing: the folder has been read already."""

    __exit__ = close


class _Entry:
    """An `os.DirEntry` with the path that the solution expects, even if the file is a copy."""

    def __init__(self, folder: str, entry: os.DirEntry[str]) -> None:
        self.path = os.path.join(folder, entry.name)
        self._entry = entry

    def __fspath__(self) -> str:
        return self.path

    def __getattr__(self, name: str) -> Any:
        return getattr(self._entry, name)


def _make_named_temporary(function: Function, *args: Any, **kwargs: Any) -> Any:
    """If the solution chooses the folder, it gets a path in this folder, which is translated like any other."""
    folder = inspect.signature(function).bind(*args, **kwargs).arguments.get("dir")
    if folder is None:
        function = functools.partial(_make_temporary, function)
    result = function(*args, **kwargs)
    if hasattr(result, "_closer"):  # a NamedTemporaryFile removes itself with the original `os.unlink`
        result._closer.name = _translate(FileOverlay.for_examining, result.name)
        _closers.add(result._closer)
    return result


def _make_temporary(function: Function, *args: Any, **kwargs: Any) -> Any:
    """Give a temporary file a real path, which also works in C libraries and in finalizers after the world's end."""
    call = inspect.signature(function).bind(*args, **kwargs)
    folder = call.arguments.get("dir") or tempfile.gettempdir()
    call.arguments["dir"] = _translate(FileOverlay.for_temporary_files, folder)
    return function(*call.args, **call.kwargs)


def _for_database(overlay: FileOverlay, name: str) -> str:
    return name if name.startswith((":memory:", "file:")) else overlay.for_updating(name)
