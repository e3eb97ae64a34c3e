"""Tests of `--race` with Rafts: which races it finds, and what a report shows."""

import textwrap
from pathlib import Path

import pytest

from conftest import REPOSITORY, Lab
from labrun.installation.lab_files import ATTACHED
from labrun.run.simulated_world import Watched, server_of
from labrun.run.trial_result import RaceFound
from labrun.run.trial_run import run_trial
from labrun.session.command_line.options import RACE_SHARE
from labsim.race.report import ProgramLine, Race, RacingAccess
from support.changes import INHERITED, changed, write_raft
from support.virtual_trials import trial_of

SEEDS = 20


def races(what: Path, test: str, seed: int, *, must_pass: bool = False) -> list[Race]:
    """Return the races in one trial of a lab test. The test itself may fail."""
    result = run_trial(trial_of(what, test, seed, race_share=RACE_SHARE))
    if must_pass and result.error is not None and not isinstance(result.error, RaceFound):
        raise result.error
    return result.seen.races


def ungrouped(races: list[Race]) -> list[Race]:
    return [race for group in races for race in (group, *group.related)]


# Rafts with one race each, in the lines with a comment, and a lab test in which it occurs.
RACY = {
    "GetState without the lock": (
        "TestInitialElection2A",
        """
    def GetState(self):
        return self.currentTerm, self.role == LEADER  # racy
""",
    ),
    "a flag for Kill": (
        "TestInitialElection2A",
        """
    stopped = False

    def Kill(self):
        self.stopped = True  # racy
        super().Kill()

    def readPersist(self):
        super().readPersist()
        self.go("watcher", self.watch)

    def watch(self):
        while not self.stopped:  # racy
            time.sleep(0.01)
""",
    ),
    "votes counted in a closure": (
        "TestInitialElection2A",
        """
    def startElection(self):
        self.role = CANDIDATE
        self.currentTerm += 1
        self.votedFor = self.me
        self.persist()
        self.resetElectionTimer()
        last = self.lastIndex()
        args = RequestVoteArgs(self.currentTerm, self.me, last, self.term(last))
        votes = 1

        def ask(peer):
            nonlocal votes
            reply = RequestVoteReply()
            if self.peers[peer].Call("Raft.RequestVote", args, reply) and reply.VoteGranted:
                votes += 1  # racy
                with self.mu:
                    if self.role == CANDIDATE and self.currentTerm == args.Term:
                        self.votes = votes
                        self.becomeLeaderIfElected()

        for peer in self.others:
            self.go("candidate", ask, peer)
""",
    ),
    "nextIndex written when replies arrive": (
        "TestConcurrentStarts2B",
        """
    def Start(self, command):
        with self.mu:
            if self.role != LEADER:
                return -1, self.currentTerm, False
            self.setFrom(self.lastIndex() + 1, [LogEntry(self.currentTerm, command)])
            self.persist()
            self.broadcast()
            return self.lastIndex(), self.currentTerm, True

    def entriesSender(self, peer):
        prev = self.nextIndex[peer] - 1
        args = AppendEntriesArgs(
            self.currentTerm, self.me, prev, self.term(prev), self.entriesFrom(prev + 1), self.commitIndex
        )

        def send():
            reply = AppendEntriesReply()
            if not self.peers[peer].Call("Raft.AppendEntries", args, reply):
                return False
            if reply.Success:
                self.nextIndex[peer] = prev + len(args.Entries) + 1  # racy
            with self.mu:
                if reply.Success and self.stillLeading(reply.Term, args.Term):
                    self.matchIndex[peer] = max(self.matchIndex[peer], prev + len(args.Entries))
                    self.advanceCommitIndex()
            return reply.Success

        return send
""",
    ),
    "an entry appended outside the lock": (
        "TestConcurrentStarts2B",
        """
    def Start(self, command):
        with self.mu:
            if self.role != LEADER:
                return -1, self.currentTerm, False
            term, index = self.currentTerm, self.lastIndex() + 1
        self.log.append(LogEntry(term, command))  # racy
        return index, term, True
""",
    ),
    "the lock let go between check and act": (
        "TestManyElections2A",
        """
    def RequestVote(self, args, reply):
        with self.mu:
            self.followNewerTerm(args.Term)
            reply.Term = self.currentTerm
            grant = args.Term == self.currentTerm and self.votedFor in (None, args.CandidateId)
        if grant:
            reply.VoteGranted = True
            self.votedFor = args.CandidateId  # racy, too, but seldom seen
            self.resetElectionTimer()  # racy
""",
    ),
    "two locks for one field": (
        "TestInitialElection2A",
        """
    def __init__(self, *args):
        super().__init__(*args)
        self.stateLock = threading.Lock()

    def GetState(self):
        with self.stateLock:
            return self.currentTerm, self.role == LEADER  # racy
""",
    ),
    "a Timer without the lock": (
        "TestInitialElection2A",
        """
    def ticker(self):
        self.again()
        super().ticker()

    def again(self):
        if self.role == LEADER:  # racy
            self.dueForHeartbeat = True
        if not self.killed():
            threading.Timer(0.05, self.again).start()
""",
    ),
    "arguments made after the lock was let go": (
        "TestManyElections2A",
        """
    def startElection(self):
        super().startElection()
        self.go("late", self.late)

    def late(self):
        with self.mu:
            candidate = self.role == CANDIDATE
        if candidate:
            RequestVoteArgs(self.currentTerm, self.me)  # racy
""",
    ),
    "a property without the lock": (
        "TestInitialElection2A",
        """
    @property
    def isLeader(self):
        return self.role == LEADER  # racy

    def GetState(self):
        with self.mu:
            term = self.currentTerm
        return term, self.isLeader
""",
    ),
    "the log itself in a message": (
        "TestConcurrentStarts2B",
        """
    def entriesSender(self, peer):
        send = super().entriesSender(peer)
        args = AppendEntriesArgs(self.currentTerm, self.me, -1, 0, self.log)

        def late():
            self.peers[peer].Call("Raft.AppendEntries", args, AppendEntriesReply())  # racy
            return send()

        return late
""",
    ),
    "one reply for all": (
        "TestInitialElection2A",
        """
    reply = RequestVoteReply()

    def askForVote(self, peer, args):
        reply = self.reply
        if self.peers[peer].Call("Raft.RequestVote", args, reply):  # racy
            with self.mu:
                if reply.VoteGranted and self.role == CANDIDATE and self.currentTerm == args.Term:  # racy, in few seeds
                    self.votes += 1
                    self.becomeLeaderIfElected()
""",
    ),
}


