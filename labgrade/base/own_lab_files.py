"""Tell the files of an instructor's own lab that students get from those that contain the solution.

The lab's folder may contain anything, such as policies, submissions and grades. So only these files ever leave it:
lab.toml, the tests, the skeleton, the pages, a conftest.py, and the modules and data files that these need.
`lab.subject` is the piece that students write.
"""

from collections.abc import Iterable
from pathlib import Path

from labgrade.base.errors import GradingError
from labrun.installation.description import Lab
from labrun.installation.own_lab import FILE_NAME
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
        modules = _with_needed(lab, program)
        if solution in modules:
            raise GradingError(
                f"{program} imports the solution {solution.name}, which students must not get: move what both need "
                "into a module of its own"
            )
        imported += modules
    return {_name(lab, file): file for file in (*named, *imported)}


def given_modules(lab: Lab, more_tests: Iterable[Path] = ()) -> dict[str, Path]:
    """Return the public files that a solution may use, by the paths that lead to them from the solution's folder.

    These are the modules, and the data files that the skeleton needs. Raises GradingError.
    """
    tests = list(more_tests)
    skeleton = lab.home / lab.subject.files[0].skeleton
    programs = _programs(lab, tests)
    needed_by_skeleton = _with_needed(lab, skeleton) if skeleton.is_file() else []
    given = {}
    for name, file in public_files(lab, tests).items():
        if file in programs or (file.suffix != ".py" and file not in needed_by_skeleton):
            continue
        is_in_skeletons_folder = skeleton.is_file() and file.is_relative_to(skeleton.parent)
        given[file.relative_to(skeleton.parent).as_posix() if is_in_skeletons_folder else name] = file
    return given


def private_files(lab: Lab, more_tests: Iterable[Path] = ()) -> list[Path]:
    """Return the solution and the files that only it needs. An autograder has none. Raises GradingError."""
    solution = lab.home / lab.subject.main_file
    public = public_files(lab, more_tests).values()
    return [file for file in _with_needed(lab, solution) if file not in public] if solution.is_file() else []


def _programs(lab: Lab, more_tests: Iterable[Path]) -> list[Path]:
    """The public Python files that run without being imported by another one."""
    programs = [*(lab.tests / part.file for part in lab.parts), *more_tests, *lab.home.glob("conftest.py")]
    skeleton = lab.subject.files[0].skeleton
    return [*programs, lab.home / skeleton] if skeleton else programs


def _with_needed(lab: Lab, program: Path) -> list[Path]:
    """A program, and the modules and data files in the lab's folder that it needs."""
    return [file for file in find(str(program), lab.home, lab.subject).files() if file.is_relative_to(lab.home)]


def _name(lab: Lab, file: Path) -> str:
    return file.relative_to(lab.home).as_posix()
