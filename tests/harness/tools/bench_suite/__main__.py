"""Benchmark the lab in virtual time. Use an otherwise idle machine.

    python -m tests.harness.tools.bench_suite                   # this checkout, with the reference Raft
    python -m tests.harness.tools.bench_suite --beside FOLDER   # compare it with another checkout
    python -m tests.harness.tools.bench_suite --tables          # tables for the parts and for long logs

CPU times are medians over several seeds; peak memory is measured in a single run. With `--beside`, the two checkouts
alternate for each seed, so that background load affects both equally. The last column is the median ratio.

`--race` is measured with `--race-share 0`. A higher share adds scheduling points, so the same seed would produce a
different run, which may take twice as long.
"""

import argparse
import ast
import functools
import json
import os
import resource
import shutil
import statistics
import subprocess
import sys
import tempfile
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import Any

from labrun import HOME
from support.paths import SOLUTIONS

PLAIN = SOLUTIONS / "plain/unchanged.py"
LONG_LOG_TRIALS = Path(__file__).with_name("long_log_trials.py")

MODES: dict[str, dict[str, bool]] = {"--sim": {}, "--race": {"race": True}, "--sim --isolate": {"isolate": True}}
TABLE_ROWS = {"--sim": "2A 2B 2C 2D 3A 3B", "--race": "2A 2B", "--sim --isolate": "2A 2B"}
SNAPSHOT_PARTS = ("2D", "3B")  # the plain Raft has no snapshots
MAXRSS_UNIT = 1 if sys.platform == "darwin" else 1024  # bytes
MEMORY_RUNS = {"-m 2A": 10, "-m 2C -k TestFigure8Unreliable2C": 2}  # the trials of the shorter run

WORKER = """
import gc, json, os, sys, time
from pathlib import Path
home = Path(sys.argv[1])
sys.path.insert(0, str(home))
from labrun import HOME
from labrun.labs.kv.description import SERVICE
from labrun.run.trial_run import run_trial
from labrun.run.trial_settings import TrialSettings
from labrun.solution.locate import find
from labrun.solution.solutions import Solutions
assert home.resolve() == HOME.resolve(), HOME
raft = find(sys.argv[2], Path())


def run(*args, **options):
    result = run_trial(TrialSettings(*args, **options))
    if result.error is not None:
        raise result.error


def used():
    "Processor time of this process, and on Linux of its fork server with all server processes that have ended."
    seconds = time.process_time()
    if sys.platform == "linux":
        for pid in Path(f"/proc/self/task/{os.getpid()}/children").read_text().split():
            fields = Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()
            seconds += sum(map(int, fields[11:15])) / os.sysconf("SC_CLK_TCK")
    return seconds


for line in sys.stdin:
    file, tests, seed, isolate, race, paper = json.loads(line)
    has_service = Path(file).name.startswith("test_3")
    solutions = Solutions.of(raft, find("kvraft", home, SERVICE)) if has_service else Solutions.of(raft)
    share = 0.0 if race else None
    began = used()
    for test in tests:
        gc.disable()  # as the plugin does: a world is collected after its trial
        run(solutions, Path(file), test, seed, isolate=isolate, race_share=share, paper="fail" if paper else "off")
        gc.enable()
    print(used() - began, flush=True)
"""


