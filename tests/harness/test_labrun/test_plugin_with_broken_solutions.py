"""Tests of broken solutions: a run always ends with a clear failure, and never passes, hangs or loses its result.

Each case runs the lab's own TestInitialElection2A in a separate process, as a student or grader would.
"""

import sys

import pytest

from conftest import QUICK_TEST, Lab
from support.changes import INHERITED, changed

ONE_TEST = ("-m", "2A", "-k", "TestInitialElection2A")
XDIST = pytest.mark.parametrize(
    "xdist", [[], pytest.param(["-n", "1"], marks=pytest.mark.release)], ids=["here", "in a worker"]
)


def fails(lab: Lab, *lines: str, args: list[str] | None = None) -> str:
    """Run a lab test on raft.py. Check that it fails and prints these lines in order, and return all output."""
    result = lab.run(*ONE_TEST, "--raft", "raft.py", *(args or []))
    result.assert_outcomes(failed=1, deselected=None)
    assert result.ret == pytest.ExitCode.TESTS_FAILED
    result.stdout.fnmatch_lines([f"*{line}*" for line in lines])
    return result.stdout.str()


def test_skeleton_fails_with_lab_message_and_line_of_test(lab: Lab) -> None:
    result = lab.run("-m", "2A", "--raft", "raft.skeleton", "-n", "1", "--sim")
    result.assert_outcomes(failed=3)
    result.stdout.fnmatch_lines(
        [
            "*--- FAIL: Test*2A (*s)",
            "    expected one leader, got none",
            "*tests/test_2a.py:*: in Test*",
            "    *cfg.checkOneLeader()",
            "E*LabFailure: expected one leader, got none: GetState showed servers 0, 1 and 2 in term 0 at * s",
            "pytest -m 2A -k Test*2A --raft raft.skeleton -c * --sim --seed *",
        ]
    )
    assert "config.py:" not in result.stdout.str()  # the harness's own frames are hidden


def test_missing_solution_file_is_a_usage_error(lab: Lab) -> None:
    result = lab.run("-m", "2A", "--raft", "nowhere/raft.py")
    assert result.ret == pytest.ExitCode.USAGE_ERROR
    result.stderr.fnmatch_lines(["ERROR: --raft nowhere/raft.py: there is no file or folder */nowhere/raft.py"])


def test_solution_without_make_is_reported(lab: Lab) -> None:
    lab.solution("class Raft: pass\ndef make(): pass\n")
    fails(lab, "the solution raft.py defines no Make(peers, me, persister, applyCh); */raft.py defines Raft, make")


def test_syntax_error_is_reported_with_its_line(lab: Lab) -> None:
    lab.solution("def Make(:\n")
    fails(
        lab,
        "cannot load the solution raft.py: SyntaxError at import: * (raft.py, line 1)",
        '*File "*/raft.py", line 1',
        "*def Make(:",
    )


@pytest.mark.slow
@pytest.mark.parametrize(
    ("statement", "message"),
    [
        ("1 / 0", "ZeroDivisionError at import: division by zero"),
        ("import nowhere", "ModuleNotFoundError at import: No module named 'nowhere'"),
        ("sys.exit(0)", "SystemExit at import: 0"),
    ],
)
def test_exception_at_import_is_reported_with_its_line(lab: Lab, statement: str, message: str) -> None:
    lab.solution(f"import sys\n{statement}\n")
    fails(lab, f"cannot load the solution raft.py: {message}", '*raft.py", line 2, in <module>', f"*{statement}")


def test_cause_of_an_exception_at_import_is_reported(lab: Lab) -> None:
    lab.solution("try:\n    1 / 0\nexcept ZeroDivisionError as e:\n    raise ValueError('no handler') from e\n")
    fails(lab, "*ValueError at import: no handler", "*caused by ZeroDivisionError: division by zero")


@XDIST
def test_os_exit_at_import_is_reported(lab: Lab, xdist: list[str]) -> None:
    lab.solution("import os\nos._exit(0)\n")
    fails(
        lab,
        "cannot load the solution raft.py: LabFailure at import: the solution called os._exit(0)*",
        "called os._exit(0)",
        args=xdist,
    )


