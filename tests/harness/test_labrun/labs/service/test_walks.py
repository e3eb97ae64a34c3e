"""Tests of walks: what they find, on which Raft they run, and how a student sees them."""

import json
import shlex
from collections import defaultdict
from pathlib import Path
from random import Random

import pytest

from labrun import HOME
from labrun.hunt.activity import Activity
from labrun.hunt.amount import Amount
from labrun.hunt.execute import Outcome, Target, execute
from labrun.hunt.printing import as_test
from labrun.hunt.scenario import Scenario
from labrun.hunt.search import Hunt
from labrun.hunt.shrink import smaller
from labrun.labs.service.stand_in.probe import FoundExtras
from labrun.run.hiding import no_output
from labrun.solution import pinned_files
from labwatch import journal as j
from support.changes import PLAIN, changed, write_patched
from support.paths import SOLUTIONS, STYLES
from support.virtual_trials import run_or_raise
from test_labrun.labs.service.written_walks import PLAIN_SERVICE, edited, reason_for_own_raft, run_walk, walk_of
from tools.traps import finding
from tools.traps.finding import target_for

UNUSUAL = SOLUTIONS / "unusual_services"
NOT_LINEARIZABLE = "history is not linearizable"
APPEND = 'cfg.walk.begin(0, "Append", "a", "x")', "cfg.walk.settle()"

ANSWERS_BEFORE_THE_COMMIT = {
    "return self.cond.wait_for(": 'return op.kind != "Get" or self.cond.wait_for(',
}
FORGETS_SILENT_CLERKS = {
    "import threading\n": "import threading\nimport time\n",
    "self.last_seq = {}\n": "self.last_seq = {}\n        self.last_op = time.monotonic()\n",
    "op = msg.Command\n": """op = msg.Command
                    if time.monotonic() > self.last_op + 50:
                        self.last_seq.clear()
                    self.last_op = time.monotonic()
""",
}


# --- the echo ---


def test_echo_after_a_silence_finds_a_table_that_expires(tmp_path):
    forgetful = edited("3A", tmp_path / "kv", FORGETS_SILENT_CLERKS)
    after_silence = *APPEND, "cfg.walk.keep_silent(60)", "cfg.walk.echo()"
    assert run_walk(forgetful, *after_silence).message == NOT_LINEARIZABLE
    assert run_walk(forgetful, *APPEND, "cfg.walk.echo()").message == ""
    assert run_walk(target_for("3A", PLAIN_SERVICE), *after_silence).message == ""


@pytest.mark.parametrize(
    ("reply", "message"),
    [
        ("reply.Err = OK", NOT_LINEARIZABLE),
        ("reply.Err, reply.Value = OK, 'y'", NOT_LINEARIZABLE),
        ("reply.Err, reply.Value = OK, 'x'", ""),
        ("reply.Err, reply.Value = ErrWrongLeader, 'y'", ""),
    ],
)
def test_repeated_get_counts_only_if_the_clerk_would_accept_its_reply(reply, message, tmp_path):
    repeats = f"reply):\n        if args.seq <= self.last_seq.get(args.client_id, 0):\n            {reply}\n            return\n"
    target = edited("3A", tmp_path / "kv", {"def Get(self, args, reply):\n": f"def Get(self, args, {repeats}"})
    lines = *APPEND, 'cfg.walk.begin(0, "Get", "a")', "cfg.walk.echo()"
    assert run_walk(target, *lines).message == message


@pytest.mark.parametrize("seed", range(4))
def test_second_echo_judges_gets_too(seed, tmp_path):
    """The server keeps the results of Gets, but not in its snapshot."""
    keeps_results = {
        "        self.data = {}\n": "        self.data = {}\n        self.results = {}\n",
        """self.data.get(args.Key, "")\n""": """self.results.get(args.client_id, "")\n""",
        """                        self.last_seq[op""": """                        self.results[op.client_id] = self.data.get(op.key, "")\n                        self.last_seq[op""",
    }
    target = edited("3B", tmp_path / "kv", keeps_results)
    target.solutions.probed["3B"] = FoundExtras()
    lines = *APPEND, 'cfg.walk.begin(0, "Get", "a")', "cfg.walk.echo()", "cfg.sleep(0.1)", "cfg.walk.restart(0, 1, 2)"
    outcome = run_walk(target, *lines, "cfg.sleep(0.1)", "cfg.walk.echo()", maxraftstate=1, seed=seed)
    assert outcome.message == NOT_LINEARIZABLE


