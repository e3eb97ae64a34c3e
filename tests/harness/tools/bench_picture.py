"""Measure how fast Chromium renders the picture of a trial.

    python -m tests.harness.tools.bench_picture

| measurement | goal |
| --- | --- |
| the time to draw a page with 10,000 messages | 2 s |
| frames per second while the picture moves, with 7 servers and 600 messages | 60 |
| the same with 10,000 messages | 30 |
| CPU time per frame spent in the page's scripts, with 600 and with 10,000 messages | 8 ms, 20 ms |
| the time to create a page, and its size | |
"""

from __future__ import annotations

import argparse
import statistics
import tempfile
import time
from pathlib import Path

from labrun import HOME
from labwatch.picture import page, write
from support.browser import MISSING, Browser, Page, found
from support.observed_trial import observe_trial
from support.pictures import many_messages

RUNS = 5
# Moves the picture a little in each frame for two seconds. Returns the time of each frame in ms.
PAN = """ready.then((picture) => new Promise((done) => {
  const frames = [];
  let before = performance.now(), way = 1, until = before + 2000;
  const frame = (now) => {
    frames.push(now - before);
    before = now;
    const left = picture.view.left;
    picture.pan(way * 12);
    picture.drawNow();
    if (picture.view.left === left) way = -way;
    if (now < until) requestAnimationFrame(frame);
    else done(frames.slice(1));
  };
  requestAnimationFrame(frame);
}))"""


def script_seconds(shown: Page) -> float:
    """Return the CPU time of the page's scripts since the first call, in s."""
    shown.tell("Performance.enable", timeDomain="threadTicks")
    metrics = shown.tell("Performance.getMetrics")["metrics"]
    return next(float(metric["value"]) for metric in metrics if metric["name"] == "ScriptDuration")


def panning(browser: Browser, shown: Page, name: str) -> None:
    """Move the picture, first with the whole trial in view and then with a tenth of it, and print the figures."""
    for part, zoom in (("all of it in view", 1.05), ("a tenth in view", 10)):
        shown.value(f"ready.then((p) => {{ p.fitAll(); p.zoom({zoom}); p.drawNow(); return 0; }})")
        seen = shown.value("ready.then((p) => p.painter.seen)")
        begun = script_seconds(shown), browser.processor_seconds()
        frames = shown.value(PAN)
        ended = script_seconds(shown), browser.processor_seconds()
        script, used = (1000 * (b - a) / len(frames) for a, b in zip(begun, ended, strict=True))
        mean, middle = 1000 * len(frames) / sum(frames), 1000 / statistics.median(frames)
        print(f"{name}, {part} ({seen} messages): {mean:.0f} frames a second in the mean, {middle:.0f} in the middle;")
        print(f"    a frame takes {script:.1f} ms of processor in the script, and {used:.0f} ms in all of Chromium")


def main() -> None:
    argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter).parse_args()
    if found() is None:
        raise SystemExit(MISSING)
    with tempfile.TemporaryDirectory() as folder, Browser.start() as browser:
        w = observe_trial(HOME / "raft/raft.py", "TestManyElections2A", 2)
        small, large = Path(folder, "small.html"), Path(folder, "large.html")
        lines = many_messages(10_000)
        begun = time.process_time()
        made = page(lines)
        print(f"making a page of 10,000 messages: {time.process_time() - begun:.2f} s, {len(made) / 1e6:.2f} MB")
        write(large, made)
        write(small, page(w.journal.lines(test="TestManyElections2A")))
        loads = []
        for _ in range(RUNS):
            shown = browser.open(large)
            loads.append(shown.value("ready.then((p) => p.drawn)"))
        print(
            f"10,000 messages are drawn after {statistics.median(loads) / 1000:.2f} s (median of {RUNS}; {min(loads):.0f} to {max(loads):.0f} ms)"
        )
        shown = browser.open(small)
        shown.value("ready.then((p) => { p.toggle(p.filter.kinds, 'heartbeat'); return 0; })")
        panning(
            browser, shown, "7 servers, " + str(shown.value("ready.then((p) => p.trial.messages.count)")) + " messages"
        )
        panning(browser, browser.open(large), "7 servers, 10,000 messages")


if __name__ == "__main__":
    main()
