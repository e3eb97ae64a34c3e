"""The seeds of a run: random, from `--seed S`, or from earlier runs.

`--seed last` and `--seed failed` repeat the last run. With pytest's --lf, --ff and --sw, and in an editor, each trial
that has failed in any earlier run keeps its seed, until it has passed with that seed.
"""

from __future__ import annotations

import random
from collections.abc import Iterable, Sequence
from dataclasses import dataclass, field

import pytest

from labrun.command_line.editor import is_in_editor
from labrun.command_line.options import get_option
from labrun.known_failures import FORMAT, KnownFailures
from labrun.record import Record
from labrun.trial_id import TrialId, function_in, portable

MAX_SEED = 2**31
SAVED_SEED = f"lab-{FORMAT}/seed"  # a key in pytest's cache
FAILED_SEEDS = f"lab-{FORMAT}/failed-seeds"  # another one; see Seeds.failed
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


def _failed_seeds(cache: pytest.Cache) -> dict[str, int]:
    """Return the seed of each trial's last failure, by `_name_of`."""
    return dict(cache.get(FAILED_SEEDS, {}))


def last_failed(config: pytest.Config) -> list[str]:
    """Return the node ids that --lf, --ff or --sw repeats; none without these options."""
    return list(config.cache.get("cache/lastfailed", {})) if _repeats_failures(config) else []


def unrepeated_seeds(config: pytest.Config, selected: Iterable[TrialId]) -> dict[str, list[int]]:
    """Return the stored seeds that a run with --lf has left out, by the addresses of their tests.

    pytest forgets a failure after a pass with any seed, and --lf then selects only the other failures.
    """
    if not config.getoption("lf", False) or get_option(config, "--seed") is not None:
        return {}
    failed = _failed_seeds(config.cache)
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
        if is_in_editor(config) and hasattr(config, "cache"):  # a click runs one trial, but any may have failed
            seeds = _failed_seeds(config.cache)
            return Seeds(new, failed={f"{_address_in(name)} 0": seed for name, seed in seeds.items()} | seeds)
        if not _repeats_failures(config):
            return Seeds(new)
        # pytest forgets a failure after a pass with any seed, and then runs all tests. The lab still has its seed.
        return Seeds(new, failed=_failed_seeds(config.cache))
    if isinstance(seed, int):
        return Seeds(seed)
    cache = getattr(config, "cache", None)  # None with -p no:cacheprovider
    first = cache.get(SAVED_SEED, None) if cache else None
    if cache is None or first is None:
        raise pytest.UsageError(f"--seed {seed}: there is no previous run in this folder")
    if seed == "last":
        return Seeds(int(first))
    failed = known_failures(config).last_run()
    if not failed:
        raise pytest.UsageError("--seed failed: no trial failed in the previous run. After a hunt, use --lf")
    return Seeds(int(first), failed, _failed_seeds(cache))


def known_failures(config: pytest.Config) -> KnownFailures:
    """Return the project's store of known failures."""
    return KnownFailures.in_cache(getattr(config, "cache", None))


def save_seeds(
    config: pytest.Config, seeds: Seeds, selected: Sequence[TrialId], records: Sequence[Record] = ()
) -> None:
    """Save the seed for `--seed last`, and for `--seed failed` the failed trials by the addresses of their tests.

    These include the trials that this run should have repeated but has not reached.
    """
    cache = getattr(config, "cache", None)
    if not cache:
        return
    addresses = {trial.test: portable(trial.address) for trial in selected}
    failed = {addresses.get(test, test): set(trials) for test, trials in (seeds.only or {}).items()}
    of_hunts = {trial.test for trial in selected if trial.is_hunt}
    for record in (record for record in records if record.test not in of_hunts):
        trials = failed.setdefault(addresses.get(record.test, record.test), set())
        if record.passed:
            trials.discard(record.trial)
        else:
            trials.add(record.trial)
    known_failures(config).set_last_run({test: sorted(trials) for test, trials in failed.items() if trials})
    only_repeats = seeds.failed and all(_name_of(trial) in seeds.failed for trial in selected)
    if not only_repeats:  # otherwise no trial has used this seed
        cache.set(SAVED_SEED, seeds.first)
    _save_failed_seeds(cache, selected, records)


def _save_failed_seeds(cache: pytest.Cache, selected: Sequence[TrialId], records: Sequence[Record]) -> None:
    """Keep the seed of each failed trial, and forget a seed with which its test has passed, in whichever trial."""
    names = {trial.key: _name_of(trial) for trial in selected}
    passed = set()
    failed = {}
    for record in records:
        if name := names.get(record.key):
            if record.passed:
                passed.add((_address_in(name), record.seed))
            else:
                failed[name] = record.seed
    saved = _failed_seeds(cache)
    seeds = {name: seed for name, seed in saved.items() if (_address_in(name), seed) not in passed}
    for name, seed in failed.items():
        # `--seed 3` repeats the failure of a later trial as trial 0. Swap their seeds, so that neither is lost.
        for other in seeds:
            if seeds[other] == seed and _address_in(other) == _address_in(name):
                seeds[other] = seeds.get(name, seed)
        seeds[name] = seed
    if seeds != saved:
        cache.set(FAILED_SEEDS, seeds)
