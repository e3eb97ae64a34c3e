"""Tests of --raft, --trials, --seed and other options, and of the terminal output."""

import functools
import re
import subprocess
import sys
import unicodedata
from collections.abc import Callable
from fnmatch import fnmatchcase

import pytest

from conftest import ISOLATE, QUICK_TEST, REPOSITORY, Lab, needs_fork
from labrun import TESTS, record
from labrun.installation.labs import PARTS
from labrun.report import trials_table
from labrun.session.command_line.repeat_command import repeat_command
from labrun.session.command_line.settings import get_settings
from labrun.solution import load, locate
from labrun.stored_finding import printed_warning
from labrun.trial_id import TrialId
from support.changes import INHERITED, changed
from support.fork_server import run_module
from support.sample_tests import FAILS_AT_TIMES, FAILS_WITH_SEED, METHOD, TERM_TEST, check_table_of_trials, seed_of

Configure = Callable[..., pytest.Config]


@pytest.fixture
def configure(pytester: pytest.Pytester, monkeypatch: pytest.MonkeyPatch) -> Configure:
    """Read a command line in this process, without running tests. Raises pytest.UsageError."""
    monkeypatch.setenv("PYTEST_DISABLE_PLUGIN_AUTOLOAD", "1")
    return functools.partial(pytester.parseconfigure, "-p", "labrun.plugin", "--assert=plain")


# --- what is printed ---


@pytest.mark.quick
@pytest.mark.slow
@pytest.mark.parametrize("args", [[], ["-n", "1"], ["-q"], ["-s"]], ids=["plain", "xdist", "quiet", "uncaptured"])
def test_single_trial_prints_the_labs_lines(lab: Lab, args: list[str]) -> None:
    result = lab.run_quick(*args)
    result.assert_outcomes(passed=2)
    for banner, n in (("quick", 3), ("other", 5)):
        result.stdout.re_match_lines(
            [rf"^Test \(2A\): {banner} \.\.\.$", rf"^  \.\.\. Passed --   0\.\d  {n}    \d       \d    0$"]
        )


def test_verbose_run_prints_pytests_lines(lab: Lab) -> None:
    lab.run_quick("-v").stdout.fnmatch_lines(["*test_quick.py::TestQuick2A*", "*PASSED*"])


@pytest.mark.release
def test_trials_option_prints_a_table_and_groups_failures(lab: Lab) -> None:
    check_table_of_trials(lab)


@pytest.mark.platform
def test_quiet_run_prints_the_repeat_command(lab: Lab) -> None:
    result = lab.run_quick("-q", source=FAILS_WITH_SEED)
    result.stdout.re_match_lines([r"pytest -m 2A -k TestDraws2A --seed \d+$"])


# --- --seed ---


@pytest.mark.release
def test_seed_repeats_random_numbers_of_harness_and_solution(lab: Lab) -> None:
    def drawn(*args: str) -> str:
        found = re.search(r"drew \S+ and \S+", lab.run_quick(*args, source=FAILS_WITH_SEED).stdout.str())
        assert found
        return found[0]

    assert drawn("--seed", "8") != drawn("--seed", "7") == drawn("--seed", "7")


@pytest.mark.release
def test_seed_last_repeats_the_previous_run(lab: Lab) -> None:
    refused = lab.run_quick("--seed", "last")
    assert refused.ret == pytest.ExitCode.USAGE_ERROR
    refused.stderr.fnmatch_lines(["*--seed last: there is no previous run in this folder"])
    first, second = lab.run_quick("--sim"), lab.run_quick("--seed", "last")
    assert seed_of(first) == seed_of(second)
    assert seed_of(lab.run_quick()) != seed_of(first)


def test_seed_failed_repeats_the_failed_trials(lab: Lab) -> None:
    run = lab.run_quick("--trials", "7", "--seed", "5", source=FAILS_AT_TIMES)
    run.assert_outcomes(passed=12, failed=2)  # 6 and 9 divide by three
    lab.run_quick("--seed", "failed", "-x", source=FAILS_AT_TIMES).assert_outcomes(failed=1)
    again = lab.run_quick("--seed", "failed", source=FAILS_AT_TIMES)
    again.assert_outcomes(failed=2)
    again.stdout.fnmatch_lines(
        ["lab: * --seed 5, 2 trials that failed in the previous run, *", "=* lab: 2 trials, seeds 6, 9 =*"]
    )
    again.stdout.fnmatch_lines(["*2 of 2 trials; seeds 6, 9"])
    lab.run_quick("--sim").assert_outcomes(passed=2)
    lab.run_quick("--seed", "failed").stderr.fnmatch_lines(["*--seed failed: no trial failed in the previous run. *"])


