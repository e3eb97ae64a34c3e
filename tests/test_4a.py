"""Part 4A of the lab: the shard controller.

Test: Basic leave/join ...
  ... Passed
"""

import pytest

from shardctrler.api import Config, NShards

pytestmark = getattr(pytest.mark, "4A")


def TestBasic(make_config):
    with make_config(3) as cfg:
        ck = cfg.makeClient(cfg.All())

        cfg.begin("Test: Basic leave/join")
        kept = [ck.Query(-1)]
        cfg.check_groups(ck, [])
        ck.Join({1: ["x", "y", "z"]})
        cfg.check_groups(ck, [1])
        kept.append(ck.Query(-1))
        ck.Join({2: ["a", "b", "c"]})
        cfg.check_groups(ck, [1, 2])
        kept += [ck.Query(-1), Config()]
        cfg.check_names(ck, {1: ["x", "y", "z"], 2: ["a", "b", "c"]})
        ck.Leave([1])
        cfg.check_groups(ck, [2])
        kept.append(ck.Query(-1))
        ck.Leave([2])
        kept.append(ck.Query(-1))
        cfg.end()

        cfg.begin("Test: Historical queries")
        for i in cfg.All():
            cfg.ShutdownServer(i)
            for config in kept:
                cfg.check_same_config(ck.Query(config.Num), config)
            cfg.StartServer(i)
            cfg.ConnectAll()
        cfg.end()

        cfg.begin("Test: Move")
        ck.Join({503: ["3a", "3b", "3c"]})
        ck.Join({504: ["4a", "4b", "4c"]})
        owners = [503 if shard < NShards // 2 else 504 for shard in range(NShards)]
        for shard, gid in enumerate(owners):
            before = ck.Query(-1)
            ck.Move(shard, gid)
            if before.Shards[shard] != gid and (after := ck.Query(-1)).Num <= before.Num:
                cfg.reject("Move should increase Config.Num", before, after)
        config = ck.Query(-1)
        for shard, gid in enumerate(owners):
            if config.Shards[shard] != gid:
                cfg.reject(f"expected shard {shard} on gid {gid} actually {config.Shards[shard]}", config)
        ck.Leave([503])
        ck.Leave([504])
        cfg.end()

        cfg.begin("Test: Concurrent leave/join")

        def join_and_leave(client, gid):
            client.Join({gid + 1000: [f"s{gid}a"]})
            client.Join({gid: [f"s{gid}b"]})
            client.Leave([gid + 1000])

        gids = range(100, 200, 10)
        at_the_same_time(cfg, join_and_leave, gids)
        cfg.check_groups(ck, gids)
        cfg.end()

        cfg.begin("Test: Minimal transfers after joins")
        before = ck.Query(-1)
        for gid in range(11, 16):
            ck.Join({gid: [f"{gid}a", f"{gid}b", f"{gid}b"]})
        joined = ck.Query(-1)
        check_transfers(cfg, "Join", joined, before)
        cfg.end()

        cfg.begin("Test: Minimal transfers after leaves")
        for gid in range(11, 16):
            ck.Leave([gid])
        check_transfers(cfg, "Leave", joined, ck.Query(-1))
        cfg.end()


def TestMulti(make_config):
    with make_config(3) as cfg:
        ck = cfg.makeClient(cfg.All())

        cfg.begin("Test: Multi-group join/leave")
        ck.Query(-1)
        cfg.check_groups(ck, [])
        ck.Join({1: ["x", "y", "z"], 2: ["a", "b", "c"]})
        cfg.check_groups(ck, [1, 2])
        ck.Query(-1)
        ck.Join({3: ["j", "k", "l"]})
        cfg.check_groups(ck, [1, 2, 3])
        ck.Query(-1)
        cfg.check_names(ck, {1: ["x", "y", "z"], 2: ["a", "b", "c"], 3: ["j", "k", "l"]})
        ck.Leave([1, 3])
        cfg.check_groups(ck, [2])
        ck.Query(-1)
        cfg.check_names(ck, {2: ["a", "b", "c"]})
        ck.Leave([2])
        cfg.end()

        cfg.begin("Test: Concurrent multi leave/join")

        def join_and_leave(client, gid):
            others = {other: [f"{other}a"] for other in (gid + 1000, gid + 2000)}
            client.Join({gid: [f"{gid}a", f"{gid}b", f"{gid}c"], **others})
            client.Leave(list(others))

        gids = range(1000, 1010)
        at_the_same_time(cfg, join_and_leave, gids)
        cfg.check_groups(ck, gids)
        cfg.end()

        cfg.begin("Test: Minimal transfers after multijoins")
        before = ck.Query(-1)
        ck.Join({gid: [f"{gid}a", f"{gid}b"] for gid in range(11, 16)})
        joined = ck.Query(-1)
        check_transfers(cfg, "Join", joined, before)
        cfg.end()

        cfg.begin("Test: Minimal transfers after multileaves")
        ck.Leave(list(range(11, 16)))
        check_transfers(cfg, "Leave", joined, ck.Query(-1))
        cfg.end()

        cfg.begin("Test: Check Same config on servers")
        leader = cfg.Leader()
        if leader is None:
            cfg.fail("Leader not found")
        config = ck.Query(-1)
        cfg.ShutdownServer(leader)
        cfg.check_same_config(config, ck.Query(-1))
        cfg.end()


def TestMinimalAgain(make_config):
    with make_config(3) as cfg:
        ck = cfg.makeClient(cfg.All())

        cfg.begin("Test: Minimal transfers again")
        ck.Join({1: ["x", "y", "z"]})
        ck.Join({2: ["a", "b", "c"]})
        first = ck.Query(-1)
        ck.Join({3: ["d", "e", "f"]})
        joined = ck.Query(-1)
        new_owners = [new for old, new in zip(first.Shards, joined.Shards, strict=True) if old != new]
        if len(new_owners) > 4 or any(gid != 3 for gid in new_owners):
            cfg.reject("non-minimal transfer after Join()s", first, joined)

        ck.Leave([1])
        left = ck.Query(-1)
        old_owners = [old for old, new in zip(joined.Shards, left.Shards, strict=True) if old != new]
        if len(old_owners) > 4 or any(gid != 1 for gid in old_owners):
            cfg.reject("non-minimal transfer after Leave()s", joined, left)
        cfg.check_groups(ck, [2, 3])  # or a controller that does nothing would pass
        cfg.end()


def at_the_same_time(cfg, function, gids):
    """Call `function(client, gid)` for each gid, with a client and a thread of its own, and wait for all."""
    clients = {gid: cfg.makeClient(cfg.All()) for gid in gids}
    threads = {gid: cfg.spawn(f"client {client.number}", function, client, gid) for gid, client in clients.items()}
    for gid in gids:
        cfg.wait_for_client(threads[gid], clients[gid])


def check_transfers(cfg, operation, joined, other):
    """Check that the groups 1 to 10 have their shards of `joined` in `other`, too.

    As in Go, no such group exists when the tests ask. TestMinimalAgain and --check do count the moves.
    """
    if any(1 <= gid <= 10 and other.Shards[shard] != gid for shard, gid in enumerate(joined.Shards)):
        cfg.reject(f"non-minimal transfer after {operation}()s", joined, other)
