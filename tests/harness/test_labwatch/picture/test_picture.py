"""Tests of labwatch.picture: roles and terms, labels of messages, alarms, and the page as a file."""

import base64
import hashlib
import json
import re
import zlib
from collections.abc import Iterator
from html.parser import HTMLParser

import pytest

import labgob
from conftest import REPOSITORY
from labrpc.harness.trial import NoteText
from labwatch.journal import Said, Took
from labwatch.picture import MAX_DATA, ours, page
from labwatch.picture.data import MAX_TEXT, CheckAttempt
from support.observed_trial import observe_trial
from support.paths import BROKEN
from support.pictures import (
    HOSTILE,
    PictureTrial,
    header,
    page_data,
    sendable,
    stretches,
    trial_of,
    two_votes,
)

RAFT = REPOSITORY / "raft/raft.py"


# --- roles and terms ---


def test_role_is_unknown_without_evidence():
    fake = PictureTrial()
    fake.state(0, 1, False)
    fake.journal.ended_trial()
    assert fake.roles(0) == ["unknown 0", "follower 1"]
    assert fake.roles(1) == ["unknown 0"]


def test_role_changes_from_candidate_to_leader():
    fake = PictureTrial()
    call = fake.sends(0, 1, "RequestVote", Term=1, CandidateId=0)
    fake.answers(call, Term=1, VoteGranted=True)
    fake.sends(0, 1, "AppendEntries", Term=1)
    fake.sends(0, 2, "RequestVote", Term=1, CandidateId=0)  # sent by a delayed thread
    fake.journal.ended_trial()
    assert fake.roles(0) == ["unknown 0", "candidate 1", "leader 1"]
    assert fake.roles(1) == ["unknown 0", "follower 1"]


def test_role_of_a_leader_is_unknown_after_a_newer_term():
    fake = PictureTrial()
    call = fake.sends(0, 1, "append_entries", term=1)
    fake.answers(call, term=5)
    fake.state(1, 5, False)
    assert fake.roles(0) == ["unknown 0", "leader 1", "unknown 1"]
    assert [s.told for s in stretches(fake.data(), 0)] == [0, 0, 5]
    fake.state(0, 5, False)
    fake.journal.ended_trial()
    assert fake.roles(0)[-1] == "follower 5"


@pytest.mark.parametrize(
    "step_down",
    [
        lambda fake: fake.answers(fake.sends(0, 0, "AppendEntries", Term=1), Term=1, Success=True),
        lambda fake: fake.answers(fake.sends(1, 0, "RequestVote", Term=2, CandidateId=1), Term=1),
        lambda fake: fake.answers(fake.sends(0, 1, "AppendEntries", Term=1), Term=2),
        lambda fake: fake.state(0, 1, False),
    ],
    ids=["own heartbeat", "newer request", "newer reply", "GetState"],
)
def test_leader_that_may_have_stepped_down_leads_only_until_its_last_request(step_down):
    fake = PictureTrial()
    fake.elects(0, 1, [1, 2], [])
    step_down(fake)
    fake.sends(0, 2, "AppendEntries", Term=1)  # sent by a delayed thread
    fake.now += 0.5
    fake.journal.ended_trial()
    *_, leader, last = stretches(fake.data(), 0)
    assert (leader.role, last.role) == ("leader", "unknown")
    assert last.begin == pytest.approx(fake.data().messages[-1].sent, abs=2)


@pytest.mark.parametrize(
    ("reveal", "role"),
    [
        (lambda fake: fake.state(0, 1, False), "follower 1"),
        (lambda fake: fake.sends(0, 1, "RequestVote", Term=2, CandidateId=0), "candidate 2"),
    ],
    ids=["GetState", "election"],
)
def test_role_is_unknown_while_a_leader_steps_down_unnoticed(reveal, role):
    fake = PictureTrial()
    fake.sends(0, 1, "AppendEntries", Term=1)
    fake.now += 0.5
    reveal(fake)
    fake.journal.ended_trial()
    assert fake.roles(0) == ["unknown 0", "leader 1", "unknown 1", role]