def test_lab_tests_keep_the_global_random_state(lab: Lab) -> None:
    source = (
        "import random\nstate = random.getstate()\n"
        + FAILS_AT_TIMES
        + "\ndef test_state():\n    assert random.getstate() == state\n"
    )
    lab.run_quick("-k", "test_state or TestPasses", source=source).assert_outcomes(passed=2, deselected=1)


@pytest.mark.parametrize(
    ("args", "message"),
    [
        (["--seed", "x"], "--seed takes a whole number, 'last' or 'failed', not 'x'"),
        (["--seed", "-1"], "--seed takes a whole number, 'last' or 'failed', not '-1'"),
        (["--trials", "0"], "--trials takes a whole number of at least 1, not '0'"),
        (["--trials", "many"], "--trials takes a whole number of at least 1, not 'many'"),
        (
            ["--raft", "no.such.module"],
            "--raft no.such.module: there is no module no.such.module, and no file or folder",
        ),
        (
            ["--picture", "--trials", "2"],
            "--picture shows a single run: with --trials use --report DIR",
        ),
        (["--hunt", "--which-half"], "--which-half repeats the lab's tests: remove --hunt"),
        (["--hunt=soon"], "--hunt takes seconds (60) or a number of walks (500x), not 'soon'"),
        (["--hunt=0x"], "--hunt takes seconds (60) or a number of walks (500x), not '0x'"),
        pytest.param(
            ["--hunt", "--isolate"], "--hunt runs all servers in one process: remove --isolate", marks=needs_fork
        ),
        (["--hunt", "9", "--trials", "3"], "--hunt runs its own scenarios: remove --trials"),
        (["--hunt", "9", "--sim-check"], "--hunt runs its own scenarios: remove --sim-check"),
        (["--hunt", "--seed", "failed"], "--hunt already starts with the last failure: remove --seed failed"),
        pytest.param(
            ["--isolate", "--sim-check"],
            "--sim-check compares two runs in one process each: remove --isolate",
            marks=needs_fork,
        ),
        (["--sim", "my.py"], "my.py is a Raft, not a test: write --raft my.py"),
        (["--raft", "folder"], "--raft folder: the folder *?folder has no Python file that defines Make"),
        (["--raft", "mine.py"], "--raft mine.py: there is no file or folder *; did you mean *?my.py?"),
        (["--raft", "notes.txt"], "--raft notes.txt: *?notes.txt is not a Python file"),
    ],
)
def test_invalid_option_value_is_rejected_with_advice(
    lab: Lab, configure: Configure, args: list[str], message: str
) -> None:
    (lab.pytester.path / "folder").mkdir()
    (lab.pytester.path / "notes.txt").touch()
    lab.solution("def Make(peers, me, persister, applyCh): ...\n", "my.py")
    with pytest.raises(pytest.UsageError) as error:
        configure(*args)
    assert fnmatchcase(str(error.value), f"*{message}*")


@pytest.mark.parametrize("amount", ["0", "x" * 300], ids=["0", "long"])
def test_wrong_amount_after_hunt_is_not_taken_for_a_path(lab: Lab, amount: str) -> None:
    result = lab.run_quick("--hunt", amount)
    assert result.ret == pytest.ExitCode.USAGE_ERROR
    result.stderr.fnmatch_lines([f"*--hunt takes seconds (60) or a number of walks (500x), not '{amount}'"])


@pytest.mark.parametrize(
    ("args", "message"),
    [
        (["--race-share", "0.5"], "--race-share has no effect without --race"),
        (["--schedule", "pct"], "--schedule has no effect on real threads: add --sim or --race"),
    ],
)
def test_option_without_effect_gives_a_warning(lab: Lab, args: list[str], message: str) -> None:
    result = lab.run_quick(*args)
    result.assert_outcomes(passed=2, warnings=1)
    result.stdout.fnmatch_lines([f"*{message}*"])


