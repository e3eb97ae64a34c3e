"""The installed packages on which a submission depends, so that it is graded again when they change."""

from __future__ import annotations

import functools
import importlib.metadata
import re
import sys
from collections.abc import Iterable, Iterator, Mapping
from pathlib import Path

from labgrade.submissions.find_solution import LAB
from labrun.lab_files import STUDENT_PACKAGES

# The files are searched and not parsed, because a submission may have megabytes of Python beside its solution.
_IMPORT = re.compile(
    rb"""^[ \t]*from[ \t]+(\w+)[\w.]*[ \t]+import\b
    | (?:^|[:;])[ \t]*import[ \t]+([\w., \t]+)
    | (?:import_module|__import__)\([ \t]*["'](\w+)""",
    re.MULTILINE | re.VERBOSE,
)
_NOT_THE_STUDENTS = LAB - set(STUDENT_PACKAGES)  # folders and files of a whole handout


def packages_of(folder: Path) -> tuple[str, ...]:
    """The packages that the Python files in a folder import, and those that these require, as "attrs 25.3.0".

    Modules of Python, of the lab and of the folder are left out, and so are modules that are not installed.
    """
    files = [file.relative_to(folder) for file in folder.rglob("*.py") if file.is_file()]
    own = {name for file in files for name in file.with_suffix("").parts}
    students = [file for file in files if _NOT_THE_STUDENTS.isdisjoint(file.with_suffix("").parts[1:])]
    imported = {module for file in students for module in _imports((folder / file).read_bytes())}
    foreign = imported - own - LAB - sys.stdlib_module_names
    return _with_requirements(name for module in foreign for name in installed_modules().get(module, ()))


@functools.cache
def installed_modules() -> Mapping[str, list[str]]:
    """The names of the packages that provide each top-level module."""
    return importlib.metadata.packages_distributions()


def _imports(code: bytes) -> Iterator[str]:
    for found in _IMPORT.findall(code):
        yield from re.findall(r"(?:^|,)\s*(\w+)", b"".join(found).decode())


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
