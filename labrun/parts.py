"""The parts of the lab, and the part to which a test belongs."""

from __future__ import annotations

PARTS = {"2A": "leader election", "2B": "log replication", "2C": "persistence", "2D": "log compaction"}
"""The parts of lab 2, in order, with their subjects."""

SERVICE_PARTS = {"3A": "a key/value service", "3B": "a key/value service with snapshots"}
ALL_PARTS = PARTS | SERVICE_PARTS

PART_PATTERN = "|".join(ALL_PARTS)  # a regular expression


def part_of(test: str) -> str:
    """Return the part with which the name of a test ends, or "" if it ends with none."""
    return next((part for part in ALL_PARTS if test.endswith(part)), "")


def is_service_test(test: str) -> bool:
    """Whether a test's name belongs to lab 3."""
    return part_of(test) in SERVICE_PARTS


def file_of_part(part: str) -> str:
    """Return the name of the file with the lab's tests of a part."""
    return f"test_{part.lower()}.py"


SERVICE_TEST_FILES = tuple(map(file_of_part, SERVICE_PARTS))  # a course with its own lab 3 may use these names, too
