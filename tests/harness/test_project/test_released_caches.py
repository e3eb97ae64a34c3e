"""The failures that releases have left in pytest's cache come back. The tests run pytest as a student does.

`student/myraft.py` in `released/COMMIT.tar.xz` draws a random number in each trial, and fails for only a few numbers, so
no search finds its failures again. `student/caches/` has the caches of `pytest -m 2A --raft myraft.py` with:

    trials              --sim --trials 3 --seed 1. Since version 1.4, one test has failed differently with two seeds
    real                -k Initial --seed 700 -W error::UserWarning, on real threads; since version 1.4
    hunt                --hunt 20 --seed 1
    check               --check --seed 1, which has listed a failure in the tests and another in a hunt
    check-after-edit    the same, an edit, and --check 3 -k Many, which has repeated neither failure

Since version 1.5, it also has the caches of `pytest -m PART --raft myraft.py --hunt 5x --seed 1` for 2D, 3B, 4A and 4B:

    fixed-PART          a fixed scenario has failed at a restart
    generated-PART      a generated scenario has failed at a restart, while the Raft passed the fixed ones

These hunts ran with the services in the student's folder, because a cache names other solutions by absolute paths.
`student/fixed-scenarios.json` has the names of all fixed scenarios, by part.

Since version 1.6, `student/stalling.py` is a Raft whose Start checks its role and appends in two critical sections:

    stalled             -m 2B --raft stalling.py --hunt 150x --seed 1. A dense scenario with stalls has failed

Since version 1.7, `student/dense.py` is a Raft that fails at a late restart in one dense scenario of 2D, and in one of 4B:

    dense-2D            -m 2D --raft dense.py --hunt 5x --seed 1. The scenario crashes servers at events
    dense-4B            the same for 4B. The scenario moves a few shards back and forth, and shuts their old owner down

Since version 1.8, `student/swept.py` is a Raft that fails when it restarts from a snapshot that only the sweep of 4B writes:

    sweep               -m 4B --raft swept.py --hunt 5x --seed 1. The fixed scenario has messages as its arguments

Version 1.9 was the last to generate dense scenarios for services. `student/slowservice` and `student/slowshardkv` fail when
a handler has stalled, and `student/plain.py` is a correct Raft. These scenarios are not shrunk, and end at the failure:

    dense-service-3B    -m 3B --raft plain.py --service slowservice --hunt 50x --seed 1. The scenario disturbs the clerks
    dense-service-4B    -m 4B --raft plain.py --shardkv slowshardkv --hunt 20x --seed 1. A shard moves back and forth

Version 1.10 searches services with walks, and has a sweep of stalls for Rafts. So its archive has no dense scenarios, and
of 2D only `generated-2D`. The services have `fixed-PART`. `student/walkservice` and `student/walkshardkv` fail at a
restart in one walk:

    walk-3B             -m 3B --raft plain.py --service walkservice --hunt 5x --seed 1
    walk-4B             -m 4B --raft plain.py --shardkv walkshardkv --hunt 3x --seed 1, without the fixed scenarios
    held                -m 2B --raft stalling.py --hunt 150x --seed 1. The fixed scenario has a line as its argument

Version 1.11 has the same caches, and a sweep of the states in which a snapshot finds a follower:

    arrival             -m 2D --raft arriving.py --hunt 5x --seed 1. The follower's own snapshot is newer than the leader's

If seeds ever give other random numbers, replace the numbers after unpacking the Raft.
"""

from __future__ import annotations

import hashlib
import json
import re
import zlib
from pathlib import Path

import msgspec
import pytest

from labrun import HOME
from labrun.catalog import lab_of_part
from labrun.hunt.plan import hunts_of
from labrun.hunt.steps import Scenario
from support.fork_server import run_module
from support.released import unpack

