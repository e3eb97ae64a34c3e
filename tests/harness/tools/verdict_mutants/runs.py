"""Run the quick tests in a copy of the project: once with probes, and then for each mutant."""

import contextlib
import json
import os
import shutil
import signal
import statistics
import subprocess
import sys
from collections import defaultdict
from collections.abc import Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import NamedTuple

from .probes import read_notes, with_probes
from .subjects import Mutant

PLUGIN = "tests.harness.tools.verdict_mutants.report_plugin"
FIRST_TESTS = 40  # these catch most mutants, so they run before pytest collects the other tests
SPARE_TIME = 30  # s for a run of pytest, in addition to three times the usual time of its tests


class CannotMeasure(Exception):
    """pytest has not run the tests, so the run says nothing about the code."""


class Phase(NamedTuple):
    """The setup, call or teardown of a test."""

    test: str
    seconds: float
    has_failed: bool


@dataclass
class Reach:
    """The tests that execute each line of the unchanged project, without those that fail there."""

    failed: list[str]
    tests: dict[tuple[str, int], set[str]] = field(default_factory=lambda: defaultdict(set))  # by file and line
    seconds: dict[str, float] = field(default_factory=lambda: defaultdict(float))  # by test

    def tests_for(self, mutant: Mutant) -> list[str]:
        """Return the tests that reach a mutant: those of its own module first, and then the quickest files."""
        by_file = defaultdict(list)
        for test in sorted(self.tests.get((mutant.file, mutant.change.line), ()), key=self.seconds.__getitem__):
            by_file[test.partition("::")[0]].append(test)

        def rank(file: str) -> tuple[bool, float]:
            is_own = Path(file).stem.startswith(f"test_{Path(mutant.file).stem}")
            return not is_own, statistics.mean(self.seconds[test] for test in by_file[file])

        return [test for file in sorted(by_file, key=rank) for test in by_file[file]]


class ProjectCopy:
    """A copy of the project in `folder`. It runs one pytest at a time."""

    def __init__(self, root: Path, folder: Path) -> None:
        shutil.copytree(root, folder, ignore=shutil.ignore_patterns(".git", ".venv", ".*_cache"))
        self.folder = folder
        self._process: subprocess.Popen[bytes] | None = None  # the running pytest

    def measure_reach(self, tests: Sequence[str], mutants: Sequence[Mutant], workers: int) -> Reach:
        """Run the quick tests among `tests`, and note which of them execute the lines of the mutants."""
        sources = {mutant.file: mutant.change.unchanged for mutant in mutants}
        notes = self.folder / "reached.txt"
        notes.write_text("")
        for file, source in sources.items():
            lines = {mutant.change.line for mutant in mutants if mutant.file == file}
            self._write(file, with_probes(file, source, lines, notes))
        try:
            phases = self._pytest([*tests, "-m", "quick", "-n", str(workers), "--dist=worksteal"])
        finally:
            for file, source in sources.items():
                self._write(file, source)

        reach = Reach(failed=sorted({phase.test for phase in phases if phase.has_failed}))
        for phase in phases:
            reach.seconds[phase.test] += phase.seconds
        for file, line, test in read_notes(notes):
            if test not in reach.failed:
                reach.tests[file, line].add(test)
        return reach

    def find_catch(self, mutant: Mutant, source: str, reach: Reach) -> str:
        """Return the first test that fails with a mutant's source, "a timeout", or "" if the mutant survives."""
        tests = reach.tests_for(mutant)
        self._write(mutant.file, source)
        try:
            for batch in filter(None, (tests[:FIRST_TESTS], tests[FIRST_TESTS:])):
                limit = SPARE_TIME + 3 * sum(reach.seconds[test] for test in batch)
                for phase in self._pytest([*batch, "-x", "--tb=no"], limit):
                    if phase.has_failed:
                        return phase.test
        except subprocess.TimeoutExpired:
            return "a timeout"
        except CannotMeasure as e:
            raise CannotMeasure(f"{mutant.name}: {e}") from None
        finally:
            self._write(mutant.file, mutant.change.unchanged)
        return ""

    def stop(self) -> None:
        """Kill the running pytest, and the processes that its tests have started. Any thread may call this."""
        if process := self._process:
            with contextlib.suppress(ProcessLookupError):
                os.killpg(process.pid, signal.SIGKILL)

    def _write(self, file: str, source: str) -> None:
        path = self.folder / file
        path.write_text(source, "utf-8")
        # Python would take bytecode of the same second for valid, if the size is the same, too.
        for bytecode in path.parent.glob(f"__pycache__/{path.stem}.*.pyc"):
            bytecode.unlink()

    def _pytest(self, arguments: Sequence[str], seconds: float | None = None) -> list[Phase]:
        """Run pytest for at most `seconds`. Raises subprocess.TimeoutExpired and CannotMeasure."""
        reports, output = self.folder / "reports.jsonl", self.folder / "output.txt"
        reports.write_text("")
        (self.folder / "arguments.txt").write_text("\n".join(arguments), "utf-8")
        options = ["-q", "-p", PLUGIN, "-p", "no:cacheprovider", f"--basetemp={self.folder}.tmp"]
        command = [sys.executable, "-m", "pytest", *options, "@arguments.txt"]
        environment = os.environ | {"PYTHONPATH": str(self.folder)}
        environment.pop("PYTEST_XDIST_WORKER", None)  # or the new pytest would take itself for a worker of xdist
        with output.open("w") as out:
            self._process = process = subprocess.Popen(
                command, cwd=self.folder, env=environment, stdout=out, stderr=out, start_new_session=True
            )
        try:
            status = process.wait(seconds)
        finally:
            self.stop()
            self._process = None
            process.wait()
        phases = [Phase(*json.loads(line)) for line in reports.read_text().splitlines()]
        if status != 0 and not any(phase.has_failed for phase in phases):
            raise CannotMeasure(f"pytest ended with status {status}:\n{output.read_text('utf-8')[-2000:]}")
        return phases
