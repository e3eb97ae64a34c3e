"""A copy of a grades folder from before a further part, which may belong to the next assignment.

The files of that assignment replace those of the first. So the copy exists while the folder has unconfirmed parts
(labgrade.store.kept_policy), and a `grade` without these parts restores it.

A command may be stopped at any point. The copy gets its name only when it is complete, and `grading.json` comes back
last, so that a stopped restoration is repeated.
"""

from __future__ import annotations

import shutil
from pathlib import Path

from labgrade.base.scratch import replace_file
from labgrade.store.folder_lock import LOCK, mark_results_behind

BACKUP = "before-further-parts"
UNFINISHED = f"{BACKUP}.part"
SETTINGS = "grading.json"


def find_backup(out: Path) -> Path | None:
    return out / BACKUP if (out / BACKUP / SETTINGS).is_file() else None


def make_backup(out: Path) -> None:
    """Copy a folder as it is now, in place of any earlier copy. Raises OSError."""
    discard_backup(out)
    (out / UNFINISHED).mkdir()
    for path in _contents_of(out):
        _copy(path, out / UNFINISHED)
    _copy(out / SETTINGS, out / UNFINISHED)
    (out / UNFINISHED).rename(out / BACKUP)


def restore_backup(out: Path) -> None:
    """Replace the contents of a folder with its copy. Raises OSError."""
    mark_results_behind(out)
    for path in _contents_of(out):
        if path.is_dir() and not path.is_symlink():
            shutil.rmtree(path)
        else:
            path.unlink()
    for path in _contents_of(out / BACKUP):
        _copy(path, out)
    replace_file(out / SETTINGS, (out / BACKUP / SETTINGS).read_bytes())
    discard_backup(out)


def discard_backup(out: Path) -> None:
    if (out / UNFINISHED).exists():
        shutil.rmtree(out / UNFINISHED)
    if find_backup(out):
        shutil.rmtree((out / BACKUP).rename(out / UNFINISHED))


def _contents_of(folder: Path) -> list[Path]:
    return [path for path in folder.iterdir() if path.name not in (LOCK, BACKUP, UNFINISHED, SETTINGS)]


def _copy(path: Path, folder: Path) -> None:
    if path.is_dir() and not path.is_symlink():
        shutil.copytree(path, folder / path.name, symlinks=True)
    else:
        shutil.copy2(path, folder, follow_symlinks=False)
