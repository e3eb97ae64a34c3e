"""Mutate the code that decides verdicts and points, and list the mutants that survive the quick tests.

    python -m tests.harness.tools.verdict_mutants --sample 60 --seed 1
    python -m tests.harness.tools.verdict_mutants --only lateness --tests tests/harness/test_labgrade/students

The tool copies the project, including uncommitted changes, and runs the quick tests once to find out which tests
cover each mutated line. It then runs only those tests for each mutant. It misses tests that reach a line only inside
the grader's sandbox or through a cached result, so running all quick tests may catch a few of the survivors.

The same seed selects the same mutants, as long as their statements still exist. Not every survivor is a gap in the
tests: a mutant may change only the wording of a message, or have no effect.
"""

import argparse
import queue
import sys
import tempfile
from collections.abc import Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from labrun import HOME
from labrun.installation.cores import usable_cores

from .runs import CannotMeasure, ProjectCopy, Reach
from .subjects import SUBJECTS, Mutant, draw, find_mutants


def path_in_project(text: str) -> str:
    """Return a path relative to the project's root, so that it also names the tests in a copy."""
    path, root = Path(text).resolve(), HOME.resolve()
    if not (path.is_relative_to(root) and path.exists()):
        raise argparse.ArgumentTypeError(f"{text} is no file or folder of the project")
    return path.relative_to(root).as_posix()


def parse_arguments(argv: Sequence[str] | None) -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--sample", type=int, default=60, metavar="N", help="sample N mutants (default: %(default)s)")
    parser.add_argument("--seed", type=int, default=1, help="seed for the sample (default: %(default)s)")
    parser.add_argument(
        "--only",
        default="",
        metavar="TEXT",
        help=f"only sample mutants whose name contains TEXT; each name begins with its subject: {', '.join(SUBJECTS)}",
    )
    parser.add_argument(
        "--tests",
        nargs="+",
        type=path_in_project,
        default=["tests/harness"],
        metavar="PATH",
        help="run only the quick tests in these paths",
    )
    arguments = parser.parse_args(argv)
    if arguments.sample < 1:
        parser.error("--sample must be at least 1")
    return arguments


def try_mutants(mutants: Sequence[Mutant], copies: Sequence[ProjectCopy], reach: Reach) -> Iterator[str]:
    """Yield the result of `find_catch` for each mutant. Each copy of the project tries one mutant at a time."""
    idle: queue.SimpleQueue[ProjectCopy] = queue.SimpleQueue()
    for copy in copies:
        idle.put(copy)

    def find_catch(mutant: Mutant, source: str) -> str:
        copy = idle.get()
        try:
            return copy.find_catch(mutant, source, reach)
        finally:
            idle.put(copy)

    sources = [mutant.change.edited for mutant in mutants]  # in one thread, because changes share their syntax tree
    with ThreadPoolExecutor(len(copies)) as pool:
        try:
            yield from pool.map(find_catch, mutants, sources)
        finally:  # after Ctrl-C or an error, do not wait for the running tests
            for copy in copies:
                copy.stop()


def summary(mutants: Sequence[Mutant], survivors: Sequence[Mutant], reach: Reach) -> Iterator[str]:
    """Yield the lines that list the survivors, and then count the caught mutants of each subject."""
    for mutant in survivors:
        tests = len(reach.tests_for(mutant))
        yield f"{mutant.file}:{mutant.change.line} survives (tests that reach it: {tests})"
        yield f"    {mutant.change.name}"
    for subject in SUBJECTS:
        drawn = sum(mutant.subject == subject for mutant in mutants)
        surviving = sum(mutant.subject == subject for mutant in survivors)
        if drawn:
            yield f"{subject:<16} {drawn - surviving:3} of {drawn:3} caught"
    yield f"{'all':<16} {len(mutants) - len(survivors):3} of {len(mutants):3} caught"


def main(argv: Sequence[str] | None = None) -> None:
    arguments = parse_arguments(argv)
    candidates = [mutant for mutant in find_mutants(HOME) if arguments.only in mutant.name]
    if not candidates:
        sys.exit(f"no mutant's name contains {arguments.only!r}")
    mutants = draw(candidates, arguments.sample, arguments.seed)
    print(f"{len(mutants)} of {len(candidates)} mutants; finding the tests that reach them", flush=True)

    cores = usable_cores()
    with tempfile.TemporaryDirectory() as scratch:
        copies = [ProjectCopy(HOME, Path(scratch, str(number)).resolve()) for number in range(cores)]
        # Many tests wait, so there are more workers than cores.
        reach = copies[0].measure_reach(arguments.tests, mutants, workers=2 * cores)
        for test in reach.failed:
            print(f"left out, because it fails without a change: {test}")
        survivors = []
        for mutant, catch in zip(mutants, try_mutants(mutants, copies, reach), strict=True):
            print(f"{mutant.name}\n    {f'caught by {catch}' if catch else 'SURVIVES'}", flush=True)
            if not catch:
                survivors.append(mutant)
    print("", *summary(mutants, survivors, reach), sep="\n")


if __name__ == "__main__":
    try:
        main()
    except CannotMeasure as e:
        sys.exit(str(e))
    except KeyboardInterrupt:
        sys.exit(130)