def test_leader_that_goes_on_after_its_own_heartbeats_leads_without_gaps():
    fake = PictureTrial()
    for _ in range(3):
        fake.now += 0.1
        fake.answers(fake.sends(0, 0, "AppendEntries", Term=1), Term=1, Success=True)
    fake.journal.ended_trial()
    assert fake.roles(0).count("leader 1") == 1


def test_late_getstate_result_does_not_change_the_role():
    fake = PictureTrial()
    fake.journal.asked(0, 1)
    fake.sends(0, 1, "RequestVote", Term=7)
    fake.journal.said(0, 1, (6, False))  # the reply to the earlier question
    fake.journal.ended_trial()
    assert fake.roles(0) == ["unknown 0", "candidate 7"]


def test_term_decreases_if_getstate_reports_it():
    fake = PictureTrial()
    fake.state(0, 6, True)
    fake.state(0, 2, False)
    fake.journal.ended_trial()
    assert fake.roles(0) == ["unknown 0", "leader 6", "follower 2"]


def test_role_is_unknown_after_a_restart():
    fake = PictureTrial()
    fake.state(0, 3, True)
    fake.crash(0)
    fake.sends(0, 1, "AppendEntries", Term=3)
    fake.start(0)
    fake.sends(0, 1, "AppendEntries", Term=3, incarnation=1)
    fake.state(1, 3, False)
    fake.journal.ended_trial()
    assert fake.roles(0) == ["unknown 0", "leader 3", "unknown 0"]
    assert page_data(page(fake.lines()))["down"] == [[0, 7000, 9000]]


def test_lost_reply_reveals_role_unless_server_crashed():
    fake = PictureTrial()
    call = fake.sends(0, 1, "AppendEntries", Term=4)
    fake.answers(call, lost="reply dropped", Term=4, Success=True)
    call = fake.sends(0, 2, "AppendEntries", Term=4)
    fake.arrive(call)
    fake.restart(2)
    fake.journal.ended(call, labgob.encode({"Term": 4, "Success": True}))
    fake.journal.lost(call, "server gone")
    fake.journal.ended_trial()
    assert fake.roles(1) == ["unknown 0", "follower 4"]
    assert fake.roles(2) == ["unknown 0", "unknown 0"]


def test_vote_request_with_extra_field_makes_no_candidate():
    fake = PictureTrial()
    fake.sends(0, 1, "RequestVote", Term=4, PreVote=True)
    fake.journal.ended_trial()
    assert fake.roles(0) == ["unknown 0"]


def test_events_after_end_of_trial_are_not_drawn():
    fake = PictureTrial()
    fake.journal.ended_trial()
    fake.state(0, 1, True)
    assert fake.roles(0) == ["unknown 0"]


@pytest.mark.slow
@pytest.mark.parametrize("test", ["TestManyElections2A", "TestFigure82C"])
def test_drawn_leaders_of_reference_raft_match_getstate(test):
    w = observe_trial(RAFT, test, 3)
    trial = trial_of(w.journal.lines())
    leads: dict[int, set[int]] = {}
    for server in range(trial.servers):
        for s in stretches(trial, server):
            if s.role == "leader":
                leads.setdefault(s.term, set()).add(server)
    assert leads
    assert all(len(servers) == 1 for servers in leads.values())
    said = [e for e in w.journal.events if isinstance(e, (Said, Took)) and e.leads]
    assert said
    for e in said:
        now = [s for s in stretches(trial, e.server) if s.begin <= e.time * 1e6 + 1 <= s.end + 2]
        assert ("leader", e.term) in [(s.role, s.term) for s in now]


# --- elections, messages, alarms ---


def test_vote_that_arrives_after_the_first_heartbeat_has_not_elected_the_leader():
    fake = PictureTrial()
    in_time, late = (fake.sends(0, to, "RequestVote", Term=1, CandidateId=0) for to in (1, 2))
    fake.answers(in_time, Term=1, VoteGranted=True)
    fake.sends(0, 1, "AppendEntries", Term=1)
    fake.answers(late, Term=1, VoteGranted=True)
    [election] = fake.data().narration.picture_data()["elections"]
    assert (election.granted, election.late) == ([1], [2])
    assert election.elected_by == [0, 1]


