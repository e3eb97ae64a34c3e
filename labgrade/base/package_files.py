"""Tell the files of this project's packages from stray files beside them, such as a backup of a solution.

No pattern of names can do that, and neither git nor pip can: an unpacked archive has no history, and a wheel contains
the stray files of its checkout. So package_files.txt lists the project's files, and a test keeps the list complete.
"""

from __future__ import annotations

import os
from collections.abc import Iterable, Iterator
from pathlib import Path

from labrun.lab_files import HOME, PACKAGES, SOLUTIONS
from labrun.solution.needed_files import files_on_path, imported_by, with_data

LIST = Path(__file__).with_suffix(".txt")
ALL_PACKAGES = (*PACKAGES, "labgrade")
ONLY_IN_WHEEL = ("labrun/lab", "labgrade/docs", "labgrade/harness_tests")  # a checkout has them outside the packages


def package_files(course_files: Iterable[Path] = ()) -> dict[str, Path]:
    """Return the files of the packages that may be copied, by their paths from HOME. The solutions are not among them.

    A course may have added files to the packages. These count if a listed module or one of `course_files` needs them.
    """
    files = _existing_files()
    listed_names = set(LIST.read_text(encoding="utf-8").splitlines())
    strays = {file for name, file in files.items() if name not in listed_names}
    if strays:
        listed_files = set(files.values()) - strays
        strays -= _needed_among(strays, listed_files, course_files)
    return {name: file for name, file in files.items() if file not in strays}


def stray_files(course_files: Iterable[Path] = ()) -> list[str]:
    """Return the paths of the files that `package_files` leaves out, apart from the solutions."""
    return sorted(_existing_files().keys() - package_files(course_files).keys())


def _existing_files() -> dict[str, Path]:
    names = [name for package in ALL_PACKAGES for name in _names_below(package)]
    return {name: HOME / name for name in sorted(names) if name not in SOLUTIONS}


def _names_below(folder: str) -> Iterator[str]:
    if folder in ONLY_IN_WHEEL or folder.endswith("/__pycache__"):
        return
    with os.scandir(HOME / folder) as entries:
        for entry in entries:
            name = f"{folder}/{entry.name}"
            if entry.is_dir(follow_symlinks=False) and os.access(entry, os.R_OK):
                yield from _names_below(name)
            else:
                yield name


def _needed_among(candidates: set[Path], listed_files: set[Path], course_files: Iterable[Path]) -> set[Path]:
    """Return the candidates that the other files import, directly or not, and the data of the course's modules."""
    course_modules = [file for file in course_files if file.suffix == ".py"]
    importers = course_modules + [file for file in listed_files if file.suffix == ".py"]
    unseen = {file for file in candidates if file.suffix == ".py"}
    module_names = {file.parent.name if file.stem == "__init__" else file.stem for file in unseen}
    while importers and unseen:
        modules = unseen.intersection(_imported_files(importers.pop(), module_names))
        unseen -= modules
        importers += modules
        course_modules += modules
    # The harness has thousands of strings, of which one could name a stray file by chance. So they do not count.
    skeletons = [HOME / skeleton for skeleton in SOLUTIONS.values()]
    return candidates.intersection(with_data([*course_modules, *skeletons], HOME))


def _imported_files(importer: Path, module_names: set[str]) -> Iterator[Path]:
    """Yield the files of the imports that contain one of `module_names`. Looking for all files would take a second."""
    for name in imported_by(importer):
        steps = name.lstrip(".").split(".")
        if module_names.isdisjoint(steps):
            continue
        if level := len(name) - len(name.lstrip(".")):
            folders = importer.parents[level - 1 : level]
        elif steps[0] in ALL_PACKAGES:  # and not a copy of a solution beside the importer, which has the same name
            folders = [HOME]
        else:
            folders = [importer.parent]
        for folder in folders:
            yield from files_on_path(folder, steps)
