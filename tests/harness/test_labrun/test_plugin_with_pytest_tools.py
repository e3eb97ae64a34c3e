"""Tests of the lab with pytest's own tools: pytest-timeout, the modes of xdist, and what editors show of a failure."""

import json
import re
from xml.etree import ElementTree

import pytest

from conftest import QUICK_TEST, Lab
from support.changes import INHERITED, changed

MARKED = 'import os, pytest\npytestmark = getattr(pytest.mark, "2A")\n'


def records_of(lab: Lab) -> list[tuple[str, int, str]]:
    """The test, seed and cause of each trial in the report `out`."""
    records = json.loads((lab.pytester.path / "out" / "results.json").read_text())["trials"]
    return sorted((record["test"], record["seed"], record["cause"]) for record in records)


# --- pytest-timeout ---

ONLY_THE_TEST = "timeout_func_only = true"  # on a busy machine, the limit could end the fixture's imports
NEVER_ENDS = f"""{MARKED}
def TestEndless2A(make_config):
    with make_config(1) as cfg:
        while True:
            cfg.sleep(0.0001)

@pytest.mark.timeout(60)
def TestNext2A(make_config):
    with make_config(1) as cfg:
        cfg.end()
"""


@pytest.mark.slow
@pytest.mark.parametrize("how", ["--trials=1", "--sim", "--isolate"])
def test_timeout_method_thread_fails_one_test(lab: Lab, how: str) -> None:
    options = "--timeout=0.5 --timeout-method=thread --seed=1 --report=out"
    result = lab.run_quick(how, *options.split(), source=NEVER_ENDS, ini=ONLY_THE_TEST)
    assert records_of(lab) == [("TestEndless2A", 1, "timeout"), ("TestNext2A", 1, "")]
    assert "os._exit" not in result.stdout.str()


IGNORES_INTERRUPTION = f"""{MARKED}
import contextlib, time
from labrun.session.items import time_limit
time_limit.GRACE = 0.1

def TestStubborn2A(make_config):
    while True:
        with contextlib.suppress(BaseException):
            time.sleep(100)
            make_config(1)
"""


def test_timeout_method_thread_ends_the_process_if_the_test_goes_on(lab: Lab) -> None:
    options = "--timeout=0.5", "--timeout-method=thread"
    result = lab.run_quick(*options, source=IGNORES_INTERRUPTION, ini=ONLY_THE_TEST)
    assert result.ret == 1
    result.stdout.fnmatch_lines(["*+ Timeout +*", "*in TestStubborn2A"])


@pytest.mark.slow
@pytest.mark.parametrize("method", ["thread", "signal"])
def test_error_that_follows_from_a_timeout_is_not_blamed_on_the_solution(lab: Lab, method: str) -> None:
    source = NEVER_ENDS.replace(
        "while True:\n            cfg.sleep(0.0001)",
        "try:\n            while True: cfg.sleep(0.0001)\n        finally:\n            __import__('threading').Lock().release()",
    )
    options = f"--sim --timeout=0.2 --timeout-method={method} --seed=1 --report=out -k Endless"
    lab.run_quick(*options.split(), source=source, ini=ONLY_THE_TEST)
    assert records_of(lab) == [("TestEndless2A", 1, "timeout")]


# --- os._exit ---

EXITS = "    def RequestVote(self, args, reply):\n        os._exit(1)\n"


@pytest.mark.slow
@pytest.mark.parametrize("how", ["--trials=2", "--hunt=1x", "--sim-check"])
def test_exit_has_the_same_cause_in_each_repetition(lab: Lab, how: str) -> None:
    lab.solution(changed(INHERITED, methods=EXITS))
    only = ["-k", "Initial"] * ("hunt" not in how)
    result = lab.run("-m", "2A", *only, "--raft=raft.py", "--sim", "--seed=1", "--report=out", how)
    assert {cause for _, _, cause in records_of(lab)} == {"exit"}
    assert "no journal" not in result.stdout.str()


# --- xdist ---

CRASHES_ONCE = f"""{MARKED}
def TestCrashes2A(make_config, request):
    if request.node.name.endswith("[trial1]"):
        os.kill(os.getpid(), 9)

def TestPasses2A(make_config):
    with make_config(1) as cfg:
        cfg.end()
"""


@pytest.mark.release
@pytest.mark.parametrize("mode", ["load", "loadfile", "loadscope", "loadgroup", "worksteal", "each"])
def test_each_mode_of_xdist_counts_each_trial_once(lab: Lab, mode: str) -> None:
    result = lab.run_quick("-n2", f"--dist={mode}", "--trials=3", "--seed=1", "--report=out", source=CRASHES_ONCE)
    crashes = [("TestCrashes2A", 1, ""), ("TestCrashes2A", 2, "exit"), ("TestCrashes2A", 3, "")]
    assert records_of(lab) == [*crashes, *(("TestPasses2A", seed, "") for seed in (1, 2, 3))]
    result.stdout.fnmatch_lines(["    1 of 3 trials; seed 2"])
    assert "did not run" not in result.stdout.str()


# The first new worker ends its collection while the second is still collecting.
SLOW_NEW_WORKERS = """
import os, pathlib, time

def pytest_collection():
    worker, sign = os.environ.get("PYTEST_XDIST_WORKER"), pathlib.Path("collecting")
    if worker == "gw3":
        sign.touch()
        time.sleep(0.5)
    while worker == "gw2" and not sign.exists():
        time.sleep(0.01)
"""


