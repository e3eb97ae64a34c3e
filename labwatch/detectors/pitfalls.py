"""Detectors of Python pitfalls: patterns (labwatch.source.code_patterns) whose effect the trial shows."""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Hashable, Iterator

import labgob
from labrpc.harness.wording import counted, named_servers, time_of
from labwatch.detectors.locks import stuck_requests
from labwatch.findings.examined_trial import AnyTrial
from labwatch.findings.finding import PITFALL, Finding, detects
from labwatch.source import Line, code_patterns
from labwatch.trial_model import Call

MAX_ROUND = 0.02  # s between the first and the last request of a round


@detects("lost reply", PITFALL)
def lost_reply(trial: AnyTrial) -> Iterator[Finding]:
    """All replies of a method were empty or refused, and its handler returns its reply or assigns a new one."""
    replies: dict[str, list[bytes]] = defaultdict(list)
    for method, reply in trial.replies():
        replies[method].append(reply)
    for method, of_method in replies.items():
        service, _, name = method.rpartition(".")
        for line, action in code_patterns.lost_replies(trial.evidence.source, service, name):
            values = [value for reply in set(of_method) for value in labgob.decode_plain(reply).values()]
            calls = (call for call in trial.calls.values() if call.delivered and call.sent.request.method == method)
            are_refusals = sum(map(trial.is_refusal, calls)) == len(of_method)
            if not values or (action.startswith("assigns") and are_refusals):
                yield Finding(
                    f"{name} {action} at {line}, which the caller never sees, and its {len(of_method)} replies arrived "
                    f"{'as refusals' if values else 'empty'}: set the fields of the reply that the handler receives",
                    blamed=line,
                )


@detects("late binding", PITFALL)
def late_binding(trial: AnyTrial) -> Iterator[Finding]:
    """A server sent the same request to one peer several times and never to others, from a function in a loop."""
    binding = next(code_patterns.late_bindings(trial.source), None)
    if binding is None:
        return
    line, variable = binding
    rounds: dict[Hashable, list[Call]] = defaultdict(list)
    for call in trial.calls.values():
        rounds[trial.round_of(call)].append(call)
    for calls in rounds.values():
        first = calls[0].sent
        burst = [call for call in calls if call.sent.time < first.time + MAX_ROUND]
        [((to, _), times)] = Counter((call.sent.to, call.sent.request.args) for call in burst).most_common(1)
        missing = set(trial.group_of(first.server)) - {first.server} - {call.sent.to for call in calls}
        if times > 1 and to in trial.group_of(first.server) and missing:  # only peers must all be called
            yield Finding(
                f"at {time_of(first)} server {first.server} sent {times} of {len(burst)} "
                f"{first.method_name} requests to server {to} and none to "
                f"{named_servers(missing)}: the function at {line} reads `{variable}` when it runs, after the loop has "
                "changed it; pass it as an argument",
                blamed=line,
            )


@detects("called target", PITFALL)
def called_target(trial: AnyTrial) -> Iterator[Finding]:
    """A function made a Call with a lock held, because the solution called it instead of passing it to a thread."""
    call = trial.evidence.locked_call
    if call is None:
        return
    for line, function in code_patterns.called_targets(trial.evidence.source):
        if call.line.function.rpartition(".")[2] == function:
            yield Finding(
                f"the thread at {line} does not run {function}: `target={function}(...)` calls it at once, with "
                f"{' and '.join(call.held)} held; write `target={function}, args=(...)`",
                blamed=line,
            )


@detects("unreleased lock", PITFALL)
def unreleased_lock(trial: AnyTrial) -> Iterator[Finding]:
    """From some time on the handlers of a server did not return, and a function returns without releasing a lock."""
    for lock, acquired, left in code_patterns.unreleased_locks(trial.evidence.source):
        if effect := _describe_waiters(trial, left):
            yield Finding(
                f"{effect}; {left.function} acquires {lock} at {acquired}, and returns without releasing it at {left}",
                blamed=left,
                lines=[acquired],
            )


def _describe_waiters(trial: AnyTrial, line: Line) -> str:
    """Say who has waited in vain in the piece that has a line; "" if nobody has."""
    if trial.source.has_file(line.file):
        stuck = stuck_requests(trial)
        return (
            f"from {time_of(stuck[0].began)} on, handlers of server {stuck[0].sent.to} did not return" if stuck else ""
        )
    files = [thread.stack[0].file for thread in trial.evidence.threads if thread.awaits and thread.stack]
    count = files.count(line.file)
    return f"{counted(count, 'thread')} waited for a lock when the test failed" if count else ""
