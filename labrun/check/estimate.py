"""Estimate the points that a handout's policy gives, with the grader's scoring and the trials that have run."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass, replace

from labrun.check.checks import HUNT, ISOLATED, RACE, REAL, TESTS, Check
from labrun.check.results import Results
from labrun.scoring import Counted, PaperRules, Policy, cost_of_hunt
from labrun.tally import Verdict
from labrun.trial_id import hunt_of

FAILING_RULES: dict[PaperRules, list[Verdict]] = {
    "off": [],
    "warn": [],
    "safety": ["unsafe"],
    "fail": ["unsafe", "rule"],
}
"""For each value of a policy's `paper`: the verdicts about broken rules that fail a trial."""


def graded_tests(policy: Policy) -> set[str]:
    """Return the tests that give points, and the hunts that can cost some."""
    return {*policy.points, *(hunt_of(part) for part in policy.parts.values() if policy.hunt_cost)}


@dataclass(frozen=True)
class Estimate:
    """The points for some graded tests."""

    points: float  # of the tests that have run
    max_points: float  # of all tests
    not_run: tuple[str, ...]  # tests without a trial, whose points are unknown
    has_lost: bool  # whether the trials so far have cost points
    lacks_hunt: bool  # whether a hunt that can cost points has not run


def estimate(policy: Policy, results: Results, part: str, tests: Sequence[str]) -> Estimate:
    """Estimate the points for those tests of a part that the policy grades."""
    graded = [test for test in tests if test in policy.points]
    shares = {test: _share(policy, results, test) for test in graded}
    points = sum(policy.score(test, share or 0) for test, share in shares.items())
    hunt = results.tally(HUNT).count(hunt_of(part))
    cases = results.parts[part].tried.values() if part in results.parts else ()
    has_failed_scenario = hunt.failed or any(tries.has_failed for tries in cases)
    cost = cost_of_hunt(points, policy.hunt_cost) if has_failed_scenario else 0
    return Estimate(
        round(points - cost, 2),
        round(sum(policy.points[test] for test in graded), 2),
        tuple(test for test, share in shares.items() if share is None),
        has_lost=bool(cost) or any(share is not None and share < 1 for share in shares.values()),
        lacks_hunt=bool(policy.hunt_cost and points and not hunt.known),
    )


def _share(policy: Policy, results: Results, test: str) -> float | None:
    """Return the share of its points that a test earns, or None if it has no trial.

    The checks usually agree, so the trials of all of them count together. But a failure that occurs only in the
    grader's mode would be rare among so many trials. So that mode's trials also count alone, and the lowest share wins.
    """
    scoring = replace(policy.scoring, not_run="leave out")
    as_graded = [ISOLATED, REAL] if policy.mode == "real" else [ISOLATED]
    groups = [[TESTS, RACE, *as_graded], as_graded]
    if policy.mode == "race":
        groups.append([RACE])
    counts = [_count(policy, results, test, group) for group in groups]
    return min((scoring.share(counted) for counted in counts if counted.known), default=None)


def _count(policy: Policy, results: Results, test: str, checks: Sequence[Check]) -> Counted:
    """Count trials as the grader would."""
    failures, warnings = _failing(policy), _warning(policy)
    return Counted.sum(results.tally(check).count(test, failures=failures, warnings=warnings) for check in checks)


def _failing(policy: Policy) -> list[Verdict]:
    """Return the verdicts for which the grader fails a trial."""
    races: list[Verdict] = ["race"] if policy.mode == "race" else []
    return ["failure", "duty", *races, *FAILING_RULES[policy.paper]]


def _warning(policy: Policy) -> list[Verdict]:
    """Return the verdicts that the grader takes for a warning."""
    if policy.paper == "off":
        return ["warning"]
    return ["warning", *(verdict for verdict in FAILING_RULES["fail"] if verdict not in FAILING_RULES[policy.paper])]
