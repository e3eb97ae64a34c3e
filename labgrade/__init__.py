"""For staff: grade a class, test the harness on broken solutions, and write the handout without this package."""

from labgrade.base import program  # noqa: F401  (it decides where the further imports come from)

import labrun  # noqa: F401  # isort: skip  (it stops a Python that is too old)
