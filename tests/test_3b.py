"""Part 3B of the lab: the key/value service with snapshots.

Test: InstallSnapshot RPC (3B) ...
  ... Passed --   4.0  3   289   63
"""

import pytest

from kvraft.config import electionTimeout
from kvraft.workload import GenericTest, SpeedTest

pytestmark = getattr(pytest.mark, "3B")

MAXRAFTSTATE = 1000  # bytes


def TestSnapshotRPC3B(make_config):
    with make_config(3, maxraftstate=MAXRAFTSTATE) as cfg:
        first = cfg.makeClient(cfg.All())
        cfg.begin("Test: InstallSnapshot RPC (3B)")
        first.Put("a", "A")
        first.check("a", "A")

        # server 2 misses so much that it needs a snapshot
        cfg.partition([0, 1], [2])
        client = cfg.makeClient([0, 1])
        for i in range(50):
            client.Put(str(i), str(i))
        cfg.sleep(electionTimeout)
        client.Put("b", "B")
        cfg.check_log_size()

        # now server 2 is needed for a majority
        cfg.partition([0, 2], [1])
        client = cfg.makeClient([0, 2])
        client.Put("c", "C")
        client.Put("d", "D")
        for key, value in {"a": "A", "b": "B", "1": "1", "49": "49"}.items():
            client.check(key, value)

        cfg.partition([0, 1, 2], [])
        first.Put("e", "E")
        for key, value in {"c": "C", "e": "E", "1": "1"}.items():
            first.check(key, value)
        cfg.end()


def TestSnapshotSize3B(make_config):
    """The snapshot has about the size of the data."""
    limit = 500
    with make_config(3, maxraftstate=MAXRAFTSTATE) as cfg:
        client = cfg.makeClient(cfg.All())
        cfg.begin("Test: snapshot size is reasonable (3B)")
        for _ in range(200):
            client.Put("x", "0")
            client.check("x", "0")
            client.Put("x", "1")
            client.check("x", "1")
        cfg.check_log_size()
        if (size := cfg.SnapshotSize()) > limit:
            cfg.fail(f"snapshot too large ({size} > {limit})", kind="snapshot too large")
        cfg.end()


def TestSpeed3B(make_config):
    SpeedTest(make_config, "3B", maxraftstate=MAXRAFTSTATE)


def TestSnapshotRecover3B(make_config):
    GenericTest(make_config, "3B", clients=1, crash=True, maxraftstate=MAXRAFTSTATE)


def TestSnapshotRecoverManyClients3B(make_config):
    GenericTest(make_config, "3B", clients=20, crash=True, maxraftstate=MAXRAFTSTATE)


def TestSnapshotUnreliable3B(make_config):
    GenericTest(make_config, "3B", clients=5, unreliable=True, maxraftstate=MAXRAFTSTATE)


def TestSnapshotUnreliableRecover3B(make_config):
    GenericTest(make_config, "3B", clients=5, unreliable=True, crash=True, maxraftstate=MAXRAFTSTATE)


def TestSnapshotUnreliableRecoverConcurrentPartition3B(make_config):
    GenericTest(make_config, "3B", clients=5, unreliable=True, crash=True, partitions=True, maxraftstate=MAXRAFTSTATE)


def TestSnapshotUnreliableRecoverConcurrentPartitionLinearizable3B(make_config):
    GenericTest(
        make_config,
        "3B",
        clients=15,
        servers=7,
        unreliable=True,
        crash=True,
        partitions=True,
        maxraftstate=MAXRAFTSTATE,
        random_keys=True,
    )
