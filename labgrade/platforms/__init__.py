"""The rules of each course platform: its file names, its class list, and the uploads that it accepts.

The rest of the grader asks a `Platform` object, and never tests for a platform's name.
"""

from labgrade.platforms.canvas import Canvas
from labgrade.platforms.common import NO_PLATFORM, Platform
from labgrade.platforms.moodle import Moodle

PLATFORMS: tuple[Platform, ...] = (Moodle(), Canvas())


def platform_called(name: str) -> Platform:
    """The platform with this name in stored files; NO_PLATFORM for ""."""
    return next((platform for platform in PLATFORMS if platform.name == name), NO_PLATFORM)
