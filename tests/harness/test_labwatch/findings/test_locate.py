"""Tests of the facts below a failure's message: for each kind of mistake, they lead to the faulty line."""

import os
import re
import shutil
from pathlib import Path
from types import SimpleNamespace

import pytest

from conftest import REPOSITORY, Lab
from labgrade.results import grades
from labgrade.results.texts import describe_test, repeat_on_windows
from labrun.explain import Explanation, explain
from labrun.record import Cause
from labrun.report.scoring import Scoring
from labrun.run.trial_run import run_trial
from labrun.run.trial_settings import LabTest, TrialSettings
from labwatch.stacks.frames import paused_garbage_collector
from support.changes import INHERITED, MARK, changed, edit, marked_line
from support.diagnosis import texts_of
from support.paths import SOLUTIONS
from support.seeds import first_run
from support.solutions import solutions

OTHER_NAMES = {
    "currentTerm": "epoch", "votedFor": "choice", "commitIndex": "safe", "lastApplied": "done", "nextIndex": "cursor",
    "matchIndex": "known", "electionDue": "alarm", "role": "mode", "log": "tape",
}  # fmt: skip


@paused_garbage_collector()
def explain_first_failure(raft: Path, test: str, service: Path | None = None) -> Explanation:
    for seed in range(1, 9):
        file = REPOSITORY / f"tests/test_{test[-2:].lower()}.py"
        result = run_trial(TrialSettings(solutions(raft, service), file, test, seed, paper="fail", is_hidden=True))
        if result.error is not None:
            found = explain(result, LabTest())
            assert len(found.failure.facts) <= 6
            return found
    pytest.fail("no trial fails")


@pytest.fixture
def raft(tmp_path: Path) -> Path:
    return Path(shutil.copy(REPOSITORY / "raft/raft.py", tmp_path / "myraft.py"))