FIRST_FAILURES = ["TestInitialElection2A[trial1]", "TestReElection2A"]  # with the seeds 2 and 1
FAILED_TRIALS = {
    "f1393c3": {*FIRST_FAILURES},
    "25cf341": {*FIRST_FAILURES, "TestInitialElection2A[trial2]"},
    "c632e59": {*FIRST_FAILURES, "TestInitialElection2A[trial2]"},
    "51d5a3f0": {*FIRST_FAILURES, "TestInitialElection2A[trial2]"},
    "296c3b12": {*FIRST_FAILURES, "TestInitialElection2A[trial2]"},
    "0e554b85": {*FIRST_FAILURES, "TestInitialElection2A[trial2]"},
    "d24cef73": {*FIRST_FAILURES, "TestInitialElection2A[trial2]"},
    "adf01596": {*FIRST_FAILURES, "TestInitialElection2A[trial2]"},
    "15d286b2": {*FIRST_FAILURES, "TestInitialElection2A[trial2]"},
}
# The number in the command of --check
LISTED_SCENARIOS = {
    "f1393c3": 3,
    "25cf341": 3,
    "c632e59": 3,
    "51d5a3f0": 4,
    "296c3b12": 4,
    "0e554b85": 4,
    "d24cef73": 4,
    "adf01596": 4,
    "15d286b2": 4,
}
STALL_IN_START = 'cfg.stalls.before("Raft.Start", "with self.mu:", {seconds}, nth=2)'
SERVICES = {
    "3B": ["--service=myservice"],
    "4A": ["--shardctrler=myctrler"],
    "4B": ["--shardctrler=myctrler", "--shardkv=myshardkv"],
}

# The newest release comes first: .ci/run has the first case of a slow test, and most students have its caches.
each_release = pytest.mark.parametrize("release", list(reversed(FAILED_TRIALS)))
each_release_with_all_hunts = pytest.mark.parametrize(
    "release", ["d24cef73", "0e554b85", "296c3b12", "51d5a3f0", "c632e59"]
)
each_release_with_dense_crashes = pytest.mark.parametrize(
    "release", ["d24cef73", *(pytest.param(older, marks=pytest.mark.slow) for older in ("0e554b85", "296c3b12"))]
)


def student_with(release: str, cache: str, folder: Path) -> Path:
    """Unpack the student's folder. The keys and values of a cache depend on absolute paths, so adjust them."""
    unpack(release, folder, "student")
    student = folder.resolve() / "student"
    stored = (student / "caches" / cache).rename(student / ".pytest_cache")
    for file in list(filter(Path.is_file, stored.rglob("*"))):
        file.write_text(re.sub(r"/tmp/release/lab/([\w/.]+)", path_in_this_lab, file.read_text()))
        file.rename(file.with_name(released_name(file, student / "myraft.py")))
    return student


def path_in_this_lab(match: re.Match[str]) -> str:
    return json.dumps(str(HOME / match[1])).strip('"')


def released_name(file: Path, raft: Path) -> str:
    """Return the name that the release would have given a file of its cache with today's paths."""
    if file.match("lab-failures/*.json"):
        failure = json.loads(file.read_text()) | {"sightings": []}
        return hashlib.sha256(msgspec.json.encode(failure)).hexdigest()[:20] + ".json"
    if file.match("lab/check/*"):
        return checksum([raft])
    return file.name.replace("fe61a77a", checksum((str(raft), None, "random", None)))


def checksum(key: object) -> str:
    return f"{zlib.crc32(str(key).encode()):08x}"


def delete_shrunk_scenario(student: Path) -> None:
    """A hunt stores its failing scenario before and after shrinking."""
    for file in student.glob(".pytest_cache/d/lab-failures/*.json"):
        if json.loads(file.read_text())["scenario"]["is_shrunk"]:
            file.unlink()


def failing_run(student: Path, *options: str, part: str = "2A", raft: str = "myraft.py") -> str:
    done = run_module("pytest", "-m", part, f"--raft={raft}", *SERVICES.get(part, ()), *options, cwd=student)
    assert done.returncode == pytest.ExitCode.TESTS_FAILED, done.stdout + done.stderr
    return done.stdout


def failed_trials(output: str) -> set[str]:
    return set(re.findall(r"::(\S+).* FAILED", output.replace("[trial0]", "")))  # a single trial has no number


def check_shows(student: Path, *messages: str) -> bool:
    """A short check is enough, unless the machine is busy. The long one ends soon after it has found a failure."""
    for seconds in (5, 120):
        output = run_module("pytest", "-m", "2A", "--raft=myraft.py", f"--check={seconds}", cwd=student).stdout
        if all(message in output for message in messages):
            return True
    return False


@pytest.mark.slow
@each_release
def test_seed_failed_repeats_only_the_failed_trials(tmp_path: Path, release: str) -> None:
    output = failing_run(student_with(release, "trials", tmp_path), "--sim", "--seed=failed", "-v")
    assert failed_trials(output) == FAILED_TRIALS[release]
    assert "PASSED" not in output


