"""Tests of the race detector: which accesses it records, which of them race, and what a report says."""

import random
import re
from collections.abc import Callable
from pathlib import Path
from textwrap import dedent
from typing import Any

import pytest

from labsim import World
from labsim.race.report import Race, RacingAccess, group_by_line

pytestmark = pytest.mark.quick

SEEDS = 4  # enough for each of two threads to come first

Find = Callable[..., list[Race]]


@pytest.fixture
def find(tmp_path: Path) -> Find:
    """Return a function that runs a program's main() in its own world, and returns the races."""

    def find(source: str, seed: object = 0, others: dict[str, str] | None = None, **options: Any) -> list[Race]:
        for name, text in {"program.py": source, **(others or {})}.items():
            file = tmp_path / name
            if not file.exists() or file.read_text() != dedent(text):  # an unchanged file is instrumented only once
                file.write_text(dedent(text))
        options = {"fresh": [tmp_path], "watch": lambda path: path.startswith(str(tmp_path)), "limit": 100, **options}
        with World(f"seed {seed}", **options) as world:
            world.run(world.load("program", tmp_path / "program.py").main)
            assert world.detector is not None
            return world.detector.races

    return find


def test_comprehensions_that_unpack_can_be_watched(find: Find) -> None:
    source = """
        def main():
            assert ({**d for d in [{1: 2}]}, [*items for items in [[3], [4]]]) == ({1: 2}, [3, 4])
    """
    assert find(source) == []


def test_instrumented_patterns_match_the_same_values(find: Find) -> None:
    source = """
        from dataclasses import dataclass

        @dataclass
        class Point:
            x: object
            y: object = 0

        class Numbers:
            top = 3

        def kind(value):
            match value:
                case Point(1, y=[first, *_]):
                    return first
                case Point(x=Numbers.top) | Point(_, Numbers.top) | {Numbers.top: Point()}:
                    return "top"
                case str(text) | Point(x=str(text)):
                    return text
                case Point(z=_) | Point():
                    return "point"
                case int():
                    return value
                case Missing():
                    return None
                case Undefined(x=_):  # Python does not look this name up before it gets here
                    return None

        Missing = None

        def main():
            values = [Point(1, [2]), Point(3), Point(1, 3), {3: Point(0)}, "a", Point("b"), Point(5), 6]
            assert [kind(value) for value in values] == [2, "top", "top", "top", "a", "b", "point", 6]
            try:
                kind(0.5)
            except TypeError:
                return  # Missing is no class
            raise AssertionError
    """
    assert find(source) == []


def test_variable_that_only_patterns_assign_can_be_shared(find: Find) -> None:
    source = """
        import threading

        def main():
            for value in (1, 2):
                match value:
                    case number:
                        threading.Thread(target=lambda: print(number, end="")).start()
    """
    assert {race.variable for seed in range(SEEDS) for race in find(source, seed)} == {"the variable number of main"}


def test_locals_contains_only_names_of_the_program(find: Find) -> None:
    source = """
        def main():
            items, count = [[1]], 0
            def add():
                nonlocal count
                count += 1
            items[0][0] += 1
            match items:
                case list(found): pass
            assert [*locals()] == [*vars()] and {*locals()} == {"items", "count", "add", "found"}
            assert dir() == sorted(locals()) and not any("labsim" in name for name in globals())
    """
    assert find(source) == []


def test_classes_can_call_inherited_class_methods(find: Find) -> None:
    source = """
        class Base:
            roles = []

            def __init_subclass__(cls):
                super().__init_subclass__()
                cls.roles.append(cls)

            @classmethod
            def make(cls):
                return cls()

        class Role(Base):
            def __new__(cls):
                return super().__new__(cls)

            def __init_subclass__(cls):
                super().__init_subclass__()

            @classmethod
            def make(cls):
                return super().make()

        class Leader(Role):
            pass

        def main():
            assert type(Leader.make()) is Leader and Base.roles == [Role, Leader]
    """
    assert find(source) == []


# -- constructs --------------------------------------------------------------------------------------------------------

TWO_THREADS = """
import copy, heapq, json, threading, time
from collections import defaultdict, deque
from copy import deepcopy
from dataclasses import asdict, dataclass, field

class Base:
    def inherited(self):
        return self.x

class S(Base):
    def __init__(self):
        self.x = 0
        self.pair = (1, 2)
        self.items = [3, 1, 2]
        self.table = {{1: 1}}
        self.counts = defaultdict(int)
        self.group = {{1}}
        self.line = deque([1])
        self.other = None
        self.__hidden = 0

    @property
    def prop(self):
        return self.x

    def hide(self):
        self.__hidden = 1

    def hidden(self):
        return self.__hidden

class Slots:
    __slots__ = ("x",)
    def __init__(self):
        self.x = 0

class Counter:
    count = 0

@dataclass
class Args:
    Term: int = 0
    Entries: list = field(default_factory=list)

@dataclass(frozen=True)
class Entry:
    Command: list

@dataclass(slots=True)
class Slim:
    Entries: list

class Items(list):
    pass

total = 0

def main():
    s, slots, args, special = S(), Slots(), Args(Entries=[[1]]), Items([1])
    entry, slim = Entry([1]), Slim([1])
    lock = threading.Lock()
    shared, closed = 0, [0]

    def first():
        {declare}
        {guard}
            {first}  # first

    def second():
        {declare}
        {guard}
            {second}  # second

    threads = [threading.Thread(target=first), threading.Thread(target=second)]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
"""

