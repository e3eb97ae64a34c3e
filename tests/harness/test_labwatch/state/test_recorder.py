"""Tests of the recording of changes: what it contains, and that it neither calls nor changes the solution."""

import gc
import random
import sys
import weakref
from contextlib import suppress
from pathlib import Path
from typing import Any

import pytest

from conftest import REPOSITORY
from labrun.explain import reruns
from labrun.explain.reruns import rerun
from labrun.run.trial_result import TrialResult
from labrun.run.trial_run import new_run
from labrun.run.trial_settings import LabTest, Window
from labwatch.findings.evidence import Evidence
from labwatch.findings.examined_model import PlainModel
from labwatch.state.inspection import MAX_KEYS, Inspector
from labwatch.state.recording import Owner, Recording, fields_after
from labwatch.state.values import PRESENT, Opaque, path_text
from support.fakes.recording import Program
from support.paths import SOLUTIONS
from support.virtual_trials import run_failing, run_or_raise, trial_of

pytestmark = pytest.mark.quick

SERVER = Owner("server", 0, 1)


def fields_at(recording, owner, time):
    return fields_after(change for change in recording.changes_until(time) if change.owner == owner)


@pytest.mark.parametrize(
    ("body", "changes"),
    [
        ("self.term += 1", ["term: 0 -> 1"]),
        ("self.term = 0", []),
        ("self.table[11, 0] = (1, 2)", ["table[(11, 0)]: absent -> (1, 2)"]),
        ("self.term, self.role = 2, Role.LEADER", ["term: 0 -> 2", "role: Role.FOLLOWER -> Role.LEADER"]),
        ("setattr(self, 'term', 3)", ["term: 0 -> 3"]),
        ("self.__vote = 1", ["_Server__vote = 1"]),
        ("del self.term", ["term: 0 -> absent"]),
        ("self.log.append(Entry(1))", ["log: 1 -> 2 items, adds item 1 = Entry(term=1)"]),
        ("log = self.log\nlog += [Pair(1, 'x')]", ["log: 1 -> 2 items, adds item 1 = Pair(term=1, command='x')"]),
        ("self.log = self.log[:1] + [1, 2]\nself.log = self.log[1:]", ["log: 1 -> 3 items, adds items 1 to 2", "log: 3 -> 2 items, removes item 0"]),
        ("self.log = [Entry(0)]", []),
        ("self.log[0].term = 4", ["log[0].term: 0 -> 4"]),
        ("entry = self.log.pop()\nentry.term = 4", ["log: 1 -> 0 items, removes item 0"]),
        ("self.parts[0].next -= 1", ["parts[0].next: 2 -> 1"]),
        ("self.table['k'] = []\nself.table['k'] += [1]", ["table['k']: absent -> []", "table['k']: 0 -> 1 items, adds item 0 = 1"]),
        ("self.table.setdefault(1, 2)\ndel self.table[1]", ["table[1]: absent -> 2", "table[1]: 2 -> absent"]),
        ("self.seen.add(7)", ["seen[7]: absent -> present"]),
        ("[self.queue.appendleft(n) for n in [5]]", ["queue: 0 -> 1 items, adds item 0 = 5"]),
        ("self.log = []\nheapq.heappush(self.log, 2)", ["log: 1 -> 0 items, removes item 0", "log: 0 -> 1 items, adds item 0 = 2"]),
        ("self.timer = threading.Lock()\nself.timer = threading.Event()", ["timer = <lock>", "timer: <lock> -> <Event>"]),
        ("self.log.append(self.log)", ["log: 1 -> 2 items, adds item 1 = <list>"]),
    ],
)  # fmt: skip
def test_change_is_recorded(tmp_path: Path, body: str, changes: list[str]) -> None:
    assert Program(tmp_path, body).act() == changes


CONTAINERS = """
import operator
class Log(list):
    def add(self, item): super().append(item)
class Table(dict):
    def __missing__(self, key): return self.setdefault(key, 0)
class Wrapped(collections.UserDict): pass
"""


