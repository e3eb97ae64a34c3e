"""The judge, which runs the test and the network. It never executes a line of the submission."""

# The names of the released module that had this package's path
from labrun.isolated.judge.judge import *  # noqa: F403
