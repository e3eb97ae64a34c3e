"""The configurations that a trial has had, each with the owner of each shard.

The harness sees when a Join, Leave or Move returns, but only the controller knows the new configuration. A Query for
a report would change the trial. So the configurations come from the Queries that the trial has made anyway: from
the results of the test's own, and from the controller's replies to all others, whatever their methods are called.
A configuration that is in none of these has no gids.
"""

import math
from collections.abc import Iterator, Sequence
from typing import Any

import labgob
from labwatch import journal as j
from shardkv.api import NShards
lazy from shardctrler._harness.client import ControllerOperation

MAX_DEPTH = 3  # of a configuration within a reply

# A time (s) at which a configuration existed, its number, and its gids
KnownConfiguration = tuple[float, int, Sequence[int]]


def configurations(
    history: Sequence[ControllerOperation], replies: Iterator[KnownConfiguration]
) -> list[KnownConfiguration]:
    """Return the configurations in order, each with the first time at which it is known to exist, and gids or ()."""
    changes = sorted(operation.returned for operation in history if operation.kind != "Query")
    known: list[KnownConfiguration] = [(0.0, 0, [0] * NShards), *replies]
    known += [(query.returned, query.result.Num, query.result.Shards) for query in history if query.result]
    known += [(time, number, ()) for number, time in enumerate(changes, 1) if time < math.inf]
    found: dict[int, tuple[float, Sequence[int]]] = {}
    for time, number, gids in sorted(known, key=lambda config: config[0]):
        first_time, first_gids = found.get(number, (time, ()))
        found[number] = first_time, first_gids or gids
    configs: list[KnownConfiguration] = []
    next_time = math.inf
    for number, (time, gids) in sorted(found.items(), reverse=True):
        next_time = min(time, next_time)
        configs.append((next_time, number, gids))
    return configs[::-1]


def configs_in_replies(events: Sequence[j.Event], controller: range) -> Iterator[KnownConfiguration]:
    """Yield the configurations in the replies of the controller's servers."""
    seen = set()
    for event in j.before_clean_up(events):
        if type(event) is j.Ended and event.server in controller and event.reply and event.reply not in seen:
            seen.add(event.reply)
            try:
                reply = labgob.decode_plain(event.reply)
            except labgob.LabgobError:
                continue
            yield from ((event.time, number, gids) for number, gids in _find_configs(reply, MAX_DEPTH))


def _find_configs(value: Any, depth: int) -> Iterator[tuple[int, Sequence[int]]]:
    """Yield the number and the gids of each part of a reply that has a gid for each shard beside a number.

    The number is the field with "num" in its name, or else the only integer.
    """
    if depth == 0 or not isinstance(value, (dict, list, tuple)):
        return
    fields = value if isinstance(value, dict) else dict(enumerate(value))
    integers = {str(name): part for name, part in fields.items() if type(part) is int}
    numbers = [part for name, part in integers.items() if "num" in name.lower()] or list(integers.values())
    for part in fields.values():
        if not _has_gids(part):
            yield from _find_configs(part, depth - 1)
        elif len(numbers) == 1 and numbers[0] > 0:
            yield numbers[0], [part[shard] for shard in range(NShards)]


def _has_gids(value: Any) -> bool:
    """Whether the value is a list with an integer for each shard, or such a dict."""
    if isinstance(value, dict) and value.keys() == set(range(NShards)):
        value = list(value.values())
    return isinstance(value, (list, tuple)) and len(value) == NShards and all(type(gid) is int for gid in value)
