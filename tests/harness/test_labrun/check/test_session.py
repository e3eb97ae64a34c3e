"""Tests of `pytest --check` with real processes. Each run ends with a finding or Ctrl-C, long before its time is over."""

import os
import re
import shlex
import shutil
import signal
import subprocess
import sys
import time
from collections.abc import Iterator, Sequence
from contextlib import closing
from pathlib import Path
from typing import Any
from xml.etree import ElementTree

import pytest

from conftest import REPOSITORY, Lab
from labgrade.__main__ import main
from labrun.check.checks import HUNT, RACE, TESTS, Check, SelectedPart
from labrun.check.entries import entries_of
from labrun.check.jobs import Job, RunningJob
from labrun.check.queue import Item
from labrun.check.session import needed_parts
from labrun.check.worker.exchange import WorkerOutcome
from labrun.check.workers import WorkerPool
from labrun.hunt.plan import hunts_of
from labrun.hunt.scenario import Tried
from labrun.installation.labs import lab_of_part
from labrun.report.mistakes import by_mistake
from support.changes import INHERITED, REFERENCE, changed
from support.paths import BROKEN
from support.rare_mistakes import MISTAKES

from .forked_workers import fork_workers

MARKED = 'import os, pytest\npytestmark = getattr(pytest.mark, "2A")\n'
CHECK = "--check=900", "-n1"

# With --seed 1, the test fails at its third trial.
FAILS_RARELY = f"""{MARKED}
def TestRare2A(make_config, request):
    trial = request.node.callspec.params["make_config"] if hasattr(request.node, "callspec") else 0
    with make_config(1) as cfg:
        if request.config.getoption("--seed") + trial == 3:
            cfg.fail("only with one seed")
        cfg.end()
"""


@pytest.fixture(autouse=True)
def _forked_workers(monkeypatch: pytest.MonkeyPatch) -> None:
    """The tests with the fixtures `workers` and `check`, and those of handouts, start new interpreters."""
    fork_workers(monkeypatch)


@pytest.mark.quick
def test_part_that_is_not_written_ends_with_its_first_test(lab: Lab) -> None:
    result = lab.run("--raft=raft.skeleton", "--check", "-n2")
    assert result.ret == pytest.ExitCode.TESTS_FAILED
    result.stdout.fnmatch_lines(
        [
            "*= 1. 2A, failure in * =*",
            "expected one leader, got none*",
            "pytest -m 2A * --raft raft.skeleton -c * --seed *",
            "the check ends with part 2A*",
            "1.  2A  failure  *",
            "Not done: 1 failure. *",
            "pytest -m 2A *",
        ]
    )


def test_x_ends_with_the_report_of_the_first_scenario_that_fails(lab: Lab) -> None:
    result = lab.run_as_given("-m2A", "--raft", REPOSITORY / "raft/skeleton.py", "--check", "-x", "-n1")
    assert result.ret == pytest.ExitCode.TESTS_FAILED
    result.stdout.fnmatch_lines(["*1. 2A, failure in a hunt*", "pytest * -k elects_one_leader *", "Not done. Fix it*"])


@pytest.mark.release
def test_failed_first_does_not_change_the_first_test_of_a_part(lab: Lab) -> None:
    lab.run("--raft=raft.skeleton", "-kTestManyElections2A", "--sim").assert_outcomes(failed=1)
    result = lab.run("--raft=raft.skeleton", "--ff", "--check", "-n2")
    result.stdout.fnmatch_lines(["the check ends with part 2A*"])


def test_real_worker_repeats_an_earlier_failure_in_its_way(lab: Lab) -> None:
    source = f"""{MARKED}
@pytest.fixture
def unlucky(request):
    option = request.config.getoption
    if (option("--seed"), option("--schedule"), option("--race"), option("--servers")) != (7, "pct", True, "1"):
        pytest.skip("so that the check ends soon")

def TestRare2A(make_config, unlucky):
    make_config(1).end()
    import warnings
    warnings.warn("only in this way")
"""
    Path("test_rare.py").write_text(source)
    Path("pytest.ini").write_text("[pytest]\naddopts = -W error::UserWarning\n")
    Path("conftest.py").write_text("def pytest_addoption(parser):\n    parser.addoption('--servers')\n")
    lab.run_as_given("--race", "--schedule=pct", "--servers", "1", "--seed=7").assert_outcomes(failed=1)
    lab.run_as_given("--sim").assert_outcomes(skipped=1)
    result = lab.run_as_given("--check=900", "-n1", "--junitxml=out.xml")
    assert result.ret == pytest.ExitCode.TESTS_FAILED
    result.stdout.fnmatch_lines(["*only in this way*", "pytest * --servers=1 --race --schedule pct --paper --seed 7"])
    assert "only in this way" in ElementTree.parse("out.xml").findtext(".//failure")


