"""A pytest plugin that lets a judge start its server processes in the grader's sandbox.

The grader describes the sandbox in the judge's task (labrun.check.worker.exchange). The judge itself has the grader's
rights, because it executes no line of the submission.
"""

from collections.abc import Generator
from dataclasses import asdict
from pathlib import Path
from typing import Any

import pytest

from labgrade.sandbox.kinds import Sandbox
from labgrade.sandbox.process import Limits, SandboxError, SandboxJob
from labrun.check.worker.exchange import OPTION, Task
from labrun.run.isolated.protocol.machine_errors import is_machine_error


def describe_servers(sandbox: Sandbox, limits: Limits) -> dict[str, Any]:
    """Return the value of Task.servers. The grader calls this."""
    return {"sandbox": asdict(sandbox), "limits": asdict(limits)}


@pytest.hookimpl(trylast=True)
def pytest_configure(config: pytest.Config) -> None:
    if servers := Task.read(config.getoption(OPTION)).servers:
        start_servers_in_sandbox(config.invocation_params.dir, servers)


@pytest.hookimpl(wrapper=True, tryfirst=True)
def pytest_runtest_makereport(call: pytest.CallInfo[None]) -> Generator[None, pytest.TestReport, pytest.TestReport]:
    """Leave a trial without a verdict if the judge's machine has ended it. A server's errors arrive only as text."""
    report = yield
    if call.excinfo and report.failed and hasattr(report, "lab"):
        error = call.excinfo.value
        if is_machine_error(error) or is_machine_error(error.__cause__):  # the cause is from a thread of the test
            vars(report)["lab"] = report.lab.changed(cause="load")
    return report


def start_servers_in_sandbox(submission: Path, servers: dict[str, Any]) -> None:
    """Start all later fork servers as Task.servers says. The judge calls this."""
    from labrun.run.isolated.judge.launcher import Started  # not above: the grader needs neither
    from labrun.run.isolated.judge.run import start_fork_servers_with

    sandbox, limits = Sandbox(**servers["sandbox"]), Limits(**servers["limits"])

    def start(module: str, stdin: int) -> Started:
        job = SandboxJob(f"labrun.run.isolated.server.{module}:main", copy=submission, limits=limits, forks=True)
        try:
            fork_server = sandbox.run(job, stdin=stdin, stderr=2)
        except SandboxError as e:
            raise OSError(str(e)) from e
        return Started(fork_server.kill, sandbox.folder_of_copies(fork_server))

    start_fork_servers_with(start)
