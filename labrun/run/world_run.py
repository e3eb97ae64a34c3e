"""The base of the trials whose test and harness run in a simulated world: in virtual time, or with isolated servers."""

from collections.abc import Callable
from operator import attrgetter
from typing import Any

from labrpc.harness.config import TIMED_OUT, Config
from labrpc.harness.failures import LabFailure
from labrun.guards.protected_files import limit_hidden_files
from labrun.run.trial_run import TrialRun
from labrun.run.trial_settings import LabTest
from labsim import World
from labwatch import Journal
from labwatch.journal import RING

__tracebackhide__ = True


class WorldRun(TrialRun):
    """Runs a trial in a simulated world."""

    def run(self, test: LabTest) -> None:
        limit_hidden_files()
        super().run(test)

    def _start_journal(self, world: World) -> Journal | None:
        """Create the journal, if it is kept or if the paper's rules need it."""
        if not self.settings.keep_journal and self.settings.paper == "off":
            return None
        journal = self._new_journal(world)
        self.journal = journal if self.settings.keep_journal else None
        self.follow_rules(journal)
        return journal

    def _new_journal(self, world: World) -> Journal:
        return Journal(world.now, RING if self.settings.keep_journal else 0)

    def _load_test(self, world: World, test: LabTest) -> Callable[[Callable[..., Config]], object]:
        """Load the test function into the world."""
        owner: Any = world.load(self.settings.file.stem, self.settings.file)
        if test.instance is not None:
            class_name, attributes = test.instance
            owner = attrgetter(class_name)(owner)()
            vars(owner).update(attributes)
        function = getattr(owner, self.settings.test)
        return lambda make_config: function(make_config=make_config, **test.fixtures)

    def _out_of_time(self, threads: str) -> LabFailure:
        """Return the failure of a world that has reached its time limit."""
        return LabFailure(TIMED_OUT, threads, kind="no progress")
