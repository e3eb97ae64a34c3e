"""Part 3A of the lab: a key/value service on Raft, without snapshots.

Test: one client (3A) ...
  ... Passed --  15.1  5  6489 1198
"""

import pytest

from kvraft.config import electionTimeout
from kvraft.workload import GenericTest, SpeedTest, checkClntAppends, element

pytestmark = getattr(pytest.mark, "3A")


def TestBasic3A(make_config):
    GenericTest(make_config, "3A", clients=1)


def TestSpeed3A(make_config):
    SpeedTest(make_config, "3A")


def TestConcurrent3A(make_config):
    GenericTest(make_config, "3A", clients=5)


def TestUnreliable3A(make_config):
    GenericTest(make_config, "3A", clients=5, unreliable=True)


def TestUnreliableOneKey3A(make_config):
    clients, appends = 5, 10
    with make_config(3, unreliable=True) as cfg:
        checker = cfg.makeClient(cfg.All())
        cfg.begin("Test: concurrent append to same key, unreliable (3A)")
        checker.Put("k", "")

        def append(client):
            for n in range(appends):
                client.Append("k", element(client.number, n))

        workers = [cfg.makeClient(cfg.All(), c) for c in range(clients)]
        threads = [cfg.spawn(f"client {client.number}", append, client) for client in workers]
        for thread, client in zip(threads, workers, strict=True):
            cfg.join(thread, client)

        value = checker.Get("k")
        for c in range(clients):
            checkClntAppends(cfg, c, value, appends)
        cfg.end()


def TestOnePartition3A(make_config):
    with make_config(5) as cfg:
        first = cfg.makeClient(cfg.All(), 0)
        first.Put("1", "13")

        cfg.begin("Test: progress in majority (3A)")
        majority, minority = cfg.make_partition()
        cfg.partition(majority, minority)
        a = cfg.makeClient(majority, 1)  # connected to the majority only
        b, c = cfg.makeClient(minority, 2), cfg.makeClient(minority, 3)
        a.Put("1", "14")
        a.check("1", "14")
        cfg.end()

        cfg.begin("Test: no progress in minority (3A)")
        put = cfg.spawn("Put in the minority", b.Put, "1", "15")
        get = cfg.spawn("Get in the minority", c.Get, "1")  # may return any of the values
        cfg.sleep(1)
        if not put.is_alive():
            cfg.fail("Put in minority completed", kind="served by a minority")
        if not get.is_alive():
            cfg.fail("Get in minority completed", kind="served by a minority")
        a.check("1", "14")
        a.Put("1", "16")
        a.check("1", "16")
        cfg.end()

        cfg.begin("Test: completion after heal (3A)")
        cfg.ConnectAll()
        cfg.ConnectClient(b, cfg.All())
        cfg.ConnectClient(c, cfg.All())
        cfg.sleep(electionTimeout)
        for thread, name in ((put, "Put"), (get, "Get")):
            cfg.wait_for(thread, 3)
            if thread.is_alive():
                cfg.fail(f"{name} did not complete", kind="no progress")
        first.check("1", "15")
        cfg.end()


def TestManyPartitionsOneClient3A(make_config):
    GenericTest(make_config, "3A", clients=1, partitions=True)


def TestManyPartitionsManyClients3A(make_config):
    GenericTest(make_config, "3A", clients=5, partitions=True)


def TestPersistOneClient3A(make_config):
    GenericTest(make_config, "3A", clients=1, crash=True)


def TestPersistConcurrent3A(make_config):
    GenericTest(make_config, "3A", clients=5, crash=True)


def TestPersistConcurrentUnreliable3A(make_config):
    GenericTest(make_config, "3A", clients=5, unreliable=True, crash=True)


def TestPersistPartition3A(make_config):
    GenericTest(make_config, "3A", clients=5, crash=True, partitions=True)


def TestPersistPartitionUnreliable3A(make_config):
    GenericTest(make_config, "3A", clients=5, unreliable=True, crash=True, partitions=True)


def TestPersistPartitionUnreliableLinearizable3A(make_config):
    GenericTest(
        make_config, "3A", clients=15, servers=7, unreliable=True, crash=True, partitions=True, random_keys=True
    )