CONSTRUCTS = {  # what one thread does, what the other does, and the variable
    "attribute": ("s.x = 1", "print(s.x, end='')", "S.x"),
    "two writes": ("s.x = 1", "s.x = 2", "S.x"),
    "augmented": ("s.x += 1", "s.x += 1", "S.x"),
    "augmented by a call": ("s.x += abs(2)", "s.x", "S.x"),
    "tuple target": ("s.x, y = 1, 2", "s.x", "S.x"),
    "starred target": ("y, *s.x = 1, 2", "s.x", "S.x"),
    "unpacking a list": ("s.items[0] = 1", "a, b, c = s.items", "S.items"),
    "walrus": ("s.x = (y := 1)", "(y := s.x)", "S.x"),
    "with target": ("open_it = memoryview(b'')\n            with open_it as s.x: pass", "s.x", "S.x"),
    "for target": ("for s.x in (1, 2): pass", "s.x", "S.x"),
    "annotated": ("s.x: int = 1", "s.x", "S.x"),
    "del attribute": ("del s.x", "hasattr(s, 'x')", "S.x"),
    "condition": ("s.x = 1", "1 if s.x else 2", "S.x"),
    "comparison": ("s.x = 1", "0 < s.x < 3", "S.x"),
    "f-string": ("s.x = 1", "f'{s.x}'", "S.x"),
    "return of a lambda": ("s.x = 1", "(lambda: s.x)()", "S.x"),
    "default argument": ("s.x = 1", "(lambda x=s.x: x)()", "S.x"),
    "starred call": ("s.pair = (3, 4)", "print(*s.pair, end='')", "S.pair"),
    "keyword argument": ("s.x = 1", "dict(x=s.x)", "S.x"),
    "assert": ("s.x = 1", "assert s.x in (0, 1)", "S.x"),
    "match": ("s.x = 1", "match s.x:\n                case 0: pass", "S.x"),
    "class pattern": ("s.x = 1", "match [s]:\n                case [S(x=int(y))]: pass", "S.x"),
    "class pattern by position": ("args.Term = 1", "match args:\n                case Args(2, _): pass", "Args.Term"),
    "value pattern": ("s.x = 1", "match 0:\n                case s.x: pass", "S.x"),
    "comprehension": ("s.x = 1", "[y + s.x for y in (1, 2)]", "S.x"),
    "generator expression": ("s.x = 1", "sum(s.x for _ in (1, 2))", "S.x"),
    "dict comprehension": ("s.x = 1", "{y: s.x for y in (1,)}", "S.x"),
    "chained": ("s.other = S()", "s.other and 1", "S.other"),
    "private name": ("s.hide()", "s.hidden()", "S._S__hidden"),
    "property": ("s.x = 1", "s.prop", "S.x"),
    "inherited": ("s.x = 1", "s.inherited()", "S.x"),
    "slots": ("slots.x = 1", "slots.x", "Slots.x"),
    "class variable": ("Counter.count += 1", "Counter.count", "Counter.count"),
    "dataclass field": ("args.Term = 1", "args.Term", "Args.Term"),
    "getattr": ("s.x = 1", "getattr(s, 'x')", "S.x"),
    "getattr with a default": ("s.x = 1", "getattr(s, 'x', 0)", "S.x"),
    "setattr": ("setattr(s, 'x', 1)", "s.x", "S.x"),
    "delattr": ("delattr(s, 'x')", "hasattr(s, 'x')", "S.x"),
    "vars, one": ("vars(s)['x'] = 1", "s.x", "S.x"),
    "vars, all": ("s.x = 1", "list(vars(s).values())", "S.x"),
    "__dict__": ("s.x = 1", "s.__dict__['x']", "S.x"),
    "element": ("s.items[0] = 1", "s.items[0]", "S.items"),
    "element from the end": ("s.items[-1] = 1", "s.items[2]", "S.items"),
    "element augmented": ("s.items[1] += 1", "s.items[1] += 1", "S.items"),
    "element augmented by a call": ("s.items[1] += abs(1)", "s.items[1]", "S.items"),
    "slice": ("s.items[0] = 1", "s.items[0:2]", "S.items"),
    "slice in a comprehension": ("s.items[0] = 1", "[y for y in s.items[0:2]]", "S.items"),
    "slice target": ("s.items[1:] = [5]", "s.items[0]", "S.items"),
    "del element": ("del s.items[0]", "s.items[0]", "S.items"),
    "append": ("s.items.append(4)", "s.items[0]", "S.items"),
    "append of a call": ("s.items.append(abs(4))", "len(s.items)", "S.items"),
    "insert": ("s.items.insert(0, abs(4))", "s.items.count(1)", "S.items"),
    "pop": ("s.items.pop()", "if s.items: pass", "S.items"),
    "sort": ("s.items.sort(key=abs)", "sorted(s.items)", "S.items"),
    "+= on a list": ("s.items += [4]", "4 in s.items", "S.items"),
    "+= of a constant": ("items = s.items; items += b'x'", "len(s.items)", "S.items"),
    "*= on an alias": ("items = s.items; items *= 2", "len(s.items)", "S.items"),
    "+= on an alias": ("items = s.items; items += [4]", "sum(s.items)", "S.items"),
    "heapq": ("heapq.heappush(s.items, 5)", "max(s.items)", "S.items"),
    "max-heap": ("heapq.heappush_max(s.items, 5)", "max(s.items)", "S.items"),
    "unpacking in a comprehension": ("s.items.pop()", "[*y for y in [s.items]]", "S.items"),
    "iteration": ("s.items.clear()", "for y in s.items: print(y, end='')", "S.items"),
    "iteration in a comprehension": ("s.items.reverse()", "[y for y in s.items]", "S.items"),
    "enumerate": ("s.items[0] = 1", "for i, y in enumerate(s.items): pass", "S.items"),
    "not": ("s.items.pop()", "not s.items", "S.items"),
    "while": ("s.items.pop()", "while s.items: break", "S.items"),
    "star in a list": ("s.items.pop()", "[*s.items]", "S.items"),
    "concatenation": ("s.items.pop()", "s.items + [1]", "S.items"),
    "join": ("s.items[0] = 'a'", "''.join(s.items) if False else str(s.items)", "S.items"),
    "copy": ("s.items[0] = 1", "s.items.copy()", "S.items"),
    "copy.copy": ("s.items[0] = 1", "copy.copy(s.items)", "S.items"),
    "deepcopy": ("args.Entries[0].append(1)", "deepcopy(args)", "Args.Entries"),
    "deepcopy of what never changes": ("entry.Command.append(1)", "deepcopy((entry,))", "the list"),
    "deepcopy of slots": ("slim.Entries.append(1)", "deepcopy([slim])", "Slim.Entries"),
    "asdict": ("args.Entries.append(1)", "asdict(args)", "Args.Entries"),
    "json": ("s.items[0] = 1", "json.dumps({'a': s.items})", "S.items"),
    "dict item": ("s.table[1] = 2", "s.table[1]", "S.table"),
    "dict get": ("s.table[2] = 2", "s.table.get(2)", "S.table"),
    "dict del": ("del s.table[1]", "1 in s.table", "S.table"),
    "dict update": ("s.table.update(a=1)", "{**s.table}", "S.table"),
    "dict items": ("s.table.setdefault(3, 4)", "for k, v in s.table.items(): print(k, end='')", "S.table"),
    "defaultdict, read": ("s.counts['a']", "s.counts['a']", "S.counts"),
    "set add": ("s.group.add(2)", "2 in s.group", "S.group"),
    "set union": ("s.group.discard(1)", "s.group.union({3})", "S.group"),
    "deque": ("s.line.append(2)", "s.line.popleft()", "S.line"),
    "a list's subclass": ("special.append(1)", "special[0]", "the Items"),
    "closed list": ("closed[0] += 1", "closed[0]", "the list"),
    "nonlocal": ("shared += 1", "shared += 1", "the variable shared of main"),
    "nonlocal, read": ("shared = 1", "print(shared, end='')", "the variable shared of main"),
    "nonlocal, for": ("for shared in (1, 2): pass", "(shared)", "the variable shared of main"),
    "nonlocal, walrus": ("(shared := 1)", "[shared for _ in (1,)]", "the variable shared of main"),
    "nonlocal, tuple": ("shared, y = 1, 2", "shared", "the variable shared of main"),
    "nonlocal, pattern": ("match 1:\n                case shared: pass", "shared", "the variable shared of main"),
    "nonlocal, star in a pattern": (
        "match [1]:\n                case [*shared]: pass",
        "shared",
        "the variable shared of main",
    ),
    "nonlocal, rest of a pattern": (
        "match {}:\n                case {**shared}: pass",
        "shared",
        "the variable shared of main",
    ),
    "nonlocal, exception": (
        "try: 1 / 0\n            except ZeroDivisionError as shared: pass",
        "try: shared\n            except NameError: pass",
        "the variable shared of main",
    ),
    "global": ("total += 1", "total += 1", "program.total"),
    "global, read": ("total = 1", "print(total, end='')", "program.total"),
}


