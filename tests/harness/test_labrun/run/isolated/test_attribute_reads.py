"""The judge notes the attributes outside the API that a test reads."""

import subprocess
import sys

import pytest

from labrun.record import AttributeRead, from_line
from labrun.report.files import RECORDS
from labrun.run.isolated.judge.attribute_reads import names_in_skeleton

TEST = """
import kvraft.config

def TestReads3A(make_config):
    with make_config(1) as cfg:
        server, rf = cfg.servers[0], cfg.rafts[0]
        rf.GetState(), server.rf.GetState(), server.Kill, hasattr(rf, "CondInstallSnapshot")
        rf.log[-1].Term
        getattr(server.rf, "absent", None), rf.log
        hasattr(server, "GetState")
        assert server.rf == server
"""


def test_record_has_the_first_read_of_each_name_outside_its_objects_api(tmp_path):
    (tmp_path / "test_mine.py").write_text(TEST)
    command = [sys.executable, "-m", "pytest", "test_mine.py", "--sim", "--isolate", "--report=report"]
    subprocess.run(command, cwd=tmp_path, capture_output=True, check=False)
    record = from_line((tmp_path / "report" / RECORDS).read_bytes())
    assert "assert server.rf == server" in record.message
    assert record.reads_outside_api == (
        AttributeRead("log", "test_mine.py:8"),
        AttributeRead("absent", "test_mine.py:9"),
        AttributeRead("GetState", "test_mine.py:10"),
    )


@pytest.mark.quick
@pytest.mark.parametrize(
    ("skeleton", "names"),
    [
        ("class S:\n  size = 0\n  def start(self):\n    self.log: list = self.other", {"size", "start", "log"}),
        ("class Role(Enum):\n  A = 1\nclass S:\n  def read(self): ...", {"A", "read"}),
        ("class Client:\n  def get(self): ...\nclass S(Given): ...", set()),
        ("def Make(*arguments): ...", set()),
        ("class S: <your code>", set()),
    ],
    ids=["attributes", "enum", "inherits", "no class", "no Python"],
)
def test_api_of_an_own_lab_is_in_its_skeleton_or_unknown(skeleton, names):
    assert names_in_skeleton(skeleton) == names
