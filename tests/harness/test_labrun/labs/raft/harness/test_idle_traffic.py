"""Tests of the limits for the requests of an idle server."""

import pytest

from labrun.labs.raft.harness.idle_traffic import MAX_RATE, PERIOD, IdleTraffic, describe_excess

pytestmark = pytest.mark.quick


@pytest.mark.parametrize("rates", [[61], [60, 60, 60], [200, 20, 200], [20, 30, 40], [20, 23, 25, 28], [5, 20, 20, 20]])
def test_burst_or_steady_rate_is_allowed(rates):
    assert describe_excess(rates) == ""


def test_rate_must_not_stay_above_the_limit():
    assert describe_excess([20, 61, 62]).startswith("62 RPCs a second")


@pytest.mark.parametrize(("rate", "is_too_much"), [(MAX_RATE, False), (MAX_RATE + 1, True)])
def test_server_gets_a_warning_after_its_second_busy_period(rate, is_too_much):
    traffic, warnings = IdleTraffic(away=2), []
    for _ in range(2):
        for _ in range(round(rate * PERIOD)):
            traffic.lets_pass(0, 1)
        traffic.lets_pass(1, 0)
        warnings.append(traffic.end_period())
    assert ["server 0 sent" in warning for warning in warnings] == [False, is_too_much]


def test_rate_must_not_keep_growing():
    assert describe_excess([40, 20, 23, 26, 29]) == "more and more RPCs, from 20 to 29 a second"
