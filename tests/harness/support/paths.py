"""The folders of the staff's solutions, and how to copy a folder of the repository."""

import shutil
from pathlib import Path

SOLUTIONS = Path(__file__).parents[1] / "staff" / "solutions"
BROKEN = SOLUTIONS / "broken"
STYLES = SOLUTIONS / "styles"


def copy_sources(folder, target):
    """Copy a folder of the repository without its bytecode, which another worker may be replacing."""
    return shutil.copytree(folder, target, ignore=shutil.ignore_patterns("__pycache__"))
