"""Mutate a correct Raft or service, and measure which of the lab's checks catches each change.

    python -m tests.harness.tools.mutation                      # the reference Raft; takes hours
    python -m tests.harness.tools.mutation --service kvraft
    python -m tests.harness.tools.mutation --raft tests/harness/staff/solutions/styles/pool.py --sample 40
    python -m tests.harness.tools.mutation --only 'RequestVote .*early' --show

Rerun an interrupted command to resume. The exit status is 1 if a change survives and is not listed in `judged/`, or
if a listed change no longer exists or no longer survives.
"""

import argparse
import ast
import difflib
import re
import sys
from collections.abc import Sequence
from pathlib import Path
from random import Random

from labrun.hunt.amount import Amount
from labrun.solution.locate import SolutionError

from . import explanations, report
from .judgements import read_judgements
from .measurement import Measurement
from .results import FOLDER, Result, Results
from .steps import UnchangedFails
from .subject import SHIPPED, Subject


def amount_or_zero(text: str) -> Amount | None:
    if text == "0":
        return None
    if amount := Amount.parse(text):
        return amount
    raise argparse.ArgumentTypeError(f"write seconds (60) or a number of walks (500x), not {text!r}")


def regex(text: str) -> re.Pattern[str]:
    try:
        return re.compile(text)
    except re.error as e:
        raise argparse.ArgumentTypeError(f"{text!r} is no regular expression: {e}") from None


def parse_arguments(argv: Sequence[str] | None) -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    solution = parser.add_mutually_exclusive_group()
    solution.add_argument("--raft", default=str(SHIPPED), help="the Raft to change (default: the reference Raft)")
    solution.add_argument("--service", help="the key/value service to change")
    add = parser.add_argument
    add("--sample", type=int, metavar="N", help="run a fixed sample of N changes")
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
        type=amount_or_zero,
        default="60",
        help="length of each hunt: seconds, a number of walks such as 100x, or 0 to skip it (default: 60)",
    )
    add(
        "--harmless-hunt",
        type=amount_or_zero,
        default="100x",
        metavar="HUNT",
        help="like --hunt, for changes that are listed as harmless (default: 100x)",
    )
    add("--again", choices=["tests", "hunt"], help="rerun this stage for the changes that no lab test caught")
    add("--results", type=Path, default=FOLDER, metavar="FOLDER", help="folder in which to store the results")
    add("--report", action="store_true", help="print the stored results, and exit")
    add("--causes", action="store_true", help="also count how often failure reports point to the mutated code")
    add("--show", action="store_true", help="print each change as a diff, and exit")
    add(
        "--write",
        type=Path,
        metavar="FOLDER",
        help="write the solution to FOLDER, and exit; with --only, first apply the matching change",
    )
    return parser.parse_args(argv)


def choose(subject: Subject, options: argparse.Namespace) -> list[str]:
    """Return the names of the changes to measure. A sample keeps its changes when others are added to the solution."""
    drawn = sorted(subject.mutants, key=lambda name: Random(name).random())[: options.sample]
    return [name for name in subject.mutants if name in drawn and options.only.search(name)]


def show(subject: Subject, name: str) -> None:
    mutant = subject.mutants[name]
    before = ast.unparse(ast.parse(subject.sources[mutant.file])).splitlines()
    diff = difflib.unified_diff(before, mutant.change.source.splitlines(), lineterm="")
    print(name, *list(diff)[3:], "", sep="\n")


def write(subject: Subject, only: re.Pattern[str], folder: Path) -> None:
    """Write the solution into a folder and print its place. A pattern `only` selects the one change to make."""
    names = list(filter(only.search, subject.mutants)) if only.pattern else []
    if only.pattern and len(names) != 1:
        sys.exit("\n    ".join([f"--write needs one change, but --only matches {len(names)}", *names]))
    if folder.is_file() or any(folder.glob("*.py")):
        sys.exit(f"--write {folder} could overwrite a solution; name a folder without Python files")
    mutants = [subject.mutants[name] for name in names]
    print(subject.write({mutant.file: mutant.change.source for mutant in mutants}, folder))


def main(argv: Sequence[str] | None = None) -> int:
    options = parse_arguments(argv)
    subject = Subject.find(options.service or options.raft, is_service=bool(options.service))
    if options.write:
        write(subject, options.only, options.write)
        return 0
    names = choose(subject, options)
    if options.show:
        for name in names:
            show(subject, name)
        return 0

    def is_outdated(result: Result) -> bool:
        return result.name in names and result.stage == options.again and result.finding.step not in ("crash", "lab")

    results = Results(options.results / f"{subject.name}.jsonl", subject.mutants)
    if options.again:
        results.forget(is_outdated)
    tests = list(filter(options.tests.search, subject.tests))
    judgements = read_judgements(subject.name)
    measurement = Measurement(subject, results, judgements, tests, options.seeds, options.hunt, options.harmless_hunt)
    for name in () if options.report else names:
        measurement.measure(name)
        print(f"{results.step(name, options.seeds):8}{name}", flush=True)
    problems = list(report.problems(measurement, names))
    causes = explanations.report(measurement, names) if options.causes else ()
    print(*causes, *problems, *report.times(measurement, names), "", *report.table(measurement, names), sep="\n")
    return 1 if problems else 0


if __name__ == "__main__":
    try:
        sys.exit(main())
    except (SolutionError, UnchangedFails) as e:
        sys.exit(str(e))
