"""Temporary folders that are removed even if their process is ended by a signal.

They contain copies of submissions. Each scratch folder lies in a folder of its own, beside a lock file:

    labgrade-XXXXXXXX/lock             contains SIGNATURE, and is locked as long as the process that made it runs
    labgrade-XXXXXXXX/files-YYYYYYYY   the scratch folder

Other users cannot enter the outer folder. Root runs submissions as other users, so root's outer folder only hides the
random name of the inner one.

A process that is killed cannot remove its folders, but the system releases its locks. So each process first removes the
folders of this user whose lock file has the signature and is not locked. It leaves all other folders alone.
"""

import contextlib
import fcntl
import functools
import os
import shutil
import signal
import tempfile
from collections.abc import Iterable, Iterator
from pathlib import Path
from typing import BinaryIO

PREFIX = "labgrade-"
SIGNATURE = b"A temporary folder of labgrade. It may be removed if no process has locked this file.\n"


@contextlib.contextmanager
def scratch_folder(parent: Path | None = None) -> Iterator[Path]:
    """Yield an empty folder that a submission can enter, although it may run as another user.

    `parent` replaces the system's temporary folder.
    """
    parent = (parent or Path(tempfile.gettempdir())).resolve()
    _remove_abandoned_once(parent)
    with (
        tempfile.TemporaryDirectory(prefix=PREFIX, dir=parent, ignore_cleanup_errors=True) as outer,
        open(os.open(f"{outer}/lock", os.O_WRONLY | os.O_CREAT, 0o600), "wb", buffering=0) as lock,
    ):
        with contextlib.suppress(OSError):  # on a file system without locks, the folder gets no signature
            fcntl.flock(lock, fcntl.LOCK_EX)
            lock.write(SIGNATURE)
        files = Path(tempfile.mkdtemp(prefix="files-", dir=outer))
        files.chmod(0o755)  # whatever the umask is
        if os.geteuid() == 0:
            os.chmod(outer, 0o711)
        try:
            yield files
        finally:
            shutil.rmtree(files, ignore_errors=True)  # before the lock file, in case this process is killed now


def remove_abandoned(parent: Path) -> None:
    """Remove this user's scratch folders in `parent` whose process has ended."""
    for outer in parent.glob(f"{PREFIX}*"):
        with contextlib.suppress(OSError):  # it has no lock file, or its process runs
            if outer.is_symlink() or outer.lstat().st_uid != os.geteuid():
                continue
            with open(os.open(outer / "lock", os.O_RDWR | os.O_NOFOLLOW | os.O_NONBLOCK), "rb") as lock:
                fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
                if lock.read(len(SIGNATURE) + 1) == SIGNATURE:
                    for files in outer.glob("files*"):
                        shutil.rmtree(files)
                    (outer / "lock").unlink()
                    outer.rmdir()


_remove_abandoned_once = functools.cache(remove_abandoned)


@contextlib.contextmanager
def stopping_on_signals() -> Iterator[None]:
    """Let SIGTERM and SIGHUP raise KeyboardInterrupt, so that the block cleans up. Then end the process by the signal.

    A signal that is ignored, as with `nohup`, stays ignored. Only the main thread may call this.
    """
    received: list[int] = []

    def interrupt(number: int, frame: object) -> None:
        received.append(number)
        if len(received) == 1:  # a second signal must not interrupt the clean-up
            raise KeyboardInterrupt

    handled = [number for number in (signal.SIGTERM, signal.SIGHUP) if signal.getsignal(number) is signal.SIG_DFL]
    for number in handled:
        signal.signal(number, interrupt)
    try:
        yield
    finally:
        for number in handled:
            signal.signal(number, signal.SIG_DFL)
        if received:
            signal.raise_signal(received[0])


def replace_file(file: Path, data: bytes) -> None:
    """Write a file completely, or leave the old one. A link is replaced, and its target stays. Raises OSError."""
    new = file.with_name(f"{file.name}.part")
    try:
        with _create(new) as opened:
            opened.write(data)
        new.replace(file)
    except OSError as e:
        with contextlib.suppress(OSError):
            new.unlink()
        e.filename = e.filename or str(file)  # the error of a full disk names no file
        raise


def update_file(file: Path, data: bytes) -> None:
    """Like `replace_file`, but leave an equal file alone. A command changes few of a large class's pages."""
    with contextlib.suppress(OSError):
        if file.read_bytes() == data:
            return
    replace_file(file, data)


def keep_only(folder: Path, names: Iterable[str]) -> None:
    """Make a folder, or remove all from it except the files with these names. Raises OSError."""
    folder.mkdir(exist_ok=True)
    for name in set(os.listdir(folder)).difference(names):
        shutil.rmtree(folder / name, ignore_errors=True)
        (folder / name).unlink(missing_ok=True)


def _create(file: Path) -> BinaryIO:
    """Open a new file in place of an existing one, which may be a symbolic or a hard link to another file."""
    try:
        return file.open("xb")
    except FileExistsError:
        file.unlink()
        return file.open("xb")
