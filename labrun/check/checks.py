"""The kinds of runs that --check makes, and what it runs them on."""

import sys
from collections.abc import Sequence
from dataclasses import dataclass, replace
from typing import NamedTuple

from labrun.installation.labs import PARTS
from labrun.report.scoring import Policy
from labrun.session.result_store import StoredResult
from labrun.trial_id import TrialId, hunt_of

MAX_INSPECTED = 3  # tests of a part without a hunt


@dataclass(frozen=True)
class Check:
    """A way to run the solution."""

    name: str
    options: tuple[str, ...]  # as in StoredResult.way
    row: str  # its line of the checklist
    manner: str  # for sentences about a test
    needs_only_broad_tests: bool = False  # whether "Done" needs no trial of `SelectedPart.narrow_tests`
    is_graded: bool = False  # whether the policy's grader has this kind of clock, and uses the race detector or not

    @property
    def is_real(self) -> bool:
        return self.name == REAL.name


TESTS = Check("tests", ("--sim",), "tests", "in virtual time")
STEPS = Check("steps", ("--sim", "--inspect"), "wrong steps", "in virtual time")
HUNT = Check("hunt", (), "walks", "in a hunt")
RACE = Check("race", ("--race",), "data races", "with the race detector", needs_only_broad_tests=True)
ISOLATED = Check(
    "isolated", ("--sim", "--isolate"), "isolated servers", "with isolated servers", needs_only_broad_tests=True
)
REAL = Check("real", (), "real threads", "on real threads")  # its trials mostly wait, so they run beside the others


def checks_for(
    policy: Policy | None, *, can_isolate: bool = sys.platform != "win32", may_share_state: bool = False
) -> dict[str, Check]:
    """Return the checks that this machine can run, by their names. One of them runs trials as the policy's grader does.

    A check spares no test if that test could fail only there, and cost points: with the race detector if the grader
    uses it, and with isolated servers if the solution's servers may share state.
    """
    mode = policy.mode if policy else ""
    tests, race, real = replace(TESTS, is_graded=mode == "sim"), RACE, REAL
    isolated = replace(ISOLATED, needs_only_broad_tests=not may_share_state)
    if mode == "race":
        race = replace(RACE, needs_only_broad_tests=False, is_graded=True)
        isolated = replace(isolated, options=("--race", "--isolate"))
    elif mode == "real":
        real = replace(REAL, options=("--isolate",) if can_isolate else (), is_graded=True)
    checks = [tests, STEPS, HUNT, race, *([isolated] if can_isolate else []), real]
    return {check.name: check for check in checks}


def check_for(problem: StoredResult, checks: Sequence[Check]) -> Check:
    """Return the check that is most like the way in which a problem ran, of those that run its test."""
    by_name = {check.name: check for check in checks}
    if problem.is_real and REAL.name in by_name:
        return by_name[REAL.name]
    for option, check in (("--isolate", ISOLATED), ("--race", RACE), ("--inspect", STEPS)):
        if option in problem.way and check.name in by_name:
            return by_name[check.name]
    return checks[0]


def name_in_check(trial: TrialId) -> str:
    """Return the check's name for a test. A test that a hunt has written needs another name than the hunt."""
    return trial.address if trial.test in map(hunt_of, PARTS) else trial.test


class WrittenScenario(NamedTuple):
    """A written scenario of a part's hunt."""

    name: str
    part: str  # the first one that needs its rule
    subject: str
    is_long: bool  # whether it is a sweep that learns its cases from the solution


@dataclass(frozen=True)
class SelectedPart:
    """The selected tests of one part of the lab."""

    name: str  # "" for a student's tests without a marker
    tests: tuple[str, ...]
    scenarios: frozenset[str] = frozenset()  # the tests that a hunt has written. They have one seed, and one way to run
    is_whole: bool = True  # whether all of the lab's tests of this part are selected; only then is it hunted
    has_rules: bool = True  # whether the lab has rules for --paper
    rule_names: frozenset[str] = frozenset()  # as in RuleSet
    joint_rules: frozenset[str] = frozenset()  # as in RuleSet
    written: tuple[WrittenScenario, ...] = ()  # in the order of the hunt
    walks: int = 0  # that "Done" needs; none without a hunt
    trials: int = 1  # these two as in the lab's description
    broad_tests: tuple[str, ...] = ()
    narrow_tests: frozenset[str] = frozenset()  # the lab's other tests, if there are broad ones

    @property
    def title(self) -> str:
        return self.name or "other"

    def tests_of(self, check: Check) -> list[str]:
        """Return the tests that a check can run, the broad ones first unless all must run anyway.

        A hunt counts as one test, and its scenarios replace inspections.
        """
        if check == HUNT:
            return [hunt_of(self.name)] if self.walks else []
        if check.name == TESTS.name:
            return list(self.tests)
        tests = [test for test in dict.fromkeys([*self.broad_tests, *self.tests]) if test not in self.scenarios]
        if check == STEPS:
            return [] if self.walks else tests[:MAX_INSPECTED]
        return tests
