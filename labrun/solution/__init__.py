"""Find a solution among a user's files, and load it."""

# The names of the released module that had this package's path
from labrun.solution.load import *  # noqa: F403
from labrun.solution.locate import *  # noqa: F403
