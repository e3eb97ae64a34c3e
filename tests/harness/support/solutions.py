"""Find solutions as the options of pytest do, for tests that run trials themselves."""

from pathlib import Path

from labrun import HOME
from labrun.labs.kv.description import SERVICE
from labrun.solution.locate import Solution, find
from labrun.solution.solutions import Solutions


def find_service(what: str | Path, base: Path = HOME) -> Solution:
    return find(str(what), base, SERVICE)


def solutions(raft: str | Path = "raft/raft.py", service: str | Path | None = None) -> Solutions:
    """Return the solutions for lab 2, or with a `service` for lab 3. Relative paths begin in the repository."""
    found = find(str(raft), HOME)
    return Solutions.of(found, find_service(service)) if service else Solutions.of(found)
