"""The limits of the liveness checks in labrun.labs.raft.harness.duties, with scripted Rafts and a clock that counts seconds."""

import contextlib
from types import SimpleNamespace
from unittest.mock import Mock

import pytest

from labrun.labs.raft.harness.config import Trial
from labrun.labs.raft.harness.duties import Duties, favouring
from support.scripted_servers import Clock, Raft, raises

pytestmark = pytest.mark.quick

ALWAYS = range(1000)


class Cluster:
    """Three Rafts that do nothing by themselves."""

    def __init__(self):
        self.lines = []
        self.cfg = Trial({"raft": Raft}, "seed", self.lines.append).make_config(3)
        self.rafts = self.cfg.rafts
        self.clock = Clock(self.cfg)
        self.one = Mock()
        self.duties = Duties(self.cfg, self.cfg._steered_services, self.one)

    def set_state(self, server, term, leads):
        self.rafts[server].state = term, leads

    def accept(self, server, index, term):
        self.rafts[server].start = lambda command: (index, term, True)

    def apply(self, index, *servers):
        for server in servers:
            self.rafts[server].apply(index, "command")

    def passes(self, sender, receiver, is_reply=False):
        """Send a message, and return whether the network delivers it."""
        return self.cfg.net.detain(SimpleNamespace(endname=self.cfg._endnames[sender][receiver], number=0), is_reply)

    def stand_for_election(self, server):
        self.set_state(server, self.rafts[server].state[0] + 1, False)
        self.passes(server, 0)

    def send_heartbeats(self, leader):
        for peer in {0, 1, 2} - {leader}:
            self.passes(leader, peer)


@pytest.fixture
def cluster(monkeypatch):
    monkeypatch.setattr("labrun.labs.raft.harness.duties.LOSS_TIME", 0)
    cluster = Cluster()
    yield cluster
    cluster.cfg.cleanup()


# --- applying ---


@pytest.fixture
def beating(cluster):
    """A cluster in which each server has reached its peers as soon as a check begins."""
    left_alone = cluster.duties._left_alone

    @contextlib.contextmanager
    def with_heartbeats():
        with left_alone() as looks:
            for server in range(3):
                cluster.send_heartbeats(server)
            yield looks

    cluster.duties._left_alone = with_heartbeats


def test_each_connected_server_must_hear_from_the_leader(cluster):
    cluster.set_state(0, 1, True)
    cluster.clock.at(ALWAYS, cluster.passes, 0, 1)
    with raises("server 0 leads, but sends no heartbeats: it says that it leads term 1, and server 2 got no request"):
        cluster.duties.check_applied()
    cluster.cfg.disconnect(2)
    cluster.duties.check_applied()


@pytest.mark.parametrize("applied", [0, 2])
def test_nothing_is_due_if_all_servers_have_the_leaders_commands(cluster, beating, applied):
    cluster.set_state(1, 1, True)
    for index in range(1, applied + 1):
        cluster.apply(index, 0, 1, 2)
    cluster.duties.check_applied()
    assert (cluster.clock.now, cluster.duties.warnings) == (0, {})


@pytest.mark.parametrize(("second", "is_slow"), [(10, False), (11, True), (21, True)])
def test_follower_that_needs_more_than_ten_seconds_gets_a_warning(cluster, beating, second, is_slow):
    cluster.set_state(0, 1, True)
    cluster.apply(1, 0, 1)
    cluster.clock.at(second, cluster.apply, 1, 2)
    cluster.duties.check_applied()
    assert cluster.clock.now == second
    assert ("slow duty" in cluster.duties.warnings) == is_slow
    assert any("warning: slow in a liveness check" in line for line in cluster.lines) == is_slow


def test_follower_fails_after_twenty_seconds(cluster, beating):
    cluster.set_state(0, 1, True)
    cluster.apply(1, 0, 1, 2)
    cluster.apply(2, 0, 1)
    with raises("server 2 does not apply a committed entry: servers 0 and 1 applied entry 2") as failure:
        cluster.duties.check_applied()
    assert (cluster.clock.now, failure.value.cause) == (21, "duty")


def test_each_step_has_its_own_time_and_its_own_warning(cluster, beating):
    cluster.set_state(0, 1, True)
    for index, second in ((1, 20), (2, 25)):
        cluster.apply(index, 0, 1)
        cluster.clock.at(second, cluster.apply, index, 2)
    cluster.duties.check_applied()
    assert cluster.clock.now == 25
    assert "from 0.00 s to 20.00 s" in cluster.duties.warnings["slow duty"]


def test_leader_must_commit_a_command_that_it_has_accepted_in_its_term(cluster, beating):
    cluster.apply(1, 0, 1, 2)
    cluster.accept(0, index=2, term=3)
    cluster.rafts[0].Start("command")
    cluster.set_state(0, 4, True)
    cluster.duties.check_applied()
    cluster.set_state(0, 3, True)
    with raises("server 0 leads, but gets no agreement: it leads term 3, and no server has applied its entry 2"):
        cluster.duties.check_applied()


def test_applied_commands_are_due_beyond_the_last_accepted_one(cluster, beating):
    cluster.set_state(0, 1, True)
    cluster.accept(0, index=1, term=1)
    cluster.rafts[0].Start("command")
    cluster.apply(1, 0, 1, 2)
    cluster.apply(2, 0)
    with raises("server 1 does not apply a committed entry"):
        cluster.duties.check_applied()


def test_deposed_leader_makes_nothing_due(cluster, beating):
    cluster.set_state(2, 1, True)
    cluster.apply(1, 2)
    cluster.set_state(0, 2, True)
    cluster.duties.check_applied()
    assert cluster.clock.now == 0


