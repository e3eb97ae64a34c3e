"""Tests of the columns and the picture of a protocol that labwatch does not know."""

import re
from dataclasses import dataclass

import pytest

from labwatch.picture import page, write
from labwatch.views.narrator import PlainNarrator
from labwatch.views.text_timeline import columns
from support import browser
from support.fakes.trial import FakeTrial

pytestmark = pytest.mark.quick

OF_RAFT = re.compile(r"raft|paper|leader|follower|candida|\bterm|\blogs?\b|heartbeat|\bvote|applied", re.IGNORECASE)


@dataclass
class PutArgs:
    Key: str = ""


@dataclass
class AppendEntriesArgs:  # a name of Raft means nothing here
    View: int = 0


@dataclass
class Reply:
    Ok: bool = False


@pytest.fixture
def trial() -> FakeTrial:
    """A client writes through server 0, which tells server 1 until that is disconnected and crashes."""
    fake = FakeTrial(2)
    fake.connect_ends(-1, range(2))
    for server in range(2):
        fake.journal.connected(server, True)
    fake.call(-1, 1, PutArgs("a"), Reply(False))
    fake.call(-1, 0, PutArgs("a"), Reply(True))
    for _ in range(4):
        fake.call(0, 1, AppendEntriesArgs(7), Reply(True), saves=False)
    fake.journal.connected(1, False)
    fake.call(0, 1, AppendEntriesArgs(7), Reply(), lost="disabled")
    fake.crash(1)
    fake.journal.failed("the backup has missed a write", False)
    fake.journal.ended_trial()
    return fake


def test_columns_show_methods_fields_faults_and_clients(trial):
    head, *lines = columns(trial.journal, width=200, narrator=PlainNarrator)
    assert head.split() == ["time", "server", "0", "server", "1", "clients"]
    cells = [[line[start + 1 : start + 63].strip() for start in (10, 73, 136)] for line in lines[4:-1]]
    assert cells == [
        ["", "", "client 0: Put(Key='a') -> 1: (Ok=False), 60 ms late"],
        ["", "", "client 0: Put(Key='a') -> 0: (Ok=True), 60 ms late"],
        ["AppendEntries(View=7) -> 1: (Ok=True), 50 ms late", "", ""],
        ["AppendEntries as before -> 1: 3 answered", "", ""],
        ["", "CUT OFF", ""],
        ["AppendEntries(View=7) -> 1: lost", "", ""],
        ["", "CRASHES", ""],
    ]


def test_narrow_columns_name_the_client(trial):
    lines = columns(trial.journal, width=60, narrator=PlainNarrator)
    assert lines[0] == "     time 0 1 C"
    assert "| | *  client 0: Put(Key='a') -> 1: (Ok=False), 60" in [line[10:] for line in lines]


@pytest.mark.release
@pytest.mark.skipif(browser.found() is None, reason=browser.MISSING)
def test_picture_of_the_journal_file_shows_the_protocol_and_says_nothing_of_raft(trial, tmp_path):
    lines = [line.replace("Raft.", "Store.") for line in trial.journal.lines(protocol="", message="missed a write")]
    write(tmp_path / "page.html", page(lines))
    with browser.Browser.start() as chromium:
        shown = chromium.open(tmp_path / "page.html")
        shown.press("?")
        shown.value("document.getElementById('text').open = true")
        texts = []
        for item in "{ message: 0 }", "{ server: 1, time: 300000 }", "{ server: 2, time: 100000 }":
            shown.value(f"ready.then((picture) => picture.choose({item}))")
            shown.settle()
            texts.append(shown.value("document.body.innerText"))
        buttons = shown.value("[...document.querySelectorAll('#kinds *, #servers *')].map((b) => b.textContent)")
    assert list(filter(None, buttons)) == ["Put", "AppendEntries", "0", "1", "clients"]
    assert "2 servers · 7 messages" in texts[0]
    assert "client 0 → server 1" in texts[0]
    assert "client 0  Store.Put to server 0: Put(Key='a'). It answers (Ok=True)." in texts[0]
    assert re.search(r"state\s+running\s+network\s+connected", texts[1])
    assert not OF_RAFT.findall("\n".join(texts))
