"""Copy this project's packages and tests without solutions, for a handout or an autograder."""

import importlib.metadata
import shutil
from collections.abc import Collection, Iterable, Mapping
from pathlib import Path
from string import Template

from labgrade.base.package_files import package_files
from labgrade.base.paths import lab_tests
from labrun import PACKAGES, TESTS
from labrun.installation.description import Lab
from labrun.installation.version import RELEASE

TEMPLATES = Path(__file__).parent / "templates"

UPPER_BOUNDS = {"pytest": "9.3", "pytest-xdist": "3.10", "pytest-timeout": "2.5"}
"""The first untested versions of the packages whose private names the lab uses. A copy must work for a whole term."""


def write_autograder(to: Path, course_files: Iterable[Path] = ()) -> None:
    """Write the folder that an autograder installs with pip: the lab and its grader. Raises OSError."""
    copy_files(package_files([*lab_tests(), *course_files]), to)
    write_tests(to / "labrun" / "lab")
    write_pyproject(to)


def write_packages(to: Path, omitted: Collection[Lab], course_files: Iterable[Path]) -> None:
    """Write the packages without the reference solutions, and without the packages and tools of the `omitted` labs."""
    unwanted = ["labgrade"]
    for lab in omitted:
        unwanted += [lab.package, *lab.tools_packages]
    folders = tuple(package.replace(".", "/") + "/" for package in unwanted)
    files = package_files(course_files)
    copy_files({name: file for name, file in files.items() if not name.startswith(folders)}, to)


def _packages_without(omitted: Collection[Lab]) -> list[str]:
    return [name for name in PACKAGES if name not in {lab.package for lab in omitted}]


def write_tests(to: Path, omit: Collection[str] = ()) -> None:
    """Write the tests of this project's labs, except the files in `omit`."""
    copy_files({file.relative_to(TESTS).as_posix(): file for file in lab_tests() if file.name not in omit}, to)


def write_pyproject(
    to: Path, omitted: Collection[Lab] = (), unneeded: tuple[str, ...] = (), packages: str = ".", tests: str = "tests"
) -> None:
    """Write pyproject.toml without the packages of the `omitted` labs, and without the `unneeded` dependencies.

    `packages` and `tests` are the folders of the packages and of the tests.
    """
    declared = importlib.metadata.requires("raft-lab") or []
    needed = [line for line in declared if "extra ==" not in line and not line.lower().startswith(unneeded)]
    text = fill_in(
        "pyproject.toml",
        version=RELEASE,
        dependencies='", "'.join(map(_with_upper_bound, needed)),
        where=packages,
        packages='", "'.join(f"{name}*" for name in (*_packages_without(omitted), "labgrade")),
        tests=tests,
    )
    (to / "pyproject.toml").write_text(text, encoding="utf-8")


def _with_upper_bound(requirement: str) -> str:
    bound = UPPER_BOUNDS.get(requirement.partition(">=")[0])
    return f"{requirement},<{bound}" if bound else requirement


def fill_in(name: str, **values: str) -> str:
    """Return the text of a template with these values."""
    return Template(template(name)).substitute(values)


def template(name: str) -> str:
    return (TEMPLATES / f"{name}.in").read_text(encoding="utf-8")


def copy_files(files: Mapping[str, Path], to: Path) -> None:
    """Copy files to their paths below `to`."""
    for name, file in files.items():
        (to / name).parent.mkdir(parents=True, exist_ok=True)
        shutil.copyfile(file, to / name)
