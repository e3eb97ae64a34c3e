"""Tests of the invariants of Figure 2: each finds the line of a mistake, and none accuses a correct Raft."""

import re
from pathlib import Path

import pytest

from conftest import REPOSITORY
from labrun.explain import explain
from labrun.labs.raft.diagnoses.wrong_steps import every_wrong_step
from labrun.run.trial_result import TrialResult
from labrun.run.trial_run import run_trial
from labrun.run.trial_settings import Window
from support.changes import MARK, PLAIN, changed, marked_line, write_raft
from support.diagnosis import kinds_of
from support.paths import SOLUTIONS
from support.virtual_trials import inspected, trial_of

pytestmark = pytest.mark.filterwarnings("ignore")

REFERENCE = (REPOSITORY / "raft/raft.py").read_text()
EVENT_LOOP = (SOLUTIONS / "styles/events.py").read_text()


def record(raft: Path, test: str, seed: int = 1, **options) -> TrialResult:
    """Run a test with a recording."""
    return run_trial(trial_of(raft, test, seed, window=Window(), is_hidden=True, **options))


def wrong_steps(result: TrialResult) -> set[tuple[str, int, str]]:
    found = every_wrong_step(result.model)
    return {(finding.kind, finding.blamed.number, finding.certainty) for finding in found}


def marked(line: str) -> dict[str, str]:
    return {f"{line}\n": f"{line}{MARK}\n"}


# --- mistakes ---

GRANT = "self.votedFor, reply.VoteGranted = args.CandidateId, True"
ADOPT = 'self.currentTerm, self.votedFor, self.state = term, -1, "follower"'
RESTORE = "self.currentTerm, self.votedFor, self.log = d.Decode(int), d.Decode(int), d.Decode(list[LogEntry])"
FIRST_VALUES = "self.currentTerm, self.votedFor, self.log = 0, -1, [LogEntry()]"
STORE = "self.log[i:] = entries[i - prev - 1 :]"
YIELD = '            self.state = "follower"\n            self.resetElectionTimer()\n'
READ_REPLY = (
    '            self.follow(reply.Term)\n            if self.state != "leader" or self.currentTerm != args.Term:'
)
REFUSE = "            if args.Term < self.currentTerm:\n                return\n"
MATCH = "self.matchIndex[peer] = max(self.matchIndex[peer], args.PrevLogIndex + len(args.Entries))"
RESET = "                    self.matchIndex = [0] * len(self.peers)\n"
UNSAVED_VOTE = {f"{GRANT}\n                self.persist()": GRANT + MARK}
SAME_TIMEOUT_AT_FIRST = {"random.uniform(0.4, 0.8)": "(random.uniform(0.4, 0.8) if self.currentTerm or self.me > 1 else 0.2)"}  # fmt: skip

