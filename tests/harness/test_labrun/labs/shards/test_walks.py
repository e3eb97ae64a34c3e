"""Tests of the walks of lab 4."""

import re

import pytest

from labrun import HOME
from labrun.hunt.execute import Outcome, execute
from labrun.hunt.printing import as_test
from labrun.hunt.scenario import Scenario
from labrun.labs.service.hunt.lines import groups_in
from support.paths import SOLUTIONS
from support.virtual_trials import run_or_raise
from test_labrun.labs.service.written_walks import PLAIN_SHARDS, edited, reason_for_own_raft, run_walk, walk_of
from tools.traps import services
from tools.traps.finding import target_for

AT_GROUP_0 = 'cfg.walk.move("a", 0)', 'cfg.walk.begin(1, "Append", "a", "x")', "cfg.walk.settle()"
TO_GROUP_1 = 'cfg.walk.move("a", 1)', "cfg.walk.write_each_key()"
SUBMIT = "        applied: queue.Queue = queue.Queue()\n"


@pytest.mark.release
def test_echo_reaches_the_old_owner(tmp_path):
    repeated_get_is_local = {
        "reply: GetReply) -> None:\n": """reply: GetReply) -> None:
        if self.__dict__.setdefault("answered", {}).get(args.ClientId) == args.Seq:
            reply.Err = OK
            reply.Value = self.state.Shards.get(key2shard(args.Key), ShardData()).Values.get(args.Key, "")
            return
        self.answered[args.ClientId] = args.Seq
"""
    }
    lines = *AT_GROUP_0, 'cfg.walk.begin(1, "Get", "a")', "cfg.walk.settle()", *TO_GROUP_1, "cfg.sleep(0.3)"
    target = edited("4B", tmp_path / "kv", repeated_get_is_local)
    assert run_walk(target, *lines).message == ""
    assert run_walk(target, *lines, "cfg.walk.echo()").message == "history is not linearizable"


@pytest.mark.parametrize(("names_group", "reaches_others"), [(False, True), (True, False)])
def test_echo_sends_a_request_that_names_its_group_only_to_that_group(names_group, reaches_others, tmp_path):
    client = {"            names = ": "            args.Gid = gid\n            names = "} if names_group else {}
    common = {f"class {name}:\n": f"class {name}:\n    Gid: int = 0\n" for name in ("GetArgs", "PutAppendArgs")}
    target = edited("4B", tmp_path / "kv", {}, client=client, common=common)
    second_append = 'cfg.walk.begin(1, "Append", "a", "y")', "cfg.walk.settle()"
    calls_to_group_2 = "[call for call in cfg._trial.clerk_calls if call.clerk == 1 and call.server >= 9]"
    check = f"1 / (bool({calls_to_group_2}) == {reaches_others})"
    assert run_walk(target, *AT_GROUP_0, *TO_GROUP_1, *second_append, "cfg.walk.echo()", check).message == ""


@pytest.mark.parametrize("has_new_clerk", [False, True])
def test_server_that_is_cut_off_must_not_block_a_key(has_new_clerk, tmp_path):
    """The skeleton's clerk goes on after ErrWrongGroup, and the plain one does not."""
    refuses_early = {
        SUBMIT: f"""        if op.Key and self.state.Current.Shards[key2shard(op.Key)] != self.gid:
            return ErrWrongGroup, ""
{SUBMIT}"""
    }
    marker = "    def call("
    plain, skeleton = (file.read_text() for file in (PLAIN_SHARDS / "client.py", HOME / "shardkv/skeleton/client.py"))
    client = {plain.partition(marker)[2]: skeleton.partition(marker)[2]} if has_new_clerk else {}
    target = edited("4B", tmp_path / "kv", refuses_early, client=client)
    lines = *AT_GROUP_0, "cfg.walk.cut_off(6)", 'cfg.walk.move("a", 1)', "cfg.walk.check_majority()"
    assert run_walk(target, *lines).message == ("" if has_new_clerk else "Get('a') has not returned")


def test_leader_that_misses_commits_needs_an_empty_command_in_each_term(tmp_path):
    only_once = edited("4B", tmp_path / "kv", {"if term != lastTerm:": "if lastTerm == 0:"})
    lines = (
        *('cfg.walk.move("a", 0)', 'cfg.walk.move("b", 0)', "cfg.walk.write_each_key()"),
        *("cfg.walk.elect(6)", "cfg.sleep(0.3)", "cfg.walk.elect(7)", "cfg.walk.hide_commits(1, 2)"),
        *('cfg.walk.move("a", 1)', "cfg.sleep(0.3)", "cfg.walk.elect(6)", 'cfg.walk.move("a", 2)'),
    )
    assert run_walk(only_once, *lines).message == "Get('a') has not returned"
    assert run_walk(target_for("4B", PLAIN_SHARDS), *lines).message == ""


def test_group_stays_shut_down_and_has_handed_over_its_shards():
    lines = *AT_GROUP_0, "cfg.walk.cut_off(6)", "cfg.walk.shut_down(0)", "cfg.walk.restart(3)", *AT_GROUP_0
    checks = "1 / (not any(cfg.groups[0].rafts))", "1 / (100 not in cfg.mck.Query(-1).Groups)"
    assert run_walk(target_for("4B", PLAIN_SHARDS), *lines, "cfg.walk.shut_down(1)", *checks).message == ""


