"""Hunt in each correct Raft of the project, and in the reference Raft under each variation, for false alarms.

    python -m tests.harness.tools.mutation.false_alarms
    python -m tests.harness.tools.mutation.false_alarms --only 'pool|raft-names' --hunt 2000x --seed 2

The command continues where it was interrupted, unless the lab's source has changed since. It ends with status 1 if a
hunt has found a failure or a warning.
"""

from __future__ import annotations

import argparse
import sys
from collections.abc import Iterator, Sequence
from dataclasses import replace
from pathlib import Path

import msgspec

from labrun import HOME
from labrun.command_line.options import Amount

from .arguments import amount, regex
from .results import FOLDER, folder_for_this_lab
from .steps import Finding, hunt_unchanged
from .subject import SHIPPED, Subject
from .variation_check import CannotVary, check_variation
from .variations import VARIATIONS

SOLUTIONS = HOME / "tests/harness/staff/solutions"
CORRECT = ("styles/*.py", "right/[!_]*.py", "plain/[!_]*.py")
LAST_PARTS = {"joins_its_rounds": "2A", "group_commit": "2C", "unchanged": "2C"}  # of the Rafts without snapshots


def parse_arguments(argv: Sequence[str] | None) -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    add = parser.add_argument
    add("--only", type=regex, default="", metavar="REGEX", help="only the Rafts with such a name")
    add("--hunt", type=amount, default="500x", help="for each Raft, shared by its parts (default: 500x)")
    add("--seed", type=int, default=1, help="of the hunts (default: 1)")
    add("--results", type=Path, default=FOLDER, metavar="FOLDER", help="keeps the results")
    return parser.parse_args(argv)


def correct_rafts() -> Iterator[Subject]:
    reference = Subject.find(str(SHIPPED), is_service=False)
    yield reference
    yield from (replace(reference, variation=variation) for variation in VARIATIONS.values())
    for pattern in CORRECT:
        yield from (Subject.find(str(file), is_service=False) for file in sorted(SOLUTIONS.glob(pattern)))


def hunt_once(subject: Subject, seed: int, amount: Amount, folder: Path) -> Finding:
    """Return the stored result of a hunt in all parts that the Raft implements. Hunt if there is none."""
    file = folder / f"{subject.label}-{seed}.json"
    if not file.exists():
        check_variation(subject)
        parts = [part for part in subject.parts if part <= LAST_PARTS.get(subject.name, part)]
        finding = hunt_unchanged(subject, parts, seed, amount)
        folder.mkdir(parents=True, exist_ok=True)
        file.write_bytes(msgspec.json.encode(finding))
    return msgspec.json.decode(file.read_bytes(), type=Finding)


def describe(subject: Subject, finding: Finding, seed: int) -> str:
    """Return the result of a hunt, and for a false alarm the commands that show it."""
    if finding.step == "none":
        return f"passed   {subject.label}: {finding.scenarios} scenarios"
    raft, commands = subject.solution.file.relative_to(HOME), []
    if subject.variation:
        commands.append(f"python -m {__package__} --vary {subject.variation.name} --write {subject.label}")
        raft = Path(subject.label, raft.name)
    commands.append(f"pytest -m {finding.test[-2:]} --raft {raft} --hunt {finding.scenarios}x --seed {seed}")
    verdict = "FAILED" if finding.is_failure else "WARNING"
    return "\n    ".join([f"{verdict:9}{subject.label}: {finding.message}", *commands])


def main(argv: Sequence[str] | None = None) -> int:
    options = parse_arguments(argv)
    subjects = [subject for subject in correct_rafts() if options.only.search(subject.label)]
    if not subjects:
        sys.exit(f"--only {options.only.pattern}: the Rafts are {', '.join(s.label for s in correct_rafts())}")
    folder = folder_for_this_lab(options.results) / f"{options.hunt.word}-correct"
    alarms = 0
    for subject in subjects:
        finding = hunt_once(subject, options.seed, options.hunt, folder)
        alarms += finding.step != "none"
        print(describe(subject, finding, options.seed), flush=True)
    print(f"{len(subjects) - alarms} of {len(subjects)} Rafts passed without a warning")
    return 1 if alarms else 0


if __name__ == "__main__":
    try:
        sys.exit(main())
    except CannotVary as e:
        sys.exit(str(e))
