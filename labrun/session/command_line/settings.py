"""The settings of a run, from the command line and the ini file.

`get_settings` reads them when a lab option is given or a lab test has been collected. In other projects, nothing is
read. It raises pytest.UsageError for options that contradict each other.
"""

import math
import re
import sys
import tempfile
import threading
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import TYPE_CHECKING, NoReturn

import pytest

from labrun.hunt.amount import Amount
from labrun.installation.description import Lab
from labrun.installation.lab_files import PICTURES, SCENARIOS, has_references
from labrun.record import Mode, PaperRules
from labrun.session.command_line import shell
from labrun.session.command_line.chosen_solutions import SOLUTION_OPTIONS, ChosenSolutions, main_lab, own_lab
from labrun.session.command_line.handout import default_paper, handout_folder, refuse_changed_api
from labrun.session.command_line.options import (
    OPTIONS,
    RACE_SHARE,
    TAKEN_NAMES,
    get_option,
    parse_amount,
    parse_count,
    parse_fields,
)
from labrun.session.command_line.pytest_settings import ALREADY_IMPORTED, given_settings, setting_words
from labrun.session.command_line.seeds import Seeds, read_seeds
from labrun.trial_id import TrialId
lazy from labrun.installation.version import RELEASE
lazy from labrun.solution import locate
lazy from labrun.solution.locate import Solution

if TYPE_CHECKING:
    from labsim.scheduler.core import Schedule

FIXTURE = "make_config"  # a test with this fixture is a lab test
LAB_TEST = re.compile(rf"def \w+\([^)]*\b{FIXTURE}\b")
BESIDE_CHECK = ("--check", *SOLUTION_OPTIONS, "--seed", "--sim", "--paper", "--race", "--isolate", "--inspect")
VIEWS = ("--watch", "--picture", "--columns")
USE_PRINTED_COMMAND = "add it to the command that the check prints for a problem"


@dataclass
class Settings:
    """The settings of a run. `sim_check`, `inspect`, the race detector and `hunt` imply `sim`."""

    lab: Lab  # that the run is about. Its tests may also belong to other labs
    solutions: ChosenSolutions
    trials: int  # of each test
    seeds: Seeds
    sim: bool  # virtual time
    sim_check: bool  # run each trial twice, and compare
    schedule: Schedule
    race_share: float | None  # the value of --race-share, or None without the race detector
    paper: PaperRules  # which broken rules of the paper fail a trial
    isolate: bool  # each server in its own process
    columns: bool  # show the journal of a failed trial
    hunt: Amount | None  # run random scenarios instead of the lab's tests
    picture: bool  # draw each trial, and open the first picture that matters
    which_half: bool  # run a failed test again with each reference solution
    taken: list[str]  # options that belong to another plugin or a conftest.py
    repeatable: list[str]  # for printed commands: the options that choose solutions and pytest's settings
    check: float | None = None  # the seconds of --check
    leaked: list[threading.Thread] = field(default_factory=list)  # threads of solutions that could not be ended
    watch: tuple[str, ...] = ()  # the fields whose changes are printed
    inspect: bool = False  # repeat each trial with a recording, and run the lab's inspections
    has_only_scenarios: bool = False  # whether the command line names only files that --hunt has written
    of_pytest: tuple[str, ...] = ()  # see pytest_settings.given_settings
    reported_rules: frozenset[str] = frozenset()  # of --ignore-rules; in a job of --check, those that it has reported
    honours_dismissals: bool = True  # not with --isolate, which runs a trial as the grader does; but in all of --check

    def for_trial(self, trial: TrialId) -> Settings:
        return replace(self, seeds=self.seeds.for_trial(trial)) if self.seeds.failed else self

    @property
    def solution(self) -> Solution:
        """The solution that the header and a report name."""
        return self.solutions.of(self.lab).base

    @property
    def mode(self) -> Mode:
        if self.sim:  # with or without isolated servers
            return "virtual"
        return "isolated" if self.isolate else "real"

    @property
    def how(self) -> str:
        """The way in which trials run, in words."""
        if not self.sim:
            return "real time, isolated processes" if self.isolate else "real threads"
        race = " with the race detector" if self.race_share is not None else ""
        return f"virtual time{race}{', isolated processes' if self.isolate else ''}"

    @property
    def way(self) -> tuple[str, ...]:
        """The options with which --check repeats a failure of this run. It adds the rules, and has its own limits."""
        is_race = self.race_share is not None
        is_sim_implied = is_race or self.hunt
        applies = {
            "--sim": self.sim and not is_sim_implied,
            "--race": is_race,
            f"--race-share={self.race_share}": is_race and self.race_share != RACE_SHARE,
            "--isolate": self.isolate,
            "--inspect": self.inspect and not self.hunt,  # it inspects all scenarios
            f"--schedule={self.schedule}": self.sim and self.schedule != "random",
        }
        return tuple(option for option in applies if applies[option])

    @property
    def header(self) -> str:
        """The lines at the beginning of a run."""
        return f"lab version {RELEASE}\n{self._description}"

    @property
    def _description(self) -> str:
        solution, piece = self.solution, self.solution.piece
        if self.check:
            return f"lab: {piece.option} {solution.what} --check{'' if self.check == math.inf else f' {self.check:g}'}"
        if self.has_only_scenarios:
            return f"lab: {piece.option} {solution.what}, saved scenarios with their own seeds, in virtual time"
        trials = f", {self.trials} trials" if self.trials > 1 else ""
        if self.seeds.only is not None:
            trials = f", {sum(map(len, self.seeds.only.values()))} trials that failed in the previous run"
        elif self.seeds.failed:
            trials += " (a trial that has failed keeps its own seed)"
        file = solution.file
        has_usual_name = file.name in (piece.usual_files[0], "__init__.py")
        is_obvious = has_usual_name or file.stem in re.split(r"[./\\]", solution.what)
        chosen = "" if is_obvious else f"; the {piece.name} is {file.name}"
        taken = f"; used by another plugin or conftest.py: {', '.join(self.taken)}" if self.taken else ""
        return f"lab: {piece.option} {solution.what} --seed {self.seeds.first}{trials}, {self.how}{chosen}{taken}"


