"""The clients' operations and the shards' moves, with the messages and marks that make up their ways."""

from collections.abc import Iterable
from typing import Any

from labwatch.picture.data import MAX_TEXT, PictureData
from labwatch.picture.header import from_header
from labwatch.wording import shown


def operations_data(trial: PictureData) -> dict[str, Any]:
    """Return the data for operations.js. An operation that has ended before the picture begins is left out."""
    head = trial.head
    positions = {number: position for position, number in enumerate(trial.narration.calls)}

    def messages_of(calls: Iterable[int]) -> list[int]:
        return [positions[call] for call in calls if call in positions]

    operations: list[dict[str, Any]] = []
    suspects = {}
    for number, operation in enumerate(head.operations):
        if number in head.suspects:
            suspects[number] = len(operations)
        elif operation.returned is not None and from_header(operation.returned) < trial.begin:
            continue
        operations.append(
            {
                "client": operation.client,
                "kind": shown(operation.kind, MAX_TEXT),
                "key": operation.key,
                "value": shown(operation.value, MAX_TEXT),
                "called": from_header(operation.called),
                "returned": from_header(operation.returned),
                "calls": messages_of(operation.calls),
                "is_echo": bool(operation.echoes) and operation.echoes == operation.calls,
                "entries": list(filter(None, map(trial.entry_of, operation.starts))),
                "shard": operation.shard,
            }
        )
    moves = []
    for move in head.moves:
        takings = [{"time": from_header(time), "server": server, "text": text} for time, server, text in move.takings]
        about = {"shard": move.shard, "time": from_header(move.t), "text": move.text}
        moves.append(about | {"calls": messages_of(move.calls), "takings": takings})
    return {"operations": operations, "suspects": [suspects[i] for i in head.suspects if i in suspects], "moves": moves}
