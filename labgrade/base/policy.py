"""The settings of a grading, from a TOML file and the command line, which takes precedence.

    [tool.labgrade]                       # in the file passed to --policy
    lab = ""                              # the folder of your own lab, with its lab.toml; "" for the built-in labs
    parts = "2A or 2B"                    # parts to grade, as a pytest -m expression
    mode = "race"                         # "real" (threads), "sim" (virtual time), "race" (with the race detector)
    python = "3.15"                       # Python version required for grading (default: the running version)
    trials = 50                           # number of trials per test
    test_trials = {TestReElection2A = 80} # the same for single tests
    rule = "all"                          # "all": points only if every trial passes; "share": proportional points
    points = {TestReElection2A = 20}      # points per test; unlisted tests are worth 10, or skipped if optional
    warning_cost = 0.1                    # fraction of a test's points deducted for warnings, 0 to 1
    harm_cost = 0.1                       # fraction of a part's points deducted if a written scenario shows harm
    hunt = 500                            # number of walks for each part in which a test passed (0: no hunt)
    hunt_cost = 0.1                       # fraction of a part's points deducted if a scenario fails, 0 to 1
    due = "2026-12-04 23:59 Europe/Oslo"  # the deadline, with the name of its time zone or its offset from UTC
    worksheet_zone = "Europe/Oslo"        # the time zone in which Moodle's worksheet shows its times
    late_penalty = [0.1, 0.3, 0.5]        # total fraction deducted on late day 1, 2, 3 or later; or one flat fraction
    paper = "fail"                        # which broken rules of the paper fail a trial: see docs/grading.md
    not_run = "fail"                      # how to score trials that Gradescope had no time for: "fail" or "leave out"
    give_up = 3                           # fail a test's remaining trials once this many in a row exceed a limit
    timeout = 60                          # time limit per trial, in seconds (CPU time in the modes "sim" and "race")
    memory = 1024                         # memory limit per server, in MB
    sandbox = "auto"                      # "auto", "bwrap", "user" or "none"
    tests = ["test_mine.py"]              # files with your own lab tests, relative to this file
    hidden_tests = ["test_secret.py"]     # more such files, which count, but which students never see
    solutions = {raft = "ours.py"}        # your own solution for each piece; the keys match pytest's options (--raft)
    broken = "broken"                     # a folder with your broken solutions, for the `gallery` command
    assignment = "Raft, part 2A (4711)"   # title of the score column in the class list, such as Canvas's gradebook

Every key is optional. `read` raises GradingError for an unknown key and for a value that is not allowed. `in_words`
describes the policy to students.
"""

import difflib
import io
import os
import re
import sys
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field, fields, replace
from datetime import datetime
from pathlib import Path
from typing import Annotated, Any, Literal, get_args, get_origin, get_type_hints

import msgspec
from msgspec import Meta

from labgrade.base.course_files import files_of_tests, read_course_file
from labgrade.base.dates import AmbiguousDateError, Dates, read_due, with_day, write_date, zone_called
from labgrade.base.delay import describe_deadline, describe_penalty
from labgrade.base.errors import GradingError
from labgrade.base.own_lab_files import public_files
from labgrade.base.syllabus import Syllabus
from labgrade.worker.run_folder import Stage
from labrpc.harness.wording import counted
from labrun import PACKAGES
from labrun.hunt.search import MAX_SHRINK_RUNS
from labrun.installation.description import Lab, Piece
from labrun.installation.lab_files import MANIFEST, TOOLS
from labrun.installation.labs import DEFAULT_LAB
from labrun.installation.own_lab import FILE_NAME, LabError, own_lab_around
from labrun.installation.toml_text import parse_toml
from labrun.installation.version import OLDEST_PYTHON, running_python, version_numbers
from labrun.record import PaperRules
from labrun.report.scoring import DEFAULT_PAPER, NotRun, Policy, Rule, Scoring
from labrun.solution.lab_of_tests import lab_of_name
from labrun.solution.locate import SolutionError, find

