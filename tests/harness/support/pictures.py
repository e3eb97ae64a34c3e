"""Trials for pictures, and the data of their pages."""

import base64
import json
import re
import zlib
from collections.abc import Iterable
from pathlib import Path
from typing import Any, NamedTuple

import msgspec

from conftest import REPOSITORY
from labrpc import Loss, Request
from labrpc.harness.trial import NoteText
from labrun.labs.raft.model.server_roles import Stretch
from labrun.labs.raft.narrator import RaftNarrator
from labwatch.journal import Event
from labwatch.picture.data import PictureData
from labwatch.picture.header import Head
from labwatch.stored_journal import read_events
from support.browser import Page
from support.fakes.trial import FakeTrial
from support.fork_server import run_module
from support.observed_trial import ObservedTrial

UNSENT = {"Raft.AppendEntries": [{"PrevLogIndex": 0, "Entries": []}, {}]}


class PictureTrial(FakeTrial):
    """A trial whose messages are dicts, and in which each event takes 1 ms. `header` is its journal's header."""

    def __init__(self, servers: int = 3, **header: Any) -> None:
        super().__init__(servers, step=0.001)
        self.header = {"unsent": UNSENT, **header}

    def sends(self, server: int, to: int, method: str, *, incarnation: int = 0, **args: Any) -> Request:
        return self.send(server, to, args, dict, method, incarnation)

    def answers(self, request: Request, *, lost: Loss | None = None, **reply: Any) -> None:
        self.arrive(request)
        self.answer(request, reply, lost=lost)

    def elects(self, server: int, term: int, voters: list[int], absent: list[int]) -> dict[int, Event]:
        """Let a server request all votes and send heartbeats. Return the event in which each vote arrives, by voter."""
        me = server - next(group.start for group in self.journal.groups if server in group)
        calls = {to: self.sends(server, to, "RequestVote", Term=term, CandidateId=me) for to in [*voters, *absent]}
        votes = {}
        for to in voters:
            self.answers(calls[to], Term=term, VoteGranted=True)
            votes[to] = self.journal.events[-1]
        for to in absent:
            self.journal.lost(calls[to], "disabled")
        for to in voters:
            self.answers(self.sends(server, to, "AppendEntries", Term=term), Term=term, Success=True)
        return votes

    def lines(self) -> list[str]:
        return list(self.journal.lines(**self.header))

    def data(self) -> PictureData:
        return trial_of(self.lines())

    def roles(self, server: int) -> list[str]:
        return [f"{s.role} {s.term}" for s in stretches(self.data(), server)]


def trial_of(lines: Iterable[str]) -> PictureData:
    first, *others = map(json.loads, lines)
    head = msgspec.convert(first, Head)
    return PictureData(head, read_events(others, head.unsent), RaftNarrator)


def stretches(trial: PictureData, server: int) -> list[Stretch]:
    """Return the roles of a server, with times in microseconds."""
    return [Stretch(*rest) for of, *rest in trial.narration.picture_data()["stretches"] if of == server]


def page_data(page: str) -> dict[str, Any]:
    """Return the data in a page."""
    found = re.search('<script id="data"[^>]*>([^<]*)</script>', page)
    assert found
    data: dict[str, Any] = json.loads(zlib.decompress(base64.b64decode(found[1])))
    return data


def two_votes() -> PictureTrial:
    """In term 7, server 0 votes for 2 and for 4. Both send heartbeats, and no server notices."""
    fake = PictureTrial(
        servers=5, test="TestManyElections2A", seed=7, mode="virtual", repeat="pytest -m 2A --sim --seed 7"
    )
    fake.journal.noted(NoteText("begin Test (2A): multiple elections", "begin"))
    fake.elects(1, 6, [0, 2, 3, 4], [])
    fake.now += 0.3
    fake.journal.connected(1, False)
    fake.now += 0.4
    first = fake.elects(2, 7, [0, 3], [1, 4])
    fake.state(2, 7, True)
    fake.journal.noted(NoteText("checkOneLeader: server 0 in term 7; server 2 as leader of term 7", "result"))
    fake.journal.connected(2, False)
    fake.now += 0.15
    second = fake.elects(4, 7, [0, 3], [1, 2])
    fake.state(4, 7, True)
    fake.now += 0.3
    fake.journal.ended_trial()
    fake.header["broken"] = [
        {
            "rule": "two votes",
            "message": "server 0 voted for 2 and for 4, both in term 7 (Figure 2, RequestVote, rule 2)",
            "t": second[0].time,
            "events": [first[0].number, second[0].number],
        }
    ]
    return fake


def three_groups(**header: Any) -> PictureTrial:
    """Servers 0, 4 and 8 lead their groups. A client calls 4 and 8, and 4 retries a Call to 8. Then servers fail."""
    fake = PictureTrial(**header)
    fake.add_group(3)
    fake.add_group(3)
    for term, (leader, *voters) in enumerate([(0, 1, 2), (4, 3, 5), (8, 6, 7)], 1):
        fake.elects(leader, term, voters, [])
    fake.now += 0.3
    fake.connect_ends(-1, [4, 8])
    fake.connect_ends(4, [8])
    for to, key in ((4, "a"), (8, "b")):
        fake.answers(fake.sends(-1, to, "Get", Key=key), Value="")
    for number in range(25):
        fake.answers(fake.sends(4, 8, "Install", Shard=1, Number=number), Err="not ready")
    fake.crash(3)
    fake.journal.partitioned([3, 4], [5])
    fake.journal.connected(5, True)
    for server in range(3):
        fake.crash(server)
    fake.now += 0.5
    fake.journal.ended_trial()
    return fake


