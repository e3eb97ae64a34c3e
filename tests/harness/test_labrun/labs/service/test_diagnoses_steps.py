"""Tests that a cause in lab 3 asks about a step only if the trial does not show that step."""

import functools

import pytest

from labrun.labs.kv.description import LAB
from support.changes import write_service
from support.diagnosis import Diagnosed, diagnose
from support.seeds import first_run

pytestmark = pytest.mark.filterwarnings("ignore")

TESTS = """
def depose(scenario):
    deposed, *others = scenario.wait_for_leader(scenario.one_group())
    first, second = scenario.new_client(), scenario.new_client(avoiding=deposed)
    first.Put("a", "apple")
    scenario.separate([deposed], others)
    return deposed, first, second

def TestDeposedGet(make_config):
    with make_config(3) as cfg, cfg.scenario as scenario:
        deposed, first, second = depose(scenario)
        for _ in range(10):
            second.Get("a")
        second.Put("a", "apple pie")  # its command also contains the first value
        scenario.aim_at(deposed, first.Get, "a")
        scenario.deliver(scenario.numbers_of(first))
        scenario.finish_and_check("a")

def TestDeposedAppend(make_config):
    with make_config(3) as cfg, cfg.scenario as scenario:
        deposed, first, second = depose(scenario)
        scenario.aim_at(deposed, first.Append, "a", "(1)")
        second.Append("a", "(1)")
        scenario.deliver(scenario.numbers_of(first))
        scenario.finish_and_check("a")

def TestRestart(make_config):
    with make_config(3, maxraftstate=1000) as cfg, cfg.scenario as scenario:
        client = scenario.new_client()
        client.Get("other")
        for letter in "abcdefghij":
            client.Append("tree", letter * 200)
        client.Get("tree")
        scenario.restart(0, 1, 2)
        scenario.finish_and_check("tree")

def TestPut(make_config):
    with make_config(3) as cfg, cfg.scenario as scenario:
        scenario.wait_for_leader(scenario.one_group())
        cfg.sleep(0.2)
        for _ in range(3):
            scenario.new_client().Put("a", "apple")
"""


@pytest.fixture
def explain(tmp_path):
    """Return a function that explains the failure of the reference service with some edits."""

    def explain(test: str, edits: dict[str, str], *, recorded: bool = True) -> Diagnosed:
        file = tmp_path / "test_own.py"
        file.write_text(TESTS)
        service = write_service(tmp_path, "kvraft", edits)
        run = functools.partial(diagnose, service, test, if_passed=False, recorded=recorded, defined_in=(LAB, file))
        return first_run(run, lambda trial: trial.message)

    return explain


# --- entries ---

START = "        _, term, leads = self.rf.Start(op)\n"
GET = 'self.commit(Op("Get", args.Key, "", args.Client, args.Number))'
EXECUTE = "                self.execute(msg.Command)\n"
WAITS_FOR_THE_INDEX = {
    START: START.replace("_,", "index,"),
    "self.me = me": "self.index = 0",
    "{self.me} ": "",
    "self.done.get(op.Client, 0) >= op.Number, POLL": "self.index >= index, PATIENCE",
    EXECUTE: f"""{EXECUTE}\
                with self.applied:
                    self.index = msg.CommandIndex
                    self.applied.notify_all()
                self.dead.wait(0.005)
""",
}
ANONYMOUS_GET = {**WAITS_FOR_THE_INDEX, GET: "self.commit(Op())"}


def test_command_without_the_words_of_its_get_is_found_by_its_handler(explain):
    (cause,) = explain("TestDeposedGet", ANONYMOUS_GET).causes
    assert "had taken index 2, which Start had returned; that command was client 1's Get('a')" in cause


def test_unknown_command_is_not_called_missing_without_a_recording(explain):
    (cause,) = explain("TestDeposedGet", ANONYMOUS_GET, recorded=False).causes
    assert "did not" not in cause


@pytest.mark.parametrize("recorded", [True, False])
def test_get_without_a_command_did_not_pass_through_the_log(explain, recorded):
    (cause,) = explain("TestDeposedGet", {GET: "self.rf.GetState()[1]"}, recorded=recorded).causes
    assert "did not pass through the log" in cause


@pytest.mark.parametrize("recorded", [True, False])
def test_equal_writes_of_two_clerks_are_told_apart(explain, recorded):
    (cause,) = explain("TestDeposedAppend", WAITS_FOR_THE_INDEX, recorded=recorded).causes
    assert cause.startswith("client 0's Append")
    assert "that command was client 1's Append('a', '(1)')" in cause


# --- snapshots ---

RESTORE = "        self.restore(persister.ReadSnapshot())\n"
ENCODES_TOO_EARLY = {"self.snapshot())": "earlier)", EXECUTE: f"                earlier = self.snapshot()\n{EXECUTE}"}


@pytest.mark.parametrize(
    ("edits", "question"),
    [
        (ENCODES_TOO_EARLY, "exactly the entries up to the index"),
        ({RESTORE: ""}, "it did not call ReadSnapshot"),
        ({RESTORE: f"{RESTORE}        self.data = {{}}\n"}, "why does a later line change it"),
    ],
)
def test_loss_in_a_snapshot_asks_about_the_step_that_failed(explain, edits, question):
    (cause,) = explain("TestRestart", edits).causes
    assert question in cause


# --- changes outside the log ---


def in_get(statement: str) -> dict[str, str]:
    return {"reply.Value = self": f"{statement}; reply.Value = self"}


@pytest.mark.parametrize(
    "statement", ["self.done[args.Client] += 0.5", "self.data['other'] = ''; self.data.pop('other')"]
)
def test_harmless_change_outside_the_log_follows_the_cause(explain, statement):
    failure = explain("TestRestart", {RESTORE: "", **in_get(statement)})
    assert failure.kinds == ("write lost in a snapshot", "change outside the log")
    assert failure.causes[1].startswith("remark: ")


@pytest.mark.parametrize("statement", ["self.done[args.Client] += 1", "self.data['tree'] = 'elm'"])
def test_harmful_change_outside_the_log_is_a_cause(explain, statement):
    failure = explain("TestRestart", in_get(statement))
    assert failure.causes[failure.kinds.index("change outside the log")].startswith("at ")


# --- a handler that waits ---


@pytest.mark.parametrize(
    ("statement", "question"),
    [
        ("if self.rf.GetState()[1]: self.turn.acquire()", "although that server led: what does the handler wait for"),
        ("if not self.rf.GetState()[1]: self.dead.wait()", "does a follower refuse at once?"),
    ],
)
def test_only_a_follower_is_asked_to_refuse(explain, statement, question):
    edits = {START: f"        {statement}\n{START}", RESTORE: f"{RESTORE}        self.turn = threading.Lock()\n"}
    (cause,) = explain("TestPut", edits).causes
    assert question in cause
