"""Make the excerpts of a report: choose the functions with the weightiest leads, and weigh each of their statements."""

from __future__ import annotations

import ast
import linecache
from collections import defaultdict
from collections.abc import Iterable, Iterator, Sequence
from typing import TYPE_CHECKING

from labrpc.harness.stacks.source_files import head_of, is_docstring
from labrpc.harness.wording import one_line, shown
from labrun.excerpt import Excerpt, Note, ShownCode, Statement
from labrun.trials.evidence import shown_facts

if TYPE_CHECKING:
    from labrun.record import Record
    from labrun.trials.trial_run import TrialRun
    from labwatch import Journal
    from labwatch.findings.explanation import Explanation
    from labwatch.findings.fact import Fact
    from labwatch.findings.leads import Lead
    from labwatch.source import Source

MAX_FUNCTIONS = 2
MAX_PLACES = 4  # further functions that a report only names
MAX_DISTANCE = 12  # statements from the nearest lead
MAX_LINES = 6  # of one statement
MAX_CODE = 200  # characters of a line
MAX_NOTE = 200

# Shares of a lead's weight (labwatch.findings.leads)
BEFORE = 0.75  # for the statement before the lead's, which has led to it; and so on
AFTER = 0.55
VAGUE = 0.5  # for the statement of a lead that means its whole function
NEAR_VAGUE = 0.9  # for each step away from that statement
FRAME = 0.3  # for a `def` or a `with`, which seldom has the mistake
NOTE = 0.7
FURTHER_NOTE = 0.3  # for each note of a statement after the first one
FURTHER_LEAD = 0.25  # by which a lead adds to the weight of a function that has a weightier one

SAME_TIME = 0.005  # s


def with_explanation(record: Record, explanation: Explanation, run: TrialRun) -> Record:
    """Add the explanation of a trial to its record."""
    if explanation.leads and run.journal is not None:
        record = record.changed(shown_code=choose_code(explanation, run.source(), run.journal))
    return record.changed(
        facts=explanation.facts,
        fact_ranks=explanation.fact_ranks,
        fact_code=explanation.fact_code,
        causes=explanation.causes,
        code=explanation.code,
        mistake=str(explanation.mistake),
        mistake_kind=explanation.mistake.kind,
        mistake_place=explanation.mistake.place,
    )


def choose_code(explanation: Explanation, source: Source, journal: Journal) -> ShownCode | None:
    """Return the code for an explanation's leads; None if their files cannot be read any more."""
    leads = explanation.leads
    by_scope: dict[ast.stmt, list[Lead]] = defaultdict(list)
    for lead in sorted(leads, key=lambda lead: -lead.weight):
        if statement := source.statement(lead.line):
            by_scope[_scope_of(statement, source)].append(lead)
    if not by_scope:
        return None
    scopes = sorted(by_scope, key=lambda scope: -_weight_of_function(by_scope[scope]))
    in_order = sorted(scopes[:MAX_FUNCTIONS], key=source.lines.__getitem__)
    excerpts = [_make_excerpt(scope, by_scope[scope], source, journal) for scope in in_order]
    others = [scope for scope in scopes[MAX_FUNCTIONS:] if isinstance(scope, ast.FunctionDef)]
    others = [scope for scope in others if not all(lead.is_derived for lead in by_scope[scope])]
    others.sort(key=lambda scope: not any(lead.is_vague and not lead.is_derived for lead in by_scope[scope]))
    places = [one_line(f"{scope.name} ({by_scope[scope][0].line})", MAX_NOTE) for scope in others[:MAX_PLACES]]
    with_line = shown_facts((str(lead.fact) for lead in leads if lead.fact), journal)
    loose_facts = tuple(fact for fact in explanation.facts if fact not in with_line)
    return ShownCode(tuple(excerpts), tuple(places), loose_facts, shown(explanation.brief_cause))


def _scope_of(statement: ast.stmt, source: Source) -> ast.stmt:
    """The innermost function or class around a statement, or else the statement itself."""
    scopes = (node for node in source.around(statement) if isinstance(node, ast.FunctionDef | ast.ClassDef))
    return next(scopes, statement)


def _weight_of_function(leads: Sequence[Lead]) -> float:
    """The weightiest lead counts in full. Other evidence for the same function adds a share."""
    first, *others = leads
    return first.weight + sum(lead.weight for lead in others if not lead.is_derived) * FURTHER_LEAD


def _make_excerpt(scope: ast.stmt, leads: Sequence[Lead], source: Source, journal: Journal) -> Excerpt:
    """`leads` has the weightiest one first."""
    main = leads[0].line
    linecache.checkcache(main.file)
    code = [line.rstrip() for line in linecache.getlines(main.file)]
    spans = list(_spans(scope, code))
    leads_by_place = defaultdict(list)
    for lead in leads:
        place = max((n for n, span in enumerate(spans) if span.start <= lead.line.number), default=0)
        leads_by_place[place].append(lead)
    main_fact = next((lead.fact for lead in leads if lead.fact), None)
    statements = []
    first = max(0, min(leads_by_place) - MAX_DISTANCE)
    for place, span in enumerate(spans[first : max(leads_by_place) + MAX_DISTANCE + 1], first):
        weight = max(_weight_at(place - other, lead) for other, near in leads_by_place.items() for lead in near)
        notes = tuple(_notes(leads_by_place.get(place, ()), main_fact, journal))
        lines = tuple(one_line(code[number - 1].expandtabs(4), MAX_CODE) for number in span[:MAX_LINES])
        if lines[0].lstrip().startswith(("def ", "with ")) and not notes:
            weight *= FRAME
        statements.append(Statement(span.start, lines, round(weight, 4), _column(lines[0]), notes))
    if statements:  # the title names the statement that every report shows
        main = main._replace(number=max(statements, key=lambda statement: statement.weight).number)
    title = f"{main} in {scope.name}" if isinstance(scope, ast.FunctionDef | ast.ClassDef) else str(main)
    if main_fact:
        title += f", {_occasion(main_fact)}"
    return Excerpt(one_line(title, MAX_NOTE), tuple(statements))


def _weight_at(distance: int, lead: Lead) -> float:
    """The weight that a lead gives to a statement of its function. A negative `distance` is before the lead."""
    if lead.is_vague:
        return lead.weight * VAGUE * NEAR_VAGUE ** abs(distance)
    return lead.weight * (BEFORE if distance < 0 else AFTER) ** abs(distance)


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


def _notes(leads: Iterable[Lead], main_fact: Fact | None, journal: Journal) -> Iterator[Note]:
    """Yield the notes of one statement. The title has the server and the time of `main_fact`."""
    share = NOTE
    for lead in leads:
        if lead.fact is None or main_fact is None:
            continue
        fact = lead.fact
        occasion = ""
        if fact.owner != main_fact.owner:
            occasion = f" ({_occasion(fact)})"
        elif abs(fact.time - main_fact.time) > SAME_TIME:
            occasion = f" (at {fact.time:.3f} s)"
        whole, *texts = shown_facts([str(fact), *(fact.notes or [fact.text])], journal)
        for text in texts:
            yield Note(one_line(text, MAX_NOTE) + occasion, round(lead.weight * share, 4), whole)
            share *= FURTHER_NOTE


def _occasion(fact: Fact) -> str:
    time = f"at {fact.time:.3f} s"
    return f"on {fact.owner} {time}" if fact.owner else time
