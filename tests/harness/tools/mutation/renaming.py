"""Give a Raft's RPC methods, message classes and fields other names than the paper's.

The same attribute, such as `args.Term`, can belong to several classes, and the source does not tell to which. So a
class declares and sends its fields under the new names, and keeps each old name as a property for the Raft's own code.
"""

from __future__ import annotations

import ast
import re
from collections.abc import Iterator, Sequence

METHODS = {"requestvote": "HandleVoteRequest", "appendentries": "AppendEntry", "installsnapshot": "SendSnapshotRPC"}
FIELDS = {
    "candidateid": "CandidateIdx",
    "lastlogindex": "LastEntryIndex",
    "lastlogterm": "LastEntryTerm",
    "votegranted": "Voted",
    "leaderid": "From",
    "prevlogindex": "PreLogIndex",
    "prevlogterm": "PreLogTerm",
    "entries": "Logs",
    "leadercommit": "LeaderCommited",  # a typing error
    "success": "Ok",
    "lastincludedindex": "LastIncludeIndex",
    "lastincludedterm": "LastIncludeTerm",
    "data": "Snapshot",
    "command": "Op",
}
"""The new names, by the paper's names without case and underscores."""

TERMS = {"candidateid": "CandidateTerm", "leaderid": "LeaderTerm", "command": "LogTerm"}
"""The new name of Term, by another field of its class. In all other classes it is ReplyTerm."""

CLASS_WORDS = {
    "RequestVote": "Vote",
    "AppendEntries": "AppendEntry",
    "InstallSnapshot": "Snapshot",
    "LogEntry": "LogItem",
    "Args": "Req",
    "Reply": "Resp",
}


def rename(modules: Sequence[ast.Module]) -> None:
    """Rename the methods, message classes and fields that have the paper's names, in place."""
    nodes = [node for module in modules for node in ast.walk(module)]
    classes = [node for node in nodes if isinstance(node, ast.ClassDef)]
    fields: dict[str, dict[str, str]] = {}  # the new names, by class and old name
    for cls in classes:
        inherited = {old: new for base in cls.bases for old, new in fields.get(last_name(base), {}).items()}
        if renamed := inherited | _rename_fields(cls):
            fields[cls.name] = renamed
    for call in nodes:
        if isinstance(call, ast.Call):
            for keyword in call.keywords:
                keyword.arg = fields.get(last_name(call.func), {}).get(keyword.arg, keyword.arg)

    names = {old: re.sub("|".join(CLASS_WORDS), lambda word: CLASS_WORDS[word[0]], old) for old in fields}
    methods = (node.name for cls in classes for node in cls.body if isinstance(node, ast.FunctionDef))
    names |= {old: METHODS[_plain(old)] for old in methods if old[0].isupper() and _plain(old) in METHODS}
    taken = {getattr(node, place) for node, place in _identifiers(nodes)}
    _rename_everywhere(nodes, {old: new for old, new in names.items() if new not in taken})


def last_name(node: ast.AST) -> str:
    """Return "b" for the expressions `b` and `a.b`, and "" for all others."""
    return node.id if isinstance(node, ast.Name) else node.attr if isinstance(node, ast.Attribute) else ""


def _rename_fields(cls: ast.ClassDef) -> dict[str, str]:
    """Rename the paper's fields if the class is a message or a log entry. Return the new names, by the old ones."""
    targets = [node.target for node in cls.body if isinstance(node, ast.AnnAssign)]
    declared = {_plain(target.id): target for target in targets if isinstance(target, ast.Name)}
    term = next((name for field, name in TERMS.items() if field in declared), "ReplyTerm")
    new_names = {field: new for field, new in {**FIELDS, "term": term}.items() if field in declared}
    if len(new_names) < 2 and not cls.name.endswith(("Args", "Reply", "Request", "Response")):
        return {}
    renamed = {}
    for field, new in new_names.items():
        if _plain(new) not in declared:
            old = declared[field].id
            renamed[old] = declared[field].id = new
            alias = f"{old} = property(lambda self: self.{new}, lambda self, value: setattr(self, {new!r}, value))"
            cls.body += ast.parse(alias).body
    return renamed


def _rename_everywhere(nodes: Sequence[ast.AST], names: dict[str, str]) -> None:
    """Replace identifiers, and strings such as "RequestVote", "Raft.RequestVote" and "list[LogEntry]"."""
    for node, place in _identifiers(nodes):
        setattr(node, place, names.get(getattr(node, place), getattr(node, place)))
    for node in nodes:
        if isinstance(node, ast.Constant) and isinstance(node.value, str):
            node.value = re.sub(r"\w+", lambda word: names.get(word[0], word[0]), node.value)


def _identifiers(nodes: Sequence[ast.AST]) -> Iterator[tuple[ast.AST, str]]:
    """Yield each node that defines or uses a name, and the node's attribute that has the name."""
    places = {ast.Name: "id", ast.Attribute: "attr", ast.ClassDef: "name", ast.FunctionDef: "name", ast.alias: "name"}
    return ((node, places[type(node)]) for node in nodes if type(node) in places)


def _plain(name: str) -> str:
    return name.replace("_", "").lower()
