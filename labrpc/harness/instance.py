"""A server or client that the solution has made."""

import functools
from dataclasses import dataclass
from types import FunctionType, MethodType
from typing import Any

__tracebackhide__ = True


@dataclass(eq=False)
class Instance:
    """A client, or a server from its start to its crash."""

    number: int  # in the trial. Servers count from 0 through all groups, and clients from -1 downwards
    incarnation: int  # counts the starts of a server, from 1
    made: Any = None  # the solution's object; None while the solution makes it
    is_killed: bool = False

    def __str__(self) -> str:
        return f"server {self.number}" if self.number >= 0 else f"client {-1 - self.number}"


def is_method(attribute: object) -> bool:
    """Whether an attribute of the solution's object is a method, and not data that happens to be callable."""
    return isinstance(attribute, (MethodType, FunctionType, functools.partial))


def has_kill(server: object) -> bool:
    return callable(getattr(server, "Kill", None))
