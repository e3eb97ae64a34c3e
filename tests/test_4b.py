"""Part 4B of the lab: the sharded key/value service, and its two challenges.

Test: static shards ...
  ... Passed

`Keys(cfg, ck, 10, 20)` Puts ten keys with 20 random characters each, and remembers the value that each must have.
"""

import pytest

from shardkv.api import key2shard
from shardkv.workload import Keys, Workers

pytestmark = getattr(pytest.mark, "4B")


def TestStaticShards(make_config):
    with make_config(3) as cfg:
        cfg.begin("Test: static shards ...")
        ck = cfg.makeClient()
        cfg.join(0)
        cfg.join(1)
        keys = Keys(cfg, ck, 10, 20)
        keys.check()

        cfg.ShutdownGroup(1)
        cfg.checklogs()
        if (count := keys.count_answers(cfg.makeClient)) != 5:
            cfg.fail(f"expected 5 completions with one shard dead; got {count}\n")

        cfg.StartGroup(1)
        keys.check()
        cfg.end()


def TestRejection5A(make_config):
    with make_config(3) as cfg:
        cfg.begin("Test: rejection of foreign keys ...")
        ck = cfg.makeClient()
        cfg.join(0)
        cfg.join(1)
        keys = Keys(cfg, ck, 10, 20)
        keys.check()

        # A second controller tells its clerks that group 0 owns all shards. The group must serve only its own five.
        other = cfg.add_controller("the second controller")
        cfg.make_controller_client(other).Join({cfg.groups[0].gid: cfg.groups[0].names})
        if (count := keys.count_answers(lambda: cfg.makeClient(other))) != 5:
            cfg.fail(f"expected 5 completions from a group that owns 5 shards; got {count}\n")
        cfg.end()


def TestJoinLeave(make_config):
    with make_config(3) as cfg:
        cfg.begin("Test: join then leave ...")
        ck = cfg.makeClient()
        cfg.join(0)
        keys = Keys(cfg, ck, 10, 5)
        keys.check()

        cfg.join(1)
        keys.extend(5)
        cfg.leave(0)
        keys.extend(5)

        cfg.sleep(1)  # for the transfers
        cfg.checklogs()
        cfg.ShutdownGroup(0)
        keys.check()
        cfg.end()


def TestSnapshot(make_config):
    with make_config(3, maxraftstate=1000) as cfg:
        cfg.begin("Test: snapshots, join, and leave ...")
        ck = cfg.makeClient()
        cfg.join(0)
        keys = Keys(cfg, ck, 30, 20)
        keys.check()

        cfg.join(1)
        cfg.join(2)
        cfg.leave(0)
        keys.extend(20)
        cfg.leave(1)
        cfg.join(0)
        keys.extend(20)
        cfg.sleep(1)
        keys.check()

        cfg.sleep(1)
        cfg.checklogs()
        restart_all_groups(cfg)
        keys.check()
        cfg.end()


def TestMissChange(make_config):
    with make_config(3, maxraftstate=1000) as cfg:
        cfg.begin("Test: servers miss configuration changes...")
        ck = cfg.makeClient()
        cfg.join(0)
        keys = Keys(cfg, ck, 10, 20)
        keys.check()

        cfg.join(1)
        for g in range(3):
            cfg.ShutdownServer(g, 0)
        cfg.join(2)
        cfg.leave(1)
        cfg.leave(0)
        keys.extend(20)
        cfg.join(1)
        keys.extend(20)
        for g in range(3):
            cfg.StartServer(g, 0)
        keys.extend(20)
        cfg.sleep(2)

        for g in range(3):
            cfg.ShutdownServer(g, 1)
        cfg.join(0)
        cfg.leave(2)
        keys.extend(20)
        for g in range(3):
            cfg.StartServer(g, 1)
        keys.check()
        cfg.end()


