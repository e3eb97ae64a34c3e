"""Tests of how the paper's methods and fields are recognised: by their names, and by their values in a trial."""

import functools
from dataclasses import field, make_dataclass, replace
from pathlib import Path
from typing import Any

import msgspec
import pytest

from conftest import REPOSITORY
from labrun.labs.raft.model.history import History
from labrun.labs.raft.model.message_fields import Fields, kind_of, likely_kind
from labrun.labs.raft.model.recognition import recognise
from labrun.labs.raft.rules import Monitor
from labwatch import journal as j
from support.observed_trial import observe_trial
from support.paths import BROKEN, SOLUTIONS
from support.seeds import first_run
from test_labrun.labs.raft.renamed_messages import PAPER, Naming
from tools.correct_rafts.generator import named
from tools.correct_rafts.variation import Variation, write_raft

pytestmark = [pytest.mark.quick, pytest.mark.filterwarnings("ignore")]

REFERENCE = REPOSITORY / "raft/raft.py"

# --- names ---------------------------------------------------------------------------------------------------------


def meaning(name: str, kind: str) -> str | None:
    return next(iter(Fields(make_dataclass("Args", [(name, int, 0)]), kind).keys), None)


@pytest.mark.parametrize(
    ("kind", "paper", "names"),
    [
        ("append", "term", "LeaderTerm leaders_term CurTerm Trem TERM"),
        ("append", "prevlogterm", "PriorLogTerm PervLogTerm preLogTerm term_of_prev_entry prevlogterm"),
        ("append", "prevlogindex", "PrevLogIdx PreviousIndx prevlogidx PrevEntryIndex"),
        ("append", "entries", "Logs Log Entires Entrys log_entries NewEntries"),
        ("append", "leadercommit", "LeaderComit CommittedIndex leader_commit_idx"),
        ("append reply", "success", "Sucess Succes is_success Succeeded"),
        ("vote", "candidateid", "CandidateID CandiateId cand_id"),
        ("vote reply", "votegranted", "VoteGrant VoteGrated IsVoteGranted"),
        ("install", "lastincludedindex", "LastIncludeIndex snap_idx LastSnapshotIndex"),
        ("append", None, "PrevLog NextIndex LastLogIndex Time Team Retries Index PrevCommit CommitTerm Term2"),
        ("append reply", None, "LeaderTerm RequestTerm ConflictTerm XTerm Ok NoSuccess Unsuccessful"),
        ("vote reply", None, "Voted VotedFor Vote PreVoteGranted NotGranted"),
    ],
)
def test_field_is_recognised_by_its_words(kind: str, paper: str | None, names: str) -> None:
    assert {name: meaning(name, kind) for name in names.split()} == dict.fromkeys(names.split(), paper)


@pytest.mark.parametrize(
    ("kind", "names"),
    [
        ("append", "AppendEntry AppendEntires append_logs HandleAppendEntries AppendEntriesRPC"),
        ("vote", "RequestVotes RequsetVote on_vote_request"),
        ("install", "InstallSnapShot InstalSnapshot install_snap"),
        ("other", "PreVote RequestPreVote AppendEntriesReply Vote Append Snapshot"),
    ],
)
def test_method_is_recognised_by_its_words(kind: str, names: str) -> None:
    assert {kind_of(f"Raft.{name}") for name in names.split()} == {kind}


@pytest.mark.parametrize(
    ("method", "types", "kind"),
    [
        ("Ask", [int] * 4, "vote"),
        ("Push", [int, list[int]], "append"),
        ("Push", [int, "bytes"], "install"),
        ("SendSnapshot", [int], "install"),
        ("PreVote", [int] * 4, "other"),
        ("Ping", [int], "other"),
    ],
)
def test_kind_of_a_single_request_is_guessed_from_its_types(method: str, types: list[Any], kind: str) -> None:
    args = make_dataclass("Args", [(f"f{i}", of, field(default=None)) for i, of in enumerate(types)])
    assert likely_kind(f"Raft.{method}", args) == kind


# --- values --------------------------------------------------------------------------------------------------------

