"""Aliases for modules that a released version of labwatch offered, and that have been renamed since."""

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


def _add_renamed_module(old: str, new: str) -> None:
    _add_module(old, __getattr__=lambda name: getattr(import_module(f"labwatch.{new}"), name))


_add_renamed_module("columns", "views.text_timeline")
_add_renamed_module("newer_terms", "raft_rules.newer_terms")
_add_module("paper", Broken=raft_rules.Broken, Monitor=raft_rules.Monitor, judge=judge)