def test_clerk_must_leave_a_former_owner_that_is_down(tmp_path):
    asks_only_after_a_refusal = {
        "            self.config = self.sm": "            if not names or reply.Err:\n                self.config = self.sm"
    }
    lines = *AT_GROUP_0, 'cfg.walk.move("a", 1)', "cfg.walk.check_without(0)"
    assert run_walk(target_for("4B", PLAIN_SHARDS), *lines).message == ""
    assert run_walk(edited("4B", tmp_path / "kv", {}, client=asks_only_after_a_refusal), *lines).message.endswith(
        "has not returned"
    )


def test_walks_know_the_requests_that_move_shards():
    activity = target_for("4B", PLAIN_SHARDS).activity
    assert activity.kinds_of_messages(between_groups=True) == ["DeleteShard", "FetchShard"]


@pytest.mark.release
def test_slow_service_gets_time_for_its_transfers():
    slow = target_for("4B", SOLUTIONS / "shard_styles/slow_without_challenges.py")
    moves = [f'cfg.walk.move("a", {number % 3})' for number in range(40)]
    assert run_walk(slow, *moves).message == ""


def test_clients_of_a_controller_make_only_valid_changes():
    """The assignment allows no Join of a present group, and no Leave or Move with an absent one."""
    target = target_for("4A", SOLUTIONS / "plain_shards/shardctrler")
    outcome = run_walk(
        target,
        *('cfg.walk.begin(0, "Join", {2: ["a"]})', 'cfg.walk.begin(1, "Leave", [2])', "cfg.walk.settle()"),
        *('cfg.walk.begin(0, "Join", {2: ["b"]})', 'cfg.walk.begin(1, "Move", 0, 3)', "cfg.walk.settle()"),
        *('cfg.walk.begin(1, "Leave", [1, 2])', "cfg.walk.settle()"),
        "1 / ([each.kind for each in cfg._trial.controller_history] == ['Join', 'Join', 'Leave'])",
    )
    assert outcome.message == ""


@pytest.mark.parametrize("part", ["4A", "4B"])
def test_lines_of_a_walk_repeat_it_exactly(part):
    """The lines lack the choice of idle clients, and the operations that were impossible."""
    target = target_for(part, PLAIN_SHARDS if part == "4B" else PLAIN_SHARDS.with_name("shardctrler"))

    def run(scenario):
        result = run_or_raise(target.settings_for(scenario, 5))
        return result.settings.body.executed, [str(line) for line in result.trial.events]

    walk = target.walk(3)
    lines, log = run(walk)
    as_printed = Scenario((walk.lines[0], *lines[:-1]))
    assert run(as_printed) == (lines, log)


def test_comment_of_a_printed_walk_agrees_with_the_trial():
    target = target_for("4B", PLAIN_SHARDS)
    walk = walk_of('cfg.walk.move("b", 2)')
    result = run_or_raise(target.settings_for(walk, 1, keep_journal=True))
    test = as_test(target, Outcome(walk, 1, lines=result.settings.body.executed))
    assert "#   group 2 is gid 102, with servers 9 to 11\n" in test
    assert '"b" in 8' in test
    assert result.journal.groups[range(9, 12)] == "group 102"
    assert any("Move(8, 102)" in line for line in result.trial.events)
    assert max(map(len, test.splitlines())) <= 80


QUERY = "config = self.controller.Query(num)"
HANDLER = "def Do(self, args: Op, reply: Reply):"
WITHOUT_CONTROLLER = *AT_GROUP_0, "cfg.walk.check_without_controller()"


@pytest.mark.parametrize(
    ("edits", "message"),
    [
        ({QUERY: f"with self.mu:\n                    {QUERY}"}, "answers no clerk while it calls the controller"),
        ({}, ""),
        # The assignment allows a handler to ask the controller, and promises no answer without it.
        ({HANDLER: f"{HANDLER}\n        MakeCtrlerClerk(self.ctrlers).Query(-1)"}, ""),
        (
            {
                QUERY: f"with self.clerk_lock:\n                    {QUERY}",
                HANDLER: f"{HANDLER}\n        with self.clerk_lock:\n            self.controller.Query(-1)",
            },
            "",
        ),
    ],
    ids=["lock held", "lock free", "handler asks", "handler shares the clerk's lock"],
)
def test_group_without_its_controller_fails_only_for_a_held_lock(edits, message, tmp_path):
    edits = (
        edits
        | {"import time\n": "import threading\nimport time\n"}
        | {
            "self.controller = ": "self.ctrlers, self.clerk_lock = ctrlers, threading.Lock()\n        self.controller = "
        }
    )
    outcome = run_walk(target_for("4B", services.write("4B", {}, edits, None, tmp_path)), *WITHOUT_CONTROLLER)
    assert re.sub(r"^server \d+ ", "", outcome.message) == message


def test_walks_have_two_to_five_groups_and_a_printed_one_explains_them():
    target = target_for("4B", PLAIN_SHARDS)
    walks = {groups_in(walk.lines[0]): walk for walk in map(target.walk, range(40))}
    assert walks.keys() == {2, 3, 4, 5}
    outcome = execute(target, walks[5], 1)
    assert outcome.message == ""
    assert "group 4 is gid 104, with servers 15 to 17" in as_test(target, outcome)


def test_service_on_the_stand_in_may_call_its_own_group(tmp_path):
    call = 'self.make_end(f"server-{self.gid}-0").Call("ShardKV.Fetch", Transfer(), Reply())'
    edits = {QUERY: f"{call}\n                {QUERY}"}
    outcome = run_walk(target_for("4B", services.write("4B", {}, edits, None, tmp_path)), *WITHOUT_CONTROLLER)
    assert (outcome.message, reason_for_own_raft(outcome)) == ("", "")
