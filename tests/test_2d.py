"""Lab 2, part 2D: snapshots replace old log entries.

These are the lab's own tests. `cfg` is a raft.config.Config, a cluster of the student's Rafts. Its methods raise
LabFailure if the Rafts behave incorrectly. Its services make a snapshot at every tenth index.

A correct Raft prints nearly this. The numbers of RPCs and bytes depend on how it sends its messages.

    Test (2D): snapshots basic ...
      ... Passed --   5.0  3  151   23091  218
    Test (2D): install snapshots (disconnect) ...
      ... Passed --  41.9  3  881  147796  312
    Test (2D): install snapshots (disconnect+unreliable) ...
      ... Passed --  52.2  3 1077  200803  325
    Test (2D): install snapshots (crash) ...
      ... Passed --  31.8  3  599  135304  330
    Test (2D): install snapshots (unreliable+crash) ...
      ... Passed --  39.3  3  703  169345  349
    Test (2D): crash and restart all servers ...
      ... Passed --   9.5  3  219   19714   49
    Test (2D): snapshot initialization after crash ...
      ... Passed --   3.3  3   68    6104   14
"""

import pytest

from raft.config import SnapShotInterval

pytestmark = getattr(pytest.mark, "2D")

MAX_LOG_SIZE = 2000  # the maximum size of the saved Raft state in bytes; a trimmed log is much smaller


def TestSnapshotBasic2D(make_config):
    snapcommon(make_config, "Test (2D): snapshots basic")


def TestSnapshotInstall2D(make_config):
    snapcommon(make_config, "Test (2D): install snapshots (disconnect)", disconnect=True)


def TestSnapshotInstallUnreliable2D(make_config):
    banner = "Test (2D): install snapshots (disconnect+unreliable)"
    snapcommon(make_config, banner, disconnect=True, unreliable=True)


def TestSnapshotInstallCrash2D(make_config):
    snapcommon(make_config, "Test (2D): install snapshots (crash)", crash=True)


def TestSnapshotInstallUnCrash2D(make_config):
    banner = "Test (2D): install snapshots (unreliable+crash)"
    snapcommon(make_config, banner, crash=True, unreliable=True)


def snapcommon(make_config, banner, *, disconnect=False, unreliable=False, crash=False):
    """Logs must stay small, and a server that was away for long must get a snapshot."""
    servers = 3
    with make_config(servers, unreliable=unreliable, snapshot=True) as cfg:
        cfg.begin(banner)

        cfg.one(randomCommand(cfg), servers, retry=True)
        leader = cfg.checkOneLeader()

        for i in range(30):
            # the victim is usually a follower, and sometimes the leader
            victim, sender = (leader + 1) % servers, leader
            if i % 3 == 1:
                victim, sender = sender, victim

            if disconnect:
                cfg.disconnect(victim)
                cfg.one(randomCommand(cfg), servers - 1, retry=True)
            if crash:
                cfg.crash1(victim)
                cfg.one(randomCommand(cfg), servers - 1, retry=True)

            # submit some commands, perhaps enough for a snapshot
            for _ in range(someCommands(cfg)):
                cfg.rafts[sender].Start(randomCommand(cfg))

            if disconnect or crash:
                cfg.one(randomCommand(cfg), servers - 1, retry=True)
            else:
                # all servers have all commands, so none needs a snapshot from the leader
                cfg.one(randomCommand(cfg), servers, retry=True)

            size = cfg.LogSize()
            if size >= MAX_LOG_SIZE:
                cfg.fail("Log size too large", f"{size} bytes", kind="log too large")

            # the victim returns, and may need a snapshot
            if disconnect:
                cfg.connect(victim)
                cfg.one(randomCommand(cfg), servers, retry=True)
                leader = cfg.checkOneLeader()
            if crash:
                cfg.start1(victim)
                cfg.connect(victim)
                cfg.one(randomCommand(cfg), servers, retry=True)
                leader = cfg.checkOneLeader()

        cfg.end()


def TestSnapshotAllCrash2D(make_config):
    servers = 3
    with make_config(servers, snapshot=True) as cfg:
        cfg.begin("Test (2D): crash and restart all servers")

        cfg.one(randomCommand(cfg), servers, retry=True)

        for _ in range(5):
            # submit some commands, perhaps enough for a snapshot
            for _ in range(someCommands(cfg)):
                cfg.one(randomCommand(cfg), servers, retry=True)
            index1 = cfg.one(randomCommand(cfg), servers, retry=True)

            restartAll(cfg)

            # new commands follow the old ones
            index2 = cfg.one(randomCommand(cfg), servers, retry=True)
            if index2 < index1 + 1:
                cfg.fail(f"index decreased from {index1} to {index2}")

        cfg.end()


def TestSnapshotInit2D(make_config):
    """A server that restarts must not save an empty snapshot over the one it has.

    The lab has this test since 2023. It is stricter than the tests of 2022: TestSnapshotAllCrash2D finds that mistake
    in a quarter of its runs.
    """
    servers = 3
    with make_config(servers, snapshot=True) as cfg:
        cfg.begin("Test (2D): snapshot initialization after crash")
        cfg.one(randomCommand(cfg), servers, retry=True)

        # submit enough commands for a snapshot
        for _ in range(SnapShotInterval + 1):
            cfg.one(randomCommand(cfg), servers, retry=True)

        restartAll(cfg)

        # one command, so that every server saves its state
        cfg.one(randomCommand(cfg), servers, retry=True)

        restartAll(cfg)

        # the servers must still have all commands
        cfg.one(randomCommand(cfg), servers, retry=True)

        cfg.end()


def restartAll(cfg):
    """Crash and restart all servers."""
    for i in range(cfg.n):
        cfg.crash1(i)
    for i in range(cfg.n):
        cfg.start1(i)
        cfg.connect(i)


def someCommands(cfg):
    """Return a random number of commands, from 5 to 14."""
    return SnapShotInterval // 2 + cfg.rng.randrange(SnapShotInterval)


def randomCommand(cfg):
    return cfg.rng.randrange(2**63)
