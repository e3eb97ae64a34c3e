"""Make the excerpts of a report: the statements around its highlights, with their values.

An excerpt keeps three promises, however few of its statements fit onto a screen (labrun.report.sections):

1. It contains the line in its title. That statement has the rank 0, and all others are shown only with it.
2. It contains the condition that has decided each statement with a note, and each skipped one: their `needs`.
3. A statement that has not run never looks as if it had. It is marked as skipped, or left out if the lab cannot tell.
"""

import ast
from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence

from labrun.explain.sanitizing import sanitize_facts
from labrun.stored_finding import Excerpt, Mark, Note, Statement
from labwatch.findings.control_flow import ControlFlow, flow_in_recording, flow_in_visit, flow_up_to
from labwatch.source.outline import FunctionOutline, OutlineRow, outline_around
from labwatch.wording import one_line
lazy from labwatch import Journal
lazy from labwatch.findings.fact import Fact
lazy from labwatch.findings.highlights import Highlight
lazy from labwatch.source import Line, Source
lazy from labwatch.state.recording import Recording
lazy from labwatch.state.visits import Visit

CONTEXT = 4  # statements before and after a line
MAX_STATEMENTS = 14  # before and after a line that stands for its function
MAX_LINES = 4  # of one statement
MAX_CODE = 200  # characters of a line
MAX_NOTE = 200

# A report with little room shows the lowest ranks. Only the order of these numbers is reasoned.
LEAD = 1  # the rank of a line that an excerpt is about. Its main line has 0
LITTLE_CONTEXT = 3  # for each statement between a row and a highlight that speaks for itself
FURTHER_SKIPPED = 2  # is added in a skipped block, except for its first statement
FILLERS = {"def": 6, "with": 3, "try": 3}  # are added for rows that say little. The title has the `def`


def make_excerpts(
    highlights: Sequence[Highlight], source: Source, journal: Journal, recording: Recording | None = None
) -> tuple[Excerpt, ...]:
    """Return an excerpt for each function with highlights, unless its file cannot be read any more."""
    outlines: dict[ast.stmt, FunctionOutline] = {}
    by_scope: dict[ast.stmt, list[Highlight]] = defaultdict(list)
    for highlight in highlights:
        if source.has_file(highlight.line.file) and (outline := outline_around(highlight.line)):
            outline = outlines.setdefault(outline.scope, outline)
            by_scope[outline.scope].append(_below_head(highlight, outline))
    excerpts = []
    for scope, own in by_scope.items():
        flow = _flow_of(outlines[scope], own, source, recording)
        excerpts.append(_make_excerpt(outlines[scope], own, flow, journal))
    return tuple(excerpts)


def _flow_of(
    outline: FunctionOutline, highlights: Sequence[Highlight], source: Source, recording: Recording | None
) -> ControlFlow | None:
    """Return what has run in the visit that an excerpt shows, or if it shows none, what has ever run.

    None means that the lab does not even know whether the main line has run. The excerpt is then a plain listing.
    """
    with_facts = [highlight for highlight in highlights if highlight.fact]
    if recording and with_facts and with_facts[0].fact:
        fact = with_facts[0].fact
        if flow := flow_in_visit(outline, fact.stack[0], fact.visit, recording):
            return flow
    reached = [highlight for highlight in highlights if highlight.fact or highlight.is_reached]
    if reached:
        return flow_up_to(outline, [outline.row_at(highlight.line.number) for highlight in reached])
    line = highlights[0].line
    is_recorded = recording is not None and recording.until is None and bool(recording.ran.get(line.file))
    return flow_in_recording(outline, line, source) if is_recorded and source.functions_at(line) else None


