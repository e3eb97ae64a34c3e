"""Tests of labrun.labs.raft.rules: each rule has a broken Raft that breaks it, and no correct Raft breaks any."""

import itertools
import re
from dataclasses import dataclass, field, make_dataclass
from pathlib import Path
from typing import Any

import pytest

import labgob
from conftest import REPOSITORY
from labrpc import Request
from labrun.labs.raft.model.message_fields import Fields
from labrun.labs.raft.rules import REACTION_TIME, Monitor
from labrun.run.isolated.protocol.message_schema import declare, stand_in
from labwatch.journal import Delivered
from raft.api import ApplyMsg
from raft.raft import (
    AppendEntriesArgs,
    InstallSnapshotArgs,
    InstallSnapshotReply,
    LogEntry,
    RequestVoteArgs,
    RequestVoteReply,
)
from support.changes import INHERITED, PLAIN, changed
from support.fakes.raft_trial import AppendEntriesAfterSnapshot, FakeTrial, PlainReply, appending, apply_snapshot
from support.observed_trial import observe_trial
from support.paths import BROKEN, SOLUTIONS

pytestmark = pytest.mark.quick

RIGHT = SOLUTIONS / "right"


@pytest.fixture
def trial() -> FakeTrial:
    return FakeTrial()


@pytest.fixture
def led_trial() -> FakeTrial:
    """A trial in which server 0 leads term 1. Its log counts as the lab does: entry 1 has the command "a"."""
    trial = FakeTrial()
    trial.vote(0, 1, 1)
    trial.vote(0, 2, 1)
    trial.append(0, 1, 1)
    trial.offer(0, "a", 1, 1)
    return trial


# --- elections -----------------------------------------------------------------------------------------------------


def test_two_leaders_of_one_term_break_a_rule(trial: FakeTrial) -> None:
    trial.append(0, 1, term=4)
    trial.append(2, 1, term=4)
    assert re.fullmatch(
        r"servers 0 and 2 both acted as leader of term 4, at 0\.\d+ s and 0\.\d+ s "
        r"\(section 5\.2, Figure 3, Election Safety\)",
        trial.broken[0],
    )
    first, second = trial.monitor.broken[0].events
    kept = {event.number: event for event in trial.journal.events}
    assert [type(kept[number]).__name__ for number in (first, second)] == ["Sent", "Sent"]


def test_snapshot_sender_counts_as_a_second_leader(trial: FakeTrial) -> None:
    trial.append(0, 1, term=4)
    trial.send(2, 1, InstallSnapshotArgs(4, 2, 3, 1, b"x"), InstallSnapshotReply)
    assert trial.rules == ["two leaders"]


def test_messages_of_a_crashed_server_are_ignored(trial: FakeTrial) -> None:
    trial.append(0, 1, term=4)
    trial.crash(2)
    trial.send(2, 1, appending(2, 4), PlainReply)
    assert not trial.broken


def test_one_server_may_lead_several_terms(trial: FakeTrial) -> None:
    for term in (1, 3, 3, 2):  # the last message arrives late
        trial.send(term % 2, 2, appending(term % 2, term), PlainReply)
    assert not trial.broken


def test_two_leaders_in_getstate_break_a_rule(trial: FakeTrial) -> None:
    trial.state(0, 2, True)
    trial.state(1, 2, False)
    trial.state(1, 3, True)
    assert not trial.broken
    trial.state(1, 2, True)
    assert trial.rules == ["two leaders in GetState"]
    assert "servers 0 and 1 both said that they lead term 2" in trial.broken[0]


def test_two_votes_in_one_term_break_a_rule(trial: FakeTrial) -> None:
    trial.vote(0, 2, term=5)
    trial.vote(1, 2, term=5)
    assert re.fullmatch(
        r"server 2 voted for 0 at 0\.\d+ s and for 1 at 0\.\d+ s, both in term 5 \(Figure 2, RequestVote, rule 2\)",
        trial.broken[0],
    )


def test_second_vote_after_a_restart_breaks_a_rule(trial: FakeTrial) -> None:
    trial.vote(0, 2, term=5)
    trial.restart(2)
    trial.vote(1, 2, term=5)
    assert trial.rules == ["two votes"]


def test_restart_ends_checks_if_state_need_not_be_saved() -> None:
    trial = FakeTrial(durable=False)
    trial.vote(0, 2, term=5, saves=False)
    trial.restart(2)
    trial.vote(1, 2, term=5, saves=False)
    assert not trial.broken
    assert trial.monitor.unchecked == [
        "not checked: events after the restart of a server, because parts 2A and 2B do not require saved state"
    ]


def test_undelivered_vote_is_ignored(trial: FakeTrial) -> None:
    """The handler continues after the crash, and its vote is lost."""
    request = trial.send(0, 2, RequestVoteArgs(5, 0), RequestVoteReply)
    trial.arrive(request)
    trial.restart(2)
    trial.journal.ended(request, labgob.encode(RequestVoteReply(5, True)))
    trial.journal.lost(request, "server gone")
    trial.vote(1, 2, term=5)
    assert not trial.broken


def test_vote_with_a_newer_term_is_ignored(trial: FakeTrial) -> None:
    trial.vote(0, 2, term=5)
    trial.call(1, 2, RequestVoteArgs(5, 1), RequestVoteReply(6, True))
    assert not trial.broken


def test_repeated_vote_for_the_same_candidate_is_allowed(trial: FakeTrial) -> None:
    trial.vote(0, 2, term=5)
    trial.vote(0, 2, term=5)
    trial.vote(1, 2, term=6)
    assert not trial.broken


def elect(trial: FakeTrial, candidate: int, term: int) -> None:
    for to in range(trial.servers):
        if to != candidate:
            trial.send(candidate, to, RequestVoteArgs(term, candidate), RequestVoteReply)


def test_candidate_that_votes_for_another_must_not_lead(trial: FakeTrial) -> None:
    elect(trial, 1, term=1)
    elect(trial, 2, term=2)
    trial.vote(0, 2, term=2)
    trial.vote(2, 1, term=2)
    assert trial.rules == []
    trial.append(2, 1, term=2)
    assert trial.rules == ["two votes"]
    assert "server 2 was a candidate and voted for 0, both in term 2" in trial.broken[0]


def test_voter_that_becomes_the_leader_breaks_a_rule(trial: FakeTrial) -> None:
    elect(trial, 1, term=1)
    trial.vote(0, 2, term=2)
    trial.now += 0.5
    elect(trial, 2, term=2)
    trial.vote(2, 1, term=2)
    trial.append(2, 1, term=2)
    assert trial.rules == ["two votes"]


@pytest.mark.parametrize(("leader", "rules"), [(1, []), (0, ["two votes"])])
def test_second_vote_is_allowed_only_for_the_leader_of_the_term(leader: int, rules: list[str]) -> None:
    trial = FakeTrial(servers=5)
    trial.vote(0, 2, term=1)
    trial.vote(leader, 3, term=1)
    trial.vote(leader, 4, term=1)
    trial.append(leader, 2, term=1)
    trial.vote(1, 2, term=1)
    assert trial.rules == rules


def test_vote_for_the_leader_of_the_term_needs_no_save(trial: FakeTrial) -> None:
    trial.vote(0, 1, term=1)
    trial.append(0, 2, term=1, saves=False)
    trial.vote(0, 2, term=1, saves=False)
    assert trial.rules == []


def test_candidate_may_vote_for_itself_after_first_request(trial: FakeTrial) -> None:
    """It voted for another server before it voted for itself, and says so in its reply."""
    elect(trial, 1, term=1)
    trial.send(2, 0, RequestVoteArgs(2, 2), RequestVoteReply)
    trial.vote(0, 2, term=2)
    trial.send(2, 1, RequestVoteArgs(2, 2), RequestVoteReply)
    assert not trial.broken


def test_candidate_may_ask_itself_and_vote_for_another(trial: FakeTrial) -> None:
    trial.send(1, 1, RequestVoteArgs(1, 1), RequestVoteReply)
    for term in (1, 2):
        elect(trial, 2, term)
        trial.vote(0, 2, term)
    assert not trial.broken


def test_leader_without_a_majority_of_its_term_breaks_a_rule(trial: FakeTrial) -> None:
    late = trial.send(0, 1, RequestVoteArgs(1, 0), RequestVoteReply)
    trial.arrive(late)
    trial.save(1)
    elect(trial, 0, term=2)
    trial.answer(late, RequestVoteReply(1, True))
    trial.append(0, 2, term=2)
    assert trial.rules == ["leader without a majority"]
    assert "when it had 1 of 3 votes for this term, from [0]" in trial.broken[0]


