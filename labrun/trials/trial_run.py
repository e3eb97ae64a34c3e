"""The interface of all ways to run a trial: real threads, virtual time and isolated servers.

    run = RealTimeRun(solutions, file, "TestReElection", seed, print)
    run.run(test)                    # raises if the trial fails
    run.findings, run.journal        # for the report

A seed names random streams. Give each purpose its own stream, so that a new random choice does not affect the others.
"""

from __future__ import annotations

import traceback
from abc import ABC, abstractmethod
from collections.abc import Callable, Container, Mapping, Sequence
from contextlib import ExitStack
from dataclasses import KW_ONLY, dataclass, field
from pathlib import Path
from types import ModuleType
from typing import TYPE_CHECKING, Any, ClassVar

from labrpc.harness.config import Config, Trial
from labrpc.harness.failures import kind_of
from labrpc.harness.observer import Observer
from labrun.catalog import PARTS, part_in_name
from labrun.catalog.description import EntryPoint, Lab
from labrun.lab_files import harness_of
from labrun.scoring import PaperRules
from labrun.solution.locate import Solution
from labrun.solution.solutions import Solutions
from labrun.trial_id import hunt_of
from labrun.trials.tools import Tools, tools_of
from labrun.watchers.busy_loops import BusyLoop
from labrun.watchers.rule_check import PaperBroken, RuleCheck, RuleSet
from labwatch import Journal
from labwatch.source import Source
from labwatch.source.lines import CallSite

if TYPE_CHECKING:
    from labrun.watchers.locked_sleeps import LockedSleep
    from labrun.worded_finding import Excerpt
    from labsim.race.report import Race
    from labsim.scheduler.wait_sampler import WakeUps
    from labwatch.state.recording import Recording

__tracebackhide__ = True

MAX_FILES = 100  # of a solution, in which explanations look for lines


class RaceFound(Exception):
    """The solution has data races. The lab's own checks may have passed."""

    cause = "race"


@dataclass(frozen=True)
class LabTest:
    """How to call a test. Real threads call `function`; a simulated world loads the test's file again."""

    function: Callable[[Callable[..., Config]], object] | None = None  # takes make_config
    fixtures: Mapping[str, Any] = field(default_factory=dict)  # the test's arguments besides make_config
    instance: tuple[str, Mapping[str, Any]] | None = None  # if the test is a method: the object's class and attributes
    rewritten: frozenset[str] = frozenset()  # the files whose asserts pytest has rewritten


@dataclass
class Findings:
    """The findings of a trial's watchers, whether or not the test has passed."""

    races: Sequence[Race] = ()
    self_deadlocks: Sequence[Any] = ()  # each is (thread, lock, waits_at, taken_at)
    locked_call: CallSite | None = None  # only found while the journal is kept
    locked_sleep: LockedSleep | None = None  # only found in virtual time
    busy_loop: BusyLoop | None = None
    wake_ups: WakeUps | None = None  # only counted with a recording
    standstills: Sequence[tuple[float, float]] = ()  # see labrun.watchers.standstills
    has_stalls: bool = False  # whether a thread has stalled (labrun.trials.stalls)
    needs_stalls: bool | None = None  # see VirtualTimeRun.try_without_stalls
    needless_stalls: tuple[str, ...] = ()  # the same
    overload: str = ""  # why a busy machine has spoilt the trial (labrun.trials.busy_machine)


