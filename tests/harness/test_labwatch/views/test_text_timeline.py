"""Tests of labwatch.views.text_timeline, which prints the events of a trial in columns."""

import functools
import re
from dataclasses import dataclass, field
from typing import Any

import pytest

from labrpc import Loss
from labrpc.harness.trial import NoteText
from labrun.labs.raft.narrator import RaftNarrator
from labwatch import Journal
from labwatch.views import text_timeline
from labwatch.views.text_timeline import AlarmRow, painted
from support.fakes.trial import FakeTrial

pytestmark = pytest.mark.quick

columns = functools.partial(text_timeline.columns, narrator=RaftNarrator)


@dataclass
class Entry:
    Term: int = 0
    Command: Any = None


@dataclass
class RequestVoteArgs:
    Term: int = 0
    CandidateId: int = 0


@dataclass
class RequestVoteReply:
    Term: int = 0
    VoteGranted: bool = False


@dataclass
class OtherReply:
    Term: int = 0
    Agreed: int = 0


@dataclass
class AppendEntriesArgs:
    Term: int = 0
    PrevLogIndex: int = 0
    PrevLogTerm: int = 0
    Entries: list[Entry] = field(default_factory=list)
    LeaderCommit: int = 0


@dataclass
class AppendEntriesReply:
    Term: int = 0
    Success: bool = False


class ColumnTrial(FakeTrial):
    """A trial of connected servers, in which each event takes 1 ms."""

    def __init__(self, servers: int = 3) -> None:
        super().__init__(servers, step=0.001)
        for server in range(servers):
            self.journal.connected(server, True)

    def heartbeat(self, server: int, to: int, term: int, lost: Loss | None = None) -> None:
        self.call(server, to, AppendEntriesArgs(term), AppendEntriesReply(term, True), lost=lost)

    def lines(self, width: int = 100, **how: Any) -> list[str]:
        """Return the lines without their times, and without the events of `__init__`."""
        lines = [line[10:] for line in columns(self.journal, width=width, **how)]
        return lines[1 + max(n for n, line in enumerate(lines) if re.search(r"[|:] ?connected", line)) :]


@pytest.fixture
def trial() -> ColumnTrial:
    return ColumnTrial()


def test_timeline_shows_election_and_counts_heartbeats(trial: ColumnTrial) -> None:
    trial.call(1, 0, RequestVoteArgs(1, 1), RequestVoteReply(1, True))
    trial.call(1, 2, RequestVoteArgs(1, 1), RequestVoteReply(1), lost="request dropped")
    for _ in range(4):
        trial.heartbeat(1, 0, 1)
        trial.heartbeat(1, 2, 1, "disabled")
    trial.journal.noted(NoteText("checkTerms: {0: 1, 1: 1}", "result"))
    assert trial.lines() == [
        "|                             |CANDIDATE of term 1, asks    |",
        "|                             |  for votes -> 0: yes, 2:    |",
        "|                             |  lost                       |",
        "|votes for 1 in term 1        |                             |",
        "|                             |LEADER of term 1, heartbeat  |",
        "|                             |  -> 0: ok                   |",
        "|follows 1 in term 1          |                             |",
        "|                             |heartbeats -> 0: 3 ok, 2: 4  |",
        "|                             |  lost                       |",
        "-- checkTerms: {0: 1, 1: 1}",
    ]


