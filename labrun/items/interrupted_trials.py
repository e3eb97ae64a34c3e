"""Pass the deadlocks, pictures and columns of the trials that Ctrl-C has interrupted to the terminal.

pytest makes no report of an interrupted test, and xdist stops listening to its workers. So the process that ran the
trial leaves a file in a temporary folder, and the controlling process reads these files at the end.
"""

from __future__ import annotations

import json
import os
from typing import NamedTuple

import pytest

from labrun.items.shared_folder import share, shared_folder


class InterruptedTrial(NamedTuple):
    test: str
    seed: int
    sections: list[tuple[str, str]]  # titles and texts, as in the report of a failure
    picture: str | None  # like labrun.record.Record.picture


def save(config: pytest.Config, trial: InterruptedTrial) -> None:
    share(config, f"{os.getpid()}.json", json.dumps(trial))


def load(config: pytest.Config) -> list[InterruptedTrial]:
    return sorted(InterruptedTrial(*json.loads(file.read_text())) for file in shared_folder(config).glob("*.json"))
