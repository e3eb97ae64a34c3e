"""Say that this Python is too old for the lab, or lacks its libraries. The commands that install the lab run this file.

An old Python's pip does not say so: the one in Apple's Python 3.9 misses a setup.py. Every Python 3 can run this file.
"""

import sys
from importlib.util import find_spec

OLDEST = (3, 11)
LIBRARIES = ("msgspec", "greenlet")


def stop_pytest_in_other_environment() -> None:
    """`python -m pytest` finds the plugin in a handout's folder, even if the lab is installed for another Python."""
    pytest = sys.modules.get("pytest")
    if pytest and (sys.version_info < OLDEST or not all(map(find_spec, LIBRARIES))):
        raise pytest.UsageError(
            "the lab is not installed for this Python: activate its environment, or choose .venv as your editor's "
            "interpreter (see README.md)"
        )


if __name__ == "__main__" and sys.version_info < OLDEST:
    sys.exit(
        "Python {}.{} is too old: the lab needs {}.{} or newer. ".format(*(sys.version_info[:2] + OLDEST))
        + "Install one from https://www.python.org/downloads/, open a new terminal, and repeat the command."
    )