# --- commands, saves and sizes ---

CHANGES_COMMANDS = {'self.data[op.key] = self.data.get(op.key, "")': 'self.data[op.key] = op.value = self.data.get(op.key, "")'}  # fmt: skip


@pytest.mark.parametrize(
    ("before", "after"),
    [
        ("cfg.walk.cut_off((cfg.walk.leader(0) + 1) % 3)", "cfg.walk.read_at_each_leader()"),
        ("cfg.sleep(0)", "cfg.walk.restart(0, 1, 2)"),
    ],
    ids=["sent later", "saved"],
)
def test_changed_command_has_its_effect_on_the_stand_in(before, after, tmp_path):
    target = edited("3A", tmp_path / "kv", CHANGES_COMMANDS)
    appends = (APPEND[0], "cfg.sleep(0.2)") * 2
    assert run_walk(target, *appends).message == ""
    outcome = run_walk(target, before, *appends, after)
    assert (outcome.message, reason_for_own_raft(outcome)) == (NOT_LINEARIZABLE, "")


def test_server_restarts_inside_a_save():
    lines = "cfg.sleep(0.2)", APPEND[0], "cfg.walk.restart_in_save(0, 1, 2)"
    result = run_or_raise(target_for("3B", PLAIN_SERVICE).settings_for(walk_of(*lines), 1, is_hidden=True))
    assert any("crashes inside a Save" in line for line in result.trial.events)


@pytest.mark.parametrize(("factor", "message"), [(1, ""), (20, "logs were not trimmed")])
def test_sizes_are_checked_only_where_a_leader_can_commit(factor, message, tmp_path):
    target = edited("3B", tmp_path / "kv", {">= self.maxraftstate": f">= {factor} * self.maxraftstate"})
    long_put = 'cfg.walk.begin(0, "Put", "a", "x" * 9000)', "cfg.sleep(0.05)"
    no_retry = "cfg.delays.drop_requests(cfg.walk.clerks, [0, 1, 2])"
    uncommitted = "cfg.walk.pause_commits(0)", *long_put, no_retry, "cfg.walk.restart(0, 1, 2)", "cfg.sleep(0.1)"
    assert run_walk(target, "cfg.sleep(0.1)", *uncommitted, "cfg.walk.check_sizes()", maxraftstate=1000).message == ""
    outcome = run_walk(target, *long_put, "cfg.walk.settle()", "cfg.walk.check_sizes()", maxraftstate=1000)
    assert outcome.message.partition(" (")[0] == message


# --- a bare majority ---


def test_clerk_must_find_a_bare_majority(tmp_path):
    """The wrong clerk waits for a server that is down, so it passes if all servers return first."""
    leaves_only_after_a_refusal = {
        "reply.Value\n            self.next": "reply.Value\n            reply.Err and self.next"
    }
    wrong = edited("3A", tmp_path / "kv", {}, client=leaves_only_after_a_refusal)
    lines = "cfg.walk.check_majority()", "cfg.walk.crash(cfg.walk.leader(0))", "cfg.walk.check_majority()"
    assert run_walk(target_for("3A", PLAIN_SERVICE), *lines, "1 / (not all(cfg.rafts))").message == ""
    assert run_walk(wrong, *lines).message == "Get('a') has not returned"
    assert run_walk(wrong, *lines[:-1], "cfg.walk.settle()", lines[-1]).message == ""


@pytest.mark.parametrize("kind", ["Put", "Get"])
def test_written_scenario_finds_an_operation_that_stays_at_a_leader_that_is_cut_off(kind, tmp_path):
    waits = {"timeout=0.5": f'timeout=None if (op.kind == "Get") == {kind == "Get"} else 0.5'}
    result = finding.run(edited("3A", tmp_path / "kv", waits), "leaves_a_leader_that_is_cut_off", 1)
    assert result.finding.endswith("has not returned")
    assert result.finding.startswith("Get") == (kind == "Get")


