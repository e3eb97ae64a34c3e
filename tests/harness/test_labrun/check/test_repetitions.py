"""A generated student, who plants and fixes mistakes, runs tests and hunts, saves scenarios, checks, and interrupts.

Each mistake shows only in one test, in one way, and with seeds that a check never chooses by itself. So only the store of
known failures can lead a check to it. A mistake may have several seeds, the tests may be slow, and the machine busy.
"""

import itertools
import math
import tempfile
from dataclasses import dataclass, fields, replace
from pathlib import Path
from types import SimpleNamespace

import pytest
from hypothesis import HealthCheck, settings
from hypothesis import strategies as st
from hypothesis.stateful import RuleBasedStateMachine, precondition, rule, run_state_machine_as_test

from labrun.check import results as saved_results
from labrun.check.checks import HUNT, Part, name_in_check
from labrun.check.results import Passes, Results
from labrun.command_line.options import RACE_SHARE, Amount
from labrun.command_line.settings import Settings
from labrun.items.seen_failures import SeenFailures
from labrun.known_failures import (
    KnownFailure,
    KnownFailures,
    SavedScenario,
    StoredSolution,
    name_solution,
)
from labrun.scenario import Scenario
from labrun.trial_id import TrialId
from test_labrun.check.fake_check import PARTS, Cache, Machine, record_of, saved_walk, text_of

ROOT = Path(__file__).parents[4]
TESTS = {"TestX2A": "2A", "TestY2A": "2A", "TestX2B": "2B"}
HUNTS = {"TestHunt2A": "2A", "TestHunt2B": "2B"}
WAYS_OF_TESTS = {
    "": {},
    "--sim": {"sim": True},
    "--race": {"sim": True, "race_share": RACE_SHARE},
    "--sim --isolate": {"sim": True, "isolate": True},
    "--sim --schedule=pct": {"sim": True, "schedule": "pct"},
}
WAYS_OF_HUNTS = {"": {}, "--race": {"race_share": RACE_SHARE}}
PLACES = [
    *((test, way) for test in TESTS for way in WAYS_OF_TESTS),
    *((hunt, way) for hunt in HUNTS for way in WAYS_OF_HUNTS),
]
MINE, OTHER = "my.py", "other.py"
CHECKS_OF_TESTS = ("tests", "race", "isolated")
SLOW_TRIAL = 8.0  # s
RARE_SEED = 1003
NEWEST_USUAL_SEED = 1009


@dataclass
class Mistake:
    test: str
    way: str
    seed: int
    seconds: float  # of the trial that shows it
    seeds: int  # with which it fails, from `seed` on
    version: int  # of the solution, when the student saw it

    @property
    def message(self):
        """Messages that differ only in numbers would count as one failure."""
        return f"mistake {self.seed}".translate(str.maketrans("0123456789", "abcdefghij"))

    def shows_in(self, job, key):
        way = [word for word in job.options if word.startswith(("--sim", "--race", "--isolate", "--schedule"))]
        seeds = [scenario.seed for scenario in job.scenarios] if job.check == HUNT else [key.trial]
        return (key.test, way) == (self.test, self.way.split()) and any(0 <= s - self.seed < self.seeds for s in seeds)


class StudentsMachine(Machine):
    mistakes = ()
    real_seconds = 1.0  # of a trial on real threads
    is_busy = False

    def fields_of(self, job, key):
        for mistake in self.mistakes:
            if mistake.shows_in(job, key):
                return {"cause": "lab", "message": mistake.message, "elapsed": mistake.seconds}
        if job.is_real:
            is_unjudged = self.is_busy and job.repeats and len(self.jobs) % 2
            return {"elapsed": self.real_seconds} | ({"cause": "load"} if is_unjudged else {})
        return {} if job.check == HUNT else {"elapsed": 1.0 + self.is_busy, "seconds": self.real_seconds}


def trial_of(test):
    part = (TESTS | HUNTS)[test]
    file = "test_scenario.py" if test in HUNTS else f"tests/test_{part.lower()}.py"
    return TrialId(test=test, file=file, function=test, part=part, is_scenario=test in HUNTS)


def solutions_of(file, version):
    module = SimpleNamespace(read_bytes=lambda: b"%d" % version)
    return SimpleNamespace(main_files=[ROOT / file], modules=lambda: [module])


