"""Turn the findings of a lab's detectors into the lines that follow the message of a failure."""

from __future__ import annotations

import linecache
from collections.abc import Container, Iterable, Iterator, Sequence
from dataclasses import replace
from itertools import chain, islice
from typing import TypeVar

from labrpc.harness.wording import one_line
from labwatch.findings.examined_model import AnyModel
from labwatch.findings.explanation import Cause, Explanation, Mistake, no_cause, no_facts
from labwatch.findings.fact import Fact, first_facts, in_order_of_time
from labwatch.findings.finding import EXCEPTION, Detector, Family, Finding
from labwatch.findings.highlights import Highlight, find_highlights
from labwatch.findings.links import are_linked
from labwatch.findings.locate import functions_of, locate
from labwatch.findings.stalls import STALLED, explain_by_stall, list_stalled_lines
from labwatch.source import Line
from labwatch.source.lines import describe

UNRELATED = "perhaps unrelated"  # the preamble of a finding without a link to the failure
REMARK = "remark"  # the preamble of a slip

MAX_CAUSES = 3  # the slips follow them
MAX_CODE = 140  # characters of a quoted line
MAX_FUNCTIONS = 3  # that one cause names; more of them would point nowhere

Model = TypeVar("Model", bound=AnyModel)


def present(trial: Model, detectors: Sequence[Detector[Model]]) -> Explanation:
    """Explain a trial. An internal error costs only the cause or the facts in which it happens, and is reported."""
    of_trial = [detector for detector in detectors if detector.family is not Family.SLIP]
    found = list(without_consequences(trial, of_trial))
    findings = [finding for finding in found if finding.is_linked is not False]
    findings = _with_stalls(findings, trial)
    unrelated = [finding.after(UNRELATED) for finding in found if finding.is_linked is False]
    worded = [finding for finding in (*findings, *unrelated) if finding.observation]
    slips = _find_slips(trial, detectors)
    try:
        explanation = _facts_and_code(findings, trial)
        if not explanation.highlights:
            explanation = replace(explanation, highlights=find_highlights(slips[:1], (), trial))
    except Exception as e:
        explanation = Explanation((no_facts(e),))
    causes = []
    for finding in (*worded[:MAX_CAUSES], *slips):
        try:
            causes.append(Cause(finding, word(finding, trial), _briefly(finding, explanation.highlights, trial)))
        except Exception as e:
            causes.append(Cause(finding, no_cause(e)))
    return replace(explanation, found=tuple(causes), source=trial.evidence.source)


def _facts_and_code(findings: Sequence[Finding], trial: AnyModel) -> Explanation:
    """Return all of an explanation except its causes."""
    ranked_facts = _choose_facts(findings, trial)
    facts = in_order_of_time(ranked_facts)
    exceptions = list(filter(_is_exception, findings))
    others = chain(
        (finding for finding in findings if finding.observation),
        (finding for finding in findings if finding.quoted and finding.kind != EXCEPTION),
    )
    leading = [*exceptions, *islice(others, 1)]
    line = next((finding.blamed or finding.quoted for finding in leading), None)
    return Explanation(
        facts=tuple(map(str, facts)),
        facts_with_line=tuple(str(fact) for fact in facts if fact.stack),
        fact_ranks=tuple(map(ranked_facts.index, facts)),
        fact_code=tuple(_code_of(fact, trial) for fact in facts),
        code=quote(line, trial, str(line)) if line else "",
        highlights=find_highlights(leading, ranked_facts, trial),
        mistake=_name_mistake(findings, trial),
    )


def _code_of(fact: Fact, trial: AnyModel) -> str:
    return quote(fact.stack[0], trial) if fact.stack and not fact.has_code else ""


def _choose_facts(findings: Sequence[Finding], trial: AnyModel) -> list[Fact]:
    """Return the facts to show, the most telling one first. After a proved wrong step, these are only its own."""
    main = _main_finding(findings)
    if main and main.certainty == "proved" and any(locate(main, trial)):
        findings = [finding for finding in findings if finding is main or finding.kind in (STALLED, EXCEPTION)]
    headed = [fact for finding in findings for fact in finding.facts if fact.heading]
    facts = first_facts(chain(headed, (fact for finding in findings for fact in locate(finding, trial))))
    facts[1:] = sorted(facts[1:], key=lambda fact: not fact.has_code)  # a condition says why
    return facts


def _main_finding(findings: Iterable[Finding]) -> Finding | None:
    """Return the first finding that explains the failure."""
    return next((finding for finding in findings if finding.family not in (Family.CONTEXT, Family.HINT)), None)


