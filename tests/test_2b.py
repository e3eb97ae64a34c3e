"""Lab 2, part 2B: agreement on a log of commands.

These are the lab's own tests. `cfg` is a raft.config.Config, a cluster of the student's Rafts. Its methods raise
LabFailure if the Rafts behave incorrectly.

A correct Raft prints nearly this. The numbers of RPCs and bytes depend on how it sends its messages.

    Test (2B): basic agreement ...
      ... Passed --   0.9  3   16    1220    3
    Test (2B): RPC byte count ...
      ... Passed --   1.8  3   48  104232   11
    Test (2B): test progressive failure of followers ...
      ... Passed --   4.9  3   96    7640    3
    Test (2B): test failure of leaders ...
      ... Passed --   5.3  3  153   11262    3
    Test (2B): agreement after follower reconnects ...
      ... Passed --   4.4  3   77    6154    7
    Test (2B): no agreement if too many followers disconnect ...
      ... Passed --   3.7  5  153   10982    3
    Test (2B): concurrent Start()s ...
      ... Passed --   1.2  3   21    1166    6
    Test (2B): rejoin of partitioned leader ...
      ... Passed --   4.7  3  120    9338    4
    Test (2B): leader backs up quickly over incorrect follower logs ...
      ... Passed --  20.1  5 1477  939876  102
    Test (2B): RPC counts aren't too high ...
      ... Passed --   2.6  3   41    3018   12
"""

import string
import threading

import pytest

from raft.config import RaftElectionTimeout

pytestmark = getattr(pytest.mark, "2B")


def TestBasicAgree2B(make_config):
    servers = 3
    with make_config(servers) as cfg:
        cfg.begin("Test (2B): basic agreement")

        for index in range(1, 4):
            # no command may be applied before one was submitted
            count, _ = cfg.nCommitted(index)
            if count > 0:
                cfg.fail("some have committed before Start()")

            # the commands must get the indices 1, 2 and 3
            got = cfg.one(index * 100, servers, retry=False)
            if got != index:
                cfg.fail(f"got index {got} but expected {index}")

        cfg.end()


def TestRPCBytes2B(make_config):
    """A leader must send each command to each peer only once."""
    servers = 3
    with make_config(servers) as cfg:
        cfg.begin("Test (2B): RPC byte count")

        cfg.one(99, servers, retry=False)
        bytes_before = cfg.bytesTotal()

        # ten large commands
        sent = 0
        for index in range(2, 12):
            cmd = randomString(cfg, 5000)
            got = cfg.one(cmd, servers, retry=False)
            if got != index:
                cfg.fail(f"got index {got} but expected {index}")
            sent += len(cmd)

        # two followers need each command; the rest is for heartbeats and other small messages
        got = cfg.bytesTotal() - bytes_before
        expected = servers * sent
        if got > expected + 50000:
            cfg.fail(f"too many RPC bytes; got {got}, expected {expected}", kind="RPC bytes")

        cfg.end()


def TestFollowerFailure2B(make_config):
    """The lab of 2022 contains this test without running it. Since 2023 it runs."""
    servers = 3
    with make_config(servers) as cfg:
        cfg.begin("Test (2B): test progressive failure of followers")

        cfg.one(101, servers, retry=False)

        # one follower is disconnected
        leader1 = cfg.checkOneLeader()
        cfg.disconnect((leader1 + 1) % servers)

        # the leader and the other follower must still reach agreement
        cfg.one(102, servers - 1, retry=False)
        cfg.sleep(RaftElectionTimeout)
        cfg.one(103, servers - 1, retry=False)

        # the other follower is disconnected, too
        leader2 = cfg.checkOneLeader()
        cfg.disconnect((leader2 + 1) % servers)
        cfg.disconnect((leader2 + 2) % servers)

        # the leader alone accepts a command
        index, _, ok = cfg.rafts[leader2].Start(104)
        if not ok:
            cfg.fail("leader rejected Start()")
        if index != 4:
            cfg.fail(f"expected index 4, got {index}")

        # but must not commit it
        cfg.sleep(2 * RaftElectionTimeout)
        count, _ = cfg.nCommitted(index)
        if count > 0:
            cfg.fail(f"{count} committed but no majority", kind="wrong result")

        cfg.end()


def TestLeaderFailure2B(make_config):
    """The lab of 2022 contains this test without running it. Since 2023 it runs."""
    servers = 3
    with make_config(servers) as cfg:
        cfg.begin("Test (2B): test failure of leaders")

        cfg.one(101, servers, retry=False)

        # the first leader is disconnected
        leader1 = cfg.checkOneLeader()
        cfg.disconnect(leader1)

        # the other servers elect a new leader, and reach agreement
        cfg.one(102, servers - 1, retry=False)
        cfg.sleep(RaftElectionTimeout)
        cfg.one(103, servers - 1, retry=False)

        # the new leader is disconnected, too
        leader2 = cfg.checkOneLeader()
        cfg.disconnect(leader2)

        # submit a command to all servers
        for i in range(servers):
            cfg.rafts[i].Start(104)

        # no server may commit it
        cfg.sleep(2 * RaftElectionTimeout)
        count, _ = cfg.nCommitted(4)
        if count > 0:
            cfg.fail(f"{count} committed but no majority", kind="wrong result")

        cfg.end()


