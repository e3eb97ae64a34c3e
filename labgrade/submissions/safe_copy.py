"""Copy what a student handed in, within limits, and without links, devices or the files that tools leave behind."""

from __future__ import annotations

import errno
import functools
import hashlib
import os
import re
import shutil
import stat
import unicodedata
from dataclasses import dataclass
from pathlib import Path
from typing import IO, Protocol

from labrpc.harness.wording import one_line
from labrun.catalog.record import Piece
from labrun.solution.in_folder import Folder, parts_of_environment

MEGABYTE = 1_000_000
PIECE = 1 << 16  # bytes of one read; Python allocates more than that with mmap, which is slower
NOTES = 20  # notes that a submission gets; the others are only counted
IGNORED = {  # folders and files that tools leave behind
    *(".git", ".hg", ".svn", ".venv", "venv", ".tox", ".nox", "node_modules", ".idea", ".vscode", "__pycache__"),
    *(".mypy_cache", ".pytest_cache", ".ruff_cache", ".hypothesis", ".DS_Store", "__MACOSX"),
    *(".ipynb_checkpoints", ".history"),  # earlier versions of files, which JupyterLab and VS Code keep
    *("desktop.ini", "Desktop.ini", "Thumbs.db", "thumbs.db"),
}
SPECIAL = "a link or a special file"
GRADERS_OWN = {errno.ENOSPC, errno.EDQUOT, errno.EROFS, errno.EMFILE, errno.ENFILE}
"""Errors that are the grader's trouble, not the submission's: a full disk, for example."""


class Refused(Exception):
    """The reason why a submission cannot be graded."""


class Reader(Protocol):
    def read(self, size: int = ..., /) -> bytes: ...


@dataclass(frozen=True)
class Limits:
    """How large a submission may be. With environments and ignored files, an archive may be ten times as large."""

    size: int = 50 * MEGABYTE  # bytes, unpacked
    files: int = 5_000
    entries: int = 20_000  # in a folder or an archive
    depth: int = 40  # of folders
    source: int = MEGABYTE  # bytes of one Python file that is parsed
    sources: int = 2 * MEGABYTE  # of all Python files that are parsed; a megabyte takes a second or two


