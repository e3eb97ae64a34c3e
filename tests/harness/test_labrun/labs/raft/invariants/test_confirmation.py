"""Tests that invariants judge only named fields that agree with the messages, and that they accept safe designs."""

import pytest

from labrun.explain import explain, reruns
from labrun.run.trial_run import run_trial
from labrun.run.trial_settings import LabTest, TrialSettings, Window
from support.seeds import first_run
from support.solutions import solutions
from support.virtual_trials import run_and_inspect
from tools.correct_rafts.generator import named
from tools.correct_rafts.variation import Variation, write_raft

SCENARIOS = """
def roles(cfg):
    cfg.one(1, 3, True)
    leader = cfg.checkOneLeader()
    return leader, (leader + 1) % 3, (leader + 2) % 3

def TestRestart2C(make_config):
    with make_config(3) as cfg:
        for command in range(4):
            cfg.one(command, 3, True)
        for server in range(3):
            cfg.start1(server)
            cfg.connect(server)
        cfg.one(4, 3, True)

def TestSnapshot2D(make_config):
    with make_config(3, snapshot=True) as cfg:
        _, follower, _ = roles(cfg)
        cfg.crash1(follower)
        for command in range(2, 13):
            cfg.one(command, 2, True)
        cfg.start1(follower)
        cfg.connect(follower)
        cfg.one(13, 3, True)

def TestOwnSnapshot2D(make_config):
    with make_config(3, snapshot=True) as cfg:
        leader, follower, _ = roles(cfg)
        cfg.delays.hold_replies([follower], [leader])
        cfg.rafts[follower].Snapshot(cfg.one(2, 3, True), b"state")
        cfg.delays.stop_holding()
        cfg.delays.lose()
        cfg.one(3, 3, False)

def TestOvertaking2B(make_config):
    with make_config(3) as cfg:
        leader, follower, _ = roles(cfg)
        cfg.delays.hold_requests([leader], [follower])
        cfg.rafts[leader].Start(2)
        cfg.sleep(0.01)
        cfg.delays.stop_holding()
        cfg.delays.hold_replies([follower], [leader])
        cfg.rafts[leader].Start(3)
        cfg.sleep(0.01)
        cfg.delays.release()
        cfg.delays.stop_holding()
        cfg.one(4, 3, False)

def TestLateRequest2C(make_config):
    with make_config(3) as cfg:
        cfg.delays.hold_requests([0, 1], [2])
        cfg.sleep(2)
        cfg.delays.stop_holding()
        cfg.sleep(0.3)
        cfg.delays.release()
        cfg.one(1, 3, True)

def TestRivals2A(make_config):
    with make_config(3) as cfg:
        cfg.delays.hold_requests(range(3), range(3))
        cfg.sleep(0.7)
        cfg.delays.hold_replies(range(3), range(3))
        cfg.delays.release()
        cfg.sleep(0.1)
        cfg.delays.stop_holding()
        cfg.delays.lose()
        cfg.checkOneLeader()

def leave_longer_log(cfg):
    deposed, _, _ = roles(cfg)
    cfg.disconnect(deposed)
    for command in range(10, 16):
        cfg.rafts[deposed].Start(command)
    cfg.one(2, 2, True)
    cfg.connect(deposed)
    return deposed

def TestCrashInShrinkingSave2C(make_config):
    with make_config(3) as cfg:
        assert cfg.crashes.in_save([leave_longer_log(cfg)], 2, shrinking=True)
        cfg.one(3, 3, True)
        cfg.sleep(1)  # a restart just before the end is not judged

def TestCrashAfterSave2C(make_config):
    with make_config(3) as cfg:
        leader, follower, _ = roles(cfg)
        cfg.delays.delay_requests([leader], [follower], 0.1)  # or the Save could precede the wait for it
        cfg.rafts[leader].Start(2)
        cfg.scenario.crash_after_save(follower)  # outside `with cfg.scenario`, a wait in vain fails the test
        cfg.scenario.heal()
        cfg.one(3, 3, True)
        cfg.sleep(1)

def TestNewLeaderAndShortLog2B(make_config):
    with make_config(3) as cfg:
        leader, follower, _ = roles(cfg)
        cfg.disconnect(follower)
        cfg.one(2, 2, True)
        cfg.disconnect(leader)
        cfg.connect(follower)
        cfg.sleep(2)

def TestCommitAfterRefusal2B(make_config):
    with make_config(3) as cfg:
        leader, follower, _ = roles(cfg)
        cfg.disconnect(follower)
        cfg.one(2, 2, True)
        cfg.disconnect(leader)
        cfg.connect(follower)
        cfg.one(3, 2, True)

def TestFloodAfterHeartbeat2B(make_config):
    with make_config(3) as cfg:
        leader, follower, other = roles(cfg)
        cfg.disconnect(follower)
        cfg.one(2, 2, True)
        cfg.disconnect(leader)
        cfg.connect(follower)
        cfg.checkOneLeader()
        cfg.rafts[other].Start(3)
        cfg.sleep(1)
        cfg.fail("no agreement")

def depose_silent_leader(make_config, *lost_methods, hears_replies=False):
    with make_config(3) as cfg:
        leader, *others = roles(cfg)
        cfg.delays.hold_requests([leader], others)
        for method in lost_methods:
            cfg.delays.drop_requests(others, [leader], method)
        with cfg.scenario as scenario:
            scenario.wait_for_leader(others)
        if hears_replies:
            cfg.delays.drop_requests([leader], others)
            cfg.delays.release()
            cfg.sleep(0.01)
        assert cfg.scenario.leads(leader)

def TestOnlyRequestVote2A(make_config):
    depose_silent_leader(make_config, "AppendEntries")

def TestOnlyAppendEntries2A(make_config):
    depose_silent_leader(make_config, "RequestVote")

def TestOnlyReplies2A(make_config):
    depose_silent_leader(make_config, "RequestVote", "AppendEntries", hears_replies=True)

def TestLeaderLeaves2A(make_config):
    with make_config(3) as cfg:
        cfg.sleep(5)
        for _ in range(20):
            cfg.checkTerms()
        cfg.disconnect(cfg.checkOneLeader())
        cfg.sleep(5)
"""

