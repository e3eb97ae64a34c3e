"""Replace the contents of an old grades folder with their conversion, so that a kill at any point does no harm.

The new contents are in a subfolder, whose name tells the next step:

    .converting    is being built. The old folder is untouched, and the next command begins again
    .converted     is complete, and the old contents are moving into its backup
    .installing    has the whole backup, and its contents are moving up, `grading.json` last
"""

import shutil
from pathlib import Path

from labgrade.base.scratch import replace_file
from labgrade.migration.conversion import write_inputs
from labgrade.migration.old_folder import OWN_FILES, has_results
from labgrade.migration.version_2_0 import PLATFORM_CSV, convert_in_place
from labgrade.store.folder_lock import LOCK, mark_results_behind
from labgrade.store.grades_folder import BACKUP, FORMAT, PRIVATE, RESERVED, SETTINGS, read_format
from labwatch.wording import shown_path

NOTES = ".conversion"  # in the backup, so that the command that completes a conversion can print them


def convert_folder(out: Path) -> list[str]:
    """Convert a locked folder unless it has today's format, and return notes. Raises GradingError and OSError."""
    converting, converted, installing = out / ".converting", out / ".converted", out / ".installing"
    if not (converted.exists() or installing.exists()):
        number = read_format(out)
        if number == FORMAT:
            return []
        if number == 2:
            return convert_in_place(out)
        _build(out, converting)
        converting.rename(converted)
    if converted.exists():
        for path in sorted(out.iterdir()):
            if _belongs_in_backup(path):
                path.rename(converted / BACKUP / path.name)
        converted.rename(installing)
    mark_results_behind(out)
    for path in sorted(installing.iterdir(), key=lambda path: path.name == SETTINGS):
        path.rename(out / path.name)
    installing.rmdir()
    return (out / BACKUP / NOTES).read_text("utf-8").splitlines()


def _build(out: Path, new: Path) -> None:
    shutil.rmtree(new, ignore_errors=True)
    new.mkdir(PRIVATE)
    try:
        notes = [
            f"{shown_path(out)} is converted to this version's format. The old folder is in {shown_path(out / BACKUP)}"
        ]
        notes += write_inputs(out, new)
        (new / LOCK).unlink(missing_ok=True)  # the command holds the lock of `out`
        (new / BACKUP).mkdir(PRIVATE)
        replace_file(new / BACKUP / NOTES, "\n".join(notes).encode(errors="replace"))
        for name in (SETTINGS, LOCK):
            if (out / name).exists():
                shutil.copy2(out / name, new / BACKUP)
    except Exception:
        shutil.rmtree(new, ignore_errors=True)
        raise


def _belongs_in_backup(path: Path) -> bool:
    """The staff's own files stay, unless they have a name that the grader now needs."""
    name = path.name.removeprefix("labgrade-").removesuffix(".part")
    if path.name in (SETTINGS, LOCK):
        return False
    is_graders_name = name in (*RESERVED, *OWN_FILES, *PLATFORM_CSV)
    if is_graders_name or has_results(path):
        return True
    return name.startswith("earlier-") and (path / SETTINGS).exists()  # an earlier grading inside the folder