@pytest.mark.parametrize("how", ["plain", "in another field", "by another method"])
def test_leader_may_get_its_votes_in_any_way(trial: FakeTrial, how: str) -> None:
    elect(trial, 0, term=1)
    if how == "plain":
        trial.vote(0, 1, term=1)
    elif how == "in another field":
        reply = make_dataclass("Reply", [("Term", int, 0), ("VoteGranted", bool, False), ("Yes", bool, False)])
        trial.call(0, 1, RequestVoteArgs(1, 0), reply(1, Yes=True))
    else:
        trial.call(1, 0, RequestVoteReply(1, True), PlainReply(), method="Vote")
    trial.append(0, 2, term=1)
    assert not trial.broken


@pytest.mark.parametrize("term", [0, -5])
def test_terms_below_one_are_ignored(trial: FakeTrial, term: int) -> None:
    for candidate in (0, 1):
        trial.vote(candidate, 2, term)
    assert not trial.broken


# --- terms ---------------------------------------------------------------------------------------------------------


def test_reply_with_an_older_term_breaks_a_rule(trial: FakeTrial) -> None:
    trial.call(0, 1, RequestVoteArgs(3, 0), RequestVoteReply(7, False))
    trial.call(2, 1, RequestVoteArgs(4, 2), RequestVoteReply(4, True))
    assert trial.rules == ["older term"]
    assert "server 1 answered with term 7" in trial.broken[0]
    assert "with term 4 to a Raft.RequestVote that came later" in trial.broken[0]


def test_refusal_may_repeat_the_term_of_its_request(trial: FakeTrial) -> None:
    """The old candidate or leader learns the newer term from another message."""
    trial.call(0, 1, appending(0, 3), PlainReply(7, False))
    trial.call(2, 1, RequestVoteArgs(4, 2), RequestVoteReply(4, False))
    trial.call(2, 1, RequestVoteArgs(9, 2), RequestVoteReply(9, False))  # ignored, because server 1 has a leader
    trial.call(0, 1, appending(0, 6), PlainReply(7, False))
    assert not trial.broken


def test_replies_may_arrive_out_of_order(trial: FakeTrial) -> None:
    old = trial.send(2, 1, RequestVoteArgs(4, 2), RequestVoteReply)
    trial.arrive(old)
    trial.call(0, 1, RequestVoteArgs(3, 0), RequestVoteReply(7, False))
    trial.answer(old, RequestVoteReply(4, False))
    assert not trial.broken


def test_repeated_request_may_get_its_first_reply_again(trial: FakeTrial) -> None:
    args = make_dataclass("AppendEntriesArgs", [("Id", int, 0)], bases=(AppendEntriesArgs,))
    request = args(3, 0, Id=5)
    trial.call(0, 1, request, PlainReply(3, True), method="AppendEntries")
    trial.call(2, 1, RequestVoteArgs(7, 2), RequestVoteReply(7, True))
    trial.call(0, 1, request, PlainReply(3, True), method="AppendEntries")
    assert not trial.broken


def test_refusal_may_repeat_a_term_that_cannot_be_read(trial: FakeTrial) -> None:
    """With two terms in the request, it is unknown which one is the leader's."""
    args = make_dataclass("AppendEntriesArgs", [("LastTerm", int, 0)], bases=(AppendEntriesArgs,))
    trial.call(2, 1, RequestVoteArgs(7, 2), RequestVoteReply(7, True))
    trial.call(0, 1, args(3, 0), PlainReply(3, False), method="AppendEntries")
    assert not trial.broken


def test_term_in_a_reply_may_be_an_entry_s(trial: FakeTrial) -> None:
    """The reply has its server's term in CurrentTerm, and the term of the conflict in Term."""
    reply = make_dataclass("Reply", [("CurrentTerm", int, 0), ("Term", int, 0), ("Success", bool, False)])
    trial.call(0, 1, appending(0, 5, prev=9), reply(5, 4, False))
    trial.call(0, 1, appending(0, 5, prev=8), reply(5, 2, False))
    assert not trial.broken


def test_successful_reply_may_omit_its_term(trial: FakeTrial) -> None:
    trial.append(0, 1, term=3)
    trial.call(0, 1, appending(0, 3), PlainReply(0, True))
    assert not trial.broken


def send_newer_term_to_leader(trial: FakeTrial) -> None:
    trial.call(0, 1, appending(0, 2), PlainReply(5, False))


def test_leader_that_stays_in_an_old_term_breaks_a_rule(trial: FakeTrial) -> None:
    send_newer_term_to_leader(trial)
    trial.now += 0.3
    trial.state(0, 2, True)
    assert trial.rules == ["leads an old term"]
    assert "that it leads term 2, and had been answered with term 5" in trial.broken[0]


def test_leading_in_an_old_term_is_a_hint_in_real_time() -> None:
    trial = FakeTrial(virtual=False)
    send_newer_term_to_leader(trial)
    trial.now += 0.3
    trial.state(0, 2, True)
    assert not trial.broken
    assert trial.monitor.hints[0].startswith("server 0 may lead an old term: ")


@pytest.mark.parametrize("reply", [RequestVoteReply, PlainReply], ids=["VoteGranted", "Success"])
def test_leader_may_ignore_late_refusals_of_its_election(trial: FakeTrial, reply: type) -> None:
    late = trial.send(0, 2, RequestVoteArgs(1, 0), reply)
    trial.arrive(late)
    trial.call(0, 1, RequestVoteArgs(1, 0), reply(1, True))
    trial.answer(late, reply(4, False))
    trial.now += 1.0
    trial.state(0, 1, True)
    assert not trial.broken


@pytest.mark.parametrize("term", [2, 3], ids=["late", "to an old request"])
def test_leader_may_ignore_some_replies(trial: FakeTrial, term: int) -> None:
    """A reply may arrive after the leader's time-out for it, or after a new election."""
    request = trial.send(0, 1, appending(0, 2), PlainReply)
    trial.arrive(request)
    trial.now += 0.2 if term == 2 else 0
    trial.append(0, 2, term)
    trial.answer(request, PlainReply(5, False))
    trial.now += 1.0
    trial.state(0, term, True)
    assert not trial.broken


def test_leader_has_a_short_time_to_step_down(trial: FakeTrial) -> None:
    send_newer_term_to_leader(trial)
    trial.now += 0.2
    trial.state(0, 2, True)
    assert not trial.broken


def test_leader_may_step_down_after_a_round_of_calls(trial: FakeTrial) -> None:
    waiting = trial.send(0, 2, appending(0, 2), PlainReply)
    send_newer_term_to_leader(trial)
    trial.now += 5
    trial.state(0, 2, True)
    trial.journal.lost(waiting, "disabled")
    trial.state(0, 2, True)
    assert not trial.broken
    trial.now += 0.3
    trial.state(0, 2, True)
    assert trial.rules == ["leads an old term"]


def test_round_of_calls_may_continue_after_its_first_reply(trial: FakeTrial) -> None:
    send_newer_term_to_leader(trial)
    waiting = trial.send(0, 2, appending(0, 2), PlainReply)
    trial.now += 5
    trial.state(0, 2, True)
    assert not trial.broken
    trial.journal.lost(waiting, "disabled")
    trial.now += 0.3
    trial.state(0, 2, True)
    assert trial.rules == ["leads an old term"]


def test_round_of_calls_may_wait_for_a_busy_pool(trial: FakeTrial) -> None:
    earlier = trial.send(0, 2, appending(0, 2), PlainReply)
    trial.now += 0.1
    send_newer_term_to_leader(trial)
    trial.now += 0.2
    trial.journal.lost(earlier, "disabled")
    trial.now -= 0.008
    trial.send(0, 2, appending(0, 2), PlainReply)
    trial.now += 5
    trial.state(0, 2, True)
    assert not trial.broken


def test_other_rounds_of_calls_do_not_delay_stepping_down(trial: FakeTrial) -> None:
    trial.send(0, 2, appending(0, 2), PlainReply)
    trial.now += 0.1
    send_newer_term_to_leader(trial)
    trial.now += 0.1
    trial.send(0, 2, appending(0, 2), PlainReply)
    trial.now += 0.2
    trial.state(0, 2, True)
    assert trial.rules == ["leads an old term"]