def test_failure_of_the_last_run_is_repeated(lab: Lab) -> None:
    lab.run_quick("--sim", "--seed=2", "--trials=2", source=FAILS_RARELY).assert_outcomes(passed=1, failed=1)
    lab.run_quick(*CHECK, source=FAILS_RARELY).stdout.fnmatch_lines(["pytest -m 2A -k TestRare2A * --seed 3"])


def test_seed_failed_repeats_the_failure_of_a_check(lab: Lab) -> None:
    lab.run_quick("--seed=1", "--check", "-x", "-n1", source=FAILS_RARELY)
    result = lab.run_quick(
        "--sim",
        "--seed=failed",
        source=FAILS_RARELY.replace("== 3", "!= 0").replace('request.config.getoption("--seed")', "1"),
    )
    result.assert_outcomes(failed=1)
    result.stdout.fnmatch_lines(["pytest -m 2A -k TestRare2A * --seed 3"])


def test_x_shows_an_error_of_the_import_with_the_first_test(lab: Lab) -> None:
    result = lab.run_as_given("-m2A", "--raft", lab.solution("def Make(:", "my.py").name, "--check", "-x", "-n1")
    result.stdout.fnmatch_lines(["*1. 2A, failure in TestInitialElection2A*", "*my.py*", "Not done*"])


def test_rare_failure_is_found_and_repeated_first_after_a_change(lab: Lab) -> None:
    result = lab.run_quick("--seed=1", *CHECK, source=FAILS_RARELY)
    result.stdout.fnmatch_lines(["only with one seed*", "pytest -m 2A -k TestRare2A * --seed 3", "Not done*"])
    result = lab.run_quick(*CHECK, source=f"{FAILS_RARELY}# a change\n")  # its own seeds are random
    result.stdout.fnmatch_lines(["  2A  earlier failures * 1 FAILED*", "pytest -m 2A -k TestRare2A * --seed 3"])


@pytest.mark.slow
@pytest.mark.parametrize(
    ("body", "message"),
    [
        ("(make_config):\n    os.abort()\n    make_config(1)", "the process ended while the test ran*"),
        ("(make_config, missing):\n    make_config(1)", "fixture 'missing' not found"),
    ],
    ids=["crash", "fixture"],
)
def test_trial_without_a_record_is_a_finding(lab: Lab, body: str, message: str) -> None:
    result = lab.run_quick(*CHECK, source=f"{MARKED}def TestOdd2A{body}\n")
    assert result.ret == pytest.ExitCode.TESTS_FAILED
    result.stdout.fnmatch_lines(["*failure in TestOdd2A*", message, "pytest -m 2A -k TestOdd2A *"])


@pytest.fixture
def workers(lab: Lab) -> Iterator[WorkerPool]:
    """Workers that run in the folder of `lab`, and keep their cache there."""
    with closing(WorkerPool()) as workers:
        yield workers


def ended(job: Job, workers: WorkerPool, *arguments: str) -> RunningJob:
    running = RunningJob(job, workers, arguments, {})
    while not running.has_ended():
        time.sleep(0.01)
    return running


def job_of_test(test: str, check: Check = TESTS, seed: int = 1) -> Job:
    return Job((Item(SelectedPart("2A", (test,)), check, test, seed, ("2A", "")),))


def job_of_hunt(part: str, written: Sequence[str] = (), walks: int = 0, passed: Sequence[str] = ()) -> Job:
    hunted = SelectedPart(part, ())
    items = [Item(hunted, HUNT, f"TestHunt{part}", 7, (part, ""), written=name) for name in [*written, *[""] * walks]]
    return Job(tuple(items), written={name: list(passed) for name in written})


def outcomes_of(running: RunningJob, kind: type = WorkerOutcome) -> list[Any]:
    return [outcome for _, outcome in running.news() if isinstance(outcome, kind)]