MISTAKES = {  # a text of the reference Raft, its replacement, a test, and a fact; @ stands for the line with MARK
    "a cleared vote": (
        """\
            reply.Term = self.currentTerm
            last =""",
        f"""\
            self.votedFor = None{MARK}
            reply.Term = self.currentTerm
            last =""",
        "TestManyElections2A",
        r"choice: \d -> None  in RequestVote \(@\)",
    ),
    "a refused vote": (
        "(args.LastLogTerm, args.LastLogIndex) >= (self.term(last), last)  # section 5.4.1",
        f"args.LastLogTerm >= self.term(last) and args.LastLogIndex >= last{MARK}",
        "TestRejoin2B",
        r"refused RequestVote\(.*LastLogTerm=\d+\) of server \d; `.*` was false, with .*; upToDate is at @",
    ),
    "a winner that does not lead": (
        "if self.votes > len(self.peers) // 2:",
        f"if self.votes > len(self.peers):{MARK}",
        "TestInitialElection2A",
        r"`votes > len\(peers\)` was false.*, with votes = 3, len\(peers\) = 3  in becomeLeaderIfElected \(@\)",
    ),
    "a block that is switched off": (
        "if self.votes > len(self.peers) // 2:",
        f"if False:{MARK}",
        "TestInitialElection2A",
        r"`False` was false.*  in becomeLeaderIfElected \(@\)",
    ),
    "refused entries": (
        "elif prev > self.lastIndex():",
        f"elif prev >= self.lastIndex():{MARK}",
        "TestBasicAgree2B",
        r"refused AppendEntries\(Term=1, LeaderId=\d, PrevLogIndex=0, .*`prev >= lastIndex\(\)` was true, with .*tape = .* \(@\)",
    ),
    "no commit": (
        "if majority > self.commitIndex and self.term(majority) == self.currentTerm:",
        f"if majority > self.commitIndex and self.term(majority) < self.currentTerm:{MARK}",
        "TestBasicAgree2B",
        r"was false repeatedly.* in advanceCommitIndex \(@\)",
    ),
    "an entry applied twice": (
        "                    self.lastApplied = self.commitIndex\n",
        f"""\
                    self.lastApplied = self.commitIndex - (self.commitIndex == 2 and first == 2){MARK}
                    self.lastApplied += first == 3
""",
        "TestSnapshotBasic2D",
        r"(?s)done: \d+ -> \d+  in applier \(@\).*thread 'server \d applier' put entry \d+ on applyCh  in applier",
    ),
    "removed entries": (
        "            reply.Success = True\n",
        f"""\
            reply.Success = True
            if prev + len(entries) < self.lastIndex():
                self.setFrom(prev + len(entries) + 1, []){MARK}
""",
        "TestUnreliableAgree2C",
        r"tape: \d+ -> \d+ items, removes .*  in setFrom .* from AppendEntries \(@\)(.*\n)+.*got AppendEntries",
    ),
    "a lost term": (
        "self.currentTerm = d.Decode(int)",
        f"self.currentTerm = d.Decode(int) - 1{MARK}",
        "TestPersist12C",
        r"(?s)first wrong step: [^\n]* in readPersist \(@\).*saved here, and not again before the wrong step .*epoch = 0 at the restart",
    ),
    "a snapshot without its data": (
        "SnapshotValid=True, Snapshot=args.Data, SnapshotTerm=term, SnapshotIndex=index",
        "SnapshotValid=True, Snapshot=b'?', SnapshotTerm=term, SnapshotIndex=index",
        "TestSnapshotInit2D",
        r"(?s)snapshotToApply: None -> ApplyMsg.* in InstallSnapshot .*put a snapshot up to index 9 on applyCh",
    ),
    "a predicate that stays false": (
        """\
                while not (self.killed() or self.snapshotToApply or self.lastApplied < self.commitIndex):
                    self.applying.wait()
""",
        f"                self.applying.wait_for(lambda: self.killed() or self.lastApplied > self.commitIndex){MARK}\n",
        "TestBasicAgree2B",
        r"`killed\(\) or done > safe` was false, with .* \(@\)",
    ),
    "a thread that never stops sending": (
        "more = progress and self.nextIndex[peer] <= self.lastIndex()",
        f"more = progress and time.sleep(0.005) is None{MARK}",
        "TestCount2B",
        r"(?s)`more` was true; more is at @.*had sent \d+ AppendEntries from here since .* in send ",
    ),
    "too many threads that send": (
        "            self.advanceCommitIndex()  # at once in a cluster of one server\n",
        f"""\
            for _ in range(3):
                self.broadcast(){MARK}
""",
        "TestCount2B",
        r"had started \d+ threads for AppendEntries  in go .* from broadcast ",
    ),
    "entries that are sent twice": (
        "                if not self.sender[peer]:",
        f"""\
                self.go('again', self.replicate, peer){MARK}
                if not self.sender[peer]:""",
        "TestRPCBytes2B",
        r"had started \d+ threads for AppendEntries  in go .* from Start \(@\)",
    ),
    "a wait that returns at once": (
        "due = self.heartbeatDue if self.role == LEADER else self.electionDue",
        f"due = self.electionDue{MARK}",
        "TestFailNoAgree2B",
        r"has a wait with the timeout `max\(0.0, due - time.monotonic\(\)\)`; due is at @",
    ),
    "a missing assignment": (
        "        self.role = CANDIDATE\n",
        "",
        "TestInitialElection2A",
        r"mode = 'follower' at the start, and still at .*; the field is written in becomeLeaderIfElected .*, stepDown",
    ),
    "a missing notification": (
        """\
            self.commitIndex = majority
            self.applying.notify()
""",
        "            self.commitIndex = majority\n",
        "TestBasicAgree2B",
        r"was true when it was last tested, .* in applier .*\n.*safe: 0 -> 1  in advanceCommitIndex ",
    ),
    "a stale copy of the log": (
        "[LogEntry(term)]\n        self.encodedLog = encode(self.log)\n",
        "[LogEntry(term)]\n",
        "TestSnapshotInit2D",
        r"encodedLog: \d+ bytes -> \d+ bytes  in setFrom .*\n.*saved here",
    ),
    "a weak check of the previous entry": (
        "elif self.term(prev) != args.PrevLogTerm:",
        f"elif args.PrevLogTerm < 0:{MARK}",
        "TestRejoin2B",
        r"got AppendEntries.*`args.PrevLogTerm < 0` was false, with args.PrevLogTerm = \d+  in AppendEntries \(@\)",
    ),
    "an index that decreases": (
        "                self.commitIndex = min(args.LeaderCommit, lastNew)\n",
        f"""\
                self.commitIndex = min(args.LeaderCommit, lastNew)
                self.applying.notify()
            elif self.lastApplied > self.lastIncludedIndex > 0:{MARK}
                self.commitIndex = index = self.lastIncludedIndex
                data = self.persister.ReadSnapshot()
                self.snapshotToApply = ApplyMsg(SnapshotValid=True, Snapshot=data, SnapshotIndex=index)
""",
        "TestSnapshotBasic2D",
        r"(?s)safe: \d+ -> 9  in AppendEntries .*put a snapshot up to index 9 on applyCh",
    ),
    "a wrong request": (
        "self.entriesFrom(prev + 1), self.commitIndex",
        "self.entriesFrom(prev), self.commitIndex",
        "TestBasicAgree2B",
        r"(?s)built AppendEntries\(Term=1, .*Entries: 1 item.* in entriesSender .*raised the exception",
    ),
    "a request without its last entry": (
        "self.entriesFrom(prev + 1), self.commitIndex",
        f"self.entriesFrom(prev + 1)[:-1], self.commitIndex{MARK}",
        "TestBasicAgree2B",
        r"built AppendEntries\(Term=1, .*PrevLogIndex=0, .*\) for server \d.*  in entriesSender ",
    ),
    "a case that forgets followers": (
        "    def ticker(self) -> None:\n",
        f"""\
    def ticker(self):
        while not self.killed():
            time.sleep(0.05)
            match self.role:
                case 'candidate' if time.monotonic() > self.electionDue:{MARK}
                    self.startElection()

    def unused(self) -> None:
""",
        "TestInitialElection2A",
        r"`mode == 'candidate' and .*` was false repeatedly, with mode = 'follower'.*  in ticker \(@\)",
    ),
    "a field that does not exist yet": (
        "            self.role = LEADER\n",
        """\
            self.wins += 1
            self.role = LEADER
""",
        "TestInitialElection2A",
        r"had no field wins yet",
    ),
    "an exception": (
        "if i > self.lastIndex() or self.term(i) != entry.Term:",
        f"if self.term(i) != entry.Term:{MARK}",
        "TestBasicAgree2B",
        r"(?s)sent Entries to server 1 .*led to the exception, with i = 1  in AppendEntries \(@\)\n"
        r".*raised the exception, with index = 1, .*tape = \[LogEntry.*  in term .* from AppendEntries \(@\)",
    ),
}


