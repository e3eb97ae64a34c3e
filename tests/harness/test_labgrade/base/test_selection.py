"""pytest's runs, --check and the grader run the same tests, and agree on each verdict."""

import json
import random
import shlex
import textwrap
from pathlib import Path
from typing import NamedTuple

import pytest

from conftest import REPOSITORY, Lab, needs_fork
from labgrade.__main__ import main
from labgrade.base.errors import GradingError
from labgrade.base.policy import Grading
from labgrade.base.selection import collect
from labrun.record import Record, from_line
from labrun.session.result_store import ResultStore
from support.fork_server import run_module
from support.paths import SOLUTIONS
from test_labrun.check.fake_check import STORE

RAFT = f"--raft={REPOSITORY}/raft/raft.py"
MARKED = 'import pytest\npytestmark = [getattr(pytest.mark, "2A"), pytest.mark.mine]\n'
INI = "[pytest]\nmarkers = mine\n"
IDS = ["3", "a b", "x::y", "a/b", "trial0", "[-]", "é'$\"", "a|b,c"]


def define(function: str, failing: dict[str, bool], *, cls: str = "") -> str:
    """Return the source of a test. `failing` says for each id of a case whether it fails; "" is no case."""
    has_cases = "" not in failing
    parameters = ", ".join(
        [*(["self"] if cls else []), "make_config", "fails" if has_cases else f"fails={failing['']}"]
    )
    source = (
        f'@pytest.mark.parametrize("fails", {list(failing.values())}, ids={list(failing)!a})\n' if has_cases else ""
    )
    source += f"def {function}({parameters}):\n    with make_config(1) as cfg:\n        assert not fails\n"
    return f"class {cls}:\n{textwrap.indent(source, '    ')}" if cls else source


class Suite(NamedTuple):
    files: list[str]
    tests: int
    failing: int


def write_random_suite(rng: random.Random) -> Suite:
    """Write two files in which few names occur many times. At least the last test fails."""
    files, verdicts = ["test_a.py", "test_b.py"], [True]
    for file in files:
        sources = [MARKED]
        for function, cls in rng.sample([("test_x", ""), ("TestX2A", ""), ("test_x", "TestK"), ("test_xy", "")], 3):
            failing = {case: rng.random() < 0.25 for case in rng.choice([[""], rng.sample(IDS, 2)])}
            sources.append(define(function, failing, cls=cls))
            verdicts += failing.values()
        if file == files[-1]:
            sources.append(define("test_last", {"": True}))
        Path(file).write_text("\n".join(sources))
    Path("pytest.ini").write_text(INI)
    return Suite(files, len(verdicts), sum(verdicts))


def records_of(*arguments: str) -> list[Record]:
    folder = Path(f"report-{len(list(Path().glob('report-*')))}")
    run_module("pytest", *arguments, f"--report={folder}")
    return [from_line(line) for line in (folder / "records.jsonl").read_bytes().splitlines()]


def verdicts_of_check(suite: Suite, records: list[Record]) -> dict[str, bool]:
    run_module("pytest", *suite.files, RAFT, "--check", "-n2")
    stored = [result for result in ResultStore(STORE) if result.way == ("--sim",)]
    assert {result.test for result in stored} == {record.nodeid for record in records}
    failed = {result.test for result in stored if result.has_failed}
    return {record.test: record.nodeid not in failed for record in records}


def verdicts_of_grader(suite: Suite) -> dict[str, bool]:
    own = [word for file in suite.files for word in ("--with", file)]
    options = ["--sim", "--trials=2", "--sandbox=none", "-m", "2A and mine", *own]
    assert main(["grade", f"{SOLUTIONS}/styles/ticker.py", "--out=out", *options]) == 0
    (grade,) = json.loads(Path("out/grades.json").read_text())["submissions"]
    assert {(test["part"], test["trials"]) for test in grade["tests"]} == {("2A", 2)}
    for failure in (failure for test in grade["tests"] for failure in test["failures"]):
        assert Path("out", grade["name"], failure["log"]).is_file()
        assert str(Path.cwd()) not in failure["repeat"]
    return {test["test"]: test["score"] == test["max_score"] for test in grade["tests"]}


