"""The rules read the arguments of an RPC, whatever kind of class docs/api.md allows for them."""

import pytest

from labrun.hunt.execute import Target
from support.raft_hunts import outcomes_of
from support.solutions import solutions
from tools.correct_rafts.generator import VARIATIONS
from tools.correct_rafts.variation import Variation, write_raft

AS_DICT = """
def as_dict(cls):
    return lambda *values: vars(cls(*values))


labgob.Register(Entry)
RequestVoteArgs, AppendEntriesArgs = as_dict(RequestVoteArgs), as_dict(AppendEntriesArgs)
"""
KINDS = {
    "NamedTuple": [VARIATIONS["named-tuples"], VARIATIONS["named-tuples-as-args"]],
    "Struct": [VARIATIONS["structs-as-args"]],
    "attrs": [
        Variation(
            "",
            imports="import attrs",
            patterns={r"@dataclass(\nclass \w+Args)": r"@attrs.define\1", r"= field\(default_": "= attrs.field("},
        )
    ],
    "TypedDict": [Variation("", top=AS_DICT, patterns={r"args\.([A-Z]\w+)": r'args["\1"]'})],
}
MISTAKES = {
    "refuses_a_candidate_with_a_shorter_log": {" or not self.is_up_to_date(args)": ""},
    "counts_replicas_only_of_its_own_entry": {" and self.term_at(replicated) == self.currentTerm": ""},
}


def findings(folder, scenario, variations):
    raft = write_raft(folder, [Variation("mistake", edits=MISTAKES[scenario]), *variations])
    return [(each.rule, each.unchecked) for each in outcomes_of(Target(solutions(raft), "2C"), scenario, seeds=1)]


@pytest.mark.slow
@pytest.mark.parametrize("scenario", MISTAKES)
@pytest.mark.parametrize("kind", KINDS)
def test_same_rule_is_broken_as_with_a_dataclass(tmp_path, kind, scenario):
    expected = findings(tmp_path / "plain", scenario, [])
    assert any(rule for rule, _ in expected)
    assert findings(tmp_path / "other", scenario, KINDS[kind]) == expected
