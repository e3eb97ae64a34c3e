"""Print the last screens of 40 failures of first drafts, so that a reader can rate whether each leads to its mistake.

    python -m tests.harness.tools.first_drafts [--held-back] [NAME ...]

A model wrote the five designs and their mistakes from the handout alone, and chose each mistake before it saw its
report. They are in tests/harness/staff/solutions/first_drafts/. Another model wrote the four designs and the 40 mistakes
in held_back/ in the same way. A failure's file has the format of a stored screen (screens/__init__.py), with a
description of the mistake below its first line, and without the screen.
"""

import argparse
from concurrent.futures import ProcessPoolExecutor
from functools import partial
from pathlib import Path

from screens import HARNESS, Failure

SOLUTIONS = HARNESS / "staff/solutions"


def screen_of(file: Path, python: str | None) -> str:
    return Failure.read(file).run(python).screen


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("selected", nargs="*", metavar="NAME", help="beginnings of the failures' names (default: all)")
    parser.add_argument("--held-back", action="store_true", help="take the failures in held_back/")
    parser.add_argument("--python", help="interpreter that has another lab version installed")
    parser.add_argument("-n", type=int, default=1, help="number of processes (default: 1)")
    options = parser.parse_args()
    folder = SOLUTIONS / ("held_back" if options.held_back else "first_drafts") / "failures"
    files = [file for file in sorted(folder.glob("*.txt")) if file.name.startswith(tuple(options.selected) or "")]
    with ProcessPoolExecutor(options.n) as pool:
        for file, screen in zip(files, pool.map(partial(screen_of, python=options.python), files), strict=True):
            print(f"### {file.stem}\n{screen}", flush=True)


if __name__ == "__main__":
    main()
