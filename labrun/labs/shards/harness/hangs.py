"""The facts about an operation that does not return: its key's owner, the answers to its clerk, and the threads."""

import math
from collections import Counter, defaultdict
from collections.abc import Iterable, Sequence
from typing import NamedTuple

import labgob
from kvraft._harness.operation import Operation
from labrpc.harness.wording import counted, named_servers, short_repr
from labrun.labs.service.harness.clerk_calls import ClerkCall
from labwatch.declared_fields import as_declared
from labwatch.stacks.thread_report import ThreadSummary
from labwatch.wording import describe_fields
from shardkv._harness.groups import ShardGroup
from shardkv.api import Config, key2shard

__tracebackhide__ = True  # a failure points at the line of the lab test, not in here

RECENT = 5.0  # s; older Calls may stem from an earlier configuration
MAX_ANSWERS = 2  # kinds of answers that are shown for each server


class Hang(NamedTuple):
    """An operation that has not returned."""

    operation: Operation | None  # None for an operation of the controller
    config: Config | None  # the newest one; None if the controller has not told it
    awaited: range  # the servers that have to answer: the key's owner, or else the controller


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
    for group in sorted(groups, key=lambda group: group.gid != owner):
        servers: dict[str, list[int]] = defaultdict(list)  # by their answers
        for number in group.numbers:
            if answers := Counter(_describe_answer(call) for call in recent if call.server == number):
                servers[" and ".join(answer for answer, _ in answers.most_common(MAX_ANSWERS))].append(number)
        down = [number for number, rf in zip(group.numbers, group.rafts, strict=True) if not rf]
        told = [f"{named_servers(numbers)} {answers}" for answers, numbers in servers.items()]
        if count := sum(call.server in group.numbers for call in recent):
            line = (
                f"in the last {RECENT:g} s, the clerk had {counted(count, 'Call')} to {group.name}: {'; '.join(told)}"
            )
        elif group.gid == owner:
            line = f"in the last {RECENT:g} s, the clerk has not called {group.name}"
        else:
            continue
        lines.append(f"{line}; the test has shut down {named_servers(down)}" if down else line)
    return "\n".join(lines)


def _describe_answer(call: ClerkCall) -> str:
    if call.ended == math.inf:
        return f"has not answered since {call.sent:.2f} s"
    if call.reply is None:
        return "gave no reply"
    try:
        fields = labgob.decode_plain(call.reply)
    except labgob.LabgobError:
        fields = None
    if fields and isinstance(fields, dict):
        return f"answered {short_repr(describe_fields(as_declared(fields, call.request.reply_type)), str)}"
    return "sent an empty reply"


def describe_threads(threads: Sequence[ThreadSummary], groups: Sequence[range], hang: Hang | None) -> list[str]:
    """Describe the threads that may matter for a failure, with one line for each place in each group.

    The threads of the servers that have to answer matter, and so do all that hold or need a lock. Other threads are
    left out if each running server of their group has one at the same place, as at the wait of a ticker.
    """
    by_place: dict[tuple[range, str], list[ThreadSummary]] = defaultdict(list)
    lines = []
    for thread in threads:
        if group := next((group for group in groups if thread.server in group), None):
            by_place[group, thread.place].append(thread)
        else:
            lines.append(str(thread))
    awaited, left_out = hang.awaited if hang else None, 0
    for (group, place), there in sorted(by_place.items(), key=lambda pair: (pair[0][0] != awaited, pair[0][0].start)):
        servers = {thread.server for thread in there if thread.server is not None}
        running = {thread.server for thread in threads if thread.server in group}
        if group != awaited and servers == running and not there[0].uses_lock:
            left_out += len(there)
        elif len(there) == 1:
            lines.append(str(there[0]))
        else:
            lines.append(f"{len(there)} threads of {named_servers(servers)}: {place}")
    if left_out:
        lines.append(f"and {counted(left_out, 'more thread')}, at lines where each server of its group waits")
    return lines
