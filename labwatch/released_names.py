"""Aliases for the modules `labwatch.columns` and `labwatch.paper` of a released version."""

import sys
from types import ModuleType

from labwatch import raft_rules, text_timeline
from labwatch.journal import Journal


def judge(journal: Journal, monitor: raft_rules.Monitor) -> None:
    """Check a finished trial. Raises ValueError if the journal has dropped events."""
    if journal.dropped:
        raise ValueError(f"{journal.dropped} events of the trial are gone, and the rules need all of them")
    monitor.see(journal.events)


paper = ModuleType("labwatch.paper")
vars(paper).update(__file__=__file__, Broken=raft_rules.Broken, Monitor=raft_rules.Monitor, judge=judge)

for name, module in {"columns": text_timeline, "paper": paper}.items():
    sys.modules[f"labwatch.{name}"] = module
    setattr(sys.modules["labwatch"], name, module)
