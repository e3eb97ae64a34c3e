"""Tests of the search for annotations that only Python 3.14 and later can load."""

import sys

import pytest

from labrun.check.lazy_annotations import PEP_649, find_lazy_annotation

ONLY_FOR_TYPES = "import typing\nif typing.TYPE_CHECKING:\n    from queue import Queue\n"
LINES = {  # by source: the line that an older Python cannot evaluate
    "class Timer:\n    def copy(self) -> Timer: ...": 2,
    "class Args:\n    entries: list[Entry]\nclass Entry: ...": 2,
    "def f(\n    *entries: Entry): ...\nclass Entry: ...": 2,
    f"{ONLY_FOR_TYPES}def f(q: Queue): ...": 4,
    "class Node:\n    next: 'Node' | None = None": 2,
    "def f(x: int | 'Node'): ...": 1,
    "import threading\ndef f(lock: threading.RLock | None): ...": 2,
    "def f(g: callable[[int], int]): ...": 1,
    "import typing\nx: typing.List[int] | 'Node'": None,
    "from __future__ import annotations\nclass Timer:\n    def copy(self) -> Timer: ...": None,
    "class Timer:\n    def copy(self) -> 'Timer': ...": None,
    "class Timer:\n    def copy(self):\n        new: Later = 1\n        def inner() -> Timer: ...": None,
    "class Raft:\n    class Role: ...\n    def role(self) -> Role: ...": None,
    "import os.path\ntry:\n    from queue import Queue as Q\nexcept OSError: pass\nq: Q | os.PathLike": None,
    "from queue import *\nq: Queue": None,
    "def define():\n    global T\n    T = int\ndefine()\nx: T": None,
    f"{ONLY_FOR_TYPES}else:\n    Queue = list\nq: Queue": None,
}


@pytest.mark.parametrize(("source", "line"), LINES.items(), ids=range(len(LINES)))
def test_annotation_is_found_exactly_if_an_older_python_fails(source, line):
    found = find_lazy_annotation(source, (3, 11))
    assert (found and found.line) == line
    if line and sys.version_info < PEP_649:
        with pytest.raises((NameError, TypeError)):
            exec(source, {})
    else:
        exec(source, {})


def test_lock_is_a_type_from_python_3_13_on():
    source = "import threading\nlock: threading.Lock | None"
    assert find_lazy_annotation(source, (3, 12))
    assert not find_lazy_annotation(source, (3, 13))
