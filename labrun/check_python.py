"""Say that this Python is too old for the lab. The commands that install the lab run this file first.

An old Python's pip does not say so: the one in Apple's Python 3.9 misses a setup.py. Every Python 3 can run this file.
"""

import sys

OLDEST = (3, 11)

if __name__ == "__main__" and sys.version_info < OLDEST:
    sys.exit(
        "Python {}.{} is too old: the lab needs {}.{} or newer. ".format(*(sys.version_info[:2] + OLDEST))
        + "Install one from https://www.python.org/downloads/, open a new terminal, and repeat the command."
    )