def header(w: ObservedTrial, test: str) -> dict[str, Any]:
    """Return the header that labrun writes into the journal of a trial."""
    broken = [{"rule": b.rule, "message": b.message, "t": b.time, "events": list(b.events)} for b in w.monitor.broken]
    message = str(w.failure) if w.failure else ""
    return {"test": test, "seed": 1, "mode": "virtual", "message": message, "broken": broken, "repeat": "pytest --sim"}


HOSTILE = [
    "</script><script>alert(1)</script>",
    "<img src=x onerror=alert(1)>",
    "\u2028'\"`${alert(1)}",
    "]]>-->",
    "\ud800",
    "{{data}}",
]


def sendable(text: str) -> str:
    """Return a text without unpaired surrogates, which no message can carry."""
    return text.encode(errors="replace").decode()


def many_messages(count: int, servers: int = 7) -> list[str]:
    """Return a journal in which a leader sends entries to its followers in turn: `count` messages in about 20 s."""
    fake = PictureTrial(servers=servers, test="TestMany", message="only 0 decided for index 1; wanted 7")
    fake.step = 20 / (6 * count)  # a Call has six events
    fake.sends(0, 1, "RequestVote", Term=1)
    for k in range(count - 1):
        to = 1 + k % (servers - 1)
        call = fake.sends(0, to, "AppendEntries", Term=1, PrevLogIndex=k, Entries=[{"Term": 1, "Command": k}])
        fake.answers(call, Term=1, Success=k % 7 > 0)
    fake.journal.noted(NoteText("FAILED only 0 decided", "failure"))
    fake.journal.ended_trial()
    return fake.lines()


# Evaluate a JavaScript expression with the fields of the page's Picture.
def evaluate(page: Page, expression: str) -> Any:
    return page.value(
        f"ready.then((picture) => {{ const {{ trial, view, chosen, painter }} = picture; return {expression}; }})"
    )


def panel(page: Page) -> str:
    text: str = page.value("document.getElementById('panel').innerText")
    return text


def click_at(page: Page, point: str) -> None:
    """Click on the drawing. `point` is an expression for `evaluate`, which gives [x, y] in px of the canvas."""
    x, y = evaluate(page, point)
    left, top = evaluate(page, "(({ left, top }) => [left, top])(picture.canvas.getBoundingClientRect())")
    page.click(left + x, top + y)


def drawn_texts(page: Page) -> list[tuple[str, float]]:
    """Return each text on the canvas, with its contrast to the most common colour behind it (WCAG 2)."""
    return [(text, contrast) for text, contrast in evaluate(page, f"({DRAW_AND_LIST_TEXTS})(picture)")]


DRAW_AND_LIST_TEXTS = """(picture) => {
  const { c } = picture.painter, texts = [];
  const linear = (byte) => (byte <= 10 ? byte / 3294.6 : ((byte / 255 + 0.055) / 1.055) ** 2.4);
  const luminance = ([r, g, b]) => 0.2126 * linear(r) + 0.7152 * linear(g) + 0.0722 * linear(b) + 0.05;
  c.fillText = (text, x, y) => {
    const counts = new Map();
    const pixels = new Uint32Array(c.getImageData(x, y - 4, c.measureText(text).width + 1, 8).data.buffer);
    for (const pixel of pixels) if (pixel) counts.set(pixel, (counts.get(pixel) ?? 0) + 1);
    const [back] = [...counts].sort((a, b) => b[1] - a[1])[0] ?? [];
    const front = luminance(c.fillStyle.match(/\\w\\w/g).map((byte) => parseInt(byte, 16)));
    const ratio = front / luminance([back & 255, (back >> 8) & 255, (back >> 16) & 255]);
    if (text && back) texts.push([text, Math.max(ratio, 1 / ratio)]);
    CanvasRenderingContext2D.prototype.fillText.call(c, text, x, y);
  };
  picture.drawNow();
  delete c.fillText;
  return texts;
}"""


class TextBox(NamedTuple):
    """A text on the canvas, and its place in px."""

    text: str
    left: float
    right: float
    y: float


def text_boxes(page: Page) -> list[TextBox]:
    return [TextBox(*box) for box in evaluate(page, f"({DRAW_AND_LIST_BOXES})(picture)")]


DRAW_AND_LIST_BOXES = """(picture) => {
  const { c, layout } = picture.painter, boxes = [];
  c.fillText = (text, x, y) => boxes.push([text, x, x + c.measureText(text).width, y]);
  picture.drawNow();
  delete c.fillText;
  return boxes.filter(([text, left, right]) => text && right > layout.gutter && left < layout.width);
}"""


def picture_of_run(folder: Path, *options: object, seed: int = 1) -> Path:
    """Run one of the lab's tests as a student does, and return its picture."""
    common = ["--sim", "--seed", seed, "--picture", "--report", folder, "-p", "no:cacheprovider"]
    run = run_module("pytest", *options, *common, cwd=REPOSITORY)
    pictures = list(folder.glob("pictures/*.html"))
    assert len(pictures) == 1, run.stdout + run.stderr
    return pictures[0]
