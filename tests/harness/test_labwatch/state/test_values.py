"""A solution's values as text."""

from collections import deque

import pytest

from labwatch.state.inspection import Inspector
from labwatch.state.values import Object, value_text


def nested(key):
    return Object("Entry", {"Command": Object("Op", {"Args": Object("Args", {"Key": key})})})


def test_short_string_is_whole_however_deeply_it_is_nested():
    assert value_text(nested("shard-2")) == "Entry(Command=Op(Args=Args(Key='shard-2')))"


def test_long_string_shows_both_ends_however_deeply_it_is_nested():
    assert "Key='begin'...'the tail')" in value_text(nested("begin" + "x" * 100 + "the tail"))


@pytest.mark.parametrize(
    "value",
    [(1, 2), [1], deque([1]), set(), {1}, frozenset({1}), frozendict(a=(1,)), {sentinel("LEADER"): sentinel("NOBODY")}],
    ids=repr,
)
def test_value_is_shown_with_its_true_type_and_name(value):
    assert value_text(Inspector(lambda module: False).copy(value)) == repr(value)
