"""The last screens of labs 3 and 4, for the skeletons and for planted traps."""

from pathlib import Path

import pytest

from labrun import HOME
from labrun.hunt.execute import Outcome, execute
from labrun.hunt.printing import as_test
from labrun.installation.labs import lab_of_part
from support.paths import copy_sources
from tools.traps.finding import target_for
from tools.traps.measuring import PLANTED


@pytest.fixture
def last_screen(lab, monkeypatch):
    monkeypatch.setenv("COLUMNS", "80")
    monkeypatch.setenv("LINES", "24")

    def run(part, solution, *arguments):
        option = f"{lab_of_part(part).subject.option}={Path(solution).resolve().relative_to(Path.cwd())}"
        output = lab.run_as_given(*arguments, f"-m{part}", option, "--sim", "--seed=1").stdout.str()
        return " ".join(output.partition("lab: first failure")[2].split())

    return run


TRAPS = {
    "snapshot-without-table": ["the snapshot of index", "state.Done had 0 items", "in trim_log"],
    "no-duplicate-table": ["was executed twice", "in execute"],
    "configurations-share-groups": ["changed it later", "in next_config"],
    "deals-all-shards-again": ["Config(Num=2", "Config(Num=3", "Join({3: ", "in rebalance"],
    "controller-without-table": ["recognise a repeated operation", "in execute"],
    "old-owner-from-new-configuration": ["from group 100 to group 101; both fetched it"],
    "takes-newest-configuration": ["but never number 2", "in poll_configs"],
    "snapshot-without-outgoing-shards": ["restarted with the snapshot", "state.Outgoing had 0 items"],
    "installs-shard-twice": ["removed the value", "in install"],
    "table-lists-refused-operation": ["stored nothing for that entry", "in serve"],
    "owner-checked-only-in-handler": ["but configuration 2 moves shard 7", "in the step that applies"],
}


@pytest.mark.release
@pytest.mark.parametrize("name", TRAPS)
def test_screen_leads_to_a_planted_trap(lab, last_screen, name):
    planted = PLANTED[name]
    solution = [*planted.designs.values()][-1](lab.pytester.mkdir("mine"))
    finder = planted.found_by.split()[0]
    selection = f"-k{finder}"
    if not finder.startswith("Test"):
        target = target_for(planted.part, solution)
        cases = target.cases_of(target.plan.written[finder])
        scenario = next((case for case in cases[:-1] if execute(target, case, 1).kind), cases[-1])
        selection = "test_scenario.py"
        lab.solution(as_test(target, Outcome(scenario, 1)), selection)
    screen = last_screen(planted.part, solution, selection)
    assert all(text in screen for text in TRAPS[name]), screen


HANDLER = '"""RPC handler: fill in the reply."""'


@pytest.mark.slow
@pytest.mark.parametrize(
    ("part", "test", "handler", "advice"),
    [
        ("3A", "TestOnePartition3A", HANDLER, "the clerk has no Call yet"),
        ("4A", "TestBasic", HANDLER, "Query got 3 requests, but it has no code yet"),
        ("4A", "TestBasic", "reply.WrongLeader = False", "no line calls Start yet"),
        ("4A", "TestBasic", "reply.WrongLeader = not self.rf.Start(Op())[2]", "no line reads a command from applyCh"),
        ("4B", "TestStaticShards", HANDLER, "write this handler next"),
    ],
)
def test_skeleton_learns_what_to_write_next(last_screen, part, test, handler, advice):
    server = Path(copy_sources(HOME / lab_of_part(part).package / "skeleton", "mine"), "server.py")
    server.write_text(server.read_text().replace(HANDLER, handler))
    assert advice in last_screen(part, "mine", f"-k{test}")
