"""A run says which servers its tests got, and which copy of the lab it used."""

import pytest

from conftest import REPOSITORY

ELECTS = """
import pytest
pytestmark = getattr(pytest.mark, "3A")

@pytest.mark.parametrize("servers", [3])
def TestElects3A(servers, make_config):
    with make_config(servers) as cfg:
        cfg.checkOneLeader()
"""


@pytest.mark.parametrize("statement", ["", "import kvraft.config"])
def test_run_says_that_the_service_was_not_used(lab, statement):
    result = lab.run_quick("--sim", f"--service={REPOSITORY / 'kvraft'}", source=statement + ELECTS)
    result.assert_outcomes(passed=1)
    notes = "add the line `import kvraft.config`", "the service that --service names was not used"
    assert [note in result.stdout.str() for note in notes] == [not statement] * 2
    assert "another folder" not in result.stdout.str()


def test_run_in_a_second_copy_names_the_installed_lab(lab):
    lab.solution("", "labtools/labrun/plugin.py")
    lab.run_quick("--sim").stdout.fnmatch_lines(["lab: this environment has the lab of another folder, * -e ."])