TERSE = Naming(
    {message: " ".join("abcdef"[: len(names.split())]) for message, names in PAPER.items()},
    {"RequestVote": "Ask", "AppendEntries": "Push", "InstallSnapshot": "Copy"},
)
NAMINGS = {
    "terse": TERSE,
    "misleading order": replace(TERSE, order=reversed),
    "entries as tuples": Naming(has_tuples=True),
    "names of other fields": Naming(
        {"AppendEntries": "Term Me LastLogIndex LastLogTerm Batch Done", "RequestVote reply": "Term Success"}
    ),
    "one class for two methods": Naming(
        {"RequestVote": "Term From Index LogTerm", "AppendEntries": "Term From Index LogTerm Entries Commit"},
        extra={"RequestVote": dict.fromkeys(["Entries", "Commit"], lambda args, sent: 0)},
    ),
    "additional fields": replace(
        TERSE,
        extra={
            "RequestVote": {"to": lambda args, sent: sent.to},
            "AppendEntries": {
                "number": lambda args, sent: sent.call,
                "next": lambda args, sent: args["PrevLogIndex"] + 1,
                "last": lambda args, sent: args["PrevLogIndex"] + len(args["Entries"]),
            },
        },
    ),
}


@functools.cache
def recorded(raft: Path, test: str, seed: int = 1) -> list[j.Event]:
    return observe_trial(raft, test, seed).journal.events


def checked(events: list[j.Event]) -> Monitor:
    monitor = Monitor(durable=True, virtual=True)
    for start in range(0, len(events), 500):
        monitor.see(events[start : start + 500])
        _ = monitor.leader  # a hunt asks during the trial, when less is known
    return monitor


@pytest.mark.parametrize("naming", NAMINGS)
def test_correct_raft_is_checked_under_any_names(naming: str) -> None:
    monitor = checked(NAMINGS[naming].rename(recorded(REFERENCE, "TestPersist12C")))
    assert (monitor.broken, monitor.warnings, monitor.unchecked) == ([], [], [])


@functools.cache
def with_broken_rule(bug: str, test: str) -> list[j.Event]:
    return first_run(lambda seed: recorded(BROKEN / f"{bug}.py", test, seed), lambda events: checked(events).broken)


@pytest.mark.parametrize("naming", NAMINGS)
@pytest.mark.parametrize(
    ("bug", "test"), [("forgets_vote", "TestManyElections2A"), ("commits_older_terms_by_counting", "TestPersist12C")]
)
def test_broken_raft_breaks_the_same_rules_under_any_names(naming: str, bug: str, test: str) -> None:
    events = with_broken_rule(bug, test)
    assert checked(NAMINGS[naming].rename(events)).broken == checked(events).broken != []


@pytest.mark.ci
def test_each_field_is_recognised_as_itself() -> None:
    found = recognise(TERSE.rename(recorded(REFERENCE, "TestSnapshotInstallCrash2D")))
    for paper, method in TERSE.methods.items():
        for keys, message in ((found[f"Raft.{method}"].args, paper), (found[f"Raft.{method}"].reply, f"{paper} reply")):
            of_entries = {"entry term": "a", "entry command": "b"} if message == "AppendEntries" else {}
            assert keys == {name.lower(): key for name, key in TERSE.names(message).items()} | of_entries


def with_server_2_as_first_candidate() -> list[j.Event]:
    """Return a trial in which a candidate's number cannot be a term. If server 1 wins term 1, nothing tells them apart."""

    def first_candidate(events: list[j.Event]) -> int:
        return next(e.server for e in events if type(e) is j.Sent)

    return first_run(lambda seed: recorded(REFERENCE, "TestPersist12C", seed), lambda e: first_candidate(e) == 2)


def without(name: str, message: str, **extra: Any) -> Monitor:
    """Check a trial with terse names, in which a field of the paper is replaced by other ones."""
    names = " ".join("_unsent" if old == name else new for old, new in TERSE.names(message).items())
    naming = replace(TERSE, fields={**TERSE.fields, message: names}, extra={message: extra})
    return checked(naming.rename(with_server_2_as_first_candidate()))


