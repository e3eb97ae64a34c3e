"""Variations of a Raft's Python: features of the language, the standard library, and popular libraries."""

import re

from .variation import Variation

ENTRY = "@dataclass\nclass Entry:"


def _add_slots(source: str) -> str:
    assigned = set(re.findall(r"self\.(\w+) = ", source))
    properties = set(re.findall(r"@(\w+)\.setter", source))
    return source.replace("class Raft:\n", f"class Raft:\n    __slots__ = {sorted(assigned - properties)}\n\n")


def _clock(name: str, expression: str, imports: str = "") -> Variation:
    return Variation(name, "clock", imports=imports, edits={"time.monotonic()": expression})


def _output(name: str, statement: str, imports: str = "", top: str = "", library: str = "") -> Variation:
    """Debugging output, which several threads write at once."""
    return Variation(name, imports=imports, top=top, last={"debug": statement}, library=library)


LANGUAGE = [
    Variation("slots", finish=_add_slots),
    Variation("slots-in-messages", patterns={r"@dataclass\n": "@dataclass(slots=True)\n"}),
    Variation("postponed-annotations", edits={"import io\n": "from __future__ import annotations\n\nimport io\n"}),
    Variation(
        "property",
        "access to the term",
        methods="""
            @property
            def present(self):
                return self.STORED

            @present.setter
            def present(self, value):
                self.STORED = value
        """,
        edits={"self.currentTerm": "self.present", "STORED": "currentTerm"},
    ),
    Variation(
        "match",
        methods="""
            def tick(self):
                match self.role == LEADER, self.is_overdue():
                    case True, _:
                        self.lead()
                    case _, True:
                        self.time_out()
                    case _ as other:
                        assert other == (False, False)
        """,
    ),
    Variation(
        "context-manager",
        "lock",
        top="""
            class Holding:
                def __init__(self, lock):
                    self.lock = lock

                def __enter__(self):
                    self.lock.acquire()

                def __exit__(self, *exception):
                    self.lock.release()
        """,
        edits={"with self.mu:": "with Holding(self.mu):"},
    ),
    Variation("reentrant-lock", "lock", edits={"self.mu = threading.Lock()": "self.mu = threading.RLock()"}),
    Variation(
        "dict-with-a-lock",
        top="""
            class Board(dict):
                def __init__(self):
                    self.lock = threading.Lock()

                def __setitem__(self, key, value):
                    with self.lock:
                        super().__setitem__(key, value)
        """,
        first={"__init__": "self.board = Board()"},
        last={"debug": 'self.board["last"] = text'},
    ),
    Variation("none-in-applymsg", edits={"CommandValid=True,": "CommandValid=True, Snapshot=None, SnapshotTerm=None,"}),
]


def _in_classes_like(base: str) -> dict[str, str]:
    """Patterns that give the arguments of RPCs another base class."""
    return {
        r"@dataclass.*\n(class \w+Args):": rf"\1({base}):",
        r"(Entries: .*) = field\(default_factory=list\)": r"\1 = ()",
    }


NEWEST_PYTHON = [
    Variation(
        "lazy-imports",
        edits={
            "import random\n": "lazy import random\n",
            "import threading\n": "lazy import threading\n",
            "import time\n": "lazy import time\n",
            "import labgob\n": "lazy from counting import more_than_half\nlazy import labgob\n",
            "from raft.api": "lazy from raft.api",
        },
        patterns={r"return count > len\(self.peers\) // 2": "return more_than_half(count, len(self.peers))"},
        files={"counting.py": "def more_than_half(count, total):\n    return count > total // 2"},
    ),
    Variation(
        "frozendict",
        first={"__init__": "self.history = frozendict()"},
        last={"note": "self.history |= {what: self.history.get(what, 0) + 1}"},
    ),
    Variation(
        "max-heap",
        imports="import heapq",
        first={"__init__": "self.recent = []"},
        last={"note": "heapq.heappush_max(self.recent, len(what))\nheapq.heappop_max(self.recent)"},
    ),
    Variation(
        "unpacking-comprehensions",
        last={
            "note": """
                assert [*part for part in ([what], [])] == [what]
                assert {**part for part in ({what: 1}, {})} == {what: 1}
                assert t"{what}".values == (what,)
            """
        },
    ),
    Variation(
        "deferred-annotations",
        top="type Payload = int | str | list[Payload] | None",
        patterns={"Command: Any = None": "Command: Payload = None", r"def GetState\(self": "def GetState(self: Raft"},
    ),
    Variation("uuid7", "random", imports="import uuid", first={"__init__": "random.seed(uuid.uuid7().int)"}),
]

MESSAGE_CLASSES = [
    Variation(
        "named-tuples-as-args",
        "args",
        imports="import typing",
        patterns=_in_classes_like("typing.NamedTuple")
        | {r"\b(args|request)\.(\w+) = (.*)": r"\1 = \1._replace(\2=\3)"},
    ),
    Variation(
        "structs-as-args",
        "args",
        imports="import msgspec",
        patterns=_in_classes_like("msgspec.Struct, array_like=True"),
    ),
]

