"""Tests that the examples of docs/from-go.md work on real threads and in virtual time."""

import re
import runpy
from pathlib import Path
from types import SimpleNamespace

import pytest

import labsim
from conftest import REPOSITORY
from test_project import go_idiom_checks

CHECKS_FILE = Path(go_idiom_checks.__file__)
CHECKS = [name for name in vars(go_idiom_checks) if name.startswith("check_")]


@pytest.fixture(scope="module")
def examples(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """A module with all Python examples of the page."""
    page = (REPOSITORY / "docs/from-go.md").read_text().partition("## `applyCh`")[0]  # test_docs.py tries the rest
    file = tmp_path_factory.mktemp("idioms") / "examples.py"
    file.write_text("\n".join(re.findall(r"^```python\n(.*?)^```", page, re.MULTILINE | re.DOTALL)))
    return file


def test_every_example_has_a_check(examples: Path) -> None:
    defined = re.findall(r"^(?:def|class) (\w+)", examples.read_text(), re.MULTILINE)
    assert set(defined) == set(re.findall(r"\bexamples\.(\w+)", CHECKS_FILE.read_text()))


@pytest.mark.filterwarnings("error::pytest.PytestUnhandledThreadExceptionWarning")
@pytest.mark.parametrize("check", CHECKS)
def test_example_works_on_real_threads(check: str, examples: Path) -> None:
    getattr(go_idiom_checks, check)(SimpleNamespace(**runpy.run_path(str(examples))))


@pytest.mark.parametrize("check", CHECKS)
def test_example_works_in_virtual_time_without_races(check: str, examples: Path) -> None:
    for seed in range(10):
        world = labsim.World(str(seed), fresh=[], watch=lambda path: Path(path) == examples)
        with world:
            checks = world.load("checks", CHECKS_FILE)
            world.run(getattr(checks, check), world.load("examples", examples))
            assert world.now() < 1
        assert not world.detector.races
