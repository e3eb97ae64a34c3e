"""The versions of the lab and of Python, for records."""

import functools
import hashlib
import json
import sys
from pathlib import Path

from labrun.check_python import OLDEST
from labrun.installation.lab_files import HOME, MANIFEST, TESTS, harness_files
from labrun.installation.labs import PARTS

RELEASE = "2.2.0"
"""The version in pyproject.toml. An installation's metadata is outdated after `git pull` or a handout's update."""

OLDEST_PYTHON = "{}.{}".format(*OLDEST)


def running_python() -> str:
    """The version of this Python, as a policy names it: "3.15"."""
    return f"{sys.version_info.major}.{sys.version_info.minor}"


def version_numbers(python: str) -> tuple[int, ...]:
    """Convert "3.15" to (3, 15), for comparisons. Raises ValueError."""
    return tuple(map(int, python.split(".")))


@functools.cache
def lab_version() -> str:
    """The release, and a digest of the harness and the lab's tests: "2.2.0+0123456789ab".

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
