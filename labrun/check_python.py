"""Say that this Python is too old for the lab, or lacks its libraries. The commands that install the lab run this file.

An old Python's pip does not say so: the one in Apple's Python 3.9 misses a setup.py. Every Python 3 can run this file.
"""

import sys
from importlib.util import find_spec

OLDEST = (3, 15)
LIBRARIES = ("msgspec", "greenlet")
TOO_OLD = "Python {}.{} is too old: the lab needs {}.{} or newer. ".format(*(sys.version_info[:2] + OLDEST))
INSTALL = "Install one from https://www.python.org/downloads/, open a new terminal, and "


def stop_in_other_environment() -> None:
    """An update may arrive in an environment with an older Python.

    `python -m pytest` also finds the plugin in a handout's folder if the lab is installed for another Python.
    """
    pytest = sys.modules.get("pytest")
    if sys.version_info < OLDEST:
        sys.exit(TOO_OLD + INSTALL + "install the lab in a new environment: delete .venv, and follow README.md.")
    if pytest and not all(map(find_spec, LIBRARIES)):
        raise pytest.UsageError(
            "the lab is not installed for this Python: activate its environment, or choose .venv as your editor's "
            "interpreter (see README.md)"
        )


if __name__ == "__main__" and sys.version_info < OLDEST:
    sys.exit(TOO_OLD + INSTALL + "repeat the command.")
