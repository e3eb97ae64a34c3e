"""The results of earlier trials, by solution, test, mode and seed. The store is one file in pytest's cache.

--check skips the trials that have passed, and begins with the *problems*: the trials that have shown a failure, a wrong
step or a warning. --hunt repeats the problems of its scenarios. `--seed last`, `--seed failed` and --lf take their
seeds from here (labrun.session.command_line.seeds).

A problem that has passed is *retired*. It stays with the version that had it, and comes back when an edit is undone.

A result says only what has run, so nothing can be printed from it as if it had just happened. Each change appends one
line to the file. So a run that is killed loses nothing, and several runs can share the store.
"""

import contextlib
import hashlib
import os
from collections.abc import Hashable, Iterable, Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Literal, NamedTuple, Protocol

import msgspec
import pytest

from labrun.hunt.scenario import Scenario
from labrun.installation.lab_files import HOME, SOLUTIONS
from labrun.record import without_numbers
from labrun.report.tally import FAILURES, Verdict
lazy from labrun.solution import pinned_files

FORMAT = 7
"""Raise this number if a stored result, scenario or seed would mean something else. A run ignores other formats."""

MAX_VERSIONS = 50  # of the code whose retired problems are kept, and the number of contexts whose files are


def digest(value: object) -> str:
    return hashlib.sha256(msgspec.json.encode(value)).hexdigest()[:20]


def kind_of_message(message: str) -> str:
    """Return a short text that is equal for messages which differ only in numbers."""
    return digest(without_numbers(message))


@dataclass(frozen=True)
class SavedScenario:
    """A run of a hunt's scenario."""

    scenario: Scenario
    seed: int  # of its world
    reported_rules: tuple[str, ...] = ()  # past which it has continued


class StoredResult(msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True, tag=True):
    """One trial of a test, or one scenario of a hunt."""

    solution: str  # these two as in StoredSolution
    version: str
    test: str  # its portable address, or the name of a hunt
    way: tuple[str, ...] = ()  # the lab's options, such as ("--race",); none for real threads or for a plain hunt
    settings: tuple[str, ...] = ()  # the options of pytest and of the project, such as ("-W", "error")
    seed: int  # for a test that --hunt has written: the trial's number, because its marker has the seed
    verdict: Verdict = "passed"

    is_problem: bool = False
    kind: str = ""  # of a problem's message
    scenario: SavedScenario | None = None  # of a hunt's problem

    # For `--seed failed` and --lf:
    run: str = ""  # as in LastRun
    trial: int = 0

    # Only for a pass in --check:
    context: str = ""  # names all else on which the pass depends (labrun.check.used_files)
    written: str = ""  # the name of a written scenario
    situation: str = ""  # of one of its cases; "" if all cases have passed
    is_reached: bool = True  # whether the written scenario has reached a situation
    notes: tuple[str, ...] = ()  # for the student, such as a rule that was not checked

    @property
    def has_failed(self) -> bool:
        return self.verdict in FAILURES

    @property
    def is_real(self) -> bool:
        """Whether a test in this way runs in real time."""
        return {"--sim", "--race"}.isdisjoint(self.way)

    @property
    def subject(self) -> Hashable:
        """Equal for the results of one test or one scenario in one mode."""
        return self.solution, self.test, self.way, self.settings, self.scenario and self.scenario.scenario


class LastRun(msgspec.Struct, frozen=True, tag=True):
    """The last run of tests, hunts or a check."""

    name: str  # a run with `--seed failed` continues the one before it, and so has the same name
    seed: int  # of its first trial


Use = Literal["named", "read", "written", "left"]


class UsedFile(msgspec.Struct, frozen=True, tag=True):
    """A file on which the passes of a context may depend."""

    context: str
    path: bytes
    use: Use
    digest: str


class _Retired(msgspec.Struct, frozen=True, tag=True):
    problem: StoredResult
    context: str  # in which it has passed; "" if a newer problem stands for it


_Line = StoredResult | LastRun | UsedFile | _Retired
_decoder = msgspec.json.Decoder(_Line)


