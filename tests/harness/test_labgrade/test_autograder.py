"""Tests of the autograder's zip in a folder like Gradescope's, without a network."""

import json
import os
import shutil
import subprocess
import zipfile
from contextlib import nullcontext
from pathlib import Path
from types import SimpleNamespace
from typing import Any
from unittest.mock import MagicMock

import pytest

from labgrade import autograder
from labgrade.__main__ import main
from labgrade.autograder import MEMORY, SECONDS, make_zip
from labgrade.base.errors import GradingError
from labgrade.base.policy import Grading
from labgrade.running.block_runner import BlockRunner
from labgrade.students.autograder_timing import timing_on_gradescope
from support.course.grading import GOOD, SITTING
from support.course.sandboxed import needs_sandbox

pytestmark = needs_sandbox

ALL_LEAD = SITTING.replace("return 0, False", "return 0, True")
HANGS = (
    "def Make(peers, me, persister, applyCh):\n    if len(peers) == 7:\n        sum(range(10**13))\n    return Raft()\n"
    + SITTING
)
HOSTILE = """
import glob, json, os, signal

def Make(peers, me, persister, applyCh):
    root = os.environ.get("AUTOGRADER_ROOT", ROOT)
    forged = json.dumps({"score": 1000})
    for file in [f"{root}/results/results.json", *glob.glob(f"{root}/tmp/labgrade-*/*/results.json")]:
        try:
            open(file, "w").write(forged)
        except OSError:
            pass
    try:
        os.kill(BYSTANDER, signal.SIGKILL)
    except OSError:
        pass
    return Raft()
"""


class Gradescope:
    """Runs an autograder as Gradescope does. `root` stands for /autograder."""

    def __init__(self, root: Path, autograder: Path) -> None:
        self.root = root
        for name in ("source", "submission", "results", "tmp"):
            (root / name).mkdir(parents=True)
        with zipfile.ZipFile(autograder) as whole:
            whole.extractall(root / "source")
            modes = {info.filename: info.external_attr >> 16 for info in whole.infolist()}
        assert {"setup.sh", "run_autograder"} <= modes.keys()
        assert modes["run_autograder"] & 0o111
        shutil.copyfile(root / "source/run_autograder", root / "run_autograder")
        (root / "run_autograder").chmod(0o755)
        self.run("bash", "source/setup.sh", timeout=300, PIP_COMPILE="0")  # most modules are never imported

    def run(self, *command: str, timeout: float, **environment: str) -> str:
        kept = {name: value for name, value in os.environ.items() if not name.startswith(("PYTEST", "PYTHON", "COV"))}
        environment = {**kept, "AUTOGRADER_ROOT": str(self.root), "TMPDIR": str(self.root / "tmp"), **environment}
        with (self.root / "results/stdout").open("w+") as stdout:
            options: dict[str, Any] = {"stdout": stdout, "stderr": subprocess.STDOUT, "timeout": timeout}
            done = subprocess.run(command, cwd=self.root, env=environment, check=False, **options)
            stdout.seek(0)
            said = stdout.read()
        assert done.returncode == 0, said
        return said

    def grade(self, source: str, seconds: int, late: bool = False) -> dict[str, Any]:
        shutil.rmtree(self.root / "submission")
        (self.root / "submission").mkdir()
        (self.root / "submission/raft.py").write_text(source)
        metadata = {
            "id": 123456,
            "created_at": "2018-07-01T14:22:32.365935-07:00",
            "assignment": {
                "due_date": "2018-07-01T14:00:00.000000-07:00" if late else "2018-07-31T23:00:00.000000-07:00"
            },
            "users": [{"email": "student@example.com", "id": 1234, "name": "Student User"}],
        }
        (self.root / "submission_metadata.json").write_text(json.dumps(metadata))
        command = ["./run_autograder"]
        if shutil.which("unshare") and os.geteuid() == 0:
            command = ["unshare", "--net", *command]
        self.run(*command, timeout=seconds, AUTOGRADER_SECONDS=str(seconds))
        return dict(json.loads((self.root / "results/results.json").read_text()))


@pytest.fixture(scope="module")
def gradescope(tmp_path_factory: pytest.TempPathFactory) -> Gradescope:
    folder = tmp_path_factory.mktemp("gradescope")
    for path in (folder, *folder.parents):  # a submission may run as another user
        if path.owner() == "root" and path.is_relative_to("/tmp"):
            path.chmod(path.stat().st_mode | 0o001)
    (folder / "policy.toml").write_text(
        '[tool.labgrade]\nmode = "sim"\ntrials = 1\nconfirm = 1\nlate_penalty = 0.5\npoints = {TestReElection2A = 25}\n'
    )
    assert main(["gradescope", str(folder / "autograder.zip"), "--policy", str(folder / "policy.toml")]) == 0
    return Gradescope(folder / "autograder", folder / "autograder.zip")


