"""Run one trial of a lab test in virtual time.

The test, the harness and the solution are loaded into a simulated world (labsim). The lab's limit of two minutes counts
virtual time.

`simulate` creates the world, attaches the watchers to its scheduler, and runs the test. The solution is loaded only
when the test calls `make_config`. If the settings have a `window`, `_recorded` also records the changes of fields.

The *base* is the piece on which the others build: the Raft below a service.
"""

import functools
import json
import os
import pickle
import subprocess
import sys
import traceback
import warnings
from collections.abc import Callable, Iterator, Sequence
from contextlib import ExitStack, contextmanager
from dataclasses import replace
from pathlib import Path
from types import FrameType, TracebackType
from typing import Any

from labrpc.harness.config import TIME_LIMIT, Config
from labrpc.harness.failures import LabFailure
from labrun import HOME, LAB
from labrun.guards.integrity import SavedAttributes, refuse_changes
from labrun.guards.output_capture import OutputCapture
from labrun.guards.refused_calls import exit_refused, replaced
from labrun.installation.description import EntryPoint
from labrun.installation.lab_files import ATTACHED
from labrun.record import cause_of
from labrun.run.floods import FloodWatch
from labrun.run.hiding import no_output
from labrun.run.rewritten_asserts import rewriting_asserts
from labrun.run.simulated_world import (
    STATELESS,
    SWITCH,
    WAKEUPS,
    Watched,
    load_solution,
    observe_encoding,
    server_of,
    stacks_of,
)
from labrun.run.stalls import SimulatedStalls
from labrun.run.trial_result import Length, TrialResult
from labrun.run.trial_run import Out, new_run
from labrun.run.trial_settings import LabTest, TrialSettings
from labrun.run.watchers.busy_loops import loop_of_thread
from labrun.run.watchers.hang_watchdog import PATIENCE, calls_into, hanging_call
from labrun.run.watchers.locked_calls import LockedCalls
from labrun.run.watchers.locked_sleeps import LockedSleeps
from labrun.run.watchers.thread_storms import ThreadStorm
from labrun.run.world_run import WorldRun
from labrun.solution import pinned_files
from labrun.solution.load import importable
from labsim import Endless, Patience, Stuck, World
from labsim.scheduler.core import MAIN_THREAD
from labsim.scheduler.thread_dump import ThreadState
from labsim.scheduler.wait_sampler import WaitSampler
from labsim.trace import Event, compare
from labwatch import Journal
from labwatch.stacks.thread_report import describe_hang, describe_thread, list_threads
from labwatch.stacks.threads import ThreadFacts, function_of
lazy from labrun.run.trial_recorder import TrialRecorder
lazy from labsim.race.report import group_by_line
lazy from labwatch.state.recording import Recording

__tracebackhide__ = True