def test_restarted_server_may_not_know_the_newer_term(trial: FakeTrial) -> None:
    send_newer_term_to_leader(trial)
    trial.restart(0)
    trial.now += 0.3
    trial.state(0, 2, True)
    assert not trial.broken


# --- logs ----------------------------------------------------------------------------------------------------------


def test_two_commands_at_one_index_and_term_break_a_rule(led_trial: FakeTrial) -> None:
    led_trial.append(0, 1, 1, entries="1a")
    led_trial.append(1, 2, 3, entries="1x")
    assert led_trial.rules == ["two commands"]
    assert "entry 1 of term 1 had the command 'a', and from server 1" in led_trial.broken[0]


def test_leader_that_overwrites_its_log_breaks_a_rule(led_trial: FakeTrial) -> None:
    led_trial.append(0, 1, 1, entries="1a")
    led_trial.append(1, 2, 3, entries="1a 2b")
    led_trial.append(1, 2, 3, entries="1a 3c")
    assert led_trial.rules == ["overwrites its log"]
    assert "server 1, leader of term 3, sent entry 2 with term 2" in led_trial.broken[0]


@pytest.mark.parametrize(
    ("prev", "entries"),
    [(0, "1a 1b 1c 1x"), (1, "1b 1c 1x"), (2, "1c 1x 1e"), (3, "1x"), (3, "1x 1e")],
)
def test_resent_entries_are_compared_from_any_index(led_trial: FakeTrial, prev: int, entries: str) -> None:
    led_trial.append(0, 1, 1, prev=1, entries="1b 1c")
    led_trial.append(0, 2, 1, entries="1a 1b 1c 1d")
    led_trial.append(0, 1, 1, prev=2, entries="1c 1d")
    led_trial.append(0, 1, 1, prev=3, entries="1d")
    assert not led_trial.broken
    led_trial.append(0, 1, 1, prev=prev, entries=entries)
    assert led_trial.rules == ["two commands"]
    assert "entry 4 of term 1 had the command 'd'" in led_trial.broken[0]


def test_entries_of_another_type_are_ignored(led_trial: FakeTrial) -> None:
    @dataclass
    class AppendEntriesArgs:
        Term: int = 0
        PrevLogIndex: int = 0
        Entries: Any = None

    led_trial.call(0, 1, AppendEntriesArgs(1, 0, {"a": 1}), PlainReply(1, True))
    assert not led_trial.broken
    led_trial.call(2, 1, AppendEntriesArgs(1, 0, "b"), PlainReply(1, True))
    assert led_trial.rules == ["two leaders"]


def test_term_of_an_entry_is_not_taken_for_the_leader_s() -> None:
    @dataclass
    class AppendEntriesArgs:
        LeaderTerm: int = 0
        Term: int = 0  # of the entry
        Command: Any = None
        PrevLogIndex: int = 0

    trial = FakeTrial()
    trial.call(0, 1, AppendEntriesArgs(5, 2, "a", 0), PlainReply(5, True))
    trial.call(1, 2, AppendEntriesArgs(6, 2, "a", 0), PlainReply(6, True))
    assert not trial.broken


def test_damaged_messages_are_not_judged() -> None:
    fields = Fields(AppendEntriesArgs, "append")
    data = labgob.encode(appending(0, 1, entries="1a"))
    for place, byte in itertools.product(range(len(data)), range(256)):
        fields.decode(data[:place] + bytes([byte]) + data[place + 1 :])
    assert fields.decode(b"\x81\xa4Term\xc7\x01\x01\x01").sent is None


def test_new_leader_may_overwrite_a_log(led_trial: FakeTrial) -> None:
    led_trial.append(0, 1, 1, entries="1a 1b")
    led_trial.append(1, 2, 3, entries="1a 3c")
    assert not led_trial.broken


@pytest.mark.parametrize(("index", "command"), [(0, "a"), (1, "b"), (2, "a")])
def test_log_with_other_indices_is_not_checked(index: int, command: str) -> None:
    trial = FakeTrial()
    trial.append(0, 1, 1)
    trial.offer(0, command, index, 1)
    trial.append(0, 1, 1, entries="1a")
    trial.append(1, 2, 3, entries="1x")
    assert not trial.broken
    assert trial.monitor.unchecked == [
        "not checked: logs, commitment and saved entries, because commands are not sent at the index and term that "
        "Start returned; number entries as Start does"
    ]


def test_start_may_return_after_its_entry_was_sent(trial: FakeTrial) -> None:
    trial.append(0, 1, 1, entries="1a")
    trial.offer(0, "a", 1, 1)
    trial.append(1, 2, 3, entries="1x")
    assert trial.rules == ["two commands"]


@pytest.mark.parametrize("leader", [0, 2], ids=["made the snapshot", "installed it, by a message with other names"])
@pytest.mark.parametrize("base", [0, 1], ids=["end of the snapshot", "index of the first entry"])
def test_previous_index_may_count_from_the_snapshot(led_trial: FakeTrial, leader: int, base: int) -> None:
    for index, command in enumerate("bc", 2):
        led_trial.offer(0, command, index, 1)
    entries = [LogEntry(1, command) for command in "abc"]
    for number in (1, 2):
        args = AppendEntriesAfterSnapshot(1, 0, 0, 0, entries, 0, number, base)
        led_trial.call(0, 1, args, PlainReply(1, True), method="AppendEntries")
    args = AppendEntriesAfterSnapshot(1, 0, 3, 1, [], 0, 2, 4 * base)
    led_trial.call(0, 1, args, PlainReply(1, True), method="AppendEntries")
    assert led_trial.monitor._dispatcher._logs.trusts_indices
    led_trial.journal.made_snapshot(0, 1, 1, b"s")
    args = AppendEntriesAfterSnapshot(1 + leader, leader, 0, 1, entries[1:], 0, 3, 1 + base)
    led_trial.call(leader, 1, args, PlainReply(1 + leader, True), method="AppendEntries")
    assert not led_trial.broken
    assert led_trial.monitor.unchecked == [
        "not checked: logs, commitment and saved entries after a snapshot, because indices may count from Base in "
        "AppendEntriesAfterSnapshot; remove it"
    ]


def test_end_of_the_snapshot_may_be_in_another_dataclass(led_trial: FakeTrial) -> None:
    base = make_dataclass("Base", [("Index", int, 0), ("Term", int, 0)])
    args = make_dataclass("Args", [("Base", base, field(default_factory=base))], bases=(AppendEntriesArgs,))
    led_trial.call(
        0, 1, args(1, 0, 0, 0, [LogEntry(1, "a"), LogEntry(1, "b")]), PlainReply(1, True), method="AppendEntries"
    )
    led_trial.journal.made_snapshot(0, 1, 1, b"s")
    led_trial.call(
        0, 1, args(1, 0, 0, 1, [LogEntry(1, "b")], Base=base(1, 1)), PlainReply(1, True), method="AppendEntries"
    )
    assert not led_trial.broken


@pytest.mark.parametrize("numbers", [(1, 2, 3), (7, 7, 7)], ids=["a counter", "a constant"])
def test_logs_are_checked_after_a_snapshot_despite_an_additional_number(
    led_trial: FakeTrial, numbers: tuple[int, ...]
) -> None:
    for number, command in zip(numbers, "aab", strict=True):
        assert not led_trial.broken
        if command == "b":
            led_trial.journal.made_snapshot(0, 1, 1, b"s")
        args = AppendEntriesAfterSnapshot(1, 0, 0, 0, [LogEntry(1, command)], 0, number)
        led_trial.call(0, 1, args, PlainReply(1, True), method="AppendEntries")
    assert led_trial.rules == ["two commands"]


def test_leader_without_a_committed_entry_breaks_a_rule(led_trial: FakeTrial) -> None:
    led_trial.append(0, 1, 1, entries="1a 1b")
    led_trial.apply(1, 2, "b")
    led_trial.append(2, 0, 2, entries="1a 2c")
    assert led_trial.rules == ["leader lacks a committed entry"]
    assert "server 1 applied 'b' at index 2" in led_trial.broken[0]
    assert "server 2, leader of the later term 2, sent 'c' there" in led_trial.broken[0]


def test_later_leader_of_a_raft_with_prevotes_must_have_committed_entries(led_trial: FakeTrial) -> None:
    """A PreVote before the election of term 2 must not count as a sign of term 3."""
    led_trial.append(0, 1, 1, entries="1a 1b")
    led_trial.call(2, 1, RequestVoteArgs(2, 2), RequestVoteReply(1, False), method="PreVote")
    led_trial.apply(1, 2, "b")
    led_trial.append(2, 0, 3, entries="1a 2c")
    assert led_trial.rules == ["leader lacks a committed entry"]


