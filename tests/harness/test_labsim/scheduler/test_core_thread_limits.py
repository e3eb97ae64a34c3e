"""A loop that starts threads for ever ends its world, and a program that starts many with pauses does not."""

import pytest

from labsim import World
from labsim.errors import Spin
from labsim.scheduler import core

pytestmark = pytest.mark.quick


@pytest.fixture(autouse=True)
def _low_limits(monkeypatch):
    monkeypatch.setattr(core, "MAX_THREADS", 50)
    monkeypatch.setattr(core, "MAX_STARTS", 100)


def start_threads(count, lifetime, pause):
    with World(1, fresh=[]) as world:
        threading, time = world.import_module("threading"), world.import_module("time")

        def program():
            for _ in range(count):
                threading.Thread(target=time.sleep, args=(lifetime,), daemon=True).start()
                time.sleep(pause)
            return count

        return world.run(program)


@pytest.mark.parametrize(("count", "lifetime", "pause"), [(49, 100, 0), (100, 0, 0), (1000, 0, 0.01)])
def test_threads_within_the_limits(count, lifetime, pause):
    assert start_threads(count, lifetime, pause) == count


@pytest.mark.parametrize(("lifetime", "limit"), [(100, "50 threads at once"), (0, "100 threads without a pause")])
def test_loop_of_threads_is_reported_with_its_line(lifetime, limit):
    with pytest.raises(Spin, match=rf"thread_limits\.py:\d+ .*past the limit of {limit}\n +threading\.Thread"):
        start_threads(1000, lifetime, 0)
