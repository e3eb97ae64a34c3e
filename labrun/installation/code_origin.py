"""Tell whose code a file is: a library's, the harness's, or a user's.

The answers are the same in a checkout and in an installed wheel, where the lab's packages lie among the libraries.
Importing this module imports labsim, so code that runs in other projects imports it only when it is needed.
"""

import functools
from pathlib import Path

from labrun.installation.lab_files import HARNESS, HOME, PACKAGES, STUDENT_PACKAGES, TESTS, file_of
from labsim.code_origin import count_as_program, is_library, lies_in

__all__ = ["is_harness", "is_library", "is_users", "lies_in"]

_HARNESS = {
    *(str(HOME / package) for package in PACKAGES if package not in STUDENT_PACKAGES),
    *(str(HOME / package / name) for package in STUDENT_PACKAGES for name in ("__init__.py", "_harness")),
    *(str(file_of(module)) for module in HARNESS),
}

count_as_program(HOME / package for package in (*PACKAGES, "labgrade"))


@functools.lru_cache(maxsize=4096)
def is_harness(path: str) -> bool:
    """Whether a file belongs to the lab's packages, and is no solution, skeleton or test."""
    return lies_in(path, _HARNESS) and not Path(path).is_relative_to(TESTS)


def is_users(path: str) -> bool:
    """Whether a file may be a solution's or a test's, so that its lines mean something to a student."""
    return not is_library(path) and not is_harness(path)
