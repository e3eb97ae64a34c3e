"""Explain a failure on real threads with the facts of a trial in virtual time, which can be recorded."""

from __future__ import annotations

import time
from collections.abc import Iterable
from dataclasses import replace

from labrpc.harness.failures import kind_of
from labrun.record import cause_of, message_of, without_numbers
from labrun.trials.evidence import explain
from labrun.trials.trial_run import LabTest, TrialRun
from labrun.trials.world_trial import failure_of
from labrun.watchers.rule_check import PaperBroken
from labwatch.findings.explanation import Explanation

SECONDS = 3.0  # of processor time, after which no further trial begins


def symptom_of(error: BaseException) -> str:
    """Return a text that is equal for tests that fail in the same way."""
    kind = error.broken[0].rule if isinstance(error, PaperBroken) else kind_of(error)
    return f"{cause_of(error)}, {kind or without_numbers(message_of(error))}"


def with_facts_of_similar(
    found: Explanation, error: BaseException, test: LabTest, trials: Iterable[TrialRun]
) -> Explanation:
    """Run `trials` until one fails like `error`, and add its facts to the explanation of `error`."""
    end = time.thread_time() + SECONDS
    for trial in trials:
        failure = failure_of(trial, test)
        if failure is not None and symptom_of(failure) == symptom_of(error):
            trial.record_changes(test, failure)
            return _combined(found, explain(trial, (), failure), trial.seed) if trial.is_repeatable else found
        if time.thread_time() > end:
            break
    return found


def _combined(found: Explanation, other: Explanation, seed: int) -> Explanation:
    """A recording may show a cause that the journal alone does not show. It comes first if only it blames a line."""
    both = replace(found, facts=other.facts, fact_ranks=other.fact_ranks, fact_code=other.fact_code, fact_seed=seed)
    if not other.kinds or other.kinds[0] in found.kinds:
        return both
    cause = f"in another run, in virtual time: {other.causes[0]}"
    if other.code and not found.code:
        return replace(both, causes=(cause, *found.causes), code=other.code)
    return replace(both, causes=(*found.causes, cause))