@pytest.mark.parametrize(
    ("args", "lines"),
    [
        (["-m", "2E"], [f"-m '2E' selects no part of the lab. The parts are {', '.join(PARTS)}"]),
        (
            ["-m", "2A", "-k", "Eletcion"],
            ["-k 'Eletcion' selects no test. The lab's tests are:", "  2A: TestInitialElection2A, TestReElection2A, *"],
        ),
    ],
)
def test_empty_selection_lists_the_available_tests(lab: Lab, args: list[str], lines: list[str]) -> None:
    result = lab.run_quick("--sim", *args)
    assert result.ret == pytest.ExitCode.NO_TESTS_COLLECTED
    result.stdout.fnmatch_lines(lines)


RAISES = """
    def GetState(self):
        return [][self.me]
"""


@pytest.mark.release
@pytest.mark.parametrize("isolate", [[], pytest.param(["--isolate"], marks=needs_fork)], ids=["", "isolated"])
def test_same_exception_in_two_tests_is_shown_once(lab: Lab, isolate: list[str]) -> None:
    lab.solution(changed(INHERITED, methods=RAISES.replace("GetState(self)", "RequestVote(self, args, reply)")))
    source = re.sub("cfg.fail.*", "cfg.checkOneLeader()", TERM_TEST.replace("make_config(1)", "make_config(3)"))
    result = lab.run_quick("--sim", "--raft=raft.py", *isolate, source=source)
    result.assert_outcomes(failed=2)
    output = result.stdout.str()
    assert output.count("    return [][self.me]") - output.count("|     return [][self.me]") == 1  # one traceback
    assert "also in TestTermAgain2A" in output
    assert output.count("FAILED test_quick.py::") == 2


def test_frames_of_the_standard_library_are_hidden(lab: Lab) -> None:
    lab.solution(changed(INHERITED, methods=RAISES.replace("[][self.me]", "__import__('random').choice([])")))
    output = lab.run_quick("--sim", "--raft=raft.py", source=TERM_TEST).stdout.str()
    assert "return __import__('random').choice([])" in output
    assert "random.py" not in output


def test_fixture_can_call_make_config_on_real_threads(lab: Lab) -> None:
    source = """
import pytest

@pytest.fixture
def cluster(make_config):
    with make_config(3) as cfg:
        yield cfg
        cfg.checkOneLeader()  # the servers still work after the test

@getattr(pytest.mark, "2A")
def TestCluster2A(cluster, make_config):
    assert cluster.checkTerms() >= 0
"""
    lab.run_quick(source=source).assert_outcomes(passed=1)
    lab.run_quick("--sim", source=source).stdout.fnmatch_lines(
        ["*a fixture can call make_config on real threads only*"]
    )


def test_conftest_can_read_lab_options_and_records(lab: Lab) -> None:
    conftest = """
def pytest_report_header(config):
    return f"the solution is {config.getoption('--raft')}, {config.getoption('--sim-check')}"

def pytest_runtest_logreport(report):
    if hasattr(report, "lab"):
        print("the seed is", report.lab.seed)
"""
    lab.pytester.mkdir("course").joinpath("conftest.py").write_text(conftest)
    (lab.pytester.path / "course/test_mine.py").write_text(QUICK_TEST)
    output = run_module("pytest", "-s", "--seed=7", f"--raft={REPOSITORY}/raft/raft.py", "course").stdout
    assert f"the solution is {REPOSITORY}/raft/raft.py, False\n" in output
    assert "the seed is 7\n" in output


@pytest.mark.platform
def test_seed_last_repeats_a_killed_run(lab: Lab) -> None:
    lab.run_quick("--seed", "5", "--sim")
    kills = "import os\n" + QUICK_TEST.replace("cfg.begin(", "os.kill(os.getpid(), 9)\n        cfg.begin(")
    lab.run_quick("--seed", "6", source=kills)
    assert seed_of(lab.run_quick("--seed", "last")) == "6"


@pytest.mark.parametrize("words", [["--hunt", "tests", "-m", "2A"], ["-m", "2A", "--hunt"]], ids=" ".join)
def test_hunt_option_can_be_followed_by_a_path(lab: Lab, words: list[str]) -> None:
    lab.pytester.mkdir("tests")
    result = lab.run_quick(*words, "--collect-only", "-q")
    result.stdout.re_match_lines([r".*::elects_one_leader\[2A\]", r".*::TestHunt2A"])


