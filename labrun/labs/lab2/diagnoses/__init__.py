"""Likely causes of a failed trial, found in its journal and in the solution's source.

    likely(Evidence(journal, source, ...))    # at most three messages, the most telling first

Each diagnosis is a generator that takes an index of the trial and yields messages, of which only the first one is
shown. `lab2` and `lab3` list the diagnoses in their order.

A message states what was observed in the trial, with servers and times. After the mark GUESS, it may go on with a
question or the functions to look at. That part is left out if the trial has a recording that shows the lines.
A diagnosis that needs something unknown, such as a field with another name than in the paper, yields nothing.
Nothing proves that the observation made the test fail, so the messages are called likely causes.
"""

from __future__ import annotations

from labrun.labs.lab2.diagnoses import leaders
from labrun.labs.lab2.diagnoses.common import finish, first_message
from labrun.labs.lab2.diagnoses.order import PITFALLS, likely_in_lab_2
from labrun.labs.lab2.model.trial_index import Evidence, TrialIndex

MAX_CAUSES = 3


def likely(evidence: Evidence) -> list[str]:
    return likely_causes(TrialIndex(evidence), with_guesses=True)


def likely_causes(trial: TrialIndex, *, with_guesses: bool) -> list[str]:
    """The messages for a trial. The guesses in them are for trials without facts (labwatch.facts)."""
    return [finish(message, with_guess=with_guesses) for message in _messages(trial)[:MAX_CAUSES]]


def is_explained_by_source(trial: TrialIndex) -> bool:
    """Whether a cause names a Python mistake with its line. Changes of fields would only show its consequences."""
    return not trial.evidence.journal.dropped and bool(first_message(PITFALLS, trial))


def _messages(trial: TrialIndex) -> list[str]:
    evidence = trial.evidence
    if not trial.n or evidence.journal.dropped:  # only a solution that floods the network causes so many events
        return first_message([leaders.too_many_heartbeats], trial)
    if evidence.service is None:
        return likely_in_lab_2(trial)
    from labrun.labs.lab3.diagnoses.order import (
        likely_in_lab_3,  # here, because lab 2 must work without the package kvraft
    )

    return likely_in_lab_3(trial, evidence.service)