def test_election_lists_granted_refused_and_missing_votes():
    fake = PictureTrial(servers=5, unsent={"Raft.RequestVote": [{}, {"VoteGranted": False}]})
    calls = [fake.sends(0, to, "RequestVote", Term=2, CandidateId=0) for to in (1, 2, 3, 4)]
    fake.answers(calls[0], Term=2, VoteGranted=True)
    fake.answers(calls[1], Term=2)
    fake.journal.lost(calls[2], "disabled")
    [election] = fake.data().narration.picture_data()["elections"]
    assert (election.server, election.term) == (0, 2)
    assert [election.granted, election.refused, election.lost, election.waiting] == [[1], [2], [3], [4]]


def test_vote_in_an_unknown_field_is_not_a_refusal():
    fake = PictureTrial(unsent={"Raft.RequestVote": [{}, {"Agreed": 0}]})
    fake.answers(fake.sends(0, 1, "RequestVote", Term=2, CandidateId=0), Term=2, Agreed=7)
    trial = fake.data()
    assert [m.answer for m in trial.messages] == [""]
    [election] = trial.narration.picture_data()["elections"]
    assert (election.granted, election.refused) == ([], [])


@pytest.mark.parametrize(
    ("method", "args", "kind", "label"),
    [
        ("RequestVote", {"Term": 3}, "vote", "asks for votes, term 3"),
        ("AppendEntries", {"Term": 3, "LeaderCommit": 7}, "heartbeat", "heartbeat, term 3, commit 7"),
        ("AppendEntries", {"Term": 3, "PrevLogIndex": 4, "Entries": [{"Term": 2}]}, "entries", "entry 5 of term 2"),
        ("append_entries", {"entries": [{"term": 1}, {"term": 3}]}, "entries", "2 entries of terms 1 to 3"),
        ("AppendEntries", {"Entries": [{"Term": 1}] * 500}, "entries", "entries 1 to 500 from term 1 on"),
        ("InstallSnapshot", {"Term": 3, "LastIncludedIndex": 9}, "snapshot", "snapshot up to 9, term 3"),
        ("InstallSnapshot", {"Term": 3, "Index": 9}, "snapshot", "snapshot, term 3"),
        ("PreVote", {"Term": 3}, "other", "PreVote"),
        ("AppendEntries", b"1234567", "heartbeat", "AppendEntries"),
    ],
)
def test_message_label_describes_the_request(method, args, kind, label):
    fake = PictureTrial()
    fake.send(0, 1, args, dict, method)
    [message] = fake.data().messages
    assert (message.kind, message.label) == (kind, label)


def test_broken_rule_becomes_an_alarm_at_its_messages():
    fake = PictureTrial()
    call = fake.sends(0, 1, "RequestVote", Term=2)
    sent = fake.last_event
    fake.answers(call, Term=2, VoteGranted=True)
    delivered = fake.last_event
    fake.header["broken"] = [{"rule": "x", "message": "server 1 ...", "t": 0.009, "events": [sent, delivered, 4711]}]
    [alarm] = fake.data().alarms
    assert (alarm.kind, alarm.time, alarm.text) == ("paper", 9000, "server 1 ...")
    assert [(place.n, place.server) for place in alarm.shows] == [(sent, 0), (sent, 0)]


def test_failure_alarm_has_the_time_of_the_failure():
    fake = PictureTrial(message="expected one leader, got none: at 5.0 s\nand more")
    fake.journal.noted(NoteText("checkOneLeader: ...", "result"))
    fake.journal.noted(NoteText("FAILED expected one leader", "failure"))
    noted = fake.last_event
    fake.journal.noted(NoteText("the test ends here: LabFailure; its threads are", "end"))
    fake.journal.noted(NoteText("    server 0 ticker: in Raft.ticker, raft.py:7", "thread"))
    fake.journal.ended_trial()
    trial = fake.data()
    [alarm] = trial.alarms
    assert (alarm.kind, alarm.time, alarm.text) == ("failure", noted * 1000, "expected one leader, got none: at 5.0 s")
    assert alarm.detail.endswith("and more")
    assert trial.threads == ["server 0 ticker: in Raft.ticker, raft.py:7"]


