"""Run trials again that a busy machine could not judge, or that a lost machine did not deliver.

A trial in real time ends with the cause `load` if the machine was too busy for a verdict. Its record does not count
(labgrade.store.trial_results), so the trial is still missing after a round over all trials, like a trial of a lost
worker of a cluster. Further rounds run the missing trials, with fewer of them side by side (Runner.max_blocks).
"""

from collections.abc import Callable

MAX_RETRIES = 5


def run_with_retries(run_missing_trials: Callable[[int], bool]) -> None:
    """Call a function with the number of each round, from 0 on, until it returns False because nothing was missing."""
    for retry in range(MAX_RETRIES + 1):
        if not run_missing_trials(retry):
            return
