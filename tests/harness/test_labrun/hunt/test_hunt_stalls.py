"""Tests of stalled threads: where they stall, what the rules make of them, and how a report explains them."""

import re
from collections import Counter
from pathlib import Path
from random import Random

import pytest

from labrun.hunt.activity import Activity
from labrun.hunt.amount import Amount
from labrun.hunt.execute import Target, execute
from labrun.hunt.printing import as_test
from labrun.hunt.search import Hunt
from labrun.run.stalls import StallLine
from labrun.run.trial_settings import Window
from labwatch import journal as j
from raft.raft import AppendEntriesArgs, AppendEntriesReply, RequestVoteArgs, RequestVoteReply
from support.changes import MARK, PLAIN, changed, edit, marked_line, write_raft
from support.fakes.raft_trial import FakeTrial
from support.fork_server import run_module
from support.raft_hunts import walk
from support.seeds import first_run
from support.solutions import solutions
from support.virtual_trials import run_or_raise

TWO_SECTIONS = {
    "            self.log.append(LogEntry(self.currentTerm, command))\n": (
        f"        with self.mu:{MARK}\n            self.log.append(LogEntry(self.currentTerm, command))\n"
    )
}
SECOND_CHECK = f'{MARK}\n            if self.state != "leader":\n                return -1, 0, False\n'
SECOND_SECTION = 'stalls.before("Raft.Start", "with self.mu:", 2, nth=2)'
NEW_LEADER = (
    "walk.elect(0)",
    "random_commands.start(0.05)",
    "sleep(0.3)",
    "delays.drop_requests([0], [1, 2])",
    "walk.wait_for_leader()",
    "sleep(0.8)",
)
OWN_LOCK_HELPER = """
    @contextlib.contextmanager
    def locked(self):
        with self.mu:
            yield

    def GetState(self):
        with self.locked():
            return self.currentTerm, self.state == "leader"

    def RequestVote(self, args, reply):
        with self.locked():
            self.persist()
        super().RequestVote(args, reply)
"""


def target(folder: Path, source: str = PLAIN) -> Target:
    return Target(solutions(write_raft(folder, source)), "2C")


def lines_of(raft: Target) -> Counter[StallLine]:
    return raft.activity.lines


def write_failing_test(folder: Path, raft: Target) -> None:
    outcomes = (execute(raft, walk(SECOND_SECTION, *NEW_LEADER), seed) for seed in range(30))
    outcome = next(outcome for outcome in outcomes if outcome.kind)
    (folder / "test_scenario.py").write_text(as_test(raft, outcome))


def run_test(folder: Path, *options: str) -> tuple[int, str]:
    done = run_module("pytest", "test_scenario.py", "--raft=myraft.py", *options, cwd=folder)
    return done.returncode, " ".join(done.stdout.split())


# --- lines ---


def test_threads_can_stall_before_a_lock_a_put_and_a_call_but_not_with_a_lock(tmp_path):
    lines = lines_of(target(tmp_path, changed(PLAIN, TWO_SECTIONS)))
    assert {line for line in lines if line.function in ("Raft.Start", "Raft.applier", "Raft.askForVote")} == {
        StallLine("Raft.Start", "with self.mu:"),
        StallLine("Raft.Start", "with self.mu:", 2),
        StallLine("Raft.applier", "with self.mu:"),
        StallLine("Raft.applier", "self.applyCh.put(message)"),
        StallLine("Raft.askForVote", 'if not self.peers[peer].Call("Raft.RequestVote", args, reply):'),
        StallLine("Raft.askForVote", "with self.mu:"),
    }
    assert {line.function for line in lines}.isdisjoint(["Raft.persist", "Raft.Kill"])


def test_line_that_uses_a_lock_helper_stands_for_the_helper(tmp_path):
    lines = lines_of(target(tmp_path, changed(PLAIN, methods=OWN_LOCK_HELPER, top="import contextlib")))
    assert StallLine("Raft.RequestVote", "with self.locked():") in lines
    assert {line.function for line in lines}.isdisjoint(["Raft.locked", "Raft.persist", "Raft.GetState"])


