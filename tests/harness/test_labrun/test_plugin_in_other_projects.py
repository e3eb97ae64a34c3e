"""Tests that the plugin is invisible to other projects in the same environment, and works for lab tests anywhere."""

import re
import subprocess
import sys

import pytest

from conftest import REPOSITORY
from labrun.installation.labs import PARTS
from labrun.session.command_line.options import OPTIONS
from support.fork_server import run_module

OF_OURS = ("lab:", "--raft", "virtual time", "of the lab", *PARTS)


@pytest.fixture
def project(pytester: pytest.Pytester, monkeypatch: pytest.MonkeyPatch) -> pytest.Pytester:
    """An unrelated project with a test."""
    monkeypatch.delenv("PYTEST_ADDOPTS", raising=False)
    pytester.makepyfile(test_it="def test_one():\n    pass\n\ndef Test():\n    assert False\n")
    return pytester


def run(project: pytest.Pytester, *args: str) -> pytest.RunResult:
    """Run pytest in a forked process, which has imported the lab already."""
    done = run_module("pytest", "-p", "no:hypothesispytest", *args, cwd=project.path)
    return pytest.RunResult(done.returncode, done.stdout.splitlines(), done.stderr.splitlines(), 0)


def run_in_new_process(project: pytest.Pytester, *args: str) -> pytest.RunResult:
    """Run pytest where it matters which module an import finds."""
    return project.run(sys.executable, "-m", "pytest", "-p", "no:hypothesispytest", *args, timeout=60)


def assert_unnoticed(result: pytest.RunResult) -> None:
    output = re.sub(r"/\S*", "", result.stdout.str()) + result.stderr.str()  # a path may contain any word
    assert not [word for word in OF_OURS if word in output]


@pytest.mark.slow
@pytest.mark.parametrize(
    "args",
    [[], ["-q"], ["-v"], ["--strict-markers"], ["-n", "1"], ["-p", "no:cacheprovider", "-c", "other.ini"]],
    ids=lambda args: " ".join(args) or "plain",
)
def test_plugin_is_invisible_in_an_unrelated_project(project: pytest.Pytester, args: list[str]) -> None:
    project.makefile(".ini", other="[pytest]\naddopts = --strict-config")
    result = run(project, *args)
    result.assert_outcomes(passed=1)
    assert_unnoticed(result)
    assert not (project.path / ".pytest_cache/v/lab").exists()


def test_own_test_with_the_name_of_a_scenario_runs(project: pytest.Pytester) -> None:
    project.makepyfile(test_own="def test_elects_one_leader():\n    assert False\n")
    result = run(project, "-k", "elects_one_leader")
    result.assert_outcomes(failed=1, deselected=1)
    assert_unnoticed(result)


def test_time_limit_without_pytest_timeout_is_reported(project: pytest.Pytester) -> None:
    project.makeini("[pytest]\ntimeout = 1\n")
    run(project, "-p", "no:timeout").stdout.fnmatch_lines("*Unknown config option: timeout*")


def test_lab_markers_are_not_listed_in_other_projects(project: pytest.Pytester) -> None:
    result = run(project, "--markers")
    assert result.ret == 0
    assert_unnoticed(result)


@pytest.mark.parametrize("options", [list(OPTIONS)[::2], list(OPTIONS)[1::2]], ids=["even", "odd"])
def test_options_of_a_conftest_take_precedence(project: pytest.Pytester, options: list[str]) -> None:
    project.makeconftest(f"def pytest_addoption(parser):\n    for name in {options}:\n        parser.addoption(name)\n")
    project.makepyfile(
        test_it=f"def test_one(request):\n    for name in {options}:\n"
        "        assert getattr(request.config.option, name[2:].replace('-', '_')) == 'mine'\n"
    )
    result = run(project, *(f"{option}=mine" for option in options))
    result.assert_outcomes(passed=1)
    assert_unnoticed(result)


def test_conftest_in_a_subfolder_can_add_the_same_option(project: pytest.Pytester) -> None:
    project.mkdir("below").joinpath("conftest.py").write_text(
        'def pytest_addoption(parser):\n    parser.addoption("--seed", default="theirs")\n'
    )
    project.path.joinpath("below", "test_below.py").write_text("def test_two():\n    pass\n")
    run(project).assert_outcomes(passed=2)


