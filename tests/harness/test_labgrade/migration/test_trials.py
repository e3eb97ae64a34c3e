"""The gradings of all releases keep their scores and their trials, and can go on."""

import json
import shutil
from pathlib import Path

import pytest

from labgrade.commands import settings
from labrun.record import from_line
from support.course.small_course import FAILS
from support.paths import SOLUTIONS
from support.released import RELEASES

from .conftest import TESTS
from .old_folders import edit, results, runs, scores, withheld, written_scores


def write_submissions() -> None:
    shutil.copyfile(SOLUTIONS / "styles/ticker.py", "ann.py")
    Path("bob.py").write_text(FAILS)


def trials_of(name: str) -> list[tuple[int, int]]:
    return [(test.passed, test.trials) for test in results().grades[name].tests]


@pytest.mark.parametrize("release", RELEASES)
def test_finished_grading_is_explained_and_returned(released, release):
    course = released(release, grading="finished")
    assert "2 submissions" in course.run("status", "out")
    told = course.run("explain", "out", "bob")
    assert "bob: 0 of 30 points" in told
    assert "Make must return a Raft with a method GetState" in told
    assert trials_of("ann") == [(2, 2)] * 3
    course.write("class.csv", "Name\nAnn\nBob\n")
    course.run("return", "out", "--roster", "class.csv")
    assert course.upload() == {"Ann": "30", "Bob": "0"}


@pytest.mark.parametrize("release", RELEASES)
def test_interrupted_grading_is_continued_with_its_seed(released, release):
    course = released(release, grading="interrupted")
    write_submissions()
    course.run("grade", "ann.py", "bob.py", "--out", "out", "--sim", "--trials", "2")
    assert course.scores() == {"ann": 30, "bob": 0}
    assert results().course.grading.seed == 1


@pytest.mark.parametrize("release", RELEASES)
def test_same_file_is_recognised_and_not_graded_again(released, release):
    course = released(release, grading="finished")
    write_submissions()
    course.run("return", "out")
    before = runs()
    course.run("grade", "bob.py", "--out", "out")
    assert (course.scores(), runs()) == ({"ann": 30, "bob": 0}, before)
    assert results().course.everybody["bob"].submission.kept_copy.read_text() == FAILS


def test_trials_without_the_files_ask_for_the_download(released):
    course = released("ec43f416", grading="interrupted")
    assert "kept no copy of the files" in course.run("return", "out")


def enter_course(released, release: str, grading: str):
    """The first of these releases confirmed two trials with three isolated ones. The second had `--confirm 1`."""
    course = released(f"{release}-course", grading=grading)
    if release == "b7ef8d7":
        course.write("policy.toml", Path("policy.toml").read_text() + "confirm = 1\n")
    return course


@pytest.mark.parametrize(("release", "trials"), [("79d03a1", 5), ("b7ef8d7", 3)])
def test_trials_and_isolated_trials_are_counted_together(released, release, trials):
    course = enter_course(released, release, "finished")
    before = written_scores().values()
    course.write("class.csv", "Name,ID\nAnn,1\nBob,2\nJane Doe,3\n")
    course.run("return", "out", "--roster", "class.csv")
    converted = runs()
    course.grade(files="subs/*")
    assert (sorted(scores().values()), runs()) == (sorted(before), converted)
    assert course.upload() == {"Ann": "30", "Bob": "0", "Jane Doe": "15"}
    assert trials_of("ann") == [(trials, trials)] * 3


@pytest.mark.parametrize("release", ["79d03a1", "b7ef8d7"])
def test_interrupted_course_runs_only_what_is_missing(released, release):
    course = enter_course(released, release, "interrupted")
    assert "trials are missing" in course.run("return", "out")
    before = runs()
    course.grade(files="subs/*")
    assert course.scores().items() >= {"ann": 30, "bob": 0, "doejane_123": 15}.items()
    assert before < runs()
    assert not [run for run in runs() - before if "bob" in run.parts]


def test_trials_without_isolation_give_no_points_alone(released):
    """Ann has passed both trials in her own process, where she could forge them."""
    course = enter_course(released, "79d03a1", "interrupted")
    course.run("return", "out")
    assert trials_of("ann") == [(0, 5)] * 3