@pytest.mark.parametrize(
    ("made", "step", "has_line"),
    [
        ("collections.defaultdict(set)", "self.x[1].add(2)", True),
        ("collections.defaultdict(lambda: collections.defaultdict(int))", "self.x[1][2] += 1", True),
        ("collections.defaultdict(list)", "len(self.x[1])", True),
        ("collections.Counter()", "self.x.update('aab')", True),
        ("collections.OrderedDict(a=1)", "self.x.popitem()", True),
        ("collections.deque([1, 2], 2)", "self.x.append(3)", True),
        ("Log()", "self.x.add(1)", True),
        ("Table()", "self.x[1]", True),
        ("collections.defaultdict(list)", "[item for item in self.x[1]]", False),
        ("Wrapped()", "self.x[1] = 2", False),
        ("set()", "add = self.x.add; add(1)", False),
        ("[[0]]", "operator.setitem(self.x[0], 0, 1)", False),
        ("list(range(100))", "list.append(self.x, 1)", False),
        ("0", "vars(self)['x'] = 1", False),
        ("0", "for self.x in (1, 2): pass", False),
    ],
)
def test_condition_sees_a_field_as_it_is(tmp_path, made, step, has_line):
    body = f"self.x = {made}\n{step}\nif self.x: pass"
    program = Program(tmp_path, body, CONTAINERS)
    program.act()
    changes = program.recording.changes[: program.recording.decisions[-1].changes]
    assert fields_after(changes)["x"] == Inspector(lambda module: module == program.module.__name__).copy(
        program.server.x
    )
    lines = {line.number - program.first_line for line in changes[-1].origin.stack if line.function == "act"}
    assert lines == ({1} if has_line else set())


def test_failure_sees_a_change_deep_in_a_long_list(tmp_path):
    program = Program(tmp_path, "self.log = [Entry(0) for _ in range(50)]\nobject.__setattr__(self.log[3], 'term', 7)")
    program.act()
    program.journal.failed("no agreement", False)
    assert str(program.recording.changes[-1]) == "log[3].term: 0 -> 7"


def test_change_has_its_line_and_its_caller(tmp_path: Path) -> None:
    program = Program(tmp_path, "def follow():\n    self.term = 1\nfollow()")
    program.act()
    stack = [(line.function, line.number - program.first_line) for line in program.recording.changes[-1].origin.stack]
    assert stack == [("follow", 1), ("act", 2)]
    assert program.recording.changes[0].origin.line.function == "__init__"


def test_wrapper_of_a_decorator_is_no_caller(tmp_path: Path) -> None:
    top = "def locked(method):\n    def wrapper(*arguments):\n        return method(*arguments)\n    return wrapper\n"
    program = Program(tmp_path, "@locked\ndef follow():\n    self.term = 1\nfollow()", top)
    program.act()
    assert [line.function for line in program.recording.changes[-1].origin.stack] == ["follow", "act"]


def test_conditions_are_recorded_with_their_outcomes(tmp_path: Path) -> None:
    body = "while self.term < 1:\n    self.term += 1\nwith (c := threading.Condition()):\n    c.wait_for(lambda: self.term < 0, 0)"
    program = Program(tmp_path, body)
    program.act()
    decisions = {(d.line.number - program.first_line, d.outcome) for d in program.recording.decisions}
    assert decisions == {(0, True), (0, False), (3, False)}


def describe_decisions(program: Program) -> list[str]:
    """Run the body, and return the fact for each of its decisions, after the number of its line in the body."""
    program.act()
    state = PlainModel(Evidence(program.journal, program.source, program.recording)).state
    facts = map(state.decided, program.recording.decisions)
    return [f"{fact.stack[0].number - program.first_line}: {fact.text}" for fact in facts]


