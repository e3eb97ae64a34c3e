"""Output takes a bounded amount of memory, and its end stays."""

import io
import logging
import sys
import threading

import pytest

from labrun.guards.output_capture import OutputCapture
from labrun.guards.output_limit import LEFT_OUT, MAX_KEPT, logs_limited
from labrun.installation.pytest_internals import collecting_log_handlers
from labwatch import Journal
from labwatch.journal import MAX_LONG_LINES, MAX_OLD_TEXT, RING

pytestmark = pytest.mark.quick

LINES = [f"{number} {'é' * 10_000}" for number in range(3 * MAX_KEPT // 10_000)]


@pytest.mark.parametrize("fixture", ["capfd", "capsys"])
def test_capture_keeps_the_end_of_the_prints(request, fixture):
    capture = request.getfixturevalue(fixture)
    with OutputCapture(None, threading.get_ident):
        print(*LINES, sep="\n")
    first, *kept = capture.readouterr().out.splitlines()
    assert f"{first}\n" == LEFT_OUT
    assert 0 < len(kept) < 0.7 * len(LINES)
    assert kept == LINES[-len(kept) :]


def test_output_that_pytest_does_not_capture_stays_whole(monkeypatch):
    file = io.TextIOWrapper(io.BytesIO(), "utf-8")
    monkeypatch.setattr(sys, "stdout", file)
    with OutputCapture(None, threading.get_ident):
        print(*LINES, sep="\n")
    file.seek(0)
    assert file.read().splitlines() == LINES


def test_pytest_keeps_the_end_of_the_log(request, caplog):
    with logs_limited(collecting_log_handlers(request.config)):
        for line in LINES:
            logging.getLogger("raft").warning(line)
    assert caplog.text.startswith(LEFT_OUT)
    assert len(caplog.records) < len(LINES) / 2
    assert caplog.messages[-1] == LINES[-1]


def test_journal_shortens_the_older_of_many_long_lines():
    journal = Journal(lambda: 0.0, RING)
    for _ in range(MAX_LONG_LINES + 1):
        journal.printed(0, "x" * 1000)
    assert [len(event.text) for event in journal.events][:2] == [MAX_OLD_TEXT, 1000]
