"""Everything that decides how a trial runs, as one frozen value.

    settings = TrialSettings(solutions, file, "TestReElection2A", seed=1)
    recorded = replace(settings, window=Window(), is_hidden=True)    # the same trial again, unseen, with a recording

A seed names random streams. Give each purpose its own stream, so that a new random choice does not affect the others.
"""

import math
from collections.abc import Callable, Mapping
from dataclasses import KW_ONLY, dataclass, field
from pathlib import Path
from typing import TYPE_CHECKING, Any, NamedTuple, Protocol

from labrun.installation.description import Lab
from labrun.installation.lab_files import harness_of
from labrun.installation.labs import PARTS, part_in_name
from labrun.record import PaperRules
from labrun.run.tools import Tools, tools_of
from labrun.solution.dismissals import dismissals_in
from labrun.solution.solutions import Solutions
from labrun.trial_id import hunt_of

if TYPE_CHECKING:
    from labrpc.harness.config import Config
    from labsim.modules.importer import Compiler
    from labsim.scheduler.core import Schedule
    from labwatch.source import Line, Source


@dataclass(frozen=True)
class LabTest:
    """How to call a test. Real threads call `function`; a simulated world loads the test's file again."""

    function: Callable[[Callable[..., Config]], object] | None = None  # takes make_config
    fixtures: Mapping[str, Any] = field(default_factory=dict)  # the test's arguments besides make_config
    instance: tuple[str, Mapping[str, Any]] | None = None  # if the test is a method: the object's class and attributes
    rewritten: frozenset[str] = frozenset()  # the files whose asserts pytest has rewritten


class Body(Protocol):
    """The code of a test that has no file, such as a hunt's scenario."""

    @property
    def code(self) -> str: ...

    def run(self, run: Any, make_config: Callable[..., Config]) -> None:
        """`run` is the TrialRun that calls this method."""

    def again(self) -> Body:
        """Return a body that repeats the last run."""


class Window(NamedTuple):
    """When to record the changes of fields, in seconds since the trial began, and how. The default is everything."""

    since: float = 0.0
    until: float | None = None
    only_changes: bool = False  # without conditions and waits, which only the facts about a mistake need
    omits_base: bool = False  # the piece on which the others build, such as the Raft below a service
    shortens: bool = False  # long strings and bytes, of which a picture shows only the ends


FOR_PICTURE = Window(only_changes=True, shortens=True)


@dataclass(frozen=True)
class TrialSettings:
    """The settings for one run of the test function `test` in `file`."""

    solutions: Solutions
    file: Path
    test: str
    seed: int
    _: KW_ONLY
    case: str = ""  # pytest's id of the test's parameters
    part: str = ""  # by default the part with which the test's name ends
    is_scenario: bool = False  # whether a hunt has printed the test, whose name then must not matter
    sim: bool = True  # whether the clock is virtual
    isolate: bool = False  # whether each server has its own process
    is_hidden: bool = False  # whether the user must not notice the run (labrun.run.hiding)

    paper: PaperRules = "off"  # which broken rules fail the trial; with "off", only a report checks them
    reported_rules: frozenset[str] = frozenset()  # see RuleCheck
    honours_dismissals: bool = False  # see labrun.solution.dismissals
    rules_first: bool = False  # report a broken rule instead of the test's failure, unless that failure is harm
    confirms_harm: bool = False  # whether this rerun asks the servers about harm that their messages suggest

    # In a simulated world: in virtual time, or with isolated servers.
    schedule: Schedule = "random"
    race_share: float | None = None  # the value of --race-share, or None without the race detector
    keep_journal: bool = False

    # In virtual time, without isolated servers.
    sim_check: bool = False  # run the trial again in a second process, and compare
    window: Window | None = None  # the time in which to record changes of fields
    compiler: Compiler | None = None  # of the world, unless a `window` needs its own
    ends_at: float = math.inf  # s; a repetition that is not needed for longer
    counts_lines: bool = False  # at which threads can stall
    ignores_stalls: bool = False  # whether `cfg.stalls` has no effect
    ignored_stalls: tuple[str, ...] = ()  # the same for some lines, as "PATH:LINE"
    ends_floods: bool = False  # see labrun.run.floods; it needs a journal
    body: Body | None = None  # runs in place of the test function
    shared_source: Source | None = None  # an index that does not know what has run
    extras: Any = None  # that a service gets from its own Raft; None until its lab's run has found them out

    def __post_init__(self) -> None:
        object.__setattr__(self, "part", self.part or part_in_name(self.test))

    @property
    def lab(self) -> Lab:
        return self.solutions.lab

    @property
    def tools(self) -> Tools:
        return tools_of(self.lab)

    @property
    def streams(self) -> str:
        """The prefix of the names of the trial's random streams, as in `random.Random(f"{streams}:network")`."""
        name = hunt_of(self.part) if self.is_scenario else self.test + self.case
        return f"{self.seed}:{name}"

    @property
    def harness(self) -> tuple[str, ...]:
        """The names of the modules that a solution must not change."""
        return harness_of(self.lab)

    @property
    def can_record(self) -> bool:
        """Whether a run with a `window` records the changes of fields."""
        return self.sim and not self.isolate

    @property
    def is_durable(self) -> bool:
        """Whether the servers must save their state in this trial's part."""
        part = self.lab.part(self.part) or PARTS.get(self.part)  # a course may use the name of another lab's part
        return part is not None and part.saves_state

    def dismisses(self, kind: str, line: Line | None = None) -> bool:
        """Whether a comment dismisses a rule, or a wrong step at a line."""
        if not self.honours_dismissals:
            return False
        for dismissal in dismissals_in(self.solutions.modules()):
            is_at_line = line is None or (Path(line.file) == dismissal.file and line.number in dismissal.lines)
            if dismissal.covers(kind) and is_at_line:
                return True
        return False

    def is_own(self, path: str) -> bool:
        """Whether a file belongs to the user's solution, and not to a reference solution below it."""
        return self.solutions.owns(path) and path not in self.solutions.reference_files()
