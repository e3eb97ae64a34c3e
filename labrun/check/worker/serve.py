"""The program of a worker that runs one session of pytest after another, so that it imports and compiles only once.

Each line of its input is a list in JSON: a file for the session's exit status, and then pytest's arguments. It ends
with its input. It runs as a script and imports nothing of the lab, so that pytest finds the lab as in any other run.
"""

import gc
import json
import os
import sys
from pathlib import Path

import pytest

# In later sessions, pytest warns that it cannot rewrite the asserts of plugins that have been imported already.
QUIET = ("-W", "ignore:Module already imported:pytest.PytestAssertRewriteWarning")


def main() -> None:
    with os.fdopen(os.dup(sys.stdin.fileno()), "rb") as requests:
        with open(os.devnull) as nothing:
            os.dup2(nothing.fileno(), sys.stdin.fileno())  # a solution must not read the requests
        for line in requests:
            file, *arguments = json.loads(line)
            status = pytest.main([*arguments, *QUIET])
            sys.stdout.flush()
            Path(file).write_text(str(int(status)))
            # The lab's plugin has exempted this session's objects from garbage collection, and the next session will do
            # the same to all that it finds.
            gc.unfreeze()
            gc.collect()


if __name__ == "__main__":
    main()
