"""An excerpt keeps its three promises, for generated functions and at any height.

Python's own tracing of the function, without the lab's hooks, tells which lines have run.
"""

import random
import re
import sys
from contextlib import suppress
from dataclasses import dataclass, replace
from itertools import product

import pytest

from labrun.explain.excerpts import make_excerpts
from labrun.record import Record, converted
from labrun.report.sections import fit_failure, rows_of
from labrun.report.sentences import count_rows
from labrun.stored_finding import ShownCode
from labwatch.findings.evidence import Evidence
from labwatch.findings.examined_model import PlainModel
from labwatch.findings.highlights import Highlight
from support.fakes.recording import Program

pytestmark = pytest.mark.quick

HELPERS = """
import contextlib, itertools, random
choices, tick = random.Random({seed}), itertools.count(1).__next__
def flip(*_): return choices.random() < 0.55
def fail(): raise KeyError
"""
CONDITIONS = ("if", "elif", "else", "case", "except", "while")
EXITS = ("return", "break", "continue")


@dataclass(eq=False)
class Node:
    """A generated statement or clause. `number` counts the lines of the body from 0."""

    word: str
    number: int
    parent: Node | None
    earlier: Node | None = None  # the clause before it
    last: int = 0  # the last line of its block

    def around(self):
        return [self, *self.parent.around()] if self.parent else [self]

    def with_earlier(self):
        return [self, *self.earlier.with_earlier()] if self.earlier else [self]


class Function:
    """A random body with all kinds of clauses. Each simple statement changes a field."""

    def __init__(self, seed):
        self.rng, self.lines, self.nodes = random.Random(seed), [], []
        self.add_block(None, 0, size=5)

    def add(self, text, parent, depth, earlier=None):
        node = Node(re.match(r"\w+", text)[0], len(self.lines), parent, earlier)
        self.nodes.append(node)
        self.lines += ["    " * depth + line for line in text.split("\n")]
        return node

    def add_clauses(self, texts, parent, depth):
        clause = None
        for text in texts:
            clause = self.add(text, parent, depth, clause)
            self.add_block(clause, depth + 1, self.rng.randint(1, 3))

    def add_block(self, parent, depth, size):
        rng = self.rng
        for _ in range(size):
            kind = rng.choice(
                ["set", "set", "long", "if", "if", "for", "while", "match", "try", "with"][: 10 - 3 * depth]
            )
            test = rng.choice(["flip(self)", f"flip(self, {'a long condition ' * 5!r})"])
            if kind == "set":
                self.add("self.term = tick()", parent, depth)
            elif kind == "long":
                self.add("self.term = max(\n" + "    0,\n" * rng.randint(1, 8) + "    tick(),\n)", parent, depth)
            elif kind == "if":
                self.add_clauses(
                    [f"if {test}:", *rng.choice([[], ["else:"], [f"elif {test}:", "else:"]])], parent, depth
                )
            elif kind == "match":
                self.add_clauses(
                    ["case True if flip():", "case False:"], self.add(f"match {test}:", parent, depth), depth + 1
                )
            elif kind == "try":
                self.add_clauses(["try:", "except KeyError:"], parent, depth)
            else:
                heads = {
                    "for": "for _ in range(2 * flip(self)):",
                    "while": f"while {test}:",
                    "with": "with contextlib.nullcontext():",
                }
                self.add_clauses([heads[kind]], parent, depth)
        if parent and parent.word == "try" and rng.random() < 0.5:
            self.add("fail()", parent, depth)
        elif parent and parent.word in ("if", "elif", "case") and rng.random() < 0.4:
            is_in_loop = any(each.word in ("for", "while") for each in parent.around())
            self.add(rng.choice(EXITS if is_in_loop else EXITS[:1]), parent, depth)
        if parent:
            parent.last = len(self.lines) - 1


def trace_of(program, file):
    """Run the function without hooks. Return its lines in order, each with the last value that it had stored by then."""
    module, steps = {"__name__": __name__}, []
    exec(compile(file.read_text(), str(file), "exec"), module)
    server = module["Server"]()

    def trace(frame, event, _):
        if event == "line" and frame.f_code.co_name == "act":
            steps.append((frame.f_lineno - program.first_line, server.term))
        return trace

    before = sys.gettrace()
    sys.settrace(trace)
    try:
        server.act()
    finally:
        sys.settrace(before)
    return steps


