"""The queue of --check: all trials that "Done" needs, in a fixed order.

The trials that find most for each second come first, as `bench_check kinds` measures it. `ItemMaker.items` has the
order. The queue depends only on the selected tests, the policy and the stored problems. It knows no clock and no
process.

There is one rule for earlier failures, which are the store's problems. They come first, each with its own seed and
options, and stay stored until they have passed. A failure of this very code must pass with all its seeds, and at least
MIN_PASSES times, because one pass may be luck. For older code, the newest seed of each message stands for the others.
"""

import math
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field

from labrun.check.checks import (
    HUNT,
    ISOLATED,
    RACE,
    REAL,
    STEPS,
    TESTS,
    Check,
    SelectedPart,
    WrittenScenario,
    check_for,
)
from labrun.report.scoring import Policy
from labrun.session.hunts.checklist import State
from labrun.session.result_store import SavedScenario, StoredResult
from labrun.trial_id import hunt_of

EARLIER_FAILURES, MORE_SEEDS = "earlier failures", "more seeds"  # lines of the checklist
MIN_PASSES = 3  # a guess
BATCHES_PER_CORE = 2  # of each stage of a part. More would cost time for starting pytest, and fewer leave cores idle


@dataclass(eq=False)
class Repetition:
    """The stored problems of one test or one scenario in one mode."""

    problems: Sequence[StoredResult]  # the newest first
    settings: tuple[str, ...]  # their options of pytest, unless pytest now refuses these
    is_of_this_code: bool
    items: list[Item] = field(default_factory=list)


@dataclass(eq=False)
class Item:
    """A trial of a test, a written scenario with all its cases, a walk, or a stored scenario."""

    part: SelectedPart
    check: Check
    test: str  # or the name of a hunt
    seed: int
    row: tuple[str, str]  # its line of the checklist: a part and a subject
    number: int = 0  # among the trials of its test, or the walks, in its check. The item is needless after more passes
    written: str = ""  # the name of a written scenario
    repeats: Repetition | None = None
    batch: object = None  # equal for items that one job may run
    is_opening: bool = False  # whether it is in one of the first stages, which show most mistakes of a draft
    state: State | None = None  # until it has ended

    @property
    def way(self) -> tuple[str, ...]:
        return self.repeats.problems[0].way if self.repeats else self.check.options

    @property
    def stored_scenario(self) -> SavedScenario | None:
        return self.repeats.problems[0].scenario if self.repeats else None

    @property
    def has_passed(self) -> bool:
        return self.state in ("passed", "not reached")