def TestConcurrent1(make_config):
    with make_config(3, maxraftstate=100) as cfg:
        cfg.begin("Test: concurrent puts and configuration changes...")
        ck = cfg.makeClient()
        cfg.join(0)
        keys = Keys(cfg, ck, 10, 5)
        writers = keys.start_writers(5, pause=0.01)

        cfg.sleep(0.15)
        cfg.join(1)
        cfg.sleep(0.5)
        cfg.join(2)
        cfg.sleep(0.5)
        cfg.leave(0)

        cfg.ShutdownGroup(0)
        cfg.sleep(0.1)
        cfg.ShutdownGroup(1)
        cfg.sleep(0.1)
        cfg.ShutdownGroup(2)
        cfg.leave(2)
        cfg.sleep(0.1)
        for g in range(3):
            cfg.StartGroup(g)

        cfg.sleep(0.1)
        cfg.join(0)
        cfg.leave(1)
        cfg.sleep(0.5)
        cfg.join(1)
        cfg.sleep(1)

        writers.stop()
        keys.check()
        cfg.end()


def TestConcurrent2(make_config):
    with make_config(3) as cfg:
        cfg.begin("Test: more concurrent puts and configuration changes...")
        ck = cfg.makeClient()
        cfg.join(1)
        cfg.join(0)
        cfg.join(2)
        keys = Keys(cfg, ck, 10, 1)
        writers = keys.start_writers(1, pause=0.05, clients=[cfg.makeClient() for _ in range(10)])

        cfg.leave(0)
        cfg.leave(2)
        cfg.sleep(3)
        cfg.join(0)
        cfg.join(2)
        cfg.leave(1)
        cfg.sleep(3)
        cfg.join(1)
        cfg.leave(0)
        cfg.leave(2)
        cfg.sleep(3)

        cfg.ShutdownGroup(1)
        cfg.ShutdownGroup(2)
        cfg.sleep(1)
        cfg.StartGroup(1)
        cfg.StartGroup(2)
        cfg.sleep(2)

        writers.stop()
        keys.check()
        cfg.end()


def TestConcurrent3(make_config):
    with make_config(3, maxraftstate=300) as cfg:
        cfg.begin("Test: concurrent configuration change and restart...")
        ck = cfg.makeClient()
        cfg.join(0)
        keys = Keys(cfg, ck, 10, 1)
        writers = keys.start_writers(1, clients=[cfg.makeClient() for _ in range(10)])

        begun = cfg.seconds()
        while cfg.seconds() - begun < 12:
            cfg.join(2)
            cfg.join(1)
            cfg.sleep(cfg.rng.randrange(900) / 1000)
            restart_all_groups(cfg)
            cfg.sleep(cfg.rng.randrange(900) / 1000)
            cfg.leave(1)
            cfg.leave(2)
            cfg.sleep(cfg.rng.randrange(900) / 1000)
        cfg.sleep(2)

        writers.stop()
        keys.check()
        cfg.end()


def TestUnreliable1(make_config):
    with make_config(3, unreliable=True, maxraftstate=100) as cfg:
        cfg.begin("Test: unreliable 1...")
        ck = cfg.makeClient()
        cfg.join(0)
        keys = Keys(cfg, ck, 10, 5)

        cfg.join(1)
        cfg.join(2)
        cfg.leave(0)
        keys.extend(5)
        keys.extend(5)

        cfg.join(0)
        cfg.leave(1)
        keys.check()
        keys.check()
        cfg.end()


def TestUnreliable2(make_config):
    with make_config(3, unreliable=True, maxraftstate=100) as cfg:
        cfg.begin("Test: unreliable 2...")
        ck = cfg.makeClient()
        cfg.join(0)
        keys = Keys(cfg, ck, 10, 5)
        change_groups_and_stop(cfg, keys.start_writers(5))
        keys.check()
        cfg.end()


def TestUnreliable3(make_config):
    with make_config(3, unreliable=True, maxraftstate=100) as cfg:
        cfg.begin("Test: unreliable 3...")
        ck = cfg.makeClient()
        cfg.join(0)
        Keys(cfg, ck, 10, 5)

        def use_random_key(client, number):
            key, value = str(cfg.rng.randrange(10)), cfg.randstring(5)
            if cfg.rng.random() < 0.5:
                client.Append(key, value)
            elif cfg.rng.random() < 0.1:
                client.Put(key, value)
            else:
                client.Get(key)

        change_groups_and_stop(cfg, Workers(cfg, 10, use_random_key, cfg.makeClient))
        cfg.check_history()
        cfg.end()


