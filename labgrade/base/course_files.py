"""The course's own files: read one, such as the policy, and list those that its tests need."""

import filecmp
import os
from collections.abc import Iterable
from pathlib import Path

from labgrade.base.errors import GradingError
from labrun.solution.needed_files import files_of_test


def read_course_file(file: Path, what: str, max_megabytes: int) -> bytes:
    """Return the content of a file or pipe. `what` is its kind, such as "a policy". Raises OSError and GradingError."""
    max_bytes = max_megabytes * 2**20
    with file.open("rb") as opened:
        data = opened.read(max_bytes + 1)
    if len(data) > max_bytes:
        raise GradingError(f"{file} is too large for {what} (the limit is {max_megabytes} MB): is it the right file?")
    return data


def files_of_tests(tests: Iterable[Path]) -> dict[str, Path]:
    """Return tests with their helpers and data, by their paths in one folder. Raises GradingError if two collide."""
    files: dict[str, Path] = {}
    for test in tests:
        folder = Path(os.path.abspath(test.parent))
        for file in files_of_test(folder / test.name):
            other = files.setdefault(file.relative_to(folder).as_posix(), file)
            if other != file and not filecmp.cmp(file, other, shallow=False):
                raise GradingError(
                    f"the tests need {other} and {file}, but both would be copied into the same folder: rename one of "
                    "them"
                )
    return files
