"""Aliases for the modules `labwatch.columns` and `labwatch.paper` of a released version."""

import sys
from importlib import import_module
from types import ModuleType

from labwatch import raft_rules
from labwatch.journal import Journal


def judge(journal: Journal, monitor: raft_rules.Monitor) -> None:
    """Check a finished trial. Raises ValueError if the journal has dropped events."""
    if journal.dropped:
        raise ValueError(f"{journal.dropped} events of the trial are gone, and the rules need all of them")
    monitor.see(journal.events)


def _add_module(name: str, **contents: object) -> None:
    module = sys.modules[f"labwatch.{name}"] = ModuleType(f"labwatch.{name}")
    vars(module).update(contents, __file__=__file__)
    setattr(sys.modules["labwatch"], name, module)


_add_module("columns", __getattr__=lambda name: getattr(import_module("labwatch.text_timeline"), name))
_add_module("paper", Broken=raft_rules.Broken, Monitor=raft_rules.Monitor, judge=judge)