@pytest.mark.parametrize(
    ("body", "facts"),
    [
        ("part = self.parts[0]\nif part.next < len(self.log): pass", ["1: `part.next < len(log)` was false, with part.next = 2, len(log) = 1"]),
        ("if self.term > 0 and self.log[5].term: pass", ["0: `term > 0 and log[5].term` was false, with term = 0"]),
        ("if (self.term, 1) < (self.log[0].term, 2): pass", ["0: `(term, 1) < (log[0].term, 2)` was true, with term = 0, log[0].term = 0"]),
        ("if self.role is Role.LEADER: pass", ["0: `role is Role.LEADER` was false, with role = Role.FOLLOWER"]),
        ("if any(part.next > 2 for part in self.parts): pass", ["0: `any((part.next > 2 for part in parts))` was false, with parts.next = [2]"]),
        (
            "match self.term:\n    case 1: pass\n    case 0 if len(self.log) > 1: pass",
            ["1: `term == 1` was false, with term = 0", "2: `term == 0 and len(log) > 1` was false, with term = 0, len(log) = 1"],
        ),
        (
            "match self.log[0]:\n    case Pair(): pass\n    case Entry(term=n) if n == 0: pass\n    case _: pass",
            [
                "1: `matches(log[0], Pair())` was false, with log = [Entry(term=0)]",
                "2: `matches(log[0], Entry(term=n)) and n == 0` was true, with n = 0, log = [Entry(term=0)]",
            ],
        ),
        ("match self.term:\n    case 1: pass\n    case other: pass", ["1: `term == 1` was false, with term = 0"]),
    ],
)  # fmt: skip
def test_condition_is_shown_with_the_values_that_it_has_read(tmp_path: Path, body: str, facts: list[str]) -> None:
    assert describe_decisions(Program(tmp_path, body)) == facts


def test_change_inside_an_object_during_make_has_its_own_line(tmp_path: Path) -> None:
    program = Program(tmp_path, "pass")
    (change,) = [change for change in program.recording.changes if str(change) == "parts[0].next: 1 -> 2"]
    assert change.is_initial
    assert (tmp_path / "program.py").read_text().splitlines()[change.origin.line.number - 1].endswith("next = 2")


@pytest.mark.parametrize(
    ("body", "paths"),
    [
        ("self.other = self.table", ["table", "other"]),
        ("self.table = dict.fromkeys([0, 1], Entry(1))", ["table[0]", "table[1]"]),
        ("self.queue.extend(self.log)", []),
    ],
)
def test_object_with_two_paths_is_an_alias(tmp_path: Path, body: str, paths: list[str]) -> None:
    program = Program(tmp_path, body)
    program.act()
    aliases = program.recorder.finish(None).aliases
    assert [path_text(path) for alias in aliases for _, path in (alias.first, alias.second)] == paths


def test_replayed_changes_give_the_fields(tmp_path: Path) -> None:
    steps = [
        "self.log.append(Entry(n))", "del self.log[n:]", "self.log[:n] = [Entry(n)]", "self.log.insert(n, Entry(n))",
        "self.log = self.log[:n] + [Entry(1), Entry(n)]", "self.log.reverse()", "self.table[n] = self.log[-n:]",
        "self.table.pop(n, None)", "self.table = dict(self.table)", "self.seen ^= {n}", "self.queue.extend(self.log)",
        "self.queue.clear()", "self.log and setattr(self.log[0], 'term', n)", "self.table['log'] = self.log",
    ]  # fmt: skip
    body = "step, n = self.rng.randrange(14), self.rng.randrange(5)\n"
    program = Program(tmp_path, body + "".join(f"if step == {n}: {step}\n" for n, step in enumerate(steps)))
    program.server.rng = random.Random(1)
    inspector = Inspector(lambda module: module == __name__)
    for _ in range(150):
        program.act()
        fields = fields_at(program.recording, SERVER, 0.0)
        for name in ("log", "table", "seen", "queue"):
            assert fields[name] == inspector.copy(getattr(program.server, name))


