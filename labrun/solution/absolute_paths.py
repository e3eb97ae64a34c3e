"""Find absolute paths in a solution's source. A grader's sandbox lacks most folders, and some kinds close /tmp."""

from __future__ import annotations

import ast
import re
from collections.abc import Iterator

from labrpc.harness.stacks.source_files import read_source
from labrpc.harness.wording import shown
from labrun.solution.locate import Solution

_PATH = re.compile(r"/(tmp|var|home|root|mnt|Users|dev/shm)(/|$)|[A-Z]:[\\/]\w")


def absolute_paths(solution: Solution) -> Iterator[str]:
    """Yield a line such as "raft.py:7: '/tmp/raft.log'" for the first such path of each file."""
    for file in solution.modules():
        constants = (node for node in read_source(str(file)).nodes if isinstance(node, ast.Constant))
        paths = [node for node in constants if isinstance(node.value, str) and _PATH.match(node.value)]
        if paths:
            first = min(paths, key=lambda node: node.lineno)
            yield shown(f"{file.name}:{first.lineno}: {first.value!r}")
