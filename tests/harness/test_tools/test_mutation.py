"""Tests of the mutation tool, and of the lab by means of it: changes in the reference solutions that it must catch."""

import functools
import signal
from pathlib import Path

import pytest

from conftest import REPOSITORY
from labrun.hunt.amount import Amount
from support.fork_server import run_module
from tools.mutation import explanations, report, steps
from tools.mutation.changes import add_probes, find_changes
from tools.mutation.hunting import hunt
from tools.mutation.judgements import FOLDER, Judgement, read_judgements
from tools.mutation.measurement import Measurement
from tools.mutation.results import Results
from tools.mutation.steps import Finding
from tools.mutation.subject import Mutant, Subject

pytestmark = pytest.mark.release

SOLUTIONS = {
    "raft": "raft/raft.py",
    "kvraft": "kvraft",
    "pool": "tests/harness/staff/solutions/styles/pool.py",
    "ticker": "tests/harness/staff/solutions/styles/ticker.py",
}


@functools.cache
def subject(name: str) -> Subject:
    return Subject.find(str(REPOSITORY / SOLUTIONS[name]), is_service=name == "kvraft")


def find_mutant(solution: str, place: str, kind: str) -> Mutant:
    """Return the only change of this kind whose name begins with `place`."""
    (mutant,) = (m for name, m in subject(solution).mutants.items() if name.startswith(place) and m.change.kind == kind)
    return mutant


def run_test(solution: str, mutant: Mutant, test: str, seed: int = 1) -> Finding:
    baseline = steps.Baseline(test, cpu=1.0, lines={(mutant.file, mutant.change.line)})
    return steps.run_tests(subject(solution), mutant, [baseline], seed=seed)


# --- changes ---

HANDLER = """
class Server:
    def __init__(self):
        self.term = 0

    def Vote(self, args, reply):
        '''Not a statement.'''
        with self.mu:
            last = self.last() + 1
            if args.Term > self.term and self.free:
                self.reset()
                self.votes += 1
"""


def test_changes_of_a_handler() -> None:
    assert [change.name for change in find_changes(HANDLER)] == [
        "Vote | last = self.last() + 1 | without + 1",
        "Vote | if args.Term > self.term and self.free | never",
        "Vote | if args.Term > self.term and self.free | always",
        "Vote | if args.Term > self.term and self.free | without args.Term > self.term",
        "Vote | if args.Term > self.term and self.free | without self.free",
        "Vote | if args.Term > self.term and self.free | args.Term > self.term: >=",
        "Vote | self.reset() | delete",
        "Vote | self.reset() | early",
        "Vote | self.votes += 1 | delete",
        "Vote | self.votes += 1 | twice",
    ]


def test_early_statement_is_added_inside_the_lock() -> None:
    (change,) = (change for change in find_changes(HANDLER) if change.kind == "early")
    assert "with self.mu: self.reset() last = " in " ".join(change.source.split())
    assert change.source.count("self.reset()") == 2
    assert change.line == 9  # the statement before which it runs, and not the one that was copied


def test_equal_statements_get_different_names() -> None:
    names = [change.name for change in find_changes("def f(a):\n    a.x()\n    a.y()\n    a.x()\n")]
    assert names == ["f | a.x() | delete", "f | a.y() | delete", "f | a.x() (2) | delete"]


def test_probes_report_the_lines_that_run() -> None:
    lines: set[int] = set()
    source = "def f(a):\n    if a == 1:\n        return 1\n    elif a == 2:\n        return 2\n    return 3\n"
    exec(add_probes(source, "probe") + "\nf(2)", {"probe": lines.add})
    assert lines == {2, 4, 5}


def test_solution_may_have_several_files() -> None:
    service = subject("kvraft")
    assert {name.partition(".")[0] for name in service.mutants} == {"server", "client"}
    mutant = service.mutants["client.Get | self.number += 1 | delete"]
    with service.copy({mutant.file: mutant.change.source}) as copy:
        assert (copy.service.root / "client.py").read_text() == mutant.change.source
        assert (copy.service.root / "common.py").exists()


# --- results and reports ---


@pytest.fixture
def measurement(tmp_path: Path) -> Measurement:
    (tmp_path / "server.py").write_text(HANDLER)
    small = Subject.find(str(tmp_path / "server.py"), is_service=True)
    return Measurement(small, Results(tmp_path / "results.jsonl", small.mutants), {}, [], [1, 2, 3], None, None)