THREADS = [
    Variation(
        "thread-subclass",
        "threads",
        top="""
            class Task(threading.Thread):
                def __init__(self, function, args):
                    super().__init__(name=function.__name__, daemon=True)
                    self.work = lambda: function(*args)

                def run(self):
                    self.work()
        """,
        methods="def spawn(self, function, *args):\n    Task(function, args).start()",
    ),
    Variation(
        "timer-threads",
        "threads",
        methods="""
            def spawn(self, function, *args):
                timer = threading.Timer(0, function, args)
                timer.daemon = True
                timer.start()
        """,
    ),
    Variation("sys-exit", "end of a thread", imports="import sys", last={"ticker": "sys.exit()"}),
    Variation("builtin-exit", "end of a thread", last={"ticker": "exit()"}),
    Variation("raise-system-exit", "end of a thread", last={"applier": "raise SystemExit"}),
    Variation(
        "lock-as-signal",
        first={
            "ticker": "self.may_begin.acquire()",
            "__init__": "self.may_begin = threading.Lock()\nself.may_begin.acquire()",
        },
        edits={"    return rf\n": "    rf.may_begin.release()\n    return rf\n"},
    ),
    Variation("waits-for-kill", edits={"time.sleep(TICK)": "self.dead.wait(TICK)"}),
    _output("thread-local", "recent.text = text", top="recent = threading.local()"),
]

TIME_AND_CHANCE = [
    _clock("wall-clock", "time.time()"),
    _clock("nanoseconds", "(time.perf_counter_ns() / 1e9)"),
    _clock("datetime", "datetime.now(timezone.utc).timestamp()", "from datetime import datetime, timezone"),
    Variation("seed-at-import", "random", top="random.seed()"),
    Variation("seed-in-make", "random", first={"__init__": "random.seed(time.time_ns() + me)"}),
    Variation("system-random", "random", top="random = random.SystemRandom()"),
]

SAVED_STATE = [
    Variation("frozen-entries", "entries", edits={ENTRY: "@dataclass(frozen=True)\nclass Entry:"}),
    Variation("named-tuples", "entries", imports="import typing", edits={ENTRY: "class Entry(typing.NamedTuple):"}),
    Variation(
        "attrs", "entries", imports="import attrs", edits={ENTRY: "@attrs.define\nclass Entry:"}, library="attrs"
    ),
    Variation(
        "datetime-in-entries",
        "entries",
        imports="from datetime import datetime",
        edits={"Any = None\n": "Any = None\n    Created: datetime = field(default_factory=datetime.now)\n"},
    ),
    Variation(
        "pickle",
        "encoding",
        imports="import pickle",
        methods="""
            def encode(self, state):
                return pickle.dumps(state)

            def decode(self, data):
                return pickle.loads(data)
        """,
    ),
    Variation(
        "json",
        "encoding",
        imports="import json",
        methods="""
            def encode(self, state):
                *numbers, entries = state
                return json.dumps([*numbers, [(entry.Term, entry.Command) for entry in entries]]).encode()

            def decode(self, data):
                *numbers, pairs = json.loads(data)
                return *numbers, [Entry(*pair) for pair in pairs]
        """,
    ),
    Variation(
        "pickle-of-the-server",
        imports="import pickle",
        methods='def __getstate__(self):\n    return {"term": self.currentTerm}',
        last={"note": "pickle.dumps(self)"},
    ),
    Variation(
        "copies-of-requests",
        "args",
        imports="import copy, dataclasses, json",
        first={"consider": "json.dumps(dataclasses.asdict(copy.deepcopy(args)))"},
    ),
]

OUTPUT = [
    _output("print", "print(time.strftime('%X'), threading.current_thread().name, text, flush=True)"),
    _output("own-builtin", "dprint(text)", "import builtins", "builtins.dprint = print"),
    _output("basic-config", "logging.info('%s', text)", "import logging", "logging.basicConfig(level=logging.INFO)"),
    _output(
        "formatter-with-state",
        "logging.getLogger('numbered').error(text)",
        "import logging",
        """
        class Numbered(logging.Formatter):
            count = 0

            def format(self, record):
                self.count += 1
                return f"{self.count} {record.getMessage()}"


        file_handler = logging.FileHandler("raft.log")
        file_handler.setFormatter(Numbered())
        logging.getLogger("numbered").addHandler(file_handler)
        """,
    ),
    _output(
        "queue-listener",
        "logging.getLogger('queued').error(text)",
        "import atexit, logging.handlers, queue",
        """
        listener = logging.handlers.QueueListener(queue.Queue(), logging.NullHandler())
        listener.start()
        atexit.register(listener.stop)
        logging.getLogger("queued").addHandler(logging.handlers.QueueHandler(listener.queue))
        """,
    ),
    _output(
        "file-of-the-user",
        "with open(notes, 'a') as file:\n    print(text, file=file)",
        "import getpass, os, tempfile",
        "notes = os.path.join(tempfile.gettempdir(), getpass.getuser() + '.txt')",
    ),
    Variation(
        "import-in-a-function",
        last={"debug": "from tracing import trace\ntrace(self.me, text)"},
        files={
            "tracing.py": """
                import logging

                loggers = [logging.getLogger(f"server.{number}") for number in range(20)]


                def trace(server, text):
                    loggers[server].debug(text)
            """
        },
    ),
    _output(
        "loguru",
        "loguru.logger.debug(text)",
        "import loguru",
        "loguru.logger.remove()\nloguru.logger.add(lambda line: print(time.time(), line))",
        library="loguru",
    ),
    _output("rich", "console.log(text)", "import rich.console", "console = rich.console.Console()", library="rich"),
    _output(
        "pydantic",
        "print(Remark(server=self.me, text=text).model_dump_json())",
        "import pydantic",
        "class Remark(pydantic.BaseModel):\n    server: int\n    text: str",
        library="pydantic",
    ),
]

STYLES = [*LANGUAGE, *NEWEST_PYTHON, *MESSAGE_CLASSES, *THREADS, *TIME_AND_CHANCE, *SAVED_STATE, *OUTPUT]