def TestFailAgree2B(make_config):
    servers = 3
    with make_config(servers) as cfg:
        cfg.begin("Test (2B): agreement after follower reconnects")

        cfg.one(101, servers, retry=False)

        # a follower is disconnected
        leader = cfg.checkOneLeader()
        cfg.disconnect((leader + 1) % servers)

        # the leader and the other follower reach agreement
        cfg.one(102, servers - 1, retry=False)
        cfg.one(103, servers - 1, retry=False)
        cfg.sleep(RaftElectionTimeout)
        cfg.one(104, servers - 1, retry=False)
        cfg.one(105, servers - 1, retry=False)

        # the follower is connected again
        cfg.connect((leader + 1) % servers)

        # all servers must agree on the old commands and on new ones
        cfg.one(106, servers, retry=True)
        cfg.sleep(RaftElectionTimeout)
        cfg.one(107, servers, retry=True)

        cfg.end()


def TestFailNoAgree2B(make_config):
    servers = 5
    with make_config(servers) as cfg:
        cfg.begin("Test (2B): no agreement if too many followers disconnect")

        cfg.one(10, servers, retry=False)

        # three of the four followers are disconnected
        leader = cfg.checkOneLeader()
        cut = [(leader + 1) % servers, (leader + 2) % servers, (leader + 3) % servers]
        for i in cut:
            cfg.disconnect(i)

        # the leader accepts a command
        index, _, ok = cfg.rafts[leader].Start(20)
        if not ok:
            cfg.fail("leader rejected Start()")
        if index != 2:
            cfg.fail(f"expected index 2, got {index}")

        # but must not commit it
        cfg.sleep(2 * RaftElectionTimeout)
        count, _ = cfg.nCommitted(index)
        if count > 0:
            cfg.fail(f"{count} committed but no majority", kind="wrong result")

        # the followers are connected again
        for i in cut:
            cfg.connect(i)

        # they may have elected a leader without the command at index 2
        leader2 = cfg.checkOneLeader()
        index2, _, ok = cfg.rafts[leader2].Start(30)
        if not ok:
            cfg.fail("leader2 rejected Start()")
        if index2 < 2 or index2 > 3:
            cfg.fail(f"unexpected index {index2}")

        cfg.one(1000, servers, retry=True)

        cfg.end()


def TestConcurrentStarts2B(make_config):
    with make_config(3) as cfg:
        cfg.begin("Test (2B): concurrent Start()s")

        for attempt in range(5):
            if attempt > 0:
                cfg.sleep(3)  # until the cluster is stable
            if startFiveAtOnce(cfg):
                break
        else:
            cfg.fail("term changed too often")

        cfg.end()


def startFiveAtOnce(cfg):
    """Submit five commands at the same time. None may be lost. Return False if the term has changed meanwhile."""
    leader = cfg.checkOneLeader()
    _, term, ok = cfg.rafts[leader].Start(1)
    if not ok:
        return False

    indices = []

    def client(number):
        index, its_term, ok = cfg.rafts[leader].Start(100 + number)
        if ok and its_term == term:
            indices.append(index)

    clients = [threading.Thread(target=client, args=(number,), daemon=True) for number in range(5)]
    for thread in clients:
        thread.start()
    for thread in clients:
        thread.join()

    if any(cfg.GetState(i)[0] != term for i in range(cfg.n)):
        return False

    cmds = []
    for index in indices:
        cmd = cfg.wait(index, cfg.n, term)
        if type(cmd) is not int:
            cfg.fail(f"value {cmd} is not an int")
        if cmd == -1:
            return False  # a new term: the commands may never be committed
        cmds.append(cmd)
    for number in range(5):
        if 100 + number not in cmds:
            cfg.fail(f"cmd {100 + number} missing in {goList(cmds)}")
    return True


def TestRejoin2B(make_config):
    servers = 3
    with make_config(servers) as cfg:
        cfg.begin("Test (2B): rejoin of partitioned leader")

        cfg.one(101, servers, retry=True)

        # the leader is disconnected
        leader1 = cfg.checkOneLeader()
        cfg.disconnect(leader1)

        # it accepts commands that it cannot commit
        cfg.rafts[leader1].Start(102)
        cfg.rafts[leader1].Start(103)
        cfg.rafts[leader1].Start(104)

        # a new leader commits another one at index 2
        cfg.one(103, 2, retry=True)

        # the new leader is disconnected, and the old one is connected again
        leader2 = cfg.checkOneLeader()
        cfg.disconnect(leader2)
        cfg.connect(leader1)
        cfg.one(104, 2, retry=True)

        # all servers are connected again
        cfg.connect(leader2)
        cfg.one(105, servers, retry=True)

        cfg.end()


