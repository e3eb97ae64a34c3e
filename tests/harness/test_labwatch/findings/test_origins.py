"""The origins of values in correct solutions. The stored screens have those in failures."""

import pytest

from labrun import HOME
from labrun.run.trial_settings import TrialSettings, Window
from labrun.solution import locate
from labrun.solution.solutions import Solutions
from labwatch.findings.origins.trail import message_behind
from support.diagnosis import is_service, lab_and_file_of
from support.paths import SOLUTIONS
from support.virtual_trials import run_or_raise

pytestmark = pytest.mark.filterwarnings("ignore")


def recorded_model(path, test):
    lab, file = lab_and_file_of(test)
    own = lab.subject if is_service(path / "server.py" if path.is_dir() else path) else lab.pieces[0]
    found = Solutions.of(*(locate.find(str(path) if p == own else p.default, HOME, p) for p in lab.pieces))
    return run_or_raise(TrialSettings(found, file, test, 1, window=Window())).model


def test_number_that_a_field_has_from_a_message_leads_to_its_sender():
    state = recorded_model(SOLUTIONS / "../../tools/correct_rafts/plain_raft.py", "TestFailAgree2B").state
    sources = set()
    for change in state.in_order:
        for fact in message_behind(change, state):
            assert fact.owner.server != change.owner.server
            sources.add((change.field, fact.stack[0].function))
    assert {("votedFor", "vote_request"), ("nextIndex", "take_entries")} <= sources
