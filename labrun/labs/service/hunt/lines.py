"""Make and read the lines of a service's walk. It begins with a `config_line` and a `start_line`."""

import re
from collections.abc import Sequence
from typing import Any, NamedTuple

from labrun.hunt.walks import call, literal, step

SERVERS = 3  # in each group


def config_line(maxraftstate: int, groups: int | None = None) -> str:
    """Return the line that makes the servers. Only part 4B has a number of groups."""
    limit = f"maxraftstate={maxraftstate}, " if maxraftstate >= 0 else ""
    size = f"groups={groups}, " if groups else ""
    return f"make_config({SERVERS}, {size}{limit}controls_raft=True)"


def groups_in(config: str) -> int | None:
    """Return the number of groups that a `config_line` names."""
    return arguments_of(config)[1].get("groups")


def start_line(clients: int, groups: Sequence[int] | None = None) -> str:
    """Return the line that makes the clients. In part 4B, it also lets some groups join."""
    return step("start", clients) if groups is None else step("start", clients, f"groups={list(groups)}")


def operation_line(client: int, method: str, *arguments: str) -> str:
    """Return the line that begins an operation. The arguments are expressions."""
    return step("begin", client, literal(method), *arguments)


def disturbance(messages: str, callers: str, called: str, method: str, during: float, until: float | None) -> str:
    """Return a line for the requests or the replies of some Calls. See `cfg.delays.disturb`."""
    arguments = [literal(messages), *([callers, called] if messages == "requests" else [called, callers])]
    if method:
        arguments.append(literal(method))
    arguments.append(f"during={during:.3f}")
    if until is not None:
        arguments.append(f"until={until:.3f}")
    return call("delays.disturb", *arguments)


def arguments_of(line: str) -> tuple[tuple[Any, ...], dict[str, Any]]:
    """Return the positional and the named arguments of a line that does not use `cfg` in them."""
    positional, named = eval(f"call{line[line.index('(') :]}", {"call": lambda *args, **kwargs: (args, kwargs)})
    return positional, named


class OperationLine(NamedTuple):
    client: int
    method: str
    arguments: Sequence[Any]

    @classmethod
    def of(cls, line: str) -> OperationLine | None:
        """Return the operation that a line begins, if any."""
        if not line.startswith("cfg.walk.begin("):
            return None
        (client, method, *arguments), _ = arguments_of(line)
        return cls(client, method, arguments)


def with_client(line: str, client: int) -> str:
    """Give the operation of a line to another client."""
    return re.sub(r"\d+", str(client), line, count=1)