@needs_fork
@pytest.mark.slow
@pytest.mark.parametrize("seed", range(3))
def test_pytest_check_and_grader_agree_on_a_random_suite(lab: Lab, seed: int) -> None:
    suite = write_random_suite(random.Random(seed))
    records = records_of(*suite.files, RAFT, "--sim")
    verdicts = {record.test: record.passed for record in records}
    assert (len(verdicts), list(verdicts.values()).count(False)) == (suite.tests, suite.failing)
    assert verdicts_of_check(suite, records) == verdicts
    assert verdicts_of_grader(suite) == verdicts


@pytest.mark.release
@pytest.mark.parametrize("workers", ["-n0", "-n2"])
def test_failed_trials_are_repeated_alone(lab: Lab, workers: str) -> None:
    suite = write_random_suite(random.Random(1))
    records = records_of(*suite.files, RAFT, "--sim", "--trials=2", workers)
    failed = {record.key: record for record in records if not record.passed}
    assert len({record.log for record in failed.values()}) == 2 * suite.failing
    assert {record.key for record in records_of(*suite.files, RAFT, "--sim", "--seed=failed", workers)} == set(failed)
    for record in (record for record in failed.values() if record.trial == 1):
        (again,) = records_of(*shlex.split(record.repeat)[1:])
        assert (again.seed, again.passed) == (record.seed, False)
        assert again.test in record.test


def test_cases_have_their_own_random_streams_whatever_else_is_selected(lab: Lab) -> None:
    body = "    with make_config(1) as cfg:\n        cfg.fail(str(cfg.rng.random()))\n"
    cases = f'@pytest.mark.parametrize("k", [1, 2])\ndef test_cases(make_config, k):\n{body}'
    for file in ("test_a.py", "test_b.py"):
        Path(file).write_text(f"import pytest\n{cases}def test_plain(make_config):\n{body}")
    alone = [record.message for record in records_of("test_a.py", RAFT, "--sim", "--seed=1")]
    both = [record.message for record in records_of("test_a.py", "test_b.py", RAFT, "--sim", "--seed=1")]
    assert len(set(alone)) == 3
    assert both == alone + alone


SCENARIO = """
import pytest

@getattr(pytest.mark, "2A")
@pytest.mark.hunt(seed={seed})
def TestHunt2A(make_config):
    with make_config(1) as cfg:
        assert {seed} != 8
"""


def test_check_runs_each_saved_scenario(lab: Lab) -> None:
    for seed in (7, 8, 9):
        Path(f"test_scenario_{seed}.py").write_text(SCENARIO.format(seed=seed))
    done = run_module("pytest", ".", RAFT, "--check=900", "-n1")
    assert "failure in test_scenario_8.py::TestHunt2A in virtual time" in done.stdout
    assert "\npytest test_scenario_8.py::TestHunt2A " in done.stdout


@needs_fork
def test_commands_of_the_grader_accept_the_name_of_any_test(lab: Lab, capsys: pytest.CaptureFixture[str]) -> None:
    Path("test_mine.py").write_text(MARKED + define("test_x", {"n=3": False}))
    options = ["--sim", "--trials=1", "--sandbox=none", "-m", "mine", "--with", "test_mine.py"]
    ticker = f"{SOLUTIONS}/styles/ticker.py"
    assert main(["grade", ticker, "--out=out", "--points", "test_x[n=3]=7", *options]) == 0
    assert main(["explain", "out", "ticker", "test_x[n=3]"]) == 0
    assert "test_x[n=3]: 7 of 7 points" in capsys.readouterr().out


# --- tests that cannot give a verdict ---

PLAIN = "def test_plain():\n    pass\n"
LAB_TEST = "def test_lab(make_config):\n    make_config(1).end()\n"


@needs_fork
@pytest.mark.slow
@pytest.mark.parametrize(
    ("source", "message"),
    [
        (PLAIN, "test_plain cannot be graded, because it does not use the fixture make_config"),
        (f'@pytest.mark.skipif(True, reason="too slow")\n{LAB_TEST}', "test_lab .* is skipped: too slow"),
        (f"@pytest.mark.xfail\n{LAB_TEST}", "test_lab .* is marked with xfail"),
        (f"@pytest.mark.hunt(seed=1)\n{LAB_TEST}", "test_lab .* is a scenario"),
        (f"import missing_module\n{LAB_TEST}", "(?s)cannot be collected.*No module named 'missing_module'"),
    ],
    ids=["fixture", "skip", "xfail", "scenario", "collection"],
)
def test_grader_refuses_a_test_with_the_reason(tmp_path: Path, source: str, message: str) -> None:
    (tmp_path / "test_mine.py").write_text(MARKED + source)
    with pytest.raises(GradingError, match=message):
        collect(Grading(tests=[str(tmp_path / "test_mine.py")]))


