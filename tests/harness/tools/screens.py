"""Regenerate the expected final screens of the failure reports in tests/harness/screens/.

    python -m tests.harness.tools.screens [FILE ...]

Review the result with `git diff`. To add a failure, create its file without the screen, and run this tool.
screens/__init__.py describes the file format.
"""

import argparse
from concurrent.futures import ProcessPoolExecutor
from pathlib import Path

from screens import STORED, Failure


def rewrite(file: Path) -> str:
    """Store the screen of today, and return a line for the user if it differs."""
    before = Failure.read(file)
    after = before.run()
    after.write(file)
    if not after.screen:
        return f"no test fails: {file.name}"
    return f"changed: {file.name}" if after.screen != before.screen else ""


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument(
        "files",
        nargs="*",
        type=Path,
        default=sorted(STORED.glob("*.txt")),
        metavar="FILE",
        help="the screens to regenerate (default: all)",
    )
    files = parser.parse_args().files
    for file in files:
        if not file.is_file():
            parser.error(f"there is no file {file}")
    with ProcessPoolExecutor() as pool:
        for line in filter(None, pool.map(rewrite, files)):
            print(line, flush=True)


if __name__ == "__main__":
    main()
