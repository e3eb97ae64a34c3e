"""Tests that code which looks suspicious and changes nothing does not change the explanation of a failure."""

import ast
import re
import shutil
import threading
from contextlib import chdir
from random import Random

import pytest

from conftest import REPOSITORY
from labrun.explain import explain
from labrun.run.trial_run import run_trial
from labrun.run.trial_settings import LabTest, TrialSettings
from labwatch.stacks.frames import paused_garbage_collector
from support.changes import REFERENCE, changed
from support.diagnosis import texts_of
from support.paths import BROKEN, SOLUTIONS, copy_sources
from support.solutions import solutions
from support.virtual_trials import run_failing, trial_of
from test_labwatch.findings.decoys import write_with_decoys


@pytest.fixture(autouse=True)
def _quiet(monkeypatch):
    monkeypatch.setattr(threading, "excepthook", lambda arguments: None)


@paused_garbage_collector()
def explanation(raft, test, seed, *, recorded=True):
    """Return the lines that explain a failure, with each line's text in place of its number; None after a pass."""
    settings = trial_of(raft, test, seed, paper="fail", keep_journal=True, is_hidden=True)
    with chdir(raft.parent):
        result = run_trial(settings)
        if result.error is None:
            return None
        found = explain(result, LabTest() if recorded else None)
    lines = [line.partition("  #")[0].strip() for line in raft.read_text().splitlines()]
    place = re.compile(rf"(?:\S*[/\\]with(?:out)?[/\\])?{raft.name}:(\d+)")
    texts = *found.failure.facts, *texts_of(found)
    return [place.sub(lambda at: f"<{lines[int(at[1]) - 1]}>", text) for text in texts]


def check_decoys(folder, text, test, decoy_seeds):
    """Check that a Raft's first failure has the same explanation with each set of decoys as without any."""

    def new_file(name):
        (folder / name).mkdir(parents=True)
        shutil.copy(BROKEN / "_plain.py", folder / name)
        return folder / name / "myraft.py"

    plain = new_file("without")
    plain.write_text(ast.unparse(ast.parse(text)))
    seed, expected = next((seed, found) for seed in range(1, 9) if (found := explanation(plain, test, seed)))
    for decoy_seed in decoy_seeds:
        decoyed = new_file(f"{decoy_seed}/with")
        write_with_decoys(text, decoyed, Random(decoy_seed), has_unused_function="no line calls" in str(expected))
        assert explanation(decoyed, test, seed) == expected


MISTAKES = {  # a text of the reference Raft, its replacement, and a test
    "no ticker": ('        self.go("ticker", self.ticker)\n', "", "TestInitialElection2A"),
    "no applier": ('        self.go("applier", self.applier)\n', "", "TestBasicAgree2B"),
    "no winner": ("if self.votes > len(self.peers) // 2:", "if self.votes > len(self.peers):", "TestInitialElection2A"),
    "half is enough": ("if self.votes > len(self.peers) // 2:", "if self.votes >= 1:", "TestReElection2A"),
    "no commit": ("self.commitIndex = majority\n", "self.commitIndex = 0\n", "TestBasicAgree2B"),
    "an exception": ("self.commitIndex = majority\n", "self.commitIndex = self.log[9]\n", "TestBasicAgree2B"),
    "no restoring": ("        self.readPersist()\n", "", "TestPersist12C"),
}

STUDENTS = sorted((SOLUTIONS / "student_mistakes").glob("*.py"))


@pytest.mark.release
@pytest.mark.parametrize("mistake", MISTAKES)
def test_decoys_do_not_change_the_explanation(tmp_path, mistake):
    old, new, test = MISTAKES[mistake]
    check_decoys(tmp_path, changed(REFERENCE, {old: new}), test, [1, 2, 3])


@pytest.mark.release
@pytest.mark.parametrize(
    "raft", [raft for raft in STUDENTS if "\nTest: " in raft.read_text()], ids=lambda raft: raft.stem
)
def test_decoys_do_not_change_the_explanation_of_a_students_mistake(tmp_path, raft):
    text = raft.read_text()
    check_decoys(tmp_path, text, re.search(r"^Test: (Test\w+)", text, re.MULTILINE)[1], [1])


def test_sleep_in_which_no_thread_stood_is_not_blamed(tmp_path):
    text = (REPOSITORY / "raft/raft.py").read_text()
    start = '        self.go("ticker", self.ticker)\n'
    (raft := tmp_path / "myraft.py").write_text(
        text.replace(start, "        if self.me > 9:\n            time.sleep(300)\n")
    )
    assert not [line for line in explanation(raft, "TestInitialElection2A", 1) if "300" in line]
    unrecorded = explanation(raft, "TestInitialElection2A", 1, recorded=False)
    assert not [line for line in unrecorded if "300" in line]
    assert any("no line calls or starts ticker" in line for line in unrecorded)


@pytest.mark.release
def test_facts_about_a_service_quote_its_own_server_py(tmp_path):
    """The Raft has the same file name, and a condition on every line."""
    service = copy_sources(REPOSITORY / "kvraft", tmp_path / "kv")
    text, count = re.subn(r"if op\.Number <= ", "if op.Number <= 1 + ", (service / "server.py").read_text())
    assert count == 1
    (service / "server.py").write_text(text)
    (raft := tmp_path / "mine/server.py").parent.mkdir()
    first_import = "import io\n"
    conditions = "def unused(self):\n" + "    if self.ofTheRaft: pass\n" * 200
    raft.write_text(changed(REFERENCE, {first_import: first_import + conditions}))
    settings = TrialSettings(
        solutions(raft, service), REPOSITORY / "tests/test_3a.py", "TestBasic3A", 1, is_hidden=True
    )
    facts = "\n".join(explain(run_failing(settings), LabTest()).failure.facts)
    assert re.search(r"server \d's service  `not leads or killed\(\)` was .*\(kv.server\.py:\d+\)", facts)
    assert "ofTheRaft" not in facts
