"""For type checkers, which do not see the import finder of labrun.moved_modules."""

from labgrade.running.cluster import *  # noqa: F403
