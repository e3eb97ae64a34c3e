"""The facts about an operation that does not return: where its key should be, and what the clerk was told there."""

from __future__ import annotations

import math
from collections import Counter
from collections.abc import Iterable, Sequence

import labgob
from kvraft._harness.clerk_calls import ClerkCall
from kvraft._harness.operation import Operation
from labrpc.harness.wording import counted, describe_fields, short_text
from shardkv._harness.groups import ShardGroup
from shardkv.api import Config, key2shard

__tracebackhide__ = True  # a failure points at the line of the lab test, not in here

RECENT = 5.0  # s; older Calls may stem from an earlier configuration
MAX_ANSWERS = 2  # kinds of answers that are shown for each server


def describe_hang(
    operation: Operation, config: Config | None, groups: Sequence[ShardGroup], calls: Iterable[ClerkCall], now: float
) -> str:
    """Describe the shard of an operation, its owner, and the recent answers of all groups that the clerk has asked.

    `config` is the newest configuration, or None if the controller has not told it.
    """
    shard = key2shard(operation.key)
    owner = config.Shards[shard] if config else None
    if config is None:
        lines = [f"the key is in shard {shard}, and the controller does not answer a Query"]
    else:
        who = f"group {owner}" if owner in config.Groups else "no group"
        lines = [f"the key is in shard {shard}, which {who} owns in the newest configuration, number {config.Num}"]
    recent = [call for call in calls if call.operation is operation and call.ended > now - RECENT]
    for group in groups:
        answers = [text for i in group.All() if (text := _describe_answers(group, i, recent))]
        if answers:
            lines.append(f"in the last {RECENT:g} s, the clerk asked {group.name}: {'; '.join(answers)}")
        elif group.gid == owner:
            lines.append(f"in the last {RECENT:g} s, the clerk has not asked {group.name}")
    return "\n".join(lines)


def _describe_answers(group: ShardGroup, i: int, calls: Iterable[ClerkCall]) -> str:
    """Describe what server i has answered to these Calls. "" if none went to it."""
    number = group.numbers[i]
    answers = Counter(_describe_answer(call) for call in calls if call.server == number)
    if not answers:
        return ""
    if not group.rafts[i]:
        return f"server {number} is down"
    told = " and ".join(f"{answer} ({counted(count, 'Call')})" for answer, count in answers.most_common(MAX_ANSWERS))
    return f"server {number} {told}"


def _describe_answer(call: ClerkCall) -> str:
    if call.ended == math.inf:
        return f"has not answered since {call.sent:.2f} s"
    if call.reply is None:
        return "was not reached"
    try:
        fields = labgob.decode_plain(call.reply)
    except labgob.LabgobError:
        fields = None
    return (
        f"answered {short_text(describe_fields(fields))}"
        if fields and isinstance(fields, dict)
        else "sent an empty reply"
    )
