"""Tell the files of an instructor's own lab that students get from those that contain the solution.

The lab's folder may contain anything, such as policies, submissions and grades. So only these files ever leave it:
lab.toml, the tests, the skeleton, the pages, a conftest.py, and the folder's modules that these files import.
"""

from __future__ import annotations

from collections.abc import Iterable
from pathlib import Path

from labgrade.base.errors import GradingError
from labrun.catalog.own import FILE_NAME
from labrun.catalog.record import Lab
from labrun.solution.locate import find


def public_files(lab: Lab, more_tests: Iterable[Path] = ()) -> dict[str, Path]:
    """Return the files that students may see, by their paths in the lab's folder.

    Raises GradingError if one is missing, or if it needs the solution.
    """
    programs = _programs(lab, more_tests)
    named = [lab.home / FILE_NAME, *programs, *(lab.home / page for page in lab.pages)]
    solution = lab.home / lab.subject.main_file
    for file in named:
        if not file.is_file():
            raise GradingError(f"{lab.home / FILE_NAME} names {_name(lab, file)}, but there is no such file")
        if solution.is_file() and file.samefile(solution):
            raise GradingError(f"{lab.home / FILE_NAME}: students would get the solution as {_name(lab, file)}")
    imported = []
    for program in programs:
        modules = _with_imports(lab, program)
        if solution in modules:
            raise GradingError(
                f"{program} imports the solution {solution.name}, which students must not get: move what both need "
                "into a module of its own"
            )
        imported += modules
    return {_name(lab, file): file for file in (*named, *imported)}


def given_modules(lab: Lab, more_tests: Iterable[Path] = ()) -> dict[str, Path]:
    """Return the public modules that a solution may import, by their paths from its folder. Raises GradingError."""
    tests = list(more_tests)
    skeleton, programs = lab.home / lab.subject.files[0].skeleton, _programs(lab, tests)
    given = {}
    for name, file in public_files(lab, tests).items():
        if file.suffix == ".py" and file not in programs:
            is_beside = skeleton.is_file() and file.is_relative_to(skeleton.parent)
            given[file.relative_to(skeleton.parent).as_posix() if is_beside else name] = file
    return given


def private_files(lab: Lab, more_tests: Iterable[Path] = ()) -> list[Path]:
    """Return the solution and the modules that only it imports. An autograder has none. Raises GradingError."""
    solution = lab.home / lab.subject.main_file
    public = public_files(lab, more_tests).values()
    return [file for file in _with_imports(lab, solution) if file not in public] if solution.is_file() else []


def _programs(lab: Lab, more_tests: Iterable[Path]) -> list[Path]:
    """The public Python files that run without being imported by another one."""
    programs = [*(lab.tests / part.file for part in lab.parts), *more_tests, *lab.home.glob("conftest.py")]
    skeleton = lab.subject.files[0].skeleton
    return [*programs, lab.home / skeleton] if skeleton else programs


def _with_imports(lab: Lab, file: Path) -> list[Path]:
    """A file and the modules in the lab's folder that it imports, directly or not."""
    modules = find(str(file), lab.home, lab.subject).likely_files()
    return [module for module in modules if module.is_relative_to(lab.home)]


def _name(lab: Lab, file: Path) -> str:
    return file.relative_to(lab.home).as_posix()