def test_deadlock_lists_blocking_threads_first():
    threads = [
        "server 0 ticker waits in Condition.wait\n      /home/me/my.py:7 in Raft.ticker",
        "MainThread waits in Lock.acquire of mu; it is held by server 1 RequestVote (/home/me/my.py:9 in Raft.f)",
        "server 1 RequestVote waits in ClientEnd.Call while holding mu",
    ]
    facts = "no answer: for 10 s. The threads:\n\n  " + "\n\n  ".join(threads)
    trial = PictureTrial(message="no answer", facts=facts).data()
    assert trial.alarms[0].detail == "no answer: for 10 s."
    assert trial.stuck == [threads[2], threads[1].replace("/home/me/", "")]
    assert trial.idle == [threads[0].replace("/home/me/", "")]


@pytest.mark.parametrize("cause", ["race", "paper"])
def test_race_or_broken_rule_as_failure_gives_one_alarm(cause):
    race = {"summary": "x: read / write", "owner": "server 2", "t": 0.003, "report": "DATA RACE ..."}
    fake = PictureTrial(message="failed", cause=cause, races=[race], broken=[{"message": "server 1 ...", "t": 0.002}])
    alarms = fake.data().alarms
    assert [(alarm.kind, alarm.time) for alarm in alarms] == [("paper", 2000), ("race", 3000)]
    assert [(place.server, place.time) for place in alarms[1].shows] == [(2, 3000)]


def test_two_commands_at_one_index_give_an_alarm():
    fake = PictureTrial()
    fake.apply(0, 1, 11)
    fake.apply(1, 1, 11)
    fake.apply(2, 1, 12)
    [alarm] = fake.data().alarms
    assert alarm.text == "server 2 applied 12 at index 1, where server 0 had applied 11 at 0.005 s"


def test_output_and_dead_threads_become_marks_of_the_server():
    fake = PictureTrial()
    fake.journal.printed(1, "I lead")
    fake.journal.printed(None, "who says this?")
    fake.journal.died(2, "ticker", "KeyError: 3", "raft.py:9")
    trial = fake.data()
    assert [(m.server, m.kind, m.text) for m in trial.marks] == [
        (1, "printed", "I lead"),
        (2, "died", "ticker died: KeyError: 3, raft.py:9"),
    ]
    assert [text for _, _, text, _ in trial.story] == ["prints: who says this?"]


def test_long_texts_end_with_an_ellipsis():
    fake = PictureTrial()
    fake.journal.printed(1, "x" * 400)
    fake.journal.noted("x" * 400)
    fake.journal.checked(1, "began", "x" * 400)
    trial = fake.data()
    assert {trial.marks[0].text, trial.story[0][2], trial.checks[0].name} == {"x" * (MAX_TEXT - 4) + " ..."}


def test_incomplete_journal_is_drawn_from_its_first_event():
    fake = PictureTrial(message="x")
    call = fake.sends(0, 1, "AppendEntries", Term=2)
    fake.answers(call, Term=2, Success=True)
    fake.state(0, 2, True)
    fake.journal.ended_trial()
    lines = fake.lines()
    del lines[1:7]  # the beginning, and the request
    trial = trial_of(lines)
    assert trial.messages == []
    assert [(s.role, s.term) for s in stretches(trial, 0)] == [("unknown", 0), ("leader", 2)]
    assert trial.begin == 7000


# --- the test's checks ---