Mode = Literal["real", "sim", "race"]
Kind = Literal["auto", "bwrap", "user", "none"]  # of sandbox (labgrade.sandbox)
Count = Annotated[int, Meta(ge=0)]
Positive = Annotated[int, Meta(ge=1)]
Amount = Annotated[float, Meta(ge=0, le=1e9)]
Share = Annotated[float, Meta(ge=0, le=1)]
Shares = Annotated[list[Share], Meta(min_length=1)]
PythonVersion = Annotated[str, Meta(pattern=r"^(3\.(1[1-9]|[2-9][0-9]))?\Z")]  # stored policies begin at 3.11

DUE_EXAMPLE = 'due = "2026-12-04 23:59 America/New_York"'
MAX_SCENARIOS_TIME = 600  # s beyond a trial's limit, for all written scenarios of a part
MAX_MEGABYTES = 1  # of a policy's file
MODES: dict[Mode, str] = {"real": "real time", "sim": "virtual time", "race": "virtual time with the race detector"}
TIMEOUTS: dict[Mode, float] = {"real": 120.0, "sim": 300.0, "race": 300.0}
"""s for one trial: the lab's own limit; in virtual time, several times the CPU time that a correct solution
needs. One that saves its whole log at each change takes 110 s for the longest test on a 2 GHz Xeon."""


