"""Tests that the failures of lab 4 are explained: hangs, wrong results, and the wrong steps of each group."""

import re
import threading
from pathlib import Path
from typing import NamedTuple

import pytest

from conftest import REPOSITORY
from labrun.explain import explain, reruns
from labrun.labs.shards.description import CONTROLLER_LAB, SHARDED_LAB
from labrun.labs.shards.harness.hangs import Hang, describe_threads
from labrun.run.trial_result import TrialResult
from labrun.run.trial_run import run_trial
from labrun.run.trial_settings import LabTest, TrialSettings
from labrun.solution import locate
from labrun.solution.solutions import Solutions
from labwatch.stacks.thread_report import ThreadSummary
from labwatch.stacks.threads import AwaitedLock, Place, ThreadFacts, number_of
from raft.persister import Persister
from support.changes import write_service
from support.diagnosis import kinds_of, texts_of
from support.paths import SOLUTIONS
from support.virtual_trials import run_and_inspect, run_failing

pytestmark = pytest.mark.filterwarnings("ignore")

BROKEN = SOLUTIONS / "broken_shards"
TESTS = """
def TestMove(make_config):
    with make_config(3) as cfg:
        clerk = cfg.makeClient()
        cfg.join(0)
        clerk.Put("k", "a")
        cfg.join(1)
        cfg.sleep(0.5)
        clerk.Append("k", "b")
        clerk.check("k", "ab")

def TestLaggingFollower(make_config):
    with make_config(3) as cfg:
        cfg.join(0)
        cfg.makeClient().Put("k", "a")
        cfg.scenario.cut_off(6)
        cfg.join(1)
        cfg.makeClient().Get("k")

def TestSavedSize(make_config):
    with make_config(3) as cfg:
        clerk = cfg.makeClient()
        cfg.join(0)
        clerk.Put("k", "a")
        cfg.join(1)
        cfg.sleep(1)
        cfg.fail("the groups have saved too much", kind="snapshot too large")

def TestGetAfterMove(make_config):
    with make_config(3) as cfg:
        clerk = cfg.makeClient()
        cfg.join(0)
        clerk.Put("k", "apple")
        cfg.join(1)
        cfg.sleep(1)
        clerk.check("k", "apple")

def TestWithoutController(make_config):
    with make_config(3) as cfg:
        cfg.join(0)
        cfg.sleep(0.5)
        for server in range(3):
            cfg.controller.ShutdownServer(server)
        cfg.sleep(8)
        cfg.fail("group 100 does not answer", kind="no progress")

def TestNewLeader(make_config):
    with make_config(3) as cfg:
        clerk = cfg.makeClient()
        cfg.join(1)
        clerk.Put("k", "a")
        cfg.groups[1].disconnect(cfg.groups[1].Leader())
        cfg.sleep(1.5)
"""
SERVICE = """
import shardkv.server as base
from shardkv.client import MakeClerk
from shardkv.common import *

class ShardKV(base.ShardKV):
{}

def StartServer(*args):
    kv = ShardKV(*args)
    kv.start()
    return kv
"""
LOCKED_TRANSFER = """
    def send_shards(self, names, args):
        for name in names:
            reply = InstallShardsReply()
            with self.{}:
                ok = self.make_end(name).Call("ShardKV.InstallShards", args, reply)  # the Call
            if ok and reply.Err == OK:
                self.commit(base.DeleteShards(args.Num, list(args.Shards)))
                return

    def start(self):
        self.sending = base.threading.Lock()
        super().start()
"""
LOCKED_QUERY = """
    def take_next_config(self):
        with self.mu:
            while self.gid == 100 and self.state.Current.Num == 1 and not self.dead.is_set():
                self.mck.Query(-1)  # the Call
                self.dead.wait(0.5)
        return super().take_next_config()
"""
NEEDS_THE_LOCK = """
    def start(self):
        super().start()
        base.threading.Thread(target=self.poll, daemon=True).start()

    def poll(self):
        while not self.dead.wait(0.1):
            with self.mu:
                pass
"""
REFUSING = """
    def InstallShards(self, args, reply):
        if self.gid == 101:
            reply.Err = ErrNotReady
"""
SENDING_ONCE = """
    def send_shards(self, names, args):
        if not hasattr(self, "has_sent"):
            self.has_sent = True
            for name in names:
                self.make_end(name).Call("ShardKV.InstallShards", args, InstallShardsReply())
"""
DYING = """
    def start(self):
        super().start()
        if (self.gid, self.me) == (101, 1):
            base.threading.Thread(target=self.poll, name="poller 1", daemon=True).start()

    def poll(self):
        while self.state.Current.Num == 0:
            self.dead.wait(0.1)
        self.state.Shards[3]
"""


