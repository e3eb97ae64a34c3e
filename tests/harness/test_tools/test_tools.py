"""Tests that all tools start in the same way, and that docs/contributing.md lists them."""

import re
import subprocess
import sys

import pytest

from conftest import REPOSITORY

pytestmark = pytest.mark.release

FOLDER = REPOSITORY / "tests/harness/tools"
TOOLS = sorted(
    ".".join(file.relative_to(FOLDER).with_suffix("").parts).removesuffix(".__main__")
    for file in FOLDER.rglob("*.py")
    if '\nif __name__ == "__main__":\n' in file.read_text("utf-8")
)


def test_table_lists_exactly_the_tools() -> None:
    page = (REPOSITORY / "docs/contributing.md").read_text("utf-8")
    section = page.partition("\n## Tools\n")[2].partition("\n## ")[0]
    assert sorted(re.findall(r"^\| `([\w.]+)` \|", section, re.MULTILINE)) == TOOLS


def test_each_module_or_package_in_the_folder_is_a_tool() -> None:
    names = {file.stem for file in FOLDER.glob("[!_]*.py")} | {file.parent.name for file in FOLDER.glob("*/*.py")}
    assert names <= set(TOOLS), "a helper belongs in support/, or in the package of its tool"


@pytest.mark.skipif(sys.platform == "win32", reason="several tools import `resource`")
@pytest.mark.parametrize("tool", TOOLS)
def test_tool_prints_its_help_and_its_command(tool: str) -> None:
    """A new interpreter runs the tool, because the fork server would already have `support` on its path."""
    module = f"tests.harness.tools.{tool}"
    command = [sys.executable, "-m", module, "--help"]
    done = subprocess.run(command, cwd=REPOSITORY, capture_output=True, text=True, timeout=60, check=False)
    assert (done.returncode, done.stderr) == (0, "")
    assert done.stdout.startswith("usage: ")
    assert f"python -m {module}" in done.stdout