@pytest.mark.parametrize(
    ("line", "exists"),
    [
        (StallLine("Raft.Start", "with self.mu:", 2), True),
        (StallLine("Raft.Start", "with self.mu:", 3), False),
        (StallLine("Raft.Start", "with self.lock:"), False),
        (StallLine("Server.Start", "with self.mu:"), False),
    ],
)
def test_line_exists_if_its_function_has_its_text_often_enough(tmp_path, line, exists):
    assert line.exists_in([write_raft(tmp_path, changed(PLAIN, TWO_SECTIONS))]) == exists


def test_seldom_lines_are_chosen_more_often():
    activity = Activity(Counter({StallLine("seldom", ""): 2, StallLine("often", ""): 20_000}))
    chosen = Counter(line.split('"')[1] for seed in range(200) for line in activity.random_stalls(Random(seed)))
    assert chosen["seldom"] > 3 * chosen["often"] > 0


@pytest.mark.release
@pytest.mark.parametrize("race_share", [None, 0.02])
def test_recording_and_counting_repeat_the_same_stalls(tmp_path, race_share):
    raft = Target(solutions(write_raft(tmp_path, PLAIN)), "2C", race_share=race_share)
    lines = lines_of(raft)
    steps = [f"stalls.before({line.function!r}, {line.code!r}, 0.05, nth={line.nth})" for line in lines]

    def stalls(**changes):
        scenario = walk(*NEW_LEADER[:2], *steps, *NEW_LEADER[2:])
        result = run_or_raise(raft.settings_for(scenario, 1, keep_journal=True, **changes))
        return [(e.time, e.server, e.where) for e in result.journal.events if type(e) is j.Stalled]

    plain = stalls()
    assert StallLine("Raft.applier", "self.applyCh.put(message)") in lines
    assert len({where for _, _, where in plain}) == len(lines)
    assert plain == stalls(window=Window()) == stalls(counts_lines=True)


# --- rules ---


@pytest.mark.parametrize("has_stall", [False, True])
def test_stalled_leader_is_not_accused_of_leading_an_old_term(has_stall):
    trial = FakeTrial()
    trial.call(0, 1, RequestVoteArgs(1, 0), RequestVoteReply(1, True))
    trial.call(0, 1, AppendEntriesArgs(1, 0), AppendEntriesReply(2))
    if has_stall:
        trial.journal.stalled(0, 0.6, "myraft.py:1")
    trial.now += 0.5
    trial.journal.said(0, 1, (1, True))
    assert [finding.kind for finding in trial.monitor.findings] == ([] if has_stall else ["leads an old term"])


JOINS_ITS_APPLIER = """
    def go(self, function, *args):
        thread = threading.Thread(target=function, args=args, daemon=True)
        thread.start()
        if function == self.applier:
            self.applier_thread = thread

    def Kill(self):
        super().Kill()
        self.applier_thread.join()
"""


def test_stalls_do_not_add_up_to_a_call_that_hangs(tmp_path):
    """After its restart, a server puts the whole log on applyCh in one batch, and Kill waits for that."""
    stall = 'stalls.before("Raft.applier", "self.applyCh.put(message)", 2.5)'
    restart = "walk.restart(cfg.walk.leader())", "sleep(1.6)"
    scenario = walk("random_commands.start(0.02)", "walk.elect(0)", "sleep(2.4)", stall, *restart, *restart)
    outcome = execute(target(tmp_path, changed(PLAIN, methods=JOINS_ITS_APPLIER)), scenario, 1)
    assert outcome.message == ""


# --- reports ---


@pytest.mark.release
def test_saved_test_explains_its_stall_and_follows_the_line(tmp_path):
    raft = target(tmp_path, changed(PLAIN, TWO_SECTIONS))
    write_failing_test(tmp_path, raft)
    file = tmp_path / "myraft.py"
    edit(file, "    def Start(self, command):\n", "    def Start(self, command):\n        # an edit\n")
    status, output = run_test(tmp_path)
    cause = output.rpartition("likely causes")[2].lstrip("- ")
    line = marked_line(file)
    assert status == pytest.ExitCode.TESTS_FAILED
    assert f"they stalled at myraft.py:{line}" in cause
    assert f"{line} | with self.mu:" in cause

    edit(file, f"{MARK}\n", SECOND_CHECK)
    status, output = run_test(tmp_path)
    assert (status, "nothing has stalled" in output) == (pytest.ExitCode.OK, False)

    edit(file, SECOND_CHECK, SECOND_CHECK.replace("self.state", "self.role"))
    status, output = run_test(tmp_path)
    assert (status, "they stalled at" in output) == (pytest.ExitCode.TESTS_FAILED, False)

    write_raft(tmp_path, PLAIN)
    status, output = run_test(tmp_path)
    assert status == pytest.ExitCode.OK
    assert "nothing has stalled before occurrence 2 of `with self.mu:` in Raft.Start" in output


