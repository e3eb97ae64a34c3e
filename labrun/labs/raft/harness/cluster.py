"""The part of a Config that the scenarios of all labs with a Raft use."""

import functools

from labrun.harness.cluster import SupervisedCluster
from labrun.harness.trial import SupervisedTrial
from labrun.labs.raft.harness.crashes import Crashes
from labrun.labs.raft.harness.delays import Delays

__tracebackhide__ = True  # a failure points at the line of the lab test, not in here


class ScenarioCluster(SupervisedCluster):
    """A Cluster whose `delays` can hold, drop and delay messages."""

    _callers = (*SupervisedCluster._callers, "raft.config", "raft._harness.observed_raft")

    def __init__(self, trial: SupervisedTrial, n: int) -> None:
        super().__init__(trial, n)
        self.delays = Delays(self.net, self._routes, self._note, self._observer, trial.seed)

    @functools.cached_property
    def crashes(self) -> Crashes:
        """Crashes that an event triggers."""
        return Crashes(self, self.delays)

    def _release_threads(self) -> None:
        self.delays.close()
