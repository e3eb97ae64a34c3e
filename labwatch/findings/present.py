"""Turn the findings of a lab's detectors into the lines that follow the message of a failure."""

from __future__ import annotations

from collections.abc import Container, Iterable, Iterator, Sequence
from dataclasses import replace
from itertools import islice
from typing import TypeVar

from labwatch.findings.examined_model import AnyModel
from labwatch.findings.explanation import Cause, Explanation, Mistake, no_cause, no_facts
from labwatch.findings.fact import Fact, first_facts, in_order_of_time, own_facts
from labwatch.findings.finding import EXCEPTION, MAX_UNLINKED, ORIGIN, SHARED_OBJECT, Detector, Family, Finding, Link
from labwatch.findings.highlights import find_highlights
from labwatch.findings.links import in_order_of_evidence, link_of, strength_of, was_cut_short
from labwatch.findings.locate import functions_of, locate
from labwatch.findings.origins.choice import find_origin
from labwatch.findings.stalls import STALLED, list_stalled_lines
from labwatch.findings.wording import has_happened, quote, word, word_briefly
from labwatch.source import Line

REMARK = "remark"  # the preamble of a finding without a link to the failure, such as a slip

MAX_CAUSES = 3  # the slips follow them

Model = TypeVar("Model", bound=AnyModel)


def present(trial: Model, detectors: Sequence[Detector[Model]]) -> Explanation:
    """Explain a trial. An internal error costs only the cause or the facts in which it happens, and is reported."""
    if was_cut_short(trial):
        fact = f"real time ran out while the test was still advancing, at {trial.end:.3f} s: allow it more time"
        return Explanation(facts=(fact,))

    findings = list(without_consequences(trial, [each for each in detectors if each.family is not Family.SLIP]))
    exceptions = [finding for finding in findings if _is_exception(finding)]
    others = [finding for finding in findings if not _is_exception(finding)]
    linked = [*exceptions, *in_order_of_evidence(others)]
    linked = _after_first_cause(_context_of(linked, trial), linked)
    unrelated = []
    for finding in others:
        if finding.link is Link.NONE and finding.observation and not finding.needs_restart:
            unrelated.append(replace(finding, question="").after(REMARK))
    slips = _find_slips(trial, detectors)

    try:
        explanation = _facts_and_code(linked, trial)
    except Exception as e:
        explanation = Explanation(facts=(no_facts(e),))

    with_sentence = [finding for finding in linked if finding.observation]
    if with_sentence:
        with_sentence += unrelated
    else:  # the report names no cause
        slips += [replace(finding, family=Family.SLIP) for finding in unrelated[:MAX_CAUSES]]
    causes = []
    for finding in (*with_sentence[:MAX_CAUSES], *slips):
        try:
            causes.append(Cause(finding, word(finding, trial), word_briefly(finding, explanation.highlights, trial)))
        except Exception as e:
            causes.append(Cause(finding, no_cause(e)))
    table = _aligned([row for finding in linked for row in finding.table])
    return replace(explanation, found=tuple(causes), table=table, source=trial.evidence.source)


def _aligned(rows: Sequence[Sequence[str]]) -> tuple[str, ...]:
    widths = [max(map(len, column)) for column in zip(*rows, strict=True)]
    return tuple("  ".join(map(str.ljust, row, widths)).rstrip() for row in rows)


# --- running the detectors ---


def without_consequences(trial: Model, detectors: Iterable[Detector[Model]]) -> Iterator[Finding]:
    """Yield one finding of each detector, unless it follows from an earlier one whose link is at least as strong."""
    explained = _Explained()
    exception = None
    for detector in detectors:
        if explained.hides(Link.PROVED, detector.kind, detector.family):
            continue
        finding = _first_with_a_link(_run(detector, trial), explained, exception, trial)
        # A detector may rely on earlier ones, so a consequence also hides its internal error.
        if finding is None or explained.hides(finding.link, detector.kind, detector.family):
            continue
        if _is_exception(finding):
            exception = finding
        if finding.family is Family.STAGE and explained.hides(finding.link, Family.SYMPTOM):
            finding = replace(finding, observation="")  # an earlier cause says more, but the stage's facts may help
        yield finding

        if finding.link is Link.NONE:
            continue
        if finding.observation:  # later facts should be about the servers that the user has just read about
            trial.named_servers += finding.servers
        # Without a recording, the blamed line may never have run, so it hides no other kind of finding.
        explained.add(strength_of(finding), finding.consequences if has_happened(finding, trial) else {finding.kind})


class _Explained:
    """The kinds and families that follow from the findings so far, each with the strongest link of such a finding."""

    def __init__(self) -> None:
        self._links: dict[str | Family, Link] = {}

    def add(self, link: Link, consequences: Iterable[str | Family]) -> None:
        for consequence in consequences:
            self._links[consequence] = max(link, self._links.get(consequence, link))

    def hides(self, link: Link, *kinds: str | Family) -> bool:
        return any(kind in self._links and self._links[kind] >= link for kind in kinds)


def _first_with_a_link(
    findings: Iterator[Finding], explained: _Explained, exception: Finding | None, trial: AnyModel
) -> Finding | None:
    """Return a detector's first finding that may explain the failure, or else its first one, with its `link`."""
    unlinked: list[Finding] = []
    for found in findings:
        finding = replace(found, link=link_of(found, exception, trial))
        if explained.hides(finding.link, finding.kind):
            continue
        if finding.link is not Link.NONE:
            return finding
        unlinked.append(finding)
        if len(unlinked) == MAX_UNLINKED:
            break
    return unlinked[0] if unlinked else None