@pytest.mark.parametrize("part", ["3A", "4B"])
def test_some_walks_end_with_a_bare_majority(part):
    walks = target_for(part, HOME / ("kvraft" if part == "3A" else "shardkv")).plan.walks
    endings = set()
    for seed in range(30):
        lines = list(walks.generate(Random(seed), Activity()))
        ending = lines[: lines.index("cfg.walk.read_at_each_leader()")][-4:]
        if ending[-1] == "cfg.walk.check_majority()":
            endings |= {line.partition("(")[0] for line in ending}
    assert {"cfg.walk.cut_off", "cfg.walk.crash"} <= endings


# --- the sweep of stalls ---

SWEEP = "stays_linearizable_with_stalls"
READS_IN_TWO_STEPS = {
    """            reply.Value = self.data.get(args.Key, "")
""": """            value = self.data.get(args.Key, "")
        with self.mu:
            reply.Value = value if value == self.data.get(args.Key, "") else ""
"""
}


def sweep(target: Target) -> Hunt:
    hunt = Hunt(target, 1, Amount(scenarios=1))
    with no_output():
        hunt.try_written(target.plan.written[SWEEP], lambda: True)
    return hunt


def test_sweep_stalls_each_line_of_the_service_and_finds_the_wrong_one(tmp_path):
    hunt = sweep(edited("3A", tmp_path / "kv", READS_IN_TWO_STEPS))
    failed = [situation for situation, tries in hunt.written.items() if tries.has_failed]
    wrong_line = "threads stall before occurrence 2 of `with self.mu:` in KVServer.Get"
    assert wrong_line in [situation.partition(",")[0] for situation in failed]
    assert len(failed) <= 2  # the race can also happen by chance, without a stall
    assert len(hunt.written) >= 6


def test_sweep_leaves_out_the_lines_of_the_own_raft(tmp_path):
    target = edited("3A", tmp_path / "kv", {"self.rf.Start(op)": "self.rf.Start(op)\n        self.rf.log"}, raft=PLAIN)  # fmt: skip
    cases = target.cases_of(target.plan.written[SWEEP])
    assert target.solutions.probed["3A"].unserved
    assert {case.arguments[0].partition(".")[0] for case in cases} == {"KVServer", "Clerk"}


def test_printed_case_of_the_sweep_may_have_any_line():
    line = 'if self.call({"a": "\\N"}, """x"""):'
    case, namespace = Scenario(name=SWEEP, arguments=("f", line, 1)), {}
    exec(as_test(target_for("3A", PLAIN_SERVICE), Outcome(case, 1)), namespace)
    assert line in namespace["TestHunt3A"].__doc__


# --- the service's own Raft ---


def election_time(raft: str, tmp_path: Path) -> float:
    """Return the seconds that a walk on a Raft needs to let each server lead."""
    target = edited("3A", tmp_path / "kv", {}, raft=raft)
    lines = [
        f"cfg.walk.elect({server}) or cfg.sleep(0.01) or 1 / (cfg.Leader() == {server})" for server in (0, 1, 2, 0)
    ]
    extras = FoundExtras("the test says so")
    result = run_or_raise(target.settings_for(walk_of(*lines), 1, keep_journal=True, extras=extras, is_hidden=True))
    assert not result.rules.findings
    notes = [e for e in result.journal.events if isinstance(e, j.Noted)]
    first = next(e.time for e in notes if e.text.startswith("elect "))
    return max(e.time for e in notes if e.text.startswith("elect ")) - first


@pytest.mark.parametrize("style", ["conditions", "events", "pool", "ticker", "timers"])
def test_own_raft_elects_a_leader_at_once(style, tmp_path):
    assert election_time((STYLES / f"{style}.py").read_text(), tmp_path) < 0.25


@pytest.mark.parametrize(
    "edits",
    [
        {},
        {"self.role == base.LEADER or time": "self.role != base.LEADER and time"},
        {"            super().broadcast()\n": "            self.heartbeatDue = time.monotonic() + 0.1\n            if self.heardOf[self.me] < time.monotonic() - 0.05:\n                super().broadcast()\n"},
    ],
    ids=["all servers", "only followers", "after a late first heartbeat"],
)  # fmt: skip
def test_clocks_do_not_jump_if_voters_protect_their_leader(edits, tmp_path):
    assert election_time(changed((SOLUTIONS / "right/leases.py").read_text(), edits), tmp_path) > 0.8