def TestBackup2B(make_config):
    servers = 5
    with make_config(servers) as cfg:
        cfg.begin("Test (2B): leader backs up quickly over incorrect follower logs")

        cfg.one(randomCommand(cfg), servers, retry=True)

        # a partition contains only the leader and one follower
        leader1 = cfg.checkOneLeader()
        pair = [leader1, (leader1 + 1) % servers]
        trio = [(leader1 + 2) % servers, (leader1 + 3) % servers, (leader1 + 4) % servers]
        for i in trio:
            cfg.disconnect(i)

        # submit many commands that cannot be committed
        for _ in range(50):
            cfg.rafts[leader1].Start(randomCommand(cfg))
        cfg.sleep(RaftElectionTimeout / 2)

        # these two are disconnected, and the other three are connected again
        for i in pair:
            cfg.disconnect(i)
        for i in trio:
            cfg.connect(i)

        # submit many commands that are committed
        for _ in range(50):
            cfg.one(randomCommand(cfg), 3, retry=True)

        # only one follower remains connected to the new leader
        leader2 = cfg.checkOneLeader()
        other = trio[0] if leader2 != trio[0] else trio[1]
        cfg.disconnect(other)

        # submit many more commands that cannot be committed
        for _ in range(50):
            cfg.rafts[leader2].Start(randomCommand(cfg))
        cfg.sleep(RaftElectionTimeout / 2)

        # connect the first two servers, and the one that has all committed commands
        for i in range(servers):
            cfg.disconnect(i)
        for i in pair:
            cfg.connect(i)
        cfg.connect(other)

        # submit many commands that are committed; they replace entries of the first two servers
        for _ in range(50):
            cfg.one(randomCommand(cfg), 3, retry=True)

        # all servers are connected again
        for i in range(servers):
            cfg.connect(i)
        cfg.one(randomCommand(cfg), servers, retry=True)

        cfg.end()


def TestCount2B(make_config):
    servers = 3
    with make_config(servers) as cfg:
        cfg.begin("Test (2B): RPC counts aren't too high")

        # an election must need few RPCs
        cfg.checkOneLeader()
        total = rpcs(cfg)
        if total > 30 or total < 1:
            cfg.fail(f"too many or few RPCs ({total}) to elect initial leader", kind="RPCs for election")

        # agreement must need few RPCs
        for attempt in range(5):
            if attempt > 0:
                cfg.sleep(3)  # until the cluster is stable
            total = agreeOnTen(cfg)
            if total is not None:
                break
        else:
            cfg.fail("term changed too often")

        # an idle cluster must need few RPCs
        cfg.sleep(RaftElectionTimeout)
        idle = rpcs(cfg) - total
        if idle > 3 * 20:
            cfg.fail(f"too many RPCs ({idle}) for 1 second of idleness", kind="RPCs while idle")

        cfg.end()


def agreeOnTen(cfg):
    """Reach agreement on ten commands. Return the number of RPCs so far, or None if the term has changed."""
    leader = cfg.checkOneLeader()
    total1 = rpcs(cfg)

    iters = 10
    first, term, ok = cfg.rafts[leader].Start(1)
    if not ok:
        return None
    cmds = []
    for i in range(1, iters + 2):
        cmd = cfg.rng.randrange(2**31)
        cmds.append(cmd)
        index, its_term, ok = cfg.rafts[leader].Start(cmd)
        if its_term != term or not ok:
            return None
        if index != first + i:
            cfg.fail("Start() failed")

    for i in range(1, iters + 1):
        cmd = cfg.wait(first + i, cfg.n, term)
        if type(cmd) is not int or cmd != cmds[i - 1]:
            if cmd == -1:
                return None  # a new term: the command may never be committed
            cfg.fail(f"wrong value {cmd} committed for index {first + i}; expected {goList(cmds)}")

    total2 = rpcs(cfg)
    if any(cfg.GetState(i)[0] != term for i in range(cfg.n)):
        return None
    if total2 - total1 > (iters + 1 + 3) * 3:
        cfg.fail(f"too many RPCs ({total2 - total1}) for {iters} entries", kind="RPCs for entries")
    return total2


def rpcs(cfg):
    """Return how many RPCs have reached the servers so far."""
    return sum(cfg.rpcCount(i) for i in range(cfg.n))


def randomCommand(cfg):
    return cfg.rng.randrange(2**63)


def randomString(cfg, n):
    return "".join(cfg.rng.choices(string.ascii_letters + string.digits, k=n))


def goList(values):
    """Format a list as Go prints it: [100 101 102]."""
    return f"[{' '.join(map(str, values))}]"
