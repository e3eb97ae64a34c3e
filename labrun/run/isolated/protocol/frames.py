"""The messages between the judge and the server processes, and how they travel in real time.

Each message is a frame. Both sides ask questions: a question has an `id`, and exactly one answer with the same id
follows. Each side counts the ids of its questions from 0. A save takes effect before everything that its server sends
after it.

    judge to server process                    answered by
        Load                                       Done, Mistake
        Create, Ask                                Done, Raised
        Read                                       Done (None: it is a method), Mistake (there is none), Raised
        Handle                                     Done (None: there is no reply), Mistake
        Where                                      Threads
    server process to judge
        Carry                                      Done (None: no reply arrived), Mistake
        LabRequest                                 Done
        all others                                 nothing

In real time each frame is a message of its own (`connection`). In virtual time frames are part of turns
(labrun.run.isolated.protocol.turns). The receiver checks each message against its type. A message cannot choose which
code runs.

RPC args and replies travel as the bytes that labgob made of them, so that the judge needs no class of the submission.
Declare tells the judge which fields a message has, for the paper's rules and the columns. Values that a test and a
server hand to each other travel as a `box`. A lab's own messages travel inside LabRequest and LabEvent.
"""

import contextlib
import functools
import operator
import os
import time
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path
from typing import Annotated, Any

import msgspec

import labgob
from labrpc.harness.wording import MAX_TEXT
from labrun.installation.description import Piece
from labrun.solution.locate import Solution
from labwatch.wording import shown

__tracebackhide__ = True

# These limits keep a process from using up the judge's memory or time. Where a comment gives a reason, it gives the
# order of magnitude; the exact values are guesses.
MAX_FRAME = 8 << 20  # bytes of one frame. A service that keeps the result of each Get has snapshots of 4 MB
# The bytes of a turn, or of a frame to a server. This exceeds MAX_FRAME, so that the judge can pass on any frame.
MAX_MESSAGE = 32 << 20
MAX_VALUE = 1 << 16  # bytes of a box. The judge decodes it, and the result may take 80 times the room
MAX_ATTRIBUTE = 1 << 20  # bytes of the box of an attribute that a test reads, which may be the whole log
MAX_SNAPSHOT = 1 << 20  # bytes of a snapshot in lab 2, whose harness decodes it
MAX_DECODING = 0.05  # s of CPU time in which the judge must decode a command. Those of the labs take less than 1 ms
DECODING_ATTEMPTS = 3
MAX_LINES, MAX_OUTPUT = 10_000, MAX_FRAME // 2  # the printed lines of a server, and their bytes
MAX_NAME = 200  # characters of a name
MAX_FIELDS = 50  # declared fields of a message's class
MAX_REPORT = 100_000  # the length of a race's report, or of a description of threads
MAX_METHODS = 20  # methods of an object that a harness calls by name
MAX_RESULTS = 3  # items of a method's result that may be boxed one by one. Raft's Start returns three
MAX_THREADS = 100  # threads whose places a process reports

Id = Annotated[int, msgspec.Meta(ge=0)]
Size = Annotated[int, msgspec.Meta(ge=0, le=MAX_FRAME)]  # bytes
Name = Annotated[str, msgspec.Meta(max_length=MAX_NAME)]
Text = Annotated[str, msgspec.Meta(max_length=MAX_TEXT)]
Long = Annotated[str, msgspec.Meta(max_length=5 * MAX_TEXT)]  # tracebacks
Value = Annotated[bytes, msgspec.Meta(max_length=MAX_VALUE)]  # a box
Snapshot = Annotated[bytes, msgspec.Meta(max_length=MAX_SNAPSHOT)]
Description = Annotated[str, msgspec.Meta(max_length=MAX_REPORT)]
Place = tuple[Text, int, Text]  # file, line and function
OwnLock = tuple[Text, Text, Place, Place]  # a thread, a lock that it holds, where it waits for it, and where it took it
Class = tuple[Name, Name]  # module and qualified name
Plain = bool | int | float | Name | None
Fields = Annotated[list[tuple[Name, Plain]], msgspec.Meta(max_length=MAX_FIELDS)]  # names and defaults (None: others)


