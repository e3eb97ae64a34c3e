"""Find syntax that the running Python accepts and an older Python rejects.

`ast.parse` with `feature_version` rejects most newer syntax, but not the f-strings of PEP 701. Those have the same tree
as older f-strings, so only their tokens show them. Newer library functions and newer behaviour are not found.
"""

from __future__ import annotations

import ast
import contextlib
import io
import re
import tokenize
from collections.abc import Iterator
from dataclasses import dataclass
from typing import NamedTuple

from labrpc.harness.stacks.source_files import no_syntax_warnings, parse

PEP_701 = (3, 12)
MAX_FIELD_DEPTH = 2  # before PEP 701: f"{x:{width}}"


class NewerSyntax(NamedTuple):
    """A line that an older Python cannot load."""

    line: int
    reason: str


def find_newer_syntax(source: str, python: tuple[int, int]) -> NewerSyntax | None:
    """Return a line that the version `python` cannot parse; None if there is none, or if the source has an error."""
    with no_syntax_warnings():
        try:
            tree = parse(source)
        except (SyntaxError, ValueError, RecursionError):  # the trials report this
            return None
        found = list(_in_grammar(source, tree, python))
        if python < PEP_701:
            # In Python 3.12.1 and 3.13.0, tokenize fails on some valid nested f-strings that span lines.
            with contextlib.suppress(SystemError, UnicodeDecodeError, tokenize.TokenError):
                found.extend(_in_f_strings(source))  # keeps the lines before an error
    return min(found, key=lambda syntax: syntax.line, default=None)


def _in_grammar(source: str, tree: ast.Module, python: tuple[int, int]) -> Iterator[NewerSyntax]:
    try:
        parse(source, feature_version=python)
    except SyntaxError as error:
        reason = error.msg[0].lower() + error.msg[1:]
        line = error.lineno or 1
        if reason.startswith("except"):  # the parser names a line after the handler's body
            handlers = [node for node in ast.walk(tree) if isinstance(node, ast.ExceptHandler)]
            line = min((handler.lineno for handler in handlers if _lacks_parentheses(handler, source)), default=line)
        yield NewerSyntax(line, reason)


def _lacks_parentheses(handler: ast.ExceptHandler, source: str) -> bool:
    """Whether a handler is like `except A, B:`."""
    if not isinstance(handler.type, ast.Tuple):
        return False
    # In a list, only parentheses around all classes keep them together as a tuple.
    in_list = parse(f"[{ast.get_source_segment(source, handler.type)}]")
    return not any(isinstance(part, ast.Tuple) for part in ast.walk(in_list))


@dataclass
class _Field:
    """A replacement field of an f-string, whose closing brace has not come yet."""

    quote: str  # of its f-string
    depth: int  # 1, or more in another field's format specification
    open_brackets: int = 0  # in its expression
    is_in_expression: bool = True  # and not yet in its format specification


def _in_f_strings(source: str) -> Iterator[NewerSyntax]:
    """Yield the lines whose f-strings need PEP 701. Before Python 3.12, an f-string is one token, so none is found."""
    nesting: list[str | _Field] = []  # the quotes of the open f-strings, and their open fields; the innermost is last
    previous = None
    for token in tokenize.generate_tokens(io.StringIO(source).readline):
        for field in nesting:
            if isinstance(field, _Field) and previous and (what := _forbidden_in(field, token, previous)):
                yield NewerSyntax(token.start[0], f"{what} inside an f-string's braces needs Python 3.12")
        _follow(token, nesting)
        previous = token


def _follow(token: tokenize.TokenInfo, nesting: list[str | _Field]) -> None:
    """Update the open f-strings and fields for a token."""
    kind = tokenize.tok_name[token.type]
    if kind in ("FSTRING_START", "TSTRING_START"):
        nesting.append(token.string.lstrip("fFrRtT"))
    elif kind in ("FSTRING_END", "TSTRING_END"):
        nesting.pop()
    if kind != "OP" or not nesting:
        return

    inner = nesting[-1]
    if isinstance(inner, str):  # its only operator is the brace that opens a field
        nesting.append(_Field(inner, depth=1))
    elif token.string == "{" and not inner.is_in_expression:
        nesting.append(_Field(inner.quote, inner.depth + 1))
    elif token.string in ("(", "[", "{"):
        inner.open_brackets += 1
    elif token.string in (")", "]", "}") and inner.open_brackets:
        inner.open_brackets -= 1
    elif token.string == "}":
        nesting.pop()
    elif token.string == ":" and not inner.open_brackets:
        inner.is_in_expression = False


def _forbidden_in(field: _Field, token: tokenize.TokenInfo, previous: tokenize.TokenInfo) -> str:
    """Name what Python 3.11 rejects about a token in a field, or about the gap before this token; "" if nothing."""
    if field.depth > MAX_FIELD_DEPTH:
        return "a third level of fields"
    if not field.is_in_expression:
        return ""
    if field.quote in token.string:
        return f"reusing the quote {field.quote}"
    if token.type == tokenize.COMMENT:
        return "a comment"
    continues_line = token.start[0] > previous.end[0] and previous.type != tokenize.NL
    if "\\" in token.string or continues_line:
        return "a backslash"
    if "\n" in token.string and len(field.quote) == 1:
        return "a line break"
    if previous.string == "!" and previous.type == tokenize.OP and _has_space_after(token):
        return f"a space after !{token.string}"
    return ""


def _has_space_after(conversion: tokenize.TokenInfo) -> bool:
    return re.match(r"![rsa]\s", conversion.line[conversion.start[1] - 1 :]) is not None
