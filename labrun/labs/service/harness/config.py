"""The additions to a Config of one group and its clerks, as in lab 3 and in part 4A."""

import functools

from kvraft._harness.service_config import ServiceConfig
from labrun.labs.service.harness.cluster import RecordedEnd, ServiceCluster
from labrun.labs.service.harness.group import ObservedGroup
from labrun.labs.service.harness.steering import ServiceSteering
from labrun.labs.service.harness.trial import ServiceTrial
from labrun.labs.service.harness.walk import Walk

__tracebackhide__ = True  # a failure points at the line of the lab test, not in here


class OneGroupConfig(ServiceConfig, ObservedGroup, ServiceCluster):
    """A ServiceConfig that a scenario can steer."""

    _end_class = RecordedEnd
    _trial: ServiceTrial

    @functools.cached_property
    def scenario(self) -> ServiceSteering:
        """The waits with which a written scenario of a hunt reaches its situation."""
        return ServiceSteering(self, self.delays, lambda: self.makeClient(self.All()))

    @functools.cached_property
    def walk(self) -> Walk:
        """The steps of a hunt's walks."""
        return Walk(self, self.scenario, [self])
