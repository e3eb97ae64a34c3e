"""Count how many of the independently written mistakes a hunt finds.

    python -m tests.harness.tools.unseen_mistakes [NAME ...]

Each mistake gets one hunt in one process, in a folder without earlier failures. A hunt for a time depends on the
machine, so run no more hunts at once than the machine has idle cores.
"""

from __future__ import annotations

import argparse
import re
import subprocess
import sys
import tempfile
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from . import FOLDER, Mistake, mistakes_in, options_for


def hunt(mistake: Mistake, options: argparse.Namespace) -> tuple[bool, str]:
    """Return whether a hunt finds a mistake, and the hunt's output."""
    with tempfile.TemporaryDirectory() as folder:
        solution = mistake.write(Path(folder))
        command = [options.python, "-m", "pytest", *options_for(solution), f"--hunt={options.hunt}"]
        run = subprocess.run([*command, f"--seed={options.seed}"], cwd=folder, capture_output=True, text=True)
    if run.returncode not in (0, 1):
        sys.exit(f"{mistake.name}: pytest ended with status {run.returncode}\n{run.stdout}{run.stderr}")
    return run.returncode == 1, run.stdout


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("selected", nargs="*", metavar="NAME", help="beginnings of the mistakes' names (default: all)")
    parser.add_argument("--hunt", default="120", help="the length of each hunt, as for pytest (default: 120)")
    parser.add_argument("--seed", type=int, default=1, help="the seed of the hunts (default: 1)")
    parser.add_argument("--python", default=sys.executable, help="hunt with the lab that this interpreter has")
    parser.add_argument("--folder", type=Path, default=FOLDER, help="another folder with designs/ and mistakes/")
    parser.add_argument("--screens", type=Path, metavar="FOLDER", help="save the output of each hunt in FOLDER")
    parser.add_argument("-n", type=int, default=1, help="number of hunts at once (default: 1)")
    options = parser.parse_args()
    mistakes = [each for each in mistakes_in(options.folder) if each.name.startswith(tuple(options.selected) or "")]

    found = 0
    with ThreadPoolExecutor(options.n) as pool:
        results = pool.map(lambda mistake: hunt(mistake, options), mistakes)
        for mistake, (is_found, output) in zip(mistakes, results, strict=True):
            found += is_found
            effort = re.search(r"\d+ fixed and .*", output)
            print(f"{'found ' if is_found else 'MISSED'} {mistake.name}: {effort[0] if effort else ''}", flush=True)
            if options.screens:
                options.screens.mkdir(exist_ok=True)
                (options.screens / f"{mistake.name}.txt").write_text(output, "utf-8")
    print(f"{found} of {len(mistakes)} mistakes found")


if __name__ == "__main__":
    main()
