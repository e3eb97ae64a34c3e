"""Tests of the mutation tool's variations, which give a Raft other names, times or designs, and of their commands."""

from __future__ import annotations

import ast
import dataclasses
import runpy
from dataclasses import replace
from pathlib import Path

import pytest

from conftest import REPOSITORY
from support.fork_server import run_module
from support.paths import SOLUTIONS
from tools.mutation import measurement, steps, varied_sample
from tools.mutation.judgements import read_judgements
from tools.mutation.results import Results
from tools.mutation.steps import Finding
from tools.mutation.subject import Subject
from tools.mutation.variation_check import CannotVary, check_variation, measure_times
from tools.mutation.variations import VARIATIONS

REFERENCE = REPOSITORY / "raft/raft.py"


def varied(file: Path, variation: str | None) -> Subject:
    return replace(Subject.find(str(file), is_service=False), variation=VARIATIONS.get(variation))


def vary(variation: str, source: str) -> str:
    return VARIATIONS[variation].apply({Path(): source})[Path()]


def run_tool(command: str, *args: object) -> tuple[int, str]:
    result = run_module(f"tests.harness.tools.mutation{command}", *args, cwd=REPOSITORY)
    return result.returncode, result.stdout + result.stderr


# --- the source ---


@pytest.mark.parametrize(
    ("before", "after"),
    [
        ("T = (0.4, 0.8)\nf(now() + random.uniform(*T))", "T = (0.4, 0.8)\nf(now() + random.uniform(1.0, 2.0))"),
        ("f(now() + 0.3 + self.rng.random() * 0.2)", "f(now() + self.rng.uniform(1.0, 2.0))"),
        ("A, B = 150, 300\nf(random.randint(A, B) / 1000)", "A, B = 150, 300\nf(random.uniform(1.0, 2.0))"),
        ("ms = 300 + randrange(200)", "ms = __import__('random').uniform(1000.0, 2000.0)"),
        ("sleep(0.02 + random.random() * 0.03)", None),
        ("peer = random.randrange(3)", None),
        ("low = 0.3\nlow = f()\nf(random.uniform(low, 0.6))", None),
    ],
)
def test_slow_elections(before: str, after: str | None) -> None:
    assert vary("slow-elections", before) == ast.unparse(ast.parse(after or before))


@pytest.mark.parametrize(
    ("before", "after"),
    [
        ("HEARTBEAT, TICK = 0.1, 0.02", "HEARTBEAT, TICK = 0.05, 0.02"),
        ("self.hb_ms: int = 120", "self.hb_ms: int = 50.0"),
        ("def heartbeats():\n time.sleep(0.11)", "def heartbeats():\n time.sleep(0.05)"),
        ("BEAT = 0.1\ndef heartbeats():\n time.sleep(0.02)", "BEAT = 0.05\ndef heartbeats():\n time.sleep(0.02)"),
        ("self.heartbeatDue = 0.0\nELECTION_WITHOUT_HEARTBEAT = 0.4", None),
    ],
)
def test_fast_heartbeats(before: str, after: str | None) -> None:
    assert vary("fast-heartbeats", before) == ast.unparse(ast.parse(after or before))


MESSAGES = """
from dataclasses import dataclass

@dataclass
class RequestVoteArgs:
    term: int = 0
    candidate_id: int = 0

@dataclass
class RequestVoteReply:
    term: int = 0

@dataclass
class State:
    term: int = 0

class Raft:
    def RequestVote(self, args, reply):
        reply.term = args.term

def call(method="Raft.RequestVote"):
    args, reply = RequestVoteArgs(term=7), RequestVoteReply()
    getattr(Raft(), method.partition(".")[2])(args, reply)
    return method, args, reply, State(term=1)
"""


def test_each_message_gets_its_own_names(tmp_path: Path) -> None:
    (tmp_path / "messages.py").write_text(vary("names", MESSAGES))
    method, *objects = runpy.run_path(str(tmp_path / "messages.py"))["call"]()
    assert method == "Raft.HandleVoteRequest"
    assert {type(value).__name__: dataclasses.asdict(value) for value in objects} == {
        "VoteReq": {"CandidateTerm": 7, "CandidateIdx": 0},
        "VoteResp": {"ReplyTerm": 7},
        "State": {"term": 1},
    }


# --- the effect on a Raft ---


def test_other_names_give_the_same_run() -> None:
    assert measure_times(varied(REFERENCE, "names")) == measure_times(varied(REFERENCE, None))


@pytest.mark.slow
@pytest.mark.parametrize("variation", ["names", "slow-elections", "fast-heartbeats"])
@pytest.mark.parametrize("style", ["conditions", "pool", "without_kill"])
def test_rafts_in_other_styles_can_be_varied(style: str, variation: str) -> None:
    check_variation(varied(SOLUTIONS / f"styles/{style}.py", variation))


