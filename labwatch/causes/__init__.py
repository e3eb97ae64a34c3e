"""Likely causes of a failed trial, found in its journal and in the solution's source.

    likely(Evidence(journal, source, ...))    # at most three messages, the most telling first

Each diagnosis is a generator that takes an index of the trial and yields messages, of which only the first one is
shown. `lab2` and `lab3` list the diagnoses in their order.

A message states what was observed in the trial, with servers and times, and the line of the solution to look at.
A diagnosis that needs something unknown, such as a field with another name than in the paper, yields nothing.
Nothing proves that the observation made the test fail, so the messages are called likely causes.
"""

from __future__ import annotations

from labwatch.causes.common import first_message
from labwatch.causes.lab2 import leaders
from labwatch.causes.lab2.order import likely_in_lab_2
from labwatch.views.trial_index import Evidence, TrialIndex

MAX_CAUSES = 3


def likely(evidence: Evidence) -> list[str]:
    trial = TrialIndex(evidence)
    if not trial.n or evidence.journal.dropped:  # only a solution that floods the network causes so many events
        return first_message([leaders.too_many_heartbeats], trial)
    if evidence.service is None:
        return likely_in_lab_2(trial)[:MAX_CAUSES]
    from labwatch.causes.lab3.order import likely_in_lab_3  # here, because lab 2 must work without the package kvraft

    return likely_in_lab_3(trial, evidence.service)[:MAX_CAUSES]
