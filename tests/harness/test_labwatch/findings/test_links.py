"""A wrong step explains a failure only while its server has not recovered from it, and its effects are no mistakes."""

from dataclasses import replace

import pytest

from labrun.explain import explain
from labrun.run.trial_run import run_trial
from labrun.run.trial_settings import LabTest, TrialSettings
from labwatch.findings.links import without_effects
from support.solutions import solutions
from tools.correct_rafts.variation import Variation, write_raft

pytestmark = pytest.mark.filterwarnings("ignore")

TESTS = """
def loses_a_term(cfg):
    leader = cfg.checkOneLeader()
    cfg.one(1, 3, retry=True)
    follower = (leader + 1) % 3
    cfg.rafts[follower].forgets = True
    cfg.sleep(0.3)
    cfg.rafts[follower].forgets = False

def TestFailsAtOnce2B(make_config):
    with make_config(3) as cfg:
        loses_a_term(cfg)
        cfg.fail("wrong")

def TestFailsLater2B(make_config):
    with make_config(3) as cfg:
        loses_a_term(cfg)
        cfg.sleep(0.5)
        cfg.one(2, 3, retry=True)
        cfg.sleep(1)
        cfg.fail("wrong")
"""

FORGETS = Variation(
    "goes back to term 0",
    edits={
        "        reply.Success = True\n": (
            "        reply.Success = True\n        if vars(self).get('forgets'):\n            self.currentTerm = 0\n"
        )
    },
)


def explained(folder, test):
    (folder / "test_it.py").write_text(TESTS)
    settings = TrialSettings(solutions(write_raft(folder, [FORGETS])), folder / "test_it.py", test, 1)
    return explain(run_trial(settings), LabTest())


def test_step_just_before_the_failure_is_its_cause(tmp_path):
    explanation = explained(tmp_path, "TestFailsAtOnce2B")
    assert explanation.failure.kind == explanation.causes[0].kind == "term decreases"
    assert explanation.failure.shown_code.excerpts[0].function == "take_entries"


def test_step_from_which_the_server_has_recovered_is_another_mistake(tmp_path):
    explanation = explained(tmp_path, "TestFailsLater2B")
    (other,) = explanation.causes
    assert (other.kind, other.is_other_mistake) == ("term decreases", True)
    assert explanation.failure.kind != other.kind
    assert explanation.failure.shown_code is None


def test_steps_on_a_wrong_state_are_no_mistakes_of_their_own(tmp_path):
    trial = explained(tmp_path, "TestFailsLater2B").result.model
    first = trial.wrong_steps[0]
    (server,) = first.servers

    def is_listed(event, server):
        later = replace(first, kind="later", blamed=None, events=[event], servers=[server])
        return later in list(without_effects([first, later], trial))

    at_once, after_recovery = first.events[0], trial.evidence.all_events[-1]
    assert not is_listed(at_once, server)
    assert is_listed(at_once, (server + 1) % 3)
    assert is_listed(after_recovery, server)