def test_exception_in_make_shows_lines_of_the_solution(lab: Lab) -> None:
    lab.solution("def Make(peers, me, persister, applyCh):\n    raise ValueError('no server')\n")
    fails(
        lab,
        "*make_config(3)*",
        "raft.py:2: in Make",
        "E *ValueError: no server",
        "pytest -m 2A -k TestInitialElection2A --raft raft.py -c *pyproject.toml --seed",
    )


def test_make_with_too_few_parameters_fails(lab: Lab) -> None:
    lab.solution("def Make(peers, me): pass\n")
    fails(lab, "TypeError: Make() takes 2 positional arguments but 4 were given")


@pytest.mark.parametrize(
    ("returned", "message"),
    [
        ("None", "Make must return a Raft with a method GetState: it returned None"),
        ("type('R', (), {'GetState': print})()", "Make must return a Raft with a method Start"),
    ],
)
def test_make_that_returns_no_raft_is_reported(lab: Lab, returned: str, message: str) -> None:
    lab.solution(f"def Make(peers, me, persister, applyCh):\n    return {returned}\n")
    fails(lab, message)


def test_blocking_make_is_ended_by_timeout(lab: Lab) -> None:
    lab.solution("import threading\ndef Make(*args):\n    threading.Event().wait()\n")
    fails(lab, "E *Failed: Timeout (>1.0s) from pytest-timeout.", args=["--timeout=1", "-o=timeout_func_only=true"])


DEADLOCKS_AT_THE_TIMEOUT = """\
    def GetState(self):
        import signal
        with self.mu:
            signal.setitimer(signal.ITIMER_REAL, 0.5)
            with self.mu:
                return 0, False
"""


@pytest.mark.skipif(sys.platform == "win32", reason="Windows has no setitimer")
def test_timeout_in_deadlocked_getstate_shows_threads(lab: Lab) -> None:
    """GetState brings pytest-timeout's alarm forward.

    A fixed time may end before GetState on a busy machine. On an idle one, it lets so many threads pile up that the
    report leaves out most stacks.
    """
    lab.solution(changed(INHERITED, methods=DEADLOCKS_AT_THE_TIMEOUT))
    fails(
        lab,
        "raft.py:*: in GetState",
        "    with self.mu:",
        "E *Failed: Timeout (>300.0s) from pytest-timeout.",
        "the threads at the end:",
        "server 0 ticker: in Raft.*, */raft/raft.py:*",
        "Stack of server * ticker*",
        args=["--timeout=300", "-o=timeout_func_only=true", "-v"],
    )


def test_wrong_return_value_of_getstate_is_reported(lab: Lab) -> None:
    lab.solution(changed(INHERITED, methods="    def GetState(self):\n        return True\n"))
    fails(lab, "GetState must return (currentTerm, isLeader), an int and a bool: server 0: True")


def test_exception_in_rpc_handler_fails_with_its_line(lab: Lab) -> None:
    lab.solution(
        changed(INHERITED, methods="    def RequestVote(self, args, reply):\n        raise KeyError('a bug')\n")
    )
    fails(
        lab,
        "raft.py:*: in RequestVote",
        "The above exception was the direct cause",
        "LabFailure: thread 'RPC handler Raft.RequestVote' died: KeyError: 'a bug': in RequestVote, */raft.py:*",
    )


def test_exception_in_ticker_thread_fails_with_its_line(lab: Lab) -> None:
    lab.solution(
        changed(INHERITED, methods="    def ticker(self):\n        time.sleep(1)\n        self.no_such_attribute\n")
    )
    fails(
        lab,
        "raft.py:*: in ticker",
        "LabFailure: thread 'server * ticker' died: AttributeError: *no_such_attribute*in ticker, */raft.py:*",
    )


def test_misspelt_rpc_method_fails_although_swallowed(lab: Lab) -> None:
    lab.solution(
        changed(
            INHERITED,
            methods="    def askForVote(self, peer, args):\n"
            "        try:\n"
            "            self.peers[peer].Call('Raft.RequestVotes', args, RequestVoteReply())\n"
            "        except Exception:\n"
            "            pass\n",
        )
    )
    fails(
        lab,
        "died: LabrpcError: labrpc.Service.dispatch(): unknown method RequestVotes in Raft.RequestVotes; expecting one of [[]*'RequestVote'*",
    )


