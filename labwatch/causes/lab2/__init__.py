"""The diagnoses of a Raft. `order` lists them."""

# The names of the released module that had this package's path
from labwatch.causes.lab2.order import *  # noqa: F403
