"""Tests of the end of a flood in a scenario."""

from types import SimpleNamespace

import pytest

from labrun.hunt.execute import Target, execute
from labrun.run.floods import MAX_REPETITIONS, PERIOD, FloodWatch
from support.changes import PLAIN, changed
from support.paths import BROKEN
from support.raft_hunts import walk
from support.solutions import solutions

pytestmark = pytest.mark.quick

FLOODING_RAFT = BROKEN / "sends_without_pause.py"
CONTROLLER, GROUP, OTHER_GROUP = range(3), range(3, 6), range(6, 9)


class Cluster:
    """A Config, its stalls and its clock, as far as a FloodWatch uses them."""

    def __init__(self):
        self.failures = []
        self.now = 0.0
        self.thread = 1
        self._groups = [SimpleNamespace(numbers=numbers) for numbers in (CONTROLLER, GROUP, OTHER_GROUP)]
        self.is_stalling = False
        self.delays = SimpleNamespace(delays_a_service=False)
        self._trial = SimpleNamespace(failure=None, fail_later=self.failures.append)
        self._watch = FloodWatch(self, self, lambda: self.now, lambda: self.thread)

    def checkFinished(self):
        return False

    def fail(self, message, facts, **details):
        raise AssertionError(message)

    def exchange(self, times, *, args=b"request", reply=b"reply", sender=0, receiver=1, gap=0.001):
        for _ in range(times):
            self.now += gap
            self._watch.see_reply(SimpleNamespace(method="Raft.AppendEntries", args=args), reply, sender, receiver)


def test_flood_fails_at_its_limit():
    cluster = Cluster()
    cluster.exchange(MAX_REPETITIONS - 1)
    assert not cluster.failures
    cluster.exchange(1)
    assert list(map(str, cluster.failures)) == ["server 0 repeats the same AppendEntries without a pause"]


@pytest.mark.parametrize("difference", [{"args": b"other"}, {"reply": b"other"}, {"receiver": 2}])
def test_different_exchanges_count_apart(difference):
    cluster = Cluster()
    cluster.exchange(MAX_REPETITIONS - 1)
    cluster.exchange(MAX_REPETITIONS - 1, **difference)
    assert not cluster.failures


@pytest.mark.parametrize("route", [{}, {"sender": GROUP[0], "receiver": OTHER_GROUP[0]}], ids=["peer", "other group"])
def test_threads_that_pause_are_not_called_one_loop(route):
    cluster = Cluster()
    for number in range(3100):
        cluster.thread = number % 50
        cluster.exchange(1, **route)
    assert str(cluster.failures[0]).startswith("50 threads of server")


def test_frequent_heartbeats_are_no_flood():
    cluster = Cluster()
    cluster.exchange(10 * MAX_REPETITIONS, gap=1.1 * PERIOD / MAX_REPETITIONS)
    assert not cluster.failures


@pytest.mark.parametrize("called", [CONTROLLER, OTHER_GROUP])
def test_flood_between_groups_must_last_longer_than_an_election(called):
    cluster, route = Cluster(), {"sender": GROUP[0], "receiver": called[0]}
    cluster.exchange(2900, **route)
    cluster.now += 0.2
    cluster.exchange(2900, **route)
    assert not cluster.failures
    cluster.exchange(200, **route)
    assert cluster.failures


def test_retries_between_groups_may_come_every_10_ms():
    cluster = Cluster()
    cluster.exchange(1000, sender=GROUP[0], receiver=OTHER_GROUP[0], gap=0.01)
    assert not cluster.failures


@pytest.mark.parametrize(("called", "is_flood"), [(CONTROLLER, True), (OTHER_GROUP, False)])
def test_new_numbers_hide_no_flood_of_queries(called, is_flood):
    cluster = Cluster()
    for number in range(3100):
        cluster.exchange(1, args=b"%d" % number, sender=GROUP[0], receiver=called[0])
    assert bool(cluster.failures) == is_flood


def test_queries_of_several_threads_count_apart():
    cluster = Cluster()
    for number in range(2000):
        cluster.thread = number % 5
        cluster.exchange(1, sender=GROUP[0], receiver=CONTROLLER[0], gap=0.002)
    assert not cluster.failures


def test_repetitions_count_only_after_a_stall_and_a_delay_of_a_service():
    cluster = Cluster()
    cluster.is_stalling = True
    cluster.exchange(MAX_REPETITIONS)
    cluster.is_stalling = False
    cluster.delays.delays_a_service = True
    cluster.exchange(MAX_REPETITIONS)
    assert not cluster.failures
    cluster.delays.delays_a_service = False
    cluster.exchange(MAX_REPETITIONS)
    assert cluster.failures


@pytest.mark.ci
def test_hunt_ends_a_flood():
    outcome = execute(Target(solutions(FLOODING_RAFT), "2A"), walk("sleep(5)"), 1)
    assert "repeats the same AppendEntries without a pause" in outcome.message
    assert outcome.kind[0] == "duty"


@pytest.mark.ci
def test_leader_may_repeat_a_call_whose_reply_is_lost(lab):
    call = 'if not self.peers[peer].Call("Raft.AppendEntries", args, reply):\n            return'
    loop = """while not self.peers[peer].Call("Raft.AppendEntries", args, reply):
            if self.GetState() != (args.Term, True) or self.dead:
                return"""
    raft = lab.solution(changed(PLAIN, {call: loop}), "myraft.py")
    result = lab.run_as_given("-k", "times_out_despite_an_old_leader", f"--raft={raft}", "--seed=1")  # it drops replies
    result.assert_outcomes(passed=1)


@pytest.mark.release
@pytest.mark.parametrize(
    ("scenario", "cause"),
    [
        ("refuses_a_longer_but_older_log", "server ? refused * requests in a row*"),
        ("backs_up_for_a_follower_that_is_behind", "*had refused before: after a refusal, decrement nextIndex*"),
    ],
)
def test_flood_of_refusals_is_not_blamed_on_the_elections_of_its_scenario(lab, scenario, cause):
    backs_up = "self.nextIndex[peer] = max(self.matchIndex[peer] + 1, min(reply.Next, args.PrevLogIndex))"
    repeats = "threading.Thread(target=self.sendEntries, args=(peer, args), daemon=True).start()"
    raft = lab.solution(changed(PLAIN, {backs_up: repeats}), "myraft.py")
    result = lab.run_as_given("-k", scenario, f"--raft={raft}", "--seed=1")
    result.stdout.fnmatch_lines(["*first failure*", "*without a pause*", cause])


@pytest.mark.ci
def test_hunt_names_a_flood_at_once_and_its_saved_scenario_fails_too(lab):
    result = lab.run_as_given("-m2A", f"--raft={FLOODING_RAFT}", "--hunt=1x", "--seed=1", "-x")
    result.stdout.fnmatch_lines(
        ["  found a failure: server ? repeats the same AppendEntries without a pause", "*1 failed*"]
    )
    first, last = result.outlines.index("import pytest"), len(result.outlines)
    last = next(n for n in range(first, last) if result.outlines[n].startswith("---"))
    lab.solution("\n".join(result.outlines[first:last]), "test_scenario.py")
    again = lab.run_as_given("test_scenario.py", f"--raft={FLOODING_RAFT}")
    again.stdout.fnmatch_lines(["*first failure*", "server ? repeats the same AppendEntries without a pause*"])
