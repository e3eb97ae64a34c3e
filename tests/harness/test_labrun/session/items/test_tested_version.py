"""Tests that a run tests one version of the solution, although the user edits it meanwhile."""

import json
from pathlib import Path

import pytest

from conftest import ISOLATE
from labrun.solution import pinned_files
from labrun.solution.pinned_files import digest_of
from support.changes import INHERITED, changed

RAFT = changed(INHERITED, top="import helper", methods="def GetState(self):\n    return helper.state(self)")
HELPER = "def state(rf):\n    return rf.no_such_field\n"
EDITOR = """
from pathlib import Path

def pytest_runtest_setup():
    Path("mine.py").write_text("half a line (")
    Path("helper.py").unlink(missing_ok=True)
"""
NOTE = "lab: mine.py*helper.py changed during this run.*"


@pytest.fixture
def edited(lab):
    lab.solution(RAFT, "mine.py")
    lab.solution(HELPER, "helper.py")
    lab.solution(EDITOR, "editor.py")
    lab.solution('pytest_plugins = ["editor"]', "conftest.py")
    return lambda *options: lab.run_as_given("--raft=mine.py", "--seed=1", *options)


@pytest.mark.parametrize("way", ["--sim", "--race", "-n1", ISOLATE])
def test_trials_and_excerpts_use_the_source_from_the_start(edited, way):
    digest = digest_of(Path("mine.py").absolute())
    result = edited("-kTestInitialElection2A", "--trials=2", "--report=out", way)
    records = [json.loads(line) for line in Path("out/records.jsonl").read_text().splitlines()]
    assert [("no_such_field" in record["message"], record["solution"]) for record in records] == [(True, digest)] * 2
    result.stdout.fnmatch_lines(["*lab: first failure*", "*2 | *return rf.no_such_field", NOTE, "*2 failed*"])


def test_hunt_uses_the_source_from_the_start(edited):
    result = edited("-m2A", "--hunt=2x", "-k", "elects_one_leader or TestHunt2A")
    result.stdout.fnmatch_lines(["*2 | *return rf.no_such_field", NOTE])


@pytest.mark.release
def test_worker_that_starts_after_an_edit_gets_the_earlier_version(lab):
    lab.solution(INHERITED, "mine.py")
    source = """
import os, pathlib

def test_edits_and_crashes(make_config):
    pathlib.Path("mine.py").write_text("half a line (")
    os.kill(os.getpid(), 9)

def test_passes(make_config):
    with make_config(1) as cfg:
        cfg.end()
"""
    lab.run_quick("--raft=mine.py", "-n1", source=source).assert_outcomes(failed=1, passed=1)


def test_file_that_is_saved_with_the_same_content_has_not_changed(tmp_path, monkeypatch):
    file = tmp_path / "mine.py"
    monkeypatch.setattr(pinned_files, "PINNED", {str(file): b"x = 1"})
    file.write_bytes(b"x = 1")
    assert pinned_files.changed() == []
    file.write_bytes(b"x = 2")
    assert pinned_files.changed() == [file]
