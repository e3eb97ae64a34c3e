"""The next thing to write in a service that is still close to its skeleton, in labs 3 and 4."""

from collections import Counter
from collections.abc import Iterator

from labrpc.harness.wording import counted
from labrun.labs.service.service_model import ServiceIndex
from labwatch.findings.finding import PITFALL, Finding, diagnosis
from labwatch.source.code_patterns import empty_handlers


@diagnosis("unwritten part", PITFALL)
def unwritten_part(service: ServiceIndex) -> Iterator[Finding]:
    """Follow an operation from the clerk through its handler and Start to applyCh, up to the first missing code."""
    trial, source = service.trial, service.source
    if trial.evidence.failure not in ("wrong result", "served by a minority") and not trial.evidence.is_hang:
        return
    history = service.harness.history
    if history and not source.uses("Call") and not service.harness.clerk_calls:
        yield Finding(
            f"the clerk has no Call yet, so {history[0].as_call} reached no server: write its Get and PutAppend next",
            quoted=next(iter(service.clerk(history[0])), None),
        )
    requests = Counter(call.method for call in service.harness.clerk_calls if call.server in trial.numbers)
    for method, count in requests.items():
        cls, _, name = method.rpartition(".")
        for line in empty_handlers(source, cls, name):
            observation = f"{name} got {counted(count, 'request')}, but it has no code yet: write this handler next"
            yield Finding(observation, kind="empty handler", quoted=line, places=[line])
    if requests and not trial.accepted and not source.uses("Start"):
        yield Finding(
            "no line calls Start yet: next, let each handler pass its operation to rf.Start, and answer when "
            "Raft has delivered that operation on applyCh",
            places=service.places.handler(next(iter(requests))),
        )
    has_received = any(known.messages[1:] for known in trial.servers.values())  # the first one may still wait in `put`
    if trial.accepted and not has_received and not service.places.applying():
        yield Finding(
            "no line reads a command from applyCh yet: next, start a thread that takes each message from applyCh, "
            "executes its command, and wakes the handler"
        )
