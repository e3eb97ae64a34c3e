"""Tests of the search for lines that the course's older Python cannot load. .ci/pythons also runs this file."""

import sys

import pytest

from labrun.check import course_python

pytestmark = pytest.mark.quick

ONLY_FOR_TYPES = "import typing\nif typing.TYPE_CHECKING:\n    from queue import Queue\n"


@pytest.fixture
def errors_in(tmp_path, monkeypatch):
    def errors_in(source, course, running=None):
        monkeypatch.setattr(course_python, "_older_python", lambda: course)
        if running:
            monkeypatch.setattr(course_python, "running_python", lambda: running)
        (tmp_path / "my.py").write_text(source)
        (tmp_path / "ruff.toml").write_text('exclude = ["my.py"]\nforce-exclude = true\n')
        return course_python.syntax_errors_in_grading([tmp_path / "my.py", tmp_path / "deleted.py"])

    return errors_in


@pytest.mark.parametrize(
    ("minor", "source", "line"),
    [
        (10, "a = 1\nmatch a:\n    case 1: pass", 2),
        (12, 'd = {}\nf"{d["k"]}"', 2),
        (12, "f'''\n{\"\\n\".join([])}'''", 2),
        (12, "f'{1 +\n 2}'", 1),
        (12, "type Index = int", 1),
        (13, "class A[T = int]: pass", 1),
        (14, "try: pass\nexcept OSError, KeyError: pass", 2),
    ],
)
def test_newer_syntax_is_named_only_for_an_older_python(errors_in, minor, source, line):
    if sys.version_info < (3, minor):
        pytest.skip(f"needs Python 3.{minor}")
    (error,) = errors_in(source, f"3.{minor - 1}")
    assert f"Python 3.{minor - 1} cannot parse" in error
    assert f"my.py:{line}: " in error
    assert errors_in(source, f"3.{minor}") == []


@pytest.mark.parametrize(
    ("source", "line"),
    [
        ("class Timer:\n    def copy(self) -> Timer: ...  # noqa", 2),
        ("class Args:\n    entries: list[Entry]\nclass Entry: ...", 2),
        (f"{ONLY_FOR_TYPES}def f(q: Queue): ...", 3),
        ("class Node:\n    next: 'Node' | None = None", 2),
        ("from __future__ import annotations\nclass Timer:\n    def copy(self) -> Timer: ...", None),
        ("class Timer:\n    def copy(self) -> 'Timer': ...", None),
        ("class Timer:\n    def copy(self):\n        new: Later = 1\n        def inner() -> Timer: ...", None),
        ("class Raft:\n    class Role: ...\n    def role(self) -> Role: ...", None),
        ("from queue import *\nq: Queue", None),
        ("def never_called():\n    return misspelt", None),
        ("def no_python_parses(", None),
    ],
)
def test_annotation_is_named_exactly_if_an_older_python_fails(errors_in, source, line):
    errors = errors_in(source, "3.11", running="3.14")
    assert [f"my.py:{line}: " in error for error in errors] == [True] * bool(line)
    assert errors_in(source, "3.11", running="3.13") == []  # the trials fail there


def test_missing_ruff_is_no_pass(errors_in, monkeypatch):
    monkeypatch.setattr(sys, "executable", "missing-python")
    with pytest.raises(course_python.NoRuff, match="not checked"):
        errors_in("a = 1", "3.9")
