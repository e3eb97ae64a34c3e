"""In virtual time, clients work in bursts, and their messages are as quick as on real threads."""

import itertools

import pytest

from labrun.run.trial_settings import TrialSettings
from support.solutions import solutions
from support.virtual_trials import run_or_raise

pytestmark = pytest.mark.quick

TEN_CLIENTS = """
import threading

def TestTenClients3A(make_config):
    with make_config(3) as cfg:
        cfg.checkOneLeader()
        clients = [cfg.makeClient(cfg.All(), number) for number in range(10)]
        counts, done, cfg.clients = [0] * 10, threading.Event(), 10
        threads = [cfg.spawn("worker", cfg.use_random_keys, client, counts, done) for client in clients]
        cfg.sleep(2)
        done.set()
        for thread, client in zip(threads, clients):
            cfg.join(thread, client)
"""


def test_operations_are_few_and_quick_and_overlap(tmp_path):
    (tmp_path / "test_it.py").write_text(TEN_CLIENTS)
    settings = TrialSettings(solutions(service="kvraft"), tmp_path / "test_it.py", "TestTenClients3A", 1)
    history = run_or_raise(settings).trial.history
    assert 100 < len(history) < 400
    assert max(operation.returned - operation.called for operation in history) < 0.05
    assert sum(second.called < first.returned for first, second in itertools.pairwise(history)) > 0.8 * len(history)