def _make_excerpt(
    outline: FunctionOutline, highlights: Sequence[Highlight], flow: ControlFlow | None, journal: Journal
) -> Excerpt:
    """`highlights` has the most telling one first."""
    main = highlights[0].line
    main_fact = next((highlight.fact for highlight in highlights if highlight.fact), None)
    scope = outline.scope
    function = scope.name if isinstance(scope, ast.FunctionDef | ast.ClassDef) else ""
    title = f"{main} in {function}" if function else str(main)
    if main_fact:
        title += f", {occasion_of(main_fact)}"
    return Excerpt(
        title=one_line(title, MAX_NOTE),
        statements=tuple(_statements(outline, highlights, flow, journal)),
        place=one_line(str(main), MAX_NOTE),
        function=one_line(function, MAX_NOTE),
        time=main_fact.time if main_fact else None,
        visit=_visit_of(highlights[0], main_fact),
    )


def _statements(
    outline: FunctionOutline, highlights: Sequence[Highlight], flow: ControlFlow | None, journal: Journal
) -> Iterator[Statement]:
    """Yield the rows with highlights, those around them, and those that any of these need."""
    by_row = _highlights_by_row(outline, highlights, flow)
    ranks = _ranks(outline, by_row, flow)
    deciding = (flow or ControlFlow(outline, {})).deciding
    rows = list(ranks)
    for row in rows:  # which grow meanwhile
        rows += [needed for needed in deciding(row) if needed not in rows]
    last_rank = max(ranks.values()) + 1  # of a row that is only needed

    for position, row in enumerate(outline.rows):
        if row not in rows:
            continue
        of_row = by_row.get(row, [])
        lines = _code_of(row, of_row, outline)
        notes = {note.text: note for note in _notes(of_row, row.lines, journal)}  # two facts may say the same
        yield Statement(
            row.lines.start,
            lines,
            ranks.get(row, last_rank),
            _column(lines[0]),
            tuple(notes.values()),
            needs=tuple(needed.lines.start for needed in deciding(row)),
            mark=_mark_of(row, flow) if flow else "",
            is_lead=bool(of_row) and ranks.get(row, last_rank) <= LEAD,
            follows_gap=outline.rows[position - 1] not in rows,
        )


def _highlights_by_row(
    outline: FunctionOutline, highlights: Sequence[Highlight], flow: ControlFlow | None
) -> dict[OutlineRow, list[Highlight]]:
    """The first highlight's row comes first. An assignment that has not run has given no value, and is left out."""
    by_row: dict[OutlineRow, list[Highlight]] = defaultdict(list)
    for highlight in highlights:
        row = outline.row_at(highlight.line.number)
        is_first = not by_row
        is_marked = highlight.fact or highlight.note
        is_input = highlight.role in ("input", "value") and not is_first and not is_marked
        is_unused_input = is_input and flow and _mark_of(row, flow) == "not run"
        if not is_unused_input:
            by_row[row].append(highlight)
    return by_row


def _code_of(row: OutlineRow, highlights: Sequence[Highlight], outline: FunctionOutline) -> tuple[str, ...]:
    """Return the first lines of a row, at least up to its highlights. Dots stand for the rest."""
    length = max([MAX_LINES, *(_offset(highlight.line, row.lines) + 1 for highlight in highlights)])
    lines = [one_line(outline.code[number - 1].expandtabs(4), MAX_CODE) for number in row.lines[:length]]
    if length < len(row.lines):
        lines[-1] += " ..."
    return tuple(lines)


def _mark_of(row: OutlineRow, flow: ControlFlow) -> Mark:
    is_only_keyword = row.kind in ("else", "except", "finally") and not row.has_inline_body  # its block has the marks
    if flow.ran(row) is False and not is_only_keyword:
        return "not in this round" if flow.ran_in_other_round(row) else "not run"
    return "body not run" if row.has_inline_body and flow.entered(row) is False else ""


