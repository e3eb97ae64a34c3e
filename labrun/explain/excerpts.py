"""Make the excerpts of a report: the statements around its highlights, with their values."""

from __future__ import annotations

import ast
import linecache
from collections import defaultdict
from collections.abc import Iterator, Sequence
from typing import TYPE_CHECKING

from labrpc.harness.stacks.source_files import head_of, is_docstring
from labrpc.harness.wording import one_line
from labrun.explain.sanitizing import sanitize_facts
from labrun.report.stored_finding import Excerpt, Note, Statement

if TYPE_CHECKING:
    from labwatch import Journal
    from labwatch.findings.fact import Fact
    from labwatch.findings.highlights import Highlight
    from labwatch.source import Line, Source
    from labwatch.state.visits import Visit

CONTEXT = 4  # statements before and after a line
MAX_STATEMENTS = 14  # before and after a line that stands for its function
MAX_LINES = 6  # of one statement
MAX_CODE = 200  # characters of a line
MAX_NOTE = 200
FILLER = 6  # is added to the rank of a `def`, which the title replaces, and half of it to that of a `with`


def make_excerpts(highlights: Sequence[Highlight], source: Source, journal: Journal) -> tuple[Excerpt, ...]:
    """Return an excerpt for each function with highlights, unless its file cannot be read any more."""
    by_scope: dict[ast.stmt, list[Highlight]] = defaultdict(list)
    for highlight in highlights:
        if statement := source.statement(highlight.line):
            by_scope[_scope_of(statement, source)].append(highlight)
    return tuple(_make_excerpt(scope, own, source, journal) for scope, own in by_scope.items())


def _scope_of(statement: ast.stmt, source: Source) -> ast.stmt:
    """The innermost function or class around a statement, or else the statement itself."""
    scopes = (node for node in source.around(statement) if isinstance(node, ast.FunctionDef | ast.ClassDef))
    return next(scopes, statement)


def _make_excerpt(scope: ast.stmt, highlights: Sequence[Highlight], source: Source, journal: Journal) -> Excerpt:
    """`highlights` has the most telling one first."""
    highlights = [_below_head(highlight, scope, source) for highlight in highlights]
    main = highlights[0].line
    linecache.checkcache(main.file)
    code = [line.rstrip() for line in linecache.getlines(main.file)]
    spans = list(_spans(scope, code))
    by_place = defaultdict(list)
    for highlight in highlights:
        place = max((n for n, span in enumerate(spans) if span.start <= highlight.line.number), default=0)
        by_place[place].append(highlight)
    main_fact = next((highlight.fact for highlight in highlights if highlight.fact), None)
    reach = MAX_STATEMENTS if any(highlight.role == "function" for highlight in highlights) else CONTEXT
    statements = []
    first = max(0, min(by_place) - reach)
    for place, span in enumerate(spans[first : max(by_place) + reach + 1], first):
        own = by_place.get(place, [])
        ranks = (_rank_at(place - other, highlight) for other, near in by_place.items() for highlight in near)
        rank = (
            0
            if highlights[0] in own
            else min(ranks) + (0 if own else _penalty(main._replace(number=span.start), source))
        )
        notes = tuple(_notes(own, span, journal))
        length = max([MAX_LINES, *(note.row + 1 for note in notes)])
        lines = tuple(one_line(code[number - 1].expandtabs(4), MAX_CODE) for number in span[:length])
        statements.append(Statement(span.start, lines, rank, _column(lines[0]), notes))
    function = scope.name if isinstance(scope, ast.FunctionDef | ast.ClassDef) else ""
    title = f"{main} in {function}" if function else str(main)
    if main_fact:
        title += f", {_occasion(main_fact)}"
    return Excerpt(
        title=one_line(title, MAX_NOTE),
        statements=tuple(statements),
        place=one_line(str(main), MAX_NOTE),
        function=one_line(function, MAX_NOTE),
        time=main_fact.time if main_fact else None,
        visit=_visit_of(highlights[0], main_fact),
    )