class Copy:
    """A copy of a submission that is being made."""

    limits = Limits()

    def __init__(self, root: Path, piece: Piece, by_old_rules: bool = False) -> None:
        self.by_old_rules = by_old_rules  # see Submission.by_old_rules
        self.piece = piece  # that the submission should contain
        self.root = root  # the folder of the copy that `files` are relative to
        self.below = ""  # the folder below `root` that receives files now, with a slash at its end
        self.files: dict[str, bytes] = {}  # the digest of each file, by its path
        self.label = "the submission"  # what reasons call the file or folder that is being copied
        self.doubts: list[str] = []  # for a human to decide
        self.unreadable: list[str] = []  # why archives beside other files could not be unpacked
        self.only_file = ""  # its name in the copy, if the submission is one Python file
        self.own_name = ""  # the student's name for this file
        self.decompressed = 0  # bytes of all tars
        self._size = 0
        self._entries = 0
        self._notes: list[str] = []

    @property
    def advice(self) -> str:
        """The end of the reason why a submission is too large."""
        return f"hand in the {self.piece.name} alone"

    @functools.cached_property
    def folder(self) -> Folder:
        """The finished copy, for the search of solutions."""
        files = [self.only_file] if self.only_file else self.files
        return Folder(self.root, files, self.limits.source, self.limits.sources)

    def digest(self) -> str:
        """A hash of all names and contents."""
        whole = hashlib.sha256()
        for name, digest in sorted(self.files.items()):
            whole.update(os.fsencode(name) + b"\0" + digest)
        return whole.hexdigest()

    def note(self, text: str) -> None:
        self._notes.append(text)

    def notes(self) -> tuple[str, ...]:
        more = len(self._notes) - NOTES
        return (*self._notes[:NOTES], *([f"and {more} more"] if more > 0 else []))

    def store(self, name: str, file: Reader) -> None:
        """Copy one file."""
        if len(self.files) >= self.limits.files:
            raise Refused(f"{self.label} holds more than {self.limits.files:,} files: {self.advice}")
        whole = hashlib.sha256()
        size = 0
        try:
            number = os.open(self.root / name, os.O_WRONLY | os.O_CREAT | os.O_EXCL | os.O_NOFOLLOW, 0o600)
        except FileExistsError:
            raise Refused(f"{self.label} holds {one_line(name)} twice: pack it again") from None
        with open(number, "wb") as copy:
            os.fchmod(copy.fileno(), 0o644)  # whatever the umask is, because another user may run the copy
            while piece := file.read(PIECE):
                size += len(piece)
                if self._size + size > self.limits.size:
                    limit = f"{self.limits.size / MEGABYTE:g} MB"
                    raise Refused(f"{self.label} holds more than {limit}, at {one_line(name)}: {self.advice}")
                whole.update(piece)
                copy.write(piece)
        self._size += size
        self.files[name] = whole.digest()

    def remove(self, name: str) -> None:
        """Remove a file or a folder."""
        self.files = {file: digest for file, digest in self.files.items() if not f"{file}/".startswith(f"{name}/")}
        if (self.root / name).is_dir():
            shutil.rmtree(self.root / name)
        else:
            (self.root / name).unlink(missing_ok=True)

    def name_python_files(self) -> None:
        """If there is no Python file, correct the names of files such as MINE.PY and mine.py.txt."""
        if any(name.endswith(".py") for name in self.files):
            return
        for name in sorted(self.files):
            stem = without_python_suffix(name)
            if stem is not None and f"{stem}.py" not in self.files:
                os.rename(self.root / name, self.root / f"{stem}.py")
                self.files[f"{stem}.py"] = self.files.pop(name)

    def count_entry(self, depth: int) -> None:
        self._entries += 1
        if self._entries > self.limits.entries:
            raise Refused(f"{self.label} holds more than {self.limits.entries:,} entries: {self.advice}")
        if depth > self.limits.depth:
            raise Refused(f"{self.label} nests folders more than {self.limits.depth} deep: {self.advice}")

    def add_folder(self, top: Path) -> None:
        """Copy the files of a folder, and of the folders in it."""
        folders = [(top, self.below)]
        while folders:
            folder, below = folders.pop()
            of_environment = () if self.by_old_rules else parts_of_environment(folder)
            try:
                with os.scandir(folder) as entries:
                    for entry in entries:
                        # `import zähler` needs a name in Unicode's composed form. macOS archives decompose names
                        name = below + unicodedata.normalize("NFC", entry.name)
                        self.count_entry(name.count("/") + 1)
                        if is_ignored(entry.name) or entry.name in of_environment:
                            continue
                        if entry.is_dir(follow_symlinks=False):
                            make_folder(self.root / name)
                            folders.append((Path(entry.path), f"{name}/"))
                        elif entry.is_file(follow_symlinks=False):
                            with open_file(Path(entry.path), one_line(name)) as file:
                                self.store(name, file)
                        else:
                            self.note(f"left out {one_line(name)}: {SPECIAL}")
            except PermissionError as e:
                name = one_line(os.path.relpath(os.fsdecode(e.filename or folder), top))
                raise Refused(f"{name} in {self.label} cannot be read ({e.strerror}): make it readable") from None


def without_python_suffix(name: str) -> str | None:
    """`mine` for mine.py, for MINE.PY, and for mine.py.txt, as mail programs and Windows save it; None for others."""
    found = re.fullmatch(r"(.*)\.py(\.txt)?", name, re.IGNORECASE | re.DOTALL)
    return found[1] if found else None


def is_ignored(name: str) -> bool:
    return name in IGNORED or name.startswith(("._", "~$"))  # macOS's attributes, and Office's locks


def open_file(path: Path, label: str) -> IO[bytes]:
    """Open a regular file. A link is not followed, and a FIFO is not waited for. Raises Refused."""
    try:
        number = os.open(path, os.O_RDONLY | os.O_NOFOLLOW | os.O_NONBLOCK | os.O_NOCTTY)
    except OSError as e:
        if e.errno in GRADERS_OWN:
            raise
        why = f"is {SPECIAL}" if e.errno == errno.ELOOP else f"cannot be read ({e.strerror})"
        raise Refused(f"{label} {why}: hand in a readable file") from None
    if not stat.S_ISREG(os.fstat(number).st_mode):
        os.close(number)
        raise Refused(f"{label} is {SPECIAL}: hand in a readable file")
    return open(number, "rb")


def is_folder(path: Path) -> bool:
    return path.is_dir() and not path.is_symlink()


def make_folder(folder: Path) -> None:
    folder.mkdir()
    folder.chmod(0o755)  # whatever the umask is
