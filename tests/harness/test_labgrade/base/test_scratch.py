"""Tests of scratch folders: they are removed however their process ends, and nothing else is."""

import contextlib
import os
import signal
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest

from conftest import REPOSITORY
from labgrade.base.scratch import SIGNATURE, remove_abandoned, scratch_folder

PROGRAM = """
import select, sys
from labgrade.base.scratch import scratch_folder, stopping_on_signals
with stopping_on_signals(), scratch_folder() as folder:
    (folder / "raft.py").write_text("a submission")
    print(folder, flush=True)
    while not select.select([sys.stdin], [], [], 0.05)[0]:  # a signal just before a blocking read would not end it
        pass
"""


@contextlib.contextmanager
def running_program(temporary: Path, first: str = "") -> Iterator[tuple[subprocess.Popen[str], Path]]:
    """Yield a process that has a scratch folder until its input ends, and the copy of a submission in this folder."""
    environment = os.environ | {"TMPDIR": str(temporary), "PYTHONPATH": str(REPOSITORY)}
    command = [sys.executable, "-c", f"import signal\n{first}\n{PROGRAM}"]
    with subprocess.Popen(
        command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, env=environment, text=True
    ) as process:
        assert process.stdout is not None
        yield process, Path(process.stdout.readline().strip(), "raft.py")


def test_folder_of_a_killed_process_is_removed_at_the_next_start(tmp_path: Path) -> None:
    with running_program(tmp_path) as (process, copy):
        remove_abandoned(tmp_path)
        process.kill()
    assert copy.exists()
    with scratch_folder(tmp_path) as folder:
        assert list(tmp_path.iterdir()) == [folder.parent]
    assert not list(tmp_path.iterdir())


@pytest.mark.parametrize("number", [signal.SIGTERM, signal.SIGHUP])
def test_signal_removes_the_folder_at_once(tmp_path: Path, number: signal.Signals) -> None:
    with running_program(tmp_path, f"signal.signal({number}, signal.SIG_DFL)") as (process, copy):
        assert copy.exists()
        process.send_signal(number)
        assert process.wait() == -number
    assert not list(tmp_path.iterdir())


def test_ignored_signal_stays_ignored(tmp_path: Path) -> None:
    with running_program(tmp_path, "signal.signal(signal.SIGHUP, signal.SIG_IGN)") as (process, _):
        process.send_signal(signal.SIGHUP)
    assert process.returncode == 0


def test_only_abandoned_scratch_folders_are_removed(tmp_path: Path) -> None:
    def make(name: str, lock: bytes | None) -> Path:
        (tmp_path / name / "files").mkdir(parents=True)
        (tmp_path / name / "files" / "thesis.txt").touch()
        if lock is not None:
            (tmp_path / name / "lock").write_bytes(lock)
        return tmp_path / name

    make("labgrade-without-lock", None)
    make("labgrade-results", b"")  # a grades folder has such a file
    elsewhere = make("other-name", SIGNATURE)
    (tmp_path / "labgrade-link").symlink_to(elsewhere)
    (make("labgrade-linked-lock", None) / "lock").symlink_to(elsewhere / "lock")
    (tmp_path / "labgrade-file").touch()
    if os.geteuid() == 0:
        os.chown(make("labgrade-of-another-user", SIGNATURE), 1000, 1000)
    before = sorted(tmp_path.rglob("*"))
    (make("labgrade-abandoned", SIGNATURE) / "files" / "link").symlink_to(elsewhere)
    remove_abandoned(tmp_path)
    assert sorted(tmp_path.rglob("*")) == before


@pytest.mark.parametrize(("user", "mode"), [(1000, 0o700), (0, 0o711)])
def test_other_users_cannot_find_the_copies(tmp_path, monkeypatch, user, mode):
    monkeypatch.setattr(os, "geteuid", lambda: user)
    with scratch_folder(tmp_path) as first, scratch_folder(tmp_path) as second:
        assert first.parent.stat().st_mode & 0o777 == mode
        assert first.name != second.name
