"""Find submissions whose code differs only in names, texts, comments and layout.

Each submission has the digests of its files' syntax trees (Submission.outlines). The lab's own files and short files
are no evidence, and are left out.
"""

from __future__ import annotations

import ast
import contextlib
import functools
import hashlib
from collections.abc import Collection, Iterable, Iterator, Mapping
from pathlib import Path

from labgrade.base.course_solutions import files_of
from labgrade.base.own_lab_files import public_files
from labgrade.base.syllabus import Syllabus
from labrpc.harness.stacks.source_files import parse
from labrun.solution.locate import Solution

LEAST = 500  # nodes of a syntax tree; the lab's skeleton has 388
REFERENCE = "the lab's reference solution"
OF_COURSE = "the course's solution"
CLASSES_OF_LAB = {
    *("Checks", "Delays", "LabFailure", "LeakWarning", "LocksAtLine", "RaftWithoutKill"),
    *("Services", "SnapshotRaft", "Stacks", "Trial", "Unread"),
}
"""One class of each of the lab's longer files, in any release, that may lie beside a student's solution."""


def outline(tree: ast.AST, least: int = LEAST) -> str:
    """A digest of a file's syntax tree without names and texts.

    It is "" if the tree has fewer than `least` nodes, and for the lab's own files except its solutions.
    """
    if any(isinstance(node, ast.ClassDef) and node.name in CLASSES_OF_LAB for node in ast.iter_child_nodes(tree)):
        return ""
    todo, whole, nodes = [tree], hashlib.sha256(), 0
    while todo:
        node = todo.pop()
        children = [child for child in ast.iter_child_nodes(node) if not _is_docstring(child)]
        number = node.value if isinstance(node, ast.Constant) and not isinstance(node.value, str | bytes) else ""
        whole.update(f"{type(node).__name__} {number} {len(children)}\n".encode())
        todo += children
        nodes += 1
    return whole.hexdigest() if nodes >= least else ""


def _is_docstring(node: ast.AST) -> bool:
    return isinstance(node, ast.Expr) and isinstance(node.value, ast.Constant)


def _outlines_of(files: Iterable[Path]) -> Iterator[str]:
    """The outlines of the lab's files, without those that are missing or cannot be parsed."""
    for file in files:
        with contextlib.suppress(OSError, SyntaxError):
            yield _outline_of_source(file.read_bytes())


@functools.cache
def _outline_of_source(source: bytes) -> str:
    return outline(parse(source))


def outlines_of_solution(solution: Solution) -> list[str]:
    """The outlines of the files of a course's solution."""
    return list(filter(None, _outlines_of(files_of(solution))))


def alike(
    outlines: Mapping[str, Iterable[str]],
    syllabus: Syllabus,
    of_course: Iterable[Iterable[str]] = (),
    parts: Collection[str] = (),
) -> list[list[str]]:
    """Groups of submissions that share a file, from the outlines of each submission's files. Raises GradingError.

    `of_course` are the outlines of each of the course's solutions. The reference of a later lab is evidence only if the
    graded `parts` include that lab, because a clone of this project contains it.
    """
    given: set[str] = set()
    if own_lab := syllabus.own_lab:
        given.update(_outlines_of(file for file in public_files(own_lab).values() if file.suffix == ".py"))
    sharing: dict[str, list[str]] = {}
    for lab in syllabus.labs:
        references = _outlines_of(lab.home / file.reference for file in lab.subject.files)
        given.update(_outlines_of(lab.home / file.skeleton for file in lab.subject.files if file.skeleton))
        if lab is syllabus.first or lab in syllabus.labs_with(parts):
            sharing |= {digest: [REFERENCE] for digest in references}
        else:
            given.update(references)
    sharing |= {digest: [OF_COURSE] for solution in of_course for digest in solution}
    for name, own in outlines.items():
        for digest in dict.fromkeys(own):
            if digest and digest not in given:
                sharing.setdefault(digest, []).append(name)
    groups = dict.fromkeys(tuple(names) for names in sharing.values() if len(names) > 1)
    return list(map(list, groups))