def test_leader_of_an_older_term_may_lack_committed_entry(led_trial: FakeTrial) -> None:
    led_trial.append(0, 1, 1, entries="1a")
    led_trial.vote(1, 2, 3)
    led_trial.apply(1, 2, "b")
    led_trial.send(2, 0, appending(2, 2, entries="1a 2c"), PlainReply)
    assert not led_trial.broken


def test_entry_applied_by_a_crashed_server_is_ignored(led_trial: FakeTrial) -> None:
    led_trial.append(0, 1, 1, entries="1a")
    led_trial.crash(1)
    led_trial.apply(1, 2, "b")
    led_trial.append(2, 0, 2, entries="1a 2c")
    assert not led_trial.broken


def send_op(trial: FakeTrial, leader: int, term: int, entry: LogEntry) -> None:
    trial.call(leader, 1, AppendEntriesArgs(term, leader, 0, 0, [entry]), PlainReply(term, True))


@pytest.mark.parametrize(
    ("later", "rules"),
    [(LogEntry(2, {"Key": "y"}), ["leader lacks a committed entry"]), (LogEntry(1, {"Key": "x", "Result": 7}), [])],
    ids=["another entry", "changed by the service"],
)
def test_commands_with_fields_are_checked(trial: FakeTrial, later: LogEntry, rules: list[str]) -> None:
    trial.offer(0, {"Key": "x", "Result": -1}, 1, 1)
    send_op(trial, 0, 1, LogEntry(1, {"Key": "x", "Result": -1}))
    trial.apply(1, 1, {"Key": "x", "Result": -1})
    send_op(trial, 2, 2, later)
    assert (trial.rules, trial.monitor.unchecked) == (rules, [])


def commit_first_entry(trial: FakeTrial, term: int = 1) -> None:
    """Let server 0 commit entry 1, "a", after server 1 has acknowledged it."""
    trial.append(0, 1, term, entries="1a")
    trial.append(0, 1, term, prev=1, commit=1)


def test_vote_for_an_older_log_breaks_a_rule(led_trial: FakeTrial) -> None:
    commit_first_entry(led_trial)
    led_trial.vote(2, 1, term=2, last=(0, 0))
    assert led_trial.rules == ["vote for an older log"]
    assert re.search(
        r"server 1 voted for 2 in term 2 at \S+ s, whose log ends with entry 0 of term 0; it had acknowledged the "
        r"committed entry 1 of term 1 \(section 5\.4\.1",
        led_trial.broken[0],
    )


def test_voter_without_the_entry_may_vote_for_an_older_log(led_trial: FakeTrial) -> None:
    commit_first_entry(led_trial)
    led_trial.vote(1, 2, term=2, last=(0, 0))
    led_trial.vote(2, 1, term=3, last=(1, 1))
    assert led_trial.rules == ["loses acknowledged entries"]  # the candidate has, and the voter is not to blame


# --- commitment ----------------------------------------------------------------------------------------------------


def test_commit_without_a_majority_breaks_a_rule(led_trial: FakeTrial) -> None:
    led_trial.send(0, 1, appending(0, 1, entries="1a"), PlainReply)
    led_trial.append(0, 2, 1, commit=1)
    assert led_trial.rules == ["commits too early"]
    assert "server 0, leader of term 1, sent LeaderCommit 1" in led_trial.broken[0]
    assert "when no follower had acknowledged that entry (section 5.4.2" in led_trial.broken[0]


@pytest.mark.parametrize("isolated", [False, True], ids=["", "isolated"])
@pytest.mark.parametrize(
    "empty",
    [field(default_factory=list), field(default=()), field(default=None), field()],
    ids=["list", "tuple", "None", "required"],
)
def test_heartbeat_without_a_list_acknowledges_entries(empty: Any, isolated: bool, led_trial: FakeTrial) -> None:
    """The reply to entry 1 is lost, and the same follower accepts a heartbeat after this entry."""
    numbers = [(name, int, 0) for name in ("Term", "LeaderId", "PrevLogIndex", "PrevLogTerm", "LeaderCommit")]
    made = make_dataclass("Append", [("Entries", list[LogEntry] | None, empty), *numbers])
    args_type = stand_in(declare(("raft", "Append"), made)) if isolated else made

    def send(to: int, prev: int, entries: str, commit: int) -> Request:
        plain = appending(0, 1, prev, entries, commit)
        values = {"Entries": None} if empty.default is empty.default_factory else {}
        values |= {name: value for name, value in vars(plain).items() if value}
        encoded = labgob.encode(made(**values))
        request = Request(f"0.1 to {to}", "Raft.AppendEntries", args_type, encoded, PlainReply, next(led_trial.calls))
        led_trial.journal.sent(request)
        led_trial.arrive(request)
        return request

    led_trial.answer(send(2, 0, "", 0), PlainReply(1, True))
    send(1, 0, "1a", 0)
    led_trial.answer(send(1, 1, "", 0), PlainReply(1, True))
    send(2, 1, "1b", 1)
    assert not led_trial.broken


def test_commit_of_older_term_by_counting_breaks_a_rule(led_trial: FakeTrial) -> None:
    """Figure 8."""
    led_trial.append(0, 1, 1, entries="1a")
    led_trial.append(1, 2, 2)
    led_trial.append(1, 2, 2, entries="1a")
    led_trial.append(1, 2, 2, prev=1, commit=1)
    assert led_trial.rules == ["commits an older term"]
    assert (
        "server 1, leader of term 2, committed index 1, an entry of term 1, when a majority had it"
        in led_trial.broken[0]
    )


def test_older_entry_that_all_servers_have_may_be_committed(led_trial: FakeTrial) -> None:
    led_trial.append(0, 1, 1, entries="1a")
    led_trial.append(1, 2, 2, entries="1a")
    led_trial.append(1, 0, 2, prev=1)
    led_trial.append(1, 2, 2, prev=1, commit=1)
    assert led_trial.rules == []


def test_commit_by_counting_is_found_from_acknowledgements(led_trial: FakeTrial) -> None:
    """The evidence is the acknowledgement that the leader counted."""
    led_trial.append(0, 1, 1, entries="1a")
    led_trial.append(1, 0, 2, prev=1, commit=0)
    led_trial.append(1, 0, 2, prev=1, commit=1)
    [broken] = led_trial.monitor.broken
    assert "committed index 1, an entry of term 1, when a majority had it" in broken.message
    [*_, counted] = [e for e in led_trial.journal.events if isinstance(e, Delivered) and e.number < broken.events[1]]
    assert broken.events[0] == counted.number


def test_commit_of_older_term_with_own_entry_is_allowed(led_trial: FakeTrial) -> None:
    led_trial.append(0, 1, 1, entries="1a")
    led_trial.append(1, 2, 2)
    led_trial.append(1, 2, 2, entries="1a 2b")
    led_trial.append(1, 2, 2, prev=2, commit=2)
    assert not led_trial.broken


def test_leader_may_send_an_earlier_commit_index(led_trial: FakeTrial) -> None:
    """Some leaders send min(commitIndex, matchIndex), which is lower for a peer that has acknowledged nothing yet."""
    led_trial.append(0, 1, 1, entries="1a")
    led_trial.append(0, 1, 1, prev=1, commit=1)
    led_trial.append(1, 2, 2, prev=1, commit=0)
    led_trial.append(1, 2, 2, prev=1, commit=1)
    assert not led_trial.broken


def test_restarted_leader_may_keep_its_commit_index(led_trial: FakeTrial) -> None:
    """A server may save its commitIndex."""
    led_trial.append(0, 1, 1, entries="1a")
    led_trial.append(0, 1, 1, prev=1, commit=1)
    led_trial.restart(1)
    led_trial.apply(1, 1, "a")
    led_trial.append(1, 2, 2, prev=1, commit=0)
    led_trial.append(1, 2, 2, prev=1, commit=1)
    assert not led_trial.broken


def test_leader_may_keep_its_commit_index_when_it_leads_again_after_a_restart(led_trial: FakeTrial) -> None:
    led_trial.append(0, 1, 1, entries="1a")
    led_trial.append(0, 1, 1, prev=1, commit=1)
    led_trial.restart(0)
    led_trial.apply(0, 1, "a")
    led_trial.append(0, 1, 2, prev=1, commit=0)
    led_trial.append(0, 1, 2, prev=1, commit=1)
    assert not led_trial.broken


