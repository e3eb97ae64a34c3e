"""Tests that the stand-in keeps the contract of raft/api.py, whatever a walk does."""

from collections import defaultdict

import pytest
from hypothesis import HealthCheck, Phase, given, settings
from hypothesis import strategies as st

from labrun import HOME
from labrun.labs.service.stand_in.probe import FoundExtras
from labrun.run.trial_run import run_trial
from labrun.solution import pinned_files
from labwatch import journal as j
from support.changes import changed
from test_labrun.labs.service.written_walks import PLAIN_SERVICE, walk_of
from tools.traps.finding import target_for

pytestmark = pytest.mark.quick

STAND_IN = HOME / "labrun/labs/service/harness/stand_in_raft.py"
TARGET = target_for("3B", PLAIN_SERVICE)


def events_of(scenario, seed):
    """Run a walk on the stand-in, and return its events and its failure."""
    result = run_trial(TARGET.settings_for(scenario, seed, keep_journal=True, is_hidden=True, extras=FoundExtras()))
    assert result.uses_stand_in
    return list(j.before_clean_up(result.journal.events)), result.error


def check_terms(events):
    """A server's term never decreases, even in a crash, and no term has two leaders."""
    terms, leaders = defaultdict(int), {}
    for e in events:
        if isinstance(e, j.Said | j.Took) and e.leads:
            assert leaders.setdefault(e.term, e.server) == e.server, "two leaders"
        if isinstance(e, j.Said) and e.leads:  # a term that a crash has interrupted need not be saved
            assert e.term >= terms[e.server], "older term"
            terms[e.server] = e.term


def check_commands(events):
    """All servers get the same command at an index, and Start has returned that index for it."""
    started, applied = defaultdict(set), {}
    for e in events:
        if isinstance(e, j.Took):
            started[e.index].add(repr(e.command))
    for e in events:
        if isinstance(e, j.Applied):
            assert applied.setdefault(e.index, repr(e.command)) == repr(e.command), "two commands"
            assert repr(e.command) in started[e.index], "not started"


def check_order(events):
    """Each instance gets the entries after its saved snapshot one by one, or else a newer snapshot of some service."""
    made = {(e.index, e.size) for e in events if isinstance(e, j.MadeSnapshot)}
    last = {}
    for e in events:
        if isinstance(e, j.Applied):
            previous = last.get((e.server, e.incarnation))
            if previous is None:
                assert e.index == 1 or (e.incarnation > 1 and e.index - 1 in dict(made)), "gap at the start"
            else:
                assert e.index == previous + 1, "gap"
        elif isinstance(e, j.AppliedSnapshot):
            assert e.index > last.get((e.server, e.incarnation), 0), "old snapshot"
            assert (e.index, e.size) in made, "unknown snapshot"
        else:
            continue
        last[e.server, e.incarnation] = e.index


def check_leaders_have_all_entries(events):
    """A leader's Start returns indices behind all that were applied before its election."""
    newest_applied, at_election = 0, {}
    for e in events:
        if isinstance(e, j.Applied):
            newest_applied = max(newest_applied, e.index)
        elif isinstance(e, j.Said) and e.leads:
            at_election.setdefault(e.term, newest_applied)
        elif isinstance(e, j.Took):
            assert e.index > at_election[e.term], "leader lacks an entry"


def check_contract(scenario, seed):
    events, failure = events_of(scenario, seed)
    for check in (check_terms, check_commands, check_order, check_leaders_have_all_entries):
        check(events)
    assert failure is None  # the correct service gets its answers, and its history is linearizable


SERVER = st.sampled_from(["0", "1", "2", "cfg.walk.leader(0)", "cfg.walk.former_leader(0)"])
LINE = st.one_of(
    st.builds("cfg.walk.{}({})".format, st.sampled_from(["elect", "cut_off", "crash", "restart"]), SERVER),
    st.sampled_from(["pause_commits", "pause_replication", "resume", "reconnect", "restart_crashed"]).map(
        "cfg.walk.{}(0)".format
    ),
    SERVER.map("cfg.walk.delay_applying({}, 0.05)".format),
    SERVER.map("cfg.walk.restart_in_save({})".format),
    st.integers(0, 2).map("cfg.walk.hide_commits(0, {})".format),
    st.sampled_from([0, 0.01]).map("cfg.walk.set_commit_time({})".format),
    st.integers(0, 3).map('cfg.walk.begin({}, "Append", "a", "x")'.format),
)
PAUSE = st.sampled_from([0, 0.001, 0.004, 0.03]).map("cfg.sleep({})".format)


@settings(
    max_examples=15,
    derandomize=True,
    database=None,
    deadline=None,
    phases=[Phase.generate],
    suppress_health_check=list(HealthCheck),
)
@given(st.lists(st.tuples(LINE, PAUSE), min_size=30, max_size=80), st.sampled_from([-1, 1, 400]), st.integers(0, 999))
def test_any_steps_keep_the_contract(steps, maxraftstate, seed):
    lines = [line for step in steps for line in step]
    check_contract(walk_of(*lines, clients=4, maxraftstate=maxraftstate), seed)


def generated_walks(count):
    return [(TARGET.walk(seed), seed) for seed in range(count)]


@pytest.mark.release
def test_generated_walks_keep_the_contract():
    for scenario, seed in generated_walks(30):
        check_contract(scenario, seed)


@pytest.mark.ci
@pytest.mark.slow
@pytest.mark.parametrize(
    "mistake",
    [
        {" if peer._recency <= candidate._recency]": "]"},
        {"reverse=True)[self._majority - 1 :]": "reverse=True)"},
        {"            self._save()\n        return matched": "        return matched"},
        {"follower._commit(min(matched, ": "follower._commit(min(follower._last + 1, "},
    ],
    ids=["any log wins", "commits alone", "does not save", "commits too much"],
)  # fmt: skip
def test_checks_notice_a_broken_stand_in(mistake, monkeypatch):
    monkeypatch.setitem(pinned_files.PINNED, str(STAND_IN), changed(STAND_IN.read_text(), mistake).encode())
    with pytest.raises(AssertionError):  # noqa: PT012
        for scenario, seed in generated_walks(60):
            check_contract(scenario, seed)


@pytest.mark.parametrize("pause", ["pause_commits", "pause_replication"])
def test_nothing_is_applied_during_a_pause(pause):
    lines = "cfg.sleep(0.1)", f"cfg.walk.{pause}(0)", 'cfg.walk.begin(0, "Put", "a", "x")', "cfg.sleep(0.4)"
    events, _ = events_of(walk_of(*lines), 1)
    first = {kind: next(e.time for e in events if isinstance(e, kind)) for kind in (j.Took, j.Applied)}
    assert first[j.Took] < 0.2
    assert first[j.Applied] > 0.5
    savers = {e.server for e in events if isinstance(e, j.Saved) and first[j.Took] - 0.001 < e.time < 0.5}
    assert len(savers) == (3 if pause == "pause_commits" else 1)
