"""A hidden test cannot punish a design."""

from pathlib import Path

import pytest

from labgrade.__main__ import main
from labgrade.base.container import Container
from labgrade.base.errors import GradingError
from labgrade.base.policy import Grading
from labgrade.commands import autograder_time
from labrun.record import AttributeRead, Record
from support.course.grading import grades_of

TESTS = """
import pytest

pytestmark = getattr(pytest.mark, "Z")

def has_value(server):
    return hasattr(server, "value")

def test_reads(make_config):
    with make_config(1) as cfg:
        assert cfg.servers[0].read() == 1
        assert has_value(cfg.servers[0])

def test_calls(make_config):
    with make_config(1) as cfg:
        assert cfg.servers[0].read() == 1, cfg.servers[0]
"""
LAB = """
[lab]
name = "One value"
solution = "ours.py"
skeleton = "skeleton.py"
server = "Make"
parts.Z = {subject = "reading", tests = "test_public.py"}
"""
SKELETON = "class Server:\n    def read(self): ...\n\ndef Make(*arguments):\n    return Server()\n"
OURS = SKELETON.replace("def read(self): ...", "value = 1\n    def read(self): return self.value")
READ = "the hidden test_reads reads the attribute `value` at test_secret.py:7, which is not part of the API"


@pytest.fixture
def course(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    Path("lab.toml").write_text(LAB)
    Path("skeleton.py").write_text(SKELETON)
    Path("ours.py").write_text(OURS)
    Path("test_secret.py").write_text(TESTS)
    Path("test_public.py").write_text(TESTS.replace("def test_", "def test_public_"))
    Path("policy.toml").write_text(
        '[tool.labgrade]\ntrials = 1\nmode = "sim"\nsandbox = "none"\nhidden_tests = ["test_secret.py"]\n'
    )


@pytest.mark.release
def test_verify_refuses_only_the_hidden_test_that_reads_outside_the_api(course, capsys):
    assert main(["verify", "--policy", "policy.toml"]) == 1
    lines = capsys.readouterr().out.splitlines()
    assert "ok: the solution gets all 40 points" in lines
    assert [line for line in lines if line.startswith("WRONG")] == [
        f"WRONG: {READ}, so a correct solution may fail: add the attribute to the skeleton, or make the test public"
    ]


def test_grader_asks_only_about_a_failure_after_the_read(course, capsys):
    Path("ada.py").write_text(OURS.replace("value", "number"))
    Path("bob.py").write_text(OURS.replace("value = 1", "value = 2"))  # fails before the read
    Path("eve.py").write_text(OURS)
    main(["grade", "ada.py", "bob.py", "eve.py", "--out", "out", "--policy", "policy.toml"])
    printed = " ".join(capsys.readouterr().out.split())
    question = f"ada has no score yet: a failure may come from the solution's design, and not from a mistake: {READ}"
    assert question in printed
    assert printed.count("no score yet:") == 1

    assert main(["accept", "out", "ada"]) == 0
    assert "no score yet" not in capsys.readouterr().out
    assert {name: grade["score"] for name, grade in grades_of(Path("out")).items()} == {"ada": 20, "bob": 0, "eve": 40}


def test_gradescope_refuses_a_hidden_read(monkeypatch):
    reads = (AttributeRead("value", "test_secret.py:7"),)
    passed = Record(nodeid="", test="test_reads", trial=0, seed=1, mode="virtual", outcome="passed")
    monkeypatch.setattr(autograder_time, "run_sample", lambda *_: ([passed.changed(reads_outside_api=reads)], []))
    with pytest.raises(GradingError, match=READ):
        autograder_time.check_fit(Grading(hidden=["test_reads"]), {"test_reads": "2A"}, Container())
