"""Shorten long values in the message of a failure, so that the part in which they differ remains."""

from collections.abc import Mapping
from typing import Any

from labrpc.harness.wording import by_servers, joined, short_repr

CONTEXT = 40  # characters on each side of a difference
NEIGHBOURS = 3  # entries on each side of an index


def describe_command(value: Any) -> str:
    """Return a command as Go prints it in the lab's messages. Long ones, as in TestRPCBytes2B, are shortened."""
    return "<nil>" if value is None else short_repr(value, str)


def describe_states(states: Mapping[int, tuple[int, bool]]) -> str:
    """Describe the servers' answers to GetState: "servers 0 and 1 in term 2; server 2 as leader of term 2"."""
    roles = {i: f"as leader of term {term}" if leads else f"in term {term}" for i, (term, leads) in states.items()}
    return "; ".join(f"{servers} {role}" for role, servers in by_servers(roles).items()) or "no server"


def describe_applied(commands: Mapping[int, Any], index: int) -> str:
    """Say which command each server has applied at an index."""
    by_command = by_servers({i: short_repr(command) for i, command in commands.items()})
    applied = joined(f"{servers} had applied {command}" for command, servers in by_command.items())
    return f"at index {index}, {applied or 'no server had applied a command'}"


def around_index(log: Mapping[int, Any], index: int) -> str:
    """Return the entries of a log near an index, with dots for the others."""
    near = {i: log[i] for i in range(index - NEIGHBOURS, index + NEIGHBOURS + 1) if i in log}
    before = "..., " if any(i < index - NEIGHBOURS for i in log) else ""
    after = ", ..." if any(i > index + NEIGHBOURS for i in log) else ""
    return before + ", ".join(f"entry {i} = {short_repr(command)}" for i, command in near.items()) + after


def around_difference(one: str, other: str) -> tuple[str, str]:
    """Return the parts of two texts near the first character in which they differ, with dots for the rest."""
    same = next((n for n, (a, b) in enumerate(zip(one, other, strict=False)) if a != b), min(len(one), len(other)))
    begin, end = max(0, same - CONTEXT), same + CONTEXT

    def part(text: str) -> str:
        return f"{'...' if begin else ''}{text[begin:end]}{'...' if len(text) > end else ''}"

    return part(one), part(other)
