"""Tests that an update stays in its folder, and that a full disk is named."""

import errno
import hashlib
import json
import os
import shutil
from pathlib import Path

import pytest

from labgrade.__main__ import main
from labgrade.base.errors import GradingError
from labgrade.handout.contents import Handout
from labgrade.handout.updates import merge, read_manifest
from labrun.installation.lab_files import MANIFEST
from support.changes import PLAIN


def write_handout(folder: Path, files: dict[str, str]) -> Path:
    folder.mkdir()
    for name, text in files.items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_text(text)
    digests = {name: hashlib.sha256(text.encode()).hexdigest() for name, text in files.items()}
    (folder / MANIFEST).write_text(json.dumps({"lab": "1", "files": digests}))
    return folder


@pytest.mark.parametrize("link", [os.symlink, os.link])
@pytest.mark.parametrize("name", ["plain", "plain.part", "edited.new", "edited.new.part", f"{MANIFEST}.part"])
def test_target_of_a_link_stays(tmp_path: Path, link, name: str) -> None:
    old = write_handout(tmp_path / "old", {"plain": "old", "edited": "old"})
    (old / "edited").write_text("mine")
    (tmp_path / "outside").write_text("old")
    (old / name).unlink(missing_ok=True)
    link(tmp_path / "outside", old / name)
    merge(
        write_handout(tmp_path / "new", {"plain": "new", "edited": "new"}),
        old,
        MANIFEST,
        read_manifest(old, MANIFEST),
        (),
    )
    assert (tmp_path / "outside").read_text() == "old"
    assert (old / "plain").read_text() == (old / "edited.new").read_text() == "new"


def test_linked_folder_stops_the_update_before_any_change(tmp_path: Path) -> None:
    old = write_handout(tmp_path / "old", {"a": "old"})
    (tmp_path / "outside").mkdir()
    (old / "docs").symlink_to("../outside")
    with pytest.raises(GradingError, match="links to a location outside"):
        merge(
            write_handout(tmp_path / "new", {"a": "new", "docs/more/page": "new"}),
            old,
            MANIFEST,
            read_manifest(old, MANIFEST),
            (),
        )
    assert (old / "a").read_text() == "old"
    assert not list((tmp_path / "outside").iterdir())


def test_nothing_outside_is_removed(tmp_path: Path) -> None:
    names = ["../relative", str(tmp_path / "absolute"), "docs/linked", "inner/gone"]
    old = write_handout(tmp_path / "old", dict.fromkeys(names, "old"))
    (old / "docs").symlink_to((old / "docs").rename(tmp_path / "outside"))
    (tmp_path / "alias").symlink_to(old)
    merge(write_handout(tmp_path / "new", {}), tmp_path / "alias", MANIFEST, read_manifest(old, MANIFEST), ())
    assert [name for name in names if not (old / name).exists()] == ["inner/gone"]


def test_update_names_a_full_disk(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    def fail(*_: object) -> None:
        raise OSError(errno.ENOSPC, "No space")

    monkeypatch.setattr(shutil, "copyfile", fail)
    with pytest.raises(GradingError, match="No space. Fix this"):
        Handout().update(write_handout(tmp_path / "old", {}))


def test_full_disk_leaves_no_half_handout(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    def fail(source: Path, copy: Path) -> None:
        Path(copy).touch()
        raise OSError(errno.ENOSPC, "No space")

    monkeypatch.setattr(Handout, "_write", lambda self, to: write_handout(to, {"docs/page": ""}))
    monkeypatch.setattr(shutil, "copyfile", fail)
    with pytest.raises(GradingError, match="No space"):
        Handout().make(tmp_path)
    assert not list(tmp_path.iterdir())


def test_update_refuses_a_folder_with_the_courses_solution(tmp_path, monkeypatch, capsys):
    monkeypatch.chdir(tmp_path)
    Path("ours.py").write_text(PLAIN)
    Path("policy.toml").write_text('[tool.labgrade]\nsolutions = {raft = "ours.py"}')
    assert main(["handout", "lab", "--policy", "policy.toml"]) == 0
    Path("lab/raft/raft.py").write_text(PLAIN)
    assert main(["handout", "lab", "--policy", "policy.toml", "--update"]) == 2
    assert "would reveal the course's ours.py as raft/raft.py" in capsys.readouterr().err
