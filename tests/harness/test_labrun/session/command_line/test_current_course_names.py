"""Tests of the line for users who select parts by the names on MIT's current pages, such as 3A for 2A."""

import shlex

import pytest

from conftest import REPOSITORY, Lab
from labrun.session.command_line.current_course_names import note_for_empty_selection, note_for_other_part
from labrun.trial_id import TrialId

RAFT = f"--raft={REPOSITORY}/raft/skeleton.py"


def config_of(pytester: pytest.Pytester, command: str) -> pytest.Config:
    return pytester.parseconfig("-p", "no:hypothesispytest", "--assert=plain", *shlex.split(command))


@pytest.mark.parametrize(
    ("command", "advice"),
    [
        ("-m 3C", "3C (persistence), run: pytest -m 2C"),
        ("-m '3C or 3D' --sim", '3C and 3D (persistence, log compaction), run: pytest -m "2C or 2D" --sim'),
        ("-k TestReElection3A", "3A (leader election), run: pytest -k TestReElection2A"),
        ("-m 3B -k BasicAgree --raft my.py", "3B (log replication), run: pytest -m 2B -k BasicAgree --raft my.py"),
        ("-k 3d", "3D (log compaction), run: pytest -k 2D"),
        ("-m 3A -k Sped", None),
        ("-m 2E", None),
        ("-m 'not 3A'", None),
    ],
)
def test_note_for_an_empty_selection(pytester: pytest.Pytester, command: str, advice: str | None) -> None:
    note = note_for_empty_selection(config_of(pytester, command))
    assert note == (advice and f"note: Raft's parts are called 2A to 2D here, as in 2022. For MIT's current {advice}")


@pytest.mark.parametrize(
    ("command", "beginning", "advice"),
    [
        ("-m 5A", "the controller's part is called 4A here", "pytest -m 4A"),
        ("-m 5C --shardkv mine", "the sharded service's part is called 4B here", "pytest -m 4B --shardkv mine"),
        ("-m 4C --service mine", "the service's parts are called 3A to 3B here", "pytest -m 3B --service mine"),
        ("-k TestJoinLeave5B --sim", "TestJoinLeave is a test of part 4B", "pytest -m 4B -k TestJoinLeave --sim"),
        ("-m 5A -k Static", "TestStaticShards is a test of part 4B", "pytest -m 4B -k Static"),
        ("-k TestRejection5A", "TestRejection5A is a test of part 4B", "pytest -m 4B -k TestRejection"),
        ("-k TestMulti", "TestMulti is a test of part 4A", "pytest -m 4A -k TestMulti"),
    ],
)
def test_note_for_a_later_lab(pytester: pytest.Pytester, command: str, beginning: str, advice: str) -> None:
    note = note_for_empty_selection(config_of(pytester, command))
    assert note.startswith(f"note: {beginning}")
    assert note.endswith(f": {advice}")


@pytest.mark.parametrize(
    ("command", "note"),
    [
        ("-m 4A --service mine", "note: 4A here tests the shard controller, and not your service, as in 2022. For MIT's current 4A (a key/value service), run: pytest -m 3A --service mine"),
        ("-m 4A --service mine --shardctrler mine", None),
        ("-m 4A --raft my.py", None),
    ],
)  # fmt: skip
def test_note_for_a_controller_test(pytester: pytest.Pytester, command: str, note: str | None) -> None:
    trial = TrialId(test="TestMulti", file="test_4a.py", function="TestMulti", part="4A")
    assert note_for_other_part(config_of(pytester, command), trial) == note


@pytest.mark.parametrize(
    ("command", "test", "advice"),
    [
        ("-m 3A --raft my.py", "TestBasic3A", "pytest -m 2A --raft my.py"),
        ("-m 3B --raft my.py --hunt", "TestHunt3B", "pytest -m 2B --raft my.py"),
        ("-k TestBasic3A --raft my.py", "TestBasic3A", "pytest -m 2A --raft my.py"),
        ("-m 3A --raft my.py --service mine", "TestBasic3A", None),
        ("-m 3A", "TestBasic3A", None),
        ("-m 3A --raft my.py", "TestOfTheCourse3A", None),
    ],
)
def test_note_for_a_service_test(pytester: pytest.Pytester, command: str, test: str, advice: str | None) -> None:
    trial = TrialId(test=test, file="test_3a.py", function=test, part=test[-2:])
    note = note_for_other_part(config_of(pytester, command), trial)
    assert (note and note.partition("run: ")[2]) == advice


@pytest.mark.slow
@pytest.mark.parametrize("selection", ["-m 3C", "-k TestReElection3A", "-m 3A -k TestBasic3A --sim"])
def test_note_is_printed_once(lab: Lab, selection: str) -> None:
    output = lab.run("-q", RAFT, *selection.split()).outlines
    assert sum(line.startswith("note: ") and "For MIT's current 3" in line for line in output) == 1
