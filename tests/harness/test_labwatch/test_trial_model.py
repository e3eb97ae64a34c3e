"""Tests of the model of a trial's servers and calls."""

from labwatch import journal as j
from labwatch.trial_model import CallModel


def test_save_of_a_killed_server_is_not_the_last_save_of_its_successor():
    of_successor = j.Saved(4, 1.1, server=0, incarnation=2, state=50, snapshot=20, digest=1)
    of_killed = j.Saved(5, 1.2, server=0, incarnation=1, state=90, snapshot=0, digest=2)
    events = [j.Start(1, 0.0, 0, 1), j.Crash(2, 1.0, 0, 1), j.Start(3, 1.0, 0, 2), of_successor, of_killed]
    server = CallModel(events).servers[0]
    assert server.saves == [of_successor]
    assert server.late_saves == [of_killed]
