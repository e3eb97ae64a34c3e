"""The copy of a submission that a grades folder keeps below its digest."""

from __future__ import annotations

import hashlib
import os
import shutil
from pathlib import Path

from labgrade.submissions.safe_copy import digest_of_files, is_ignored


def keep(scratch: Path, folder: Path) -> Path:
    """Store a finished copy in the folder with its digest, or restore it there. The digest ignores the copy's name."""
    (top,) = scratch.iterdir()
    kept, unfinished = folder / top.name, folder / ".part"
    if not is_intact(kept, folder.name):
        shutil.rmtree(unfinished, ignore_errors=True)
        unfinished.mkdir(parents=True)
        copy_into(top, unfinished)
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
    files = {}
    for folder, inner, names in os.walk(kept):
        inner[:] = [name for name in inner if not is_ignored(name)]  # such as __pycache__, if somebody ran the copy
        for path in (Path(folder, name) for name in names if not is_ignored(name)):
            files[path.relative_to(kept).as_posix()] = _digest_of(path)
    return kept.is_dir() and digest_of_files(files) == digest


def _digest_of(path: Path) -> bytes:
    with path.open("rb") as file:
        return hashlib.file_digest(file, "sha256").digest()


def copy_into(path: Path, folder: Path) -> None:
    """Copy a file or a folder so that another user can run it. Unlike `copytree`, raise the disk's own errors."""
    copy = folder / path.name
    if path.is_dir():
        copy.mkdir()
        for inner in path.iterdir():
            if not is_ignored(inner.name):
                copy_into(inner, copy)
    else:
        shutil.copyfile(path, copy)
    copy.chmod(0o755 if path.is_dir() else 0o644)