def _two_threads(first: str, second: str, guard: str) -> str:
    declare = "\n        ".join(
        f"{word} {name}"
        for word, name in (("nonlocal", "shared"), ("global", "total"))
        if re.search(rf"\b{name}\b", first)
    )
    return TWO_THREADS.format(first=first, second=second, guard=guard, declare=declare or "pass")


@pytest.mark.parametrize("construct", CONSTRUCTS)
def test_construct_races_only_without_the_lock(find: Find, construct: str) -> None:
    first, second, variable = CONSTRUCTS[construct]
    racy, locked = (_two_threads(first, second, guard) for guard in ("if True:", "with lock:"))
    lines = racy.splitlines()
    ends = [i + 1 for i, line in enumerate(lines) if line.endswith(("# first", "# second"))]
    begins = [i + 1 for i, line in enumerate(lines) if line.endswith("if True:")]
    sides = [range(begin, end + 1) for begin, end in zip(begins, ends, strict=True)]
    for seed in range(SEEDS):
        races = find(racy, seed)
        assert {_whole(race.variable) for race in races} == {variable}, seed
        for race in races:
            sides_seen = {i for a in (race.first, race.second) for i, side in enumerate(sides) if _lines(a) & {*side}}
            assert sides_seen == {0, 1}
    for seed in range(SEEDS):
        assert find(locked, seed) == []


def _whole(variable: str) -> str:
    """Return the container that a variable belongs to. Only some orders of two accesses name the element, too."""
    return re.sub(r"^an element of |\[-?\d+\]$| used in .*$", "", variable)


def _lines(access: RacingAccess) -> set[int]:
    return {place.line for place in access.stack}


# -- what orders accesses ----------------------------------------------------------------------------------------------