@pytest.fixture(autouse=True)
def _quiet(monkeypatch):
    monkeypatch.setattr(threading, "excepthook", lambda arguments: None)


def trial_of(tmp_path: Path, test: str, seed: int = 1, **pieces: Path) -> TrialSettings:
    """Return a trial of the lab or of TESTS. `pieces` are named as their options; the others are the references."""
    lab = CONTROLLER_LAB if test == "TestBasic" else SHARDED_LAB
    file = lab.tests / lab.parts[0].file
    if f"def {test}(" in TESTS:
        file = tmp_path / "test_own.py"
        file.write_text(TESTS)
    found = (locate.find(str(pieces.get(piece.key, piece.default)), REPOSITORY, piece) for piece in lab.pieces)
    return TrialSettings(Solutions.of(*found), file, test, seed, part=lab.parts[0].name)


def service(tmp_path: Path, methods: str) -> Path:
    (tmp_path / "mine.py").write_text(SERVICE.format(methods))
    return tmp_path / "mine.py"


def line_with(text: str, file: Path) -> str:
    return f"{file.name}:{next(n for n, line in enumerate(file.read_text().splitlines(), 1) if text in line)}"


def findings_of(settings: TrialSettings):
    inspection = run_and_inspect(settings)
    assert inspection.unchecked == ()
    return inspection.findings


class Failure(NamedTuple):
    message: str
    facts: str
    causes: tuple[str, ...]
    kinds: tuple[str, ...]
    threads: str
    result: TrialResult  # with its recording


def failure_of(settings: TrialSettings) -> Failure:
    found = explain(run_failing(settings), LabTest())
    result, facts = found.result, "\n".join(found.failure.facts)
    threads = "\n".join(step for step in result.trial.events if step.kind == "thread")
    return Failure(str(result.error), facts, texts_of(found), kinds_of(found), threads, result)


# --- hangs ---


def test_hang_names_the_owner_its_answer_and_the_refused_transfer(tmp_path):
    mine = service(tmp_path, REFUSING)
    failure = failure_of(trial_of(tmp_path, "TestMove", shardkv=mine))
    assert "the key is in shard 7, which group 101 owns in the newest configuration, number 2" in failure.message
    assert re.search(r"Calls to group 101: server [678] answered Err='ErrWrongGroup'", failure.message)
    (cause,) = failure.causes
    assert re.search(r"group 100 sent InstallShards\(Num=2\) again .* 101 answered \(Err='ErrNotReady'\)", cause)
    assert re.search(rf"server [678]'s service .*`gid == 101` was true.*{line_with('gid == 101', mine)}", failure.facts)
    assert "servers 6, 7 and 8: in Raft.ticker" in failure.threads
    assert re.search(r"server [345] send_shards: ", failure.threads)
    assert failure.threads.count("Raft.ticker") == 1


@pytest.mark.release
def test_refused_transfer_has_not_arrived(tmp_path):
    (cause,) = failure_of(trial_of(tmp_path, "TestMove", shardkv=service(tmp_path, REFUSING + SENDING_ONCE))).causes
    assert "(Err='ErrNotReady') without logging the shard, and group 100 has stopped sending it" in cause


@pytest.mark.release
def test_hang_behind_a_lock_names_its_holder_and_does_not_blame_the_raft(tmp_path):
    failure = failure_of(trial_of(tmp_path, "TestMove", shardkv=service(tmp_path, LOCKED_QUERY)))
    assert failure.kinds == ("wait with a lock held",)
    assert re.search(
        r"^server ([345])'s service reconfigurer waits .* while it holds ShardKV.\w+ of server \1", failure.causes[0]
    )
    assert re.search(
        r"server ([345]) PutAppend: .* waiting for ShardKV.\w+ of server \1, held by server \1", failure.threads
    )


@pytest.mark.release
def test_wait_inside_the_reference_clerk_is_shown_at_the_line_that_calls_it(tmp_path):
    mine = service(tmp_path, LOCKED_QUERY.replace("self.dead.wait(0.5)", "pass") + NEEDS_THE_LOCK)
    failure = failure_of(trial_of(tmp_path, "TestWithoutController", shardkv=mine))
    assert line_with("# the Call", mine) in failure.causes[0]
    assert "shardctrler/client.py" not in " ".join([*failure.causes, failure.facts])