@dataclass(frozen=True)
class Grading:
    """The settings on which the results of a grading depend, apart from the submissions."""

    parts: str = DEFAULT_LAB.parts[0].name  # as for pytest's -m; a later lab is graded only if this names its parts
    trials: Positive = 20  # of each test
    seed: Count = 0  # of the first trial
    mode: Mode = "sim"
    timeout: Amount = 0.0  # s without any progress: real, or in virtual time CPU time; 0 for TIMEOUTS
    memory: Positive = 1024  # MB for one server; for a trial in all, several times that
    memory_in_all: int = 0  # MB for a process and all that it has started, on a small machine; 0 for no limit
    sandbox: Kind = "auto"  # around each process that runs a submission (labgrade.sandbox)
    give_up: Count = 3  # costly failures of a test in a row before its other trials are given up; 0 for never
    rule: Rule = "all"  # points only if all trials pass, or the share of those that pass
    points: dict[str, Amount] = field(default_factory=dict)  # by test; labrun.report.scoring.POINTS for unlisted tests
    warning_cost: Share = 0.0  # the share of a test's points that it loses if a trial passed with a warning
    hunt: Count = 0  # walks in each part with a passed test (labrun.hunt); 0 for no hunt
    hunt_cost: Share = 0.0  # the share of its part's points that a failing scenario costs; 0 only lists it
    late_penalty: Share | Shares = 0.0  # see labgrade.base.delay
    paper: PaperRules = DEFAULT_PAPER  # which broken rules of the paper fail a trial
    not_run: NotRun = "leave out"  # how trials count for which there was no time (labgrade.autograder)
    tests: list[str] = field(default_factory=list)  # files with lab tests of the course's own, absolute
    assignment: str = ""  # its name in Canvas's gradebook
    trusted: bool = False  # whether submissions may use the reference solutions, as the gallery does
    lab: str = ""  # the folder of an instructor's own lab, absolute; "" for the labs of this project
    solutions: dict[str, str] = field(default_factory=dict)  # the course's own by Piece.key, absolute
    broken: str = ""  # the folder with the course's broken solutions, absolute
    solution_outlines: dict[str, list[str]] = field(default_factory=dict)  # to notice copies after `solutions` moved
    python: PythonVersion = ""  # the only version that may grade; "" for the one that runs each command
    due: str = ""  # the deadline, as `write_date` writes it; "" if the policy has none
    worksheet_zone: str = ""  # the name of the zone of Moodle's local times; "" if it is unknown
    hidden_tests: list[str] = field(default_factory=list)  # the names of those files in `tests` that students never see
    hidden: list[str] = field(default_factory=list)  # the tests in these files (labgrade.base.selection)
    test_trials: dict[str, Positive] = field(default_factory=dict)  # by test, in place of `trials`
    harm_cost: Share = 0.0  # the share of its part's points that harm in a written scenario costs; 0 runs none

    def trials_of(self, test: str) -> int:
        return self.test_trials.get(test, self.trials)

    def describe_trials(self, tests: Iterable[str]) -> str:
        """Say how many trials each of some tests has, as in "20 trials" or "1 to 5 trials"."""
        numbers = set(map(self.trials_of, tests)) or {self.trials}
        return counted(max(numbers), "trial") if len(numbers) == 1 else f"{min(numbers)} to {max(numbers)} trials"

    @property
    def deadline(self) -> datetime | None:
        """The time in `due`. Raises GradingError if this machine does not know its zone."""
        try:
            return Dates().read(self.due) if self.due else None
        except ValueError as e:
            raise GradingError(f'the stored policy: due = "{self.due}": {e}') from None

    @property
    def syllabus(self) -> Syllabus:
        """The labs whose tests may be graded. Raises GradingError if the folder of an own lab is gone."""
        return Syllabus.of(self.lab)

    def lab_of(self, test: str, part: str) -> Lab:
        """Return the lab of a graded test or of a hunt."""
        return self.syllabus.own_lab or lab_of_name(test, map(Path, self.tests), part)

    def pieces_of(self, tests: Mapping[str, str]) -> list[Piece]:
        """Return the pieces that some tests run, given the part of each test."""
        own = self.syllabus.own_lab
        files = [file for file in map(Path, self.tests) if file.is_file()]  # a grades folder may outlive them
        labs = [own] if own else [lab_of_name(test, files, part) for test, part in tests.items()]
        return list(dict.fromkeys(piece for lab in labs for piece in lab.pieces))

    def course_files(self) -> dict[str, Path]:
        """Return the files that another machine needs, by their paths in one folder. Raises GradingError."""
        tests = list(map(Path, self.tests))
        lab = self.syllabus.own_lab
        return public_files(lab, tests) if lab else files_of_tests(tests)

    def for_students(self) -> Grading:
        """Return the settings without the hidden tests."""
        tests = [test for test in self.tests if Path(test).name not in self.hidden_tests]
        return replace(self, tests=tests, hidden_tests=[], hidden=[])

    def hidden_files(self) -> list[Path]:
        """Return the files of the hidden tests, with those that only they need. Raises GradingError."""
        if not self.hidden_tests:
            return []
        public = self.for_students().course_files()
        files = self.course_files().items()
        return [file for name, file in files if name in self.hidden_tests or name not in public]

    def moved_to(self, folder: Path) -> Grading:
        """Return the settings for a copy of the `course_files` in a folder."""
        tests = [str(folder / Path(test).name) for test in self.tests]
        return replace(self, tests=tests, lab=str(folder) if self.lab else "")

    def without_solutions(self) -> Grading:
        """Return the settings for a handout or an autograder, which must not tell where the solutions are."""
        return replace(self, solutions={}, broken="", solution_outlines={})

    @property
    def limit(self) -> float:
        """The timeout in effect, in seconds."""
        return self.timeout or TIMEOUTS[self.mode]

    @property
    def python_in_effect(self) -> str:
        return self.python or running_python()

    @property
    def python_mismatch(self) -> str:
        """Say that the policy names another Python than the running one; "" if it does not."""
        if self.python_in_effect == running_python():
            return ""
        return f"the policy requires Python {self.python}, but this is Python {running_python()}"

    def refuse_unsupported_python(self) -> None:
        """Raise GradingError if the lab cannot run with the policy's Python. Such a policy's results still open."""
        if version_numbers(self.python_in_effect) < version_numbers(OLDEST_PYTHON):
            raise GradingError(
                f"the policy requires Python {self.python}, but this lab needs {OLDEST_PYTHON} or newer: "
                f'set python = "{running_python()}" in the policy, and pass it with --policy'
                " (to `grade`, if you have a grades folder)"
            )

    def virtual(self, stage: Stage) -> bool:
        """Whether a stage's trials run in virtual time."""
        return stage != "trials" or self.mode != "real"

    def isolated(self, stage: Stage) -> bool:
        """Whether each server of a stage's trials runs in a process of its own."""
        return stage == "trials" and not self.trusted

    def limit_of(self, stage: Stage) -> float:
        """Return how many seconds a stage's process may run without progress.

        A hunt reports progress only at its end. So it has one more second for each scenario, and for each run that
        tries to shrink a failing scenario.
        """
        further = {"trials": 0, "scenarios": MAX_SCENARIOS_TIME, "hunt": self.hunt + MAX_SHRINK_RUNS}
        return self.limit + further[stage]

    @property
    def scoring(self) -> Scoring:
        return Scoring.of(vars(self))

    def policy_for(self, tests: Mapping[str, str]) -> Policy:
        """Return the object that scores some tests, given the part of each."""
        return Policy.of(vars(self), tests)

    def worth(self, test: str) -> float:
        """The points of a test, rounded as scores are."""
        return self.policy_for({test: ""}).points[test]

    def fixed_settings(self) -> dict[str, Any]:
        """Return the settings that affect a trial's record. Only the others may change when a grading is continued."""
        names = ("seed", "mode", "limit", "memory", "give_up", "paper", "trusted")
        own_lab = self.syllabus.own_lab
        return {name: getattr(self, name) for name in names} | {"own_lab": own_lab.name if own_lab else None}