@dataclass(eq=False, repr=False)  # pytest shows `make_config`, a method, in the report of a failure
class TrialRun(ABC):
    """One run of the test function `test` in `file`, and what the report needs to know about it afterwards."""

    virtual: ClassVar[bool] = False  # whether the trial's clock is virtual, or follows real time

    solutions: Solutions
    file: Path
    test: str
    seed: int
    out: Callable[[str], None]  # receives the lab's lines
    _: KW_ONLY
    case: str = ""  # pytest's id of the test's parameters
    paper: PaperRules = "off"  # which broken rules fail the trial; with "off", only a report checks them
    reported_rules: frozenset[str] = frozenset()  # see RuleCheck
    rules_first: bool = False  # report a broken rule instead of the test's failure, which follows from it
    part: str = ""  # by default the part with which the test's name ends
    is_scenario: bool = False  # whether a hunt has printed the test, whose name then must not matter

    trial: Trial | None = field(default=None, init=False)  # None until the test creates its servers
    journal: Journal | None = field(default=None, init=False)  # the last RING events, if they are kept
    journal_error: str = field(default="", init=False)  # why the journal is missing
    until_teardown: ExitStack = field(default_factory=ExitStack, init=False)  # closed after the test's fixtures
    recording: Recording | None = field(default=None, init=False)  # the changes of fields, if they were recorded
    omits_base: bool = field(default=False, init=False)  # whether the recording lacks the first of several pieces
    is_repeatable: bool = field(default=True, init=False)  # False if a repetition has ended differently
    rules: RuleCheck | None = field(default=None, init=False)  # unless `paper` is off; or for the report
    findings: Findings = field(default_factory=Findings, init=False)

    def __post_init__(self) -> None:
        self.part = self.part or part_in_name(self.test)

    @property
    def lab(self) -> Lab:
        return self.solutions.lab

    @property
    def streams(self) -> str:
        """The prefix of the names of the trial's random streams, as in `random.Random(f"{streams}:network")`."""
        name = hunt_of(self.part) if self.is_scenario else self.test + self.case
        return f"{self.seed}:{name}"

    @property
    def harness(self) -> tuple[str, ...]:
        """The names of the modules that a solution must not change."""
        return harness_of(self.lab)

    def source(self, error: BaseException | None = None) -> Source:
        """Index the source of the solutions. The recording, or else the stacks, tell which lines have run."""
        threads = self.trial.threads if self.trial else ()
        seen = [(place.file, place.line) for thread in threads for place in thread.stack]
        for raised in filter(None, (error, error and error.__cause__)):
            seen += [(frame.f_code.co_filename, line) for frame, line in traceback.walk_tb(raised.__traceback__)]
        ran = self.recording.ran if self.recording else None
        return Source(*(self._files_of(solution, ran or ()) for solution in self.solutions), ran=ran, seen=seen)

    def _files_of(self, solution: Solution, loaded: Container[str]) -> list[Path]:
        """Return a solution's files, and those of its piece's reference solution on which it builds."""
        references = (self.lab.home / file.reference for file in solution.piece.files)
        files = [*solution.modules()[:MAX_FILES], *(file for file in references if str(file) in loaded)]
        return list(dict.fromkeys(files))

    def run(self, test: LabTest | None = None) -> None:
        """Run the test. Raises what the test raises, and then RaceFound or PaperBroken."""
        try:
            self.execute(test or LabTest())
        except Exception:
            if self.rules and self.rules_first:
                self.rules.check(self.paper)
            raise
        if self.findings.races:
            raise RaceFound(f"data race on {self.findings.races[0].summary}")
        if self.paper != "off" and (rules := self.check_rules()):
            rules.check(self.paper)

    def failed_at(self, error: BaseException | None) -> float | None:
        """Return the time of the failure, in seconds. The test goes on after a race or a broken rule."""
        if isinstance(error, RaceFound) and self.findings.races and self.journal:
            return self.findings.races[0].time - self.journal.origin
        if isinstance(error, PaperBroken) and self.rules:
            for broken in self.rules.broken:
                if broken.kind == error.rule:
                    return broken.events[-1].time
        for line in self.trial.events if self.trial else ():
            if line.kind in ("failure", "end"):
                return line.seconds
        return None

    def trouble_began(self, error: BaseException) -> float | None:
        """Return the time of the first sign of a failure that is known without an examination, in seconds."""
        if self.rules and self.rules.broken:
            return self.rules.broken[0].events[-1].time
        stuck_since = self.stuck_since(error)
        return self.failed_at(error) if stuck_since is None else stuck_since

    def stuck_since(self, error: BaseException) -> float | None:
        """If a hanging operation has failed the trial, return the time (s) from which it should have returned."""
        if self.trial is None:
            return None
        if self.trial.stuck_since is None and kind_of(error) == "no progress" and self.journal is not None:
            return self.tools.stuck_at_time_limit(self.trial, self.journal)
        return self.trial.stuck_since

    def notes(self, *, has_failed: bool) -> list[str]:
        """Return sentences for the last screen about the way in which the trial has run."""
        return []

    def describe_progress(self) -> str:
        """Return a phrase about the running trial for the terminal, or "". Another thread calls this."""
        return ""

    def moment_of(self, excerpt: Excerpt | None, error: BaseException | None) -> float | None:
        """Return the time that a report is about: the time of its first excerpt, or else the time of the failure."""
        return excerpt.time if excerpt and excerpt.time is not None else self.failed_at(error)

    @abstractmethod
    def execute(self, test: LabTest) -> None:
        """Run the test, and collect the findings without judging them. Raises what the test raises."""

    def follow_rules(self, journal: Journal) -> None:
        """Unless `paper` is off, check the rules while the trial runs. Call this before the journal's first event."""
        rules = self.tools.rules() if self.paper != "off" else None
        self.rules = self._new_rule_check(journal, rules).follow() if rules else None

    def check_rules(self) -> RuleCheck | None:
        """Return the rules of the finished trial, and check its journal now if need be. None if that is impossible."""
        if self.uses_stand_in:
            return None
        if self.rules is None and self.journal is not None and (rules := self.tools.rules()):
            self.rules = self._new_rule_check(self.journal, rules).read()
            if self.trial and self.trial.new_clock:
                self.rules.ignore_timing()
        return self.rules

    @property
    def uses_stand_in(self) -> bool:
        """Whether the test has got a stand-in in place of the piece on which the solution builds."""
        return self.trial is not None and self.trial.uses_stand_in

    @property
    def tools(self) -> Tools:
        return tools_of(self.lab)

    @property
    def is_durable(self) -> bool:
        """Whether the servers must save their state in this trial's part."""
        part = self.lab.part(self.part) or PARTS.get(self.part)  # a course may use the name of another lab's part
        return part is not None and part.saves_state

    def _new_rule_check(self, journal: Journal, rules: RuleSet) -> RuleCheck:
        return RuleCheck(journal, rules, durable=self.is_durable, virtual=self.virtual, reported=self.reported_rules)

    def make_config_before_test(self, *args: Any, **kwargs: Any) -> Config:
        """Create servers for a fixture. Fixtures run before the test, and a simulated world only during it."""
        raise RuntimeError("a fixture can call make_config on real threads only: remove --sim or --isolate")

    def record_journal(self, test: LabTest, failure: Exception) -> None:  # noqa: B027 - only some trials can repeat
        """Repeat a trial that has ended with `failure` and without a journal, if the seed gives the same run."""

    def record_changes(self, test: LabTest, failure: Exception | None) -> None:
        """Get the `recording` of a trial that has failed or broken a rule, if that is possible, and its journal."""
        if failure is not None and self.journal is None:
            self.record_journal(test, failure)

    def _maker(self, entry: EntryPoint, make: Callable[..., Any]) -> Callable[..., Any]:
        """Return the function that the harness calls for an entry point of the solution."""
        return make

    def _make_trial(
        self,
        load: Callable[[Solution], ModuleType],
        import_module: Callable[[str], Any],
        out: Callable[[str], None],
        observer: Observer | None,
        virtual: bool = False,
    ) -> Any:
        """Load the solutions with `load`, and return a Trial of their lab's harness."""
        entries = {entry.role: entry for piece in self.lab.pieces for entry in piece.entry_points}
        makers = {role: self._maker(entries[role], make) for role, make in self.solutions.makers(load).items()}
        return import_module(self.lab.harness).Trial.of(makers, self.streams, out, observer, virtual=virtual)
