"""Run a generated Raft as its author or a grader would, and return the lab's failures and findings."""

import os
import re
import subprocess
import sys
import tempfile
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass
from pathlib import Path

from labrun.record import Record, from_line

from .variation import MAIN_FILE, Variation, write_raft

SHORT_TESTS = ("TestReElection2A", "TestFailAgree2B", "TestPersist12C", "TestSnapshotInit2D")
HUNTED_PARTS = ("2A", "2B", "2C", "2D", "2D")  # the scenarios of 2D have all kinds of faults
OPTIONS = {"real": [], "sim": ["--sim"], "race": ["--race"], "isolate": ["--sim", "--isolate"]}
USUAL_MODES = (*OPTIONS, "hunt")
MODES = (*USUAL_MODES, "sandbox", "check")
SIGNS_OF_A_FAILED_CHECK = ("not checked: the servers' steps", "internal error")
SIGN_OF_A_HIDDEN_FIELD = "no usual name"
SIGNS_OF_DOUBTS = ("keep items beyond", "placeholder entry")  # each is false unless a variation has it as its `doubt`
SIGNS_OF_EXCEPTIONS = ("Traceback (most recent call last)", "Exception ignored", "internal error")


@dataclass(frozen=True)
class Run:
    """A way to run a Raft."""

    mode: str
    seed: int
    scenarios: int = 4  # of a hunt
    python: str = sys.executable
    part: str = ""  # of a hunt; by default, the seed chooses it

    @property
    def arguments(self) -> list[str]:
        """The arguments of `python -m`, in the Raft's folder."""
        if self.mode == "sandbox":
            return ["labgrade", "grade", ".", "--out=../report", "--policy=2B", "--trials=1", "-n1"]
        pytest = ["pytest", f"--raft={MAIN_FILE}", f"--seed={self.seed}"]
        if self.mode == "check":
            return [*pytest, "--check"]
        pytest += ["--report=../report"]
        if self.mode == "hunt":
            part = self.part or HUNTED_PARTS[self.seed % len(HUNTED_PARTS)]
            return [*pytest, "-m", part, f"--hunt={self.scenarios}x", "--inspect"]
        return [*pytest, "-k", " or ".join(SHORT_TESTS), *OPTIONS[self.mode]]

    def faults(self, variations: Sequence[Variation]) -> list[str]:
        """Run the Raft with these variations. Return a line for each failure, finding and stray traceback."""
        with tempfile.TemporaryDirectory() as folder:
            file = write_raft(Path(folder, "solution"), variations)
            process = subprocess.run(
                [self.python, "-m", *self.arguments],
                cwd=file.parent,
                env=os.environ | {"TMPDIR": folder},
                stdout=subprocess.PIPE,
                stderr=subprocess.STDOUT,
                text=True,
            )
            records = list(_records_in(Path(folder, "report")))
        faults = [f"{record.test}: {fault}" for record in records for fault in faults_in(record, variations)]
        if faults:
            return faults
        has_exception = any(sign in process.stdout for sign in SIGNS_OF_EXCEPTIONS)
        if process.returncode or has_exception or not self._is_complete(records, process.stdout):
            return [f"status {process.returncode}, after this output:\n{process.stdout[-3000:]}"]
        return []

    def _is_complete(self, records: Sequence[Record], output: str) -> bool:
        if self.mode == "sandbox":
            return re.search(r"^solution +(\d+)/\1 ", output, re.MULTILINE) is not None
        if self.mode == "check":
            return "= 1. " not in output  # the heading of the first entry; a warning does not change the status
        return bool(records)


def _records_in(report: Path) -> Iterator[Record]:
    for file in report.glob("records.jsonl"):
        yield from map(from_line, file.read_bytes().splitlines())


def faults_in(record: Record, variations: Sequence[Variation]) -> Iterator[str]:
    if not record.passed:
        yield record.message
    yield from record.broken
    yield from record.warnings or record.printed_warnings
    yield from record.remarks
    yield from (finding.headline for finding in record.findings)
    true_doubts = {variation.doubt for variation in variations}
    signs = [*SIGNS_OF_A_FAILED_CHECK, *(sign for sign in SIGNS_OF_DOUBTS if sign not in true_doubts)]
    if not any(variation.hides_a_field for variation in variations):
        signs.append(SIGN_OF_A_HIDDEN_FIELD)
    yield from (line for line in record.unchecked if any(sign in line for sign in signs))


def shrink(variations: Sequence[Variation], has_fault: Callable[[list[Variation]], object]) -> list[Variation]:
    """Leave out variations for as long as a fault remains: first halves, and at last single ones."""
    kept = list(variations)
    size = max(len(kept) // 2, 1)
    while size:
        for start in reversed(range(0, len(kept), size)):
            rest = kept[:start] + kept[start + size :]
            if has_fault(rest):
                kept = rest
        size //= 2
    return kept
