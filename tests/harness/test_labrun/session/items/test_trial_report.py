"""Tests of what the report of a failure leaves out unless -v asks for it, and of its note on an optional test."""

from support.changes import INHERITED, changed

HOLDS_THE_LOCK = """
def RequestVote(self, args, reply):
    with self.mu:
        threading.Event().wait()
"""

RAISES_WITH_THE_LOCK = """
def AppendEntries(self, args, reply):
    with self.mu:
        time.sleep(1)
        raise KeyError(args.Term)
"""

RAISES_IN_MAKE = """
def boot(self):
    super().boot()
    raise KeyError("no state")
"""


def output_of(lab, methods, *options):
    lab.solution(changed(INHERITED, methods=methods))
    result = lab.run("-m", "2A", "-k", "Initial", "--raft", "raft.py", "--sim", "--seed", 1, *options)
    result.assert_outcomes(failed=1)
    return result.stdout


def test_hang_lists_the_holders_of_locks_and_counts_the_idle_threads(lab):
    output = output_of(lab, HOLDS_THE_LOCK)
    output.fnmatch_lines(
        ["the threads at the end:", "    server * RequestVote: in *, raft.py:*, holding *"], consecutive=True
    )
    output.fnmatch_lines(["    and * other threads; -v lists them"])
    output.no_fnmatch_line("* applier: *")


def test_verbose_report_has_all_threads(lab):
    output_of(lab, HOLDS_THE_LOCK, "-v").fnmatch_lines(["the threads at the end:", "* applier: *"])


def test_exception_lists_no_threads_and_only_verbose_has_all_its_facts(lab):
    output = output_of(lab, RAISES_WITH_THE_LOCK)
    output.no_fnmatch_line("the threads at the end:")
    assert output.str().count("- facts -") < output_of(lab, RAISES_WITH_THE_LOCK, "-v").str().count("- facts -")


def test_server_that_got_no_kill_is_not_blamed_for_its_threads(lab):
    output_of(lab, RAISES_IN_MAKE).no_fnmatch_line("*still runs after Kill*")


def test_failed_challenge_says_that_it_is_optional(lab):
    lab.solution("from shardkv.server import *\nfrom shardkv.client import *\ndef StartServer(*_): 1 / 0", "mine.py")
    for test, is_optional in (("TestChallenge1Delete", True), ("TestStaticShards", False)):
        result = lab.run("-m", "4B", "-k", test, "--shardkv", "mine.py", "--sim")
        result.assert_outcomes(failed=1)
        assert (f"lab: {test} is an optional challenge, and gives no points" in result.stdout.lines) == is_optional