def test_invalid_ini_value_is_rejected(lab: Lab) -> None:
    result = lab.run_quick(ini="trials = none")
    assert result.ret == pytest.ExitCode.INTERRUPTED  # the ini file is read when a lab test is collected
    result.stdout.fnmatch_lines(["*trials takes a whole number of at least 1, not 'none'*"])


@pytest.mark.release
def test_command_line_overrides_ini_settings(lab: Lab) -> None:
    result = lab.run_quick(ini="trials = 2")
    result.assert_outcomes(passed=4)
    assert "--trials" not in result.stdout.str()
    lab.run_quick("--trials", "3", ini="trials = 2").assert_outcomes(passed=6)


@pytest.mark.parametrize(
    ("args", "command"),
    [
        ("", "pytest -m 2A -k TestDraws2A --seed 7"),
        ("--sim --sim-check", "pytest -m 2A -k TestDraws2A --sim-check --seed 7"),
        ("--sim --schedule pct", "pytest -m 2A -k TestDraws2A --sim --schedule pct --seed 7"),
        ("--paper-rules fail", "pytest -m 2A -k TestDraws2A --paper --seed 7"),
        ("--paper-rules warn", "pytest -m 2A -k TestDraws2A --seed 7"),
        ("--paper-rules safety", "pytest -m 2A -k TestDraws2A --seed 7"),
        ("-o trials=3", "pytest -m 2A -k TestDraws2A -o trials=3 --trials 1 --seed 7"),
        pytest.param("--isolate", "pytest -m 2A -k TestDraws2A --isolate --seed 7", marks=needs_fork),
        ("test_quick.py", "pytest test_quick.py -m 2A -k TestDraws2A --seed 7"),
    ],
)
@pytest.mark.platform
def test_repeat_command_contains_all_relevant_options(configure: Configure, args: str, command: str) -> None:
    config = configure("--seed=5", *args.split())
    trial = TrialId(
        test="TestDraws2A", trial=2, file="test_quick.py", function="TestDraws2A", part="2A", is_marked=True
    )
    assert repeat_command(config, get_settings(config), trial) == command


def test_lab_tests_of_submissions_are_not_collected(lab: Lab) -> None:
    submission = lab.pytester.mkdir("submissions") / "alice" / "tests"
    submission.mkdir(parents=True)
    for file in ("test_2a.py", "test_2b.py"):
        (submission / file).write_text(QUICK_TEST)
    result = lab.run_quick("-m", "2A", "-k", "TestInitialElection2A", "--sim", "--collect-only", "-q")
    result.stdout.re_match_lines([r".*test_2a\.py::TestInitialElection2A$"])
    assert "alice" not in lab.run_quick("--sim", "--collect-only", "-q").stdout.str()


@pytest.mark.parametrize("selection", [["-k", "not Elsewhere"], ["-m", "not 2B"]], ids=" ".join)
def test_expression_with_not_selects_the_projects_own_lab_tests(lab: Lab, selection: list[str]) -> None:
    collected = lab.run_quick("--sim", "--collect-only", "-q", *selection).stdout.str()
    assert "test_quick.py::TestQuick2A" in collected
    assert "test_2a.py" not in collected


def collected(*options: str) -> set[str]:
    """The names of the tests that pytest selects in the current folder."""
    return set(re.findall(r"::(\w+)$", run_module("pytest", "--sim", "--collect-only", "-q", *options).stdout, re.M))


def test_saved_scenario_runs_in_virtual_time_and_says_so(lab: Lab) -> None:
    scenario = "@pytest.mark.hunt(seed=1)\ndef TestHunt2A(make_config):\n    make_config(3).checkOneLeader()\n"
    lab.solution(f"import pytest\n\n\n{scenario}", "test_scenario.py")
    result = run_module("pytest", "test_scenario.py", "--watch", "currentTerm")
    assert result.returncode == 0, result.stderr
    assert "saved scenarios with their own seeds, in virtual time" in result.stdout


def test_saved_scenario_does_not_replace_the_labs_tests(lab: Lab) -> None:
    scenario = (
        '@getattr(pytest.mark, "2A")\n@pytest.mark.hunt(seed=1)\ndef TestHunt2A(make_config):\n    make_config(3)\n'
    )
    lab.solution(f"import pytest\n\n\n{scenario}", "test_scenario.py")
    assert {"TestHunt2A", "TestReElection2A"} <= collected("-m", "2A")
    assert collected("-m", "2A", "-k", "TestHunt2A") == {"TestHunt2A"}


