"""The versions of the lab and of Python, and digests of solutions, for records."""

import functools
import hashlib
import json
import os
import sys
from pathlib import Path

from labrun.check_python import OLDEST
from labrun.installation.lab_files import HOME, MANIFEST, TESTS, harness_files
from labrun.labs import PARTS
from labrun.solution import pinned_files

RELEASE = "2.1.0"
OLDEST_PYTHON = "{}.{}".format(*OLDEST)
"""The version in pyproject.toml. An installation's metadata is outdated after `git pull` or a handout's update."""


def running_python() -> str:
    """The version of this Python, as a policy names it: "3.15"."""
    return f"{sys.version_info.major}.{sys.version_info.minor}"


def version_numbers(python: str) -> tuple[int, ...]:
    """Convert "3.15" to (3, 15), for comparisons. Raises ValueError."""
    return tuple(map(int, python.split(".")))


@functools.cache
def lab_version() -> str:
    """The release, and a digest of the harness and the lab's tests: "2.1.0+0123456789ab".

    Solutions, skeletons and line ends do not count, so a handout has the version of the lab that made it.
    """
    digest = hashlib.sha256(json.dumps([digests_of_harness(), digests_of_tests()], sort_keys=True).encode()).hexdigest()
    return f"{RELEASE}+{digest[:12]}"


def digests_of_harness() -> dict[str, str]:
    """A digest of each file of the harness. A handout's manifest has those of the packages that the handout omits."""
    files = {file.relative_to(HOME).as_posix(): digest_of_text(file) for file in harness_files()}
    return _digests_in_manifest("omitted") | files


def digests_of_tests() -> dict[str, str]:
    """A digest of each part's file of tests. A handout's manifest has those of the parts that the handout omits."""
    files = (TESTS / part.file for part in PARTS.values())
    return _digests_in_manifest("tests") | {file.name: digest_of_text(file) for file in files if file.is_file()}


def _digests_in_manifest(key: str) -> dict[str, str]:
    try:
        return dict(json.loads((HOME / MANIFEST).read_bytes())[key])
    except OSError, ValueError, KeyError, TypeError:
        return {}


def digest_of_text(file: Path) -> str:
    return hashlib.sha256(file.read_bytes().replace(b"\r\n", b"\n")).hexdigest()


def digest_of(solution: Path) -> str:
    """A digest of the names and contents of a solution's Python files."""
    files = [solution] if pinned_files.exists(solution) else pinned_files.modules_below(solution)
    whole = hashlib.sha256()
    for file in files:
        name = os.fsencode(file.relative_to(solution.parent))
        whole.update(name + b"\0" + hashlib.sha256(pinned_files.read(file)).digest())
    return whole.hexdigest()