def settings_of(version, **options):
    solutions = SimpleNamespace(of=lambda lab: solutions_of(MINE, version))
    nothing = Settings(**{field.name: None for field in fields(Settings)})
    return replace(nothing, solutions=solutions, of_pytest=(), **{"schedule": "random"} | options)


class Student(RuleBasedStateMachine):
    def __init__(self, first_place):
        super().__init__()
        self.folder = tempfile.TemporaryDirectory()
        self.store = KnownFailures(Path(self.folder.name))
        self.cache = Cache()
        self.mistakes = []  # that the student has seen, and not fixed
        self.scenarios = set()  # the hunts whose scenario is saved as a test
        self.version = 0
        self.real_seconds = 1.0
        self.is_busy = False
        self.seeds = iter(range(10**6, 10**7, 1000))
        self.check_to_the_end()  # from now on, only the store can keep a short check from saying "Done"
        self.plant_and_see(first_place, 100.0, seeds=5, is_edit=False)

    def teardown(self):
        """Each story has the same end, so that even a short one tries to lose the remaining mistakes."""
        with self.folder:
            self.run_and_pass("TestY2A")
            self.check_another_solution()
            self.check_briefly(("2A", "2B"), 10, afresh=False, ctrl_c_at=math.inf)
            self.save_scenario("TestHunt2A")
            self.edit()
            self.check_to_the_end()
            self.fix_all_and_check()

    def run_and_fail(self, mistake):
        self.store.set_last_run({})
        if mistake.test in HUNTS:
            way = settings_of(self.version, sim=True, hunt=Amount(30), **WAYS_OF_HUNTS[mistake.way]).way
            scenario = saved_walk(mistake.seed)
            name, version = self.stored(MINE)
            self.store.add(KnownFailure(name, mistake.test, way, scenario), mistake.seed, version=version)
        else:
            run = settings_of(self.version, **WAYS_OF_TESTS[mistake.way])
            for seed in range(mistake.seed, mistake.seed + mistake.seeds):
                record = record_of(mistake.test, seed, cause="lab", message=mistake.message)
                SeenFailures(self.store, run, ROOT, [trial_of(mistake.test)]).remember(trial_of(mistake.test), record)

    def stored(self, file):
        return StoredSolution.of(solutions_of(file, self.version), ROOT)

    def run_check(self, parts=("2A", "2B"), seconds=6000, *, file=MINE, afresh=False, ctrl_c_at=math.inf):
        trials = {name_in_check(trial): trial for trial in map(trial_of, [*TESTS, *sorted(self.scenarios)])}
        scenarios = frozenset(name for name in trials if trials[name].is_scenario)
        results = Results(str(self.version), 1, addresses={name: trials[name].address for name in trials})
        machine = StudentsMachine(
            results=results if afresh else saved_results.load(self.cache, file, results),
            parts=[
                Part(p, tuple(name for name in trials if trials[name].part == p), scenarios, weight=1) for p in parts
            ],
            store=self.store,
            solution=self.stored(file),
            ctrl_c_at=ctrl_c_at,
        )
        machine.mistakes = self.mistakes if file == MINE else []
        machine.real_seconds = self.real_seconds
        machine.is_busy = self.is_busy
        machine.check(seconds, uses_all_time=False, starts_afresh=afresh)
        saved_results.save(self.cache, file, machine.results)
        return machine

    @precondition(lambda self: len(self.mistakes) < 3)
    @rule(
        place=st.sampled_from(PLACES),
        seconds=st.sampled_from([1.0, 100.0]),
        seeds=st.sampled_from([1, 5]),
        is_edit=st.booleans(),
    )
    def plant_and_see(self, place, seconds, seeds, is_edit):
        """Without an edit, the mistake was there before, or its cause lies outside the solution's files."""
        self.version += is_edit
        self.mistakes.append(Mistake(*place, next(self.seeds), seconds, seeds, self.version))
        self.run_and_fail(self.mistakes[-1])

    @precondition(lambda self: self.mistakes)
    @rule(which=st.integers(0, 2), is_edit=st.booleans())
    def fix(self, which, is_edit):
        self.version += is_edit
        del self.mistakes[which % len(self.mistakes)]

    @rule()
    def edit(self):
        self.version += 1

    @rule(real_seconds=st.sampled_from([1.0, 43.0]), is_busy=st.booleans())
    def change_the_machine(self, real_seconds, is_busy):
        self.real_seconds = real_seconds
        self.is_busy = is_busy

    @rule(test=st.sampled_from(list(TESTS)))
    def run_and_pass(self, test):
        SeenFailures(self.store, settings_of(self.version, sim=True), ROOT, [trial_of(test)]).remember(
            trial_of(test), record_of(test)
        )
        self.store.set_last_run({})

    @rule(hunt=st.sampled_from(list(HUNTS)))
    def save_scenario(self, hunt):
        self.version += 1
        self.scenarios.add(hunt)

    @rule()
    def check_another_solution(self):
        assert not any(job.repeats for job in self.run_check(seconds=5, file=OTHER).jobs)

    @rule(
        parts=st.sampled_from([("2A",), ("2B",), ("2A", "2B")]),
        seconds=st.sampled_from([2, 60]),
        afresh=st.booleans(),
        ctrl_c_at=st.sampled_from([math.inf, 1, 4, 40]),
    )
    def check_briefly(self, parts, seconds, afresh, ctrl_c_at):
        machine = self.run_check(parts, seconds, afresh=afresh, ctrl_c_at=ctrl_c_at)
        self.assert_true(machine.screen)
        selected = [mistake for mistake in self.mistakes if trial_of(mistake.test).part in parts]
        if selected and machine.screen.is_done:
            assert "failed before your last edit" in text_of(machine.screen)
        if any(afresh or mistake.version == self.version for mistake in selected):
            assert "Done" not in text_of(machine.screen)
            assert afresh or machine.screen.status != 0
        assert not (afresh and any(job.repeats for job in machine.jobs))

    @rule()
    def check_to_the_end(self):
        machine = self.run_check()
        self.assert_true(machine.screen)
        assert machine.screen.status == bool(self.mistakes)
        assert ("Done" in text_of(machine.screen)) == (not self.mistakes)

    def fix_all_and_check(self):
        self.mistakes.clear()
        self.edit()
        assert self.run_check(seconds=120).screen.is_done
        self.check_to_the_end()
        assert self.store.of(name_solution([ROOT / MINE], ROOT)) == []
        assert any(job.check == HUNT and not job.is_first_hunt for job in self.run_check(["2A"], afresh=True).jobs)

    def assert_true(self, screen):
        """A check shows only mistakes that still exist."""
        existing = {mistake.message for mistake in self.mistakes}
        assert {finding.record.message for finding in screen.mistakes} <= existing
        assert existing or "failed)" not in text_of(screen)
        assert not (screen.is_done and screen.status)
        assert screen.is_done == ("Done" in text_of(screen))


