"""The seeds of a run: random, from `--seed S`, or from earlier runs.

`--seed last` and `--seed failed` repeat the last run. With pytest's --lf, --ff and --sw, and in an editor, each trial
that has failed in any earlier run keeps its seed, until it has passed with that seed.
"""

import os
import random
from collections.abc import Iterable, Sequence
from dataclasses import dataclass, field

import pytest

from labrun.session.command_line.editor import is_in_editor
from labrun.session.command_line.options import get_option
from labrun.session.result_store import LastRun, ResultStore, store_of
from labrun.trial_id import TrialId, function_in, portable

MAX_SEED = 2**31
FAILURES_FIRST = ("failedfirst", "stepwise", "stepwise_skip", "stepwise_reset")  # pytest's names for --ff and --sw

_RANDOM_SEED = pytest.StashKey[int]()


@dataclass(frozen=True)
class Seeds:
    """The seeds of a run's trials.

    `first` is the seed of trial 0, and each further trial adds 1. With `--seed failed`, and in a worker of --check or
    of the grader, `only` has the trials that run, by the name or the address of their test (labrun.trial_id).

    --lf, --ff and --sw repeat failures of several runs. So `failed` has the seed of each trial's last failure.
    """

    first: int
    only: dict[str, list[int]] | None = None
    failed: dict[str, int] = field(default_factory=dict)  # by `_name_of`

    def of(self, trial: int) -> int:
        return self.first + trial

    def for_trial(self, trial: TrialId) -> Seeds:
        """Return seeds whose `of` gives a repeated trial the seed with which it has failed."""
        seed = self.failed.get(_name_of(trial))
        return self if seed is None else Seeds(seed - trial.trial)

    def candidates(self, function: str) -> list[int]:
        """Return the trials in `only` that may belong to a test function, before pytest has made its cases."""
        if self.only is None:
            return []
        candidates: set[int] = set()
        for test, trials in self.only.items():
            if function in test:
                candidates.update(trials)
        return sorted(candidates)

    def includes(self, trial: TrialId) -> bool:
        if self.only is None:
            return True
        names = trial.test, trial.address, portable(trial.address)
        return any(trial.trial in self.only.get(name, ()) for name in names)


def _name_of(trial: TrialId) -> str:
    return f"{portable(trial.address)} {trial.trial}"


def _address_in(name: str) -> str:
    return name.rpartition(" ")[0]


def last_failed(config: pytest.Config) -> list[str]:
    """Return the node ids that --lf, --ff or --sw repeats; none without these options."""
    return list(config.cache.get("cache/lastfailed", {})) if _repeats_failures(config) else []


def unrepeated_seeds(config: pytest.Config, selected: Iterable[TrialId]) -> dict[str, list[int]]:
    """Return the stored seeds that a run with --lf has left out, by the addresses of their tests.

    pytest forgets a failure after a pass with any seed, and --lf then selects only the other failures.
    """
    if not config.getoption("lf", False) or get_option(config, "--seed") is not None:
        return {}
    failed = _failed_seeds(store_of(config))
    selected_tests = set()
    repeated = set()
    for trial in selected:
        selected_tests.add(portable(trial.address))
        repeated.add((portable(trial.address), failed.get(_name_of(trial))))
    known_to_pytest = {function_in(nodeid) for nodeid in last_failed(config)}
    seeds: dict[str, list[int]] = {}
    for name, seed in failed.items():
        address = _address_in(name)
        is_deselected = function_in(address) in known_to_pytest and address not in selected_tests  # by -k or -m
        if (address, seed) not in repeated and not is_deselected:
            seeds.setdefault(address, []).append(seed)
    return seeds


def _repeats_failures(config: pytest.Config) -> bool:
    """--ff and --sw are often among a project's settings, so they leave a command with --seed as it is."""
    is_first = any(config.getoption(option, False) for option in FAILURES_FIRST)
    return bool(config.getoption("lf", False)) or (is_first and get_option(config, "--seed") is None)


def read_seeds(config: pytest.Config) -> Seeds:
    """The seeds of a run. Unless they repeat earlier runs, they are random, but the same at each call."""
    workerinput = getattr(config, "workerinput", None)
    if workerinput is not None:
        return Seeds(**workerinput["lab_seeds"])
    seed = get_option(config, "--seed")
    if seed is None:
        new = config.stash.setdefault(_RANDOM_SEED, random.SystemRandom().randrange(MAX_SEED))
        if is_in_editor(config):  # a click runs one trial, but any may have failed
            seeds = _failed_seeds(store_of(config))
            return Seeds(new, failed={f"{_address_in(name)} 0": seed for name, seed in seeds.items()} | seeds)
        if not _repeats_failures(config):
            return Seeds(new)
        # pytest forgets a failure after a pass with any seed, and then runs all tests. The lab still has its seed.
        return Seeds(new, failed=_failed_seeds(store_of(config)))
    if isinstance(seed, int):
        return Seeds(seed)
    store = store_of(config)
    if store.last_run is None:
        raise pytest.UsageError(f"--seed {seed}: there is no previous run in this folder")
    if seed == "last":
        return Seeds(store.last_run.seed)
    failed = _failed_trials(store, store.last_run)
    if not failed:
        raise pytest.UsageError(
            "--seed failed: no trial failed in the previous run. For a scenario, use --lf or --check"
        )
    return Seeds(store.last_run.seed, failed, _failed_seeds(store))


def begin_run(store: ResultStore, seeds: Seeds, selected: Sequence[TrialId]) -> str:
    """Store a run for `--seed last` and `--seed failed`, and return its name."""
    last = store.last_run
    if last and seeds.only is not None:  # so the trials that this run does not reach still count as failed
        return last.name
    only_repeats = seeds.failed and all(_name_of(trial) in seeds.failed for trial in selected)  # of other seeds
    run = LastRun(os.urandom(6).hex(), last.seed if last and only_repeats else seeds.first)
    store.add(run)
    return run.name


def _failed_trials(store: ResultStore, run: LastRun) -> dict[str, list[int]]:
    """Return the numbers of the trials that have failed in a run, by the addresses of their tests."""
    newest = {(result.test, result.trial): result for result in store if result.run == run.name}
    failed: dict[str, list[int]] = {}
    for (test, trial), result in sorted(newest.items()):
        if result.has_failed:
            failed.setdefault(test, []).append(trial)
    return failed


def _failed_seeds(store: ResultStore) -> dict[str, int]:
    """Return the seed of each trial's last failure, by `_name_of`, unless its test has since passed with that seed."""
    by_test: dict[str, dict[int, int]] = {}  # the seed of each trial
    for result in (result for result in store if result.run):
        seeds = by_test.setdefault(result.test, {})
        for other in [trial for trial, seed in seeds.items() if seed == result.seed]:
            if result.has_failed:
                # `--seed 3` repeats the failure of a later trial as trial 0. Swap their seeds, so that neither is lost.
                seeds[other] = seeds.get(result.trial, result.seed)
            else:
                del seeds[other]
        if result.has_failed:
            seeds[result.trial] = result.seed
    return {f"{test} {trial}": seed for test, seeds in by_test.items() for trial, seed in seeds.items()}
