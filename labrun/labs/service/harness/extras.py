"""Extras: whatever passes between a service and its own Raft although raft.api does not promise it.

The stand-in for Raft (labrun.labs.service.harness.stand_in_raft) serves three common kinds:

- an *alias*: a second name for a method of the API
- a *getter*: a method or a field whose value the lab knows, such as the size of the saved state
- a field of an ApplyMsg that has the entry's term

A name proves nothing. So a calm walk on the own Raft compares each result with the values that the lab knows
(`LearnedExtras`), and later walks get the extras that had exactly one meaning there (`ServedExtras`). Any other extra
keeps a service on its own Raft.
"""

import functools
import inspect
import types
from collections import defaultdict
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from typing import Any

from raft.api import ApplyMsg
from raft.persister import Persister

__tracebackhide__ = True

API = ("GetState", "Start", "Snapshot", "CondInstallSnapshot", "Kill")
MESSAGE_FIELDS = frozenset(vars(ApplyMsg()))
IN_MESSAGE = "ApplyMsg."  # precedes the name of a field of a message

NoteExtra = Callable[[str], None]
"""Gets a description of an extra that the stand-in cannot serve, which continues the word "because"."""

Served = Mapping[str, str]
"""The meaning of each extra that the stand-in serves. A key is "method()", "field" or "ApplyMsg.field"."""


@dataclass
class KnownRaft:
    """One instance of a Raft, with the facts that the lab knows about it, whatever its design."""

    rf: Any
    me: int
    persister: Persister
    group: int  # the number of the group's first server
    term_of_last_start: int | None = None  # the last one that has accepted its command
    has_sent_message: bool = False  # on applyCh. Only the probe sets this

    def leads_with_entry(self) -> bool | None:
        """Whether a leader has an entry of its term. Return None for a follower, whose log the lab does not see."""
        term, leads = self.rf.GetState()
        return term == self.term_of_last_start if leads else None


def _lacks_entry(known: KnownRaft) -> bool | None:
    has_entry = known.leads_with_entry()
    return None if has_entry is None else not has_entry


GETTERS: dict[str, Callable[[KnownRaft], Any]] = {
    "server's number": lambda known: known.me,
    "saved state's size": lambda known: known.persister.RaftStateSize(),
    "snapshot": lambda known: known.persister.ReadSnapshot(),
    "state": lambda known: tuple(known.rf.GetState()),
    "term": lambda known: known.rf.GetState()[0],
    "leads": lambda known: known.rf.GetState()[1],
    "has an entry of its term": KnownRaft.leads_with_entry,
    "lacks an entry of its term": _lacks_entry,
}
"""The meanings of getters without an argument. None stands for a value that the lab does not know."""

REACHES_LIMIT = "size reaches the argument"

# The API shows neither of these values. The stand-in has them, and `LearnedExtras` infers them from other calls.
LAST_TERM = "last entry's term"
SNAPSHOT_INDEX = "snapshot's index"

# A getter that has given so many different right numbers before a wrong one is probably meant to give that number.
MIN_RIGHT_NUMBERS = 3


def _value_of(meaning: str, known: KnownRaft, args: tuple[Any, ...]) -> Any:
    """Return the value for a meaning that the API or the persister shows."""
    if meaning == REACHES_LIMIT:
        (limit,) = args
        return 0 <= limit <= known.persister.RaftStateSize()
    return GETTERS[meaning](known)


def _meanings_for(args: tuple[Any, ...]) -> list[str]:
    """Return the meanings that a getter with these arguments can have."""
    if not args:
        return [*GETTERS, LAST_TERM, SNAPSHOT_INDEX]
    return [REACHES_LIMIT] if len(args) == 1 and type(args[0]) in (int, float) else []


def describe_attribute(name: str) -> str:
    return f"the service uses `rf.{name.removesuffix('()')}`"


class Extras:
    """Passes each extra on to the service's own Raft, and notes it."""

    def __init__(self, note: NoteExtra = lambda reason: None) -> None:
        self.note = note
        self.fields_with_term: list[str] = []  # that the stand-in adds to each ApplyMsg

    def attribute(self, name: str, known: KnownRaft, observed: Any) -> Any:
        """Return an attribute that the API lacks. `observed` is the Raft as the service has it."""
        self.note(describe_attribute(name))
        return getattr(known.rf, name)

    def before_start(self, known: KnownRaft) -> None:
        """Note that the service is about to call Start."""

    def see_start(self, known: KnownRaft, index: Any, term: Any) -> None:
        """Note that Start has accepted a command."""
        known.term_of_last_start = term

    def see_snapshot(self, known: KnownRaft, index: Any, snapshot: bytes) -> None:
        """Note that the service is about to call Snapshot."""

    def see_message(self, known: KnownRaft, message: Any) -> None:
        """Note a message that a Raft puts on applyCh."""


