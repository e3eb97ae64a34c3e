"""Find and load the key/value service that `--service WHAT` names, for lab 3.

WHAT is a folder with `server.py` and `client.py`, a folder that has these files in its subfolder `kvraft`, or a file
that defines both StartKVServer and MakeClerk. Apart from this, a service is loaded like a Raft (labrun.solution).
"""

from __future__ import annotations

import os
import re
from collections.abc import Iterable
from pathlib import Path

from labrun.parts import is_service_test
from labrun.solution.locate import SERVICE, Solution, SolutionError

__tracebackhide__ = True

# What only tests of this lab's service use, and what only tests of a Raft use
_OF_SERVICE = re.compile(rb"kvraft\.workload|\.(makeClient|start_clients|make_partition|ShutdownServer)\(")
_OF_RAFT = re.compile(rb"\.(checkOneLeader|checkNoLeader|checkTerms|nCommitted|one|raft|start1|crash1)\(|\.rafts\b")


def uses_service(file: Path) -> bool:
    """Whether a file of tests certainly uses the harness of this lab's key/value service."""
    return _OF_SERVICE.search(file.read_bytes()) is not None


def needs_service(test: str, files: Iterable[Path]) -> bool:
    """Whether `make_config` creates a key/value service for a test that may be defined in one of `files`.

    A course may have a lab 3 of its own, whose tests have such names, but use `make_config` to create Rafts.
    """
    if not is_service_test(test):
        return False
    file = next((file for file in files if f"def {test}(".encode() in file.read_bytes()), None)
    return file is None or uses_service(file) or _OF_RAFT.search(file.read_bytes()) is None


def find_service(what: str, base: Path) -> Solution:
    """Find the service `what`, a path relative to `base`. Raises SolutionError."""
    path = Path(os.path.abspath(base / Path(what).expanduser()))
    for file in (path, path / "server.py", path / "kvraft" / "server.py"):
        if file.suffix == ".py" and file.is_file():
            return Solution(what, SERVICE, file, False, file.parent, file.parent)
    raise SolutionError(f"--service {what}: there is no Python file {path}, nor a folder of that name with a server.py")


def files_of_service(service: Solution) -> list[Path]:
    """The files that are probably executed for the servers and the clerks of a service."""
    clerk = service.file.with_name("client.py")
    has_clerk = service.file.name == "server.py" and clerk.is_file()
    return list(dict.fromkeys([*service.likely_files(), *([clerk] if has_clerk else [])]))