ORDERED = {
    "start and join": """
        def main():
            box.x = 1
            thread = threading.Thread(target=lambda: change(box))
            thread.start()
            thread.join()
            change(box)
        """,
    "start and is_alive": """
        def main():
            thread = threading.Thread(target=lambda: change(box))
            thread.start()
            while thread.is_alive():
                time.sleep(0.01)
            change(box)
        """,
    "join by several threads": """
        def main():
            thread = threading.Thread(target=lambda: change(box))
            thread.start()
            def read():
                thread.join()
                assert box.x == 1 and not thread.is_alive()
            together(read, read, read)
        """,
    "lock": """
        def main():
            lock = threading.Lock()
            def go():
                for _ in range(10):
                    with lock:
                        change(box)
            together(go, go, go)
        """,
    "rlock": """
        def main():
            lock = threading.RLock()
            def go():
                with lock:
                    with lock:
                        change(box)
                    change(box)
            together(go, go, go)
        """,
    "condition": """
        def main():
            ready, cond = [], threading.Condition()
            def producer():
                change(box)
                with cond:
                    ready.append(1)
                    cond.notify_all()
            def consumer():
                with cond:
                    cond.wait_for(lambda: ready)
                change(box)
            together(consumer, producer)
        """,
    "event, wait": """
        def main():
            done = threading.Event()
            def producer():
                change(box)
                done.set()
            def consumer():
                done.wait()
                change(box)
            together(consumer, producer)
        """,
    "event, is_set": """
        def main():
            done = threading.Event()
            def producer():
                change(box)
                done.set()
            def consumer():
                while not done.is_set():
                    time.sleep(0.01)
                change(box)
            together(consumer, producer)
        """,
    "event, is_set while others wait": """
        def main():
            def round():
                done, it = threading.Event(), Box()
                def producer():
                    change(it)
                    done.set()
                def consumer():
                    while not done.is_set():
                        pass
                    assert it.x == 1
                together(consumer, done.wait, done.wait, producer)
            for _ in range(20):
                round()
        """,
    "event, clear": """
        def main():
            busy = threading.Event()
            busy.set()
            def producer():
                change(box)
                busy.clear()
            def consumer():
                while busy.is_set():
                    time.sleep(0.01)
                change(box)
            together(consumer, producer)
        """,
    "semaphore": """
        def main():
            sem = threading.Semaphore(0)
            def producer():
                change(box)
                sem.release()
            def consumer():
                sem.acquire()
                change(box)
            together(consumer, producer)
        """,
    "barrier": """
        def main():
            barrier, boxes = threading.Barrier(2), [Box(), Box()]
            def go(mine, other):
                change(boxes[mine])
                barrier.wait()
                change(boxes[other])
            together(lambda: go(0, 1), lambda: go(1, 0))
        """,
    "queue": """
        def main():
            q = queue.Queue()
            def producer():
                for _ in range(5):
                    new = Box()
                    change(new)
                    q.put(new)
                q.put(None)
            def consumer():
                while (got := q.get()) is not None:
                    change(got)
            together(consumer, producer)
        """,
    "simple queue": """
        def main():
            q = queue.SimpleQueue()
            def producer():
                new = Box()
                new.items.append(2)
                q.put(new)
            def consumer():
                q.get().items.append(3)
            together(consumer, producer)
        """,
    "simple queue, two producers": """
        def main():
            q = queue.SimpleQueue()
            def producer():
                for _ in range(50):
                    new = Box()
                    change(new)
                    q.put(new)
            def consumer():
                for _ in range(100):
                    change(q.get())
            together(consumer, producer, producer)
        """,
    "simple queue, two consumers": """
        def main():
            q = queue.SimpleQueue()
            def producer():
                for _ in range(100):
                    new = Box()
                    change(new)
                    q.put(new)
            def consumer():
                for _ in range(50):
                    change(q.get())
            together(consumer, consumer, producer)
        """,
    "copies of a class, and of an object that takes its own lock": """
        def main():
            class Safe:
                count = 0
                def __init__(self):
                    self.lock = threading.Lock()
                    self.items = []
                def __deepcopy__(self, memo):
                    with self.lock:
                        return self.items[:]
                def add(self):
                    with self.lock:
                        self.items.append(1)
                        Safe.count += 1
            safe = Safe()
            together(safe.add, lambda: copy.deepcopy([safe, Safe]), safe.add)
        """,
    "timer": """
        def main():
            change(box)
            timer = threading.Timer(0.1, lambda: change(box))
            timer.start()
            timer.join()
            change(box)
        """,
    "pool": """
        def main():
            change(box)
            with ThreadPoolExecutor(2) as pool:
                future = pool.submit(change, box)
                future.result()
                change(box)
                pool.submit(change, box)
            change(box)
        """,
    "handler of logging": """
        def main():
            class Lines(logging.Handler):
                def emit(self, record):
                    change(box)
            log = logging.getLogger("lines")
            log.propagate = False
            log.addHandler(Lines())
            together(*[lambda: log.error("x")] * 3)
        """,
    "formatter of logging": """
        def main():
            class Counting(logging.Formatter):
                def format(self, record):
                    change(box)
                    return ""
            handler = logging.StreamHandler()
            handler.setFormatter(Counting())
            logging.root.addHandler(handler)
            together(*[lambda: logging.error("x")] * 3)
        """,
    "a lock used as a signal": """
        def main():
            signal = threading.Lock()
            signal.acquire()
            def producer():
                change(box)
                signal.release()
            def consumer():
                with signal:
                    change(box)
            together(consumer, producer)
        """,
    "thread-local": """
        def main():
            local = threading.local()
            def go():
                local.x = 0
                for _ in range(5):
                    local.x += 1
                    time.sleep(0)
            together(go, go)
        """,
    "elements of one's own": """
        def main():
            items = [0, 0, 0]
            def go(i):
                for _ in range(5):
                    items[i] += 1
            together(lambda: go(0), lambda: go(1), lambda: go(-1))
            assert items == [5, 5, 5]
        """,
    "objects at one address": """
        def main():
            def go():
                for i in range(50):
                    new = Box()
                    new.items = [i]
                    new.items.append(i)
                    slots = Slots()
                    slots.x = i
                    change(new)
                    del new, slots
            together(go, go)
        """,
    "reads alone": """
        def main():
            def go():
                return box.x, box.items[0], len(box.items), [*box.items], getattr(box, "x")
            together(go, go, go)
        """,
    "a variable that was settled before": """
        def main():
            base = 5
            def go():
                return base + 1
            together(go, go)
        """,
    "what each activation has": """
        def main():
            def go():
                count = 0
                def add():
                    nonlocal count
                    count += 1
                for _ in range(5):
                    add()
                    time.sleep(0)
                assert count == 5
            together(go, go)
        """,
    "an exception": """
        def main():
            lock = threading.Lock()
            def go():
                try:
                    with lock:
                        box.missing
                except AttributeError:
                    with lock:
                        box.missing = 1
            together(go, go)
        """,
    "a pattern's variable with the name of a global one": """
        def main():
            def write():
                global rest
                rest = 1
            def match():
                match {1: 2}:
                    case {**rest}:
                        return len(rest)
            together(write, match)
        """,
    "a lock taken on the way to an access": """
        def main():
            lock = threading.RLock()
            def value():
                lock.acquire()
                return 1
            def go():
                box.x = value()
                lock.release()
                box.items.append(value())
                lock.release()
                box.items[0] = value()
                lock.release()
                box.items.insert(0, value())
                lock.release()
            together(go, go)
        """,
}