@pytest.mark.release
@pytest.mark.parametrize("crashing", [(1,), (0, 1)])
def test_dist_each_goes_on_when_new_workers_overlap_or_crash(lab: Lab, crashing: tuple[int, ...]) -> None:
    lab.pytester.makepyfile(slow_new_workers=SLOW_NEW_WORKERS)
    source = CRASHES_ONCE.replace('"[trial1]"', repr(tuple(f"[trial{n}]" for n in crashing)))
    options = "-n2", "--dist=each", "-pslow_new_workers", "--trials=3", "--seed=1", "--report=out"
    lab.run_quick(*options, source=source, ini="pythonpath = .")
    crashes = [("TestCrashes2A", n + 1, "exit" if n in crashing else "") for n in range(3)]
    assert records_of(lab) == [*crashes, *(("TestPasses2A", seed, "") for seed in (1, 2, 3))]


def test_failure_in_one_worker_outweighs_a_pass_in_another(lab: Lab) -> None:
    source = f"{MARKED}import time\ndef TestDiffers2A(make_config, worker_id):\n    if worker_id == 'gw1':\n        time.sleep(0.5)\n        with make_config(1) as cfg: cfg.fail('only here')"
    lab.run_quick("-n2", "--dist=each", "--seed=1", "--report=out", source=source)
    assert records_of(lab) == [("TestDiffers2A", 1, "lab")]


@pytest.mark.release
def test_table_names_the_trials_that_xdist_has_given_up(lab: Lab) -> None:
    result = lab.run_quick("-n1", "--max-worker-restart=0", "--trials=3", "--seed=1", source=CRASHES_ONCE)
    result.stdout.fnmatch_lines(["did not run: seeds 2 to 3 of TestPasses2A", "did not run: seed 3 of TestCrashes2A"])


def test_table_names_the_trials_after_the_first_failure_with_x(lab: Lab) -> None:
    skipped = f"{MARKED}\n@pytest.mark.skip\ndef TestSkipped2A(make_config): pass\n"
    source = skipped + QUICK_TEST.replace("cfg.checkTerms()", "cfg.fail('no')")
    result = lab.run_quick("-x", "--sim", "--trials=2", "--seed=1", source=source)
    missing = [line for line in result.outlines if line.startswith("did not run")]
    assert missing == ["did not run: seed 2 of TestQuick2A", "did not run at all: TestOther2A"]


@pytest.mark.parametrize("workers", ["-n0", "-n1"])
def test_trials_run_in_rounds(lab: Lab, workers: str) -> None:
    output = lab.run_quick("-v", "--sim", "--trials=2", workers).stdout.str()
    order = list(dict.fromkeys(re.findall(r"Test(\w+)2A\[trial(\d)]", output)))
    assert order == [("Quick", "0"), ("Other", "0"), ("Quick", "1"), ("Other", "1")]


@pytest.mark.release
def test_each_worker_begins_with_an_early_round(lab: Lab) -> None:
    source = QUICK_TEST.replace("cfg.end()", "cfg.fail('no')")
    output = lab.run_quick("-v", "--sim", "--trials=200", "-n2", "--maxfail=1", source=source).stdout.str()
    assert max(map(int, re.findall(r"\[trial(\d+)]", output))) < 10


# --- the text of a failure ---

NO_LEADER = f"{MARKED}\ndef TestLeader2A(make_config):\n    with make_config(3) as cfg:\n        cfg.checkOneLeader()\n"
NEVER_CAMPAIGNS = "    def ticker(self):\n        pass\n"
CAUSE, REPEAT = "no server ever sent RequestVote", "pytest -m 2A -k TestLeader2A --raft raft.py --sim --seed 7"


def run_without_leader(lab: Lab, *options: str) -> str:
    lab.solution(changed(INHERITED, methods=NEVER_CAMPAIGNS))
    return lab.run_quick("--raft=raft.py", "--sim", "--seed=7", *options, source=NO_LEADER).stdout.str()


@pytest.mark.slow
@pytest.mark.parametrize("how", ["--tb=auto", "--tb=native", "-n1"])
def test_junit_xml_has_cause_and_command_and_the_terminal_has_them_last(lab: Lab, how: str) -> None:
    output = run_without_leader(lab, how, "--junitxml=out.xml", "--report=out")
    text = ElementTree.parse(lab.pytester.path / "out.xml").findtext(".//failure", "")
    log = (lab.pytester.path / "out/logs/TestLeader2A-seed7.log").read_text()
    for shown in (text, log, output):
        assert (shown.count(CAUSE), shown.count(REPEAT)) == (1, 1)
    assert output.index("first failure") < output.index(CAUSE) < output.index(REPEAT)


@pytest.mark.slow
@pytest.mark.parametrize("options", ["--no-summary -q", "--no-summary -q --trials=2", "--tb=short --show-capture=no"])
def test_short_output_has_cause_and_command(lab: Lab, options: str) -> None:
    output = run_without_leader(lab, *options.split())
    assert CAUSE in output
    assert REPEAT in output


def test_failure_without_a_traceback_has_the_command_in_its_text(lab: Lab) -> None:
    lab.solution("no_make = True")
    lab.run_quick("--raft=raft.py", "--sim", "--seed=7", "--junitxml=out.xml", source=NO_LEADER)
    assert ElementTree.parse(lab.pytester.path / "out.xml").findtext(".//failure", "").endswith(REPEAT)
