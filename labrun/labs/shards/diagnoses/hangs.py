"""The stages of an operation in lab 4. The first one that has not happened explains a hang.

Each group's servers work as in lab 3, the newest configuration reaches each group, the shard reaches its owner
(`stopped_shard`), and the clerk asks the owner's leader and accepts its reply.
"""

from collections.abc import Iterator
from dataclasses import replace

from labrpc.harness.wording import counted, joined
from labrun.labs.raft.diagnoses import log_stages
from labrun.labs.service.diagnoses import stages, without_messages
from labrun.labs.shards.diagnoses.shard_way import ShardWay
from labrun.labs.shards.diagnoses.sharded_model import GroupModel, ShardedModel
from labrun.labs.shards.diagnoses.stopped_shard import StoppedShard
from labwatch.findings.finding import CONTEXT, STAGE, Finding, detects, first_missing


@detects("hanging operation", STAGE)
def hanging_operation(trial: ShardedModel) -> Iterator[Finding]:
    if trial.evidence.is_hang:
        yield from _missing_stages(trial, _way_of_key(trial))


@detects("states of the groups", CONTEXT)
def states_of_groups(trial: ShardedModel) -> Iterator[Finding]:
    """List the state of each group when an operation on a key hangs. The report shows this table with any cause."""
    way = _way_of_key(trial) if trial.evidence.is_hang else None
    if way is None:
        return
    rows = [_describe_state(group, way) for group in trial.shard_groups]
    leaders = [group.leader for group in trial.shard_groups if group.leader is not None]
    if len(leaders) == len(rows) > 1 and len({(state, fetched) for _, state, _, fetched in rows}) == 1:
        _, state, _, fetched = rows[0]
        rows = [(f"all groups are {state}, and have {fetched}; servers {joined(leaders)} lead",)]  # leaves more room
    yield Finding(table=rows)


def _describe_state(group: GroupModel, way: ShardWay) -> tuple[str, ...]:
    down = [server for server in group.numbers if server not in group.live]
    if group.down_since is not None:
        state = f"shut down at {group.down_since:.2f} s"
    else:
        state = f"up, but {counted(len(down), 'server')} down: {joined(down)}" if down else "up"
    leader = "no leader" if group.leader is None else f"leader: server {group.leader}"
    newest = max(way.fetched(group), default=0)
    fetched = f"fetched configuration {newest}" if newest else "fetched no configuration"
    return group.name, state, leader, fetched if way.knows_replies else ""


def _way_of_key(trial: ShardedModel) -> ShardWay | None:
    """Return the way of the hanging operation's shard, or None for an operation of the controller."""
    key = getattr(stages.hanging_operation(trial.evidence.harness), "key", None)
    return None if key is None else ShardWay(trial, key)


def _missing_stages(trial: ShardedModel, way: ShardWay | None) -> Iterator[Finding]:
    """`way` is that of the operation's key, or None for an operation of the controller."""
    awaited = trial.controller if way is None else _owner(trial, way)
    groups = sorted(trial.of_groups.values(), key=lambda group: group is not awaited)
    hangs = {group: stages.OpenOperationCalls(group.service) for group in groups}

    def in_its_group(finding: Finding | None, group: GroupModel) -> Iterator[Finding]:
        if finding and finding.observation:
            yield group.with_name(finding)

    for group, hang in hangs.items():
        checks = [stages.raft_works] if group.is_reference else stages.OF_SERVERS
        yield from in_its_group(first_missing(checks, hang), group)
    if awaited is None:
        return

    hang = hangs[awaited]
    if way and not hang.is_kept_from_leader:  # otherwise nothing that the leader does could help this clerk
        of_last_move = [awaited, way.moves[-1].old] if way.moves else [awaited]
        yield from _entries_that_wait({group: hangs[group] for group in of_last_move})
        if any(call.reply is not None for call in hang.calls):
            yield from StoppedShard(trial, way, hang, awaited).findings()
        yield from _entries_that_wait({group: hangs[group] for group in trial.shard_groups})

    of_clerk = first_missing(stages.OF_CLERK, hang)
    if of_clerk and way and not hang.calls:
        of_clerk = _asks_another_group(of_clerk, way, hang)
    yield from in_its_group(of_clerk, awaited)
    yield Finding(facts=hang.facts)


def _entries_that_wait(hangs: dict[GroupModel, stages.OpenOperationCalls]) -> Iterator[Finding]:
    """Yield the groups whose new leader cannot commit. A group that refuses all requests gets no entry from them."""
    for group, hang in hangs.items():
        module = without_messages if without_messages.has_stand_ins(group) else log_stages
        if finding := first_missing([module.has_entry_of_its_term], hang.phase):
            yield group.with_name(replace(finding, places=group.service.places.polling()))


def _asks_another_group(finding: Finding, way: ShardWay, hang: stages.OpenOperationCalls) -> Finding:
    """Ask why a clerk sends nothing to the owner: it lacks the configuration, or it does not use it."""
    senders = {-1 - call.clerk for call in hang.service.calls(hang.operation)}  # as the journal numbers clerks
    newest = max(way.fetched_by(senders), default=0)
    needed = way.moves[-1].number if way.moves else 1
    if newest < needed:
        is_refused = any(call.reply is not None for call in hang.service.calls(hang.operation))
        occasion = "after a refusal" if is_refused else "when no server of a group answers"
        return replace(finding, question=f"does it ask the controller for the newest configuration {occasion}?")
    observation = f"{finding.observation}; the clerk has fetched configuration {newest}"
    return replace(finding, observation=observation, question="does it look up the key's group in that configuration?")


def _owner(trial: ShardedModel, way: ShardWay) -> GroupModel | None:
    """Return the group that has to answer for a shard. The harness may have asked the controller at the failure."""
    hang = trial.evidence.harness.hang
    if hang is None or hang.config is None:
        return way.owner
    return next((group for group in trial.shard_groups if group.numbers == hang.awaited), None)
