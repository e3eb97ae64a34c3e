"""Make a recording of changes without a Raft: by hand, or from a small program."""

import pathlib
import textwrap
from types import ModuleType
from typing import Any

from labrun.run.trial_recorder import TrialRecorder
from labwatch.source import Source
from labwatch.source.lines import Line
from labwatch.state.recording import Change, Origin, Owner, Part
from labwatch.state.values import ABSENT, Object, Path

PROGRAM = """\
import collections, enum, heapq, threading, typing
from dataclasses import dataclass

Role = enum.Enum("Role", "FOLLOWER LEADER")
Pair = typing.NamedTuple("Pair", [("term", int), ("command", str)])

@dataclass(slots=True)
class Entry:
    term: int

class Part:
    def __init__(self, server):
        self.server, self.next = server, 1
{top}
class Server:
    def __init__(self, *arguments):
        self.term, self.role, self.log, self.table = 0, Role.FOLLOWER, [Entry(0)], {{}}
        self.parts, self.seen, self.queue = [Part(self)], set(), collections.deque()
        self.parts[0].next = 2

    def GetState(self): ...

    def act(self):
{body}
"""


def change(
    time: float,
    path: Path | str,
    new: Any,
    old: Any = ABSENT,
    *,
    line: int = 1,
    server: int = 0,
    incarnation: int = 1,
    part: Part = "server",
    event: int = 1,
    **edit: int,
) -> Change:
    """Return a change in the function `f` of my.py. `edit` has `start` and `length` for an edit of a list."""
    origin = Origin(time, event, "thread", 1, (Line("my.py", line, "f"),))
    return Change(
        Owner(part, server, incarnation), origin, (path,) if isinstance(path, str) else path, old, new, **edit
    )


def entry(term: int, command: Any = None) -> Object:
    return Object("Entry", {"term": term, "command": command})


class Program:
    """An instrumented module with one recorded server, outside any world."""

    def __init__(self, folder: pathlib.Path, body: str, top: str = "") -> None:
        file = folder / "program.py"
        file.write_text(PROGRAM.format(top=top, body=textwrap.indent(body, " " * 8)))
        self.source = Source([file])
        self.recorder = TrialRecorder(self.source, lambda path: True, (), 0.0, None, only_changes=False)
        self.journal = self.recorder.start(lambda: 0.0, lambda: ("thread", 1))
        self.module = ModuleType(__name__)  # dataclasses looks for the module of a class
        exec(self.recorder.compile(self.module, str(file), False), vars(self.module))
        self.journal.started(0, 1, [])
        self.server = self.recorder.following("server", self.module.Server)([], 0, None)
        self.recording = self.recorder.recording
        self.first_line = file.read_text().splitlines().index("    def act(self):") + 2

    def act(self) -> list[str]:
        """Run the body, and return its changes as text."""
        before = len(self.recording.changes)
        self.server.act()
        assert self.recording.error is None
        return list(map(str, self.recording.changes[before:]))
