"""Each call of docs/scenarios.md works for a correct solution, in each way to run a test that the page allows."""

import re

import pytest

from conftest import REPOSITORY
from tools.correct_rafts.variation import PLAIN
from tools.scenarios_page import printed_calls

LAB_2 = """
def TestMessages(make_config):
    with make_config(3) as cfg, cfg.scenario as scenario:
        leader, follower, other = scenario.wait_for_leader()
        cfg.delays.hold_requests([leader], [follower], containing="apple")
        cfg.delays.hold_replies([other], [leader])
        scenario.start(leader, "apple")
        scenario.wait_until_held([leader], [follower])
        scenario.wait_until_received([other], "apple")
        cfg.delays.stop_holding()
        scenario.deliver([leader])
        cfg.delays.release()
        scenario.wait_until_applied([leader], 1)
        cfg.delays.drop_requests([leader], [follower], "AppendEntries with Entries")
        cfg.delays.drop_replies([follower], [leader])
        cfg.delays.delay_requests([leader], [other], 0.02)
        cfg.delays.delay_replies([other], [leader], 0.02)
        scenario.wait_for_replies([other], leader, 2)
        cfg.delays.lose()
        scenario.heal()
        scenario.commit(scenario.wait_for_leader(), "pear")
        cfg.duties.check_applied()
    assert not scenario.missed


def TestElections(make_config):
    with make_config(3) as cfg, cfg.scenario as scenario:
        leader, follower, _ = scenario.wait_for_leader()
        term = scenario.term(leader)
        scenario.elect(follower)
        scenario.wait_for_term([leader], term + 1)
        scenario.wait_until("the first leader follows", lambda: not scenario.leads(leader))
        assert not scenario.happens(lambda: False, 0.05)
        scenario.restart(leader)
        cfg.duties.check_leader(leader, 1)
        cfg.duties.check_timeouts()
        assert cfg.duties.check_idle_traffic(0, 3)
    assert not scenario.missed


def TestCrashes(make_config):
    with make_config(3) as cfg, cfg.scenario as scenario:
        cfg.random_commands.start(0.1)
        assert cfg.crashes.in_save([0, 1, 2], 5, nth=8)
        assert cfg.crashes.after_commit([0, 1, 2], 5, later=0.05)
        assert cfg.crashes.after_reply([0, 1], [0, 1, 2], 5)
        scenario.crash_after_save(2)
        cfg.random_commands.stop()
        scenario.heal()
        cfg.one("plum", 3, True)
    assert not scenario.missed


def TestArrival(make_config):
    with make_config(3, snapshot=True) as cfg, cfg.scenario as scenario:
        with cfg.snapshot_arrival("the leader's entries", 2, 8, 13, "busy") as arrival:
            arrival.deliver_earlier_request()
            arrival.wait_for_service()
            arrival.deliver_snapshot()
            arrival.deliver_late_entries()
        scenario.heal()
        cfg.delays.snapshot_at([arrival.follower], [20])
        cfg.delays.hold_requests([arrival.leader], [arrival.follower], containing="apple")
        scenario.start(arrival.leader, "apple")
        scenario.depose_by_reply(arrival.leader, arrival.follower, containing="apple")
    assert IN_REAL_TIME or not scenario.missed


def TestServices(make_config):
    with make_config(3, snapshot=True) as cfg:
        cfg.delays.snapshot_every([2], 3)
        cfg.delays.slow_services([1])
        cfg.delays.hold_service(0, 2)
        for command in range(4):
            cfg.one(command, 2, True)
        cfg.delays.release()
        cfg.one("plum", 3, True)


def TestWalk(make_config):
    with make_config(3) as cfg:
        cfg.walk.elect(0)
        cfg.walk.submit(cfg.walk.leader(), 2)
        cfg.walk.wait_until_applied(1)
        cfg.walk.cut_off(0)
        cfg.walk.wait_for_leader()
        cfg.walk.crash(1)
        assert cfg.walk.running() == [0, 2]
        cfg.walk.wait_for_timeout(2)
        cfg.walk.check_majority(0, 2)
        cfg.walk.restart_crashed()
        cfg.walk.restart(2)
        cfg.walk.reconnect()
        cfg.walk.check_applied()
        cfg.walk.check_leader(1)
        cfg.walk.finish()
"""

STALLS = """
def TestStalls(make_config):
    with make_config(3) as cfg:
        cfg.stalls.before("Raft.AppendEntries", "with self.mu:", 0.2)
        cfg.one(1, 3, True)
        cfg.stalls.stop()
        with cfg.stalls.holding(0, "`with self.mu:` in Raft.ticker"):
            cfg.sleep(0.1)
        cfg.stalls.stop()
"""

