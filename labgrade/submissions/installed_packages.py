"""The installed packages on which a submission depends, so that it is graded again when they change."""

import functools
import importlib.metadata
import re
from collections.abc import Iterable, Mapping
from pathlib import Path

from labrun.installation.lab_files import STUDENT_PACKAGES
from labrun.solution.in_folder import LAB
from labrun.solution.needed_files import imported_by

_NOT_THE_STUDENTS = LAB - set(STUDENT_PACKAGES)  # folders and files of a whole handout


def foreign_imports(folder: Path) -> tuple[str, ...]:
    """The top-level modules that the files in a folder import, except those of Python, the lab and the folder."""
    files = [file.relative_to(folder) for file in folder.rglob("*.py") if file.is_file()]
    own = {name for file in files for name in (*file.parent.parts, file.stem)}
    students = [file for file in files if _NOT_THE_STUDENTS.isdisjoint((*file.parent.parts, file.stem)[1:])]
    imported = {module.partition(".")[0] for file in students for module in imported_by(folder / file)}
    return tuple(sorted(imported - own - LAB))


def packages_for(imports: tuple[str, ...]) -> tuple[str, ...]:
    """The installed packages that provide some modules, and those that these require, as "attrs 25.3.0"."""
    return _with_requirements(name for module in imports for name in installed_modules().get(module, ()))


@functools.cache
def installed_modules() -> Mapping[str, list[str]]:
    """The names of the packages that provide each top-level module."""
    return importlib.metadata.packages_distributions()


def _with_requirements(names: Iterable[str]) -> tuple[str, ...]:
    found, todo = set(), list(names)
    while todo:
        try:
            package = importlib.metadata.distribution(todo.pop())
        except importlib.metadata.PackageNotFoundError:
            continue
        if (release := f"{package.name} {package.version}") not in found:
            found.add(release)
            todo += [re.split(r"[^\w.-]", line)[0] for line in package.requires or () if "extra ==" not in line]
    return tuple(sorted(found))
