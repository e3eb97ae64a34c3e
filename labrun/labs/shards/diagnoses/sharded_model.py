"""The models that the detectors of lab 4 get: the whole trial, and each group of Rafts with its service."""

import ast
import functools
import math
from collections.abc import Iterator, Sequence
from typing import cast

from labrun.labs.raft.apply_channel import receipts_in
from labrun.labs.service.diagnoses.stages import LONG, scene_of_hang
from labrun.labs.service.diagnoses.without_messages import has_stand_ins, latest_election
from labrun.labs.service.diagnoses.wrong_result import WrongResult, wrong_get
from labrun.labs.service.service_model import ServiceIndex, ServiceModel
from labrun.labs.shards.controller_harness.invariants import Violation, violations
from labrun.labs.shards.diagnoses.controller import ControllerIndex, configurations_in, wrong_query
from labrun.labs.shards.ownership import KnownConfiguration, configs_in_replies, configurations
from labwatch.findings.evidence import Evidence
from labwatch.findings.examined_model import Scene
from labwatch.findings.fact import Fact
from labwatch.findings.finding import Finding
from labwatch.findings.obstacles import why_not_reached
from labwatch.grouped_model import GroupedModel
from labwatch.groups import in_group
from labwatch.journal import Sent
from labwatch.source import Line, Source
from labwatch.state.recording import Change, Owner
from labwatch.state.values import Key
from labwatch.trial_model import Call
from shardkv.api import key2shard

LATELY = 5.0  # s before the failure, in which a group that still tries to move a shard has made a Call
INSTANT = 0.001  # s in which a service applies an entry


class GroupModel(ServiceModel):
    """The servers of a controller, or of a group that serves shards."""

    @property
    def name(self) -> str:
        return self.evidence.journal.groups[self.numbers]

    @property
    def serves_shards(self) -> bool:
        return len(self.evidence.journal.groups) > 1 and "controller" not in self.name

    @functools.cached_property
    def service(self) -> ServiceIndex:
        _, controller, *service = self.evidence.source.pieces
        if self.serves_shards:
            return ServiceIndex(self, service[0], "StartServer")
        return ControllerIndex(self, controller, "StartServer")

    @property
    def is_reference(self) -> bool:
        """Whether the group's service is a reference solution beside the user's."""
        return self.evidence.references.issuperset(self.service.source.paths)

    @functools.cached_property
    def down_since(self) -> float | None:
        """The time (s) from which on no majority of the group has run; None if one runs at the end."""
        ends = sorted(max(known.crashes.values()) for server, known in self.servers.items() if self._is_down(server))
        minority = (self.n - 1) // 2
        return ends[minority] if len(ends) > minority else None

    @property
    def last_run(self) -> float:
        """The last time (s) at which a majority of the group ran."""
        return self.end if self.down_since is None else self.down_since

    def _is_down(self, server: int) -> bool:
        return server not in self.live and bool(self.servers[server].crashes)

    @property
    def leader(self) -> int | None:
        """The running server that has lately sent as the leader of the newest term."""
        return self.leader_at(self.end)

    def leader_at(self, time: float) -> int | None:
        """Return the server that ran just before a time (s), and had lately sent as the leader of the newest term."""
        if has_stand_ins(self):
            election = latest_election(self, time)
            return election.server if election and self.instance_at(election.server, time) else None
        lately = [each for each in self.leaderships() if each.first <= time and each.last > time - LONG]
        running = [each for each in lately if self.instance_at(each.server, time)]
        return max(running, key=lambda leadership: leadership.term).server if running else None

    def instance_at(self, server: int, time: float) -> Owner | None:
        """Return the service that ran on a server just before a time (s), if one did."""
        known = self.servers[server]
        incarnation = sum(start.time < time for start in known.starts)
        is_running = incarnation > 0 and known.crashes.get(incarnation, math.inf) >= time
        return Owner("service", server, incarnation) if is_running else None

    def why_not_reached(self, lines: Sequence[Line]) -> Iterator[Fact]:
        """Say what has kept the threads of the group's leader from some lines, in the last seconds in which it ran."""
        if self.state is None:
            return
        end = min(self.state.end, self.last_run)
        leader = self.leader_at(end)
        if leader is not None and (service := self.instance_at(leader, end)):
            yield from why_not_reached(self.state, service, lines, end - min(LATELY, end / 2), end)

    @functools.cached_property
    def _configuration_changes(self) -> list[tuple[int, Change]]:
        """The changes that give a field of the service a configuration, each after its number.

        If the thread that reads applyCh makes such changes, only these count: another thread keeps what it has fetched.
        """
        found = []
        for change in self.state.in_order if self.state else ():
            is_of_field = change.path == change.variable  # and not of a command in a list or a dict
            if change.owner.part != "service" or change.is_initial or not is_of_field:
                continue
            if change.path[-1] == "Num" and type(change.new) is int:
                found.append((change.new, change))
            for path, config in configurations_in(change.path, change.new):
                if path == change.path:
                    found.append((cast(int, config.fields["Num"]), change))
        readers = {receipt.origin.ident for receipt in receipts_in(self.state.recording)} if self.state else set()
        applied = [(number, change) for number, change in found if change.origin.ident in readers]
        return applied or found

    @property
    def applied_configuration(self) -> int | None:
        """The highest number that a server has applied by the end of the recording; None if it shows none."""
        return max((number for number, _ in self._configuration_changes), default=0) or None

    def taking_of(self, number: int, server: int | None = None) -> Change | None:
        """Return the first change with which a server, or any, has stored a configuration or a later one."""
        for stored_number, change in self._configuration_changes:
            if stored_number >= number and server in (None, change.owner.server):
                return change
        return None

    def notes_of_shard(self, number: int, shard: int) -> list[Fact]:
        """Describe what the group's leader has stored under a shard's number when it took a configuration."""
        taking = self.taking_of(number, self.leader_at(self.last_run))
        if self.state is None or taking is None:
            return []
        notes = []
        for change in self.state.changes[taking.owner]:
            is_at_once = change.origin.ident == taking.origin.ident and abs(change.time - taking.time) < INSTANT
            keys = [step.value for step in change.path if isinstance(step, Key)]
            if is_at_once and any(key == shard or (isinstance(key, tuple) and key[-1:] == (shard,)) for key in keys):
                notes.append(self.state.fact(change))
        return notes

    def taking_configurations(self) -> list[Line]:
        """Return the line at which the group has last stored a configuration, or else the one that asks for it."""
        if self._configuration_changes:
            _, change = self._configuration_changes[-1]
            return list(change.origin.stack[:1])
        return self.service.places.polling()

    def with_name(self, finding: Finding) -> Finding:
        """Return a finding that names this group, if the trial has several."""
        return in_group(finding, self.numbers, self.name) if len(self.evidence.journal.groups) > 1 else finding

    def has_saved_too_much(self) -> bool:
        """Whether the test has failed because of the size of this group's log or snapshot."""
        error = self.evidence.error
        is_named = error is not None and error.servers == tuple(self.numbers)
        return is_named and self.evidence.failure in ("log too large", "snapshot too large")


