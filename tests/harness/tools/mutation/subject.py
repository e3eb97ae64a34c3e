"""A solution to change, and its copies with one change each."""

import contextlib
import re
import tempfile
from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from functools import cached_property
from pathlib import Path

from labrun import HOME, TESTS
from labrun.labs.kv import description as lab3
from labrun.labs.kv.description import SERVICE
from labrun.labs.raft import description as lab2
from labrun.labs.raft.description import RAFT
from labrun.solution.lab_of_tests import lab_of_name
from labrun.solution.locate import Solution, find
from labrun.solution.solutions import Solutions

from .changes import Change, find_changes

SERVICE_TESTS_FOR_RAFTS = ("TestSpeed3A", "TestSnapshotSize3B")
"""Tests of lab 3 that demand more of a Raft than lab 2: it must send at once, and trim its log after single entries."""


@dataclass(frozen=True)
class Mutant:
    """A change in one of a solution's files."""

    file: Path
    change: Change


SHIPPED = HOME / RAFT.main_file


@dataclass(frozen=True)
class Subject:
    """A correct Raft, or a correct service that runs on the reference Raft."""

    solution: Solution
    is_service: bool

    @classmethod
    def find(cls, what: str, *, is_service: bool) -> Subject:
        """Find a solution as --raft or --service does. Raises SolutionError."""
        return cls(find(what, Path.cwd(), SERVICE if is_service else RAFT), is_service)

    @property
    def name(self) -> str:
        """The name for its judgements and results: "raft", "kvraft", "ticker"."""
        file = self.solution.file
        return file.parent.name if file.stem in ("__init__", "server") else file.stem

    @property
    def parts(self) -> list[str]:
        return [part.name for part in (lab3.LAB if self.is_service else lab2.LAB).parts]

    @cached_property
    def tests(self) -> list[str]:
        """The lab's tests for this solution."""
        sources = (test_file(part).read_text() for part in self.parts)
        own = [test for source in sources for test in re.findall(r"^def (Test\w+)\(", source, re.MULTILINE)]
        return own if self.is_service else [*own, *SERVICE_TESTS_FOR_RAFTS]

    @cached_property
    def sources(self) -> dict[Path, str]:
        """The solution's own files, with their contents."""
        files = self.solution.modules()
        return {file: file.read_text() for file in files if file.is_relative_to(self.solution.root)}

    @cached_property
    def mutants(self) -> dict[str, Mutant]:
        """All mutants, by name. With several files, a name begins with the file's: "client.Get | ..."."""
        return {
            (f"{file.stem}." if len(self.sources) > 1 else "") + change.name: Mutant(file, change)
            for file, source in self.sources.items()
            for change in find_changes(source)
        }

    def write(self, changed: Mapping[Path, str], folder: Path) -> Path:
        """Write the solution into a folder, with other contents in the `changed` files. Return its place."""
        root, sources = self.solution.root, {**self.sources, **changed}
        for file, source in sources.items():
            path = folder / file.relative_to(root)
            path.parent.mkdir(parents=True, exist_ok=True)
            path.write_text(source)
        return folder / self.solution.place.relative_to(root)

    @contextlib.contextmanager
    def copy(self, changed: Mapping[Path, str]) -> Iterator[Copy]:
        """Write the solution into a temporary folder, with other contents in the `changed` files."""
        with tempfile.TemporaryDirectory(prefix="mutant-") as temporary:
            place = str(self.write(changed, Path(temporary, "changed")))
            raft, service = (str(SHIPPED), place) if self.is_service else (place, "kvraft")
            yield Copy(find(raft, HOME), find(service, HOME, SERVICE))


@dataclass(frozen=True)
class Copy:
    """The solutions for a trial, of which one is a copy of the subject."""

    raft: Solution
    service: Solution

    def solutions_for(self, test: str) -> Solutions:
        """Return the Raft, with the service if a test or a part needs one."""
        return Solutions.of(self.raft, self.service) if lab_of_name(test, ()) is lab3.LAB else Solutions.of(self.raft)


def test_file(test: str) -> Path:
    """Return the file with a test, or with the tests of a part."""
    return TESTS / f"test_{test[-2:].lower()}.py"