class FrameError(Exception):
    """The other side has sent something else than a valid frame, or a frame cannot be sent."""


class Frame(msgspec.Struct, frozen=True, array_like=True, tag=True):
    """The base of all frames."""


class Report(Frame, frozen=True):
    """A frame whose texts people read. The judge makes them printable when it receives the frame (`sanitized`)."""


class LabMessage(msgspec.Struct, frozen=True, array_like=True, tag=True):
    """The base of a lab's own messages from a server process. The lab's judge decodes them with their limits."""


# --- questions of the judge ----------------------------------------------------------------------------------------


class Source(msgspec.Struct, frozen=True, array_like=True):
    """The fields of a Solution. Paths travel as bytes, because they may not be UTF-8."""

    paths: dict[str, bytes]
    rest: dict[str, str | bool]
    piece: Piece

    @classmethod
    def of(cls, solution: Solution) -> Source:
        fields = [(name, value) for name, value in vars(solution).items() if name != "piece"]
        # Relative, because a sandbox gives each process a copy of the current folder.
        paths = {name: os.fsencode(os.path.relpath(value)) for name, value in fields if isinstance(value, Path)}
        rest = {name: shown(value) if isinstance(value, str) else value for name, value in fields if name not in paths}
        return cls(paths, rest, solution.piece)

    def solution(self) -> Solution:
        paths = {name: Path(os.path.abspath(os.fsdecode(path))) for name, path in self.paths.items()}
        fields: Any = paths | self.rest
        return Solution(**fields, piece=self.piece)


class Load(Frame, frozen=True):
    """Load the solutions for the server or client with the number `me`; `random` is seeded with `seed` before."""

    sources: list[Source]
    maker: str  # "module:class", a labrun.run.isolated.server.maker.Maker
    methods: tuple[str, ...]  # that the lab's harness calls. Their results are not copied like those of other methods
    id: Id = 0
    me: int = 0
    seed: str = ""
    is_repetition: bool = False  # of a trial that has written its log already

    def solutions(self) -> list[Solution]:
        return [source.solution() for source in self.sources]


class Create(Frame, frozen=True):
    """Call the solution's function for a role. The answer's value is a list of Made, which is empty for None.

    The function gets n ends. For a server, it then gets `me` and a persister with what the server has saved. Last come
    the `args`, which are the box of a tuple.
    """

    id: Id
    role: str
    n: int
    me: int | None  # the server's index in its group; None for a client
    state: bytes
    snapshot: bytes
    args: bytes


class Ask(Frame, frozen=True):
    """Call a method of an object that was made. `args` is the box of a tuple; the answer has the box of the result."""

    id: Id
    method: str
    args: bytes
    part: int = 0  # the object's place in the list of Made
    keywords: bytes = b""  # the box of a dict, if there are any


class Read(Frame, frozen=True):
    """Read an attribute of an object that was made. The answer has the box of a copy (`attributes`)."""

    id: Id
    name: str
    part: int


class Handle(Frame, frozen=True):
    """Run an RPC handler; the answer's value is the encoded reply."""

    id: Id
    svc_meth: str
    args_type: Class
    request: bytes
    reply_type: Class


class Where(Frame, frozen=True):
    """Tell where the threads are, above all the one that should have answered the question `unanswered`."""

    id: Id
    unanswered: int = -1


# --- what a server says -------------------------------------------------------------------------------------------


class Carry(Frame, frozen=True):
    """Carry a request through this server's end number `end`."""

    id: Id
    end: Id
    svc_meth: Text
    args_type: Class
    request: bytes
    reply_type: Class


class Declare(Frame, frozen=True):
    """The fields of a message class: name, default, and the dataclass in the annotation (Entry in `list[Entry]`)."""

    about: Class
    fields: Annotated[list[tuple[Name, Plain, tuple[Name, Fields] | None]], msgspec.Meta(max_length=MAX_FIELDS)]


class Save(Frame, frozen=True):
    """Save the state, and the snapshot unless None."""

    state: bytes
    snapshot: bytes | None


class LabRequest(Frame, frozen=True):
    """An encoded LabMessage that gets an answer."""

    id: Id
    message: bytes


