"""Take the identity of each trial (labrun.trial_id) from its pytest item, and pass it to xdist's controller."""

import re
from collections import Counter
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field, replace
from typing import Any

import msgspec
import pytest

from labrun import TESTS
from labrun.installation import pytest_internals
from labrun.installation.description import Lab
from labrun.installation.labs import PARTS, lab_of_part
from labrun.session.command_line.settings import FIXTURE, Settings
from labrun.solution.lab_of_tests import lab_of_test, part_of_test
from labrun.trial_id import TrialId, choose_names, id_of_trial

TRIAL = pytest.StashKey[TrialId]()
"""The key under which an item keeps its identity. An item without it is no trial of the lab."""

FIXTURE_MODULE = "labrun.plugin"
WITHOUT_FIXTURE = f"does not use the fixture {FIXTURE}"  # why a test is no lab test
_CHANNEL = "lab_selection"  # a key in the `workerinput` of xdist


@dataclass
class Selection:
    """The items that pytest is going to run."""

    trials: list[tuple[str, TrialId]] = field(default_factory=list)  # with their node ids, in pytest's order
    others: list[str] = field(default_factory=list)  # the names of the tests without the lab's fixture

    @classmethod
    def of(cls, items: Sequence[pytest.Item]) -> Selection:
        selection = cls()
        for item in items:
            if TRIAL in item.stash:
                selection.trials.append((item.nodeid, item.stash[TRIAL]))
            else:
                selection.others.append(item.name)
        return selection

    def labs(self, config: pytest.Config) -> set[Lab]:
        """Return the labs to which the selected tests or hunts belong."""
        labs = set()
        for trial in {trial.address: trial for _, trial in self.trials}.values():
            file = config.rootpath / trial.file
            if trial.is_hunt:
                labs.add(lab_of_part(trial.part))
            elif file.is_file():  # the user may have renamed it meanwhile
                labs.add(lab_of_test(file, trial.function, [trial.part]))
        return labs

    def count_last_failed(self, settings: Settings) -> None:
        """Let the output suit the number of trials that --lf has selected, which may exceed that of --trials."""
        if settings.seeds.failed and not settings.hunt:
            settings.trials = max([settings.trials, *Counter(trial.test for _, trial in self.trials).values()])


def has_lab_fixture(user: pytest.Collector | pytest.Metafunc | pytest.Function) -> bool:
    """Whether `make_config` is the lab's fixture, and not another one of the same name."""
    return pytest_internals.fixture_module(user, FIXTURE) == FIXTURE_MODULE


def parametrize_trials(metafunc: pytest.Metafunc, trials: Sequence[int], failed: Sequence[str]) -> None:
    """Make a case for each of `trials`, and for each further trial among the node ids `failed`.

    pytest finds a failure by its id. A test's only trial has no piece in its id, so if it has failed, it keeps that id
    beside other trials.
    """
    function = metafunc.definition.nodeid
    cases = [nodeid.removeprefix(function) for nodeid in failed if nodeid.partition("[")[0] == function]
    numbers = [re.search(r"\btrial(\d+)", case) for case in cases]
    every = sorted({*trials, *(int(number[1]) for number in numbers if number)})
    if every in ([], [0]) and not any(numbers):
        return
    ids: list[Any] = list(map(id_of_trial, every))
    if None in numbers and 0 in every:
        ids[0] = pytest.HIDDEN_PARAM
    metafunc.parametrize(FIXTURE, every, indirect=True, ids=ids)


def sort_into_rounds(items: list[pytest.Item]) -> None:
    """Put the first trial of each test first, then the second of each, so that a short run has tried every test."""
    # A trial's round is its rank among the trials of its function, and not its number: `--seed failed` leaves gaps.
    rounds_by_function: dict[str, dict[int | None, int]] = {}
    round_of = {}
    for item in items:
        rounds = rounds_by_function.setdefault(item.nodeid.partition("[")[0], {})
        round_of[item] = rounds.setdefault(_number_of_trial(item), len(rounds))
    items.sort(key=lambda item: round_of[item])


def _number_of_trial(item: pytest.Item) -> int | None:
    number = item.callspec.params.get(FIXTURE) if hasattr(item, "callspec") else None
    return number if isinstance(number, int) else None


def identify(collected: Sequence[pytest.Item], selected: Sequence[pytest.Item]) -> None:
    """Give an identity to the lab tests among the `selected` items. `collected` also has the deselected ones."""
    trials = {
        item: _read_identity(item) for item in collected if isinstance(item, pytest.Function) and has_lab_fixture(item)
    }
    chosen = {item: trials[item] for item in selected if item in trials}
    of_lab = [trial for item, trial in chosen.items() if _is_labs_own(item)]  # their names never change
    names = choose_names(chosen.values(), of_lab)
    tests = {trial.address: trial for trial in trials.values()}
    is_found = {address: _is_found_by_function(tests[address], list(tests.values())) for address in names}
    for item, trial in chosen.items():
        item.stash[TRIAL] = replace(trial, test=names[trial.address], is_found_by_function=is_found[trial.address])


def trial_of(item: pytest.Function) -> TrialId:
    """Return the identity of a lab test, even if the test asks for the fixture only while it runs."""
    if TRIAL not in item.stash:
        item.stash[TRIAL] = _read_identity(item)
    return item.stash[TRIAL]


def _read_identity(item: pytest.Function) -> TrialId:
    trial = _number_of_trial(item)
    case = item.name.removeprefix(item.originalname)
    pieces = case[1:-1].split("-")
    if trial is not None and id_of_trial(trial) in pieces:
        pieces.remove(id_of_trial(trial))
        case = f"[{'-'.join(pieces)}]" if pieces else ""
    markers = [marker.name for marker in item.iter_markers()]
    part = part_of_test(item.path, item.originalname, markers)
    root = item.config.rootpath
    return TrialId(
        test=item.originalname + case,
        trial=trial or 0,
        file=(item.path.relative_to(root) if item.path.is_relative_to(root) else item.path).as_posix(),
        classes=tuple(node.name for node in item.listchain() if isinstance(node, pytest.Class)),
        function=item.originalname,
        case=case,
        part=part,
        is_marked=part in markers,
        is_scenario="hunt" in markers,
    )


def _is_labs_own(item: pytest.Item) -> bool:
    return item.path.parent == TESTS and any(item.path.name == part.file for part in PARTS.values())


def _is_found_by_function(test: TrialId, tests: Sequence[TrialId]) -> bool:
    """Whether `-k FUNCTION`, with `-m PART` for a marked test, selects no other test. -k searches and ignores case."""
    if test.case:
        return False
    rivals = (other for other in tests if other is not test)
    if test.is_marked:
        rivals = (rival for rival in rivals if rival.part == test.part)
    keyword = test.function.lower()
    return not any(keyword in rival.address.lower() for rival in rivals)


# --- xdist, whose controller gets only node ids ---


def open_channel(node: Any, receive: Callable[[Selection], None]) -> None:
    """Let a worker send its Selection. A thread of execnet calls `receive` with it, before xdist reports the ids."""
    channel = node.workerinput[_CHANNEL] = node.gateway.newchannel()
    channel.setcallback(lambda data: receive(msgspec.json.decode(data, type=Selection)))


def send_selection(config: pytest.Config, items: Sequence[pytest.Item]) -> None:
    """Send the items of this worker to the controller."""
    if channel := getattr(config, "workerinput", {}).get(_CHANNEL):
        channel.send(msgspec.json.encode(Selection.of(items)))
