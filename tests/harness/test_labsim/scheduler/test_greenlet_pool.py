"""The pool of greenlets outlives its worlds."""

import subprocess
import sys

import pytest

from labrun import HOME

SCRIPT = """
import sys
from labsim import World
from labsim.scheduler.greenlet_pool import MAX_IDLE

with World("many threads", fresh=[]) as world:
    threading, time = world.import_module("threading"), world.import_module("time")

    def main():
        for _ in range(MAX_IDLE + 10):
            threading.Thread(target=time.sleep, args=(1,)).start()
        time.sleep(2)

    world.run(main)
sys.settrace(lambda *event: None)
World("the next one", fresh=[])
"""


@pytest.mark.quick
def test_surplus_greenlets_end_under_a_tracer_without_a_crash():
    assert subprocess.run([sys.executable, "-c", SCRIPT], cwd=HOME, check=False).returncode == 0
