"""The class list, and the student to whom a submission belongs."""

# The names of the released module that had this package's path
from labgrade.students.matching import *  # noqa: F403