class ServedExtras(Extras):
    """Gives a service on the stand-in the extras that its own Raft has."""

    def __init__(self, note: NoteExtra, served: Served) -> None:
        super().__init__(note)
        self._served = served
        self.fields_with_term = [key.removeprefix(IN_MESSAGE) for key in served if key.startswith(IN_MESSAGE)]

    def attribute(self, name: str, known: KnownRaft, observed: Any) -> Any:
        if name in self._served:
            return self._get(name, self._served[name], known)
        meaning = self._served.get(f"{name}()")
        if meaning is None:
            return super().attribute(name, known, observed)
        if meaning in API:
            return getattr(observed, meaning)
        return functools.partial(self._get, name, meaning, known)

    def _get(self, name: str, meaning: str, known: KnownRaft, /, *args: Any, **kwargs: Any) -> Any:
        if kwargs or meaning not in _meanings_for(args):
            self.note(describe_attribute(name))
            return None
        if meaning == LAST_TERM:
            return known.rf.term_of_last_entry()
        if meaning == SNAPSHOT_INDEX:
            return known.rf.index_of_snapshot()
        value = _value_of(meaning, known, args)
        return False if value is None else value


class LearnedExtras(Extras):
    """Finds out what the extras of a service's own Raft mean. Call `conclude` after the walk."""

    def __init__(self, note: NoteExtra) -> None:
        super().__init__(note)
        self._aliases: dict[str, str] = {}  # as in `Served`
        # By getter, and then by each meaning that no result has contradicted: the results that have confirmed it
        self._results: dict[str, dict[str, set[Any]]] = {}
        self._terms: dict[tuple[int, int], list[Any]] = defaultdict(list)  # by group and index, from Start
        self._fields: dict[str, list[tuple[int, int, Any]]] = defaultdict(list)  # the group, index and value of each
        self._classes_of_commands: set[type] = {ApplyMsg}
        self._snapshot_indices: dict[tuple[int, bytes], set[int]] = defaultdict(set)  # by group and content
        # Whether the Raft has saved a leader's snapshot before its service got it. The stand-in does so, too, but
        # another Raft waits for CondInstallSnapshot, and so has an older index until then.
        self._installs_on_arrival = False
        self._wrong_values: dict[str, str] = {}  # by getter: the result that has contradicted its likely meaning

    def attribute(self, name: str, known: KnownRaft, observed: Any) -> Any:
        value = getattr(known.rf, name, None)
        if not isinstance(value, types.MethodType | functools.partial):  # RaftWithoutKill wraps some methods
            return self._compare(name, known, (), lambda: getattr(known.rf, name))
        if method := _method_behind(value):
            self._aliases[f"{name}()"] = method
            return getattr(observed, method)

        def call(*args: Any, **kwargs: Any) -> Any:
            if kwargs:
                self.note(describe_attribute(name))
            return self._compare(f"{name}()", known, args, lambda: value(*args, **kwargs))

        return call

    def _compare(self, getter: str, known: KnownRaft, args: tuple[Any, ...], get: Callable[[], Any]) -> Any:
        """Return a getter's result, and rule out the meanings that it contradicts."""
        possible = _meanings_for(args)
        results = self._results.setdefault(getter, {meaning: set() for meaning in possible})
        # Asking the Raft takes its lock, which the service may hold if it has used another extra.
        has_unserved_getter = not all(self._results.values())
        before = {} if has_unserved_getter else {m: self._allowed(m, known, args) for m in possible if m in results}
        result = get()
        for meaning in list(results):
            allowed = before.get(meaning)
            if allowed is None:
                del results[meaning]
            elif not allowed or allowed != self._allowed(meaning, known, args):
                continue  # the lab does not know the value, or it has changed meanwhile
            elif any(type(result) is type(value) and result == value for value in allowed):
                results[meaning].add(result)
            else:
                right_results = results.pop(meaning)
                if type(result) is int and len(right_results) >= MIN_RIGHT_NUMBERS and len(allowed) == 1:
                    self._wrong_values[getter] = f", which once gave {result} when the {meaning} was {allowed[0]}"
        if not results:
            self.note(self._describe_getter(getter))
        return result

    def _allowed(self, meaning: str, known: KnownRaft, args: tuple[Any, ...]) -> list[Any]:
        """Return the results that a getter with a meaning may have now, or [] if the lab does not know them."""
        if meaning == SNAPSHOT_INDEX:
            snapshot = known.persister.ReadSnapshot()
            return sorted(self._snapshot_indices[known.group, snapshot]) if snapshot else [0]
        if meaning == LAST_TERM:
            term, leads = known.rf.GetState()
            if not leads:
                return []
            return [term] if term == known.term_of_last_start else list(range(term))
        value = _value_of(meaning, known, args)
        return [] if value is None else [value]

    def _describe_getter(self, getter: str) -> str:
        return describe_attribute(getter) + self._wrong_values.get(getter, "")

    def _ask_again(self, known: KnownRaft) -> None:
        """Call each getter that may give the last entry's term or the snapshot's index.

        The service may ask only while other values are equal to these. Around a leader's first Start, the last entry's
        term differs from the current term and from the last committed one.
        """
        for getter, results in list(self._results.items()):
            if results.get(LAST_TERM) or results.get(SNAPSHOT_INDEX):
                name = getter.removesuffix("()")
                is_field = name == getter
                get = functools.partial(getattr, known.rf, name) if is_field else getattr(known.rf, name)
                self._compare(getter, known, (), get)

    def before_start(self, known: KnownRaft) -> None:
        self._ask_again(known)

    def see_start(self, known: KnownRaft, index: Any, term: Any) -> None:
        super().see_start(known, index, term)
        self._terms[known.group, index].append(term)
        self._ask_again(known)

    def see_snapshot(self, known: KnownRaft, index: Any, snapshot: bytes) -> None:
        if type(index) is int and isinstance(snapshot, bytes):
            self._snapshot_indices[known.group, snapshot].add(index)

    def see_message(self, known: KnownRaft, message: Any) -> None:
        cls = type(message)
        is_snapshot = isinstance(message, ApplyMsg) and message.SnapshotValid
        if is_snapshot and known.has_sent_message:  # a first message may have the snapshot from before a restart
            self._installs_on_arrival |= message.Snapshot == known.persister.ReadSnapshot()
        known.has_sent_message = True
        if isinstance(message, ApplyMsg) and message.CommandValid and _only_adds_fields(message):
            self._classes_of_commands.add(cls)
        if cls not in self._classes_of_commands:
            self.note(f"the Raft puts a class of its own on applyCh, `{cls.__name__}`; try ApplyMsg instead")
            return
        for name in sorted(vars(message).keys() - MESSAGE_FIELDS):
            values = self._fields[name]  # a field of only the snapshots gets no values
            if message.CommandValid:
                values.append((known.group, message.CommandIndex, getattr(message, name)))

    def conclude(self) -> tuple[Served, list[str]]:
        """Return the extras that have exactly one meaning, and describe the others. A constant value has no meaning."""
        served, others = dict(self._aliases), []
        for getter, results in self._results.items():
            meanings = [meaning for meaning in results if results[meaning]]
            if meanings == [SNAPSHOT_INDEX] and not self._installs_on_arrival:
                meanings = []
            if len(meanings) == 1 and len(results[meanings[0]]) > 1:
                served[getter] = meanings[0]
            else:
                others.append(self._describe_getter(getter))
        for name, values in self._fields.items():
            if reason := self._why_no_term(name, values):
                others.append(reason)
            else:
                served[IN_MESSAGE + name] = "the entry's term"
        return served, others

    def _why_no_term(self, name: str, values: list[tuple[int, int, Any]]) -> str:
        """Describe a field of an ApplyMsg. Return "" if each of its values is the entry's term."""
        right_values = set()
        first_wrong = ""
        for group, index, value in values:
            terms = self._terms[group, index]
            if value in terms:
                right_values.add(value)
            elif not first_wrong:
                first_wrong = f"for index {index}, it was {value!r:.20}"
                if len(terms) == 1:
                    first_wrong += f" instead of {terms[0]}"
        if len(right_values) < 2:
            return f"the Raft adds `{name}` to an ApplyMsg"
        if first_wrong:
            return f"`{name}` in an ApplyMsg is not always the entry's term: {first_wrong}"
        return ""


