"""Tests of the built-in policies: each grades its part, and can be named by it. The tool bench_policies times them."""

import json
import re
import zipfile
from dataclasses import replace
from pathlib import Path

import pytest

from conftest import REPOSITORY
from labgrade.__main__ import main
from labgrade.base import policy
from labgrade.base.paths import BUILT_IN_POLICIES
from labgrade.base.policy import Grading
from labgrade.base.selection import collect
from labgrade.store.grades_folder import read_settings
from labrun import TESTS
from labrun.installation.labs import PARTS
from support.course.instant_judge import judge_at_once

BUILT_IN = {part: [part] for part in PARTS} | {"lab2": ["2A", "2B", "2C", "2D"], "lab4": ["4A", "4B"]}


def read_built_in(part: str) -> Grading:
    return policy.read(BUILT_IN_POLICIES[part])


@pytest.mark.slow
@pytest.mark.parametrize("part", BUILT_IN)
def test_built_in_policy_selects_all_required_tests_of_its_part_and_no_others(part: str) -> None:
    sources = "".join((TESTS / PARTS[name].file).read_text() for name in BUILT_IN[part])
    defined = re.findall(r"^def (Test(?!Challenge)\w+)", sources, re.MULTILINE)
    assert list(collect(read_built_in(part))) == defined


@pytest.mark.parametrize("part", BUILT_IN)
def test_built_in_policy_is_as_documented(part: str) -> None:
    page = (REPOSITORY / "docs/measurements.md").read_text()
    (trials,) = re.findall(rf"^\| {part} \|.*\| ([\d to]+) \|$", page, re.MULTILINE)
    grading, parts = read_built_in(part), " or ".join(BUILT_IN[part])
    counts = sorted({grading.trials, *grading.test_trials.values()})
    assert trials == (f"{counts[0]} to {counts[-1]}" if len(counts) > 1 else str(counts[0]))
    expected = Grading(parts=parts, mode="sim", not_run="leave out", harm_cost=0.1)
    assert grading == replace(expected, trials=grading.trials, test_trials=grading.test_trials)


@pytest.mark.release
def test_handout_with_a_built_in_policy_ends_with_its_part(tmp_path: Path) -> None:
    assert main(["handout", str(tmp_path), "--policy", "2B", "--without-harness-tests"]) == 0
    assert sorted(file.name for file in (tmp_path / "tests").iterdir()) == ["test_2a.py", "test_2b.py"]
    assert main(["handout", str(tmp_path), "--policy", "3A", "--update"]) == 0
    assert max(file.name for file in (tmp_path / "tests").iterdir()) == "test_3a.py"
    assert "Each test of part 3A has 1 to 3 trials in virtual time" in (tmp_path / "README.md").read_text()


@pytest.mark.release
def test_handout_with_the_policy_for_all_of_lab_2_has_and_grades_its_four_parts(tmp_path: Path) -> None:
    assert main(["handout", str(tmp_path), "--policy", "Lab2", "--without-harness-tests"]) == 0
    assert max(file.name for file in (tmp_path / "tests").iterdir()) == "test_2d.py"
    readme = (tmp_path / "README.md").read_text()
    assert "The tests of parts 2A to 2D are graded" in readme
    assert "begin with part" not in readme


@pytest.mark.release
@pytest.mark.parametrize(
    ("options", "limits"),
    [
        ("", "a trial may take 60 s, and all its servers together 640 MB. Grading is limited to 600 s"),
        ("--seconds 1200 --memory 1536", "may take 120 s, and all its servers together 1408 MB. Grading is limited to 1200 s"),
        ("--without-gradescope", ""),
    ],
)  # fmt: skip
def test_handout_states_the_limits_of_gradescope(tmp_path: Path, options: str, limits: str) -> None:
    assert main(["handout", str(tmp_path), "--policy", "2D", "--without-harness-tests", *options.split()]) == 0
    readme = (tmp_path / "README.md").read_text()
    assert "A trial may take 300 s of CPU time" in readme
    assert limits in readme
    assert ("Gradescope" in readme) == bool(limits)
    assert "Each part builds on those before it, so begin with part 2A." in readme


def test_autograder_contains_the_built_in_policy(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("labgrade.__main__.check_fit", lambda *_: None)  # its verdict depends on the machine's load
    assert main(["gradescope", str(tmp_path / "autograder.zip"), "--policy", "2c"]) == 0
    with zipfile.ZipFile(tmp_path / "autograder.zip") as whole:
        assert Grading(**json.loads(whole.read("course/policy.json"))) == read_built_in("2C")


def test_file_with_the_name_of_a_part_takes_precedence_but_a_folder_does_not(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.chdir(tmp_path)
    judge_at_once(monkeypatch)
    Path("2B").write_text('[tool.labgrade]\nparts = "2A or 2B"\n')
    Path("2D").mkdir()
    Path("ada.py").write_text("def Make(peers, me, persister, applyCh): ...\n")
    for name in ("2B", "2D"):
        assert main(["grade", "ada.py", "--out", f"grades-{name}", "--policy", name, "--trials", "3"]) == 0
    gradings = [read_settings(Path(f"grades-{name}")).policy for name in ("2B", "2D")]
    assert [(g.parts, g.mode, g.trials) for g in gradings] == [("2A or 2B", "sim", 3), ("2D", "sim", 3)]
