"""Count how many failures get a correct diagnosis: `python tests/harness/tools/check_causes.py [PATH ...]`.

Each PATH is a Raft, a service, or a folder of them; without any, the gallery (the folders `broken*/`),
`student_mistakes/` and the correct solutions (`styles/`, `right/`, `service_styles/`) are run, in virtual time. The
last paragraph of a broken solution's docstring (in `server.py`, if a service is a folder) says what to expect:

    Caught by: TestReElection2A: expected no leader    the tests that fail; `Test: TestReElection2A` does, too
    Cause: needless election                           the kind of a correct diagnosis; there may be several such lines
    Message: is CommandValid                           a part of a failure's message that needs no diagnosis

A diagnosis of another kind is wrong, and so is every diagnosis of a correct Raft. A correct one has no such lines, or a
`Test` for each test that it passes. A failure is explained as with `--sim`. Exits with 1 if a diagnosis was wrong.
"""

from __future__ import annotations

import argparse
import ast
import functools
import re
import sys
import warnings
from collections import Counter
from collections.abc import Iterator, Sequence
from concurrent.futures import ProcessPoolExecutor
from pathlib import Path
from typing import NamedTuple

SOLUTIONS = Path(__file__).parents[1] / "staff" / "solutions"
REPOSITORY = Path(__file__).parents[3]
sys.path.insert(0, str(REPOSITORY))

from labrpc.harness.stacks.frames import paused_garbage_collector  # noqa: E402
from labrun.catalog import LABS  # noqa: E402
from labrun.catalog.record import Lab  # noqa: E402
from labrun.record import COSTLY, cause_of, message_of  # noqa: E402
from labrun.solution import locate  # noqa: E402
from labrun.solution.solutions import Solutions  # noqa: E402
from labrun.trials.evidence import explain  # noqa: E402
from labrun.trials.trial_run import LabTest  # noqa: E402
from labrun.trials.virtual_time import VirtualTrial  # noqa: E402

FOLDERS = ("broken", "broken_services", "broken_shards", "student_mistakes", "styles", "right", "service_styles")
TESTS_OF_PASSING_RAFTS = ("TestReElection2A", "TestBackup2B", "TestUnreliableAgree2C", "TestFigure8Unreliable2C")
TESTS_OF_PASSING_SERVICES = ("TestOnePartition3A", "TestSnapshotUnreliableRecoverConcurrentPartition3B")


class Diagnosed(NamedTuple):
    """A trial, and its likely causes."""

    message: str  # of the failure; "" if the trial has passed
    causes: tuple[str, ...] = ()
    kinds: tuple[str, ...] = ()  # of the causes


class Raft(NamedTuple):
    path: Path
    tests: tuple[str, ...]  # that fail
    expected: tuple[str, ...]  # the kinds of correct diagnoses; () for a correct Raft
    messages: tuple[str, ...] = ()  # parts of messages that need no diagnosis


def is_service(path: Path) -> bool:
    return any(name in path.read_text() for name in ("StartKVServer", "StartServer"))


@functools.cache
def lab_and_file_of(test: str) -> tuple[Lab, Path]:
    files = ((lab, lab.tests / part.file) for lab in LABS for part in lab.parts)
    return next((lab, file) for lab, file in files if f"def {test}(" in file.read_text())


@paused_garbage_collector()
def diagnose(path: Path, test: str, seed: int, *, if_passed: bool = True, recorded: bool = True) -> Diagnosed:
    """Run a test on a Raft or a service in virtual time, and look for causes; with `if_passed`, even if it passes.

    The lab's other pieces are references. Unless `recorded`, the causes are those that real threads would get.
    """
    lab, file = lab_and_file_of(test)
    own = lab.subject if is_service(path) else lab.pieces[0]
    found = Solutions.of(*(locate.find(str(path) if p == own else p.default, REPOSITORY, p) for p in lab.pieces))
    trial = VirtualTrial(
        found, file, test, seed, lambda line: None, keep_journal=True, paper=True, paper_only_warns=True
    )
    message, error = "", None
    with warnings.catch_warnings(record=True) as seen:
        warnings.simplefilter("always")
        try:
            trial.run()
        except Exception as e:
            message, error = message_of(e) or repr(e), e
    if trial.journal is None or not (message or if_passed):
        return Diagnosed(message, ())
    assert not trial.journal.failures, trial.journal.failures
    if recorded and error is not None and cause_of(error) not in COSTLY:
        trial.record_changes(LabTest(), error)
    explanation = explain(trial, seen, error)
    return Diagnosed(message, explanation.causes, explanation.kinds)


