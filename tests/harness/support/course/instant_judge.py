"""Grade without processes, for tests of what happens before and after the trials."""

import re
from pathlib import Path
from unittest.mock import MagicMock

import pytest

from labgrade.base.policy import Grading
from labgrade.running.launch import Processes
from labgrade.store.trial_results import Block
from labgrade.worker.run_folder import RunFolder
from labrun import HOME
from labrun.record import Record, to_line
from labrun.report.files import RECORDS

SKELETON = (HOME / "raft/skeleton.py").read_text()


def judge_at_once(monkeypatch: pytest.MonkeyPatch, except_for: str = "") -> None:
    """Let each trial have its record at once: it has passed if the solution's file mentions RequestVote or the test.

    The skeleton fails, and so does a solution without the file that its comment "# reads FILE" names.
    A solution whose code is `except_for` runs as usual.
    """
    start_process = Processes.start

    def choose_no_sandbox(self: Processes, grading: Grading, out: Path, secrets=(), **options) -> None:
        self.grading, self.line = grading, "no sandbox, because no process is started"

    def start(self: Processes, block: Block, copy: Path, run: RunFolder) -> object:
        solution = copy / block.graded.submission.solution
        code = solution.read_text()
        if code == except_for:
            return start_process(self, block, copy, run)
        needed_files = map(solution.with_name, re.findall(r"# reads (\S+\.json)", code))
        if code == SKELETON or not all(map(Path.exists, needed_files)):
            code = ""
        self.plan(block, run, block.left, str(copy))
        (run.box / "report").mkdir()
        with (run.box / "report" / RECORDS).open("wb") as file:
            for test, trial in block.left:
                passed = Record(
                    nodeid=f"{test}[trial{trial}]",
                    test=test,
                    trial=trial,
                    seed=0,
                    mode="virtual",
                    outcome="passed",
                    elapsed=0.1,
                )
                record = (
                    passed if "RequestVote" in code or test in code else passed.changed(outcome="failed", cause="lab")
                )
                file.write(to_line(record) + b"\n")
        return MagicMock()  # a process that has ended

    if not except_for:
        monkeypatch.setattr(Processes, "__init__", choose_no_sandbox)
    monkeypatch.setattr(Processes, "start", start)
