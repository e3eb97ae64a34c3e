"""Tests of the GitHub workflow: its updates and its exit status."""

import json
import os
import shutil
import subprocess
import sys
from pathlib import Path

import pytest
import yaml

from labgrade.base.policy import Grading
from labgrade.handout import lab_copy
from labgrade.handout.classroom import make_classroom
from labgrade.handout.contents import Handout
from labgrade.handout.workflow import grade
from labgrade.handout.workflow_files import JOB, POLICY
from labrun.installation.lab_files import HOME, MANIFEST
from labrun.record import Record
from support.course.speedups.handouts import run_workflow

NEXT = Handout("2A", grading=Grading(parts="2B"), names={"TestBasicAgree2B": "2B"})


@pytest.fixture(params=["listed", "unlisted"])
def template(tmp_path: Path, monkeypatch: pytest.MonkeyPatch, request: pytest.FixtureRequest) -> Path:
    """A template without the harness, which takes long to copy. Earlier releases did not list the workflow."""
    monkeypatch.setattr(lab_copy, "package_files", lambda _: {"raft/skeleton.py": HOME / "raft/skeleton.py"})
    make_classroom(tmp_path, Grading(), {"TestReElection2A": "2A"})
    if request.param == "unlisted":
        manifest = json.loads((tmp_path / MANIFEST).read_text())
        manifest["files"] = {name: digest for name, digest in manifest["files"].items() if ".github" not in name}
        (tmp_path / MANIFEST).write_text(json.dumps(manifest))
    return tmp_path


def test_newer_push_cancels_the_run_of_its_branch(template: Path) -> None:
    concurrency = yaml.safe_load((template / JOB).read_text())["concurrency"]
    assert concurrency["cancel-in-progress"] is True
    assert "github.ref" in concurrency["group"]


def test_image_stays_the_same_during_a_course(template: Path) -> None:
    assert "latest" not in yaml.safe_load((template / JOB).read_text())["jobs"]["grade"]["runs-on"]


def test_workflow_follows_the_policy(template: Path) -> None:
    assert Handout("2A").update(template)[1:] == ["nothing has changed"]
    NEXT.update(template)
    policy = json.loads((template / POLICY).read_text())
    assert list(policy["points"]) == ["TestBasicAgree2B"]
    assert "tests/test_2b.py" in policy["files"]
    assert not list(template.rglob("*.new"))


def test_edited_workflow_stays(template: Path) -> None:
    edits = {POLICY: (template / POLICY).read_text().replace('"trials": ', '"trials": 1'), JOB: "# mine"}
    for name, text in edits.items():
        (template / name).write_text(text)
    assert NEXT.update(template)[-1].endswith(f": {POLICY}.new, {JOB}.new")
    assert {name: (template / name).read_text() for name in edits} == edits


@pytest.mark.parametrize(("passed", "status"), [("abc", 0), ("ab", 1)])
def test_rounding_does_not_decide_the_status(tmp_path: Path, monkeypatch, passed: str, status: int) -> None:
    policy = {"trials": 1, "rule": "all", "warning_cost": 0, "points": {"a": 1.2, "b": 1.4, "c": 1.4}}
    policy |= {"mode": "sim", "paper": "warn"}
    (tmp_path / "policy.json").write_text(json.dumps(policy))
    records = [Record(nodeid="", test=test, trial=0, seed=1, mode="virtual", outcome="passed") for test in passed]
    monkeypatch.delenv("GITHUB_STEP_SUMMARY", raising=False)
    monkeypatch.setattr(grade, "__file__", str(tmp_path / "grade.py"))
    monkeypatch.setattr(grade, "run_tests", lambda settings, trials: records)
    assert grade.main() == status


def test_servers_get_no_variable_of_the_workflow(template: Path, monkeypatch) -> None:
    environments = []
    monkeypatch.setenv("TOKEN", "1")
    monkeypatch.setattr(grade.subprocess, "run", lambda command, stdout, env: environments.append(env))
    grade.run_tests(json.loads((template / POLICY).read_text()), {"TestReElection2A": 1})
    assert "PATH" in environments[0]
    assert "TOKEN" not in environments[0]


def test_repository_that_has_only_the_new_workflow_scores_its_own_tests(tmp_path: Path) -> None:
    """Classroom 50 copies `.github/` from the updated template, but not the tests."""
    repository, template = tmp_path / "repository", tmp_path / "template"
    names = {"TestInitialElection2A": "2A"}
    make_classroom(repository, Grading(parts="2A", trials=1), names)
    shutil.copytree(repository, template)
    Handout("2A", grading=Grading(parts="2A or 2B", trials=1), names=names | dict(NEXT.names)).update(template)
    shutil.copytree(template / ".github", repository / ".github", dirs_exist_ok=True)
    shutil.copyfile(HOME / "raft/raft.py", repository / "raft/raft.py")
    done = run_workflow(repository)
    assert done.stdout.endswith("lacks them: TestBasicAgree2B. Get them from the template.\n10 of 10 points\n")
    assert done.returncode == 0


@pytest.mark.parametrize(("source", "last_line"), [("def TestA2A(): ...", "0 of 10 points"), ("", "0 of 0 points")])
def test_run_without_records_never_passes(tmp_path: Path, monkeypatch, capsys, source: str, last_line: str) -> None:
    policy = {"trials": 1, "points": {"TestA2A": 10}, "mode": "sim", "paper": "warn", "files": ["test_a.py"]}
    (tmp_path / "policy.json").write_text(json.dumps(policy))
    (tmp_path / "test_a.py").write_text(source)
    monkeypatch.chdir(tmp_path)
    monkeypatch.delenv("GITHUB_STEP_SUMMARY", raising=False)
    monkeypatch.setattr(grade, "__file__", str(tmp_path / "grade.py"))
    monkeypatch.setattr(grade, "run_tests", lambda settings, trials: [])
    assert grade.main() == 1
    assert capsys.readouterr().out.endswith(f"{last_line}\n")


def test_repository_with_a_lab_before_2_0_is_told_to_update(template: Path) -> None:
    (template / "labrun").mkdir(exist_ok=True)
    (template / "labrun/__init__.py").write_text("")
    environment = os.environ | {"PYTHONPATH": str(template)}
    command = [sys.executable, "-S", ".github/grade.py"]  # -S hides the installed lab
    done = subprocess.run(command, cwd=template, env=environment, capture_output=True, text=True)
    (line,) = done.stderr.splitlines()
    assert "Get the current lab from the template" in line
    assert done.returncode == 1