@pytest.mark.parametrize(
    ("steps", "step"), [("lab lab", "lab"), ("lab none paper", "paper"), ("lab none none", "none"), ("none", "none")]
)
def test_two_of_three_seeds_must_catch_a_change(measurement: Measurement, steps: str, step: str) -> None:
    name = next(iter(measurement.subject.mutants))
    for seed, found in enumerate(steps.split(), 1):
        measurement.results.add(name, seed, "tests", "", Finding(found))
    assert measurement.results.step(name, measurement.seeds) == step


def test_results_are_kept_until_the_solution_changes(measurement: Measurement, tmp_path: Path) -> None:
    name = next(iter(measurement.subject.mutants))
    measurement.results.add(name, 1, "tests", "", Finding("lab"))
    assert Results(tmp_path / "results.jsonl", measurement.subject.mutants).step(name, [1]) == "lab"
    (tmp_path / "server.py").write_text(HANDLER.replace("self.free", "self.idle"))
    edited = Subject.find(str(tmp_path / "server.py"), is_service=True)
    assert Results(tmp_path / "results.jsonl", edited.mutants).step(name, [1]) is None


def test_report_names_outdated_and_missing_judgements(measurement: Measurement) -> None:
    unlisted, alarm, caught, harmless = names = list(measurement.subject.mutants)[:4]
    for name, step in zip(names, ["none", "paper", "lab", "none"], strict=True):
        measurement.results.add(name, 1, "tests", "", Finding(step, "TestX", "why"))
    measurement.judgements |= dict.fromkeys([alarm, harmless, "gone"], Judgement(True, ""))
    measurement.judgements[caught] = Judgement(False, "")
    assert list(report.problems(measurement, names)) == [
        "listed, but no longer exists: gone",
        f"passes, and is not listed: {unlisted}",
        f"listed as harmless, but TestX reports it: {alarm}\n    why",
        f"listed as missed, but caught: {caught}",
    ]
    assert report.table(measurement, names)[-1].endswith("| 4 | 0 | 1 | 1 | 0 | 0 | 1 | 1 |")


@pytest.mark.parametrize("file", sorted(FOLDER.glob("*.toml")), ids=lambda file: file.stem)
def test_every_listed_change_exists(file: Path) -> None:
    assert read_judgements(file.stem).keys() <= subject(file.stem).mutants.keys()


def test_findings_are_kept_when_the_time_is_over() -> None:
    def findings():
        yield "warning"
        signal.raise_signal(signal.SIGPROF)
        yield "lab"

    assert steps.in_fork(findings()) == ["warning"]


# --- likely causes ---


@pytest.mark.parametrize(
    ("functions", "aim"),
    [
        ([], "no cause"),
        ([""], "no place"),
        (["", "stepDown ticker"], "changed function"),
        (["followNewerTerm"], "caller or callee"),
        (["stepDown", "ticker"], "elsewhere"),
    ],
)
def test_aim_of_causes(functions: list[str], aim: str) -> None:
    mutant = find_mutant("raft", "stepDown | self.role", "delete")
    lines = {
        line.partition("(")[0].split()[-1]: n
        for n, line in enumerate(mutant.change.source.splitlines(), 1)
        if "def " in line
    }
    causes = [" and ".join(f"raft.py:{lines[name]}" for name in names.split()) for names in functions]
    assert explanations.aim(causes, mutant) == aim