def test_check_has_its_times_its_result_and_its_attempts():
    fake = PictureTrial()
    fake.journal.checked(1, "began", "one(7) on 3 servers")
    fake.journal.checked(2, "began", "one(8) on 3 servers")
    for reason in ("no leader", "no leader", "too few"):
        fake.journal.checked(1, "retry", reason)
    fake.journal.checked(1, "passed", "index 1")
    fake.journal.checked(9, "failed", "its beginning is no longer in the journal")
    first, second = fake.data().checks
    assert (first.name, first.begin, first.end, first.verdict) == ("one(7) on 3 servers", 5000, 10000, "passed")
    assert first.attempts == [CheckAttempt(5000, 8000, "no leader", 2), CheckAttempt(8000, 9000, "too few")]
    assert (second.end, second.verdict, second.attempts) == (11000, "unfinished", [])


def test_checks_of_a_lab_test_show_what_it_waited_for():
    w = observe_trial(RAFT, "TestFailNoAgree2B", 1)
    checks = trial_of(w.journal.lines()).checks
    assert [(check.name, check.verdict) for check in checks] == [
        ("one(10) on 5 servers", "passed"),
        ("checkOneLeader", "passed"),
        ("sleep 2 s", "ended"),
        ("nCommitted(2)", "ended"),
        ("checkOneLeader", "passed"),
        ("one(1000) on 5 servers", "passed"),
    ]
    assert checks[0].attempts[0].reason == "no leader accepted it"
    assert checks[3].result == "applied by 0 servers"


def test_failed_check_lasts_until_the_failure():
    w = observe_trial(BROKEN / "needs_all_votes.py", "TestReElection2A", 1)
    trial = trial_of(w.journal.lines())
    check = trial.checks[-1]
    assert (check.name, check.verdict, check.end) == ("checkOneLeader", "failed", trial.failed)
    assert check.result.startswith("expected one leader, got none")
    assert [attempt.count for attempt in check.attempts] == [9]


def test_interrupted_trial_has_no_failure():
    assert PictureTrial(message="interrupted by Ctrl-C", interrupted=True).data().alarms == []


# --- the page ---


class Parsed(HTMLParser):
    """The tags of a page, and the contents of its script elements."""

    def __init__(self, page: str) -> None:
        super().__init__()
        self.tags: list[tuple[str, dict[str, str | None]]] = []
        self.code: dict[str, list[str]] = {"script": []}
        self.feed(page)

    def handle_starttag(self, tag: str, attrs: list[tuple[str, str | None]]) -> None:
        self.tags.append((tag, dict(attrs)))

    def handle_data(self, data: str) -> None:
        if self.lasttag in self.code and data.strip():
            self.code[self.lasttag].append(data)


def hostile() -> Iterator[str]:
    """Yield pages of journals in which every text is hostile."""
    for text in HOSTILE:
        fake = PictureTrial(
            test=text, message=text, repeat=text, solution=text, causes=[text], broken=[{"message": text, "t": 0.01}]
        )
        sent = sendable(text)
        fake.answers(fake.sends(0, 1, text, Term=1, **{sent: sent}), **{sent: [sent]})
        fake.journal.checked(1, "began", text)
        fake.journal.checked(1, "retry", text)
        fake.journal.printed(0, text)
        fake.journal.noted(text)
        fake.apply(0, 1, text)
        yield page(fake.lines())


def test_text_of_a_submission_is_escaped_in_the_page():
    plain = Parsed(page([]))
    for made in hostile():
        parsed = Parsed(made)
        assert [tag for tag, _ in parsed.tags] == [tag for tag, _ in plain.tags]
        assert "alert(1)" not in re.sub("<title>.*?</title>", "", made)


def test_content_security_policy_allows_only_the_pages_code():
    made = page([])
    parsed = Parsed(made)
    [policy] = [
        a["content"] for tag, a in parsed.tags if tag == "meta" and a.get("http-equiv") == "Content-Security-Policy"
    ]
    assert policy
    assert policy.startswith("default-src 'none';")
    *packed, _, loader = parsed.code["script"]
    inner, style = (zlib.decompress(base64.b64decode(code)).decode() for code in packed)
    for code in (style, loader, inner):
        assert base64.b64encode(hashlib.sha256(code.encode()).digest()).decode() in policy
    assert policy.count("sha256-") == 3
    assert "unsafe" not in policy
    assert not [a for _, a in parsed.tags if "src" in a or "href" in a or "style" in a]