def test_conflicting_option_is_reported_in_lab_runs(project: pytest.Pytester) -> None:
    project.makeconftest('def pytest_addoption(parser):\n    parser.addoption("--seed")\n')
    result = run(project, "-m", "2A", "--sim", "--raft", f"{REPOSITORY}/raft/raft.py", "--seed", "7")
    result.assert_outcomes(passed=3)
    result.stdout.fnmatch_lines(["lab: *; used by another plugin or conftest.py: --seed"])


def test_make_config_fixture_of_a_project_takes_precedence(project: pytest.Pytester) -> None:
    project.makeconftest("import pytest\n\n@pytest.fixture\ndef make_config():\n    return 7\n")
    tests = "def test_one(make_config):\n    assert make_config == 7\n\ndef TestTwo(make_config):\n    assert False\n"
    project.makepyfile(test_it=tests)
    result = run(project)
    result.assert_outcomes(passed=1)
    assert_unnoticed(result)


def test_function_make_config_of_a_project_does_not_make_its_tests_lab_tests(project: pytest.Pytester) -> None:
    project.makepyfile(raft="class Node:\n    pass\n")
    project.makepyfile(
        test_it="from raft import Node\n\ndef make_config(n):\n    return [Node()] * n\n\n"
        "def test_one():\n    assert len(make_config(3)) == 3\n"
    )
    result = run_in_new_process(project)
    result.assert_outcomes(passed=1)
    assert_unnoticed(result)


@pytest.mark.slow
@pytest.mark.parametrize("file", ["raft.py", "raft/__init__.py"], ids=["module", "package"])
def test_raft_module_of_a_project_takes_precedence(project: pytest.Pytester, file: str) -> None:
    (project.path / file).parent.mkdir(exist_ok=True)
    (project.path / file).write_text("class Node:\n    pass\n")
    project.makeconftest("from raft import Node\n")
    project.makepyfile(test_it="from raft import Node\n\ndef test_one():\n    Node()\n")
    result = run_in_new_process(project)
    result.assert_outcomes(passed=1)
    assert_unnoticed(result)


# -- lab tests outside of the repository ----------------------------------------------------------------------------


@pytest.mark.release
def test_labs_tests_run_from_an_empty_folder(pytester: pytest.Pytester) -> None:
    pytester.path.joinpath("my.py").write_text((REPOSITORY / "raft/raft.py").read_text())
    pytester.makeconftest("import raft.config\n\nCONFIG = raft.config.Config\n")
    result = run_in_new_process(pytester, "-m", "2A", "--raft", "my.py", "--sim")
    result.assert_outcomes(passed=3, deselected=25)
    assert "Warning" not in result.stdout.str()
    assert result.stdout.str().count("test_2a.py") == 1  # not repeated after each test


def test_custom_lab_test_runs_in_its_folder(pytester: pytest.Pytester) -> None:
    pytester.makepyfile(
        test_mine="import pytest\n\npytestmark = getattr(pytest.mark, '2B')\n\n"
        "def TestMine2B(make_config):\n    with make_config(3) as cfg:\n        cfg.one(1, 3, retry=True)\n        cfg.end()\n"
    )
    result = run(pytester, "-m", "2B", "--raft", f"{REPOSITORY}/raft/raft.py", "--sim", "--strict-markers", "-kMine")
    result.assert_outcomes(passed=1)
    assert "Warning" not in result.stdout.str()


@pytest.mark.slow
@pytest.mark.parametrize("folder", ["raft", "tests/harness"])
def test_part_can_be_selected_in_any_folder_of_the_lab(folder: str) -> None:
    options = "-m 2A --sim -p no:cacheprovider -p no:hypothesispytest"
    done = run_module("pytest", *options.split(), cwd=REPOSITORY / folder)
    assert "3 passed, 25 deselected" in done.stdout


def test_error_without_the_plugin_suggests_the_environment() -> None:
    command = [sys.executable, "-m", "pytest", "-p", "no:labrun.plugin", "--raft", "raft/raft.py"]
    done = subprocess.run(command, cwd=REPOSITORY, capture_output=True, text=True, timeout=60)
    assert done.returncode == pytest.ExitCode.USAGE_ERROR
    assert "activate its environment" in done.stderr


def test_paths_may_contain_spaces(pytester: pytest.Pytester) -> None:
    folder = pytester.mkdir("my lab")
    (folder / "my raft.py").write_text((REPOSITORY / "raft/raft.py").read_text())
    result = run(
        pytester, "-m", "2A", "-k", "Initial", "--raft", "my lab/my raft.py", "--sim", "--report", "my lab/out"
    )
    result.assert_outcomes(passed=1, deselected=27)
    assert (folder / "out/results.json").exists()