FORGOTTEN_VOTE = Variation("forgets its vote", last={"__init__": "self.votedFor = NOBODY"})
FORGOTTEN_TERM = Variation("forgets its term", last={"__init__": "self.currentTerm = 0"})
# The lab does not judge a restart if the crashed instance has saved once more.
NO_SAVE_AFTER_KILL = Variation("saves nothing after Kill", first={"persist": "if self.killed():\n    return"})
SNAPSHOT_WITHOUT_TERM = Variation(
    "sends no term with a snapshot",
    methods="""
        def InstallSnapshot(self, args, reply):
            with self.mu:
                self.install(args.LastIncludedIndex, args.LastIncludedTerm, args.Data)
    """,
    edits={
        "InstallSnapshotArgs:\n    Term: int = 0\n": "InstallSnapshotArgs:\n",
        "InstallSnapshotArgs(self.currentTerm, ": "InstallSnapshotArgs(",
        "if self.still_leads(peer, args, reply):": "if self.role == LEADER:",
    },
)
SPREAD_TIMEOUTS = Variation("waits for long", edits={"MIN_TIMEOUT, 2 * MIN_TIMEOUT": "1.6 + self.me, 1.7 + self.me"})


def reads(field):
    return Variation(f"reads {field}", last={"tick": f"str(self.{field})"})


@pytest.fixture
def inspect(tmp_path):
    def run(test, names="", *more, paper="fail", seed=1):
        (tmp_path / "test_it.py").write_text(SCENARIOS)
        raft = solutions(write_raft(tmp_path, [*more, *named(names.split())]))
        return run_and_inspect(TrialSettings(raft, tmp_path / "test_it.py", test, seed, paper=paper, window=Window()))

    return run


@pytest.mark.parametrize("names", ["", "state-object currentTerm-as-__term votedFor-as-my_vote log-class peer-objects"])
def test_fields_with_usual_names_are_judged(inspect, names):
    findings, unchecked = inspect("TestRestart2C", f"{names} unread-trace unread-elections", FORGOTTEN_VOTE)
    assert [finding.kind for finding in findings] == ["vote not restored"]
    assert unchecked == ()


def test_one_line_names_the_fields_that_are_not_judged(inspect):
    findings, unchecked = inspect("TestRestart2C", "votedFor-as-choice role-as-hat", FORGOTTEN_VOTE)
    assert findings == ()
    assert unchecked == (
        "not checked: the changes of votedFor and role, because the lab has found no usual name among your "
        "attributes; use votedFor and role",
    )


@pytest.mark.parametrize(
    ("test", "names", "words"),
    [
        ("TestRestart2C", "unread-term currentTerm-as-era", "the changes of all fields"),
        ("TestRestart2C", "ticks commitIndex-as-watermark", "use commitIndex"),
        ("TestRestart2C", "unread-logs unread-entries log-as-ledger", "use log"),
        ("TestRestart2C", "committed-is-a-length", "your field committed"),
        ("TestRestart2C", "matched-is-a-length", "your field matched"),
        ("TestRestart2C", "log-in-two-parts heartbeat-rpc", "your field log"),
        ("TestSnapshot2D", "base-as-floor", "use lastIncludedIndex"),
    ],
)
def test_doubtful_field_is_left_out_with_a_line(inspect, test, names, words):
    findings, [line] = inspect(test, names)
    assert findings == ()
    assert words in line


@pytest.mark.parametrize(
    ("test", "names", "more"),
    [
        ("TestRestart2C", "unread-vote votedFor-as-choice", [reads("vote")]),
        ("TestRestart2C", "unread-entries log-as-ledger", [reads("entries")]),
        ("TestLeaderLeaves2A", "prevote-phase", []),
        ("TestSnapshot2D", "", [SNAPSHOT_WITHOUT_TERM]),
        ("TestLateRequest2C", "leader-as-unsaved-vote", [SPREAD_TIMEOUTS]),
        ("TestRivals2A", "withdrawn-vote", []),
        ("TestOwnSnapshot2D", "", []),
        ("TestOvertaking2B", "pipelining buffered-requests", []),
        ("TestLeaderLeaves2A", "loyal-until-timeout", [SPREAD_TIMEOUTS]),
    ],
)
def test_safe_design_is_not_accused(inspect, test, names, more):
    assert inspect(test, names, *more).findings == ()


