"""Tests of the grading policy: its keys and errors, the scores, and the explanation for students."""

import fcntl
import re
import shutil
from pathlib import Path
from unittest.mock import Mock

import pytest

from labgrade.__main__ import main
from labgrade.base import policy
from labgrade.base.errors import GradingError
from labgrade.base.policy import Grading, Mode, in_words, read
from labgrade.base.selection import collect
from labgrade.base.syllabus import Syllabus
from labgrade.commands import settings
from labgrade.running.batch import Batch
from labgrade.store.graded_class import GradedClass
from labgrade.submissions.submission import Submission
from support.course.grading import BAD, GOOD, Course, grades_of, runs_of
from support.course.instant_judge import judge_at_once
from support.course.sandboxed import needs_sandbox

pytestmark = pytest.mark.quick


def written(folder: Path, text: str) -> Path:
    file = folder / "policy.toml"
    file.write_text(f"[tool.labgrade]\n{text}\n")
    return file


def test_full_score_equals_the_points_of_a_test() -> None:
    grading = Grading(points={"TestX2A": 100 / 3})
    assert round(grading.worth("TestX2A"), 2) == grading.worth("TestX2A")


@pytest.mark.parametrize("mode", ["sim", "race"])
def test_default_timeout_leaves_time_for_a_raft_that_saves_its_whole_log(mode: Mode) -> None:
    assert Grading(mode=mode).limit > 200  # s; such a Raft needed 110 s for TestReliableChurn2C