def test_job_of_a_hunt_reports_each_walk_and_leaves_out_the_cases_that_have_passed(workers: WorkerPool) -> None:
    with closing(ended(job_of_hunt("2A", walks=3), workers)) as running:
        seeds = [tried.seed for tried in outcomes_of(running, Tried)]
        assert (seeds[0], len(set(seeds)), running.waiting) == (7, 3, [])

    with closing(ended(job_of_hunt("2A", ["votes_once_in_a_term"]), workers)) as running:
        case, whole = outcomes_of(running, Tried)
    with closing(ended(job_of_hunt("2A", ["votes_once_in_a_term"], passed=[case.situation]), workers)) as running:
        assert outcomes_of(running, Tried) == [whole] == [Tried(7, has_failed=False, is_reached=True)]


def test_job_that_cannot_start_says_why(workers: WorkerPool) -> None:
    job = job_of_hunt("2A", walks=1)
    with closing(ended(job, workers, "--raft=missing.py")) as running:
        assert (outcomes_of(running), running.early_end().crash) == ([], None)
        assert "missing.py" in running.early_end().description


def test_second_job_has_the_same_process_and_still_shows_the_values_of_an_assert(workers: WorkerPool) -> None:
    body = "    make_config(1).end()\n    assert os.getpid() == 0\n"
    Path("test_pid.py").write_text(f"{MARKED}def TestPid2A(make_config):\n{body}")
    messages = []
    for check in (TESTS, RACE):
        job = job_of_test("TestPid2A", check)
        with closing(ended(job, workers, "test_pid.py")) as running:
            messages += [outcome.record.message for outcome in outcomes_of(running)]
    assert messages == [messages[0]] * 2
    assert re.search(r"assert \d+ == 0", messages[0])


def test_second_job_finds_a_case_whose_id_is_escaped(workers: WorkerPool) -> None:
    cases = r'@pytest.mark.parametrize("n", [1], ids=["\xe9"])'
    Path("test_id.py").write_text(f"{MARKED}{cases}\ndef TestId2A(make_config, n):\n    make_config(1).end()\n")
    test = r"TestId2A[\xe9]"
    for seed in (1, 2):
        with closing(ended(job_of_test(test, seed=seed), workers, "test_id.py")) as running:
            assert [outcome.record.passed for outcome in outcomes_of(running)] == [True]


@pytest.mark.release
def test_hunt_reports_each_mistake_with_a_command_that_shows_its_line(lab: Lab, workers: WorkerPool) -> None:
    lab.solution(
        changed(REFERENCE, *(MISTAKES[name].edits["reference"] for name in ("old vote", "old entry"))), "my.py"
    )
    job = job_of_hunt("2C", ["ignores_votes_of_an_earlier_term", "commits_no_older_entry_by_counting"])
    with closing(ended(job, workers, "--raft=my.py")) as running:
        entries = [entry for outcome in outcomes_of(running) for entry in entries_of(outcome, job.part, HUNT, 0)]
    found = [best for best, *_ in by_mistake(entries)]
    assert {entry.finding.kind for entry in found} == {"commits an older entry", "counts an older vote"}
    result = lab.run_as_given(*shlex.split(found[-1].record.repeat)[1:])
    number, code = found[-1].record.code.removeprefix("my.py:").split(" | ")
    assert any(f"{number} | " in line and line.endswith(code) for line in result.outlines)
    assert found[-1].record.repeat in result.outlines


@pytest.mark.slow
@pytest.mark.parametrize("kind", ["written", "walks"])
def test_mistake_behind_a_reported_rule_gets_a_command_that_ignores_the_rule(
    lab: Lab, workers: WorkerPool, kind: str
) -> None:
    methods = """
    def persist(self, *args, **kwargs):
        pass

    def Start(self, command):
        if self.commitIndex:
            raise ValueError("a later mistake")
        return super().Start(command)
"""
    lab.solution(changed(INHERITED, methods=methods), "my.py")
    replication = [
        name for name, written in hunts_of(lab_of_part("2C"))["2C"].written.items() if written.subject.part == "2B"
    ]
    job = job_of_hunt("2C", replication[:3]) if kind == "written" else job_of_hunt("2C", walks=30)
    with closing(ended(job, workers, "--raft=my.py")) as running:
        news = [outcome for _, outcome in running.news()]
    scenarios = [outcome for outcome in news if isinstance(outcome, WorkerOutcome)]
    later = next(outcome for outcome in scenarios if "a later mistake" in outcome.record.message)
    assert scenarios[0].record.broken_rules[0] in later.reported_rules
    assert all(tried.has_failed for tried in news if isinstance(tried, Tried))
    _, *arguments = shlex.split(later.record.repeat)
    assert "--ignore-rules" in arguments
    result = lab.run_as_given(*arguments, "--cache-clear")
    result.assert_outcomes(failed=1)
    result.stdout.fnmatch_lines(["*first failure*", "*ValueError: a later mistake*"])


