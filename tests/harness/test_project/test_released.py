"""Behaviour, options, commands and columns of the released versions, which every later version keeps.

test_public_names.py checks names and signatures. Do not change an expected value: scripts, policies and solutions of
users depend on it.
"""

from __future__ import annotations

import csv
import json
import subprocess
import sys
import threading
import traceback
from pathlib import Path
from types import SimpleNamespace

import pytest

import kvraft.config
import raft.skeleton
from conftest import QUICK_TEST, REPOSITORY, Lab
from labgrade.__main__ import main
from labrun.record import Record
from labsim import SimulationError, World
from raft.config import Trial, serves_killed_raft
from support.paths import SOLUTIONS
from support.scripted_servers import MAKERS


def test_renamed_modules_can_be_imported_without_the_plugin() -> None:
    program = "from labwatch.columns import columns; import labwatch.paper, labsim.race; labsim.scheduler.Wakeups()"
    subprocess.run([sys.executable, "-c", program], cwd=REPOSITORY, check=True)


def test_trial_lets_its_caller_make_the_network_and_wrap_each_raft() -> None:
    networks = []

    class OwnTrial(Trial):
        def network(self, rng):
            networks.append(super().network(rng))
            return networks[-1]

    trial = OwnTrial(raft.skeleton.Make, "1", print)
    trial.wrap_raft = lambda rf: SimpleNamespace(GetState=lambda: (7, True), Kill=rf.Kill)
    with trial.make_config(1) as cfg:
        assert networks == [cfg.net]
        assert cfg.rafts[0].GetState() == (7, True)


@pytest.mark.parametrize("module", [raft.config, kvraft.config])
def test_subclass_of_config_may_use_the_names_that_later_releases_have_added(module) -> None:
    names = ["duties", "groups", "name", "numbers", "servers", "make_client", "leader_numbers", "wait_for_client"]
    names += ["random_commands", "crashes", "scenario"]
    mine = type("Mine", (module.Config,), dict.fromkeys(names, "mine"))
    with mine(module.Trial.of(MAKERS, "1", print), 3, False, False) as cfg:
        cfg.start1(2)
        cfg.partition([0], [1, 2])
        if module is kvraft.config:
            cfg.makeClient(cfg.All()).Put("k", "v")
        assert {getattr(cfg, name) for name in names} == {"mine"}


