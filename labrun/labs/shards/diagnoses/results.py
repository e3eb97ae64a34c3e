"""Wrong results that only a sharded service can have, apart from a lost value (see shard_trail)."""

from collections import defaultdict
from collections.abc import Iterator
from dataclasses import replace

from labrpc.harness.wording import joined
from labrun.labs.service.diagnoses.copies import effects_of
from labrun.labs.service.diagnoses.handling import lines_of
from labrun.labs.service.diagnoses.request_numbers import clerk_ids, repeated_with_another_number
from labrun.labs.service.diagnoses.wrong_effects import groups_that_executed, repetition_has_passed
from labrun.labs.service.diagnoses.wrong_result import WrongResult
from labrun.labs.service.service_model import fields_of
from labrun.labs.shards.diagnoses.shard_way import ShardWay, Transfer
from labrun.labs.shards.diagnoses.sharded_model import ShardedModel
from labrun.labs.shards.diagnoses.transfers import source_of
from labwatch.findings.finding import SYMPTOM, Finding, detects
from labwatch.state.recording import Owner
from labwatch.state.values import Key, Object, Value, parts_of


@detects("executed twice", SYMPTOM)
def executed_in_two_groups(trial: ShardedModel) -> Iterator[Finding]:
    """A group has executed a write that had come with the shard already."""
    result = trial.wrong_result
    if result is None or trial.violation or result.write is None or result.harm != "repeated":
        return
    write, until = result.write, result.read.returned
    executing = groups_that_executed(result)
    logs = {group: group.service.applied_entries(write) for group in trial.shard_groups if group.service in executing}
    if len(logs) < 2:
        return
    places = [f"{group.name} (index {joined(entry.index for entry in entries)})" for group, entries in logs.items()]
    observation = f"{write} was executed twice, and is in the logs of {joined(places)}"
    last_group = max(logs, key=lambda group: logs[group][-1].committed)
    service = last_group.service
    yield from repeated_with_another_number(service, write, observation)

    arrivals = [each for each in ShardWay(trial, write.key).transfers(write, until) if each.receiver is last_group]
    server = logs[last_group][-1].took.server
    finding = repetition_has_passed(result, service, server, observation)
    has_clerk = _has_clerk(arrivals[0], result) if arrivals else None
    if has_clerk is False:
        facts = source_of(arrivals[0])
        yield replace(
            finding,
            observation=f"{observation}; {arrivals[0]} without the id of its clerk",
            question="does the duplicate table move with the shard?",
            facts=[*facts, *finding.facts],
            lines=lines_of(facts[:1]),
        )
    installing = [effect.fact for effect in effects_of(service, server, write, until)[:1]]
    question = "does the duplicate table move with the shard, and does the new owner keep all of it?"
    if has_clerk:
        observation += f"; {arrivals[0]} with the id of its clerk"
        question = "does the new owner keep each clerk's highest number in its duplicate table, and check it?"
    yield replace(
        finding,
        observation=observation,
        question=question,
        facts=[*installing, *finding.facts],
        lines=lines_of(installing),
    )


def _has_clerk(transfer: Transfer, result: WrongResult) -> bool | None:
    """Whether a transfer has the id of the write's clerk; None if that is unknown."""
    ids = clerk_ids(result.services[0], result.write)
    fields = fields_of(transfer.data)
    if not ids or any(isinstance(value, bytes) for value in fields.values()):  # the lab cannot read encoded parts
        return None
    return any(clerk in str(fields) for clerk in ids)


@detects("shards not deleted", SYMPTOM)
def saved_too_much(trial: ShardedModel) -> Iterator[Finding]:
    """All groups together have saved more than the test allows."""
    groups = trial.shard_groups
    if trial.evidence.failure != "snapshot too large" or any(group.has_saved_too_much() for group in groups):
        return
    sizes = []
    for group in groups:
        saves = [known.saves[-1] for known in group.servers.values() if known.saves]
        sizes.append(f"{group.name} {sum(each.snapshot for each in saves)} and {sum(each.state for each in saves)}")
    observation = f"the bytes of snapshots and of Raft state are: {'; '.join(sizes)}"
    question = "does the old owner delete a shard when the new one has it?"
    if _has_each_key_once(trial):
        observation += "; each key is in the tables of only one group"
        question = "does a server make a snapshot after it deletes a shard, and keep no copy in another form?"
    yield Finding(observation, question)


def _has_each_key_once(trial: ShardedModel) -> bool:
    """Whether the recording shows each written key in the fields of exactly one group at the end."""
    state = trial.state
    if state is None:
        return False
    holders: dict[Key, set[str]] = defaultdict(set)  # the names of groups
    for group in trial.shard_groups:
        for server, known in group.servers.items():
            fields = state.fields(Owner("service", server, len(known.starts)), state.position_at(state.end))
            for key in _keys_in(Object("", fields)):
                holders[key].add(group.name)
    writes = [operation for operation in trial.evidence.harness.history if operation.kind != "Get"]
    return all(len(holders[Key(write.key)]) == 1 for write in writes)


def _keys_in(value: Value) -> Iterator[Key]:
    """Yield the keys of the dicts in a value, at any depth."""
    for step, part in parts_of(value).items():
        if isinstance(step, Key):
            yield step
        yield from _keys_in(part)
