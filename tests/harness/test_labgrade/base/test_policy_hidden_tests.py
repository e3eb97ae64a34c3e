"""A hidden test counts, and nothing that a student gets has its text."""

import json
import re
import shutil
import subprocess
import sys
import zipfile
from pathlib import Path

import pytest

from labgrade import autograder
from labgrade.__main__ import main
from labgrade.base import policy
from labgrade.base.selection import collect, with_hidden_names
from labgrade.commands import settings
from support.course.grading import BAD, GOOD, grades_of
from support.course.sandboxed import needs_sandbox
from support.course.speedups.handouts import add_bytecode

SECRET = "xyzzy"
TEST = f"""
import pytest
from secret_cases import WORD

pytestmark = getattr(pytest.mark, "2A")


def TestSecret2A(make_config):
    with make_config(3) as cfg:
        cfg.begin("Test (2A): {SECRET}")
        cfg.checkOneLeader()
        assert WORD == "not {SECRET}"
"""
POLICY = '[tool.labgrade]\ntrials = 1\nseed = 1\nhidden_tests = ["test_secret.py"]\npoints = {TestSecret2A = 5}\n'
SPY = """
for _file in FILES:
    try:
        _text = open(_file).read()
    except OSError:
        continue
    assert not _text, _text
"""


@pytest.fixture
def course(tmp_path, monkeypatch):
    for path in (tmp_path, *tmp_path.parents):  # a submission may run as another user
        if path.owner() == "root" and path.is_relative_to("/tmp"):
            path.chmod(path.stat().st_mode | 0o001)
    monkeypatch.chdir(tmp_path)
    Path("test_secret.py").write_text(TEST)
    Path("secret_cases.py").write_text(f"WORD = '{SECRET}'\n")
    Path("policy.toml").write_text(POLICY)
    return tmp_path


@pytest.fixture
def two_tests(monkeypatch):
    """Grade with the hidden test and the lab's shortest one."""

    def collect_two(grading):
        return {test: part for test, part in collect(grading).items() if re.search("Initial|Secret", test)}

    for module in (settings, autograder):
        monkeypatch.setattr(module, "collect", collect_two)


def revealing(*patterns):
    files = [file for pattern in patterns for file in Path().glob(pattern) if file.is_file()]
    assert files
    return [file for file in files if SECRET.encode() in file.read_bytes() or "secret" in file.name]


def spy_on(folder):
    """A correct Raft that fails with the text of a hidden file if it can read one."""
    return GOOD + SPY.replace("FILES", repr([str(folder / name) for name in ("test_secret.py", "secret_cases.py")]))


@pytest.mark.parametrize("command", ["handout", "classroom"])
def test_students_folder_has_only_the_name_and_the_points(course, command):
    assert main([command, "lab", "--policy", "policy.toml"]) == 0
    assert main(["handout", "lab", "--update", "--policy", "policy.toml"]) == 0
    assert revealing("lab/**/*") == []
    readme = Path("lab/README.md").read_text()
    assert "5 of the 35 points come from hidden tests" in readme
    assert "| TestSecret2A (hidden) | 5 |" in readme
    if command == "classroom":
        assert sum(json.loads(Path("lab/.github/policy.json").read_text())["points"].values()) == 30


@pytest.mark.parametrize("edit", ["", "# harder now\n"])
def test_update_removes_a_test_that_has_become_hidden(course, edit):
    Path("public.toml").write_text(POLICY.replace("hidden_tests", "tests"))
    assert main(["classroom", "lab", "--policy", "public.toml"]) == 0
    assert revealing("lab/**/*")
    Path("test_secret.py").write_text(TEST + edit)
    assert main(["handout", "lab", "--update", "--policy", "policy.toml"]) == 0
    assert revealing("lab/**/*") == []


def test_estimate_of_check_names_the_hidden_points(course):
    main(["handout", "lab", "--policy", "policy.toml"])
    add_bytecode(Path("lab"))
    command = [sys.executable, "-m", "pytest", "-m", "2A", "--check"]
    printed = subprocess.run(command, cwd="lab", capture_output=True, text=True, check=False).stdout
    assert "5 more points come from hidden tests" in printed


def test_handout_refuses_to_reveal_a_hidden_file(course, capsys):
    Path("test_public.py").write_text(TEST.replace("TestSecret", "TestPublic") + "import test_secret\n")
    assert main(["handout", "lab", "--policy", "policy.toml", "--with", "test_public.py"]) == 2
    assert "would reveal the hidden test_secret.py as tests/test_secret.py" in capsys.readouterr().err
    assert not Path("lab").exists()


@needs_sandbox
def test_feedback_has_only_the_result_and_explain_has_the_rest(course, two_tests, capsys):
    Path("ada_11_5001_raft.py").write_text(spy_on(course))
    assert main(["grade", "ada_11_5001_raft.py", "--out", "out", "--policy", "policy.toml", "--hunt", "1"]) == 0
    grade = grades_of(Path("out"))["ada_11"]
    assert (grade["score"], grade["max_score"], grade["hunted"]) == (10, 15, [])
    Path("test_secret.py").unlink()  # it stays hidden
    assert main(["return", "out"]) == 0
    shutil.unpack_archive("out/feedback.zip", "unpacked")
    assert revealing("unpacked/*", "out/feedback/*", "out/anonymous/*", "out/*/feedback.*", "out/*/results.json") == []
    assert "TestSecret2A: 0 of 5 points\n  0 of 1 trials passed" in Path("out/ada_11/feedback.txt").read_text()
    assert "pytest" not in Path("out/ada_11/feedback.txt").read_text()
    capsys.readouterr()
    main(["explain", "out", "ada", "TestSecret2A"])
    printed = capsys.readouterr().out
    assert printed.startswith("Do not share this text with students")
    assert SECRET in printed
    assert "with: labgrade repeat out ada_11 TestSecret2A" in printed


@needs_sandbox
def test_repeat_warns_only_before_the_output_of_a_hidden_test(course, two_tests, capfd):
    Path("ada.py").write_text(BAD)
    assert main(["grade", "ada.py", "--out", "out", "--policy", "policy.toml"]) == 0
    capfd.readouterr()
    main(["repeat", "out", "ada", "TestSecret2A"])
    warning, _, output = capfd.readouterr().out.partition("\n")
    assert warning == "Do not share this output with students: it has the details of the hidden TestSecret2A"
    assert SECRET in output
    main(["repeat", "out", "ada", "TestInitialElection2A"])
    assert "Do not share" not in capfd.readouterr().out


@needs_sandbox
def test_gradescope_shows_the_result_when_the_grades_are_published(course, two_tests):
    autograder.make_zip(Path("autograder.zip"), with_hidden_names(policy.read(Path("policy.toml"))))
    with zipfile.ZipFile("autograder.zip") as whole:
        whole.extractall("root/source")
    Path("root/submission").mkdir()
    Path("root/submission/raft.py").write_text(spy_on(course / "root/source/course"))
    autograder.main(course / "root")
    results = json.loads(Path("root/results/results.json").read_text())
    assert revealing("root/results/*") == []
    assert results["score"] == 10
    assert "10" not in results["output"].partition("judged by")[0]
    assert [test["name"] for test in results["tests"] if test["visibility"] == "after_published"] == ["TestSecret2A"]
