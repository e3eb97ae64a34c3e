"""Compare the journal of a failing walk with the journals of its reruns in new processes.

There are two pairs of journals: the search and the saved test, and a hunt's report and its printed command.
"""

import itertools
import shlex
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from pathlib import Path

from labrun.hunt.execute import Outcome, Target, execute
from labrun.hunt.printing import as_test
from labrun.record import Record, from_line
from labrun.run.hiding import no_output
from tools.traps.finding import target_for
from tools.traps.measuring import PLANTED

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


def compare(trap: str, seeds: range, *, with_stalls: bool) -> list[str]:
    """Return the differences for the first walk that finds a trap. One of the seeds must give such a walk."""
    planted = PLANTED[trap]
    with tempfile.TemporaryDirectory() as folder:
        target = target_for(planted.part, next(iter(planted.designs.values()))(Path(folder)))
        outcome = next(failing_walks(target, seeds, with_stalls=with_stalls), None)
        assert outcome, f"no walk finds {trap}"
        return differences(target, outcome, Path(folder))