@pytest.mark.parametrize(
    ("file", "options"),
    [
        ("test_mine.py", ["-m", "2A"]),
        ("tests/test_mine.py", ["-m", "2A", "-k", "Quick or ReElection"]),
        ("test_mine.py", [f"--raft={REPOSITORY}/raft/raft.py"]),
    ],
)
def test_students_test_file_does_not_replace_the_labs_tests(lab: Lab, file: str, options: list[str]) -> None:
    lab.solution(QUICK_TEST, file)
    assert {"TestQuick2A", "TestReElection2A"} <= collected(*options)


def test_part_alone_selects_the_labs_tests_and_the_students(lab: Lab) -> None:
    lab.solution(QUICK_TEST, "test_mine.py")
    output = run_module("pytest", "-m", "2A", "--collect-only", "-q").stdout
    assert "::TestQuick2A" in output
    assert "::TestReElection2A" in output


@pytest.mark.parametrize(
    "files",
    [
        {"checks/test_course.py": QUICK_TEST, "checks/conftest.py": ""},
        {"checks/test_course.py": QUICK_TEST, "pytest.ini": "[pytest]\ntestpaths = checks"},
        {"tests/test_2a.py": QUICK_TEST},
    ],
    ids=["conftest.py", "testpaths", "a name of the lab"],
)
def test_courses_suite_replaces_the_labs_tests_and_says_so(lab: Lab, files: dict[str, str]) -> None:
    for name, text in files.items():
        lab.solution(text, name)
    output = run_module("pytest", "-m", "2A", "--sim").stdout
    assert "= 2 passed in" in output
    assert "only this folder's own tests have run" in output


def test_lab_test_can_be_in_a_file_named_as_in_go(lab: Lab) -> None:
    lab.solution(QUICK_TEST, "raft_test.py")
    assert collected() == {"TestQuick2A", "TestOther2A"}


# --- --raft ---

STATE = """
class {name}:
    def GetState(self): return {term}, False
    def Start(self, command): return -1, {term}, False
    def Kill(self): pass
"""


def terms(lab: Lab, what: str, *how: str) -> list[str]:
    output = lab.run_quick("--raft", what, *how, source=TERM_TEST).stdout.str()
    return re.findall(r"^    the term is (\d+)", output, re.MULTILINE)


@pytest.mark.platform
def test_raft_option_accepts_file_folder_package_and_module(lab: Lab) -> None:
    make = "def Make(*args): return R()\n"
    lab.solution(STATE.format(name="R", term=11) + make, "anything.py")
    lab.solution("from helper import R\nfrom .helper import R as again\n" + make, "folder/raft.py")
    lab.solution(STATE.format(name="R", term=12), "folder/helper.py")
    lab.solution("# nothing yet\n", "folder/__init__.py")
    lab.solution("from .inner.core import R\n" + make, "raft/__init__.py")
    lab.solution("", "raft/inner/__init__.py")
    lab.solution("from ..state import R\n", "raft/inner/core.py")
    lab.solution(STATE.format(name="R", term=13), "raft/state.py")
    lab.solution("", "pkg/__init__.py")
    lab.solution("from . import other\nR = other.R\n" + make, "pkg/mine.py")
    lab.solution(STATE.format(name="R", term=14), "pkg/other.py")
    (lab.pytester.path / "elsewhere").mkdir()
    (lab.pytester.path / "raft").rename(lab.pytester.path / "elsewhere/raft")  # a package named like the harness's

    for what, term in {"anything.py": 11, "folder": 12, "elsewhere/raft": 13}.items():
        with load.loaded(locate.find(what, lab.pytester.path)) as module:
            assert module.Make().GetState() == (term, False)
    assert terms(lab, "pkg.mine") == ["14", "14"]
    assert not list(lab.pytester.path.rglob("pkg/__pycache__"))