MISTAKES = {  # a Raft, its edits, a test, and the kind of the finding at the line with MARK
    "a vote is not saved": (PLAIN, UNSAVED_VOTE, "TestPersist12C", "vote not saved"),
    "entries are saved late": (
        PLAIN,
        marked(STORE)
        | {
            "args.Entries)\n            self.persist()\n": "args.Entries)\n",
            "                self.commitIndex = min(": """\
                self.persist()
                self.commitIndex = min(""",
        },
        "TestPersist12C",
        "entry not saved",
    ),
    "Start does not save": (
        PLAIN, {"command))\n            self.persist()": f"command)){MARK}"}, "TestPersist12C", "entry not saved"
    ),
    "the term is not restored": (
        PLAIN,
        marked(FIRST_VALUES) | {RESTORE: RESTORE.replace("self.currentTerm", "_")},
        "TestPersist12C",
        "term not restored",
    ),
    "the vote is not restored": (
        PLAIN,
        marked(FIRST_VALUES) | {RESTORE: RESTORE.replace("self.votedFor", "_")},
        "TestPersist12C",
        "vote not restored",
    ),
    "the log is restored without its end": (
        PLAIN, {RESTORE: f"{RESTORE}[:2]{MARK}"}, "TestPersist12C", "log not restored"
    ),
    "a heartbeat clears the vote": (
        PLAIN, {YIELD: f"{YIELD}            self.votedFor = None{MARK}\n", "in (-1, ": "in (-1, None, "}, "TestReElection2A", "vote changes"
    ),
    "a candidate takes back its term": (
        PLAIN,
        {
            "    def startElection(self):\n": f"""\
    def startElection(self):
        if self.state == "candidate":
            self.currentTerm -= 1{MARK}
            self.state = "follower"
            return
"""
        },
        "TestReElection2A",
        "term decreases",
    ),
    "a leader adopts a term and leads on": (
        PLAIN, {ADOPT: f"self.currentTerm, self.votedFor = term, -1{MARK}", "self.heartbeatDue = now + HEARTBEAT": "self.heartbeatDue = now + HEARTBEAT / (1 + 9 * (self.currentTerm == 1))"}, "TestManyElections2A", "leads on in a newer term"
    ),
    "a leader ignores the term in replies": (
        PLAIN,
        {READ_REPLY: '            if self.state != "leader" or self.currentTerm != args.Term:', "self.nextIndex[peer] = max(self.matchIndex[peer] + 1, min(reply.Next, args.PrevLogIndex))": f"self.nextIndex[peer] = max(1, args.PrevLogIndex){MARK}"},
        "TestRejoin2B",
        "ignores a newer term",
    ),
    "a voter keeps its term": (
        PLAIN,
        marked("    def RequestVote(self, args, reply):")
        | {
            """\
            self.follow(args.Term)
            reply.Term = self.currentTerm
            if args.Term ==""": """\
            reply.Term = self.currentTerm
            if args.Term >="""
        },
        "TestInitialElection2A",
        "ignores a newer term",
    ),
    "an old leader is obeyed": (PLAIN, {REFUSE: "", STORE: STORE + MARK}, "TestRejoin2B", "obeys an older term"),
    "a candidate does not yield": (
        PLAIN,
        SAME_TIMEOUT_AT_FIRST
        | {
            YIELD: f"""\
            if self.state == "follower":{MARK}
                self.resetElectionTimer()
"""
        },
        "TestInitialElection2A",
        "stays a candidate",
    ),
    "matchIndex is the end of the leader's log": (
        PLAIN, {MATCH: f"self.matchIndex[peer] = len(self.log) - 1{MARK}"}, "TestUnreliableAgree2C", "matchIndex too high"
    ),
    "a new leader takes its log for replicated": (
        PLAIN,
        {RESET: f"                    self.matchIndex = [len(self.log) - 1] * len(self.peers){MARK}\n", "self.nextIndex[peer] = max(self.matchIndex[peer] + 1, min": "self.nextIndex[peer] = max(1, min"},
        "TestFailNoAgree2B",
        "matchIndex not reset",
    ),
    "a late request cuts the log": (
        PLAIN,
        {"self.append(prev, args.Entries)": f"self.log[prev + 1 :] = args.Entries{MARK}"},
        "TestUnreliableAgree2C",
        "removes an entry",
    ),
    "an event loop without locks discards its whole log": (
        EVENT_LOOP,
        {"self.state.Log = [Entry(term), *(self.entries(index + 1, self.last() + 1) if known else [])]": f"self.state.Log = [Entry(term)]{MARK}"},
        "TestSnapshotBasic2D",
        "removes an entry",
    ),
    "a snapshot removes one entry too few": (
        REFERENCE,
        {"self.log[: i + 1] = [LogEntry(term)]": f"self.log[:i] = [LogEntry(term)]{MARK}"},
        "TestSnapshotBasic2D",
        "snapshot moves entries",
    ),
    "a copy of the snapshot is not restored": (
        REFERENCE,
        {
            "        self.lastIncludedIndex = 0\n": f"""\
        self.lastIncludedIndex = 0
        self.snapshot = b""{MARK}
""",
            """\
        if snapshot is None:
            self.persister.SaveRaftState(w.getvalue())
        else:
            self.persister.SaveStateAndSnapshot(w.getvalue(), snapshot)""": """\
        self.snapshot = snapshot or self.snapshot
        self.persister.Save(w.getvalue(), self.snapshot)""",
        },
        "TestSnapshotInit2D",
        "snapshot not restored",
    ),
}  # fmt: skip


