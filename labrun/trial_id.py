"""The identity of a trial, which pytest's runs, --check and the grader share.

A test is one case of a test function: its file, its class, its function and its parameters. Its *address* contains all
four, as in `mine/test_logs.py::TestLong::test_agrees[5]`. Its *name* is the shortest end of the address that no other
selected test has, usually just the function. Records, tables and policies use the name. A trial is a test and a number,
and its seed is the run's first seed plus this number.
"""

import re
from collections import Counter
from collections.abc import Collection
from dataclasses import dataclass
from pathlib import PurePosixPath
from typing import NamedTuple


class TrialKey(NamedTuple):
    """A test, by its name or its address, and the number of its trial."""

    test: str
    trial: int


@dataclass(frozen=True, kw_only=True)
class TrialId:
    """One trial of one test. labrun.session.items.identities takes it from pytest's item."""

    test: str  # the test's name
    trial: int = 0
    file: str  # with slashes; relative to pytest's rootdir, or absolute if the file lies outside
    classes: tuple[str, ...] = ()  # around the function, the outermost first
    function: str
    case: str = ""  # pytest's id of the parameters, with its brackets
    part: str = ""
    is_marked: bool = False  # whether -m selects the test by its part
    is_found_by_function: bool = True  # whether -k selects only this test by the name of its function
    is_scenario: bool = False  # whether --hunt has written the test. Its marker then has the seed of trial 0
    is_hunt: bool = False  # whether it is an item of a hunt: a written scenario, or the walks of a part

    @property
    def is_walks(self) -> bool:
        return self.is_hunt and self.function == hunt_of(self.part)

    @property
    def key(self) -> TrialKey:
        return TrialKey(self.test, self.trial)

    @property
    def in_file(self) -> str:
        """The address without the file."""
        return "::".join([*self.classes, self.function + self.case])

    @property
    def address(self) -> str:
        return f"{self.file}::{self.in_file}"

    @property
    def possible_names(self) -> tuple[str, ...]:
        """The names that the test can have, the shortest first."""
        return self.function + self.case, self.in_file, f"{PurePosixPath(self.file).name}::{self.in_file}", self.address


def function_in(name: str) -> str:
    """Return the function in the stored name of a test."""
    return name.partition("[")[0].rpartition("::")[2]


def portable(address: str) -> str:
    """Replace the installed folder of the lab's own tests, such as `.venv/.../labrun/lab/`, by `tests/`."""
    return re.sub(r"^(?:(?!::).)*\b(?:labrun/lab|tests)/(test_\d[a-z]\.py::)", r"tests/\1", address)


def id_of_trial(trial: int) -> str:
    """Return the piece that a trial adds to the id of its item's parameters."""
    return f"trial{trial}"


def hunt_of(part: str) -> str:
    """Return the name under which a part's walks, or its whole hunt, run as a test."""
    return f"TestHunt{part}"


def choose_names(tests: Collection[TrialId], privileged: Collection[TrialId] = ()) -> dict[str, str]:
    """Return the name of each test by its address.

    A `privileged` test keeps its shortest name unless another privileged test has it, too.
    """
    users, privileged_users = _count_users(tests), _count_users(privileged)
    names = {t.address: t.possible_names[0] for t in privileged if privileged_users[0, t.possible_names[0]] == 1}
    reserved = set(names.values())
    for test in tests:
        if test.address not in names:
            candidates = enumerate(test.possible_names)
            names[test.address] = next(n for length, n in candidates if users[length, n] == 1 and n not in reserved)
    return names


def _count_users(tests: Collection[TrialId]) -> Counter[tuple[int, str]]:
    """Count the tests that can have each name, for each length of names."""
    by_address = {test.address: test for test in tests}
    return Counter(name for test in by_address.values() for name in enumerate(test.possible_names))