class LabEvent(Frame, frozen=True):
    """An encoded LabMessage that gets no answer."""

    message: bytes


class Died(Report, frozen=True):
    """An exception has ended a thread, or a handler. `where` is its innermost line."""

    thread: Text
    what: Text  # "ValueError: message"
    where: Text
    traceback: Long


class Complaint(Report, frozen=True):
    """A warning. The last three fields describe a LabgobWarning."""

    category: Name
    message: Text
    filename: Text
    line: Id
    kind: Name = ""
    cls: Name = ""
    field: Name = ""


class Printed(Report, frozen=True):
    """A line that the solution has printed."""

    line: Text


class LockedCall(Report, frozen=True):
    """The solution calls another server while it holds locks."""

    method: Text
    place: Place
    locks: Annotated[list[Text], msgspec.Meta(max_length=20)]


class BusyLoop(Report, frozen=True):
    """A loop of the solution never waits (labrun.run.watchers.busy_loops)."""

    place: Place


class RaceReport(Frame, frozen=True):
    """The race detector of this server has found a race: a labsim Race, as msgpack."""

    race: Annotated[bytes, msgspec.Meta(max_length=MAX_REPORT)]


class Verdict(Report, frozen=True):
    """This server's simulated world has failed, for instance because a thread never waits. `cause`: for the record."""

    cause: Name
    text: Description


# --- answers ------------------------------------------------------------------------------------------------------


class Done(Frame, frozen=True):
    id: Id
    value: bytes | None


class Mistake(Report, frozen=True):
    """The question cannot succeed, because of the mistake that `text` describes (such as a LabrpcError)."""

    id: Id
    text: Long


class Raised(Report, frozen=True):
    """The submission raised an exception where it should have returned."""

    id: Id
    what: Text
    where: Text
    traceback: Long


class Threads(Report, frozen=True):
    """The thread that hangs (`text`), the places of all threads, and those that wait for a lock which they hold."""

    id: Id
    text: Description
    places: Annotated[list[tuple[Text, Text, bool]], msgspec.Meta(max_length=MAX_THREADS)]  # name, place, uses a lock
    own_locks: Annotated[list[OwnLock], msgspec.Meta(max_length=20)]


class Made(msgspec.Struct, frozen=True):
    """A description of an object that the solution has made."""

    service: Name  # its class's name
    methods: Annotated[list[Name], msgspec.Meta(max_length=MAX_METHODS)]  # those of Load.methods that it has
    shown: Text  # its repr, without any __repr__ of the solution


Answer = Done | Mistake | Raised | Threads
ToServer = Load | Create | Ask | Read | Handle | Where | Done | Mistake
Finding = Died | Complaint | Printed | LockedCall | BusyLoop | RaceReport | Verdict
ToJudge = Carry | Save | Declare | LabRequest | LabEvent | Answer | Finding


decoder = functools.cache(msgspec.msgpack.Decoder)  # takes a millisecond


def decode(using: msgspec.msgpack.Decoder[Any], data: bytes | memoryview) -> Any:
    """Decode a message, or a value in one. Raises FrameError."""
    try:
        return using.decode(data)
    except (msgspec.MsgspecError, ValueError, RecursionError) as e:
        raise FrameError(f"no valid message: {shown(str(e), 200)}") from None


def check_size(what: str, *parts: bytes | None, limit: int = MAX_FRAME) -> None:
    """Raise FrameError if the judge would refuse the data. In the solution's thread, the error has its line."""
    size = sum(map(len, filter(None, parts)))
    if size > limit:
        raise FrameError(f"{what} has {size:,} bytes; the limit with --isolate and in grading is {limit >> 20} MB")


# --- values and texts in messages ----------------------------------------------------------------------------------


def sanitized(value: Any, private_folder: str = "") -> Any:
    """A copy of a message, or of a part of one, whose texts can be shown. The decoder has limited their length.

    `private_folder` is removed from paths. A sandbox may give a process a copy of the submission's folder below it.
    """
    if isinstance(value, str):
        return shown(value.replace(f"{private_folder}/", "/"), max(len(value), MAX_TEXT))
    if isinstance(value, (list, tuple)):
        return type(value)(sanitized(item, private_folder) for item in value)
    fields = getattr(type(value), "__match_args__", None)  # of a message or a dataclass
    if fields is None:
        return value
    return type(value)(*(sanitized(getattr(value, name), private_folder) for name in fields))