@pytest.mark.slow
@pytest.mark.parametrize("mistake", MISTAKES)
def test_invariant_blames_the_line_of_a_mistake(tmp_path, mistake):
    source, edits, test, kind = MISTAKES[mistake]
    raft = write_raft(tmp_path, changed(source, edits))
    line = marked_line(raft)
    found = set()
    for seed in range(1, 5):
        found |= wrong_steps(record(raft, test, seed))
        if (kind, line, "proved") in found:
            return
    pytest.fail(f"no {kind!r} at line {line}: {found}")


@pytest.mark.slow
@pytest.mark.parametrize(("reset", "kinds"), [("pass", {"nextIndex not reset"}), ("self.nextIndex = [1] * 3", set())])
def test_new_leader_may_begin_anywhere_but_must_set_next_index(tmp_path, reset, kinds):
    edits = {
        "self.matchIndex = [], []": "self.matchIndex = [1] * 3, []",
        "self.nextIndex = [len(self.log)] * len(self.peers)": reset,
    }
    result = record(write_raft(tmp_path, changed(PLAIN, edits)), "TestRejoin2B")
    assert {kind for kind, _, _ in wrong_steps(result)} == kinds


def test_saving_is_not_required_before_part_2c(tmp_path):
    raft = write_raft(tmp_path, changed(PLAIN, UNSAVED_VOTE))
    assert wrong_steps(record(raft, "TestInitialElection2A")) == set()


@pytest.mark.release
def test_raft_under_a_service_is_inspected(tmp_path):
    raft = write_raft(tmp_path, changed(PLAIN, UNSAVED_VOTE))
    line = marked_line(raft)
    (found,) = inspected(raft, "TestOnePartition3A").findings
    assert (found.kind, found.place) == ("vote not saved", f"myraft.py:{line}")
    assert found.text.startswith("in the Raft: server ")


# --- the first wrong step of a failure ---


def test_first_wrong_step_stands_above_the_facts_of_its_effect(tmp_path):
    raft = write_raft(tmp_path, changed(*MISTAKES["a snapshot removes one entry too few"][:2]))
    line = marked_line(raft)
    result = record(raft, "TestSnapshotBasic2D")
    found = explain(result)
    assert kinds_of(found) == ("snapshot moves entries",)
    assert re.fullmatch(
        rf"first wrong step: .* in discardUpTo \(myraft.py:{line}\) from Snapshot .*", found.failure.facts[0]
    )
    assert any("discardUpTo" not in fact for fact in found.failure.facts[1:])  # the step's own facts are all there


def test_wrong_step_without_an_effect_explains_no_failure(tmp_path):
    raft = write_raft(tmp_path, changed(PLAIN, UNSAVED_VOTE | {"    rf.go(rf.applier)\n": ""}))
    line = marked_line(raft)
    result = record(raft, "TestPersist12C")
    assert wrong_steps(result) == {("vote not saved", line, "proved")}
    assert "first wrong step" not in str(explain(result).failure.facts)


# --- correct Rafts ---

SAVE = "        self.persister.SaveRaftState(w.getvalue())\n"
METHODS = "    def resetElectionTimer(self):\n"