PUTS_IN_TWO_THREADS = f"""
    def applier(self):
        self.go(self.deliver)
        self.deliver()

    def deliver(self):
        while not self.dead:
            with self.mu:
                self.lastApplied = index = min(self.commitIndex, self.lastApplied + 1)
                is_new, self.delivered = index > getattr(self, "delivered", 0), index
                message = ApplyMsg(True, self.log[index].Command, index)
            if is_new:
                self.applyCh.put(message){MARK}
            time.sleep(0.005)
"""
TWO_STALLS = """
import pytest

@pytest.mark.hunt(seed=1)
def TestHunt2B(make_config):
    with make_config(3) as cfg:
        cfg.one(1, 3, True)
        cfg.stalls.before("Raft.sendEntries", "with self.mu:", 0.02)
        cfg.stalls.before("Raft.deliver", "self.applyCh.put(message)", 0.5)
        for command in range(2, 12):
            cfg.one(command, 1, True)
        cfg.stalls.stop()
"""


@pytest.mark.release
def test_cause_names_only_the_stall_that_the_failure_needs(tmp_path):
    file = write_raft(tmp_path, changed(PLAIN, methods=PUTS_IN_TWO_THREADS))
    (tmp_path / "test_scenario.py").write_text(TWO_STALLS)
    _, output = run_test(tmp_path)
    assert re.search(rf"they stalled at myraft.py:{marked_line(file)} -", output)
    assert output.rindex("several of its threads put messages") < output.rindex("they stalled at")


INNOCENT_STALLS = """
import pytest

@pytest.mark.hunt(seed=1)
def TestHunt2A(make_config):
    with make_config(3) as cfg:
        cfg.checkOneLeader()
        term = cfg.checkTerms()
        cfg.stalls.before("Raft.AppendEntries", "with self.mu:", 1.9)
        cfg.sleep(20)
        cfg.stalls.stop()
        if cfg.rafts[0].GetState()[0] > term:
            cfg.fail("the term has changed")
"""


@pytest.mark.release
def test_stall_at_the_first_line_of_a_handler_is_listed(tmp_path):
    write_raft(tmp_path, PLAIN)

    def output_with(seed):
        (tmp_path / "test_scenario.py").write_text(changed(INNOCENT_STALLS, {"seed=1": f"seed={seed}"}))
        return run_test(tmp_path)[1]

    output = first_run(output_with, lambda output: "1 failed" in output)
    assert "the term has changed" in output
    assert re.search(r"threads stall, as they can on a busy machine; they stalled at myraft.py:\d+", output)


def test_walk_can_stall_before_a_second_section(tmp_path):
    raft = target(tmp_path, changed(PLAIN, TWO_SECTIONS))
    lines = (line for seed in range(1000) for line in raft.walk(seed).lines)
    assert any(line.startswith('cfg.stalls.before("Raft.Start", ') and "nth=2" in line for line in lines)


@pytest.mark.release
def test_shrinking_removes_a_stall_that_the_failure_does_not_need(tmp_path):
    raft = target(
        tmp_path,
        changed(
            PLAIN,
            {
                "            self.follow(args.Term)\n": "            self.follow(args.Term)\n            assert self.currentTerm < 2\n"
            },
        ),
    )
    hunt = Hunt(raft, 1, Amount(scenarios=1))
    assert hunt.try_stored(walk('stalls.before("Raft.applier", "with self.mu:", 1)', *NEW_LEADER), 1).kind
    assert [line for line in hunt.run_walks().outcome.lines if "stalls" in line] == []


def test_stalls_need_virtual_time(lab):
    source = "def TestStall2A(make_config):\n    with make_config(3) as cfg:\n        cfg.stalls.stop()\n"
    lab.run_quick(source=source).stdout.fnmatch_lines(["*cfg.stalls needs virtual time in one process: use --sim*"])
