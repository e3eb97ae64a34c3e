"""A temporary folder through which the processes of a run tell each other what pytest's reports do not carry."""

import contextlib
import json
import os
import shutil
import tempfile
import uuid
from pathlib import Path
from typing import NamedTuple

import pytest

_FOLDER = pytest.StashKey[Path]()


def shared_folder(config: pytest.Config) -> Path:
    """Return the folder, which exists only after the first write. The controlling process removes it at the end."""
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
    draft.write_text(text, "utf-8")
    draft.replace(folder / name)  # so that a process which is killed leaves no half file


def agree_on(config: pytest.Config, name: str, proposal: bytes) -> bytes:
    """Return the first proposal that any process of the run has made under this name."""
    folder = shared_folder(config)
    folder.mkdir(mode=0o700, exist_ok=True)
    draft = Path(tempfile.mkdtemp(dir=folder))
    (draft / "value").write_bytes(proposal)
    with contextlib.suppress(OSError):  # renaming onto a folder that is not empty fails, so the first process wins
        draft.rename(folder / name)
    return (folder / name / "value").read_bytes()


class InterruptedTrial(NamedTuple):
    """The views of a trial after Ctrl-C, of which pytest makes no report. xdist no longer listens by then."""

    test: str
    seed: int
    sections: list[tuple[str, str]]  # titles and texts, as in the report of a failure
    picture: str | None  # like labrun.record.Record.picture


def save_interrupted(config: pytest.Config, trial: InterruptedTrial) -> None:
    share(config, f"{os.getpid()}.json", json.dumps(trial))


def load_interrupted(config: pytest.Config) -> list[InterruptedTrial]:
    return sorted(InterruptedTrial(*json.loads(file.read_text())) for file in shared_folder(config).glob("*.json"))
