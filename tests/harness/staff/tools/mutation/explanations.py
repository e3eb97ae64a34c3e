"""Check where the likely causes of a caught change point: a cause points to each function in which it names a line."""

from __future__ import annotations

import ast
import re
from collections import Counter
from collections.abc import Iterator, Sequence
from typing import Literal, get_args

from .changes import functions
from .measurement import Measurement
from .subject import Mutant

Aim = Literal["elsewhere", "changed function", "caller or callee", "no place", "no cause"]
"""Where the causes of a failure point. "elsewhere" applies if a single one of them points only elsewhere."""


def report(measurement: Measurement, names: Sequence[str]) -> Iterator[str]:
    """Yield the causes that point elsewhere, and then the number of failures with each aim."""
    counts: Counter[Aim] = Counter()
    for name in names:
        for finding in measurement.results.findings(name, measurement.seeds):
            if finding.is_failure:
                counts[found := aim(finding.causes, measurement.subject.mutants[name])] += 1
                if found == "elsewhere":
                    yield "\n    ".join([f"causes in {finding.test} point elsewhere: {name}", *finding.causes])
    yield f"{counts.total()} failures: " + ", ".join(f"{counts[kind]} {kind}" for kind in get_args(Aim))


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
