"""Tests of --sim and --sim-check, which run the lab's own tests in virtual time."""

import re
import sys
from pathlib import Path

import pytest

from conftest import REPOSITORY, Lab
from labrun.run.trial_run import run_trial
from support.changes import INHERITED, changed
from support.seeds import first_run
from support.virtual_trials import trial_of

TWO_LEADERS = """
    def RequestVote(self, args, reply):
        with self.mu:
            self.followNewerTerm(args.Term)
            reply.Term = self.currentTerm
            reply.VoteGranted = args.Term == self.currentTerm  # whoever asks, however often

    def AppendEntries(self, args, reply):
        if not self.GetState()[1]:  # and a leader listens to no other
            super().AppendEntries(args, reply)
"""


def sim(lab: Lab, *args: object) -> pytest.RunResult:
    return lab.run("-m", "2A", "--sim", "-p", "no:cacheprovider", *args)


def test_sim_option_runs_trials_in_virtual_time(lab: Lab) -> None:
    result = sim(lab, "--trials", "2", "--seed", "1")
    result.assert_outcomes(passed=6)
    result.stdout.re_match_lines(
        [
            r"lab: --raft raft/raft.py --seed 1, 2 trials, virtual time",
            r"TestInitialElection2A +0 +2 +[34]\.\d ± \d\.\d +\d+ ± .*",
            r"TestReElection2A +0 +2 +[4-7]\.\d ± \d\.\d +\d+ ± .*",
            r"TestManyElections2A +0 +2 +[5-9]\.\d ± \d\.\d +\d+ ± .*",
        ]
    )


def test_failing_seed_gives_the_same_failure_in_every_run(lab: Lab, monkeypatch: pytest.MonkeyPatch) -> None:
    """The message, virtual time, RPCs and bytes are the same for every PYTHONHASHSEED."""
    same_timeouts = "base.ELECTION_TIMEOUT = (0.4, 0.4)"  # so that all start elections at the same time
    raft = lab.solution(changed(INHERITED, methods=TWO_LEADERS, top=same_timeouts))
    failed = first_run(
        lambda seed: run_trial(trial_of(raft, "TestInitialElection2A", seed)),
        lambda result: "(>1) leaders" in str(result.error),
    )
    args = ["-m", "2A", "--sim", "--raft=raft.py", f"--seed={failed.settings.seed}", "-k", "TestInitialElection2A"]
    seen = set()
    for hash_seed in range(2):
        monkeypatch.setenv("PYTHONHASHSEED", str(hash_seed))
        result = lab.pytester.run(
            sys.executable, "-m", "pytest", *args, REPOSITORY / "tests"
        )  # a fork keeps its hashes
        result.assert_outcomes(failed=1)
        output = result.stdout.str()
        events = output.split("LabFailure: ", 1)[1].split("---- repeat with")[0]
        seen.add((re.search(r"LabFailure: .*", output)[0], events))  # type: ignore[index]
    assert len(seen) == 1


def test_sim_check_passes_a_deterministic_solution(lab: Lab) -> None:
    result = lab.run("-m", "2A", "--sim-check", "-k", "TestInitialElection2A")
    result.assert_outcomes(passed=1)
    result.stdout.fnmatch_lines(["lab: *, virtual time"])


@pytest.mark.slow
@pytest.mark.parametrize("chance", ["hash('ticker') % 2**32", "os.getpid()"], ids=["hash", "process"])
def test_sim_check_reports_the_first_event_that_differs(lab: Lab, chance: str) -> None:
    lab.solution(
        changed(
            INHERITED,
            methods=f"    def ticker(self):\n        time.sleep({chance} / 2**40)\n        super().ticker()\n",
        )
    )
    result = lab.run("-m", "2A", "--sim-check", "-k", "TestInitialElection2A", "--raft", "raft.py", "--trials", "2")
    result.assert_outcomes(failed=2)
    result.stdout.fnmatch_lines(
        [
            "LabFailure: the solution is not deterministic: two runs with the same seed differ from event *",
            "*first run:",
            "*server * ticker: sleep *",
            "*second run:",
            "*server * ticker: sleep *",
            "*Likely causes*",
        ]
    )
    assert "no journal" not in result.stdout.str()  # it would advise to use --sim-check


