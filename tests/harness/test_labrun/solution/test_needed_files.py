"""Tests of the list of files that a solution or a test needs."""

import pytest

from labrun.labs.kv.description import SERVICE
from labrun.solution.locate import find
from labrun.solution.needed_files import files_of_test

pytestmark = [pytest.mark.quick, pytest.mark.platform]

UNUSED = dict.fromkeys(["timing.py", "core/unused.py", "class.csv", "debug.log", "labgob/__init__.py"], "")


def write(root, needed):
    for name, text in (UNUSED | needed).items():
        (root / name).parent.mkdir(parents=True, exist_ok=True)
        (root / name).write_text(text, "utf-8")
    return {root / name for name in needed}


@pytest.mark.parametrize(
    "files",
    [
        {"a.py": "from .core.node import Make", "core/__init__.py": "", "core/node.py": "from .timing import T", "core/timing.py": ""},
        {"a.py": "import labgob, core.node", "core/node.py": "from .. import (b,  # (one)\n c)", "b.py": "", "c.py": ""},
        {"a.py": "\ufeffimport b; import c\nif b: from raft.d import x", "b.py": "", "c.py": "", "d.py": ""},
        {"a.py": "importlib.import_module('b')", "b.py": ""},
        {"a.py": "open('settings.json'); FileHandler('debug.log'); glob('*.csv')", "settings.json": ""},
        {"a.py": "(HERE / 'cases').glob('*.json'), HERE / 'cases' / 'x.txt'", "cases/1.json": "", "cases/x.txt": ""},
    ],
    ids=["relative", "two dots", "statements", "call", "data", "subfolder"],
)  # fmt: skip
def test_solution_has_exactly_the_files_that_it_needs(tmp_path, files):
    needed = write(tmp_path, files)
    assert set(find("a.py", tmp_path).files()) == needed


def test_service_imports_its_modules_through_the_labs_package(tmp_path):
    needed = write(tmp_path, {"server.py": "from kvraft.common import OK", "client.py": "", "common.py": ""})
    assert set(find(".", tmp_path, SERVICE).files()) == needed


def test_test_needs_nothing_outside_its_folder_and_no_solution(tmp_path):
    write(tmp_path, {"course/raft.py": ""})
    test = "import raft.raft, raft.config, helper\nopen('../class.csv')"
    files = {"test_a.py": test, "conftest.py": "", "helper.py": "'words.txt'", "words.txt": ""}
    needed = write(tmp_path / "course", files)
    assert set(files_of_test(tmp_path / "course/test_a.py")) == needed
