"""Tests of the slips that the source alone shows: each kind is found, and code with a purpose is not."""

import textwrap

import pytest

from labrun import HOME
from labwatch.detectors import SLIPS
from labwatch.detectors.slips import late_binding
from labwatch.findings.evidence import Evidence
from labwatch.findings.examined_model import PlainModel
from labwatch.source import Source
from support.fakes.trial import FakeTrial
from support.paths import SOLUTIONS
from tools.correct_rafts import plain_raft

pytestmark = pytest.mark.quick

SERVER = """
class Server:
    def __init__(self):
        self.term = 0

    def spawn(self, function, *args):
        Thread(target=function, args=args).start()

    def send(self, peer):
        return self.peers[peer].Call("Server.Hello", 1, 2)

    def sender(self, peer):
        return lambda: self.send(peer)

    def Hello(self, args, reply):
"""

SLIPPED = {
    "self.term == 1": "statement without effect",
    "self.term + 1": "statement without effect",
    "self.send": "statement without effect",
    "Thread(target=self.send).start": "statement without effect",
    "term = args.Term": "unused local",
    "term = self.term + 1": "unused local",
    "peers = args": "unused local",
    "term = -1": "unused local",
    "term = -1\nreturn True": "unused local",
    "if args:\n  term = -1\nreturn 0, True": "unused local",
    "for peer in args:\n  reply = Reply()\n  self.spawn(lambda peer=peer: self.send(peer, reply))": "late binding",
    "for peer in args: Thread(target=lambda: self.send(peer)).start()": "late binding",
    "for peer in args: self.spawn(lambda: self.send(peer))": "late binding",
    "for n in args:\n  peer = n + 1\n  def go(): self.send(peer)\n  self.pool.submit(go)": "late binding",
    "[Thread(target=lambda: self.send(peer)).start() for peer in args]": "late binding",
    "self.jobs = [lambda: self.send(peer) for peer in args]": "late binding",
    "Thread(target=self.send(1)).start()": "called target",
    "Timer(1, self.send(1)).start()": "called target",
    "self.spawn(self.send(1))": "called target",
    "Thread(target=self.send)": "unstarted thread",
    "Thread(target=self.send).run()": "unstarted thread",
    "thread = Thread(target=self.send)\nthread.daemon = True": "unstarted thread",
    "self.timer = Timer(1, self.send)\nself.timer.cancel()": "unstarted thread",
}

INTENDED = [
    "try:\n  self.votes\nexcept AttributeError:\n  pass",
    "self.table[args]",
    "class Cache:\n  @property\n  def rows(self): return 1\nself.cache.rows",
    "args and self.send(1)",
    "match self.term:\n  case 1:\n    pass",
    "term = args.Term\nreply.Term = term",
    "term, leads = self.send(1)",
    "unused = self.send(1)",
    "term = self.term",
    "term = -1\nreturn self.term, False",
    "for peer in args:\n  def start(peer): self.spawn(lambda: self.send(peer))\n  start(peer)",
    "for peer in args: (lambda peer: self.spawn(lambda: self.send(peer)))(peer)",
    "peers = len(self.peers)",
    "send = self.send(1)",
    "class Timer: pass\nself.timer = Timer(1, 2)\nself.timer.reset()",
    "for peer in args:\n  term = self.term\n  self.spawn(lambda peer=peer: self.send(peer, term))",
    "for peer in args: Thread(target=lambda peer=peer: self.send(peer)).start()",
    "for peer in args: min(args, key=lambda each: each - peer)",
    "for peer in args:\n  thread = Thread(target=lambda: self.send(peer))\n  thread.start()\n  thread.join()",
    "for peer in args:\n  def go():\n    reply = 1\n    self.send(reply)\n  self.spawn(go)",
    "Thread(target=self.sender(1)).start()",
    "Thread(target=partial(self.send, 1)).start()",
    "thread = Thread(target=self.send)\nself.threads.append(thread)",
    "self.timer = Timer(1, self.send)\nself.timer.start()",
    "return Thread(target=self.send)",
]


def slips_in(*files):
    trial = PlainModel(Evidence(FakeTrial().journal, Source(files)))
    return [finding for detector in (late_binding, *SLIPS) for finding in detector(trial)]


def kinds_in(body, folder):
    (folder / "server.py").write_text(SERVER + textwrap.indent(body, " " * 8))
    return [finding.kind for finding in slips_in(folder / "server.py")]


@pytest.mark.parametrize("body", SLIPPED)
def test_slip_is_found(body, tmp_path):
    assert kinds_in(body, tmp_path) == [SLIPPED[body]]


@pytest.mark.parametrize("body", INTENDED)
def test_code_with_a_purpose_is_no_slip(body, tmp_path):
    assert kinds_in(body, tmp_path) == []


def test_no_correct_solution_has_a_slip():
    folders = [SOLUTIONS / name for name in ("right", "styles", "service_styles", "shard_styles")]
    files = [file for folder in folders for file in folder.glob("*.py")]
    services = [
        *(HOME / name for name in ("kvraft", "shardctrler", "shardkv")),
        *(SOLUTIONS / "plain_shards").iterdir(),
    ]
    solutions = [[file] for file in (*files, HOME / "raft/raft.py", HOME / "raft/skeleton.py", plain_raft.__file__)]
    solutions += [[folder / "server.py", folder / "client.py"] for folder in services if folder.name != "__pycache__"]
    assert [finding.observation for solution in solutions for finding in slips_in(*solution)] == []
