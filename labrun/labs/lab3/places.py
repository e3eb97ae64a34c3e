"""The functions of a key/value service that have a certain job, found by the names in its source."""

from __future__ import annotations

import ast

from labwatch.source import Source
from labwatch.source.call_graph import CallGraph
from labwatch.source.lines import Line


class ServicePlaces(CallGraph):
    def __init__(self, source: Source) -> None:
        super().__init__(source, "StartKVServer")
        clerks = (cls for cls in source.nodes(ast.ClassDef) if "clerk" in cls.name.lower())
        self._of_clerk = {node for clerk in clerks for node in clerk.body}

    def clerk(self, kind: str) -> list[Line]:
        """The clerk's method for "Get", "Put" or "Append", or its helper if that one has the Call."""
        heads = [head for function, head in self.source.functions(kind) if function in self._of_clerk][:1]
        calling = {(call.file, call.function) for call in self.readers("Call")}
        candidates = [line for head in heads for line in (head, *self.helpers(head))]
        return [line for line in candidates if (line.file, line.function) in calling][:1] or heads

    def handler(self, method: str) -> list[Line]:
        """The handler of a method such as "KVServer.Get", and the functions that pass operations to Start."""
        functions = self.source.functions(method.rpartition(".")[2])
        heads = [head for function, head in functions if function not in self._of_clerk][:1]
        starts = self.readers("Start")
        is_in_handler = any(start.function == head.function for start in starts for head in heads)
        return heads if is_in_handler else heads + starts[:1]

    def applying(self) -> list[Line]:
        """The function that receives commands from applyCh, and those to which it passes them."""
        return [line for reader in self._receiver() for line in (reader, *self.helpers(reader, passing="Command"))]

    def restoring(self) -> list[Line]:
        """The functions that encode a snapshot, get one from the persister or the Raft, and decode it."""
        names = "Encode", "ReadSnapshot", "SnapshotValid", "Decode"
        return [line for name in names for line in self.readers(name)[:1]]

    def trimming(self) -> list[Line]:
        """The functions that decide to make a snapshot."""
        return [*self.readers("RaftStateSize")[:1], *self._receiver()]

    def _receiver(self) -> list[Line]:
        return (self.readers("CommandValid") or self.readers("Command"))[:1]
