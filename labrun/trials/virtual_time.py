"""Run one trial of a lab test in virtual time.

The test, the harness and the solution are loaded into a simulated world (labsim). The lab's limit of two minutes counts
virtual time.
"""

from __future__ import annotations

import functools
import gc
import json
import os
import pickle
import re
import subprocess
import sys
import traceback
import warnings
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import ExitStack, contextmanager, redirect_stderr, redirect_stdout
from dataclasses import KW_ONLY, dataclass, field, replace
from operator import attrgetter
from types import FrameType, TracebackType
from typing import Any

from labrun import HOME, LAB
from labrun.record import cause_of, message_of
from labrun.solution.load import importable
from labrun.trials.simulated_world import (
    MOVED,
    STATELESS,
    SWITCH,
    WAKEUPS,
    Watched,
    load_solution,
    observe_encoding,
    server_of,
    stacks_of,
)
from labrun.trials.trial_run import TrialRun
from labrun.watchers.busy_loops import loop_around
from labrun.watchers.hang_watchdog import PATIENCE, calls_into, hanging_call
from labrun.watchers.integrity import Snapshot, check_unchanged
from labrun.watchers.locked_calls import LockedCalls
from labrun.watchers.output_capture import OutputCapture
from labrun.watchers.refused_calls import exit_refused, replaced
from labrun.watchers.rule_check import RuleCheck
from labsim import Endless, Patience, Stuck, World
from labsim.race.report import group_by_line
from labsim.scheduler.core import MAIN_THREAD, Schedule
from labsim.scheduler.thread_dump import ThreadState, frames_of_program
from labsim.trace import Event, compare
from labwatch import RING, Journal
from raft._harness.thread_report import describe_hang, describe_thread, list_threads
from raft._harness.threads import ThreadFacts
from raft.config import TIME_LIMIT, Config, LabFailure

__tracebackhide__ = True


class RaceFound(Exception):
    """The solution has data races. The lab's own checks may have passed."""

    cause = "race"