def test_page_without_data_has_at_most_70_kb():
    assert len(page([]).encode()) <= 70_000


def test_too_large_trial_loses_its_earliest_events(monkeypatch):
    monkeypatch.setattr("labwatch.picture.MAX_DATA", 5000)
    w = observe_trial(RAFT, "TestManyElections2A", 1)
    made = page(w.journal.lines(test="TestManyElections2A"))
    data = page_data(made)
    assert len(re.search('<script id="data"[^>]*>([^<]*)<', made)[1]) <= 5000  # type: ignore[index]
    assert data["left_out"] > 0
    assert data["messages"]["n"]
    assert data["begin"] > 0


@pytest.mark.release
def test_page_of_the_longest_lab_test_is_below_2_mb():
    w = observe_trial(RAFT, "TestReliableChurn2C", 1)
    made = page(w.journal.lines(test="TestReliableChurn2C"))
    assert len(made) < 2_000_000
    assert page_data(made)["left_out"] == 0
    assert MAX_DATA < 2_000_000


@pytest.mark.parametrize(
    "lines",
    [
        [],
        [""],
        ["[]"],
        ["{}"],
        ["nonsense"],
        ['{"schema": 1}', '{"n": 1, "t": 1e400, "kind": "begin", "servers": 1e9}'],
        ["[" * 5000],
        ['{"schema": 1}', '{"n": 1, "t": 0, "kind": "begin"}', '{"n": 2, "t": 0, "kind": "crash", "server": 1}'],
        ['{"races": [{"summary": "", "t": 0, "owner": "server %s"}]}' % ("9" * 5000)],
    ],
    ids=["nothing", "empty", "list", "dict", "text", "numbers", "deep", "missing", "owner"],
)
def test_page_can_be_made_from_an_invalid_journal(lines):
    assert page_data(page(lines))["messages"]["n"] == []


def test_invalid_journal_cannot_add_too_many_servers():
    events = [{"n": k, "t": k, "kind": "start", "server": 10**9 * k, "incarnation": 1} for k in range(50)]
    assert page_data(page(map(json.dumps, [{"schema": 1}, *events])))["servers"] <= 99


def test_page_links_a_broken_rule_to_conflicting_votes():
    trials = (observe_trial(BROKEN / "forgets_vote.py", "TestManyElections2A", seed) for seed in range(1, 60))
    w = next(w for w in trials if any("voted for" in b.message for b in w.monitor.broken))
    data = page_data(page(w.journal.lines(**header(w, "TestManyElections2A"))))
    alarm = next(a for a in data["alarms"] if "voted for" in a["text"])
    messages = data["messages"]
    rows = [messages["n"].index(place["n"]) for place in alarm["shows"]]
    assert len(rows) == 2
    assert {messages["kind"][row] for row in rows} == {"vote"}
    assert len({messages["server"][row] for row in rows}) == 2
    assert len({messages["term"][row] for row in rows}) == 1
    assert data["texts"][messages["answer"][rows[1]]] == "yes"


# --- untrusted pages ---


def test_only_data_is_taken_from_an_untrusted_page():
    fake = two_votes()
    made = page(fake.lines())
    hostile = made.replace("<body>", "<body><script>alert(1)</script>").replace("default-src 'none'", "default-src *")
    assert ours(hostile, "TestManyElections2A") == made


@pytest.mark.parametrize(
    "data",
    ["", "AAAA", "A", "<b>", None],
    ids=["nothing", "not compressed", "not base64", "markup", "a bomb"],
)
def test_untrusted_page_without_a_trial_is_rejected(data):
    if data is None:  # made only now, because each worker of xdist collects this file
        data = base64.b64encode(zlib.compress(b"0" * 60_000_000)).decode()
    with pytest.raises(ValueError, match="this picture|picture's data|not a picture|base64|padding|padded"):
        ours(f'<script id="data">{data}</script>', "x")
