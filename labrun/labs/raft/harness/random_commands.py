"""A steady flow of commands for the Rafts of a hunt, as `cfg.random_commands`.

cfg.random_commands.start(0.1)    # each server that thinks that it leads gets commands, about every 0.1 s
cfg.random_commands.stop()
"""

import random
import threading

from raft.config import RaftGroup

__tracebackhide__ = True  # a failure points at the line of the lab test, not in here

# That the servers accept in a test. A slow service needs 6 s for so many, and a correct Kill may wait for them.
MAX_COMMANDS = 120
BURSTS = (1, 1, 2, 3)  # commands without a pause between them
NUMBERS_PER_SERVER = 1000  # server 0 gets the commands from 1000 on, and server 1 those from 2000 on


class RandomCommands:
    """Offers commands to all running servers. Each has a thread of its own, so a slow Start delays no other server."""

    def __init__(self, group: RaftGroup, seed: str) -> None:
        self.has_started = False
        self._group = group
        self._seed = seed
        self._accepted = [0] * group.n  # by server
        self._stopped: threading.Event | None = None

    @property
    def accepted(self) -> int:
        return sum(self._accepted)

    def start(self, interval: float) -> None:
        """Submit commands to each server that claims to be leader, about every `interval` seconds.

        Stop when the servers have accepted about 120 commands in this test.
        """
        self.stop()
        self.has_started = True
        self._group._cluster._note(f"submit a command to each leader about every {interval:g} s")
        self._stopped = stopped = threading.Event()
        for i in range(self._group.n):
            name = f"commands for server {i}"
            threading.Thread(target=self._offer, args=(i, interval, stopped), name=name, daemon=True).start()

    def stop(self) -> None:
        """Stop submitting commands, without waiting for an agreement."""
        if self._stopped is not None:
            self._stopped.set()
            self._stopped = None

    def _offer(self, i: int, interval: float, stopped: threading.Event) -> None:
        rng = random.Random(f"{self._seed}:commands {i}")
        while not stopped.wait(rng.uniform(0, 2 * interval)) and self.accepted < MAX_COMMANDS:
            rf = self._group.raft(i)
            for _ in range(rng.choice(BURSTS)):
                if rf is None or not rf.Start((i + 1) * NUMBERS_PER_SERVER + self._accepted[i])[2]:
                    break
                self._accepted[i] += 1
