"""Detect a thread that `sys.exit` has ended. Go's os.Exit ends the program, but Python goes on silently."""

import ast
from collections.abc import Iterator

from labwatch.detectors.waits import ALL_DELAYS, has_stalled
from labwatch.findings.examined_model import AnyModel
from labwatch.findings.finding import SYMPTOM, Finding, Link, Stack, detects
from labwatch.source import Line
from labwatch.stacks.threads import ThreadExit

MAX_TIME_TO_END = 2.0  # s after a crash in which the threads of the killed instance may still end


@detects("sys.exit in a thread", SYMPTOM, explains=ALL_DELAYS)
def exited_thread(trial: AnyModel) -> Iterator[Finding]:
    """A test has waited in vain after `sys.exit` had ended a thread of a running server.

    The exit explains the failure if it has a status or a message, and has ended a loop. Otherwise it may only stand for
    `return`, and is not known to be related. With neither, it is left out.
    """
    if not has_stalled(trial):
        return
    source = trial.evidence.source
    for exit in sorted(trial.evidence.exits, key=lambda exit: (not exit.code, exit.time)):
        lines = [source.line(at.file, at.line, at.function) for at in exit.stack if source.has_file(at.file)]
        if not lines or not _is_of_running_server(exit, trial):
            continue
        has_ended_loop = _is_in_loop(lines[-1], trial)
        if not (exit.code or has_ended_loop):
            continue
        of_server = "" if exit.server is None else f" of server {exit.server}"
        yield Finding(
            f"at {exit.time:.3f} s sys.exit({exit.code}) at {lines[0]} ended the thread {lines[-1].function}"
            f"{of_server}, and the other threads went on",
            "why did it get there? To fail the test at such a line, raise an exception" if exit.code else "",
            quoted=lines[0],
            stack=Stack("sys.exit", lines),
            servers=[] if exit.server is None else [exit.server],
            times=[exit.time],
            link=Link.POSSIBLE if exit.code and has_ended_loop else Link.NONE,
        )


def _is_of_running_server(exit: ThreadExit, trial: AnyModel) -> bool:
    """Whether the thread's server has not crashed since, or shortly before."""
    if exit.server is None or exit.server not in trial.servers:
        return True
    crashes = trial.servers[exit.server].crashes.values()
    return all(crash < exit.time - MAX_TIME_TO_END for crash in crashes)


def _is_in_loop(line: Line, trial: AnyModel) -> bool:
    source = trial.evidence.source
    statement = source.statement(line)
    return statement is not None and any(isinstance(node, ast.While | ast.For) for node in source.around(statement))
