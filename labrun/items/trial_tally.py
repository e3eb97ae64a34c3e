"""The trials of a run: one record for each trial that has ended, and the trials that have not run."""

from __future__ import annotations

from collections.abc import Iterable

from labrun.command_line.seeds import Seeds
from labrun.record import NodeId, Record


class TrialTally:
    """Counts each trial once, although `--dist each` runs it in every worker. A failure outweighs a pass."""

    def __init__(self) -> None:
        self._records: dict[str, Record] = {}  # by node id
        self._waiting: dict[str, None] = {}  # the node ids without any report, in their order
        self._places: dict[str, int] = {}  # by node id: its place in the order of collection

    @property
    def records(self) -> list[Record]:
        return list(self._records.values())

    def expect(self, nodeids: Iterable[str]) -> None:
        """Note the items that pytest has selected."""
        self._waiting = dict.fromkeys(nodeids)
        self._places = {nodeid: place for place, nodeid in enumerate(self._waiting)}

    def place_of(self, nodeid: str) -> int:
        """The place of an item in the order of collection. The workers of xdist finish in another order."""
        return self._places.get(nodeid, len(self._places))

    def settle(self, nodeid: str) -> None:
        """Note that an item has an outcome. A skipped one has no record."""
        self._waiting.pop(nodeid, None)

    def is_news(self, record: Record) -> bool:
        """Whether a record is the first of its trial, or the first failure."""
        known = self._records.get(record.nodeid)
        return known is None or (known.passed and not record.passed)

    def add(self, record: Record) -> None:
        self._records[record.nodeid] = record

    def describe_missing(self, seeds: Seeds) -> list[str]:
        """Name the trials that have not run. Tests that lack the same seeds share a line."""
        trials: dict[str, list[int]] = {}
        for node in filter(None, map(NodeId.parse, self._waiting)):
            trials.setdefault(node.test, []).append(seeds.of(node.trial))
        tests: dict[tuple[int, ...], list[str]] = {}
        for test, missing in trials.items():
            tests.setdefault(tuple(missing), []).append(test)
        return [f"did not run: {list_seeds(missing)} of {', '.join(names)}" for missing, names in tests.items()]


def list_seeds(seeds: Iterable[int]) -> str:
    """Such as "seed 5", "seeds 5, 7" or "seeds 5 to 90"."""
    from labrpc.harness.wording import shown_seeds  # not above: every project loads this module

    in_order = sorted(seeds)
    is_range = len(in_order) > 1 and in_order == list(range(in_order[0], in_order[-1] + 1))
    return f"seeds {in_order[0]} to {in_order[-1]}" if is_range else shown_seeds(in_order)
