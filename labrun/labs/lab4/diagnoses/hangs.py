"""The stages of an operation in lab 4. The first one that has not happened explains a hang.

Each group's servers work as in lab 3, the newest configuration reaches each group, the shard reaches its owner
(`stopped_shard`), and the clerk asks the owner's leader and accepts its reply.
"""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import replace

from labrun.labs.lab2.diagnoses import log_stages
from labrun.labs.lab3.diagnoses import stages, without_messages
from labrun.labs.lab4.diagnoses.shard_way import ShardWay
from labrun.labs.lab4.diagnoses.sharded_model import GroupModel, ShardedModel
from labrun.labs.lab4.diagnoses.stopped_shard import StoppedShard, describe_call, last_telling_call
from labwatch.findings.fact import Fact
from labwatch.findings.finding import STAGE, Finding, detects, first_missing


@detects("hanging operation", STAGE)
def hanging_operation(trial: ShardedModel) -> Iterator[Finding]:
    if not trial.evidence.is_hang:
        return
    operation = stages.hanging_operation(trial.evidence.harness)
    key = getattr(operation, "key", None)
    way = None if key is None else ShardWay(trial, key)
    for finding in _missing_stages(trial, way):
        yield _with_last_call(finding, trial, way) if way else finding


def _missing_stages(trial: ShardedModel, way: ShardWay | None) -> Iterator[Finding]:
    """`way` is that of the operation's key, or None for an operation of the controller."""
    awaited = trial.controller if way is None else _owner(trial, way)
    groups = sorted(trial.of_groups.values(), key=lambda group: group is not awaited)
    hangs = {group: stages.Hang(group.service) for group in groups}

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
        for group in trial.shard_groups:  # a group that refuses all requests gets no new entry from them
            module = without_messages if without_messages.has_stand_ins(group) else log_stages
            if finding := first_missing([module.has_entry_of_its_term], hangs[group].phase):
                yield from in_its_group(replace(finding, places=group.service.places.polling()), group)
        if any(call.reply is not None for call in hang.calls):
            yield from StoppedShard(trial, way, hang, awaited).findings()

    of_clerk = first_missing(stages.OF_CLERK, hang)
    if of_clerk and way and not hang.calls:
        of_clerk = _asks_another_group(of_clerk, way, hang)
    yield from in_its_group(of_clerk, awaited)
    yield Finding(facts=hang.facts)


def _asks_another_group(finding: Finding, way: ShardWay, hang: stages.Hang) -> Finding:
    """Ask why a clerk sends nothing to the owner: it lacks the configuration, or it does not use it."""
    senders = {-1 - call.clerk for call in hang.service.calls(hang.operation)}  # as the journal numbers clerks
    newest = max(way.fetched_by(senders), default=0)
    needed = way.moves[-1].number if way.moves else 1
    if newest < needed:
        return replace(finding, question="does it ask the controller for the newest configuration after a refusal?")
    observation = f"{finding.observation}; the clerk has fetched configuration {newest}"
    return replace(finding, observation=observation, question="does it look up the key's group in that configuration?")


def _owner(trial: ShardedModel, way: ShardWay) -> GroupModel | None:
    """Return the group that has to answer for a shard. The harness may have asked the controller at the failure."""
    hang = trial.evidence.harness.hang
    if hang is None or hang.config is None:
        return way.owner
    return next((group for group in trial.shard_groups if group.numbers == hang.awaited), None)


def _with_last_call(finding: Finding, trial: ShardedModel, way: ShardWay) -> Finding:
    """Add the last Call between the groups as a fact, which shows whether their transfers go on."""
    calls = way.calls_of()
    if not calls:
        return finding
    call = last_telling_call(trial, calls)
    last_call = Fact(call.sent.time, None, f"the last Call between the groups: {describe_call(trial, call)}")
    return replace(finding, facts=[*finding.facts, last_call], times=finding.period or ())