EXPLAINED = [
    ("raft", "ticker | while", "never", "TestInitialElection2A", "no server ever sent RequestVote"),
    ("raft", "go | thread.start()", "delete", "TestInitialElection2A", "no line starts the Thread"),
    ("raft", "GetState", "self.role == LEADER: !=", "TestInitialElection2A", "had never asked for votes"),
    ("raft", "RequestVote | self.followNewerTerm", "delete", "TestInitialElection2A", "first adopt a newer term"),
    ("raft", "startElection | self.role", "delete", "TestInitialElection2A", "and sent no heartbeat"),
    ("raft", "startElection | self.go(", "twice", "TestPersist22C", "count each voter once"),
    ("raft", "followNewerTerm | self.stepDown()", "delete", "TestRejoin2B", "acted as its leader"),
    ("raft", "stillLeading | self.followNewerTerm", "delete", "TestManyElections2A", "after a reply of term"),
    ("raft", "advanceCommitIndex | self.commitIndex", "delete", "TestBasicAgree2B", "LeaderCommit was still 0"),
    ("raft", "boot | self.go('applier'", "twice", "TestCount2B", "several of its threads put messages"),
    ("raft", "Start | self.persist()", "delete", "TestPersist32C", "with no Save since it changed log"),
    ("raft", "Snapshot | if", "index <= self.lastApplied: <", "TestSnapshotSize3B", "does Snapshot discard the log"),
    ("kvraft", "client.Put | self.PutAppend", "delete", "TestOnePartition3A", "its clerk had sent no request"),
    (
        "kvraft",
        "server.execute | self.data[op.Key] = op.Value",
        "delete",
        "TestOnePartition3A",
        "of the log contains it",
    ),
]
WITHOUT_EVIDENCE = ("startElection | self.go(",)  # no recorded line points there


@pytest.mark.parametrize(("solution", "place", "kind", "test", "words"), EXPLAINED)
def test_cause_points_to_the_changed_function(solution: str, place: str, kind: str, test: str, words: str) -> None:
    mutant = find_mutant(solution, place, kind)
    found = (run_test(solution, mutant, test, seed).causes for seed in range(1, 13))
    causes = next(filter(None, found), ())  # some changes fail only with some schedules
    assert any(words in cause for cause in causes), causes
    aim = "caller or callee" if place in WITHOUT_EVIDENCE else "changed function"
    assert explanations.aim(causes, mutant) == aim, causes


@pytest.mark.parametrize(
    ("named", "lead"),
    [
        ("self.votes += 1", "changed line"),
        ("self.votes = 1", "same field"),
        ("self.votes = 0", "neither"),  # in the constructor
        ("reply = RequestVoteReply()", "same function"),
        ("self.currentTerm += 1", "neither"),
    ],
)
def test_lead_of_the_output(named: str, lead: explanations.Nearness) -> None:
    mutant = find_mutant("raft", "askForVote | self.votes += 1", "twice")
    number = max(n for n, line in enumerate(mutant.change.source.splitlines(), 1) if line.strip() == named)
    assert explanations.nearness(steps.Finding("lab", output=(f"in f (raft.py:{number})",)), mutant) == lead


def test_summary_of_causes_counts_each_failure_once(measurement: Measurement) -> None:
    name = next(iter(measurement.subject.mutants))
    for seed in measurement.seeds:
        measurement.results.add(name, seed, "tests", "", Finding("lab", is_failure=True))
    aims, nearness, _ = explanations.report(measurement, [name])
    assert aims.startswith("3 failures: ")
    assert aims.endswith(" 3 no cause")
    assert nearness.endswith(" 3 neither")


@pytest.mark.parametrize(
    ("place", "kind"),
    [
        ("becomeLeaderIfElected | if self.votes", "always"),
        ("InstallSnapshot | self.persist(args.Data)", "early"),
        ("RequestVote | self.votedFor = ", "delete"),
    ],
)
def test_cause_in_a_hunt_points_to_the_changed_function(place: str, kind: str) -> None:
    mutant = find_mutant("raft", place, kind)
    finding = steps.run_hunt(subject("raft"), mutant, [], 1, Amount(scenarios=400))
    assert (finding.step, finding.is_failure) == ("hunt", True)
    assert explanations.aim(finding.causes, mutant) == "changed function"


# --- the command ---


def measure(folder: Path, *args: object) -> tuple[int, str]:
    result = run_module("tests.harness.tools.mutation", "--results", folder, *args, cwd=REPOSITORY)
    return result.returncode, result.stdout + result.stderr


def test_command_writes_a_raft_with_a_change_and_overwrites_no_solution(tmp_path: Path) -> None:
    status, output = measure(tmp_path, "--only=^Kill.*dead.set", "--write", tmp_path)
    assert (status, output) == (0, f"{tmp_path / 'raft.py'}\n")
    source = (tmp_path / "raft.py").read_text()
    assert "self.dead.set()" not in source
    status, output = measure(tmp_path, "--write", tmp_path)
    assert (status, (tmp_path / "raft.py").read_text()) == (1, source), output


