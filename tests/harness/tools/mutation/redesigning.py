"""Change when a Raft's leader sends, in its source. Each function here edits the modules in place.

Two designs wrap the Raft's ends in `Make`. They only drop Calls or add requests that Figure 2 allows, so a correct Raft
stays correct. An event loop is no local change: `solutions/styles/events.py` has that design.
"""

from __future__ import annotations

import ast
import re
from collections.abc import Iterator, Sequence

from .renaming import last_name

SENDS = re.compile(r"send|broadcast|replicat|beat|notify|^(go|set|Thread)$", re.IGNORECASE)  # names of functions

ONE_CALL = """
import threading, time

class End:
    MAX_WAIT = 0.3  # s; the lab's tests need a leader that gives up a Call to a disconnected server

    def __init__(self, end):
        self.end, self.lock, self.call, self.began = end, threading.Lock(), None, 0.0

    def Call(self, method, args, reply):
        if "vote" in method.lower():
            return self.end.Call(method, args, reply)
        with self.lock:
            if self.call is not None and time.monotonic() < self.began + self.MAX_WAIT:
                return False
            self.call, self.began = reply, time.monotonic()
        arrived = self.end.Call(method, args, reply)
        with self.lock:
            if self.call is reply:
                self.call = None
        return arrived
"""

AFTER_A_REFUSAL = """
class End:
    def __init__(self, end):
        self.end = end

    def Call(self, method, args, reply):
        if method == "Raft.InstallSnapshot":
            index, answer = args.LastIncludedIndex, AppendEntriesReply()
            heartbeat = AppendEntriesArgs(
                Term=args.Term, LeaderId=args.LeaderId, PrevLogIndex=index, PrevLogTerm=args.LastIncludedTerm,
                Entries=[], LeaderCommit=index,
            )
            if not self.end.Call("Raft.AppendEntries", heartbeat, answer):
                return False
            if answer.Success or answer.Term > args.Term:
                reply.Term = answer.Term
                return True
        return self.end.Call(method, args, reply)
"""


def call_one_at_a_time(modules: Sequence[ast.Module]) -> None:
    """Let a leader's Call fail at once while an earlier one to the same peer is on its way, for at most 0.3 s."""
    _wrap_ends(modules, ONE_CALL)


def send_snapshots_after_refusals(modules: Sequence[ast.Module]) -> None:
    """Send a heartbeat at a snapshot's index in its place, and the snapshot only if the follower refuses."""
    classes = {node.name for module in modules for node in module.body if isinstance(node, ast.ClassDef)}
    if {"AppendEntriesArgs", "AppendEntriesReply", "InstallSnapshotArgs"} <= classes:
        _wrap_ends(modules, AFTER_A_REFUSAL)


def send_in_batches(modules: Sequence[ast.Module]) -> None:
    """Remove the statements that send from `Start`, so that entries leave with the next heartbeat."""
    for _, start in _functions(modules, "Start"):
        _Silence().generic_visit(start)


class _Silence(ast.NodeTransformer):
    """Replaces the statements that send, and the loops with them."""

    def visit(self, node: ast.AST) -> ast.AST:
        calls = (inner for inner in ast.walk(node) if isinstance(inner, ast.Call))
        if isinstance(node, (ast.Expr, ast.For)) and any(SENDS.search(last_name(call.func)) for call in calls):
            return ast.Pass()
        return self.generic_visit(node)


def _wrap_ends(modules: Sequence[ast.Module], source: str) -> None:
    """Begin `Make` with the source of a class End, and wrap each of the peers in it."""
    for module, make in _functions(modules, "Make"):
        if make in module.body and make.args.args:
            peers = make.args.args[0].arg
            make.body[:0] = ast.parse(f"{source}\n{peers} = [End(end) for end in {peers}]").body


def _functions(modules: Sequence[ast.Module], name: str) -> Iterator[tuple[ast.Module, ast.FunctionDef]]:
    for module in modules:
        yield from (
            (module, node) for node in ast.walk(module) if isinstance(node, ast.FunctionDef) and node.name == name
        )
