"""The folders of this copy of the lab: a checkout, a handout or an installed wheel."""

import os
from pathlib import Path

HOME = Path(os.path.abspath(__file__)).parents[2]  # without `..`, which may not exist in a sandbox

TESTS = HOME / "labrun" / "lab" if (HOME / "labrun" / "lab").is_dir() else HOME / "tests"
"""The folder of the lab's tests. In an installed wheel, it is the package labrun.lab."""
