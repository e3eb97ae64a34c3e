"""Tests that only the lab's files, and those that a course needs, leave the packages."""

import shutil
import zipfile
from pathlib import Path

import pytest

from conftest import REPOSITORY
from labgrade.autograder import make_zip
from labgrade.base import package_files
from labgrade.base.package_files import ALL_PACKAGES
from labgrade.base.policy import Grading
from labgrade.handout.contents import Handout
from labgrade.running import cluster

STRAYS = [
    "raft/raft.py~",
    "raft/.raft.py.swp",
    "raft/raft_backup.py",
    "raft/of_solution.py",
    "raft/_harness/raft.py",
    "kvraft/raft.py",
    "labrun/copy/__init__.py",
    "labwatch/picture/notes.html",
    "labrun/labs/raft/policies/exam.toml",
    "labrpc/myraft.py",
    "labrun/labs/raft/raft.py",
    "labrun/labs/raft/diagnoses/raft_old.py",
    "labrun/labs/raft_old/description.py",
    "labrun/solution/solution.py",
]


@pytest.fixture
def checkout(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    home = tmp_path / "checkout"
    for package in ALL_PACKAGES:
        shutil.copytree(REPOSITORY / package, home / package, ignore=shutil.ignore_patterns("__pycache__"))
    monkeypatch.setattr(package_files, "HOME", home)
    return home


def write(folder: Path, files: dict[str, str]) -> None:
    for name, text in files.items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_text(text)


def test_project_names_each_of_its_files() -> None:
    """A file that is listed here has no reader, or only one that builds its name at run time."""
    assert package_files.stray_files() == []


def test_stray_files_stay_out_and_needed_ones_go_in(checkout: Path, tmp_path: Path) -> None:
    needed = {
        "raft/skeleton.py": "from . import given",
        "raft/given.py": "",
        "labrpc/extra/__init__.py": "import labrpc.extra.cases",
        "labrpc/extra/cases.py": "FILE = 'cases.json'",
        "labrpc/extra/cases.json": "[]",
    }
    write(checkout, needed | dict.fromkeys(STRAYS, "") | {"raft/raft.py": "from . import of_solution"})
    test = tmp_path / "test_mine.py"
    test.write_text("from labrpc import extra\nimport raft.raft")
    lines = Handout("2A", [test]).make(tmp_path / "lab")
    assert [name for name in (*needed, *STRAYS) if (tmp_path / "lab" / name).exists()] == list(needed)
    assert lines[-1].startswith("left out, because neither the lab nor a test needs them: kvraft/raft.py, ")
    make_zip(tmp_path / "lab.zip", Grading(tests=[str(test)]))
    with zipfile.ZipFile(tmp_path / "lab.zip") as archive:
        assert [name for name in (*needed, *STRAYS) if f"lab/{name}" in archive.namelist()] == list(needed)


def test_grader_has_the_same_version_in_a_wheel(checkout: Path) -> None:
    version = cluster.version.__wrapped__  # without its cache
    in_checkout = version()
    write(checkout, {"labgrade/harness_tests/conftest.py": "", "labgrade/docs/go.md": "", "labrun/lab/test_2a.py": ""})
    assert version() == in_checkout
    assert not package_files.stray_files()
    write(checkout, {"labgrade/autograder.py": ""})
    assert version() != in_checkout