@pytest.mark.release
def test_long_hang_is_recorded_from_before_its_operation_began(tmp_path, monkeypatch):
    monkeypatch.setattr(reruns, "MAX_RECORDED_EVENTS", 20_000)
    failure = failure_of(trial_of(tmp_path, "TestMove", shardkv=service(tmp_path, REFUSING)))
    result, recording = failure.result, failure.result.recording
    assert recording.since < result.trial.hanging.called < recording.until < result.journal.events[-1].time
    assert "`gid == 101` was true" in failure.facts


def test_report_lists_the_threads_of_the_owner_and_the_unusual_ones():
    def thread(server, function, awaits=None):
        place = Place(function, "a.py", 1)
        return ThreadFacts(f"server {server} {function}", 0, server, place, (place,), "", (), awaits)

    lock = AwaitedLock("mu", None, "", None, False)
    threads = [thread(server, "ticker") for server in range(6)]
    threads += [thread(0, "Query"), thread(4, "apply", lock), thread(5, "apply", lock)]
    groups = [range(2), range(2, 4), range(4, 6)]
    assert describe_threads([*map(ThreadSummary.of, threads)], groups, Hang(None, None, groups[1])) == [
        "2 threads of servers 2 and 3: in ticker, a.py:1",
        "server 0 Query: in Query, a.py:1",
        "2 threads of servers 4 and 5: in apply, a.py:1, waiting for mu, held by an unknown thread",
        "and 4 more threads, at lines where each server of its group waits",
    ]


def test_object_has_the_number_of_the_server_whose_persister_it_holds():
    class Server:
        me = 1

    class WithSlots:
        __slots__ = ("me", "storage")

    for server in (Server(), WithSlots()):
        server.me, server.storage = 1, Persister()
        assert number_of(server) == 1
        server.storage._server_number = 7
        assert number_of(server) == 7


@pytest.mark.release
def test_exception_names_its_server_and_blames_no_raft_for_what_follows(tmp_path):
    failure = failure_of(trial_of(tmp_path, "TestJoinLeave", shardkv=service(tmp_path, DYING)))
    assert "thread 'poller 1' died: KeyError: 3: at server 7 of group 101, in poll" in failure.message
    assert "server 7's service  raised the exception" in failure.facts
    assert failure.causes == ()


# --- wrong results ---


@pytest.mark.release
def test_value_that_is_executed_twice_is_followed_through_both_groups(tmp_path):
    broken = BROKEN / "shard_travels_without_its_table.py"
    trials = (trial_of(tmp_path, "TestUnreliable2", seed, shardkv=broken) for seed in range(1, 10))
    failure = failure_of(next(trial for trial in trials if run_trial(trial).error is not None))
    assert failure.kinds == ("executed twice",)
    assert "made the request of InstallShards  in send_shards (shard_travels_without_its_table.py:" in failure.facts
    assert re.search(
        r"server \d+'s service  state.Shards\[\d\].Data\['\d'\] now contains '.{5}' 2 times", failure.facts
    )


def test_changed_configuration_is_shown_with_the_line_that_changes_it(tmp_path):
    failure = failure_of(trial_of(tmp_path, "TestBasic", shardctrler=BROKEN / "configurations_share_their_groups.py"))
    assert re.search(r"configs\[1\].Groups\[2\]: absent -> .* \(configurations_share_their_groups.py:", failure.facts)
    assert failure.kinds == ("old configuration changed",)


# --- steps that the trial shows ---

