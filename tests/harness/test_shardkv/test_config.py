"""Tests of shardkv.config with scripted servers and clerks."""

import pytest

from labrun.labs.shards.harness.config import Trial
from support.scripted_servers import MAKERS, raises, reached_by, save

pytestmark = pytest.mark.quick


def make_config(**options):
    return Trial(MAKERS, "seed", print).make_config(2, **options)


@pytest.mark.parametrize("unreliable", [False, True])
def test_network_and_servers_get_the_tests_options(unreliable):
    with make_config(unreliable=unreliable, maxraftstate=7) as cfg:
        assert cfg.net._reliable is not unreliable
        assert [group.servers[0].arguments[:2] for group in cfg.groups] == [(7, 100), (7, 101), (7, 102)]


@pytest.mark.parametrize("maxraftstate", [0, 10])
def test_log_may_have_eight_times_maxraftstate(maxraftstate):
    with make_config(maxraftstate=maxraftstate) as cfg:
        save(cfg.groups[2], 1, state=8 * maxraftstate, snapshot=1000)
        cfg.checklogs()
        save(cfg.groups[2], 1, state=8 * maxraftstate + 1)
        with raises(rf"persister.RaftStateSize\(\) {8 * maxraftstate + 1}, but maxraftstate {maxraftstate}"):
            cfg.checklogs()


def test_without_maxraftstate_a_server_may_have_any_log_but_no_snapshot():
    with make_config() as cfg:
        save(cfg.groups[2], 1, state=1000)
        cfg.checklogs()
        save(cfg.groups[2], 1, snapshot=1)
        with raises("maxraftstate is -1, but snapshot is non-empty!"):
            cfg.checklogs()


def test_saved_bytes_are_those_of_all_groups_without_the_controller():
    with make_config() as cfg:
        save(cfg.groups[0], 0, state=1, snapshot=20)
        save(cfg.groups[2], 1, state=300)
        save(cfg.controller, 0, state=4000)
        assert cfg.saved_bytes() == 321


def test_groups_join_and_leave_with_their_gids():
    with make_config() as cfg:
        cfg.join(1)
        cfg.leave(1)
        assert cfg.mck.clerk.changes == [({101: ["server-101-0", "server-101-1"]},), ([101],)]


def test_group_answers_only_while_it_runs():
    with make_config() as cfg:
        clerk = cfg.makeClient().clerk
        ends = list(map(clerk.make_end, cfg.groups[1].names))
        cfg.ShutdownGroup(1)
        assert (reached_by(ends), reached_by(clerk.ends)) == ([], [0, 1, 2])
        cfg.StartGroup(1)
        assert reached_by(ends) == reached_by(cfg.groups[1].rafts[0].peers) == [0, 1]


def test_clerk_asks_the_controller_that_the_test_has_named():
    with make_config() as cfg:
        other = cfg.add_controller("the second controller")
        other.ShutdownServer(1)
        assert reached_by(cfg.makeClient(other).clerk.ends) == [0, 2]


def test_hunt_checks_the_sizes_only_of_running_groups():
    with make_config() as cfg:
        save(cfg.groups[1], 0, snapshot=1)
        cfg.ShutdownServer(1, 1)
        cfg.check_sizes()
        cfg.StartServer(1, 1)
        with raises("maxraftstate is -1, but snapshot is non-empty!"):
            cfg.check_sizes()