@pytest.mark.quick
@pytest.mark.parametrize("bug", RACY)
@pytest.mark.filterwarnings("ignore")
def test_race_is_reported_at_its_lines(tmp_path: Path, bug: str) -> None:
    test, body = RACY[bug]
    source = changed(INHERITED, methods=body)
    (tmp_path / "raft.py").write_text(source)
    marked = {i + 1 for i, line in enumerate(source.splitlines()) if line.endswith("# racy")}
    allowed = {i + 1 for i, line in enumerate(source.splitlines()) if "# racy" in line}
    found: set[int] = set()
    for seed in range(SEEDS):
        for race in ungrouped(races(tmp_path, test, seed)):
            places = [*race.first.stack, *race.second.stack]
            lines = {place.line for place in places if Path(place.file).parent == tmp_path}
            assert lines & allowed, f"{race}\n\nis none of those that the program has"
            found |= lines & marked
        if found == marked:
            break
    assert found == marked


NEEDED = {  # methods of the reference Raft that take its lock, and a lab test in which the race without it occurs
    "GetState": "TestReElection2A",
    "Start": "TestBackup2B",
    "Snapshot": "TestSnapshotInstallUnCrash2D",
    "askForVote": "TestReElection2A",
    "RequestVote": "TestReElection2A",
    "replicate": "TestReElection2A",
    "entriesSender": "TestBackup2B",
    "snapshotSender": "TestSnapshotInstallUnCrash2D",
    "AppendEntries": "TestReElection2A",
    "InstallSnapshot": "TestSnapshotInstallUnCrash2D",
}


@pytest.mark.slow
@pytest.mark.parametrize("function", NEEDED)
@pytest.mark.filterwarnings("ignore")
def test_removed_lock_in_reference_raft_is_reported(tmp_path: Path, function: str) -> None:
    source = (REPOSITORY / "raft/raft.py").read_text()
    before, after = source.split(f"    def {function}(")
    (tmp_path / "raft.py").write_text(f"{before}    def {function}({after.replace('with self.mu:', 'if True:', 1)}")
    assert any(races(tmp_path, NEEDED[function], seed) for seed in range(1, 5))


