"""The gallery: broken solutions, each with a mistake that students make, and the lab's test that catches it.

Each is a file in `tests/harness/staff/solutions/broken/`, or for a later lab in `broken_services/` or
`broken_shards/`. A course has its own files or folders in the policy's folder `broken`. This module reads the last
paragraph of each docstring:

    '''Half of the votes make a leader.

    Why students write this, and what happens then.

    Part: PART
    Caught by: TEST: expected no leader
    Rate: 90%
    '''

`Caught by` names a test and its message, or a piece of it, with N for each number. There may be several such lines.
`Rate` is the smallest share of the first test's trials that should fail with this message in virtual time. If the lab's
own checks do not notice the bug, the docstring says `Caught by: nothing`, and why. If the docstring names only the
part, any of its tests should fail. Files whose names begin with `_` are shared by several bugs.
"""

import ast
import io
import math
import multiprocessing
import re
import statistics
import sys
import warnings
from collections import Counter
from collections.abc import Collection, Sequence
from concurrent.futures import ProcessPoolExecutor
from contextlib import redirect_stderr, redirect_stdout
from dataclasses import dataclass, replace
from functools import partial
from pathlib import Path
from typing import NamedTuple

from labgrade.base.course_solutions import copy_solution
from labgrade.base.errors import GradingError
from labgrade.base.paths import GALLERY, HARNESS_TESTS
from labgrade.base.policy import Grading
from labgrade.base.scratch import scratch_folder
from labgrade.base.selection import collect
from labgrade.running.batch import open_batch
from labgrade.running.progress import run
from labgrade.store.grades_folder import disk_errors
from labgrade.store.trial_results import Graded
from labgrade.submissions.submission import Submission
from labrun.hunt.amount import Amount
from labrun.hunt.execute import Target
from labrun.hunt.search import Hunt
from labrun.installation.description import Piece
from labrun.installation.labs import PARTS, lab_of_part
from labrun.record import Record, without_numbers
from labrun.report.trials_table import table
from labrun.solution import locate
from labrun.solution.solutions import Solutions

IMPROBABLE = 0.01  # a result that is less probable than this contradicts the docstring
SELDOM = 0.05  # the share of a test's trials that may fail although the docstring says `Caught by: nothing`
MAX_WALKS = 1000  # of one hunt
HOPELESS = 2  # a bug that so many hunts do not find is not hunted again
OWN_FOLDERS = ("broken", "staff/broken", "staff/broken_services")  # for courses without the key `broken`
FOLDERS = (
    GALLERY,
    *map(GALLERY.with_name, ("broken_services", "broken_shards")),
    *(HARNESS_TESTS / folder for folder in OWN_FOLDERS),
)


@dataclass(frozen=True)
class Bug:
    name: str
    path: Path
    part: str
    caught_by: tuple[tuple[str, str], ...]  # test and message
    rate: float
    is_for_any_test: bool = False  # whether its docstring leaves open which test catches it

    @property
    def test(self) -> str:
        """The first test that should catch it; "" if none does."""
        return self.caught_by[0][0] if self.caught_by else ""

    def is_caught(self, message: str) -> bool:
        """Whether `message` is one with which the first test should fail."""
        general = without_numbers(message)
        return any(known in general for test, known in self.caught_by if test == self.test)


def bugs(*folders: Path, parts: Collection[str] = PARTS) -> list[Bug]:
    """The bugs in some folders, by default the gallery's, by part and name. Raises GradingError.

    `parts` are those that a docstring may name.
    """
    files: dict[str, Path] = {}
    for path in (path for folder in folders or FOLDERS for path in folder.glob("[!_.]*")):
        if not _python_files(path):
            continue
        if path.stem in files:  # their results would have the same name
            raise GradingError(f"{path}: the gallery has another {path.name}: rename yours")
        files[path.stem] = path
    return sorted((_read_bug(path, parts) for path in files.values()), key=lambda bug: (bug.part, bug.name))


def _python_files(path: Path) -> list[Path]:
    """The Python files in a folder, or the file itself if it is one."""
    if path.is_dir():
        return sorted(path.rglob("*.py"))
    return [path] if path.suffix == ".py" else []


def _last_paragraph(file: Path) -> str:
    """Read the end of a file's docstring, without executing the file. Raises GradingError."""
    try:
        text = ast.get_docstring(ast.parse(file.read_bytes(), str(file))) or ""
    except (OSError, SyntaxError, ValueError) as e:
        raise GradingError(f"{file}: not a valid Python file: {e}") from None
    return text.rpartition("\n\n")[2]


