"""Tests that the rules, invariants and diagnoses learn a Raft's conventions, and then treat it like any other Raft."""

import re
from dataclasses import make_dataclass
from pathlib import Path

import pytest

from labrun.labs.raft.model.learning import vocabulary_of
from labrun.labs.raft.model.message_fields import Conventions, Numbering
from raft.raft import RequestVoteArgs, RequestVoteReply
from support.changes import INHERITED, PLAIN, changed, write_raft
from support.fakes.raft_trial import FakeTrial, PlainReply, appending
from support.observed_trial import observe_trial
from support.paths import SOLUTIONS
from support.virtual_trials import inspected

pytestmark = [pytest.mark.quick, pytest.mark.filterwarnings("ignore")]

GROUP_COMMIT = (SOLUTIONS / "right/group_commit.py").read_text()

Edits = dict[str, str]


def replying(field: str, value: str, default: str = "0") -> Edits:
    """Let each success have a further field."""
    return {
        "    Success: bool = False\n": f"    Success: bool = False\n    {field}: object = {default}\n",
        "            if args.LeaderCommit >": f"            reply.{field} = {value}\n            if args.LeaderCommit >",
    }


# --- designs ---

FROM_0 = {  # the log has no placeholder, and -1 means "no entry"
    "0, -1, [LogEntry()]": "0, -1, []",
    "self.lastApplied = 0": "self.lastApplied = -1",
    "return len(self.log) - 1,": "return len(self.log),",
    "self.log[-1].Term": "self.termAt(len(self.log) - 1)",
    "self.log[prev].Term": "self.termAt(prev)",
    "self.log[reply.Next - 1].Term": "self.termAt(reply.Next - 1)",
    "self.matchIndex = [0]": "self.matchIndex = [-1]",
    ".Command, i)": ".Command, i + 1)",
    "    def persist(": "    def termAt(self, i):\n        return self.log[i].Term if i >= 0 else 0\n\n    def persist(",
}
LENGTH_IN_VOTES = {"self.me, len(self.log) - 1,": "self.me, len(self.log),", "Term, len(self.log) - 1)": "Term, len(self.log))"}  # fmt: skip
MINUS_1_FOR_NOTHING = {
    "self.me, prev, self.log[prev].Term, entries, self.commitIndex": "self.me, prev or -1, self.log[prev].Term, entries, self.commitIndex or -1",
    "prev = args.PrevLogIndex": "prev = max(args.PrevLogIndex, 0)",
    "            if reply.Success:\n": "            args.PrevLogIndex = max(args.PrevLogIndex, 0)\n            if reply.Success:\n",
}  # fmt: skip
SENTINEL = {
    "            prev = args.PrevLogIndex\n": "            reply.Next = -1\n            prev = args.PrevLogIndex\n"
}

MINUS_1, PLUS_1 = Numbering(1, -1), Numbering(-1, 1)
COUNTS_FROM_0 = dict.fromkeys(("prevlogindex", "leadercommit", "lastlogindex"), MINUS_1) | {"lastincludedindex": Numbering(1)}  # fmt: skip

DESIGNS = {  # edits of the plain Raft, and the conventions that they give it
    "indices from 0": ([FROM_0], Conventions(COUNTS_FROM_0)),
    "the log's length in votes": ([LENGTH_IN_VOTES], Conventions({"lastlogindex": PLUS_1})),
    "-1 for no entry, and indices from 1": (
        [MINUS_1_FOR_NOTHING], Conventions(dict.fromkeys(("prevlogindex", "leadercommit"), Numbering(0, -1)))
    ),
    "a sentinel": ([SENTINEL], Conventions(redundant=frozenset({"Next"}))),
    "the follower, a term and a text": (
        [replying("Server", "self.me"), replying("Asked", "args.Term"), replying("Err", '"OK"', '""')],
        Conventions(redundant=frozenset({"Next", "Server", "Asked", "Err"})),
    ),
    "a match index from 0": (
        [FROM_0, replying("Match", "prev + len(args.Entries)")], Conventions(COUNTS_FROM_0, frozenset({"Next", "Match"}))
    ),
}  # fmt: skip

SAVES_LATE = {
    "args.Entries)\n            self.persist()\n": "args.Entries)\n",
    "                self.commitIndex = min(": "                self.persist()\n                self.commitIndex = min(",
}
COMMITS_ALONE = {"[(len(self.peers) - 1) // 2]": "[-1]", "            self.broadcast()\n            return": "            self.advanceCommitIndex()\n            self.broadcast()\n            return"}  # fmt: skip
VOTES_FOR_ANY_LOG = {" and self.isUpToDate(args)": ""}


