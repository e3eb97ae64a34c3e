"""The sweeps of stalls for a Raft. Each scenario runs once for each line that it reaches."""

from collections.abc import Callable

from labrun.hunt.written import EACH_HELD_LINE, Subject
from labrun.labs.raft.requirements import ONLY_LEADERS_CREATE
lazy from labrun.labs.raft.harness.config import Config

OF_LEADERS = Subject("2B", "stalled leaders")
OF_FOLLOWERS = Subject("2D", "stalled followers")


@OF_LEADERS.scenario("paper, section 5.6", about=ONLY_LEADERS_CREATE, cases=EACH_HELD_LINE)
def checks_its_role_again_after_a_stall(make_config: Callable[..., Config], line: str) -> None:
    """A leader's threads stall before {line}, while it becomes a follower."""
    with make_config(3) as cfg, cfg.scenario as scenario:
        leader, *others = scenario.wait_for_leader()
        with cfg.stalls.holding(leader, line):
            cfg.random_commands.start(0.05)  # calls Start in threads that can stall
            cfg.sleep(0.25)
            cfg.random_commands.stop()
        cfg.disconnect(leader)
        new_leader, _ = scenario.wait_for_leader(others)
        scenario.commit([new_leader], "apple")
        cfg.delays.drop_requests([leader], others)  # a request deposes it, and so resets its timer
        cfg.connect(leader)
        scenario.wait_for_replies([leader], new_leader, 2)
        cfg.delays.stop_holding()
        cfg.stalls.stop()
        scenario.check_progress("banana")


@OF_LEADERS.scenario("paper, section 5.6", cases=EACH_HELD_LINE)
def checks_its_term_again_after_a_stall(make_config: Callable[..., Config], line: str) -> None:
    """A leader's threads stall before {line}, while its entries are replaced and it leads again."""
    with make_config(5) as cfg, cfg.scenario as scenario:
        leader, slow, *others = scenario.wait_for_leader()
        cfg.delays.hold_requests([leader], others)
        cfg.delays.drop_requests(others, [leader, slow])
        cfg.delays.drop_requests([slow], [leader, *others])
        scenario.start(leader, 1)
        interim_leader, follower, last = scenario.wait_for_leader(others)
        scenario.commit([interim_leader], 2)
        with cfg.stalls.holding(leader, line):
            scenario.start(leader, "apple")
            answers = scenario.watch_replies([slow], [leader])
            scenario.happens(lambda: answers() >= 2, 0.3)
            cfg.sleep(0.01)

        scenario.heal()
        cfg.delays.drop_requests([leader], [slow, *others])  # a request deposes it, and so resets its timer
        scenario.wait_for_replies([leader], interim_leader, 2)
        cfg.delays.stop_holding()
        scenario.elect(leader)
        cfg.delays.drop_requests([leader], [slow, interim_leader, last])
        scenario.start(leader, "banana")
        scenario.wait_until_received([follower], "banana")
        cfg.stalls.stop()
        scenario.wait_for_replies([follower], leader)
        cfg.disconnect(leader)
        cfg.disconnect(follower)
        scenario.check_progress(3)


@OF_FOLLOWERS.scenario("assignment 2D, Snapshots that overtake entries", cases=EACH_HELD_LINE)
def handles_a_snapshot_during_a_stall(make_config: Callable[..., Config], line: str) -> None:
    """A follower gets entries, and its threads stall before {line}, while a snapshot arrives."""
    with make_config(3, snapshot=True) as cfg, cfg.scenario as scenario:
        with cfg.snapshot_arrival("the leader's entries", snapshot=7, committed=8, last=13) as arrival:
            with cfg.stalls.holding(arrival.follower, line):
                arrival.deliver_earlier_request()
                cfg.sleep(0.05)
            arrival.deliver_snapshot()
        scenario.commit([arrival.leader], "apple")
        cfg.sleep(0.2)
        cfg.stalls.stop()
        scenario.heal()
        scenario.check_progress()
        scenario.restart(arrival.follower)
        scenario.check_progress("banana")


@OF_FOLLOWERS.scenario("assignment 2D, Snapshots that overtake entries", cases=EACH_HELD_LINE)
def handles_entries_during_a_stall(make_config: Callable[..., Config], line: str) -> None:
    """A follower gets a snapshot, and its threads stall before {line}, while old and new entries arrive."""
    with make_config(3, snapshot=True) as cfg, cfg.scenario as scenario:
        with cfg.snapshot_arrival("entries of an older term", snapshot=2, committed=5, last=5) as arrival:
            with cfg.stalls.holding(arrival.follower, line):
                arrival.deliver_snapshot()
                cfg.sleep(0.05)
            arrival.deliver_late_entries()
        scenario.commit([arrival.leader], "apple")
        cfg.sleep(0.2)
        cfg.stalls.stop()
        scenario.heal()
        scenario.check_progress()
        scenario.restart(arrival.follower)
        scenario.check_progress("banana")
