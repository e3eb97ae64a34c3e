"""A client of the controller as a test uses it, and its operations."""

import copy
import itertools
import math
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Any, Literal

from kvraft._harness.clerk_config import ClerkConfig, ClerkUser
from labrpc.harness.wording import short_repr
from shardctrler.api import Clerk, Config, NShards

__tracebackhide__ = True  # a failure points at the line of the lab test, not in here

Kind = Literal["Join", "Leave", "Move", "Query"]

FIRST_GID = 1  # joins at the start of a scenario that all services share


@dataclass
class ControllerOperation:
    """One call of a controller's clerk. Times are in seconds since the test began."""

    kind: Kind
    args: tuple[Any, ...]
    client: int
    called: float
    returned: float = math.inf  # infinite if the call has not returned; a change may still have taken effect
    result: Config | None = None  # of a Query

    @property
    def as_call(self) -> str:
        return _describe_call(self.kind, self.args)

    def __str__(self) -> str:
        name = f"client {self.client}'s {self.as_call}"
        if self.returned == math.inf:
            return f"{name} (called at {self.called:.3f} s)"
        return f"{name} ({self.called:.3f} to {self.returned:.3f} s)"


def _describe_call(kind: Kind, args: tuple[Any, ...]) -> str:
    return f"{kind}({', '.join(map(short_repr, args))})"


def describe_configs(*configs: Config) -> list[str]:
    """Describe configurations briefly. A group has its servers' names only if the configurations differ in them."""

    def describe_group(gid: int, names: list[str]) -> str:
        return f"{gid}: {names}" if any(other.Groups.get(gid, names) != names for other in configs) else str(gid)

    descriptions = []
    for config in configs:
        groups = " ".join(describe_group(gid, names) for gid, names in sorted(config.Groups.items()))
        descriptions.append(f"Config(Num={config.Num}, Shards=[{' '.join(map(str, config.Shards))}], gids=[{groups}])")
    return descriptions


class ControllerClient(ClerkUser[ControllerOperation]):
    """A controller's clerk whose operations are timed, and added to `history`."""

    def __init__(self, cfg: ClerkConfig, clerk: Clerk, number: int, history: list[ControllerOperation]) -> None:
        super().__init__(cfg, clerk, number)
        self.history = history
        self._new_gids = itertools.count(1000 * (number + 1))  # no two clients of a scenario use the same one

    def Join(self, servers: dict[int, list[str]]) -> None:
        self._do("Join", servers)

    def Leave(self, gids: list[int]) -> None:
        self._do("Leave", gids)

    def Move(self, shard: int, gid: int) -> None:
        self._do("Move", shard, gid)

    def Query(self, num: int) -> Config:
        """Return a configuration that shares nothing with the solution."""
        config = self._do("Query", num).result
        assert config is not None
        return config

    # The operations of the scenarios that all services share

    def write(self, key: str, text: str) -> None:
        """Let a new group join, whose server is named by the text."""
        self.Join({next(self._new_gids): [text]})

    def overwrite(self, key: str, text: str) -> None:
        """Move a shard to the first group. Unlike a Join, this does not make the configurations larger."""
        self.Move(ord(key[0]) % NShards, FIRST_GID)

    def read(self, key: str) -> None:
        self.Query(-1)

    def _do(self, kind: Kind, *args: Any) -> ControllerOperation:
        operation: ControllerOperation = self._supervise(_describe_call(kind, args), lambda: self._record(kind, args))
        return operation

    def _record(self, kind: Kind, args: tuple[Any, ...]) -> ControllerOperation:
        self.call = operation = ControllerOperation(kind, args, self.number, self.cfg.seconds())
        self.history.append(operation)
        if kind != "Query":
            self.cfg._note(operation.as_call)
        result = getattr(self.clerk, kind)(*copy.deepcopy(args))
        if kind == "Query":
            if problem := _problem_of(result):
                self.cfg.fail(f"Query must return a Config {problem}", short_repr(result), kind="wrong result")
            operation.result = Config.copy(result)
        self.call, operation.returned = None, self.cfg.seconds()
        self.cfg.operations += 1
        return operation


def _problem_of(config: Any) -> str:
    """Return the first demand that the result of a Query does not meet, or "". Its class may be the solution's own."""
    num, shards, groups = (getattr(config, name, None) for name in ("Num", "Shards", "Groups"))
    if not isinstance(num, int):
        return "with an int as Num"
    if not (_is_sequence_of(int, shards) and len(config.Shards) == NShards):
        return f"with a list of {NShards} gids as Shards"
    if not (
        isinstance(groups, Mapping)
        and all(isinstance(gid, int) and _is_sequence_of(str, names) for gid, names in groups.items())
    ):
        return "with a dict from gids to lists of names as Groups"
    return ""


def _is_sequence_of(kind: type, value: object) -> bool:
    return isinstance(value, Sequence) and not isinstance(value, str) and all(isinstance(x, kind) for x in value)
