"""Tests that private names and misuse of `threading` have the same results in a world as on real threads."""

import json
import subprocess
import sys
from pathlib import Path

import pytest

from labsim import World
from test_labsim.modules import threading_snippets

pytestmark = pytest.mark.quick

FILE = Path(threading_snippets.__file__)


@pytest.mark.parametrize("snippet", threading_snippets.SNIPPETS)
def test_snippet_has_the_same_result(snippet):
    with World("snippet", fresh=[], limit=5) as world:
        simulated = world.run(world.load("snippets", FILE).run_snippet, snippet)
    assert simulated == threading_snippets.run_snippet(snippet)


def test_condition_checks_its_plain_lock_without_a_scheduling_point():
    """One more point would give every seed another run."""
    with World("condition", fresh=[]) as world:
        threading = world.import_module("threading")
        condition = threading.Condition(threading.Lock())
        world.run(condition.acquire)
        before = world.events
        world.run(condition.notify_all)
        assert world.events == before


@pytest.mark.release
def test_subclass_of_thread_may_shadow_each_private_name_with_the_same_result():
    real = subprocess.run([sys.executable, FILE], capture_output=True, text=True, check=True).stdout
    with World("subclasses", fresh=[]) as world:
        simulated = world.run(world.load("snippets", FILE).use_all_subclasses, threading_snippets.private_names())
    assert simulated == json.loads(real)
