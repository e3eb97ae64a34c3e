"""The list of labs, and the lab and the part to which a test belongs.

A lab has three places: its package for students, its record here, and its tools in labrun.labs. All other code learns
of the lab from its record.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Mapping
from pathlib import Path

from labrun.catalog import lab2, lab3, lab4
from labrun.catalog.own import own_lab_around
from labrun.catalog.record import Lab
from labrun.trial_id import function_in

LABS = tuple(
    lab
    for lab in (lab2.LAB, lab3.LAB, lab4.CONTROLLER_LAB, lab4.SHARDED_LAB)
    if lab is lab2.LAB or (lab.home / lab.package / "_harness").is_dir()
)
"""The labs of this project, without those that a handout omits. A lab comes after those on which it builds."""

DEFAULT_LAB = LABS[0]
"""The lab that plain `pytest` runs, and the lab of a test that names no other."""

PARTS = {part.name: part for lab in LABS for part in lab.parts}
PIECES = tuple(lab.subject for lab in LABS)


def lab_of_part(part: str) -> Lab:
    """Return the lab of this project that has a part, or the default lab."""
    return next((lab for lab in LABS if lab.part(part)), DEFAULT_LAB)


def part_in_name(test: str) -> str:
    """Return the part of this project's labs with which a test's name ends, or ""."""
    return next((part for part in PARTS if test.endswith(part)), "")


def with_parts(tests: Iterable[str], stored: Mapping[str, str]) -> dict[str, str]:
    """Return the part of each test by its name. Earlier releases stored no parts, because the names ended in them."""
    return {test: stored[test] if test in stored else part_in_name(test) for test in tests}


def part_of_test(file: Path, test: str, markers: Iterable[str] = ()) -> str:
    """Return the part of a test function with these markers, or "" if it has none. Raises LabError."""
    own = own_lab_around(file)
    if own is None:
        return _first_part([*markers, part_in_name(test)], file)
    of_file = (part.name for part in own.parts if own.tests / part.file == file)
    return next((name for name in (*markers, *of_file) if own.part(name)), "")


def _first_part(names: Iterable[str], file: Path) -> str:
    """Return the first of the names that means a part of this project's labs in a file of tests, or ""."""
    return next((name for name in names if name in PARTS and not is_yielded(lab_of_part(name), file)), "")


def is_yielded(lab: Lab, file: Path) -> bool:
    """Whether the names of a lab's parts have a meaning of the course's own in a file of tests."""
    return lab.yields_parts and not uses_harness_of(lab, file)


def replaces_lab(file: Path, lab: Lab) -> bool:
    """Whether a file has tests with the marker of a lab's part, but is no addition to this lab."""
    markers = "|".join(f"[\"']{part.name}[\"']" for part in lab.parts)
    return is_yielded(lab, file) and re.search(markers.encode(), file.read_bytes()) is not None


def lab_of_test(file: Path, test: str, markers: Iterable[str] = ()) -> Lab:
    """Return the lab whose servers `make_config` creates for a test function with these markers. Raises LabError.

    A course may give the name of a later lab's part to tests of its own that use the default lab's harness.
    """
    if own := own_lab_around(file):
        return own
    lab = lab_of_part(_first_part([part_in_name(test), *markers], file))
    if lab is not DEFAULT_LAB and uses_harness_of(DEFAULT_LAB, file) and not uses_harness_of(lab, file):
        return DEFAULT_LAB
    return lab


def lab_of_name(test: str, files: Iterable[Path], part: str = "") -> Lab:
    """Return the lab of a test, by its name. It is one of the lab's own, or is defined in one of `files`."""
    function = function_in(test)
    if lab_of_part(part).yields_parts and not part_in_name(function):
        return lab_of_part(part)  # only its own tests get its parts, and a course's test may have the same function
    file = next((file for file in files if f"def {function}(".encode() in file.read_bytes()), None)
    return lab_of_test(file, function, [part]) if file else lab_of_part(part or part_in_name(function))


def uses_harness_of(lab: Lab, file: Path) -> bool:
    """Whether a file of tests certainly uses the harness of a lab."""
    return bool(lab.sign_of_tests) and re.search(lab.sign_of_tests.encode(), file.read_bytes()) is not None
