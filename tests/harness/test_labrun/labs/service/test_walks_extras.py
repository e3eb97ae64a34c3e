"""Tests of the probe: which extras of a service's own Raft the stand-in serves, and which rule it out."""

import re

import pytest

from labrun.labs.service.stand_in.probe import find_extras
from support.changes import INHERITED, changed
from support.paths import SOLUTIONS
from test_labrun.labs.service.written_walks import edited, reason_for_own_raft, run_walk


def raft_with(methods: str) -> str:
    return INHERITED + "\nclass Raft(base.Raft):\n" + methods


WITH_EMPTY_ENTRIES = """
    def becomeLeaderIfElected(self):
        super().becomeLeaderIfElected()
        if self.role == LEADER:
            self.setFrom(self.lastIndex() + 1, [LogEntry(self.currentTerm, None)])
            self.persist()
"""
WITH_NOTICES = """
    def becomeLeaderIfElected(self):
        super().becomeLeaderIfElected()
        self.go("notice", self.applyCh.put, ApplyMsg())
"""
WITH_SNAPSHOT_AT_START = """
    def boot(self):
        self.readPersist()
        if snapshot := self.persister.ReadSnapshot():
            self.snapshotToApply = ApplyMsg(SnapshotValid=True, Snapshot=snapshot, SnapshotIndex=self.lastIncludedIndex)
        super().boot()
"""
SKIPS_OTHER_MESSAGES = {"else:\n                    op = msg": "elif msg.Command:\n                    op = msg"}
SIZE = "self.persister.RaftStateSize()"
IGNORES_SAVED_SNAPSHOT = {"self.restore(persister.ReadSnapshot())": "pass"}
LATE_SNAPSHOTS = {">= self.maxraftstate": ">= 4 * self.maxraftstate"}
ONLY_WITH_THAT_RAFT = (
    "the service survives simple elections and restarts only with that Raft; try persister.ReadSnapshot()"
)


@pytest.mark.parametrize(
    ("methods", "service", "extra"),
    [
        ("    pass", {}, ""),
        ("    pass", {SIZE: "self.rf.persister.RaftStateSize()"}, ""),
        ("    pass", {SIZE: "len(self.rf.encodedLog)"}, "the service uses `rf.encodedLog`"),
        (WITH_EMPTY_ENTRIES, SKIPS_OTHER_MESSAGES, "the Raft adds entries of its own to the log"),
        (WITH_NOTICES, SKIPS_OTHER_MESSAGES, "the Raft puts messages on applyCh that are neither commands nor snapshots"),
        (WITH_SNAPSHOT_AT_START, {}, ""),
        (WITH_SNAPSHOT_AT_START, IGNORES_SAVED_SNAPSHOT | LATE_SNAPSHOTS, ONLY_WITH_THAT_RAFT),
        ("    pass", IGNORES_SAVED_SNAPSHOT, "a mistake in simple elections and restarts hides"),
        ("    pass", {">= self.maxraftstate": "< 0"}, "the service made no snapshot"),
    ],
    ids=["none", "skeleton's field", "field", "empty entry", "notice", "unused snapshot", "needed snapshot", "mistake", "no snapshots"],
)  # fmt: skip
def test_probe_finds_the_extras_that_rule_out_the_stand_in(methods, service, extra, tmp_path):
    target = edited("3B", tmp_path / "kv", service, raft=raft_with(methods))
    unserved = find_extras(target.solutions, "3B").unserved
    assert unserved.startswith(extra)
    assert bool(unserved) == bool(extra)


WITH_TERMS = (SOLUTIONS / "unseen_mistakes/designs/with_extras/raft.py").read_text()


def plain_raft_with(method: str) -> str:
    return changed(WITH_TERMS, {"    def GetState(": f"    {method}\n\n    def GetState("})


def before_start(expression: str) -> dict[str, str]:
    return {"self.rf.Start(op)": f"({expression}, self.rf.Start(op))[1]"}


AFTER_START = {"if not is_leader:": "if not is_leader or self.rf.get() < 0:"}
WHEN_APPLYING = {"op = msg.Command": "op, _ = msg.Command, self.rf.get()"}


