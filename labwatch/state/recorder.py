"""Record the changes in the servers' fields while a trial runs in virtual time.

    recorder = Recorder(source, since, until)
    journal = recorder.start(clock, current_thread)
    add_hooks(tree); recorder.prepare(module, path)     # for each module of the solution; returns its hooks
    make = recorder.following("server", make)           # for each entry point, which the trial then calls
    recording = recorder.finish(error)

The recorder runs in the solution's threads, of which only one runs at a time. It takes no lock of the world.
"""

import functools
import inspect
import math
import sys
from collections import defaultdict
from collections.abc import Callable, Iterator
from types import FrameType, ModuleType
from typing import Any, cast

from labwatch import journal as j
from labwatch.source import Line, Source
from labwatch.source.code import Code
from labwatch.source.lines import Span
from labwatch.state.critical_sections import CriticalSections
from labwatch.state.inspection import Inspector
from labwatch.state.instrument import LOOKUP, PREFIX, statement_hook
from labwatch.state.recording import (
    CLIENTS,
    Alias,
    Branch,
    Change,
    Origin,
    Owner,
    Part,
    Raise,
    RecordedObject,
    Recording,
)
from labwatch.state.traces import NEW_FLAGS
from labwatch.state.tracked_objects import Node, Place, TrackedObjects
from labwatch.state.values import Opaque, Value, value_text
from labwatch.state.visits import Visit, Visits, hook_name

__tracebackhide__ = True

# These values are guesses.
MAX_STACK = 6  # the number of the solution's innermost frames that an Origin keeps
MAX_VARIABLE_DEPTH = 3  # the levels to which the local variables are copied when the solution raises an exception
MAX_TEXT = 100  # characters of a string that `shortens` keeps

_HOOKS = ("wrote", "changed", "called", "built", "read", "decided", "looped", "waited", "raised")
_REPORTED = (0, 0, 0, 0), None  # ends the operands of a loop whose beginning has been recorded
_RAISE = f"{PREFIX}raise"  # the attribute in which an exception carries its Raise
_EVENTS_WITH_ORIGIN = (j.Sent, j.Began, j.Ended, j.Delivered, j.Saved, j.Said, j.Took, j.MadeSnapshot, j.Stalled)
_WRAPPER = inspect.CO_NESTED | inspect.CO_VARARGS  # the flags of a function like `def wrapper(*args)`

BeforeMake = Callable[["Recorder", Owner, tuple[Any, ...]], None]
"""Receives the arguments of an entry point before it runs, and may record what passes through them."""


def _guarded[F: Callable[..., None]](method: F) -> F:
    """Keep an internal error from reaching the solution. The error ends the recording."""

    @functools.wraps(method)
    def call(recorder: Recorder, *arguments: Any) -> None:
        try:
            method(recorder, *arguments)
        except RecursionError:  # the solution has nearly used up the stack
            recorder._stop()
        except Exception as e:
            recorder.recording.error = e
            recorder._stop()

    return cast(F, call)