KEYS = [f.name for f in fields(Grading) if f.name not in ("trusted", "memory_in_all", "solution_outlines", "hidden")]
HINTS = get_type_hints(Grading, include_extras=True)


def read(
    policy: Path | None,
    kept: Grading | None = None,
    *,
    defaults: Mapping[str, Any] | None = None,
    **given: Any,
) -> Grading:
    """Return the policy file's settings, replaced by those `given` that are not None. Raises GradingError.

    Without a file, the `kept` settings of a grades folder take its place. `defaults` replace those of Grading.
    """
    values = dict(defaults or {})
    further_trials = 0
    own_tests = [Path(name).absolute() for name in given.pop("tests", None) or []]
    lab = given.pop("lab", None)
    if policy is not None:
        table = read_table(policy)
        further_trials = _take_old_keys(table, policy)
        for name, value in table.items():
            values[name] = _converted(name, value, str(policy))
        hidden = values.get("hidden_tests", [])
        names = dict.fromkeys([*values.get("tests", []), *hidden])
        own_tests = [*(policy.absolute().parent / name for name in names), *own_tests]
        values["hidden_tests"] = [Path(name).name for name in hidden]
        values["solutions"] = {key: _solution_path(policy, name) for key, name in values.get("solutions", {}).items()}
        if values.get("broken"):
            values["broken"] = _beside(policy, values["broken"])
            if policy.resolve().is_relative_to(Path(values["broken"]).resolve()):
                raise GradingError(
                    f"{policy}: `broken` must be a folder that contains only the broken solutions, and not the policy"
                )
        if lab is None and "lab" in values:
            lab = policy.parent / values["lab"] if values["lab"] else ""
    elif kept is not None:
        values = {name: getattr(kept, name) for name in KEYS}
        replaced = {test.name for test in own_tests}
        own_tests[:0] = [test for test in map(Path, kept.tests) if test.name not in replaced]
        if lab is None:
            lab = kept.lab
    given = {name: value for name, value in given.items() if value is not None}
    if "trials" in given:  # the option is meant for all tests
        values.pop("test_trials", None)
    if "points" in given:  # of some tests; the others keep those of the policy
        given["points"] = values.get("points", {}) | given["points"]
    values |= {name: _converted(name, value, "the command line") for name, value in given.items()}
    values["trials"] = values.get("trials", Grading.trials) + further_trials
    if lab is None:
        lab = _lab_around(policy.parent if policy else Path())
    values["lab"] = os.path.abspath(lab) if lab else ""
    syllabus = Syllabus.of(values["lab"])
    if syllabus.own_lab:
        own_tests = [Path(os.path.abspath(test)) for test in own_tests]  # as the lab's folder is spelled
    _check_own_tests(own_tests, syllabus)
    values["tests"] = list(map(str, own_tests))
    keys = [piece.key for piece in syllabus.pieces]
    if unknown := values.get("solutions", {}).keys() - set(keys):
        raise GradingError(f"{policy}: solutions has no key {min(unknown)}: write {' or '.join(keys)}")
    return _for_own_lab(values, syllabus.own_lab) if syllabus.own_lab else Grading(**values)