def test_command_stopped_by_ctrl_c_ends_quietly(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(policy, "read", Mock(side_effect=KeyboardInterrupt))
    assert main(["handout", str(tmp_path / "tree")]) == 130


def test_module_docstring_is_a_valid_and_complete_policy(tmp_path: Path) -> None:
    (tmp_path / "test_mine.py").write_text("")
    (tmp_path / "test_secret.py").write_text("")
    example = (policy.__doc__ or "").partition("\n\n")[2].partition("\n\n")[0]
    (tmp_path / "policy.toml").write_text(example)
    grading = read(tmp_path / "policy.toml")
    assert (grading.parts, grading.points) == ("2A or 2B", {"TestReElection2A": 20})
    assert (grading.late_penalty, grading.worksheet_zone) == ([0.1, 0.3, 0.5], "Europe/Oslo")
    assert grading.for_students().tests == [str(tmp_path / "test_mine.py")]
    shown = {line.split("=")[0].strip() for line in example.splitlines()[1:]}
    assert shown == set(policy.KEYS) - {"seed"}


def test_command_line_overrides_the_policy(tmp_path: Path) -> None:
    grading = read(written(tmp_path, "trials = 50\nseed = 2"), trials=7, seed=None)
    assert (grading.trials, grading.seed) == (7, 2)
    policy_file = written(tmp_path, "points = {TestA2A = 20, TestB2A = 30}")
    assert read(policy_file, points={"TestA2A": 5.0}).points == {"TestA2A": 5, "TestB2A": 30}


@pytest.mark.parametrize(
    ("line", "complaint"),
    [
        ("trails = 5", "has no key trails: did you mean trials?"),
        ("colour = 5", "has no key colour; the keys are parts, trials, seed"),
        ("trusted = true", "has no key trusted"),
        ('trials = "many"', "trials = 'many': Expected `int`, got `str`"),
        ("trials = 0", "trials = 0: Expected `int` >= 1"),
        ("confirm = -1", "confirm = -1: remove this key"),
        ("late_penalty = 20", "late_penalty = 20: Expected a fraction from 0 to 1"),
        ('mode = "fast"', "mode = 'fast': Expected 'real' or 'sim' or 'race'"),
        ('points = {TestX2A = "all"}', "points = {'TestX2A': 'all'}: Expected `float`, got `str`"),
        ("points = {TestX2A = -1}", "points = {'TestX2A': -1}: Expected `float` >= 0"),
        ("points = {TestX2A = nan}", "points = {'TestX2A': nan}: Expected `float` >= 0"),
        ('worksheet_zone = "Europe/Olso"', 'there is no time zone Europe/Olso. Write a name such as "Europe/Oslo"'),
        ('worksheet_zone = "+01:00"', 'Write a name such as "Europe/Oslo"'),
        ('worksheet_zone = "../Oslo"', 'Write a name such as "Europe/Oslo"'),
        ("worksheet_zone = 1", "worksheet_zone = 1: Expected `str`, got `int`"),
        ("timeout = inf", "timeout = inf: Expected `float` <= "),
        ('tests = "test_mine.py"', "tests = 'test_mine.py': Expected `array`, got `str`"),
        ('tests = ["nowhere.py"]', "nowhere.py, or its name is not test_*.py"),
    ],
)
def test_invalid_policy_value_is_rejected(tmp_path: Path, line: str, complaint: str) -> None:
    with pytest.raises(GradingError, match=re.escape(complaint)):
        read(written(tmp_path, line))


def test_own_test_file_needs_a_name_of_its_own(tmp_path: Path) -> None:
    for name in ("test_2a.py", "test_mine.py", "more/test_mine.py"):
        (tmp_path / name).parent.mkdir(exist_ok=True)
        (tmp_path / name).write_text("")
    mine = str(tmp_path / "test_mine.py")
    assert read(written(tmp_path, 'tests = ["test_mine.py"]'), tests=[mine]).tests == [mine, mine]
    for other in ("test_2a.py", "more/test_mine.py"):
        with pytest.raises(GradingError, match=f"there is another {Path(other).name}, .*: rename yours"):
            read(None, tests=[mine, str(tmp_path / other)])


def test_policy_may_have_a_bom_but_must_be_utf_8(tmp_path: Path) -> None:
    file = written(tmp_path, "trials = 7")
    text = file.read_text()
    file.write_text(text, encoding="utf-8-sig")
    assert read(file).trials == 7
    file.write_text(text, encoding="utf-16")
    with pytest.raises(GradingError, match="line 1: the file is not in UTF-8: save it as UTF-8"):
        read(file)


def test_grading_rules_are_explained_to_students() -> None:
    grading = Grading(mode="race", trials=50, warning_cost=0.07, late_penalty=0.125, points={"TestReElection2A": 20})
    said = in_words(grading, {"TestInitialElection2A": "2A", "TestReElection2A": "2A"})
    for part in (
        "has 50 trials in virtual time with the race detector (`--race`), with each server in a process of its own",
        "gives its points if all of its trials pass, and no points if one fails.",
        "or a thread that outlives Kill) loses 7% of its points.",
        "A late submission loses 12.5% of its points.",
        "300 s of CPU time, and a server 1024 MB of memory",
        "| TestInitialElection2A | 10 |\n| TestReElection2A | 20 |",
    ):
        assert part in said


@pytest.mark.ci
@pytest.mark.slow
@pytest.mark.parametrize(
    ("parts", "selected"),
    [
        ("not 2D", "parts 2A to 2C"),
        ("", "parts 2A to 2D"),
        ("2A or 2C or 3A", "parts 2A, 2C and 3A"),
    ],
)
def test_lab_3_is_graded_only_if_the_policy_names_it(tmp_path: Path, parts: str, selected: str) -> None:
    assert Syllabus().in_words(collect(read(written(tmp_path, f"parts = {parts!r}"))).values()) == selected


@pytest.mark.ci
def test_blank_parts_are_refused() -> None:
    with pytest.raises(GradingError, match="-m ' ' selects no tests"):
        collect(Grading(parts=" "))


def test_points_may_name_tests_of_other_parts_but_no_unknown_test() -> None:
    points = {"TestReElection2A": 20.0, "TestBasicAgree2B": 5.0, "TestBasic3A": 5.0}
    assert len(collect(Grading(points=points))) == 3
    with pytest.raises(GradingError, match="points: there is no test TestBasicAgre2B among TestInitialElection2A"):
        collect(Grading(points=points | {"TestBasicAgre2B": 1.0}))


OWN_LAB_3 = """
import pytest

pytestmark = getattr(pytest.mark, "3A")

def TestTerm3A(make_config):
    with make_config(3) as cfg:
        leader = cfg.checkOneLeader()
        assert cfg.rafts[leader].currentTerm == cfg.GetState(leader)[0]
"""


@pytest.mark.ci
@needs_sandbox
def test_course_can_grade_a_lab_3_of_its_own_that_reads_a_field(tmp_path: Path) -> None:
    (tmp_path / "test_3a.py").write_text(OWN_LAB_3)
    file = written(tmp_path, 'parts = "3A"\ntests = ["test_3a.py"]\nmode = "sim"\ntrials = 1\nseed = 1')
    course = Course(tmp_path)
    course.hand_in("ann.py", GOOD)
    assert main(["grade", f"{course.folder}/ann.py", "--out", str(course.out), "--policy", str(file)]) == 0
    assert [(test["test"], test["score"]) for test in grades_of(course.out)["ann"]["tests"]] == [("TestTerm3A", 10)]


@pytest.mark.release
@needs_sandbox
def test_feedback_names_a_failed_assert_and_the_file_as_students_have_it(tmp_path: Path) -> None:
    (tmp_path / "test_mine.py").write_text(
        'import pytest\npytestmark = getattr(pytest.mark, "2A")\n'
        "def TestSize2A(make_config):\n    with make_config(3) as cfg:\n        assert cfg.n == 4\n"
    )
    file = written(tmp_path, 'parts = "2A"\ntests = ["test_mine.py"]\nmode = "sim"\ntrials = 1\nseed = 1')
    course = Course(tmp_path)
    course.hand_in("ann.py", GOOD)
    main(["grade", f"{course.folder}/ann.py", "--out", str(course.out), "--policy", str(file)])
    page = (course.out / "ann/feedback.html").read_text()
    assert "AssertionError: assert 3 == 4, in `assert cfg.n == 4`" in page
    assert "tests/test_mine.py:5" in page
    assert f"{tmp_path.name}/test_mine.py" not in page


def test_policy_with_the_keys_of_version_1_loads(tmp_path: Path) -> None:
    file = written(tmp_path, 'trials = 50\nconfirm = 3\nextended_rules = "off"')
    assert read(file) == Grading(trials=53)
    assert read(file, trials=5).trials == 8


def test_policy_with_only_its_parts_has_safe_defaults(tmp_path: Path) -> None:
    grading = read(written(tmp_path, 'parts = "2B"'))
    assert (grading.mode, grading.not_run, grading.paper) == ("sim", "leave out", "safety")


@pytest.mark.parametrize(("submissions", "blocks"), [(1, [1, 1]), (2, [2, 2])])
def test_real_time_trials_of_one_submission_run_in_parallel(
    tmp_path: Path, submissions: int, blocks: list[int]
) -> None:
    found = {name: Submission(tmp_path, name) for name in map(str, range(submissions))}
    grading = Grading(trials=1, mode="real", sandbox="none")
    run = Batch(
        GradedClass(tmp_path, grading, {"TestX2A": "2A", "TestY2A": "2A"}, found.values()), list(found), secrets=[]
    )
    assert [len(block.trials) for block in run._blocks("trials", rounds=1)] == blocks


@needs_sandbox
def test_late_penalty_is_applied_and_status_shows_progress(
    tmp_path: Path, capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    judge_at_once(monkeypatch)
    monkeypatch.setattr(settings, "collect", lambda grading: {"TestX2A": "2A", "TestY2A": "2A", "TestZ2A": "2A"})
    course = Course(tmp_path)
    course.hand_in("ann.py", GOOD)
    course.hand_in("bob.py", BAD)
    (course.folder / "own").mkdir()
    file = written(course.folder / "own", 'mode = "sim"\ntrials = 2\nconfirm = 0\nlate_penalty = 0.2')
    grade = [
        "grade",
        f"{course.folder}/ann.py",
        f"{course.folder}/bob.py",
        "--out",
        str(course.out),
        "--policy",
        str(file),
    ]
    assert main([*grade, "--seed", "3", "--late", "ann"]) == 0
    ann = grades_of(course.out)["ann"]
    assert (ann["score"], ann["penalty"], ann["late"]) == (24, 6, True)
    assert main([*grade, "--late", "nobody"]) == 2
    assert f"there is no submission nobody in {course.out}; there are ann, bob" in capsys.readouterr().err
    assert main(["explain", str(course.out), "ann"]) == 0
    assert "ann: 24 of 30 points\nmode sim, seeds starting at 3\nlate: 6 points are lost" in capsys.readouterr().out
    assert main(["status", str(course.out)]) == 0
    assert "12 of 12 trials, 6 passed, 6 failed; 2 of 2 submissions are done" in capsys.readouterr().out
    shutil.rmtree(runs_of(course.out, "bob")[0].parent)
    with (course.out / "lock").open() as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        assert main(["status", str(course.out)]) == 0
    said = capsys.readouterr().out
    assert "running\n6 of 12 trials, 6 passed, 0 failed; 1 of 2 submissions are done" in said
    assert "bob            0/6       0" in said
    assert main(["status", str(tmp_path / "nowhere")]) == 2
    assert " a grades folder?" in capsys.readouterr().err


@pytest.mark.parametrize(
    ("name", "path"), [("ours.impl", "site/ours/impl.py"), ("ours", "site/ours"), ("code", "code"), ("raft", "raft")]
)
def test_solution_may_be_an_installed_module(tmp_path: Path, monkeypatch, name: str, path: str) -> None:
    (tmp_path / "site/ours").mkdir(parents=True)
    (tmp_path / "site/ours/__init__.py").touch()
    (tmp_path / "site/ours/impl.py").touch()
    monkeypatch.syspath_prepend(tmp_path / "site")
    (tmp_path / "policy.toml").write_text(f'[tool.labgrade]\nsolutions = {{raft = "{name}"}}')
    assert read(tmp_path / "policy.toml").solutions == {"raft": str(tmp_path / path)}
