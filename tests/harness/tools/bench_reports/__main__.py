"""Count how often the final screen of a failure report points to a randomly planted mistake.

    python -m tests.harness.tools.bench_reports FOLDER
    python -m tests.harness.tools.bench_reports FOLDER --times [--only PATTERN]
    python -m tests.harness.tools.bench_reports FOLDER --without-each

The first run mutates random statements (support/code_changes.py) until enough mutants fail one of their lab's faster
tests, and stores each failure in FOLDER. Later runs replay the stored failures, optionally with another version of
the lab.

The final screen is the output that remains visible in an 80 by 24 terminal. It "names the function" if it contains
the FILE:LINE of any line in the mutated function. It "shows the line" if it quotes the mutated line. A deleted
statement is replaced with `pass`.

With --times, the tool instead divides the CPU time of each stored failure by that of the same test without the mistake.
A service runs on the Raft that --raft names, as a student's service runs on her own. --python adds a second version.

With --without-each, the tool explains each failure again with one detector or heuristic switched off. It counts the
screens that change, and those that lose or gain the mutated function or line.
"""

import argparse
import multiprocessing
import shlex
import sys
from collections import defaultdict
from collections.abc import Iterator, Sequence
from dataclasses import replace
from functools import partial
from itertools import islice
from pathlib import Path
from random import Random
from typing import NamedTuple

from labrun.report.trials_table import table
from screens import HARNESS, Failure
from support.code_changes import find_changes

from .ablation import print_table, screens_without_each
from .mutants import Score, first_failure, hunk_of, repeat, score
from .times import print_times


class Piece(NamedTuple):
    share: float  # of the failures
    default: str
    parts: str
    tests: str  # the quicker ones, because a harmless change runs them all


PIECES = {
    "raft": Piece(
        0.55,
        "tools/correct_rafts/plain_raft.py",
        "2A or 2B or 2C or 2D",
        "Election Agree2B Failure2B Rejoin Count2B TestPersist SnapshotBasic InstallCrash AllCrash",
    ),
    "service": Piece(
        0.2, "staff/solutions/service_styles/one_condition.py", "3A or 3B", "OneKey OnePartition SnapshotRPC Recover3B"
    ),
    "shardctrler": Piece(0.1, "staff/solutions/plain_shards/shardctrler", "4A", "Test"),
    "shardkv": Piece(0.15, "staff/solutions/plain_shards/shardkv", "4B", "Static JoinLeave TestSnapshot"),
}


def draw_changes(option: str, solution: str, rng: Random) -> Iterator[Failure]:
    """Yield all changes of a solution in a random order, each with a command that ends at the first failure."""
    piece = PIECES[option]
    selection = f"-m '{piece.parts}' -k '{' or '.join(piece.tests.split())}'"
    unchanged = Failure(solution, (), f"pytest {selection} --{option} {Path(solution).name} --sim --seed 1 -x")
    changes = [(file, change) for file, source in unchanged.changed_files().items() for change in find_changes(source)]
    for file, change in rng.sample(changes, len(changes)):
        yield replace(unchanged, hunks=(hunk_of(file, change.unchanged, change.edited),))


def draw_failures(options: argparse.Namespace) -> None:
    options.folder.mkdir(parents=True)
    with multiprocessing.Pool(options.n) as pool:
        for option, piece in PIECES.items():
            changes = draw_changes(option, getattr(options, option), Random(options.seed))
            wanted = round(piece.share * options.failures)
            failures: list[Failure] = []
            while batch := list(islice(changes, wanted - len(failures))):
                failures += filter(None, pool.imap(first_failure, batch))
            for number, failure in enumerate(failures):
                failure.write(options.folder / f"{option}-{number:02}.txt")


def row_of(title: str, scores: Sequence[Score]) -> list[str]:
    return [title, str(len(scores)), *(str(sum(column)) for column in zip(*scores, strict=True))]


def on_raft(failure: Failure, raft: str) -> Failure:
    """Return a service's failure with this Raft in place of the reference solution."""
    if "--raft" in failure.command:
        return failure
    return replace(failure, command=f"{failure.command} {shlex.quote(f'--raft={HARNESS / raft}')}")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("folder", type=Path, metavar="FOLDER")
    parser.add_argument("--python", help="interpreter that has another lab version installed")
    parser.add_argument("--failures", type=int, default=100, help="number of failures to collect (default: 100)")
    parser.add_argument("--seed", type=int, default=1, help="seed for choosing the mutations (default: 1)")
    parser.add_argument("--only", default="*", metavar="PATTERN", help="names of the stored failures (default: *)")
    parser.add_argument("--times", action="store_true", help="measure CPU times, and not where the screens lead")
    parser.add_argument("--without-each", action="store_true", help="count what each detector and heuristic adds")
    parser.add_argument("--screens", type=Path, metavar="FOLDER", help="with --times: keep each last screen there")
    parser.add_argument("-n", type=int, help="number of processes (default: one for each core)")
    for option, piece in PIECES.items():
        parser.add_argument(
            f"--{option}", default=piece.default, help=f"solution to mutate, relative to {HARNESS.name}/"
        )
    options = parser.parse_args()
    if not options.folder.exists():
        draw_failures(options)
    files = sorted(options.folder.glob(f"{options.only}.txt"))
    if options.times:
        failures = {file.stem: on_raft(Failure.read(file), options.raft) for file in files}
        print_times(failures, [sys.executable, *filter(None, [options.python])], options.screens)
        return
    if options.without_each:
        with multiprocessing.Pool(options.n) as pool:
            print_table(zip(files, pool.imap(screens_without_each, files), strict=True))
        return

    by_piece, by_kind = defaultdict(list), defaultdict(list)
    with multiprocessing.Pool(options.n) as pool:
        for file, failure in zip(files, pool.imap(partial(repeat, python=options.python), files), strict=True):
            if failure.screen:
                by_piece[file.stem.partition("-")[0]].append(score(failure))
                by_kind[f"finding: {failure.kind}"].append(score(failure))
    rows = [
        ["", "failures", "function named", "line shown"],
        *(row_of(kind, scores) for kind, scores in sorted(by_kind.items(), key=lambda pair: -len(pair[1]))),
        *(row_of(piece, scores) for piece, scores in by_piece.items()),
        row_of("all", [each for scores in by_piece.values() for each in scores]),
    ]
    print(*table(rows), sep="\n")


if __name__ == "__main__":
    main()
