"""The facts behind an operation that hangs although all Rafts work: the configurations and the transfers of the groups.

The failure's message already has the key's owner and its answers (shardkv/_harness/hangs.py).
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator
from dataclasses import replace
from itertools import chain, islice
from typing import TYPE_CHECKING, cast

from labrpc.harness.wording import counted, time_of
from labrun.labs.lab3.diagnoses.operations import last_decision_for
from labrun.labs.lab4.diagnoses.configurations import configurations_in
from labrun.labs.lab4.diagnoses.sharded_trial import GroupTrial, ShardedTrial
from labwatch.findings.fact import Fact
from labwatch.findings.finding import STALL, Finding, detects
from labwatch.findings.state_index import StateIndex, quote_request, quote_sent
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
    """Say what the groups have last asked of each other, and show the configuration that each has reached."""
    hang: Hang | None = trial.evidence.harness.hang
    if hang is None or hang.operation is None or hang.config is None:
        return
    groups = sorted(trial.shard_groups, key=lambda group: group.numbers != hang.awaited)
    links = _calls_between_groups(trial)
    current = [calls for calls in links if (calls[-1].returned or trial.end) > trial.end - LATELY][:MAX_LINKS]
    if current:
        said = f"the groups still call each other: {'; '.join(_describe_link(trial, calls) for calls in current)}"
    elif links:
        said = f"no group has called another in the last {LATELY:g} s. Before, {_describe_link(trial, links[0][-1:])}"
    else:
        said = "no group has ever called another" if hang.config.Num > 1 else ""
    if trial.state is None:
        yield Finding(said)
        return
    state = trial.state
    of_clerk = [call for call in trial.evidence.harness.clerk_calls if call.operation is hang.operation]
    of_leader = [call for call in of_clerk if call.server in {group.leader for group in groups}]
    # Each group's first fact comes first, and its second one last.
    of_groups = [_configuration_of(state, group, hang.config.Num) for group in groups]
    facts = chain(
        *(islice(facts, 1) for facts in of_groups),
        islice(last_decision_for(state, (of_leader or of_clerk)[-1]), 1) if of_clerk else (),
        *(_decision_of_handler(state, _most_telling(trial, calls)) for calls in current),
        *(islice(facts, 1) for facts in of_groups),
    )
    yield Finding(said, facts=list(facts))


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
    text = f"leads {group.name}, and has had configuration {found[path]} in {path_text(path)} since then"
    yield replace(state.fact(changes[-1]), text=text, callers=0)
    if found[path] < newest:
        since = state.end - LATELY
        yield from state.stalled(owner, state.source.reads("Query"), since)
        yield from state.unchanged(owner, tuple(map(str, path)), since)
