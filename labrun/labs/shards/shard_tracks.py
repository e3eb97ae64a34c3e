"""The owners and the moves of the shards, for the picture (schema: labwatch.journal)."""

import math
from collections.abc import Sequence
from typing import Any

from labrun.labs.shards.diagnoses.shard_way import ShardWay
from labrun.labs.shards.diagnoses.sharded_model import ShardedModel
from labrun.labs.shards.ownership import KnownConfiguration
from shardkv.api import NShards, key2shard

TITLE = "the owner of each shard in the controller's newest configuration; the shard's data may still be elsewhere"


def describe_shards(trial: ShardedModel, operations: list[dict[str, Any]], suspects: list[int]) -> dict[str, Any]:
    """Give each of the described operations its shard. Return the tracks of the owners, and the shards' moves."""
    keys = {}  # by shard: one of its keys
    for operation in operations:
        if operation["key"] is not None:
            operation["shard"] = key2shard(operation["key"])
            keys[operation["shard"]] = operation["key"]
    key_in_question = operations[suspects[0]]["key"] if suspects else None
    return {
        "tracks": describe_owners(trial.configurations, key_in_question),
        "moves": [move for key in keys.values() for move in _describe_moves(ShardWay(trial, key))],
    }


def describe_owners(configs: Sequence[KnownConfiguration], key: str | None) -> dict[str, Any]:
    """Return a row with the configurations' numbers, and a row for each shard. Mark the shard of the key."""
    rows = [{"name": "configuration", "values": [(time, str(number)) for time, number, _ in configs]}]
    for shard in range(NShards):
        owners = [(time, _name_of(gids[shard]) if gids else "unknown") for time, _, gids in configs]
        note = f"key {key!r}" if key is not None and key2shard(key) == shard else ""
        rows.append({"name": f"shard {shard}", "note": note, "values": owners})
    return {"title": TITLE, "rows": rows}


def _name_of(gid: int) -> str:
    return f"group {gid}" if gid else "no group"


def _describe_moves(way: ShardWay) -> list[dict[str, Any]]:
    """A group may lag behind the configurations. So a move has the Calls until the same two groups have another one."""
    moves = []
    for move in way.moves:
        groups = {move.old, move.new}
        later = (other.time for other in way.moves if other.number > move.number and {other.old, other.new} == groups)
        until = min(later, default=math.inf)
        between = way.calls_of(*groups, since=move.time)
        calls = [call.sent.call for call in between if call.sent.time < until and way.is_about_shard(call)]
        takings = []
        for group in (move.old, move.new):
            if (change := group.taking_of(move.number)) and change is not group.taking_of(move.number + 1):
                server = change.owner.server
                text = f"{group.name} takes configuration {move.number}, first on server {server}"
                takings.append((change.time, server, text))
        moves.append({"shard": move.shard, "t": move.time, "text": str(move), "calls": calls, "takings": takings})
    return moves