@pytest.mark.parametrize("design", DESIGNS)
def test_correct_raft_is_checked_with_its_conventions(tmp_path: Path, design: str) -> None:
    edits, conventions = DESIGNS[design]
    run = observe_trial(write_raft(tmp_path, changed(PLAIN, *edits)), "TestPersist12C", 1)
    assert (run.failure, run.monitor.broken, run.monitor.warnings, run.monitor.unchecked) == (None, [], [], [])
    assert vocabulary_of(run.journal.events).conventions == conventions


@pytest.mark.parametrize("design", DESIGNS)
def test_unsaved_entry_is_found_with_any_conventions(tmp_path: Path, design: str) -> None:
    run = observe_trial(write_raft(tmp_path, changed(PLAIN, *DESIGNS[design][0], SAVES_LATE)), "TestPersist32C", 1)
    assert "entry not saved" in run.rules


def test_no_op_at_the_beginning_is_no_offset(tmp_path: Path) -> None:
    """The first heartbeat has PrevLogIndex 1, and the first command follows it."""
    no_ops = {
        '                    self.state = "leader"\n': '                    self.state = "leader"\n                    self.log.append(LogEntry(self.currentTerm))\n',
        "return len(self.log) - 1,": "return self.visible(len(self.log)),",
        ".Command, i) for i in range(first, self.commitIndex + 1)": ".Command, self.visible(i)) for i in range(first, self.commitIndex + 1) if self.log[i].Command",
        "    def persist(": "    def visible(self, i):\n        return sum(bool(entry.Command) for entry in self.log[: i + 1])\n\n    def persist(",
    }  # fmt: skip
    run = observe_trial(write_raft(tmp_path, changed(PLAIN, no_ops)), "TestBasicAgree2B", 1)
    assert (run.failure, run.monitor.broken) == (None, [])
    assert vocabulary_of(run.journal.events).conventions == Conventions()
    assert run.monitor.unchecked[0].startswith("not checked: logs, commitment and saved entries, because commands")


def test_message_quotes_the_value_that_the_raft_has_sent(tmp_path: Path) -> None:
    run = observe_trial(write_raft(tmp_path, changed(PLAIN, FROM_0, COMMITS_ALONE)), "TestBackup2B", 1)
    (message,) = (broken.message for broken in run.monitor.broken if broken.rule == "commits too early")
    value, index = re.findall(r"sent LeaderCommit (\d+) \(index (\d+)\)", message)[0]
    assert int(index) == int(value) + 1


@pytest.mark.parametrize("edits", [FROM_0, LENGTH_IN_VOTES], ids=["from 0", "length"])
def test_vote_for_an_older_log_is_found_with_other_indices(tmp_path: Path, edits: Edits) -> None:
    raft = write_raft(tmp_path, changed(PLAIN, edits, VOTES_FOR_ANY_LOG))
    assert "vote for an older log" in observe_trial(raft, "TestRejoin2B", 1).rules


# --- snapshots ---

TRANSLATING = """
import dataclasses

SHIFTS = {shifts}

def shifted(args, sign):
    changes = {{name: getattr(args, name) + sign * n for name, n in SHIFTS.items() if hasattr(args, name)}}
    return dataclasses.replace(args, **changes)

class Translating:
    def __init__(self, end):
        self.end = end
    def Call(self, method, args, reply):
        return self.end.Call(method, shifted(args, -1), reply)
"""
TRANSLATED = """
    def __init__(self, peers, *rest):
        super().__init__([Translating(peer) for peer in peers], *rest)
    def AppendEntries(self, args, reply):
        super().AppendEntries(shifted(args, 1), reply)
    def InstallSnapshot(self, args, reply):
        super().InstallSnapshot(shifted(args, 1), reply)
"""


@pytest.mark.parametrize("of_snapshots", [1, pytest.param(0, marks=pytest.mark.release)])
def test_snapshots_may_count_as_entries_do_or_as_the_service_does(tmp_path: Path, of_snapshots: int) -> None:
    shifts = {"PrevLogIndex": 1, "LeaderCommit": 1, "LastIncludedIndex": of_snapshots}
    source = changed(INHERITED, methods=TRANSLATED, top=TRANSLATING.format(shifts=shifts))
    run = observe_trial(write_raft(tmp_path, source), "TestSnapshotInstall2D", 1)
    assert (run.failure, run.monitor.broken, run.monitor.warnings, run.monitor.unchecked) == (None, [], [], [])
    assert vocabulary_of(run.journal.events).conventions.numbering("lastincludedindex").shift == of_snapshots


