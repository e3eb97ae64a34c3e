"""The result of one run of a trial: its error, journal and recording. Reports and explanations read it."""

import functools
import traceback
from collections.abc import Container, Sequence
from dataclasses import KW_ONLY, dataclass, field, replace
from pathlib import Path
from typing import TYPE_CHECKING, Any, NamedTuple
from warnings import WarningMessage

from labrpc.harness.failures import kind_of
from labrun.harness.trial import SupervisedTrial
from labrun.record import AttributeRead, cause_of
from labrun.run.evidence import complaints_of_labgob, describe_error, has_facts, line_at
from labrun.run.trial_settings import FOR_PICTURE, TrialSettings
from labrun.run.watchers.busy_loops import BusyLoop
from labrun.run.watchers.rule_check import PaperBroken, RuleCheck
from labrun.solution.locate import Solution
from labwatch import Journal
from labwatch.findings.evidence import Evidence
from labwatch.source import SelfDeadlock, Source
from labwatch.source.lines import CallSite

if TYPE_CHECKING:
    from labrun.run.stalls import SimulatedStalls
    from labrun.run.watchers.locked_sleeps import LockedSleep
    from labrun.stored_finding import Excerpt
    from labsim.race.report import Race
    from labsim.scheduler.wait_sampler import WakeUps
    from labwatch.state.recording import Recording

MAX_FILES = 100  # of a solution, in which explanations look for lines
MAX_HARMLESS_PAUSES = 0.25  # s in all. Longer ones can start an election


class RaceFound(Exception):
    """The solution has data races. The lab's own checks may have passed."""

    cause = "race"


class Length(NamedTuple):
    """The virtual time of a trial, and its number of scheduling events."""

    seconds: float = 0.0
    events: int = 0


@dataclass
class Observations:
    """Data races, deadlocks and other problems that labrun.run.watchers detects, even if the test passes."""

    races: Sequence[Race] = ()
    self_deadlocks: Sequence[Any] = ()  # each is (thread, lock, waits_at, taken_at)
    locked_call: CallSite | None = None  # only found while the journal is kept
    locked_sleep: LockedSleep | None = None  # only found in virtual time
    busy_loop: BusyLoop | None = None
    wake_ups: WakeUps | None = None  # only counted with a recording
    standstills: Sequence[tuple[float, float]] = ()  # see labrun.run.watchers.standstills
    reads_outside_api: tuple[AttributeRead, ...] = ()  # only found with isolated servers
    overload: str = ""  # why a busy machine has spoilt the trial (labrun.run.busy_machine)


@dataclass(frozen=True, eq=False, repr=False)
class TrialResult:
    """The result of a run. Its `settings` repeat that run."""

    settings: TrialSettings
    error: BaseException | None = None  # None after a pass
    _: KW_ONLY
    warnings: Sequence[WarningMessage] = ()  # that Python's `warnings` has seen
    trial: SupervisedTrial | None = None  # of the harness; None if the test has created no servers
    journal: Journal | None = None  # the last RING events, if they are kept
    recording: Recording | None = None  # the changes of fields, if they were recorded
    rules: RuleCheck | None = None  # if they have judged the trial
    seen: Observations = field(default_factory=Observations)
    stalls: SimulatedStalls | None = None
    length: Length = field(default_factory=Length)
    notes: Sequence[str] = ()  # sentences for the last screen about the way in which the trial has run
    notes_on_failure: Sequence[str] = ()  # the same, but shown only if the trial fails

    # labrun.explain.reruns sets these fields when it repeats the trial.
    omits_base: bool = False  # whether the recording lacks the first of several pieces
    difference: str = ""  # a sentence, if a rerun has ended differently
    all_changes: Recording | None = None  # for a picture, while `recording` has what the explanation needs
    needs_stalls: bool | None = None  # whether the failure vanishes without its stalls; None if that was not tried
    needless_stalls: tuple[str, ...] = ()  # each "PATH:LINE" without whose stalls the trial fails in the same way

    @functools.cached_property
    def model(self) -> Any:
        """The lab's model of the trial, with all the evidence. The trial must have a journal."""
        return self.settings.tools.diagnostics().examine(gather_evidence(self))

    def without_plain_recording(self) -> TrialResult:
        """Move a picture's recording to `all_changes`. An explanation needs conditions, waits and whole values."""
        if self.settings.window != FOR_PICTURE:
            return self
        return replace(self, settings=replace(self.settings, window=None), recording=None, all_changes=self.recording)

    @functools.cached_property
    def as_pictured(self) -> TrialResult:
        """The result with the recording that its picture shows."""
        if self.all_changes is None:
            return self
        return replace(self, settings=replace(self.settings, shared_source=self.source), recording=self.all_changes)

    @functools.cached_property
    def checked_rules(self) -> RuleCheck | None:
        """The `rules`, or else the same check of the finished journal. None if that is impossible."""
        if self.uses_stand_in:
            return None
        rules = self.rules
        if rules is None and self.journal is not None:
            rules = new_rule_check(self.settings, self.journal)
            rules = rules and rules.read()
        has_own_clocks = self.trial is not None and self.trial.has_own_clocks
        if rules and (has_own_clocks or self.was_starved):
            rules.ignore_timing()
        return rules

    @property
    def was_starved(self) -> bool:
        """Whether the machine has paused a trial in real time for long enough to make correct threads look slow."""
        return sum(end - begin for begin, end in self.seen.standstills) >= MAX_HARMLESS_PAUSES

    @property
    def uses_stand_in(self) -> bool:
        """Whether the test has got a stand-in in place of the piece on which the solution builds."""
        return self.trial is not None and self.trial.uses_stand_in

    @property
    def has_stalls(self) -> bool:
        return self.stalls is not None and self.stalls.has_stalled

    @functools.cached_property
    def source(self) -> Source:
        """The source of the solutions. The recording, or else the stacks, tell which lines have run."""
        if self.settings.shared_source:
            return self.settings.shared_source
        threads = self.trial.threads if self.trial else ()
        seen = [(place.file, place.line) for thread in threads for place in thread.stack]
        errors = () if self.error is None else (self.error, self.error.__cause__)
        for raised in errors:
            if raised is not None:
                seen += [(frame.f_code.co_filename, line) for frame, line in traceback.walk_tb(raised.__traceback__)]
        ran = self.recording.ran if self.recording else None
        return Source(*(self._files_of(each, ran or ()) for each in self.settings.solutions), ran=ran, seen=seen)

    def _files_of(self, solution: Solution, loaded: Container[str]) -> list[Path]:
        """Return a solution's files, and those of its piece's reference solution on which it builds."""
        references = (self.settings.lab.home / file.reference for file in solution.piece.files)
        files = [*solution.modules()[:MAX_FILES], *(file for file in references if str(file) in loaded)]
        return list(dict.fromkeys(files))

    # --- times, in seconds since the trial began ---

    @property
    def failed_at(self) -> float | None:
        """The time of the failure. The test goes on after a race or a broken rule."""
        if isinstance(self.error, RaceFound) and self.seen.races and self.journal:
            return self.seen.races[0].time - self.journal.origin
        if isinstance(self.error, PaperBroken) and self.rules:
            for broken in self.rules.broken:
                if broken.kind == self.error.rule:
                    return broken.events[-1].time
        if self.trial:
            for line in self.trial.events:
                if line.kind in ("failure", "end"):
                    return line.seconds
        return None

    @property
    def trouble_began(self) -> float | None:
        """The time of the first sign of a failure that is known without an examination."""
        if self.rules and self.rules.broken:
            return self.rules.broken[0].events[-1].time
        stuck_since = self.stuck_since
        return self.failed_at if stuck_since is None else stuck_since

    @property
    def stuck_since(self) -> float | None:
        """If a hanging operation has failed the trial, the time from which it should have returned."""
        if self.trial is None:
            return None
        if self.trial.stuck_since is None and kind_of(self.error) == "no progress" and self.journal is not None:
            return self.settings.tools.stuck_at_time_limit(self.trial, self.journal)
        return self.trial.stuck_since

    def moment_of(self, excerpt: Excerpt | None) -> float | None:
        """Return the time that a report is about: the time of its first excerpt, or else the time of the failure."""
        return excerpt.time if excerpt and excerpt.time is not None else self.failed_at


