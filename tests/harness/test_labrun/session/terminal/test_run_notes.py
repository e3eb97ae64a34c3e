"""A run says which servers its tests got, and which copy of the lab it used."""

import sys
from types import SimpleNamespace

import pytest

from conftest import REPOSITORY
from labrun.installation.lab_files import install_command
from labrun.session.terminal import run_notes

SKELETON = (REPOSITORY / "raft/skeleton.py").read_text()
ELECTS = """
import pytest
pytestmark = getattr(pytest.mark, "3A")

@pytest.mark.parametrize("servers", [3])
def TestElects3A(servers, make_config):
    with make_config(servers) as cfg:
        cfg.checkOneLeader()
"""


@pytest.mark.parametrize("statement", ["", "import kvraft.config"])
def test_run_says_that_the_service_was_not_used(lab, statement):
    result = lab.run_quick("--sim", f"--service={REPOSITORY / 'kvraft'}", source=statement + ELECTS)
    result.assert_outcomes(passed=1)
    notes = "add the line `import kvraft.config`", "the service that --service names was not used"
    assert [note in result.stdout.str() for note in notes] == [not statement] * 2
    assert "another folder" not in result.stdout.str()


def test_run_in_a_second_copy_names_the_installed_lab(lab):
    lab.solution("", "labtools/labrun/plugin.py")
    lab.run_quick("--sim").stdout.fnmatch_lines(["lab: this environment has the lab of another folder, * -e ."])


@pytest.mark.parametrize(
    ("files", "options", "own"),
    [
        ({"myraft.py": SKELETON}, [], "myraft.py"),
        (
            {
                "pyproject.toml": '[tool.pytest.ini_options]\nraft = "mine.py"',
                "pytest.ini": "[pytest]",
                "mine.py": SKELETON,
            },
            [],
            "mine.py",
        ),
        ({"myraft.py": SKELETON}, ["--raft=raft.raft"], None),
        ({}, [], None),
    ],
    ids=["usual name", "hidden setting", "chosen", "no solution"],
)
def test_reference_is_not_tested_in_place_of_a_students_raft(lab, files, options, own):
    for name, text in files.items():
        (lab.pytester.path / name).write_text(text)
    result = lab.run_as_given("-m2A", "-kInitial", "--sim", *options)
    result.assert_outcomes(**{"failed" if own else "passed": 1})
    result.stdout.fnmatch_lines([f"lab: --raft {own or 'raft'}*"])


def test_students_raft_is_also_found_from_a_subfolder(lab, monkeypatch):
    lab.solution(SKELETON, "myraft.py")
    lab.pytester.makeini("[pytest]")
    monkeypatch.chdir(lab.pytester.mkdir("notes"))
    lab.run_as_given("-m2A", "-kInitial", "--sim").assert_outcomes(failed=1)


def test_service_runs_on_the_reference_raft_unless_an_option_names_another(lab):
    lab.solution(SKELETON, "myraft.py")
    lab.run_as_given("-m3A", "-kOnePartition", "--sim").assert_outcomes(passed=1)


@pytest.mark.parametrize("trials", ["2", '"2"'])
def test_settings_may_have_native_types(lab, trials):
    lab.pytester.makepyprojecttoml(f'[tool.pytest]\ntrials = {trials}\nraft = "raft.raft"\naddopts = ["--sim"]')
    lab.run_as_given("-m2A", "-kInitial").assert_outcomes(passed=2)


def test_environment_without_pip_is_told_to_use_uv(monkeypatch):
    monkeypatch.setitem(sys.modules, "pip", None)
    assert install_command() == "uv pip install -e ."


@pytest.mark.parametrize(
    ("seconds", "cores", "options", "is_suggested"),
    [
        ([15, 15], 2, [], True),
        ([9, 9], 2, [], False),
        ([60, 5], 8, [], False),  # more cores do not shorten the longest test
        ([15, 15], 1, [], False),
        ([15, 15], 2, ["-n0"], False),
        ([15, 15], 2, ["-s"], False),
        ([15, 15], 2, ["--pdb"], False),
    ],
)
def test_more_cores_are_suggested_only_if_they_would_help(pytester, monkeypatch, seconds, cores, options, is_suggested):
    monkeypatch.setattr(run_notes, "usable_cores", lambda: cores)
    monkeypatch.setattr(run_notes, "get_settings", lambda config: SimpleNamespace(hunt=None))
    records = [SimpleNamespace(elapsed=elapsed) for elapsed in seconds]
    note = run_notes.note_about_cores(pytester.parseconfig(*options), records)
    assert note == (
        f"lab: this run used one of your {cores} cores. To use all of them, add -n auto" if is_suggested else None
    )