def _run(detector: Detector[Model], trial: Model) -> Iterator[Finding]:
    """Yield a detector's findings. An internal error becomes a finding, too."""
    try:
        for finding in detector(trial):
            yield _without_references(finding, trial.evidence.references)
    except Exception as e:
        yield Finding(no_cause(e), kind="internal error", family=Family.CONTEXT)


def _without_references(finding: Finding, references: Container[str]) -> Finding:
    """Leave out the lines in the reference solutions' files. The user can only change the line that has called them."""

    def own(line: Line | None) -> Line | None:
        return None if line is None or line.file in references else line

    return replace(
        finding,
        places=list(map(own, finding.places)),
        lines=list(map(own, finding.lines)),
        blamed=own(finding.blamed),
        quoted=own(finding.quoted),
        facts=list(own_facts(finding.facts, references)),
    )


def _is_exception(finding: Finding) -> bool:
    """Whether a finding has the solution's line that has raised the failure's exception."""
    return finding.kind == EXCEPTION and finding.quoted is not None


def _context_of(findings: Sequence[Finding], trial: AnyModel) -> list[Finding]:
    """Return the line that has made an exception's wrong value, and the stalls that the failure needs."""
    origins: Detector[AnyModel] = Detector(lambda trial: find_origin(trial, findings), ORIGIN, Family.CONTEXT)
    stalls = Detector(list_stalled_lines, STALLED, Family.CONTEXT)
    return [*_run(origins, trial), *_run(stalls, trial)]


def _after_first_cause(context: Sequence[Finding], findings: Sequence[Finding]) -> list[Finding]:
    """Insert context, such as a stall, after the first finding that has a sentence."""
    position = next((n for n, finding in enumerate(findings, 1) if finding.observation), 1)
    return [*findings[:position], *context, *findings[position:]]


def _find_slips(trial: Model, detectors: Sequence[Detector[Model]]) -> list[Finding]:
    """Return the first slip of each kind, as a remark.

    A slip knows nothing of the trial, and may be harmless. So it hides no other finding, and it does not name the
    mistake by which failures are grouped.
    """
    slips: list[Finding] = []
    for detector in detectors:
        if detector.family is Family.SLIP:
            slips += [slip.after(REMARK) for slip in islice(_run(detector, trial), 1)]
    return slips


# --- the facts and the code ---


def _facts_and_code(findings: Sequence[Finding], trial: AnyModel) -> Explanation:
    """Return all of an explanation except its causes."""
    ranked_facts = first_facts(_all_facts(findings, trial))
    facts = in_order_of_time(ranked_facts)
    leading = _findings_with_excerpts(findings)
    main_line = (leading[0].blamed or leading[0].quoted) if leading else None
    return Explanation(
        facts=tuple(str(fact) for fact in facts),
        facts_with_line=tuple(str(fact) for fact in facts if fact.stack),
        fact_ranks=tuple(ranked_facts.index(fact) for fact in facts),
        fact_code=tuple(_code_of(fact, trial) for fact in facts),
        code=quote(main_line, trial, str(main_line)) if main_line else "",
        highlights=find_highlights(leading, trial),
        mistake=_name_mistake(findings, trial),
    )


def _all_facts(findings: Sequence[Finding], trial: AnyModel) -> Iterator[Fact]:
    """Yield the facts of some findings, the most telling one first."""
    yield from _facts_with_heading(findings)
    for finding in findings:  # the facts of an exception or of the first cause would fill the list
        if finding.kind in (ORIGIN, STALLED, SHARED_OBJECT):
            yield from finding.facts
    for finding in findings:
        yield from locate(finding, trial)


def _facts_with_heading(findings: Sequence[Finding]) -> Iterator[Fact]:
    """Yield the first wrong step. An exception is an earlier finding, whose facts would crowd it out."""
    for finding in findings:
        yield from (fact for fact in finding.facts if fact.heading)


def _findings_with_excerpts(findings: Sequence[Finding]) -> list[Finding]:
    """Return the findings whose code a report shows: an exception, the first cause, and its origin or stall."""
    exceptions = [finding for finding in findings if _is_exception(finding)]
    context = [finding for finding in findings if finding.kind in (ORIGIN, STALLED)]
    others = [finding for finding in findings if finding.kind not in (EXCEPTION, ORIGIN, STALLED)]
    causes = [finding for finding in others if finding.observation]
    if not causes and not context:  # a finding without a sentence may still have a line, such as an endless loop
        causes = [finding for finding in others if finding.quoted or finding.facts or finding.events]
    return [*exceptions, *causes[:1], *context]


def _code_of(fact: Fact, trial: AnyModel) -> str:
    """Return the line of a fact, unless the fact's text quotes it."""
    if not fact.stack or fact.has_code:
        return ""
    return quote(fact.stack[0], trial)


def _name_mistake(findings: Sequence[Finding], trial: AnyModel) -> Mistake:
    """Name the first finding that explains the failure, or else a stall. Failures are grouped by this name."""
    explaining = [finding for finding in findings if finding.family not in (Family.CONTEXT, Family.HINT)]
    stalls = [finding for finding in findings if finding.kind == STALLED]
    if not explaining and not stalls:
        return Mistake()
    main = (explaining or stalls)[0]
    line = _most_telling_line(main, trial)
    return Mistake(main.kind, str(line) if line else "")


def _most_telling_line(finding: Finding, trial: AnyModel) -> Line | None:
    """Return a finding's own line, or else a line of its first function, or else the line of its first fact."""
    if finding.blamed or finding.quoted:
        return finding.blamed or finding.quoted
    functions = functions_of(finding, trial)
    if functions:
        return functions[0]
    for fact in locate(finding, trial):
        if fact.stack:
            return fact.stack[0]
    return None
