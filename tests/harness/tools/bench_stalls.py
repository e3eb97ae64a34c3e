"""Measure which stalls a correct Raft tolerates.

    python -m tests.harness.tools.bench_stalls 0.7 3 -m 2B --trials 8 -n 12

The benchmark repeatedly suspends a pytest run. It counts the failures that the lab attributes to a busy machine
("excused") and the failures that it blames on the Raft. Any other options are passed to pytest.
"""

import argparse
import os
import random
import signal
import subprocess
import sys
import tempfile
import time
from collections import Counter
from pathlib import Path

from labrun.record import Record, from_line, without_numbers
from labrun.report.files import RECORDS


def run_with_stalls(stall: float, gap: float, options: list[str]) -> list[Record]:
    with tempfile.TemporaryDirectory() as folder:
        command = [sys.executable, "-m", "pytest", "-pno:cacheprovider", f"--report={folder}", *options]
        run = subprocess.Popen(command, stdout=subprocess.DEVNULL, process_group=0)
        while run.poll() is None:
            os.killpg(run.pid, signal.SIGSTOP)
            try:
                time.sleep(stall)
            finally:
                os.killpg(run.pid, signal.SIGCONT)
            time.sleep(gap * random.uniform(0.5, 1.5))
        return [from_line(line) for line in Path(folder, RECORDS).read_bytes().splitlines()]


def main() -> None:
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter, allow_abbrev=False
    )
    parser.add_argument("stall", type=float, help="duration of each stall, in seconds")
    parser.add_argument("gap", type=float, help="mean time between stalls, in seconds")
    own, for_pytest = parser.parse_known_args()
    records = run_with_stalls(own.stall, own.gap, for_pytest)
    lines: Counter[str] = Counter()
    for record in records:
        lines.update(f"excused  {record.test}: {without_numbers(message)}" for message in record.excused)
        if record.cause not in ("", "load"):
            lines[f"BLAMED   {record.test}: {without_numbers(record.message)}"] += 1
    for line in sorted(lines):
        print(f"{lines[line]:4} {line}")
    causes = Counter(record.cause or "passed" for record in records)
    print(f"{len(records)} trials, {sum(bool(record.excused) for record in records)} with an excuse: {dict(causes)}")


if __name__ == "__main__":
    main()
