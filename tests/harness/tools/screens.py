"""Regenerate the expected screens and summaries of the failure reports in tests/harness/screens/.

    python -m tests.harness.tools.screens [FILE ...]

The tool lists what each report has lost, and then exits with 1. Review the rest with `git diff`. To add a failure, create
its file up to the command, and run this tool. screens/__init__.py describes the folders and the format.
"""

import argparse
import sys
from concurrent.futures import ProcessPoolExecutor
from dataclasses import replace
from pathlib import Path

from screens import STORED, VERBATIM, Failure
from screens.summary import Summary, closest_summary, seeds_row


def rewrite(file: Path) -> list[str]:
    """Store today's screen or summary, and return lines for the user if it differs."""
    before = Failure.read(file)
    if file.resolve().parent == VERBATIM.resolve():
        after = before.run()
        if not after.screen:
            return [f"LOST: no test fails, so choose another seed: {file.name}"]
        losses = Summary.of(after).lacks(Summary.of(replace(before, kind=after.kind)))  # a screen stores no kind
    else:
        expected = Summary.parse(before.screen)
        found = closest_summary(before)
        if found is None:
            return [f"LOST: no test fails with any seed: {file.name}"]
        after = replace(before, screen="".join(f"{row}\n" for row in found.rows()) + seeds_row(before))
        losses = found.lacks(expected)
    if after.screen == before.screen:
        return []
    after.write(file)
    return [f"changed: {file.name}", *(f"    LOST {row}" for row in losses)]


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument(
        "files",
        nargs="*",
        type=Path,
        default=sorted(STORED.glob("*/*.txt")),
        metavar="FILE",
        help="the failures to regenerate (default: all)",
    )
    files = parser.parse_args().files
    for file in files:
        if not file.is_file():
            parser.error(f"there is no file {file}")
    has_lost = False
    with ProcessPoolExecutor() as pool:
        for lines in filter(None, pool.map(rewrite, files)):
            print(*lines, sep="\n", flush=True)
            has_lost = has_lost or any("LOST" in line for line in lines)
    return 1 if has_lost else 0


if __name__ == "__main__":
    sys.exit(main())