class ShardedModel(GroupedModel[GroupModel]):
    """The model of a finished trial of part 4A or 4B."""

    def model_of_group(self, evidence: Evidence) -> GroupModel:
        return GroupModel(evidence)

    @property
    def source(self) -> Source:
        """All pieces, because Rafts, controllers and services all make Calls."""
        return self.evidence.source

    @property
    def controller(self) -> GroupModel:
        return next(iter(self.of_groups.values()))

    @property
    def shard_groups(self) -> list[GroupModel]:
        return [group for group in self.of_groups.values() if group.serves_shards]

    def lines_that_sent(self, requests: Sequence[Sent]) -> list[Line]:
        """Return the solution's Call of the last recorded request, and its callers, with those in a loop first."""
        recording = self.evidence.recording
        for sent in reversed(requests):
            if recording and (origin := recording.origins.get(sent.number)):
                own = [line for line in origin.stack if line.file not in self.evidence.references]
                return [*own[:1], *sorted(own[1:], key=self._is_in_loop, reverse=True)[:2]]
        return []

    def _is_in_loop(self, line: Line) -> bool:
        statement = self.source.statement(line)
        around = self.source.around(statement) if statement else ()
        return any(isinstance(node, ast.While | ast.For) for node in around)

    @functools.cached_property
    def configurations(self) -> list[KnownConfiguration]:
        replies = configs_in_replies(self.evidence.events, self.controller.numbers)
        return configurations(self.evidence.harness.controller_history, replies)

    @functools.cached_property
    def calls_between_groups(self) -> list[Call]:
        """The Calls from one group that serves shards to another."""
        groups = {server: group for group in self.shard_groups for server in group.numbers}
        between = []
        for call in self.calls.values():
            caller, called = groups.get(call.sent.server), groups.get(call.sent.to)
            if caller and called and caller is not called:
                between.append(call)
        return between

    def group_with(self, server: int) -> GroupModel:
        return self.of_groups[self.group_of(server)]

    @functools.cached_property
    def violation(self) -> Violation | None:
        """The controller's first wrong answer, if the trial has failed with a wrong result."""
        harness = self.evidence.harness
        if self.evidence.failure != "wrong result":
            return None
        if self.shard_groups:  # a controller that moves too many shards gives no Get a wrong result
            reported: Violation | None = harness.violation
            return reported
        return next(violations(harness.controller_history), None)

    @functools.cached_property
    def wrong_result(self) -> WrongResult | None:
        """A Query with a wrong number, or else a Get that a write contradicts."""
        if self.violation:
            service = self.controller.service
            assert isinstance(service, ControllerIndex)
            return wrong_query(service, self.violation, self.evidence.harness.controller_history)
        if self.shard_groups:
            return wrong_get([group.service for group in self.shard_groups])
        return None

    @functools.cached_property
    def scene(self) -> Scene:
        if self.evidence.is_hang and not self.evidence.journal.dropped:
            return scene_of_hang([group.service for group in self.shard_groups or [self.controller]])
        result = self.wrong_result if self.evidence.failure == "wrong result" else None
        if result is None:
            return super().scene
        if self.violation:
            return result.scene
        return result.scene._replace(bystanders=self._bystanders(result))

    def _bystanders(self, result: WrongResult) -> frozenset[int]:
        """Return the servers of the groups that have neither owned the shard of a wrong Get nor given an answer."""
        answers = (result.answer(operation) for operation in (result.read, result.write) if operation)
        involved = {self.name_of_group(answer.server) for answer in answers if answer}
        for _, _, gids in self.configurations:
            if not gids:
                return frozenset()  # any group may have owned the shard in this configuration
            involved.add(f"group {gids[key2shard(result.read.key)]}")
        others = [group for group in self.shard_groups if group.name not in involved]
        return frozenset(server for group in others for server in group.numbers)