@pytest.mark.quick
def test_race_report_shows_accesses_locks_and_advice(lab: Lab) -> None:
    lab.solution(
        changed(
            INHERITED,
            methods="""
    def GetState(self):
        leads = self.leads
        return self.currentTerm, leads

    @property
    def leads(self):
        return self.role == LEADER
""",
        )
    )
    result = lab.run("-m", "2A", "--race", "--raft", "raft.py", "-k", "Initial", "--seed", "5")
    result.assert_outcomes(failed=1)
    result.stdout.re_match_lines(
        [
            r"lab: --raft raft.py --seed 5, virtual time with the race detector",
            r"  \.\.\. Passed --",  # the lab's own checks pass
            r"--- FAIL: TestInitialElection2A",
            r"    data race on Raft\.\w+: (read|write) in Raft\.\w+, line \d+ / (read|write) in Raft\.\w+, line \d+",
            r"-+ data races -+",
            r"DATA RACE on Raft\.\w+ of server \d",
            r"-+ repeat with -+",
            r"pytest -m 2A -k TestInitialElection2A --raft raft.py -c .* --race --seed 5",
        ],
        consecutive=False,
    )
    text = result.stdout.str()
    race = text[text.index("DATA RACE on Raft.role") :].split("\n\n")[0]
    assert (
        "  unordered with the read by MainThread, holding no lock:" in race
        or "  read by MainThread, holding no lock:" in race
    )
    assert (
        "    raft.py:16 in Raft.leads\n      return self.role == LEADER\n    called at raft.py:11 in Raft.GetState"
        in race
    )
    assert "holding mu:" in race
    assert "was started at" in race
    assert "Raft.GetState calls Raft.leads without the lock: take it in Raft.GetState." in race


@pytest.mark.quick
@pytest.mark.parametrize("call_writes", [False, True])
def test_report_does_not_advise_to_hold_a_lock_during_a_call(call_writes: bool) -> None:
    place = ProgramLine("raft.py", 1, "Raft.send")
    call = 'self.peers[0].Call("Raft.AppendEntries", args, reply)'
    unlocked = RacingAccess(call_writes, "sender", [place], call, [], None)
    locked = RacingAccess(True, "applier", [place], "message.Term = 1", ["mu"], None)
    report = str(Race("Message.Term", "", "variable", 0.0, unlocked, locked))
    assert "Do not share them: copy what you send." in report
    assert "Take the lock" not in report


@pytest.mark.quick
@pytest.mark.parametrize(
    ("variable", "locks", "advice"),
    [
        ("the variable target of PutAppend", [], "pass it as an argument"),
        ("Clerk.target", ["mu"], "Take the lock for the access in Clerk.attempt"),
    ],
)
def test_race_on_the_receiver_of_a_call_is_not_blamed_on_its_arguments(variable, locks, advice):
    place = ProgramLine("client.py", 1, "Clerk.attempt")
    reading = RacingAccess(False, "sender", [place], 'self.servers[target].Call("KV.Get", args, reply)', [], None)
    writing = RacingAccess(True, "clerk", [ProgramLine("client.py", 2, "Clerk.PutAppend")], "target += 1", locks, None)
    assert advice in Race(variable, "", "variable", 0.0, reading, writing).advice()


def test_module_of_a_package_is_instrumented(lab: Lab) -> None:
    lab.solution("", "mine/__init__.py")
    lab.solution(
        changed(INHERITED, methods="    def GetState(self):\n        return self.currentTerm, super().GetState()[1]\n"),
        "mine/server.py",
    )
    result = lab.run("-m", "2A", "--race", "--raft", "mine.server", "-k", "Initial", "--seed", "1")
    result.stdout.fnmatch_lines(["DATA RACE on Raft.currentTerm of server *"])


def test_race_and_lab_failure_are_both_shown(lab: Lab) -> None:
    lab.solution(changed(INHERITED, methods="    def GetState(self):\n        return self.currentTerm, False\n"))
    result = lab.run("-m", "2A", "--race", "--raft", "raft.py", "-k", "Initial", "--seed", "1")
    result.assert_outcomes(failed=1)
    result.stdout.fnmatch_lines(["E * expected one leader, got none*", "DATA RACE on Raft.currentTerm of server *"])


@pytest.mark.release
def test_same_race_in_several_trials_is_grouped(lab: Lab) -> None:
    lab.solution(
        changed(INHERITED, methods="    def GetState(self):\n        return self.currentTerm, super().GetState()[1]\n")
    )
    result = lab.run("-m", "2A", "--race", "--raft", "raft.py", "-k", "Initial", "--trials", "6", "--seed", "1")
    result.assert_outcomes(failed=6)
    result.stdout.re_match_lines(
        [
            r"TestInitialElection2A: data race on Raft.currentTerm: .*Raft.GetState, line \d+.*",
            r"    \d of 6 trials; seeds [\d, ]+",
            r"    repeat with: pytest -m 2A -k TestInitialElection2A --raft raft.py -c .* --race --seed \d",
        ]
    )


@pytest.mark.parametrize("share", ["2", "x", "-1"])
def test_race_share_must_be_a_probability(lab: Lab, share: str) -> None:
    result = lab.run_quick(f"--race-share={share}")
    assert result.ret == pytest.ExitCode.USAGE_ERROR
    result.stderr.fnmatch_lines([f"ERROR: --race-share takes a number from 0 to 1, not {share!r}"])


