"""The last screens of failures in all labs are those in tests/harness/screens/, word for word."""

from __future__ import annotations

import ast
import re

import pytest

from conftest import REPOSITORY
from screens import STORED, Failure

FILES = {file.stem: file for file in sorted(STORED.glob("*.txt"))}

SWITCH_OFF = """
import pkgutil

def pytest_configure():
    pkgutil.resolve_name({function!r}).__code__ = (lambda *args, **kwargs: {nothing}).__code__
"""


def heuristics():
    """Yield each function whose docstring names a screen, with the result that stands for finding nothing."""
    for file in sorted(
        [*REPOSITORY.glob("labwatch/findings/**/*.py"), *REPOSITORY.glob("labrun/labs/*/diagnoses/*.py")]
    ):
        module = ".".join(file.relative_to(REPOSITORY).with_suffix("").parts)
        tree = ast.parse(file.read_text("utf-8"))
        scopes = {"": tree} | {f"{node.name}.": node for node in tree.body if isinstance(node, ast.ClassDef)}
        for prefix, scope in scopes.items():
            for function in (node for node in scope.body if isinstance(node, ast.FunctionDef)):
                if screen := re.search(r"Screen: (\S+)\.$", ast.get_docstring(function) or ""):
                    name = prefix + function.name
                    yield pytest.param(f"{module}:{name}", nothing_for(function), screen[1], id=name)


def nothing_for(function):
    result = ast.unparse(function.returns)
    if result.startswith("Iterator"):
        return "iter(())"
    first = function.args.args[0].annotation if function.args.args else None
    if result[0].isupper() and first and ast.unparse(first) == result:  # it adds something to its argument
        return "args[0]"
    return "None" if result.endswith("None") else f"{result.partition('[')[0]}()"


@pytest.mark.slow
@pytest.mark.parametrize("name", FILES)
def test_last_screen_is_the_stored_one(name):
    stored = Failure.read(FILES[name])
    assert stored.screen
    assert stored.run().screen == stored.screen, (
        "if the change is intended, run `python -m tests.harness.tools.screens`"
    )


def test_each_heuristic_names_a_stored_screen():
    named = {case.values[2] for case in heuristics()}
    assert named
    assert named <= set(FILES)


@pytest.mark.slow
@pytest.mark.parametrize(("function", "nothing", "name"), list(heuristics()))
def test_screen_changes_without_its_heuristic(function, nothing, name):
    stored = Failure.read(FILES[name])
    screen = stored.run(plugin=SWITCH_OFF.format(function=function, nothing=nothing)).screen
    assert screen
    assert screen != stored.screen, "name a screen that needs this function, or delete the function"
