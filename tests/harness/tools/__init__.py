"""Programs for contributors: benchmarks, measurements of what the lab catches, and generators of stored files.

Start each one in the repository's root, with `python -m tests.harness.tools.NAME`. docs/contributing.md lists them.

Tests import this package as `tools`, so a tool must import another tool by a relative name.
"""

import sys
from pathlib import Path

# The tools share `support`, `screens` and `conftest` with the tests, for which pytest puts this folder on the path.
# The folder must come first, because the repository's root has a conftest.py, too.
_HARNESS = str(Path(__file__).parents[1])
if _HARNESS not in sys.path:
    sys.path.insert(0, _HARNESS)