def after_a_fix(folder, seconds):
    """Return a machine whose store has many seeds of each test in two ways. `seconds` is for a trial in virtual time."""
    store = KnownFailures(folder)
    for test in PARTS[0].tests:
        for way in (), ("--sim",):
            for seed in range(1000, NEWEST_USUAL_SEED + 1):
                store.add(KnownFailure("mine", test, way), seed, "rare" if seed == RARE_SEED else "usual", "before")
    elapsed = {"real": {"elapsed": 43.0}, "tests": {"elapsed": seconds, "seconds": 43.0}}
    return Machine(lambda check, test, seed: elapsed.get(check, {}), parts=PARTS[:1], store=store)


WALK, WRITTEN = saved_walk(1).scenario, Scenario(name="votes_once_in_a_term")


def with_scenario_from_before_an_edit(folder, scenario, **options):
    store = KnownFailures(folder)
    store.add(KnownFailure("mine", "TestHunt2A", (), SavedScenario(scenario, 1000)), 1000, "rare", "before")
    return Machine(parts=PARTS[:1], store=store, **options)


@pytest.mark.parametrize(("scenario", "gets_further_seeds"), [(WALK, True), (WRITTEN, False)])
def test_only_a_walk_gets_several_seeds_after_an_edit(tmp_path, scenario, gets_further_seeds):
    machine = with_scenario_from_before_an_edit(tmp_path, scenario)
    machine.check(60)
    (repetition,) = machine.screen.runner.repetitions.gone
    after_one_pass = replace(repetition, passes=Passes([1000], 5.0))
    assert after_one_pass.is_tried_enough != gets_further_seeds


