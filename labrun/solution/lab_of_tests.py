"""The lab and the part to which a test belongs. The lab decides which solutions `make_config` runs.

A test's marker or name gives its part. But courses used the names of later parts before this project had these labs.
So a file states that it means the project's lab by importing the lab's package. For any other file, its calls decide,
once for the whole file, and `notes_on_file` tells the user if they overrule a marker.
"""

import functools
import re
import sys
from collections.abc import Iterable
from pathlib import Path

from labrun.installation.description import Lab
from labrun.installation.labs import DEFAULT_LAB, LABS, PARTS, lab_of_part, part_in_name
from labrun.installation.own_lab import own_lab_around
from labrun.solution.package_names import own_packages
from labrun.trial_id import function_in
lazy from labrun.solution.needed_files import imported_by


def uses_harness_of(lab: Lab, file: Path) -> bool:
    """Whether a file of tests imports a later lab's package, or else has calls that only the lab's harness offers."""
    return lab.name in _used_labs(file, file.read_bytes())


@functools.cache
def _used_labs(file: Path, source: bytes) -> set[str]:
    imported = {module.partition(".")[0] for module in imported_by(file)} & {lab.package for lab in LABS[1:]}
    if imported:
        imported -= set(own_packages([*file.parents[:2], *sys.path]))
    return {lab.name for lab in LABS if lab.package in imported or re.search(lab.sign_of_tests.encode(), source)}


def _is_overruled(lab: Lab, file: Path) -> bool:
    """Whether the tests of a file get the default lab's servers, even if they have a part of `lab`."""
    if lab is DEFAULT_LAB or uses_harness_of(lab, file):
        return False
    return lab.yields_parts or uses_harness_of(DEFAULT_LAB, file)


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
    return lab.yields_parts and _is_overruled(lab, file)


def replaces_lab(file: Path, lab: Lab) -> bool:
    """Whether a file has tests with the marker of a lab's part, but is no addition to this lab."""
    return is_yielded(lab, file) and _has_marker_of(lab, file)


def _has_marker_of(lab: Lab, file: Path) -> bool:
    return any(re.search(f"[\"']{part.name}[\"']".encode(), file.read_bytes()) for part in lab.parts)


def lab_of_test(file: Path, test: str, markers: Iterable[str] = ()) -> Lab:
    """Return the lab whose servers `make_config` creates for a test function with these markers. Raises LabError."""
    if own := own_lab_around(file):
        return own
    lab = lab_of_part(_first_part([part_in_name(test), *markers], file))
    return DEFAULT_LAB if _is_overruled(lab, file) else lab


def lab_of_name(test: str, files: Iterable[Path], part: str = "") -> Lab:
    """Return the lab of a test, by its name. It is one of the lab's own, or is defined in one of `files`."""
    function = function_in(test)
    if lab_of_part(part).yields_parts and not part_in_name(function):
        return lab_of_part(part)  # only its own tests get its parts, and a course's test may have the same function
    file = next((file for file in files if f"def {function}(".encode() in file.read_bytes()), None)
    return lab_of_test(file, function, [part]) if file else lab_of_part(part or part_in_name(function))


def notes_on_file(file: Path) -> list[str]:
    """Return a sentence for each lab whose marker a file has without getting the lab's servers. Raises LabError."""
    return [
        f"{file.name} has a marker of {lab.name}, but its tests run only the {DEFAULT_LAB.subject.name}, and no "
        f"{lab.subject.name}. If they belong to this project's {lab.name}, add the line `import {lab.package}.config`"
        for lab in LABS
        if _has_marker_of(lab, file) and _is_overruled(lab, file) and not own_lab_around(file)
    ]
