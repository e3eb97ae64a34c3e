"""Count how many mistakes a single run of `pytest --check -n 2` reports within the default time limit.

The benchmark plants three to five mistakes from support.rare_mistakes in each of ten Rafts, written in four styles.
Each mistake has a regular expression that recognises its finding. A finding counts for at most one mistake, and each
mistake counts once. All other findings count as duplicates or side effects.
"""

import argparse
import os
import re
import subprocess
import sys
import tempfile
from collections.abc import Sequence
from pathlib import Path
from random import Random

from support.changes import changed, write_raft
from support.rare_mistakes import MISTAKES, STYLES

RAFTS = 10
ENTRY = r"^(?:=+ \d+\. |-+ first finding|wrong step|warning|\d+ warnings, such as)"  # also in release 1.2


def draw_raft(number: int) -> tuple[str, list[str], str]:
    """Return a style, the names of some mistakes, and the source with them."""
    rng, style = Random(number), list(STYLES)[number % len(STYLES)]
    names = rng.sample([name for name, mistake in MISTAKES.items() if style in mistake.edits], rng.randint(3, 5))
    return style, names, changed(STYLES[style], *(MISTAKES[name].edits[style] for name in names))


def read_list(output: str, names: Sequence[str]) -> tuple[list[str], int]:
    """Return the mistakes that a check has listed, and the number of its other entries."""
    entries = [" ".join(entry.split()) for entry in re.split(ENTRY, output, flags=re.MULTILINE)[1:]]
    listed: list[str] = []
    for entry in entries:
        listed += [name for name in names if name not in listed and re.search(MISTAKES[name].sign, entry)][:1]
    return listed, len(entries) - len(listed)


def check(python: str, source: str, seed: int) -> str:
    with tempfile.TemporaryDirectory() as folder:
        raft = write_raft(Path(folder), source)
        command = [python, "-m", "pytest", f"--raft={raft.name}", "--check", "-n2", f"--seed={seed}"]
        environment = os.environ | {"COLUMNS": "200"}
        return subprocess.run(command, cwd=folder, env=environment, capture_output=True, text=True).stdout


def add_arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument(
        "rafts", type=int, nargs="*", default=range(RAFTS), help="the Rafts to check, from 0 to 9 (default: all)"
    )
    parser.add_argument("--python", default=sys.executable, help="interpreter that has another lab version installed")
    parser.add_argument("-v", action="store_true", help="print the output of each check")


def run(options: argparse.Namespace) -> None:
    total = found = surplus = 0
    for number in options.rafts:
        style, names, source = draw_raft(number)
        output = check(options.python, source, options.seed)
        listed, others = read_list(output, names)
        total, found, surplus = total + len(names), found + len(listed), surplus + others
        if options.v:
            print(output)
        missed = [name for name in names if name not in listed]
        print(f"Raft {number} ({style}): listed {listed}, missed {missed}, other entries: {others}", flush=True)
    print(f"{found} of {total} mistakes are listed; {surplus} of {found + surplus} entries are repetitions or effects")
