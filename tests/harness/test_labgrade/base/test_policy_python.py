"""A course has one Python: the policy's key in gradings, handouts and --check."""

import json
import re
from pathlib import Path
from types import SimpleNamespace

import pytest

from labgrade.base.policy import Grading
from labgrade.handout import lab_copy
from labgrade.handout.classroom import make_classroom
from labgrade.handout.contents import Handout
from labgrade.handout.workflow_files import JOB
from labgrade.running import cluster
from labrun.check import course_python
from labrun.installation.lab_files import HOME, MANIFEST
from support.course.small_course import FAILS, PASSES, POLICY
from support.course.small_course import course as course
from test_labrun.check.fake_check import Machine, fails

pytestmark = pytest.mark.quick

GRADE = "grade", "in/ada.py", "--out=out"


@pytest.fixture
def use_python(monkeypatch):
    def use(version):
        major, minor = map(int, version.split("."))
        version_info = SimpleNamespace(major=major, minor=minor)
        monkeypatch.setattr("labrun.installation.version.sys", SimpleNamespace(version_info=version_info))

    use("3.15")
    return use


@pytest.fixture
def graded(course, use_python):
    """Python 3.15 has failed Ada and passed Ben. The grader now has 3.17."""
    course.write("in/ada.py", FAILS)
    course.write("in/ben.py", PASSES)
    assert "Python" not in course.grade()
    use_python("3.17")
    return course


@pytest.mark.parametrize("value", ["3.17", '"3.17.1"', '"3.10"', '"3.9"', '">=3.15"', '"3.17\\n"'])
def test_key_takes_only_a_version(course, value):
    course.write("policy.toml", f"{POLICY}python = {value}")
    assert 'as in python = "3.15"' in course.run(*GRADE, "--policy=policy.toml", status=2)


def test_only_the_named_python_runs_trials(graded, use_python):
    graded.write("policy.toml", f'{POLICY}python = "3.17"')
    graded.grade()
    use_python("3.16")
    for command in GRADE, ("regrade", "out", "ada"):
        assert "the policy requires Python 3.17, but this is Python 3.16" in graded.run(*command, status=2)
    graded.run("return", "out")
    assert graded.scores() == {"ada": 0, "ben": 10}


def test_folder_with_an_unsupported_python_opens_but_runs_nothing_until_the_policy_changes(course, use_python):
    course.write("in/ada.py", PASSES)
    course.write("policy.toml", f'{POLICY}python = "3.15"')
    course.grade()
    for file in "policy.toml", "out/grading.json":
        course.write(file, Path(file).read_text().replace('"3.15"', '"3.12"'))
    course.run("return", "out")
    assert course.scores() == {"ada": 10}
    with_policy = [
        (*command, "--policy=policy.toml") for command in [["verify"], ["handout", "lab"], ["gradescope", "a.zip"]]
    ]
    for command in GRADE, ("regrade", "out", "ada"), *with_policy:
        assert 'set python = "3.15"' in course.run(*command, status=2)
    assert not Path("lab").exists()
    course.write("policy.toml", f'{POLICY}python = "3.15"')
    course.grade()
    assert course.scores() == {"ada": 10}


def test_worker_with_another_python_runs_nothing(use_python):
    job = SimpleNamespace(grading=Grading(python="3.17"))
    assert "this is Python 3.15" in cluster._run(job, cluster.RemoteResult("worker", "")).error


def test_failures_of_another_python_count_until_the_printed_regrade(graded):
    printed = graded.grade()
    assert "Python 3.15 judged failed trials of 1 submission, and this is Python 3.17" in printed
    assert not graded.grades()["ada"]["withheld"]
    assert "Python" not in graded.follow(re.search("with Python 3.17: `(.*)`", printed)[1])
    for file in "feedback.txt", "feedback.html", "results.json":
        assert "with Python 3.17;" in Path("out/ada", file).read_text()
        assert "with Python 3.15;" in Path("out/ben", file).read_text()


def test_unknown_python_of_a_converted_run_asks_for_no_regrade(graded):
    (file,) = Path("out").glob("trials/ada/*/runs/0001/plan.json")
    file.write_text(json.dumps(json.loads(file.read_text()) | {"python": ""}))
    assert "judged failed trials" not in graded.grade("--trials=2")
    assert "with Python 3.17 and an unknown version;" in Path("out/ada/feedback.txt").read_text()


@pytest.fixture
def handout(tmp_path, monkeypatch):
    """The folder for a handout without the harness, which takes long to copy. --check runs in it."""
    monkeypatch.setattr(lab_copy, "package_files", lambda _: {"raft/skeleton.py": HOME / "raft/skeleton.py"})
    monkeypatch.setattr(course_python, "HOME", tmp_path)
    return tmp_path


@pytest.mark.parametrize(("key", "running"), [("3.15", "3.16"), ("", "3.15"), ("", "3.17")])
def test_template_keeps_its_python_in_an_update_without_a_policy(handout, use_python, key, running):
    use_python(running)
    make_classroom(handout, Grading(python=key), {"TestReElection2A": "2A"})
    use_python("3.18")
    assert Handout("2A").update(handout)[1:] == ["nothing has changed"]
    assert f"grades with Python {key or running}" in (handout / "README.md").read_text()
    assert (handout / ".python-versions").read_text() == f"{key or running}\n"
    assert not (handout / ".python-version").exists()  # which pyenv would obey
    assert f'python-version: "{key or running}"' in (handout / JOB).read_text()


def test_update_replaces_a_python_that_the_lab_no_longer_supports(handout, use_python):
    make_classroom(handout, Grading(), {"TestReElection2A": "2A"})
    manifest = json.loads((handout / MANIFEST).read_text())
    manifest["grading"] |= {"python": "3.11", "workflow_python": "3.12"}
    (handout / MANIFEST).write_text(json.dumps(manifest))
    Handout("2A").update(handout)
    assert (handout / ".python-versions").read_text() == "3.15\n"
    assert 'python-version: "3.15"' in (handout / JOB).read_text()


@pytest.mark.parametrize(("of_course", "of_student"), [("3.15", "3.16"), ("3.16", "3.15")])
def test_check_names_the_courses_python_if_the_student_has_another(handout, use_python, of_course, of_student):
    use_python(of_course)
    Handout("2A").make(handout)
    machine = Machine()
    assert "Python" not in machine.text()
    use_python(of_student)
    (line,) = [line for line in machine.check().lines(80) if "ython" in line]
    assert (
        line == f"graded with Python {of_course}, not {of_student}: delete .venv and reinstall with python{of_course}"
    )
    assert machine.check().is_done
    assert line in Machine(fails("", "TestX2A")).check(max_mistakes=1).lines(80)


def test_update_does_not_guess_the_python_of_an_earlier_handout(handout, use_python):
    Handout("2A").make(handout)
    manifest = json.loads((handout / MANIFEST).read_text())
    del manifest["grading"]["python"]
    (handout / MANIFEST).write_text(json.dumps(manifest))
    Handout("2A").update(handout)
    use_python("3.16")
    assert "grades with" not in (handout / "README.md").read_text()
    assert not course_python.note_on_python()
