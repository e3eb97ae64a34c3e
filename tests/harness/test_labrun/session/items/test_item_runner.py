"""Tests of what a run does to explain a failure: the trial in virtual time, one recording of a mistake, and --pdb."""

import json
import sys
from pathlib import Path

import pytest

from conftest import needs_fork
from support.changes import INHERITED, changed
from test_labrun.check.fake_check import stored_problems

TESTS = """
import pytest

pytestmark = getattr(pytest.mark, "2A")

def TestFirst2A(make_config):
    with make_config(3) as cfg:
        cfg.checkOneLeader()

def TestSecond2A(make_config):
    with make_config(3) as cfg:
        cfg.checkOneLeader()
"""

RAISES = "    def ticker(self):\n        wanted = 70 + 7\n        self.log[wanted]\n"
RAISES_IN_REAL_TIME = "    def ticker(self):\n        self.log[int(time.time() > 1.5e9)]\n"  # or else elects nobody
SILENT = "    def becomeLeaderIfElected(self):\n        pass\n"
COUNTS_KILLS = "    def Kill(self):\n        super().Kill()\n        import os\n        os.write(1, b'<killed>')\n"
OTHER_RUN = "virtual time fails in the same way"


def run(lab, methods, *options):
    lab.solution(changed(INHERITED, methods=methods), "mine.py")
    result = lab.run_quick("--raft=mine.py", "--seed=4", *options, source=TESTS)
    result.assert_outcomes(failed=2)
    return result.stdout.str()


def records_of(lab):
    return json.loads((lab.pytester.path / "out/results.json").read_text())["trials"]


@pytest.mark.release
def test_first_failure_on_real_threads_gets_the_facts_of_virtual_time(lab):
    end = run(lab, RAISES, "--report=out").partition("first failure, TestFirst2A")[2]
    assert "11 |     self.log[wanted]" in end
    assert "wanted = 77" in end.partition(OTHER_RUN)[2]
    assert [(record["mode"], record["fact_seed"]) for record in records_of(lab)] == [("real", 4), ("real", None)]


def test_worker_of_xdist_explains_the_first_failure(lab):
    assert OTHER_RUN in run(lab, RAISES, "-n1").partition("first failure, TestFirst2A")[2]


def test_different_failure_in_virtual_time_gives_no_facts(lab):
    assert OTHER_RUN not in run(lab, RAISES_IN_REAL_TIME)


@pytest.mark.parametrize("ending", ["fail", "skip"])
def test_ending_that_only_virtual_time_reaches_leaves_the_failure_alone(lab, ending):
    body = f"import time; cfg.fail('on real threads') if time.time() > 1.5e9 else pytest.{ending}('in virtual time')"
    lab.run_quick(source=TESTS.replace("cfg.checkOneLeader()", body)).assert_outcomes(failed=2)


@pytest.mark.release
@needs_fork
def test_isolated_solution_stays_out_of_the_judges_process(lab):
    assert OTHER_RUN not in run(lab, RAISES, "--isolate")


@pytest.mark.release
@pytest.mark.parametrize(("options", "recordings"), [([], 1), (["--report=out"], 2)])
def test_mistake_is_recorded_once_unless_each_failure_has_a_report(lab, options, recordings):
    output = run(lab, SILENT + COUNTS_KILLS, "--sim", "-s", *options)
    assert output.count("<killed>") == 3 * (2 + recordings)
    assert output.count("and sent no heartbeat") == 1
    assert "also in TestSecond2A" in output


def test_broken_rule_is_recorded_once_in_a_run(lab):
    lab.solution(changed(INHERITED, methods=f"    def persist(self, *args, **kwargs):\n        pass\n{COUNTS_KILLS}"))
    output = lab.run_quick("--raft=raft.py", "--sim", "-s", source=TESTS.replace("2A", "2C")).stdout.str()
    assert "2 broke a rule of the paper" in output
    assert output.count("<killed>") == 3 * (2 + 1)


HIDDEN_RUN = """
import os, signal, pytest

@pytest.fixture
def runs():
    return []

def test_fails(make_config, runs):
    runs.append(1)
    with make_config(1) as cfg:
        if len(runs) > 1:
            IN_HIDDEN_RUN
        cfg.fail("a mistake")
"""


