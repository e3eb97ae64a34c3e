"""A student's debugging aids and a course's time limit work in each way of running a trial."""

import pytest

from conftest import needs_fork
from support.changes import INHERITED, changed

pytestmark = pytest.mark.slow

VIRTUAL = ["--sim", pytest.param("--sim --isolate", marks=needs_fork)]
MODES = ["", *VIRTUAL]

PRINTS = """
    def GetState(self):
        print("asked for the state")
        return super().GetState()
"""

TEE = """
class Tee:
    def __init__(self, stream): self.stream = stream
    def write(self, text): return self.stream.write(text)
    def flush(self): self.stream.flush()
"""


@pytest.mark.parametrize("mode", MODES)
@pytest.mark.parametrize(
    "wrapper",
    [
        "io.TextIOWrapper({}.buffer, 'utf-8')",
        "codecs.getwriter('utf-8')({}.detach())",
        "open({}.fileno(), 'w')",
        "Tee({})",
    ],
)
def test_solution_may_replace_the_streams(lab, mode, wrapper):
    top = f"import codecs, io, sys\n{TEE}"
    for stream in ("sys.stdout", "sys.stderr"):
        top += f"{stream} = {wrapper.format(stream)}\n"
    lab.solution(changed(INHERITED, methods=PRINTS, top=top))
    result = lab.run_quick("--raft=raft.py", "-rP", *mode.split())
    assert result.ret == 0
    if not ("fileno" in wrapper and "--isolate" in mode):  # a server process has no descriptor for its output
        assert result.stdout.str().count("asked for the state") == 3


@pytest.mark.parametrize("mode", MODES)
def test_solution_sees_the_environment_and_all_of_sys_and_its_repr_is_not_called(lab, monkeypatch, mode):
    monkeypatch.setenv("VERBOSE", "debugging is on")
    top = "import os\nfrom sys import *\nprint(os.environ['VERBOSE'], file=stdout)"
    lab.solution(changed(INHERITED, methods="def __repr__(self): return str(print('repr was called'))", top=top))
    result = lab.run_quick("--raft=raft.py", "-s", *mode.split())
    assert result.ret == 0
    assert "debugging is on" in result.stdout.str()
    assert "repr was called" not in result.stdout.str()


LONG_TEST = """
import pytest

@pytest.mark.parametrize("seconds", [110, 130])
def TestLong2A(make_config, seconds):
    with make_config(1) as cfg:
        cfg.sleep(seconds)
"""


@pytest.mark.parametrize("mode", VIRTUAL)
def test_time_limit_counts_virtual_time(lab, mode):
    result = lab.run_quick(*mode.split(), source=LONG_TEST)
    result.assert_outcomes(passed=1, failed=1)
    assert "test took longer than 120 seconds" in result.stdout.str()
