"""Tests of what a run does to explain a failure: the trial in virtual time, one recording of a mistake, and --pdb."""

import json
import sys

import pytest

from conftest import needs_fork
from support.changes import INHERITED, changed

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
OTHER_RUN = "facts of another run that fails alike: --sim --seed 4"


def run(lab, methods, *options):
    lab.solution(changed(INHERITED, methods=methods), "mine.py")
    result = lab.run_quick("--raft=mine.py", "--seed=4", *options, source=TESTS)
    result.assert_outcomes(failed=2)
    return result.stdout.str()


def records_of(lab):
    return json.loads((lab.pytester.path / "out/results.json").read_text())["trials"]


def test_first_failure_on_real_threads_gets_the_facts_of_virtual_time(lab):
    end = run(lab, RAISES, "--report=out").partition("first failure, TestFirst2A")[2]
    assert "mine.py:11 | self.log[wanted]" in end
    assert "wanted = 77" in end.partition(OTHER_RUN)[2]
    assert [(record["mode"], record["fact_seed"]) for record in records_of(lab)] == [("real", 4), ("real", None)]


@pytest.mark.slow
def test_worker_of_xdist_explains_the_first_failure(lab):
    assert OTHER_RUN in run(lab, RAISES, "-n2").partition("first failure, TestFirst2A")[2]


def test_different_failure_in_virtual_time_gives_no_facts(lab):
    assert "another run" not in run(lab, RAISES_IN_REAL_TIME)


@pytest.mark.parametrize("ending", ["fail", "skip"])
def test_ending_that_only_virtual_time_reaches_leaves_the_failure_alone(lab, ending):
    body = f"import time; cfg.fail('on real threads') if time.time() > 1.5e9 else pytest.{ending}('in virtual time')"
    lab.run_quick(source=TESTS.replace("cfg.checkOneLeader()", body)).assert_outcomes(failed=2)


@pytest.mark.slow
@needs_fork
def test_isolated_solution_stays_out_of_the_judges_process(lab):
    assert "another run" not in run(lab, RAISES, "--isolate")


@pytest.mark.parametrize(("options", "recordings"), [([], 1), (["--report=out"], 2)])
def test_mistake_is_recorded_once_unless_each_failure_has_a_report(lab, options, recordings):
    counts = "    def Kill(self):\n        super().Kill()\n        import os\n        os.mkdir('kills/' + str(len(os.listdir('kills'))))\n"
    kills = lab.pytester.mkdir("kills")
    output = run(lab, SILENT + counts, "--sim", *options)
    assert len(list(kills.iterdir())) == 3 * (2 + recordings)
    assert output.count("and sent no heartbeat") == 1
    assert "also in TestSecond2A" in output


def test_thread_without_a_tuple_is_named_with_the_line_that_started_it(lab):
    starts = "    def ticker(self):\n        threading.Thread(target=self.ask, args=(1)).start()\n"
    output = run(lab, f"{starts}    def ask(self, peer):\n        pass\n", "--sim")
    assert "the thread was started at mine.py:10: is `args` a tuple?" in output


@pytest.mark.slow
@pytest.mark.parametrize(("methods", "expression"), [(RAISES, "wanted"), (SILENT, "cfg.n + 74")], ids=["died", "lab"])
def test_debugger_opens_in_the_solution_or_in_the_test(lab, methods, expression):
    lab.solution(changed(INHERITED, methods=methods), "mine.py")
    command = [sys.executable, "-m", "pytest", "-m2A", "-kInitial", "--raft=mine.py", "--sim", "--seed=1", "--pdb"]
    assert "(Pdb) 77" in lab.pytester.run(*command, stdin=f"p {expression}\nq\n".encode()).stdout.str()


@pytest.mark.slow
def test_ctrl_c_during_a_deadlock_names_it(lab):
    twice = (
        "    def ticker(self):\n        with self.mu:\n            self.GetState()\n    def Kill(self):\n        pass\n"
    )
    lab.solution(changed(INHERITED, methods=twice), "mine.py")
    source = TESTS.replace("cfg.checkOneLeader()", "cfg.sleep(2); raise KeyboardInterrupt")
    output = lab.run_quick("--raft=mine.py", source=source).stdout.str()
    assert "which it holds itself" in output.partition("until Ctrl-C")[2]
    assert "killed()" not in output