def read(path: Path) -> Raft:
    """A Raft, with what its docstring says of it."""
    text = ast.get_docstring(ast.parse(path.read_bytes())) or ""
    tests = re.findall(r"^(?:Caught by|Test): (Test\w+)", text, re.MULTILINE)
    expected, messages = (tuple(re.findall(rf"^{key}: (.+)$", text, re.MULTILINE)) for key in ("Cause", "Message"))
    return Raft(path.resolve(), tuple(dict.fromkeys(tests)), expected, messages)


def verdict(raft: Raft, found: Diagnosed) -> str:
    """Whether the diagnosis is "correct", "wrong" or "none"; "" if the trial has passed and needs none."""
    is_right = not raft.tests or raft.path.parent.name == "right"
    if (found.message or is_right) and not set(found.kinds) <= set(raft.expected):
        return "wrong"
    if not found.message:
        return ""
    return "correct" if found.causes or any(text in found.message for text in raft.messages) else "none"


def _run(job: tuple[Raft, str, int]) -> tuple[Raft, str, int, Diagnosed]:
    raft, test, seed = job
    sys.stderr = open("/dev/null", "w")  # noqa: SIM115 - tracebacks of threads that die
    return raft, test, seed, diagnose(raft.path, test, seed)


def _rafts(paths: list[Path]) -> Iterator[Raft]:
    for path in paths:
        files = sorted([*path.glob("[!_]*.py"), *path.glob("*/server.py")]) if path.is_dir() else [path]
        files = [path / "server.py"] if path / "server.py" in files else files
        yield from (raft for raft in map(read, files) if not _names_no_test(raft.path.read_text()))


def _names_no_test(source: str) -> bool:
    """Whether a solution is a bug of the gallery for which no test is known to fail."""
    return "\nCaught by: nothing\n" in source or re.search(r'\n\nPart: \w+\n"""', source) is not None


def _tests(raft: Raft, whole_parts: bool) -> Sequence[str]:
    tests = raft.tests or (TESTS_OF_PASSING_SERVICES if is_service(raft.path) else TESTS_OF_PASSING_RAFTS)
    if not whole_parts:
        return tests
    files = sorted({lab_and_file_of(test)[1] for test in tests})
    return [test for file in files for test in re.findall(r"^def (Test\w+)", file.read_text(), re.MULTILINE)]


def main() -> int:
    parser = argparse.ArgumentParser(description=(__doc__ or "").partition(":")[0])
    parser.add_argument(
        "paths", nargs="*", type=Path, default=[SOLUTIONS / folder for folder in FOLDERS], metavar="PATH"
    )
    parser.add_argument("--trials", type=int, default=3, help="trials of each test (default: 3)")
    parser.add_argument("--seed", type=int, default=0, help="the first trial's seed (default: 0)")
    parser.add_argument("--jobs", type=int, default=2, help="processes (default: 2)")
    parser.add_argument("--whole-parts", action="store_true", help="run all tests of the parts that a docstring names")
    parser.add_argument("-v", action="store_true", help="print every diagnosis")
    options = parser.parse_args()
    jobs = [
        (raft, test, seed)
        for raft in _rafts(options.paths)
        for test in _tests(raft, options.whole_parts)
        for seed in range(options.seed, options.seed + options.trials)
    ]
    total: Counter[str] = Counter()
    with ProcessPoolExecutor(options.jobs) as pool:
        for raft, test, seed, found in pool.map(_run, jobs):
            judged = verdict(raft, found)
            total[judged] += 1
            if judged == "wrong" or (options.v and judged):
                print(
                    f"{judged}: {raft.path.parent.name}/{raft.path.name} {test} --seed {seed}: {found.message[:100]!r}"
                )
                for kind, cause in zip(found.kinds, found.causes, strict=True):
                    print(f"    {'' if kind in raft.expected else 'WRONG '}{kind}: {cause}")
    print(f"{total['correct']} failures have a correct diagnosis, {total['wrong']} a wrong one, {total['none']} none")
    return 1 if total["wrong"] else 0


if __name__ == "__main__":
    raise SystemExit(main())