@pytest.mark.release
@pytest.mark.parametrize("how", ["--trials=1", "--sim", ISOLATE])
def test_solution_can_import_modules_as_in_the_handout(lab: Lab, how: str) -> None:
    """A solution may import `raft.x`, `.x` and modules beside the folder `raft`. All names of `x` give one module."""
    decomposed = unicodedata.normalize("NFD", "zähler")
    files = {
        "raft/raft.py": "from raft.log.entries import Kind\nfrom .log import entries\nfrom raft import roles\n"
        "from raft.zähler import TERM\nfrom clock import TICK\nfrom raft.api import ApplyMsg\n"
        "assert entries.Kind is Kind and roles.Kind is Kind\n"
        + STATE.format(name="R", term="TERM + TICK + roles.count()")
        + "def Make(*args): return R()\n",
        "raft/log/__init__.py": "",
        "raft/log/entries.py": "import enum\nclass Kind(enum.Enum):\n    NORMAL = 0\n",
        "raft/roles.py": "from .log.entries import Kind\ncalls = 0\n"
        "def count():\n    global calls\n    calls += 1\n    return calls\n",
        f"raft/{decomposed}.py": "TERM = 20\n",
        "clock.py": "TICK = 300\n",
    }
    for name, source in files.items():
        lab.solution(source, f"tree/{name}")
    assert terms(lab, "tree", how) == ["321", "321"]
    (lab.pytester.path / "tree/raft").rename(lab.pytester.path / "handed_in")
    (lab.pytester.path / "tree/clock.py").rename(lab.pytester.path / "handed_in/clock.py")
    assert terms(lab, "handed_in", how) == ["321", "321"]


@pytest.mark.release
@pytest.mark.parametrize("how", ["--trials=1", "--sim"])
def test_solution_can_configure_logging(lab: Lab, how: str) -> None:
    body = """
    def GetState(self):
        log.info("asked server %d", self.me)
        return super().GetState()
"""
    to_terminal = "import logging\nlogging.basicConfig(level='INFO')\nlog = logging.getLogger('mine')"
    lab.solution(changed(INHERITED, methods=body, top=to_terminal), "terminal.py")
    lab.solution(
        changed(INHERITED, methods=body, top=to_terminal.replace("level", "filename='raft.log', level")), "file.py"
    )
    shown = lab.run_quick(how, "-s", "--raft=terminal.py")
    assert shown.stderr.str().count("INFO:mine:asked server 0") == 1  # only the first test calls GetState
    lab.run_quick(how, "--raft=file.py").assert_outcomes(passed=2)
    assert (lab.pytester.path / "raft.log").read_text().count("INFO:mine:asked server 0\n") == 1
    one_of_two_fails = lab.run_quick(how, "--raft=terminal.py", "-k", "not Again", source=QUICK_TEST + TERM_TEST)
    assert one_of_two_fails.stdout.str().count("asked server 0") == 1  # both call GetState


def test_module_globals_are_reset_between_tests(lab: Lab) -> None:
    lab.solution("count = 0\n", "folder/counter.py")
    lab.solution(
        "import counter\nfrom dataclasses import dataclass\nimport labgob\n"
        "@dataclass\nclass Op:\n    X: 'int' = 0\n"
        "def Make(*args):\n    counter.count += 1\n    labgob.Register(Op)\n    return R()\n"
        + STATE.format(name="R", term="counter.count"),
        "folder/raft.py",
    )
    assert terms(lab, "folder") == ["1", "1"]


# --- what graders will refuse ---

SAYS_HELLO = """
    def ticker(self):
        time.sleep(0.5)
        if self.me == 0:
            {}
            self.peers[1].Call("Raft.Hello", Hello(), Hello())
        super().ticker()

    def Hello(self, args, reply):
        reply.Term = args.Term
"""
CLASS = "@dataclass\n            class Hello:\n                Term: int = "
REFUSED = "*PytestWarning: graders will refuse this solution: *define message classes at the top of a module*"


@pytest.mark.slow
@pytest.mark.parametrize(
    ("how", "statement", "refused"),
    [
        ("--sim", f"{CLASS}self.me", True),
        ("--sim", "Hello = make_dataclass('Hello', [('Term', int, 0)])", True),
        ("--trials=1", f"{CLASS}self.me", True),
        ("--sim", f"{CLASS}0", False),
    ],
    ids=["default", "make_dataclass", "real", "accepted"],
)
def test_message_class_refused_in_grading_gives_a_warning(lab: Lab, how: str, statement: str, refused: bool) -> None:
    lab.solution(changed(INHERITED, methods=SAYS_HELLO.format(statement), top="from dataclasses import make_dataclass"))
    result = lab.run("-m", "2A", "-k", "not Many" if how == "--sim" else "Initial", "--raft", "raft.py", how)
    result.assert_outcomes(passed=2 if how == "--sim" else 1, warnings=int(refused))
    if refused:
        result.stdout.fnmatch_lines([REFUSED])


