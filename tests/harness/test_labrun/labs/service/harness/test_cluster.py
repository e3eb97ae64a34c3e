"""The checks of a service's open operations and saved states, with scripted servers and a clock that counts seconds."""

import pytest

from kvraft._harness.operation import Operation
from labrun.labs.kv.harness.config import Trial
from support.scripted_servers import MAKERS, Clock, raises, save

pytestmark = pytest.mark.quick


@pytest.fixture
def cfg(request):
    cfg = Trial(MAKERS, "seed", print).make_config(3, maxraftstate=getattr(request, "param", 10))
    yield cfg
    cfg.cleanup()


@pytest.fixture(autouse=True)
def clock(cfg):
    return Clock(cfg)


# --- open operations ---


@pytest.fixture
def waiting_client(cfg, clock):
    cfg.makeClient([])  # one without an operation
    client = cfg.makeClient([], number=4)
    client.call = Operation("Get", "a", "", 4, called=0)
    clock.now = 50
    return client


@pytest.mark.parametrize("next_call", [None, Operation("Get", "b", "", 4, called=71)])
def test_open_operation_has_twenty_seconds_from_the_check(cfg, clock, waiting_client, next_call):
    clock.at(71, setattr, waiting_client, "call", next_call)
    cfg.check_answers()
    assert clock.now == 71


def test_open_operation_that_takes_longer_fails(cfg, clock, waiting_client):
    with raises(r"Get\('a'\) has not returned: client 4 has reached a connected majority for 20 s") as failure:
        cfg.check_answers()
    assert (clock.now, failure.value.cause) == (71, "duty")
    assert (cfg._trial.hanging, cfg._trial.stuck_since) == (waiting_client.call, 50)


# --- saved states ---


@pytest.mark.parametrize(("cfg", "limit"), [(10, 80), (0, 0)], indirect=["cfg"])
def test_majority_has_five_seconds_to_save_at_most_eight_times_maxraftstate(cfg, clock, limit):
    save(cfg, 0, state=1000, snapshot=1000)
    save(cfg, 1, state=limit + 1)
    clock.at(6, save, cfg, 1, limit)
    cfg.check_sizes()
    save(cfg, 2, state=limit + 1)
    with raises(rf"logs were not trimmed \({limit + 1} > 8\*{limit // 8}\)"):
        cfg.check_sizes()
    assert clock.now == 12


@pytest.mark.parametrize("cfg", [-1], indirect=True)
def test_without_maxraftstate_servers_may_save_any_log_but_no_snapshot(cfg):
    for server in range(3):
        save(cfg, server, state=1000)
    cfg.check_sizes()
    save(cfg, 1, snapshot=1)
    with raises("maxraftstate is -1, but snapshot is non-empty!"):
        cfg.check_sizes()
