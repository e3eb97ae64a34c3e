"""Tests of the servers' fields and logs in the picture of a trial, in headless Chromium."""

import json
import random
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest

from kvraft._harness.history import Operation
from labrun import HOME
from labrun.labs.raft.variables.log_layout import find_log
from labrun.labs.service.harness.history_picture import describe
from labrun.run.trial_settings import TrialSettings, Window
from labwatch import picture
from labwatch.journal import Took
from labwatch.picture import page, write
from labwatch.state.recording import Change, Recording
from labwatch.state.values import ABSENT, PRESENT, Key, Members, Object
from support import browser
from support.browser import Browser, Page
from support.fakes.recording import change, entry
from support.paths import STYLES
from support.pictures import HOSTILE, PictureTrial, evaluate, panel
from support.solutions import solutions
from support.virtual_trials import run_or_raise

REFERENCE = HOME / "raft/raft.py"

SCENARIOS = """
def TestSnapshots2D(make_config):
    with make_config(3, snapshot=True) as cfg:
        cfg.one(100, 3, retry=True)
        late = (cfg.checkOneLeader() + 1) % 3
        cfg.disconnect(late)
        for command in range(101, 123):
            cfg.one(command, 2, retry=True)
        cfg.connect(late)
        cfg.one(123, 3, retry=True)
        cfg.crash1(late)
        cfg.start1(late)
        cfg.connect(late)
        cfg.one(124, 3, retry=True)

def TestPut3A(make_config):
    with make_config(3) as cfg:
        cfg.makeClient(cfg.All()).Put("colour", "red")
        cfg.sleep(0.5)
"""

pytestmark = pytest.mark.skipif(browser.found() is None, reason=browser.MISSING)


def open_trial(chromium: Browser, folder: Path, raft: Path, test: str) -> Page:
    """Record one of the SCENARIOS, and open its picture."""
    (folder / "scenarios.py").write_text(SCENARIOS)
    service = "kvraft" if test.endswith("3A") else None
    result = run_or_raise(TrialSettings(solutions(raft, service), folder / "scenarios.py", test, 1, window=Window()))
    assert result.journal
    write(folder / "page.html", page(result.journal.lines(test=test), result.recording))
    return chromium.open(folder / "page.html")


def open_changes(
    chromium: Browser, folder: Path, changes: list[Change] | None, width: int = 1400, **window: Any
) -> Page:
    """Open the picture of a trial of 10 s with three servers, in which only fields change."""
    fake = PictureTrial()
    fake.now = 10
    fake.journal.ended_trial()
    write(folder / "page.html", page(fake.lines(), changes and Recording(changes=changes, **window)))
    return chromium.open(folder / "page.html", width)


def click_lane(shown: Page, server: int, seconds: float) -> None:
    box = "picture.canvas.getBoundingClientRect()"
    shown.click(
        *evaluate(shown, f"[{box}.left + painter.x({seconds * 1e6}), {box}.top + painter.laneY({server}) + 15]")
    )


def click(shown: Page, selector: str) -> None:
    element = f"document.querySelector({json.dumps(selector)})"
    shown.value(f"{element}.scrollIntoView({{block: 'nearest'}})")
    shown.click(*shown.value(f"(({{x, y, height}}) => [x + 8, y + height / 2])({element}.getBoundingClientRect())"))


def rows(shown: Page, part: str) -> list[str]:
    """Return the panel's rows of "server", "service" or "log"."""
    texts = shown.value(f"[...document.querySelectorAll('[data-part={part}] > li')].map((row) => row.innerText)")
    return [" ".join(text.split()) for text in texts]


def figure(shown: Page) -> list[str]:
    """Return the rows of the logs, without their names. A box is its term, `s` a snapshot, and `.` no entry."""
    text = "cell.innerText || (cell.className ? 's' : '.')"
    cells = f"[...row.cells].slice(1).map((cell) => {text}).join(' ')"
    found: list[str] = shown.value(f"[...document.querySelectorAll('#logs tr')].map((row) => {cells})")
    return found


def diverging_logs() -> list[Change]:
    """Server 1 has entries of term 2 until 6 s. Then line 30 replaces them by the one of term 3."""
    first = (entry(0), entry(1, "a"))
    return [
        *(change(1, name, value, server=n) for n in range(3) for name, value in (("me", n), ("log", first))),
        change(1, "vote", -1, server=1, line=5),
        change(2, "vote", 2, -1, server=1, line=10),
        change(3, "log", (entry(2, "b"), entry(2, "c")), (), server=1, line=20, start=2, length=4),
        change(4, "log", (entry(3, "d"),), (), server=0, line=20, start=2, length=3),
        change(6, "log", (entry(3, "d"),), (entry(2, "b"), entry(2, "c")), server=1, line=30, start=2, length=3),
        change(6, "vote", 0, 2, server=1, line=31),
    ]


