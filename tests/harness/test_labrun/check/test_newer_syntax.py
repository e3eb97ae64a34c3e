"""Syntax that an older Python rejects. Most cases need a newer Python than 3.11, so .ci/pythons runs this file."""

import sys
import tokenize

import pytest

from labrun.check.newer_syntax import find_newer_syntax


def since(minor: int, source: str, line: int, reason: str) -> object:
    is_too_old = sys.version_info < (3, minor)
    return pytest.param(minor, source, line, reason, marks=pytest.mark.skipif(is_too_old, reason=f"needs 3.{minor}"))


@pytest.mark.parametrize(
    ("minor", "source", "line", "reason"),
    [
        since(10, "match a:\n    case 1: pass", 2, "pattern matching"),
        since(12, 'a\nf"{d["k"]}"', 2, 'reusing the quote "'),
        since(12, "f'{f\"{d['k']}\"}'", 1, "reusing the quote '"),
        since(12, "f'{a:{d['k']}}'", 1, "reusing the quote '"),
        since(12, "f'{d[1:'k']}'", 1, "reusing the quote '"),
        since(12, "f'''\n{\"\\n\".join(a)}'''", 2, "a backslash"),
        since(12, "f'''{a + \\\n b}'''", 2, "a backslash"),
        since(12, "f'''{a  # why\n}'''", 1, "a comment"),
        since(12, "f'{a +\n b}'", 1, "a line break"),
        since(12, "f'{a!r }'", 1, "a space after !r"),
        since(12, "f'{a:{b:{c}}}'", 1, "a third level"),
        since(12, "a\ntype Index = int\nb", 2, "type statement"),
        since(12, "def first[T](a):\n    b\n    c", 1, "type parameter lists"),
        since(13, "class A[T = int]: pass", 1, "type parameter defaults"),
        since(14, "try: a\nexcept (A, B): b\nexcept (C), (D):\n    c\n    d\ne", 3, "without parentheses"),
        since(14, "t'{a}'", 1, "t-strings"),
    ],
)
def test_line_is_named_only_for_an_older_python(minor: int, source: str, line: int, reason: str) -> None:
    found = find_newer_syntax(source, (3, minor - 1))
    assert found is not None
    assert found.line == line
    assert reason in found.reason
    assert find_newer_syntax(source, (3, minor)) is None


@pytest.mark.parametrize(
    "source",
    [
        "f\"{d['k']}\\n\" f'{{{a}}}' \"\\d\"",
        'f"""{d["k"]} {a +\n b}"""',
        "f\"{'#'} {a:#x} {a:\\n>3} {a!r:>{width}} {a != b} {a = } { {1: 2}[1] }\"",
        "f'{a}\\\n{b}'  # comment",
        "type = type(a)",
        "def no_python_parses(",
    ],
)
def test_other_code_is_accepted(source: str) -> None:
    assert find_newer_syntax(source, (3, 11)) is None


def test_error_of_the_tokenizer_is_ignored(monkeypatch: pytest.MonkeyPatch) -> None:
    def fail(readline: object) -> None:
        raise SystemError("Negative size passed to PyUnicode_New")

    monkeypatch.setattr(tokenize, "generate_tokens", fail)
    assert find_newer_syntax("a", (3, 11)) is None