def hunt_test_settings(settings: Settings, marker: pytest.Mark) -> Settings:
    """The settings for a test that `--hunt` has written. The test fails if its marker is wrong.

    The marker is `@pytest.mark.hunt(seed=7)`, and may contain `race=0.02` (the value of --race-share) and
    `schedule="pct"`.
    """
    types = {"seed": int, "race": float, "schedule": str}
    wrong = [name for name, value in marker.kwargs.items() if type(value) is not types.get(name)]
    if marker.args or wrong or "seed" not in marker.kwargs:
        pytest.fail('@pytest.mark.hunt takes seed=7, and optionally race=0.02 and schedule="pct"', pytrace=False)
    if settings.isolate:
        pytest.fail("a test with @pytest.mark.hunt repeats a failure in virtual time: remove --isolate", pytrace=False)
    return replace(
        settings,
        seeds=Seeds(marker.kwargs["seed"]),
        sim=True,
        paper="fail",
        race_share=marker.kwargs.get("race", settings.race_share),
        schedule=marker.kwargs.get("schedule", settings.schedule),
    )


def is_saved_scenario(file: Path) -> bool:
    """Whether a file has lab tests, and --hunt has written all of them."""
    try:
        source = file.read_text(encoding="utf-8", errors="replace")
    except OSError:
        return False
    return 0 < len(LAB_TEST.findall(source)) <= source.count("@pytest.mark.hunt(")


# --- reading them --------------------------------------------------------------------------------------------------

_SETTINGS = pytest.StashKey[Settings]()


def get_settings(config: pytest.Config) -> Settings:
    """The settings of a run. The first call reads them, and raises pytest.UsageError if they are wrong."""
    if _SETTINGS not in config.stash:
        try:
            config.stash[_SETTINGS] = _read(config)
        except locate.SolutionError as e:
            raise pytest.UsageError(str(e)) from None
    return config.stash[_SETTINGS]


def existing_settings(config: pytest.Config) -> Settings | None:
    """The settings if they have been read, or None in a run without lab tests."""
    return config.stash.get(_SETTINGS, None)


