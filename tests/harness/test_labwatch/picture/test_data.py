"""Tests that the labels of a picture agree with the journal, the fields, and each other."""

import random
import re
from dataclasses import dataclass, field

import pytest

from labrun.labs.raft.narrator import RaftNarrator
from labrun.run.trial_run import run_trial
from labwatch import journal as j
from labwatch.messages import decoded
from labwatch.picture import page, page_of_trial, write
from labwatch.state.recording import Recording
from support.paths import BROKEN
from support.pictures import PictureTrial, click_at, evaluate, page_data, panel, picture_of_run
from support.virtual_trials import trial_of

from .test_fields_in_browser import change, entry

ENTRIES = re.compile(r"entr(?:y|ies) (\d+)(?: to (\d+))? of terms? (\d+)(?: to (\d+))?(?:, commit (\d+))?")


@dataclass
class LogEntry:
    Term: int = 0
    Command: int = 0


@dataclass
class AppendEntriesArgs:
    Term: int = 0
    PrevLogIndex: int = 0
    Entries: list[LogEntry] = field(default_factory=list)
    Hints: list[int] = field(default_factory=list)


def send_entries(fake, previous, terms, hints=()):
    entries = [LogEntry(term, place) for place, term in enumerate(terms)]
    return fake.send(0, 1, AppendEntriesArgs(95, previous, entries, list(hints)), dict, "AppendEntries")


def assert_labels_of_entries_agree(journal):
    data = page_data(page_of_trial(journal, {}, None, RaftNarrator))
    requests = {event.number: event.request for event in journal.events if type(event) is j.Sent}
    columns = (data["messages"][name] for name in ("n", "kind", "label", "entries"))
    with_entries = [row for row in zip(*columns, strict=True) if row[1] == "entries"]
    assert with_entries
    for number, _, label, numbering in with_entries:
        args = decoded(requests[number].args, requests[number].args_type)
        first, last, lowest, highest, commit = ENTRIES.fullmatch(data["texts"][label]).groups()
        terms = [each["Term"] for each in args["Entries"]]
        previous = args.get("PrevLogIndex", 0)
        assert (int(first), int(last or first)) == (previous + 1, previous + len(terms))
        assert (int(lowest), int(highest or lowest)) == (min(terms), max(terms))
        assert int(commit or 0) == args.get("LeaderCommit", 0)
        assert numbering == ["Entries", previous + 1]


def test_labels_of_generated_entries_have_all_their_terms():
    rng = random.Random(1)
    fake = PictureTrial()
    for length in (1, 2, 12, 13, 199, 200, 201, 700):
        terms = [2] * length
        terms[rng.randrange(length)] = rng.randrange(1, 95)  # a broken log need not be in order
        send_entries(fake, rng.randrange(1, 50), terms)
    assert_labels_of_entries_agree(fake.journal)


@pytest.mark.release
@pytest.mark.parametrize(("raft", "seed"), [(BROKEN / "longer_log_wins.py", 1), ("raft.raft", 2), ("raft.raft", 3)])
def test_labels_of_a_long_trial_agree_with_its_journal(raft, seed):
    result = run_trial(trial_of(raft, "TestFigure8Unreliable2C", seed, keep_journal=True))
    assert_labels_of_entries_agree(result.journal)


def test_click_on_a_long_message_shows_its_terms_and_the_indices_of_its_entries(chromium, tmp_path):
    fake = PictureTrial()
    fake.answers(send_entries(fake, 40, [2] * 250 + [95], hints=[7]), Success=True)
    write(tmp_path / "page.html", page_of_trial(fake.journal, {}, None, RaftNarrator))
    shown = chromium.open(tmp_path / "page.html")
    click_at(shown, "(([[x0, y0, x1, y1]]) => [(x0 + x1) / 2, (y0 + y1) / 2])(painter.ends(0))")
    assert "entries 41 to 291 of terms 2 to 95" in shown.value("document.getElementById('tip').innerText")
    assert "index 41: Term 2" in panel(shown)
    assert "and 239 more, up to index 291" in panel(shown)
    assert "[0]: 7" in panel(shown)


def test_entries_of_one_term_with_different_commands_look_different(chromium, tmp_path):
    fake = PictureTrial()
    fake.now = 10
    fake.journal.ended_trial()
    logs = [("a", "b"), ("a", "a", "b"), ("a", "b")]  # server 1 has appended an entry that it already had
    changes = [change(1, "log", (entry(0), *(entry(1, c) for c in log)), server=n) for n, log in enumerate(logs)]
    write(tmp_path / "page.html", page(fake.lines(), Recording(changes=changes)))
    shown = chromium.open(tmp_path / "page.html")
    shown.press("l")
    boxes = "[...document.querySelectorAll('#logs tr')].map((row) => [...row.querySelectorAll('td button')])"
    terms = shown.value(f"{boxes}.map((row) => row.map((box) => box.firstChild.data))")
    assert terms[1:] == [["1", "1a"], ["1", "1b", "1"], ["1", "1a"]]
    shown.click_on("#logs .variant", "1b")
    assert "'a'" in shown.value("document.querySelector('#panel .marked').innerText")


@pytest.mark.slow
def test_all_panels_open_on_one_moment_within_the_view(chromium, tmp_path):
    raft = BROKEN / "start_does_not_persist.py"
    shown = chromium.open(picture_of_run(tmp_path, "-k", "TestPersist32C", "--raft", raft))
    for button in (None, "#failure", "#cause"):
        if button:
            shown.click_on(button)
        begin, moment, end = evaluate(shown, "[painter.begin, chosen.moment, painter.end]")
        assert begin <= moment <= end
        assert f"at {moment / 1e6:.3f} s" in panel(shown)
        assert f"Logs at {moment / 1e6:.3f} s" in shown.value("document.getElementById('logs').innerText")


@pytest.mark.slow
def test_lane_has_the_role_and_the_term_of_the_fields_around_each_change(chromium, tmp_path):
    """Within a critical section, the lane keeps its label. So look only at the ends of pauses between changes."""
    shown = chromium.open(picture_of_run(tmp_path, "-k", "TestManyElections2A"))
    around_each_change = """trial.fields.owners.flatMap((owner) => owner.times
      .flatMap((t, i) => (t > 1e5 && owner.times[i + 1] > t + 1000 ? [t, owner.times[i + 1] - 1] : []))
      .filter((t) => t < trial.end).map((t) => {
        const { role, term } = serverAt(trial, owner.changes.server, t);
        const field = (name) => owner.text(owner.part(owner.at(t), name));
        return [`'${role}' ${term}`, `${field("role")} ${field("currentTerm")}`];
      }))"""
    pairs = evaluate(shown, around_each_change)
    assert {lane.split()[0] for lane, _ in pairs} == {"'follower'", "'candidate'", "'leader'"}
    assert [(lane, fields) for lane, fields in pairs if lane != fields] == []

    stepped_down = "trial.stretches.find((s) => s[3] === 'leader' && s[2] < trial.end)"
    evaluate(shown, f"picture.showAround([{stepped_down}[2]], 10000)")
    shown.settle()
    click_at(shown, f"[painter.x({stepped_down}[2] + 5000), painter.laneY({stepped_down}[0])]")
    assert re.search(r"role\nfollower\n(?s:.*)role 'follower'", panel(shown))