def test_repeat_command_of_a_race_contains_its_options(lab: Lab) -> None:
    lab.solution(
        changed(INHERITED, methods="    def GetState(self):\n        return self.currentTerm, super().GetState()[1]\n")
    )
    command = ["-m", "2A", "-k", "Initial", "--raft", "raft.py", "--race", "--race-share", "0.5", "--schedule", "pct"]
    result = lab.run(*command, "--seed", "3")
    result.stdout.fnmatch_lines(
        ["pytest -m 2A -k TestInitialElection2A --raft raft.py -c * --race --race-share 0.5 --schedule pct --seed 3"]
    )
    again = lab.run(*command, "--seed", "3")
    reports = [run.stdout.str().split("data races")[1].split("repeat with")[0] for run in (result, again)]
    assert reports[0] == reports[1]


@pytest.mark.slow
@pytest.mark.parametrize(
    "test",
    [
        "TestManyElections2A",
        "TestFigure8Unreliable2C",
        "TestSnapshotInstallUnCrash2D",
    ],
)
def test_harness_has_no_race(monkeypatch: pytest.MonkeyPatch, test: str) -> None:
    """Exceptions are variables that rely on atomic steps of Python. labgob is left out: it uses functools.cache."""
    in_one_step = {"Network._idle", "Network._waiting", "ClientEnd._enabled", "OpenCalls._calls"}
    in_one_step |= {"_HandlerThread._task", "_HandlerThread._given"}
    packages = "labrpc", "raft", "tests", *ATTACHED
    harness = tuple(str(REPOSITORY.joinpath(*package.split("."))) for package in packages)
    monkeypatch.setattr(Watched, "__call__", lambda self, path: path.startswith(harness))
    found = races(REPOSITORY / "raft/raft.py", test, 1, must_pass=True)
    assert {race.variable for race in found} <= in_one_step


@pytest.mark.quick
def test_reports_name_servers_with_slots() -> None:
    class Raft:
        __slots__ = ("me",)

    raft = Raft()
    assert server_of(raft) == ""
    raft.me = 2
    assert server_of(raft) == "server 2"


@pytest.mark.release
@pytest.mark.parametrize("how", ["-kInitial --trials=2", "--hunt=1x"])
def test_last_screen_of_a_race_shows_both_lines_with_their_locks(lab: Lab, how: str) -> None:
    """Several trials keep no journal at first, and a hunt records its failure."""
    lab.solution(
        changed(INHERITED, methods="    def GetState(self):\n        return self.currentTerm, self.role == LEADER\n")
    )
    output = lab.run("-m2A", "--race", "--raft=raft.py", "--seed=1", *how.split()).stdout.str()
    screen = output.partition("lab: first failure")[2]
    assert "Take the lock for the access in Raft.GetState, too." in screen
    assert "^ read, holding no lock" in screen
    assert "^ write, holding mu" in screen


AS_ARGUMENT = (
    "The variable changes after the thread has started. If the thread needs the earlier value, as in a "
    "loop over the peers, pass it as an argument. If it must see the change, hold one lock for both."
)
RACING_LOCALS = {
    "variable of a loop": (
        "with self.mu:\n  for n in range(9): threading.Thread(target=lambda: n).start()",
        AS_ARGUMENT,
    ),
    "variable of a loop in a retry": (
        "def ask():\n  nonlocal n\n  while n < 0: pass\nwith self.mu:\n  for n in range(9): threading.Thread(target=ask).start()",
        AS_ARGUMENT,
    ),
    "shared counter": (
        "n = 0\ndef count():\n  nonlocal n\n  n += 1\nfor _ in range(9): threading.Thread(target=count).start()",
        "Let both threads hold the same lock.",
    ),
    "signal": (
        "done = False\nthreading.Thread(target=lambda: done).start()\ndone = True",
        AS_ARGUMENT,
    ),
    "helper that sleeps": (
        "threading.Thread(target=self.loop).start()",
        "Take the lock for the access in Raft.pause, too. Do not hold it during a Call, a sleep or a wait.",
    ),
}
SLEEPING_HELPER = """
def loop(self):
    for _ in range(9): self.pause()
def pause(self):
    time.sleep(0.1 + 0 * self.currentTerm)
def boot(self):
    super().boot()
"""


@pytest.mark.quick
@pytest.mark.parametrize("case", RACING_LOCALS)
def test_advice_does_not_make_the_solution_worse(case, tmp_path):
    body, advice = RACING_LOCALS[case]
    source = changed(INHERITED, methods=SLEEPING_HELPER + textwrap.indent(body, "    "))
    assert [race.advice() for race in races(write_raft(tmp_path, source), "TestInitialElection2A", 1)][:1] == [advice]
