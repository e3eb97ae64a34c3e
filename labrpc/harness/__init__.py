"""The harness that all labs share. It knows no protocol.

A test gets a `Config` (config.py) from `make_config`. Its servers are a `Group` (group.py), and a solution saves its
state with a `Persister` (persister.py).
"""

import importlib
from typing import TYPE_CHECKING

from labrpc.harness.failures import LabFailure

if TYPE_CHECKING:
    from labrpc.harness.config import Config, Trial
    from labrpc.harness.group import Group
    from labrpc.harness.observer import TrialObserver
    from labrpc.harness.persister import Persister

__all__ = ["Config", "Group", "LabFailure", "Persister", "Trial", "TrialObserver"]

_MODULES = {
    "Config": "config",
    "Group": "group",
    "TrialObserver": "observer",
    "Persister": "persister",
    "Trial": "config",
}

if not TYPE_CHECKING:  # mypy would accept any name

    def __getattr__(name: str) -> object:
        """Import a module at the first use of its name, because a server process needs only a few modules."""
        if name not in _MODULES:
            raise AttributeError(f"module {__name__!r} has no attribute {name!r}")
        return getattr(importlib.import_module(f"{__name__}.{_MODULES[name]}"), name)