def _read_bug(path: Path, parts: Collection[str]) -> Bug:
    """Read the docstring of a file, or of a folder's first file that names a part. Raises GradingError."""
    facts = next((text for text in map(_last_paragraph, _python_files(path)) if "Part: " in text), "")
    part = re.search(rf"^Part: ({'|'.join(parts)})$", facts, re.MULTILINE)
    caught = re.findall(r"^Caught by: ([Tt]est\S+): (.+)$", facts, re.MULTILINE)
    rate = re.search(r"^Rate: (\d+)%$", facts, re.MULTILINE)
    unseen = re.search(r"^Caught by: nothing$", facts, re.MULTILINE)
    if not part:
        first = next(iter(parts))
        raise GradingError(f"{path}: its docstring has no line 'Part: {first}' (or another part) in its last paragraph")
    if not rate and "Caught by" not in facts:
        return Bug(path.stem, path, part[1], (), 0.0, is_for_any_test=True)
    if bool(caught) == bool(unseen):
        raise GradingError(f"{path}: its docstring needs 'Caught by: TEST: MESSAGE', or 'Caught by: nothing'")
    if bool(caught) != bool(rate):
        raise GradingError(f"{path}: its docstring needs 'Rate: N%' if, and only if, a test catches the bug")
    return Bug(path.stem, path, part[1], tuple(caught), int(rate[1]) / 100 if rate else 0.0)


def select(parts: Sequence[str], only: Sequence[str], grading: Grading) -> list[Bug]:
    """The bugs of some parts: the course's, or else the lab's. Raises GradingError.

    If `only` has names, just the bugs with these names.
    """
    folders = [Path(grading.broken)] if grading.broken else []
    known = [bug for bug in bugs(*folders, parts=grading.syllabus.parts) if bug.part in parts]
    gallery = f"the gallery of part {' and '.join(parts)} ({grading.broken or GALLERY})"
    if unknown := set(only) - {bug.name for bug in known}:
        raise GradingError(f"there is no {min(unknown)} in {gallery}")
    if not known:
        raise GradingError(f"there is no broken solution in {gallery}")
    return [bug for bug in known if not only or bug.name in only]


def run_gallery(parts: Sequence[str], grading: Grading, processes: int, only: Sequence[str] = ()) -> int:
    """Run the bugs of some parts, each on the tests of its part.

    For each bug, it prints the share of each test's trials that failed by the lab's own checks, the share that broke a
    rule of the paper, and the most frequent rule. A result contradicts the bug's docstring if the
    docstring makes it less probable than 1%.

    `grading` has the settings (its parts are ignored), and `only` names the bugs to run, all if empty. Returns 1 if a
    result contradicts a bug's docstring. Raises GradingError.
    """
    selected = select(parts, only, grading)
    # With the policy's parts, because `collect` requires a test from each of the course's files
    with_all_parts = replace(grading, parts=" or ".join([*{bug.part for bug in selected}, grading.parts]))
    parts_of_tests = collect(with_all_parts, wanted=[test for bug in selected for test, _ in bug.caught_by])
    wrong = 0
    for part in parts:
        of_part = [bug for bug in selected if bug.part == part]
        if not of_part:
            continue
        tests = {test: its_part for test, its_part in parts_of_tests.items() if its_part == part}
        settings = replace(grading, parts=part, trusted=True, hunt=0, harm_cost=0, test_trials={})
        with scratch_folder() as out, scratch_folder() as copies:
            submissions = [_submission_of(bug, grading, copies / bug.name) for bug in of_part]
            batch = open_batch(out, submissions, settings, tests)
            for bug in of_part:
                for test in dict(bug.caught_by).keys() - set(tests):
                    raise GradingError(f"{bug.path}: there is no test {test} among {', '.join(tests)}")
            run(batch, processes)
            found = {bug: _records(bug, graded) for bug, graded in zip(of_part, batch.graded, strict=True)}
        width = max(len(bug.name) for bug in of_part)
        print(f"\n{part}: % of {grading.trials} trials that failed, by test ({grading.mode})")
        for number, test in enumerate(tests, 1):
            print(f"  {number:2}  {test}")
        print(" " * width + "".join(f"{number:>5}" for number in range(1, len(tests) + 1)) + "  paper")
        for bug, records in found.items():
            rates = "".join(f"{_share(records.get(test, [])):5.0%}" for test in tests)
            share, most_frequent = _broken_rules([record for of_test in records.values() for record in of_test])
            contradiction = _contradiction(bug, records)
            expected = _describe_catch(bug, records)
            print(f"{bug.name.ljust(width)}{rates}{share:7.0%}  {contradiction or expected}{most_frequent}")
            wrong += contradiction != ""
    print(f"\n{wrong} results contradict the gallery" if wrong else "\nevery result is as expected")
    return 1 if wrong else 0


def _submission_of(bug: Bug, grading: Grading, copy: Path) -> Submission:
    """The submission that runs a bug. A course's bug runs in a `copy`, because the grader may add modules to it."""
    piece, path = grading.syllabus.labs_with([bug.part])[0].subject, bug.path
    if grading.broken:
        with disk_errors(copy):
            path = copy_solution(_locate(bug, piece), copy)
    return Submission(path, bug.name, piece=grading.syllabus.piece, solution=path.name, called=bug.path.name)


def _locate(bug: Bug, piece: Piece) -> locate.Solution:
    try:
        return locate.find(str(bug.path), bug.path.parent, piece)
    except locate.SolutionError as e:
        raise GradingError(str(e)) from None