def test_failed_isolated_trial_keeps_its_seed(released):
    course = enter_course(released, "79d03a1", "finished")
    (records,) = Path("out/ann/runs/0002").rglob("records.jsonl")
    records.write_text(records.read_text().replace('"passed"', '"failed"', 1))
    course.run("return", "out")
    (failure,) = [failure for test in results().grades["ann"].tests for failure in test.failures]
    assert failure.seeds == [results().course.grading.seed]
    assert "gave 30 points, and today's rules give 20" in withheld()["ann"]


@pytest.mark.parametrize(("release", "trials"), [("79d03a1", 7), ("b7ef8d7", 8)])
def test_finished_course_gets_more_trials_and_another_test(released, monkeypatch, release, trials):
    course = enter_course(released, release, "finished")
    monkeypatch.setattr(settings, "collect", lambda grading: TESTS | {"TestFurther2A": "2A"})
    course.grade("--trials", "7", files="subs/*")
    assert trials_of("ann") == [(trials, trials)] * 4


def test_stored_failures_of_the_papers_rules_still_count_as_warnings(released):
    """This release ran --paper for the policy `warn`. Bob broke rules in one test, which costs half of its points."""
    course = released("e33de1a-rules", grading="finished")
    Path("out/grades.json").unlink()
    course.run("return", "out")
    assert course.scores() == {"ann": 30, "bob": 25}


def test_python_of_the_trials_comes_from_their_report(released):
    course = released("ec43f416", grading="finished")
    edit("ann/runs/0001/plan.json", python="")
    Path("out/ann/runs/0001/box/report/results.json").write_text('{"versions": {"python": "3.12.1"}}')
    course.run("return", "out")
    assert results().grades["ann"].pythons == ["3.12"]


def test_grading_with_own_tests_goes_on_with_only_the_missing_trials(released, monkeypatch):
    course = released("3e1d70c-own-tests", grading="finished")
    tests = json.loads(Path("out/grading.json").read_text())["tests"]
    monkeypatch.setattr(settings, "collect", lambda grading: dict.fromkeys(tests, "2A"))
    before = written_scores()
    course.run("return", "out")
    assert course.scores() == before
    converted = runs()
    course.grade("--trials=3", files="subs/ann.py")
    (run,) = [run for run in runs() - converted if "ann" in run.parts]
    lines = (run / "box/report/records.jsonl").read_bytes().splitlines()
    assert [from_line(line).key for line in lines] == [(test, 2) for test in tests]


@pytest.mark.parametrize(
    ("archive", "folder", "grading"), [("4856d3b", "lab4", "finished"), ("layouts", "4856d3b/lab4", "out")]
)
def test_grading_of_lab_4_keeps_its_scores(released, archive, folder, grading):
    """In the second one, today's rules cannot choose between two controllers."""
    course = released(archive, folder, grading)
    before = written_scores()
    course.run("return", "out")
    assert course.scores() == before


@pytest.mark.parametrize(
    ("name", "options", "mode"), [("every-key", "subs/*", "sim"), ("only-parts", "subs/ann.py --trials 1", "real")]
)
def test_grading_keeps_its_mode_its_paper_and_its_scores_with_its_policy(released, name, options, mode):
    """With today's default for `paper`, cy's leader without a majority would fail a trial."""
    course = released("ec43f416", "policies", name)
    before = written_scores()
    course.run("return", "out")
    converted = runs()
    course.follow(f"grade {options} --out out --policy {name}.toml")
    assert (course.scores(), runs()) == (before, converted)
    grading = results().course.grading
    assert (grading.mode, grading.paper) == (mode, "warn")


def test_failed_hunt_of_an_earlier_release_keeps_its_cost_and_does_not_run_again(released):
    """Today's hunt has other scenarios, and finds nothing in ann's Raft."""
    course = released("ec43f416", "policies", "every-key")
    failure = {"outcome": "failed", "cause": "lab", "message": "no leader", "story": "cfg.crash1(2)"}
    edit("ann/runs/0002/box/report/records.jsonl", **failure)
    with Path("out/ann/runs/0002/box/report/records.jsonl").open("a") as records:
        records.write("\n")
    course.run("return", "out")
    converted = runs()
    course.follow("grade subs/* --out out --policy every-key.toml")
    (found,) = results().grades["ann"].hunted
    assert (found.message, found.story, found.cost) == ("no leader", "cfg.crash1(2)", 4)
    assert (scores()["ann"], runs()) == (36, converted)
