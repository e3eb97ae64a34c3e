"""Reads of an object with everything that it holds, as in encoding or `copy.deepcopy`.

A Raft encodes its whole log at each change. To record such a read in the variables of every entry would take most of a
trial's time. So consecutive elements of a list form a `ListBlock`, which records one read for all of them. An object
gets the reads of its block when a thread next accesses it (`Variables.catch_up`), so the detector finds the same races.

A block belongs to its elements, and not to a list: slices and copies of the log use the blocks of the log.
"""

import gc
from collections.abc import Callable, Iterator
from enum import Enum, auto
from functools import cache
from itertools import islice
from operator import is_
from typing import Any

from labsim.race.access_history import Variable
from labsim.race.attributes import overrides
from labsim.race.shared_variables import CONTAINERS, BlockHistory, SharedVariables, Variables
from labsim.race.vector_clocks import Epoch, ThreadClock

BLOCK_LENGTH = 16  # elements
MAX_OBJECTS = 50 * BLOCK_LENGTH  # in a block. Elements that hold more may refer back to the whole list
FORGET_AT = 500  # how many blocks are kept before the unused ones are released

STATE_METHODS = ("__getstate__", "__reduce__", "__reduce_ex__")

_NEVER_COPIED = (int, str, bytes, float, type(None), type)


class Reach(Enum):
    """The objects into which a deep read looks."""

    ATTRIBUTES = auto()  # all, like an encoder
    STATE = auto()  # like pickle: not those whose own methods choose their state
    CONTAINERS = auto()  # like JSON

    def skips(self, cls: type) -> bool:
        """Whether the read leaves out a class's instances. The program's methods record their reads themselves."""
        if issubclass(cls, _NEVER_COPIED) or hasattr(cls, "__deepcopy__"):
            return True
        if self is Reach.CONTAINERS:
            return not issubclass(cls, (tuple, frozendict, *CONTAINERS))
        if self is Reach.STATE:
            is_logger = cls.__module__ == "logging"  # only its name is pickled
            return is_logger or overrides(cls, STATE_METHODS)
        return False


class ListBlock:
    """Consecutive elements of a list. `objects` are the elements and all that they hold, `members` their variables."""

    def __init__(self, elements: list[Any], objects: list[object], members: list[Variables]) -> None:
        self.elements = elements
        self.is_used = True  # since unused blocks were last released
        self._members = members
        # An object refers to its attributes directly or through its `__dict__`, depending on the version of Python.
        self._holders = [*objects, *(part for part in gc.get_referents(*objects) if type(part) is dict)]
        self._references = gc.get_referents(elements, *self._holders)
        self._history = BlockHistory()
        self._writes: dict[Variable, Epoch] = {}  # the last write of each variable in the block, if it has one

    def consists_of(self, elements: list[Any]) -> bool:
        """Whether these are the block's elements, and they still hold the same objects.

        The garbage collector lists the references in C, and also shows changes by code that is not instrumented.
        """
        references = gc.get_referents(elements, *self._holders)
        return len(references) == len(self._references) and all(map(is_, references, self._references))

    def read_by(self, thread: ThreadClock) -> Iterator[Variable]:
        """The variables in which to record a read of the block. The caller records it in each before it takes the next.

        Usually this is the block's history alone. A member needs its own record if it has been accessed since the last
        read of the block, or if the read may race with a write.
        """
        self.is_used = True
        history = self._history
        if self._writes and not all(map(thread.is_after, self._writes.values())):
            for member in self._members:
                member.catch_up()
        yield history
        if history.is_followed_by_all:
            return
        for member in self._members:
            if member.block_history is not history:
                member.catch_up()  # it may follow another block
                for variable in member.all():
                    yield variable
                    if variable.write is not None:
                        self._writes[variable] = variable.write.epoch
                member.follow(history)
        history.is_followed_by_all = True


class DeepReads:
    """Finds the variables that a deep read accesses."""

    def __init__(self, variables: SharedVariables, reach: Reach) -> None:
        self._skips: Callable[[type], bool] = cache(reach.skips)
        self._variables = variables
        self._blocks: dict[int, ListBlock] = {}  # by the id of each element, which the block keeps alive
        self._forget_at = FORGET_AT * BLOCK_LENGTH

    def variables(self, obj: object, thread: ThreadClock) -> Iterator[Variable]:
        """The variables in which to record that the thread reads an object, the objects that it holds, and so on."""
        for found in self._walk([obj], in_blocks=True):
            if type(found) is ListBlock:
                yield from found.read_by(thread)
            elif (variables := self._variables.of(found)) is not None:
                yield from variables.all()

    def _walk(self, todo: list[Any], *, in_blocks: bool) -> Iterator[object]:
        """The objects in `todo`, the objects that they hold, and so on. With `in_blocks`, a block stands for many."""
        seen = set()
        while todo:
            obj = todo.pop()
            if type(obj) is ListBlock:
                yield obj
                continue
            if self._skips(type(obj)) or id(obj) in seen:
                continue
            seen.add(id(obj))
            yield obj
            if in_blocks and type(obj) is list and len(obj) >= BLOCK_LENGTH:
                todo.extend(self._split(obj))
            elif isinstance(obj, dict | frozendict):
                todo.extend(obj.values())
            elif isinstance(obj, (tuple, *CONTAINERS)):
                todo.extend(obj)
            else:
                todo.extend(self._variables.attributes_of(obj).values())

    def _split(self, items: list[Any]) -> Iterator[object]:
        """The elements of a list in their order, as far as possible in blocks."""
        start = 0
        while start + BLOCK_LENGTH <= len(items):
            elements = items[start : start + BLOCK_LENGTH]
            block = self._blocks.get(id(elements[0]))
            if block is not None and block.elements[0] is elements[0]:
                if block.consists_of(elements):
                    yield block
                    start += BLOCK_LENGTH
                    continue
                self._forget(block)
            if self._blocks.keys().isdisjoint(map(id, elements)):
                yield from self._new_block(elements)
                start += BLOCK_LENGTH
            else:  # a slice begins inside a block, or another block begins soon
                yield elements[0]
                start += 1
        yield from items[start:]

    def _new_block(self, elements: list[Any]) -> list[Any]:
        """Return a list with a new block; or the elements, if they hold nothing or too much."""
        objects = list(islice(self._walk(elements[:], in_blocks=False), MAX_OBJECTS))
        if not 0 < len(objects) < MAX_OBJECTS:
            return elements
        if len(self._blocks) >= self._forget_at:
            self._forget_unused()
        members = [variables for variables in map(self._variables.of, objects) if variables is not None]
        block = ListBlock(elements, objects, members)
        self._blocks.update(dict.fromkeys(map(id, elements), block))
        return [block]

    def _forget(self, block: ListBlock) -> None:
        """Release a block. Its members still catch up with its history."""
        for element in block.elements:
            self._blocks.pop(id(element), None)

    def _forget_unused(self) -> None:
        self._blocks = {key: block for key, block in self._blocks.items() if block.is_used}
        for block in self._blocks.values():
            block.is_used = False
        self._forget_at = len(self._blocks) + FORGET_AT * BLOCK_LENGTH
