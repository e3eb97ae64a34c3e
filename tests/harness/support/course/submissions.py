"""Folders and archives that stand for submissions."""

import zipfile
from pathlib import Path

from labgrade.submissions.submission import Submission, take
from labrun.solution.load import loaded
from labrun.solution.locate import find

MAKE = "def Make(peers, me, persister, applyCh):\n    return 1\n"


def folder(path: Path, files: dict[str, str | bytes]) -> Path:
    path.mkdir(parents=True, exist_ok=True)
    for name, content in files.items():
        (path / name).parent.mkdir(parents=True, exist_ok=True)
        (path / name).write_bytes(content if isinstance(content, bytes) else content.encode())
    return path


def zipped(path: Path, files: dict[str, str | bytes]) -> Path:
    with zipfile.ZipFile(path, "w", zipfile.ZIP_DEFLATED) as archive:
        for name, content in files.items():
            archive.writestr(name, content)
    return path


def run_make(submission: Submission, to: Path) -> object:
    """Copy a submission, load the copy like --raft, and return what its Make returns."""
    assert submission.reason == ""
    to.mkdir()
    take(submission, to)
    with loaded(find(submission.solution, to)) as module:
        return module.Make(None, 0, None, None)