ORDERED_TOP = """
import copy, logging, queue, threading, time
from concurrent.futures import ThreadPoolExecutor

class Box:
    def __init__(self):
        self.x = 0
        self.items = [1]

class Slots:
    __slots__ = ("x",)

box = Box()

def change(it):
    it.x += 1
    it.items.append(it.x)
    it.items[0] = len(it.items)

def together(*functions):
    threads = [threading.Thread(target=f) for f in functions]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
"""


@pytest.mark.parametrize("what", ORDERED)
def test_ordered_accesses_do_not_race(find: Find, what: str) -> None:
    for seed in range(SEEDS):
        assert find(ORDERED_TOP + dedent(ORDERED[what]), seed) == []


ACCESSORS = {
    "descriptor": """
        class Field:
            def __get__(self, obj, cls):
                with lock:
                    return obj.__dict__["x"]
            def __set__(self, obj, value):
                with lock:
                    obj.__dict__["x"] = value
        class Node:
            x = Field()
        """,
    "super().__setattr__": """
        class Node:
            def __setattr__(self, name, value):
                with lock:
                    super().__setattr__(name, value)
        """,
    "object.__setattr__": """
        class Node:
            def __setattr__(self, name, value):
                with lock:
                    object.__setattr__(self, name, value)
        """,
    "property of the object's second class": """
        class Node:
            def __init__(self):
                self._x = 0
                self.__class__ = Leader
        class Leader(Node):
            @property
            def x(self):
                with lock:
                    return self._x
            @x.setter
            def x(self, value):
                with lock:
                    self._x = value
        """,
}


@pytest.mark.parametrize("accessor", ACCESSORS)
def test_code_that_runs_at_each_access_can_take_the_lock(find: Find, accessor: str) -> None:
    main = """
        def main():
            node = Node()
            node.x = 0
            def change():
                node.x = 1
            together(change, change)
    """
    source = ORDERED_TOP + dedent(ACCESSORS[accessor]) + dedent(main)
    for seed in range(SEEDS):
        assert find(source + "lock = threading.RLock()", seed) == []
        assert find(source + "import contextlib\nlock = contextlib.nullcontext()", seed) != []


@pytest.mark.parametrize(
    ("method", "result", "use"),
    [
        ("__setitem__", "super().__setitem__(*args)", "table[0] = 1"),
        ("__getitem__", "list.__getitem__(self, *args)", "table[-1]"),
        ("__delitem__", "super().__delitem__(*args)", "del table[0]"),
        ("__contains__", "super().__contains__(*args)", "1 in table"),
        ("__len__", "super().__len__()", "len(table)"),
        ("__iter__", "iter(self.copy())", "sum(table)"),
        ("__repr__", "super().__repr__()", "f'{table}'"),
        ("pop", "super().pop()", "table.pop()"),
        ("__reduce__", "list, (self[:],)", "copy.deepcopy([table])"),
    ],
)
def test_methods_of_a_container_can_take_the_lock(find: Find, method: str, result: str, use: str) -> None:
    program = f"""
        class Table(list):
            def append(self, value):
                with lock:
                    super().append(value)
            def {method}(self, *args):
                with lock:
                    return {result}
        def main():
            table = Table([1])
            def use():
                {use}
            together(use, lambda: table.append(2))
    """
    source = ORDERED_TOP + dedent(program)
    assert find(source + "lock = threading.Lock()") == []
    assert find(source + "import contextlib\nlock = contextlib.nullcontext()") != []


@pytest.mark.parametrize(
    ("read", "has_race"),
    [
        ("pickle.dumps(Holder('name'))", False),
        ("pickle.dumps(Holder('box'))", True),
        ("copy.copy(Holder('box'))", False),
        ("json.dumps([box], default=id)", False),
        ("json.dumps([box], default=vars)", True),
        ("json.dumps([box], default=lambda obj: obj.items)", True),
        ("json.dumps([box], cls=Encoder)", True),
        ("json.dumps(dataclasses.make_dataclass('Shown', ['items'])(box.items), default=str)", True),
        ("object.__getstate__(box)", True),
    ],
)
def test_serializing_reads_only_what_the_program_chooses(find: Find, read: str, has_race: bool) -> None:
    program = f"""
        import dataclasses, json, pickle
        class Holder:
            def __init__(self, name):
                self.name, self.box = name, box
            def __getstate__(self):
                return dict(value=getattr(self, self.name))
        class Encoder(json.JSONEncoder):
            def default(self, obj):
                return obj.__dict__
        def main():
            together(lambda: change(box), lambda: {read})
    """
    assert bool(find(ORDERED_TOP + dedent(program))) == has_race


