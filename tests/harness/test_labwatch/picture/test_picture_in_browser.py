"""Tests of the picture of a trial in headless Chromium."""

import base64
import json
import zlib
from pathlib import Path

import pytest

from kvraft._harness.history import Operation
from labrpc.harness.trial import NoteText
from labrun.labs.service.harness.history_picture import describe
from labwatch.picture import ours, page, write
from support import browser
from support.browser import Page
from support.observed_trial import observe_trial
from support.paths import BROKEN
from support.pictures import (
    HOSTILE,
    PictureTrial,
    evaluate,
    header,
    many_messages,
    page_data,
    panel,
    sendable,
    two_votes,
)

RULE = "server 1 voted for 0 and for 2, both in term 4"

pytestmark = pytest.mark.skipif(browser.found() is None, reason=browser.MISSING)


@pytest.fixture(scope="module")
def pages(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """Return a folder with `no_leader.html`, a failed test, and `two_votes.html`, a passed test with a broken rule."""
    folder = tmp_path_factory.mktemp("pages with spaces & signs #1")
    no_leader = observe_trial(BROKEN / "needs_all_votes.py", "TestReElection2A", 1)
    write(folder / "no_leader.html", page(no_leader.journal.lines(**header(no_leader, "TestReElection2A"))))
    write(folder / "two_votes.html", page(two_votes().lines()))
    return folder


def place_of(page: Page, message: int) -> tuple[float, float]:
    """Return where a message can be clicked, in px of the window. Near its end, it crosses fewer other messages."""
    x, y = evaluate(page, f"(([[x0, y0, x1, y1]]) => [(x0 + x1) / 2, y0 + (y1 - y0) * 0.9])(painter.ends({message}))")
    left, top = page.value(
        "(({ left, top }) => [left, top])(document.getElementById('picture').getBoundingClientRect())"
    )
    return left + x, top + y


# --- opening ---


@pytest.mark.slow
@pytest.mark.parametrize(
    ("width", "dark"),
    [(1400, False), (380, True), (1400, True), (380, False)],
)
def test_page_draws_without_errors_or_network_requests(chromium, pages, dark, width):
    shown = chromium.open(pages / "no_leader.html", width, dark=dark)
    colours = evaluate(
        shown,
        "new Set(new Uint32Array(painter.c.getImageData(0, 0, painter.canvas.width, painter.canvas.height).data.buffer)).size",
    )
    chromium.listen(0.2)
    assert colours > 20
    assert shown.complaints == []
    assert shown.requests == [(pages / "no_leader.html").as_uri()]
    assert shown.value("document.documentElement.scrollWidth") <= width


def test_page_opens_at_the_failure_and_preceding_elections(chromium, pages):
    shown = chromium.open(pages / "no_leader.html")
    begin, end, failed = evaluate(shown, "[painter.begin, painter.end, trial.failed]")
    terms = evaluate(
        shown, f"trial.elections.filter((e) => e.time >= {begin} && e.time < trial.failed).map((e) => e.term)"
    )
    assert begin < failed < end
    last = evaluate(shown, "Math.max(...trial.stretches.filter((s) => s[3] === 'leader').map((s) => s[4]))")
    assert set(terms) - {last} == {
        term for term in evaluate(shown, "trial.elections.map((e) => e.term)") if term > last
    }
    assert "expected one leader, got none" in shown.value("document.getElementById('verdict').textContent")
    assert "The test failed" in panel(shown)
    assert "where the threads were" in panel(shown)


def test_page_of_a_passed_test_shows_broken_rules(chromium, pages):
    shown = chromium.open(pages / "two_votes.html")
    assert (
        shown.value("document.getElementById('verdict').textContent")
        == "The test passed, but broke a rule of the paper."
    )
    assert "voted for 2" in shown.value("document.getElementById('alarms').innerText")
    assert all(evaluate(shown, "trial.alarms.map((alarm) => alarm.time > painter.begin && alarm.time < painter.end)"))


def test_page_opens_at_last_two_elections_if_a_server_leads(chromium, tmp_path):
    fake = PictureTrial(message="only 0 decided for index 1; wanted 3")
    for term in (1, 2, 3):
        fake.elects(term % 3, term, [(term + 1) % 3], [])
        fake.now += 0.5
    fake.journal.noted(NoteText("FAILED only 0 decided", "failure"))
    fake.journal.ended_trial()
    write(tmp_path / "page.html", page(fake.lines()))
    shown = chromium.open(tmp_path / "page.html")
    assert evaluate(shown, "trial.elections.filter((e) => e.time >= painter.begin).map((e) => e.term)") == [2, 3]


def test_page_says_if_the_test_failed_only_by_a_paper_rule(chromium, tmp_path):
    fake = PictureTrial(message=RULE, cause="paper", broken=[{"message": RULE, "t": 0.004}])
    write(tmp_path / "page.html", page(fake.lines()))
    more = "document.getElementById('more').textContent"
    assert chromium.open(tmp_path / "page.html").value(more).startswith("The lab's own test passed")
    fake.journal.noted(NoteText("FAILED of something else", "failure"))
    write(tmp_path / "page.html", page(fake.lines()))
    assert chromium.open(tmp_path / "page.html").value(more) == ""


@pytest.mark.parametrize("verdict", [RULE, "expected one leader, got none"])
def test_broken_rule_that_is_a_likely_cause_is_shown_once(chromium, tmp_path, verdict):
    cause = f"the paper forbids this: {RULE}; the answer came from RequestVote (my.py:7)"
    fake = PictureTrial(message=verdict, causes=[cause, "no server saves"], broken=[{"message": RULE, "t": 0.004}])
    fake.journal.ended_trial()
    write(tmp_path / "page.html", page(fake.lines()))
    head = chromium.open(tmp_path / "page.html").value("document.querySelector('header').innerText")
    assert [
        head.count(words) for words in (verdict, RULE, "answer came from RequestVote (my.py:7)", "no server saves")
    ] == [1] * 4


@pytest.mark.release
def test_page_with_ten_thousand_messages_can_be_moved(chromium, tmp_path):
    write(tmp_path / "many.html", page(many_messages(10_000)))
    shown = chromium.open(tmp_path / "many.html")
    shown.press("0")
    assert evaluate(shown, "[trial.messages.count, painter.seen]") == [10_000, 10_000]
    shown.press("+")
    assert evaluate(shown, "painter.seen") < 10_000
    assert shown.complaints == []


# --- navigation and details ---


def test_click_on_a_message_shows_args_reply_and_times(chromium, pages):
    shown = chromium.open(pages / "two_votes.html")
    shown.press("b")
    message = evaluate(shown, "trial.at.get(trial.alarms[chosen.alarm].shows[0].n).message")
    shown.click(*place_of(shown, message))
    text = panel(shown)
    assert evaluate(shown, "chosen.message") == message
    for word in (
        "Raft.RequestVote",
        "server 2 → server 0",
        "VoteGranted\ntrue",
        "CandidateId\n2",
        "handler began",
        "Call returned",
    ):
        assert word in text


def test_zero_fields_of_messages_are_shown(chromium, pages):
    shown = chromium.open(pages / "no_leader.html")
    first = "trial.elections[0]"
    evaluate(shown, f"picture.choose({{ message: trial.messages.sent.findIndex((t) => t === {first}.time) }})")
    text = panel(shown)
    for word in ("LastLogIndex\n0", "LastLogTerm\n0", "VoteGranted\ntrue"):
        assert word in text
    evaluate(shown, "picture.choose({ message: trial.messages.kind.indexOf('heartbeat') })")
    assert "Entries\n[]\nLeaderCommit\n0" in panel(shown)


def test_hovering_over_a_message_shows_a_tooltip(chromium, pages):
    shown = chromium.open(pages / "two_votes.html")
    shown.press("b")
    shown.move(*place_of(shown, evaluate(shown, "trial.at.get(trial.alarms[chosen.alarm].shows[0].n).message")))
    assert "RequestVote" in shown.value("document.getElementById('tip').innerText")
    assert "→ yes" in shown.value("document.getElementById('tip').innerText")


def test_click_on_a_lane_shows_the_state_of_its_server(chromium, pages):
    shown = chromium.open(pages / "no_leader.html")
    left, top = shown.value(
        "(({ left, top }) => [left, top])(document.getElementById('picture').getBoundingClientRect())"
    )
    server = evaluate(shown, "trial.cut.find(([, begin, end]) => end >= trial.failed)[0]")
    x, y = evaluate(shown, f"[painter.x(trial.failed) - 60, painter.laneY({server}) + 40]")
    shown.click(left + x, top + y)
    assert f"server {server}\n" in panel(shown)
    assert "network\ndisconnected" in panel(shown)


def test_failed_check_is_a_red_bar_that_tells_why_it_tried_again(chromium, pages):
    shown = chromium.open(pages / "no_leader.html")
    begin, end = evaluate(shown, "[lastCheck(trial).begin, lastCheck(trial).end]")
    assert evaluate(shown, f"painter.begin < {begin} && {end} < painter.end")
    x, y = evaluate(shown, f"[painter.x({(begin + 9 * end) / 10}), checkY(painter, 0) + 1]")
    red, green, blue, _ = evaluate(shown, f"[...painter.c.getImageData({x}, {y}, 1, 1).data]")
    assert red > max(green, blue) + 20
    left, top = shown.value(
        "(({ left, top }) => [left, top])(document.getElementById('picture').getBoundingClientRect())"
    )
    shown.click(left + x, top + y)
    for words in ("✖ checkOneLeader", "expected one leader", "no leader among the connected servers (9 times)"):
        assert words in panel(shown)


def test_interrupted_trial_opens_with_the_check_that_was_running(chromium, tmp_path):
    fake = PictureTrial(message="interrupted by Ctrl-C", interrupted=True)
    fake.journal.checked(1, "began", "one(7) on 3 servers")
    fake.now += 0.1
    fake.journal.noted(NoteText("the test ends here: KeyboardInterrupt; its threads are", "end"))
    fake.journal.noted(NoteText("    server 0 ticker: in Raft.ticker, my.py:7", "thread"))
    fake.journal.ended_trial()
    write(tmp_path / "page.html", page(fake.lines()))
    shown = chromium.open(tmp_path / "page.html")
    for words in ("one(7) on 3 servers", "Still running after", "server 0 ticker: in Raft.ticker"):
        assert words in panel(shown)


def test_page_data_of_an_older_release_is_drawn_without_checks(chromium, pages, tmp_path):
    data = page_data((pages / "no_leader.html").read_text())
    del data["checks"], data["interrupted"]
    packed = base64.b64encode(zlib.compress(json.dumps(data).encode())).decode()
    write(tmp_path / "old.html", ours(f'<script id="data">{packed}</script>', "old"))
    shown = chromium.open(tmp_path / "old.html")
    assert evaluate(shown, "[trial.checkRows, painter.seen > 0]") == [0, True]
    assert shown.complaints == []


def test_applied_commands_are_reset_after_a_restart(chromium, tmp_path):
    fake = PictureTrial()
    fake.apply(0, 1, 11)
    fake.crash(0)
    fake.start(0)  # at 0.007 s
    fake.now += 0.1
    fake.journal.ended_trial()
    write(tmp_path / "page.html", page(fake.lines()))
    shown = chromium.open(tmp_path / "page.html")
    evaluate(shown, "picture.choose({ server: 0, time: 5500 })")
    assert "applied\n1: 11" in panel(shown)
    evaluate(shown, "picture.choose({ server: 0, time: 50000 })")
    assert "restarted\n0.007 s\napplied\nnothing since then" in panel(shown)


def test_command_of_19_digits_is_exact_in_the_panel_and_has_an_ellipsis_on_the_lane(chromium, tmp_path):
    command = 4420985600544224139
    fake = PictureTrial()
    fake.sends(0, 1, "AppendEntries", Term=1, Entries=[{"Term": 1, "Command": command}])
    fake.apply(2, 1, command)
    fake.now += 0.1
    fake.journal.ended_trial()
    write(tmp_path / "page.html", page(fake.lines()))
    shown = chromium.open(tmp_path / "page.html")
    evaluate(shown, "(globalThis.drawn = [], painter.c.fillText = (text) => drawn.push(text), picture.drawNow())")
    [label] = {text for text in shown.value("drawn") if text.startswith("1: 4420")}
    assert label.endswith("…")
    evaluate(shown, "picture.choose({ message: 0 })")
    assert f"Command {command}" in panel(shown)


def test_dragging_moves_and_wheel_zooms_at_the_pointer(chromium, pages):
    shown = chromium.open(pages / "two_votes.html")
    left, top = shown.value(
        "(({ left, top }) => [left, top])(document.getElementById('picture').getBoundingClientRect())"
    )
    time = evaluate(shown, "view.axis.back(view.left + (600 - painter.layout.gutter) / view.scale)")
    scale = evaluate(shown, "view.scale")
    shown.tell("Input.dispatchMouseEvent", type="mouseWheel", x=left + 600, y=top + 200, deltaX=0, deltaY=-300)
    shown.settle()
    assert evaluate(shown, "view.scale") > scale
    assert evaluate(shown, "view.axis.back(view.left + (600 - painter.layout.gutter) / view.scale)") == pytest.approx(
        time
    )
    before = evaluate(shown, "view.left * view.scale")
    for kind, x in (("mousePressed", 600), ("mouseMoved", 500), ("mouseReleased", 500)):
        shown.tell(
            "Input.dispatchMouseEvent", type=kind, x=left + x, y=top + 200, button="left", buttons=1, clickCount=1
        )
    assert evaluate(shown, "view.left * view.scale") == pytest.approx(before + 100)


def test_page_can_be_used_with_the_keyboard_alone(chromium, pages):
    shown = chromium.open(pages / "two_votes.html")
    for _ in range(40):  # to the picture, past the buttons
        if shown.value("document.activeElement.id") == "picture":
            break
        shown.press("Tab")
    assert shown.value("document.activeElement.id") == "picture"
    shown.press("b")
    assert "voted for 2" in panel(shown)
    shown.press("h")
    assert evaluate(shown, "trial.messages.shown.every((yes) => yes)")
    shown.press("ArrowDown")
    server = evaluate(shown, "chosen.server")
    shown.press("n")
    first = evaluate(shown, "chosen.message")
    shown.press("p")
    assert evaluate(shown, "chosen.message") < first
    shown.press("n")
    assert evaluate(shown, "chosen.message") == first
    assert server in evaluate(shown, f"[trial.messages.server[{first}], trial.messages.to[{first}]]")
    left = evaluate(shown, "view.left")
    shown.press("ArrowRight")
    assert evaluate(shown, "view.left") > left
    scale = evaluate(shown, "view.scale")
    shown.press("+")
    assert evaluate(shown, "view.scale") > scale
    shown.press("0")
    assert evaluate(shown, "[painter.begin <= trial.begin, painter.end >= trial.end]") == [True, True]
    shown.press("?")
    assert "Keys" in shown.value("document.getElementById('keys').innerText")
    shown.press("Escape")
    assert shown.value("document.getElementById('keys').hidden")
    shown.press("Escape")
    assert evaluate(shown, "[chosen.message, chosen.alarm]") == [None, None]
    assert shown.complaints == []


def test_search_finds_messages_hidden_by_filters(chromium, pages):
    shown = chromium.open(pages / "two_votes.html")
    shown.press("/")
    shown.type("heartbeat to server 3")
    assert " found" in shown.value("document.getElementById('found').textContent")
    shown.press("Enter")
    message = evaluate(shown, "chosen.message")
    assert evaluate(shown, f"[trial.messages.kind[{message}], trial.messages.shown[{message}]]") == ["heartbeat", 1]
    shown.press("Enter")
    assert evaluate(shown, "chosen.message") > message


def test_heartbeat_to_its_own_sender_is_shown_while_other_heartbeats_are_hidden(chromium, tmp_path):
    fake = PictureTrial()
    for to in (0, 1):
        fake.answers(fake.sends(0, to, "AppendEntries", Term=1), Term=1, Success=True)
    write(tmp_path / "page.html", page(fake.lines()))
    shown = chromium.open(tmp_path / "page.html")
    assert evaluate(shown, "[...trial.messages.shown]") == [1, 0]
    assert evaluate(shown, "trial.texts[trial.messages.label[0]]") == "heartbeat to itself, term 1"


def test_filters_show_only_the_selected_server_and_term(chromium, pages):
    shown = chromium.open(pages / "two_votes.html")
    shown.value("document.querySelector('[data-server=\"4\"]').click()")
    ends = evaluate(
        shown,
        "[...trial.messages.n.keys()].filter((i) => trial.messages.shown[i]).map((i) => [trial.messages.server[i], trial.messages.to[i]])",
    )
    assert ends
    assert all(4 in pair for pair in ends)
    shown.value(
        "(document.getElementById('term').value = '7', document.getElementById('term').dispatchEvent(new Event('change')))"
    )
    terms = evaluate(
        shown, "[...trial.messages.n.keys()].filter((i) => trial.messages.shown[i]).map((i) => trial.messages.term[i])"
    )
    assert set(terms) == {7}


def test_equal_spacing_keeps_order_and_can_be_undone(chromium, pages):
    shown = chromium.open(pages / "two_votes.html")
    shown.press("e")
    places = evaluate(shown, "trial.elections.map((e) => painter.x(e.time))")
    assert places == sorted(places)
    gaps = evaluate(shown, "trial.story.slice(1).map((s, k) => painter.x(s[1]) - painter.x(trial.story[k][1]))")
    assert min(gap for gap in gaps if gap > 0.001) > 1
    shown.press("e")
    assert evaluate(shown, "[view.axis.of(1234567), painter.begin < trial.alarms[0].time]") == [1234567, True]


def test_page_contains_the_trial_as_text(chromium, pages):
    shown = chromium.open(pages / "no_leader.html")
    shown.value("document.getElementById('text').open = true")
    shown.settle()
    text = shown.value("document.getElementById('lines').textContent")
    for word in (
        "server 0  candidate of term",
        "Raft.RequestVote to server 2: asks for votes",
        "checkOneLeader",
        "✖ expected one leader",
    ):
        assert word in text


# --- hostile text ---


@pytest.mark.parametrize(
    "text",
    [
        pytest.param("".join(HOSTILE), id="all"),
        *(pytest.param(t, id=str(n), marks=pytest.mark.slow) for n, t in enumerate(HOSTILE)),
    ],
)
def test_text_of_a_submission_is_shown_as_text(chromium, tmp_path, text):
    fake = PictureTrial(
        test=text,
        message=text,
        repeat=text,
        causes=[text],
        broken=[{"message": text, "t": 0.006}],
        races=[{"summary": text, "report": text, "t": 0.007}],
    )
    sent = sendable(text)
    fake.answers(fake.sends(0, 1, text, Term=1, **{sent: {sent: [sent]}}), **{sent: sent})
    for step in ("began", "retry", "failed"):
        fake.journal.checked(1, step, text)
    for server in (0, 1):
        fake.journal.printed(server, text)
    fake.journal.noted(text)
    fake.journal.noted(NoteText(f"the test ends here: {text}; its threads are", "end"))
    fake.journal.noted(NoteText(f"    {text}", "thread"))
    fake.apply(0, 1, text)
    file = tmp_path / "hostile.html"
    write(file, page(fake.lines()))
    shown = chromium.open(file)
    elements = shown.value("document.querySelectorAll('script, img').length")
    shown.value("document.getElementById('text').open = true")
    for what in (
        "{ message: 0 }",
        "{ mark: 0 }",
        "{ story: 0 }",
        "{ check: 0 }",
        "{ alarm: 0 }",
        "{ alarm: 1 }",
        "{ server: 0, time: 9000 }",
    ):
        evaluate(shown, f"picture.choose({what})")
        shown.settle()
    shown.press("/")
    shown.type("a")
    chromium.listen(0.1)
    assert shown.complaints == []
    assert len(shown.requests) == 1
    assert shown.value("document.querySelectorAll('script, img').length") == elements
    assert shown.value("document.getElementById('verdict').textContent") == sent.replace("\u2028", r"\u2028")


# --- lab 3 ---


@pytest.mark.release
def test_page_marks_where_a_history_is_not_linearizable(chromium, tmp_path):
    fake = PictureTrial(servers=3, test="TestKeys3A", message="history is not linearizable")
    fake.now = 0.5
    fake.journal.ended_trial()
    history = [Operation("Append", "7", "x 1 0 y", 1, 0.1, 0.2), Operation("Get", "7", "", 2, 0.3, 0.4)]
    fake.header["history"] = describe(history)
    write(tmp_path / "keys.html", page(fake.lines()))
    shown = chromium.open(tmp_path / "keys.html")
    assert "no order of the operations on key '7' continues here" in shown.value("document.body.innerText")
    assert evaluate(shown, "painter.begin < 100000 && painter.end > 400000")
    x, y = evaluate(shown, "[painter.x(350000), rowOf(painter, 2)]")
    left, top = shown.value(
        "(({ left, top }) => [left, top])(document.getElementById('picture').getBoundingClientRect())"
    )
    shown.click(left + x, top + y)
    assert "client 2: Get('7')" in panel(shown)
    assert "'x 1 0 y'" in panel(shown)  # the value of the write that the Get contradicts
    assert shown.complaints == []