def test_course_may_change_the_limits_in_the_public_modules(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(raft.config, "TIME_LIMIT", -1)
    monkeypatch.setattr(kvraft.config, "PATIENCE", -1)
    monkeypatch.setattr(kvraft.config, "SLOW_ENDS", 3)
    trial = kvraft.config.Trial.of(MAKERS, "1", print, virtual=True)
    cfg = trial.make_config(1)
    client = cfg.makeClient([0])
    client.call = kvraft.config.Operation("Get", "k", "", 0, 0.0)
    with pytest.raises(kvraft.config.LabFailure, match="has not returned"):
        client.check_progress()
    with pytest.raises(raft.config.LabFailure, match="took longer"), cfg:
        assert trial.slow_ends == 3


def test_frame_of_a_service_says_whether_its_raft_is_killed() -> None:
    frames, has_frame = [], threading.Event()

    class Message:  # the service reads it in its own thread
        SnapshotValid = False

        @property
        def CommandValid(self):
            frames.extend(frame for frame, _ in traceback.walk_stack(None))
            has_frame.set()
            return False

    def make(peers, me, persister, applyCh):
        threading.Thread(target=applyCh.put, args=(Message(),)).start()
        return raft.skeleton.Make(peers, me, persister, applyCh)

    with Trial(make, "1", print).make_config(1) as cfg:
        has_frame.wait()
        assert not any(map(serves_killed_raft, frames))
        cfg.crash1(0)
        assert {frame.f_code.co_qualname for frame in frames if serves_killed_raft(frame)} == {"Services.applier"}


def test_repeat_command_takes_a_node_id(lab: Lab) -> None:
    test = """
def test_repeat(request):
    from labrun.record import NodeId
    from labrun.settings import get_settings, repeat_command

    node = NodeId.parse("tests/test_2a.py::TestReElection2A[trial2]")
    command = repeat_command(request.config, get_settings(request.config), node)
    assert command.startswith("pytest -m 2A -k TestReElection2A ") and command.endswith(" --sim --seed 7")
"""
    lab.run_quick("--sim", "--seed=5", "-k", "test_repeat", source=QUICK_TEST + test).assert_outcomes(passed=1)


def test_launcher_uses_the_callers_way_to_start_fork_servers(lab: Lab) -> None:
    prelude = """
from labrun.isolated import launcher

def start(module, stdin):
    raise OSError("started in the caller's way")

launcher.use(start)
"""
    run = lab.run_quick("--isolate", "-k", "Other", source=prelude + QUICK_TEST)
    run.stdout.fnmatch_lines(["*started in the caller's way*"])


SELF_DEADLOCK = """import threading
class Server:
    __slots__ = ("mu",)
    def outer(self):
        with self.mu:
            self.inner()
    def inner(self):
        self.mu.acquire()
def main(kind):
    server = Server()
    server.mu = threading.Lock() if kind == "Lock" else threading.Condition(threading.Lock())
    threading.Thread(target=server.outer, name="twice").start()
    threading.Event().wait(1)
    threading.Thread(target=server.outer, name="victim").start()
    threading.Event().wait()
"""


@pytest.mark.parametrize("kind", ["Lock", "Condition"])
def test_error_of_a_world_names_threads_that_wait_for_their_own_lock(tmp_path: Path, kind: str) -> None:
    file = tmp_path / "program.py"
    file.write_text(SELF_DEADLOCK)
    with World(1, fresh=[tmp_path]) as world, pytest.raises(SimulationError) as caught:
        world.run(world.load("program", file).main, kind)
    ((thread, lock, waits, holds),) = caught.value.self_deadlocks
    assert (thread, lock.split()[0]) == ("twice", "mu")
    assert (waits, holds) == ((str(file), 8, "Server.inner"), (str(file), 6, "Server.outer"))
    assert SimulationError().self_deadlocks == ()


def test_world_finds_submodules_in_other_folders(tmp_path: Path) -> None:
    (tmp_path / "more").mkdir()
    (tmp_path / "more" / "part.py").write_text("answer = 42")
    (tmp_path / "whole.py").write_text("from whole.part import answer")
    with World(1, fresh=[tmp_path]) as world:
        assert world.load("whole", tmp_path / "whole.py", search=[tmp_path / "more"]).answer == 42


# -- pytest ------------------------------------------------------------------------------------------------------------

WHOLE_HARNESS = """
import pytest
from raft.config import LabFailure, RaftElectionTimeout, SnapShotInterval

pytestmark = getattr(pytest.mark, "2B")

def TestEverything2B(make_config):
    assert (RaftElectionTimeout, SnapShotInterval) == (1.0, 10)
    with make_config(3, unreliable=False, snapshot=False) as cfg:
        cfg.begin("Test (2B): everything")
        leader = cfg.checkOneLeader()
        assert cfg.GetState(leader) == (cfg.checkTerms(), True)
        index = cfg.one(cfg.randstring(10), 3, retry=True)
        assert cfg.nCommitted(index)[0] == 3
        _, term, _ = cfg.raft(leader).Start("more")
        assert cfg.wait(index + 1, 3, term) == "more"
        assert cfg.rpcCount(leader) <= cfg.rpcTotal() and cfg.bytesTotal() > 0 and cfg.LogSize() > 0
        cfg.print("a line")
        cfg.crash1(leader)
        cfg.start1(leader)
        cfg.connect(leader)
        cfg.setunreliable(True)
        cfg.setlongreordering(True)
        cfg.setunreliable(False)
        cfg.setlongreordering(False)
        cfg.partition([0], [1, 2])
        for server in range(cfg.n):
            cfg.disconnect(server)
        cfg.sleep(2 * RaftElectionTimeout)
        cfg.checkNoLeader()
        cfg.checkTimeout()
        cfg.checkFinished()
        cfg.check()
        assert cfg.seconds() > 2
        assert cfg.maxIndex >= index + 1 and len(cfg.rafts) == 3 and cfg.connected == [False] * 3
        assert 0 <= cfg.rng.random() < 1 and cfg.net.GetTotalCount() > 0
        with pytest.raises(LabFailure):
            cfg.fail("on purpose")
        cfg.end()
"""


def test_lab_test_can_use_the_whole_harness(lab: Lab) -> None:
    lab.run_quick("--sim", source=WHOLE_HARNESS).assert_outcomes(passed=1)


@pytest.mark.slow
@pytest.mark.parametrize(
    "options",
    [
        "--trials 2 --seed 3 --sim --paper --columns",
        "--sim-check",
        "--race --race-share 0.5 --schedule pct",
        "--isolate",
        "--sim --picture",
        "--hunt 2x",
        "--hunt=0.1",
    ],
)
def test_released_options_are_accepted(lab: Lab, options: str) -> None:
    run = lab.run_quick(
        "-m", "2A", *["-k", "Quick"] * ("hunt" not in options), "--raft", REPOSITORY / "raft/raft.py", *options.split()
    )
    assert run.ret == 0


def test_seed_last_reads_the_cache_of_a_release(lab: Lab) -> None:
    lab.solution("5", ".pytest_cache/v/lab/seed")
    lab.solution('{"TestOther2A": [2]}', ".pytest_cache/v/lab/failed")
    lab.run_quick("--sim", "--seed", "failed", "-v").stdout.fnmatch_lines(["lab: *--seed 5*", "*TestOther2A?trial2?*"])
    lab.run_quick("--sim", "--seed", "last").stdout.fnmatch_lines(["lab: *--seed 5*"])


def test_ini_setting_and_hunt_marker_are_accepted(lab: Lab) -> None:
    lab_test = """
import pytest

@pytest.mark.hunt(seed=7, race=0.02, schedule="pct")
def TestFound(make_config):
    with make_config(3) as cfg:
        cfg.checkOneLeader()
"""
    lab.run_quick("--strict-markers", source=lab_test, ini="trials = 2").assert_outcomes(passed=2)


RESULTS_FIELDS = "schema solution seed trials_asked mode race started versions trials"
TRIAL_FIELDS = """nodeid test trial seed mode outcome cause message seconds servers rpcs bytes commands elapsed costly
    repeat lines broken unchecked causes warnings story log lab solution picture journal virtual"""


def test_report_contains_the_released_fields(lab: Lab) -> None:
    lab.run_quick("--sim", "--seed", "3", "--report", "out")
    results = json.loads((lab.pytester.path / "out/results.json").read_text())
    (trial, _) = results["trials"]
    assert results.keys() >= set(RESULTS_FIELDS.split())
    assert trial.keys() >= set(TRIAL_FIELDS.split())
    assert Record(**trial).virtual is trial["virtual"] is True


# -- labgrade ----------------------------------------------------------------------------------------------------------

POLICY = """
[tool.labgrade]
parts = "2A"
mode = "sim"
trials = 1
confirm = 0
seed = 5
rule = "share"
points = {TestReElection2A = 20}
warning_cost = 0.1
hunt = 0
hunt_cost = 0.1
late_penalty = 0.2
paper = "fail"
not_run = "leave out"
give_up = 2
timeout = 60
memory = 1024
sandbox = "none"
tests = ["test_own.py"]
assignment = "Raft, part 2A (4711)"
"""
OWN_TEST = """
import pytest

pytestmark = getattr(pytest.mark, "2A")

def TestOwn2A(make_config):
    with make_config(3) as cfg:
        cfg.begin("Test (2A): own")
        cfg.checkOneLeader()
        cfg.end()
"""
GRADE_FIELDS = "name path score max_score student id late penalty solution digest lab notes reason look tests hunted"
TEST_FIELDS = "test passed trials isolated_passed isolated_trials score max_score failures warnings"
GOOD = SOLUTIONS / "styles/ticker.py"


@pytest.fixture
def policy(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> str:
    """The current folder holds a submission and a policy with every key."""
    monkeypatch.chdir(tmp_path)
    Path("ann.py").write_bytes(GOOD.read_bytes())
    Path("test_own.py").write_text(OWN_TEST)
    Path("policy.toml").write_text(POLICY)
    return "policy.toml"


def test_grading_accepts_the_released_policy_keys(policy: str, capsys: pytest.CaptureFixture[str]) -> None:
    assert main(["grade", "ann.py", "--out", "grades", "--policy", policy, "--late", "ann"]) == 0
    (row,) = csv.DictReader(Path("grades/grades.csv").read_text(encoding="utf-8-sig").splitlines())
    assert (row["submission"], row["late"], row["score"], row["max_score"]) == ("ann", "late", "40", "50")
    assert row.keys() >= {"student", "id", "paper", "look at", "first failure"}
    assert (row["TestOwn2A passed"], row["TestOwn2A trials"]) == ("1", "1")

    grades = json.loads(Path("grades/grades.json").read_text())
    (grade,) = grades["submissions"]
    assert grades["schema"] >= 3
    assert grades["settings"]["seed"] == 5
    assert grade.keys() >= set(GRADE_FIELDS.split())
    assert grade["tests"][0].keys() >= set(TEST_FIELDS.split())
    assert json.loads(Path("grades/ann/results.json").read_text()).keys() >= {"score", "output", "tests"}
    assert all(
        (Path("grades") / page).is_file() for page in ("index.html", "anonymous/index.html", "ann/feedback.html")
    )

    capsys.readouterr()
    assert main(["status", "grades"]) == 0
    assert main(["explain", "grades", "ann"]) == 0
    assert main(["explain", "grades", "ann", "TestOwn2A"]) == 0
    assert "ann" in capsys.readouterr().out


def test_grade_command_accepts_released_options(policy: str) -> None:
    options = """--sim --trials 1 --seed 2 -n 1 -m 2A --only ann --confirm 0 --sandbox none --timeout 60 --memory 1024
        --rule all --points TestReElection2A=5 --paper off --give-up 1 --hunt 0 --late ann --with test_own.py"""
    assert main(["grade", "ann.py", "--out", "grades", *options.split()]) == 0
    assert main(["grade", "ann.py", "--out", "grades", *options.replace("--late", "--on-time").split()]) == 0
    assert json.loads(Path("grades/grades.json").read_text())["submissions"][0]["score"] == 35


@pytest.mark.release
@pytest.mark.parametrize("options", ["-m 2A --sim --trials 4 -n 1 --seed 1", "--hunt --trials 1 -m 2A"])
def test_gallery_command_accepts_released_options(options: str) -> None:
    assert main(["gallery", "--only", "half_the_votes_are_enough", *options.split()]) == 0


@pytest.mark.parametrize("command", ["ann.py --out grades -m 9A", "--gallery -m 9A"])
def test_commands_of_the_first_release_are_accepted(
    policy: str, capsys: pytest.CaptureFixture[str], command: str
) -> None:
    assert main(command.split()) == 2
    assert capsys.readouterr().err.startswith("labgrade: -m '9A' selects no")


def test_commands_for_handouts_accept_released_options(policy: str, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("labgrade.commands.autograder_time.run_sample", lambda grading, tests: [])
    how = ["--policy", policy, "--with", "test_own.py"]
    assert main(["handout", "lab", *how, "--part", "2B", "--without-harness-tests"]) == 0
    assert main(["handout", "lab", *how, "--part", "2B", "--without-harness-tests", "--update"]) == 0
    assert main(["gradescope", "autograder.zip", *how]) == 0
    assert main(["classroom", "template", *how]) == 0
    assert Path("lab/raft/raft.py").is_file()
    assert Path("lab/tests/test_own.py").is_file()
    assert not Path("lab/tests/test_2c.py").exists()