def test_getattribute_can_take_the_lock(find: Find) -> None:
    source = """
        import threading
        lock = threading.RLock()

        class Node:
            def __getattribute__(self, name):
                with lock:
                    return super().__getattribute__(name)
            def __setattr__(self, name, value):
                with lock:
                    super().__setattr__(name, value)

        def main():
            node = Node()
            node.x = 0
            threading.Thread(target=lambda: node.x).start()
            node.x = 1
    """
    for seed in range(SEEDS):
        assert find(source, seed) == []


def test_sleeping_does_not_order_accesses(find: Find) -> None:
    source = """
    def main():
        def late():
            time.sleep(5)
            change(box)
        together(late, lambda: change(box))
    """
    for seed in range(SEEDS):
        assert {race.variable for race in find(ORDERED_TOP + dedent(source), seed)} == {"Box.x", "Box.items"}


def test_locks_of_standard_library_do_not_order_accesses(find: Find) -> None:
    """The end of a thread and the start of the next one both use a lock of `threading`."""
    source = """
    def main():
        threading.Thread(target=lambda: change(box)).start()
        time.sleep(1)
        threading.Thread(target=lambda: change(box)).start()
        time.sleep(1)
    """
    for seed in range(SEEDS):
        assert {race.variable for race in find(ORDERED_TOP + dedent(source), seed)} == {"Box.x", "Box.items"}


# -- comparison with the definition ------------------------------------------------------------------------------------

NOTEBOOK = """
import threading

events = []  # (thread, what, on which, line), in the order in which they happened

def note(what, on, line=0):
    events.append((threading.get_ident(), what, on, line))
"""

RANDOM_TOP = """
import threading, time
from notebook import note

class Box:
    def __init__(self):
        self.a = self.b = 0
        self.items = [0, 0, 0]
        self.table = {0: 0}

box = Box()
locks = [threading.Lock(), threading.RLock(), threading.Condition()]

def main():
    shared = 0
"""

ACCESSES = {  # source, and what it does: (read or write, of which variable, of which part of a list)
    "box.a": ("r", "a", None),
    "box.a = 1": ("w", "a", None),
    "box.a += 1": ("w", "a", None),
    "box.b": ("r", "b", None),
    "box.b = 1": ("w", "b", None),
    "shared": ("r", "shared", None),
    "shared += 1": ("w", "shared", None),
    "box.items[0]": ("r", "items", 0),
    "box.items[0] = 1": ("w", "items", 0),
    "box.items[1]": ("r", "items", 1),
    "box.items[1] += 1": ("w", "items", 1),
    "box.items.append(1)": ("w", "items", "structure"),
    "len(box.items)": ("r", "items", "structure"),
    "sum(box.items)": ("r", "items", "all"),
    "box.table[0]": ("r", "table", None),
    "box.table[0] = 1": ("w", "table", None),
}

Event = tuple[int, str, str, int]


class RandomProgram:
    """A random program: threads start and join each other, take locks, sleep, and access shared variables.

    The program notes each access, start and release just before it, and each join and acquire just after it. `races`
    computes the races from these notes alone. Each line accesses a variable at most once.
    """

    def __init__(self, seed: int) -> None:
        self.draw = random.Random(seed)
        self.lines = RANDOM_TOP.splitlines()
        self.accesses: dict[int, tuple[str, str, object]] = {}  # by line
        names = [f"t{i}" for i in range(self.draw.randint(2, 6))]
        starts: dict[str, list[str]] = {name: [] for name in ["main", *names]}
        for i, name in enumerate(names):
            starts[self.draw.choice(["main", "main", *names[:i]])].append(name)
        for name in names:
            self.lines += [f"    def {name}():", "        nonlocal shared", f"        note('begin', '{name}')"]
            self._body("        ", starts[name])
            self.lines.append(f"        note('end', '{name}')")
        self.lines += [f"    {name} = threading.Thread(target={name})" for name in names]
        self._body("    ", starts["main"])

    def _body(self, pad: str, starts: list[str]) -> None:
        draw, running = self.draw, []
        steps = ["start"] * len(starts) + draw.choices(["access", "lock", "sleep", "join"], [4, 4, 1, 1], k=8)
        draw.shuffle(steps)
        for step in steps:
            if step == "access":
                self._access(pad)
            elif step == "lock":
                lock = draw.randrange(3)
                self.lines += [f"{pad}with locks[{lock}]:", f"{pad}    note('acquire', 'lock{lock}')"]
                for _ in range(draw.randint(1, 3)):
                    self._access(pad + "    ")
                self.lines.append(f"{pad}    note('release', 'lock{lock}')")
            elif step == "sleep":
                self.lines.append(f"{pad}time.sleep({draw.choice((0, 0.01, 0.02))})")
            elif step == "start":
                running.append(starts.pop())
                self.lines.append(f"{pad}note('start', '{running[-1]}'); {running[-1]}.start()")
            elif running:
                child = running.pop(draw.randrange(len(running)))
                self.lines.append(f"{pad}{child}.join(); note('join', '{child}')")

    def _access(self, pad: str) -> None:
        source = self.draw.choice(list(ACCESSES))
        line = len(self.lines) + 1
        self.accesses[line] = ACCESSES[source]
        self.lines.append(f"{pad}note('access', '', {line}); {source}")

    def races(self, events: list[Event]) -> dict[str, set[frozenset[int]]]:
        """Return the pairs of lines that raced, by variable."""
        before: list[set[int]] = []  # for each event, the numbers of all events that happened before it
        newest: dict[int, int] = {}  # the last event of each thread
        passed_on: dict[str, set[int]] = {}  # what happened before a lock's release, or a thread's start or end
        found: dict[str, set[frozenset[int]]] = {}
        for number, (thread, what, on, line) in enumerate(events):
            known = {newest[thread], *before[newest[thread]]} if thread in newest else set()
            if what in ("acquire", "join", "begin"):
                known |= passed_on.get(on, set())
            if what in ("release", "end", "start"):
                passed_on[on] = known | {number}
            newest[thread] = number
            before.append(known)
            for other, (_, _, _, earlier) in enumerate(events[:number] if line else []):
                if earlier and other not in known and _conflict(self.accesses[earlier], self.accesses[line]):
                    found.setdefault(self.accesses[line][1], set()).add(frozenset((earlier, line)))
        return found


