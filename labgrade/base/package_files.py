"""Tell the files of this project's packages from stray files beside them, such as a backup of a solution.

No pattern of names can do that, and neither git nor pip can: an unpacked archive has no history, and a wheel contains
the stray files of its checkout. So a file belongs to the project if the project names it, directly or not: a module
by its dotted name, and any other file by its name in quotes. A test checks that this finds each file of the repository.
The built-in policies stay behind, because a handout and an autograder get their own.
"""

import itertools
import os
import posixpath
import re
from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping
from pathlib import Path

from labrun.installation.lab_files import HOME, PACKAGES, SOLUTIONS, STUDENT_PACKAGES, module_of
from labrun.installation.labs import LABS
from labrun.solution.needed_files import files_on_path, imported_by, with_data

ALL_PACKAGES = (*PACKAGES, "labgrade")
ONLY_IN_WHEEL = ("labrun/lab", "labgrade/docs", "labgrade/harness_tests")  # a checkout has them outside the packages
ROOTS = re.compile(r"\w+/(__init__\.py|__main__\.py|py\.typed)")
DIAGNOSES = re.compile(r"(labrun/labs/\w+/diagnoses|labwatch/detectors)/\w+\.py")  # the lab finds them by their places
_TOP = "|".join(ALL_PACKAGES)
MODULE = re.compile(rf"\b(?:{_TOP})(?:\.\w+)+")
FROM_IMPORT = re.compile(rf"from ((?:{_TOP})[\w.]*) import (\([^)]*\)|.*)")
IMPORTED_NAME = re.compile(r"(?:^|[(,])\s*(\w+)")  # and not the name after "as"
QUOTED = re.compile(r'"([\w.-]+)"')


def package_files(course_files: Iterable[Path] = ()) -> dict[str, Path]:
    """Return the files of the packages that may be copied, by their paths from HOME. The solutions are not among them.

    A course may have added files to the packages. These count if the project or one of `course_files` needs them.
    """
    files = _existing_files()
    own_names = _names_in_project(files)
    strays = {file for name, file in files.items() if name not in own_names}
    if strays:
        own_files = set(files.values()) - strays
        strays -= _needed_among(strays, own_files, course_files)
    return {name: file for name, file in files.items() if file not in strays}


def stray_files(course_files: Iterable[Path] = ()) -> list[str]:
    """Return the paths of the files that `package_files` leaves out, apart from the solutions."""
    return sorted(_existing_files().keys() - package_files(course_files).keys())


def _existing_files() -> dict[str, Path]:
    names = [name for package in ALL_PACKAGES for name in _names_below(package)]
    return {name: HOME / name for name in sorted(names) if name not in SOLUTIONS and not _is_built_in_policy(name)}


def _is_built_in_policy(name: str) -> bool:
    return re.fullmatch(r"labrun/labs/\w+/policies/\w+\.toml", name) is not None


def _names_in_project(files: Mapping[str, Path]) -> set[str]:
    """Return the files that the project needs. Parsing all of them would take seconds, so this searches their text."""
    data = defaultdict(list)  # by the name with which code would open a file
    for name in filter(_may_be_data, files):
        for spelling in {posixpath.basename(name), posixpath.basename(name).removesuffix(".in")}:
            data[spelling].append(name)
    waiting = list(_first_files(files))
    found = set()
    while waiting:
        name = waiting.pop()
        if name in found or name not in files:
            continue
        found.add(name)
        text = files[name].read_text(encoding="utf-8", errors="replace")
        modules = set(MODULE.findall(text))
        for package, imported in FROM_IMPORT.findall(text):
            modules.update(f"{package}.{word}" for word in IMPORTED_NAME.findall(imported))
        for module in (*modules, module_of(posixpath.dirname(name))):
            waiting += _files_of_module(module)
        for word in set(QUOTED.findall(text)):
            waiting += [other for other in data.get(word, ()) if other.startswith(f"{posixpath.dirname(name)}/")]
    return found


def _may_be_data(name: str) -> bool:
    """Many modules have "raft.py" in a string. Only the grader opens Python files of its own by their names."""
    package = name.partition("/")[0]
    return package not in STUDENT_PACKAGES and (package == "labgrade" or not name.endswith(".py"))


def _first_files(files: Mapping[str, Path]) -> Iterator[str]:
    """Yield the files that are needed although no other file names them."""
    modules = list(map(module_of, SOLUTIONS.values()))
    for lab in LABS:
        modules += [*lab.harness_modules, f"{lab.tools_packages[-1]}.description"]
    for module in modules:
        yield from _files_of_module(module)
    for name, file in files.items():
        if ROOTS.fullmatch(name) or (DIAGNOSES.fullmatch(name) and b"\n@diagnosis(" in file.read_bytes()):
            yield name


def _files_of_module(module: str) -> Iterator[str]:
    """Yield the files that importing a dotted name may execute."""
    for path in itertools.accumulate(module.split("."), posixpath.join):
        yield from (f"{path}.py", f"{path}/__init__.py")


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


def _needed_among(candidates: set[Path], own_files: set[Path], course_files: Iterable[Path]) -> set[Path]:
    """Return the candidates that the other files import, directly or not, and the data of the course's modules."""
    course_modules = [file for file in course_files if file.suffix == ".py"]
    importers = course_modules + [file for file in own_files if file.suffix == ".py"]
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