def test_job_that_ends_in_a_hidden_run_leaves_its_failure(workers: WorkerPool) -> None:
    source = """
@pytest.fixture
def steps():
    return [os.abort, list]

def TestTwice2A(make_config, steps):
    steps.pop()()
    make_config(1).fail("a mistake")
"""
    Path("test_twice.py").write_text(MARKED + source)
    job = job_of_test("TestTwice2A")
    with closing(ended(job, workers, "test_twice.py")) as running:
        assert (outcomes_of(running), running.unexplained()[1].record.message) == ([], "a mistake")


# The trial says where it runs, and then waits for its end.
WAITS = f"""{MARKED}
import pathlib, tempfile, time
import helpers

@pytest.fixture
def waiting(request):
    if request.config.getoption("--sim") and not request.config.getoption("--inspect"):
        pathlib.Path("new").write_text(f"{{os.getpid()}} {{tempfile.mkdtemp()}}")
        os.replace("new", "job")
        time.sleep(900)

def TestWaits2A(make_config, waiting):
    make_config(1).end()
"""
needs_signals = pytest.mark.skipif(sys.platform == "win32", reason="the test sends signals")


@pytest.fixture
def check(lab: Lab) -> Iterator[subprocess.Popen[str]]:
    """A running check of WAITS."""
    Path("test_waits.py").write_text(WAITS)
    Path("helpers.py").touch()
    shutil.copy(REPOSITORY / "raft/raft.py", "my.py")
    command = [sys.executable, "-m", "pytest", "test_waits.py", "--raft=my.py", "--check", "-n1"]
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as run:
        yield run
        run.terminate()


def waiting_job() -> tuple[int, Path]:
    """Wait for the next trial of WAITS. Return its process, and a temporary folder that it has made."""
    while not Path("job").exists():
        time.sleep(0.02)
    pid, _, folder = Path("job").read_text().partition(" ")
    Path("job").unlink()
    return int(pid), Path(folder)


@pytest.mark.slow
@needs_signals
@pytest.mark.parametrize(("name", "shown"), [("SIGINT", "Ctrl-C"), ("SIGTERM", "SIGTERM"), ("SIGHUP", "SIGHUP")])
def test_signal_shows_the_results_and_leaves_nothing(check: subprocess.Popen, name: str, shown: str) -> None:
    if signal.getsignal(getattr(signal, name)) is signal.SIG_IGN:
        pytest.skip(f"this run ignores {name}, and so does the check")
    pid, folder = waiting_job()
    check.send_signal(getattr(signal, name))
    output = check.communicate()[0]
    assert check.returncode == pytest.ExitCode.INTERRUPTED
    assert f"until {shown}" in output
    assert output.endswith("continues:\npytest test_waits.py --raft my.py --check -x\n")
    assert not folder.parent.exists()
    with pytest.raises(ProcessLookupError):
        os.kill(pid, 0)


@needs_signals
def test_killed_job_is_started_again_and_then_reported(check: subprocess.Popen) -> None:
    for _ in range(2):
        os.kill(waiting_job()[0], signal.SIGKILL)
    output = check.communicate()[0]
    assert check.returncode == pytest.ExitCode.INTERNAL_ERROR
    assert "could not run 2A, tests: its process got SIGKILL" in output
    assert "FAILED" not in output


@pytest.mark.slow
@pytest.mark.parametrize("file", ["my.py", "helpers.py"])
def test_edit_stops_the_check(check: subprocess.Popen, file: str) -> None:
    waiting_job()
    Path(file).write_text("def half_typed(")
    output = check.communicate()[0]
    assert check.returncode == pytest.ExitCode.INTERRUPTED
    assert f"{file} changed during the check" in output
    assert "FAILED" not in output


