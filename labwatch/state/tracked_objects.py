"""The objects that can be reached from the servers' fields, each with its contents as they were last seen.

After a hook has named an object that may have changed, only this object is compared with its last contents. An object
is forgotten as soon as no field leads to it, so tracking keeps nothing alive: a finalizer may be a scheduling point.

No hook sees a change that a library makes, or a call such as `add(x)` after `add = self.votes.add`. `refresh` finds
these changes afterwards.
"""

from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass, field
from itertools import compress, count
from operator import is_, is_not
from typing import Any

from labwatch.state.inspection import MAX_DEPTH, Inspector, Shape
from labwatch.state.recording import Owner
from labwatch.state.values import ABSENT, PRESENT, Key, Object, Opaque, Path, Value

# `glance` runs at each recorded condition, so it compares at most so many items of a container. The value is a guess.
MAX_GLANCED = 16

Place = tuple[Owner, Path]
OnChange = Callable[[Place, Any, Any, int | None, int], None]
"""Receives the place of a change, and its `old`, `new`, `start` and `length` (labwatch.state.recording.Change)."""


@dataclass(eq=False, slots=True)
class Node:
    """A tracked object. Each of its parts is a Node, or a copy of a value without contents."""

    target: Any
    shape: Shape
    parts: Any = None  # a list for a list; otherwise a dict by attribute, or by the copy of a key
    seen: Any = None  # the items of a list; for a dict or set, its keys and values by the ids of the keys
    parents: list[Node] = field(default_factory=list)  # once for each reference
    owner: Owner | None = None  # only of a server's own object


