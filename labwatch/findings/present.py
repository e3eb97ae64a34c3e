"""Turn the findings of a lab's detectors into the lines that follow the message of a failure."""

from __future__ import annotations

import linecache
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import replace
from itertools import chain
from typing import TypeVar

from labrpc.harness.wording import one_line
from labwatch.findings.examined_trial import AnyTrial
from labwatch.findings.explanation import Cause, Explanation, Mistake, no_cause, no_facts
from labwatch.findings.fact import Fact, first_facts, in_order_of_time
from labwatch.findings.finding import Detector, Family, Finding
from labwatch.findings.leads import find_leads
from labwatch.findings.locate import functions_of, locate
from labwatch.findings.stalls import STALLED, explain_by_stall
from labwatch.source import Line
from labwatch.source.lines import describe

MAX_CAUSES = 3
MAX_CODE = 140  # characters of a quoted line
MAX_FUNCTIONS = 3  # that one cause names; more of them would point nowhere

Trial = TypeVar("Trial", bound=AnyTrial)


def present(trial: Trial, detectors: Iterable[Detector[Trial]]) -> Explanation:
    """Explain a trial. An internal error costs only the cause or the facts in which it happens, and is reported."""
    findings = list(without_consequences(trial, detectors))
    findings[:0] = _run(Detector(lambda trial: explain_by_stall(trial, findings), STALLED, Family.CONTEXT), trial)
    shown = [finding for finding in findings if finding.observation][:MAX_CAUSES]
    try:
        explanation = _facts_and_code(findings, shown, trial)
    except Exception as e:
        explanation = Explanation((no_facts(e),))
    causes = []
    for finding in shown:
        try:
            causes.append(Cause(finding, word(finding, trial), _without_message(finding, trial)))
        except Exception as e:
            causes.append(Cause(finding, no_cause(e)))
    return replace(explanation, found=tuple(causes))


def _facts_and_code(findings: Sequence[Finding], causes: Sequence[Finding], trial: AnyTrial) -> Explanation:
    """Return all of an explanation except its causes. `causes` are the findings that it will word."""
    ranked_facts = _choose_facts(findings, trial)
    facts = in_order_of_time(ranked_facts)
    error = trial.evidence.error
    raised = [finding for finding in findings if error and error.line and finding.quoted == error.line]
    about_a_line = [finding for finding in causes[:1] if finding.blamed or finding.quoted or any(finding.lines)]
    leading = next(chain(about_a_line, raised, causes, (finding for finding in findings if finding.quoted)), None)
    line = leading and (leading.blamed or leading.quoted)
    return Explanation(
        facts=tuple(map(str, facts)),
        facts_with_line=tuple(str(fact) for fact in facts if fact.stack),
        fact_ranks=tuple(map(ranked_facts.index, facts)),
        fact_code=tuple(_code_of(fact, trial) for fact in facts),
        code=quote(line, trial, str(line)) if line else "",
        leads=find_leads(leading, ranked_facts, trial),
        mistake=_name_mistake(findings, trial),
    )


def _code_of(fact: Fact, trial: AnyTrial) -> str:
    return quote(fact.stack[0], trial) if fact.stack and not fact.has_code else ""


def _choose_facts(findings: Sequence[Finding], trial: AnyTrial) -> list[Fact]:
    """Return the facts to show, the most telling one first. After a proved wrong step, these are only its own."""
    main = _main_finding(findings)
    if main and main.certainty == "proved" and any(locate(main, trial)):
        findings = [finding for finding in findings if finding is main or finding.kind == STALLED]
    headed = [fact for finding in findings for fact in finding.facts if fact.heading]
    facts = first_facts(chain(headed, (fact for finding in findings for fact in locate(finding, trial))))
    facts[1:] = sorted(facts[1:], key=lambda fact: not fact.has_code)  # a condition says why
    return facts


def _main_finding(findings: Iterable[Finding]) -> Finding | None:
    """Return the first finding that explains the failure."""
    return next((finding for finding in findings if finding.family not in (Family.CONTEXT, Family.HINT)), None)


def quote(line: Line, trial: AnyTrial, place: str = "") -> str:
    """Return the code of a line behind its place, which by default is its number."""
    if not trial.evidence.source.has_file(line.file):  # an isolated server may name any file
        return ""
    linecache.checkcache(line.file)
    return f"{place or line.number} | {one_line(linecache.getline(line.file, line.number).strip(), MAX_CODE)}"


def _name_mistake(findings: Sequence[Finding], trial: AnyTrial) -> Mistake:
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


def without_consequences(trial: Trial, detectors: Iterable[Detector[Trial]]) -> Iterator[Finding]:
    """Yield the first finding of each detector, unless it follows from an earlier one.

    A detector does not run if its whole kind or family is explained.
    """
    explained: set[str | Family] = set()
    for detector in detectors:
        if explained.isdisjoint((detector.kind, detector.family)):
            finding = next((found for found in _run(detector, trial) if found.kind not in explained), None)
            if finding is not None:
                if finding.family is Family.STAGE and Family.SYMPTOM in explained:
                    finding = replace(finding, observation="")
                yield finding
                if finding.observation:  # later facts should be about the servers that the user has just read about
                    trial.named_servers += finding.servers
                explained |= finding.consequences if _has_happened(finding, trial) else {finding.kind}


def _run(detector: Detector[Trial], trial: Trial) -> Iterator[Finding]:
    try:
        yield from detector(trial)
    except Exception as e:
        yield Finding(no_cause(e), kind="internal error", family=Family.CONTEXT)


def _has_happened(finding: Finding, trial: AnyTrial) -> bool:
    return finding.blamed is None or trial.evidence.source.has_run(finding.blamed)


def _without_message(finding: Finding, trial: AnyTrial) -> str | None:
    """Word the rest of a finding whose first phrases are the failure's message. Return None for any other finding."""
    phrases = [*finding.preamble, finding.observation]
    error = trial.evidence.error
    if error is None or error.message not in phrases:
        return None
    rest = phrases[phrases.index(error.message) + 1 :]
    return word(replace(finding, preamble=tuple(rest), observation=""), trial).removeprefix("; ")


def word(finding: Finding, trial: AnyTrial) -> str:
    """Say what was observed, ask the finding's question, and name the functions to look at."""
    text = ": ".join(filter(None, [*finding.preamble, finding.observation, finding.question]))
    if not _has_happened(finding, trial):
        is_question = text.endswith("?")
        text = f"{text[:-1]}, and does that line run?" if is_question else f"{text}: does that line run?"
    if functions := describe(functions_of(finding, trial)[:MAX_FUNCTIONS]):
        text += f" See {functions}" if text.endswith("?") else f"; see {functions}"
    return text