def quote(line: Line, trial: AnyModel, place: str = "") -> str:
    """Return the code of a line behind its place, which by default is its number."""
    if not trial.evidence.source.has_file(line.file):  # an isolated server may name any file
        return ""
    linecache.checkcache(line.file)
    return f"{place or line.number} | {one_line(linecache.getline(line.file, line.number).strip(), MAX_CODE)}"


def _name_mistake(findings: Sequence[Finding], trial: AnyModel) -> Mistake:
    main = _main_finding(findings) or next((finding for finding in findings if finding.kind == STALLED), None)
    if main is None:
        return Mistake()
    lines = chain(
        [main.blamed, main.quoted],
        functions_of(main, trial),
        (fact.stack[0] for fact in locate(main, trial) if fact.stack),
    )
    line = next(filter(None, lines), None)
    return Mistake(main.kind, str(line) if line else "")


def _with_stalls(findings: Sequence[Finding], trial: AnyModel) -> list[Finding]:
    """Put a suspect stall before the findings. Without one, a list of the stalled lines follows them."""
    blamed = list(_run(Detector(lambda trial: explain_by_stall(trial, findings), STALLED, Family.CONTEXT), trial))
    if blamed:
        return [*blamed, *findings]
    return [*findings, *_run(Detector(list_stalled_lines, "stalled lines", Family.HINT), trial)]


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


def without_consequences(trial: Model, detectors: Iterable[Detector[Model]]) -> Iterator[Finding]:
    """Yield the first finding of each detector, unless it follows from an earlier one that is linked to the failure.

    A detector does not run if its whole kind or family is explained. An exception has its own line, to which a finding
    needs a link. After other failures, the detectors look only at the last phase or at the wrong result anyway.
    """
    explained: set[str | Family] = set()
    exception = None
    for detector in detectors:
        if not explained.isdisjoint((detector.kind, detector.family)):
            continue
        finding = next((found for found in _run(detector, trial) if found.kind not in explained), None)
        if finding is None:
            continue
        if _is_exception(finding):
            exception = finding
        if finding.family is Family.STAGE and Family.SYMPTOM in explained:
            finding = replace(finding, observation="")
        finding = _with_link(finding, exception, trial)
        yield finding
        if finding.is_linked is not False:
            if finding.observation:  # later facts should be about the servers that the user has just read about
                trial.named_servers += finding.servers
            explained |= finding.consequences if _has_happened(finding, trial) else {finding.kind}


def _is_exception(finding: Finding) -> bool:
    return finding.kind == EXCEPTION and finding.quoted is not None


def _with_link(finding: Finding, own: Finding | None, trial: AnyModel) -> Finding:
    """Say whether a finding is linked to the failure's `own` evidence, unless its detector has said so."""
    if trial.state and not _has_happened(finding, trial):
        return replace(finding, is_linked=False)
    if own is None or finding.is_linked is not None or finding.family is Family.CONTEXT:
        return finding
    return replace(finding, is_linked=are_linked(finding, own, trial))


def _run(detector: Detector[Model], trial: Model) -> Iterator[Finding]:
    try:
        yield from detector(trial)
    except Exception as e:
        yield Finding(no_cause(e), kind="internal error", family=Family.CONTEXT)


def _has_happened(finding: Finding, trial: AnyModel) -> bool:
    return finding.blamed is None or trial.evidence.source.has_run(finding.blamed)


def _briefly(finding: Finding, highlights: Iterable[Highlight], trial: AnyModel) -> str:
    """Word a finding for a report that has the failure's message above it, and the `highlights` below it."""
    phrases = [*finding.preamble, finding.observation]
    error = trial.evidence.error
    if error and error.message in phrases:
        rest = phrases[phrases.index(error.message) + 1 :]
        finding = replace(finding, preamble=tuple(rest), observation="")
    quoted = {(highlight.line.file, highlight.line.function) for highlight in highlights}
    return word(finding, trial, without=quoted).removeprefix("; ")


def word(finding: Finding, trial: AnyModel, without: Container[tuple[str, str]] = ()) -> str:
    """Say what was observed, ask the finding's question, and name the functions to look at.

    `without` has the files and names of functions to leave out.
    """
    text = ": ".join(filter(None, [*finding.preamble, finding.observation, finding.question]))
    if not _has_happened(finding, trial) and finding.family is not Family.SLIP:  # which is one in any case
        is_question = text.endswith("?")
        text = f"{text[:-1]}, and does that line run?" if is_question else f"{text}: does that line run?"
    places = [line for line in functions_of(finding, trial) if (line.file, line.function) not in without]
    if functions := describe(places[:MAX_FUNCTIONS]):
        text += f" See {functions}" if text.endswith("?") else f"; see {functions}"
    return text
