"""Aliases for what earlier releases offered in labwatch: `Monitor`, the module `labwatch.paper`, and Raft's views.

They now belong to lab 2, which is imported at their first use.
"""

from __future__ import annotations

import pkgutil
from typing import TYPE_CHECKING, Any

from labwatch.findings.finding import Broken
from labwatch.journal import Journal
from raft._harness import released_names  # noqa: F401 - the old paths of moved modules

__all__ = ["Broken", "Monitor", "judge", "narrator_for"]

if TYPE_CHECKING:
    from labrun.labs.lab2.rules import Monitor
    from labwatch.views.narrator import Narrator
else:

    def __getattr__(name: str) -> Any:
        if name != "Monitor":
            raise AttributeError(f"module {__name__!r} has no attribute {name!r}")
        return pkgutil.resolve_name("labrun.labs.lab2.rules:Monitor")


def judge(journal: Journal, monitor: Monitor) -> None:
    """Check a finished trial. Raises ValueError if the journal has dropped events."""
    if journal.dropped:
        raise ValueError(f"{journal.dropped} events of the trial are gone, and the rules need all of them")
    monitor.see(journal.events)


def narrator_for(protocol: str | None = None) -> type[Narrator[Any]]:
    """Return the narrator for a caller that names none, given the protocol in a journal's header.

    Earlier releases wrote no protocol, and knew only Raft.
    """
    from labrun.labs.lab2.narrator import RaftNarrator
    from labwatch.views.narrator import PlainNarrator

    return RaftNarrator if protocol in (None, RaftNarrator.protocol) else PlainNarrator
