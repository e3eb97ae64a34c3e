"""A group of a service's servers whose Rafts are observed, and may be stand-ins."""

import functools
import random
from collections.abc import Sequence
from typing import Any

import labrpc
from kvraft._harness.service_group import ServiceGroup
from labrpc.harness.instance import Instance
from labrpc.harness.persister import Persister
from labrun.labs.service.harness.cluster import ServiceCluster
from labrun.labs.service.harness.deliveries import Deliveries
from labrun.labs.service.harness.extras import Extras
from labrun.labs.service.harness.observed_raft import ObservedRaftMaker
from labrun.labs.service.harness.stand_in_raft import Entry, StandInGroup
from labrun.labs.service.harness.trial import Clock, ServiceTrial
from raft.api import Raft

__tracebackhide__ = True  # a failure points at the line of the lab test, not in here


class ObservedGroup(ServiceGroup):
    """Gives each server an ObservedRaftMaker, and for a walk a stand-in or a clock of its own."""

    _trial: ServiceTrial
    _cluster: ServiceCluster
    _makers: dict[int, ObservedRaftMaker]  # type: ignore[assignment]  # `_new_maker` makes all of them

    def _prepare(self) -> None:
        super()._prepare()
        self._clocks: dict[int, Clock] = {}  # by index; only for a walk on the solution's own Raft
        self._deliveries = Deliveries()
        self._extras: Extras = self._trial.extras or Extras()
        self._stand_in: StandInGroup | None = None
        if self._trial.uses_stand_in:
            rng = random.Random(f"{self._trial.seed}:stand-in {self.numbers.start}")
            self._stand_in = StandInGroup(self.n, rng, self._report_state, self._report_log, self._extras)
            self._trial.stand_ins[self.numbers] = self._stand_in

    def _report_state(self, i: int, state: tuple[int, bool]) -> None:
        """Tell the observer about a stand-in's new term or role, which no message shows."""
        self._observer.said(self.numbers[i], self._incarnations[i], state)

    def _report_log(self, i: int, base: int, log: Sequence[Entry]) -> None:
        """Tell the observer about a stand-in's log, which the picture shows."""
        self._observer.logged(self.numbers[i], self._incarnations[i], base, log)

    def _new_maker(self, instance: Instance) -> ObservedRaftMaker:
        make = self._trial.in_place_of_base(self._stand_in.Make) if self._stand_in else self._trial.makers["raft"]
        identity = instance.number, instance.incarnation
        return ObservedRaftMaker(
            make, identity, self._observer, extras=self._extras, group=self.numbers.start, deliveries=self._deliveries
        )

    def _make_server(
        self, i: int, instance: Instance, ends: list[labrpc.ClientEnd], persister: Persister
    ) -> list[labrpc.Service]:
        if self._trial.new_clock is None:
            return super()._make_server(i, instance, ends, persister)
        clock = self._clocks[i] = self._trial.new_clock()
        services: list[labrpc.Service] = clock.run(super()._make_server, i, instance, ends, persister)
        for service in services:
            vars(service)["dispatch"] = functools.partial(clock.run, service.dispatch)
        return services

    def _keep_raft(self, i: int, instance: Instance, rf: Raft) -> Raft:
        maker = self._makers[i]
        if not maker.has_made(rf):
            self._trial.note_extra("the service does not get its `rf` from the lab's Make")
        if maker.crasher:
            self._cluster._without_kill.append(maker.crasher)
        with_kill: Any = maker.without_kill or rf
        return super()._keep_raft(i, instance, with_kill)

    def leader_numbers(self) -> list[int]:
        """Return the leader's number in the trial as a list, which is empty without a leader. For `cfg.delays`."""
        leader = self.Leader()
        return [] if leader is None else [self.numbers[leader]]

    def _instance_of(self, i: int) -> tuple[int, int]:
        return self.numbers[i], self._incarnations[i]