CORRECT = {  # edits of the plain Raft, and the variables that must be confirmed, so that the invariants apply
    "saves after it has released the lock": (
        {
            "        self.dead = False\n": "        self.dead = False\n        self.disk, self.unsaved = threading.Lock(), None\n",
            SAVE: "        self.unsaved = w.getvalue()\n",
            METHODS: """\
    def flush(self):
        with self.disk:
            with self.mu:
                data, self.unsaved = self.unsaved, None
            if data:
                time.sleep(0.002)
                self.persister.SaveRaftState(data)

    def RequestVote(self, args, reply):
        self.vote(args, reply)
        self.flush()

    def AppendEntries(self, args, reply):
        self.take(args, reply)
        self.flush()

""" + METHODS,
            "    def RequestVote(self, args, reply):\n        with": "    def vote(self, args, reply):\n        with",
            "    def AppendEntries(self, args, reply):\n        with": "    def take(self, args, reply):\n        with",
            "        if not self.peers[peer].Call(": "        self.flush()\n        if not self.peers[peer].Call(",
        },
        "vote role log match commit",
    ),
    "saves before it assigns": (
        {
            "    def persist(self):\n": "    def persist(self, term, vote, log):\n",
            "e.Encode(self.currentTerm)\n        e.Encode(self.votedFor)\n        e.Encode(self.log)": "e.Encode(term)\n        e.Encode(vote)\n        e.Encode(log)",
            SAVE: SAVE + "        self.currentTerm, self.votedFor, self.log = term, vote, log\n",
            "self.log.append(LogEntry(self.currentTerm, command))\n            self.persist()": "self.persist(self.currentTerm, self.votedFor, [*self.log, LogEntry(self.currentTerm, command)])",
            f"{ADOPT}\n            self.persist()": 'self.persist(term, -1, self.log)\n            self.state = "follower"',
            "self.currentTerm += 1\n        self.votedFor, self.votes = self.me, 1\n        self.persist()": "self.votes = 1\n        self.persist(self.currentTerm + 1, self.me, self.log)",
            f"{GRANT}\n                self.persist()": "reply.VoteGranted = True\n                self.persist(self.currentTerm, args.CandidateId, self.log)",
            "args.Entries)\n            self.persist()\n": "args.Entries)\n",
            STORE: "self.persist(self.currentTerm, self.votedFor, self.log[:i] + entries[i - prev - 1 :])",
        },
        "vote role log match commit",
    ),
    "saves a follower's entries before it assigns them, and a leader's when it commits": (
        {
            "    def persist(self):\n": "    def persist(self, log=None):\n",
            "e.Encode(self.log)": "e.Encode(log or self.log)",
            "command))\n            self.persist()": "command))",
            "            self.commitIndex = majority": "            self.persist()\n            self.commitIndex = majority",
            "args.Entries)\n            self.persist()\n": "args.Entries)\n",
            STORE: f"self.persist(self.log[:i] + entries[i - prev - 1 :])\n                {STORE}",
        },
        "vote role log match commit",
    ),
    "saves no vote, and does not vote in a restored term": (
        {"        e.Encode(self.votedFor)\n": "", RESTORE: RESTORE.replace("d.Decode(int), d.Decode(int)", "d.Decode(int), me"), f"{GRANT}\n                self.persist()": GRANT},
        "vote role log match commit",
    ),
    "notes its leader as its vote, and begins matchIndex at commitIndex": (
        {
            YIELD: f"{YIELD}            self.votedFor = args.LeaderId\n",
            RESET: RESET.replace("[0]", "[self.commitIndex]"),
            "self.nextIndex[peer] = self.matchIndex[peer] + 1": "self.nextIndex[peer] = max(self.nextIndex[peer], args.PrevLogIndex + len(args.Entries) + 1)",
            "max(self.matchIndex[peer] + 1, min(": "max(1, min(",
        },
        "vote role log commit",
    ),
    "counts from 0 in its messages": (
        {
            "self.currentTerm, self.me, prev, self.log[prev].Term, entries, self.commitIndex": "self.currentTerm, self.me, prev - 1, self.log[prev].Term, entries, self.commitIndex - 1",
            "            self.follow(reply.Term)\n            if self.state != \"leader\"": "            args.PrevLogIndex += 1\n            self.follow(reply.Term)\n            if self.state != \"leader\"",
            YIELD: f"{YIELD}            args.PrevLogIndex += 1\n            args.LeaderCommit += 1\n",
        },
        "vote role log match commit",
    ),
    "appends no-ops, which its service does not see": (
        {
            RESET: f"{RESET}                    self.log.append(LogEntry(self.currentTerm))\n                    self.persist()\n",
            "return len(self.log) - 1, self.currentTerm, True": "return self.visible(len(self.log) - 1), self.currentTerm, True",
            "ApplyMsg(True, self.log[i].Command, i) for i in range(first, self.commitIndex + 1)": "ApplyMsg(True, self.log[i].Command, self.visible(i)) for i in range(first, self.commitIndex + 1) if self.log[i].Command is not None",
            METHODS: "    def visible(self, index):\n        return sum(entry.Command is not None for entry in self.log[: index + 1])\n\n" + METHODS,
        },
        "vote role log match commit",
    ),
    "removes and adds entries in one critical section, with pauses and an inner lock": (
        {
            "        self.dead = False\n": "        self.dead = False\n        self.inner = threading.Lock()\n",
            "        for i, entry in enumerate(entries, prev + 1):\n": "        with self.inner:\n            rest, self.log = self.log[prev + 1 :], self.log[: prev + 1]\n        time.sleep(0.006 * bool(rest))\n        with self.inner:\n            self.log += rest\n        for i, entry in enumerate(entries, prev + 1):\n",
        },
        "vote role log match commit",
    ),
    "leaves the replies of an old leader to its ticker": (
        {
            "        self.dead = False\n": "        self.dead = False\n        self.newest = 0\n",
            READ_REPLY: '            if self.state == "leader":\n                self.newest = max(self.newest, reply.Term)\n            if self.state != "leader" or self.currentTerm != args.Term or reply.Term > args.Term:',
            "                now = time.monotonic()\n": "                now = time.monotonic()\n                if now >= self.heartbeatDue:\n                    self.follow(self.newest)\n",
        },
        "vote role log match commit",
    ),
    "keeps PrevLogIndex for each peer, in a field that behaves like matchIndex": (
        {
            "self.nextIndex = [len(self.log)]": "self.agreed = [len(self.log) - 1]",
            "self.nextIndex[peer] - 1": "self.agreed[peer]",
            "self.nextIndex[peer] = self.matchIndex[peer] + 1": "self.agreed[peer] = self.matchIndex[peer]",
            "self.nextIndex[peer] == args.PrevLogIndex + 1": "self.agreed[peer] == args.PrevLogIndex",
            "self.nextIndex[peer] = max(self.matchIndex[peer] + 1, min(reply.Next, args.PrevLogIndex))": "self.agreed[peer] = max(self.matchIndex[peer], min(reply.Next, args.PrevLogIndex) - 1)",
            "nextIndex": "agreed",
            "matchIndex": "stored",
        },
        "vote role log commit",
    ),
}  # fmt: skip


