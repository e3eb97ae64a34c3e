"""Find the folders with installed packages, for processes that do not read Python's own settings."""

import importlib.util
import os
import sys
from pathlib import Path

from labsim.code_origin import PACKAGE_FOLDERS

NEEDED = ("msgspec", "greenlet", "pytest", "pytest_timeout")


def library_folders() -> list[Path]:
    """Return this process's site folders, and other folders with packages that the lab needs, in the order of sys.path.

    There are several with `--system-site-packages`, with packages of the distribution, and with `pip install --user`.
    """
    specs = [importlib.util.find_spec(name) for name in NEEDED]
    files = [Path(os.path.abspath(spec.origin)) for spec in specs if spec and spec.origin]
    needed = [file.parents[1] if file.name == "__init__.py" else file.parent for file in files]
    searched = [Path(os.path.abspath(entry)) for entry in sys.path]
    found = [folder for folder in searched if folder in needed or folder.name in PACKAGE_FOLDERS]
    return list(dict.fromkeys([*found, *needed]))
