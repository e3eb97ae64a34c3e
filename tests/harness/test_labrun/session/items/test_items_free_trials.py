"""A finished trial leaves only its record in memory, in each way to run many trials in one process."""

import json
import os
import subprocess
import sys
from collections import defaultdict

import pytest

from conftest import REPOSITORY, needs_fork
from labrun.check.worker import serve
from labrun.check.worker.exchange import Task, worker_arguments
from labrun.trial_id import TrialKey
from support.changes import PLAIN, changed
from support.paths import BROKEN

TRIALS = 6
FIRST_SEED = 864277978  # the seed decides which stacks are read; this one exposed a leak in GreenletPool
MAX_SURVIVORS = 3  # a failure, its recording, and the failure before it, which pytest keeps for its debugger

SHORT_TEST = """
import pytest

@getattr(pytest.mark, "{part}")
def TestShort{part}(make_config):
    with make_config(3) as cfg:
        cfg.sleep(0.05)
        assert {passes}
"""

SIZES_OF_OUTPUT = """
def pytest_sessionfinish(session):
    size = sum(len(text) for item in session.items for _, _, text in item._report_sections)
    print(f"the items keep {size} characters")
"""


@pytest.fixture
def survivors(lab, monkeypatch):
    """Return a function that checks what the plugin `surviving_trials` has counted."""
    file = lab.pytester.path / "survivors.txt"
    monkeypatch.setenv("SURVIVORS", str(file))
    monkeypatch.setenv("PYTEST_PLUGINS", "tests.harness.surviving_trials")

    def check():
        counts = defaultdict(list)
        for line in file.read_text().splitlines():
            kind, alive = line.split()
            counts[kind].append(int(alive))
        assert len(counts["Journal"]) >= TRIALS
        assert max(map(max, counts.values())) <= MAX_SURVIVORS, dict(counts)

    return check


def write_test(lab, part="2A", *, passes=True):
    return lab.solution(SHORT_TEST.format(part=part, passes=passes), "test_short.py")


@pytest.mark.parametrize(
    "options",
    [
        "",
        "--sim",
        "--race",
        "--sim --paper",
        "--sim --inspect",
        pytest.param("--isolate", marks=needs_fork),
        pytest.param("--sim --isolate", marks=needs_fork),
    ],
)
def test_passed_trials_are_freed(lab, survivors, options):
    lab.run_as_given(write_test(lab), f"--trials={TRIALS}", *options.split()).assert_outcomes(passed=TRIALS)
    survivors()


@pytest.mark.release
@pytest.mark.parametrize("options", ["", "--sim", "--race", "--sim --report=out"])
def test_failed_trials_are_freed(lab, survivors, options):
    result = lab.run_as_given(write_test(lab, passes=False), f"--trials={TRIALS}", *options.split())
    result.assert_outcomes(failed=TRIALS)
    survivors()


@pytest.mark.parametrize("part", ["3A", "4A", "4B"])
def test_trials_of_services_are_freed(lab, survivors, part):
    lab.run_as_given(write_test(lab, part), "--sim", f"--trials={TRIALS}").assert_outcomes(passed=TRIALS)
    survivors()


def test_trial_that_has_survived_a_collection_is_freed_at_once(lab):
    source = """
import gc, sys, weakref
import pytest

class Cycle:
    pass

@getattr(pytest.mark, "2A")
def TestLong2A(make_config):
    assert getattr(sys, "earlier", lambda: None)() is None
    cycle = Cycle()
    cycle.itself, sys.earlier = cycle, weakref.ref(cycle)
    gc.collect(1)
    make_config(1).end()
"""
    lab.run_as_given(lab.solution(source, "test_long.py"), "--sim", "--trials=2").assert_outcomes(passed=2)


def test_annotations_of_a_solution_keep_no_world(lab, survivors):
    annotated = "\nimport typing\n\nLAST: typing.Optional[Raft] = None\nALL: typing.List[Raft] = []\n\ndef Make("
    raft = lab.solution(changed(PLAIN, {"\ndef Make(": annotated}), "myraft.py")
    lab.run_as_given(write_test(lab), f"--raft={raft}", "--sim", f"--trials={TRIALS}").assert_outcomes(passed=TRIALS)
    survivors()


@pytest.mark.release
@pytest.mark.parametrize(
    "options", ["", "--inspect", f"--raft={BROKEN / 'forgets_vote.py'}"], ids=["", "inspect", "fails"]
)
def test_scenarios_of_a_hunt_are_freed(lab, survivors, options):
    lab.run_as_given("-m2A", f"--hunt={TRIALS}x", "--seed=1", *options.split())
    survivors()


def test_output_of_a_finished_trial_is_freed(lab):
    lab.pytester.makepyfile(sizes=SIZES_OF_OUTPUT)
    raft = lab.solution(changed(PLAIN, {"\ndef Make(": "\nprint('x' * 100_000)\n\ndef Make("}), "myraft.py")
    result = lab.run_as_given(write_test(lab), f"--raft={raft}", "--sim", "--trials=3", "-psizes")
    result.assert_outcomes(passed=3)
    result.stdout.fnmatch_lines(["*the items keep 0 characters"])


def job(lab, name, trials, *options):
    """Return the arguments with which --check or the grader runs some failing trials in a worker."""
    folder = lab.pytester.mkdir(name)
    Task([TrialKey("TestShort2A", trial) for trial in range(trials)]).write(folder)
    return [str(write_test(lab, passes=False)), *worker_arguments(folder), f"--trials={trials}", "--sim", *options]


@pytest.mark.release
@needs_fork
def test_worker_of_the_grader_frees_its_trials(lab, survivors):
    lab.run_as_given(*job(lab, "box", TRIALS, "--isolate", "--report=out")).assert_outcomes(failed=TRIALS)
    survivors()


@pytest.mark.release
def test_worker_of_a_check_frees_the_trials_of_earlier_jobs(lab, survivors):
    seeds = range(FIRST_SEED, FIRST_SEED + TRIALS)
    jobs = [json.dumps([f"status{seed}", *job(lab, f"job{seed}", 1, f"--seed={seed}")]) for seed in seeds]
    environment = os.environ | {"PYTHONPATH": str(REPOSITORY)}
    subprocess.run([sys.executable, serve.__file__], input="\n".join(jobs), text=True, env=environment, check=True)
    survivors()