def _read(config: pytest.Config) -> Settings:
    """Read the options. Raise UsageError if they contradict each other, and warn of options without an effect."""
    race = bool(get_option(config, "--race"))
    sim_check = bool(get_option(config, "--sim-check"))
    hunt = parse_amount(get_option(config, "--hunt")) if get_option(config, "--hunt") else None
    inspect = bool(get_option(config, "--inspect"))
    implies_sim = sim_check or inspect or race or hunt is not None
    sim = bool(get_option(config, "--sim")) or implies_sim
    isolate = bool(get_option(config, "--isolate"))
    which_half = bool(get_option(config, "--which-half"))
    share = get_option(config, "--race-share")
    schedule = get_option(config, "--schedule")
    paper = get_option(config, "--paper")
    paper_rules = get_option(config, "--paper-rules")
    watch = () if get_option(config, "--watch") is None else parse_fields(get_option(config, "--watch"))
    lab = main_lab(config)
    solutions = ChosenSolutions(config)
    files = [config.invocation_params.dir / path.partition("::")[0] for path in config.args]
    has_only_scenarios = bool(files) and not hunt and all(map(is_saved_scenario, files))

    forgives = paper_rules not in (None, "fail")
    for wrong, message in (
        (paper and forgives, "--paper means --paper-rules fail: remove one of them"),
        (hunt and not lab.has_hunts, f"--hunt needs scenarios for the protocol, which {lab.name} does not have"),
        (which_half and lab is own_lab(config), f"--which-half needs a solution of two pieces, and {lab.name} has one"),
        (hunt and forgives, "--hunt fails for each broken rule of the paper: remove --paper-rules"),
        (isolate and sys.platform == "win32", "--isolate needs Linux or macOS: remove it, or run it in WSL"),
        (isolate and hunt, "--hunt runs all servers in one process: remove --isolate"),
        (isolate and sim_check, "--sim-check compares two runs in one process each: remove --isolate"),
        (inspect and isolate, "--inspect cannot see the fields of servers in other processes: remove --isolate"),
        (which_half and hunt, "--which-half repeats the lab's tests: remove --hunt"),
        (which_half and not has_references(), "--which-half needs the reference solutions, which a handout lacks"),
        (hunt and sim_check, "--hunt runs its own scenarios: remove --sim-check"),
        (hunt and get_option(config, "--trials"), "--hunt runs its own scenarios: remove --trials"),
        (
            hunt and get_option(config, "--seed") == "failed",
            "--hunt already starts with the last failure: remove --seed failed",
        ),
    ):
        if wrong:
            raise pytest.UsageError(message)
    if check := get_option(config, "--check"):
        _refuse_beside_check(config)
    is_virtual = sim or has_only_scenarios
    can_record_fields = is_virtual and not isolate
    if watch and not can_record_fields:
        _refuse_watch(config, is_isolated=isolate)

    seeds = read_seeds(config)
    trials = _count_trials(config, seeds, plans_own_trials=bool(hunt or check))
    if get_option(config, "--picture") and trials > 1:
        raise pytest.UsageError(
            "--picture shows a single run: with --trials use --report DIR, which contains pictures of failures"
        )
    if watch and trials > 1:
        raise pytest.UsageError("--watch shows a single run: write --trials 1, and choose the trial with --seed")

    if share is None:
        share = RACE_SHARE
    elif not race:
        _warn(config, "--race-share has no effect without --race")
    if paper and lab is own_lab(config):
        _warn(config, f"--paper has no effect: {lab.name} has no rules besides its tests")
    if schedule and not sim:
        _warn(config, "--schedule has no effect on real threads: add --sim or --race")
    refuse_changed_api()
    solutions.of(lab)  # reports a wrong path before anything runs
    return Settings(
        lab=lab,
        solutions=solutions,
        trials=trials,
        seeds=seeds,
        sim=sim,
        sim_check=sim_check,
        schedule=schedule or "random",
        race_share=share if race else None,
        paper="fail" if paper or hunt else paper_rules or default_paper(),
        isolate=isolate,
        columns=bool(get_option(config, "--columns")),
        hunt=hunt,
        picture=bool(get_option(config, "--picture")),
        watch=watch,
        has_only_scenarios=has_only_scenarios,
        inspect=inspect,
        which_half=which_half,
        taken=config.stash.get(TAKEN_NAMES, []),
        repeatable=[*solutions.words(), *setting_words(config)],
        of_pytest=given_settings(config),
        check=check,
        reported_rules=_ignored_rules(config),
        honours_dismissals=not isolate,
    )


