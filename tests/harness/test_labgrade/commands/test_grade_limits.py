"""Debug output costs no points in the grader, and a loop without end costs little time."""

import pytest

from labgrade.commands import settings
from support.course.grading import GOOD, SITTING, Course, grades_of
from support.course.sandboxed import needs_sandbox

pytestmark = [needs_sandbox, pytest.mark.slow]

DEBUGS = """
import logging, pathlib
_make = Make
def Make(peers, me, *more):
    if me == 0 and len(peers) == 7:
        logging.basicConfig(filename="raft.log", level=logging.DEBUG)
        for number in range(70):
            logging.debug("x" * 10**6)
            with open("plain.log", "a") as file:
                print("x" * 10**6, file=file)
            pathlib.Path(f"{number}.log").write_bytes(bytes(3 * 10**6))
        for _ in range(12_000):
            print("x" * 1000)
    return _make(peers, me, *more)
"""
LOOP = """import threading, time
def loop():
    while True:
        {}
def Make(*a):
    threading.Thread(target=loop, daemon=True).start()
    return Raft()
"""


def test_output_past_every_limit_costs_no_points(tmp_path, monkeypatch):
    monkeypatch.setattr(settings, "collect", lambda grading: {"TestManyElections2A": "2A"})  # it has seven servers
    course = Course(tmp_path)
    course.grade(course.hand_in("ada.py", GOOD + DEBUGS), how=["--trials", "1"])
    assert grades_of(course.out)["ada"]["score"] == 10


@pytest.mark.parametrize("body", ["threading.Thread(target=time.sleep, args=(9,)).start()", "print('waiting')"])
def test_loop_is_reported_with_its_line_and_given_up(tmp_path, monkeypatch, body):
    monkeypatch.setattr(settings, "collect", lambda grading: {"TestInitialElection2A": "2A"})
    course = Course(tmp_path)
    course.grade(course.hand_in("ada.py", LOOP.format(body) + SITTING), how=["--trials", "2", "--give-up", "1"])
    (test,) = grades_of(course.out)["ada"]["tests"]
    messages = {failure["cause"]: failure["message"] for failure in test["failures"]}
    assert messages.keys() == {"spin", "not_run"}
    assert "ada.py:4" in messages["spin"]
