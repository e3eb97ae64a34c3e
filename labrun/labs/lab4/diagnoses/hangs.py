"""The stages of an operation in lab 4. The first one that has not happened explains a hang.

Each group's servers work as in lab 3, the newest configuration reaches each group, the shard reaches its owner, and the
clerk asks the owner's leader and accepts its reply.

The failure's message already has the key's owner and its answers (shardkv/_harness/hangs.py).
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator
from dataclasses import replace
from itertools import chain, islice
from typing import TYPE_CHECKING, cast

from labrpc.harness.wording import counted, joined, time_of
from labrun.labs.lab2.diagnoses.log_stages import has_entry_of_its_term
from labrun.labs.lab3.diagnoses import stages
from labrun.labs.lab3.diagnoses.operations import last_decisions
from labrun.labs.lab4.diagnoses.sharded_trial import GroupTrial, ShardedTrial, configurations_in
from labrun.labs.lab4.ownership import configs_in_replies
from labwatch.findings.fact import Fact
from labwatch.findings.finding import STALL, Finding, detects, first_missing
from labwatch.findings.state_index import StateIndex, quote_request, quote_sent
from labwatch.groups import in_group
from labwatch.state.recording import Owner
from labwatch.state.values import Object, path_text
from labwatch.trial_model import Call
from labwatch.views.narrator import fields_of_reply

if TYPE_CHECKING:
    from shardkv._harness.hangs import Hang

LATELY = 5.0  # s before the failure, in which a group that still tries to move a shard has made a Call
MAX_LINKS = 3  # pairs of groups whose Calls are described


@detects("hanging operation", STALL)
def hanging_operation(trial: ShardedTrial) -> Iterator[Finding]:
    if not trial.evidence.is_hang:
        return
    hang: Hang | None = getattr(trial.evidence.harness, "hang", None)  # part 4A has none
    groups = sorted(trial.of_groups.values(), key=lambda group: hang is None or group.numbers != hang.awaited)
    views = {group: stages.Hang(group.service) for group in groups}

    def missing_in(group: GroupTrial, found: Finding | None) -> Iterator[Finding]:
        if found and found.observation:
            yield in_group(found, group.numbers, group.name) if len(groups) > 1 else found

    for group, view in views.items():
        yield from missing_in(group, first_missing(stages.OF_SERVERS, view))
    if hang and hang.config:
        serving = [group for group in groups if group.serves_shards]
        for group in serving:  # a group that refuses all requests gets no new entry from them
            yield from missing_in(group, first_missing([has_entry_of_its_term], views[group].phase))
        yield from _shard_has_not_arrived(trial, serving, hang.config.Num, views[groups[0]])
    of_clerk = first_missing(stages.OF_CLERK, views[groups[0]])
    if of_clerk and groups[0].serves_shards and not views[groups[0]].calls:
        of_clerk = replace(
            of_clerk, question="does it ask the controller for the newest configuration after a refusal?"
        )
    yield from missing_in(groups[0], of_clerk)


def _shard_has_not_arrived(
    trial: ShardedTrial, groups: list[GroupTrial], newest: int, of_owner: stages.Hang
) -> Iterator[Finding]:
    """A group has not got the newest configuration, or the groups still try to move a shard, or never have."""
    links = _calls_between_groups(trial)
    current = [calls for calls in links if (calls[-1].returned or trial.end) > trial.end - LATELY][:MAX_LINKS]
    fetched = {group: _newest_fetched(trial, group) for group in groups if group.leader is not None}
    behind = [f"{group.name} last fetched number {number}" for group, number in fetched.items() if number < newest]
    said = [f"the newest configuration is {newest}, but {joined(behind)}"] if behind else []
    if current:
        said.append(f"the groups still call each other: {'; '.join(_describe_link(trial, calls) for calls in current)}")
    elif behind and links:
        said.append(f"the last Call between groups: {_describe_link(trial, links[0][-1:])}")
    elif not links and not behind and newest > 1 and of_owner.to_leader:
        said.append(f"the controller has sent configuration {newest} to all groups, and no group has called another")
    facts: list[Fact] = []
    if state := trial.state:  # each group's first fact comes first, and its second one last
        of_groups = [_configuration_of(state, group, newest) for group in groups]
        facts += chain(
            *(islice(each, 1) for each in of_groups),
            *(islice(last_decisions(state, call), 1) for call in of_owner.to_leader[-1:]),
            *(_decision_of_handler(state, _most_telling(trial, calls)) for calls in current),
            *(islice(each, 1) for each in of_groups),
        )
    if said:
        places = [] if current else groups[0].service.places.readers("Query")[:1]
        yield Finding("; ".join(said), places=places, facts=facts)
    of_owner.facts = [*of_owner.facts, *facts]


def _newest_fetched(trial: ShardedTrial, group: GroupTrial) -> int:
    """The number of the newest configuration in the controller's replies to a group's servers."""
    replies = [call.ended for call in trial.calls.values() if call.ended and call.sent.server in group.numbers]
    return max((number for _, number, _ in configs_in_replies(replies, next(iter(trial.of_groups)))), default=0)


def _calls_between_groups(trial: ShardedTrial) -> list[list[Call]]:
    """The Calls of each method from one group for shards to another. The list with the last Call comes first."""
    serving = {server for group in trial.shard_groups for server in group.numbers}
    links: dict[object, list[Call]] = defaultdict(list)
    for call in trial.calls.values():
        sent = call.sent
        if {sent.server, sent.to} <= serving and sent.to not in trial.group_of(sent.server):
            links[trial.group_of(sent.server), trial.group_of(sent.to), sent.request.method].append(call)
    return sorted(links.values(), key=lambda calls: -calls[-1].sent.number)


def _most_telling(trial: ShardedTrial, calls: list[Call]) -> Call:
    """The last Call, or a recent one that the receiver's leader has answered: a follower only says that it follows."""
    leader = trial.of_groups[trial.group_of(calls[-1].sent.to)].leader
    recent = (call for call in reversed(calls) if call.sent.time > trial.end - LATELY)
    return next((call for call in recent if call.sent.to == leader and call.delivered), calls[-1])


