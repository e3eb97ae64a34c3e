"""Skeletons, old archives and earlier uploads do not take the place of a student's work."""

import json
import zipfile

import pytest

from conftest import REPOSITORY, needs_fork
from labgrade.__main__ import main
from labgrade.submissions.submission import look
from support.paths import SOLUTIONS

pytestmark = pytest.mark.quick

RAFT = (SOLUTIONS / "styles/ticker.py").read_text()
NAMES = "server.py", "client.py", "common.py"
CONTROLLER = {name: (SOLUTIONS / "plain_shards/shardctrler" / name).read_text() for name in NAMES}


def below(folder, files):
    return {f"{folder}/{name}": text for name, text in files.items()}


def written(root, files):
    """Write files. A dict stands for a zip."""
    for name, content in files.items():
        (root / name).parent.mkdir(parents=True, exist_ok=True)
        if isinstance(content, dict):
            with zipfile.ZipFile(root / name, "w") as archive:
                for member, text in content.items():
                    archive.writestr(member, text)
        else:
            (root / name).write_text(content)
    return root


def test_comment_in_a_skeleton_raises_no_question(tmp_path):
    skeleton = {name: (REPOSITORY / "shardkv/skeleton" / name).read_text() for name in NAMES}
    files = {"raft.py": RAFT} | below("shardkv", skeleton) | below("shardkv/skeleton", skeleton)
    files["shardkv/server.py"] += "# my notes\n"
    (submission,) = look([written(tmp_path / "ada", files)])
    assert submission.work["shardkv"].files[:1] == ("shardkv/server.py",)


@pytest.mark.parametrize(("source", "graded"), [("raft.py", ("raft.py",)), ("src/raft.py", ())])
def test_archive_does_not_win_by_its_name(tmp_path, source, graded):
    (submission,) = look([written(tmp_path / "ada", {source: RAFT, "raft.zip": {"raft.py": f"{RAFT}OLD = 1\n"}})])
    assert submission.work["raft"].files == graded


def test_archive_is_a_candidate_beside_a_piece_that_was_uploaded_file_by_file(tmp_path):
    old = CONTROLLER | {"raft.py": RAFT}
    files = {f"ada_101_{number}_{name}": f"{old[name]}OLD = 1\n" for number, name in enumerate(old, 9000)}
    files["ada_101_19000_all.zip"] = {"raft/raft.py": RAFT} | below("shardctrler", CONTROLLER)
    (submission,) = look(sorted(written(tmp_path, files).iterdir()))
    assert submission.work["shardctrler"].candidates == ("server.py", "all/shardctrler/server.py")


@pytest.mark.ci
@needs_fork
def test_submission_that_is_a_package_runs_with_its_later_piece(tmp_path, monkeypatch):
    monkeypatch.setattr("labgrade.commands.settings.collect", lambda grading: {"TestMinimalAgain": "4A"})
    files = {"__init__.py": "from .node import Make\n", "node.py": RAFT} | below("shardctrler", CONTROLLER)
    options = ["-m", "4A", "--sim", "--trials=1", "--seed=1", "--sandbox=none", f"--out={tmp_path / 'out'}"]
    main(["grade", str(written(tmp_path / "ada", files)), *options])
    (grade,) = json.loads((tmp_path / "out/grades.json").read_text())["submissions"]
    assert grade["score"] == 10
