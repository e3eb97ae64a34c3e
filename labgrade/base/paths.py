"""Paths of the repository's files, in a checkout and in an installed wheel.

pyproject.toml installs docs as `labgrade/docs`, and a part of tests/harness as `labgrade/harness_tests`.
The lab's own tests are in `labrun.TESTS`.
"""

import fnmatch
import os
import site
from pathlib import Path

from labrun import HOME, TESTS
from labrun.installation import labs
from labrun.run.isolated.library_folders import library_folders

_IN_CHECKOUT = (HOME / "pyproject.toml").exists() and (HOME / "tests" / "harness").is_dir()

DOCS = (HOME if _IN_CHECKOUT else HOME / "labgrade") / "docs"  # the manual
HARNESS_TESTS = HOME / ("tests/harness" if _IN_CHECKOUT else "labgrade/harness_tests")
STAFF_FOLDERS = [HOME / "labgrade", HARNESS_TESTS] if _IN_CHECKOUT else [HOME / "labgrade"]
GALLERY = HARNESS_TESTS / "staff" / "solutions" / "broken"
BUILT_IN_POLICIES = dict(sorted((file.stem, file) for file in labs.FOLDER.glob("*/policies/*.toml")))


def lab_tests() -> list[Path]:
    """Return the files of the lab's tests. A course may have added some, also in subfolders."""
    files: list[Path] = []
    for folder, subfolders, names in os.walk(TESTS):
        subfolders[:] = [name for name in subfolders if name != "harness"]  # it is large, and has no test of the lab
        files += [Path(folder, name) for name in fnmatch.filter(names, "test_*.py")]
    return sorted(files)


def additional_libraries() -> list[Path]:
    """Return the folders with packages that a started process would not search, as after `pip install --user`."""
    searched = {HOME, *map(Path, site.getsitepackages())}
    return [folder for folder in library_folders() if folder not in searched]
