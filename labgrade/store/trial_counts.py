"""How many trials of a test a submission needs, and the share of the test's points that they earn.

Each test has the policy's `trials`, and `confirm` further ones. All of them are isolated, and count alike.

The second release ran the `trials` in the submission's own process, where they could be forged. Only the `confirm`
trials were isolated, in a stage of their own, and gave the points. Its records stay when such a grading goes on. The
missing trials run isolated, so they also confirm the others; further ones run if there are still too few.
"""

from __future__ import annotations

from dataclasses import replace
from typing import NamedTuple

from labgrade.base.policy import Grading
from labgrade.store.trial_results import Graded, Tally
from labgrade.worker.run_folder import Key
from labrun.scoring import Counted


class TrialCounts(NamedTuple):
    """The trials of one test of a submission."""

    wanted: int
    missing: int  # trials without a record
    passed: int
    further: int  # those of the wanted trials that exceed the policy's `trials`
    further_passed: int
    share: float  # of the test's points, from 0 to 1


def trials_wanted(graded: Graded, test: str, g: Grading) -> int:
    """The number of trials that a test needs in the stage `trials`."""
    if not graded.unconfirmed:
        return g.all_trials
    keys = [key for key in graded.unconfirmed if key.test == test and key.trial < g.trials]
    failed = sum(graded.tally["trials"][key] == "failed" for key in keys)
    is_lost = failed > 0 if g.rule == "all" else failed == g.trials
    isolated = graded.tally["isolated"].of(test).known + g.trials - len(keys)
    return g.trials + (0 if is_lost else max(0, max(g.confirm, graded.former_confirm) - isolated))


def count_trials(graded: Graded, test: str, g: Grading) -> TrialCounts:
    wanted, tally = trials_wanted(graded, test, g), graded.tally["trials"]
    first, whole, former = tally.of(test, g.trials), tally.of(test, wanted), graded.tally["isolated"].of(test)
    share = g.scoring.share(whole)
    if graded.unconfirmed:
        keys = [key for trial in range(wanted) if (key := Key(test, trial)) not in graded.unconfirmed]
        new = Tally({key: tally[key] for key in keys if key in tally}).of(test)
        isolated = Counted(former.known + new.known, former.passed + new.passed, former.warned or new.warned)
        share = replace(g.scoring, trials=g.trials, confirm=former.known + len(keys)).share(first, isolated)
    passed = whole.passed + former.passed
    everything = wanted + former.known
    return TrialCounts(everything, wanted - whole.known, passed, everything - g.trials, passed - first.passed, share)