def _ranks(
    outline: FunctionOutline, by_row: Mapping[OutlineRow, Sequence[Highlight]], flow: ControlFlow | None
) -> dict[OutlineRow, int]:
    """Rank the rows with highlights, and those around them. A row's rank grows with its distance from a highlight."""
    placed = [(outline.rows.index(row), highlight) for row, highlights in by_row.items() for highlight in highlights]
    positions = [position for position, _ in placed]
    reach = MAX_STATEMENTS if any(highlight.role == "function" for _, highlight in placed) else CONTEXT
    first, last = max(0, min(positions) - reach), max(positions) + reach
    stop = max((position for position, highlight in placed if highlight.is_reached), default=last)

    ranks = {next(iter(by_row)): 0}
    for position, row in enumerate(outline.rows[first : last + 1], first):
        highlights = by_row.get(row, ())
        is_marked = any(highlight.fact or highlight.note for highlight in highlights)
        has_given_value = flow is not None and bool(highlights) and flow.ran_in_other_round(row)
        must_show = is_marked or has_given_value
        if flow and not must_show and _says_nothing(row, flow, follows_stop=position > stop):
            continue
        rank = min(_rank_at(position - other, highlight) for other, highlight in placed)
        if not highlights:
            rank += FILLERS.get(row.kind, 0)
            is_skipped = flow and flow.ran(row) is False
            if is_skipped and row.parent and row.parent.block[0] is not row:
                rank += FURTHER_SKIPPED
        ranks.setdefault(row, rank)
    return ranks


def _says_nothing(row: OutlineRow, flow: ControlFlow, *, follows_stop: bool) -> bool:
    """Whether a row may or may not have run, or lies beyond the line at which its thread has stopped."""
    ran = flow.ran(row)
    if ran is None:
        return True
    if ran:
        return False
    return follows_stop or flow.is_beyond_end(row)


def _visit_of(main: Highlight, main_fact: Fact | None) -> Visit:
    """Return the visit of an excerpt's main line. A fact about another line only tells the call."""
    if main.fact:
        return main.fact.visit
    return main_fact.visit[:1] if main_fact else ()


def _below_head(highlight: Highlight, outline: FunctionOutline) -> Highlight:
    """Move a highlight from a `def` to the function's first statement that does something."""
    if outline.row_at(highlight.line.number).kind != "def" or highlight.note or highlight.fact:
        return highlight
    first = next((row for row in outline.rows if row.kind not in FILLERS), outline.rows[0])
    return highlight._replace(line=highlight.line._replace(number=first.lines.start))


def _rank_at(distance: int, highlight: Highlight) -> int:
    """The rank that a highlight gives to a statement, which is `distance` statements after it."""
    match highlight.role:
        case "line" if distance > 0 and highlight.fact and highlight.fact.has_code:
            return distance  # the branch of a marked condition precedes the lines before that condition
        case "line":
            return LEAD + abs(distance)
        case "helper" | "value":
            return LEAD + LITTLE_CONTEXT * abs(distance)
        case "input" if highlight.fact:
            return LEAD + 1 + LITTLE_CONTEXT * abs(distance)
        case "input":
            return LEAD + 1 + abs(distance)
        case "function":  # any of its lines may be the wrong one
            return LEAD + 1 + abs(distance) // 2


def _column(line: str) -> int:
    """The column of a line's condition, or else of its first word."""
    text = line.lstrip()
    keyword, _, rest = text.partition(" ")
    if keyword == "for":
        text = rest.partition(" in ")[2]
    elif keyword in ("if", "elif", "while"):
        text = rest
    return len(line) - len(text)


def _offset(line: Line, numbers: range) -> int:
    return numbers.index(line.number) if line.number in numbers else 0


def _notes(highlights: Sequence[Highlight], numbers: range, journal: Journal) -> Iterator[Note]:
    """Yield the notes of one statement, which has some line numbers. The title has the server and the time."""
    offsets = {highlight.fact: _offset(highlight.line, numbers) for highlight in highlights if highlight.fact}
    for fact, offset in offsets.items():
        whole, *texts = sanitize_facts([str(fact), *(fact.notes or [fact.text])], journal)
        yield from (Note(one_line(text, MAX_NOTE), whole, offset) for text in texts if text)
    if noted := next((highlight for highlight in highlights if highlight.note), None):
        yield Note(one_line(noted.note, MAX_NOTE), row=_offset(noted.line, numbers))


def occasion_of(fact: Fact) -> str:
    """Say where and when a fact happened, as in "on server 2 at 4.745 s"."""
    time = f"at {fact.time:.3f} s"
    owner = str(fact.owner or "").partition("'s ")[0]  # the file's name tells a server's service from its Raft
    return f"on {owner} {time}" if owner else time
