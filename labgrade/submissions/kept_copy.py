"""The copy of a submission that a grades folder keeps below its digest.

The folder may be in git, where a student's own `.gitignore` or `.gitattributes` would drop or change her files. So
these two are kept under other names.
"""

import hashlib
import os
import re
import shutil
from collections.abc import Callable
from pathlib import Path

from labgrade.submissions.safe_copy import digest_of_files, is_ignored

SUFFIX = "~kept"
GIT_FILE = re.compile(rf"\.git(ignore|attributes)({SUFFIX})*")


def keep(scratch: Path, folder: Path) -> Path:
    """Store a finished copy in the folder with its digest, or restore it there. The digest ignores the copy's name."""
    (top,) = scratch.iterdir()
    kept, unfinished = folder / top.name, folder / ".part"
    if not is_intact(kept, folder.name):
        shutil.rmtree(unfinished, ignore_errors=True)
        unfinished.mkdir(parents=True)
        _copy_into(top, unfinished, _kept_name)
        if kept.exists():  # an edit of the staff, who may still want it
            edited = kept.with_name(f"{kept.name}.edited")
            shutil.rmtree(edited, ignore_errors=True)
            kept.replace(edited)
        (unfinished / top.name).rename(kept)
        unfinished.rmdir()
    return kept


def is_intact(kept: Path, digest: str) -> bool:
    """Whether a kept file or folder still has its digest."""
    if kept.is_file():
        return digest_of_files({"": _digest_of(kept)}) == digest
    files = digests_in(kept)
    # A tool may have added files, such as __pycache__. But an archive may also have given a folder such a name.
    without_tools = {name: each for name, each in files.items() if not any(map(is_ignored, name.split("/")))}
    return kept.is_dir() and digest in (digest_of_files(files), digest_of_files(without_tools))


def digests_in(kept: Path) -> dict[str, bytes]:
    """Return the digest of each file in a kept folder, by the path that the student has given it."""
    files = {}
    for folder, _, names in os.walk(kept):
        for name in names:
            files[Path(folder, _own_name(name)).relative_to(kept).as_posix()] = _digest_of(Path(folder, name))
    return files


def _digest_of(path: Path) -> bytes:
    with path.open("rb") as file:
        return hashlib.file_digest(file, "sha256").digest()


def copy_out(kept: Path, folder: Path) -> None:
    """Copy a kept file or folder into another folder, with the student's own names."""
    _copy_into(kept, folder, _own_name)


def _kept_name(name: str) -> str:
    return name + SUFFIX if GIT_FILE.fullmatch(name) else name


def _own_name(name: str) -> str:
    return name.removesuffix(SUFFIX) if GIT_FILE.fullmatch(name) else name


def _copy_into(path: Path, folder: Path, rename: Callable[[str], str]) -> None:
    """Copy a file or a folder so that another user can run it. Unlike `copytree`, raise the disk's own errors."""
    if path.is_dir():
        copy = folder / path.name
        copy.mkdir()
        for inner in path.iterdir():
            _copy_into(inner, copy, rename)
    else:
        copy = folder / rename(path.name)
        shutil.copyfile(path, copy)
    copy.chmod(0o755 if path.is_dir() else 0o644)