def test_restarted_leader_may_apply_a_saved_commit_index_late(led_trial: FakeTrial) -> None:
    """It sends min(commitIndex, matchIndex), so nothing shows that it has remembered the index."""
    led_trial.append(0, 1, 1, entries="1a")
    led_trial.append(0, 1, 1, prev=1, commit=1)
    led_trial.restart(1)
    led_trial.append(1, 2, 2, prev=1, commit=0)
    led_trial.apply(1, 1, "a")
    led_trial.append(1, 2, 2, prev=1, commit=1)
    assert not led_trial.broken


def test_entry_that_a_leader_knew_before_its_restart_needs_no_new_majority(led_trial: FakeTrial) -> None:
    led_trial.append(0, 1, 1, entries="1a")
    led_trial.append(0, 1, 1, prev=1, commit=1)
    led_trial.restart(1)
    led_trial.append(1, 2, 2, commit=0)
    led_trial.append(1, 2, 2, commit=1)
    assert not led_trial.broken


def test_restarted_leader_may_not_commit_by_counting(led_trial: FakeTrial) -> None:
    led_trial.append(0, 1, 1, entries="1a")
    led_trial.append(0, 1, 1, prev=1, commit=1)
    led_trial.append(0, 2, 1, entries="1a", commit=1)  # so its leaders send their whole commitIndex
    led_trial.restart(1)
    led_trial.append(1, 2, 2, prev=1, commit=0)
    led_trial.apply(1, 1, "a")
    led_trial.append(1, 2, 2, prev=1, commit=1)
    assert led_trial.rules == ["commits an older term"]


def test_restarted_leader_knows_what_its_snapshot_covers(led_trial: FakeTrial) -> None:
    """The fields of InstallSnapshot have other names, and the leader sends min(commitIndex, matchIndex)."""
    args = make_dataclass("SnapshotArgs", [("Term", int, 0), ("UpTo", int, 0)])
    led_trial.append(0, 2, 1, entries="1a")
    led_trial.journal.made_snapshot(0, 1, 1, b"s")
    led_trial.call(0, 1, args(1, 1), InstallSnapshotReply(1), method="InstallSnapshot")
    for index in (None, 1):  # None is a mistake for other checks
        message = ApplyMsg(SnapshotValid=True, Snapshot=b"s", SnapshotIndex=index)  # type: ignore[arg-type]
        led_trial.journal.applied(1, 1, message)
    led_trial.restart(1)
    led_trial.append(1, 2, 2, prev=1, commit=0)
    led_trial.append(1, 2, 2, prev=1, commit=1)
    assert not led_trial.broken


def test_installed_snapshot_counts_as_acknowledgement(led_trial: FakeTrial) -> None:
    led_trial.journal.made_snapshot(0, 1, 1, b"s")
    led_trial.call(0, 1, InstallSnapshotArgs(1, 0, 1, 1, b"s"), InstallSnapshotReply(1))
    led_trial.append(0, 1, 1, prev=1, entries="1b")
    led_trial.append(0, 1, 1, prev=2, commit=2)
    assert not led_trial.broken


def test_follower_may_keep_entries_after_an_installed_snapshot(led_trial: FakeTrial) -> None:
    led_trial.journal.made_snapshot(0, 1, 1, b"s")
    led_trial.arrive(led_trial.send(0, 1, appending(0, 1, entries="1a 1b"), PlainReply))
    led_trial.call(0, 1, InstallSnapshotArgs(1, 0, 1, 1, b"s"), MatchReply(1, MatchIndex=2))
    led_trial.append(0, 2, 1, commit=1)
    led_trial.append(0, 2, 1, commit=2)
    assert not led_trial.broken


@dataclass
class MatchReply:
    Term: int = 0
    Success: bool = False
    MatchIndex: int = 0


def test_further_field_cannot_acknowledge_an_entry_that_has_not_arrived(led_trial: FakeTrial) -> None:
    led_trial.send(0, 1, appending(0, 1, entries="1a"), MatchReply)
    led_trial.call(0, 1, appending(0, 1), MatchReply(1, True, 1))
    led_trial.send(0, 2, appending(0, 1, commit=1), MatchReply)
    assert led_trial.rules == ["commits too early"]


def test_success_with_a_further_field_may_only_point_to_the_followers_snapshot(led_trial: FakeTrial) -> None:
    led_trial.journal.made_snapshot(1, 1, 2, b"s")
    led_trial.call(0, 1, appending(0, 1, entries="1a 1b 1c"), MatchReply(1, True, 2), saves=False)
    assert not led_trial.broken
    assert led_trial.monitor._dispatcher.cluster.leader_of[1, 0].stored[1] == 2


def test_match_index_acknowledges_all_received_entries(trial: FakeTrial) -> None:
    heartbeat = trial.send(0, 1, appending(0, 1), MatchReply)
    trial.offer(0, "a", 1, 1)
    trial.call(0, 1, appending(0, 1, entries="1a"), MatchReply(1, True, 0), saves=False)
    trial.arrive(heartbeat)
    trial.save(1)
    trial.answer(heartbeat, MatchReply(1, True, 1))
    trial.call(0, 2, appending(0, 1, commit=1), MatchReply(1, True, 0))
    assert trial.monitor._dispatcher._logs.trusts_indices
    assert not trial.broken  # nor is an entry unsaved: that success acknowledged none


@pytest.mark.parametrize("heartbeat", [{}, {"PrevLogIndex": None}], ids=["", "without PrevLogIndex"])
def test_match_index_acknowledges_entries_without_success(led_trial: FakeTrial, heartbeat: dict[str, None]) -> None:
    """One class has the fields of all replies, and Success is for votes only."""
    args = make_dataclass("AppendEntriesArgs", [("PrevLogIndex", int | None, None)], bases=(AppendEntriesArgs,))
    led_trial.arrive(led_trial.send(0, 1, appending(0, 1, entries="1a"), MatchReply))
    led_trial.call(0, 1, args(**vars(appending(0, 1)) | heartbeat), MatchReply(1, False, 1), method="AppendEntries")
    led_trial.send(0, 2, appending(0, 1, commit=1), MatchReply)
    led_trial.call(0, 1, appending(0, 1, prev=1, entries="1b"), MatchReply(1, False, 2))
    led_trial.send(0, 2, appending(0, 1, commit=2), MatchReply)
    assert led_trial.monitor._dispatcher._logs.trusts_indices
    assert not led_trial.broken


def test_successful_reply_may_have_a_flag_for_conflicts(led_trial: FakeTrial) -> None:
    """Success says that the server accepts the leader, and another flag that it refuses the entries."""
    reply = make_dataclass("Reply", [("Term", int, 0), ("Success", bool, False), ("Conflict", bool, False)])
    led_trial.call(0, 1, appending(0, 1, entries="1a"), reply(1, True))
    led_trial.send(0, 1, appending(0, 1, commit=1), reply)
    led_trial.call(0, 2, appending(0, 1, prev=1, entries="1b"), reply(1, True, True), saves=False)
    led_trial.vote(1, 2, term=2, last=(1, 1))
    assert not led_trial.broken


def test_fields_without_defaults_say_nothing_while_they_are_zero(led_trial: FakeTrial) -> None:
    reply = make_dataclass("Reply", [("Term", int), ("Success", bool), ("VoteGranted", bool), ("Next", int)])
    led_trial.call(0, 1, appending(0, 1, entries="1a"), reply(1, True, False, 0), saves=False)
    led_trial.send(0, 1, appending(0, 1, prev=1, commit=1), reply)
    assert led_trial.rules == ["entry not saved"]
    assert not led_trial.monitor.unchecked


@pytest.mark.parametrize("success", [{}, {"Success": 1}])
def test_reply_without_a_success_flag_may_acknowledge_entries(led_trial: FakeTrial, success: dict[str, int]) -> None:
    fields = [("Term", int, 0), ("Matched", int, 0), *((name, int, 0) for name in success)]
    reply = make_dataclass("AppendEntriesReply", fields)
    led_trial.call(0, 1, appending(0, 1, entries="1a"), reply(1, 1, **success))
    led_trial.send(0, 2, appending(0, 1, prev=1, commit=1), reply)
    assert not led_trial.broken