def _method_behind(alias: Any) -> str:
    """Return the method of the API that is the same as a method, or "". One may also just call the other."""
    if not inspect.ismethod(alias):
        return ""
    for name in API:
        method = getattr(alias.__self__, name, None)
        if not inspect.ismethod(method):
            continue
        if alias == method or _forwards(alias, name) or _forwards(method, alias.__name__):
            return name
    return ""


def _forwards(method: types.MethodType, name: str) -> bool:
    """Whether a method does nothing but pass its arguments to another one, and return that result or None."""
    code = getattr(method.__func__, "__code__", None)
    if code is None or code.co_names != (name,):
        return False
    arguments, result, calls = [object() for _ in range(code.co_argcount - 1)], object(), []

    def callee(*args: Any) -> object:
        calls.append(list(args))
        return result

    try:  # the function uses no other name, so a trial run changes nothing
        returned = method.__func__(types.SimpleNamespace(**{name: callee}), *arguments)
    except Exception:
        return False
    needs_no_result = {name, method.__name__} & {"Snapshot", "Kill"}
    drops_needless_result = returned is None and bool(needs_no_result)
    returns_enough = returned is result or drops_needless_result
    return calls == [arguments] and returns_enough


def _only_adds_fields(message: ApplyMsg) -> bool:
    """Whether the class of a message has no methods or properties that ApplyMsg lacks."""
    names = {name for name in dir(message) if not name.startswith("__")}
    return names <= vars(message).keys()
