"""Tests of the invariants about what a server says, and of all invariants in scenarios with stalls."""

import re

import pytest

from labrun.hunt.execute import execute
from labrun.run.hiding import no_output
from support.raft_hunts import with_scenario
from tools.correct_rafts.generator import named
from tools.correct_rafts.variation import Variation, write_raft
from tools.traps.finding import target_for


def steps_in(target, name, seed=1, may_fail=False):
    """Run a written scenario, and return its wrong steps and warnings as "proved: KIND" or "warning: KIND".

    Without any, the scenario must pass unless it `may_fail`, because a failure hides the steps after it.
    """
    with no_output():
        outcome = execute(target, target.cases_of(target.plan.written[name])[0], seed, depth="steps")
    assert not any("internal error" in symptom for symptom in outcome.symptoms)
    steps = [each.partition(" at myraft")[0] for each in outcome.symptoms if each.startswith(("proved", "warning"))]
    assert steps or may_fail or not outcome.message
    return steps


# --- wrong fields ---

LAST_ENTRY = "self.me, self.last_index(), self.term_at(self.last_index()))"
WRONG_FIELDS = {  # by finding: a written scenario, and the edits
    "proved: wrong last entry": ("commits_again_after_stepping_down", {LAST_ENTRY: "self.me, self.last_index(), term)"}),
    "warning: wrong last entry": ("commits_again_after_stepping_down", {LAST_ENTRY: "self.me, self.last_index(), 0)", "not self.is_up_to_date(args)": "False"}),
    "proved: vote for an older log": ("saves_an_append_in_one_step", {"(args.LastLogTerm, args.LastLogIndex) >= (self.term_at(self.last_index()), self.last_index())": "args.LastLogIndex >= self.last_index()"}),
    "proved: sends another log": ("commits_again_after_stepping_down", {"previous, self.term_at(previous), entries": "previous, self.term_at(previous) and self.term_at(self.last_index()), entries"}),
    "proved: wrong LastIncludedTerm": ("passes_on_an_installed_snapshot", {"self.base, self.term_at(self.base), self.snapshot)": "self.base, self.currentTerm, self.snapshot)"}),
    "proved: acknowledges an entry that it lacks": ("saves_an_entry_that_replaces_another", {" or self.term_at(index) != entry.Term": ""}),
    "proved: Start returns another entry": ("commits_again_after_stepping_down", {"self.currentTerm, True": "self.currentTerm - 1, True"}),
    "proved: saves before restoring": ("waits_for_its_timeout_after_a_restart", {"    rf = Raft(": "    persister.Save(b'', b'')\n    rf = Raft("}),
}  # fmt: skip


@pytest.mark.parametrize("finding", WRONG_FIELDS)
def test_wrong_statement_is_the_first_finding(finding, tmp_path):
    scenario, edits = WRONG_FIELDS[finding]
    target = target_for("2D", write_raft(tmp_path, [Variation("wrong", edits=edits)]))
    assert steps_in(target, scenario)[:1] == [finding]


UNDERSTATEMENTS = {
    "lower LeaderCommit": {"entries, self.commitIndex)": "entries, min(self.commitIndex, self.matchIndex[peer]))"},
    "one entry at a time": {"self.entries_from(previous + 1)": "self.entries_from(previous + 1)[:1]"},
    "LastLogIndex from 0": {
        LAST_ENTRY: "self.me, self.last_index() - 1, self.term_at(self.last_index()))",
        "()), self.last_index())": "()), self.last_index() - 1)",
    },
}


@pytest.mark.parametrize("name", UNDERSTATEMENTS)
def test_safe_understatement_is_correct(name, tmp_path):
    target = target_for("2D", write_raft(tmp_path, [Variation(name, edits=UNDERSTATEMENTS[name])]))
    assert steps_in(target, "commits_again_after_stepping_down") == []


# --- split critical sections ---

APPENDS = "            self.put_entries(self.last_index() + 1, [Entry(self.currentTerm, command)])\n"
RETURNS = "            return self.last_index(), self.currentTerm, True\n"
AGAIN = "        with self.mu:  # again\n"


