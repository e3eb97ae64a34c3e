"""Run a default `pytest --check -n 2` for each mistake, and report when it shows its first mistake.

The check runs in a terminal, and ends as soon as it prints its first report.
"""

import argparse
import os
import pty
import re
import signal
import statistics
import subprocess
import sys
import tempfile
import time
from pathlib import Path

from labrun.installation.labs import lab_of_part

from . import mistakes
from .mistakes import Mistake

FINDING = re.compile(rb"= \d+\. .*(failure|wrong step|warning) in ")


def check(mistake: Mistake, python: str, seed: int) -> tuple[bool, float]:
    """Return whether a check lists something, and the seconds until then or until its end."""
    with tempfile.TemporaryDirectory() as folder, tempfile.TemporaryDirectory() as elsewhere:
        solution = f"{lab_of_part(mistake.part).subject.option}={mistake.write(Path(folder))}"
        command = [python, "-m", "pytest", solution, "-m", mistake.part, "--check", "-n2", f"--seed={seed}"]
        screen, terminal = pty.openpty()
        began = time.monotonic()
        with subprocess.Popen(command, cwd=elsewhere, stdout=terminal, stderr=terminal) as process:
            os.close(terminal)
            output = b""
            while not FINDING.search(output) and (more := _read(screen)):
                output += more
            seconds = time.monotonic() - began
            process.send_signal(signal.SIGTERM)
            while _read(screen):
                pass
        os.close(screen)
    is_found = FINDING.search(output) is not None
    if not is_found and b"Done" not in output:
        sys.exit(f"{mistake.name}: the check has no verdict\n{output[-2000:].decode(errors='replace')}")
    return is_found, seconds


def _read(screen: int) -> bytes:
    try:
        return os.read(screen, 65536)
    except OSError:  # the last process has closed the terminal
        return b""


def add_arguments(parser: argparse.ArgumentParser) -> None:
    mistakes.add_arguments(parser)
    parser.add_argument("--python", default=sys.executable, help="interpreter that has another lab version installed")


def run(options: argparse.Namespace) -> None:
    selected, times = mistakes.selected_by(options), []
    for mistake in selected:
        is_found, seconds = check(mistake, options.python, options.seed)
        print(f"{'found ' if is_found else 'MISSED'} {mistake.part} {mistake.name}: {seconds:.1f} s", flush=True)
        if is_found:
            times.append(seconds)
    median = f", after {statistics.median(times):.1f} s (the median)" if times else ""
    print(f"{len(times)} of {len(selected)} mistakes found{median}")