@pytest.mark.parametrize(
    ("name", "message", "value"),
    [
        ("PrevLogIndex", "AppendEntries", lambda args, sent: args["PrevLogIndex"] + 1),
        ("LeaderCommit", "AppendEntries", lambda args, sent: args["PrevLogIndex"] + len(args["Entries"])),
        ("LastLogIndex", "RequestVote", lambda args, sent: args["LastLogIndex"] + 1),
        ("Term", "RequestVote reply", lambda reply, sent: sent.server),
    ],
    ids=["next index", "last index", "length of the log", "the server that has got the vote"],
)
def test_field_with_another_meaning_is_not_recognised(name: str, message: str, value: Any) -> None:
    monitor = without(name, message, x=value)
    assert (monitor.broken, monitor.warnings) == ([], [])
    assert any(name in line and "; use th" in line for line in monitor.unchecked), monitor.unchecked


def test_flag_beside_a_field_for_whom_a_server_has_voted_is_not_taken_for_the_vote() -> None:
    naming = replace(TERSE, extra={"RequestVote reply": {"x": lambda reply, sent: sent.server}})
    assert checked(naming.rename(with_server_2_as_first_candidate())).unchecked == [
        "not checked: votes, because no field of RequestvoteReply is recognised as VoteGranted; use a bool with this name"
    ]


def test_two_fields_that_may_both_be_the_commit_index_are_not_recognised() -> None:
    extra = {"AppendEntries": {"x": lambda args, sent: min(args["LeaderCommit"] * 2, 6)}}
    monitor = checked(replace(TERSE, extra=extra).rename(recorded(REFERENCE, "TestPersist12C")))
    assert monitor.unchecked == [
        "not checked: commitment and saved entries, because no field of Appendentries is recognised as LeaderCommit; use this name"
    ]


def test_prevote_with_an_unknown_name_is_not_taken_for_the_vote() -> None:
    names = {"Raft.PreVote": "Raft.Poll", "Raft.RequestVote": "Raft.Ask"}
    events = [
        msgspec.structs.replace(e, request=replace(e.request, method=names.get(e.request.method, e.request.method)))
        if type(e) is j.Sent
        else e
        for e in recorded(SOLUTIONS / "right/prevote_by_method.py", "TestManyElections2A")
    ]
    monitor = checked(events)
    assert (monitor.broken, monitor.warnings) == ([], [])
    assert monitor.unchecked == [
        "not checked: votes, because servers call Raft.Ask and Raft.Poll, and no method is recognised as RequestVote; "
        "use this name"
    ]


# --- statuses ------------------------------------------------------------------------------------------------------

STATUSES = {"status-enum": 2, "status-strings": "ok", "status-zero-is-success": 0}  # each with its accepting value
SECOND_VOTE = Variation("votes twice", edits={"self.votedFor in (NOBODY, args.CandidateId)": "True"})
UNSAVED_ENTRIES = Variation("saves no entries", edits={'self.persist()\n                self.note("append")': "pass"})


def status_of_own(name, field_type, default, *, of_success, of_vote=None):
    """Return a correct Raft's replies with one field `Code`. Each pair has the value that is set, and its test."""
    patterns = {}
    for flag, (value, test) in {"Success": of_success, "VoteGranted": of_vote or (None, None)}.items():
        if value:
            patterns[f"{flag}: bool = False"] = f"Code: {field_type} = {default}"
            patterns[rf"reply\.{flag} = True"] = f"reply.Code = {value}"
            patterns[rf"reply\.{flag}"] = test
    return Variation(name, patterns=patterns)


def accepts_unless(refusal):
    return lambda code, sender: code != refusal


MISLEADING_STATUSES = {
    status_of_own("kind of success", "str", '""', of_success=('"new" if args.Entries else "alive"', "reply.Code")): accepts_unless(""),
    status_of_own("last index", "int", -1, of_success=("args.PrevLogIndex + len(args.Entries)", "reply.Code >= 0")): accepts_unless(-1),
    status_of_own("term", "int", 0, of_success=("args.Term", "reply.Code"), of_vote=("args.Term", "reply.Code")): accepts_unless(0),
    status_of_own("kind of vote", "int", 0, of_success=("1", "reply.Code"), of_vote=("1 + self.me % 2", "reply.Code")): accepts_unless(0),
    status_of_own("follower", "int", -1, of_success=("self.me", "reply.Code >= 0")): accepts_unless(-1),
    Variation(
        "choice of the voter",
        edits={"args, reply)\n            reply.Term =": "args, reply)\n            reply.Code = self.votedFor\n            reply.Term ="},
        patterns={"VoteGranted: bool = False": "Code: int = -1", r"reply\.VoteGranted = True": "pass", r"reply\.VoteGranted": "reply.Code == self.me"},
    ): lambda code, sender: code == sender,
}  # fmt: skip
"""Each with a function that says whether a code accepts the request of a sender."""