def test_scenario_whose_stall_matches_no_line_is_named_and_not_called_gone(tmp_path):
    lost = {"doubts": ("it stalls threads before a line that is gone",)}
    machine = with_scenario_from_before_an_edit(tmp_path, WALK, details=lambda job: lost if job.repeats else {})
    text = " ".join(text_of(machine.check(60)).split())
    assert "cannot repeat a scenario of 2A: it stalls threads before a line that is gone" in text
    assert "earlier failure gone" not in text
    assert "Done" not in text
    assert text.endswith("--hunt")


def test_scenario_that_misses_its_situation_gets_further_seeds(tmp_path):
    def misses_with_its_own_seed(job):
        return {"doubts": tuple("it missed" if each.seed == 1000 else "" for each in job.scenarios)}

    machine = with_scenario_from_before_an_edit(tmp_path, WRITTEN, details=misses_with_its_own_seed)
    assert "cannot repeat" not in text_of(machine.check(60))
    (repetition,) = machine.screen.runner.repetitions.gone
    assert not replace(repetition, passes=Passes([1000], 5.0), doubts=["it missed"]).is_tried_enough


@pytest.fixture
def checked_after_a_fix(tmp_path):
    machine = after_a_fix(tmp_path, seconds=SLOW_TRIAL)
    machine.check()
    return machine


def virtual_repetitions(machine):
    return [job for job in machine.jobs if job.repeats and not job.is_real]


def test_fixed_failures_that_are_left_for_later_do_not_prevent_done(checked_after_a_fix):
    screen = checked_after_a_fix.screen
    assert (screen.is_done, screen.status) == (True, 0)
    assert "failed only with your older code; a later check repeats those trials: Test" in text_of(screen)


def test_only_the_newest_fixed_failure_comes_before_the_end_of_the_first_round(checked_after_a_fix):
    first_job, *later_jobs = (job for job in checked_after_a_fix.jobs if not job.is_real)
    assert first_job.repeats.test == "TestZ2A"
    before_next_repetition = [first_job, *itertools.takewhile(lambda job: not job.repeats, later_jobs)]
    tried = {(job.check.name, test) for job in before_next_repetition for test, _ in job.trials}
    assert tried == {(HUNT.name, "TestHunt2A"), *itertools.product(CHECKS_OF_TESTS, PARTS[0].tests)}


def test_fixed_failures_are_repeated_with_the_newest_seed_of_each_kind(checked_after_a_fix):
    seeds = [seed for job in virtual_repetitions(checked_after_a_fix) for _, seed in job.trials]
    assert set(seeds) == {NEWEST_USUAL_SEED, RARE_SEED}
    assert seeds.count(NEWEST_USUAL_SEED) in (2, 3)  # the time may not suffice for all three tests


def test_fixed_failures_get_a_share_of_the_time(checked_after_a_fix):
    share = 30  # s
    assert sum(job.seconds for job in virtual_repetitions(checked_after_a_fix)) <= share + SLOW_TRIAL
    assert sum(job.is_real for job in checked_after_a_fix.jobs if job.repeats) == 1


def test_quick_test_gets_further_seeds_because_an_edit_changes_the_schedule(tmp_path):
    machine = after_a_fix(tmp_path, seconds=0.05)
    machine.check()
    assert {("tests", "TestX2A", seed) for seed in range(1000, 1020)} <= set(machine.trials())


@pytest.mark.release
@pytest.mark.usefixtures("short_checks")
def test_failure_is_repeated_without_the_plugin_that_is_gone(lab):
    source = "import warnings\ndef test_warns(make_config):\n    warnings.warn('a mistake')\n"
    plugin = lab.solution("", "gone.py")
    lab.run_quick("test_quick.py", "--sim", "-p", "gone", "-W", "error::UserWarning", source=source).assert_outcomes(
        failed=1
    )
    plugin.unlink()
    result = lab.run_quick("test_quick.py", "--check=60", source=source)
    assert "options that no longer load: -p gone\n" in result.stdout.str()
    assert result.ret == 1


@pytest.mark.slow
@pytest.mark.parametrize("stories", [3, 10])
@pytest.mark.parametrize("first", [place for place in PLACES if place[0] in ("TestY2A", "TestHunt2B")], ids=" ".join)
def test_done_appears_only_after_the_last_fix(first, stories):
    options = settings(
        max_examples=stories,
        stateful_step_count=10,
        derandomize=True,
        database=None,
        deadline=None,
        suppress_health_check=list(HealthCheck),
    )
    run_state_machine_as_test(lambda: Student(first), settings=options)