def test_solution_must_pass_without_a_change(tmp_path: Path) -> None:
    (tmp_path / "broken.py").write_text("def Make(*args):\n    print()\n    raise ValueError('no Raft')\n")
    status, output = measure(tmp_path, "--raft", tmp_path / "broken.py", "--tests", "Initial")
    assert (status, output) == (
        1,
        "the unchanged solution does not pass TestInitialElection2A with seed 1: ValueError: no Raft\n",
    )


@pytest.mark.parametrize(
    ("solution", "tests"), [("--service=kvraft", "One(Key|Partition)|RPC"), ("--raft=raft/raft.py", "^(?!.*Churn)")]
)
def test_sample_of_changes_is_caught_or_listed(tmp_path: Path, solution: str, tests: str) -> None:
    status, output = measure(tmp_path, solution, "--sample=6", "--tests", tests, "--hunt=400x", "--harmless-hunt=20x")
    assert status == 0, output
    assert " | 6 | " in output.splitlines()[-1]


# --- mistakes that need a rare situation ---

STILL_LEADING = "self.stillLeading(reply.Term, args.Term)"
NEEDED = [
    ("askForVote | if reply.VoteGranted", "without self.currentTerm == args.Term", "both said that they lead"),
    ("RequestVote | self.persist()", "delete", "both said that they lead"),
    ("startElection | self.persist()", "delete", "both said that they lead"),
    ("RequestVote | self.resetElectionTimer()", "delete", "needless election"),
    ("InstallSnapshot | self.stepDown()", "early", "needless election"),
    ("AppendEntries | self.resetElectionTimer()", "early", "postponed election"),
    ("InstallSnapshot | self.resetElectionTimer()", "early", "postponed election"),
    ("InstallSnapshot | self.persist(args.Data)", "early", "apply out of order"),
    ("RequestVote | self.resetElectionTimer()", "early", "held back by refused votes"),
    ("askForVote | self.followNewerTerm", "delete", "ignores a newer term"),
    ("InstallSnapshot | if index <= self.commitIndex", "never", "older than the server's state"),
    ("snapshotSender.send | if not (arrived", "without arrived", "does not apply a committed entry"),
    ("InstallSnapshot | if index > self.lastIndex()", "always", "apply error: commit index"),
    ("backUp | while", "without index > self.lastIncludedIndex", "IndexError"),
    ("backUp | if index", "without index > self.lastIncludedIndex", "IndexError"),
    ("InstallSnapshot | self.commitIndex = index", "delete", "IndexError"),
    ("Snapshot | self.persist(snapshot)", "early", "snapshot doesn't match"),
    ("AppendEntries | if min(", "without args.LeaderCommit", "does not apply a committed entry"),
    ("InstallSnapshot | self.applying.notify()", "delete", "does not apply a committed entry"),
    ("snapshotSender.send | if not", f"without {STILL_LEADING}", "does not apply a committed entry"),
    ("InstallSnapshot | if index > self.lastIndex()", "never", "with LastLogTerm"),
    ("Start | self.advanceCommitIndex()", "early", "IndexError"),
    ("backUp | if index > ", "always", "does not apply a committed entry"),
    ("AppendEntries | self.commitIndex = ", "without args.LeaderCommit", "had reached only 2 of"),
    ("entriesSender.send | if not", f"without {STILL_LEADING}", "had been answered with term"),
    ("becomeLeaderIfElected | self.matchIndex = ", "delete", "apply error: commit index"),
]


@pytest.mark.parametrize(("place", "kind", "words"), NEEDED)
def test_hunt_finds_a_mistake(place: str, kind: str, words: str) -> None:
    mutant = find_mutant("raft", place, kind)
    with subject("raft").copy({mutant.file: mutant.change.source}) as copy:
        assert words in hunt([f"--raft={copy.raft.place}", "-m2D", "--hunt=300x", "--seed=1"]).finding


@pytest.mark.parametrize("seed", [1, 2, 3])
def test_scenario_finds_a_term_that_is_not_saved(seed: int) -> None:
    """Its messages show it only by chance, in one of five hunts. So this needs the fields, as --check records them."""
    mutant = find_mutant("raft", "followNewerTerm | self.persist()", "delete")
    with subject("raft").copy({mutant.file: mutant.change.source}) as copy:
        options = "-m2C", "-ksaves_a_term_without_a_vote", "--inspect", f"--seed={seed}"
        assert "with no Save since it" in " ".join(hunt([f"--raft={copy.raft.place}", *options]).output.split())
