"""Tests of the rules for imports in docs/architecture.md, and that a wheel contains every package."""

from __future__ import annotations

import ast
import graphlib
import tomllib
from collections.abc import Iterator
from pathlib import Path

from conftest import REPOSITORY

LAYERS = ["labgob", "labrpc", "raft", "kvraft", "labsim", "labwatch", "labrun", "labgrade"]


def module_name(file: Path) -> str:
    return ".".join(file.relative_to(REPOSITORY).with_suffix("").parts).removesuffix(".__init__")


FILES = {module_name(file): file for package in LAYERS for file in sorted((REPOSITORY / package).rglob("*.py"))}


def imported_by(module: str) -> Iterator[str]:
    """Yield the modules that a module imports anywhere, also in functions and only for annotations."""
    for node in ast.walk(ast.parse(FILES[module].read_bytes())):
        if isinstance(node, ast.Import):
            yield from (alias.name for alias in node.names)
        elif isinstance(node, ast.ImportFrom) and node.module:
            for name in (f"{node.module}.{alias.name}" for alias in node.names):
                yield name if name in FILES else node.module


IMPORTS = {module: set(imported_by(module)) for module in FILES}


def test_packages_import_only_those_above_them() -> None:
    for module, imports in IMPORTS.items():
        package = module.partition(".")[0]
        allowed = {package} if package == "labsim" else set(LAYERS[: LAYERS.index(package) + 1])
        assert {name.partition(".")[0] for name in imports} & set(LAYERS) <= allowed, module


def test_modules_do_not_import_each_other_in_a_circle() -> None:
    """A module may import its own package, which Python has imported before it in any case."""
    graph = {
        module: {name for name in imports if not f"{module}.".startswith(f"{name}.")}
        for module, imports in IMPORTS.items()
    }
    graphlib.TopologicalSorter(graph).prepare()  # raises CycleError


def test_one_module_imports_the_private_modules_of_pytest() -> None:
    users = [module for module, imports in IMPORTS.items() if any(name.startswith("_pytest") for name in imports)]
    assert users == ["labrun.command_line.pytest_internals"]


def test_wheel_gets_all_files_of_every_package() -> None:
    settings = tomllib.loads((REPOSITORY / "pyproject.toml").read_text())["tool"]["setuptools"]
    for package in LAYERS:
        assert package in settings["packages"]
        assert settings["package-data"][package] == ["**"]


def test_handout_gets_the_conftest_of_the_repository() -> None:
    template = REPOSITORY / "labgrade/handout/templates/conftest.py.in"
    assert template.read_text() == (REPOSITORY / "conftest.py").read_text()