# --- correct services ---


@pytest.mark.slow
@pytest.mark.parametrize(
    ("part", "service"),
    [
        ("3A", SOLUTIONS / "service_styles/one_condition.py"),  # its clerk's threads may stall with a reply
        ("3B", UNUSUAL / "clerk_checked_reads.diff"),
        ("3B", UNUSUAL / "check_quorum.diff"),
        ("4A", UNUSUAL / "parked_broadcast"),
        ("4B", UNUSUAL / "expiring_results.diff"),
        ("4B", UNUSUAL / "hidden_noop.diff"),
        ("4A", SOLUTIONS / "plain_shards/shardctrler"),
        ("4B", SOLUTIONS / "plain_shards/shardkv"),
    ],
    ids=lambda value: getattr(value, "stem", value),
)
def test_correct_service_passes_walks_and_the_sweep_of_stalls(part, service, tmp_path):
    if service.suffix == ".diff":
        service = write_patched(service, tmp_path / service.stem)
    target = target_for(part, service)
    hunt = Hunt(target, 1, Amount(scenarios=10))
    with no_output():
        for written in target.plan.subjects[-1].scenarios:
            hunt.try_written(written, lambda: True)
        while not hunt.is_over:
            hunt.try_walk()
    assert hunt.written
    assert (hunt.found and hunt.found.first.message, hunt.warnings) == (None, {})


def test_history_that_is_too_hard_to_decide_is_no_failure(monkeypatch):
    file = HOME / "labrun/labs/service/harness/walk.py"
    impatient = changed(file.read_text(), {"MAX_SEARCH = 300_000": "MAX_SEARCH = 1"})
    monkeypatch.setitem(pinned_files.PINNED, str(file), impatient.encode())
    result = run_or_raise(target_for("3A", PLAIN_SERVICE).settings_for(walk_of(*APPEND, *APPEND), 1, is_hidden=True))
    assert result.trial.judgement.verdict == "unknown"


# --- hunts ---


def test_inspection_records_some_written_scenarios_but_no_stalls_and_no_walks(monkeypatch):
    depths = defaultdict(set)

    def note_depth(target, scenario, seed, depth="verdict"):
        depths["stalls" if scenario.name == SWEEP else "written" if scenario.name else "walk"].add(depth)
        return Outcome(scenario, seed)

    monkeypatch.setattr("labrun.hunt.search.execute", note_depth)
    Hunt(target_for("3A", PLAIN_SERVICE), 1, Amount(scenarios=3), inspect=lambda outcome: None).run()
    assert depths == {"written": {"steps", "verdict"}, "stalls": {"verdict"}, "walk": {"verdict"}}


@pytest.mark.release
def test_each_smaller_walk_can_run():
    target = target_for("3B", PLAIN_SERVICE)
    walk = execute(target, target.walk(1), 1).scenario
    for lines in Random(1).sample(list(smaller(walk.lines, target.plan.walks)), 8):
        assert execute(target, Scenario(lines), 1).kind is None


def test_failing_walk_is_shrunk_printed_stored_and_explained(lab):
    edited("3A", lab.pytester.path / "mykv", ANSWERS_BEFORE_THE_COMMIT, raft=PLAIN)
    hunt = "-m3A", "-kTestHunt3A", "--service=mykv", "--hunt=30x"
    output = lab.run_as_given(*hunt, "--seed=1", "--report=out").stdout.str()
    (record,) = json.loads(Path("out/results.json").read_text())["trials"]
    assert "controls_raft=True" in record["story"]
    assert len(record["story"].splitlines()) < 20
    screen = output.partition("first failure")[2]
    assert "server.py:56 in submit" in screen
    assert "raft.py" not in screen
    assert "ran on a stand-in; for your Raft, remove controls_raft=True from the test" in screen

    assert "in the walk that failed in an earlier hunt" in lab.run_as_given(*hunt).stdout.str()
    assert NOT_LINEARIZABLE in lab.run_as_given(*shlex.split(record["repeat"])[1:]).stdout.str()
    lab.solution(record["story"], "test_scenario.py")
    lab.solution(changed(record["story"], {", controls_raft=True": ""}), "test_on_own_raft.py")
    on_own_raft = lab.run_as_given("test_on_own_raft.py", "--service=mykv").stdout.str()
    assert "stand-in" not in on_own_raft
    assert "Error" not in on_own_raft
    lab.run_as_given("test_scenario.py", f"--service={PLAIN_SERVICE}").assert_outcomes(passed=1)