def test_files_without_a_date_can_be_packed(tmp_path: Path) -> None:
    """Reproducible containers and packages date all files to 1970, which a zip cannot express."""
    (tmp_path / "test_mine.py").write_text("")
    os.utime(tmp_path / "test_mine.py", (0, 0))
    make_zip(tmp_path / "autograder.zip", Grading(tests=[f"{tmp_path}/test_mine.py"]))
    assert zipfile.ZipFile(tmp_path / "autograder.zip").getinfo("course/test_mine.py").date_time[0] == 1980


@pytest.mark.quick
def test_setup_lets_apt_ask_nothing(tmp_path: Path) -> None:
    """On a base image without a suitable Python, tzdata would wait for an answer for ever."""
    apt = tmp_path / "apt-get"
    apt.write_text('#!/bin/sh\necho "apt: $DEBIAN_FRONTEND"; exit 1\n')
    apt.chmod(0o755)
    done = run_setup(tmp_path)
    assert done.stdout == "apt: noninteractive\n"
    assert "and pip and uv could not install one. Choose Ubuntu" in done.stderr


@pytest.mark.quick
def test_setup_explains_an_image_without_python_and_apt(tmp_path: Path) -> None:
    done = run_setup(tmp_path)
    (line,) = done.stderr.splitlines()
    assert "and pip and uv could not install one. Choose Ubuntu" in line
    assert done.returncode == 1


@pytest.mark.quick
@pytest.mark.parametrize(
    ("key", "running", "in_image", "in_uv", "chosen"),
    [
        ("3.15", "3.16", "3.16", "3.15", "3.15"),
        ("3.16", "3.15", "3.16", "", "3.16"),
        ("3.16", "3.15", "3.15", "", ""),
        ("", "3.15", "3.10", "3.15 3.16", "3.15"),
        ("", "3.15", "3.12", "", ""),
    ],
)
def test_setup_chooses_the_python(tmp_path: Path, monkeypatch, key, running, in_image, in_uv, chosen) -> None:
    """A fake Python prints its version. One from the fake uv works only after its installation. There is no apt-get."""
    programs = {"python3": f'[ "$2" = pip ] || echo {in_image}', "lab/bin/python": ""}
    programs["uv/bin/uv"] = ': > "$6/$7.installed"'  # the folder and the version
    for version in in_uv.split():
        programs[f"python/{version}/bin/python3"] = f'[ -e "$PATH/python/{version}.installed" ] && echo {version}'
    (tmp_path / "python").mkdir()
    for name, code in programs.items():
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).write_text(f"#!/bin/sh\n{code}\n")
        (tmp_path / name).chmod(0o755)
    monkeypatch.setattr("labgrade.base.policy.running_python", lambda: running)
    done = run_setup(tmp_path, key)
    assert (done.stdout.strip(), done.returncode) == (chosen, 0 if chosen else 1)


def run_setup(programs: Path, python: str = "3.15") -> subprocess.CompletedProcess[str]:
    """Run setup.sh on an image that has only the programs in this folder."""
    command = [str(shutil.which("bash")), "-c", autograder._setup_script(Grading(python=python))]
    environment = {"PATH": str(programs), "AUTOGRADER_ROOT": str(programs)}
    return subprocess.run(command, env=environment, capture_output=True, text=True, check=False)


def by_name(results: dict[str, Any]) -> dict[str, dict[str, Any]]:
    return {test["name"]: test for test in results["tests"]}


@pytest.mark.timeout(400)
def test_late_correct_submission_gets_half_the_points(gradescope: Gradescope) -> None:
    results = gradescope.grade(GOOD, seconds=300, late=True)
    assert results["score"] == 22.5, results
    assert (results["stdout_visibility"], results["visibility"]) == ("hidden", "visible")
    assert "late: 22.5 points are lost (" in results["output"]
    assert "%). The deadline was " in results["output"]
    assert 0 < results["execution_time"] <= 300
    assert results["extra_data"]["lab"].startswith("2.")
    scores = {name: (t["score"], t["max_score"], t["status"]) for name, t in by_name(results).items()}
    assert scores == {
        "TestInitialElection2A": (10, 10, "passed"),
        "TestReElection2A": (25, 25, "passed"),
        "TestManyElections2A": (10, 10, "passed"),
    }
    for test in results["tests"]:
        assert test["output"] == "2 of 2 trials passed, and all must pass"
        assert test["output_format"] == "text"