def _take_old_keys(table: dict[str, Any], policy: Path) -> int:
    """Remove the keys that only version 1.12 and earlier had. Return the number of trials that `confirm` adds."""
    table.pop("extended_rules", None)
    confirm = table.pop("confirm", 0)
    if type(confirm) is not int or confirm < 0:
        raise GradingError(f"{policy}: confirm = {confirm!r}: remove this key, and write the whole number in `trials`")
    return confirm


def _beside(policy: Path, name: str) -> str:
    """The absolute form of a path in a policy."""
    return os.path.abspath(policy.parent / os.path.expanduser(name))


def _solution_path(policy: Path, name: str) -> str:
    """The absolute path of a solution, which a policy names by its path or as a module."""
    path = _beside(policy, name)
    # A folder such as `code` or `raft` may have moved. The sandbox must not hide its namesake in Python or the lab.
    if os.path.exists(path) or name in sys.stdlib_module_names or name in PACKAGES:
        return path
    try:
        return str(find(name, policy.parent).place)
    except SolutionError, OSError:  # the commands that need the solution report this
        return path


def _lab_around(folder: Path) -> str:
    """The folder of the instructor's own lab in which a folder lies, or "". Raises GradingError in a handout."""
    try:
        lab = own_lab_around(folder)
    except LabError as e:
        raise GradingError(str(e)) from None
    if lab is None:
        return ""
    is_handout = (lab.home / TOOLS / MANIFEST).exists() or (lab.home / MANIFEST).exists()
    if is_handout:
        raise GradingError(
            f"{lab.home} is a handout, so a student may have changed its {FILE_NAME} and its tests: "
            "specify your own copy of the lab with --lab, or run the command outside the handout"
        )
    return str(lab.home)


def _check_own_tests(tests: Sequence[Path], syllabus: Syllabus) -> None:
    replaceable = {part.file for part in syllabus.later_parts}
    taken = [*(file for file in syllabus.test_files if file.name not in replaceable), *tests]
    for path in tests:
        if not path.is_file() or not path.name.startswith("test_") or path.suffix != ".py":
            raise GradingError(f"tests: there is no file {path}, or its name is not test_*.py")
        if syllabus.own_lab and path.parent != syllabus.own_lab.tests:
            raise GradingError(f"tests: {path} must be in the same folder as {syllabus.own_lab.home / FILE_NAME}")
        for other in taken:  # students get all of them in one folder
            if other.name == path.name and other.resolve() != path.resolve():
                raise GradingError(f"tests: {path}: there is another {path.name}, {other}: rename yours")


def _for_own_lab(values: dict[str, Any], lab: Lab) -> Grading:
    """Return the settings for an instructor's own lab. It has no rules or hunts, and all parts are the default."""
    fixed = {"paper": "off", "harm_cost": 0, "hunt": 0, "hunt_cost": 0}
    for name, value in fixed.items():
        if values.get(name, value) != value:
            raise GradingError(f"{name} does not apply to {lab.name}, which has no rules and no hunts: remove it")
    grading = Grading(**{"parts": " or ".join(part.name for part in lab.parts), **values, **fixed})
    grading.course_files()  # reports missing files, and those that need the solution
    return grading


