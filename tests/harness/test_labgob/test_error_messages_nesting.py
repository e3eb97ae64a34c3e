"""Tests of values that contain themselves, or are nested deeply."""

from collections.abc import Callable
from dataclasses import dataclass
from typing import Any

import pytest

import labgob
from labgob.error_messages import MAX_DEPTH, describe_undecodable, describe_unencodable

pytestmark = pytest.mark.quick


@dataclass
class Entry:
    command: Any = None


@dataclass
class Link:
    inner: Any = None


labgob.Register(Link)

Wrap = Callable[[Any], Any]
WRAPPERS: list[Wrap] = [lambda v: [v], lambda v: [v, *range(20)], lambda v: (v,), lambda v: {(1,): v}, Link]


def nested(wrap: Wrap, depth: int) -> Any:
    value = None
    for _ in range(depth):
        value = wrap(value)
    return value


@pytest.mark.parametrize("wrap", WRAPPERS)
def test_value_at_the_limit_arrives(wrap: Wrap) -> None:
    entry = Entry(nested(wrap, MAX_DEPTH))
    assert labgob.decode(labgob.encode(entry), Entry) == entry


@pytest.mark.parametrize("wrap", WRAPPERS)
def test_deep_command_is_named_with_the_limit(wrap: Wrap) -> None:
    with pytest.raises(labgob.LabgobError, match=r"the item \[1\].command\S* nests values more than 100 deep"):
        labgob.encode([Entry(), Entry(nested(wrap, 10 * MAX_DEPTH))])


def test_cyclic_command_is_named() -> None:
    command = Link()
    command.inner = {"me": command}
    with pytest.raises(labgob.LabgobError, match=r"command contains itself, as the field command.inner\['me'\]"):
        labgob.encode(Entry(command))


def test_flat_value_is_not_blamed_for_a_full_stack() -> None:
    with pytest.raises(RecursionError):
        describe_unencodable([Entry([1])], RecursionError())


def test_full_stack_in_decoding_names_the_limit() -> None:
    assert "more than 100 deep?" in describe_undecodable(Entry, RecursionError())
