"""The one list of the lab's own files: its packages, its solutions with their skeletons, and its harness.

Handouts, sandboxes, the lab's version and the checks of a solution all derive their files from this module.
"""

from __future__ import annotations

import os
from pathlib import Path

HOME = Path(os.path.abspath(__file__)).parents[1]  # without `..`, which may not exist in a sandbox

PACKAGES = ("labgob", "labrpc", "raft", "kvraft", "labsim", "labwatch", "labrun")
"""The lab's packages, without those for staff."""

STUDENT_PACKAGES = ("raft", "kvraft")
"""The packages into which students put their own modules."""

LAB = [HOME / package for package in ("labgob", "labrpc", *STUDENT_PACKAGES)]
"""The folders of the packages that a lab test uses."""

TESTS = HOME / "tests" if (HOME / "tests" / "test_2a.py").exists() else HOME / "labrun" / "lab"
"""The folder of the lab's tests. In an installed wheel, it is the package labrun.lab."""

MANIFEST = ".lab.json"
"""The file in a handout that describes what was handed out (labgrade.handout)."""

RAFT_FILE = "raft/raft.py"
SOLUTIONS = {
    RAFT_FILE: "raft/skeleton.py",
    **{f"kvraft/{name}.py": f"kvraft/skeleton/{name}.py" for name in ("server", "client", "common")},
}
"""The files of the reference solutions, each with the skeleton that takes its place in a handout. Relative to HOME."""

REFERENCE_RAFT = HOME / RAFT_FILE
RAFT_SKELETON = HOME / SOLUTIONS[RAFT_FILE]
REFERENCE_SERVICE = HOME / "kvraft" / "server.py"
REFERENCE_SERVICE_FILES = [HOME / file for file in SOLUTIONS if file != RAFT_FILE]


def _modules_in(package: str) -> list[str]:
    """The modules in a folder of the harness, without the one that installs an import finder."""
    files = sorted(file for file in os.listdir(HOME.joinpath(*package.split("."))) if file.endswith(".py"))
    return [f"{package}.{file[:-3]}" for file in files if file not in ("__init__.py", "released_names.py")]


HARNESS = (
    *("labgob", *_modules_in("labgob"), "labrpc", *_modules_in("labrpc"), *_modules_in("labrpc.harness")),
    *("raft.api", "raft.config", "raft.persister", *_modules_in("raft._harness")),
)
"""The modules that a solution must not change."""

SERVICE_HARNESS = ("kvraft.api", "kvraft.config", "kvraft.workload", *_modules_in("kvraft._harness"))
"""The same for lab 3."""

LAB_MODULES = frozenset(
    [".".join(name.split(".")[:2]) for name in (*HARNESS, *SERVICE_HARNESS, "raft.raft", "raft.skeleton")]
)
"""The names that the lab needs in the students' packages. Only a relative import finds a student's module of one."""


def harness_files() -> list[Path]:
    """Return the Python files of the lab's packages, without solutions, skeletons and a student's own modules."""
    folders = [HOME / name / "_harness" if name in STUDENT_PACKAGES else HOME / name for name in PACKAGES]
    files = {file for folder in folders for file in folder.rglob("*.py") if not file.is_relative_to(TESTS)}
    modules = (*HARNESS, *SERVICE_HARNESS, *(f"{package}.__init__" for package in STUDENT_PACKAGES))
    return sorted(files.union(HOME / f"{name.replace('.', '/')}.py" for name in modules if "." in name))


def has_references() -> bool:
    """Whether this copy of the lab has the reference solutions. A handout has the student's files in their place."""
    return (HOME / "labgrade").is_dir() and all((HOME / file).is_file() for file in SOLUTIONS)
