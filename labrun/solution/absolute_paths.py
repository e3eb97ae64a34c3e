"""Find absolute paths in a solution's source. A grader's sandbox lacks most folders, and some kinds close /tmp."""

import ast
import re
from collections.abc import Iterator

from labrun.solution.locate import Solution
from labwatch.source.liveness import never_true_branches
from labwatch.stacks.source_files import read_source
from labwatch.wording import shown

_PATH = re.compile(r"/(tmp|var|home|root|mnt|Users|dev/shm)(/|$)|[A-Z]:[\\/]\w")


def absolute_paths(solution: Solution) -> Iterator[str]:
    """Yield a line such as "raft.py:7: '/tmp/raft.log'" for the first such path of each file.

    A path in a branch that is switched off, such as `if DEBUG:`, does not count.
    """
    sources = {file: read_source(str(file)) for file in solution.modules()}
    for file, source in sources.items():
        constants = (node for node in source.nodes if isinstance(node, ast.Constant))
        paths = [node for node in constants if isinstance(node.value, str) and _PATH.match(node.value)]
        if not paths:
            continue
        unused = {statement for branch in never_true_branches(list(sources.values())) for statement in branch.body}
        if paths := [node for node in paths if unused.isdisjoint(source.around(node))]:
            first = min(paths, key=lambda node: node.lineno)
            yield shown(f"{file.name}:{first.lineno}: {first.value!r}")
