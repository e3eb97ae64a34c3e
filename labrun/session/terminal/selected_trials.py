"""The trials that a run has selected: the record of each one that has ended, and those that have not run."""

from collections.abc import Iterable

from labrun.record import Record
from labrun.session.command_line.seeds import Seeds
from labrun.session.items.identities import Selection
from labrun.trial_id import TrialId, TrialKey
lazy from labwatch.wording import shown_seeds


class SelectedTrials:
    """Keeps one record for each trial, although `--dist each` runs it in every worker. A failure outweighs a pass."""

    def __init__(self, selection: Selection) -> None:
        self.selection = selection
        self.by_nodeid = dict(selection.trials)
        self._records: dict[TrialKey, Record] = {}
        self._settled: set[str] = set()  # the node ids with an outcome
        self._places = {trial.key: place for place, (_, trial) in enumerate(selection.trials)}

    @property
    def records(self) -> list[Record]:
        return list(self._records.values())

    @property
    def trials(self) -> list[TrialId]:
        return [trial for _, trial in self.selection.trials]

    def place_of(self, record: Record | None) -> int:
        """The place of a trial in the order of collection. The workers of xdist finish in another order."""
        last = len(self._places)
        return last if record is None else self._places.get(record.key, last)

    def settle(self, nodeid: str) -> None:
        """Note that an item has an outcome. A skipped one has no record."""
        self._settled.add(nodeid)

    def is_settled(self, nodeid: str) -> bool:
        return nodeid in self._settled

    def is_news(self, record: Record) -> bool:
        """Whether a record is the first of its trial, or the first failure."""
        known = self._records.get(record.key)
        return known is None or (known.passed and not record.passed)

    def add(self, record: Record) -> None:
        self._records[record.key] = record

    def describe_missing(self, seeds: Seeds) -> list[str]:
        """Name the trials that have not run, and then the tests without any trial.

        Tests that lack the same seeds share a line.
        """
        missing_seeds: dict[str, list[int]] = {}  # by test
        tried = {record.test for record in self.records}
        skipped = set()  # tests whose trials have ended without a record; pytest has reported these
        for nodeid, trial in self.selection.trials:
            if nodeid not in self._settled:
                missing_seeds.setdefault(trial.test, []).append(seeds.for_trial(trial).of(trial.trial))
            elif trial.test not in tried:
                skipped.add(trial.test)
        tests: dict[tuple[int, ...], list[str]] = {}
        for test, missing in missing_seeds.items():
            if test in tried:
                tests.setdefault(tuple(missing), []).append(test)
        lines = [f"did not run: {list_seeds(missing)} of {', '.join(names)}" for missing, names in tests.items()]
        if untried := [test for test in missing_seeds if test not in tried | skipped]:
            lines.append(f"did not run at all: {', '.join(untried)}")
        return lines


def list_seeds(seeds: Iterable[int]) -> str:
    """Such as "seed 5", "seeds 5, 7" or "seeds 5 to 90"."""
    in_order = sorted(set(seeds))
    is_range = len(in_order) > 1 and in_order[-1] - in_order[0] == len(in_order) - 1
    return f"seeds {in_order[0]} to {in_order[-1]}" if is_range else shown_seeds(in_order)
