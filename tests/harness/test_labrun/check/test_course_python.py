"""Tests of the search for lines that the course's older Python cannot parse."""

import sys

import pytest

from labrun.check import course_python

pytestmark = pytest.mark.quick


@pytest.fixture
def errors_in(tmp_path, monkeypatch):
    def errors_in(source, course):
        monkeypatch.setattr(course_python, "_older_python", lambda: course)
        (tmp_path / "my.py").write_text(source)
        (tmp_path / "ruff.toml").write_text('exclude = ["my.py"]\nforce-exclude = true\n')
        return course_python.syntax_errors_in_grading([tmp_path / "my.py", tmp_path / "deleted.py"])

    return errors_in


@pytest.mark.parametrize(
    ("minor", "source", "line"),
    [
        (14, "try: pass\nexcept OSError, KeyError: pass", 2),
        (15, "a = 1\nlazy import json", 2),
        (15, "[*part for part in ()]", 1),
    ],
)
def test_newer_syntax_is_named_only_for_an_older_python(errors_in, minor, source, line):
    (error,) = errors_in(source, f"3.{minor - 1}")
    assert f"Python 3.{minor - 1} cannot parse" in error
    assert f"my.py:{line}: " in error
    assert errors_in(source, f"3.{minor}") == []


@pytest.mark.parametrize("source", ["def never_called():\n    return misspelt", "def no_python_parses("])
def test_mistake_in_every_version_is_left_to_the_trials(errors_in, source):
    assert errors_in(source, "3.14") == []


def test_missing_ruff_is_no_pass(errors_in, monkeypatch):
    monkeypatch.setattr(sys, "executable", "missing-python")
    with pytest.raises(course_python.NoRuff, match="not checked"):
        errors_in("a = 1", "3.9")
