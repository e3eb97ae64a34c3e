"""Run a trial of a service in virtual time. A test with `controls_raft=True` gets the stand-in if that is possible."""

import functools
from collections.abc import Sequence
from dataclasses import replace
from warnings import WarningMessage

from labrun.guards.debugger_calls import is_at_prompt
from labrun.labs.service.harness.trial import ServiceTrial
from labrun.labs.service.stand_in.probe import FoundExtras, find_extras
from labrun.run.server_clocks import ServerClock
from labrun.run.trial_result import Observations, TrialResult
from labrun.run.trial_run import run_trial
from labrun.run.trial_settings import LabTest
from labrun.run.virtual_time import VirtualTimeRun
from labrun.solution import pinned_files
from labsim import World
from labwatch.wording import shown

__tracebackhide__ = True

ARGUMENT = "controls_raft"


class ServiceRun(VirtualTimeRun):
    """Runs a trial of lab 3 or 4. It adds the `extras` to its settings, so that a repetition takes the same Raft."""

    trial: ServiceTrial | None
    _controls_raft = False  # whether the test has asked for the stand-in

    def _attempt(self, test: LabTest) -> None:
        """If the service uses an extra that the probe has not seen, begin again on its own Raft."""
        if self.settings.extras is None and self._may_control_raft():
            self._keep(self._probe())  # now, because only one world can be open
        try:
            super()._attempt(test)
        except Exception:
            if not (self.trial and self.trial.uses_stand_in and self.trial.extra):
                raise
            self._keep(FoundExtras(self.trial.extra))
            self.seen = Observations()
        else:
            return
        super()._attempt(test)

    def rehearse(self, test: LabTest) -> None:
        """Find out whether the test can keep the stand-in, so that the user sees it begin only once."""
        if self._may_control_raft():
            rehearsal = replace(self.settings, is_hidden=True, window=None, sim_check=False, keep_journal=False)
            self._keep(run_trial(rehearsal, test).settings.extras)

    def _keep(self, extras: FoundExtras) -> None:
        self.settings = replace(self.settings, extras=extras)

    def _may_control_raft(self) -> bool:
        body, file = self.settings.body, self.settings.file
        return ARGUMENT in body.code if body else ARGUMENT.encode() in pinned_files.read(file)

    def _probe(self) -> FoundExtras:
        solutions, part = self.settings.solutions, self.settings.part
        if part not in solutions.probed:
            solutions.probed[part] = find_extras(solutions, part)
        extras: FoundExtras = solutions.probed[part]
        return extras

    def _prepare_trial(self, world: World, trial: ServiceTrial) -> None:
        trial.admits_stand_in = functools.partial(self._admits_stand_in, world, trial)
        trial.is_at_prompt = is_at_prompt
        trial.in_place_of_base = functools.partial(self._maker, self.settings.solutions.base.piece.entry_points[0])

    def _admits_stand_in(self, world: World, trial: ServiceTrial) -> bool:
        """Return whether the test gets the stand-in. Otherwise give it the clocks of the solution's own Raft."""
        extras = self.settings.extras or FoundExtras(f"the test's own file does not pass {ARGUMENT}")
        self._keep(extras)
        self._controls_raft = True
        trial.served_extras, trial.learns_extras = extras.served, extras.is_learning
        if extras.unserved:
            trial.new_clock = functools.partial(ServerClock, world.scheduler, self.settings.solutions)
            if self.rules:
                self.rules.ignore_timing()
        elif self.rules:  # they would have no messages to judge
            self.rules.stop_following()
            self.rules = None
        return not extras.unserved

    def _can_stall(self, path: str) -> bool:
        """A test that controls the Raft is about the last piece only."""
        return super()._can_stall(path) and not (
            self._controls_raft and path in self.settings.solutions.files_below_subject
        )

    def result(self, error: BaseException | None = None, caught: Sequence[WarningMessage] = ()) -> TrialResult:
        result = super().result(error, caught)
        if self._controls_raft and (reason := self.settings.extras.unserved):
            return replace(result, notes=[f"walks run on your own Raft, and so are slower, because {shown(reason)}"])
        if result.uses_stand_in and not self.settings.solutions.trusts_base:
            note = f"ran on a stand-in; for your Raft, remove {ARGUMENT}=True from the test"
            return replace(result, notes_on_failure=[note])
        return result
