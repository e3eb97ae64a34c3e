"""The generic test of lab 3: clients append and read while servers are cut off and restarted.

Most tests of lab 3 are this one with other parameters. Every client appends elements `x CLIENT COUNT y`. So a value
shows which appends were lost, repeated or reordered.
"""

import threading
from collections.abc import Callable

from kvraft.config import Client, Config, electionTimeout, element
from raft._harness.differences import around_difference

__all__ = ["GenericTest", "SpeedTest", "checkClntAppends", "element", "use_random_keys"]

__tracebackhide__ = True

PHASES = 3
PHASE = 5.0  # s

use_random_keys = Config.use_random_keys


def GenericTest(
    make_config: Callable[..., Config],
    part: str,
    *,
    clients: int,
    servers: int = 5,
    unreliable: bool = False,
    crash: bool = False,
    partitions: bool = False,
    maxraftstate: int = -1,
    random_keys: bool = False,
) -> None:
    """Run three phases of 5 s, and check after each that no append was lost, repeated or reordered."""
    properties = {
        "unreliable net, ": unreliable,
        "restarts, ": crash,
        "partitions, ": partitions,
        "snapshots, ": maxraftstate != -1,
        "random keys, ": random_keys,
    }
    title = "".join(name for name, applies in properties.items() if applies)
    with make_config(servers, unreliable=unreliable, maxraftstate=maxraftstate) as cfg:
        cfg.begin(f"Test: {title}{'many clients' if clients > 1 else 'one client'} ({part})")
        cfg.clients = clients
        checker = cfg.makeClient(cfg.All())
        counts = [0] * clients
        for _ in range(PHASES):
            done = threading.Event()
            workers = []
            for c in range(clients):
                if not random_keys:  # with random keys, counts continue, so that each element is unique
                    counts[c] = 0
                client = cfg.makeClient(cfg.All(), c)
                work = use_random_keys if random_keys else _use_own_key
                workers.append((client, cfg.spawn(f"client {c}", work, cfg, client, counts, done)))
            if partitions:
                cfg.sleep(1)
                partitioner = cfg.spawn("partitioner", _partition, cfg, done)
            cfg.sleep(PHASE)
            done.set()

            if partitions:
                partitioner.join()
                cfg.ConnectAll()
                cfg.sleep(electionTimeout)
            if crash:
                for i in cfg.All():
                    cfg.ShutdownServer(i)
                cfg.sleep(electionTimeout)
                for i in cfg.All():
                    cfg.StartServer(i)
                cfg.ConnectAll()

            for c, (client, thread) in enumerate(workers):
                cfg.join(thread, client)
                cfg.deleteClient(client)
                value = checker.Get(str(c))
                if not random_keys:
                    checkClntAppends(cfg, c, value, counts[c])
            if maxraftstate > 0:
                cfg.check_log_size()
            elif size := cfg.SnapshotSize():
                cfg.fail(
                    f"snapshot too large ({size}), should not be used when maxraftstate = {maxraftstate}",
                    kind="snapshot too large",
                )
        cfg.check_history()
        cfg.end()


def SpeedTest(make_config: Callable[..., Config], part: str, *, maxraftstate: int = -1) -> None:
    """Fail if 1000 Appends, one after the other, take longer than a third of a heartbeat interval on average."""
    operations, limit = 1000, 100 / 3  # the limit is in ms for each operation
    with make_config(3, maxraftstate=maxraftstate) as cfg:
        client = cfg.makeClient(cfg.All())
        client.counted = False
        cfg.begin(f"Test: ops complete fast enough ({part})")
        client.Get("x")  # so that there is a leader
        begun = cfg.seconds()

        def append() -> None:
            for i in range(operations):
                client.Append("x", element(0, i))
                if (elapsed := cfg.seconds() - begun) * 1000 > operations * limit:
                    average = elapsed * 1000 / (i + 1)
                    cfg.fail(f"Operations completed too slowly {average:f}ms/op > {limit:f}ms/op", kind="too slow")

        cfg.join(cfg.spawn("client 0", append), client)
        checkClntAppends(cfg, 0, client.Get("x"), operations)
        cfg.end()


def _use_own_key(cfg: Config, client: Client, counts: list[int], done: threading.Event) -> None:
    """Append to a key that no other client uses, and check that every Get returns exactly what was appended."""
    key, expected = str(client.number), ""
    client.Put(key, "")
    while not done.is_set():
        if cfg.rng.random() < 0.5:
            value = element(client.number, counts[client.number])
            client.Append(key, value)
            expected += value
            counts[client.number] += 1
        elif (value := client.Get(key)) != expected:
            wanted, got = around_difference(expected, value)
            cfg.fail(f"get wrong value, key {key}, wanted:\n{wanted}\n, got\n{got}\n", kind="wrong result")


def _partition(cfg: Config, done: threading.Event) -> None:
    """Divide the servers into two random groups, again and again."""
    while not done.is_set():
        sides: tuple[list[int], list[int]] = ([], [])
        for i in cfg.All():
            sides[cfg.rng.randrange(2)].append(i)
        cfg.partition(*sides)
        cfg.sleep(electionTimeout + cfg.rng.randrange(200) / 1000)


def checkClntAppends(cfg: Config, client: int, value: str, count: int) -> None:
    """Check that a value contains each of the client's elements once and in order."""
    last = -1
    for j in range(count):
        wanted = element(client, j)
        at = value.find(wanted)
        if at < 0:
            shown, _ = around_difference(value, value[: max(last, 0)])  # around the element before it
            cfg.fail(f"{client} missing element {wanted} in Append result {shown}", kind="wrong result")
        if value.rfind(wanted) != at:
            cfg.fail(f"duplicate element {wanted} in Append result", kind="wrong result")
        if at <= last:
            cfg.fail(f"wrong order for element {wanted} in Append result", kind="wrong result")
        last = at