def test_refusal_may_name_an_entry_that_the_follower_has(led_trial: FakeTrial) -> None:
    """The leader finds that entry in its own log, so it need not send it again."""

    @dataclass
    class HintReply:
        Term: int = 0
        Success: bool = False
        LastIndex: int = 0
        LastTerm: int = 0

    commit_first_entry(led_trial)
    unanswered = led_trial.send(0, 1, appending(0, 1, prev=1, entries="1b"), HintReply)
    led_trial.arrive(unanswered)
    led_trial.journal.lost(unanswered, "reply dropped")
    led_trial.send(0, 1, appending(0, 1, prev=2, entries="1c"), HintReply)
    led_trial.call(0, 1, appending(0, 1, prev=3), HintReply(1, False, 2, 1))
    led_trial.append(0, 2, 1, commit=2)
    assert not led_trial.broken
    led_trial.append(0, 2, 1, commit=3)
    assert led_trial.rules == ["commits too early"]


@pytest.mark.parametrize(
    ("commit", "why"),
    [
        (1, "LeaderCommit is 1 before anything is committed"),
        (0, "LeaderCommit is beyond the end of every log"),
    ],
)
def test_unusual_leader_commit_disables_commit_checks(commit: int, why: str) -> None:
    trial = FakeTrial()
    trial.append(0, 1, 1, commit=commit)
    trial.offer(0, "a", 1, 1)
    trial.append(0, 1, 1, entries="1a", commit=commit)
    trial.append(0, 1, 1, commit=2)
    assert not trial.broken
    assert trial.monitor.unchecked == [
        f"not checked: commitment and saved entries, because {why}; send the index of the last committed entry"
    ]


def test_additional_rpc_method_disables_commit_checks(led_trial: FakeTrial) -> None:
    @dataclass
    class AckArgs:
        Index: int = 0

    led_trial.call(1, 0, AckArgs(1), AckArgs())
    led_trial.send(0, 1, appending(0, 1, entries="1a"), PlainReply)
    led_trial.append(0, 2, 1, commit=1, saves=False)
    assert not led_trial.broken
    assert led_trial.monitor.unchecked == [
        "not checked: commitment and saved entries, because servers also call Raft.Ack; call only RequestVote, "
        "AppendEntries and InstallSnapshot"
    ]


@dataclass
class PingArgs:
    Key: str = ""


def test_service_may_call_its_own_group(led_trial: FakeTrial) -> None:
    led_trial.call(1, 0, PingArgs(), PingArgs(), method="KVServer.Ping")
    led_trial.append(0, 1, 1, entries="1a")
    assert led_trial.monitor.unchecked == [
        "not checked: commitment and saved entries, because the service calls KVServer.Ping in its own group; that is "
        "allowed, and the tests of lab 2 check these rules on your Raft"
    ]
    led_trial.call(1, 0, PingArgs(), PingArgs(), method="Raft.Ping")
    (line,) = led_trial.monitor.unchecked
    assert "servers also call Raft.Ping; call only" in line


def test_method_of_a_service_is_not_taken_for_a_misnamed_heartbeat() -> None:
    trial = FakeTrial()
    trial.vote(0, 1, 1, lost="disabled")
    trial.call(1, 0, PingArgs(), PingArgs(), method="KVServer.Ping")
    assert trial.monitor.unchecked == []


# --- applying and snapshots ----------------------------------------------------------------------------------------


@pytest.mark.parametrize(("servers", "rules"), [(3, []), (4, ["applies too early"]), (5, ["applies too early"])])
def test_follower_may_apply_an_entry_only_if_a_majority_has_it(servers: int, rules: list[str]) -> None:
    trial = FakeTrial(servers=servers)
    trial.offer(0, "a", 1, 1)
    trial.append(0, 1, 1, entries="1a")
    trial.apply(1, 1, "a")
    assert trial.rules == rules


@pytest.mark.parametrize(
    ("restarts", "next_index", "rules"),
    [(False, 2, ["installs an old snapshot"]), (False, 3, []), (True, 2, [])],
    ids=["installed", "refused by CondInstallSnapshot", "after a restart"],
)
def test_snapshot_must_not_take_a_server_back(
    trial: FakeTrial, restarts: bool, next_index: int, rules: list[str]
) -> None:
    trial.apply(1, 1, "a")
    trial.apply(1, 2, "b")
    if restarts:
        trial.restart(1)
    apply_snapshot(trial, 1, 1)
    trial.apply(1, next_index, "b")
    assert trial.rules == rules


@pytest.mark.parametrize(
    ("saves", "last_term", "rules"),
    [(True, 1, ["log older than its snapshot"]), (True, 2, []), (False, 1, [])],
    ids=["keeps conflicting entries", "discards them", "refuses the snapshot"],
)
def test_log_must_not_end_before_its_snapshot(
    led_trial: FakeTrial, saves: bool, last_term: int, rules: list[str]
) -> None:
    led_trial.append(0, 1, 1, entries="1a")
    led_trial.call(1, 0, InstallSnapshotArgs(2, 1, 9, 2, b"s"), InstallSnapshotReply(2))
    apply_snapshot(led_trial, 0, 9)
    if saves:
        led_trial.journal.saved(0, 1, b"state", b"s")
    led_trial.now += 0.5
    led_trial.send(0, 2, RequestVoteArgs(3, 0, 12, last_term), RequestVoteReply)
    assert led_trial.rules == rules


# --- stable storage ------------------------------------------------------------------------------------------------


def test_unsaved_vote_breaks_a_rule(trial: FakeTrial) -> None:
    trial.save(1)
    trial.vote(0, 1, 1, saves=False)
    assert trial.rules == ["vote not saved"]
    assert "server 1 voted for 0 in term 1" in trial.broken[0]


@pytest.mark.parametrize(("state", "rules"), [(b"before", ["vote not saved"]), (b"after", [])])
def test_save_counts_only_if_it_changes_the_saved_state(trial: FakeTrial, state: bytes, rules: list[str]) -> None:
    trial.journal.saved(1, 1, b"before", b"")
    trial.send(0, 2, RequestVoteArgs(1, 0), RequestVoteReply)  # from now on, a server may know term 1
    trial.journal.saved(1, 1, state, b"")
    trial.vote(0, 1, 1, saves=False)
    assert trial.rules == rules


def test_vote_saved_at_the_first_request_is_allowed(trial: FakeTrial) -> None:
    lost = trial.send(0, 1, RequestVoteArgs(1, 0), RequestVoteReply)
    trial.arrive(lost)
    trial.crash(1)
    trial.save(1)  # during the crash, just in time
    trial.start(1)
    trial.journal.lost(lost, "server gone")
    trial.vote(0, 1, 1, saves=False)
    assert not trial.broken


def test_vote_need_not_be_saved_in_a_saved_term(trial: FakeTrial) -> None:
    """After a restart, such a Raft does not vote in the term that it has saved."""
    trial.call(2, 1, RequestVoteArgs(3, 2), RequestVoteReply(3, False))
    trial.vote(0, 1, 3, saves=False)
    trial.call(0, 1, appending(0, 3), PlainReply(4, False))
    trial.save(0)
    trial.vote(2, 0, 4, saves=False)
    assert not trial.broken


def test_unsaved_vote_is_allowed_in_parts_2a_and_2b() -> None:
    trial = FakeTrial(durable=False)
    trial.vote(0, 1, 1, saves=False)
    assert not trial.broken


def test_unsaved_entry_breaks_a_rule(led_trial: FakeTrial) -> None:
    led_trial.append(0, 1, 1, entries="1a", saves=False)
    led_trial.append(0, 1, 1, prev=1, commit=1)
    assert led_trial.rules == ["entry not saved"]
    assert "server 1 acknowledged entry 1 of term 1" in led_trial.broken[0]


def test_resent_entry_need_not_be_saved_again(led_trial: FakeTrial) -> None:
    """The leader sends the same message again, or a part of an earlier one."""
    late = led_trial.send(0, 1, appending(0, 1, entries="1a"), PlainReply)
    led_trial.append(0, 1, 1, entries="1a 1b")
    led_trial.append(0, 1, 1, entries="1a 1b", saves=False)
    led_trial.arrive(late)
    led_trial.answer(late, PlainReply(1, True))
    assert not led_trial.broken


def test_entry_that_a_leader_saved_need_not_be_saved_again(led_trial: FakeTrial) -> None:
    led_trial.save(0)
    led_trial.send(0, 1, appending(0, 1, entries="1a"), PlainReply)
    led_trial.append(1, 0, 2, entries="1a", saves=False)
    assert not led_trial.broken


