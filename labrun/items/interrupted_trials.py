"""Pass the picture and the columns of the trials that Ctrl-C has interrupted to the terminal.

pytest makes no report of an interrupted test, and xdist stops listening to its workers. So the process that ran the
trial leaves a file in a temporary folder, and the controlling process reads these files at the end.
"""

from __future__ import annotations

import json
import os
import tempfile
from pathlib import Path
from typing import NamedTuple

import pytest

_FOLDER = pytest.StashKey[str]()


class InterruptedTrial(NamedTuple):
    test: str
    seed: int
    sections: list[tuple[str, str]]  # titles and texts, as in the report of a failure
    picture: str | None  # like labrun.record.Record.picture


def shared_folder(config: pytest.Config) -> str:
    """The folder that all processes of a run use. The controlling process creates it, and removes it at the end."""
    if hasattr(config, "workerinput"):
        return str(config.workerinput["lab_interrupted"])
    if _FOLDER not in config.stash:
        folder = tempfile.TemporaryDirectory(prefix="raft-lab-", ignore_cleanup_errors=True)
        config.add_cleanup(folder.cleanup)
        config.stash[_FOLDER] = folder.name
    return config.stash[_FOLDER]


def save(config: pytest.Config, trial: InterruptedTrial) -> None:
    file = Path(shared_folder(config), str(os.getpid()))
    file.write_text(json.dumps(trial))
    file.rename(file.with_suffix(".json"))  # so that a process which is killed leaves no half file


def load(config: pytest.Config) -> list[InterruptedTrial]:
    files = Path(config.stash[_FOLDER]).glob("*.json") if _FOLDER in config.stash else ()
    return sorted(InterruptedTrial(*json.loads(file.read_text())) for file in files)