class Recorder:
    """Records one trial, from `since` to `until`, in seconds of the journal."""

    def __init__(self, source: Source, since: float = 0.0, until: float | None = None) -> None:
        self.recording = Recording(since, until)
        self.sections = CriticalSections(self.recording, self._origin)  # to which the caller reports the locks
        self._visits = Visits()
        self._modules: set[str] = set()  # the solution's, by name
        self._source = source
        code = Code(source)
        self._is_setting = functools.cache(code.is_setting)  # such conditions tell nothing about a run
        self._is_in_setter = functools.cache(source.is_in_setter)
        self._fields_read = functools.cache(code.variables_read)
        self._lines: dict[tuple[int, int], Line] = {}  # by the id of the code and the offset of an instruction
        self._inspector = Inspector(self._modules.__contains__)
        self._objects = TrackedObjects(self._inspector, self._on_change, self._on_alias)
        self._nodes = self._objects.nodes
        self._starts: dict[int, j.Start] = {}  # by thread: the server that it has started last
        self._new_clients: dict[int, int] = {}  # by thread: the client that has got ends, and has not been made yet
        self._running: dict[Owner, object] = {}  # the object of each owner that has not crashed
        self._killed: dict[tuple[int, type], Owner] = {}  # by the id and the class of its object, which may be gone
        self._is_on = since <= 0
        self._next_switch = since if since > 0 else until or math.inf  # when the recording begins, and then ends
        # By thread: the owners whose entry points are running, each with the `method` of `following`. This is a stack,
        # because a service's entry point calls that of its server.
        self._making: dict[int, list[tuple[Owner, str]]] = {}
        self._is_copying = False  # whether the changes being reported only give an object's fields as they are
        self._is_refreshing = False  # whether they were made earlier, by an unknown line
        self._aliases: dict[tuple[Place, Place], Alias] = {}
        self.shortens = False  # whether a change keeps only the text that stands for a long string
        self.checks_borrowed = False  # see `note_borrowed`
        self._borrowed: list[tuple[object, Value]] = []  # each with a copy
        self._reply_types: dict[int, type] = {}  # by the number of a Call that has not reached its handler
        # By thread: the class of its handler's reply, and the number of the event with which the handler began.
        self._handlers: dict[int, tuple[type | None, int]] = {}

    def start(self, clock: Callable[[], float], thread: Callable[[], tuple[str, int]]) -> j.Journal:
        """Return the journal that must observe the trial. `thread` returns the running thread's name and number."""
        self._clock, self._thread = clock, thread
        self._journal = _ReportingJournal(clock, self._on_event, self._on_client_end)
        return self._journal

    def prepare(self, module: ModuleType, path: str) -> dict[str, object]:
        """Note a module of the solution, and return the hooks that labwatch.state.instrument calls in it."""
        self._modules.add(module.__name__)
        hooks = {name: getattr(self, f"_{name}") for name in _HOOKS}
        hooks |= {"Exception": Exception, statement_hook(path): self.recording.ran.setdefault(path, set()).add}
        hooks = {PREFIX + name: hook for name, hook in hooks.items()}
        return hooks | {hook_name(path): self._visits.hook(), NEW_FLAGS: bytearray}

    def following(
        self, part: Part, make: Callable[..., Any], method: str = "", before: BeforeMake | None = None
    ) -> Callable[..., Any]:
        """Wrap an entry point, so that the fields of its results are recorded.

        While `make` runs, its result is recognised by a `method`; by default, by any method with a capitalized name.
        A client that the solution makes for itself is no owner, but a part of the object that keeps it.
        """

        def make_and_follow(*arguments: Any) -> Any:
            owner, thread = self._new_owner(part), self._thread()[1]
            if owner is None:
                return make(*arguments)
            if before is not None:
                before(self, owner, arguments)
            self._making.setdefault(thread, []).append((owner, method))
            try:
                made = make(*arguments)
                self._follow(owner, made)
                return made
            finally:
                self._making[thread].pop()
                if not self._making[thread]:
                    del self._making[thread]

        return make_and_follow

    def _on_client_end(self, client: int) -> None:
        self._new_clients[self._thread()[1]] = client

    def _new_owner(self, part: Part) -> Owner | None:
        """Return the owner that an entry point is about to make, or None for a client that the solution makes itself.

        The number comes from the harness's last announcement, and not from `me`, which each group counts from 0.
        """
        if part in CLIENTS:
            client = self._new_clients.pop(self._thread()[1], None)
            return None if client is None else Owner(part, client, 1)
        start = self._starts.get(self._thread()[1]) or max(self._starts.values(), key=lambda start: start.number)
        return Owner(part, start.server, start.incarnation)

    @_guarded
    def note_message(self, owner: Owner, message: object) -> None:
        if self._is_on and message is not None:
            self.recording.messages.append(self._message(owner, message))

    @_guarded
    def note_borrowed(self, value: object) -> None:
        """With `checks_borrowed`, notice a later change of a value that an unrecorded piece also holds."""
        if self.checks_borrowed:
            self._borrowed.append((value, self._inspector.copy(value)))

    @_guarded
    def _check_borrowed(self) -> None:
        borrowed, self._borrowed = self._borrowed, []
        self.recording.has_changed_borrowed = any(self._inspector.copy(value) != copy for value, copy in borrowed)

    @_guarded
    def note_start(self, ident: int) -> None:
        """Record where the running thread starts another one, which may still run when the recording begins."""
        if self._is_on or self._next_switch != math.inf:
            self.recording.starts[ident] = self._origin()

    @_guarded
    def sample(self, look: Callable[[float], None]) -> None:
        """While the recording is on, call a function that adds to it. It receives the journal's time."""
        if self._is_on:
            look(self._now())

    def owner_of(self, value: object) -> Owner | None:
        """The running server or client whose fields lead to an object."""
        return _owner_of(self._nodes.get(id(value)))

    def visit_of(self, frame: FrameType) -> Visit:
        """Return the current visit of a frame of the solution, and keep its trace and those of its callers."""
        self.recording.traces.keep(self._frames_from(frame), self._visits, self._line)
        return self._visits.of(frame)

    def finish(self, error: BaseException | None) -> Recording:
        """End the recording. `error` is the solution's exception, if one has ended the trial."""
        self._stop()
        self._check_borrowed()
        while error is not None and self.recording.raised is None:
            self.recording.raised = _attributes_of_error(error).get(_RAISE)
            error = error.__cause__
        self.recording.aliases = list(self._aliases.values())
        return self.recording

    # --- beginning and ending ---

    @_guarded
    def _follow_if_made(self, target: object, name: str) -> None:
        """Follow a server from the first assignment in its constructor. It is recognised by one of its methods."""
        making = self._making.get(self._thread()[1])
        if not making:
            return
        owner, method = making[-1]
        if owner not in self._running and self._inspector.has_method(target, method):
            self._running[owner] = target
            self._objects.add_root(target, owner)
            self._wrote(target, name)

    @_guarded
    def _follow(self, owner: Owner, made: object) -> None:
        """Follow an object that has been made. Record the fields that no hook has reported, without their lines."""
        if self._running.get(owner, made) is not made:  # the entry point has returned another object
            if guessed := self._nodes.get(id(self._running[owner])):
                self._objects.clear(guessed)
            self._unfollow(owner)
        self._running[owner] = made
        if self._is_on:
            root, self._is_copying = self._nodes.get(id(made)) or self._objects.add_root(made, owner), True
            self._objects.compare(root)
            self._is_copying = False

    def _unfollow(self, owner: Owner) -> None:
        root = self._nodes.get(id(self._running.pop(owner)))
        if root is not None and root.owner == owner:
            self._objects.remove_root(root)

    def _stop(self) -> None:
        self._is_on, self._next_switch = False, math.inf
        self._nodes.clear()
        self._running.clear()

    @_guarded
    def _on_event(self, event: j.Event) -> None:
        if isinstance(event, j.Start):
            self._starts[self._thread()[1]] = event
        elif self._is_on and isinstance(event, j.OfCall):
            self.sections.see(event, self._journal.count, self._thread()[1])
            self._follow_handler(event)
        if event.time >= self._next_switch and not self._is_on:
            self._is_on, self._next_switch = True, self.recording.until or math.inf
            for owner, made in list(self._running.items()):
                self._follow(owner, made)
        if self._is_on and isinstance(event, j.Failed | j.Crash | j.End):
            for owner in list(self._running):
                self._refresh(owner)
        if isinstance(event, j.End):  # the clean-up wakes threads, whose further lines are no part of the trial
            self.recording.traces.freeze()
            self.recording.ran = {path: places.copy() for path, places in self.recording.ran.items()}
        if event.time > self._next_switch or isinstance(event, j.End):
            self._stop()
        elif isinstance(event, j.Crash):
            for owner in [o for o in self._running if o.server == event.server and not o.is_client]:
                self._killed[id(self._running[owner]), type(self._running[owner])] = owner
                self._unfollow(owner)
        elif self._is_on and isinstance(event, _EVENTS_WITH_ORIGIN):
            self.recording.origins[self._journal.count] = self._origin()

    def _follow_handler(self, event: j.OfCall) -> None:
        if isinstance(event, j.Sent):
            self._reply_types[event.call] = event.request.reply_type
        elif isinstance(event, j.Began):
            self._handlers[self._thread()[1]] = self._reply_types.pop(event.call, None), self._journal.count
        elif isinstance(event, j.Ended):
            self._handlers.pop(self._thread()[1], None)

    @_guarded
    def _note_reply_write(self, target: object, name: str) -> None:
        reply_type, began = self._handlers.get(self._thread()[1], (None, 0))
        if type(target) is reply_type:
            writes = self.recording.reply_writes.setdefault(began, {})
            writes.pop(name, None)  # so that the fields stay in the order of their last assignments
            writes[name] = self._origin()

    # --- the hooks. Most calls concern objects that are not tracked, and return at once ---

    def _wrote(self, target: object, name: str) -> None:
        node = self._nodes.get(id(target))
        if node is not None:
            self._compare(node, name)
        elif self._making and self._is_on:
            self._follow_if_made(target, name)
        elif self._handlers and self._is_on:
            self._note_reply_write(target, name)

    def _changed(self, target: object, parts_too: bool = False) -> None:
        node = self._nodes.get(id(target))
        if node is not None and node.shape != "object":  # an object's `__setitem__` has hooks of its own
            self._compare(node, None, False, parts_too)

    def _called(self, target: object, function: str, result: Any, _: None) -> Any:
        node = self._nodes.get(id(target))
        if node is None:
            return result
        if function == LOOKUP:
            if issubclass(type(target), defaultdict) and self._inspector.length(target) != len(node.seen):
                self._compare(node, None)
        elif node.shape != "object" or function.endswith("attr"):
            self._compare(node, None, type(target) is list and function in ("append", "extend"))
        return result

    def _built(self, target: object, made: Any) -> Any:
        owner = _owner_of(self._nodes.get(id(target)))
        if owner is not None and self._inspector.shape(made) == "object":
            self._note_built(owner, made)
        return made

    @_guarded
    def _note_built(self, owner: Owner, made: object) -> None:
        self.recording.built.append(self._message(owner, made))

    def _read(self, operands: list[tuple[Span, Value]], span: Span, value: Any) -> Any:
        if self._is_on:
            operands.append((span, self._inspector.leaf(value)))
        return value

    def _waited(self, target: object, result: Any, operands: list[tuple[Span, Value]]) -> Any:
        if result is None or type(result) is bool:  # asking other objects for their truth could run the solution's code
            self._decided(target, bool(result), operands)
        return result

    def _decided(self, target: object, outcome: bool, operands: list[tuple[Span, Value]]) -> None:
        if decision := self._decision(target, outcome, operands):
            self.recording.decisions.append(decision)

    def _looped(self, target: object, has_item: bool, operands: list[tuple[Span, Value]]) -> None:
        """A `for` calls this before each round and at its end. The first call tells whether the loop is empty."""
        if operands and operands[-1] is _REPORTED:
            return
        if decision := self._decision(target, has_item, operands.copy()):
            self.recording.loops.append(decision)
        operands.append(_REPORTED)

    def _decision(self, target: object, outcome: bool, operands: list[tuple[Span, Value]]) -> Branch | None:
        owner = _owner_of(self._nodes.get(id(target)))
        if owner is None:
            return None
        frame = next(self._frames())
        line = self._line(frame)
        if self._is_setting(line):
            return None
        self._refresh(owner, line)
        moment = self._now(), self._journal.count, self._thread()[1]
        return Branch(owner, *moment, line, outcome, len(self.recording.changes), operands, self.visit_of(frame))

    @_guarded
    def _compare(self, node: Node, name: str | None, appended: bool = False, parts_too: bool = False) -> None:
        """Record the changes in an attribute, or without `name` in a whole object."""
        before = len(self.recording.changes)
        if name is None:
            self._objects.compare(node, appended=appended, parts_too=parts_too)
        else:
            self._objects.compare_attribute(node, name)
            if len(self.recording.changes) == before:
                self._objects.replace_opaque(node, name)

    @_guarded
    def _refresh(self, owner: Owner, *lines: Line) -> None:
        """Record the changes that no hook has seen: in the fields that some lines read, or else in all."""
        root, self._is_refreshing = self._nodes.get(id(self._running.get(owner))), True
        if root is not None and not lines:
            self._objects.refresh(root)
        elif root is not None:
            for line in lines:
                for variable in self._fields_read(line):
                    self._objects.glance_along(root, variable)
        self._is_refreshing = False

    @_guarded
    def _raised(self) -> None:
        """Attach the state to the exception that is being handled, unless an inner block has done so."""
        error = sys.exception()
        if not self._is_on or error is None or not error.__traceback__:
            return
        if _RAISE in _attributes_of_error(error):  # an inner block has attached the state
            return
        frames = list(self._frames())
        lines = list(map(self._line, frames))
        lines[0] = lines[0]._replace(number=error.__traceback__.tb_lineno)  # the frame has moved on to the hook
        variables = [{n: v for n, v in frame.f_locals.items() if not n.startswith("_labsim_")} for frame in frames]
        nodes = (self._nodes.get(id(value)) for names in variables for value in names.values())
        owner = next((node.owner for node in nodes if node is not None and node.owner is not None), None)
        if owner is not None:
            self._refresh(owner, *lines)
        _attributes_of_error(error)[_RAISE] = Raise(
            owner,
            self._origin()._replace(stack=tuple(lines), visit=self.visit_of(frames[0])),
            len(self.recording.changes),
            tuple({name: self._copy_variable(value) for name, value in names.items()} for names in variables),
            owner or self._unfollowed_owner(variables),
        )

    def _unfollowed_owner(self, variables: list[dict[str, Any]]) -> Owner | None:
        """Return the owner that the running thread is making, or the killed one that it has in a variable."""
        if making := self._making.get(self._thread()[1]):
            return making[-1][0]
        values = (value for names in variables for value in names.values())
        return next(filter(None, (self._killed.get((id(value), type(value))) for value in values)), None)

    def _copy_variable(self, value: object) -> Value:
        node = self._nodes.get(id(value))
        is_server = node is not None and node.owner is not None
        return self._inspector.leaf(value) if is_server else self._inspector.copy(value, MAX_VARIABLE_DEPTH)

    # --- making the entries of the recording ---

    def _on_change(self, place: Place, old: Value, new: Value, start: int | None, length: int) -> None:
        (owner, path), origin = place, self._origin()
        is_initial = self._is_copying or any(owner == each for each, _ in self._making.get(origin.ident, ()))
        if self.shortens:
            old, new = _shortened(old), _shortened(new)
        self.recording.changes.append(Change(owner, origin, path, old, new, start, length, is_initial))

    def _on_alias(self, first: Place, second: Place) -> None:
        is_of_class = self._inspector.is_of_class(self._running[second[0]], str(second[1][0]))
        self._aliases.setdefault((first, second), Alias(first, second, self._origin(), is_of_class))

    def _message(self, owner: Owner, value: object) -> RecordedObject:
        return RecordedObject(owner, self._origin(), self._inspector.copy(value, 1), len(self.recording.changes))

    def _origin(self) -> Origin:
        """Return where the running thread is. A call of a setter counts as the assignment itself."""
        frames = [] if self._is_copying or self._is_refreshing else list(self._frames())
        if len(frames) > 1 and self._is_in_setter(self._line(frames[0])):
            del frames[0]
        visit = self.visit_of(frames[0]) if frames else ()
        return Origin(self._now(), self._journal.count, *self._thread(), tuple(map(self._line, frames)), visit)

    def _now(self) -> float:
        return self._clock() - self._journal.origin

    def _frames(self) -> Iterator[FrameType]:
        return self._frames_from(sys._getframe(1))

    def _frames_from(self, frame: FrameType | None) -> Iterator[FrameType]:
        """Yield a thread's innermost frames in the solution, without the wrappers of decorators."""
        left = MAX_STACK
        while frame is not None and left:
            code = frame.f_code
            if code.co_filename in self.recording.ran:
                is_innermost = left == MAX_STACK
                is_wrapper = code.co_flags & _WRAPPER == _WRAPPER
                if is_innermost or not is_wrapper:
                    left -= 1
                    yield frame
            frame = frame.f_back

    def _line(self, frame: FrameType) -> Line:
        code = frame.f_code
        line = self._lines.get(key := (id(code), frame.f_lasti))
        if line is None:
            line = self._lines[key] = self._source.line(code.co_filename, frame.f_lineno, code.co_name)
        return line


