"""Lab 2, part 2A: leader election and heartbeats.

These are the lab's own tests. `cfg` is a raft.config.Config, a cluster of the student's Rafts. Its methods raise
LabFailure if the Rafts behave incorrectly.
"""

import pytest

from raft.config import RaftElectionTimeout

pytestmark = getattr(pytest.mark, "2A")  # for `pytest -m 2A`; `pytest.mark.2A` would be a syntax error


def TestInitialElection2A(make_config):
    with make_config(3) as cfg:
        cfg.begin("Test (2A): initial election")

        # is a leader elected?
        cfg.checkOneLeader()

        # wait until the followers have learned of the election; then all servers must be in the same term
        cfg.sleep(0.05)
        term1 = cfg.checkTerms()
        if term1 < 1:
            cfg.fail(f"term is {term1}, but should be at least 1")

        # the leader and the term must not change while nothing fails
        cfg.sleep(2 * RaftElectionTimeout)
        term2 = cfg.checkTerms()
        if term1 != term2:
            cfg.print("warning: term changed even though there were no failures")

        # there must still be a leader
        cfg.checkOneLeader()

        cfg.end()


def TestReElection2A(make_config):
    servers = 3
    with make_config(servers) as cfg:
        cfg.begin("Test (2A): election after network failure")

        leader1 = cfg.checkOneLeader()

        # the leader is disconnected: the other servers elect a new one
        cfg.disconnect(leader1)
        cfg.checkOneLeader()

        # the old leader is connected again: it must become a follower of the new one
        cfg.connect(leader1)
        leader2 = cfg.checkOneLeader()

        # without a majority, no server may be elected
        cfg.disconnect(leader2)
        cfg.disconnect((leader2 + 1) % servers)
        cfg.sleep(2 * RaftElectionTimeout)
        cfg.checkNoLeader()

        # two servers are a majority again, and elect a leader
        cfg.connect((leader2 + 1) % servers)
        cfg.checkOneLeader()

        # the last server is connected again, and there must still be one leader
        cfg.connect(leader2)
        cfg.checkOneLeader()

        cfg.end()


def TestManyElections2A(make_config):
    servers = 7
    with make_config(servers) as cfg:
        cfg.begin("Test (2A): multiple elections")

        cfg.checkOneLeader()

        for _ in range(9):
            # disconnect three random servers; a server can be chosen twice
            cut = [cfg.rng.randrange(servers) for _ in range(3)]
            for i in cut:
                cfg.disconnect(i)

            # the others have a leader, or elect a new one
            cfg.checkOneLeader()

            for i in cut:
                cfg.connect(i)

        cfg.checkOneLeader()

        cfg.end()