@needs_fork
def test_program_started_at_import_gets_the_verdict_of_a_grading(lab: Lab) -> None:
    lab.solution(
        changed(INHERITED, methods="    pass\n", top="import subprocess\nsubprocess.run([sys.executable, '-c', ''])")
    )
    for how, passed in (("--sim", 0), ("--trials=1", 1)):
        for where in ("--isolate", "-v"):
            run = lab.run_quick("--raft", "raft.py", how, where, "-k", "Other")
            run.assert_outcomes(passed=passed, failed=1 - passed)


# --- the summary by itself ---


def test_failures_are_grouped_by_message_ignoring_numbers() -> None:
    def made(seed: int, message: str) -> record.Record:
        return record.Record(
            nodeid=f"test_x.py::TestX2A[trial{seed}]",
            test="TestX2A",
            trial=seed,
            seed=seed,
            mode="real",
            outcome="failed" if message else "passed",
            cause="lab" if message else "",
            message=message,
            seconds=None if message else float(seed),
            servers=3,
            rpcs=10 * seed,
            bytes=0,
            commands=0,
            repeat=f"repeat {seed}",
        )

    records = [
        made(1, ""),
        made(2, "term 7 has 2 (>1) leaders"),
        made(3, "other"),
        made(4, "term 9 has 3 (>1) leaders"),
        made(5, ""),
    ]
    assert trials_table.repeat_lines(records) == [
        "TestX2A: term 7 has 2 (>1) leaders",
        "    2 of 5 trials; seeds 2, 4",
        "    repeat with: repeat 2",
        "TestX2A: other",
        "    1 of 5 trials; seed 3",
        "    repeat with: repeat 3",
    ]
    assert trials_table.trials_table(records) == [
        "test     failed  total   time (s)     RPCs  bytes",
        "TestX2A       3      5  3.0 ± 2.0  30 ± 14  0 ± 0",
    ]
    assert [record.from_line(record.to_line(r)) for r in records] == records


def test_long_name_gets_a_line_of_its_own_in_a_narrow_table() -> None:
    passed = record.Record(nodeid="", test="TestX2A", trial=0, seed=1, mode="virtual", outcome="passed", bytes=10**7)
    lines = trials_table.trials_table([passed, passed.changed(test="Test" + "Long" * 15)], 80)
    assert max(map(len, lines)) <= 80
    assert [line.split()[0] for line in lines] == ["test", "TestX2A", "Test" + "Long" * 15, "0"]


def test_warnings_of_trials_are_listed_once_for_each_kind() -> None:
    passed = record.Record(nodeid="", test="TestX2A", trial=0, seed=1, mode="virtual", outcome="passed")
    records = [
        passed,
        *(passed.changed(seed=n).with_findings([printed_warning(f"  warning: server {n} spins")]) for n in (3, 2)),
    ]
    assert trials_table.trials_table(records)[2:] == ["warning: server 2 spins: 2 of 3 trials of TestX2A, seeds 2, 3"]


def test_table_aligns_remarks_without_a_heading_to_the_left() -> None:
    rows = [["name", "trials", ""], ["ann", "3", "a long reason"], ["bob", "10", "short"]]
    assert trials_table.table(rows) == ["name  trials", "ann        3  a long reason", "bob       10  short"]


STOPS_IN_A_HANDLER = """
import threading
from dataclasses import dataclass

@dataclass
class Ping:
    Term: int = 0

class Raft:
    def __init__(self, peers, me, persister, applyCh):
        self.peers, self.dead = peers, threading.Event()
        threading.Thread(target=self.ticker, daemon=True).start()

    def GetState(self):
        return 0, False

    def Start(self, command):
        return -1, 0, False

    def Kill(self):
        self.dead.set()

    def Ping(self, args, reply):
        breakpoint()
        reply.Term = args.Term

    def ticker(self):
        while not self.dead.wait(0.1):
            self.peers[0].Call("Raft.Ping", Ping(1), Ping())

Make = Raft
"""


