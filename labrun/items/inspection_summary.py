"""The findings of --inspect at the end of a run: each mistake once, with its facts and a command that shows it."""

from __future__ import annotations

from collections.abc import Iterable, Iterator

from labrun.record import Record, WordedFinding

INSPECTION_TITLE = "lab: wrong steps and warnings"


def distinct_findings(records: Iterable[Record]) -> list[tuple[WordedFinding, Record]]:
    """Return the first finding of each kind and line, with its trial. Wrong steps come before warnings."""
    first: dict[object, tuple[WordedFinding, Record]] = {}
    for record in records:
        for finding in record.findings:
            first.setdefault(finding.key, (finding, record))
    return sorted(first.values(), key=lambda pair: pair[0].certainty != "proved")


def inspection_lines(records: Iterable[Record]) -> Iterator[str]:
    """Yield the lines below INSPECTION_TITLE."""
    found = distinct_findings(records)
    if not found:
        yield "no wrong step and no warning"
    for finding, record in found:
        yield finding.headline
        if finding.code:
            yield f"    {finding.code}"
        yield from (f"  {fact}" for fact in finding.facts)
        yield f"  repeat with: {record.repeat}"
