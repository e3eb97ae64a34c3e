"""Notice that a test reads an attribute of a server which is not part of the solution's API.

The result of that test depends on the solution's design, so the grader does not trust it in a hidden test
(labgrade.results.hidden_reads).
"""

import ast
import functools
import os
import sys
from collections.abc import Iterable
from types import FrameType

from labrun import PACKAGES
from labrun.installation.description import Piece
from labrun.record import AttributeRead
from labwatch.wording import one_line

MAX_READS = 20  # that a trial's record keeps
BASES_OF_DATA = ("Enum", "NamedTuple", "TypedDict", "Struct", "Exception", "Error")  # no server inherits from these

# The harness probes the solution's objects, and pytest inspects them to explain a failed assert.
OUTSIDE_TESTS = frozenset({*PACKAGES, "_pytest", *sys.stdlib_module_names})


class AttributeReads:
    """Collects a trial's reads outside the API in `found`: the first read of each name, in order."""

    def __init__(self, pieces: Iterable[Piece]) -> None:
        self.found: dict[str, AttributeRead] = {}
        self._apis: dict[str, frozenset[str]] = {}  # by role; empty if the API is unknown
        for piece in pieces:
            for entry in piece.entry_points:
                self._apis[entry.role] = frozenset(entry.api) or names_in_skeleton(piece.skeleton_code)

    def note(self, role: str, name: str, frame: FrameType) -> None:
        """Note that the code in `frame` reads an attribute of the object that the solution has made for a role."""
        api = self._apis[role]
        is_special = name.startswith("__")  # Python's own protocols, such as `__deepcopy__`
        if not api or name in api or is_special:  # the API is unknown, or allows the read
            return
        if name in self.found or len(self.found) >= MAX_READS:  # the record would not keep it
            return
        # The harness wraps a server, and its wrappers pass on the reads of their callers.
        while frame.f_back and frame.f_code.co_name == "__getattr__" and not _belongs_to_test(frame):
            frame = frame.f_back
        if _belongs_to_test(frame):
            place = f"{os.path.basename(frame.f_code.co_filename)}:{frame.f_lineno}"
            self.found[name] = AttributeRead(one_line(name), one_line(place))


def _belongs_to_test(frame: FrameType) -> bool:
    """Whether a frame runs a test or one of its helpers."""
    package = frame.f_globals.get("__name__", "").partition(".")[0]
    return package not in OUTSIDE_TESTS


@functools.cache
def names_in_skeleton(code: str) -> frozenset[str]:
    """Return the methods and attributes that the skeleton of an instructor's own lab prescribes.

    The result is empty if the skeleton may not show them all: it defines no method, or a server may inherit some.
    """
    try:
        module = ast.parse(code)
    except SyntaxError:
        return frozenset()
    classes = [node for node in ast.walk(module) if isinstance(node, ast.ClassDef)]
    methods, attributes = set(), set()
    for cls in classes:
        if any(not ast.unparse(base).endswith(BASES_OF_DATA) for base in cls.bases):
            return frozenset()
        for node in ast.walk(cls):
            match node:
                case ast.FunctionDef(name=name):
                    methods.add(name)
                case ast.Attribute(attr=name, ctx=ast.Store()) | ast.Name(id=name, ctx=ast.Store()):
                    attributes.add(name)
    return frozenset(methods | attributes) if methods else frozenset()
