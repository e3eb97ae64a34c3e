"""The judge's clock notices a machine that pauses it in the middle of its work."""

from types import SimpleNamespace
from unittest.mock import MagicMock

import pytest

from labrun.run.isolated.judge import real_clock

pytestmark = pytest.mark.quick


@pytest.mark.parametrize(("computed", "standstills"), [(0.5, [(0.5, 2.0)]), (2.0, [])], ids=["starved", "hard work"])
def test_time_without_the_processor_is_a_standstill(monkeypatch, computed, standstills):
    time = SimpleNamespace(monotonic_ns=lambda: 0, process_time=lambda: 0.0)
    monkeypatch.setattr(real_clock, "time", time)
    clock = real_clock.RealClock(MagicMock(now=lambda: 0), MagicMock())
    time.monotonic_ns, time.process_time = lambda: 2 * 10**9, lambda: computed
    clock._note_slow_work()
    assert clock.standstills == standstills
