"""Where a failure's screen leads, whatever its words, times and servers are. A file stores it in this form:

finding: commit index stands still
names: commit_up_to
shows: if index < self.commitIndex:

If only some runs give this report, add a row such as `seeds: 50`.
"""

import ast
import re
from collections.abc import Iterator
from pathlib import Path
from typing import NamedTuple

from screens import Failure
from support.code_changes import functions

MAX_SEEDS = 8  # after the stored one, unless a summary allows more
QUOTED_LENGTH = 12  # characters of a line that a screen must have, because it wraps or shortens long lines


class ChangedLine(NamedTuple):
    file: str
    number: int
    code: str  # "" where lines were only deleted

    def function_in(self, source: str) -> tuple[str, range]:
        """Return the name and the line numbers of the function around this line."""
        # A deleted line may have been the last one of its function.
        for number in (self.number,) if self.code else (self.number - 1, self.number):
            for name, node in functions(ast.parse(source)):
                if node.lineno <= number <= node.end_lineno:
                    return name, range(node.lineno, node.end_lineno + 1)
        return "the module", range(self.number, self.number + 1)


def changed_lines(failure: Failure) -> Iterator[ChangedLine]:
    """Yield the lines that a failure's hunks add, and the places where they only delete.

    A solution from the gallery needs no hunks. Its changed lines are those that `_plain.py` does not have.
    """
    sources = failure.changed_files()
    edits = [hunk for hunk in failure.hunks if hunk.without("+")]  # and no new files
    for hunk in edits:
        source = sources[hunk.file]
        number = source[: source.index(f"\n{hunk.without('-')}")].count("\n") + 2
        for row, next_row in zip(hunk.rows, [*hunk.rows[1:], " "], strict=True):
            if row.startswith("+") and row[1:].strip():
                yield ChangedLine(hunk.file, number, row[1:].strip())
            elif row.startswith("-") and not next_row.startswith(("+", "-")):
                yield ChangedLine(hunk.file, number, "")
            if not row.startswith("-"):
                number += 1
    if "_plain.py" in sources and not edits:
        file = Path(failure.solution).name
        inherited = {line.strip() for line in sources["_plain.py"].splitlines()}
        for number, line in enumerate(sources[file].splitlines(), 1):
            if line.strip() not in inherited:
                yield ChangedLine(file, number, line.strip())


class Summary(NamedTuple):
    finding: str  # `Failure.kind`
    functions: tuple[str, ...]  # the changed functions of which the screen names or shows a line
    lines: tuple[str, ...]  # the changed lines that it shows

    @classmethod
    def of(cls, failure: Failure) -> Summary:
        """Summarise a failure that has its screen."""
        sources = failure.changed_files()
        named, shown = [], []
        for line in changed_lines(failure):
            function, span = line.function_in(sources[line.file])
            places = re.findall(rf"\b{re.escape(Path(line.file).name)}:(\d+)", failure.screen)
            row = rf"\b{line.number}(?: \|| in \S+) +{re.escape(line.code[:QUOTED_LENGTH])}"  # in an excerpt or a call
            is_shown = bool(line.code and re.search(row, failure.screen))
            if is_shown:
                shown.append(line.code)
            if is_shown or any(int(number) in span for number in places):
                named.append(function)
        return cls(failure.kind, tuple(dict.fromkeys(named)), tuple(dict.fromkeys(shown)))

    @classmethod
    def parse(cls, text: str) -> Summary:
        finding, named, shown = (re.findall(rf"(?m)^{key}: (.*)", text) for key in ("finding", "names", "shows"))
        return cls("".join(finding), tuple(named), tuple(shown))

    def rows(self) -> list[str]:
        named = [f"names: {function}" for function in self.functions]
        shown = [f"shows: {line}" for line in self.lines]
        finding = [f"finding: {self.finding}"] if self.finding else []  # a new file has none yet
        return [*finding, *named, *shown]

    def lacks(self, other: Summary) -> list[str]:
        """Return the rows that only the other summary has. Of its changed lines, one is enough."""
        if set(self.lines) & set(other.lines):
            other = other._replace(lines=())
        return [row for row in other.rows() if row not in self.rows()]


def seeds_row(failure: Failure) -> str:
    """Return the row of a stored summary that allows more seeds, or ""."""
    return "".join(re.findall(r"(?m)^seeds: \d+\n", failure.screen))


def closest_summary(failure: Failure) -> Summary | None:
    """Run a stored failure with one seed after another, until it has all of its summary. Return the best summary.

    The stored command comes first, and usually suffices. But almost any change of the lab gives its seed another run.
    The result is None if no test fails.
    """
    expected = Summary.parse(failure.screen)
    seeds = int(seeds_row(failure).removeprefix("seeds: ") or MAX_SEEDS)
    summaries = []
    for attempt in (failure, *map(failure.with_seed, range(100, 100 + seeds))):
        run = attempt.run()
        if not run.screen:
            continue
        summaries.append(Summary.of(run))
        if not summaries[-1].lacks(expected):
            break
    return min(summaries, key=lambda summary: len(summary.lacks(expected)), default=None)
