"""Tests of the generator of correct Rafts, and that it notices a finding."""

import pytest

from labrun.record import Record
from tools.correct_rafts import __main__ as command
from tools.correct_rafts.generator import DRAWN, VARIATIONS, draw, is_available, named
from tools.correct_rafts.modes import Run, faults_in, shrink
from tools.correct_rafts.variation import MAIN_FILE, PLAIN, Variation, files_of

pytestmark = pytest.mark.release

LATE_SAVE = Variation("late-save", edits={"args.CandidateId\n            self.persist()": "args.CandidateId"})
STRAY_TRACEBACK = Variation("stray-traceback", imports="import atexit", top="atexit.register(lambda: 1 / 0)")


def test_each_variation_is_drawn_and_changes_the_raft():
    drawn = {variation for seed in range(200) for variation in draw(seed)}
    assert drawn == set(filter(is_available, DRAWN))
    assert [variation for variation in VARIATIONS.values() if files_of([variation])[MAIN_FILE] == PLAIN] == []


def test_variations_combine():
    for seed in range(50):
        compile(files_of(draw(seed))[MAIN_FILE], f"seed {seed}", "exec")


@pytest.mark.parametrize("causes", [set(), {0}, {3, 11}, {1, 2, 12}])
def test_fault_shrinks_to_its_causes(causes):
    assert shrink(range(13), causes.issubset) == sorted(causes)


def test_command_shows_a_finding_with_its_cause(monkeypatch, capsys):
    monkeypatch.setitem(VARIATIONS, LATE_SAVE.name, LATE_SAVE)
    arguments = ["--first=2", "--seeds=1", "--modes=hunt", "--scenarios=1", "--with", "ticks", "late-save"]
    assert command.main(arguments) == 1
    output = capsys.readouterr().out
    assert "wrong step at myraft.py" in output
    assert "--with late-save\n" in output


def test_doubt_about_the_log_is_a_fault_unless_it_is_true():
    line = "not checked: the changes of log, because your log seems to keep items beyond the position in your field end"
    record = Record(nodeid="", test="", trial=0, seed=1, mode="virtual", outcome="passed", unchecked=(line,))
    assert list(faults_in(record, named(["heartbeat-placeholder"]))) == [line]
    assert list(faults_in(record, named(["log-with-its-end"]))) == []


def test_stray_traceback_is_a_fault():
    [fault] = Run("real", 1).faults([STRAY_TRACEBACK])
    assert "ZeroDivisionError" in fault