@pytest.mark.parametrize(
    ("variation", "old", "new", "reason"),
    [
        ("fast-heartbeats", "HEARTBEAT", "PAUSE", "its source has no number with a name such as HEARTBEAT"),
        ("fast-heartbeats", "+ HEARTBEAT", "+ 0.12", "its heartbeats would be 0.12 s apart, instead of 0.05 s"),
        ("fast-heartbeats", "(0.4, 0.8)", "(4 * HEARTBEAT, 7 * HEARTBEAT)", "its election timeouts would be 0.2 to"),
        ("names", "reply.VoteGranted and", "vars(reply)['VoteGranted'] and", "it fails with the variation: .*Vote"),
    ],
)
def test_tool_says_why_it_cannot_vary_a_raft(tmp_path: Path, variation: str, old: str, new: str, reason: str) -> None:
    (tmp_path / "my.py").write_text(REFERENCE.read_text().replace(old, new))
    with pytest.raises(CannotVary, match=reason):
        check_variation(varied(tmp_path / "my.py", variation))


@pytest.mark.slow
@pytest.mark.parametrize("variation", ["one-call", "snapshot-after-refusal", "batches"])
def test_raft_in_another_design_keeps_its_times_and_passes(variation: str) -> None:
    subject = varied(SOLUTIONS / "styles/without_kill.py", variation)
    check_variation(subject)
    assert steps.measure_baselines(subject, ["TestSnapshotInstall2D"], seed=1)


def test_batches_leave_only_the_sending_out_of_start() -> None:
    start = "def Start(self, command):\n    with self.mu:\n        self.log.append(command)\n        {}"
    assert vary("batches", start.format("for peer in self.peers: self.sendTo(peer)")) == start.format("pass")


def test_raft_that_imports_the_reference_is_not_varied_in_part() -> None:
    with pytest.raises(CannotVary, match="it imports the reference Raft"):
        check_variation(varied(SOLUTIONS / "right/prevote_by_flag.py", "names"))


def test_true_hint_about_fast_heartbeats_catches_no_change() -> None:
    subject = varied(REFERENCE, "fast-heartbeats")
    assert steps.measure_baselines(subject, ["TestInitialElection2A"], seed=1)
    strict = replace(subject, variation=replace(subject.variation, true_hints=()))
    with pytest.raises(steps.UnchangedFails, match="many heartbeats"):
        steps.measure_baselines(strict, ["TestInitialElection2A"], seed=1)


# --- the commands ---


@pytest.mark.parametrize(
    ("hunts", "tests", "calls", "is_caught"),
    [
        ("hunt hunt hunt", "", "hunt 1, hunt 2", True),
        ("none hunt none", "none - paper", "hunt 1, tests 1, hunt 2, hunt 3, tests 3", True),
        ("hunt none none", "- none none", "hunt 1, hunt 2, tests 2, hunt 3, tests 3", False),
    ],
)
def test_seeds_run_until_a_majority_agrees_and_only_once(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, hunts: str, tests: str, calls: str, is_caught: bool
) -> None:
    made = []

    def step(stage: str, findings: str):
        def run(subject, mutant, baselines, seed, *amount, explain):
            made.append(f"{stage} {seed}")
            return Finding(findings.split()[seed - 1])

        return run

    monkeypatch.setattr(measurement, "run_hunt", step("hunt", hunts))
    monkeypatch.setattr(measurement, "run_tests", step("tests", tests))
    monkeypatch.setattr(measurement.Measurement, "_baseline", lambda self, seed: [])
    (tmp_path / "my.py").write_text("def Make():\n    print()\n")
    subject = varied(tmp_path / "my.py", None)
    (name,) = subject.mutants
    for _ in range(2):
        results = Results(tmp_path / "results.jsonl", subject.mutants)
        measured = measurement.Measurement(subject, results, {}, [], [1, 2, 3], steps.Amount(scenarios=1), None)
        measured.catch(name)
        assert (", ".join(made), measured.is_caught(name)) == (calls, is_caught)


def test_sample_has_30_changes_that_exist_and_are_not_harmless() -> None:
    mistakes = varied(REFERENCE, None).mutants.keys() - read_judgements("raft").keys()
    assert len(mistakes.intersection(varied_sample.read_sample())) == 30


def test_command_measures_a_change_of_the_sample(tmp_path: Path) -> None:
    only = r"^RequestVote \| self.persist\(\) \| delete"
    options = ["--vary=fast-heartbeats", "--only", only, "--tests=Persist12C", "--seeds=1", "--results", tmp_path]
    status, output = run_tool(".varied_sample", *options)
    assert (status, "| fast-heartbeats | 1 of 1 (100 %) |" in output) == (0, True), output


def test_command_writes_a_varied_raft_with_a_change(tmp_path: Path) -> None:
    status, output = run_tool("", "--vary=names", "--only=^Kill.*dead.set", "--write", tmp_path)
    assert (status, output) == (0, f"{tmp_path / 'raft.py'}\n")
    source = (tmp_path / "raft.py").read_text()
    assert ("'Raft.AppendEntry'" in source, "self.dead.set()" in source) == (True, False)
    status, output = run_tool("", "--write", tmp_path)
    assert (status, (tmp_path / "raft.py").read_text()) == (1, source), output


def test_command_measures_the_reached_situations() -> None:
    status, output = run_tool(".reach", "--only=by_flag", "--situations=many terms|hear nothing from", "--tries=10")
    assert (status, output.splitlines()[-1].split(" | ")[1:4]) == (0, ["1 of 1", "100 %", "2"]), output