class Tree:
    """A checkout, with a process that runs trials of a Raft in it. The default is the checkout's reference Raft."""

    def __init__(self, home: Path, raft: Path | None = None) -> None:
        self.home = home
        self.raft = raft or home / "raft/raft.py"

    @functools.cached_property
    def _worker(self) -> subprocess.Popen[str]:
        command = [sys.executable, "-c", WORKER, str(self.home), str(self.raft)]
        return subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True, cwd=self.home)

    def file(self, part: str) -> Path:
        return self.home / f"tests/test_{part.lower()}.py"

    def tests(self, part: str) -> list[str]:
        source = ast.parse(self.file(part).read_text())
        return [f.name for f in source.body if isinstance(f, ast.FunctionDef) and f.name.startswith("Test")]

    def trial(
        self,
        file: Path,
        tests: Sequence[str],
        seed: int,
        isolate: bool = False,
        race: bool = False,
        paper: bool = False,
    ) -> float:
        """Run one trial of each test, and return the CPU time in s."""
        assert self._worker.stdin is not None
        assert self._worker.stdout is not None
        print(json.dumps([str(file), tests, seed, isolate, race, paper]), file=self._worker.stdin, flush=True)
        return float(self._worker.stdout.readline())

    def part(self, part: str, **how: bool) -> Callable[[int], float]:
        return lambda seed: self.trial(self.file(part), self.tests(part), seed, **how)

    def test(self, file: Path, test: str) -> Callable[[int], float]:
        return lambda seed: self.trial(file, [test], seed)

    def warm_up(self) -> None:
        self.part("2A", race=True)(0)  # compiles and instruments the modules
        self.part("2A", isolate=True)(0)  # starts the fork server

    def dearer(self, part: str, **watched: bool) -> Callable[[int], float]:
        """Measure how many times longer a part takes with --isolate, --race or --paper."""
        return lambda seed: self.part(part, **watched)(seed) / self.part(part)(seed)

    def pytest(self, trials: int) -> Callable[[int], float]:
        """Measure part 2A with pytest and two xdist workers: CPU time for each seed, in s."""

        arguments = ["-q", "-p", "no:cacheprovider", "-m", "2A", "--sim", "-n", "2", "--trials", str(trials), "tests"]
        return lambda seed: _seconds(self._run("pytest", *arguments, "--seed", str(1000 * seed))) / trials

    def peak_memory(self, arguments: str, trials: int) -> Callable[[int], float]:
        """Measure the peak memory of one process of pytest with so many trials in virtual time, in bytes."""

        def run(seed: int) -> float:
            how = ["-q", "-p", "no:cacheprovider", "--sim", f"--trials={trials}", f"--seed={seed}", "tests"]
            return self._run("pytest", *arguments.split(), *how).ru_maxrss * MAXRSS_UNIT

        return run

    def grading(self, trials: int) -> Callable[[int], float]:
        """Measure the grading of a submission of 2A, with the trials that the checkout adds by default: s."""

        def run(seed: int) -> float:
            how = ["--sim", "--trials", str(trials), "--seed", str(seed), "--sandbox", "none", "-n", "1"]
            with tempfile.TemporaryDirectory() as folder:
                submission = shutil.copy(self.home / "raft" / "raft.py", folder)
                return _seconds(self._run("labgrade", "grade", submission, "--out", f"{folder}/out", *how))

        return run

    def _run(self, module: str, *arguments: str) -> resource.struct_rusage:
        """Run a module as a program, and return what its processes have used."""
        environment: Any = {"PYTHONPATH": str(self.home), "PATH": "/usr/bin:/bin"}
        command = [sys.executable, "-m", module, *arguments]
        process = subprocess.Popen(command, cwd=self.home, env=environment, stdout=subprocess.DEVNULL)
        _, status, usage = os.wait4(process.pid, 0)
        process.returncode = os.waitstatus_to_exitcode(status)
        if process.returncode:
            raise subprocess.CalledProcessError(process.returncode, command)
        return usage


def _seconds(usage: resource.struct_rusage) -> float:
    return usage.ru_utime + usage.ru_stime


def compare(
    name: str, unit: float, seeds: int, use: Callable[[Tree], Callable[[int], float]], trees: list[Tree]
) -> None:
    """Print the medians of one figure, in seconds divided by `unit`."""
    rows = [[use(tree)(seed) for tree in trees] for seed in range(1, seeds + 1)]
    medians = [statistics.median(column) / unit for column in zip(*rows, strict=True)]
    ratio = f"  ratio {statistics.median(row[-1] / row[0] for row in rows):.2f}" if len(trees) > 1 else ""
    print(f"{name:52}" + "".join(f"{median:9.3g}" for median in medians) + ratio, flush=True)