def lines_in_common_round(steps, moment, marked, node):
    """Return the lines of the innermost round, or else of the call, that has both nodes and the step `moment`."""
    loops = [each for each in marked.around() if each.word in ("for", "while") and each in node.around()[1:]]
    if not loops:
        return {line for line, _ in steps}
    begin = max(n for n in range(moment + 1) if steps[n][0] == loops[0].number)
    lines = set()
    for line, _ in steps[begin + 1 :]:
        if not loops[0].number < line <= loops[0].last:
            break
        lines.add(line)
    return lines


def screens_of(excerpt, heights):
    """Yield the excerpt's rows at some heights: for each line number, its text and whether it has a note."""
    cause = "a cause that takes many rows " * 16
    record = Record(nodeid="", test="TestX2A", trial=0, seed=1, mode="virtual", outcome="failed", causes=(cause,))
    record = converted(record.changed(shown_code=ShownCode((excerpt,)), repeat="pytest"))
    for height in heights:
        screen = fit_failure(record, "it broke", 80, height)
        assert count_rows(["title", *screen.message, *rows_of(screen.sections, 80)], 80) <= height
        rows = re.split(r"^ *(\d+) \| ", dict(screen.sections).get(excerpt.title, ""), flags=re.MULTILINE)
        yield dict(zip(map(int, rows[1::2]), rows[2::2], strict=True))


@pytest.mark.parametrize("seeds", [range(n, n + 20) for n in range(0, 60, 20)], ids=str)
def test_excerpt_keeps_its_promises(tmp_path, seeds):
    shown_skipped = {"with traces": 0, "from the source alone": 0}
    for seed in seeds:
        function, folder = Function(seed), tmp_path / str(seed)
        folder.mkdir()
        program = Program(folder, "\n".join(function.lines), HELPERS.format(seed=seed))
        with suppress(KeyError):
            program.act()
        changes = [change for change in program.recording.changes if not change.is_initial]
        steps = trace_of(program, folder / "program.py")
        state = PlainModel(Evidence(program.journal, program.source, program.recording)).state
        for change, way in product(function.rng.sample(changes, min(2, len(changes))), shown_skipped):
            fact = state.fact(change) if way == "with traces" else replace(state.fact(change), visit=())
            (excerpt,) = make_excerpts(
                [Highlight(fact.stack[0], fact)], program.source, program.journal, program.recording
            )
            moment = max(n for n, (_, stored) in enumerate(steps) if stored < change.new)
            marked = [node for node in function.nodes if node.number <= fact.stack[0].number - program.first_line][-1]
            screens = list(screens_of(excerpt, [20, function.rng.randint(21, 49), 50]))
            assert screens[-1], seed
            for rows in filter(None, screens):
                assert int(excerpt.place.partition(":")[2]) in rows, seed
                shown = {node: rows[n] for node in function.nodes if (n := node.number + program.first_line) in rows}
                shown_skipped[way] += check_rows(shown, marked, steps, moment, function)
    assert min(shown_skipped.values()) > 20


def check_rows(shown, marked, steps, moment, function):
    """Check the second and the third promise. Return how many of the shown statements were skipped."""
    condition = next((each for each in marked.around() if each.word in CONDITIONS), None)
    assert condition is None or condition in shown
    assert condition is None or condition.word != "else" or condition.earlier in shown

    skipped = 0
    for node, text in shown.items():
        if node.word in ("else", "except"):  # these are no statements
            continue
        ran = lines_in_common_round(steps, moment, marked, node)
        has_run = node.number in ran or node in marked.around()
        assert ("# not " not in text) == has_run, "\n".join(function.lines)
        assert "# not in this round" not in text or node.number in {line for line, _ in steps}
        if not has_run:
            skipped += 1
            all_lines = {line for line, _ in steps}
            clauses = [clause for each in node.around() for clause in each.with_earlier() if clause is not node]
            tested = next((each for each in clauses if each.number in ran and each.word != "except"), None)
            exits = [each for each in function.nodes[: function.nodes.index(node)] if each.word in EXITS]
            assert tested in shown or any(each in shown and each.number in all_lines for each in exits)
    return skipped
