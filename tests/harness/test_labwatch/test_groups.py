"""Tests of trials with several groups and with clients: their journal, each group's view, and the rules."""

import json
import sys
from dataclasses import dataclass

import pytest

from conftest import REPOSITORY
from labrun.installation.lab_files import ATTACHED
from labrun.installation.labs import DEFAULT_LAB
from labrun.labs.raft.rules import Monitor
from labrun.run.tools import tools_of
from labrun.run.watchers.rule_check import RuleCheck
from labsim import World
from labwatch import Journal
from labwatch import journal as j
from labwatch.groups import GroupView
from labwatch.trial_model import CallModel
from support.fakes.trial import FakeTrial
from support.observed_trial import LAB
from support.paths import BROKEN

pytestmark = pytest.mark.quick

CORRECT, HASTY = REPOSITORY / "raft/raft.py", BROKEN / "half_the_votes_are_enough.py"


def run_two_groups(first, second) -> tuple[Journal, RuleCheck]:
    """Let two groups of three Rafts elect their leaders, and then disconnect each server for a while."""
    world = World("two groups", fresh=[*LAB, BROKEN], subpackages=ATTACHED, limit=60.0)
    journal = Journal(world.now)
    rules = RuleCheck(journal, tools_of(DEFAULT_LAB).rules(), durable=False, virtual=True).follow()

    def test():
        makers = [world.load(f"solution{n}", file).Make for n, file in enumerate((first, second))]
        channel = world.import_module("raft.api").ApplyCh

        def make(peers, me, persister, group=0):
            return makers[group](peers, me, persister, channel())

        trial = world.import_module("labrun.harness.config").Trial({"server": make}, "1", lambda line: None, journal)
        with trial.make_config(3) as cfg:
            groups = [cfg, cfg.add_group(3, 1)]
            cfg.sleep(2)
            for group in groups:
                for server in range(3):
                    group.disconnect(server)
            cfg.sleep(2)

    with world:
        world.run(test)
    return journal, rules


@pytest.fixture(autouse=True)
def importable(monkeypatch):
    monkeypatch.setattr(sys, "path", [str(REPOSITORY), *sys.path])


def test_two_correct_groups_break_no_rule_although_both_lead_the_same_term():
    journal, rules = run_two_groups(CORRECT, CORRECT)
    assert (rules.broken, rules.unchecked) == ([], [])
    as_one_group = Monitor(durable=False, virtual=True)
    as_one_group.see(journal.events)
    assert "two leaders" in [broken.rule for broken in as_one_group.broken]


@pytest.mark.parametrize(
    ("first", "second", "name", "servers"),
    [
        (HASTY, CORRECT, "in group 0 (servers 0 to 2): ", range(3)),
        (CORRECT, HASTY, "in group 1 (servers 3 to 5): ", range(3, 6)),
    ],
)
def test_only_the_broken_group_breaks_a_rule(first, second, name, servers):
    journal, rules = run_two_groups(first, second)
    assert "two leaders" in [broken.kind for broken in rules.broken]
    events = {event.number: event for event in journal.events}
    for finding in rules.findings:
        assert finding.observation.startswith(name)
        assert all(event == events[event.number] and event.server in servers for event in finding.events)
        assert set(finding.servers) <= set(servers)


@dataclass
class PingArgs:
    Number: int = 0


class TwoGroups(FakeTrial):
    """Servers 0 and 1, a group with servers 2 and 3, and a client."""

    def __init__(self, limit: int | None = None) -> None:
        super().__init__(2, limit=limit)
        self.add_group(2)
        self.connect_ends(-1, range(4))
        self.connect_ends(0, [3])

    def ping(self, sender: int, to: int) -> None:
        self.call(sender, to, PingArgs(), PingArgs(), saves=False)


def test_journal_has_all_calls_and_a_view_only_those_within_its_group():
    trial = TwoGroups()
    for sender, to in (0, 1), (-1, 3), (3, 2), (0, 3):
        trial.ping(sender, to)
    trial.journal.partitioned([2], [3])
    trial.journal.printed(3, "of the second group")
    trial.crash(2)

    def routes(model):
        return [(call.sent.server, call.sent.to, call.began.server) for call in model.calls.values()]

    events = trial.journal.events
    assert routes(CallModel(events)) == [(0, 1, 1), (-1, 3, 3), (3, 2, 2), (0, 3, 3)]
    one, other = (GroupView(servers).of(events) for servers in trial.journal.groups)
    assert routes(CallModel(one)) == [(0, 1, 1)]
    assert routes(CallModel(other)) == [(3, 2, 2)]
    assert sum(isinstance(event, j.OfCall) for event in other) == 6
    assert (CallModel(other).numbers, CallModel(other).live) == (range(2, 4), {3: 1})
    assert (CallModel(one).numbers, CallModel(one).live) == (range(2), {0: 1, 1: 1})
    assert [sum(isinstance(e, j.Partition) for e in view) for view in (one, other)] == [0, 1]
    assert [[e.server for e in view if isinstance(e, j.Printed)] for view in (one, other)] == [[], [3]]


def test_stored_journal_names_its_groups_also_if_it_has_dropped_their_events():
    header = json.loads(next(TwoGroups(limit=1).journal.lines()))
    assert header["groups"] == [
        {"name": "group 0", "first": 0, "servers": 2},
        {"name": "group 1", "first": 2, "servers": 2},
    ]
    assert "groups" not in json.loads(next(FakeTrial().journal.lines()))


def test_busy_client_displaces_no_event_of_the_servers():
    trial = TwoGroups(limit=30)
    trial.ping(0, 1)
    for _ in range(100):
        trial.ping(-1, 0)
    events = trial.journal.events
    assert trial.journal.dropped == 0
    assert [call.sent.server for call in CallModel(events).calls.values()] == [0, *[-1] * 5]
    assert [event.number for event in events] == sorted(event.number for event in events)


@pytest.mark.parametrize("limit", [0, None])
def test_listeners_get_no_calls_of_clients(limit):
    trial, heard = TwoGroups(limit), []
    trial.journal.listen(heard.extend)
    trial.ping(-1, 0)
    trial.ping(1, 0)
    trial.journal.catch_up()
    assert len(heard) == 6
    assert heard[0].server == 1
