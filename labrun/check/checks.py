"""The kinds of runs that --check makes, and what it runs them on."""

from __future__ import annotations

import sys
from collections.abc import Sequence
from dataclasses import dataclass, replace

from labrun.catalog import PARTS
from labrun.known_failures import KnownFailure
from labrun.scoring import Policy
from labrun.trial_id import TrialId, hunt_of

MAX_INSPECTED = 3  # tests of a part without a hunt


@dataclass(frozen=True)
class Check:
    """A way to run the solution."""

    name: str
    options: tuple[str, ...]  # as in KnownFailure.way
    weight: int = 0  # its share of the time
    slowdown: float = 1.0  # a first guess at the cost of a trial, in trials of TESTS
    waits_for_tests: bool = False  # whether a test's first trial follows the one in TESTS, which shows its cost
    spares_tests: bool = False  # whether "Done" needs no trial of `Part.spared`
    is_graded: bool = False  # for real threads: whether the policy's grader runs its trials there

    @property
    def is_real(self) -> bool:
        return self.name == REAL.name


TESTS = Check("tests", ("--sim",), weight=3)
STEPS = Check("steps", ("--sim", "--inspect"), weight=1, slowdown=5)
HUNT = Check("hunt", (), weight=15)  # most of the time: a test that keeps passing shows little
RACE = Check("race", ("--race",), weight=1, slowdown=4, waits_for_tests=True, spares_tests=True)
ISOLATED = Check("isolated", ("--sim", "--isolate"), weight=1, slowdown=5, waits_for_tests=True, spares_tests=True)
REAL = Check("real", ())  # its trials mostly wait, so they run beside the others

ORDER = [check.name for check in (TESTS, STEPS, HUNT, RACE, ISOLATED, REAL)]
"""The cheapest checks come first. Their failures are also the easiest ones to repeat and to explain."""


def checks_for(
    parts: Sequence[Part],
    policy: Policy | None,
    *,
    can_isolate: bool = sys.platform != "win32",
    may_share_state: bool = False,
) -> list[Check]:
    """Return the checks that this machine can run. One of them runs trials as the policy's grader does.

    A check spares no test if that test could fail only there, and cost points: with the race detector if the grader
    uses it, and with isolated servers if the solution's servers may share state.
    """
    mode = policy.mode if policy else "sim"
    checks = [TESTS, *(check for check in (STEPS, HUNT) if any(part.tests_of(check) for part in parts))]
    checks.append(replace(RACE, spares_tests=mode != "race"))
    isolated = replace(ISOLATED, spares_tests=not may_share_state)
    if can_isolate and mode == "race":
        checks.append(replace(isolated, options=("--race", "--isolate"), slowdown=10))
    elif can_isolate:
        checks.append(isolated)
    if mode == "real":
        return [*checks, replace(REAL, options=("--isolate",) if can_isolate else (), is_graded=True)]
    return [*checks, REAL]


def check_for(failure: KnownFailure, checks: Sequence[Check]) -> Check:
    """Return the check that is most like the way in which a failure ran, of those that run its test."""
    by_name = {check.name: check for check in checks}
    if failure.is_real and REAL.name in by_name:
        return by_name[REAL.name]
    for option, check in (("--isolate", ISOLATED), ("--race", RACE), ("--inspect", STEPS)):
        if option in failure.way and check.name in by_name:
            return by_name[check.name]
    return checks[0]


def name_in_check(trial: TrialId) -> str:
    """Return the check's name for a test. A test that a hunt has written needs another name than the hunt."""
    return trial.address if trial.test in map(hunt_of, PARTS) else trial.test


@dataclass(frozen=True)
class Part:
    """The selected tests of one part of the lab."""

    name: str  # "" for a student's tests without a marker
    tests: tuple[str, ...]
    scenarios: frozenset[str] = frozenset()  # the tests that a hunt has written. They have one seed, and one way to run
    has_hunt: bool = True  # whether the lab has one for this part
    is_whole: bool = True  # whether all of the lab's tests of this part are selected; only then is it hunted
    has_rules: bool = True  # whether the lab has rules for --paper
    joint_rules: frozenset[str] = frozenset()  # as in RuleSet
    weight: int = 2  # its share of the time after the first round
    checklist: tuple[str, ...] = ()  # the names of its hunt's written scenarios
    broad_tests: tuple[str, ...] = ()  # as in the catalog
    spared: frozenset[str] = frozenset()  # the lab's other tests, if there are broad ones

    @property
    def title(self) -> str:
        return self.name or "other"

    def tests_of(self, check: Check) -> list[str]:
        """Return the tests that a check runs. A hunt counts as one test, and its scenarios replace inspections."""
        if check.name == HUNT.name:
            return [hunt_of(self.name)] if self.has_hunt and self.is_whole else []
        tests = [test for test in self.tests if check == TESTS or test not in self.scenarios]
        if check == STEPS:
            return [] if self.tests_of(HUNT) else tests[:MAX_INSPECTED]
        return tests
