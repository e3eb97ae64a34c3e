"""Run programs in a handout, at less cost than a student's first run has."""

import filecmp
import os
import shutil
import subprocess
import sys
from pathlib import Path

from labrun import HOME

WITHOUT_WORKERS = """
import pytest

@pytest.hookimpl(tryfirst=True)
def pytest_xdist_auto_num_workers():
    return 0
"""


def add_bytecode(handout: Path) -> None:
    """Give each unchanged module of a handout the bytecode of its original. Compiling the modules takes seconds."""
    for folder in {file.parent for file in handout.rglob("*.py")}:
        originals = HOME / folder.relative_to(handout)
        for bytecode in originals.glob("__pycache__/*.pyc"):
            name = bytecode.name.partition(".")[0] + ".py"
            copy, original = folder / name, originals / name
            if copy.exists() and original.exists() and filecmp.cmp(copy, original, shallow=False):
                (folder / "__pycache__").mkdir(exist_ok=True)
                shutil.copyfile(bytecode, folder / "__pycache__" / bytecode.name)
                shutil.copystat(original, copy)  # Python compares the time of modification


def run_workflow(handout: Path, *, has_workers: bool = False, **variables: str) -> subprocess.CompletedProcess[str]:
    """Run the script of a handout's GitHub workflow, with additional environment variables.

    Without `has_workers`, pytest runs the trials in its own process.
    """
    add_bytecode(handout)
    environment = os.environ | {"PYTHONPATH": str(handout)} | variables
    if not has_workers:
        (handout / "without_workers.py").write_text(WITHOUT_WORKERS)
        environment["PYTEST_ADDOPTS"] = f"{environment.get('PYTEST_ADDOPTS', '')} -p without_workers"
    command = [sys.executable, ".github/grade.py"]
    return subprocess.run(command, cwd=handout, env=environment, capture_output=True, text=True, check=False)