def answers_with(field, trial):
    """Yield each delivered Call whose reply has a field and no newer term, with the field's value."""
    for call in History(trial.journal.events).calls.values():
        defaults = call.method.reply.defaults
        if call.delivered and field in defaults and call.reply_term <= call.term:
            yield call, call.reply.sent.get(field, defaults[field])


@pytest.mark.parametrize(("name", "accepting"), STATUSES.items())
def test_status_is_read_like_the_bool_that_it_replaces(name, accepting, tmp_path):
    trial = observe_trial(write_raft(tmp_path, named([name])), "TestRejoin2B", 1)
    readings = {(call.kind, call.yes, value == accepting) for call, value in answers_with("Outcome", trial)}
    assert readings - {("vote", False, False), ("vote", None, False)} == {
        ("vote", True, True),
        ("append", True, True),
        ("append", False, False),
    }
    assert trial.monitor.unchecked == []


@pytest.mark.parametrize("name", STATUSES)
@pytest.mark.parametrize(
    ("mistake", "test", "rule"),
    [(UNSAVED_ENTRIES, "TestPersist32C", "entry not saved"), (SECOND_VOTE, "TestManyElections2A", "two votes")],
)
def test_status_reveals_a_broken_rule(name, mistake, test, rule, tmp_path):
    raft = write_raft(tmp_path, [mistake, *named([name])])
    assert any(rule in observe_trial(raft, test, seed).rules for seed in range(1, 61))


@pytest.mark.parametrize("seed", [1, 2])
@pytest.mark.parametrize("status", MISLEADING_STATUSES, ids=repr)
def test_misleading_status_is_never_misread(status, seed, tmp_path):
    trial = observe_trial(write_raft(tmp_path, [status]), "TestRejoin2B", seed)
    assert (trial.failure, trial.monitor.findings) == (None, [])
    accepts = MISLEADING_STATUSES[status]
    answers = list(answers_with("Code", trial))
    assert answers
    assert all(call.yes in (None, accepts(code, call.sent.server)) for call, code in answers)


def test_refusal_of_the_first_request_is_not_taken_for_a_vote(tmp_path):
    reserved = Variation("never votes", first={"consider": "if self.me == 0:\n    return"})
    raft = write_raft(tmp_path, [reserved, *named(["status-enum"])])
    for seed in range(1, 7):
        trial = observe_trial(raft, "TestInitialElection2A", seed)
        assert not any(call.yes for call, outcome in answers_with("Outcome", trial) if outcome != 2)


def test_default_that_a_leader_counts_is_no_refusal(tmp_path):
    """Only the second entry gets the default, so the value 1 looks like the only success."""
    patterns = {
        "Success: bool = False": "Code: int = 0",
        r"reply\.Success = True": "reply.Code = 0 if args.PrevLogIndex == 1 and args.Entries else 1",
        r"reply\.Success": "reply.Code >= 0",
    }
    refuses_first = Variation("default accepts entries", patterns=patterns, first={"AppendEntries": "reply.Code = -1"})
    trial = observe_trial(write_raft(tmp_path, [refuses_first]), "TestBasicAgree2B", 1)
    assert (trial.failure, trial.monitor.findings) == (None, [])
    readings = [call.yes for call, code in answers_with("Code", trial) if code == 0]
    assert readings
    assert False not in readings


def test_unreadable_status_is_named_even_if_it_has_the_papers_name(tmp_path):
    edits = {"Success: bool = False": "Success: int = 0", "Success = True": "Success = 1 + len(args.Entries)"}
    trial = observe_trial(write_raft(tmp_path, [Variation("count", edits=edits)]), "TestBasicAgree2B", 1)
    [line] = trial.monitor.unchecked
    assert line.endswith("no field of AppendEntriesReply is recognised as Success; use a bool with this name")