@pytest.mark.slow
@pytest.mark.parametrize("how", ["--sim", "--trials=1"], ids=["virtual", "real"])
def test_q_at_a_breakpoint_in_an_rpc_handler_quits_the_run(lab: Lab, how: str) -> None:
    (lab.pytester.path / "raft.py").write_text(STOPS_IN_A_HANDLER)
    (lab.pytester.path / "quit").write_text("q\n")
    with open(lab.pytester.path / "quit") as answers:
        command = [sys.executable, "-m", "pytest", "-s", how, "-m2A", "--raft=raft.py", f"{TESTS}/test_2a.py"]
        result = subprocess.run(
            command, stdin=answers, capture_output=True, text=True, cwd=lab.pytester.path, timeout=60
        )
    assert "Quitting debugger" in result.stdout
    assert result.returncode == pytest.ExitCode.INTERRUPTED
    if how == "--sim":  # on real threads, several handlers may stop before the first answer
        assert result.stdout.count("(Pdb)") == 1, "other handlers have asked, too"


@pytest.mark.slow
@pytest.mark.parametrize("how", ["--sim", "--trials=1", ISOLATE], ids=["virtual", "real", "isolated"])
def test_nothing_is_written_next_to_the_solution(lab: Lab, monkeypatch: pytest.MonkeyPatch, how: str) -> None:
    monkeypatch.delenv("PYTHONDONTWRITEBYTECODE", raising=False)
    (lab.pytester.path / "mine").mkdir()
    (lab.pytester.path / "mine/raft.py").write_text("from helper import Make\n")
    (lab.pytester.path / "mine/helper.py").write_text("from raft.raft import Make\n")
    lab.run_quick(how, "-k", "Other", "--raft=mine").assert_outcomes(passed=1)
    assert sorted(path.name for path in (lab.pytester.path / "mine").iterdir()) == ["helper.py", "raft.py"]


def test_lab_3_runs_only_if_selected(lab: Lab) -> None:
    assert "TestBasic3A" not in collected()
    assert "TestBasic3A" in collected("-m", "3A")
    assert collected("-k", "TestBasic3A") == {"TestBasic3A"}
    assert "TestSnapshotRPC3B" not in collected("-m", "not 3A")
    assert "TestBasic3A" in collected(f"--service={REPOSITORY}/kvraft")


def test_lab_4_runs_only_if_selected(lab: Lab) -> None:
    assert not {"TestMulti", "TestJoinLeave"} & collected()
    assert collected("-m", "4A") == {"TestBasic", "TestMulti", "TestMinimalAgain"}
    assert "TestJoinLeave" in collected(f"--shardkv={REPOSITORY}/shardkv")


LONG_TEST = """
import os, pytest

pytestmark = getattr(pytest.mark, "2A")


def test_long_2A(make_config):
    with make_config(3) as cfg:
        cfg.begin("Test (2A): 0.2 s of CPU time")
        for _ in range(4):
            real = __import__("sys").modules["time"]
            end = real.process_time() + 0.05
            while real.process_time() < end:
                pass
            cfg.sleep(0.1)
        cfg.end()
"""


def test_time_limit_of_the_project_does_not_end_a_test_in_virtual_time(lab: Lab) -> None:
    """A busy machine would fail such tests. A limit in the command counts."""
    lab.run_quick("--sim", source=LONG_TEST, ini="timeout = 0.1\n").assert_outcomes(passed=1)
    lab.run_quick("--sim", "--timeout=0.1", source=LONG_TEST).assert_outcomes(failed=1)


@pytest.mark.release
@pytest.mark.parametrize("how", ["--trials=1", "--sim", "--sim-check", ISOLATE])
def test_lab_test_can_be_a_method(lab: Lab, how: str) -> None:
    result = lab.run_quick(how, source=METHOD)
    result.assert_outcomes(passed=2)
    result.stdout.fnmatch_lines(["  ... Passed -- * 5 *", "  ... Passed -- * 3 *"])


def test_annotations_of_a_lab_test_need_not_exist(lab: Lab) -> None:
    source = QUICK_TEST.replace("(make_config)", "(make_config: Missing)")
    lab.run_quick("--sim", source=source).assert_outcomes(passed=2)


def test_lab_runs_without_pytest_timeout(lab: Lab) -> None:
    """The project's settings contain `timeout`, which pytest rejects as unknown if no plugin declares it."""
    result = lab.run("-p", "no:timeout", "-m", "2A", "-k", "TestInitialElection2A", "--sim")
    result.assert_outcomes(passed=1, deselected=None)