def new_rule_check(settings: TrialSettings, journal: Journal) -> RuleCheck | None:
    """Return a check of a journal that has read no event yet, or None if the lab has no rules."""
    rules = settings.tools.rules()
    if rules is None:
        return None
    return RuleCheck(
        journal,
        rules,
        durable=settings.is_durable,
        virtual=settings.sim,
        reported=settings.reported_rules,
        is_dismissed=settings.dismisses,
    )


def gather_evidence(result: TrialResult) -> Evidence:
    """Return the evidence of a trial that has a journal."""
    settings, error, journal, source = result.settings, result.error, result.journal, result.source
    assert journal is not None
    rules = result.checked_rules
    references = settings.solutions.reference_files()
    threads = result.trial.threads if result.trial else ()
    return Evidence(
        journal,
        source,
        recording=_usable_recording(result),
        of_rules=rules.findings if rules else (),
        error=None if error is None else describe_error(error, source),
        failure=kind_of(error),
        threads=[thread.outside(references) for thread in threads],
        exits=list(result.trial.exits.values()) if result.trial else (),
        locked_call=_locked_call(result, source),
        self_deadlocks=_self_deadlocks(result, source),
        complaints=complaints_of_labgob(result.warnings, source),
        is_virtual=settings.sim,
        durable=settings.is_durable,
        has_busy_loop=result.seen.busy_loop is not None,
        has_endless_loop=error is not None and cause_of(error) == "spin",
        has_timed_out=error is not None and cause_of(error) == "timeout",
        standstills=[(begin - journal.origin, end - journal.origin) for begin, end in result.seen.standstills],
        has_stalls=result.has_stalls,
        needs_stalls=result.needs_stalls,
        needless_stalls=result.needless_stalls,
        trusts_base=settings.solutions.trusts_base or result.uses_stand_in or result.omits_base,
        references=references,
        harness=result.trial,
    )


def _usable_recording(result: TrialResult) -> Recording | None:
    """Return the trial's recording, unless it is incomplete, shows another run, or cannot explain the error."""
    if result.recording is None or result.recording.error is not None:
        return None
    if result.difference or not has_facts(result.error):
        return None
    return result.recording


def _locked_call(result: TrialResult, source: Source) -> CallSite | None:
    """Return the Call that a thread has made while it held a lock, if there was one."""
    call = result.seen.locked_call
    if call is None:
        return None
    return call._replace(line=source.line(call.line.file, call.line.number, call.line.function))


def _self_deadlocks(result: TrialResult, source: Source) -> list[SelfDeadlock]:
    """Return the threads that wait for a lock which they hold themselves."""
    deadlocks = []
    for thread, lock, waits_at, taken_at in result.seen.self_deadlocks:
        deadlocks.append(SelfDeadlock(thread, lock, line_at(waits_at, source), line_at(taken_at, source)))
    return deadlocks
