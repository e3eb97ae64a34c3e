"""Tests of likely causes: each one has a Raft that triggers it, and none contradicts what happened in the trial."""

import json
import re
import threading
from pathlib import Path

import pytest

from conftest import REPOSITORY, Lab
from labrpc.harness.failures import FailureKind
from labrun.labs.raft.diagnoses import DETECTORS
from labrun.labs.raft.diagnoses.applying import applied_out_of_order
from labrun.labs.raft.diagnoses.raft_model import RaftModel
from labrun.run.watchers.standstills import is_standstill
from labwatch.findings.evidence import Evidence
from labwatch.findings.finding import WRONG_STEP, Finding
from labwatch.source import Source
from labwatch.source.lines import Complaint, Line
from raft.api import ApplyMsg
from raft.raft import LogEntry
from support.changes import INHERITED, PLAIN, changed, write_raft
from support.diagnosis import Diagnosed, diagnose, explain_model, read, texts_of, verdict
from support.fakes.raft_trial import AppendEntriesAfterSnapshot, FakeTrial, PlainReply, appending
from support.observed_trial import observe_trial
from support.paths import SOLUTIONS


def diagnose_first_failure(raft: Path, test: str, seeds: int = 60) -> Diagnosed:
    """Return the first failure of a solution in virtual time, with its likely causes."""
    found = (diagnose(raft, test, seed, if_passed=False) for seed in range(1, seeds + 1))
    return next(trial for trial in found if trial.message)


def likely(evidence: Evidence) -> tuple[str, ...]:
    return texts_of(explain_model(RaftModel(evidence), DETECTORS))