LAB_3 = """
import kvraft.config


def TestService(make_config):
    with make_config(3, maxraftstate=1000) as cfg, cfg.scenario as scenario:
        leader, follower, other = scenario.wait_for_leader(scenario.one_group())
        client = scenario.new_client(avoiding=other)
        client.overwrite("a", "x")
        scenario.aim_at(leader, client.write, "a", "y")
        scenario.deliver(scenario.numbers_of(client))
        scenario.finish()
        scenario.lose_reply(scenario.wait_for_leader()[0], scenario.new_client().write, "a", "z")
        scenario.crash(other)
        scenario.finish()
        scenario.cut_off(follower)
        scenario.separate([follower], [other])
        scenario.begin(scenario.new_client().read, "a")
        cfg.check_answers()
        scenario.finish_and_check("a")


def TestDeposedLeader(make_config):
    with make_config(3, maxraftstate=1000) as cfg, cfg.scenario as scenario:
        group = scenario.one_group()
        scenario.fill_log(group, scenario.new_client().read, "a")
        committed, _ = scenario.similar_operations()
        deposed, successor, _ = scenario.depose(group)
        scenario.send_in_order(successor, committed[:2])
        scenario.hold_entries(successor, deposed)
        scenario.finish_and_check(committed[0].key)


def TestWalk(make_config):
    with make_config(3, maxraftstate=1000, controls_raft=True) as cfg:
        cfg.walk.start(2)
        cfg.walk.set_commit_time(0.02)
        cfg.walk.pause_replication(0)
        cfg.walk.begin(0, "Put", "a", "x")
        cfg.walk.pause_commits(0)
        cfg.walk.elect(2)
        cfg.walk.resume(0)
        cfg.delays.disturb("replies", [cfg.walk.leader(0)], cfg.walk.clerks, during=0.1, until=0.3)
        cfg.walk.begin(1, "Get", "a")
        cfg.walk.delay_applying(1, 0.1)
        cfg.walk.cut_off(cfg.walk.former_leader(0))
        cfg.walk.reconnect(0)
        cfg.walk.restart(1)
        cfg.walk.hide_commits(0, 1)
        cfg.walk.restart_in_save(1, 2)
        cfg.walk.check_sizes()
        cfg.walk.crash(0, 1)
        cfg.walk.restart_crashed(0)
        cfg.walk.check_majority()
        cfg.walk.settle()
        cfg.walk.keep_silent(0.1)
        cfg.walk.write_each_key()
        cfg.walk.echo()
        cfg.walk.read_at_each_leader()
        cfg.walk.finish()


def TestChangingLeaders(make_config):
    with make_config(3, controls_raft=True) as cfg:
        cfg.walk.keep_changing()
"""

LAB_4 = """
import shardkv.config


def TestShards(make_config):
    with make_config(3) as cfg, cfg.scenario as scenario:
        old, new = scenario.join(2)
        scenario.move(scenario.key_of(old), new)
        scenario.wait_for_configuration(old, new)
        cfg.wait_for_transfers(1)
        cfg.check_sizes()
        scenario.heal()


def TestMovingShard(make_config):
    with make_config(3) as cfg, cfg.scenario as scenario:
        shard = scenario.moving_shard()
        shard.write_without_reply()
        assert scenario.has_saved(shard.new, "apple") and not scenario.has_snapshots(shard.new, "apple")
        first, *_ = shard.watch_requests()
        held = shard.move_and_hold(first)
        assert held.receiver in held.receivers != held.senders
        held.let_retry_overtake()
        shard.write()
        held.elect_caller()
        held.lose_retries()
        held.release()
        held.wait_for_effect()
        shard.lose(first)
        scenario.wait_for_calls(shard.old, shard.new)
        scenario.wait_for_heartbeats(shard.new)
        shard.try_to_write()
        assert shard.other_key_of(shard.new) != shard.key
        shard.finish_and_check()
        assert scenario.has_returned()
    if not IN_REAL_TIME:  # there, the request can arrive before it is held. All calls run after such a miss, too
        assert not scenario.missed


def TestMovingShards(make_config):
    with make_config(3) as cfg, cfg.scenario as scenario:
        shards = scenario.moving_shards()
        assert len(shards.keys) == 5
        with shards.splitting(shards.watch_requests()[0]) as (senders, receivers, successor):
            assert successor in receivers != senders
        shards.finish_and_check()


def TestWalk(make_config):
    with make_config(3, controls_raft=True) as cfg:
        cfg.walk.start(2, groups=[0, 2])
        cfg.walk.begin(min(cfg.walk.clients), "Put", "a", "x")
        cfg.walk.join(1)
        cfg.walk.leave(0)
        cfg.walk.move("a", 2)
        cfg.walk.check_without(0)
        cfg.walk.shut_down(1)
        cfg.walk.finish()
"""

VIRTUAL_WAYS = ["--sim --inspect", "--race"]
REAL_WAYS = ["", "--isolate"]
WAYS = ["--sim --isolate", *VIRTUAL_WAYS, *REAL_WAYS]
SOURCES = {"2D": LAB_2, "3B": LAB_3, "4B": LAB_4, "2B": STALLS}
CASES = [(part, way) for part in SOURCES for way in (VIRTUAL_WAYS if SOURCES[part] is STALLS else WAYS)]


@pytest.mark.quick
def test_each_documented_call_is_used():
    page = (REPOSITORY / "docs/scenarios.md").read_text()
    tables = "\n".join(line.split(" | ")[0] for line in page.splitlines() if line.startswith("| `"))
    documented = set(re.findall(r"\.(\w+)\(", tables))
    used = set(re.findall(r"\.(\w+)", "".join(SOURCES.values())))
    assert documented - used - printed_calls() == set()  # the tests of hunts run the printed calls


@pytest.mark.slow
@pytest.mark.parametrize(
    ("part", "way"), [pytest.param(*case, marks=pytest.mark.release) if case == ("4B", "") else case for case in CASES]
)
def test_calls_work(lab, part, way):
    header = f"import pytest\npytestmark = getattr(pytest.mark, {part!r})\nIN_REAL_TIME = {way in REAL_WAYS}\n"
    source = header + SOURCES[part]
    raft = lab.pytester.makepyfile(myraft=PLAIN)  # no thread stalls inside a reference solution
    options = [f"--raft={raft}"] if part.startswith("2") else []
    result = lab.run_quick(*way.split(), *options, "--seed=1", source=source)
    result.assert_outcomes(passed=source.count("\ndef Test"), warnings=0)
    result.stdout.no_re_match_line("wrong step|  nothing has stalled")
