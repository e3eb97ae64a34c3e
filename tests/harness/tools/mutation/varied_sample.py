"""Measure how many planted changes the rules and hunts catch in the reference Raft and in variations of it.

    python -m tests.harness.tools.mutation.varied_sample
    python -m tests.harness.tools.mutation.varied_sample --vary names --only InstallSnapshot --seeds 1

The changes are listed in `varied_sample.txt`. Rerun an interrupted command to resume; it starts over if the lab's
source has changed. The exit status is 1 if any change is not caught.
"""

from __future__ import annotations

import argparse
import sys
from collections.abc import Iterator, Sequence
from dataclasses import replace
from pathlib import Path
from statistics import median

from .arguments import amount, regex
from .measurement import Measurement
from .report import markdown
from .results import FOLDER, Results, folder_for_this_lab
from .steps import UnchangedFails
from .subject import SHIPPED, Subject
from .variation_check import CannotVary, check_variation
from .variations import VARIATIONS

SAMPLE = Path(__file__).with_suffix(".txt")
UNVARIED = "none"


def parse_arguments(argv: Sequence[str] | None) -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    add, variations = parser.add_argument, [UNVARIED, *VARIATIONS]
    add("--vary", nargs="+", choices=variations, default=variations, help="only run these variations")
    add("--only", type=regex, default="", metavar="REGEX", help="only run changes whose name matches REGEX")
    add("--tests", type=regex, default="", metavar="REGEX", help="only run lab tests whose name matches REGEX")
    add(
        "--seeds",
        type=int,
        nargs="+",
        default=[1, 2, 3],
        help="seeds to run; a change is caught if a majority of them catch it (default: 1 2 3)",
    )
    add(
        "--hunt",
        type=amount,
        default="500x",
        help="length of each hunt: scenarios (500x, the default) or CPU seconds (60)",
    )
    add("--results", type=Path, default=FOLDER, metavar="FOLDER", help="folder in which to store the results")
    return parser.parse_args(argv)


def read_sample() -> list[str]:
    """Return the names of the changes in the sample."""
    return [line for line in SAMPLE.read_text().splitlines() if line and not line.startswith("#")]


def describe(measurement: Measurement, name: str) -> str:
    """Return the verdict for a change, and what has caught it with each seed."""
    results, places = measurement.results, []
    for seed in measurement.seeds:
        for finding in results.findings(name, [seed]):
            place = f"scenario {finding.scenarios}" if finding.step == "hunt" else finding.test
            places.append(f"seed {seed}: {'nothing' if finding.step == 'none' else place}")
    return f"{'caught' if measurement.is_caught(name) else 'MISSED'}  {name}  ({', '.join(places)})"


def table(measurements: dict[str, Measurement], names: Sequence[str]) -> list[str]:
    """Return a Markdown table with a row for each variation."""
    rows = []
    for variation, measurement in measurements.items():
        caught = [name for name in names if measurement.is_caught(name)]
        hunted = [name for name in caught if measurement.results.step(name, measurement.seeds) == "hunt"]
        findings = (finding for name in hunted for finding in measurement.results.findings(name, measurement.seeds))
        scenarios = [finding.scenarios for finding in findings if finding.step == "hunt"]
        share = f"{len(caught)} of {len(names)} ({len(caught) / len(names):.0%})".replace("%", " %")
        rows.append([variation, share, f"{median(scenarios):.0f}" if scenarios else ""])
    return markdown(["variation", "caught", "scenarios until a hunt's finding (median)"], rows)


def misses(measurements: dict[str, Measurement], names: Sequence[str]) -> Iterator[str]:
    for name in names:
        if variations := [variation for variation, m in measurements.items() if not m.is_caught(name)]:
            yield f"not caught ({', '.join(variations)}): {name}"


def main(argv: Sequence[str] | None = None) -> int:
    options = parse_arguments(argv)
    reference = Subject.find(str(SHIPPED), is_service=False)
    names = list(filter(options.only.search, read_sample()))
    if not names:
        sys.exit(f"--only {options.only.pattern}: no change in {SAMPLE} has such a name")
    tests = list(filter(options.tests.search, reference.tests))
    folder = folder_for_this_lab(options.results) / f"{options.hunt.word}-{len(tests)}-tests"
    measurements = {}
    for variation in options.vary:
        subject = replace(reference, variation=VARIATIONS.get(variation))
        check_variation(subject)
        results = Results(folder / f"{subject.label}.jsonl", subject.mutants)
        measurements[variation] = Measurement(subject, results, {}, tests, options.seeds, options.hunt, None)
        for name in names:
            measurements[variation].catch(name)
            print(f"{variation:16}{describe(measurements[variation], name)}", flush=True)
    missed = list(misses(measurements, names))
    print("", *missed, *table(measurements, names), sep="\n")
    return 1 if missed else 0


if __name__ == "__main__":
    try:
        sys.exit(main())
    except (CannotVary, UnchangedFails) as e:
        sys.exit(str(e))
