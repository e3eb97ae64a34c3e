"""One lab test whose servers run in their own processes, in virtual time or in real time.

All trials of a session share a launcher for each kind of time, which `close` ends.
"""

import os
import sys
from collections.abc import Iterator
from contextlib import contextmanager, nullcontext
from dataclasses import replace
from typing import Any

import msgspec

from labrpc.harness.config import TIME_LIMIT, Config
from labrun import HOME, LAB
from labrun.guards.refused_calls import replaced
from labrun.installation.lab_files import ATTACHED
from labrun.run.busy_machine import blamed_on_busy_machine
from labrun.run.isolated.judge.clock import JudgeClock
from labrun.run.isolated.judge.judge import Judge, JudgeTools
from labrun.run.isolated.judge.launcher import Launcher, Start
from labrun.run.isolated.judge.real_clock import RealClock
from labrun.run.isolated.judge.shared_clock import SharedClock
from labrun.run.isolated.protocol.processor import one_core
from labrun.run.isolated.protocol.turns import LoadSolution
from labrun.run.rewritten_asserts import rewriting_asserts
from labrun.run.simulated_world import WAKEUPS, observe_encoding
from labrun.run.trial_settings import LabTest
from labrun.run.world_run import WorldRun
from labrun.solution import pinned_files
from labsim import Endless, World
from labsim.modules.importer import Compiler
from labsim.race.report import group_by_line
from labsim.scheduler.core import NO_LATENCY, Scheduler
from labwatch import Journal

__tracebackhide__ = True


_launchers: dict[bool, Launcher] = {}  # by whether they are for virtual time


def _launcher(*, virtual: bool) -> Launcher:
    if virtual not in _launchers:
        _launchers[virtual] = Launcher(virtual=virtual)
    return _launchers[virtual]


def start_fork_servers_with(start: Start) -> None:
    """Let a function start the fork servers of this session, such as in a sandbox. Call this before the first trial."""
    for virtual in (False, True):
        _launchers[virtual] = Launcher(virtual=virtual, start=start)


def close() -> None:
    """End what the session's trials have shared."""
    while _launchers:
        _launchers.popitem()[1].close()


class IsolatedRun(WorldRun):
    """Runs a trial with a process for each server, in virtual time."""

    judge: Judge | None = None  # while its servers run
    _observer: Journal | None = None

    def execute(self, test: LabTest) -> None:
        """Run the test. Raises what the test raises."""
        try:
            with self.world(rewriting_asserts(test.rewritten)) as world:

                def make_config(*args: Any, **kwargs: Any) -> Config:  # pytest shows its name
                    return self.make_config(world, *args, **kwargs)

                world.run(self._load_test(world, test), make_config)
                if self.judge is not None:
                    self.judge.check_passed_trial()
        except Endless as e:
            raise self._out_of_time(str(e)) from None

    @contextmanager
    def world(self, compiler: Compiler | None = None) -> Iterator[World]:
        """The judge's world. At the end, all processes are ended."""
        wakeups = WAKEUPS if self.settings.sim else NO_LATENCY
        fresh = [*LAB, self.settings.file.parent]
        world = World(
            self.settings.streams,
            fresh=fresh,
            subpackages=ATTACHED,
            keep=self.settings.harness,
            limit=TIME_LIMIT,
            wakeups=wakeups,
            compiler=compiler,
        )
        self._observer = self._start_journal(world)
        with replaced(sys, "path", [str(HOME), *sys.path]), self._processes(), world:
            if self.settings.sim:
                observe_encoding(world)
            try:
                yield world
            finally:
                if self.judge is not None:
                    self.judge.close()
                    self._keep_observations(self.judge)
                self.judge = self._observer = None  # pytest keeps this object

    def make_config(self, world: World, *args: Any, **kwargs: Any) -> Config:
        """Start the servers."""
        trial = self.settings.streams, self.out, self._observer
        self.judge = self._judge_class(world, self._clock, self._begin.load, self.settings.lab.harness, *trial)
        self.trial = self.judge.trial
        config: Config = self.judge.trial.make_config(*args, **kwargs)
        self.watch_for_harm(config, self._observer, world.import_module("threading"))
        world.scheduler.set_limit(TIME_LIMIT)
        return config

    @property
    def _judge_class(self) -> type[Judge]:
        return self.settings.tools.judge() if isinstance(self.settings.tools, JudgeTools) else Judge

    @contextmanager
    def _processes(self) -> Iterator[None]:
        """Prepare for starting server processes. In virtual time, they share a processor core with the judge."""
        self._begin = LoadSolution(
            os.fsencode(os.getcwd()),
            msgspec.structs.replace(
                self._judge_class.load(self.settings.solutions), is_repetition=self.settings.is_hidden
            ),
            now=0,
            schedule=self.settings.schedule,
            race_share=self.settings.race_share,
            test=os.fsencode(self.settings.file),
            evidence=self.settings.keep_journal,
        )
        launcher = _launcher(virtual=self.settings.sim)
        pinned = {os.fsencode(path): content for path, content in pinned_files.PINNED.items()}
        launcher.prepare(msgspec.structs.replace(self._begin, pinned=pinned))
        with one_core() if self.settings.sim else nullcontext(-1) as launcher.core, launcher.blamed_for_failure():
            yield

    def _clock(self, scheduler: Scheduler) -> JudgeClock:
        return SharedClock(scheduler, _launcher(virtual=True), self._begin)

    def _keep_observations(self, judge: Judge) -> None:
        self.seen.races = group_by_line(judge.reports.races)
        self.seen.busy_loop = judge.reports.busy_loop
        self.seen.self_deadlocks = judge.reports.self_deadlocks
        self.seen.locked_call = judge.reports.locked_call
        self.seen.reads_outside_api = tuple(judge.reads.found.values())


class RealTimeIsolatedRun(IsolatedRun):
    """An IsolatedRun in real time. It always keeps its journal, because it cannot be repeated."""

    def execute(self, test: LabTest) -> None:
        """Run the test. Raises what the test raises, and TooBusy if it failed and the machine may be the reason."""
        self.settings = replace(self.settings, keep_journal=True)
        with blamed_on_busy_machine(self):
            super().execute(test)

    def _clock(self, scheduler: Scheduler) -> JudgeClock:
        clock = RealClock(scheduler, _launcher(virtual=False))
        self.seen.standstills = clock.standstills
        return clock