class TrackedObjects:
    """A mirror of the servers' objects, which calls `on_change` for each difference that it finds.

    It calls `on_alias` with both places when a second path begins to lead to a mutable object. The nodes form a graph
    without cycles: a reference to a server, or to an object that contains the referrer, is stored as Opaque. So a node
    can be forgotten as soon as its `parents` are empty.
    """

    def __init__(self, inspector: Inspector, on_change: OnChange, on_alias: Callable[[Place, Place], None]) -> None:
        self.nodes: dict[int, Node] = {}  # by the id of the object
        self._inspector = inspector
        self._on_change = on_change
        self._on_alias = on_alias
        self._new_aliases: list[Node] = []

    def add_root(self, target: object, owner: Owner) -> Node:
        """Track a server's object. It has no fields until they are compared."""
        node = self.nodes[id(target)] = Node(target, "object", {}, owner=owner)
        return node

    def clear(self, root: Node) -> None:
        """Report that an owner does not have the fields of an object that was taken for it."""
        for name in list(root.parts):
            self._set(root, name, ABSENT)

    def remove_root(self, node: Node) -> None:
        if self.nodes.get(id(node.target)) is node:
            self._forget(node)

    # --- comparing ---

    def compare_attribute(self, node: Node, name: str) -> None:
        if node.shape == "object":
            self._set(node, name, self._inspector.attributes(node.target).get(name, ABSENT))

    def replace_opaque(self, node: Node, name: str) -> None:
        """Report an assignment that `compare_attribute` cannot see, such as a new Timer in the place of another."""
        part = node.parts.get(name) if node.shape == "object" else None
        if isinstance(part, Opaque) and part.text.startswith("<"):
            self._report(node, (name,), part, part)

    def compare(self, node: Node, *, appended: bool = False, parts_too: bool = False) -> None:
        """Report the changes in an object. With `appended`, a list's old items are known to be unchanged."""
        if node.shape == "list":
            self._compare_list(node, len(node.seen) if appended else 0)
        elif node.shape == "object":
            for name in {**node.parts, **self._inspector.attributes(node.target)}:
                self.compare_attribute(node, name)
        else:
            self._compare_keys(node)
        if parts_too:  # as after `table[key] += [item]`
            for part in self._inner_nodes(node):
                self.compare(part)

    def refresh(self, node: Node) -> None:
        """Report the changes in an object and in its parts that no hook has named."""
        self.compare(node)
        if node.target is not None:  # a dict that has grown too large is forgotten
            for part in self._inner_nodes(node):
                self.refresh(part)

    def glance_along(self, node: Node, path: Sequence[str]) -> None:
        """Do a quick `refresh` of the field at the end of a path of attributes, or as far as the path leads."""
        name, *rest = path
        if rest and node.shape == "object":
            part, value = node.parts.get(name), self._inspector.attributes(node.target).get(name)
            if type(part) is Node and part.target is value and part.shape == "object" and rest[0] in part.parts:
                self.glance_along(part, rest)
                return
        self.glance(node, [name])

    def glance(self, node: Node, names: Iterable[str] | None = None) -> None:
        """Do a quick `refresh` of an object or of some attributes. Of a large container, only the end is examined."""
        if node.shape == "object":
            attributes = self._inspector.attributes(node.target)
            for name in {**node.parts, **attributes} if names is None else names:
                part, value = node.parts.get(name, ABSENT), attributes.get(name, ABSENT)
                if type(part) is Node and part.target is value:
                    self.glance(part)
                elif part is not value:
                    self._set(node, name, value)
        elif not self._looks_unchanged(node):
            self.refresh(node)
        elif len(node.parts) <= MAX_GLANCED:
            for part in self._inner_nodes(node):
                self.glance(part)

    def _looks_unchanged(self, container: Node) -> bool:
        target, seen = container.target, container.seen
        if self._inspector.length(target) != len(seen):
            return False
        if container.shape == "list":
            start = max(0, len(seen) - MAX_GLANCED)
            return all(map(is_, self._inspector.items(target, start), seen[start:]))
        pairs = self._inspector.pairs(target) if len(seen) <= MAX_GLANCED else ()
        return all(id(key) in seen and seen[id(key)][1] is value for key, value in pairs)

    def _compare_list(self, node: Node, known: int) -> None:
        items, seen = self._inspector.items(node.target, known), node.seen[known:]
        start, end = _common_ends(seen, items, is_not)
        if start + end == len(seen) == len(items):
            return
        added, where = items[start : len(items) - end], slice(known + start, len(node.seen) - end)
        removed = node.parts[where]
        old = tuple(map(self._copy, removed))
        node.seen[where] = added
        node.parts[where] = parts = [self._attach(item, node) for item in added]
        for part in removed:
            self._detach(part, node)
        new = tuple(map(self._copy, parts))
        start, end = _common_ends(old, new, lambda a, b: not _same(a, b))  # equal copies have replaced some items
        old, new, start = old[start : len(old) - end], new[start : len(new) - end], where.start + start
        if len(old) == len(new) == 1:
            self._report(node, (Key(start),), old[0], new[0])
        elif old or new:
            self._report(node, (), old, new, start)

    def _compare_keys(self, node: Node) -> None:
        if self._inspector.shape(node.target) == "opaque":  # it has grown too large
            for parent in list(node.parents):
                self._replace_by_leaf(node, parent)
            return
        before, node.seen = node.seen, {id(pair[0]): pair for pair in self._inspector.pairs(node.target)}
        changed = {
            self._inspector.key(key): PRESENT if node.shape == "set" else value
            for identity, (key, value) in node.seen.items()
            if identity not in before or before[identity][1] is not value
        }
        removed = [self._inspector.key(pair[0]) for identity, pair in before.items() if identity not in node.seen]
        for key, value in (dict.fromkeys(removed, ABSENT) | changed).items():
            self._set(node, key, value)

    def _replace_by_leaf(self, node: Node, parent: Node) -> None:
        leaf, step = self._inspector.leaf(node.target), self._steps(parent, node)[0]
        parent.parts[step.value if isinstance(step, Key) else step] = leaf
        self._report(parent, (step,), self._copy(node), leaf)
        self._detach(node, parent)

    def _set(self, node: Node, key: Any, value: Any) -> None:
        """Give an object's attribute or a dict's key its current value, which may be ABSENT."""
        before = node.parts.get(key, ABSENT)
        if before is value:
            return
        if type(before) is Node and (before.target is value or self._move(before, value)):
            self.compare(before)
            return
        old = self._copy(before)
        if value is ABSENT:
            del node.parts[key]
        else:
            node.parts[key] = value if value is PRESENT else self._attach(value, node)
        self._detach(before, node)
        new = self._copy(node.parts.get(key, ABSENT))
        if not _same(old, new):
            self._report(node, (key if node.shape == "object" else Key(key),), old, new)
        self._report_aliases()

    def _move(self, node: Node, value: object) -> bool:
        """Let a list's node stand for the new list that replaces it, if it can. The two often share most items."""
        is_alone = len(node.parents) == 1 and id(value) not in self.nodes
        if not (is_alone and node.shape == "list" and type(value) is type(node.target)):
            return False
        del self.nodes[id(node.target)]
        node.target, self.nodes[id(value)] = value, node
        return True

    # --- the graph of objects ---

    def _attach(self, value: Any, parent: Node, depth: int = MAX_DEPTH) -> Node | Value:
        """Track a value as a part of `parent`, and return the part."""
        inspector = self._inspector
        shape = inspector.shape(value)
        if shape in ("plain", "opaque") or not depth:
            return inspector.leaf(value)
        node = self.nodes.get(id(value))
        if node is not None:
            if node.owner is not None or _is_inside(parent, node):
                return inspector.leaf(value)
            node.parents.append(parent)
            # Log entries are often in several lists, and rightly so.
            if shape != "object" or parent.shape == "object" or node.parents.count(parent) > 1:
                self._new_aliases.append(node)
            return node
        node = self.nodes[id(value)] = Node(value, shape, parents=[parent])
        if shape == "list":
            node.seen = inspector.items(value)
            node.parts = [self._attach(item, node, depth - 1) for item in node.seen]
        elif shape == "object":
            node.parts = {name: self._attach(v, node, depth - 1) for name, v in inspector.attributes(value).items()}
        else:
            node.seen = {id(pair[0]): pair for pair in inspector.pairs(value)}
            node.parts = {
                inspector.key(key): PRESENT if shape == "set" else self._attach(part, node, depth - 1)
                for key, part in node.seen.values()
            }
        return node

    def _detach(self, part: Node | Value, parent: Node) -> None:
        if isinstance(part, Node):
            part.parents.remove(parent)
            if not part.parents:
                self._forget(part)

    def _forget(self, node: Node) -> None:
        del self.nodes[id(node.target)]
        for part in self._inner_nodes(node):
            self._detach(part, node)
        node.target = node.seen = None

    def _inner_nodes(self, node: Node) -> list[Node]:
        return [part for part in (node.parts if node.shape == "list" else node.parts.values()) if type(part) is Node]

    def _copy(self, part: Node | Value) -> Value:
        if not isinstance(part, Node):
            return part
        if part.shape == "list":
            return self._inspector.like(part.target, map(self._copy, part.parts))
        parts = {key: self._copy(inner) for key, inner in part.parts.items()}
        if part.shape == "object":
            return Object(self._inspector.name(part.target), parts)
        return self._inspector.like(part.target, parts)

    def _steps(self, parent: Node, node: Node) -> list[str | Key]:
        if parent.shape == "list":
            return list(map(Key, compress(count(), map(is_, parent.parts, [node] * len(parent.parts)))))
        return [key if parent.shape == "object" else Key(key) for key, part in parent.parts.items() if part is node]

    def _places(self, node: Node) -> list[Place]:
        if node.owner is not None:
            return [(node.owner, ())]
        return [
            (owner, (*path, step))
            for parent in dict.fromkeys(node.parents)
            for step in self._steps(parent, node)
            for owner, path in self._places(parent)
        ]

    # --- reporting ---

    def _report(self, node: Node, steps: Path, old: Value, new: Value, start: int | None = None) -> None:
        for owner, path in self._places(node):
            self._on_change((owner, path + steps), old, new, start, 0 if start is None else len(node.parts))
        self._report_aliases()

    def _report_aliases(self) -> None:
        if self._new_aliases:
            nodes, self._new_aliases = self._new_aliases, []
            for node in dict.fromkeys(nodes):
                is_mutable = not issubclass(type(node.target), tuple | frozenset | frozendict)
                if is_mutable and len(node.parents) > 1 and len(places := self._places(node)) > 1:
                    self._on_alias(places[0], places[-1])


def _is_inside(node: Node, outer: Node) -> bool:
    return node is outer or any(_is_inside(parent, outer) for parent in node.parents)


def _same(a: Value, b: Value) -> bool:
    return type(a) is type(b) and a == b


def _common_ends(a: Sequence[Any], b: Sequence[Any], differ: Callable[[Any, Any], bool]) -> tuple[int, int]:
    """Count the items that two lists have in common at their beginnings, and then at their ends."""
    shorter = min(len(a), len(b))
    start = next(compress(count(), map(differ, a, b)), shorter)
    end = next(compress(count(), map(differ, reversed(a), reversed(b))), shorter)
    return start, min(end, shorter - start)