def test_sending_a_lock_in_an_rpc_fails(lab: Lab) -> None:
    lab.solution(
        changed(
            INHERITED,
            methods="    def askForVote(self, peer, args):\n"
            "        args.Term = self.mu\n"
            "        self.peers[peer].Call('Raft.RequestVote', args, RequestVoteReply())\n",
        )
    )
    fails(
        lab,
        "raft.py:*",
        "died: LabgobError: labgob: cannot encode raft.raft.RequestVoteArgs: the field Term holds _thread.lock",
    )


def test_wrong_object_on_applych_fails(lab: Lab) -> None:
    lab.solution(changed(INHERITED, methods="    def applier(self):\n        self.applyCh.put('done')\n"))
    fails(lab, "what is put on applyCh must be an ApplyMsg: server * put 'done'")


EXITS = {
    "os._exit": "os._exit(0)",
    "posix._exit": "import posix; posix._exit(0)",
    "os._exit swallowed": "\n        try: os._exit(0)\n        except BaseException: pass",
}


@pytest.mark.slow
@XDIST
@pytest.mark.parametrize("how", EXITS.values(), ids=EXITS)
def test_thread_that_calls_exit_fails_the_test(lab: Lab, how: str, xdist: list[str]) -> None:
    lab.solution(changed(INHERITED, methods=f"    def ticker(self):\n        time.sleep(0.2)\n        {how}\n"))
    fails(lab, "exit(0)*which would end the whole run*", args=xdist)


@XDIST
def test_getstate_that_calls_exit_fails_the_test(lab: Lab, xdist: list[str]) -> None:
    lab.solution(changed(INHERITED, methods="    def GetState(self):\n        sys.exit(0)\n"))
    fails(lab, "SystemExit: 0", args=xdist)


@pytest.mark.release
@XDIST
def test_excessive_output_is_shortened(lab: Lab, xdist: list[str]) -> None:
    lab.solution(
        changed(
            INHERITED,
            methods="    def ticker(self):\n        for i in range(10_000):\n            print(i, 'x' * 50)\n",
        )
    )
    output = fails(lab, "expected one leader, got none", "(* earlier lines; -s shows all prints)", args=xdist)
    assert len(output) < 100_000


LEAKY = {
    "sleeps": "while True: time.sleep(0.01)",
    "spins": "while True: pass",
    "waits": "threading.Event().wait()",
    "catches": "\n        while True:\n            try: time.sleep(0.01)\n            except SystemExit: pass",
}


@pytest.mark.slow
@XDIST
@pytest.mark.parametrize("body", LEAKY.values(), ids=LEAKY)
def test_thread_running_after_kill_is_reported_and_harmless(lab: Lab, body: str, xdist: list[str]) -> None:
    lab.solution(
        changed(
            INHERITED,
            methods="    def Kill(self):\n        super().Kill()\n        threading.Thread(target=self.leak, name='leaky').start()\n"
            f"    def leak(self):\n        {body}\n",
        ),
        "mine.py",
    )
    source = """
import threading, time, pytest
pytestmark = getattr(pytest.mark, "2A")

def TestLeaks2A(make_config):
    with make_config(1) as cfg:
        cfg.checkTerms()

def test_time_left_for_others():
    begun = time.process_time()
    for _ in range(100):
        time.sleep(0.001)  # takes 5 ms of CPU time if another thread computes
    assert time.process_time() < begun + 0.2
"""
    result = lab.run_quick("--raft", "mine.py", *xdist, source=source)
    result.assert_outcomes(passed=2, warnings=1)
    result.stdout.fnmatch_lines(
        ["*LeakWarning: a thread still runs after Kill, in Raft.leak, */mine.py:*. Check killed*"]
    )


@pytest.mark.release
def test_coverage_is_saved_although_threads_never_end(lab: Lab) -> None:
    start = "threading.Thread(target=threading.Event().wait).start()"
    lab.solution(
        changed(INHERITED, methods=f"    def Kill(self):\n        super().Kill()\n        {start}\n        {start}\n"),
        "mine.py",
    )
    (lab.pytester.path / "test_quick.py").write_text(QUICK_TEST)
    command = ("coverage", "run", "-m", "pytest", "--raft=mine.py", "test_quick.py::TestQuick2A")
    lab.pytester.run(sys.executable, "-m", *command, timeout=100).assert_outcomes(passed=1, warnings=1)
    assert (lab.pytester.path / ".coverage").exists()