def test_entry_covered_by_a_snapshot_need_not_be_saved(led_trial: FakeTrial) -> None:
    """A delayed message arrives after the snapshot."""
    late = led_trial.send(0, 1, appending(0, 1, entries="1a 1b"), PlainReply)
    led_trial.call(0, 1, InstallSnapshotArgs(1, 0, 9, 1, b"s"), InstallSnapshotReply(1))
    led_trial.arrive(late)
    led_trial.answer(late, PlainReply(1, True))
    assert not led_trial.broken


# --- names ---------------------------------------------------------------------------------------------------------


def test_message_fields_are_found_in_snake_case(trial: FakeTrial) -> None:
    args = make_dataclass(
        "vote_args", [(n, int, 0) for n in ("term", "candidate_id", "last_log_index", "last_log_term")]
    )
    reply = make_dataclass("vote_reply", [("term", int, 0), ("vote_granted", bool, False)])
    for candidate in (0, 1):
        trial.call(candidate, 2, args(5, candidate), reply(5, True), method="request_vote")
    assert trial.rules == ["two votes"]
    assert not trial.monitor.unchecked


def test_inherited_entries_are_read_like_those_of_isolated_servers() -> None:
    """The annotation names a class that only the module of the base class knows."""
    args = make_dataclass("Args", [("Id", int, 0)], bases=(AppendEntriesArgs,))
    for cls in (args, stand_in(declare(("raft", "Args"), args))):
        entry = Fields(cls, "append").entry
        assert entry is not None
        assert entry.has("command")


def test_missing_message_field_is_reported_once(trial: FakeTrial) -> None:
    reply = make_dataclass("VoteReply", [("Term", int, 0), ("Yes", bool, False), ("Busy", bool, False)])
    for candidate in (0, 1, 0):
        trial.call(candidate, 2, RequestVoteArgs(5, candidate), reply(5, True))
    assert not trial.broken
    assert trial.monitor.unchecked == [
        "not checked: votes, because no field of VoteReply is recognised as VoteGranted; use a bool with this name"
    ]


def test_voted_may_mean_a_vote_for_another_server(trial: FakeTrial) -> None:
    reply = make_dataclass("VoteReply", [("Term", int, 0), ("Voted", bool, False), ("For", int, 0)])
    for candidate in (0, 1):
        trial.call(candidate, 2, RequestVoteArgs(5, candidate), reply(5, True))
    assert not trial.broken


def test_message_without_fields_is_reported_once(trial: FakeTrial) -> None:
    trial.call(0, 2, (5, 0), RequestVoteReply(5, True), method="RequestVote")
    assert not trial.broken
    assert trial.monitor.unchecked == ["not checked: messages of the class tuple, because it declares no fields"]


def test_missing_log_fields_are_reported_only_with_a_log(trial: FakeTrial) -> None:
    heartbeat = make_dataclass("AppendEntriesArgs", [("Term", int, 0), ("LeaderId", int, 0)])
    trial.call(0, 1, heartbeat(1, 0), PlainReply(1, True))
    assert trial.monitor.unchecked == []
    trial.offer(0, "a", 1, 1)
    assert trial.monitor.unchecked == [
        "not checked: logs, commitment and saved entries, because no field of AppendEntriesArgs is recognised as "
        "PrevLogIndex or PrevLogTerm or Entries or LeaderCommit; use these names"
    ]


def test_logs_without_previous_index_have_one_reason(trial: FakeTrial) -> None:
    """PrevLogIndex is inside another dataclass, and a base class has the sender."""
    fields = [("Term", int, 0), ("Sender", int, 0), ("PrevLogTerm", int, 0), ("LeaderCommit", int, 0)]
    args = make_dataclass("AppendArgs", [*fields, ("Entries", list[LogEntry], field(default_factory=list))])
    trial.offer(0, "a", 1, 1)
    trial.journal.made_snapshot(0, 1, 1, b"s")
    for sender in (0, 1):
        trial.call(
            sender, 2, args(1 + sender, sender, 0, 0, [LogEntry(1, "a")]), PlainReply(1, True), method="AppendEntries"
        )
    assert trial.monitor.unchecked == [
        "not checked: logs and saved entries, because no field of AppendArgs is recognised as PrevLogIndex; use this name"
    ]


def test_additional_vote_field_disables_vote_checks(trial: FakeTrial) -> None:
    args = make_dataclass("RequestVoteArgs", [("PreVote", bool, False)], bases=(RequestVoteArgs,))
    for candidate in (0, 1):
        trial.call(candidate, 2, args(5, candidate), RequestVoteReply(5, True))
    trial.call(0, 2, args(9, 0, PreVote=True), RequestVoteReply(9, True))
    trial.call(1, 2, args(4, 1), RequestVoteReply(5, False))
    assert not trial.broken
    assert trial.monitor.unchecked == [
        "not checked: votes, because RequestVoteArgs has PreVote, which is not in Figure 2; remove it, or send "
        "PreVotes by a method PreVote"
    ]


def test_wrong_candidate_id_disables_vote_checks(trial: FakeTrial) -> None:
    for candidate in (0, 1):
        trial.call(candidate, 2, RequestVoteArgs(5, candidate + 1), RequestVoteReply(5, True))
    assert not trial.broken
    assert len(trial.monitor.unchecked) == 1


@pytest.mark.parametrize("value", ["5", None, 5.0, True])
def test_term_of_another_type_is_ignored(trial: FakeTrial, value: Any) -> None:
    args = make_dataclass(
        "AppendEntriesArgs", [("Term", Any, None), ("Entries", Any, None), ("PrevLogIndex", Any, None)]
    )
    for leader in (0, 1):
        trial.call(leader, 2, args(value, value, value), PlainReply(1, True))
    trial.call(0, 2, 7, PlainReply(1, True), method="AppendEntries")
    assert not trial.broken


def test_rpc_methods_outside_the_paper_are_ignored(trial: FakeTrial) -> None:
    for candidate in (0, 1):
        trial.call(candidate, 2, RequestVoteArgs(5, candidate), RequestVoteReply(5, True), method="PreVote")
    assert not trial.broken


# --- hints and complete journals -----------------------------------------------------------------------------------


def test_wasteful_messages_give_a_hint(led_trial: FakeTrial) -> None:
    for _ in range(20):
        led_trial.send(0, 2, appending(0, 1), PlainReply)
    led_trial.journal.made_snapshot(0, 1, 1, b"s")
    led_trial.append(0, 1, 1, entries="1a")
    led_trial.now += REACTION_TIME
    led_trial.send(0, 1, InstallSnapshotArgs(1, 0, 1, 1, b"s"), InstallSnapshotReply)
    assert [hint.partition(":")[0] for hint in led_trial.monitor.hints] == ["many heartbeats", "needless snapshot"]
    assert not led_trial.broken


@dataclass
class Heartbeat:
    Term: int = 0
    LeaderId: int = 0


@pytest.mark.parametrize(("interval", "hints"), [(0.05, ["many heartbeats"]), (0.1, [])])
def test_heartbeats_of_part_2a_are_counted(trial: FakeTrial, interval: float, hints: list[str]) -> None:
    trial.vote(0, 1, 1)
    for _ in range(20):
        trial.now += interval
        trial.send(0, 2, Heartbeat(1, 0), PlainReply, method="AppendEntries")
    assert [hint.partition(":")[0] for hint in trial.monitor.hints] == hints


def test_commits_reported_at_once_are_no_heartbeats(led_trial: FakeTrial) -> None:
    for index in range(20):
        led_trial.send(0, 2, appending(0, 1, commit=index), PlainReply)
    assert not led_trial.monitor.hints


def test_snapshot_that_crosses_an_acknowledgement_is_not_needless(led_trial: FakeTrial) -> None:
    led_trial.journal.made_snapshot(0, 1, 1, b"s")
    led_trial.append(0, 1, 1, entries="1a")
    led_trial.send(0, 1, InstallSnapshotArgs(1, 0, 1, 1, b"s"), InstallSnapshotReply)
    assert not led_trial.monitor.hints


def test_snapshot_beyond_the_match_index_is_not_needless(led_trial: FakeTrial) -> None:
    led_trial.call(0, 1, appending(0, 1, entries="1a 1b"), MatchReply(1, True, 1))
    led_trial.send(0, 1, InstallSnapshotArgs(1, 0, 2, 1, b"s"), InstallSnapshotReply)
    assert not led_trial.monitor.hints


def test_replies_without_term_give_a_hint(trial: FakeTrial) -> None:
    trial.call(1, 2, appending(1, 3), PlainReply(0, True))
    assert not trial.monitor.hints  # the sender knows this term
    trial.call(0, 1, appending(0, 2), PlainReply(0, False))
    trial.journal.ended_trial()
    assert not trial.broken
    assert "server 1 was in term 3 and answered a Raft.AppendEntries of term 2 with Term 0" in trial.monitor.hints[0]