def TestChallenge1Delete(make_config):
    with make_config(3, maxraftstate=1) as cfg:
        cfg.begin("Test: shard deletion (challenge 1) ...")
        ck = cfg.makeClient()
        cfg.join(0)
        keys = Keys(cfg, ck, 30, 1000)
        few = ["0", "1", "2"]
        keys.check(few)

        for _ in range(2):
            cfg.join(1)
            cfg.leave(0)
            cfg.join(2)
            cfg.sleep(3)
            keys.check(few)
            cfg.leave(1)
            cfg.join(0)
            cfg.leave(2)
            cfg.sleep(3)
            keys.check(few)
        cfg.join(1)
        cfg.join(2)
        for _ in range(3):
            cfg.sleep(1)
            keys.check(few)

        # Three servers each have 27 values once, 3 values twice (as answers to Gets), and 6000 bytes to spare.
        limit = 3 * (27 * 1000 + 2 * 3 * 1000 + 6000)
        if (total := cfg.saved_bytes()) > limit:
            cfg.fail(f"snapshot + persisted Raft state are too big: {total} > {limit}\n", kind="snapshot too large")
        keys.check()
        cfg.end()


def TestChallenge2Unaffected(make_config):
    with make_config(3, unreliable=True, maxraftstate=100) as cfg:
        cfg.begin("Test: unaffected shard access (challenge 2) ...")
        ck = cfg.makeClient()
        cfg.join(0)
        values = {str(i): "100" for i in range(10)}
        for key, value in values.items():
            ck.Put(key, value)

        cfg.join(1)
        owned = shards_of(cfg, 1)
        cfg.sleep(1)
        for key in values:
            if int(key) in owned:  # as in Go: the key's number, and not its shard
                values[key] = "101"
                ck.Put(key, "101")

        # Group 1 now waits for ever for the shards of group 0, and must go on serving its own.
        cfg.ShutdownGroup(0)
        cfg.leave(0)
        cfg.sleep(1)
        use_shards(ck, values, owned, "-1")
        cfg.end()


def TestChallenge2Partial(make_config):
    with make_config(3, unreliable=True, maxraftstate=100) as cfg:
        cfg.begin("Test: partial migration shard access (challenge 2) ...")
        ck = cfg.makeClient()
        cfg.joinm([0, 1, 2])
        cfg.sleep(1)
        values = {str(i): "100" for i in range(10)}
        for key, value in values.items():
            ck.Put(key, value)
        owned = shards_of(cfg, 2)

        # Group 1 gets the shards of group 2, and must serve them although those of group 0 never come.
        cfg.ShutdownGroup(0)
        cfg.leavem([0, 2])
        cfg.sleep(1)
        use_shards(ck, values, owned, "-2")
        cfg.end()


def restart_all_groups(cfg):
    for g in range(3):
        cfg.ShutdownGroup(g)
    for g in range(3):
        cfg.StartGroup(g)


def change_groups_and_stop(cfg, workers):
    cfg.sleep(0.15)
    cfg.join(1)
    cfg.sleep(0.5)
    cfg.join(2)
    cfg.sleep(0.5)
    cfg.leave(0)
    cfg.sleep(0.5)
    cfg.leave(1)
    cfg.sleep(0.5)
    cfg.join(1)
    cfg.join(0)
    cfg.sleep(2)

    workers.done.set()
    cfg.setunreliable(False)
    workers.stop()


def shards_of(cfg, g):
    """Return the shards of group g in the newest configuration."""
    return [shard for shard, gid in enumerate(cfg.mck.Query(-1).Shards) if gid == cfg.groups[g].gid]


def use_shards(ck, values, shards, suffix):
    """Read, write and read again each key in one of these shards."""
    for key, value in values.items():
        if key2shard(key) in shards:
            ck.check(key, value)
            ck.Put(key, value + suffix)
            ck.check(key, value + suffix)
