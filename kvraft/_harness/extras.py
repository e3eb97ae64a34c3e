"""Extras: whatever passes between a service and its own Raft although raft.api does not promise it.

The stand-in for Raft (kvraft._harness.scenarios.stand_in_raft) serves three common kinds:

- an *alias*: a second name for a method of the API
- a *getter*: a method or a field whose value the lab knows, such as the size of the saved state
- a field of an ApplyMsg that has the entry's term

A name proves nothing. So a calm walk on the own Raft compares each result with the values that the lab knows
(`LearnedExtras`), and later walks get the extras that had exactly one meaning there (`ServedExtras`). Any other extra
keeps a service on its own Raft.
"""

from __future__ import annotations

import functools
import inspect
import re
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
    persister: Persister
    group: int  # the number of the group's first server
    term_of_last_start: int | None = None  # the last one that has accepted its command

    def leads_with_entry(self) -> bool | None:
        """Whether a leader has an entry of its term. Return None for a follower, whose log the lab does not see."""
        term, leads = self.rf.GetState()
        return term == self.term_of_last_start if leads else None


def _lacks_entry(known: KnownRaft) -> bool | None:
    has_entry = known.leads_with_entry()
    return None if has_entry is None else not has_entry


GETTERS: dict[str, Callable[[KnownRaft], Any]] = {
    "size": lambda known: known.persister.RaftStateSize(),
    "snapshot": lambda known: known.persister.ReadSnapshot(),
    "state": lambda known: tuple(known.rf.GetState()),
    "term": lambda known: known.rf.GetState()[0],
    "leads": lambda known: known.rf.GetState()[1],
    "has an entry of its term": KnownRaft.leads_with_entry,
    "lacks an entry of its term": _lacks_entry,
}
"""The meanings of getters without an argument. None stands for a value that the lab does not know."""

REACHES_LIMIT = "size reaches the argument"

REPLACEMENTS = {
    "size|len|bytes": "persister.RaftStateSize()",
    "entry|no_?op": "an empty command whenever GetState() shows a new term",
    "appl|commit|index": "the index in the last message on applyCh",
    "snapshot": "persister.ReadSnapshot()",
    "term|is_?leader|role|^state$": "GetState()",
}
"""By a pattern for the name of an attribute: what a service may be able to use in its place."""


def _value_of(meaning: str, known: KnownRaft, args: tuple[Any, ...]) -> Any:
    if meaning == REACHES_LIMIT:
        (limit,) = args
        return 0 <= limit <= known.persister.RaftStateSize()
    return GETTERS[meaning](known)


def _meanings_for(args: tuple[Any, ...]) -> list[str]:
    """Return the meanings that a getter with these arguments can have."""
    if not args:
        return list(GETTERS)
    return [REACHES_LIMIT] if len(args) == 1 and type(args[0]) in (int, float) else []


def describe_attribute(name: str) -> str:
    for pattern, replacement in REPLACEMENTS.items():
        if re.search(pattern, name, re.IGNORECASE):
            return f"the service uses `rf.{name}`; try {replacement} instead"
    return f"the service uses `rf.{name}`"


def describe_field_of_message(name: str) -> str:
    advice = "; try comparing the command with the one that you have started" if "term" in name.lower() else ""
    return f"the Raft adds `{name}` to an ApplyMsg{advice}"


class Extras:
    """Passes each extra on to the service's own Raft, and notes it."""

    def __init__(self, note: NoteExtra = lambda reason: None) -> None:
        self.note = note
        self.fields_with_term: list[str] = []  # that the stand-in adds to each ApplyMsg

    def attribute(self, name: str, known: KnownRaft, observed: Any) -> Any:
        """Return an attribute that the API lacks. `observed` is the Raft as the service has it."""
        self.note(describe_attribute(name))
        return getattr(known.rf, name)

    def see_start(self, known: KnownRaft, index: Any, term: Any) -> None:
        """Note that Start has accepted a command."""
        known.term_of_last_start = term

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
        before = {} if has_unserved_getter else {m: _value_of(m, known, args) for m in possible if m in results}
        result = get()
        for meaning in list(results):
            if meaning not in before:
                del results[meaning]
            elif before[meaning] is None or before[meaning] != _value_of(meaning, known, args):
                continue  # the lab does not know the value, or it has changed meanwhile
            elif type(result) is type(before[meaning]) and result == before[meaning]:
                results[meaning].add(result)
            else:
                del results[meaning]
        if not results:
            self.note(describe_attribute(getter.removesuffix("()")))
        return result

    def see_start(self, known: KnownRaft, index: Any, term: Any) -> None:
        super().see_start(known, index, term)
        self._terms[known.group, index].append(term)

    def see_message(self, known: KnownRaft, message: Any) -> None:
        cls = type(message)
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
            meanings = list(results)
            if len(meanings) == 1 and len(results[meanings[0]]) > 1:
                served[getter] = meanings[0]
            else:
                others.append(describe_attribute(getter.removesuffix("()")))
        for name, values in self._fields.items():
            is_term = all(value in self._terms[group, index] for group, index, value in values)
            if is_term and any(value != values[0][2] for _, _, value in values):
                served[IN_MESSAGE + name] = "the entry's term"
            else:
                others.append(describe_field_of_message(name))
        return served, others


def _method_behind(alias: Any) -> str:
    """Return the method of the API that is the same as a method, or "". One may also just call the other."""
    if not inspect.ismethod(alias):
        return ""
    for name in API:
        method = getattr(alias.__self__, name, None)
        if inspect.ismethod(method) and (
            alias == method or _forwards(alias, name) or _forwards(method, alias.__name__)
        ):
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
    return calls == [arguments] and (returned is result or (returned is None and bool(needs_no_result)))


def _only_adds_fields(message: ApplyMsg) -> bool:
    """Whether the class of a message has no methods or properties that ApplyMsg lacks."""
    names = {name for name in dir(message) if not name.startswith("__")}
    return names <= vars(message).keys()
