"""The models that the detectors of lab 4 get: the whole trial, and each group of Rafts with its service."""

from __future__ import annotations

import functools
from collections.abc import Iterator

from labrun.labs.lab3.diagnoses.stages import LONG
from labrun.labs.lab3.service_model import ServiceIndex, ServiceModel
from labwatch.findings.evidence import Evidence
from labwatch.grouped_model import GroupedModel
from labwatch.source import Line, Source
from labwatch.state.values import Object, Path, Value, parts_of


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
        return ServiceIndex(self, service[0] if self.serves_shards else controller, "StartServer")

    @functools.cached_property
    def leader(self) -> int | None:
        """The running server that has lately sent as the leader of the newest term."""
        lately = (each for each in self.leaderships() if each.last > self.end - LONG and each.server in self.live)
        newest = max(lately, key=lambda leadership: leadership.term, default=None)
        return newest.server if newest else None

    def taking_configurations(self) -> list[Line]:
        """The line at which the group has last stored a configuration, or else the one that asks for it."""
        for change in reversed(self.state.in_order if self.state else ()):
            is_configuration = change.path[-1] == "Num" or "Groups" in parts_of(change.new)
            if change.owner.part == "service" and is_configuration and change.path == change.variable:
                return list(change.origin.stack[:1])
        return self.service.places.polling()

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
    def shard_groups(self) -> list[GroupModel]:
        return [group for group in self.of_groups.values() if group.serves_shards]


def configurations_in(path: Path, value: Value, start: int = 0) -> Iterator[tuple[Path, Object]]:
    """Yield each configuration in the value at `path`, whatever its class, with its path. Lists count from `start`."""
    if isinstance(value, Object) and type(value.fields.get("Num")) is int and "Groups" in value.fields:
        yield path, value
    else:
        for step, part in parts_of(value, start).items():
            yield from configurations_in((*path, step), part)
