"""A small table of the servers' logs, with the term of each entry around the first index at which they differ.

index         3  4  5  6
servers 0, 2  1  2  2  2
server 1      1  1  .  .
"""

from collections.abc import Iterator

from labrun.labs.raft.diagnoses.raft_model import RaftModel
from labrun.labs.raft.invariants.instances import Log
from labwatch.findings.finding import CONTEXT, Finding, detects
from labwatch.state.values import value_text

BEFORE, AFTER = 2, 7  # indices around the first difference
ABOUT_ENTRIES = ("", "wrong result", "no agreement", "no progress", "duty", "flood")  # kinds of failures
NO_ENTRY, IN_SNAPSHOT = ".", "s"


@detects("logs", CONTEXT)
def logs_table(trial: RaftModel) -> Iterator[Finding]:
    """There is no table if the logs are equal, or if only the newest entry is still on its way."""
    error = trial.evidence.error
    if trial.reading is None or error is None or trial.evidence.failure not in ABOUT_ENTRIES:
        return
    if error.line and trial.source.has_file(error.line.file) and not error.text.startswith(("IndexError", "KeyError")):
        return
    time = min(trial.scene.time, trial.reading.state.end)
    logs = {}
    for instance in trial.reading.instances:  # a later incarnation replaces an earlier one
        log = instance.log.at_time(min(time, instance.end))
        if log and instance.state.changes[instance.owner][0].time <= time:
            logs[instance.me] = log
    last = max((log.last for log in logs.values()), default=0)
    index = next((index for index in range(1, last + 1) if _differ_at(index, list(logs.values()))), None)
    if index is None or (index == last and len({log.term(last) for log in logs.values()} - {None}) == 1):
        return

    indices = range(max(1, index - BEFORE), min(last, index + AFTER) + 1)
    servers: dict[tuple[str, ...], list[int]] = {}  # by their row
    for server, log in sorted(logs.items()):
        end = f"up to {log.last}" if log.last > indices[-1] else ""
        servers.setdefault((*(_cell(log, each) for each in indices), end), []).append(server)
    rows = [("index", *map(str, indices), "")]
    for cells, numbers in servers.items():
        rows.append((f"server{'s' if len(numbers) > 1 else ''} {', '.join(map(str, numbers))}", *cells))
    legend = f" ({IN_SNAPSHOT}: in a snapshot)" if any(IN_SNAPSHOT in cells for cells in servers) else ""
    yield Finding(table=rows, caption=f"terms in the logs at {time:.3f} s{legend}")


def _differ_at(index: int, logs: list[Log]) -> bool:
    """An entry in a snapshot may have any term, but it differs from a missing one."""
    cells = {_cell(log, index) for log in logs}
    return len(cells if NO_ENTRY in cells else cells - {IN_SNAPSHOT}) > 1


def _cell(log: Log, index: int) -> str:
    if index > log.last:
        return NO_ENTRY
    term = log.term(index)
    is_placeholder = index == log.first > 1 and not term  # some designs keep the snapshot's term in another field
    return IN_SNAPSHOT if term is None or is_placeholder else value_text(term)
