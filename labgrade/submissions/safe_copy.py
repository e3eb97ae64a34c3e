"""Copy what a student handed in, within limits, and without links, devices or the files that tools leave behind."""

import errno
import functools
import hashlib
import itertools
import os
import posixpath
import re
import shutil
import stat
import unicodedata
from collections import Counter
from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import IO, Protocol

from labrun.installation.description import Piece
from labrun.installation.lab_files import PICTURES, SCENARIOS
from labrun.run.isolated.protocol.machine_errors import is_machine_error
from labrun.solution.in_folder import Folder, parts_of_environment
from labwatch.wording import one_line

MEGABYTE = 1_000_000
PIECE = 1 << 16  # bytes of one read; Python allocates more than that with mmap, which is slower
NOTES = 20  # notes that a submission gets; the others are only counted
CLASSROOM_SETTINGS = ".classroom50.yaml"  # marks a repository of Classroom 50
CLASSROOM_RESULTS = ("result.json", "results.json")  # each download rewrites them, even if the student's files stay
IGNORED = {  # folders and files that tools leave behind
    ".git",
    ".hg",
    ".svn",
    ".venv",
    "venv",
    ".tox",
    ".nox",
    "node_modules",
    ".idea",
    ".vscode",
    "__pycache__",
    ".mypy_cache",
    ".pytest_cache",
    ".ruff_cache",
    ".hypothesis",
    PICTURES,
    SCENARIOS,
    ".DS_Store",
    "__MACOSX",
    ".ipynb_checkpoints",  # JupyterLab's earlier versions of files
    ".history",  # the same for VS Code
    "desktop.ini",
    "Desktop.ini",
    "Thumbs.db",
    "thumbs.db",
}
SPECIAL = "a link or a special file"
IMPOSSIBLE_NAME = {errno.ENAMETOOLONG, errno.EEXIST, errno.ENOTDIR, errno.EILSEQ, errno.EINVAL}
SLACK = 10  # how many times the limits an archive may hold, because its ignored files must be read, too
ARCHIVE = re.compile(r"\.(zip|tgz|tbz2?|txz|tzst|tar(\.(gz|bz2|xz|lzma|zst))?)\Z", re.IGNORECASE)


class Refused(Exception):
    """The reason why a submission cannot be graded."""


class Reader(Protocol):
    def read(self, size: int = ..., /) -> bytes: ...


@dataclass(frozen=True)
class SizeLimits:
    """How large a submission may be. With environments and ignored files, an archive may be ten times as large."""

    size: int = 50 * MEGABYTE  # bytes of all modules, and again of all other files
    files: int = 5_000
    entries: int = 20_000  # in a folder or an archive
    depth: int = 40  # of folders
    source: int = MEGABYTE  # bytes of one Python file that is parsed
    sources: int = 2 * MEGABYTE  # of all Python files that are parsed; a megabyte takes a second or two


