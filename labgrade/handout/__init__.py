"""The folders that students get."""

# The names of the released module that had this package's path
from labgrade.handout.classroom import *  # noqa: F403
from labgrade.handout.contents import *  # noqa: F403
from labgrade.handout.lab_copy import *  # noqa: F403