@dataclass
class ItemMaker:
    """Makes the items of a check. The trials of a test have the seeds from `first_seed` on."""

    parts: Sequence[SelectedPart]
    checks: Mapping[str, Check]
    policy: Policy | None
    first_seed: int
    cores: int
    _planned: dict[tuple[str, str], int] = field(default_factory=dict, init=False)  # trials, by check and test

    def items(self) -> list[Item]:
        """Return the items that "Done" needs, apart from the earlier failures."""
        tests, race = self.checks[TESTS.name], self.checks[RACE.name]
        items = []
        for part in self.parts:
            own = [each for each in part.written if each.part == part.name and not each.is_long]
            items += self._written(part, own)  # in one job, so the simplest failure comes first
            items += self._trials(part, tests, dict.fromkeys(part.tests[:1], 1))  # shows whether the part is written
            items += self._trials(part, tests, dict.fromkeys(part.tests, 1))
            others = [each for each in part.written if each.part != part.name and not each.is_long]
            items += self._written(part, others)
        for item in items:
            item.is_opening = True
        for stage in (
            lambda part: self._first_trial(part, race),  # most races show in any test
            lambda part: self._all_tests(part, STEPS),
            lambda part: self._first_trial(part, self.checks.get(ISOLATED.name)),  # and so does shared state
            lambda part: self._first_trial(part, self.checks[REAL.name]),
            self._sweeps,
            lambda part: self._walks(part, part.walks),
            lambda part: self._all_tests(part, race),
            lambda part: self._all_tests(part, self.checks.get(ISOLATED.name)),
            lambda part: self._trials(part, tests, dict.fromkeys(part.tests, part.trials), MORE_SEEDS),
            self._as_graded,
        ):
            items += [item for part in self.parts for item in stage(part)]
        return items

    def further_items(self) -> list[Item]:
        """Return another round, for a check that has time left: walks, and each test once more in each mode."""
        items = []
        for check in self.checks.values():
            for part in self.parts:
                more = {HUNT.name: part.walks, TESTS.name: part.trials, STEPS.name: 0}.get(check.name, 1)
                trials = {test: self._planned.get((check.name, test), 0) + more for test in part.tests_of(check)}
                items += self._trials(part, check, trials)
        return sorted(items, key=lambda item: item.check != HUNT)

    # --- stages ---

    def _written(self, part: SelectedPart, scenarios: Iterable[WrittenScenario]) -> list[Item]:
        test, batch = hunt_of(part.name), object()
        return [
            Item(part, HUNT, test, self.first_seed, (each.part, each.subject), written=each.name, batch=batch)
            for each in scenarios
        ]

    def _sweeps(self, part: SelectedPart) -> list[Item]:
        sweeps = [each for each in part.written if each.is_long]
        return self._in_batches(self._written(part, sorted(sweeps, key=lambda each: each.part != part.name)))

    def _walks(self, part: SelectedPart, number: int) -> list[Item]:
        return self._trials(part, HUNT, dict.fromkeys(part.tests_of(HUNT), number))

    def _first_trial(self, part: SelectedPart, check: Check | None) -> list[Item]:
        return self._trials(part, check, dict.fromkeys(part.tests_of(check)[:1], 1)) if check else []

    def _all_tests(self, part: SelectedPart, check: Check | None) -> list[Item]:
        if check is None:
            return []
        tests = [
            test for test in part.tests_of(check) if not (check.needs_only_broad_tests and test in part.narrow_tests)
        ]
        return self._trials(part, check, dict.fromkeys(tests, 1))

    def _as_graded(self, part: SelectedPart) -> list[Item]:
        """Return the trials that are missing until each graded test has run as often as in grading."""
        policy = self.policy
        if policy is None:
            return []
        check = next(check for check in self.checks.values() if check.is_graded)
        graded = [test for test in part.tests_of(check) if test in policy.points]
        row = MORE_SEEDS if check.name == TESTS.name else check.row
        trials = self._trials(part, check, {test: policy.scoring_of(test).trials for test in graded}, row)
        return trials + (self._walks(part, policy.walks) if graded and policy.hunt_cost else [])

    def _trials(self, part: SelectedPart, check: Check, totals: Mapping[str, int], row: str = "") -> list[Item]:
        """Return the trials that some tests lack for their `totals`. Each test has one before any has two."""
        items = []
        for test, total in totals.items():
            is_fixed = test in part.scenarios  # its marker has the seed
            planned = self._planned.get((check.name, test), 0)
            for number in range(planned, min(total, 1) if is_fixed else total):
                seed = 0 if is_fixed else self.first_seed + number
                items.append(Item(part, check, test, seed, (part.title, row or check.row), number))
                self._planned[check.name, test] = number + 1
        return self._in_batches(sorted(items, key=lambda item: item.number))

    def _in_batches(self, items: list[Item]) -> list[Item]:
        """Divide a stage among the cores. A trial on real threads needs a process of its own."""
        stage, size = object(), math.ceil(len(items) / (BATCHES_PER_CORE * self.cores))
        for place, item in enumerate(items):
            item.batch = stage, place if item.check.is_real else place // size
        return items

    # --- earlier failures ---

    def repetitions(
        self, part: SelectedPart, problems: Mapping[str, Sequence[StoredResult]], version: str
    ) -> list[Item]:
        """Return the items for the stored problems of a part, given by test, the newest first.

        They have the order of the other items, so that a mistake which is still there comes first again.
        """
        items = []
        for test, of_test in problems.items():
            by_subject: dict[object, list[StoredResult]] = {}
            for problem in of_test:
                by_subject.setdefault(problem.subject, []).append(problem)
            for group in by_subject.values():
                items += self._repeating(part, test, group, version)
        written = [each.name for each in sorted(part.written, key=lambda each: each.part != part.name)]
        checks = list(self.checks.values())

        def place(item: Item) -> tuple[bool, int]:
            name = item.stored_scenario.scenario.name if item.stored_scenario else ""
            return (False, written.index(name)) if name in written else (True, checks.index(item.check))

        return sorted(items, key=place)

    def _repeating(self, part: SelectedPart, test: str, problems: Sequence[StoredResult], version: str) -> list[Item]:
        newest = problems[0]
        check = check_for(newest, [check for check in self.checks.values() if test in part.tests_of(check)])
        repetition = Repetition(problems, newest.settings, any(each.version == version for each in problems))
        if newest.scenario:  # its worker tries further seeds
            seeds = [newest.seed]
        elif check == HUNT:  # its process has crashed in an unknown walk
            seeds = list(range(newest.seed, newest.seed + part.walks))
        else:
            seeds = _seeds_to_repeat(problems, version, check, has_one_seed=test in part.scenarios)
        for seed in seeds:
            # One job has one set of options, and runs either stored scenarios or new walks.
            batch = (
                object() if check.is_real else (part.name, check, newest.way, newest.settings, bool(newest.scenario))
            )
            row = part.title, EARLIER_FAILURES
            item = Item(part, check, test, seed, row, repeats=repetition, batch=batch, is_opening=not check.is_real)
            repetition.items.append(item)
        return repetition.items


def _seeds_to_repeat(problems: Sequence[StoredResult], version: str, check: Check, *, has_one_seed: bool) -> list[int]:
    current = [problem.seed for problem in problems if problem.version == version]
    if check.is_real:  # a seed does not repeat the schedule there, so only the number of trials matters
        return list(range(current[0], current[0] + MIN_PASSES)) if current else [problems[0].seed]
    newest_of_kinds = {problem.kind: problem.seed for problem in reversed(problems)}.values()
    seeds = list(dict.fromkeys([problems[0].seed, *current, *newest_of_kinds]))
    while current and not has_one_seed and len(seeds) < MIN_PASSES:
        seeds.append(max(seeds) + 1)
    return seeds