def reads_late(code: str) -> Variation:
    return Variation("reads-late", first={"send_entries": f"with self.mu:  # again\n    {code}"})


SPLIT = {
    "creates an entry without leading": Variation("appends-late", edits={APPENDS: AGAIN + APPENDS}),
    "Start returns another entry": Variation("returns-late", edits={RETURNS: AGAIN + RETURNS}),
    "wrong LeaderCommit": reads_late("args.LeaderCommit = self.commitIndex"),
    "sends another log": reads_late(
        "if args.PrevLogIndex >= self.base: args.Entries = self.entries_from(args.PrevLogIndex + 1)"
    ),
    "obeys an older term": Variation(
        "takes-entries-late",
        methods="""
            def AppendEntries(self, args, reply):
                with self.mu:
                    if not self.accepts_leader(args, reply):
                        return
                with self.mu:  # again
                    self.take_entries(args, reply)
        """,
    ),
    "vote changes": Variation(
        "steps-down-late",
        methods="""
            def still_leads(self, peer, args, reply):
                if reply.Term > self.currentTerm:
                    self.spawn(self.step_down, reply.Term)
                    return False
                return self.role == LEADER and self.currentTerm == args.Term

            def step_down(self, term):
                with self.mu:  # again
                    if term >= self.currentTerm:
                        self.currentTerm, self.votedFor, self.role = term, NOBODY, FOLLOWER
                        self.reset_timer()
                        self.persist()
        """,
    ),
    "older state saved": Variation(
        "saves-late",
        methods="""
            def Snapshot(self, index, snapshot):
                with self.mu:
                    if index <= self.base:
                        return
                    self.reset_log(index, self.term_at(index), self.entries_from(index + 1))
                    self.snapshot = snapshot
                    state = self.encode((self.currentTerm, self.votedFor, index, self.term_at(index), self.log[1:]))
                self.persister.Save(state, snapshot)  # again
        """,
    ),
}
"""In each Raft, the comment `again` marks the line before which another thread can get in between."""


def with_stalls(raft, pattern):
    """Return a target whose written scenario changes leaders, while threads stall at the lines that match a pattern."""
    stalls = []
    for function, body in re.findall(r"(?m)^    def (\w+)\(.*\n((?:        .*\n)+)", raft.read_text()):
        seen = []
        for line in body.splitlines():
            seen.append(line.partition(" #")[0].strip())
            if re.search(pattern, line):
                stalls.append((f"Raft.{function}", seen[-1], seen.count(seen[-1])))
    assert stalls

    def changing_leaders(make_config):
        with make_config(3, snapshot=True) as cfg:
            for function, code, nth in stalls:
                cfg.stalls.before(function, code, 1.5, nth=nth)
            cfg.random_commands.start(cfg.rng.choice([0.2, 3]))
            for turn in range(12):
                server, neighbour = turn % 3, (turn + 1) % 3
                cfg.delays.drop_requests([server], [neighbour])
                cfg.delays.delay_requests([neighbour], [server], 0.4)
                cfg.sleep(0.7)
                cfg.delays.stop_holding()
                cfg.sleep(0.3)
            cfg.random_commands.stop()
            cfg.stalls.stop()

    return with_scenario(target_for("2D", raft), changing_leaders)


@pytest.mark.release
@pytest.mark.parametrize("kind", SPLIT)
def test_stall_shows_a_split_critical_section(kind, tmp_path):
    target = with_stalls(write_raft(tmp_path, [SPLIT[kind]]), "# again")
    assert any(f"proved: {kind}" in steps_in(target, "changing_leaders", seed, may_fail=True) for seed in range(20))


@pytest.mark.slow
@pytest.mark.parametrize("design", ["pipelining", "prevote-method", "saves-before-assigning"])
@pytest.mark.parametrize("lines", [r"\.Call\(", "with self.mu"])
def test_late_requests_and_reactions_are_correct(design, lines, tmp_path):
    target = with_stalls(write_raft(tmp_path, named([design])), lines)
    assert steps_in(target, "changing_leaders") == []