def test_click_on_a_server_shows_its_fields_and_log_with_their_lines(chromium, tmp_path):
    shown = open_changes(chromium, tmp_path, diverging_logs())
    click_lane(shown, 1, 7)
    assert rows(shown, "server")[1] == "vote 0 6.000 s in f (my.py:31)"
    assert rows(shown, "log") == [
        "1 Entry(term=1, command='a') 1.000 s in f (my.py:1)",
        "2 Entry(term=3, command='d') 6.000 s in f (my.py:30)",
    ]
    assert "unchanged: me" in panel(shown)
    click(shown, "[data-part=server] > li:nth-child(2) .origin")  # goes to the moment before that change
    assert rows(shown, "server")[1] == "vote 2 2.000 s in f (my.py:10)"
    assert len(rows(shown, "log")) == 3
    assert shown.complaints == []


@pytest.mark.parametrize(("start", "left"), [(0, ["b", "c"]), (1, ["a", "c"]), (2, ["a", "b"])])
def test_removal_from_a_list_keeps_its_other_elements(chromium, tmp_path, start, left):
    waiting = ("a", "b", "c")
    removal = change(2, "waiting", (), (waiting[start],), start=start, length=2)
    shown = open_changes(chromium, tmp_path, [change(1, "waiting", waiting), removal])
    click_lane(shown, 0, 3)
    assert [name for name in waiting if f"'{name}'" in rows(shown, "server")[0]] == left


@pytest.mark.slow
@pytest.mark.parametrize("width", [1400, 380])
def test_logs_stand_one_above_the_other_in_the_colours_of_their_terms(chromium, tmp_path, width):
    shown = open_changes(chromium, tmp_path, diverging_logs(), width)
    assert figure(shown) == []  # no Start has accepted a command
    shown.press("l")
    assert figure(shown) == ["1 2", "1 3", "1 3", "1 ."]
    click_lane(shown, 0, 5)
    assert figure(shown) == ["1 2 3", "1 3 .", "1 2 2", "1 . ."]
    boxes = "[...document.querySelectorAll('#logs td button')]"
    colours = shown.value(f"{boxes}.map((box) => [box.innerText, getComputedStyle(box).backgroundColor])")
    assert len({tuple(pair) for pair in colours}) == len({colour for _, colour in colours}) == 3
    click(shown, "#logs tr:nth-child(3) td:nth-child(4) button")
    assert shown.value("document.querySelector('.marked').innerText").startswith("3 Entry(term=2, command='c')")
    assert shown.value("document.documentElement.scrollWidth") <= width
    assert shown.complaints == []


@pytest.mark.slow
@pytest.mark.parametrize(("servers", "clients", "place"), [(3, 0, "header"), (5, 5, "#side"), (7, 15, "#side")])
def test_lanes_and_logs_fit_into_a_laptops_window_beside_a_long_explanation(
    chromium, tmp_path, servers, clients, place
):
    words = "many words " * 12
    fake = PictureTrial(servers, test="TestLong", message="it failed", causes=[words] * 3, recorded_facts=[words] * 6)
    fake.now = 10
    fake.journal.ended_trial()
    if clients:
        fake.header["history"] = describe([Operation("Get", "k", "wrong", n, 1, 2) for n in range(clients)])
    changes = [change(1, "log", (entry(0), entry(1, "a")), server=n) for n in range(servers)]
    write(tmp_path / "page.html", page(fake.lines(), Recording(changes=changes)))
    shown = chromium.open(tmp_path / "page.html", 1366, 900)
    shown.press("l")
    assert figure(shown) == ["1"] * (1 + servers)
    assert evaluate(shown, "trial.clients.length") == clients
    assert shown.value("document.querySelector('#logs tr:last-child').getBoundingClientRect().bottom + scrollY") <= 900
    assert shown.value(f"document.querySelector('{place} #causes').getBoundingClientRect().bottom") <= 900
    assert shown.complaints == []


def test_long_logs_show_ranges_and_the_panel_their_end(chromium, tmp_path):
    log = tuple(entry(1 if n < 900 else 2, n) for n in range(1000))
    shown = open_changes(chromium, tmp_path, [change(1, "log", log[: 1000 - n], server=n) for n in range(3)])
    shown.press("l")
    assert figure(shown) == ["1\u2013900 901\u2013998 999 1000", "1 2 2 2", "1 2 2 .", "1 2 . ."]
    click_lane(shown, 0, 5)
    first, *entries = rows(shown, "log")
    assert (first, len(entries), entries[-1].split()[0]) == ("900 more", 100, "1000")
    click(shown, "[data-part=log] button")
    assert rows(shown, "log")[0] == "800 more"


def test_changes_inside_dicts_sets_and_objects(chromium, tmp_path):
    changes = [
        change(1, "peers", {1: Object("Peer", {"match": 0}), 2: Object("Peer", {"match": 0})}),
        change(1, "votes", Members({0: PRESENT})),
        change(1, "next", (1, 1)),
        change(2, ("peers", Key(2), "match"), 8, 0, line=2),
        change(3, ("votes", Key(2)), PRESENT, line=3),
        change(4, ("votes", Key(0)), ABSENT, PRESENT, line=4),
        change(5, ("next", Key(1)), 9, 1, line=5),
    ]
    shown = open_changes(chromium, tmp_path, changes)
    click_lane(shown, 0, 7)
    assert rows(shown, "server") == [
        "peers {1: Peer(match=0), 2: Peer(match=8)} 2.000 s in f (my.py:2)",
        "votes {2} 4.000 s in f (my.py:4)",
        "next [1, 9] 5.000 s in f (my.py:5)",
    ]
    click(shown, "[data-part=server] summary")
    assert (
        "[1] Peer(match=0) 1.000 s in f (my.py:1) [2] Peer(match=8) 2.000 s in f (my.py:2)" in rows(shown, "server")[0]
    )
    assert shown.value("document.getElementById('show-logs').hidden")


