"""Tests of --watch: which changes a name selects, and where they are printed."""

import re

import pytest

from conftest import Lab
from labwatch.state.recording import Change, Recording
from labwatch.state.values import Key, Object
from labwatch.views.watched_fields import Watch
from support.changes import INHERITED, changed
from support.fakes.recording import change, entry

COUNTS = (
    "    def GetState(self):\n        self.asked = getattr(self, 'asked', 0) + 1\n        return super().GetState()"
)
ASKS_TWICE = """
import pytest

pytestmark = getattr(pytest.mark, "2A")

def TestAsks2A(make_config):
    with make_config(3) as cfg:
        cfg.rafts[1].GetState()
        cfg.disconnect(1)
        cfg.rafts[1].GetState()
"""
FAILS = f"{ASKS_TWICE}        assert False\n"
SECOND_CHANGE = "   0.00? s  server 1  asked: 1 -> 2  in GetState (raft.py:10)"
ONE_PUT = """
import pytest

pytestmark = getattr(pytest.mark, "3A")

def TestPut3A(make_config):
    with make_config(3) as cfg:
        cfg.makeClient(cfg.All()).Put("colour", "red")
"""


def run(lab: Lab, *options: str, source: str = ASKS_TWICE) -> pytest.RunResult:
    lab.solution(changed(INHERITED, methods=COUNTS))
    return lab.run_quick("--raft=raft.py", "--sim", "--seed=1", *options, source=source)


def watched(changes: list[Change], *names: str) -> list[str]:
    return [line.split("  ")[3] for line in Watch(Recording(changes=changes), names).lines()]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("source", "options"),
    [
        (ASKS_TWICE, ""),
        (FAILS, ""),
        (FAILS, "--tb=no"),
        (FAILS, "--no-summary"),
        (ASKS_TWICE, "-n1"),
        (ASKS_TWICE, "--race"),
    ],
    ids=lambda value: {ASKS_TWICE: "passes", FAILS: "fails"}.get(value, value),
)
def test_changes_are_printed_once_with_their_lines(lab: Lab, source: str, options: str) -> None:
    result = run(lab, "--watch", "self.asked", *options.split(), source=source)
    first = "   0.00? s  server 1  asked = 1  in GetState (raft.py:10)"
    result.stdout.fnmatch_lines(["*- watched fields -*", first, SECOND_CHANGE], consecutive=True)
    assert result.stdout.str().count("- watched fields -") == 1
    assert result.ret == (source == FAILS)


@pytest.mark.slow
@pytest.mark.parametrize("source", [ASKS_TWICE, FAILS], ids=["passes", "fails"])
def test_columns_have_the_changes_between_the_events(lab: Lab, source: str, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("COLUMNS", "130")
    result = run(lab, "--watch=asked", "--columns", source=source)
    rows = ["*| *|asked = 1 (raft.py:10) *|", "*| *:CUT OFF *|", "*| *:asked: 1 -> 2 (raft.py:10) *|"]
    result.stdout.fnmatch_lines(["*- what happened -*", *rows])


def test_fields_of_a_service_and_unknown_names(lab: Lab) -> None:
    result = lab.run_quick("--sim", "--seed=1", "--watch", "data,voted_for", source=ONE_PUT)
    result.assert_outcomes(passed=1)
    result.stdout.fnmatch_lines(
        [
            "* s  server ?'s service  data*'colour'*: absent -> 'red'  in * (server.py:*)",
            "this trial has no field voted_for; did you mean votedFor?",
            "the fields of the server are *, currentTerm, *",
        ]
    )


@pytest.mark.release
def test_hunt_shows_the_changes_of_its_shrunk_scenario(lab: Lab) -> None:
    lab.solution(changed(INHERITED, methods="    def GetState(self):\n        self.asked = 7\n        return 1, True"))
    result = lab.run("-m", "2A", "--hunt", "20x", "--seed", "1", "--raft", "raft.py", "--watch", "asked")
    result.stdout.fnmatch_lines(["*- watched fields -*", "* server ?  asked = 7  in GetState (raft.py:10)"])


@pytest.mark.parametrize(
    ("options", "advice"),
    [
        ("--watch=log", "virtual time only: add --sim"),
        ("--watch=log --sim --isolate", "remove --isolate"),
        ("--watch=log --sim --trials=2", "write --trials 1"),
        ("--watch=log[1] --sim", "names of fields without indices, such as votedFor,log.entries, not 'log[1]'"),
    ],
)
def test_wrong_use_says_what_to_write(lab: Lab, options: str, advice: str) -> None:
    result = lab.run_quick(*options.split())
    assert result.ret == pytest.ExitCode.USAGE_ERROR
    assert re.search(f"--watch .*{re.escape(advice)}", result.stderr.str())


@pytest.mark.quick
def test_path_selects_changes_inside_objects_and_of_the_objects_around() -> None:
    def peers(*matches: int) -> dict[int, Object]:
        return {n: Object("Peer", {"match": match, "next": match + 1}) for n, match in enumerate(matches)}

    changes = [
        change(1, "peers", peers(0)),
        change(2, ("peers", Key(0), "next"), 5, 1),
        change(3, ("peers", Key(0), "match"), 4, 0),
        change(4, "peers", peers(4, 7), peers(4, 6)),
        change(5, "log", (entry(3),), (entry(2),), start=5, length=6),
        change(6, ("state", Key("term")), 2, 1),
        change(7, ("state", "vote"), 2, 1),
    ]
    assert watched(changes, "peers.match") == ["peers[0].match = 0", "peers[0].match: 0 -> 4", "peers[1].match: 6 -> 7"]
    assert watched(changes, "log.term", "state.term") == ["log[5].term: 2 -> 3", "state['term']: 1 -> 2"]
    assert watched(changes[1:3], "peers", "peers.next") == ["peers[0].next: 1 -> 5", "peers[0].match: 0 -> 4"]
    assert Watch(Recording(changes=changes), ["Match", "zzz"]).problems() == [
        "this trial has no field Match; did you mean peers.match?",
        "this trial has no field zzz",
        "the fields of the server are log, peers, state",
    ]


@pytest.mark.quick
def test_restart_has_a_line() -> None:
    changes = [change(1, "term", 0), change(2, "term", 3, 0), change(3, "term", 0, incarnation=2)]
    assert watched(changes, "term") == ["term = 0", "term: 0 -> 3", "starts again", "term = 0"]
