"""For staff: grade a class, test the harness on broken solutions, and write the handout without this package."""

from labgrade.base import program  # noqa: F401  (it decides where the further imports come from)

# isort: split
from typing import TYPE_CHECKING

from labrun import released_names

if not TYPE_CHECKING:  # mypy would accept any name
    __getattr__ = released_names.lookup(__name__)
