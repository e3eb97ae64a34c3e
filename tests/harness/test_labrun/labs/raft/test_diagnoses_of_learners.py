"""Natural mistakes whose first cause must not get lost, or be replaced by a false one."""

import pytest

from support.changes import changed, write_raft
from support.course.unfinished_raft import without
from support.diagnosis import diagnose
from support.seeds import first_run

pytestmark = [pytest.mark.filterwarnings("ignore"), pytest.mark.slow]

MISTAKES = {
    "placeholder sent": ({"self.log[prev + 1 :]": "self.log[prev:]"}, "TestBasicAgree2B"),
    "long sleep": ({"time.sleep(0.1)": "time.sleep(100)"}, "TestReElection2A"),
    "no candidate": ({"    go(rf.ticker)\n": "    go(lambda: time.sleep(300))\n"}, "TestInitialElection2A"),
    "field without a type": ({"Command: Any = None": "Command = None"}, "TestBasicAgree2B"),
}


@pytest.mark.parametrize("kind", MISTAKES)
def test_mistake_in_a_raft_is_the_first_cause(tmp_path, kind):
    edits, test = MISTAKES[kind]
    raft = write_raft(tmp_path, changed(without([]), edits))
    failure = first_run(lambda seed: diagnose(raft, test, seed, if_passed=False), lambda trial: trial.message)
    assert failure.kinds[:1] == (kind,), failure
    assert "NoneType" not in failure.causes[0]


@pytest.mark.release
def test_no_cause_points_away_from_an_endless_loop(tmp_path):
    storing = "            if args.PrevLogIndex < len(self.log) and"
    loop = "            while args.PrevLogIndex >= len(self.log):\n                pass\n"
    raft = write_raft(tmp_path, changed(without([]), {storing: loop + storing}))
    failure = first_run(lambda seed: diagnose(raft, "TestBackup2B", seed), lambda trial: trial.message)
    assert failure.message.endswith("in Raft.AppendEntries")
    assert not failure.causes


@pytest.mark.parametrize(
    ("field", "test", "stage"),
    [("VoteGranted", "TestInitialElection2A", "no vote granted"), ("Success", "TestBasicAgree2B", "entries refused")],
)
@pytest.mark.parametrize("is_misspelt", [True, False])
def test_reply_with_an_unsent_field_is_no_refusal(tmp_path, field, test, stage, is_misspelt):
    line = f"reply.{field} = True"
    raft = write_raft(
        tmp_path, changed(without([]), {line: f"reply.{field.lower()} = True" if is_misspelt else "pass"})
    )
    kinds = diagnose(raft, test, 1).kinds
    assert ("unsent field" in kinds, stage in kinds) == (is_misspelt, not is_misspelt)
