"""Check that the printed commands of failing walks repeat them, event by event.

    python -m tests.harness.tools.repeat_walks --walks 200

The tool plants the mistakes of `traps`, and draws walks until one fails. For each such walk, it compares two pairs of
journals: that of the search with that of the saved test, and that of a hunt's report with that of its printed command.
All but the search run in new processes. The exit status is 1 if any pair differs.
"""

import argparse
import itertools
import json
import shlex
import subprocess
import sys
import tempfile
from collections import Counter
from collections.abc import Iterator
from concurrent.futures import ProcessPoolExecutor
from pathlib import Path
from random import Random

from labrun.hunt.execute import Outcome, Target, execute
from labrun.hunt.printing import as_test
from labrun.record import Record, from_line
from labrun.run.hiding import no_output

from .traps.finding import target_for
from .traps.measuring import PLANTED

MAX_SEEDS, MAX_WALKS = 20, 4  # for one mistake
LABS = {"2": 5, "3": 2, "4": 1}  # with their weights: the later ones take longer
MAX_WORK = 60_000  # scheduling events of a walk. Recording and drawing a longer one three times takes half a minute
HASTY = "import labrun.hunt.search\nlabrun.hunt.search.MAX_SHRINK_RUNS = 4\n"  # a plugin


def failing_walks(target: Target, seeds: range, *, with_stalls: bool) -> Iterator[Outcome]:
    """Yield the walks that fail, of those in which threads stall, or of the others. Skip those that are too long."""
    for seed in seeds:
        walk = target.walk(seed)
        if any("cfg.stalls" in line for line in walk.lines) != with_stalls:
            continue
        with no_output():
            outcome = execute(target, walk, seed, depth="messages")
        if outcome.kind and outcome.work > MAX_WORK:
            continue
        if outcome.kind and outcome.failed_run and outcome.failed_run.has_stalls == with_stalls:
            yield outcome


def differences(target: Target, outcome: Outcome, folder: Path) -> list[str]:
    """Return a line for each pair of journals that differ."""
    assert outcome.failed_run
    assert outcome.failed_run.journal
    options = [f"{each.piece.option}={each.what}" for each in target.solutions if each.piece in target.solutions.own]
    (folder / "hasty.py").write_text(HASTY)
    (folder / "test_scenario.py").write_text(as_test(target, outcome), "utf-8")
    _, of_test = _failure_of(folder, "test_scenario.py", *options)
    hunt = "-m", target.part, "--hunt=1x", "-k", target.test, f"--seed={outcome.seed}", "-phasty"
    record, of_hunt = _failure_of(folder, *hunt, *options)
    _, of_command = _failure_of(folder, *shlex.split(record.repeat)[1:]) if record else (None, ["no command"])
    pairs = {
        "the saved test": (list(outcome.failed_run.journal.lines())[1:], of_test),
        "the command": (of_hunt, of_command),
    }
    found = []
    for name, journals in pairs.items():
        if unequal := next(
            (pair for pair in itertools.zip_longest(*map(_without_threads, journals)) if pair[0] != pair[1]), None
        ):
            found.append(f"{name} of {target.part} with the seed {outcome.seed}: {unequal}")
    return found


def _without_threads(journal: list[str]) -> list[str]:
    """Cut the list of threads from a failure's text. Only a saved test has a line of its own there."""
    return [line.partition("The threads:")[0] for line in journal]


def _failure_of(folder: Path, *arguments: str) -> tuple[Record | None, list[str]]:
    """Run pytest, and return the record of its failure with the events of its journal."""
    report = Path(tempfile.mkdtemp(dir=folder))
    command = [sys.executable, "-m", "pytest", *arguments, f"--report={report}"]
    subprocess.run(command, cwd=folder, capture_output=True, check=False)
    records = [from_line(line) for file in report.glob("records.jsonl") for line in file.read_bytes().splitlines()]
    record = next((each for each in records if each and each.journal), None)
    return record, (report / record.journal).read_text("utf-8").splitlines()[1:] if record else []


def compare(name: str, seeds: range, *, with_stalls: bool, most: int = 1) -> list[list[str]]:
    """Return the differences for each of the first walks that find a trap."""
    planted = PLANTED[name]
    with tempfile.TemporaryDirectory() as folder:
        target = target_for(planted.part, next(iter(planted.designs.values()))(Path(folder)))
        outcomes = itertools.islice(failing_walks(target, seeds, with_stalls=with_stalls), most)
        return [differences(target, outcome, Path(folder)) for outcome in outcomes]


def _attempt(seed: int) -> tuple[str, bool, list[list[str]]]:
    rng = Random(seed)
    (lab,) = rng.choices(list(LABS), list(LABS.values()))
    name = rng.choice([name for name, planted in PLANTED.items() if planted.part.startswith(lab)])
    with_stalls = rng.random() < 0.5
    seeds = range(MAX_SEEDS * seed, MAX_SEEDS * (seed + 1))
    return name, with_stalls, compare(name, seeds, with_stalls=with_stalls, most=MAX_WALKS)


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--walks", type=int, default=20, help="the number of failing walks (default: 20)")
    parser.add_argument("--seed", type=int, default=1, help="the first seed (default: 1)")
    parser.add_argument("-n", type=int, default=2, help="the number of processes (default: 2)")
    options = parser.parse_args()
    walks: Counter[str] = Counter()
    unequal = 0
    with ProcessPoolExecutor(options.n) as pool:
        attempts = pool.map(_attempt, itertools.count(options.seed), buffersize=4 * options.n)
        failing = ((name, stalls, found) for name, stalls, of_walks in attempts for found in of_walks)
        for name, with_stalls, found in itertools.islice(failing, options.walks):
            kind = f"lab {PLANTED[name].part[0]}, {'with' if with_stalls else 'without'} stalls"
            walks[kind] += 1
            unequal += bool(found)
            print("DIFFERS" if found else "repeats", f"{name}, {kind}", *found, flush=True)
        pool.shutdown(cancel_futures=True)
    print(json.dumps(dict(sorted(walks.items())), indent=2))
    print(f"{walks.total() - unequal} of {walks.total()} failing walks repeat")
    return bool(unequal)


if __name__ == "__main__":
    sys.exit(main())
