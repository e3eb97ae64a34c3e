"""Detectors of Python pitfalls: patterns (labwatch.source.code_patterns) whose effect the trial shows."""

from collections import defaultdict
from collections.abc import Iterator

import labgob
from labrpc.harness.wording import counted
from labwatch.detectors.locks import stuck_requests
from labwatch.findings.examined_model import AnyModel
from labwatch.findings.finding import PITFALL, Finding, diagnosis
from labwatch.source import Line, code_patterns
from labwatch.wording import time_of


@diagnosis("lost reply", PITFALL)
def lost_reply(trial: AnyModel) -> Iterator[Finding]:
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


@diagnosis("unreleased lock", PITFALL)
def unreleased_lock(trial: AnyModel) -> Iterator[Finding]:
    """From some time on the handlers of a server did not return, and a function returns without releasing a lock."""
    for lock, acquired, left in code_patterns.unreleased_locks(trial.evidence.source):
        if effect := _describe_waiters(trial, left):
            yield Finding(
                f"{effect}; {left.function} acquires {lock} at {acquired}, and returns without releasing it at {left}",
                blamed=left,
                lines=[acquired],
            )


def _describe_waiters(trial: AnyModel, line: Line) -> str:
    """Say who has waited in vain in the piece that has a line; "" if nobody has."""
    if trial.source.has_file(line.file):
        stuck = stuck_requests(trial)
        return (
            f"from {time_of(stuck[0].began)} on, handlers of server {stuck[0].sent.to} did not return" if stuck else ""
        )
    files = [thread.stack[0].file for thread in trial.evidence.threads if thread.awaits and thread.stack]
    count = files.count(line.file)
    return f"{counted(count, 'thread')} waited for a lock when the test failed" if count else ""