@pytest.mark.slow
@pytest.mark.parametrize(
    "raft",
    [REFERENCE, *sorted(STYLES.glob("[a-z]*.py"))],
    ids=lambda raft: raft.stem,
)
def test_log_has_each_applied_command_at_its_index(chromium, tmp_path, raft):
    shown = open_trial(chromium, tmp_path, raft, "TestSnapshots2D")
    applied = evaluate(
        shown,
        """[...trial.marks.n.keys()].filter((i) => trial.marks.kind[i] === "applied").map((i) => {
            const [index, command] = trial.texts[trial.marks.text[i]].split(": ");
            const { owner, entries } = logAt(trial, trial.marks.server[i], trial.marks.time[i]);
            const found = entries.find((entry) => entry.index === Number(index));
            return [command, found && owner.text(found.node)];
        })""",
    )
    assert len(applied) > 50
    assert [pair for pair in applied if pair[0] not in (pair[1] or "")] == []
    indices, *logs = figure(shown)
    assert indices.startswith("1\u2013")
    assert int(indices.split()[-1]) >= 25
    assert all(log.startswith("s ") and log[-1].isdigit() for log in logs)
    assert shown.complaints == []


def test_server_of_lab_3_has_the_fields_of_its_service(chromium, tmp_path):
    shown = open_trial(chromium, tmp_path, REFERENCE, "TestPut3A")
    evaluate(shown, "picture.choose({ server: 0, time: trial.end })")
    assert any(row.startswith("data {'colour': 'red'}") and "(server.py:" in row for row in rows(shown, "service"))
    assert "'colour'" in rows(shown, "log")[-1]


@pytest.mark.parametrize("placeholder", [(), (entry(0),)])
def test_log_is_what_start_adds_to_whatever_its_names(placeholder):
    def item(number: int) -> Object:
        return Object("Item", {"serial": 2, "epoch": number})

    count = len(placeholder)
    in_make = [change(0, "book", Object("Book", {"rows": ()})), change(0, ("book", "rows"), placeholder, (), start=0)]
    changes = [
        *(replace(made, is_initial=True) for made in in_make),
        change(1, "terms_of_peers", {1: Object("Peer", {"term": 4})}),
        change(2, ("book", "rows"), (item(4),), (), start=count, length=count + 1, event=5),
    ]
    layout = find_log(changes, [Took(6, 0.0, 0, 1, "x", index=31, term=4, leads=True)], first_event=1)
    assert layout == (("book", "rows"), "epoch", "serial", bool(placeholder), [(item(4), 31)])


def test_page_says_how_to_get_fields_that_were_not_recorded(chromium, tmp_path):
    shown = open_changes(chromium, tmp_path, None)
    click_lane(shown, 0, 5)
    shown.press("l")
    assert "To see the servers' fields and logs, run the test with --sim --picture" in panel(shown)
    assert (figure(shown), shown.complaints) == ([], [])

    shown = open_changes(chromium, tmp_path, diverging_logs(), since=1, until=6)
    click_lane(shown, 1, 8)
    assert "recorded from 1.000 s to 6.000 s" in panel(shown)
    assert rows(shown, "server") == []


def test_too_many_changes_keep_their_end_and_the_values_before_it(chromium, tmp_path, monkeypatch):
    monkeypatch.setattr(picture, "MAX_FIELDS", 5000)
    draw = random.Random(1).random
    timers = [change(1 + n / 250, "timer", str(draw()), "") for n in range(2000)]
    shown = open_changes(chromium, tmp_path, [change(0.5, "term", 1), change(0.6, "term", 2, 1), *timers])
    assert (tmp_path / "page.html").stat().st_size < len(page([])) + 6000
    click_lane(shown, 0, 9.5)
    assert rows(shown, "server") == [f"timer {timers[-1].new!r} 8.996 s in f (my.py:1)"]
    assert "term 2before " in shown.value("document.querySelector('#panel details').textContent")
    click_lane(shown, 0, 2)
    assert "--watch prints them" in panel(shown)


@pytest.mark.release
def test_names_and_values_are_shown_as_text(chromium, tmp_path):
    name = "".join([*HOSTILE, "\udc80"])
    shown = open_changes(
        chromium, tmp_path, [change(1, name, 0), change(2, name, Object(name, {name: {name: name}}), 0)]
    )
    click_lane(shown, 0, 5)
    assert HOSTILE[0] in shown.value("document.querySelector('[data-part=server]').textContent")
    assert shown.value("document.querySelectorAll('#panel script, #panel img').length") == 0
    assert shown.complaints == []