@pytest.mark.timeout(300)
def test_hostile_submission_cannot_change_its_score_and_is_told_its_failure(gradescope: Gradescope) -> None:
    with subprocess.Popen(["cat"], stdin=subprocess.PIPE) as bystander:  # it ends when the block closes its input
        targets = f"ROOT, BYSTANDER = {str(gradescope.root)!r}, {bystander.pid}\n"
        results = gradescope.grade(targets + HOSTILE + ALL_LEAD, seconds=250)
        assert bystander.poll() is None
    assert results["score"] == 0
    assert {test["status"] for test in results["tests"]} == {"failed"}
    test = by_name(results)["TestReElection2A"]
    assert (test["score"], test["status"], test["tags"]) == (0, "failed", ["lab"])
    assert "term 0 has 3 (>1) leaders" in test["output"]
    assert "repeat with: pytest -m 2A -k TestReElection2A --raft raft/raft.py " in test["output"]


@pytest.mark.timeout(300)
def test_hanging_submission_keeps_results_of_other_tests(gradescope: Gradescope) -> None:
    seconds = 120
    results = gradescope.grade(HANGS, seconds)
    assert results["score"] == 0
    assert results["execution_time"] < seconds
    tests = by_name(results)
    assert "expected one leader, got none" in tests["TestReElection2A"]["output"]
    hangs = tests["TestManyElections2A"]
    assert {"died", "timeout", "not_run"} & set(hangs["tags"])  # depends on which limit is reached first


@pytest.mark.quick
@pytest.mark.parametrize(
    ("due", "extensions", "late"),
    [
        ("07-01", [None], True),
        ("07-01", ["07-03"], False),
        ("07-01", [None, "07-03"], False),
        ("07-03", ["07-01"], True),
    ],
)
def test_student_with_an_extension_is_not_late(
    tmp_path: Path, due: str, extensions: list[str | None], late: bool
) -> None:
    def date(day: str) -> str:
        return f"2026-{day}T23:00:00.000000-07:00"

    users = [{"id": 1, **({"assignment": {"due_date": date(day)}} if day else {})} for day in extensions]
    metadata = {"created_at": date("07-02"), "assignment": {"due_date": date(due)}, "users": users}
    (tmp_path / "metadata.json").write_text(json.dumps(metadata))
    assert timing_on_gradescope(tmp_path / "metadata.json").delay.is_late == late


@pytest.mark.quick
def test_default_limits_are_those_of_gradescope() -> None:
    assert (SECONDS, MEMORY) == (600, 768)


def test_trials_in_real_time_fit_into_the_limits_of_the_container(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Otherwise Gradescope ends the container, and the student has no result."""
    monkeypatch.setattr("labgrade.__main__.collect", lambda grading: {"TestInitialElection2A": "2A"})
    (tmp_path / "real.toml").write_text('[tool.labgrade]\nmode = "real"')
    limits = ["--memory", "500", "--seconds", "1200"]
    assert main(["gradescope", f"{tmp_path}/autograder.zip", "--policy", f"{tmp_path}/real.toml", *limits]) == 0
    with zipfile.ZipFile(tmp_path / "autograder.zip") as whole:
        whole.extractall(tmp_path / "source", [name for name in whole.namelist() if name.startswith("course/")])
    (tmp_path / "submission").mkdir()
    used = []
    clock = SimpleNamespace(now=0, monotonic=lambda: clock.now)

    def begin(
        folder: object, submissions: object, grading: Grading, tests: object, **options: object
    ) -> nullcontext[MagicMock]:
        def run(engine: BlockRunner, *how: Any) -> None:
            is_over = how[-1]
            for clock.now in (SECONDS, 1200):
                used.append(is_over())
            used.append(engine.max_blocks("trials", 0) * grading.memory_in_all)
            raise GradingError("this is enough")

        return MagicMock(processes=MagicMock(grading=grading), run=run)

    monkeypatch.setattr(autograder, "open_batch", begin)
    monkeypatch.setattr(autograder, "collect", lambda grading: {"TestInitialElection2A": "2A"})
    monkeypatch.setattr(autograder, "time", clock)
    assert autograder.main(tmp_path) == 0
    assert used[:2] == [False, True]
    assert 0 < used[2] < 500
