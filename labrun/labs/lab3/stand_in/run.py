"""Run a trial of a service in virtual time. A test with `controls_raft=True` gets the stand-in if that is possible."""

from __future__ import annotations

import functools
from dataclasses import dataclass, field, replace

from labrpc.harness.config import Trial
from labrpc.harness.wording import shown
from labrun import pinned_files
from labrun.guards.debugger_calls import is_at_prompt
from labrun.labs.lab3.stand_in.probe import FoundExtras, find_extras
from labrun.trials.server_clocks import ServerClock
from labrun.trials.trial_run import Findings, LabTest
from labrun.trials.virtual_time import VirtualTimeRun
from labrun.trials.world_run import failure_of
from labsim import World

__tracebackhide__ = True

ARGUMENT = "controls_raft"


@dataclass(eq=False)
class ServiceRun(VirtualTimeRun):
    """Runs a trial of lab 3 or 4."""

    extras: FoundExtras | None = field(default=None, kw_only=True)  # None until a test needs the probe's result
    learns_extras: bool = field(default=False, kw_only=True)
    _controls_raft: bool = field(default=False, init=False)  # whether the test has asked for the stand-in

    def _attempt(self, test: LabTest) -> None:
        """If the service uses an extra that the probe has not seen, begin again on its own Raft."""
        if self.extras is None and self._may_control_raft():
            self.extras = self._probe()  # now, because only one world can be open
        try:
            super()._attempt(test)
        except Exception:
            if not (self.trial and self.trial.uses_stand_in and self.trial.extra):
                raise
            self.extras, self.findings = FoundExtras(self.trial.extra), Findings()
        else:
            return
        super()._attempt(test)

    def rehearse(self, test: LabTest) -> None:
        """Find out whether the test can keep the stand-in, so that the user sees it begin only once."""
        if self._may_control_raft():
            rehearsal = replace(self, out=lambda line: None, window=None, sim_check=False, keep_journal=False)
            failure_of(rehearsal, test)
            self.extras = rehearsal.extras

    def _may_control_raft(self) -> bool:
        return ARGUMENT in self.body.code if self.body else ARGUMENT.encode() in pinned_files.read(self.file)

    def _probe(self) -> FoundExtras:
        if self.part not in self.solutions.probed:
            self.solutions.probed[self.part] = find_extras(self.solutions, self.part)
        extras: FoundExtras = self.solutions.probed[self.part]
        return extras

    def _prepare_trial(self, world: World, trial: Trial) -> None:
        trial.admits_stand_in = functools.partial(self._admits_stand_in, world, trial)
        trial.is_at_prompt = is_at_prompt
        trial.in_place_of_base = functools.partial(self._maker, self.solutions.base.piece.entry_points[0])

    def _admits_stand_in(self, world: World, trial: Trial) -> bool:
        """Return whether the test gets the stand-in. Otherwise give it the clocks of the solution's own Raft."""
        self.extras = self.extras or FoundExtras(f"the test's own file does not pass {ARGUMENT}")
        self._controls_raft = True
        trial.served_extras, trial.learns_extras = self.extras.served, self.learns_extras
        if self.extras.unserved:
            trial.new_clock = functools.partial(ServerClock, world.scheduler, self.solutions)
            if self.rules:
                self.rules.ignore_timing()
        elif self.rules:  # they would have no messages to judge
            self.rules.stop_following()
            self.rules = None
        return not self.extras.unserved

    def _can_stall(self, path: str) -> bool:
        """A test that controls the Raft is about the last piece only."""
        return super()._can_stall(path) and not (self._controls_raft and path in self.solutions.files_below_subject)

    def notes(self, *, has_failed: bool) -> list[str]:
        if self._controls_raft and self.extras and self.extras.unserved:
            return [f"walks run on your own Raft, and so are slower, because {shown(self.extras.unserved)}"]
        if has_failed and self.uses_stand_in and not self.solutions.trusts_base:
            return [f"ran on a stand-in; for your Raft, remove {ARGUMENT}=True from the test"]
        return []