def test_timeline_shows_replication_and_applied_commands(trial: ColumnTrial) -> None:
    entries = [Entry(1, "a"), Entry(2, "b")]
    trial.journal.took(0, 1, "b", (2, 2, True))
    trial.call(0, 1, AppendEntriesArgs(2, 0, 0, entries), AppendEntriesReply(2, True), takes=0.5)
    trial.call(0, 2, AppendEntriesArgs(2, 1, 1, entries[1:], 1), AppendEntriesReply(3))
    trial.call(0, 1, AppendEntriesArgs(2, 1, 1, entries[1:], 1), AppendEntriesReply(2, True), lost="reply dropped")
    for index, command in enumerate("abc", 1):
        trial.apply(1, index, command)
    trial.now += 0.1
    trial.apply(1, 4, "d")
    cells = [[cell.strip() for cell in line.split("|")[1:]] for line in trial.lines(width=370)]
    assert cells == [
        ["Start('b'): index 2, term 2", "", ""],
        ["LEADER of term 2, entries 1 to 2 of terms 1 to 2 -> 1: ok, 0.51 s late", "", ""],
        ["", "follows 0 in term 2", ""],
        [
            "commit 1, entry 2 of term 2 ('b') after entry 1 of term 1 -> 2: no, term 3, 1: answer lost (ok)",
            "",
            "",
        ],
        ["", "", "term 3"],
        ["", "applies 1 to 3: ... 'c'", ""],
        ["", "applies 4: 'd'", ""],
    ]


def test_timeline_shows_disconnected_and_crashed_servers(trial: ColumnTrial) -> None:
    trial.journal.connected(0, False)
    trial.journal.crashed(1)
    trial.journal.noted(NoteText("crash 1", "crash"))
    trial.journal.started(1, 2, ["x", "y", "z"])
    assert trial.lines() == [
        ":CUT OFF                      |                             |",
        ":                             |CRASHES                      |",
        ":                             :starts again                 |",
    ]


def test_timeline_shows_output_dead_threads_and_failure(trial: ColumnTrial) -> None:
    trial.journal.printed(2, "hello")
    trial.journal.printed(None, "who?")
    trial.journal.died(0, "ticker", "ValueError: x", "in tick, /home/alice/raft.py:7")
    trial.journal.failed("thread 'ticker' died: ValueError: x\nand more", True)
    assert trial.lines() == [
        "|                             |                             |>> hello",
        ">> who?",
        "|DIED: thread ticker:         |                             |",
        "|  ValueError: x in tick,     |                             |",
        "|  raft.py:7                  |                             |",
        "FAILED in the background: thread 'ticker' died: ValueError: x",
    ]


def test_timeline_shows_when_a_check_began_and_why_it_tried_again(trial: ColumnTrial) -> None:
    trial.journal.checked(1, "began", "one(7) on 3 servers")
    for reason in ("no leader accepted it", "no leader accepted it", "server 0 gave it index 1"):
        trial.now += 1
        trial.journal.checked(1, "retry", reason)
    trial.journal.noted("one(7): index 2, applied by 3")
    trial.journal.checked(1, "passed", "index 2, applied by 3")
    trial.journal.checked(2, "began", "nCommitted(3)")
    trial.journal.checked(2, "ended", "applied by 0")
    assert trial.lines() == [
        "-- one(7) on 3 servers ...",
        "-- one(7) on 3 servers tries again: no leader accepted it",
        "-- one(7) on 3 servers tries again: server 0 gave it index 1",
        "-- one(7): index 2, applied by 3",
        "-- nCommitted(3): applied by 0",
    ]


def test_marks_are_inserted_at_their_time(trial: ColumnTrial) -> None:
    trial.now += 1.0
    trial.journal.noted("one")
    trial.now += 1.0
    trial.journal.noted("two")
    assert trial.lines(marks=[AlarmRow(1.5, "PAPER", "two votes")]) == ["-- one", "PAPER: two votes", "-- two"]


def test_events_after_end_of_trial_are_omitted(trial: ColumnTrial) -> None:
    trial.journal.failed("enough", False)
    trial.journal.ended_trial()
    trial.journal.noted("LEAK somewhere")
    assert trial.lines() == ["FAILED: enough"]


@pytest.mark.parametrize("servers", [3, 5, 7])
def test_lines_are_printable_and_fit_the_width(servers: int) -> None:
    trial = ColumnTrial(servers)
    hostile = [
        "\033[2J\x07bell",
        "\u202eright to left",
        "x" * 5000,
        "\ud800",
        "tab\tand\x00nul",
        "日本語" * 50,
        "| : <b>",
    ]
    for text in hostile:
        trial.journal.printed(1, text)
        trial.journal.noted(text)
        trial.journal.died(0, text, text, text)
        trial.call(0, 1, RequestVoteArgs(1), OtherReply(1, 7))
        trial.journal.took(0, 1, text, (1, 1, True))
    for width in (60, 80, 133):
        for line in columns(trial.journal, width=width):
            assert line.isprintable()
            assert len(line) <= width