def compare_memory(trees: list[Tree]) -> None:
    """Print the peak memory with few trials and with ten times as many. A finished trial should leave only its record."""
    for arguments, few in MEMORY_RUNS.items():
        for trials in (few, 10 * few):
            measure = functools.partial(Tree.peak_memory, arguments=arguments, trials=trials)
            compare(f"{arguments.split()[-1]}, {trials} trials, peak memory: MB", 2**20, 1, measure, trees)


def median_cell(measure: Callable[[int], float], seeds: int) -> str:
    seconds = statistics.median(map(measure, range(1, seeds + 1)))
    return f"{seconds:.2g} s" if seconds < 10 else f"{seconds:.0f} s"


def print_tables(seeds: int) -> None:
    """Print tables: the parts with both Rafts, and trials with long logs."""
    reference, plain = Tree(HOME), Tree(HOME, PLAIN)
    for tree in (reference, plain):
        tree.warm_up()
    print("| part | option | reference Raft | plain Raft |\n| --- | --- | --- | --- |")
    for mode, parts in TABLE_ROWS.items():
        for part in parts.split():
            of_reference = median_cell(reference.part(part, **MODES[mode]), seeds)
            of_plain = "" if part in SNAPSHOT_PARTS else median_cell(plain.part(part, **MODES[mode]), seeds)
            print(f"| {part} | `{mode}` | {of_reference} | {of_plain} |", flush=True)
    print("\n| entries | one trial |\n| --- | --- |")
    for entries, test in (("2,000", "TestUsualLog2C"), ("20,000", "TestLongLog2C")):
        print(f"| {entries} | {median_cell(plain.test(LONG_LOG_TRIALS, test), seeds)} |", flush=True)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--beside", type=Path, help="another checkout to compare with; its figures are printed first")
    parser.add_argument(
        "--seeds", type=int, default=15, help="number of seeds; slow benchmarks use a third as many (default: 15)"
    )
    parser.add_argument(
        "--grading",
        action="store_true",
        help="only benchmark grading; --beside may then be a checkout of an earlier release",
    )
    parser.add_argument("--tables", action="store_true", help="only print tables for the parts and for long logs")
    options = parser.parse_args()
    homes = [options.beside.resolve()] if options.beside else []
    trees = [Tree(home) for home in (*homes, HOME)]
    few = max(1, options.seeds // 3)
    if options.tables:
        print_tables(few)
        return
    if options.grading:
        compare("grade --sim --trials 50, a submission of 2A: s", 1, few, lambda tree: tree.grading(50), trees)
        return
    for tree in trees:
        tree.warm_up()
    print(" " * 52 + "".join(f"{tree.home.name:>9.9}" for tree in trees))
    compare("2A, one seed: ms", 1e-3, options.seeds, lambda tree: tree.part("2A"), trees)
    compare("2A, one seed, --race: ms", 1e-3, few, lambda tree: tree.part("2A", race=True), trees)
    for part in ("2B", "2C", "2D"):
        compare(f"{part}, one seed: s", 1, few, lambda tree, part=part: tree.part(part), trees)  # type: ignore[misc]
    isolated = functools.partial(Tree.dearer, part="2A", isolate=True)
    compare("2A, with --isolate: times as long", 1, options.seeds, isolated, trees)
    for how in ("race", "paper"):
        for part in ("2A", "2B", "2C", "2D"):
            with_it = functools.partial(Tree.dearer, part=part, **{how: True})
            compare(f"{part}, with --{how}: times as long", 1, few, with_it, trees)
    churn = "TestReliableChurn2C"
    compare(f"{churn}, one seed: s", 1, few, lambda tree: tree.test(tree.file("2C"), churn), trees)
    compare_memory(trees)
    compare(
        "pytest -m 2A --sim --trials 100 -n 2, a seed: ms", 1e-3, 1 + few // 5, lambda tree: tree.pytest(100), trees
    )


if __name__ == "__main__":
    main()