def _ignored_rules(config: pytest.Config) -> frozenset[str]:
    """Read --ignore-rules, which has hyphens in place of the spaces in a rule's name."""
    words = get_option(config, "--ignore-rules")
    return frozenset(word.replace("-", " ") for word in words.split(",")) if words else frozenset()


def _count_trials(config: pytest.Config, seeds: Seeds, *, plans_own_trials: bool) -> int:
    """The number of trials of each test. --hunt and --check plan their own trials."""
    trials = 1
    if not plans_own_trials:
        trials = get_option(config, "--trials")
        if not trials:
            trials = parse_count(str(config.getini("trials")) or "1")
    if seeds.only is not None:
        trials = max(map(len, seeds.only.values()))
    return trials


def _refuse_watch(config: pytest.Config, *, is_isolated: bool) -> NoReturn:
    """Refuse --watch outside virtual time or this process, and give the command that works."""
    problem = "records fields in virtual time only: add --sim"
    if is_isolated:
        problem = "cannot see the fields of servers in other processes: remove --isolate"
    words = [word for word in map(str, config.invocation_params.args) if word not in ("--isolate", "--sim")]
    if words[-2:] == ["-W", ALREADY_IMPORTED]:  # which the lab has added
        del words[-2:]
    raise pytest.UsageError(f"--watch {problem}, as in: {shell.join(['pytest', *words, '--sim'])}")


def _refuse_beside_check(config: pytest.Config) -> None:
    for option in OPTIONS:
        if option not in BESIDE_CHECK and get_option(config, option) is not None:
            if option in VIEWS:
                raise pytest.UsageError(f"--check chooses its own runs: remove {option}, and {USE_PRINTED_COMMAND}")
            raise pytest.UsageError(f"--check chooses its own runs: remove {option}")
    if get_option(config, "--seed") in ("last", "failed"):
        raise pytest.UsageError("--check already repeats what failed, and continues with new seeds: remove --seed")


def _warn(config: pytest.Config, message: str) -> None:
    if not hasattr(config, "workerinput"):  # with xdist, the controlling process has given the warning
        config.issue_config_time_warning(pytest.PytestConfigWarning(message), stacklevel=2)


# --- folders and the terminal --------------------------------------------------------------------------------------


def is_verbose(config: pytest.Config) -> bool:
    """Whether the report of a failure has all threads and facts: with -v, and for the files of --report."""
    return config.get_verbosity() > 0 or report_folder(config) is not None


def terminal_width(config: pytest.Config) -> int:
    """The number of characters in a line, also in a worker of xdist."""
    workerinput = getattr(config, "workerinput", None)
    if workerinput is not None:
        return int(workerinput["lab_width"])
    return int(config.get_terminal_writer().fullwidth) if config.pluginmanager.hasplugin("terminalreporter") else 100


def report_folder(config: pytest.Config) -> Path | None:
    """The folder of `--report`."""
    folder = get_option(config, "--report")
    return None if folder is None else config.invocation_params.dir / folder


def picture_folder(config: pytest.Config) -> Path:
    """Return the folder for pictures without `--report`. Raises OSError.

    A handout has a visible one, because a student on a remote machine must fetch the file with her editor. In other
    projects, it is in pytest's cache, or a new one if there is no cache.
    """
    if handout := handout_folder(config):
        return _ignored_by_git(handout / PICTURES)
    cache = getattr(config, "cache", None)  # None with -p no:cacheprovider
    return Path(cache.mkdir("lab") if cache else tempfile.mkdtemp(prefix="raft-lab-")) / "pictures"


def scenario_folder(config: pytest.Config) -> Path:
    """Return the folder for the walks that printed commands name. Raises OSError."""
    return _ignored_by_git((handout_folder(config) or config.invocation_params.dir) / SCENARIOS)


def _ignored_by_git(folder: Path) -> Path:
    folder.mkdir(exist_ok=True)
    (folder / ".gitignore").write_text("*\n", encoding="utf-8")
    return folder