def test_five_servers_have_narrow_lanes() -> None:
    trial = ColumnTrial(5)
    trial.heartbeat(3, 1, 1)
    trial.journal.connected(2, False)
    assert columns(trial.journal, width=80)[0] == "     time 0 1 2 3 4"
    assert trial.lines(width=80) == [
        "| | | * |  3: LEADER of term 1, heartbeat -> 1: ok",
        "| * | | |  1: follows 3 in term 1",
        "| | * | |  2: CUT OFF",
    ]


def test_last_option_shows_lines_before_the_failure(trial: ColumnTrial) -> None:
    for i in range(100):
        trial.journal.noted(f"before {i}")
    trial.heartbeat(2, 0, 4)
    trial.journal.failed("this", True)
    for i in range(100):
        trial.journal.noted(f"after {i}")
    first, second, *lines, last = columns(trial.journal, width=100, last=30)
    assert re.match(r"\(\d+ lines before these", first)
    assert "server 0" in second
    assert len(lines) <= 30
    assert any("FAILED in the background: this" in line for line in lines[-6:])
    assert re.fullmatch(r"\(\d+ lines after these\)", last)


def test_last_option_shows_lines_before_first_broken_rule(trial: ColumnTrial) -> None:
    for i in range(100):
        trial.journal.noted(f"before {i}")
    trial.heartbeat(2, 0, 4)
    rule = trial.now - trial.journal.origin
    for i in range(100):
        trial.heartbeat(2, 0, 4)
        trial.journal.noted(f"after {i}")
    trial.journal.failed("this", False)
    lines = columns(trial.journal, width=100, last=30, marks=[AlarmRow(rule, "PAPER", "two votes")])
    assert "PAPER: two votes" in lines[-7]
    assert not any("FAILED" in line for line in lines)


def test_reply_with_unknown_field_is_shown_unchanged(trial: ColumnTrial) -> None:
    trial.call(0, 1, RequestVoteArgs(1), OtherReply(1, 7))
    assert "asks for votes -> 1: (Term=1, Agreed=7)" in re.sub(r"[|\s]+", " ", " ".join(trial.lines()))


def test_index_in_unknown_field_is_omitted(trial: ColumnTrial) -> None:
    @dataclass
    class InstallSnapshotArgs:
        Term: int = 0
        Index: int = 0

    @dataclass
    class AppendEntriesArgs:
        Term: int = 0
        Index: int = 0
        Entries: list[Entry] = field(default_factory=list)

    trial.call(0, 1, InstallSnapshotArgs(1, 9), OtherReply(1))
    trial.call(0, 1, AppendEntriesArgs(1, 9, [Entry(1, "a")]), AppendEntriesReply(1, True))
    said = re.sub(r"[|\s]+", " ", " ".join(trial.lines()))
    assert "LEADER of term 1, snapshot -> 1: ok" in said
    assert "entry of term 1 ('a') -> 1: ok" in said


def test_timeline_of_limited_journal_counts_missing_events() -> None:
    journal = Journal(lambda: 0.0, limit=2)
    for text in "abc":
        journal.noted(text)
    assert columns(journal, width=80)[0] == "(the first 1 events are not kept)"


def test_painted_adds_only_colour_codes() -> None:
    for line in (
        "    1.000 |LEADER of term 1, heartbeat -> 0: ok",
        "    2.000 FAILED: x",
        "    1.0 |>> a print   |x",
        "plain",
    ):
        assert re.sub("\033\\[[0-9;]*m", "", painted(line)) == line
    assert painted("    2.000 FAILED: x") == "    2.000 \033[1;31mFAILED: x\033[0m"
