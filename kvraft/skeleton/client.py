"""Your clerk starts here: the client of your key/value service."""

if __name__ == "__main__":
    raise SystemExit("The tests start this code. To run them, type: pytest -m 3A --sim")

import random
from collections.abc import Sequence

from labrpc import ClientEnd


def nrand() -> int:
    """Return a random number, for example to tell clerks apart."""
    return random.getrandbits(62)


class Clerk:
    def __init__(self, servers: Sequence[ClientEnd]) -> None:
        self.servers = servers  # in another order for each clerk
        # your code

    def Get(self, key: str) -> str:
        """Return the value of a key, or "" if it does not exist. Keep trying until a server answers.

        from .common import GetArgs, GetReply

        reply = GetReply()
        if self.servers[i].Call("KVServer.Get", GetArgs(Key=key), reply):
            ...
        """
        # your code
        return ""

    def PutAppend(self, key: str, value: str, op: str) -> None:
        """Execute a Put or an Append. Keep trying until a server answers. The operation must take effect only once."""
        # your code

    def Put(self, key: str, value: str) -> None:
        self.PutAppend(key, value, "Put")

    def Append(self, key: str, value: str) -> None:
        self.PutAppend(key, value, "Append")


def MakeClerk(servers: Sequence[ClientEnd]) -> Clerk:
    return Clerk(servers)