VERDICTS = {
    "deadlock": (
        "    def GetState(self):\n        with self.mu:\n            with self.mu:\n                return 0, False\n",
        ["*LabFailure: GetState has not returned for 10 s: MainThread: in Raft.GetState, *raft.py:*, waiting for Raft.mu of server 0, which it holds itself"],
    ),
    "kept lock": (
        "    def boot(self):\n        self.kept = threading.RLock()\n        super().boot()\n    def GetState(self):\n        self.kept.acquire()\n        return 0, False\n"
        "    def ticker(self):\n        while not self.killed():\n            with self.kept:\n                time.sleep(0.1)\n",
        ["*in Raft.ticker, *raft.py:*, waiting for Raft.kept of server *, held by an unknown thread"],
    ),
    "spin": ("    def ticker(self):\n        while True: pass\n", ["*Spin: server * ticker has run for 3 s of CPU time at */raft.py:* in Raft.ticker"]),
    "asyncio": ("    def GetState(self):\n        import asyncio\n        asyncio.run(None)\n", ["*Unsupported: asyncio.run() at */raft.py:* in *GetState", "*without --sim*"]),
    "crash": ("    def ticker(self):\n        time.sleep(1)\n        1 / 0\n", ["*ZeroDivisionError*", "*LabFailure: thread 'server * ticker' died: ZeroDivisionError: *raft.py:*"]),
    "os._exit": ("    def ticker(self):\n        os._exit(0)\n", ["*the solution called os._exit(0), which would end the whole run*"]),
    "poll": ("    def GetState(self):\n        while not self.killed(): pass\n", ["*LabFailure: GetState has not returned for 10 s: MainThread: in Raft.*, *raft.py:*"]),
}  # fmt: skip


@pytest.mark.slow
@pytest.mark.parametrize(("body", "lines"), VERDICTS.values(), ids=VERDICTS)
def test_hanging_or_crashing_solution_fails_with_a_reason(lab: Lab, body: str, lines: list[str]) -> None:
    lab.solution(changed(INHERITED, methods=body))
    result = sim(lab, "--raft", "raft.py", "-k", "TestInitialElection2A")
    result.assert_outcomes(failed=1)
    result.stdout.fnmatch_lines(lines)


SHORT_PATIENCE = """
from labrun.run import virtual_time
from labrun.run.watchers import hang_watchdog

hang_watchdog.PATIENCE = virtual_time.PATIENCE = 1.0
hang_watchdog.INTERVAL = 0.1
"""


def test_deadlock_has_the_same_message_on_real_threads_and_in_virtual_time(lab: Lab) -> None:
    lab.solution(
        changed(
            INHERITED, methods="    def GetState(self):\n        with self.mu:\n            return super().GetState()\n"
        )
    )
    lab.solution(SHORT_PATIENCE, "impatient.py")
    options = "--raft", "raft.py", "-k", "TestInitialElection2A", "-p", "impatient"
    real, virtual = (re.findall("LabFailure: .*", lab.run(*options, *sim).stdout.str())[0] for sim in ([], ["--sim"]))
    assert real == virtual
    assert real.endswith("waiting for Raft.mu of server 0, which it holds itself")


def test_loop_that_never_waits_is_named_although_the_test_passes(lab: Lab) -> None:
    lab.solution(
        changed(
            INHERITED,
            methods="    def boot(self):\n        super().boot()\n        self.go('poller', self.poll)\n"
            "    def poll(self):\n        while not self.killed():\n            with self.mu: pass\n",
        )
    )
    result = sim(lab, "--raft", "raft.py", "-k", "TestInitialElection2A", "--seed", "1")
    result.assert_outcomes(passed=1)
    result.stdout.fnmatch_lines(["  warning: the loop at raft.py:13, in poll, never waits*"])


def test_crash_in_a_low_level_thread_gives_a_warning(lab: Lab) -> None:
    lab.solution(
        changed(
            INHERITED,
            methods="    def boot(self):\n        _thread.start_new_thread(lambda: 1 / 0, ())\n        super().boot()\n",
            top="import _thread",
        )
    )
    result = sim(lab, "--raft", "raft.py", "-k", "TestInitialElection2A")
    assert result.ret == pytest.ExitCode.OK
    result.stdout.fnmatch_lines(["*RuntimeWarning: Exception ignored in a thread*", "*ZeroDivisionError*"])