@pytest.mark.slow
@pytest.mark.parametrize(
    "test", ["TestPersist12C", "TestRejoin2B"]
)  # fmt: skip
@pytest.mark.parametrize("style", CORRECT)
def test_correct_raft_in_an_unusual_style_has_no_wrong_step(tmp_path, style, test):
    edits, confirmed = CORRECT[style]
    result = record(write_raft(tmp_path, changed(PLAIN, edits)), test)
    assert result.error is None
    assert wrong_steps(result) == set()
    instances = result.model.reading.instances
    assert [name for name in confirmed.split() if not any(getattr(each, name).changes for each in instances)] == []


def test_event_loop_may_take_a_lock_for_each_access_to_its_log(tmp_path):
    take = "        self.take(prev + 1, args.Entries)\n"
    cut_and_restore = """\
        with self.small:
            rest = self.state.Log[1:]
            del self.state.Log[1:]
        with self.small:
            self.state.Log += rest
"""
    edits = {take: cut_and_restore + take, "        self.calls = []": "        self.small = threading.Lock()\n        self.calls = []"}  # fmt: skip
    result = record(write_raft(tmp_path, changed(EVENT_LOOP, edits)), "TestBasicAgree2B")
    assert (result.error, wrong_steps(result)) == (None, set())


def test_race_detector_and_critical_sections_observe_the_same_trial(tmp_path):
    raft = write_raft(tmp_path, changed(PLAIN, {"        with self.mu:\n            return self.currentTerm,": "        if True:\n            return self.currentTerm,"}))  # fmt: skip
    result = record(raft, "TestInitialElection2A", race_share=0.1)
    assert result.seen.races
    terms = [change for change in result.recording.changes if change.field == "currentTerm" and not change.is_initial]
    assert len({result.recording.sections[change] for change in terms}) == len(terms) >= 3
