"""A step is wrong only for every reading: of the term's field, of an entry's maker, and of the order of statements."""

import pytest

from labrun.run.trial_settings import TrialSettings
from support.changes import PLAIN, changed, write_raft
from support.solutions import solutions
from support.virtual_trials import run_and_inspect

SCENARIOS = """
def first_leader(cfg):
    while not (leaders := [i for i, rf in enumerate(cfg.rafts) if rf and cfg.GetState(i)[1]]):
        cfg.sleep(0.001)
    return leaders[0]

def TestSilentLeader2C(make_config):
    with make_config(3) as cfg:
        cfg.one(1, 3, True)
        cfg.one(2, 3, True)
        cfg.crash1(first_leader(cfg))
        leader = first_leader(cfg)
        cfg.rafts[leader].Start(3)
        cfg.start1(leader)
        cfg.connect(leader)
        cfg.one(4, 2, True)

def TestOldLeaderReturns2C(make_config):
    with make_config(3) as cfg:
        cfg.one(1, 3, True)
        old = cfg.checkOneLeader()
        cfg.disconnect(old)
        cfg.rafts[old].Start(2)
        cfg.one(3, 2, True)
        cfg.delays.hold_requests([old], range(3))
        cfg.connect(old)
        cfg.sleep(0.3)

def TestRestarts2C(make_config):
    with make_config(3) as cfg:
        for x in range(3):
            cfg.one(x, 3, True)
            for i in range(3):
                cfg.start1(i)
                cfg.connect(i)
"""

# The name of the field `term` suggests that it is the paper's variable, but it only says when the role was set
EXPIRING_ROLE = {
    '        self.state = "follower"\n        self.currentTerm,': '        self.role, self.term = "follower", 0\n        self.currentTerm,',
    ', self.state = term, -1, "follower"': " = term, -1",
    'self.state = "candidate"\n        self.currentTerm += 1': 'self.currentTerm += 1\n        self.state = "candidate"',
    "    def go(": """    @property
    def state(self):
        return self.role if self.term == self.currentTerm else "follower"

    @state.setter
    def state(self, role):
        self.role, self.term = role, self.currentTerm

    def go(""",
    "currentTerm": "epoch",
}
# No message tells this copy from the term, but it is not saved
UNSAVED_COPY = {
    "        self.votes = 0\n": "        self.votes = self.term = 0\n",
    "    def persist(self):\n": "    def persist(self):\n        self.term = self.currentTerm\n",
    "currentTerm": "epoch",
}
LATE_TERM = {
    "            self.follow(args.Term)\n            reply.Term = self.currentTerm\n            if args.Term <": """\
            self.handle(args, reply)
            self.follow(args.Term)
            self.persist()
            reply.Term = self.currentTerm

    def handle(self, args, reply):
            if args.Term <""",
    "args.Entries)\n            self.persist()\n": "args.Entries)\n",
}
SILENT_LEADER = {
    "    Success: bool = False\n": "    Success: bool = False\n    Length: int = 0\n",
    "reply.Success = True": "reply.Success, reply.Length = True, len(self.log)",
    "self.persist()\n            self.broadcast()": "self.persist()",
    "                    self.heartbeatDue = 0.0": "                    self.heartbeatDue = time.monotonic() + 0.05",
}


def findings(folder, test, *edits):
    (folder / "test_it.py").write_text(SCENARIOS)
    raft = solutions(write_raft(folder, changed(PLAIN, *edits)))
    inspection = run_and_inspect(TrialSettings(raft, folder / "test_it.py", test, 1, paper="fail"))
    return [finding.kind for finding in inspection.findings]


@pytest.mark.parametrize(
    ("test", "edits"),
    [
        ("TestRestarts2C", EXPIRING_ROLE),
        ("TestRestarts2C", UNSAVED_COPY),
        ("TestOldLeaderReturns2C", LATE_TERM),
        ("TestSilentLeader2C", SILENT_LEADER),
    ],
)
def test_correct_raft_is_not_accused(tmp_path, test, edits):
    assert findings(tmp_path, test, edits) == []


def test_mistake_that_every_reading_shows_is_found(tmp_path):
    forgets_vote = {"d.Decode(list[LogEntry])": "d.Decode(list[LogEntry])\n            self.votedFor = -1"}
    assert findings(tmp_path, "TestRestarts2C", EXPIRING_ROLE, forgets_vote)
