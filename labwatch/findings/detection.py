"""Run a lab's detectors on a trial, and link their findings to its failure.

    searches = detect(trial, detectors)    # nothing has run yet
    findings = link(searches, trial)       # in the order of the report

A detector runs only when `link` reads its findings, so one whose findings would be mere consequences costs no time.
"""

import functools
from collections.abc import Container, Iterable, Iterator, Sequence
from dataclasses import replace
from itertools import islice
from typing import Any, NamedTuple

from labwatch.findings.examined_model import AnyModel
from labwatch.findings.fact import Fact, own_facts
from labwatch.findings.finding import MAX_UNLINKED, ORIGIN, STALLED, Detector, Family, Finding, Link, no_cause
from labwatch.findings.links import in_order_of_evidence, link_of, may_block, strength_of, was_cut_short
from labwatch.findings.origins.choice import find_origin
from labwatch.findings.stalls import list_stalled_lines
from labwatch.findings.wording import has_happened
from labwatch.source import Line

REMARK = "remark"  # the preamble of a finding without a link to the failure, such as a slip

WAITS = ("no election", "no agreement", "no progress", "duty")  # kinds of failures that a missing stage explains
MAX_CAUSES = 3  # the slips follow them


class Search(NamedTuple):
    """A detector, and the findings that it will yield."""

    detector: Detector[Any]
    findings: Iterator[Finding]


def detect[Model: AnyModel](trial: Model, detectors: Sequence[Detector[Model]]) -> list[Search]:
    return [Search(detector, _run(detector, trial)) for detector in detectors]


def link(searches: Sequence[Search], trial: AnyModel) -> list[Finding]:
    """Return the findings of a report: the exception, the causes with their context, and then the remarks."""
    if was_cut_short(trial):
        note = f"real time ran out while the test was still advancing, at {trial.end:.3f} s: allow it more time"
        return [Finding(facts=[Fact.note(note)], family=Family.CONTEXT)]

    of_trial = [search for search in searches if search.detector.family is not Family.SLIP]
    findings = list(_without_consequences(trial, of_trial))
    exceptions = [finding for finding in findings if finding.is_exception]
    others = [finding for finding in findings if not finding.is_exception]
    causes = in_order_of_evidence(others)
    origins = _run(Detector(lambda trial: find_origin(trial, [*exceptions, *causes]), ORIGIN, Family.CONTEXT), trial)
    stalls = _run(Detector(list_stalled_lines, STALLED, Family.CONTEXT), trial)
    linked = _after_first_cause(list(stalls), [*exceptions, *origins, *causes])

    # A cause beyond the limit keeps its facts.
    sentences = [position for position, finding in enumerate(linked) if finding.observation]
    for position in sentences[MAX_CAUSES:]:
        linked[position] = replace(linked[position], observation="")

    remarks = _remarks_on(others)[: max(0, MAX_CAUSES - len(sentences))]
    slips = _first_slips(searches)
    if not sentences:  # the report names no cause
        return [*linked, *slips, *(replace(remark, family=Family.SLIP) for remark in remarks)]
    return [*linked, *remarks, *slips]


def _remarks_on(findings: Iterable[Finding]) -> list[Finding]:
    """Return the findings without a link, with the certain mistakes first."""
    remarks = []
    for finding in findings:
        if finding.link is Link.NONE and finding.observation and not finding.needs_restart:
            remarks.append(replace(finding, question="", table=()).after(REMARK))
    return sorted(remarks, key=lambda remark: not remark.is_other_mistake)


def _without_consequences(trial: AnyModel, searches: Sequence[Search]) -> Iterator[Finding]:
    """Yield each detector's first linked finding, unless it follows from an earlier one with no weaker link.

    One finding without a link may precede it.
    """
    explained = _Explained()
    exception = None
    missing_stage = functools.cache(lambda: _missing_stage(searches, trial))

    def linked(finding: Finding) -> Finding:
        link = link_of(finding, exception, trial)
        stage = missing_stage() if link is Link.POSSIBLE and finding.recorded and not exception else None
        return replace(finding, link=Link.NONE if stage and not may_block(finding, stage, trial) else link)

    for detector, findings in searches:
        if explained.hides(Link.PROVED, detector.kind, detector.family):
            continue
        unlinked, finding = _up_to_first_link(map(linked, findings), explained)
        is_news = unlinked and (finding is None or (unlinked.is_other_mistake and unlinked.kind != finding.kind))
        if unlinked and is_news and not explained.hides(Link.NONE, detector.kind, detector.family):
            yield unlinked
        # A detector may rely on earlier ones, so a consequence also hides its internal error.
        if finding is None or explained.hides(finding.link, detector.kind, detector.family):
            continue
        if finding.is_exception:
            exception = finding
        if finding.family is Family.STAGE and explained.hides(finding.link, Family.SYMPTOM):
            finding = replace(finding, observation="")  # an earlier cause says more, but the stage's facts may help
        yield finding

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


def _missing_stage(searches: Iterable[Search], trial: AnyModel) -> Finding | None:
    """If the test has waited in vain, return the first stage that has not happened."""
    error = trial.evidence.error
    if error is None or error.is_broken_rule or trial.evidence.failure not in WAITS:
        return None
    for detector, _ in searches:
        if detector.family is Family.STAGE and (stage := next(_run(detector, trial), None)):
            return stage if stage.observation and stage.family is Family.STAGE else None
    return None


def _up_to_first_link(findings: Iterator[Finding], explained: _Explained) -> tuple[Finding | None, Finding | None]:
    """Return a detector's first finding if it has no link, and its first one that may explain the failure."""
    unlinked = None
    for finding in islice(findings, MAX_UNLINKED):
        if explained.hides(finding.link, finding.kind):
            continue
        if finding.link is not Link.NONE:
            return unlinked, finding
        unlinked = unlinked or finding
    return unlinked, None


def _run[Model: AnyModel](detector: Detector[Model], trial: Model) -> Iterator[Finding]:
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


def _after_first_cause(context: Sequence[Finding], findings: Sequence[Finding]) -> list[Finding]:
    """Insert context, such as a stall, after the first finding that has a sentence."""
    position = next((n for n, finding in enumerate(findings, 1) if finding.observation), 1)
    return [*findings[:position], *context, *findings[position:]]


def _first_slips(searches: Iterable[Search]) -> list[Finding]:
    """Return the first slip of each kind, as a remark.

    A slip knows nothing of the trial, and may be harmless. So it hides no other finding, and it does not name the
    mistake by which failures are grouped.
    """
    slips: list[Finding] = []
    for detector, findings in searches:
        if detector.family is Family.SLIP:
            slips += [replace(slip, link=Link.NONE).after(REMARK) for slip in islice(findings, 1)]
    return slips
