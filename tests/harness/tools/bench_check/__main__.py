"""The command of the benchmark."""

from __future__ import annotations

import argparse
import json
import math
import os
import subprocess
import sys
import tempfile
from collections import Counter
from collections.abc import Sequence
from dataclasses import asdict, dataclass, field
from pathlib import Path
from random import Random

from labgrade.commands.gallery import FOLDERS, bugs
from labrun import HOME, PACKAGES
from labrun.catalog import lab_of_part
from labrun.check.checks import ORDER
from labrun.trials_table import table

from . import __doc__ as usage
from .processor_clock import SETTINGS

CORES = 2
MAX_RATE = 0.5  # a mistake is rare if the gallery promises that fewer trials of its test fail
WARM_UP = 5.0  # s of a check that only compiles the modules


@dataclass(frozen=True)
class Mistake:
    part: str
    path: Path

    def path_in(self, checkout: Path) -> Path:
        """Return the checkout's own copy of a solution of the gallery, which builds on its reference solution."""
        return checkout / self.path.relative_to(HOME) if self.path.parent in FOLDERS else self.path


@dataclass(frozen=True)
class Measurement:
    """One check of one mistake."""

    checkout: str
    mistake: str
    seed: int
    seconds: float  # of processor time
    ending: str  # "failure in CHECK", "wrong step", "warning" or "cap"
    screen: str
    by_check: dict[str, float] = field(default_factory=dict)  # s in trials that have ended; 3e1d70c has none

    @property
    def time_to_report(self) -> float:
        return math.inf if self.ending == "cap" else self.seconds


def rare_mistakes() -> list[Mistake]:
    return [Mistake(bug.part, bug.path) for bug in bugs() if bug.rate < MAX_RATE and not bug.is_for_any_test]


def python_of(checkout: Path) -> str:
    own = checkout / ".venv/bin/python"
    return str(own) if own.exists() else sys.executable


def measure(checkout: Path, mistake: Mistake, seed: int, cap: float, bytecode: Path) -> Measurement:
    """Run one check. `bytecode` is a folder for the compiled modules, so that the checkout stays unchanged."""
    solution = f"{lab_of_part(mistake.part).subject.option}={mistake.path_in(checkout)}"
    options = ["-m", mistake.part, solution, "--check", f"-n{CORES}", f"--seed={seed}", "-pno:cacheprovider", "-q"]
    command = [python_of(checkout), "-m", "pytest", *options]
    with tempfile.TemporaryDirectory() as folder:
        result = Path(folder, "result.json")
        environment = {
            "PATH": os.defpath,
            "PYTHONPATH": os.pathsep.join([str(checkout), str(Path(__file__).parent)]),
            "PYTHONPYCACHEPREFIX": str(bytecode),
            "PYTEST_PLUGINS": "processor_clock",
            SETTINGS: json.dumps({"cap": cap, "cores": CORES, "result": str(result)}),
        }
        run = subprocess.run(command, cwd=checkout, env=environment, capture_output=True, text=True)
        if not result.exists():
            sys.exit(f"the check of {mistake.path} has not begun:\n{run.stdout}{run.stderr}")
        return Measurement(str(checkout), mistake.path.stem, seed, **json.loads(result.read_text()), screen=run.stdout)


def warm_up(checkout: Path, bytecode: Path) -> None:
    """Compile the lab, and with a short check the libraries, so that no measurement pays for it."""
    command = [python_of(checkout), "-m", "compileall", "-q", *PACKAGES]
    subprocess.run(command, cwd=checkout, env={"PYTHONPYCACHEPREFIX": str(bytecode)}, capture_output=True)
    measure(checkout, Mistake("2A", HOME / "raft/raft.py"), 1, WARM_UP, bytecode)


def read_measurements(file: Path) -> dict[tuple[str, str, int], Measurement]:
    lines = file.read_text().splitlines() if file.exists() else []
    return {(m.checkout, m.mistake, m.seed): m for m in (Measurement(**json.loads(line)) for line in lines)}