@dataclass
class _Box:
    Value: Any = None


@dataclass(frozen=True)
class Foreign:
    """The judge's substitute for a value that it cannot hold. Substitutes with equal text are equal."""

    text: str = ""
    is_false: bool = False  # as a condition
    number: int | None = None  # if the value can serve as an index

    @classmethod
    def of(cls, value: Any) -> Foreign:
        is_false = False
        number = None
        with contextlib.suppress(Exception):  # of the value's own methods
            is_false = not value
            if operator.index(value).bit_length() < 64:
                number = operator.index(value)
        return cls(look(value), is_false, number)

    def __repr__(self) -> str:
        return self.text

    def __bool__(self) -> bool:
        return not self.is_false

    def __index__(self) -> int:
        if self.number is None:
            raise TypeError(f"{shown(self.text)} is no int")
        return self.number


@dataclass(frozen=True)
class End:
    """Stands for a client end among the arguments of a call. `Number` counts the ends of the called process."""

    Number: int = 0


FOREIGN_NAME = "labrun.isolated.Foreign"
labgob.RegisterName(FOREIGN_NAME, Foreign)
labgob.RegisterName("labrun.isolated.End", End)


def replace_each(kind: type, value: Any, replace: Callable[[Any], Any]) -> Any:
    """Replace the objects of a class in a value, also in its lists, its tuples and the values of its dicts."""
    if type(value) in (list, tuple):
        return type(value)(replace_each(kind, item, replace) for item in value)
    if type(value) is dict:
        return {key: replace_each(kind, item, replace) for key, item in value.items()}
    return replace(value) if isinstance(value, kind) else value


def box(value: Any, limit: int = MAX_VALUE) -> bytes:
    """Encode any value, as labgob does in a field typed Any.

    If labgob cannot encode the value, or needs more than `limit` bytes, the box contains a Foreign. In a few results,
    such as those of Start, a Foreign replaces only the result that labgob cannot encode.
    """
    data = _box_or_none(value)
    if data is None and isinstance(value, (tuple, list)) and len(value) <= MAX_RESULTS:
        results = [result if _box_or_none(result) else Foreign.of(result) for result in value]
        data = _box_or_none(tuple(results) if isinstance(value, tuple) else results)
    if data is None or len(data) > limit:
        return box_exactly(Foreign.of(value))
    return data


def _box_or_none(value: Any) -> bytes | None:
    try:
        return box_exactly(value)
    except labgob.LabgobError:
        return None


def box_exactly(value: Any) -> bytes:
    """Encode a value of any size. Raises LabgobError."""
    return labgob.encode(_Box(value))


def unbox(data: bytes) -> Any:
    """The value in a box. Raises FrameError."""
    try:
        return labgob.decode(data, _Box).Value
    except labgob.LabgobError as e:
        raise FrameError(f"a value that labgob does not know: {shown(str(e), 200)}") from None


def unbox_command(data: bytes) -> Any:
    """The command in a box. Raises FrameError, also if it takes long to decode: a server may send many.

    A pause of a virtual machine counts as CPU time, so a command is only refused if it is slow each time.
    """
    for _ in range(DECODING_ATTEMPTS):
        began = time.thread_time()
        command = _command_in(data)
        if time.thread_time() - began <= MAX_DECODING:
            return command
    raise FrameError(f"a command that takes more than {1000 * MAX_DECODING:g} ms to read")


def _command_in(data: bytes) -> Any:
    try:
        return unbox(data)
    except FrameError as error:  # the solution may have registered a class of its own, such as a no-op
        try:
            return Foreign(look(labgob.decode_plain(data)["Value"]))
        except labgob.LabgobError, LookupError, TypeError:
            raise error from None


def look(value: Any) -> str:
    """The repr of any value, shortened and escaped."""
    try:
        return shown(repr(value))
    except Exception as e:
        return shown(f"<a {type(value).__name__} whose repr raises {type(e).__name__}>")