def _visit_of(main: Highlight, main_fact: Fact | None) -> Visit:
    """Return the visit of an excerpt's main line. A fact about another line only tells the call."""
    if main.fact:
        return main.fact.visit
    return main_fact.visit[:1] if main_fact else ()


def _below_head(highlight: Highlight, scope: ast.stmt, source: Source) -> Highlight:
    """Move a highlight from a `def` to the function's first statement that does something."""
    if highlight.line.number != scope.lineno or not isinstance(scope, ast.FunctionDef) or highlight.note:
        return highlight
    inside = (node for node in ast.walk(scope) if isinstance(node, ast.stmt) and node in source.lines)
    numbers = (node.lineno for node in inside if not is_docstring(node) and not _penalty(source.lines[node], source))
    return highlight._replace(line=highlight.line._replace(number=min(numbers, default=scope.lineno)))


def _penalty(line: Line, source: Source) -> int:
    statement = source.statement(line)
    if statement is None or statement.lineno != line.number:  # such as `else:`
        return 0
    return {ast.FunctionDef: FILLER, ast.With: FILLER // 2, ast.Try: FILLER // 2}.get(type(statement), 0)


def _rank_at(distance: int, highlight: Highlight) -> int:
    """The rank that a highlight gives to a statement, which is `distance` statements after it."""
    if highlight.role == "function":
        return 2 + abs(distance) // 2
    if highlight.role == "input" and highlight.fact:  # a further fact needs no context
        return 2 + 3 * abs(distance)
    if highlight.role in ("helper", "value"):
        return 1 + 3 * abs(distance)
    if (
        highlight.role == "line" and distance > 0 and highlight.fact and highlight.fact.has_code
    ):  # the branch of a condition
        return distance
    return abs(distance) + (1 if highlight.role == "line" else 2)


def _spans(scope: ast.stmt, code: Sequence[str]) -> Iterator[range]:
    """Yield the line numbers of each statement without its blocks, and of lines such as `else:`."""
    ends: dict[int, int] = {}  # by the first line
    docstrings = set()
    for node in ast.walk(scope):
        if not isinstance(node, ast.stmt):
            continue
        parts = head_of(node) if hasattr(node, "body") else [node]
        ends[node.lineno] = max([node.lineno, *(part.end_lineno or 0 for part in parts)])
        if is_docstring(node):
            docstrings.add(node.lineno)
    number = scope.lineno
    last = min(scope.end_lineno or 0, len(code))  # the file may have changed since the trial
    while number <= last:
        end = min(ends.get(number, number), last)
        text = code[number - 1].strip()
        if text and not text.startswith("#") and number not in docstrings:
            yield range(number, end + 1)
        number = end + 1


def _column(line: str) -> int:
    """The column of a line's condition, or else of its first word."""
    text = line.lstrip()
    keyword, _, rest = text.partition(" ")
    if keyword == "for":
        text = rest.partition(" in ")[2]
    elif keyword in ("if", "elif", "while"):
        text = rest
    return len(line) - len(text)


def _notes(highlights: Sequence[Highlight], span: range, journal: Journal) -> Iterator[Note]:
    """Yield the notes of one statement, which has the lines `span`. The title has the server and the time."""

    def row_of(line: Line) -> int:
        return span.index(line.number) if line.number in span else 0

    rows = {highlight.fact: row_of(highlight.line) for highlight in highlights if highlight.fact}
    for fact, row in rows.items():
        whole, *texts = sanitize_facts([str(fact), *(fact.notes or [fact.text])], journal)
        yield from (Note(one_line(text, MAX_NOTE), whole, row) for text in texts)
    if noted := next((highlight for highlight in highlights if highlight.note), None):
        yield Note(one_line(noted.note, MAX_NOTE), row=row_of(noted.line))


def _occasion(fact: Fact) -> str:
    time = f"at {fact.time:.3f} s"
    owner = str(fact.owner or "").partition("'s ")[0]  # the file's name tells a server's service from its Raft
    return f"on {owner} {time}" if owner else time
