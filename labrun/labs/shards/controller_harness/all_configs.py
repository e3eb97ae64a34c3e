"""Check the history of a controller against all its configurations."""

from collections.abc import Sequence
from typing import cast

from labrun.labs.service.harness.trial import ServiceTrial
from labrun.labs.shards.controller_harness.invariants import violations
from shardctrler._harness.client import ControllerClient

__tracebackhide__ = True  # a failure points at the line of the lab test, not in here


def check_all_configs(client: ControllerClient) -> range:
    """Ask for all configurations, check the controller's history, and return their numbers."""
    numbers = range(client.Query(-1).Num + 1)
    check_configs(client, [])  # a wrong number may be huge
    check_configs(client, numbers)
    return numbers


def check_configs(client: ControllerClient, numbers: Sequence[int]) -> None:
    """Ask for some configurations, and fail the test if the controller's history violates an invariant."""
    for num in numbers:
        client.Query(num)
    if violation := next(violations(client.history), None):
        cast(ServiceTrial, client.cfg._trial).violation = violation
        client.cfg.fail(violation.message, f"{violation.facts}; checked", kind="wrong result")