class SubmissionCopy:
    """A copy of a submission that is being made."""

    limits = SizeLimits()

    def __init__(self, root: Path, piece: Piece) -> None:
        self.piece = piece  # that the submission should contain
        self.root = root  # the folder of the copy that `files` are relative to
        self.files: dict[str, bytes] = {}  # the digest of each file, by its path
        self.origins: dict[str, Path] = {}  # for each of `files`: the file or archive on disk from which it came
        self.renamed: dict[str, str] = {}  # a platform's names for some of `files`: "raft-1.py" for "raft.py"
        self.label = "the submission"  # what reasons call the file or folder that is being copied
        self.skipped: list[str] = []  # files that the solution may need, or that may hold it
        self.unreadable: list[str] = []  # why archives beside other files could not be unpacked
        self.only_file = ""  # its name in the copy, if the submission is one Python file
        self.own_name = ""  # the student's name for this file
        self.decompressed = 0  # bytes of all tars
        self._sizes: Counter[str] = Counter()  # bytes, by the kind of file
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
        return digest_of_files(self.files)

    def digest_of_only_file(self) -> str:
        """A hash of the copy's only file, whatever its name and folder; "" if there are several."""
        return min(self.files.values()).hex() if len(self.files) == 1 else ""

    def note(self, text: str) -> None:
        self._notes.append(text)

    def notes(self) -> tuple[str, ...]:
        more = len(self._notes) - NOTES
        return (*self._notes[:NOTES], *([f"and {more} more"] if more > 0 else []))

    def skip(self, name: str, reason: str) -> None:
        """Note a file that the copy lacks. If the submission loses points, the grader asks about it."""
        self.skipped.append(name)
        self.note(f"left out {one_line(name)}: {reason}")

    def store(self, name: str, file: Reader, size: int, origin: Path) -> None:
        """Copy one file of `size` bytes, or skip it. An earlier file of this name gets another one. Raises Refused."""
        if len(self.files) >= self.limits.files:
            raise Refused(f"{self.label} holds more than {self.limits.files:,} files: {self.advice}")
        if not self._reserve(name, size):
            return
        try:
            self.make_folders(posixpath.dirname(name))
            if name in self.files:
                self.rename(name, self.free_name(name))
            number = os.open(self.root / name, os.O_WRONLY | os.O_CREAT | os.O_EXCL | os.O_NOFOLLOW, 0o600)
        except OSError as e:
            if e.errno not in IMPOSSIBLE_NAME:
                raise
            self.skip(name, "its name is already in use, or invalid on this machine")
            return
        digest = hashlib.sha256()
        with open(number, "wb") as copy:
            os.fchmod(copy.fileno(), 0o644)  # whatever the umask is, because another user may run the copy
            while piece := file.read(min(PIECE, size - copy.tell())):
                digest.update(piece)
                copy.write(piece)
        self.files[name] = digest.digest()
        self.origins[name] = origin

    def _reserve(self, name: str, size: int) -> bool:
        """Count a file's bytes, or skip the file and return False. Raises Refused if a module does not fit.

        Each kind of file has a limit of its own, so that a long log cannot crowd out a module.
        """
        kind = "data"
        limit = self.limits.size
        if without_python_suffix(name) is not None:
            kind = "module"
        elif ARCHIVE.search(name):
            kind = "archive"
            limit *= SLACK
        if self._sizes[kind] + size <= limit:
            self._sizes[kind] += size
            return True
        too_much = f"more than {limit / MEGABYTE:g} MB"
        if kind == "module":
            raise Refused(f"{self.label} holds {too_much}, at {one_line(name)}: {self.advice}")
        self.skip(name, f"with it, the submission has {too_much}")
        return False

    def make_folders(self, name: str) -> None:
        """Make a folder of the copy, and the missing folders above it."""
        folder = self.root
        for part in filter(None, name.split("/")):
            folder /= part
            if not folder.is_dir():
                make_folder(folder)

    def free_name(self, name: str) -> str:
        """Return a name that the copy lacks: `name` itself, or a name such as "raft~1.py"."""
        stem, suffix = posixpath.splitext(name)
        names = itertools.chain([name], (f"{stem}~{number}{suffix}" for number in itertools.count(1)))
        return next(name for name in names if name not in self.files and not os.path.lexists(self.root / name))

    def rename(self, old: str, new: str) -> None:
        os.rename(self.root / old, self.root / new)
        self.files[new] = self.files.pop(old)
        self.origins[new] = self.origins[old]
        if old in self.renamed:
            self.renamed[new] = self.renamed.pop(old)

    def remove(self, name: str) -> None:
        """Remove a file or a folder."""
        self.files = {file: digest for file, digest in self.files.items() if not f"{file}/".startswith(f"{name}/")}
        if (self.root / name).is_dir():
            shutil.rmtree(self.root / name)
        else:
            (self.root / name).unlink(missing_ok=True)

    def count_entry(self, depth: int) -> None:
        self._entries += 1
        if self._entries > self.limits.entries:
            raise Refused(f"{self.label} holds more than {self.limits.entries:,} entries: {self.advice}")
        if depth > self.limits.depth:
            raise Refused(f"{self.label} nests folders more than {self.limits.depth} deep: {self.advice}")

    def add_file(self, path: Path, name: str) -> None:
        """Copy a file from the disk. Raises Refused."""
        with open_file(path, one_line(name)) as file:
            self.store(name, file, os.fstat(file.fileno()).st_size, path)

    def add_folder(self, folder: Path, below: str = "") -> None:
        """Copy the contents of a folder. `below` is their place: empty, or with a slash at its end. Raises Refused."""
        try:
            paths = sorted(folder.iterdir())  # the order decides which files exceed a limit
        except PermissionError as e:
            name = one_line(below.rstrip("/") or ".")
            raise Refused(f"{name} in {self.label} cannot be read ({e.strerror}): make it readable") from None
        of_environment = parts_of_environment(folder)
        of_classroom = CLASSROOM_RESULTS if folder / CLASSROOM_SETTINGS in paths else ()
        for path in paths:
            # `import zähler` needs a name in Unicode's composed form. macOS decomposes names
            name = below + unicodedata.normalize("NFC", path.name)
            self.count_entry(name.count("/") + 1)
            if is_ignored(path.name) or path.name in of_environment or path.name in of_classroom:
                continue
            mode = path.lstat().st_mode
            if stat.S_ISDIR(mode):
                self.make_folders(name)
                self.add_folder(path, f"{name}/")
            elif stat.S_ISREG(mode):
                self.add_file(path, name)
            else:
                self.skip(name, SPECIAL)


def without_python_suffix(name: str) -> str | None:
    """`mine` for mine.py, for MINE.PY, and for mine.py.txt, as mail programs and Windows save it; None for others."""
    found = re.fullmatch(r"(.*)\.py(\.txt)?", name, re.IGNORECASE | re.DOTALL)
    return found[1] if found else None


def digest_of_files(files: Mapping[str, bytes]) -> str:
    """Combine the digests of some files with their paths."""
    whole = hashlib.sha256()
    for name, digest in sorted(files.items()):
        whole.update(os.fsencode(name) + b"\0" + digest)
    return whole.hexdigest()


def is_ignored(name: str) -> bool:
    return name in IGNORED or name.startswith(("._", "~$"))  # macOS's attributes, and Office's locks


def open_file(path: Path, label: str) -> IO[bytes]:
    """Open a regular file. A link is not followed, and a FIFO is not waited for. Raises Refused."""
    try:
        number = os.open(path, os.O_RDONLY | os.O_NOFOLLOW | os.O_NONBLOCK | os.O_NOCTTY)
    except OSError as e:
        if is_machine_error(e):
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
