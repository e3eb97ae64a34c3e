"""The lines that use applyCh, whatever a solution calls it, and the meaning of what they get from it."""

from __future__ import annotations

import ast

from labrpc.harness.stacks.source_files import name_of
from labrun.labs.lab2.apply_messages import receipts_in
from labwatch.findings.examined_model import Result
from labwatch.source import Line, Source
from labwatch.source.data_flow import argument_for, names_of_object, parameters_of
from labwatch.state.recording import Recording
from labwatch.state.values import Object, value_text

MAKE = ("peers", "me", "persister", "applyCh")  # the parameters of Make


def lines_that_use_channel(method: str, source: Source) -> list[Line]:
    """Return the lines of a Raft or a service that use a method of the object which Make gets as applyCh."""
    names = [name for make, _ in source.functions("Make") for name in parameters_of(make)[3:4]]
    for call in source.nodes(ast.Call):
        if name_of(call.func) == "Make" and (argument := argument_for("applyCh", MAKE, call)):
            names.append(name_of(argument))
    channel = names_of_object(filter(None, names) if any(names) else MAKE[3:], source)
    return source.lines_of(node for node in source.attributes(method) if name_of(node.value) in channel)


def explain_message(result: Result, recording: Recording | None) -> str:
    """If a service has used a result of `applyCh.get()` as another kind, say which kind it was."""
    got = f"applyCh.get() at {result.origin.line} returned"
    if not result.attributes:
        return f"{got} None, as it does once its server has been killed: end the loop then" if result.is_none else ""

    origin = result.origin
    receipts = [each for each in receipts_in(recording) if each.origin.ident == origin.ident] if recording else []
    if not receipts or not isinstance(receipts[-1].message, Object):
        return ""
    fields, name = receipts[-1].message.fields, result.attributes[0]
    flag = "SnapshotValid" if name.startswith("Snapshot") else "CommandValid"
    if fields.get(flag) or name not in fields:
        return ""
    if receipts[-1].is_snapshot:
        kind = "a snapshot"
    else:
        kind = "a command" if fields.get("CommandValid") else "neither a command nor a snapshot"
    value = "empty" if fields[name] == b"" else value_text(fields[name])
    return f"{got} {kind}, so {name} was {value}: read {name} only if {flag} is set"