@pytest.mark.parametrize("how", ["--sim", pytest.param("--sim --isolate", marks=pytest.mark.release)])
def test_threads_running_after_kill_get_one_warning_for_their_line(lab: Lab, how: str) -> None:
    lab.solution(
        changed(
            INHERITED,
            methods="    def Kill(self):\n        super().Kill()\n        threading.Thread(target=self.leak, name='leaky').start()\n"
            "    def leak(self):\n        while True: time.sleep(0.5)\n",
        )
    )
    result = lab.run_quick("--raft=raft.py", *how.split())  # one test with three servers, and one with five
    result.assert_outcomes(passed=2, warnings=2)
    result.stdout.fnmatch_lines(["*LeakWarning: a thread still runs after Kill, in Raft.leak, */raft.py:*"])
    assert result.stdout.str().count("still runs after Kill") == 1


@pytest.mark.slow
@pytest.mark.parametrize("options", [["--sim"], ["--sim", "--isolate"], []], ids=" ".join)
def test_idle_thread_pool_is_no_leak(lab: Lab, options: list[str]) -> None:
    """Its threads end when nothing refers to the pool, and Python ends those of a global pool at exit."""
    lab.solution(
        changed(
            INHERITED,
            methods="    def boot(self):\n        global shared\n        from concurrent.futures import ThreadPoolExecutor\n"
            "        self.pool, shared = ThreadPoolExecutor(1), ThreadPoolExecutor(1)\n"
            "        self.pool.submit(int), shared.submit(int)\n        super().boot()\n",
        )
    )
    lab.run(*options, "--raft", "raft.py", "-k", "TestInitialElection2A").assert_outcomes(passed=1, warnings=0)


def test_timeout_in_an_rpc_handler_is_reported_as_timeout(lab: Lab) -> None:
    lab.solution(
        changed(
            INHERITED,
            methods="    def RequestVote(self, args, reply):\n        for _ in range(10**6):\n            sum(range(100_000))\n"
            "            with self.mu: pass\n",
        )
    )
    result = sim(lab, "--raft", "raft.py", "-k", "TestInitialElection2A", "--timeout=0.5", "-o=timeout_func_only=true")
    result.assert_outcomes(failed=1)
    result.stdout.fnmatch_lines(["--- FAIL: TestInitialElection2A*", "    Timeout (>0.5s) from pytest-timeout."])


def test_timeout_interrupts_virtual_time(lab: Lab) -> None:
    lab.solution(changed(INHERITED, methods="    def GetState(self):\n        while True: pass\n"))
    result = sim(
        lab,
        "--raft",
        "raft.py",
        "-k",
        "TestInitialElection2A or TestReElection2A",
        "--timeout=0.3",
        "-o=timeout_func_only=true",
    )
    result.assert_outcomes(failed=2)


@pytest.mark.slow
@pytest.mark.parametrize("what", ["package", "module"])
def test_solution_in_several_files_passes(lab: Lab, what: str) -> None:
    shipped = (REPOSITORY / "raft/raft.py").read_text()
    lab.solution("from .core import Make\n", "team/__init__.py")
    lab.solution(shipped.replace("import labgob\n", "import labgob\nfrom .settings import NAME\n"), "team/core.py")
    lab.solution("NAME = 'team'\n", "team/settings.py")
    where = {"package": "team", "module": "team.core"}[what]
    sim(lab, "--raft", where, "-k", "Initial", "--trials", "2").assert_outcomes(passed=2)


def test_solution_elsewhere_does_not_change_pytest_rootdir(lab: Lab, tmp_path: Path) -> None:
    """Without the plugin, pytest would take the folder of a path after an unknown option as its rootdir."""
    path = lab.solution(changed(INHERITED, methods="    pass\n"))
    result = lab.pytester.run(
        sys.executable,
        "-m",
        "pytest",
        "-m",
        "2A",
        "-k",
        "Initial",
        "--sim",
        "--raft",
        str(path),
        str(REPOSITORY / "tests"),
    )
    result.assert_outcomes(passed=1)
    result.stdout.fnmatch_lines([f"rootdir: {REPOSITORY}"])


def test_misspelled_name_in_a_test_is_not_blamed_on_the_raft(lab):
    source = """
def TestOwn(make_config):
    with make_config(3) as cfg:
        cfg.one("apple", 3, True)
        cfg.start1(0)
        cfg.conect(0)
"""
    output = lab.run_quick("--sim", "--seed=1", source=source).stdout.str()
    assert "'Config' object has no attribute 'conect'" in output
    assert "likely cause" not in output