def _converted(name: str, value: Any, source: str) -> Any:
    if name not in KEYS:
        close = difflib.get_close_matches(name, KEYS, 1)
        instead = f": did you mean {close[0]}?" if close else f"; the keys are {', '.join(KEYS)}"
        raise GradingError(f"{source}: [tool.labgrade] has no key {name}{instead}")
    if name == "due" and value != "":
        return write_date(read_deadline(value, source))
    hint = HINTS[name]
    choices = " or ".join(map(repr, get_args(hint))) if get_origin(hint) is Literal else ""
    if name == "solutions":
        choices = 'a table with a path for each piece, as in solutions = {KEY = "PATH"}'
    elif name == "python":
        choices = 'a quoted major.minor version, as in python = "3.15"'
    elif name == "late_penalty":
        choices = "a fraction from 0 to 1, or a list with one for each day, as in late_penalty = [0.1, 0.3, 0.5]"
    try:
        converted = msgspec.convert(value, hint)
    except msgspec.ValidationError as e:
        problem = f"Expected {choices}" if choices else str(e)
        raise GradingError(f"{source}: {name} = {value!r}: {problem}") from None
    if name == "worksheet_zone" and converted:
        try:
            zone_called(converted)
        except ValueError as e:
            raise GradingError(
                f'{source}: worksheet_zone = "{value}": {e}. Write a name such as "Europe/Oslo"'
            ) from None
    if name == "late_penalty" and isinstance(converted, list) and converted != sorted(converted):
        raise GradingError(
            f"{source}: late_penalty = {value!r}: the values must not decrease. Give the total fraction deducted for "
            "each day, as in [0.1, 0.3, 0.5]"
        )
    return converted


def read_deadline(value: object, source: str) -> datetime:
    """Read the key `due`, which is a string or one of TOML's dates and times. Raises GradingError."""
    text = " ".join(str(value).split())
    try:
        return read_due(text)
    except AmbiguousDateError as e:
        lines = [f'{source}: due = "{value}": {e}. Write the year first:']
        lines += [f'  for {day.day} {day:%B %Y}: due = "{with_day(text, day)}"' for day in e.days]
        if re.match(r"\d+[-.]\d+[-.]\d{4}", text):
            lines.append(
                "Version 1.11 took the day first: replace any autograder or handout that it made with this date"
            )
        raise GradingError("\n".join(lines)) from None
    except ValueError as e:
        raise GradingError(
            f'{source}: due = "{value}": {e}. Write the date, the time of day, and the name of the time zone or its '
            f"offset from UTC, as in {DUE_EXAMPLE}"
        ) from None


def read_table(policy: Path) -> dict[str, Any]:
    """Return the keys of a policy's file, unchecked. Raises GradingError."""
    try:
        data = read_course_file(policy, "a policy", MAX_MEGABYTES)
        return {**parse_toml(io.TextIOWrapper(io.BytesIO(data), "utf-8-sig").read())["tool"]["labgrade"]}
    except OSError as e:
        raise GradingError(f"--policy {policy}: {e.strerror}") from None
    except UnicodeDecodeError as e:
        line = e.object[: e.start].count(b"\n") + 1
        raise GradingError(f"--policy {policy}, line {line}: the file is not in UTF-8: save it as UTF-8") from None
    except ValueError as e:
        raise GradingError(f"--policy {policy}: this is not valid TOML: {e}") from None
    except KeyError, TypeError:
        raise GradingError(f"--policy {policy}: there is no table [tool.labgrade]") from None