def _describe_link(trial: ShardedTrial, calls: list[Call]) -> str:
    call = _most_telling(trial, calls)
    sent = call.sent
    if call.delivered:
        result = f"answered {fields_of_reply(call)}"
    else:
        result = "gave no reply" if call.lost else "has not answered"
    count = sum(other.sent.time > trial.end - LATELY for other in calls)
    again = f" ({counted(count, 'such Call')} in the last {LATELY:g} s)" if count > 1 else ""
    return (
        f"{trial.name_of_group(sent.server)} sent {quote_sent(sent)} to {trial.name_of_group(sent.to)} at "
        f"{time_of(sent)}{again}, and server {sent.to} {result}"
    )


def _decision_of_handler(state: StateIndex[Call], call: Call) -> Iterator[Fact]:
    if call.began and (origin := state.recording.origins.get(call.began.number)):
        decisions = state.decisions[Owner("service", call.began.server, call.began.incarnation)]
        until = call.ended.number if call.ended else float("inf")
        own = [d for d in decisions if d.ident == origin.ident and call.began.number <= d.event < until]
        if own:
            yield state.decided(own[-1], f"got {quote_request(call)}; ")


def _configuration_of(state: StateIndex[Call], group: GroupTrial, newest: int) -> Iterator[Fact]:
    """The configuration that a group's leader has reached; if it is not the newest, the condition that keeps it."""
    if group.leader is None:
        return
    owner = Owner("service", group.leader, group.live[group.leader])
    fields = Object("", state.fields(owner, state.position_at(state.end)))
    found = {
        path: cast(int, config.fields["Num"])
        for path, config in configurations_in((), fields)
        if all(isinstance(step, str) for step in path)  # not in a list or dict, which may keep other ones
    }
    if not found:
        return
    path = max(found, key=found.__getitem__)
    changes = [c for c in state.changes[owner] if c.path == (*path, "Num")[: len(c.path)] and c.time <= state.end]
    text = f"leads {group.name}, and has configuration {found[path]} in {path_text(path)}"
    yield replace(state.fact(changes[-1]), text=text, callers=0)
    if found[path] < newest:
        since = state.end - LATELY
        yield from state.stalled(owner, state.source.reads("Query"), since)
        yield from state.unchanged(owner, tuple(map(str, path)), since)
