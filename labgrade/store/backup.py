"""A backup of a grades folder from before a further part, which may belong to the next assignment.

The next assignment's files replace the first assignment's files. So the backup exists while the folder has unconfirmed
parts (labgrade.store.kept_policy), and a `grade` without these parts restores it. It covers the submissions' folders
and the grader's own files, whose names the functions get as `reserved`. Other files belong to the staff, and stay.

A command may be stopped at any point. The backup gets its name only when it is complete, and `grading.json` comes back
last, so that a stopped restoration is repeated.
"""

from __future__ import annotations

import shutil
from collections.abc import Container
from pathlib import Path

from labgrade.base.scratch import replace_file
from labgrade.store.folder_lock import LOCK, mark_results_behind

BACKUP = "before-further-parts"
UNFINISHED = f"{BACKUP}.part"
SETTINGS = "grading.json"


def find_backup(out: Path) -> Path | None:
    return out / BACKUP if (out / BACKUP / SETTINGS).is_file() else None


def make_backup(out: Path, reserved: Container[str]) -> None:
    """Copy a folder as it is now, in place of any earlier backup. Raises OSError."""
    discard_backup(out)
    (out / UNFINISHED).mkdir()
    for path in _contents_of(out, reserved):
        _copy(path, out / UNFINISHED)
    _copy(out / SETTINGS, out / UNFINISHED)
    (out / UNFINISHED).rename(out / BACKUP)


def restore_backup(out: Path, reserved: Container[str]) -> None:
    """Replace the contents of a folder with its backup. Raises OSError."""
    mark_results_behind(out)
    for path in _contents_of(out, reserved):
        if path.is_dir() and not path.is_symlink():
            shutil.rmtree(path)
        else:
            path.unlink()
    for path in _contents_of(out / BACKUP, reserved):
        _copy(path, out)
    replace_file(out / SETTINGS, (out / BACKUP / SETTINGS).read_bytes())
    discard_backup(out)


def discard_backup(out: Path) -> None:
    if (out / UNFINISHED).exists():
        shutil.rmtree(out / UNFINISHED)
    if find_backup(out):
        shutil.rmtree((out / BACKUP).rename(out / UNFINISHED))


def _contents_of(folder: Path, reserved: Container[str]) -> list[Path]:
    paths = []
    for path in folder.iterdir():
        is_submission = (path / "submission.json").exists() or (path / "results.json").exists()
        is_own = is_submission or path.name.removeprefix("labgrade-") in reserved
        if is_own and path.name not in (LOCK, BACKUP, UNFINISHED, SETTINGS):
            paths.append(path)
    return paths


def _copy(path: Path, folder: Path) -> None:
    if path.is_dir() and not path.is_symlink():
        shutil.copytree(path, folder / path.name, symlinks=True, dirs_exist_ok=True)
    else:
        shutil.copy2(path, folder, follow_symlinks=False)
