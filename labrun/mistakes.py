"""Group failures by their likely mistake, so that a run reports each mistake once."""

from __future__ import annotations

from collections.abc import Hashable, Iterable

from labrun.record import Kind, Record


class Mistakes:
    """Tells from their records which failures likely have the same reason."""

    def __init__(self, failures: Iterable[Record] = ()) -> None:
        self._diagnosed: dict[Kind, str] = {}  # of many trials, only the first ones of each kind get a diagnosis
        for record in failures:
            self.add(record)

    def add(self, record: Record) -> None:
        if record.mistake:
            self._diagnosed.setdefault(record.kind, record.mistake)

    def key(self, record: Record) -> Hashable:
        """Return a value that is equal for the failures of one mistake."""
        if record.cause == "load":
            return record.cause
        is_of_any_test = record.cause == "race" or not record.rpcs  # without RPCs, the test has hardly begun
        if not is_of_any_test and record.kind in self._diagnosed:
            return self._diagnosed[record.kind]
        return record.kind._replace(test="") if is_of_any_test or record.cause == "died" else record.kind


def by_mistake(failures: Iterable[Record]) -> list[list[Record]]:
    """Group failures by mistake, and keep their order."""
    records = list(failures)
    mistakes = Mistakes(records)
    groups: dict[Hashable, list[Record]] = {}
    for record in records:
        groups.setdefault(mistakes.key(record), []).append(record)
    return list(groups.values())
