"""Aliases for names that a released version of labsim offered, and that have moved since."""

from __future__ import annotations

import pkgutil
import sys
from importlib.machinery import ModuleSpec
from types import ModuleType

from labsim import scheduler
from labsim.scheduler import core

MOVED_MODULES = {
    "labsim.race": {"Detector": "labsim.race_detector:Detector", "Race": "labsim.race_report:Race"},
}
"""Released modules, and where their names are now."""


class _MovedModules:
    """An import finder and loader that makes a released module when it is first imported."""

    def find_spec(self, name: str, path: object = None, target: object = None) -> ModuleSpec | None:
        return ModuleSpec(name, self) if name in MOVED_MODULES else None  # type: ignore[arg-type]

    def create_module(self, spec: ModuleSpec) -> None:
        return None

    def exec_module(self, module: ModuleType) -> None:
        for name, place in MOVED_MODULES[module.__name__].items():
            setattr(module, name, pkgutil.resolve_name(place))


sys.meta_path.append(_MovedModules())
vars(scheduler).update(Wakeups=core.WakeUpLatency, AT_ONCE=core.NO_LATENCY)
