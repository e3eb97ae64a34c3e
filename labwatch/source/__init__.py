"""Facts from a solution's source, found without running it."""

# The names of the released module that had this package's path
from labwatch.source.lines import *  # noqa: F403
