"""A temporary folder through which the processes of a run tell each other what pytest's reports do not carry."""

from __future__ import annotations

import shutil
import tempfile
import uuid
from pathlib import Path

import pytest

_FOLDER = pytest.StashKey[Path]()


def shared_folder(config: pytest.Config) -> Path:
    """Return the folder, which exists only after the first `share`. The controlling process removes it at the end."""
    if hasattr(config, "workerinput"):
        return Path(config.workerinput["lab_folder"])
    if _FOLDER not in config.stash:
        config.stash[_FOLDER] = folder = Path(tempfile.gettempdir(), f"raft-lab-{uuid.uuid4().hex}")
        config.add_cleanup(lambda: shutil.rmtree(folder, ignore_errors=True))
    return config.stash[_FOLDER]


def share(config: pytest.Config, name: str, text: str = "") -> None:
    folder = shared_folder(config)
    folder.mkdir(mode=0o700, exist_ok=True)
    draft = folder / uuid.uuid4().hex
    draft.write_text(text)
    draft.replace(folder / name)  # so that a process which is killed leaves no half file