def describe_strictness(g: Grading, tests: Iterable[str]) -> str:
    """Tell the staff in one line how many trials each test has, and whether a broken rule costs points."""
    clauses = [f"each test has {g.describe_trials(tests)}"]
    if g.syllabus.own_lab:  # it has no rules
        return clauses[0]
    if g.harm_cost:
        clauses.append(f"harm in a scenario costs {100 * g.harm_cost:g}% of its part's points")
    rule = f"a broken rule of the {g.syllabus.piece.name} paper"
    if g.paper == "safety":
        clauses.append("two leaders in one term fail a trial")
        rule = f"otherwise {rule}"
    costs = []
    if g.paper == "fail":
        costs.append("fails its trial")
    elif g.paper != "off" and g.warning_cost:
        costs.append(f"costs {100 * g.warning_cost:g}% of its test's points")
    if g.hunt and g.hunt_cost:
        costs.append(f"costs {100 * g.hunt_cost:g}% of its part's points in a hunt")
    cost = " and ".join(costs) or "costs no points"
    return f"{', '.join(clauses)}, and {rule} {cost}"


def describe_harm_cost(g: Grading) -> str:
    """Tell students what the written scenarios can cost, without a full stop."""
    return (
        f"The written scenarios of each part run, too (the checklist of `--check`). The part loses "
        f"{100 * g.harm_cost:g}% of its points if one of them shows harm, such as two commands at one index, or makes "
        "your code raise an exception. A broken rule or a liveness check alone costs nothing there"
    )


def in_words(g: Grading, tests: Mapping[str, str], platform: str = "") -> str:
    """Describe the policy to students, in Markdown.

    `tests` has the part of each graded test by its name. `platform` is a paragraph about a platform's own limits.
    """
    option = "" if g.mode == "real" else f" (`--{g.mode}`)"
    how = f"in {MODES[g.mode]}{option}, with each server in a process of its own (`--isolate`)"
    said = [f"Each test of {g.syllabus.in_words(tests.values())} has {g.describe_trials(tests)} {how}"]
    said.append(g.scoring.in_words())
    if g.warning_cost:
        what = "a labgob warning, or a thread that outlives Kill"
        if g.paper in ("warn", "safety"):
            what = f"a broken rule of the {g.syllabus.piece.name} paper, {what}"
        said.append(f"A test that passes with a warning ({what}) loses {100 * g.warning_cost:g}% of its points")
    if g.paper == "fail":
        said.append(f"A trial also fails if it breaks a rule of the {g.syllabus.piece.name} paper (`--paper`)")
    elif g.paper == "safety":
        said.append("A trial also fails if two servers say in GetState that they lead the same term")
    if g.harm_cost:
        said.append(describe_harm_cost(g))
    if g.hunt and g.hunt_cost:
        said.append(
            f"Then a hunt runs the checklist and {g.hunt} walks in each part (`--hunt {g.hunt}x`); a scenario that "
            f"fails costs {100 * g.hunt_cost:g}% of the part's points"
        )
    if g.deadline:
        said.append(f"The deadline is {describe_deadline([g.deadline])}")
    if g.late_penalty:
        said.append(describe_penalty(g.late_penalty))
    seconds = "real time" if g.mode == "real" else "CPU time"
    said.append(f"A trial may take {g.limit:g} s of {seconds}, and a server {g.memory} MB of memory")
    if hidden := [test for test in tests if test in g.hidden]:
        points = f"{sum(map(g.worth, hidden)):g} of the {sum(map(g.worth, tests)):g} points"
        said.append(f"{points} come from hidden tests, of which you see only the names, the points and the results")
    cells = {test: test.replace("|", "\\|") + (" (hidden)" if test in hidden else "") for test in tests}
    columns = {"test": cells, "points": {test: f"{g.worth(test):g}" for test in tests}}
    if len(set(map(g.trials_of, tests))) > 1:
        columns["trials"] = {test: str(g.trials_of(test)) for test in tests}
    table = [list(columns), ["---"] * len(columns), *([column[test] for column in columns.values()] for test in tests)]
    rows = [f"| {' | '.join(row)} |" for row in table]
    return "\n\n".join(filter(None, [". ".join(said) + ".", platform, "\n".join(rows)]))
