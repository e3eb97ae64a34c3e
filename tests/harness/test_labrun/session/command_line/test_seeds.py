"""Tests of the seeds with which --lf, --ff and --sw repeat trials."""

import json
import shutil
from pathlib import Path

import pytest

FAR = 10**15  # random seeds lie far apart, too
TESTS = """
def test_one(make_config):
    with make_config(1) as cfg:
        cfg.fail("a mistake")

def test_two(make_config):
    with make_config(1) as cfg:
        cfg.fail("a mistake")
"""


def seeds_of(lab, *options, source=TESTS):
    shutil.rmtree("out", ignore_errors=True)
    lab.run_quick("test_quick.py", "--sim", "--report=out", *options, source=source)
    return sorted(trial["seed"] for trial in json.loads(Path("out/results.json").read_text())["trials"])


@pytest.mark.release
@pytest.mark.parametrize("option", ["-q", "--trials=2", "-n2"])
def test_last_failed_repeats_the_seeds_of_several_runs(lab, option):
    assert seeds_of(lab, "-ktest_one", "--trials=2", f"--seed={FAR}") == [FAR, FAR + 1]
    assert seeds_of(lab, "-ktest_two", "--trials=2", "--seed=7") == [7, 8]
    assert seeds_of(lab, "--lf", option) == [7, 8, FAR, FAR + 1]
    assert seeds_of(lab, "--seed=failed") == [7, 8, FAR, FAR + 1]
    assert seeds_of(lab, "--seed=last", "--trials=2") == [7, 7, 8, 8]
    assert seeds_of(lab, "--lf", "--seed=50") == [50, 50, 51, 51]


@pytest.mark.release
@pytest.mark.parametrize("option", ["--ff", "--sw", "--sw-skip"])
def test_other_options_keep_the_seed_of_a_failure_until_it_has_passed(lab, option):
    assert seeds_of(lab, "-ktest_one", option, "--seed=7") == [7]
    assert seeds_of(lab, "-ktest_one", option) == [7]
    assert json.loads(Path("out/results.json").read_text())["seed"] == 7
    seeds_of(lab, "-ktest_two", "--seed=9")
    fixed = TESTS.replace('cfg.fail("a mistake")', "cfg.end()", 1)
    assert seeds_of(lab, option, source=fixed) == [7, 9]
    assert 7 not in seeds_of(lab, "-ktest_one", option, source=fixed)


@pytest.mark.release
@pytest.mark.skipif(not hasattr(pytest, "HIDDEN_PARAM"), reason="this pytest cannot leave out a part of an id")
@pytest.mark.parametrize("options", ["--lf", "--lf --trials=2", "--ff --trials=2"])
def test_failures_with_and_without_trials_are_repeated_together(lab, options):
    seeds_of(lab, "-ktest_one", f"--seed={FAR}")
    seeds_of(lab, "-ktest_two", "--trials=2", "--seed=7")
    assert {7, 8, FAR} <= set(seeds_of(lab, *options.split()))


def test_failed_first_adds_no_trial_to_a_command_with_a_seed(lab):
    seeds_of(lab, "-ktest_one", "--trials=2")
    assert seeds_of(lab, "-ktest_one", "--ff", "--seed=7") == [7]


@pytest.mark.release
def test_seed_last_repeats_a_run_in_which_last_failed_had_nothing_to_repeat(lab):
    seeds_of(lab, "-ktest_one", "--seed=7")
    new_seeds = seeds_of(lab, "-ktest_two", "--lf")
    assert new_seeds == seeds_of(lab, "-ktest_two", "--seed=last") != [7]


@pytest.mark.release
def test_seed_of_last_failed_survives_an_interrupted_run(lab):
    seeds_of(lab, "-ktest_one", "--seed=7")
    interrupted = f"{TESTS}\ndef setup_function():\n    raise KeyboardInterrupt\n"
    output = lab.run_quick("test_quick.py", "--sim", "-ktest_two", "--lf", source=interrupted).stdout.str()
    (seed,) = seeds_of(lab, "-ktest_two", "--seed=last")
    assert f"--seed {seed} " in output


def test_pass_with_another_seed_does_not_end_the_repetition_of_a_failure(lab):
    assert seeds_of(lab, "-ktest_one", "--seed=7") == [7]
    lucky = TESTS.replace('cfg.fail("a mistake")', "cfg.end()")
    assert seeds_of(lab, "-ktest_one", "--seed=8", source=lucky) == [8]
    assert seeds_of(lab, "-ktest_one", "--lf") == [7]


@pytest.mark.release
def test_last_failed_names_a_failed_seed_that_it_leaves_out(lab):
    seeds_of(lab, "-ktest_one", "--seed=7")
    lucky = TESTS.replace('cfg.fail("a mistake")', "cfg.end()", 1)
    seeds_of(lab, "--seed=8", source=lucky)
    output = " ".join(lab.run_quick("test_quick.py", "--sim", "--lf", source=lucky).stdout.str().split())
    assert "failed earlier, and not repeated in this run: test_one with seed 7" in output


@pytest.mark.release
def test_note_of_last_failed_names_each_seed_until_it_has_passed(lab):
    def notes():
        lines = lab.run_quick("test_quick.py", "--sim", "--lf", source=fixed).outlines
        return [line for line in lines if "failed earlier" in line]

    fixed = TESTS.replace('cfg.fail("a mistake")', "cfg.end()", 1)
    seeds_of(lab, "-ktest_one", "--seed=7", "--trials=2")
    seeds_of(lab, "--seed=50", "--trials=2", source=fixed)
    assert "test_one with seeds 7 to 8." in notes()[0]
    seeds_of(lab, "-ktest_one", "--seed=8", source=fixed)
    assert "test_one with seed 7." in notes()[0]
    seeds_of(lab, "-ktest_one", "--seed=7", source=fixed)
    assert notes() == []


@pytest.mark.release
def test_repeating_one_failure_keeps_the_seed_of_another(lab):
    seeds_of(lab, "-ktest_one", "--seed=7", "--trials=2")
    seeds_of(lab, "-ktest_one", "--seed=8")
    assert sorted(seeds_of(lab, "-ktest_one", "--lf")) == [7, 8]