def measure_missing(
    file: Path, checkouts: Sequence[Path], cases: Sequence[tuple[Mistake, int]], cap: float, budget: float
) -> None:
    """Add the missing measurements to the file, until they have taken `budget` seconds of processor time."""
    known, bytecode = read_measurements(file), file.resolve().with_suffix(".bytecode")
    done = {key for key, m in known.items() if m.ending != "cap" or m.seconds >= cap}
    missing = [(c, m, seed) for m, seed in cases for c in checkouts if (str(c), m.path.stem, seed) not in done]
    if budget <= 0:
        return
    for checkout in {checkout for checkout, _, _ in missing}:
        warm_up(checkout, bytecode)
    for checkout, mistake, seed in missing:
        if budget <= 0:
            return
        m = measure(checkout, mistake, seed, cap, bytecode)
        budget -= m.seconds
        print(f"{checkout.name}, {m.mistake}, seed {seed}: {m.seconds} s, {m.ending}", file=sys.stderr, flush=True)
        with file.open("a") as lines:
            print(json.dumps(asdict(m)), file=lines)


def percentile(values: Sequence[float], share: float) -> float:
    """Return the smallest of the values that at least this share of them does not exceed."""
    return sorted(values)[math.ceil(share * len(values)) - 1]


def comparison(rows: Sequence[Sequence[Measurement]], cap: float) -> list[str]:
    """Return the lines of a table. Each row has the measurements of one mistake, one for each checkout."""

    def cell(seconds: float) -> str:
        return f"over {cap:g} s" if math.isinf(seconds) else f"{seconds:.1f} s"

    columns = list(zip(*rows, strict=True))
    lines = [["mistake", *(text for column in columns for text in (Path(column[0].checkout).name, ""))]]
    for row in sorted(rows, key=lambda row: (row[0].time_to_report, row[0].mistake)):
        lines.append([row[0].mistake, *(text for m in row for text in (cell(m.time_to_report), m.ending))])
    for title, share in ((f"median of {len(rows)}", 0.5), ("90th percentile", 0.9)):
        figures = (percentile([m.time_to_report for m in column], share) for column in columns)
        lines.append([title, *(text for seconds in figures for text in (cell(seconds), ""))])
    return table(lines)


def yields(measurements: Sequence[Measurement]) -> list[str]:
    """Return the lines of a table: how many failures and wrong steps each kind of run has found first, in what time."""
    finds = Counter(m.ending.replace("wrong step", "steps").removeprefix("failure in ") for m in measurements)
    lines = [["check", "finds", "seconds", "finds in 100 s"]]
    for check in ORDER:
        if seconds := sum(m.by_check.get(check, 0) for m in measurements):
            lines.append([check, str(finds[check]), f"{seconds:.0f}", f"{100 * finds[check] / seconds:.1f}"])
    return table(lines)


def mistake_from(argument: str) -> Mistake:
    part, _, path = argument.partition(":")
    if not (path and Path(path).exists()):
        raise argparse.ArgumentTypeError(f"write a part and an existing solution, as in 2C:my.py, not {argument}")
    return Mistake(part, Path(path).resolve())


def main() -> None:
    parser = argparse.ArgumentParser(description=usage, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("results", type=Path, help="the file that keeps the measurements")
    parser.add_argument("--beside", type=Path, help="another checkout; its figures come first")
    parser.add_argument("--only-beside", action="store_true", help="leave out this checkout")
    parser.add_argument("--also", type=mistake_from, nargs="+", default=[], metavar="PART:FILE", help="more mistakes")
    parser.add_argument("--seeds", type=int, default=1, help="for each mistake (1)")
    parser.add_argument("--cap", type=float, default=40, help="s of processor time for one check (40)")
    parser.add_argument(
        "--budget", type=float, default=math.inf, help="s of processor time for this run; 0 only prints"
    )
    options = parser.parse_args()
    if options.only_beside and not options.beside:
        parser.error("--only-beside requires --beside")
    checkouts = [options.beside.resolve()] if options.beside else []
    if not options.only_beside:
        checkouts.append(HOME)
    mistakes = [m for m in rare_mistakes() if all(m.path_in(checkout).exists() for checkout in checkouts)]
    mistakes += options.also
    mistakes.sort(key=lambda mistake: Random(mistake.path.stem).random())  # a run that is cut short has a fair sample
    cases = [(mistake, seed) for seed in range(1, options.seeds + 1) for mistake in mistakes]
    measure_missing(options.results, checkouts, cases, options.cap, options.budget)
    known = read_measurements(options.results)
    keys = [[(str(checkout), mistake.path.stem, seed) for checkout in checkouts] for mistake, seed in cases]
    if rows := [[known[key] for key in row] for row in keys if all(key in known for key in row)]:
        print("\n".join(comparison(rows, options.cap)))
        if not options.only_beside:
            print("", *yields([row[-1] for row in rows]), sep="\n")


if __name__ == "__main__":
    main()
