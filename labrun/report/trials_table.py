"""The table and the list of failures that summarise many trials."""

import statistics
from collections import Counter
from collections.abc import Iterable, Iterator, Sequence

from labrpc.harness.wording import counted
from labrun.record import LOAD_REMEDY, Kind, Record, without_numbers
from labrun.report.mistakes import failures_by_mistake
from labrun.report.tally import Tally
from labwatch.wording import shown_seeds


def trials_table(records: Iterable[Record], width: int | None = None) -> list[str]:
    """Return the lines of the table, one for each test, and then the warnings.

    A line has the numbers of failed and of all trials, and the mean ± standard deviation of each figure. If the
    machine was too busy to judge some trials, a last column counts them, and they do not count as failed. A name that
    does not fit into `width` beside its figures gets a line of its own.
    """
    by_test: dict[str, list[Record]] = {}
    for record in sorted(records, key=lambda r: r.nodeid.partition("::")[0]):  # by file, so by part of the lab
        by_test.setdefault(record.test, []).append(record)
    rows = [("test", "failed", "total", "time (s)", "RPCs", "bytes", "too busy")]
    for test, trials in by_test.items():
        tally = Tally.of(trials)
        failed, unjudged = tally.count(test).failed, tally.unjudged.get(test, 0)
        seconds = _mean_and_spread([r.seconds for r in trials if r.seconds is not None], 1)
        rpcs = _mean_and_spread([r.rpcs for r in trials if r.rpcs is not None], 0)
        size = _mean_and_spread([r.bytes for r in trials if r.bytes is not None], 0)
        rows.append((test, str(failed), str(len(trials)), seconds, rpcs, size, str(unjudged)))
    has_unjudged = any(row[-1] != "0" for row in rows[1:])
    cells = [row if has_unjudged else row[:-1] for row in rows]
    lines = _narrow_table(cells, width) if width else table(cells)
    return [*lines, *(line for trials in by_test.values() for line in _warnings(trials))]


def _narrow_table(rows: Sequence[Sequence[str]], width: int) -> list[str]:
    room = width - max(map(len, table([("", *figures) for _, *figures in rows], left=0)))  # for the names
    lines = table([(name if len(name) <= room else "", *figures) for name, *figures in rows])
    narrow = []
    for (name, *_), line in zip(rows, lines, strict=True):
        narrow += [line] if len(name) <= room else [name, line]
    return narrow


def _warnings(trials: Sequence[Record]) -> Iterator[str]:
    """Yield a line for each kind of warning that the trials of one test have printed, with these trials' seeds."""
    kinds: dict[str, dict[int, str]] = {}  # each trial's first warning of a kind, by seed
    for record in trials:
        for line in record.printed_warnings:
            kinds.setdefault(without_numbers(line), {}).setdefault(record.seed, line)
    for warned in kinds.values():
        first = warned[min(warned)]
        yield f"{first}: {len(warned)} of {len(trials)} trials of {trials[0].test}, {shown_seeds(warned)}"


def _mean_and_spread(values: Sequence[float], digits: int) -> str:
    if not values:
        return "-"
    return f"{statistics.mean(values):.{digits}f} ± {statistics.pstdev(values):.{digits}f}"


def table(rows: Sequence[Sequence[str]], *, left: int = 1) -> list[str]:
    """Align the first `left` columns and those without a heading to the left, and the others to the right."""
    widths = [max(len(row[column]) for row in rows if column < len(row)) for column in range(max(map(len, rows)))]
    return [
        "  ".join(
            cell.ljust(width) if column < left or not rows[0][column] else cell.rjust(width)
            for column, (cell, width) in enumerate(zip(row, widths, strict=False))
        ).rstrip()
        for row in rows
    ]


def grouped(records: Iterable[Record]) -> list[list[Record]]:
    """Group failures by kind: the most frequent kind first, and skipped trials last."""
    kinds: dict[Kind, list[Record]] = {}
    for record in records:
        if not record.passed:
            kinds.setdefault(record.kind, []).append(record)
    return sorted(kinds.values(), key=lambda failures: (failures[0].cause == "not_run", -len(failures)))


def repeat_lines(records: Sequence[Record]) -> list[str]:
    """Describe each mistake once: test, message, number of trials, seeds and the command that repeats it.

    Its other kinds of failure get a line each. Trials that the machine was too busy to judge share the last line.
    """
    totals = Counter(record.test for record in records)

    def share(failures: Sequence[Record]) -> str:
        return f"{len(failures)} of {totals[failures[0].test]} trials; {shown_seeds(r.seed for r in failures)}"

    lines = []
    for mistake in failures_by_mistake(r for kind in grouped(records) for r in kind if r.cause != "load"):
        failures, *others = grouped(mistake)
        first = min(failures, key=lambda r: r.seed)
        lines += [f"{first.test}: {first.message}", f"    {share(failures)}", f"    repeat with: {first.repeat}"]
        if others:
            lines.append("    likely the same mistake:")
            lines += [f"      {kind[0].test}: {share(kind)}" for kind in others]
    lines += excused_lines(records)
    if repeated := sum(r.busy_runs > 0 for r in records):
        lines.append(f"{repeated} of {len(records)} trials ran again, because the machine was too busy to judge them")
    if unjudged := sum(r.cause == "load" for r in records):
        trials = counted(len(records), "trial")
        lines.append(f"the machine was too busy to judge {unjudged} of {trials}: {LOAD_REMEDY}")
    return lines


def excused_lines(records: Iterable[Record]) -> list[str]:
    """Return a line for each kind of failure that a busy machine has excused."""
    kinds: dict[Kind, dict[int, str]] = {}  # the messages by seed
    for record in records:
        for message in record.excused:
            kinds.setdefault(Kind.of(record.test, "load", message), {}).setdefault(record.seed, message)
    return [
        f"not counted, because the machine was busy: {kind.test}, {shown_seeds(messages)}: {messages[min(messages)]}"
        for kind, messages in kinds.items()
    ]
