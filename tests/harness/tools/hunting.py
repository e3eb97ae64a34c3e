"""Run a hunt as a student does, in any version of the lab, and say what it has found."""

from __future__ import annotations

import json
import subprocess
import sys
import tempfile
import time
from collections.abc import Sequence
from pathlib import Path
from typing import NamedTuple

FOUND = "found a failure: "  # a hunt prints this before it shrinks and explains the failure


class Hunted(NamedTuple):
    finding: str  # the first failure, warning or wrong step; "" if there is none
    seconds: float
    output: str
    is_failure: bool = False


def hunt(options: Sequence[str], python: str = sys.executable, *, explains: bool = False) -> Hunted:
    """Run pytest with a hunt's options in a folder without earlier failures.

    Unless it `explains` the first failure, the hunt ends as soon as it announces one.
    """
    began, lines = time.monotonic(), []
    with tempfile.TemporaryDirectory() as folder:
        command = [python, "-u", "-m", "pytest", "-p", "no:hypothesispytest", "-x", "--report=report", *options]
        with subprocess.Popen(command, cwd=folder, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True) as run:
            for line in run.stdout:
                lines.append(line)
                if FOUND in line and not explains:
                    run.kill()
                    return Hunted(line.partition(FOUND)[2].strip(), time.monotonic() - began, "".join(lines), True)
        seconds, output = time.monotonic() - began, "".join(lines)
        if run.returncode not in (0, 1):
            raise ChildProcessError(f"pytest ended with status {run.returncode}:\n{output}")
        records = [json.loads(line) for line in Path(folder, "report/records.jsonl").read_text().splitlines()]
    for record in records:
        if record["outcome"] != "passed":
            return Hunted(record["message"], seconds, output, True)
    findings = [finding for record in records for finding in _findings_of(record)]
    return Hunted(findings[0] if findings else "", seconds, output)


def _findings_of(record: dict) -> list[str]:
    wrong_steps = [finding["text"] for finding in record.get("findings", ())]
    return [*record.get("broken", ()), *wrong_steps, *record.get("warnings", ())]
