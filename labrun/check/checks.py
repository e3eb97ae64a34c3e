"""The kinds of runs that --check makes, and what it runs them on."""

from __future__ import annotations

import sys
from dataclasses import dataclass, replace

from labrun.scoring import Policy


@dataclass(frozen=True)
class Check:
    """A way to run the solution."""

    name: str
    options: tuple[str, ...]  # of pytest
    weight: int = 0  # its share of a part's time
    slowdown: float = 1.0  # a guess at the cost of a trial, in trials of TESTS


TESTS = Check("tests", ("--sim", "--paper"), weight=3)
HUNT = Check("hunt", (), weight=4)
RACE = Check("race", ("--race", "--paper"), weight=1, slowdown=4)
ISOLATED = Check("isolated", ("--sim", "--isolate", "--paper"), weight=1, slowdown=4)
REAL = Check("real", ("--isolate", "--paper"))  # its trials mostly wait, so they run beside the others

ORDER = [check.name for check in (TESTS, HUNT, RACE, ISOLATED, REAL)]
"""The cheapest checks come first. Their failures are also the easiest ones to repeat and to explain."""


def checks_for(policy: Policy | None, *, can_isolate: bool = sys.platform != "win32") -> list[Check]:
    """Return the checks that this machine can run. One of them runs trials as the policy's grader does."""
    mode = policy.mode if policy else "sim"
    checks = [TESTS, HUNT, RACE]
    if can_isolate and mode == "race":
        checks.append(replace(ISOLATED, options=("--race", "--isolate", "--paper"), slowdown=10))
    elif can_isolate:
        checks.append(ISOLATED)
    if mode == "real":
        checks.append(REAL if can_isolate else replace(REAL, options=("--paper",)))
    return checks


def hunt_of(part: str) -> str:
    """Return the name under which a part's hunt runs as a test."""
    return f"TestHunt{part}"


@dataclass(frozen=True)
class Part:
    """The selected tests of one part of the lab."""

    name: str  # "" for a student's tests without a marker
    tests: tuple[str, ...]
    scenarios: frozenset[str] = frozenset()  # the tests that a hunt has written. They have one seed, and one way to run
    is_hunted: bool = True

    @property
    def title(self) -> str:
        return self.name or "other"

    def tests_of(self, check: Check) -> list[str]:
        """Return the tests that a check runs. A hunt counts as one test."""
        if check.name == HUNT.name:
            return [hunt_of(self.name)] if self.is_hunted else []
        return [test for test in self.tests if check == TESTS or test not in self.scenarios]