# --- replies that say how much is saved ---

SAYS = "min(self.saved, self.agreed)"
READS = "max(self.matchIndex[peer], reply.MatchIndex)"
NEXT_TO_SAVE = {SAYS: f"{SAYS} + 1", READS: "max(self.matchIndex[peer], reply.MatchIndex - 1)"}
UNSAVED_COUNT = {
    SAYS: "max(0, prev + len(args.Entries) - self.saved)",
    READS: "max(self.matchIndex[peer], args.PrevLogIndex + len(args.Entries) - reply.MatchIndex)",
}
FLAG = {
    "MatchIndex: int = 0": "MatchIndex: bool = False",
    SAYS: "self.saved >= prev + len(args.Entries)",
    READS: "max(self.matchIndex[peer], args.PrevLogIndex + len(args.Entries) if reply.MatchIndex else 0)",
}
ADVANCES = "                self.advanceCommitIndex()"
COUNTS_SUCCESSES = {ADVANCES: f"                self.matchIndex[peer] = self.nextIndex[peer] - 1\n{ADVANCES}"}
UNKNOWN_MEANING = (
    "not checked: saving before a reply, and votes for older logs, because the meaning of MatchIndex in successful "
    "replies is unknown; --inspect and --check look at the saved logs instead"
)
LAZY_DESIGNS = {  # edits of a Raft that saves after its reply, and what stays unchecked
    "the saved index": ({}, []),
    "the next index to save": (NEXT_TO_SAVE, []),
    "the number of unsaved entries": (UNSAVED_COUNT, [UNKNOWN_MEANING]),
    "a flag": (FLAG, [UNKNOWN_MEANING]),
}


@pytest.mark.parametrize("design", LAZY_DESIGNS)
def test_success_may_acknowledge_less_than_was_sent(tmp_path: Path, design: str) -> None:
    edits, unchecked = LAZY_DESIGNS[design]
    run = observe_trial(write_raft(tmp_path, changed(GROUP_COMMIT, edits)), "TestPersist12C", 1)
    assert (run.failure, run.monitor.broken, run.monitor.warnings, run.monitor.unchecked) == (None, [], [], unchecked)


@pytest.mark.ci
def test_reply_must_not_say_that_more_is_saved(tmp_path: Path) -> None:
    raft = write_raft(tmp_path, changed(GROUP_COMMIT, {SAYS: "min(self.saved + 1, self.agreed)"}))
    assert "entry not saved" in observe_trial(raft, "TestUnreliableAgree2C", 1).rules


@pytest.mark.parametrize("design", LAZY_DESIGNS)
def test_leader_must_not_count_more_than_is_saved(tmp_path: Path, design: str) -> None:
    raft = write_raft(tmp_path, changed(GROUP_COMMIT, LAZY_DESIGNS[design][0], COUNTS_SUCCESSES))
    assert "commits an unsaved entry" in observe_trial(raft, "TestPersist12C", 1).rules


# --- replies with hints for backing up ---

HANDLER = "            prev = args.PrevLogIndex\n"
HINTS = {
    "the length before the request": ("int = 0", "len(self.log)"),
    "the last term before the request": ("int = 0", "self.log[-1].Term"),
    "a time": ("float = 0.0", "time.monotonic()"),
}


def hinting(hint: str) -> Edits:
    declaration, value = HINTS[hint]
    field = "    Success: bool = False\n"
    return {field: f"{field}    Hint: {declaration}\n", HANDLER: f"            reply.Hint = {value}\n{HANDLER}"}


@pytest.mark.parametrize("hint", HINTS)
def test_hint_in_each_reply_switches_no_rule_off(tmp_path: Path, hint: str) -> None:
    run = observe_trial(write_raft(tmp_path, changed(PLAIN, hinting(hint))), "TestPersist12C", 1)
    assert (run.failure, run.monitor.broken, run.monitor.unchecked) == (None, [], [])
    run = observe_trial(write_raft(tmp_path, changed(PLAIN, hinting(hint), SAVES_LATE), "late.py"), "TestPersist12C", 1)
    assert "entry not saved" in run.rules


# --- invariants ---