class ResultStore:
    """The store, as it was when this object was made, with this object's changes.

    Without a file, or with one that cannot be written, it keeps nothing for later runs.
    """

    def __init__(self, file: Path | None) -> None:
        self._file = file
        self._results: dict[StoredResult, None] = {}  # the oldest first
        self._retired: dict[StoredResult, set[str]] = {}  # with the contexts in which each has passed
        self._files: dict[UsedFile, None] = {}
        self._lines = 0
        self.last_run: LastRun | None = None
        self._read()

    def __iter__(self) -> Iterator[StoredResult]:
        return iter(self._results)

    def problems_of(self, solution: str, version: str = "", context: str = "") -> list[StoredResult]:
        """Return the problems that a solution must pass, the newest first.

        They are the open ones of the solution with this name, and those of its `version`, whatever its files were
        called then, that have not passed in this `context`.
        """
        problems = [each for each in self._retired if each.version == version and context not in self._retired[each]]
        for result in self._results:
            is_of_version = version and result.version == version
            is_own = result.solution == solution or is_of_version
            if result.is_problem and is_own:
                problems.append(result)
        return problems[::-1]

    def used_files(self, code: str) -> dict[str, list[UsedFile]]:
        """Return the files of the contexts whose names begin with `code`, the oldest context first."""
        contexts: dict[str, list[UsedFile]] = {}
        for file in self._files:
            if file.context.startswith(code):
                contexts.setdefault(file.context, []).append(file)
        return contexts

    def add(self, line: StoredResult | LastRun) -> None:
        self._append(line)

    def add_file(self, file: UsedFile) -> None:
        if file not in self._files:
            self._append(file)

    def retire(self, problems: Iterable[StoredResult], context: str) -> None:
        """Note that some problems have passed in a context."""
        for problem in problems:
            self._append(_Retired(problem, context))

    def compact(self) -> None:
        """Rewrite the file if most of its lines no longer matter. Call this before a run starts other processes."""
        if self._file is None:
            return
        self._results, self._retired, self._files = {}, {}, {}
        self._read()  # another run may have added lines
        lines = self._needed_lines()
        if self._lines <= 2 * (len(lines) + 1):
            return
        draft = self._file.with_name(f"draft-{os.getpid()}")
        with contextlib.suppress(OSError):
            draft.write_bytes(b"".join(map(_encode, lines)))
            draft.replace(self._file)

    def _needed_lines(self) -> list[_Line]:
        needed = dict.fromkeys(_still_needed(list(self._results)))
        displaced = {result: {""} for result in self._results if result.is_problem and result not in needed}
        retired = self._retired | displaced
        versions = _last(problem.version for problem in retired)
        marks = [_Retired(each, context) for each in retired if each.version in versions for context in retired[each]]
        contexts = _last(file.context for file in self._files)  # a running check may have no pass yet
        contexts |= {result.context for result in needed} | {mark.context for mark in marks}
        files = [file for file in self._files if file.context in contexts]
        return [*files, *marks, *needed, *([self.last_run] if self.last_run else [])]

    def _read(self) -> None:
        try:
            lines = self._file.read_bytes().split(b"\n")[1:] if self._file else []
        except OSError:
            lines = []
        self._lines = len(lines)
        for line in lines:
            with contextlib.suppress(ValueError, msgspec.MsgspecError):  # as when the disk was full
                self._apply(_decoder.decode(line))

    def _append(self, line: _Line) -> None:
        self._apply(line)
        if self._file is None:
            return
        try:
            with self._file.open("ab") as file:
                file.write(_encode(line))
        except OSError:
            self._file = None  # a later pass must not be stored without the files on which it depends

    def _apply(self, line: _Line) -> None:
        if isinstance(line, LastRun):
            self.last_run = line
        elif isinstance(line, UsedFile):
            self._files[line] = None
        elif isinstance(line, _Retired):
            self._results.pop(line.problem, None)
            self._retired.setdefault(line.problem, set()).add(line.context)
        else:
            self._retired.pop(line, None)
            self._results.pop(line, None)  # so that it becomes the newest
            self._results[line] = None


def _last(names: Iterable[str]) -> set[str]:
    """Return the last MAX_VERSIONS different names."""
    return set(list(dict.fromkeys(reversed(list(names))))[:MAX_VERSIONS])


def _encode(line: object) -> bytes:
    """The line break comes first, so that half a line does not damage the next one."""
    return b"\n" + msgspec.json.encode(line)


def _still_needed(results: list[StoredResult]) -> list[StoredResult]:
    """Leave out the passes of older code, and those of its failures for which a newer one of the same kind stands.

    Each trial number keeps its own failure, because `--seed failed` and --lf repeat them all.
    """
    versions = {result.solution: result.version for result in results}
    failures = [result for result in results if result.is_problem or result.has_failed]
    newest = set({(result.subject, result.kind, result.trial): result for result in failures}.values())
    failed_seeds = {(result.test, result.seed) for result in failures}
    needed = []
    for result in results:
        is_current = result.version == versions[result.solution]
        if result.is_problem or result.has_failed:
            is_needed = is_current or result in newest
        elif result.context:
            is_needed = is_current
        else:  # it tells --lf that a failure has passed
            is_needed = (result.test, result.seed) in failed_seeds
        if is_needed:
            needed.append(result)
    return needed


_STORE = pytest.StashKey[ResultStore]()


def store_of(config: pytest.Config) -> ResultStore:
    """Return the project's store."""
    if _STORE not in config.stash:
        file = None
        if cache := getattr(config, "cache", None):  # None with -p no:cacheprovider
            with contextlib.suppress(OSError):  # pytest warns of a cache that it cannot write
                file = cache.mkdir("lab") / f"results-{FORMAT}.jsonl"
        config.stash[_STORE] = ResultStore(file)
    return config.stash[_STORE]


def name_solution(files: Iterable[Path], root: Path) -> str:
    """Return a name for the main files of a solution. It stays the same when the project `root` or the lab moves."""
    references = {} if root == HOME else {HOME / name: Path("<lab>", name) for name in SOLUTIONS}
    files = [references.get(file, file) for file in files]
    paths = [file.relative_to(root) if file.is_relative_to(root) else file for file in files]
    return digest([os.fsencode(path.as_posix()) for path in paths])


class _Solutions(Protocol):
    @property
    def main_files(self) -> list[Path]: ...

    def modules(self) -> list[Path]: ...


class StoredSolution(NamedTuple):
    """How the store identifies a solution."""

    name: str
    version: str  # changes with each edit

    @classmethod
    def of(cls, solutions: _Solutions, root: Path) -> StoredSolution:
        contents = []
        for file in solutions.modules():
            with contextlib.suppress(OSError):  # a trial reports it
                contents.append(pinned_files.read(file))
        return cls(name_solution(solutions.main_files, root), digest(contents))