@pytest.fixture(autouse=True)
def _quiet(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(threading, "excepthook", lambda arguments: None)


SAVED = '        self.readPersist()\n        self.go("ticker", self.ticker)\n'


@pytest.mark.release
@pytest.mark.parametrize(
    ("old", "new", "test", "said"),
    [
        (
            "            self.commitIndex = majority\n",
            "",
            "TestUnreliableAgree2C",
            r"^servers \d, \d, \d and \d acknowledged entry \d+ to the leader",
        ),
        (
            SAVED,
            SAVED.partition("\n")[2],
            "TestPersist12C",
            r"Make does not reach myraft\.py:\d+, which reads the saved state, because no line calls .* readPersist",
        ),
        (
            SAVED,
            '        """The ticker will send Raft.RequestVote."""\n',
            "TestInitialElection2A",
            r"the Call at myraft\.py:[23]\d\d is not reached",  # not the line of the docstring
        ),
    ],
    ids=["how many said yes", "what is not reached", "a docstring is no Call"],
)
def test_diagnosis_matches_what_happened_in_the_run(tmp_path: Path, old: str, new: str, test: str, said: str) -> None:
    shipped = (REPOSITORY / "raft/raft.py").read_text()
    assert shipped.count(old) == 1
    raft = tmp_path / "myraft.py"
    raft.write_text(shipped.replace(old, new))
    found = diagnose_first_failure(raft, test)
    assert any(re.search(said, cause) for cause in found.causes), found


# --- student mistakes -------------------------------------------------------------------------------------------------


@pytest.mark.release
@pytest.mark.parametrize("test", ["TestManyElections2A", "TestFailAgree2B", "TestRejoin2B", "TestPersist12C"])
def test_delayed_heartbeats_are_not_diagnosed_as_wrong_timeouts(test: str) -> None:
    """While all workers of its pool wait, a leader sends heartbeats as rarely as with wrong timeouts."""
    raft = read(SOLUTIONS / "student_mistakes/has_too_few_workers.py")
    trials = [diagnose(raft.path, test, seed) for seed in range(6)]
    assert any(trial.message for trial in trials), "only a failure can get a wrong diagnosis"
    assert [trial for trial in trials if verdict(raft, trial) == "wrong"] == []


def test_replies_without_term_give_a_hint() -> None:
    raft = SOLUTIONS / "student_mistakes/replies_without_a_term.py"
    trials = (observe_trial(raft, "TestReElection2A", seed) for seed in range(4))
    assert any(hint.startswith("no term in replies") for trial in trials for hint in trial.monitor.hints)


# --- mistakes that no file of the gallery contains -----------------------------------------------------------------

VARIANTS = {
    "the same timeouts": (
        """\
    def resetElectionTimer(self):
        self.electionDue = time.monotonic() + 0.4 - time.monotonic() % 0.2
""",
        "TestManyElections2A",
        "no vote granted", "timeouts random",
    ),
    "a pool keeps an exception": (
        """\
    def ticker(self):
        from concurrent.futures import ThreadPoolExecutor
        ThreadPoolExecutor().submit(lambda: self.peers[0].Call('Raft.RequestVote', Nonsense(), RequestVoteReply()))
""",
        "TestInitialElection2A",
        "no candidate", "myraft.py:11 .* pool",
    ),
    "saves nothing": (
        """\
    def persist(self, *rest):
        pass
""",
        "TestPersist12C",
        "nothing saved", "myraft.py:9",
    ),
    "saves no entries": (
        """\
    def persist(self, *rest):
        if (self.currentTerm, self.votedFor) != getattr(self, 'kept', None):
            self.kept = self.currentTerm, self.votedFor
            super().persist(*rest)
""",
        "TestPersist12C",
        "entry not saved", "entry 1 .* no Save",
    ),
    "saves the entries before the last change": (
        """\
    def persist(self, *rest):
        now = list(self.log), self.encodedLog[:]
        self.log, self.encodedLog = getattr(self, 'older', now)
        super().persist(*rest)
        self.log, self.encodedLog = self.older = now
        self.older = list(now[0]), now[1][:]
""",
        "TestPersist12C",
        "entry not saved", "entry 1 .*myraft.py:13",
    ),
    "GetState says too little": (
        """\
    def GetState(self):
        return self.currentTerm
""",
        "TestInitialElection2A",
        "wrong return value", "myraft.py:9",
    ),
    "acquire and release": (
        """\
    def askForVote(self, peer, args):
        reply = RequestVoteReply()
        self.mu.acquire()
        try:
            self.peers[peer].Call('Raft.RequestVote', args, reply)
        finally:
            self.mu.release()
""",
        "TestInitialElection2A",
        "Call with a lock held", "myraft.py:13.* Raft.mu",
    ),
    "reads an empty state": (
        """\
    def readPersist(self):
        labgob.NewDecoder(io.BytesIO(self.persister.ReadRaftState())).Decode(int)
""",
        "TestPersist12C",
        "decodes empty data", "myraft.py:10",
    ),
    "adds entries twice": (
        """\
    def AppendEntries(self, args, reply):
        known = args.Entries and args.PrevLogIndex < self.lastIndex()
        super().AppendEntries(args, reply)
        if known:
            self.setFrom(self.lastIndex() + 1, args.Entries)
    def Start(self, command):
        answer = super().Start(command)
        with self.mu:
            answer[2] and self.broadcast()
        return answer
""",
        "TestRPCBytes2B",
        "entries at wrong indices", "myraft.py:13",
    ),
    "Start on a follower": (
        """\
    def Start(self, command):
        index, term, leads = super().Start(command)
        return max(index, 1), term, True
""",
        "TestFailAgree2B",
        "Start on a follower", "myraft.py:9",
    ),
    "commits more than a message compares": (
        """\
    def entriesSender(self, peer):
        log, self.probes = self.log, not getattr(self, 'probes', False)
        if self.probes:
            self.log = log[: self.nextIndex[peer] - self.lastIncludedIndex]
        send, self.log = super().entriesSender(peer), log
        return send
    def AppendEntries(self, args, reply):
        super().AppendEntries(args, reply)
        with self.mu:
            if reply.Success:
                self.commitIndex = max(self.commitIndex, min(args.LeaderCommit, self.lastIndex()))
                self.applying.notify()
""",
        "TestRejoin2B",
        "commits another entry", "myraft.py:19",
    ),
}  # fmt: skip
"""Methods with a mistake, a test, the kind of the cause, and a pattern for its line or for what sets it apart."""


@pytest.mark.release
@pytest.mark.filterwarnings("ignore")
@pytest.mark.parametrize("variant", VARIANTS)
def test_variant_of_reference_raft_gets_its_diagnosis(tmp_path: Path, variant: str) -> None:
    body, test, kind, detail = VARIANTS[variant]
    raft = tmp_path / "myraft.py"
    raft.write_text(changed(INHERITED, methods=body))
    found = diagnose_first_failure(raft, test)
    assert kind in found.kinds, found
    assert any(re.search(detail, cause) for cause in found.causes), found


ANSWERS = "    def RequestVote(self, args, reply):\n        with self.mu:\n"
HEARS = "            self.resetElectionTimer()\n            prev = args.PrevLogIndex\n"

UNUSUAL = {
    "another name for PrevLogIndex": ({"PrevLogIndex": "After"}, "TestUnreliableAgree2C"),
    "one entry in a message, in fields of its own": (
        {
            "    Entries: list[LogEntry] = field(default_factory=list)\n": "    EntryTerm: int = 0\n    Value: Any = None\n",
            "    LeaderCommit: int = 0\n": "    LeaderCommit: int = 0\n\n    @property\n    def Entries(self):\n"
            "        return [LogEntry(self.EntryTerm, self.Value)] if self.EntryTerm else []\n",
            "self.log[prev].Term, entries, ": "self.log[prev].Term, *([entries[0].Term, entries[0].Command] if entries else [0, None]), ",
        },
        "TestFailAgree2B",
    ),
    "ignores candidates while it hears from a leader": (
        {
            HEARS: f"            self.heard = time.monotonic()\n{HEARS}",
            ANSWERS: f"{ANSWERS}            if self.state == 'leader' or time.monotonic() < getattr(self, 'heard', 0) + 0.35:\n"
            "                reply.Term = self.currentTerm\n                return\n",
        },
        "TestManyElections2A",
    ),
    "a long time limit for a wait": (
        {"    def Kill(self):\n": "    def waitForWork(self):\n        self.work.wait(10)\n\n    def Kill(self):\n"},
        "TestManyElections2A",
    ),
}  # fmt: skip
"""Changes of the plainest Raft that leave it correct, and a test in which an observation could mislead."""


@pytest.mark.slow
@pytest.mark.filterwarnings("ignore")
@pytest.mark.parametrize("style", UNUSUAL)
def test_correct_raft_in_an_unusual_style_gets_no_diagnosis(tmp_path: Path, style: str) -> None:
    changes, test = UNUSUAL[style]
    raft = write_raft(tmp_path, changed(PLAIN, changes))
    found = diagnose(raft, test, seed=1)
    assert not found.message
    assert all(cause.startswith("unknown, because messages differ from Figure 2") for cause in found.causes), found


@pytest.mark.filterwarnings("ignore")
def test_returned_reply_is_found_despite_an_additional_field(tmp_path: Path) -> None:
    source = changed(PLAIN, {"    LastLogTerm: int = 0\n": "    LastLogTerm: int = 0\n    Sender: int = 0\n"})
    returns = """
    def RequestVote(self, args, reply):
        mine = RequestVoteReply()
        super().RequestVote(args, mine)
        return mine
"""
    raft = write_raft(tmp_path, changed(source, methods=returns))
    [cause] = diagnose_first_failure(raft, "TestInitialElection2A").causes
    assert re.match(r"RequestVote returns a value at myraft.py:\d+, which the caller never sees", cause)


@pytest.mark.filterwarnings("ignore")
def test_cause_is_not_unknown_if_one_was_found(tmp_path: Path) -> None:
    source = changed(PLAIN, {"LastLogIndex": "Newest"})
    counts_from_0 = """
    def Start(self, command):
        index, term, leads = super().Start(command)
        return index - 1, term, leads
"""
    raft = write_raft(tmp_path, changed(source, methods=counts_from_0))
    [cause] = diagnose_first_failure(raft, "TestBasicAgree2B").causes
    assert "returned index 0" in cause


@pytest.mark.filterwarnings("ignore")
def test_log_may_keep_some_entries_that_a_snapshot_covers(tmp_path: Path) -> None:
    """They spare a slow follower the snapshot."""
    raft = tmp_path / "myraft.py"
    body = (
        "    def Snapshot(self, index, snapshot):\n        if index > 60:\n"
        "            super().Snapshot(index - 60, snapshot)\n"
    )
    raft.write_text(changed(INHERITED, methods=body))
    assert diagnose(raft, "TestSnapshotBasic2D", seed=1) == Diagnosed("", ())


COUNTS_FROM_SNAPSHOT = """
@dataclass
class FromSnapshot(AppendEntriesArgs):
    Base: int = 0  # the end of the leader's snapshot, from which the indices count

class End:
    def __init__(self, end, rf):
        self.end, self.rf = end, rf

    def Call(self, method, args, reply):
        if method == "Raft.AppendEntries":
            base = min(self.rf.lastIncludedIndex, args.PrevLogIndex)
            args = FromSnapshot(**vars(args), Base=base)
            args.PrevLogIndex -= base
            args.LeaderCommit -= base
        return self.end.Call(method, args, reply)
"""


@pytest.mark.filterwarnings("ignore")
@pytest.mark.parametrize("test", ["TestSnapshotBasic2D", "TestSnapshotInstallUnCrash2D"])
def test_indices_in_messages_may_count_from_the_snapshot(tmp_path: Path, test: str) -> None:
    raft = tmp_path / "myraft.py"
    body = """
    def __init__(self, peers, *rest):
        super().__init__([End(peer, self) for peer in peers], *rest)

    def AppendEntries(self, args, reply):
        args.PrevLogIndex += args.Base
        args.LeaderCommit += args.Base
        super().AppendEntries(args, reply)
"""
    raft.write_text(changed(INHERITED, methods=body, top=COUNTS_FROM_SNAPSHOT))
    assert diagnose(raft, test, seed=1) == Diagnosed("", ())


@pytest.mark.parametrize("sign", ["saved", "made"])
@pytest.mark.parametrize(
    ("before", "after", "is_offset"),
    [((1, 2), 3, False), ((0, 0), 1, True)],
    ids=["a counter", "the end of the snapshot"],
)
def test_only_an_additional_number_that_changes_with_snapshots_is_an_offset(
    before: tuple[int, int], after: int, is_offset: bool, sign: str
) -> None:
    trial = FakeTrial()
    args = AppendEntriesAfterSnapshot(1, Entries=[LogEntry(1, "a")])
    for args.Base in before:
        trial.send(0, 1, args, PlainReply, "AppendEntries")
    if sign == "saved":
        trial.journal.saved(0, 1, b"state", b"snapshot")  # in lab 3, the journal has no other sign of a snapshot
    else:
        trial.journal.made_snapshot(0, 1, 1, b"snapshot")  # the Raft may send its next messages before it saves
    args.Base = after
    trial.send(0, 1, args, PlainReply, "AppendEntries")
    index = RaftModel(Evidence(trial.journal, Source([])))
    assert index.counts_from_snapshots == is_offset


def test_entry_that_does_not_follow_the_snapshot_on_apply_channel() -> None:
    trial = FakeTrial()
    trial.journal.applied(1, 1, ApplyMsg(SnapshotValid=True, Snapshot=b"s", SnapshotIndex=10))
    trial.apply(1, 12, "a")
    (said,) = applied_out_of_order(RaftModel(Evidence(trial.journal, Source([]))))
    assert said.observation.endswith("server 1 put index 12 on applyCh after index 10")


@pytest.mark.parametrize(("failure", "count"), [("wrong result", 1), ("no progress", 0)])
def test_entry_after_a_newer_snapshot_counts_if_the_service_has_rejected_it(failure: FailureKind, count: int) -> None:
    trial = FakeTrial()
    trial.apply(1, 1, "a")
    trial.journal.applied(1, 1, ApplyMsg(SnapshotValid=True, Snapshot=b"s", SnapshotIndex=10))
    trial.apply(1, 2, "b")
    said = list(applied_out_of_order(RaftModel(Evidence(trial.journal, Source([]), failure=failure))))
    assert ["put index 2 on applyCh, after a snapshot up to index 10" in cause.observation for cause in said] == [
        True
    ] * count


def test_snapshot_that_is_saved_after_a_crash_may_be_lost() -> None:
    trial = FakeTrial()
    for index in (10, 20):
        trial.journal.made_snapshot(1, 1, index, b"s" * index)
        trial.journal.saved(1, 1, b"state", b"s" * index)
        if index == 10:
            trial.journal.crashed(1)
    trial.journal.started(1, 2, [])
    trial.journal.applied(1, 2, ApplyMsg(True, "a", 11))
    assert not any(applied_out_of_order(RaftModel(Evidence(trial.journal, Source([])))))


def test_reused_reply_that_hides_a_refusal_is_the_first_cause() -> None:
    trial = FakeTrial()
    trial.append(0, 1, 1)
    trial.call(0, 1, appending(0, 1, 1), PlainReply(1, False), saves=False)
    evidence = Evidence(trial.journal, Source([]))
    evidence.complaints = [
        Complaint("used", cls, "Term", Line("a.py", 1)) for cls in ("RequestVoteReply", "PlainReply")
    ]
    events = evidence.journal.events[-2:]
    evidence.of_rules = [
        Finding("LeaderCommit 7", family=WRONG_STEP, certainty="proved", events=events, variables=["commit"])
    ]
    reused, rule = likely(evidence)
    assert "PlainReply.Term keeps its old value" in reused
    assert rule.startswith("the paper forbids this")


def test_minority_of_a_partition_is_not_connected() -> None:
    trial = FakeTrial()
    trial.journal.partitioned([0, 2], [1])
    for server in range(3):
        trial.journal.connected(server, True)
    servers = RaftModel(Evidence(trial.journal, Source([]))).servers
    assert [servers[server].was_connected(1.0, 2.0) for server in range(3)] == [True, False, True]


@pytest.mark.filterwarnings("ignore")
def test_manually_released_lock_is_not_reported_as_held(tmp_path: Path) -> None:
    raft = tmp_path / "myraft.py"
    body = (
        "    def askForVote(self, peer, args):\n        with self.mu:\n            self.mu.release()\n"
        "            self.peers[peer].Call('Raft.RequestVote', args, RequestVoteReply())\n            self.mu.acquire()\n"
    )
    raft.write_text(changed(INHERITED, methods=body))
    assert not any("holds" in cause for cause in diagnose_first_failure(raft, "TestInitialElection2A").causes)


@pytest.mark.filterwarnings("ignore")
def test_diagnosis_ignores_files_that_are_not_imported(tmp_path: Path) -> None:
    (tmp_path / "other.py").write_text("def f(persister):\n    return persister.ReadRaftState()\n")
    raft = tmp_path / "myraft.py"
    raft.write_text(changed(PLAIN, {"persister.ReadRaftState()": "b''"}))
    (cause,) = diagnose_first_failure(raft, "TestPersist12C").causes
    assert "does Make call ReadRaftState" in cause


def test_source_skips_files_with_syntax_errors(tmp_path: Path) -> None:
    (tmp_path / "a.py").write_bytes(b"def f(:\0")
    (tmp_path / "b.py").write_text("def Start(self):\n    self.mu.x = self.y\n")
    source = Source([tmp_path / "a.py", tmp_path / "b.py", tmp_path / "none.py"])
    assert str(source.head("Start")) == "b.py:1"
    assert [line.function for line in (*source.sets("x"), *source.reads("y"))] == ["Start", "Start"]
    assert source.head("GetState") is None


# --- output and records --------------------------------------------------------------------------------------------


@pytest.mark.slow
@pytest.mark.parametrize("how", [("--sim",), ("--sim", "--trials", "2"), ()], ids=" ".join)
def test_likely_causes_are_printed_and_recorded(lab: Lab, how: tuple[str, ...]) -> None:
    lab.solution(changed(INHERITED, methods="    def ticker(self):\n        pass\n"))
    result = lab.run("-m", "2A", "-k", "Initial", "--raft", "raft.py", *how, "--report", "out")
    said = "no server ever sent RequestVote in *"
    result.stdout.fnmatch_lines(["*- likely causes -*", said])
    assert result.stdout.str().count("no server ever sent") == 1
    records = json.loads((lab.pytester.path / "out/results.json").read_text())["trials"]
    assert all(record["causes"][0].startswith("no server ever sent RequestVote") for record in records)


def test_passed_trial_has_no_likely_causes(lab: Lab) -> None:
    lab.run("-m", "2A", "-k", "Initial", "--sim", "--report", "out").assert_outcomes(passed=1)
    (record,) = json.loads((lab.pytester.path / "out/results.json").read_text())["trials"]
    assert record["causes"] == []


@pytest.mark.release
def test_term_change_warning_is_explained_and_counted(lab: Lab) -> None:
    raft = SOLUTIONS / "student_mistakes/leader_keeps_its_timer.py"
    arguments = ("-m", "2A", "-k", "Initial", "--raft", raft, "--sim")
    warning = "warning: term changed even though there were no failures"
    lab.run(*arguments).stdout.fnmatch_lines(
        [warning, "*likely cause: server ? sent as leader of term ? at *, and started an election at *"]
    )
    lab.run(*arguments, "--trials", "3").stdout.fnmatch_lines([f"{warning}: 3 of 3 trials of TestInitialElection2A, *"])


# --- a busy machine ----------------------------------------------------------------------------------------------


@pytest.mark.parametrize(
    ("duration", "computed", "is_machine"),
    [(0.021, 0.0, False), (0.708, 0.0, True), (0.105, 0.006, True), (1.2, 1.18, False), (0.3, 0.55, False)],
    ids=["nothing", "stopped", "other programs", "computes", "computes in two threads"],
)
def test_standstill_is_the_fault_of_the_machine_only(duration: float, computed: float, is_machine: bool) -> None:
    """The numbers are measured: each is what a thread saw that slept for 20 ms while this happened."""
    assert is_standstill(duration, computed) is is_machine


def test_one_standstill_hides_what_looks_like_a_server_that_does_not_react() -> None:
    raft = SOLUTIONS / "student_mistakes/leader_keeps_its_timer.py"
    trial = observe_trial(raft, "TestInitialElection2A", seed=1)
    assert likely(Evidence(trial.journal, Source([]), of_rules=trial.monitor.findings))
    assert likely(Evidence(trial.journal, Source([]), standstills=[(1.0, 1.4)], of_rules=trial.monitor.findings)) == ()


def run_with_plugin(lab: Lab, plugin: str, *arguments: str) -> pytest.RunResult:
    """Run a test that fails because no server asks for votes."""
    lab.solution(changed(INHERITED, methods="    def ticker(self):\n        pass\n"), "myraft.py")
    lab.solution(plugin, "changes.py")
    result = lab.run("-p", "changes", "-m", "2A", "-k", "Initial", "--raft", "myraft.py", *arguments)
    result.assert_outcomes(failed=1)
    return result


def test_error_in_a_diagnosis_is_reported_with_the_failure(lab: Lab) -> None:
    plugin = """
from labrun.labs.raft.diagnoses import DETECTORS
from labwatch.findings.finding import DEFECT, detects

@detects("faulty", DEFECT)
def diagnose(trial):
    raise KeyError("term 7")

DETECTORS.insert(0, diagnose)
"""
    lab.allows_internal_errors = True
    result = run_with_plugin(lab, plugin, "--sim")
    error = "unknown, because a diagnosis failed; please report this internal error: KeyError('term 7') at *.py:*"
    result.stdout.fnmatch_lines(
        ["E *expected one leader*", "*- likely causes -*", error, "no server ever sent RequestVote*"]
    )
