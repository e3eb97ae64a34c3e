"""Let a failed `assert` of a test show its values in a simulated world, as it does on real threads.

pytest rewrites the asserts of a test module when it imports the module. A world executes the file again.
"""

import functools
from collections.abc import Collection
from pathlib import Path
from types import CodeType, ModuleType

from labrun.installation.pytest_internals import compile_with_rewritten_asserts
from labsim.modules.importer import Compiler


def rewriting_asserts(files: Collection[str], first: Compiler | None = None) -> Compiler:
    """Return a world's compiler that rewrites the asserts in `files`. Instrumenting a file takes precedence."""

    def compiler(module: ModuleType, path: str, watched: bool) -> CodeType | None:
        code = first(module, path, watched) if first else None
        if code is None and not watched and path in files:
            return _rewritten(path)
        return code

    return compiler


@functools.cache
def _rewritten(path: str) -> CodeType | None:
    """The code of a file, or None if it has no assert and the usual bytecode will do."""
    source = Path(path).read_bytes()
    return compile_with_rewritten_asserts(source, path) if b"assert" in source else None
