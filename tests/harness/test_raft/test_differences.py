"""Tests of raft._harness.differences and labwatch.views.trial_log, which let a failure fit on a screen."""

import pytest

from labrpc.harness.trial import LogLine
from labwatch.views.trial_log import MAX_LINES, shorten_log
from raft._harness.differences import around_difference, around_index, describe_applied, describe_states

pytestmark = pytest.mark.quick


def test_log_is_shown_around_an_index() -> None:
    log = {index: 10 * index for index in range(1, 100)}
    assert around_index(log, 50) == f"..., {', '.join(f'entry {index} = {index}0' for index in range(47, 54))}, ..."
    assert around_index({1: "a", 2: "b"}, 2) == "entry 1 = 'a', entry 2 = 'b'"


def test_servers_with_equal_commands_are_named_together_and_long_commands_are_shortened() -> None:
    long = f"'{'x' * 20}... of 5000 characters'"
    described = describe_applied({0: "x" * 5000, 1: 7, 2: 7}, 3)
    assert described == f"at index 3, server 0 had applied {long} and servers 1 and 2 had applied 7"
    assert describe_applied({}, 3) == "at index 3, no server had applied a command"


def test_servers_with_equal_states_are_named_together() -> None:
    states = {0: (2, False), 1: (2, True), 2: (2, False)}
    assert describe_states(states) == "servers 0 and 2 in term 2; server 1 as leader of term 2"


def test_texts_are_shown_around_their_first_difference() -> None:
    same = "a" * 1000
    assert around_difference(f"{same}X{same}", same) == (f"...{'a' * 40}X{'a' * 39}...", f"...{'a' * 40}")
    assert around_difference("ab", "ac") == ("ab", "ac")


def log(*steps: tuple) -> list[LogLine]:
    return [LogLine(*step) for step in steps]


def test_short_log_loses_only_the_setup_and_the_failure() -> None:
    lines = log((0, "start 0", "start", 0), (0, "begin", "begin"), *[(1, "one(7)")] * 5, (2, "FAILED x", "failure"))
    assert shorten_log(lines) == lines[2:-1]


def test_long_log_merges_servers_and_agreements() -> None:
    agreements = [(2 + index, f"one({index})", "agreement") for index in range(50)]
    lines = log(*[(i // 2, f"crash {i}", "crash", i) for i in range(3)], *agreements, (60, "FAILED x", "failure"))
    assert [line[12:] for line in shorten_log(lines)] == [
        "crash 0, 1",
        "crash 2",
        "one(0)",
        "(48 more agreements)",
        "one(49)",
    ]


def test_long_log_keeps_the_steps_before_the_first_failure() -> None:
    steps = [(time, f"{'connect' if time % 2 else 'disconnect'} {time % 5}") for time in range(170)]
    failures = [(170, f"FAILED in the background: {n}", "failure") for n in range(30)]
    lines = log(*steps, *failures, (171, "the test ends here: LabFailure"))
    short = shorten_log(lines)
    assert short[0].strip() == "(165 earlier lines; --columns and --picture show these steps)"
    assert short[1:] == lines[171 - MAX_LINES : 170]