@pytest.mark.slow
@pytest.mark.parametrize("mistake", MISTAKES)
def test_facts_name_the_line_whatever_the_fields_are_called(raft: Path, mistake: str) -> None:
    old, new, test, fact = MISTAKES[mistake]
    edit(raft, old, new)
    number = marked_line(raft)
    raft.write_text(re.sub(r"self\.(\w+)", lambda m: f"self.{OTHER_NAMES.get(m[1], m[1])}", raft.read_text()))
    facts = explain_first_failure(raft, test).failure.facts
    assert re.search(fact.replace("@", rf"myraft\.py:{number}"), "\n".join(facts)), "\n".join(facts)


STYLE_MISTAKES = {  # a style of Raft, and then as in MISTAKES
    "a handler in an event loop": (
        "events.py",
        "if prev > self.last() or (prev >= self.state.Base and self.term(prev) != args.PrevLogTerm):",
        f"if prev >= self.last():{MARK}",
        "TestBasicAgree2B",
        r"refused AppendEntries.*`prev >= last\(\)` was true, with prev = 0, last\(\) = 0.* in onAppendEntries \(@\)",
    ),
    "a message that another thread puts": (
        "events.py",
        "Command=entry.Command, CommandIndex=i))",
        f"Command=entry.Command, CommandIndex=1)){MARK}",
        "TestBasicAgree2B",
        r"built ApplyMsg\(.*CommandIndex=1\)  in commit \(@\)",
    ),
    "a condition behind the one that fails": (
        "events.py",
        'self.role == "candidate" and self.state.CurrentTerm == args.Term:',
        f'self.role != "candidate":{MARK}',
        "TestInitialElection2A",
        r"`reply.VoteGranted and role != 'candidate'` was false.* in onVote \(@\)",
    ),
    "a condition that is no longer tested": (
        "pool.py",
        "if entry.Term == self.term and have >= self.majority:",
        f"if entry.Term != self.term and have >= self.majority:{MARK}",
        "TestBasicAgree2B",
        r"was false.*, with entry.Term = 1, term = 1.* in advance \(@\)",
    ),
}


@pytest.mark.slow
@pytest.mark.parametrize("mistake", STYLE_MISTAKES)
def test_facts_name_the_line_in_other_styles(tmp_path: Path, mistake: str) -> None:
    style, old, new, test, fact = STYLE_MISTAKES[mistake]
    raft = Path(shutil.copy(SOLUTIONS / "styles" / style, tmp_path / "myraft.py"))
    edit(raft, old, new)
    number = marked_line(raft)
    facts = "\n".join(explain_first_failure(raft, test).failure.facts)
    assert re.search(fact.replace("@", rf"myraft\.py:{number}"), facts), facts


def test_facts_are_about_the_server_that_the_cause_names(raft: Path) -> None:
    edit(raft, "if self.votes > len(self.peers) // 2:", "if self.votes > len(self.peers):")
    found = explain_first_failure(raft, "TestInitialElection2A")
    assert {fact.split("  ")[1] for fact in found.failure.facts} == {re.match(r"server \d", texts_of(found)[0])[0]}


