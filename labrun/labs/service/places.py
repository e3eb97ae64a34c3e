"""The functions of a key/value service that have a certain job, found by the names in its source."""

import ast

from labwatch.source import Source
from labwatch.source.call_graph import CallGraph
from labwatch.source.lines import Line, distinct


class ServicePlaces(CallGraph):
    """`start` is the name of the function that makes a server."""

    def __init__(self, source: Source, start: str) -> None:
        super().__init__(source, start)
        clerks = (cls for cls in source.nodes(ast.ClassDef) if "clerk" in cls.name.lower())
        self._of_clerk = {node for clerk in clerks for node in clerk.body}

    def clerk(self, kind: str) -> list[Line]:
        """The clerk's method for "Get", "Put" or "Append", or its helpers with the loop and the Call."""
        head = next((head for function, head in self.source.functions(kind) if function in self._of_clerk), None)
        if head is None:
            return []
        ways = filter(None, (self.way_from(head, call) for call in self.readers("Call")))
        way = min(ways, key=len, default=[head])
        functions = [self.source.functions_at(line)[-1] for line in way]
        loops = [function for function in functions if any(isinstance(node, ast.While) for node in ast.walk(function))]
        return distinct(self.source.lines[function] for function in (*loops[-1:], functions[-1]))

    def handler(self, method: str) -> list[Line]:
        """The handler of a method such as "KVServer.Get", and the functions that pass operations to Start."""
        functions = self.source.functions(method.rpartition(".")[2])
        heads = [head for function, head in functions if function not in self._of_clerk][:1]
        ways = [self.way_from(head, start) for head in heads for start in self.readers("Start")]
        shortest = min(filter(None, ways), key=len, default=self.readers("Start")[:1])
        return distinct([*heads, *shortest[-1:]])

    def applying(self) -> list[Line]:
        """The function that receives commands from applyCh, and those to which it passes them."""
        receiver = self._receiver()
        return [receiver, *self.helpers(receiver, passing="Command")] if receiver else []

    def restoring(self) -> list[Line]:
        """The functions that encode a snapshot, get one from the persister or the Raft, and decode it."""
        return self.first_readers("Encode", "ReadSnapshot", "SnapshotValid", "Decode")

    def trimming(self) -> list[Line]:
        """The functions that decide to make a snapshot."""
        return distinct([*self.first_readers("RaftStateSize"), self._receiver()])

    def size_check(self) -> Line | None:
        """The line at which a server looks at the size of its saved state."""
        return next(iter(self._read_by_server("RaftStateSize")), None)

    def polling(self) -> list[Line]:
        """The line at which a server of a sharded service asks the controller."""
        return self._read_by_server("Query")[:1]

    def calls_of_server(self) -> list[Line]:
        """The lines at which a server of a sharded service makes an end, to call another group.

        Those in functions that have run come first.
        """
        return sorted(self._read_by_server("make_end"), key=lambda line: not self.source.function_has_run(line))

    def _read_by_server(self, attribute: str) -> list[Line]:
        """The lines outside the clerk that read an attribute, also those that have not run."""
        nodes = (node for node in self.source.attributes(attribute) if isinstance(node.ctx, ast.Load))
        lines = (self.enclosed(self.source.lines[node]) for node in nodes)
        return [line for line in lines if self._of_clerk.isdisjoint(self.source.functions_at(line))]

    def first_readers(self, *attributes: str) -> list[Line]:
        """The first line that reads each attribute, if one does."""
        return [lines[0] for lines in map(self.readers, attributes) if lines]

    def _receiver(self) -> Line | None:
        return next(iter(self.first_readers("CommandValid", "Command")), None)
