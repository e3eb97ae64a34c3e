"""Aliases for what earlier releases offered in labwatch: `Monitor`, the module `labwatch.paper`, and Raft's views."""

from labrun.labs.lab2.model.narrator import RaftNarrator as ReleasedNarrator
from labrun.labs.lab2.rules import Broken, Monitor
from labwatch.journal import Journal

__all__ = ["Broken", "Monitor", "ReleasedNarrator", "judge"]


def judge(journal: Journal, monitor: Monitor) -> None:
    """Check a finished trial. Raises ValueError if the journal has dropped events."""
    if journal.dropped:
        raise ValueError(f"{journal.dropped} events of the trial are gone, and the rules need all of them")
    monitor.see(journal.events)