def test_exception_in_a_helper_names_the_handler(raft: Path) -> None:
    helpers = "    def has(self, i):\n        return self.term(i)\n\n    def ticker("
    edit(raft, "    def ticker(", helpers)
    edit(raft, "if i > self.lastIndex() or self.term(i) != entry.Term:", f"if self.has(i) != entry.Term:{MARK}")
    number = marked_line(raft)
    facts = "\n".join(explain_first_failure(raft, "TestBasicAgree2B").failure.facts)
    assert re.search(rf"raised the exception.* in term .* from has .* from AppendEntries \(myraft.py:{number}\)", facts)


@pytest.mark.release
def test_hang_in_a_decorator_names_the_method_and_its_caller(lab: Lab, raft: Path) -> None:
    decorator = "def locked(method):\n    def wrapper(self):\n        with self.mu:\n            return method(self)\n"
    edit(raft, "class Raft:", f"{decorator}    return wrapper\n\n\nclass Raft:")
    edit(raft, "    def GetState(", "    @locked\n    def GetState(self):\n        return 0, False\n\n    def unused(")
    edit(raft, "        self.role = CANDIDATE\n", f"        self.GetState(){MARK}\n")
    number = marked_line(raft)
    result = lab.run("-m", "2A", "-k", "Initial", "--raft", raft, "--sim", "--seed", "1")
    result.stdout.fnmatch_lines(
        ["*GetState has not returned*", f"*waits at myraft.py:{number}, in Raft.startElection*"]
    )
    assert "wrapper" not in result.stdout.str()


@pytest.mark.slow
@pytest.mark.parametrize(
    ("old", "new", "test", "cause"),
    [
        ("d.Decode(int | None)", "d.Decode(int)", "TestPersist22C", r"order of Encode, .* `Decode\(int \| None\)`"),
        (
            "        self.electionDue = time.monotonic() + random.uniform(*ELECTION_TIMEOUT)\n\n",
            "        self.electionDue = time.monotonic() + 1\n        threading.Timer(random.uniform(0.3, 0.6), self.expire).start()\n\n"
            "    def expire(self):\n        with self.mu:\n            if self.role != LEADER and not self.killed():\n"
            "                self.startElection()\n\n",
            "TestInitialElection2A",
            "no line cancels the Timers",
        ),
    ],
    ids=["None", "Timers"],
)  # fmt: skip
def test_python_mistake_gets_its_cause(raft: Path, old: str, new: str, test: str, cause: str) -> None:
    edit(raft, old, new)
    edit(raft, "e.Encode(self.votedFor)", "e.Encode(None)" if "None" in old else "e.Encode(self.votedFor)")
    first, *others = texts_of(explain_first_failure(raft, test))
    remarks = [other for other in others if other.startswith("remark: ")]
    assert any(re.search(cause, found) for found in (first, *remarks))


@pytest.mark.slow
@pytest.mark.parametrize(
    ("old", "new", "test", "said"),
    [
        (
            "Op(args.Op, args.Key, args.Value, args.Client, args.Number))",
            f"Op(args.Op, args.Key, '', args.Client, args.Number)){MARK}",
            "TestBasic3A",
            r"(?s)passed Op\(Kind='Append', Key='0', Client=\d+, Number=\d+\) to Start  in commit .* from PutAppend \(@\).* which lacks the operation's key or value",
        ),
        (
            "if op.Number <= self.done.get(op.Client, 0):",
            f"if op.Number < self.done.get(op.Client, 0):{MARK}",
            "TestUnreliable3A",
            r"data\['\d'\] now contains 'x \d+ \d+ y' 2 times  in execute",
        ),
        (
            "            self.done[op.Client] = op.Number\n",
            "            self.tries = getattr(self, 'tries', 0) + 1\n"
            f"            if self.tries != 3:{MARK}\n                self.done[op.Client] = op.Number\n",
            "TestBasic3A",
            r"(?s)`tries != 3` was false.* in execute \(@\).*`op.Number <= done.get\(op.Client, 0\)` was false",
        ),
        (
            "self.data = d.Decode(dict[str, str])",
            f"self.data = dict.fromkeys(d.Decode(dict[str, str]), ''){MARK}",
            "TestSnapshotRecover3B",
            r"data: .* -> \{'0': ''\}  in restore \(@\)",
        ),
        (
            "self.done: dict[int, int] = {}",
            f"self.done = globals().setdefault('DONE', {{}}){MARK}",
            "TestBasic3A",
            r"server 1's service  done is the same object as done of server 0's service  in __init__ \(@\)",
        ),
    ],
    ids=["a command without its value", "executed twice", "not remembered", "lost in a snapshot", "a shared table"],
)
def test_facts_follow_the_operation_of_a_service(tmp_path: Path, old: str, new: str, test: str, said: str) -> None:
    for name in ("server.py", "client.py", "common.py"):
        shutil.copy(REPOSITORY / "kvraft" / name, tmp_path)
    edit(tmp_path / "server.py", old, new)
    number = marked_line(tmp_path / "server.py")
    found = explain_first_failure(REPOSITORY / "raft/raft.py", test, tmp_path)
    output = "\n".join([*found.failure.facts, *texts_of(found)])
    assert re.search(said.replace("@", rf"server\.py:{number}"), output), output
    assert "without passing it to Start" not in output


