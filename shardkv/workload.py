"""The steps that the tests of part 4B share: keys whose values the test knows, and clients that work in threads."""

import threading
from collections.abc import Callable, Iterable

from kvraft._harness.workers import Workers
from shardkv.config import Client, Config

__all__ = ["Keys", "Workers"]

__tracebackhide__ = True


class Keys:
    """The keys "0", "1" and so on, and the value that each must have. It Puts `length` random characters to each."""

    def __init__(self, cfg: Config, client: Client, count: int, length: int) -> None:
        self.cfg = cfg
        self.client = client
        self.values = {str(i): cfg.randstring(length) for i in range(count)}
        for key, value in self.values.items():
            client.Put(key, value)

    def check(self, keys: Iterable[str] | None = None) -> None:
        """Get each key, or some keys, and fail the test if one has another value."""
        for key in self.values if keys is None else keys:
            self.client.check(key, self.values[key])

    def extend(self, length: int) -> None:
        """Check each key, and then Append random characters to it."""
        for key in self.values:
            self.check([key])
            self.append(self.client, key, length)

    def append(self, client: Client, key: str, length: int) -> None:
        """Append random characters to a key that no other thread uses."""
        value = self.cfg.randstring(length)
        client.Append(key, value)
        self.values[key] += value

    def start_writers(self, length: int, pause: float = 0, clients: Iterable[Client] = ()) -> Workers[Client]:
        """Start a worker for each key that Appends to it again and again."""

        def write(client: Client, number: int) -> None:
            self.append(client, str(number), length)
            if pause:
                self.cfg.sleep(pause)

        return Workers(self.cfg, len(self.values), write, self.cfg.makeClient, clients)

    def count_answers(self, make_client: Callable[[], Client]) -> int:
        """Check all keys at once, each with a new client. Return how many have answered when 2 s pass without news."""
        answers = threading.Semaphore(0)

        def check(client: Client, key: str) -> None:
            client.check(key, self.values[key])
            answers.release()

        for key in self.values:
            client = make_client()
            self.cfg.spawn(f"client {client.number}", check, client, key)
        count = 0
        with self.cfg._checks.step("wait for the Gets"):
            while count < len(self.values) and answers.acquire(timeout=2):
                count += 1
        self.cfg.check()
        return count
