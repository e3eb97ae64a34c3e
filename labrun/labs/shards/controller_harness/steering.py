"""`cfg.scenario` in part 4A (see labrun.labs.service.harness.steering)."""

from collections.abc import Sequence

from labrun.labs.service.harness.steering import ServiceSteering
from labrun.labs.shards.controller_harness.all_configs import check_all_configs
from shardctrler._harness.client import FIRST_GID

__tracebackhide__ = True


class ControllerSteering(ServiceSteering):
    """Steers the servers of a controller, and their clerks."""

    def one_group(self) -> range:
        """Let a first group join, so that clients can move shards. Return the controller's servers."""
        self.new_client().Join({FIRST_GID: ["first"]})
        return super().one_group()

    def _read_and_check(self, keys: Sequence[str]) -> None:
        """Ask for all configurations with a new clerk, and check them against the history."""
        check_all_configs(self.new_client())