SKIPS_ITSELF = 'def test_lab(make_config):\n    pytest.skip("not today")\n    make_config(1)\n'


@needs_fork
def test_test_that_skips_itself_costs_no_submission_its_points(lab: Lab) -> None:
    Path("test_mine.py").write_text(MARKED + SKIPS_ITSELF)
    options = ["--sim", "--trials=1", "--sandbox=none", "-m", "mine", "--with", "test_mine.py"]
    main(["grade", f"{SOLUTIONS}/styles/ticker.py", "--out=out", *options])
    (grade,) = json.loads(Path("out/grades.json").read_text())["submissions"]
    assert grade["reason"] == "the test test_lab is skipped: not today"
    assert grade["tests"][0]["failures"][0]["cause"] == "not_run"


BAD_TEARDOWN = """
@pytest.fixture
def untidy():
    yield
    raise ValueError("no broom")

def test_untidy(make_config, untidy):
    make_config(1).end()
"""


@needs_fork
def test_pass_before_an_error_in_a_teardown_gives_no_points(lab: Lab) -> None:
    Path("test_mine.py").write_text(MARKED + BAD_TEARDOWN)
    options = ["--sim", "--trials=1", "--sandbox=none", "-m", "mine", "--with", "test_mine.py"]
    for _ in range(2):  # the second grading reads the stored records
        main(["grade", f"{SOLUTIONS}/styles/ticker.py", "--out=out", *options])
        (grade,) = json.loads(Path("out/grades.json").read_text())["submissions"]
        assert grade["reason"] == "the test test_untidy has an error in its teardown: ValueError: no broom"


def test_check_fails_after_an_error_in_a_teardown_as_pytest_does(lab: Lab) -> None:
    result = lab.run_quick("--check=900", "-n1", source=MARKED + BAD_TEARDOWN)
    assert result.ret == pytest.ExitCode.TESTS_FAILED
    assert "the test has an error in its teardown: ValueError: no broom" in result.outlines


def test_check_names_the_tests_without_a_verdict_and_is_not_done(lab: Lab) -> None:
    result = lab.run_quick("--check=900", "-n1", source=MARKED + PLAIN + SKIPS_ITSELF)
    assert result.ret == pytest.ExitCode.INTERNAL_ERROR
    result.stdout.fnmatch_lines(
        [
            "could not check test_lab: it is skipped: not today",
            "could not check test_plain: it does not use the fixture make_config",
            "Nothing failed, but some tests were not checked*",
        ]
    )


@pytest.mark.parametrize(
    ("options", "message"),
    [
        ("--sim --trials=3", "lab: --trials, --sim do not apply to tests without the fixture make_config: test_plain"),
        ("--check", "ERROR: --check does not apply to a test that does not use the fixture make_config: test_plain"),
        ("--hunt=1x -m 2A", "lab: --hunt has tried its own scenarios, and no test in test_quick.py: remove --hunt*"),
    ],
    ids=["sim", "check", "hunt"],
)
def test_option_that_does_not_apply_says_so(lab: Lab, options: str, message: str) -> None:
    result = lab.run_quick("test_quick.py", "-q", *options.split(), source=PLAIN)
    pytest.LineMatcher([*result.outlines, *result.errlines]).fnmatch_lines([message])


def test_missing_file_is_not_blamed_on_the_selection(tmp_path):
    with pytest.raises(GradingError, match="^the tests cannot be listed: .*test_gone.py"):
        collect(Grading(tests=[str(tmp_path / "test_gone.py")]))


def test_full_disk_is_not_blamed_on_the_selection(tmp_path):
    (tmp_path / "test_mine.py").touch()
    (tmp_path / "conftest.py").write_text("def pytest_collection_finish(): raise OSError(28, 'No space')")
    with pytest.raises(GradingError, match=r"^the tests cannot be listed: OSError: \[Errno 28\] No space$"):
        collect(Grading(tests=[str(tmp_path / "test_mine.py")]))


def test_own_test_without_its_marker_is_refused(tmp_path):
    marked = '@getattr(pytest.mark, "2A")\ndef TestOne2A(make_config): pass\n'
    (tmp_path / "test_mine.py").write_text(f"import pytest\n{marked}def TestTwo2A(make_config): pass\n")
    with pytest.raises(GradingError, match="TestTwo2A would not be graded"):
        collect(Grading(tests=[str(tmp_path / "test_mine.py")]))