MATCH_FROM_0 = {
    "self.matchIndex = [-1]": "self.matchIndex = [0]",
    "if majority >": "if len(self.log) > majority >",
    "= self.matchIndex[peer] + 1": "= args.PrevLogIndex + len(args.Entries) + 1",
    "max(self.matchIndex[peer] + 1, min(": "max(0, min(",
}


@pytest.mark.ci
@pytest.mark.slow
@pytest.mark.parametrize(
    ("edits", "texts"),
    [
        ([FROM_0], []),
        ([FROM_0, MATCH_FROM_0], ["with matchIndex 0 for server"]),
        ([replying("Length", "len(self.log)"), FROM_0, SAVES_LATE], ["acknowledged entry 1 at"]),
    ],
    ids=["correct", "matchIndex begins at 0", "saves late"],
)
def test_invariants_apply_to_a_raft_that_counts_from_0(tmp_path: Path, edits: list[Edits], texts: list[str]) -> None:
    findings = inspected(write_raft(tmp_path, changed(PLAIN, *edits)), "TestPersist32C").findings
    assert len(findings) == len(texts)
    assert all(text in finding.text for text, finding in zip(texts, findings, strict=True))


@pytest.mark.parametrize("design", ["the number of unsaved entries", "a flag"])
@pytest.mark.parametrize("is_correct", [True, False])
def test_saved_logs_decide_if_the_meaning_of_a_reply_is_unknown(tmp_path: Path, design: str, is_correct: bool) -> None:
    write_raft(tmp_path, PLAIN, "_plain.py")
    source = changed(GROUP_COMMIT, LAZY_DESIGNS[design][0], {} if is_correct else COUNTS_SUCCESSES)
    findings = inspected(write_raft(tmp_path, source), "TestPersist32C").findings
    assert [finding.kind for finding in findings] == ([] if is_correct else ["entry not saved"])


def test_reply_to_a_heartbeat_may_leave_an_index_empty(tmp_path: Path) -> None:
    edits = replying("MatchIndex", "args.PrevLogIndex + len(args.Entries) if args.Entries else 0")
    assert (
        "entry not saved"
        in observe_trial(write_raft(tmp_path, changed(PLAIN, edits, SAVES_LATE)), "TestPersist12C", 1).rules
    )


def test_only_boolean_of_a_vote_is_its_answer(tmp_path: Path) -> None:
    handler = "    def RequestVote(self, args, reply):\n"
    voter = {
        "    VoteGranted: ": "    Voter: int = 0\n    VoteGranted: ",
        handler: f"{handler}        reply.Voter = self.me\n",
    }
    run = observe_trial(write_raft(tmp_path, changed(PLAIN, voter, {"VoteGranted": "Ok"})), "TestBasicAgree2B", 1)
    assert (run.monitor.broken, run.monitor.unchecked) == ([], [])


# --- the term in a refusal ---

HintReply = make_dataclass("HintReply", [("Hint", int, 0)], bases=(PlainReply,))


@pytest.mark.parametrize(
    ("reply", "then", "is_warned"),
    [
        (PlainReply(0, False), "", True),
        (PlainReply(2, False), "", True),
        (HintReply(0, False, -1), "", True),
        (PlainReply(3, False), "", False),
        (HintReply(2, False, 3), "", False),
        (PlainReply(0, False), "restarts", False),
        (PlainReply(0, False), "waits", False),
    ],
    ids=["none", "the request's", "a sentinel", "its own", "in another field", "after a restart", "gives up"],
)
def test_refusal_of_an_older_term_has_the_newer_one(reply: PlainReply, then: str, is_warned: bool) -> None:
    trial = FakeTrial()
    trial.append(2, 1, term=3)
    if then == "restarts":
        trial.restart(1)
    request = trial.send(0, 1, appending(0, 2), type(reply))
    trial.arrive(request)
    if then == "waits":
        trial.now += 0.5
    trial.answer(request, reply)
    trial.journal.ended_trial()
    assert [text.partition(":")[0] for text in trial.monitor.warnings] == ["refusal without the term"] * is_warned


def test_refused_candidate_gets_the_newer_term_unless_it_came_later() -> None:
    trial = FakeTrial()
    early = trial.send(0, 1, RequestVoteArgs(2, 0), RequestVoteReply)
    trial.arrive(early)
    trial.vote(2, 1, term=3)
    trial.answer(early, RequestVoteReply(2, False))
    trial.call(0, 1, RequestVoteArgs(1, 0), RequestVoteReply(0, False))
    trial.journal.ended_trial()
    [warning] = trial.monitor.warnings
    assert "refused a Raft.RequestVote of term 1 with Term 0" in warning