def test_failure_is_repeated_without_the_plugin_that_is_gone(lab: Lab) -> None:
    source = "def test_fails(make_config):\n    make_config(1).fail('a mistake')\n"
    plugin = lab.solution("", "gone.py")
    lab.run_quick("test_quick.py", "--sim", "-p", "gone", source=source).assert_outcomes(failed=1)
    plugin.unlink()
    result = lab.run_quick("test_quick.py", "--check", "-n1", source=source)
    result.stdout.fnmatch_lines(["an earlier failure has run without -p gone*", "Not done: 1 failure*"])


def test_failure_that_needs_real_threads_is_found(lab: Lab) -> None:
    source = f"""{MARKED}
def TestReal2A(make_config, request):
    make_config(1).end()
    if not (request.config.getoption("--sim") or request.config.getoption("--race")):
        raise ValueError("only here")
"""
    result = lab.run_quick(*CHECK, source=source)
    result.stdout.fnmatch_lines(["*failure in TestReal2A on real threads*", "ValueError: only here*"])


@pytest.mark.release
def test_handout_checks_the_graded_parts_and_estimates_the_points(tmp_path: Path) -> None:
    (tmp_path / "policy.toml").write_text('[tool.labgrade]\nmode = "sim"\npoints = {TestInitialElection2A = 25}\n')
    tree = tmp_path / "lab"
    assert main(["handout", str(tree), "--policy", str(tmp_path / "policy.toml"), "--without-harness-tests"]) == 0
    assert main(["handout", str(tree), "--update"]) == 0  # it keeps the policy
    source = (REPOSITORY / "raft/raft.py").read_text()
    (tree / "raft/base.py").write_text(source)
    (tree / "raft/raft.py").write_text((BROKEN / "needs_all_votes.py").read_text().replace("raft.raft", "raft.base"))
    environment = {"PYTHONPATH": str(tree), "PATH": os.environ["PATH"]}
    command = [sys.executable, "-m", "pytest", "--check=900", "-n2", "--seed=1"]
    output = subprocess.run(command, cwd=tree, env=environment, capture_output=True, text=True).stdout
    assert "estimate: 25 of 45 points" in output
    assert " 2B " not in output


def test_handout_runs_the_labs_that_the_student_has_begun(tmp_path: Path) -> None:
    tree = tmp_path / "lab"
    assert main(["handout", str(tree), "--part", "3B", "--without-harness-tests"]) == 0

    def output_of(*arguments: str) -> str:
        command = [sys.executable, "-m", "pytest", "-pno:hypothesispytest", *arguments]  # with the handout's own lab
        return subprocess.run(command, cwd=tree, capture_output=True, text=True).stdout

    server = tree / "kvraft/server.py"
    server.write_text(f"{server.read_text()}# only a comment\n")
    assert "collected 28 items" in output_of("--collect-only")
    checked = output_of("--check", "-x", "-n1")
    assert "not started, and so not run: lab 3 (kvraft)" in checked
    assert checked.splitlines()[3:5] == ["lab: --raft raft/raft.py --check", "collected 28 items"]
    server.write_text(f"{server.read_text()}begun = True\n")
    assert "TestBasic3A" in output_of("--collect-only")
    assert "TestBasic3A" not in output_of("--collect-only", "-m", "2A")


@pytest.mark.parametrize(("graded", "needed"), [("2D", "2A 2B 2C 2D"), ("2A 2C", "2A 2B 2C"), ("2A", "2A"), ("", "")])
def test_next_steps_lead_through_all_parts_up_to_the_last_graded_one(graded: str, needed: str) -> None:
    assert needed_parts(["2A", "2B", "2C", "2D"], graded.split()) == needed.split()


@pytest.mark.parametrize(
    ("options", "message"),
    [
        ("--check --trials=5", "--check chooses its own runs: remove --trials"),
        ("--check --seed=failed", "--check already repeats what failed*"),
        ("--check=5x", "--check takes a number of seconds*"),
    ],
)
def test_wrong_command_line_is_refused(lab: Lab, options: str, message: str) -> None:
    lab.run(*options.split()).stderr.fnmatch_lines([f"ERROR: {message}"])


@pytest.mark.parametrize("is_own", [True, False])
def test_passing_run_of_an_own_raft_mentions_check(lab: Lab, is_own: bool) -> None:
    own = ["--raft", lab.solution(changed(INHERITED, methods="    pass"), "mine.py").name] * is_own
    said = [line for line in lab.run_quick("-m", "2A", "--sim", *own).outlines if "--check" in line]
    assert said == ["Not tried yet: scenarios, races. Run: pytest -m 2A --raft mine.py --check -x"] * is_own
