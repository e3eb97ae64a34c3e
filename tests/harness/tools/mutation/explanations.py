"""Check whether the output for a caught change leads to that change.

`nearness` looks at all lines that the failure, its facts and its causes name. `aim` looks only at the likely causes:
a cause points to each function in which it names a line.
"""

import ast
import difflib
import re
from collections import Counter
from collections.abc import Iterator, Sequence
from typing import Literal, get_args

from labwatch.source.code import CHANGING_METHODS

from .changes import functions
from .measurement import Measurement
from .steps import Finding
from .subject import Mutant

Aim = Literal["elsewhere", "changed function", "caller or callee", "no place", "no cause"]
"""Where the causes of a failure point. "elsewhere" applies if a single one of them points only elsewhere."""

Nearness = Literal["changed line", "same field", "same function", "neither"]
"""The best line that the output names. "same field" is a line that changes a field which the changed statement changes,
itself, in its block or in the methods that it calls. A constructor's lines do not count as changes."""


def report(measurement: Measurement, names: Sequence[str]) -> Iterator[str]:
    """Yield the causes that point elsewhere, and then the number of failures with each aim."""
    by_aim: Counter[Aim] = Counter()
    by_nearness: Counter[Nearness] = Counter()
    hits: Counter[str] = Counter()
    for name in names:
        for finding in measurement.results.findings(name, measurement.seeds):
            if finding.step in ("crash", "lab"):
                hits.update(_hits(finding, measurement.subject.mutants[name]))
            if finding.is_failure:
                by_nearness[nearness(finding, measurement.subject.mutants[name])] += 1
                by_aim[found := aim(finding.causes, measurement.subject.mutants[name])] += 1
                if found == "elsewhere":
                    yield "\n    ".join([f"causes in {finding.test} point elsewhere: {name}", *finding.causes])
    yield f"{by_aim.total()} failures: " + ", ".join(f"{by_aim[kind]} {kind}" for kind in get_args(Aim))
    yield "the output names: " + ", ".join(f"{by_nearness[kind]} {kind}" for kind in get_args(Nearness))
    if hits:
        yield (
            f"{hits['failures']} failed lab tests: the output names the changed function in {hits['function']}, the "
            f"changed line in {hits['line']}, and {hits['lines'] / hits['failures']:.1f} different lines on average"
        )


def _hits(finding: Finding, mutant: Mutant) -> dict[str, int]:
    output, function = "\n".join(finding.output), mutant.change.function.partition(".")[0]
    return {
        "failures": 1,
        "function": function in _functions_in(output, mutant),
        "line": bool(_lines_in(output, mutant) & _changed_lines(mutant)[1]),
        "lines": len(set(re.findall(r"\w+\.py:\d+", output))),
    }


def _lines_in(text: str, mutant: Mutant) -> set[int]:
    return {int(line) for line in re.findall(rf"\b{re.escape(mutant.file.name)}:(\d+)", text)}


def _changed_lines(mutant: Mutant) -> tuple[set[int], set[int]]:
    """Return the numbers of the lines that differ, before and after a change."""
    before, after = ast.unparse(ast.parse(mutant.change.unchanged)), mutant.change.source
    edits = difflib.SequenceMatcher(None, before.splitlines(), after.splitlines(), autojunk=False).get_opcodes()
    old = {n + 1 for kind, first, last, _, _ in edits if kind != "equal" for n in range(first, last)}
    new = {n + 1 for kind, _, _, first, last in edits if kind != "equal" for n in range(first, last)}
    return old, new


def nearness(finding: Finding, mutant: Mutant) -> Nearness:
    output = "\n".join(finding.output)
    named, (old, new) = _lines_in(output, mutant), _changed_lines(mutant)
    before, after = ast.unparse(ast.parse(mutant.change.unchanged)), mutant.change.source
    if named & new:
        return "changed line"
    changed = _fields_changed(before, old, deep=True) | _fields_changed(after, new, deep=True)
    constructors = (function for name, function in functions(ast.parse(after)) if name == "__init__")
    named -= {n for function in constructors for n in range(function.lineno, function.end_lineno + 1)}
    if changed & _fields_changed(after, named, deep=False):
        return "same field"
    return "same function" if mutant.change.function.partition(".")[0] in _functions_in(output, mutant) else "neither"


def _fields_changed(source: str, lines: set[int], *, deep: bool) -> set[str]:
    """Return the fields that some lines change; if `deep`, also their blocks and the methods that they call."""
    tree = ast.parse(source)
    methods = dict(functions(tree))
    statements = [node for node in ast.walk(tree) if isinstance(node, ast.stmt) and node.lineno in lines]
    statements = [statement for statement in statements if deep or not hasattr(statement, "body")]
    found = set()
    for statement in statements:  # which grows meanwhile
        for node in ast.walk(statement):
            called = node.func.attr if isinstance(node, ast.Call) and isinstance(node.func, ast.Attribute) else ""
            if called in CHANGING_METHODS or isinstance(getattr(node, "ctx", None), ast.Store | ast.Del):
                found.update(re.findall(r"^self\.(\w+)", ast.unparse(node)))
            elif deep and called in methods and methods[called] not in statements:
                statements.append(methods[called])
    return found


def aim(causes: Sequence[str], mutant: Mutant) -> Aim:
    changed = mutant.change.function.partition(".")[0]
    named = [found for cause in causes if (found := _functions_in(cause, mutant))]
    if not named:
        return "no place" if causes else "no cause"
    if any(found.isdisjoint({changed} | _neighbours(changed, mutant.change.unchanged)) for found in named):
        return "elsewhere"
    return "changed function" if any(changed in found for found in named) else "caller or callee"


def _neighbours(changed: str, source: str) -> set[str]:
    """Return the functions that use the changed one, and the names that the changed one uses."""
    uses = {
        name: {getattr(node, "attr", None) or getattr(node, "id", "") for node in ast.walk(function)}
        for name, function in functions(ast.parse(source))
        if "." not in name
    }
    return uses[changed] | {name for name, used in uses.items() if changed in used}


def _functions_in(cause: str, mutant: Mutant) -> set[str]:
    """Return the functions in which a text names lines, as in "raft.py:12". A line of another file counts as one."""
    found = set()
    spans = [
        (name, f.lineno, f.end_lineno) for name, f in functions(ast.parse(mutant.change.source)) if "." not in name
    ]
    for file, line in re.findall(r"\b(\w+\.py):(\d+)", cause):
        if file != mutant.file.name:
            found.add(file)
        else:
            found |= {name for name, first, last in spans if first <= int(line) <= last}
    return found
