"""Count how many of the independently written mistakes a hunt finds.

    python -m tests.harness.tools.unseen_mistakes [NAME ...]

Each mistake gets one hunt in one process, in a folder without earlier failures. A hunt for a time depends on the
machine, so run no more hunts at once than the machine has idle cores.
"""

import argparse
import sys
import tempfile
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from pathlib import Path

from . import FOLDER, Mistake, mistakes_in
from .hunting import Hunted, hunt


def hunt_for(mistake: Mistake, options: argparse.Namespace) -> Hunted:
    with tempfile.TemporaryDirectory() as folder:
        words = [*mistake.options_for(mistake.write(Path(folder))), f"--hunt={options.hunt}", f"--seed={options.seed}"]
        return hunt(words, options.python, explains=options.screens is not None)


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
        for mistake, hunted in zip(mistakes, pool.map(partial(hunt_for, options=options), mistakes), strict=True):
            found += hunted.is_failure
            print(f"{'found ' if hunted.is_failure else 'MISSED'} {mistake.name}: {hunted.seconds:.0f} s", flush=True)
            if options.screens:
                options.screens.mkdir(exist_ok=True)
                (options.screens / f"{mistake.name}.txt").write_text(hunted.output, "utf-8")
    print(f"{found} of {len(mistakes)} mistakes found")


if __name__ == "__main__":
    main()
