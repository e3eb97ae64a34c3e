"""Detectors that read the recorded fields, whatever they mean."""

import ast
from collections.abc import Iterator
from itertools import islice
from typing import Any

from labwatch.findings.examined_model import AnyModel
from labwatch.findings.fact import MAX_FACTS, Fact
from labwatch.findings.finding import DEFECT, SHARED_OBJECT, STAGE, Finding, Link, detects
from labwatch.findings.state_index import StateIndex, is_constant, is_opaque
from labwatch.source import Source
from labwatch.source.code import CHANGING_METHODS
from labwatch.state.recording import Alias, Change
from labwatch.state.values import Path, path_text


@detects(SHARED_OBJECT, DEFECT)
def shared_object(trial: AnyModel) -> Iterator[Finding]:
    """Two fields, two servers or two items of a list had an object in common, which was then changed."""
    if trial.state is None:
        return
    for alias in trial.state.recording.aliases:
        (one, path), (other, other_path) = alias.first, alias.second
        are_fields = all(isinstance(step, str) for step in (*path, *other_path))
        if (are_fields or path[:-1] == other_path[:-1]) and _was_changed(trial.state, alias):
            text = f"{path_text(path)} and {path_text(other_path)} are one object"
            if one != other:
                text = f"{path_text(other_path)} is the same object as {path_text(path)} of {one}"
            if alias.is_of_class:
                text += ", an attribute of the class"
            observation = f"in {other}, {text}, so each change of one also changes the other"
            fields = [str(path[0]), str(other_path[0])]
            link = Link.POSSIBLE if one.server == other.server else Link.PROVED  # one server may share on purpose
            if not any(_is_read(field, trial.evidence.source) for field in fields):  # in the Raft or in its service
                link = Link.NONE
            yield Finding(
                observation,
                blamed=alias.origin.line,
                places=[alias.origin.line],
                facts=[Fact.at(alias.origin, other, text)],
                servers=[] if other.is_client else [other.server],
                fields=fields,
                link=link,
            )


def _is_read(field: str, source: Source) -> bool:
    """Whether any line uses a field's value. A counter or a list for debugging is only changed."""
    for node in source.attributes(field):
        outermost: ast.AST = node  # of the field, its items and its methods
        for outer in islice(source.around(node), 1, None):
            if not (isinstance(outer, ast.Attribute | ast.Subscript) and outer.value is outermost):
                break
            outermost = outer
        is_stored = isinstance(getattr(outermost, "ctx", None), ast.Store | ast.Del)
        match list(islice(source.around(outermost), 1, 3)):
            case [ast.Call(func=ast.Attribute(attr=method) as called), ast.Expr()] if called is outermost:
                is_stored = method in CHANGING_METHODS
        if not is_stored:
            return True
    return False


def _was_changed(state: StateIndex[Any], alias: Alias) -> bool:
    """Whether one execution of a line has changed something at both places."""
    origins = []
    for owner, path in (alias.first, alias.second):
        changes_inside = [change for change in state.changes[owner] if change.path[: len(path)] == path]
        origins.append({change.origin for change in changes_inside if not _replaces(change, path)})
    first_origins, second_origins = origins
    return any(alias.origin.time <= origin.time for origin in (first_origins & second_origins) - {alias.origin})


def _replaces(change: Change, path: Path) -> bool:
    return change.path == path and change.start is None


@detects("last changes", STAGE)
def last_changes(trial: AnyModel) -> Iterator[Finding]:
    """Nothing tells which fields matter, so show the ones that changed last before the failure, each once."""
    state = trial.state
    if state is None or trial.evidence.error is None:
        return
    newest: dict[object, Change] = {}
    for change in reversed(state.recording.changes_until(state.end)):
        if not (is_constant(change) or is_opaque(change.new) or type(change.new) is float):  # a float is mostly a time
            newest.setdefault((change.owner.identity, change.field), change)
    yield Finding(facts=list(state.facts(islice(newest.values(), MAX_FACTS))))