HOSTILE = """
calls = []
def spy(name):
    return lambda self, *arguments: calls.append(name)
NAMES = "__eq__ __repr__ __iter__ __len__ __bool__ __getattr__ __getitem__ items __str__".split()
class Meta(type):
    __eq__, __hash__ = spy("eq of class"), spy("hash of class")
Spy = Meta("Spy", (), {name: spy(name) for name in NAMES} | {"__module__": __name__, "size": property(spy("size"))})
SpyList, SpyDict = (type("Sub", (base,), {name: spy(name) for name in NAMES}) for base in (list, dict))
"""


def test_recorder_calls_no_code_of_the_solution(tmp_path: Path) -> None:
    body = "self.a, self.b, self.c = Spy(), SpyList([1]), SpyDict(k=1)\nself.a.x = 1\nself.b.append(Spy())\nself.c[2] = 3\n1 / 0"
    program = Program(tmp_path, body, HOSTILE)
    with pytest.raises(ZeroDivisionError):
        program.act()
    assert list(map(str, program.recording.changes[-3:])) == [
        "a.x = 1", "b: 1 -> 2 items, adds item 1 = Spy()", "c[2]: absent -> 3",
    ]  # fmt: skip
    assert program.module.calls == []


def test_server_has_its_number_in_the_journal_and_only_its_own_fields(tmp_path):
    top = "class Helper:\n    def __init__(self): self.size = 1\n    def Add(self): ...\ndef make(me): return Helper() and Server()"
    program = Program(tmp_path, "pass", top)
    program.journal.started(4, 2, [])  # the second start of the second server in a second group
    program.recorder.following("server", program.module.make)(1)
    assert fields_at(program.recording, Owner("server", 4, 2), 0.0) == fields_at(program.recording, SERVER, 0.0)


def test_recorder_keeps_no_object_alive(tmp_path: Path) -> None:
    """A finalizer may take a lock, so a later one would change the run."""
    program = Program(tmp_path, "self.parts.pop()")
    part, server = weakref.ref(program.server.parts[0]), weakref.ref(program.server)
    program.act()
    assert part() is None
    program.journal.crashed(0)
    del program.server
    gc.collect()
    assert server() is None


def test_large_dict_is_no_longer_compared(tmp_path: Path) -> None:
    program = Program(tmp_path, f"self.table.update(dict.fromkeys(range({MAX_KEYS + 1})))\nself.table[0] = 1")
    assert len(program.act()) == 1
    assert fields_at(program.recording, SERVER, 0.0)["table"] == Opaque(f"<dict of more than {MAX_KEYS} items>")


def test_exception_has_the_state_from_before_the_release_of_its_lock(tmp_path: Path) -> None:
    top = "class Lock:\n    def __enter__(self): pass\n    def __exit__(self, *_): self.server.term = 9\n"
    program = Program(tmp_path, "lock, index = Lock(), 5\nlock.server = self\nwith lock:\n    self.log[index]", top)
    with pytest.raises(IndexError) as failed:
        program.act()
    raised = program.recorder.finish(failed.value).raised
    assert (raised.owner, raised.origin.line.number, raised.variables[0]["index"]) == (
        SERVER,
        program.first_line + 3,
        5,
    )
    assert list(map(str, program.recording.changes[raised.changes :])) == ["term: 0 -> 9"]


# --- in trials ---


def failed_and_repeated(raft: Path, test: str) -> TrialResult:
    result = run_failing(trial_of(raft, test))
    assert result.recording is None
    return rerun(result, LabTest())