@pytest.mark.slow
@each_release
def test_seed_last_repeats_the_run(tmp_path: Path, release: str) -> None:
    output = failing_run(student_with(release, "trials", tmp_path), "--sim", "--seed=last", "--trials=3", "-v")
    assert failed_trials(output) == FAILED_TRIALS[release]


@pytest.mark.slow
@each_release
def test_hunt_starts_with_the_saved_scenario(tmp_path: Path, release: str) -> None:
    assert "ValueError: rare in hunts" in failing_run(student_with(release, "hunt", tmp_path), "--hunt=1x")


@pytest.mark.release
@each_release_with_all_hunts
@pytest.mark.parametrize("part", ["2D", "3B", "4A", "4B"])
@pytest.mark.parametrize("kind", ["fixed", "generated"])
def test_hunt_of_each_lab_starts_with_the_saved_scenario(tmp_path: Path, release: str, kind: str, part: str) -> None:
    output = failing_run(student_with(release, f"{kind}-{part}", tmp_path), "--hunt=1x", part=part)
    assert "the scenario that failed in the last hunt fails again" in output
    assert f"ValueError: rare in a {kind} scenario" in output


@pytest.mark.slow
@pytest.mark.parametrize(
    ("cache", "part", "raft", "options", "message"),
    [
        ("walk-3B", "3B", "plain.py", ["--service=walkservice"], "ValueError: rare in a walk"),
        ("walk-4B", "4B", "plain.py", ["--shardkv=walkshardkv"], "ValueError: rare in a walk"),
        ("held", "2B", "stalling.py", [], "they stalled at stalling.py:103"),
        ("generated-2D", "2D", "myraft.py", [], "ValueError: rare in a generated scenario"),
        *((f"fixed-{part}", part, "myraft.py", [], "ValueError: rare in a fixed") for part in SERVICES),
    ],
)
@pytest.mark.parametrize("release", ["15d286b2", "adf01596"])
def test_hunt_starts_with_the_saved_scenario_since_version_1_10(
    tmp_path: Path, release: str, cache: str, part: str, raft: str, options: list[str], message: str
) -> None:
    output = failing_run(student_with(release, cache, tmp_path), *options, "--hunt=1x", part=part, raft=raft)
    assert "the scenario that failed in the last hunt fails again" in output
    assert message in output


@pytest.mark.release
@each_release_with_all_hunts
@pytest.mark.parametrize(("part", "number"), [("2D", 2), ("3B", 1), ("4A", 1), ("4B", 1)])
def test_command_from_a_hunt_runs_the_scenario_before_shrinking(
    tmp_path: Path, release: str, part: str, number: int
) -> None:
    student = student_with(release, f"generated-{part}", tmp_path)
    delete_shrunk_scenario(student)
    output = failing_run(student, f"--hunt={number}x", "--seed=1", part=part)
    assert "the scenario that failed in the last hunt fails again" in output
    assert "ValueError: rare in a generated scenario" in output


@pytest.mark.release
@pytest.mark.parametrize(
    ("release", "stall", "interval"),
    [("d24cef73", 0.41, 0.2), ("0e554b85", 0.41, 0.2), ("296c3b12", 0.41, 0.2), ("51d5a3f0", 1.22, 0.4)],
)
def test_dense_scenario_stalls_the_same_line(tmp_path: Path, release: str, stall: float, interval: float) -> None:
    output = failing_run(student_with(release, "stalled", tmp_path), "--hunt=1x", part="2B", raft="stalling.py")
    assert "the scenario that failed in the last hunt fails again" in output
    assert STALL_IN_START.format(seconds=stall) in output
    assert f"cfg.random_commands.start({interval})" in output
    assert "cfg.delays.drop_requests(" in output
    assert re.search("they stalled at .*stalling.py:103", output)


@pytest.mark.release
def test_stored_scenario_does_not_pass_if_its_stall_matches_no_line(tmp_path: Path) -> None:
    student = student_with("51d5a3f0", "stalled", tmp_path)
    raft = student / "stalling.py"
    raft.write_text(
        raft.read_text().replace("    def Start(", "    Start = lambda *a: Raft.begin(*a)\n\n    def begin(")
    )
    output = run_module("pytest", "-m2B", "--raft=stalling.py", "--hunt=1x", "--seed=1", cwd=student).stdout
    assert re.search("cannot repeat the scenario that failed in the last hunt: .* in Raft.Start, which", output)
    assert "passes now" not in output


