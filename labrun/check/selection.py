"""The selected tests of --check, by their parts, and the files on which their results depend."""

import contextlib
import functools
import hashlib
from collections.abc import Iterable, Sequence
from pathlib import Path

import pytest

from labrun.check.checks import SelectedPart, WrittenScenario, name_in_check
from labrun.check.results import CodeUnderTest
from labrun.hunt.plan import hunts_of
from labrun.installation.description import Lab, Part
from labrun.installation.labs import LABS
from labrun.installation.own_lab import FILE_NAME
from labrun.installation.version import lab_version, running_python
from labrun.report.scoring import Policy
from labrun.run.tools import tools_of
from labrun.session.command_line.collection import names_in_part
from labrun.session.command_line.pytest_settings import setting_words
from labrun.session.command_line.settings import get_settings
from labrun.session.items.identities import TRIAL
from labrun.session.result_store import StoredSolution, digest
from labrun.solution.lab_of_tests import lab_of_test
from labrun.solution.needed_files import files_of_test

CODE = (".py", ".toml")  # the suffixes of files that are no data
CONFTEST = "conftest.py"
FILES_OF_TESTS = ("test_*.py", "*_test.py", CONFTEST, FILE_NAME)


class SelectedTests:
    """The lab tests `items`. The parts have the order of their labs, and tests without a part come last."""

    def __init__(self, config: pytest.Config, items: Sequence[pytest.Item], policy: Policy | None) -> None:
        self._config, self._policy = config, policy
        self.addresses = {_name_of(item): item.stash[TRIAL].address for item in items}  # by the tests' names
        self._items: dict[str, list[pytest.Item]] = {}  # by part
        for item in items:
            self._items.setdefault(item.stash[TRIAL].part, []).append(item)
        self.labs = {name: lab_of_item(own[0]) for name, own in self._items.items()}  # by part
        order = dict.fromkeys([*(part.name for lab in (*LABS, *self.labs.values()) for part in lab.parts), ""])
        self._files_of = functools.cache(self._find_files_of)
        self.parts: list[SelectedPart] = []
        for name in filter(self._items.__contains__, order):
            self.parts.append(self._part(name))

    def _part(self, name: str) -> SelectedPart:
        lab, items = self.labs[name], self._items[name]

        def as_written(item: pytest.Item) -> tuple[bool, bool, Path, int]:
            """The lab's tests come first, and saved scenarios last. pytest's order may differ, as with --ff."""
            return item.stash[TRIAL].is_scenario, item.path.parent != lab.tests, item.path, item.location[1] or 0

        tests = tuple(dict.fromkeys(map(_name_of, sorted(items, key=as_written))))
        described = lab.part(name)
        has_hunt = lab.has_hunts and described is not None
        rules = tools_of(lab).rules()
        of_lab = set(names_in_part(name)).difference(lab.optional_tests) if has_hunt else set()
        is_whole = of_lab <= set(tests) if has_hunt else bool(name) and not self._config.option.keyword
        broad_tests = described.broad_tests if described and is_whole else ()
        return SelectedPart(
            name,
            tests,
            scenarios=frozenset(_name_of(item) for item in items if item.stash[TRIAL].is_scenario),
            is_whole=is_whole,
            has_rules=rules is not None,
            rule_names=rules.names if rules else frozenset(),
            joint_rules=rules.joint if rules else frozenset(),
            written=self._written_scenarios(name) if has_hunt and is_whole else (),
            walks=hunts_of(lab)[name].walks_for_done if has_hunt and is_whole else 0,
            trials=described.trials if described else Part.trials,
            broad_tests=broad_tests,
            narrow_tests=frozenset(of_lab.difference(broad_tests) if broad_tests else ()),
        )

    def _written_scenarios(self, name: str) -> tuple[WrittenScenario, ...]:
        """As in --hunt, leave out those that an earlier selected part has, unless the grader runs them in this part."""
        lab, policy = self.labs[name], self._policy
        is_graded = policy is not None and policy.hunt_cost > 0 and name in policy.parts.values()
        earlier = {each.name for part in self.parts if self.labs[part.name] is lab for each in part.written}
        return tuple(
            WrittenScenario(each.name, each.subject.part, each.subject.name, is_long=each.learned is not None)
            for each in hunts_of(lab)[name].written.values()
            if is_graded or each.name not in earlier
        )

    # --- files ---

    def modules(self) -> set[Path]:
        """Return the Python files of the solutions."""
        solutions = get_settings(self._config).solutions
        return {module for part in self.parts for lab in self._labs_of(part) for module in solutions.of(lab).modules()}

    def code(self, part: SelectedPart) -> set[Path]:
        """Return the files of a part's solutions and tests, without their data."""
        return {file for file in self._files_of(part) if file.suffix in CODE}

    def named_data(self, part: SelectedPart) -> set[Path]:
        """Return the other files that this code names."""
        return {file for file in self._files_of(part) if file.suffix not in CODE}

    def subject(self, part: SelectedPart) -> CodeUnderTest:
        """Return the store's name for the code of a part. An edit of a later lab leaves the earlier ones alone."""
        config = self._config
        solution = StoredSolution.of(get_settings(config).solutions.of(self.labs[part.name]), config.rootpath)
        context = [lab_version(), running_python(), setting_words(config), _digests(self.code(part))]
        return CodeUnderTest(*solution, digest(context))

    def _labs_of(self, part: SelectedPart) -> set[Lab]:
        """Tests without a part may belong to several labs."""
        return {self.labs[part.name]} if part.name else set(map(lab_of_item, self._items[part.name]))

    def _find_files_of(self, part: SelectedPart) -> set[Path]:
        solutions = get_settings(self._config).solutions
        files = {file for lab in self._labs_of(part) for solution in solutions.of(lab) for file in solution.files()}
        return files | _files_of_tests({item.path for item in self._items[part.name]}, self._config.rootpath)


def _files_of_tests(selected: set[Path], root: Path) -> set[Path]:
    """Return the files of tests in the folders of the `selected` ones, with their settings, helpers and data."""
    files = set(selected)
    for folder in {file.parent for file in selected}:
        files.update(file for pattern in FILES_OF_TESTS for file in folder.glob(pattern))
        files.update(file for above in folder.parents if above.is_relative_to(root) for file in above.glob(CONFTEST))
    programs = [file for file in files if file.suffix == ".py" and file.is_file()]
    return files.union(*map(files_of_test, programs))


def _digests(files: Iterable[Path]) -> list[str]:
    digests = []
    for file in sorted(files):
        with contextlib.suppress(OSError):  # the first trial reports it
            digests.append(hashlib.sha256(file.read_bytes()).hexdigest())
    return digests


def _name_of(item: pytest.Item) -> str:
    return name_in_check(item.stash[TRIAL])


def lab_of_item(item: pytest.Item) -> Lab:
    trial = item.stash[TRIAL]
    return lab_of_test(item.path, trial.function, [trial.part])