def _conflict(one: tuple[str, str, object], other: tuple[str, str, object]) -> bool:
    (how, variable, part), (other_how, other_variable, other_part) = one, other
    if variable != other_variable or "w" not in (how, other_how):
        return False
    if ("w", "structure") in ((how, part), (other_how, other_part)):
        return True  # a change of a list's length or order conflicts with every other access
    return part == other_part or (part != "structure" != other_part and "all" in (part, other_part))


@pytest.mark.ci
@pytest.mark.slow
@pytest.mark.parametrize("schedule", ["random", "pct"])
def test_races_in_random_programs_match_the_definition(tmp_path: Path, schedule: Any) -> None:
    """Every variable that has a race is reported, and every pair of lines that is reported has raced."""
    racy = 0
    (tmp_path / "notebook.py").write_text(NOTEBOOK)
    path = tmp_path / "program.py"
    for seed in range(40):
        program = RandomProgram(seed)
        source = "\n".join(program.lines)
        path.write_text(source)
        watch = str(path).__eq__
        with World(str(seed), fresh=[tmp_path], watch=watch, share=0.2, schedule=schedule, limit=100) as world:
            world.run(world.load("program", path).main)
            world.run(world.import_module("time").sleep, 10)  # for threads that no other thread joins
            expected = program.races(world.import_module("notebook").events)
            assert world.detector is not None
            found: dict[str, set[frozenset[int]]] = {}
            for race in world.detector.races:
                variable = re.sub(r"Box\.|\[\d\]|the variable | of main", "", race.variable)
                found.setdefault(variable, set()).add(frozenset((race.first.place.line, race.second.place.line)))
        assert found.keys() == expected.keys(), source
        assert all(found[variable] <= expected[variable] for variable in found), source
        racy += bool(found)
    assert racy > 10


# -- memory, scheduling points and reports ---------------------------------------------------------------------------------


def test_race_in_iterable_of_a_comprehension_is_found(find: Find) -> None:
    """The instrumented code cannot assign a name in the iterable of a comprehension."""
    source = """
    table = {1: [1, 2]}

    def main():
        together(lambda: [x for x in table[1]], lambda: table.pop(2, 0))
    """
    (race,) = find(ORDERED_TOP + dedent(source))
    assert "table[1]" in race.first.source == race.second.source


@pytest.mark.ci
def test_detector_forgets_deleted_objects(find: Find, tmp_path: Path) -> None:
    """The program creates thousands of messages, of types with and without weak references."""
    source = """
    def main():
        lock = threading.Lock()
        def go():
            for i in range(3_000):
                with lock:
                    box.last = {"term": i, "entries": [Box(), i]}
                    box.last["entries"].append(Box())
        together(go, go)
    """
    (tmp_path / "program.py").write_text(ORDERED_TOP + dedent(source))
    with World("0", fresh=[tmp_path], watch=lambda path: True) as world:
        world.run(world.load("program", tmp_path / "program.py").main)
        assert world.detector is not None
        assert len([*world.detector.variables.objects()]) < 2500


def test_clocks_of_ended_threads_are_reused(find: Find, tmp_path: Path) -> None:
    source = """
    def main():
        lock = threading.Lock()
        def go():
            with lock:
                change(box)
        for _ in range(500):
            threading.Thread(target=go).start()
            time.sleep(0.01)
            with lock:
                change(box)
    """
    (tmp_path / "program.py").write_text(ORDERED_TOP + dedent(source))
    with World("0", fresh=[tmp_path], watch=lambda path: True) as world:
        world.run(world.load("program", tmp_path / "program.py").main)
        assert world.detector is not None
        assert world.detector.races == []
        assert len(world.detector._clocks.lengths) < 10


def test_each_pair_of_lines_is_reported_once(find: Find) -> None:
    source = """
    def main():
        def go():
            for _ in range(100):
                box.x += 1
                time.sleep(0.01)
        together(go, go, go)
    """
    (race,) = find(ORDERED_TOP + dedent(source))
    assert race.summary == "Box.x: write in main.<locals>.go, line 30 / write in main.<locals>.go, line 30"