@pytest.mark.release
def test_command_from_a_hunt_runs_the_dense_scenario_before_shrinking(tmp_path: Path) -> None:
    student = student_with("51d5a3f0", "stalled", tmp_path)
    delete_shrunk_scenario(student)
    output = failing_run(student, "--hunt=18x", "--seed=1", part="2B", raft="stalling.py")
    assert "the scenario that failed in the last hunt fails again" in output
    assert STALL_IN_START.format(seconds=1.22) in output


@pytest.mark.release
@pytest.mark.parametrize(
    ("part", "lines"),
    [
        ("2D", ["crashes.in_save([0, 1, 2], 0.79, shrinking=True)", "crashes.after_commit([0, 1, 2], 0.79, nth=2)"]),
        ("4B", ["ShutdownGroup(2)", "wait_for_transfers(3)", "ShutdownGroup(1)", "groups[0].restart_all()"]),
    ],
    ids=["2D", "4B"],
)
@each_release_with_dense_crashes
def test_dense_scenario_crashes_the_same_servers(tmp_path: Path, release: str, part: str, lines: list[str]) -> None:
    output = failing_run(student_with(release, f"dense-{part}", tmp_path), "--hunt=1x", part=part, raft="dense.py")
    assert "the scenario that failed in the last hunt fails again" in output
    assert "ValueError: rare in a dense scenario" in output
    assert [line for line in lines if f"cfg.{line}" not in output] == []


@pytest.mark.release
@pytest.mark.parametrize(("part", "number"), [("2D", 3), ("4B", 2)])
@each_release_with_dense_crashes
def test_whole_dense_scenario_passes_with_a_correct_raft(tmp_path: Path, release: str, part: str, number: int) -> None:
    """The scenario before shrinking has more kinds of steps. After a failure, the hunt would shrink it again."""
    student = student_with(release, f"dense-{part}", tmp_path)
    delete_shrunk_scenario(student)
    (student / "dense.py").write_text((HOME / "raft/raft.py").read_text())
    options = [*SERVICES.get(part, ()), f"--hunt={number}x", "--seed=1"]
    done = run_module("pytest", "-m", part, "--raft=dense.py", *options, cwd=student)
    assert done.returncode == pytest.ExitCode.OK, done.stdout + done.stderr
    assert "passes now" in done.stdout


@pytest.mark.release
@pytest.mark.parametrize(
    ("part", "service", "lines"),
    [
        (
            "3B",
            "--service=slowservice",
            [
                'stalls.before("KVServer.submit", "with self.mu:", 1.2)',
                "delays.drop_requests([-2], [0])",
                "delays.delay_requests([-1], [1], 4.8)",
                "crashes.after_commit([0, 1, 2], 0.8, later=0.15)",
            ],
        ),
        (
            "4B",
            "--shardkv=slowshardkv",
            [
                'stalls.before("ShardKV.FetchShard", "with self.mu:", 1.2)',
                "random_clients.focus([3], 8)",
                'delays.drop_requests(cfg.groups[0].numbers, cfg.groups[1].numbers, "FetchShard")',
                'delays.hold_replies(cfg.groups[1].leader_numbers(), cfg.groups[0].numbers, "DeleteShard")',
            ],
        ),
    ],
    ids=["3B", "4B"],
)
def test_dense_scenario_of_a_service_fails_again(tmp_path: Path, part: str, service: str, lines: list[str]) -> None:
    """A stored scenario must still run, although hunts of services no longer generate its kind."""
    student = student_with("d24cef73", f"dense-service-{part}", tmp_path)
    output = failing_run(student, service, "--hunt=1x", part=part, raft="plain.py")  # the last option counts
    assert "the scenario that failed in the last hunt fails again" in output
    assert "ValueError: rare in a dense scenario" in output
    assert [line for line in lines if f"cfg.{line}" not in output] == []