GET = "        if not self.commit(NoOp()):\n"
INSTALL = "self.Shards.setdefault(shard, contents.copy())"
REFUSES_FIRST = {
    GET: f"        if not self.state.serving(args.Key):\n            reply.Err = ErrWrongGroup\n            return\n{GET}"
}
NEVER_SERVES = {"if self.owner(shard) == self.Gid else None": "if self.owner(shard) == self.Gid == 100 else None"}
REVERSES_VALUES_IN_TRANSFERS = {
    "class ShardKV:": "def reverse(shard):\n    return Shard({k: v[::-1] for k, v in shard.Data.items()})\n\nclass ShardKV:",
    "self.state.Shards[shard].copy()": "reverse(self.state.Shards[shard])",
    "contents.copy()": "reverse(contents)",
}
STEPS = {
    "lagging follower refuses": (
        "TestLaggingFollower",
        REFUSES_FIRST,
        "server 6, which lags behind, replied Err='ErrWrongGroup'",
    ),
    "follower rightly refuses": (
        "TestGetAfterMove",
        {**REFUSES_FIRST, INSTALL: "pass"},
        "does the group install the shard",
    ),
    "installs, and does not serve": ("TestGetAfterMove", NEVER_SERVES, "although its leader has stored the shard"),
    "hang after an unreadable transfer": (
        "TestGetAfterMove",
        REVERSES_VALUES_IN_TRANSFERS | NEVER_SERVES,
        "still refuses the key",
    ),
    "loss after an unreadable transfer": (
        "TestGetAfterMove",
        {**REVERSES_VALUES_IN_TRANSFERS, 'shard.Data.get(args.Key, "")': '""'},
        "the server still had the value",
    ),
    "clerk keeps its configuration": (
        "TestGetAfterMove",
        {"self.sm.Query(-1)": "self.sm.Query(1)"},
        "does it ask the controller",
    ),
    "clerk ignores its configuration": (
        "TestGetAfterMove",
        {"self.config.Shards[key2shard(args.Key)]": "100"},
        "the clerk has fetched configuration 2",
    ),
    "deletes its shards": ("TestSavedSize", {}, "each key is in the tables of only one group"),
    "keeps its shards": (
        "TestSavedSize",
        {"self.Shards.pop(shard, None)": "pass"},
        "does the old owner delete a shard",
    ),
}


@pytest.mark.release
@pytest.mark.parametrize("case", STEPS)
def test_cause_asks_only_about_a_step_that_the_trial_does_not_show(tmp_path, case):
    test, edits, expected = STEPS[case]
    failure = failure_of(trial_of(tmp_path, test, shardkv=write_service(tmp_path, "shardkv", edits)))
    assert expected in failure.causes[0]


# --- inspections ---


@pytest.mark.release
def test_inspection_names_the_line_that_changes_a_command_in_the_log(tmp_path):
    findings = findings_of(trial_of(tmp_path, "TestMove", shardkv=BROKEN / "state_shares_dicts_with_the_log.py"))
    assert {finding.kind for finding in findings} == {"changes a command"}
    assert findings[0].place.endswith(line_with("shard.Data[op.Key] = ", REPOSITORY / "shardkv/server.py"))
    assert findings[0].text.startswith("in group 101 (servers 6 to 8): ")
    assert "does that line run" not in findings[0].text.lower()


@pytest.mark.release
def test_inspection_warns_of_a_call_with_a_lock_that_handlers_need(tmp_path):
    mine = service(tmp_path, LOCKED_TRANSFER.format("mu"))
    (finding,) = findings_of(trial_of(tmp_path, "TestMove", shardkv=mine))
    assert (finding.kind, finding.place) == ("Call with a lock held", line_with("# the Call", mine))


@pytest.mark.release
def test_lock_that_no_handler_needs_gets_no_warning(tmp_path):
    assert (
        findings_of(trial_of(tmp_path, "TestMove", shardkv=service(tmp_path, LOCKED_TRANSFER.format("sending")))) == ()
    )


@pytest.mark.release
def test_plain_solution_gets_no_finding(tmp_path):
    pieces = {name: SOLUTIONS / "plain_shards" / name for name in ("shardctrler", "shardkv")}
    assert findings_of(trial_of(tmp_path, "TestJoinLeave", **pieces)) == ()


def test_wrong_step_of_a_raft_in_one_group_has_the_numbers_of_the_trial(tmp_path):
    """Only group 101 gets a leader with a log, and only such a leader takes back its vote."""
    raft = tmp_path / "myraft.py"
    reset, text = "self.matchIndex = [0] * len(self.peers)", (REPOSITORY / "raft/raft.py").read_text()
    assert reset in text
    raft.write_text(text.replace(reset, f"{reset}; self.votedFor = -1 if self.lastIndex() else self.votedFor"))
    (finding,) = findings_of(trial_of(tmp_path, "TestNewLeader", raft=raft))
    assert finding.kind == "vote changes"
    assert finding.text.startswith("in group 101 (servers 6 to 8): in the Raft: ")
    assert set(re.findall(r"server (\d+)", " ".join([finding.text, *finding.facts]))) <= set("678")
