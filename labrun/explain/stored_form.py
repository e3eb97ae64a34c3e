"""Turn live findings, which refer to a trial's journal and recording, into stored ones, which have only text."""

from collections.abc import Sequence
from dataclasses import replace

from labrun.explain.excerpts import make_excerpts
from labrun.explain.sanitizing import sanitize_facts, stored
from labrun.record import cause_of, is_harm
from labrun.run.evidence import has_facts, line_at
from labrun.run.trial_result import TrialResult
from labrun.stored_finding import CALLS, NO_FAILURE, CallChain, ShownCode, StoredFinding, likely_cause
from labwatch.findings.examined_model import AnyModel
from labwatch.findings.fact import Fact, first_facts, in_order_of_time
from labwatch.findings.finding import LAST_SET, Finding, Stack, no_cause, no_facts
from labwatch.findings.highlights import Highlight, find_highlights, with_excerpts
from labwatch.findings.locate import facts_of_report, locate, main_finding, most_telling_line
from labwatch.findings.wording import code_at, quote, word, word_briefly
from labwatch.source import Line
from labwatch.wording import one_line, shown


def store_failure(findings: Sequence[Finding], lines: Sequence[Highlight], result: TrialResult) -> StoredFinding:
    """Return a failure with the name of its mistake, and with the facts, the code and the table of its report."""
    trial = result.model
    leading = with_excerpts(findings)
    linked = [*leading, *(finding for finding in findings if finding.kind == LAST_SET)]
    main_line = (leading[0].blamed or leading[0].quoted) if leading else None
    failure = _with_evidence(NO_FAILURE, facts_of_report(findings, trial), main_line, lines, linked, trial)

    kind, place = "", None
    if result.error is not None and cause_of(result.error) == "died":
        place = trial.evidence.error.line  # one line's exception is one mistake, whatever has led to it
        kind = "exception" if place else ""
    elif main := main_finding(findings):
        kind, place = main.kind, most_telling_line(main, trial)
    failure = replace(failure, kind=shown(kind), place=shown(str(place or "")))
    history = None
    if result.error is not None and is_harm(result.error):
        history = result.settings.tools.diagnostics().harm_history(trial)
        failure = replace(failure, requirement=trial.requirement_against(kind))
    if history:
        rows = sanitize_facts(_aligned(history.rows), trial.evidence.journal)
        failure = replace(failure, history=(history.caption, *rows), period=history.period)
    elif with_table := next((finding for finding in findings if finding.table), None):
        failure = replace(failure, table=_aligned(with_table.table), caption=with_table.caption)
    reason = _why_facts_are_missing(result)
    return failure.with_note(reason) if reason else failure


def store_causes(findings: Sequence[Finding], lines: Sequence[Highlight], trial: AnyModel) -> tuple[StoredFinding, ...]:
    """Return the findings that have a sentence. An internal error costs only the sentence in which it happens."""
    causes = []
    for finding in findings:
        if not finding.observation:
            continue
        try:
            texts = [word(finding, trial), word_briefly(finding, lines, trial)]
        except Exception as e:
            texts = [no_cause(e)] * 2
        text, brief = sanitize_facts(texts, trial.evidence.journal)  # a cause may quote a change
        causes.append(replace(stored(finding, text, "diagnosis"), brief=brief))
    return tuple(causes)


def store_wrong_step(finding: Finding, trial: AnyModel) -> StoredFinding:
    """Return a finding of --inspect, which has its own facts and code."""
    step = stored(finding, word(finding, trial), "inspection")
    facts = first_facts(locate(finding, trial))
    return _with_evidence(step, facts, finding.blamed, find_highlights([finding], trial), [finding], trial)


def store_race(result: TrialResult) -> tuple[StoredFinding, tuple[StoredFinding]]:
    """Return a data race as a failure and its cause. The test has passed, so detectors would find another mistake."""
    race, source = result.seen.races[0], result.source
    lines = []
    for access in race.accesses():
        line = line_at(access.place, source)
        if not source.has_file(line.file):  # an isolated server may name any file
            continue
        action = "write" if access.is_write else "read"
        locks = " and ".join(access.locks) or "no lock"
        lines.append(Highlight(line, note=shown(f"{action}, holding {locks}"), is_reached=True))

    field, _, _ = race.variable.partition("[")  # each trial may meet another of its elements, as in "Raft.queues[2]"
    excerpts = make_excerpts(lines, source, result.journal) if result.journal else ()
    failure = replace(
        NO_FAILURE,
        kind=shown(f"data race on {field}"),
        place=shown(str(lines[0].line)) if lines else "",
        shown_code=ShownCode(excerpts) if excerpts else None,
    )
    return failure, (likely_cause(shown(race.advice())),)


def _with_evidence(
    finding: StoredFinding,
    ranked: Sequence[Fact],
    main_line: Line | None,
    lines: Sequence[Highlight],
    findings: Sequence[Finding],
    trial: AnyModel,
) -> StoredFinding:
    """Add the code of some lines, the stack and the notes of some findings, and facts, the most telling one first."""
    journal = trial.evidence.journal
    facts = in_order_of_time(ranked)
    excerpts = make_excerpts(lines, trial.evidence.source, journal, trial.evidence.recording)
    chain = next((_chain_of(each.stack, trial) for each in findings if each.stack), None)
    notes = sanitize_facts((note for each in findings for note in each.notes), journal)
    loose_facts = sanitize_facts((str(fact) for fact in facts if not fact.stack), journal)
    return replace(
        finding,
        facts=sanitize_facts(map(str, facts), journal),
        fact_ranks=tuple(map(ranked.index, facts)),
        fact_code=tuple(shown(quote(f.stack[0], trial)) if f.stack and not f.has_code else "" for f in facts),
        code=shown(quote(main_line, trial, str(main_line))) if main_line else "",
        shown_code=ShownCode(excerpts, loose_facts, chain, notes) if excerpts or chain or notes else None,
    )


def _chain_of(stack: Stack, trial: AnyModel) -> CallChain | None:
    """A single call needs no chain, because it has an excerpt."""
    lines = [line for line in stack.lines if line.file not in trial.evidence.references]
    if len(lines) < 2 or not stack.is_whole:
        return None
    calls = tuple((one_line(f"{line} in {line.function}"), code_at(line)) for line in reversed(lines))
    (values,) = sanitize_facts([stack.values], trial.evidence.journal)
    return CallChain(f"{CALLS} that led to {stack.end}", calls, values)


def _why_facts_are_missing(result: TrialResult) -> str:
    """Return a sentence if the attempt to record the trial has gone wrong, or else ""."""
    if result.recording and result.recording.error and has_facts(result.error):
        return shown(no_facts(result.recording.error))
    return ""


def _aligned(rows: Sequence[Sequence[str]]) -> tuple[str, ...]:
    widths = [max(map(len, column)) for column in zip(*rows, strict=True)]
    return tuple("  ".join(map(str.ljust, row, widths)).rstrip() for row in rows)
