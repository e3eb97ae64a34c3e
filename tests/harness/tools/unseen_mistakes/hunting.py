"""Run a hunt as a student does, in any version of the lab, and say what it has found."""

import json
import subprocess
import sys
import tempfile
import time
from collections.abc import Sequence
from pathlib import Path
from typing import Any, NamedTuple

FOUND = "found a failure: "  # a hunt prints this before it shrinks and explains the failure


class Hunted(NamedTuple):
    finding: str  # the first failure, broken rule, wrong step or warning; "" if there is none
    is_failure: bool
    seconds: float
    output: str
    record: dict[str, Any]  # of the finding, as docs/file-formats.md describes it; empty if the hunt was ended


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
                    return Hunted(line.partition(FOUND)[2].strip(), True, time.monotonic() - began, "".join(lines), {})
        seconds, output = time.monotonic() - began, "".join(lines)
        if run.returncode not in (0, 1):
            raise ChildProcessError(f"pytest ended with status {run.returncode}:\n{output}")
        records = [json.loads(line) for line in Path(folder, "report/records.jsonl").read_text().splitlines()]
    for record in records:
        if record["outcome"] != "passed":
            return Hunted(record["message"], True, seconds, output, record)
    for record in records:
        if findings := [*record["broken"], *(step["text"] for step in record["findings"]), *record["warnings"]]:
            return Hunted(findings[0], False, seconds, output, record)
    return Hunted("", False, seconds, output, {})
