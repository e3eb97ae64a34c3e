"""applyCh is found by the way that its object takes, and not by a name."""

import pytest

from labrun.labs.raft.apply_channel import lines_that_use_channel
from labwatch.source import Source

RAFT = """
class Raft:
    def __init__(self, me, {parameter}):
        self.me, self.out = me, {parameter}
        self.apply_signal = Queue()

    def commit(self):
        self.apply_signal.put(True)

    def deliver(self):
        self.out.put(self.next_message())


def Make(peers, me, persister, channel):
    return Raft(me, {argument})
"""

SERVICE = """
class Server:
    def __init__(self, servers, me, persister):
        self.applied, self.inbox = Queue(), ApplyCh()
        self.rf = Make(servers, me, persister, self.inbox)

    def wait(self):
        return self.applied.get()

    def read(self):
        return self.inbox.get()
"""


def functions_that_use(method, text, tmp_path):
    (tmp_path / "solution.py").write_text(text)
    return [line.function for line in lines_that_use_channel(method, Source([tmp_path / "solution.py"]))]


@pytest.mark.parametrize("argument", ["channel", "service=channel"])
def test_raft_puts_on_the_object_that_make_has_got(tmp_path, argument):
    assert functions_that_use("put", RAFT.format(parameter="service", argument=argument), tmp_path) == ["deliver"]


def test_service_gets_from_the_object_that_it_has_passed_to_make(tmp_path):
    assert functions_that_use("get", SERVICE, tmp_path) == ["read"]