def test_servers_must_elect_a_leader_within_twenty_seconds(cluster):
    with raises("expected one leader, got none"):
        cluster.duties.check_applied()
    assert cluster.clock.now == 21


def test_check_ends_without_a_verdict_if_the_leader_keeps_changing(cluster):
    cluster.apply(1, 0)
    for second in range(1, 40):
        cluster.clock.at(second, cluster.set_state, 0, second, True)
    cluster.duties.check_applied()
    assert (cluster.clock.now, cluster.duties.missed) == (31, "the servers catch up without a further command")


def test_step_that_becomes_due_within_thirty_seconds_gets_its_whole_time(cluster, beating):
    cluster.set_state(0, 1, True)
    for index, second in ((1, 15), (2, 30)):
        cluster.apply(index, 0, 1)
        cluster.clock.at(second, cluster.apply, index, 2)
    cluster.apply(3, 0, 1)
    with raises("server 2 does not apply"):
        cluster.duties.check_applied()
    assert cluster.clock.now == 51


def test_check_leaves_the_test_25_seconds(cluster):
    cluster.set_state(0, 1, True)
    cluster.apply(1, 0)
    cluster.clock.now = 80
    cluster.duties.check_applied()
    assert cluster.clock.now == 96


# --- leading ---


def test_server_must_start_an_election(cluster):
    cluster.clock.at(ALWAYS, cluster.passes, 0, 1)
    with raises("server 2 starts no election"):
        cluster.duties.check_leader(2)
    assert cluster.clock.now == 21


def test_one_request_is_not_enough_for_a_server_that_does_not_lead(cluster):
    cluster.clock.at(5, cluster.stand_for_election, 2)
    with raises("server 2 starts no election"):
        cluster.duties.check_leader(2)


@pytest.mark.parametrize("applied", [0, 1])
def test_server_with_a_whole_log_must_win_its_sixth_election(cluster, applied):
    if applied:
        cluster.apply(1, 2)
    cluster.clock.at(ALWAYS, cluster.stand_for_election, 2)
    with raises("server 2 wins no election: it was the first candidate in the terms 2, 3, 4, 5, 6, and"):
        cluster.duties.check_leader(2)
    assert cluster.clock.now == 6


def test_server_that_wins_its_sixth_election_passes(cluster):
    cluster.clock.at(range(1, 7), cluster.stand_for_election, 2)
    cluster.clock.at(6, cluster.set_state, 2, 7, True)
    cluster.clock.at(7, cluster.send_heartbeats, 2)
    cluster.duties.check_leader(2)
    assert cluster.clock.now == 7
    cluster.one.assert_not_called()


@pytest.mark.parametrize("excuse", ["a rival", "a newer term", "a missing entry"])
@pytest.mark.parametrize("command", [None, 7])
def test_server_without_a_chance_to_win_gets_no_verdict(cluster, excuse, command):
    cluster.clock.at(ALWAYS, cluster.stand_for_election, 2)
    if excuse == "a rival":
        cluster.clock.at(ALWAYS, cluster.passes, 1, 0)
    elif excuse == "a newer term":  # the server only reaches the term that another one already has
        cluster.set_state(0, 2, False)
        cluster.clock.at(ALWAYS, lambda: cluster.set_state(0, cluster.clock.now + 2, False))
    else:
        cluster.apply(1, 0)
    cluster.duties.check_leader(2, command)
    assert cluster.clock.now == 31
    assert [call.args for call in cluster.one.call_args_list] == ([(7, 3, True)] if command else [])


def test_leader_must_send_heartbeats_to_each_peer(cluster):
    cluster.set_state(2, 1, True)
    cluster.clock.at(ALWAYS, cluster.passes, 2, 0)
    with raises("server 2 leads, but sends no heartbeats: it says that it leads term 1, and server 1 got no request"):
        cluster.duties.check_leader(2)


def test_leader_that_is_deposed_must_stand_again(cluster):
    cluster.set_state(2, 1, True)
    cluster.clock.at(3, cluster.set_state, 2, 2, False)
    with raises("server 2 starts no election"):
        cluster.duties.check_leader(2)


def test_leader_must_accept_and_commit_the_command(cluster):
    cluster.set_state(2, 1, True)
    cluster.clock.at(ALWAYS, cluster.send_heartbeats, 2)
    with raises("server 2 leads, but refuses commands"):
        cluster.duties.check_leader(2, 7)
    cluster.accept(2, index=1, term=1)
    with raises("server 2 leads, but gets no agreement"):
        cluster.duties.check_leader(2, 7)
    cluster.clock.at(cluster.clock.now + 3, cluster.apply, 1, 0, 1, 2)
    cluster.duties.check_leader(2, 7)
    cluster.one.assert_not_called()


# --- the network that favours a server ---


def test_favoured_server_hears_no_request_until_it_sends_one_and_then_only_its_own_pass(cluster):
    def passing():
        return [cluster.passes(0, 1), cluster.passes(0, 2), cluster.passes(0, 2, is_reply=True)]

    with favouring(cluster.cfg, 2):
        assert passing() == [True, False, True]
        assert cluster.passes(2, 0)
        assert passing() == [False, False, True]
        assert cluster.cfg.net.detain(SimpleNamespace(endname="a clerk's end"), False)
    assert cluster.cfg.net.detain is None


@pytest.mark.parametrize("delivers", [False, True])
def test_earlier_filter_of_the_network_stays_in_effect(cluster, delivers):
    cluster.cfg.net.detain = earlier = lambda request, is_reply: delivers
    with favouring(cluster.cfg, 2):
        assert (cluster.passes(2, 0), cluster.passes(0, 1)) == (delivers, False)
    assert cluster.cfg.net.detain is earlier
