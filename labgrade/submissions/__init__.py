"""From the files that a student handed in to one solution that can run."""

# The names of the released module that had this package's path
from labgrade.submissions.submission import *  # noqa: F403