@pytest.mark.parametrize("option", ["-q", "--sim", pytest.param("-n1", marks=pytest.mark.release)])
@pytest.mark.parametrize("trouble", ["raise KeyboardInterrupt", "pytest.skip()"])
def test_trouble_in_a_hidden_run_loses_no_failure(lab, option, trouble):
    source = HIDDEN_RUN.replace("IN_HIDDEN_RUN", trouble)
    result = lab.run_quick(option, "--report=out", "--junitxml=out.xml", source=source)
    assert "a mistake" in result.stdout.str().partition("first failure")[2]
    assert [record["message"] for record in records_of(lab)] == ["a mistake"]
    assert "a mistake" in Path("out.xml").read_text()
    assert stored_problems()


@pytest.mark.parametrize(("ending", "outcome"), [("cfg.checkTerms()", "passed"), ('cfg.fail("a mistake")', "failed")])
def test_error_while_explaining_changes_no_verdict(lab, ending, outcome):
    lab.allows_internal_errors = True
    lab.solution("import labrun.explain.inspection\nlabrun.explain.inspection.inspect_trial = None\n", "breaks.py")
    source = TESTS.replace("cfg.checkOneLeader()", ending)
    assert (
        "a diagnosis failed" in lab.run_quick("--inspect", "-p", "breaks", "--report=out", source=source).stdout.str()
    )
    assert {(record["outcome"], record["message"] or "a mistake") for record in records_of(lab)} == {
        (outcome, "a mistake")
    }


@needs_fork
def test_timer_has_stopped_before_a_hidden_run(lab):
    source = HIDDEN_RUN.replace("IN_HIDDEN_RUN", "os.write(1, b'timer: %d.' % runs[0](0)[0])")
    source = source.replace("return []", "return [signal.getitimer]").replace("> 1", "> 2")
    assert "timer: 0." in lab.run_quick("--timeout=100", "-s", source=source).stdout.str()


def test_explanation_is_printed_once_without_a_summary(lab):
    assert run(lab, RAISES, "--sim", "--no-summary").count("-k TestFirst2A") == 1


@pytest.mark.release
def test_output_says_how_to_see_what_it_leaves_out(lab):
    source = TESTS.replace("cfg.checkOneLeader()", "print('line\\n' * 5000); cfg.fail('a mistake')")
    assert "-s shows all prints" in lab.run_quick("--sim", "-x", source=source).stdout.str()
    assert "--columns shows only failed tests" in lab.run_quick("--sim", "--columns").stdout.str()


@pytest.mark.release
def test_thread_without_a_tuple_is_named_with_the_line_that_started_it(lab):
    starts = "    def ticker(self):\n        threading.Thread(target=self.ask, args=(1)).start()\n"
    output = run(lab, f"{starts}    def ask(self, peer):\n        pass\n", "--sim")
    assert "the thread was started at mine.py:10: is `args` a tuple" in output


@pytest.mark.slow
@pytest.mark.parametrize(("methods", "expression"), [(RAISES, "wanted"), (SILENT, "cfg.n + 74")], ids=["died", "lab"])
def test_debugger_opens_in_the_solution_or_in_the_test(lab, methods, expression):
    lab.solution(changed(INHERITED, methods=methods), "mine.py")
    command = [sys.executable, "-m", "pytest", "-m2A", "-kInitial", "--raft=mine.py", "--sim", "--seed=1", "--pdb"]
    assert "(Pdb) 77" in lab.pytester.run(*command, stdin=f"p {expression}\nq\n".encode()).stdout.str()


def test_ctrl_c_during_a_deadlock_names_it(lab):
    twice = (
        "    def ticker(self):\n        with self.mu:\n            self.GetState()\n    def Kill(self):\n        pass\n"
    )
    lab.solution(changed(INHERITED, methods=twice), "mine.py")
    source = TESTS.replace("cfg.checkOneLeader()", "cfg.sleep(2); raise KeyboardInterrupt")
    output = lab.run_quick("--raft=mine.py", source=source).stdout.str()
    assert "which it holds itself" in output.partition("until Ctrl-C")[2]
    assert "killed()" not in output
