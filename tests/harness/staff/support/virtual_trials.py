"""Make a trial in virtual time for one of the lab's tests."""

from __future__ import annotations

from pathlib import Path
from typing import Any

from conftest import REPOSITORY
from labrun.trials.virtual_time import VirtualTrial
from support.solutions import solutions


def trial_of(raft: Path | str, test: str, **options: Any) -> VirtualTrial:
    file = REPOSITORY / f"tests/test_{test[-2:].lower()}.py"
    service = "kvraft" if "3" in test[-2:] else None
    return VirtualTrial(solutions(raft, service), file, test, 1, lambda line: None, **options)
