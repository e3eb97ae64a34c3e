"""The diagnoses of a key/value service. `order` lists them."""

# The names of the released module that had this package's path
from labwatch.causes.lab3.order import *  # noqa: F403
