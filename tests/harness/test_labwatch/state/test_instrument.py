"""The recorder and the race detector turn every program into code that compiles, alone and together."""

import ast
import inspect
from importlib import import_module
from textwrap import indent

import pytest

from labsim.race.instrument import instrument_tree
from labwatch.state.instrument import add_hooks

pytestmark = pytest.mark.quick

STATEMENTS = [
    """
match self.role:
    case 1: pass
    case _ as other: pass
match self.role:
    case (1 | _) as other: pass
""",
    """
async def inner(a: list[int] = self.log[0]) -> list[int]:
    async with self.mu:
        self.log[0] += await a
""",
    "class Inner(self.bases[0]): items = [self.log[i] for i in self.log[0]]",
    "[x for x in map(lambda i: self.log[i], self.log.pop()) if self.log[x]]",
    "self.log[0]: list[int] = self.log[*self.keys]",
    "type Log = list[self.entry]",
    "def inner[T: list[int]](a: list[T]): pass",
    "class Inner[T: (lambda: self.log[0])](list[T]): pass",
]


def compile_in_all_ways(source):
    for is_watched, is_recorded in ((True, False), (False, True), (True, True)):
        tree = ast.parse(source)
        if is_watched:
            instrument_tree(tree)
        if is_recorded:
            add_hooks(tree, "raft.py")
        compile(tree, "raft.py", "exec", dont_inherit=True)


@pytest.mark.parametrize("statement", STATEMENTS)
def test_rare_syntax_compiles(statement):
    compile_in_all_ways("from __future__ import annotations\ndef method(self):\n" + indent(statement, "    "))


@pytest.mark.release
def test_sample_of_the_standard_library_compiles():
    for name in ("contextlib", "dataclasses", "traceback"):
        compile_in_all_ways(inspect.getsource(import_module(name)))
