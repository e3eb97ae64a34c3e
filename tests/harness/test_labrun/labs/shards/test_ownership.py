"""Tests of the owners of shards in the picture of part 4B."""

import math
import sys

import pytest

from conftest import Lab
from labrun.labs.shards.ownership import configs_in_replies, configurations
from labrun.labs.shards.shard_tracks import describe_owners
from shardctrler._harness.client import ControllerOperation
from shardctrler.api import Config
from support.pictures import PictureTrial, page_data

pytestmark = pytest.mark.quick

HALVES = [100] * 5 + [101] * 5
MOVES = """
import pytest
pytestmark = getattr(pytest.mark, "4B")

def TestMoves(make_config):
    with make_config(3) as cfg:
        clerk = cfg.makeClient()
        cfg.join(0)
        clerk.Put("b", "1")
        clerk.Put("a", "1")
        cfg.join(1)
        cfg.mck.Move(7, 100)
        cfg.leave(0)
        for key in "abbb":  # the history would show "b", which has more operations
            clerk.check(key, "1")
        cfg.sleep(0.5)
        if HANGS:
            for group in (*cfg.groups, cfg.controller):  # ten seconds of their heartbeats would take long
                for i in group.All():
                    group.ShutdownServer(i)
            clerk.Get("a")
"""


def owners(fake: PictureTrial, history: list[ControllerOperation], row: str) -> list[tuple[float, str]]:
    tracks = describe_owners(configurations(history, configs_in_replies(fake.journal.events, range(3))), None)
    return [(round(time, 1), value) for time, value in next(r for r in tracks["rows"] if r["name"] == row)["values"]]


@pytest.mark.parametrize(
    ("reply", "is_found"),
    [
        ({"Err": "OK", "Leader": 2, "Config": Config(1, HALVES)}, True),
        ({"config_num": 1, "hint": 2, "owners": dict(enumerate(HALVES))}, True),
        ({"result": (1, tuple(HALVES), {})}, True),
        ({"a": 1, "b": 2, "owners": HALVES}, False),
        ({"Config": Config(1, HALVES[:9])}, False),
        ({"Config": b"encoded"}, False),
    ],
)
def test_configuration_is_read_from_any_reply_that_is_clear(reply, is_found):
    fake = PictureTrial()
    fake.now = 2.0
    fake.answers(fake.sends(1, 0, "Ask"), **reply)
    join = ControllerOperation("Join", (), 0, 0.5, 1.0)
    assert owners(fake, [join], "shard 9") == [(0, "no group"), (1.0, "group 101" if is_found else "unknown")]


def test_configuration_begins_when_it_is_first_known_to_exist():
    fake = PictureTrial()
    fake.add_group(3)
    for server, time, number in ((3, 1.0, 4), (0, 2.0, 2), (0, 5.0, 3)):  # server 3 is not the controller's
        fake.now = time
        fake.answers(fake.sends(server + 1, server, "Query"), Config=Config(number, [100 + number] * 10))
    history = [ControllerOperation("Join", (), 0, 0.5, returned) for returned in (4.0, 3.0, math.inf)]
    history.append(ControllerOperation("Query", (1,), 0, 6.0, 7.0, Config(1, [101] * 10)))
    assert owners(fake, history, "configuration") == [(0, "0"), (2, "1"), (2, "2"), (5, "3")]
    assert [owner for _, owner in owners(fake, history, "shard 0")][1:] == ["group 101", "group 102", "group 103"]


@pytest.mark.release
@pytest.mark.parametrize(
    ("options", "hangs"),
    [([], True), pytest.param(["--isolate"], False, marks=pytest.mark.skipif(sys.platform == "win32", reason="forks"))],
)
def test_picture_of_a_trial_has_groups_roles_and_owners(lab: Lab, options, hangs):
    source = f"HANGS = {hangs}\n{MOVES}"
    result = lab.run_quick("--sim", "--seed", 1, "--picture", "--report", "out", *options, source=source)
    result.assert_outcomes(passed=not hangs, failed=hangs)
    data = page_data(next(lab.pytester.path.glob("out/pictures/*.html")).read_text())
    assert [group["name"] for group in data["groups"]] == ["the controller", "group 100", "group 101", "group 102"]
    assert {server // 3 for server, _, _, role, *_ in data["stretches"] if role == "leader"} == {0, 1, 2, 3}
    assert {"client", "between", "repeat"} <= set(data["messages"]["kind"])
    rows = {row["name"]: row for row in data["tracks"]["rows"]}
    assert {name: row["note"] for name, row in rows.items() if row["note"]} == ({"shard 7": "key 'a'"} if hangs else {})
    owners_of_7 = [owner for _, owner in rows["shard 7"]["values"]]
    assert owners_of_7 == ["no group", "group 100", "group 101", "group 100", "group 101"]
