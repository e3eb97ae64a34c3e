"""Written scenarios in which a server is away for about 40 s. They are slow, so each part runs only one of them."""

from collections.abc import Callable

from labrun.hunt.written import Subject
lazy from labrun.labs.raft.harness.config import Config

WITHOUT_ENTRIES = Subject("2A", "long outages")
WITH_ENTRIES = Subject("2B", "long outages")
WITH_A_SNAPSHOT = Subject("2D", "long outages")


@WITHOUT_ENTRIES.scenario("assignment 2A, Limits")
def sends_few_heartbeats_in_an_outage(make_config: Callable[..., Config]) -> None:
    """A server is away for 40 s, across a new leader."""
    with make_config(3) as cfg, cfg.scenario as scenario:
        leader, away, successor = scenario.wait_for_leader()
        cfg.delays.drop_requests([leader, successor], [away])
        cfg.delays.drop_requests([away], [leader, successor])
        if not cfg.duties.check_idle_traffic(away, 27):
            return
        scenario.elect(successor)
        cfg.duties.check_idle_traffic(away, 12)
        scenario.heal()
        scenario.check_progress()
        cfg.checkOneLeader()


@WITH_ENTRIES.scenario("assignment 2A, Limits")
def sends_few_entries_in_an_outage(make_config: Callable[..., Config]) -> None:
    """A server is away for 40 s, across new entries and a new leader."""
    with make_config(3) as cfg, cfg.scenario as scenario:
        leader, away, successor = scenario.wait_for_leader()
        cfg.delays.drop_requests([leader, successor], [away])
        cfg.delays.drop_requests([away], [leader, successor])
        scenario.commit([leader, successor], *range(1, 25))
        if not cfg.duties.check_idle_traffic(away, 27):
            return
        scenario.elect(successor)
        cfg.duties.check_idle_traffic(away, 12)
        scenario.heal()
        scenario.check_progress()


@WITH_A_SNAPSHOT.scenario("assignment 2A, Limits")
def sends_few_snapshots_in_an_outage(make_config: Callable[..., Config]) -> None:
    """A server is away for 40 s, across a snapshot and a new leader."""
    with make_config(3, snapshot=True) as cfg, cfg.scenario as scenario:
        leader, away, successor = scenario.wait_for_leader()
        cfg.delays.drop_requests([leader, successor], [away])
        cfg.delays.drop_requests([away], [leader, successor])
        scenario.commit([leader, successor], *range(1, 25))
        scenario.confirm_snapshots(leader, successor)
        if not cfg.duties.check_idle_traffic(away, 21):  # the leader sends its snapshot
            return
        scenario.elect(successor)
        cfg.duties.check_idle_traffic(away, 18)  # the new leader sends heartbeats
        scenario.heal()
        scenario.check_progress()
