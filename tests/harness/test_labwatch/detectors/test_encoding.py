"""The cause of an unsent field names no correct line."""

import pytest

from support.changes import PLAIN, changed


@pytest.mark.slow
@pytest.mark.parametrize(("cls", "assignment"), [("RequestVoteReply", 0), ("AppendEntriesReply", 1)])
def test_undeclared_field_is_found_in_the_handler_of_its_class(lab, cls, assignment):
    source = changed(PLAIN, {f"class {cls}:\n    Term: int = 0\n": f"class {cls}:\n"})
    lines = [number for number, line in enumerate(source.splitlines(), 1) if "reply.Term = " in line]
    result = lab.run("--raft", lab.solution(source), "-m2A", "-kInitial", "--sim", "--seed=1")
    assert f"Term is set at raft.py:{lines[assignment]}, but {cls} declares no" in result.stdout.str()