def test_races_are_grouped_by_unlocked_line(find: Find) -> None:
    source = """
    lock = threading.Lock()

    def main():
        def locked():
            for _ in range(9):
                with lock:
                    box.x += 1
                    box.y = 1
                    box.x = 2
        def unlocked():
            for _ in range(9):
                box.x, box.y  # no lock
                time.sleep(0)
                box.x  # no lock
        together(locked, locked, unlocked)
    """
    program = ORDERED_TOP + dedent(source)
    missing = [i + 1 for i, line in enumerate(program.splitlines()) if line.endswith("# no lock")]
    races = find(program, share=0.2)
    assert len(races) > 3
    grouped = group_by_line(races)
    assert sorted(line for race in grouped for _, line in race.unlocked_lines) == missing
    both = next(str(race) for race in grouped if race.unlocked_lines == {(race.first.place.file, missing[0])})
    assert re.search(
        r"  The same line causes more races:\n(    Box.x: .*\n)*    Box.y: read in .*unlocked, line ", both
    )


def test_instrumented_accesses_are_scheduling_points(tmp_path: Path) -> None:
    """An update is lost only if another thread runs between read and write. `share` says how often that happens."""
    source = """
    def main():
        def go():
            for _ in range(20):
                box.last = box.x
                box.x = box.last + 1
        together(go, go)
        return box.x
    """
    path = tmp_path / "program.py"
    path.write_text(ORDERED_TOP + dedent(source))
    lost = {}
    for share in (0.0, 0.005, 0.5):
        results = []
        for seed in range(20):
            with World(f"{seed}", fresh=[tmp_path], watch=str(path).__eq__, share=share, switch=0.0) as world:
                results.append(world.run(world.load("program", path).main))
        lost[share] = sum(result < 40 for result in results)
    assert lost[0.0] == 0 < lost[0.005] < lost[0.5] == 20


def test_report_on_unlocked_flag_suggests_an_event(find: Find) -> None:
    source = """
    def main():
        box.dead = False
        def poll():
            while not box.dead:
                time.sleep(0.1)
        threading.Thread(target=poll, name="poller").start()
        time.sleep(1)
        box.dead = True
        time.sleep(1)
    """
    races = [race for race in find(ORDERED_TOP + dedent(source)) if race.variable == "Box.dead"]
    assert "threading.Event" in str(races[0])
    assert {race.first.thread for race in races} | {race.second.thread for race in races} == {"poller", "MainThread"}


def test_report_names_locks_and_where_threads_started(find: Find) -> None:
    source = """
    mu = threading.Lock()

    def main():
        other = threading.Condition()
        def one():
            with mu:
                box.x += 1
        def two():
            with other:
                box.x += 1
        together(one, two)
    """
    (race,) = find(ORDERED_TOP + dedent(source))
    text = str(race)
    assert {lock for access in (race.first, race.second) for lock in access.locks} == {"mu", "other"}
    assert "The threads hold different locks." in text
    assert re.search(r"Thread-1 \(one\) was started at .*program.py:23 in together", text)


@pytest.mark.parametrize(
    ("lock", "name"),
    [
        ("state.mu", "mu"),
        ("state.changed", "changed"),
        ("state.per_peer[2]", "per_peer[2]"),
        ("by_name['log']", "by_name['log']"),
        ("several[1]", "several[1]"),
        ("made_elsewhere", "made_elsewhere"),
    ],
)
def test_report_names_locks_made_in_any_way(find: Find, lock: str, name: str) -> None:
    source = f"""
    from collections import defaultdict
    from dataclasses import dataclass, field

    @dataclass
    class State:
        term: int = 0
        mu: threading.Lock = field(default_factory=threading.Lock)
        changed: threading.Condition = field(default_factory=threading.Condition)
        per_peer: dict = field(default_factory=lambda: defaultdict(threading.Lock))

    by_name = defaultdict(threading.Lock)
    several = [threading.Lock() for _ in range(3)]

    def new_lock():
        return threading.Lock()

    made_elsewhere = new_lock()

    def main():
        state = State()
        def one():
            state.term = 1
            took = {lock}.acquire()
            box.x += took
            {lock}.release()
        together(one, lambda: change(box))
    """
    (race,) = [race for race in find(ORDERED_TOP + dedent(source)) if race.variable == "Box.x"]
    assert {tuple(access.locks) for access in (race.first, race.second)} == {(), (name,)}


def test_report_runs_no_code_of_the_program(find: Find) -> None:
    source = """
    class Log(list):
        def __iter__(self):
            raise TypeError("use entries()")

    class Table(dict):
        def items(self):
            raise TypeError("use rows()")

    log, table = Log(), Table()

    def main():
        locks = [threading.Lock()]
        def one():
            with locks[0]:
                change(box)
        together(one, lambda: change(box))
    """
    assert {race.variable for race in find(ORDERED_TOP + dedent(source))} == {"Box.x", "Box.items"}


def test_report_names_global_containers(find: Find) -> None:
    source = """
    table = {1: [1, 2]}

    def main():
        together(lambda: table.pop(1, 0), lambda: table.pop(2, 0))
        rows = table.setdefault(3, [1])
        together(lambda: rows.append(1), lambda: rows.append(2))
    """
    names = {race.variable for race in find(ORDERED_TOP + dedent(source))}
    assert names == {"program.table", "program.table[3]"}


def test_report_omits_internal_locks_of_conditions(find: Find) -> None:
    source = """
    def main():
        changed = threading.Condition()
        def one():
            with changed:
                changed.wait(0.1)
                box.x += 1
        together(one, lambda: change(box))
    """
    races = [race for race in find(ORDERED_TOP + dedent(source)) if race.variable == "Box.x"]
    assert {tuple(access.locks) for race in races for access in (race.first, race.second)} == {(), ("changed",)}


def test_same_seed_gives_the_same_races(find: Find) -> None:
    source = ORDERED_TOP + dedent(ORDERED["lock"]).replace("with lock:", "if True:")
    assert [str(race) for race in find(source, 3)] == [str(race) for race in find(source, 3)]