class VirtualTimeRun(WorldRun):
    """Runs a trial in virtual time."""

    def __init__(self, settings: TrialSettings, out: Out) -> None:
        super().__init__(replace(settings, keep_journal=True) if settings.window else settings, out)
        self.stalls: SimulatedStalls | None = None
        self.events: list[Event] = []  # of the scheduler, with `sim_check`
        self._recording: Recording | None = None
        self._recorder: TrialRecorder | None = None
        self._storm: ThreadStorm | None = None  # while the world is open
        self._length = Length()
        self._threads: Sequence[ThreadFacts] = ()  # at the moment when the world failed

    def result(self, error: BaseException | None = None, caught: Sequence[warnings.WarningMessage] = ()) -> TrialResult:
        result = super().result(error, caught)
        return replace(result, recording=self._recording, stalls=self.stalls, length=self._length)

    def execute(self, test: LabTest) -> None:
        try:
            self._attempt(test)
        except Exception:
            self._check_repeatable(test)
            raise
        self._check_repeatable(test)

    def _attempt(self, test: LabTest) -> None:
        with self._recorded():
            self.simulate(test, trace=self.settings.sim_check)

    def _prepare_trial(self, world: World, trial: Any) -> None:
        """Let a lab's subclass set up the harness's trial before the test makes its servers."""

    def _load_test(self, world: World, test: LabTest) -> Callable[[Callable[..., Config]], object]:
        return (
            functools.partial(self.settings.body.run, self) if self.settings.body else super()._load_test(world, test)
        )

    @contextmanager
    def _recorded(self) -> Iterator[None]:
        """With a `window`, record the changes of fields, and keep the journal that they refer to."""
        if self.settings.window is None:
            yield
            return

        references = self.settings.solutions.reference_files()
        since, until, only_changes, omits_base, shortens = self.settings.window
        is_recorded = self._is_above_base if omits_base else self._is_recorded
        source = TrialResult(self.settings).source
        self._recorder = recorder = TrialRecorder(source, is_recorded, references, since, until, only_changes)
        recorder.checks_borrowed, recorder.shortens = omits_base, shortens
        try:
            yield
        finally:
            error = sys.exception()  # a failure of the lab may have passed through the solution, too
            self._recording = recorder.finish(error if error is not None and cause_of(error) == "died" else None)
            self._recorder = None

    def _is_recorded(self, path: str) -> bool:
        """Whether a file belongs to a solution, or to a reference solution, on which a solution may be based."""
        references = (
            self.settings.lab.home / file.reference for piece in self.settings.lab.pieces for file in piece.files
        )
        return Watched(self.settings.solutions, self.settings.file)(path) or Path(path) in references

    def _is_above_base(self, path: str) -> bool:
        """Like `_is_recorded`, but without the files that only the base needs."""
        references = [self.settings.lab.home / file.reference for file in self.settings.solutions.base.piece.files]
        is_of_base = path in self.settings.solutions.files_only_of_base or Path(path) in references
        return self._is_recorded(path) and not is_of_base

    def _can_stall(self, path: str) -> bool:
        """Whether a file's lines can stall. The reference Raft below a user's service has no mistake to find."""
        is_trusted = self.settings.solutions.trusts_base and self.settings.solutions.base.owns(path)
        return self._is_recorded(path) and not (is_trusted or self.settings.ignores_stalls)

    def _new_journal(self, world: World) -> Journal:
        return self._recorder.begin(world) if self._recorder else super()._new_journal(world)

    def _maker(self, entry: EntryPoint, make: Callable[..., Any]) -> Callable[..., Any]:
        return self._recorder.follow(entry, make, self.settings.tools) if self._recorder else make

    def _new_world(self, test: LabTest, trace: bool) -> World:
        s = self.settings
        world = World(
            s.streams,  # the seed
            fresh=[*LAB, s.file.parent, *s.solutions.folders],
            subpackages=ATTACHED,
            keep=s.harness,
            stateless=STATELESS,
            sources=pinned_files.PINNED,
            limit=TIME_LIMIT,
            patience=Patience(PATIENCE, calls_into(s.solutions, s.file), all_threads=True),
            schedule=s.schedule,
            switch=SWITCH[s.schedule],
            wakeups=WAKEUPS,
            watch=Watched(s.solutions, s.file) if s.race_share is not None else None,
            share=s.race_share or 0.0,
            describe=server_of,
            report=lambda threads: self._examine_threads(threads, world.now()),
            trace=trace,
            compiler=rewriting_asserts(test.rewritten, self._recorder.compile if self._recorder else s.compiler),
            on_waits=self._recorder.note_waits if self._recorder and not self._recorder.only_changes else None,
        )
        return world

    def simulate(self, test: LabTest, *, trace: bool) -> None:
        """Run the test. With `trace`, keep the world's events. Raises what the test raises, and SimulationError."""
        s = self.settings
        world = self._new_world(test, trace)
        world.scheduler.on_busy = self._note_busy_loop
        sleeps = LockedSleeps(s.is_own)
        world.scheduler.on_sleeping_holder = sleeps.examine
        world.scheduler.is_examining = lambda frame: frame.f_code.co_qualname == "SupervisedTrial.examine_threads"
        self._storm = ThreadStorm(world.scheduler.threads, s.is_own)
        world.scheduler.on_start = self._storm.note_start  # a recorder replaces it

        harness = SavedAttributes([])
        journal = self._start_journal(world)
        calls = LockedCalls(s.solutions.reference_files)
        if self.journal is not None:
            self.journal.calls.append(calls.examine)
        context = ExitStack()
        context.enter_context(replaced(sys, "excepthook", _warn_of_crash))
        context.enter_context(exit_refused(lambda: self.trial))  # also in repetitions and hunts

        def make_config(*args: Any, **kwargs: Any) -> Config:
            nonlocal harness
            get_ident = world.import_module("threading").get_ident
            out = context.enter_context(OutputCapture(self.journal, get_ident)).reinstall_after(self.out)
            harness = SavedAttributes(map(world.import_module, s.harness))
            load = functools.partial(load_solution, world)
            self.trial = trial = self._make_trial(load, world.import_module, out, journal)
            trial.stalls = self.stalls = SimulatedStalls(world, journal, self._can_stall, s.streams, out)
            self.stalls.ignored = s.ignored_stalls
            self._prepare_trial(world, trial)
            if s.counts_lines:
                self.stalls.watch()
            config: Config = trial.make_config(*args, **kwargs)
            self.watch_for_harm(config, journal, world.import_module("threading"))
            if s.ends_floods and journal is not None:
                journal.replies = FloodWatch(config, self.stalls, world.now, get_ident).see_reply
            world.scheduler.set_limit(min(TIME_LIMIT, s.ends_at + 0.1))  # a recorder stops at a later event
            return config

        try:
            with replaced(sys, "path", [str(HOME), *sys.path]), context, importable(s.solutions.base), world:
                observe_encoding(world)
                # A library's cache or an exit function may keep a world. It must not keep the world's logs.
                context.callback(world.import_module("labgob.packing").block_cache.clear)
                try:
                    world.run(self._load_test(world, test), make_config)
                finally:
                    changed = harness.restore()  # later worlds use some of the same modules
                refuse_changes(changed)
        except Endless:
            threads = describe_hang(MAIN_THREAD, self._threads)
            raise self._out_of_time(threads) from None
        except Stuck as e:
            if self.trial is not None and self.trial.failure is not None:
                raise self.trial.failure from self.trial.failure.__cause__
            function = function_of(e.call).rpartition(".")[2]
            raise hanging_call(function, describe_hang(e.ident, self._threads)) from None
        finally:
            self._storm = None
            self.events, self._length = world.trace or [], Length(world.now(), world.events)
            self.seen.locked_call = calls.found
            self.seen.locked_sleep = sleeps.found
            if isinstance(world.scheduler, WaitSampler):
                self.seen.wake_ups = world.scheduler.wake_ups
            self.seen.self_deadlocks = self.trial.self_deadlocks if self.trial else ()
            if world.detector is not None:
                self.seen.races = group_by_line(world.detector.races)

    def describe_progress(self) -> str:
        storm = self._storm
        return storm.describe() if storm else ""

    def _note_busy_loop(self, frame: FrameType) -> None:
        """Keep the first loop of the solution in which a thread passes many scheduling points and never waits."""
        if self.seen.busy_loop is None:
            self.seen.busy_loop = loop_of_thread(frame, self.settings.solutions.owns)

    def _examine_threads(self, threads: Sequence[ThreadState], now: float) -> str:
        """Keep and list the facts about the threads of a world that fails. The harness cannot run there any more."""
        stacks = stacks_of(threads)
        references = self.settings.solutions.reference_files()
        self._threads = [thread.outside(references) for thread in stacks.busy()]
        if self.trial is None:
            places = [describe_thread(thread) for thread in self._threads]
        else:
            places = self.trial.examine_threads(stacks)
            self.trial.log_end(now, "LabFailure", places)
        return "\n".join(list_threads(places))

    def _check_repeatable(self, test: LabTest) -> None:
        """With `sim_check`, repeat the trial in a second process, with other string hashes.

        Raises LabFailure with the first event that differs.
        """
        if not self.settings.sim_check:
            return
        settings = replace(self.settings, paper="off", keep_journal=False, window=None)
        trial = pickle.dumps((settings, replace(test, function=None))).hex()
        environment = os.environ | {
            "PYTHONHASHSEED": "1" if os.environ.get("PYTHONHASHSEED") == "0" else "0",
            "PYTHONPATH": os.pathsep.join(sys.path),
        }
        again = subprocess.run(
            [sys.executable, "-m", "labrun.run.virtual_time", trial], env=environment, capture_output=True, text=True
        )
        if again.returncode != 0:
            raise LabFailure("the second run of --sim-check did not end", again.stderr[-2000:], cause="repeat")
        difference = compare(json.loads(json.dumps(self.events)), json.loads(again.stdout))
        if difference:
            raise LabFailure("the solution is not deterministic", difference, cause="repeat")


def _warn_of_crash(kind: type[BaseException], error: BaseException, tb: TracebackType | None) -> None:
    """Warn of an exception in a thread that `_thread` has started, as pytest does on real threads."""
    text = "".join(traceback.format_exception(kind, error, tb))
    warnings.warn(f"Exception ignored in a thread that _thread has started:\n{text}", RuntimeWarning, stacklevel=1)


def main(trial: str) -> None:
    """Run a trial for --sim-check, and print its trace as JSON, even if it fails."""
    stdout, sys.stdout = sys.stdout, sys.stderr  # keeps the output of finalizers apart from the trace
    settings, test = pickle.loads(bytes.fromhex(trial))
    simulation: Any = new_run(settings, print)
    try:
        with no_output():
            simulation.simulate(test, trace=True)
    except Exception as e:
        print(f"{type(e).__name__}: {e}", file=sys.stderr)
    json.dump(simulation.events, stdout)


if __name__ == "__main__":
    main(sys.argv[1])