@pytest.mark.parametrize(
    ("raft", "test", "race_share"),
    [
        ("raft/raft.py", "TestPersist32C", None),
        ("raft/raft.py", "TestBasicAgree2B", 0.02),
        pytest.param("raft/raft.py", "TestSnapshotRPC3B", None, marks=pytest.mark.release),
        *(
            pytest.param(file, "TestSnapshotInit2D", 0.02, marks=pytest.mark.release, id=file.stem)
            for file in sorted((SOLUTIONS / "styles").glob("*.py"))
        ),
    ],
)
def test_recorded_run_has_the_same_events(raft: Path | str, test: str, race_share: float | None) -> None:
    traces = []
    for window in (None, Window()):
        run = new_run(trial_of(raft, test, race_share=race_share, window=window))
        with suppress(AssertionError), run._recorded():
            run.simulate(LabTest(), trace=True)
        traces.append(run.events)
    recording = run.result().recording
    assert recording.error is None
    assert len(recording.changes) > 100
    assert traces[0] == traces[1]


@pytest.mark.ci
@pytest.mark.slow
@pytest.mark.parametrize("race_share", [None, 0.02])
def test_voters_in_a_defaultdict_and_the_lines_that_ran_are_recorded(tmp_path, race_share):
    text = (REPOSITORY / "raft/raft.py").read_text()
    text = text.replace(
        "self.peers = peers\n", "self.peers = peers; self.voters = __import__('collections').defaultdict(set)\n"
    )
    text = text.replace("self.votes += 1\n", "self.votes += 1; self.voters[args.Term].add(peer)\n")
    (raft := tmp_path / "myraft.py").write_text(text)
    result = run_or_raise(trial_of(raft, "TestInitialElection2A", race_share=race_share, window=Window()))
    voted = [change for change in result.recording.changes if change.field == "voters" and change.new is PRESENT]
    assert {change.origin.line.function for change in voted} == {"askForVote"}
    source = result.source
    assert all(source.has_run(line) for change in result.recording.changes for line in change.origin.stack)
    assert [source.has_run(source.head(name)) for name in ("RequestVote", "InstallSnapshot")] == [True, False]


@pytest.mark.ci
def test_long_trial_is_recorded_only_before_its_failure(monkeypatch: pytest.MonkeyPatch) -> None:
    raft = SOLUTIONS / "broken/half_the_votes_are_enough.py"
    whole: Recording = failed_and_repeated(raft, "TestReElection2A").recording
    monkeypatch.setattr(reruns, "MAX_RECORDED_EVENTS", 500)
    part: Recording = failed_and_repeated(raft, "TestReElection2A").recording
    assert whole.since == 0 < part.since <= part.changes[0].time
    assert len(part.changes) < len(whole.changes)
    assert fields_at(part, SERVER, 100.0) == fields_at(whole, SERVER, 100.0)


def test_repetition_does_not_stop_in_a_debugger() -> None:
    """The trace function sees the first run only, and is still there afterwards."""
    files: list[str] = []

    def trace(frame: Any, event: str, argument: Any) -> None:
        if frame.f_code.co_name == "Make":
            files.append(frame.f_code.co_filename)

    before = sys.gettrace()
    sys.settrace(trace)
    try:
        result = failed_and_repeated(SOLUTIONS / "broken/half_the_votes_are_enough.py", "TestReElection2A")
        assert sys.gettrace() is trace
    finally:
        sys.settrace(before)
    assert result.recording.changes
    assert len(files) == 3


@pytest.mark.parametrize("names", ["locals()", "vars()", "dir()", "(lambda: locals)()()", "eval('locals()')"])
def test_program_sees_only_its_own_variables(tmp_path: Path, names: str) -> None:
    body = f"""\
term = 1
self.log.append(Entry(term))
[self.seen.add(each) for each in (1, 2)]
assert sorted({names}) == ["self", "term"]
self.queue.append(sorted({names}))
assert self.queue[0] == ["self", "term"]
assert not [name for name in globals() if "labsim" in name]
assert vars(self)["term"] == 0 and "act" in dir(self) and (DEFINED, Defining.ALSO) == (1, 2)
"""
    top = "locals()['DEFINED'] = 1\nclass Defining:\n    vars()['ALSO'] = 2"
    assert Program(tmp_path, body, top).act()