class _ReportingJournal(j.Journal):
    """A journal that calls `on_event` at once, in the thread of each event, and `on_client_end` in the same way."""

    def __init__(
        self, clock: Callable[[], float], on_event: Callable[[j.Event], None], on_client_end: Callable[[int], None]
    ) -> None:
        super().__init__(clock, j.RING)
        self._on_event, self._on_client_end = on_event, on_client_end
        self.count = 0  # of the events so far

    def made_end(self, endname: str, sender: int, incarnation: int, receiver: int) -> None:
        super().made_end(endname, sender, incarnation, receiver)
        if sender < 0:
            self._on_client_end(-1 - sender)

    def _add(self, kind: type[j.Event], *fields: Any) -> j.Event | None:
        if event := super()._add(kind, *fields):
            self.count += 1
            self._on_event(event)
        return event


def _shortened(value: Value) -> Value:
    """A value that grows with each Append would take memory in proportion to the square of its length."""
    is_long = isinstance(value, str | bytes) and len(value) > MAX_TEXT
    return Opaque(value_text(value, MAX_TEXT)) if is_long else value


def _owner_of(node: Node | None) -> Owner | None:
    while node is not None and node.owner is None:
        node = node.parents[0]
    return node.owner if node is not None else None


def _attributes_of_error(error: BaseException) -> dict[str, Any]:
    return BaseException.__dict__["__dict__"].__get__(error)  # type: ignore[no-any-return]
