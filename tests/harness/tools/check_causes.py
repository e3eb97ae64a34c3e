"""Count how many failures get a correct diagnosis.

    python -m tests.harness.tools.check_causes [PATH ...]

Each PATH is a Raft, a service, or a folder of them. The default is the gallery (the `broken*/` folders),
`student_mistakes/` and the correct solutions (`styles/`, `right/`, `service_styles/`). All trials run in virtual
time. The last paragraph of a broken solution's docstring (in `server.py`, if the service is a folder) lists the
expected results:

    Caught by: TestReElection2A: expected no leader    the failing tests; `Test: TestReElection2A` also works
    Cause: needless election                           a correct kind of diagnosis; this line may be repeated
    Message: is CommandValid                           a substring of a failure message that needs no diagnosis

Any other kind of diagnosis counts as wrong, as does any diagnosis of a correct Raft. A correct Raft needs none of
these lines; in `right/`, `Test` lines select the tests to run. The tool diagnoses failures in the same way as
`pytest --sim`. The exit status is 1 if any diagnosis was wrong.
"""

from __future__ import annotations

import argparse
import re
import sys
from collections import Counter
from collections.abc import Iterator, Sequence
from concurrent.futures import ProcessPoolExecutor
from pathlib import Path

from support.diagnosis import Diagnosed, Raft, diagnose, is_service, lab_and_file_of, read, verdict
from support.paths import SOLUTIONS

FOLDERS = ("broken", "broken_services", "broken_shards", "student_mistakes", "styles", "right", "service_styles")
TESTS_OF_PASSING_RAFTS = ("TestReElection2A", "TestBackup2B", "TestUnreliableAgree2C", "TestFigure8Unreliable2C")
TESTS_OF_PASSING_SERVICES = ("TestOnePartition3A", "TestSnapshotUnreliableRecoverConcurrentPartition3B")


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
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument(
        "paths", nargs="*", type=Path, default=[SOLUTIONS / folder for folder in FOLDERS], metavar="PATH"
    )
    parser.add_argument("--trials", type=int, default=3, help="trials of each test (default: 3)")
    parser.add_argument("--seed", type=int, default=0, help="the first trial's seed (default: 0)")
    parser.add_argument("--jobs", type=int, default=2, help="number of processes (default: 2)")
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