@pytest.mark.release
def test_facts_follow_a_warning_of_a_broken_rule(lab: Lab) -> None:
    raft = SOLUTIONS / "broken/forgets_vote.py"
    result = first_run(
        lambda seed: lab.run("-m2A", "-kMany", f"--raft={raft}", f"--seed={seed}", "--sim", "--paper-rules=warn"),
        lambda run: run.ret == pytest.ExitCode.OK and "the paper forbids this" in run.stdout.str(),
    )
    result.assert_outcomes(passed=1)
    result.stdout.fnmatch_lines(["*= lab: first warning, *", "the paper forbids this: *", "*^ votedFor: ? -> None"])


@pytest.mark.release
def test_facts_follow_the_message_of_a_hunt(lab: Lab) -> None:
    result = lab.run(
        "-m", "2A", "--raft", SOLUTIONS / "broken/forgets_vote.py", "--seed", "1", "-k", "votes_once_in_a_term"
    )
    result.stdout.fnmatch_lines(
        ["*first failure, votes_once_in_a_term*", "* in RequestVote, on *", "*^ votedFor: ? -> None*"]
    )


@pytest.mark.release
@pytest.mark.skipif(not hasattr(os, "fork"), reason="--isolate needs fork")
def test_trial_without_a_recording_says_how_to_get_one(lab: Lab) -> None:
    lab.solution(changed(INHERITED, methods="    def ticker(self):\n        pass\n"))
    result = lab.run("-m", "2A", "-k", "Initial", "--raft", "raft.py", "--sim", "--isolate")
    result.stdout.fnmatch_lines(["*- likely causes -*", "*run this test with --sim --trials 20, and without --isolate"])


@pytest.mark.parametrize(
    ("options", "cause", "advice"),
    [
        ("-k T --isolate --sim", "lab", "remove --isolate and add --trials 20"),
        ("-k T --isolate", "died", "remove --isolate and add --sim --trials 20"),
        ("-k T", "lab", "add --sim --trials 20"),
        ("-k T --sim", "paper", "run this command"),
        ("--hunt 20x --isolate", "lab", "remove --isolate"),
        ("-k T --isolate --sim", "import", ""),
        ("-k T --isolate --sim", "", ""),  # a stored failure without a cause
    ],
)
def test_graded_failure_says_how_to_get_a_recording(options: str, cause: Cause, advice: str) -> None:
    failure = grades.Failure("no leader", [1], f"pytest {options} --seed 1", cause=cause)
    lines = describe_test(SimpleNamespace(passed=0, trials=1, failures=[failure], warnings={}), Scoring(1))
    after_command = lines[lines.index(f"    repeat with: {failure.repeat}") + 1 :]
    after_command = [line for line in after_command if "on Windows: " not in line]
    assert after_command == [f"    To see which lines changed your servers' fields, {advice}."] * bool(advice)


@pytest.mark.parametrize(
    ("repeat", "on_windows"),
    [
        ("pytest -k T --isolate --sim --seed 1", "pytest -k T --sim --seed 1 --trials 20 -x"),
        ("pytest -k T --race --isolate --seed 1", "pytest -k T --race --seed 1 --trials 20 -x"),
        ('pytest --raft "my raft.py" --isolate --seed 1', 'pytest --raft "my raft.py" --seed 1'),
        ("pytest --raft 'done!.py' --hunt 7x", 'pytest --raft "done!.py" --hunt 7x'),  # cmd.exe has no single quotes
        ("pytest -m 2B --hunt 7x --seed 1", ""),
        ('pytest --raft "a very long na...', ""),
        ("", ""),
    ],
)
def test_graded_failure_has_a_command_for_windows(repeat: str, on_windows: str) -> None:
    assert repeat_on_windows(grades.Failure("no leader", [1], repeat)) == on_windows
