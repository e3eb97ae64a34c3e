"""Tests of the identity of a line's visit, and of the facts that an excerpt may combine. The clock stands still."""

import pytest

from labwatch.findings.evidence import Evidence
from labwatch.findings.examined_model import PlainModel
from labwatch.findings.same_visit import in_same_visit
from support.fakes.recording import Program

pytestmark = pytest.mark.quick


def facts_of(folder, body, calls=1):
    """Run a method, and return its state and the facts about its changes, by their texts."""
    program = Program(folder, body)
    for _ in range(calls):
        program.act()
    state = PlainModel(Evidence(program.journal, program.source, program.recording)).state
    return state, {str(change): state.fact(change) for change in program.recording.changes if not change.is_initial}


def test_line_that_changed_nothing_in_this_call_gets_no_value_from_an_earlier_one(tmp_path):
    state, facts = facts_of(tmp_path, "self.term = 1\nself.parts[0].next += 1", calls=2)
    term = facts["term: 0 -> 1"]
    assert in_same_visit(term, facts["parts[0].next: 2 -> 3"], state) == term
    assert in_same_visit(term, facts["parts[0].next: 3 -> 4"], state) is None


def test_fact_of_another_round_is_replaced(tmp_path):
    state, facts = facts_of(tmp_path, "while self.term < 2:\n  self.term += 1\n  self.parts[0].next += 1")
    assert in_same_visit(facts["term: 0 -> 1"], facts["parts[0].next: 3 -> 4"], state) == facts["term: 1 -> 2"]


def test_line_before_an_inner_loop_belongs_to_all_its_rounds(tmp_path):
    body = "for _ in range(2):\n  self.term += 1\n  for _ in range(2):\n    self.parts[0].next += 1"
    state, facts = facts_of(tmp_path, body)
    first, second = facts["term: 0 -> 1"], facts["term: 1 -> 2"]
    inner = [fact for text, fact in facts.items() if text.startswith("parts")]
    assert [in_same_visit(first, anchor, state) for anchor in inner] == [first, first, second, second]


def test_condition_of_a_while_belongs_to_the_round_that_it_begins(tmp_path):
    state, facts = facts_of(tmp_path, "while self.term < 2:\n  self.term += 1")
    tests = [state.decided(decision) for decision in state.recording.decisions]
    assert [in_same_visit(test, facts["term: 1 -> 2"], state) for test in tests] == [None, tests[1], None]