@pytest.mark.release
def test_hunt_says_in_one_line_that_it_needs_the_own_raft(lab):
    edited("3A", lab.pytester.path / "mykv", {"self.rf.Start(op)": "self.rf.Start(op)\n        self.rf.commitIndex"}, raft=PLAIN)  # fmt: skip
    result = lab.run_as_given("-m3A", "-kTestHunt3A", "--service=mykv", "--hunt=3x", "--seed=1")
    result.assert_outcomes(passed=1)
    result.stdout.fnmatch_lines(["*walks run on your own Raft, * because the service uses `rf.commitIndex`"])


def printed(*lines: str) -> str:
    return as_test(target_for("3A", PLAIN_SERVICE), Outcome(walk_of(), 1, lines=lines))


@pytest.mark.parametrize("way", [[], ["--sim", "--isolate"], ["--race"]], ids=["real", "isolated", "race"])
def test_walk_of_a_student_runs_in_each_way(way, lab):
    lines = *APPEND, "cfg.walk.cut_off(cfg.walk.leader(0))", "cfg.walk.check_majority()", "cfg.walk.echo()"
    test = printed("cfg.walk.start(2)", *lines, "cfg.walk.finish()")
    lab.solution(changed(test, {"@pytest.mark.hunt(seed=1)\n": "", "TestHunt3A": "TestMine3A"}), "test_mine.py")
    lab.run_as_given("test_mine.py", f"--service={PLAIN_SERVICE}", *way).assert_outcomes(passed=1)


@pytest.mark.parametrize(
    ("lines", "comment"),
    [
        (["cfg.walk.elect(0)"], []),
        (['cfg.walk.begin(1, "Get", "a")'], ["The first number in begin(...) is a client."]),
        (
            ["cfg.walk.cut_off(cfg.walk.leader(0))", "cfg.walk.reconnect(0)", "cfg.walk.reconnect(0)"],
            ["The 0 in leader(0) and reconnect(0) is the only group, not server 0."],
        ),
    ],
)
def test_printed_walk_explains_the_numbers_that_are_no_servers(lines, comment):
    test = printed(*lines)
    assert [line.removeprefix("    # ") for line in test.splitlines() if "#" in line] == comment


def test_echo_leaves_out_a_get_that_a_stalled_thread_has_sent_after_a_later_operation(lab):
    source = """
import pytest
import kvraft.config

@getattr(pytest.mark, "3A")
@pytest.mark.hunt(seed=77888)
def TestHunt3A(make_config):
    with make_config(3, controls_raft=True) as cfg:
        cfg.walk.start(4)
        cfg.stalls.before("Clerk.ask", 'server.Call("Store.Do", args, reply)', 1.2)
        cfg.walk.begin(3, "Put", "b", "(9)")
        cfg.walk.begin(2, "Get", "a")
        cfg.walk.begin(0, "Put", "a", "(19)")
        cfg.sleep(0.356)
        cfg.walk.begin(1, "Get", "b")
        cfg.sleep(1.109)
        cfg.walk.begin(1, "Append", "a", "(53)")
        cfg.walk.echo()
        cfg.walk.finish()
"""
    service = SOLUTIONS / "service_styles/one_condition.py"
    lab.run_as_given(lab.solution(source, "test_echo.py"), f"--service={service}").assert_outcomes(passed=1)


def test_failure_that_the_run_with_a_journal_does_not_repeat_is_kept(monkeypatch):
    def fail_only_without_a_journal(target, scenario, seed, depth="verdict"):
        if depth == "verdict":
            return Outcome(scenario, seed, kind=("died", "once"), message="only this once", ending="died")
        return Outcome(scenario, seed, ending="passed")

    monkeypatch.setattr("labrun.hunt.search.execute", fail_only_without_a_journal)
    inspected = []
    hunt = Hunt(target_for("3A", PLAIN_SERVICE), 1, Amount(scenarios=1), inspect=inspected.append)
    hunt.try_walk()
    assert hunt.found.first.message == "only this once"
    assert [outcome.symptoms for outcome in inspected] == [["only this once"]]
