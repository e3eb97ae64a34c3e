"""Make findings and facts fit for a record. They quote a solution's values and lines, which may contain anything."""

import re
from collections.abc import Iterable

from labrpc.harness.config import TIME_LIMIT
from labrun.stored_finding import FoundBy, StoredFinding
from labsim.modules.time_shims import CLOCK_STARTS
from labwatch import Journal
from labwatch.findings.finding import Family, Finding
from labwatch.wording import shown

LARGE_FLOAT = re.compile(r"\b\d{5,}\.\d{3}\b")  # may be the reading of a simulated clock


def sanitize_facts(facts: Iterable[str], journal: Journal) -> tuple[str, ...]:
    """Sanitize facts, and write the readings of the simulated clocks, such as a deadline, as times of the trial.

    The clocks begin at different values, so each reading has the name of its clock.
    """

    def as_time_of_trial(number: re.Match[str]) -> str:
        for clock, start_of_clock in CLOCK_STARTS.items():
            time = float(number[0]) - start_of_clock - journal.origin
            if -0.001 < time < 2 * TIME_LIMIT:  # rounding can make the time 0 slightly negative
                return f"<{clock} {abs(time):.3f} s>"
        return number[0]

    sanitized = []
    for fact in facts:
        text = LARGE_FLOAT.sub(as_time_of_trial, fact)
        if all(f"<{clock} " in text for clock in CLOCK_STARTS):
            text += " (two different clocks)"
        sanitized.append(shown(text))
    return tuple(sanitized)


def stored(finding: Finding, text: str, found_by: FoundBy) -> StoredFinding:
    """Return a finding with its sentence, in the form that a record keeps. The caller adds any facts and code."""
    lines = (finding.blamed, finding.quoted, *finding.lines, *finding.places)
    places = [shown(str(line)) for line in lines if line]
    return StoredFinding(
        shown(finding.kind),
        finding.certainty,
        shown(str(finding.blamed or "")),
        shown(text),
        has_effect=finding.has_effect,
        found_by=found_by,
        servers=tuple(finding.servers),
        period=finding.period,
        advice=shown(finding.question) if found_by == "rules" else "",
        is_slip=finding.family is Family.SLIP,
        is_other_mistake=finding.is_other_mistake,
        lines=tuple(dict.fromkeys(places)),
    )
