"""Tests of the likely causes in lab 3. test_gallery.py checks those of the services in broken_services/."""

import itertools
import re
import threading
from collections.abc import Iterator
from pathlib import Path

import pytest

from labwatch.findings.finding import ORIGIN
from support.changes import INHERITED, PLAIN, changed, write_raft, write_service
from support.diagnosis import Diagnosed, diagnose
from support.paths import SOLUTIONS

pytestmark = pytest.mark.filterwarnings("ignore")

PARTITIONS = "TestManyPartitionsOneClient3A"
SNAPSHOTS = "TestSnapshotUnreliableRecoverConcurrentPartition3B"


@pytest.fixture(autouse=True)
def _quiet(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(threading, "excepthook", lambda arguments: None)


def failures(solution: Path, test: str, seeds: range = range(1, 61)) -> Iterator[Diagnosed]:
    trials = (diagnose(solution, test, seed, if_passed=False) for seed in seeds)
    return (trial for trial in trials if trial.message)


def first_failure(solution: Path, test: str, seeds: range = range(1, 61)) -> Diagnosed:
    return next(failures(solution, test, seeds))


NUMBER = "        self.number += 1\n        args = PutAppendArgs"
START = "        _, term, leads = self.rf.Start(op)\n"
REPEATED = "            if op.Number <= self.done.get(op.Client, 0):\n                return\n"
EXECUTE = "                self.execute(msg.Command)\n"
EARLY = {"committed = self.commit(Op(args.Op, args.Key, args.Value, args.Client, args.Number))":
         "committed = self.rf.Start(Op(args.Op, args.Key, args.Value, args.Client, args.Number))[2]"}  # fmt: skip

MISTAKES = {
    "reuses a number": (
        {NUMBER: NUMBER.replace("1", "self.number != 7")}, "TestBasic3A",
        "looks repeated", r"one clerk.*Number=7.*PutAppend \(client.py",
    ),
    "forgets to notify": ({"self.applied.notify_all()": "pass"}, "TestSpeed3A", "slow step", "notify"),
    "makes a new reply": (
        {"reply.Err = OK if committed else ErrWrongLeader": "reply = PutAppendReply(OK if committed else ErrWrongLeader)"},
        "TestBasic3A", "lost reply", r"PutAppend .*server.py:\d+",
    ),
    "answers in a minority": (EARLY, "TestOnePartition3A", "answers in a minority", r"Put\('1', '15'\)"),
    "reads in a minority": (
        {'self.commit(Op("Get", args.Key, "", args.Client, args.Number))': "self.rf.GetState()[1]"}, "TestOnePartition3A",
        "answers in a minority", r"Get\('1'\).* the log",
    ),
    "loses a value that an earlier phase has written too": (
        {
            START: f"""\
        if op.Value == 'x 0 1 y' and self.data['0'] and len(self.done) > 1:
            return self.rf.GetState()[1]
{START}"""
        },
        "TestBasic3A",
        "answers early", r"Append\('0', 'x 0 1 y'\) \(5\..* without .* Start",
    ),
    "keeps its old table": (
        {
            "                    self.restore(msg.Snapshot)\n": """\
                    done = self.done
                    self.restore(msg.Snapshot)
                    self.done = done
"""
        },
        SNAPSHOTS,
        "executed again after a snapshot", r"done\[",
    ),
    "ignores the error in a reply": (
        {'args, reply) and reply.Err != ErrWrongLeader:\n                return\n': "args, reply):\n                return\n"},
        "TestBasic3A", "clerk gives up", "Err='ErrWrongLeader'",
    ),
    "confirms after its timeout": (
        {"committed = self.commit(": "committed = self.rf.GetState()[1]\n        self.commit(", "PATIENCE = 1.0": "PATIENCE = 1.5"},
        "TestOnePartition3A", "answers early", r"Put\('1', '15'\).* Err='OK'",
    ),
    "retries after ErrNoKey": (
        {"reply.Err != ErrWrongLeader": "reply.Err == 'OK'"}, "TestSpeed3A", "clerk retries in vain", "Err='ErrNoKey'",
    ),
    "is never woken": (
        {
            ", POLL)": ")",
            """\
            self.done[op.Client] = op.Number
            self.applied.notify_all()
""": "            self.done[op.Client] = op.Number\n",
        },
        "TestBasic3A",
        "handler waits", r"server.py:\d+ .* woken",
    ),
    "does not read applyCh": ({"    kv.start()\n": ""}, "TestBasic3A", "applyCh not read", r"start \(server.py"),
    "takes its lock twice": (
        {
            REPEATED: f"""\
            self.snapshot()
{REPEATED}"""
        },
        "TestBasic3A",
        "lock taken twice", r"server.py:\d+, in KVServer.snapshot",
    ),
    "fills a queue with the lock held": (
        {
            REPEATED: f"""\
            self.box.put(op)
{REPEATED}""",
            "import io\n": "import io, queue\n",
            "        self.me = me\n": "        self.me, self.box = me, queue.Queue(3)\n",
        },
        "TestBasic3A",
        "wait with a lock held", r"server.py:\d+, in execute",
    ),
    "pauses between operations": (
        {
            NUMBER: f"""\
        time.sleep(0.05)
{NUMBER}"""
        },
        "TestSpeed3A",
        "slow step", r"clerk .* 5\d ms",
    ),
    "appends in a Put": (
        {"self.data[op.Key] = op.Value": "self.data[op.Key] = self.data.get(op.Key, '') + op.Value"}, "TestBasic3A",
        "write has no effect", r"Put\('0', ''\)",
    ),
    "shares its data": (
        {"self.data: dict[str, str] = {}": "self.data = globals().setdefault('DATA', {})"}, "TestBasic3A", "shared object", r"\bdata\b",
    ),
    "forgets the result of a repeated Get": (
        {
            '        if not self.commit(Op("Get"': """\
        again = self.done.get(args.Client) == args.Number
        if not self.commit(Op("Get\"""",
            'reply.Value = self.data.get(args.Key, "")': 'reply.Value = "" if again else self.data.get(args.Key, "")',
        },
        "TestUnreliable3A",
        "repeated Get has no result", r"commit \(server.py",
    ),
    "changes its commands": (
        {EXECUTE: f"{EXECUTE}                msg.Command.Value *= 2\n"}, PARTITIONS, "changes a command", r"applier \(server.py",
    ),
    "keeps each operation": (
        {"            self.done[op.Client] = op.Number\n": "            self.done[op.Client] = self.done[op.Number] = op.Number\n"},
        "TestSnapshotSize3B", "saved data grows", "snapshots .* grew",
    ),
    "compresses its commands": (
        {
            **EARLY,
            "self.rf.Start(": "self.start_packed(",
            "msg.Command)": "Op(*json.loads(zlib.decompress(msg.Command))))",
            "import io\n": "import io, json, zlib\n",
            "    def start(self)": """\
    def start_packed(self, op):
        return self.rf.Start(zlib.compress(json.dumps([*vars(op).values()]).encode().ljust(999)))

    def start(self)""",
        },
        PARTITIONS,
        "wrong result", "Get.* lacks the value .* returned before$",  # the log does not show why
    ),
}  # fmt: skip
"""Edits, a test, the kind of the first cause, and a pattern for its line or for what sets it apart."""


@pytest.mark.slow
@pytest.mark.parametrize("mistake", MISTAKES)
def test_mistake_in_the_reference_service_gets_its_diagnosis(tmp_path: Path, mistake: str) -> None:
    changes, test, kind, detail = MISTAKES[mistake]
    consequences = {"executed twice"} if mistake == "shares its data" else set()
    # A trial may show too little for this diagnosis, and get a more general one.
    for found in itertools.islice(failures(write_service(tmp_path, "kvraft", changes), test), 4):
        if (
            found.kinds[:1] == (kind,)
            and re.search(detail, found.causes[0])
            and set(found.kinds[1:]) <= {"exception", ORIGIN, *consequences}
        ):
            return
    pytest.fail(f"none of the first failures has the diagnosis {kind!r} with {detail!r}")


@pytest.mark.release
def test_new_clerk_with_the_id_of_the_clients_last_one_is_named(tmp_path):
    """In this test, one client gets a new clerk for each round."""
    failure = first_failure(write_service(tmp_path, "kvraft", {"random.getrandbits(62)": "1"}), "TestBasic3A")
    assert failure.causes[0].startswith("two clerks have the same id")
    assert "the test had given this client a new clerk" in failure.causes[0]


@pytest.mark.release
def test_clerks_with_different_ids_of_bytes_are_not_called_equal(tmp_path):
    changes = {
        "random.getrandbits(62)": "random.randbytes(8)",
        "Client: int = 0": 'Client: bytes = b""',
        'self.data.get(op.Key, "") + op.Value': "op.Value",
    }
    failure = first_failure(write_service(tmp_path, "kvraft", changes), "TestConcurrent3A")
    assert failure.causes
    assert "looks repeated" not in failure.kinds


def test_handler_that_is_never_woken_is_named_without_a_recording(tmp_path: Path) -> None:
    changes, test, *_ = MISTAKES["is never woken"]
    (cause,) = diagnose(write_service(tmp_path, "kvraft", changes), test, seed=1, recorded=False).causes
    assert re.search(r"has waited at server.py:\d+ for .* although Raft has delivered the entries up to \d+", cause)


@pytest.mark.release
def test_service_that_does_not_kill_its_raft_is_no_reason_to_blame_the_raft(tmp_path: Path) -> None:
    """The old Raft goes on, and reaches terms that it can no longer save."""
    service = write_service(tmp_path, "kvraft", {"        self.rf.Kill()\n": ""})
    assert diagnose(service, "TestPersistPartitionUnreliable3A", seed=1) == Diagnosed("", ())


@pytest.mark.slow
@pytest.mark.parametrize(
    ("raft", "test"),
    [
        ("broken/votes_for_older_logs.py", "TestPersistPartitionUnreliable3A"),
        ("broken/commits_before_checking.py", "TestPersistPartitionUnreliable3A"),
        ("broken/forgets_the_log_in_a_crash.py", "TestPersistOneClient3A"),
        ("broken/applies_out_of_order.py", "TestPersistPartitionUnreliable3A"),
        ("broken/keeps_the_snapshot_from_its_service.py", SNAPSHOTS),
        ("broken/votes_only_once_ever.py", PARTITIONS),
        ("student_mistakes/never_succeeds.py", "TestBasic3A"),
    ],
)
def test_faulty_raft_is_blamed_and_not_the_service(raft: str, test: str) -> None:
    (cause,) = first_failure(SOLUTIONS / raft, test).causes
    assert cause.startswith("in the Raft: ")


@pytest.mark.release
def test_start_that_waits_for_the_next_heartbeat_is_named(tmp_path: Path) -> None:
    write_raft(tmp_path, changed(PLAIN, {"self.broadcast()\n            return len": "return len"}))
    (cause,) = first_failure(tmp_path / "myraft.py", "TestSpeed3A").causes
    assert re.search(r"does Start wait for the next heartbeat.* See Start \(myraft.py:\d+\)", cause)


@pytest.mark.release
def test_raft_that_ignores_snapshots_is_named_for_a_long_log(tmp_path: Path) -> None:
    (tmp_path / "myraft.py").write_text(changed(INHERITED, methods="    def Snapshot(self, *args):\n        pass\n"))
    (cause,) = first_failure(tmp_path / "myraft.py", "TestSnapshotSize3B").causes
    assert "See Snapshot (myraft.py:9)" in cause