@pytest.mark.parametrize(
    "release",
    ["15d286b2", *(pytest.param(older, marks=pytest.mark.slow) for older in ("adf01596", "d24cef73", "0e554b85"))],
)
def test_scenario_of_the_sweep_disturbs_the_same_message(tmp_path: Path, release: str) -> None:
    output = failing_run(student_with(release, "sweep", tmp_path), "--hunt=1x", part="4B", raft="swept.py")
    assert "the scenario that failed in the last hunt fails again" in output
    assert "ValueError: rare in the sweep" in output
    assert "the new owner's FetchShard follows a snapshot" in output


def test_scenario_of_an_arrival_has_the_same_follower(tmp_path: Path) -> None:
    output = failing_run(student_with("15d286b2", "arrival", tmp_path), "--hunt=1x", part="2D", raft="arriving.py")
    assert "the scenario that failed in the last hunt fails again" in output
    assert "ValueError: rare in an arrival" in output


@pytest.mark.parametrize("release", ["15d286b2", "adf01596", "d24cef73", "0e554b85", "296c3b12", "51d5a3f0", "c632e59"])
def test_each_stored_name_of_a_fixed_scenario_is_known(tmp_path: Path, release: str) -> None:
    unpack(release, tmp_path, "student/fixed-scenarios.json")
    for part, names in json.loads((tmp_path / "student/fixed-scenarios.json").read_text()).items():
        plan = hunts_of(lab_of_part(part))[part]
        assert [name for name in names if not plan.fixed_of(Scenario.of_fixed(part, name))] == [], part


@pytest.mark.release
@each_release
def test_command_from_a_check_runs_the_listed_scenario(tmp_path: Path, release: str) -> None:
    student = student_with(release, "check", tmp_path)
    output = failing_run(student, f"--hunt={LISTED_SCENARIOS[release]}x", "--inspect", "--seed=1")
    assert "only the scenario that this command names runs" in output
    assert "ValueError: rare in hunts" in output


@pytest.mark.release
@pytest.mark.parametrize(
    ("release", "cache", "message"),
    [
        ("15d286b2", "trials", "IndexError: rare in a second seed"),
        ("15d286b2", "real", "RuntimeError: rare in real time"),
        ("adf01596", "trials", "IndexError: rare in a second seed"),
        ("adf01596", "real", "RuntimeError: rare in real time"),
        ("d24cef73", "trials", "IndexError: rare in a second seed"),
        ("d24cef73", "real", "RuntimeError: rare in real time"),
        ("0e554b85", "trials", "IndexError: rare in a second seed"),
        ("0e554b85", "real", "RuntimeError: rare in real time"),
        ("296c3b12", "trials", "IndexError: rare in a second seed"),
        ("296c3b12", "real", "RuntimeError: rare in real time"),
        ("51d5a3f0", "trials", "IndexError: rare in a second seed"),
        ("51d5a3f0", "real", "RuntimeError: rare in real time"),
        ("f1393c3", "trials", "KeyError: 'rare in tests'"),
        ("25cf341", "trials", "IndexError: rare in a second seed"),
        ("25cf341", "real", "RuntimeError: rare in real time"),
        ("c632e59", "trials", "IndexError: rare in a second seed"),
        ("c632e59", "real", "RuntimeError: rare in real time"),
    ],
)
@pytest.mark.usefixtures("short_checks")
def test_check_repeats_the_failed_trials(tmp_path: Path, release: str, cache: str, message: str) -> None:
    assert check_shows(student_with(release, cache, tmp_path), message)


@pytest.mark.release
@pytest.mark.usefixtures("short_checks")
def test_check_repeats_an_older_seed_after_a_fix_for_the_newest(tmp_path: Path) -> None:
    student = student_with("25cf341", "trials", tmp_path)
    raft = student / "myraft.py"
    only_seed_2_fails = re.sub("239012803|424976076", "-1", raft.read_text())
    raft.write_text(only_seed_2_fails)
    assert check_shows(student, "KeyError: 'rare in tests'")


@pytest.mark.release
@each_release
@pytest.mark.parametrize("cache", ["check", "check-after-edit"])
@pytest.mark.usefixtures("short_checks")
def test_check_repeats_the_failures_of_the_last_check(tmp_path: Path, release: str, cache: str) -> None:
    student = student_with(release, cache, tmp_path)
    raft = student / "myraft.py"
    raft.write_text(raft.read_text().replace("rare in", "again in"))  # so that a stored message does not count
    assert check_shows(student, "KeyError: 'again in tests'", "ValueError: again in hunts")