def test_candidate_that_votes_for_a_rival_and_stays_gets_a_warning(inspect):
    generous = Variation("generous", edits={"in (NOBODY, ": "in (NOBODY, self.me, "})
    [finding] = inspect("TestRivals2A", "", generous).findings
    assert (finding.kind, finding.certainty) == ("candidate votes for a rival", "warning")


@pytest.mark.parametrize(("field", "is_judged"), [("snap.index", True), ("cursor.index", False)])
def test_name_of_a_field_may_begin_with_its_object(inspect, field, is_judged):
    in_an_object = Variation(
        "base-in-an-object",
        top="class Position:\n    pass",
        first={"__init__": f"self.{field.partition('.')[0]} = Position()"},
        patterns={r"self\.base\b": f"self.{field}"},
    )
    findings, unchecked = inspect("TestSnapshot2D", "", in_an_object)
    assert (findings, not unchecked) == ((), is_judged)


def test_commit_is_not_judged_by_replies_that_the_lab_cannot_read(inspect):
    """The lab would learn a single value for success, so the trial has two, and a refusal."""
    edits = {
        "Success: bool = False": 'Answer: str = ""',
        "Success = True": 'Answer = "new" if args.Entries else "alive"',
        "reply.Success": "reply.Answer",
    }
    assert inspect("TestCommitAfterRefusal2B", "", Variation("answers in words", edits=edits)).findings == ()


@pytest.mark.parametrize("test", ["TestCrashInShrinkingSave2C", "TestCrashAfterSave2C"])
def test_log_that_is_saved_before_its_assignment_is_not_lost(inspect, test):
    assert inspect(test, "saves-before-assigning", NO_SAVE_AFTER_KILL).findings == ()
    findings, _ = inspect(test, "saves-before-assigning", NO_SAVE_AFTER_KILL, FORGOTTEN_TERM)
    assert "term not restored" in [finding.kind for finding in findings], "the lab must judge this restart"


def test_heartbeat_may_succeed_unchecked_unless_its_leader_counts_it(inspect):
    early_success = (
        "if not args.Entries and args.PrevLogIndex > self.last_index():\n    reply.Success = True\n    return"
    )
    unchecked = Variation("accepts each heartbeat", first={"take_entries": early_success})
    ignored = Variation("ignores such a success", edits={"if reply.Success:": "if reply.Success and not args.Entries:\n                pass\n            elif reply.Success:"})  # fmt: skip
    assert inspect("TestNewLeaderAndShortLog2B", "", unchecked, ignored).findings == ()
    [finding] = inspect("TestNewLeaderAndShortLog2B", "", unchecked).findings
    assert finding.kind == "accepts an index that it lacks"
    assert "if not args.Entries" in finding.code


KEEPS_ITS_ROLE = """
    if self.role == LEADER and {term} > 1:
        self.currentTerm = {term}
        self.persist()
        return False
"""


@pytest.mark.parametrize(
    ("function", "term", "test"),
    [
        ("consider", "args.Term", "TestOnlyRequestVote2A"),
        ("accepts_leader", "args.Term", "TestOnlyAppendEntries2A"),
        ("still_leads", "reply.Term", "TestOnlyReplies2A"),
    ],
)
def test_leader_that_only_says_that_it_leads_on_is_found(inspect, function, term, test):
    mistake = Variation("leads on", first={function: KEEPS_ITS_ROLE.format(term=term)})

    def findings_with(seed):
        findings, _ = inspect(test, "", mistake, paper="off", seed=seed)
        return [finding for finding in findings if finding.kind == "leads on in a newer term"]

    leading_on = first_run(findings_with, bool, seeds=20)
    assert [finding.code.partition("| ")[2] for finding in leading_on] == [f"self.currentTerm = {term}"]


@pytest.mark.release
def test_wrong_step_before_a_flood_is_recorded_in_a_long_trial(tmp_path, monkeypatch):
    monkeypatch.setattr(reruns, "MAX_RECORDED_EVENTS", 2000)
    wrong_success = (
        "if not args.Entries and args.PrevLogIndex > self.last_index():\n    reply.Success = True\n    return"
    )
    raft = solutions(write_raft(tmp_path, [Variation("accepts each heartbeat", first={"take_entries": wrong_success})]))
    (tmp_path / "test_it.py").write_text(SCENARIOS)
    result = run_trial(TrialSettings(raft, tmp_path / "test_it.py", "TestFloodAfterHeartbeat2B", 1, keep_journal=True))
    assert "accepted a heartbeat after entry 2" in explain(result, LabTest()).causes[0].text
