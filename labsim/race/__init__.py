"""The race detector: it instruments a program's source, and compares the accesses of its threads."""

import importlib
from typing import Any

_RELEASED = {"Detector": "detector", "Race": "report"}  # names of the released module that had this package's path


def __getattr__(name: str) -> Any:
    """Import a released name when it is first used, because most worlds do without the detector."""
    if name not in _RELEASED:
        raise AttributeError(f"module {__name__!r} has no attribute {name!r}")
    return getattr(importlib.import_module(f"{__name__}.{_RELEASED[name]}"), name)