@pytest.mark.parametrize(
    ("method", "service", "meaning"),
    [
        (f"def get(self): return {SIZE}", {SIZE: "self.rf.get()"}, "saved state's size"),
        (f"def get(self, limit): return {SIZE} > limit", {f"{SIZE} >= self.maxraftstate": "self.rf.get(self.maxraftstate)"}, "size reaches the argument"),
        ("def get(self): return self.log[-1].term == self.current_term", before_start("self.rf.get()"), "has an entry of its term"),
        ("def get(self): return self.state == LEADER", before_start("self.rf.get()"), "leads"),
        ("def get(self, command): return self.Start(command)", {"self.rf.Start(": "self.rf.get("}, "Start"),
        ("def get(self): return self.GetState()[0]", before_start("self.rf.get() + 1"), "term"),
        ("def get(self): return self.me", before_start("self.rf.get()"), "server's number"),
        ("def get(self): return self.log[-1].term", AFTER_START, "last entry's term"),
        ("def get(self): return self.current_term", AFTER_START, "term"),
        ("def get(self): return self.base", before_start("self.rf.get()"), "snapshot's index"),
        ("def get(self): return self.log[self.commit_index - self.base].term", WHEN_APPLYING, None),
        ("def get(self): return 50 * len(self.log)", {SIZE: "self.rf.get()"}, None),
        ("def get(self): return True", before_start("self.rf.GetState()[1] and self.rf.get()"), None),
        ("def get(self): return self.commit_index", before_start("self.rf.get()"), None),
        ("def get(self, command): return tuple(self.Start(command))", {"self.rf.Start(": "self.rf.get("}, None),
    ],
    ids=["size", "limit", "entry of the term", "leader", "alias", "part of the state", "number", "last term", "term", "snapshot's index", "committed term", "other size", "constant", "unknown", "no alias"],
)  # fmt: skip
def test_stand_in_serves_a_method_with_exactly_one_meaning(method, service, meaning, tmp_path):
    target = edited("3B", tmp_path / "kv", service, raft=plain_raft_with(method))
    outcome = run_walk(target, 'cfg.walk.begin(0, "Put", "a", "x")', maxraftstate=1)
    assert (outcome.message, reason_for_own_raft(outcome).partition(",")[0]) == (
        "",
        "" if meaning else "the service uses `rf.get`",
    )
    assert target.solutions.probed["3B"].served.get("get()") == meaning


INSTALLS_LATE = {
    "index = args.last_included_index\n": """msg = ApplyMsg(SnapshotValid=True, Snapshot=args.data, SnapshotIndex=args.last_included_index)
            msg.SnapshotTerm = args.last_included_term
        self.apply_ch.put(msg)

    def CondInstallSnapshot(self, term, index, data):
        args = InstallSnapshotArgs(last_included_term=term, data=data)
        with self.lock:
""",
    "self.commit_index = index\n            self.persist()": """self.commit_index = self.last_applied = index
            self.persist()
            return True""",
}
ASKS_BEFORE_RESTORING = {
    "self.restore(msg.Snapshot)": """\
if self.rf.CondInstallSnapshot(msg.SnapshotTerm, msg.SnapshotIndex, msg.Snapshot):
                        self.restore(msg.Snapshot)"""
}


def test_snapshots_index_is_not_served_if_the_raft_installs_only_in_cond_install_snapshot(tmp_path):
    raft = changed(plain_raft_with("def get(self): return self.base"), INSTALLS_LATE)
    target = edited("3B", tmp_path / "kv", ASKS_BEFORE_RESTORING | before_start("self.rf.get()"), raft=raft)
    assert find_extras(target.solutions, "3B").unserved == "the service uses `rf.get`"


def test_reason_has_the_wrong_value_of_a_getter(tmp_path):
    raft = plain_raft_with(f"def get(self): return min({SIZE}, 300)")
    target = edited("3A", tmp_path / "kv", before_start("self.rf.get()"), raft=raft)
    reason = r"the service uses `rf.get`, which once gave 300 when the saved state's size was \d+"
    assert re.fullmatch(reason, find_extras(target.solutions, "3A").unserved)


@pytest.mark.parametrize(
    ("value", "reason"),
    [
        ("entry.term", ""),
        ("self.current_term", r"`CommandTerm` in an ApplyMsg is not always the entry's term: for index \d+, it was \d+ instead of \d+"),
        ("1", "the Raft adds `CommandTerm` to an ApplyMsg"),
    ],
    ids=["entry's term", "current term", "constant"],
)  # fmt: skip
def test_stand_in_serves_only_the_entrys_term_in_a_message(value, reason, tmp_path):
    raft = changed(WITH_TERMS, {"CommandTerm=entry.term": f"CommandTerm={value}"})
    target = edited("3A", tmp_path / "kv", {"op = msg.Command": "op, _ = msg.Command, msg.CommandTerm"}, raft=raft)
    outcome = run_walk(target)
    assert outcome.message == ""
    assert re.fullmatch(reason, reason_for_own_raft(outcome))


def test_walk_that_meets_a_rare_extra_runs_again_on_the_own_raft(tmp_path):
    rare = {"ok = self.submit(": 'args.Value == "rare" and self.rf.currentTerm\n        ok = self.submit('}
    target = edited("3A", tmp_path / "kv", rare)
    for value, extra in (("rare", "the service uses `rf.currentTerm`"), ("usual", "")):
        outcome = run_walk(target, f'cfg.walk.begin(0, "Put", "a", "{value}")')
        assert (outcome.message, reason_for_own_raft(outcome)) == ("", extra)
