"""Estimate the points that a handout's policy gives, with the grader's scoring and the trials that have run."""

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, replace
from typing import Literal, get_args

from labrun.check.checks import HUNT, ISOLATED, RACE, REAL, TESTS, Check
from labrun.check.entries import Entry
from labrun.check.results import Results
from labrun.record import PaperRules
from labrun.report.scoring import Counted, Policy, cost_of_hunt, is_charged
from labrun.report.tally import Verdict, verdict_of
from labrun.trial_id import hunt_of

Cost = Literal["costs points", "may cost points", "costs no points"]

FAILING_RULES: dict[PaperRules, list[Verdict]] = {
    "off": [],
    "warn": [],
    "safety": ["unsafe"],
    "fail": ["unsafe", "rule"],
}
"""For each value of a policy's `paper`: the verdicts about broken rules that fail a trial."""


@dataclass(frozen=True)
class Estimate:
    """The points for some graded tests."""

    points: float  # of the tests that have run
    max_points: float  # of all tests
    not_run: tuple[str, ...]  # tests without a trial, whose points are unknown


def estimate(policy: Policy, results: Results, part: str, tests: Sequence[str]) -> Estimate:
    """Estimate the points for those tests of a part that the policy grades."""
    graded = [test for test in tests if test in policy.points]
    shares = {test: _share(policy, results, test) for test in graded}
    points = sum(policy.score(test, share or 0) for test, share in shares.items())
    has_failed_scenario = results.tally(HUNT).count(hunt_of(part)).failed
    has_done_harm = any(entry.part == part and _is_charged(entry) for entry in results.entries)
    share = max(policy.hunt_cost if has_failed_scenario else 0, policy.harm_cost if has_done_harm else 0)
    cost = cost_of_hunt(points, share)
    return Estimate(
        round(points - cost, 2),
        round(sum(policy.points[test] for test in graded), 2),
        tuple(test for test, share in shares.items() if share is None),
    )


def cost_of(
    policy: Policy, entries: Iterable[Entry], later_breaks: Mapping[str, Iterable[tuple[Check, str, Verdict]]]
) -> Cost:
    """Say whether the mistake with these entries costs points. `later_breaks` is that of Results."""
    costs: list[Cost] = []
    for entry in entries:
        costs.append(_cost_of_entry(policy, entry))
        if entry.record.failed_rule:
            costs += [_cost_of_failure(policy, *trial) for trial in later_breaks.get(entry.symptom, ())]
    return min(costs, key=get_args(Cost).index)


def _cost_of_entry(policy: Policy, entry: Entry) -> Cost:
    """A mistake *may* cost points if a graded trial could show it, although none has."""
    if entry.level == "wrong step":
        return "may cost points"
    if entry.level == "warning":
        is_ignored = policy.paper == "off" and entry.finding.found_by == "rules"
        if not policy.scoring.warning_cost or entry.finding.cost != "points" or is_ignored:
            return "costs no points"
        return "costs points" if _is_as_graded(policy, entry.check, entry.record.test) else "may cost points"
    if entry.check == HUNT and entry.part in policy.parts.values():
        if policy.hunt_cost:  # any failed scenario is charged
            return "costs points"
        if policy.harm_cost and _is_charged(entry):
            return "costs points"
    return _cost_of_failure(policy, entry.check, entry.record.test, verdict_of(entry.record))


def _is_charged(entry: Entry) -> bool:
    """Only a written scenario has a situation. The grader runs no walks for `harm_cost`."""
    return entry.check == HUNT and bool(entry.record.situation) and is_charged(entry.record)


def _cost_of_failure(policy: Policy, check: Check, test: str, verdict: Verdict) -> Cost:
    """A broken rule can make a test fail in another trial. So can a race, but only if threads switch at any time."""
    costs_as_warning = policy.scoring.warning_cost and verdict in _warning(policy)
    can_cost = verdict in _failing(policy) or costs_as_warning
    if can_cost and _is_as_graded(policy, check, test):
        return "costs points"
    return "costs no points" if verdict == "race" and policy.mode == "sim" else "may cost points"


def _is_as_graded(policy: Policy, check: Check, test: str) -> bool:
    is_graded_mode = policy.mode == "real" or not check.is_real  # a grading in virtual time uses no real threads
    return test in policy.points and is_graded_mode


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