def test_former_leader_may_send_an_entry_that_it_has_replaced(tmp_path):
    call = '`if not self.peers[peer].Call("Raft.AppendEntries", args, reply):` in Raft.send_entries'
    was_stalled = []

    def late_request(make_config):
        with make_config(3) as cfg:
            cfg.one(1, 3, True)
            leader = cfg.checkOneLeader()
            with cfg.stalls.holding(leader, call):
                index, _, _ = cfg.rafts[leader].Start(2)
                cfg.scenario.wait_for_leader([server for server in range(3) if server != leader])
                assert cfg.one(3, 3, True) == index
            was_stalled.append(cfg.stalls.is_stalling)
            cfg.stalls.stop()
            cfg.sleep(0.5)

    target = with_scenario(target_for("2D", write_raft(tmp_path, [])), late_request)
    assert steps_in(target, "late_request") == []
    assert set(was_stalled) == {True}


def test_former_leader_may_finish_its_count(tmp_path):
    later = Variation(
        "commits in a later critical section",
        edits={
            "self.commit_up_to(replicated)": "threading.Thread(target=self.commit_later, args=(replicated,)).start()"
        },
        methods="""
            def commit_later(self, index):
                time.sleep(2 if index == 2 else 0)
                with self.mu:
                    self.commit_up_to(index)
        """,
    )
    states = []

    def late_count(make_config):
        with make_config(3) as cfg:
            cfg.one(0, 3, True)  # so that the messages confirm the field commitIndex
            leader = cfg.checkOneLeader()
            others = [server for server in range(3) if server != leader]
            index, term, _ = cfg.rafts[leader].Start(1)
            cfg.sleep(0.2)
            cfg.delays.drop_requests([leader], others)
            cfg.sleep(1.7)
            states.append((cfg.GetState(leader)[0] > term, cfg.nCommitted(index)[0]))
            cfg.sleep(0.5)
            states.append((True, cfg.nCommitted(index)[0]))

    target = with_scenario(target_for("2D", write_raft(tmp_path, [later])), late_count)
    assert steps_in(target, "late_count") == []
    assert set(states) == {(True, 0), (True, 1)}, "the leader must commit after its term has ended"


def test_handler_may_trim_its_log_and_append_an_equal_entry(tmp_path):
    postponed = Variation(
        "trims its log with the next entries",
        first={
            "__init__": "self.pending = []",
            "take_entries": "if args.Entries and self.pending:\n    self.trim(*self.pending.pop())",
            "Snapshot": "self.pending = [(index, snapshot)]\nreturn",
        },
        methods="""
            def trim(self, index, snapshot):
                if index > self.base:
                    self.reset_log(index, self.term_at(index), self.entries_from(index + 1))
                    self.snapshot = snapshot
                    self.persist()
        """,
    )
    bases = []

    def equal_commands(make_config):
        with make_config(3, snapshot=True) as cfg:
            for _ in range(25):
                cfg.one(7, 3, True)
            bases.append(max(raft.base for raft in cfg.rafts))

    target = with_scenario(target_for("2D", write_raft(tmp_path, [postponed])), equal_commands)
    assert steps_in(target, "equal_commands") == []
    assert min(bases) > 0


@pytest.mark.release
def test_former_candidate_may_describe_a_later_log(tmp_path):
    target = with_stalls(write_raft(tmp_path, named(["late-vote-requests"])), "with self.mu:  # late")
    assert [step for seed in range(4) for step in steps_in(target, "changing_leaders", seed)] == []


def test_list_that_hands_all_its_entries_to_another_is_not_the_log(tmp_path):
    def one_commit(make_config):
        with make_config(3) as cfg:
            leader = cfg.checkOneLeader()
            cfg.stalls.before("Raft.applier", "self.applyCh.put(message)", 1.5)  # an applied entry would tell, too
            cfg.rafts[leader].Start(1)
            cfg.sleep(0.02)

    target = with_scenario(
        target_for("2D", write_raft(tmp_path, named(["log-in-two-parts", "heartbeat-rpc"]))), one_commit
    )
    assert [step for seed in range(6) for step in steps_in(target, "one_commit", seed)] == []
