"""The share of its points that a test earns, for gradings, the autograder and the workflow.

With the rule "all", a test earns its points if all trials have passed. With "share", it earns the share of trials that
have passed. A trial without a record counts as failed. With `not_run = "leave out"`, only trials with a record count,
and a test without any record earns nothing.

The grader, the autograder, the GitHub workflow and --check all score with a `Policy` that `Policy.of` has made from the
stored settings. A field of `Scoring` gets the policy's key of the same name, so a new key applies to all four.
"""

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import Any, Literal, NamedTuple

import msgspec

from labrun.record import PaperRules, Record

Rule = Literal["all", "share"]
NotRun = Literal["fail", "leave out"]
DEFAULT_PAPER: PaperRules = "safety"
POINTS = 10.0  # for each test, unless the policy says otherwise


class Counted(NamedTuple):
    """A summary of the trials of one test."""

    known: int = 0  # trials with a record
    passed: int = 0
    warned: bool = False  # whether a trial has passed with a warning

    @classmethod
    def of(cls, records: Sequence[Record]) -> Counted:
        passed = [record for record in records if record.passed]
        return cls(len(records), len(passed), any(record.warnings for record in passed))

    @classmethod
    def sum(cls, counts: Iterable[Counted]) -> Counted:
        """Add up several summaries."""
        known, passed, warned = zip(cls(), *counts, strict=True)
        return cls(sum(known), sum(passed), any(warned))

    @property
    def failed(self) -> int:
        return self.known - self.passed


@dataclass(frozen=True)
class Scoring:
    """The rules by which the trials of a test earn its points."""

    trials: int  # requested trials
    rule: Rule = "all"
    warning_cost: float = 0.0  # the share that a test loses if a trial has passed with a warning
    not_run: NotRun = "leave out"

    @classmethod
    def of(cls, settings: Mapping[str, Any]) -> Scoring:
        """Take each field from the settings of a grading."""
        return msgspec.convert(without_confirm(settings), cls)

    @property
    def needs_all_trials(self) -> bool:
        """Whether one failed trial costs a test all its points, however many others pass."""
        trials = max(self.trials, 2)
        return replace(self, trials=trials).share(Counted(trials, trials - 1)) == 0

    def in_words(self) -> str:
        """Tell students how trials become points, without a full stop."""
        if self.rule == "all":
            return "A test gives its points if all of its trials pass, and no points if one fails"
        return "A test gives points in proportion to its trials that pass"

    def share(self, trials: Counted) -> float:
        """The share of its points that a test earns, from 0 to 1."""
        # The known trials include those that were given up: they have a record, and count as failed.
        counted = trials.known if self.not_run == "leave out" else self.trials
        share = trials.passed / counted if counted else 0.0
        if self.rule == "all":
            share = float(share == 1)
        return share * (1 - self.warning_cost) if trials.warned else share


def without_confirm(settings: Mapping[str, Any]) -> dict[str, Any]:
    """Convert stored settings. Up to version 1.12, the key `confirm` added trials to `trials`."""
    converted = dict(settings)
    converted["trials"] += converted.pop("confirm", 0)
    return converted


def is_charged(scenario: Record) -> bool:
    """Whether the failure of a written scenario costs a policy's `harm_cost`.

    Harm does, and so does an exception, because a solution's own `assert` often notices the harm first. Both are facts
    in any design. A broken rule rests on a reading of the messages, and a liveness check on a limit of the lab's own.
    """
    return scenario.is_harm or scenario.cause == "died"


def cost_of_hunt(earned: float, share: float) -> float:
    """The points that a failing scenario costs: a share of those that the tests of its part have earned."""
    return round(earned * share, 2)


@dataclass(frozen=True)
class Policy:
    """The settings of a grading that decide a score. A handout stores them, so that --check can estimate it."""

    mode: Literal["real", "sim", "race"]
    paper: PaperRules
    scoring: Scoring
    points: dict[str, float]  # of each graded test
    hunt_cost: float = 0.0  # 0 without a hunt
    parts: dict[str, str] = field(default_factory=dict)  # of each graded test; earlier releases did not store them
    hidden_points: float = 0.0  # of further tests, which a handout lacks
    walks: int = 0  # of each part's hunt
    harm_cost: float = 0.0  # see `is_charged`
    test_trials: dict[str, int] = field(default_factory=dict)  # for single tests, in place of `scoring.trials`

    @classmethod
    def of(cls, settings: Mapping[str, Any], tests: Mapping[str, str]) -> Policy:
        """Read the settings of a grading, as any release has stored them. `tests` has each graded test's part."""
        return cls(
            mode=settings["mode"],
            paper=settings["paper"],
            scoring=Scoring.of(settings),
            points={test: round(settings["points"].get(test, POINTS), 2) for test in tests},
            hunt_cost=settings["hunt_cost"] if settings.get("hunt") else 0,
            parts=dict(tests),
            walks=settings.get("hunt", 0),
            harm_cost=settings.get("harm_cost", 0.0),
            test_trials=settings.get("test_trials", {}),
        )

    def scoring_of(self, test: str) -> Scoring:
        return replace(self.scoring, trials=self.test_trials.get(test, self.scoring.trials))

    def score(self, test: str, share: float) -> float:
        """Return the points of a test that has earned this `Scoring.share`."""
        return round(self.points[test] * share, 2)