def test_term_missing_from_some_replies_gives_no_hint(trial: FakeTrial) -> None:
    trial.call(0, 1, appending(0, 2), PlainReply(0, False))
    trial.call(1, 2, appending(1, 3), PlainReply(3, True))
    trial.journal.ended_trial()
    assert not trial.monitor.hints


def test_rules_can_be_checked_after_the_trial(trial: FakeTrial) -> None:
    trial.vote(0, 2, term=5)
    trial.vote(1, 2, term=5)
    afterwards = Monitor(durable=True, virtual=True)
    afterwards.see(trial.journal.events)
    assert afterwards.broken == trial.monitor.broken


# --- real Rafts in virtual time ------------------------------------------------------------------------------------


@pytest.mark.filterwarnings("ignore")
@pytest.mark.parametrize(
    ("bug", "test", "seeds", "rule"),
    [
        ("forgets_vote", "TestManyElections2A", 3, "two votes"),
        ("half_the_votes_are_enough", "TestReElection2A", 10, "two leaders"),
        ("claims_to_lead_as_candidate", "TestManyElections2A", 5, "two leaders in GetState"),
        ("commits_in_start", "TestBasicAgree2B", 3, "commits too early"),
        ("votes_for_older_logs", "TestFailAgree2B", 10, "vote for an older log"),
        ("longer_log_wins", "TestRejoin2B", 3, "leader lacks a committed entry"),
        ("commits_older_terms_by_counting", "TestPersist32C", 3, "commits an older term"),
        ("forgets_the_term_in_a_crash", "TestPersist22C", 5, "older term"),
        ("persists_now_and_then", "TestPersist32C", 3, "vote not saved"),
        ("persists_now_and_then", "TestPersist32C", 3, "entry not saved"),
    ],
)
def test_broken_raft_of_the_gallery_breaks_a_rule(bug: str, test: str, seeds: int, rule: str) -> None:
    assert any(rule in observe_trial(BROKEN / f"{bug}.py", test, seed).rules for seed in range(seeds))


def test_raft_that_ignores_terms_in_replies_breaks_a_rule(tmp_path: Path) -> None:
    """Any request would depose this leader, so the others must not reach it."""
    file = tmp_path / "unheard.py"
    file.write_text(
        """
def TestUnheard2A(make_config):
    with make_config(3) as cfg:
        leader = cfg.checkOneLeader()
        other = (leader + 1) % 3
        cfg.disconnect(other)
        cfg.sleep(2)  # in which its term grows
        cfg.net.Enable(cfg._endnames[leader][other], True)  # the leader reaches it, and it reaches nobody
        cfg.sleep(1)
        cfg.GetState(leader)
"""
    )
    ignores = BROKEN / "leader_ignores_newer_term_in_reply.py"
    assert observe_trial(ignores, "TestUnheard2A", 1, file=file).rules == {"leads an old term"}
    assert not observe_trial(REPOSITORY / "raft/raft.py", "TestUnheard2A", 1, file=file).rules


VARIANTS = {
    "sends min(commitIndex, matchIndex)": """
    def entriesSender(self, peer):
        known, self.commitIndex = self.commitIndex, min(self.commitIndex, self.matchIndex[peer])
        try:
            return super().entriesSender(peer)
        finally:
            self.commitIndex = known
""",
    "leaves the term out of a success": """
    def AppendEntries(self, args, reply):
        super().AppendEntries(args, reply)
        if reply.Success:
            reply.Term = 0
    def RequestVote(self, args, reply):
        super().RequestVote(args, reply)
        if reply.VoteGranted:
            reply.Term = 0
""",
    "fills the term in before it follows": """
    def AppendEntries(self, args, reply):
        with self.mu:
            term = self.currentTerm
        super().AppendEntries(args, reply)
        if reply.Success:
            reply.Term = min(term, reply.Term)
""",
    "sends the same args again": """
    def __init__(self, peers, *rest):
        super().__init__([Again(peer) for peer in peers], *rest)
""",
}

TOP = """
class Again:
    def __init__(self, end):
        self.end = end
    def Call(self, method, args, reply):
        return any(self.end.Call(method, args, reply) for _ in range(3))
"""

TESTS = [
    "TestManyElections2A",
    "TestBackup2B",
    "TestPersist12C",
    "TestFigure82C",
    "TestUnreliableAgree2C",
    "TestSnapshotInstallUnreliable2D",
]


@pytest.mark.ci
@pytest.mark.slow
@pytest.mark.filterwarnings("ignore")
@pytest.mark.parametrize("test", TESTS)
@pytest.mark.parametrize("variant", VARIANTS)
def test_variant_of_reference_raft_breaks_no_rule(tmp_path: Path, variant: str, test: str) -> None:
    raft = tmp_path / "variant.py"
    raft.write_text(changed(INHERITED, methods=VARIANTS[variant], top=TOP))
    run = observe_trial(raft, test, seed=1)
    assert (run.failure, run.monitor.broken, run.monitor.warnings, run.monitor.unchecked) == (None, [], [], [])


UNCHECKED = {
    "prevote_by_flag": "votes, because RequestVoteArgs has PreVote, which is not in Figure 2; remove it, or send "
    "PreVotes by a method PreVote",
}


@pytest.mark.ci
@pytest.mark.slow
@pytest.mark.filterwarnings("ignore")
@pytest.mark.parametrize(
    ("test", "name"),
    [
        *((test, "prevote_by_flag") for test in TESTS),
        *((test, "prevote_by_method") for test in TESTS),
        *((test, "leases") for test in TESTS),
        *((test, "joins_its_rounds") for test in TESTS[:1]),
        *((test, "group_commit") for test in TESTS[:5]),
    ],
)
def test_correct_raft_with_extensions_breaks_no_rule(test: str, name: str) -> None:
    run = observe_trial(RIGHT / f"{name}.py", test, seed=1)
    assert (run.failure, run.monitor.broken, run.monitor.warnings) == (None, [], [])
    assert run.monitor.unchecked == ([f"not checked: {UNCHECKED[name]}"] if name in UNCHECKED else [])


@pytest.mark.filterwarnings("ignore")
def test_whole_raft_in_snake_case_is_checked(tmp_path: Path) -> None:
    source = (BROKEN / "_plain.py").read_text()
    for message in ("RequestVoteArgs", "RequestVoteReply", "AppendEntriesArgs", "AppendEntriesReply", "LogEntry"):
        for name in re.search(rf"class {message}:\n((?:    \w.*\n)+)", source)[1].split("\n"):  # type: ignore[index]
            field_name = name.partition(":")[0].strip()
            snake = re.sub(r"(?<=[a-z])(?=[A-Z])", "_", field_name).lower()
            source = re.sub(rf"(?<=[.\s]){field_name}(?=\b[^(\w])", snake, source) if field_name else source
    raft = tmp_path / "snake.py"
    raft.write_text(source + "\n\ndef Make(*args):\n    return make(Raft, *args)\n")
    run = observe_trial(raft, "TestRejoin2B", seed=1)
    assert "leader_commit" in source
    assert (run.failure, run.monitor.broken, run.monitor.unchecked) == (None, [], [])


def nested(source: str) -> str:
    """Wrap the arguments in another message."""
    wrapped = "@dataclass\nclass Wrapped:\n    Body: AppendEntriesArgs = field(default_factory=AppendEntriesArgs)\n\n\n"
    source = changed(
        source, {"@dataclass\nclass AppendEntriesReply:": f"{wrapped}@dataclass\nclass AppendEntriesReply:"}
    )
    source = changed(source, {'"Raft.AppendEntries", args, reply': '"Raft.AppendEntries", Wrapped(args), reply'})
    head = "def AppendEntries(self, args, reply):\n"
    return changed(source, {head: f"{head}        args = args.Body\n"})


@pytest.mark.filterwarnings("ignore")
def test_nested_message_is_reported_as_not_checked(tmp_path: Path) -> None:
    raft = tmp_path / "other.py"
    raft.write_text(nested(PLAIN))
    for test in ("TestReElection2A", "TestRejoin2B"):
        run = observe_trial(raft, test, seed=1)
        assert (run.failure, run.monitor.broken, run.monitor.warnings) == (None, [], [])
    assert run.monitor.unchecked[0] == (
        "not checked: leaders and their logs, because no field of Wrapped is recognised as Term; use this name"
    )