def _records(bug: Bug, graded: Graded) -> dict[str, list[Record]]:
    """The records of a bug's trials, by test. Raises GradingError if there are none."""
    records: dict[str, list[Record]] = {}
    for record in graded.records()["trials"].values():
        records.setdefault(record.test, []).append(record)
    if graded.trouble or not records:
        raise GradingError(f"{bug.path}: {graded.trouble or 'none of its trials has a record'}")
    return records


def _share(records: Sequence[Record]) -> float:
    """The share of a test's trials that failed."""
    return sum(not record.passed for record in records) / len(records) if records else 0.0


def _describe_catch(bug: Bug, records: dict[str, list[Record]]) -> str:
    """The message with which a test catches the bug."""
    if bug.is_for_any_test:
        return next((record.message.partition("\n")[0] for record in _failures(records)), "")
    return bug.caught_by[0][1] if bug.caught_by else "not seen by the lab's checks"


def _failures(records: dict[str, list[Record]]) -> list[Record]:
    return [record for of_test in records.values() for record in of_test if not record.passed]


def _contradiction(bug: Bug, records: dict[str, list[Record]]) -> str:
    """How the results contradict the bug's docstring; "" if they do not."""
    if bug.is_for_any_test:
        failures = _failures(records)
        if failures and all(record.cause == "import" for record in failures):
            return f"DOES NOT START: {_describe_catch(bug, records)}"
        return "" if failures else "MISSED: it passes every trial"
    if bug.caught_by:
        of_test = records.get(bug.test, [])
        caught = sum(not record.passed and bug.is_caught(record.message) for record in of_test)
        if _probability(range(caught + 1), len(of_test), bug.rate) < IMPROBABLE:
            return f"MISSED: {bug.rate:.0%} of {bug.test} should fail with: {bug.caught_by[0][1]}"
        return ""
    for test, of_test in records.items():
        failed = sum(not record.passed for record in of_test)
        if _probability(range(failed, len(of_test) + 1), len(of_test), SELDOM) < IMPROBABLE:
            return f"WRONG: 'Caught by: nothing', but {test} fails in {_share(of_test):.0%} of its trials"
    return ""


def _probability(failures: range, trials: int, rate: float) -> float:
    """The probability that the number of failures is in a range."""
    percent = round(100 * rate)  # a whole number, because floats overflow with 1030 trials
    ways = sum(math.comb(trials, k) * percent**k * (100 - percent) ** (trials - k) for k in failures)
    return float(ways / 100**trials)


def _broken_rules(records: Sequence[Record]) -> tuple[float, str]:
    """The share of trials that broke a rule of the paper, and the name of the most frequent one."""
    broken = Counter(record.broken_rules[0] for record in records if record.broken_rules)
    return broken.total() / len(records), f" | {broken.most_common(1)[0][0]}" if broken else ""


class _Found(NamedTuple):
    """The figures of a hunt that has found a bug."""

    walks: int
    cpu: float  # s
    lines: int  # of the shrunk walk


def hunt_gallery(bugs: Sequence[Bug], seeds: Sequence[int], processes: int) -> None:
    """Hunt each bug with several seeds, and print how soon it is found: the medians of the hunts that find it.

    A hunt does not find mistakes that only cost time or messages, because it heals the network and waits before it
    checks the result. The other pieces of a bug's lab are the reference solutions.
    """
    rows = [("bug", "part", "found", "walks", "CPU s", "lines")]
    context = multiprocessing.get_context("spawn")
    with ProcessPoolExecutor(processes, mp_context=context, max_tasks_per_child=1) as pool:
        for bug, hunts in zip(bugs, pool.map(partial(_hunt, seeds=seeds), bugs), strict=True):
            found = [hunt for hunt in hunts if hunt]
            share = f"{len(found)} of {len(hunts)}"
            print(f"{bug.name}: {share}", file=sys.stderr, flush=True)
            if found:
                scenarios = f"{statistics.median(hunt.walks for hunt in found):.0f}"
                seconds = f"{statistics.median(hunt.cpu for hunt in found):.1f}"
                steps = f"{statistics.median(hunt.lines for hunt in found):g}"
            else:
                scenarios, seconds, steps = f">{MAX_WALKS}", "", ""
            rows.append((bug.name, bug.part, share, scenarios, seconds, steps))
    print("\n".join(table(rows, left=2)))


def _hunt(bug: Bug, seeds: Sequence[int]) -> list[_Found | None]:
    lab = lab_of_part(bug.part)
    references = [locate.find(piece.default, lab.home, piece) for piece in lab.pieces[:-1]]
    target = Target(Solutions.of(*references, _locate(bug, lab.subject)), bug.part)
    hunts: list[_Found | None] = []
    said = io.StringIO()
    with warnings.catch_warnings(action="ignore"), redirect_stdout(said), redirect_stderr(said):
        for seed in seeds:
            found = Hunt(target, seed, Amount(scenarios=MAX_WALKS)).run_walks()
            hunts.append(_Found(found.number, found.cpu, len(found.outcome.lines)) if found else None)
            if len(hunts) == HOPELESS and not any(hunts):
                break
    return hunts