@dataclass(eq=False)
class VirtualTrial(TrialRun):
    """A trial in virtual time."""

    _: KW_ONLY
    schedule: Schedule = "random"
    race_share: float | None = None  # the value of --race-share, or None without the race detector
    keep_journal: bool = False
    rules_first: bool = False  # report a broken rule instead of the test's failure, which follows from it

    fixtures: Mapping[str, Any] = field(default_factory=dict)  # arguments of the test besides make_config
    instance: tuple[str, Mapping[str, Any]] | None = None  # if the test is a method: the object's class and attributes

    events: list[Event] = field(default_factory=list, init=False)
    _threads: Sequence[ThreadFacts] = field(default=(), init=False)  # at the moment when the world failed

    def run(self, trace: bool = False) -> None:
        """Run the test. With `trace`, keep the world's events. Raises what the test raises, and SimulationError."""
        solutions = [self.solution, *([self.service] if self.service else [])]
        world = World(
            self.streams,
            fresh=[*LAB, self.file.parent, *(folder for s in solutions for folder in (s.root, *s.folders))],
            keep=self.harness,
            stateless=STATELESS,
            moved=MOVED,
            limit=TIME_LIMIT,
            patience=Patience(PATIENCE, calls_into(self.solution, self.file), all_threads=True),
            schedule=self.schedule,
            switch=SWITCH[self.schedule],
            wakeups=WAKEUPS,
            watch=Watched(self.solution, self.file, self.service) if self.race_share is not None else None,
            share=self.race_share or 0.0,
            describe=server_of,
            report=lambda threads: self._examine_threads(threads, world.now()),
            trace=trace,
        )
        world.scheduler.on_busy = self._note_busy_loop

        harness = Snapshot([])
        journal = self._start_journal(world, virtual=True)
        if self.journal is not None:
            self.calls = LockedCalls()
            self.journal.calls = self.calls.examine
        context = ExitStack()
        context.enter_context(replaced(sys, "excepthook", _warn_of_crash))
        context.enter_context(exit_refused(lambda: self.trial))  # also in repetitions and hunts

        def make_config(*args: Any, **kwargs: Any) -> Config:
            nonlocal harness
            out = self.out
            if self.journal is not None:
                get_ident = world.import_module("threading").get_ident
                out = context.enter_context(OutputCapture(self.journal, get_ident)).reinstall_after(out)
            harness = Snapshot(map(world.import_module, self.harness))
            load = functools.partial(load_solution, world)
            self.trial = trial = self._make_trial(load, world.import_module, out, journal, virtual=True)
            config: Config = trial.make_config(*args, **kwargs)
            return config

        try:
            with replaced(sys, "path", [str(HOME), *sys.path]), context, importable(self.solution), world:
                observe_encoding(world)
                try:
                    world.run(self._test(world), make_config)
                    check_unchanged(harness)
                finally:
                    harness.restore()  # later worlds use some of the same modules
        except Endless:
            threads = describe_hang(MAIN_THREAD, self._threads)
            raise LabFailure("test took longer than 120 seconds", threads, kind="no progress") from None
        except Stuck as e:
            raise hanging_call(e.function, describe_hang(e.ident, self._threads)) from None
        finally:
            self.events = world.trace or []
            self.self_deadlocks = self.trial.self_deadlocks if self.trial else ()
            if world.detector is not None:
                self.races = group_by_line(world.detector.races)

    def _note_busy_loop(self, frame: FrameType) -> None:
        """Keep the first loop of the solution in which a thread passes many scheduling points and never waits."""
        if self.busy_loop is None:
            places = ((f.f_code.co_filename, f.f_lineno) for f in frames_of_program(frame))
            owners = [solution for solution in (self.solution, self.service) if solution]
            self.busy_loop = loop_around(place for place in places if any(s.owns(place[0]) for s in owners))

    def _examine_threads(self, threads: Sequence[ThreadState], now: float) -> str:
        """Keep and list the facts about the threads of a world that fails. The harness cannot run there any more."""
        stacks = stacks_of(threads)
        self._threads = stacks.busy()
        places = [describe_thread(thread) for thread in self._threads]
        if self.trial is not None:
            self.trial.threads, self.trial.self_deadlocks = self._threads, list(stacks.self_deadlocks())
            self.trial.log_end(now, "LabFailure", places)
        return "\n".join(list_threads(places))

    def _start_journal(self, world: World, *, virtual: bool) -> Journal | None:
        """Create the journal, if it is kept or if the paper's rules need it."""
        if not (self.keep_journal or self.paper):
            return None
        journal = Journal(world.now, RING if self.keep_journal else 0)
        self.journal = journal if self.keep_journal else None
        self.rules = RuleCheck.live(journal, self.test, virtual=virtual) if self.paper else None
        return journal

    def _test(self, world: World) -> Callable[[Callable[..., Config]], object]:
        """Load the test function into the world."""
        owner: Any = world.load(self.file.stem, self.file)
        if self.instance is not None:
            class_name, attributes = self.instance
            owner = attrgetter(class_name)(owner)()
            vars(owner).update(attributes)
        return functools.partial(getattr(owner, self.test), **self.fixtures)

    def run_and_check(self, *, repeatable: bool) -> None:
        """Run the test, and raise an error for races and broken rules. With `repeatable`, compare a second run."""
        try:
            self.run(trace=repeatable)
        except Exception:
            if repeatable:
                self.check_repeatable()
            if self.rules and self.rules_first:
                self.rules.check()
            raise
        if repeatable:
            self.check_repeatable()
        if self.races:
            raise RaceFound(f"data race on {self.races[0].summary}")
        if self.rules:
            self.rules.check()

    def repeat_with_journal(self, failure: Exception) -> str:
        """Repeat this trial, which ended with `failure`, to record its journal. Print nothing.

        Return "" if both runs ended in the same way. Otherwise, return how they differ, and keep no journal. The same
        seed gives the same run, unless the solution has another source of randomness.
        """
        again = replace(self, out=lambda line: None, keep_journal=True)
        ended: Exception | None = None
        try:
            with no_output():
                again.run_and_check(repeatable=False)
        except Exception as e:
            ended = e
        first, second = self._ending(failure), again._ending(ended)
        if first == second:
            self.calls = again.calls
            self.journal, self.rules = again.journal, again.rules  # both, as the rules refer to events by their numbers
            return ""
        return f"the first run ended with {first}, the second with {second}"

    def _ending(self, failure: Exception | None) -> str:
        """Describe how a run ended. Equal runs have equal descriptions, without the addresses of objects."""
        message = re.sub(r"0x[0-9a-f]+|\b[0-9a-f]{5,}\b", "...", message_of(failure)) if failure else ""
        figures = f", after {self.trial.figures}" if self.trial else ""
        return f"{cause_of(failure)}: {message}{figures}" if failure else f"a pass{figures}"

    def check_repeatable(self) -> None:
        """Repeat a traced trial in a second process, with other string hashes.

        Raises LabFailure with the first event that differs.
        """
        trial = pickle.dumps(replace(self, out=print, paper=False, keep_journal=False)).hex()
        environment = os.environ | {
            "PYTHONHASHSEED": "1" if os.environ.get("PYTHONHASHSEED") == "0" else "0",
            "PYTHONPATH": os.pathsep.join(sys.path),
        }
        again = subprocess.run(
            [sys.executable, "-m", "labrun.trials.virtual_time", trial], env=environment, capture_output=True, text=True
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


@contextmanager
def no_output() -> Iterator[None]:
    """Discard the output and warnings of a trial that only examines a solution, and ignore its breakpoints."""
    with (
        replaced(sys, "breakpointhook", lambda *args, **kwargs: None),
        open(os.devnull, "w", errors="replace") as nothing,
        redirect_stdout(nothing),
        redirect_stderr(nothing),
        warnings.catch_warnings(),
    ):
        warnings.simplefilter("ignore")
        yield


@contextmanager
def paused_garbage_collector() -> Iterator[None]:
    """Postpone garbage collection until a trial has released its simulated world.

    The world consists of many objects in reference cycles. An earlier collection would traverse them and free none.
    """
    was_enabled = gc.isenabled()
    gc.disable()
    try:
        yield
    finally:
        if was_enabled:
            gc.enable()


def main(trial: str) -> None:
    """Run a trial for `check_repeatable`, and print its trace as JSON, even if it fails."""
    stdout, sys.stdout = sys.stdout, sys.stderr  # keeps the test's output apart from the trace
    simulation: VirtualTrial = pickle.loads(bytes.fromhex(trial))
    try:
        simulation.run(trace=True)
    except Exception as e:
        print(f"{type(e).__name__}: {e}", file=sys.stderr)
    json.dump(simulation.events, stdout)


if __name__ == "__main__":
    main(sys.argv[1])
