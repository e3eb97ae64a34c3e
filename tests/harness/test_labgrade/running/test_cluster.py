"""Tests of grading on a cluster of Dask, with local processes, of which some are killed."""

import json
import logging
import socket
import sys
from collections.abc import Iterator
from concurrent.futures import CancelledError
from contextlib import closing
from pathlib import Path

import msgspec
import pytest

from conftest import REPOSITORY
from labgrade.__main__ import main
from labgrade.base.policy import Grading
from labgrade.running import cluster
from labgrade.running.block_runner import BlockRunner
from labgrade.running.launch import Processes
from labgrade.running.progress import Progress
from labgrade.store.trial_results import Block, Graded
from labgrade.submissions.submission import Submission
from labrun.trial_id import TrialKey
from support.course.grading import BAD, GOOD, HOSTILE, grades_of
from support.course.local_cluster import Machines, hand_in, with_accidents
from support.course.sandboxed import needs_sandbox

pytestmark = needs_sandbox

HOW = ["--sim", "--trials", "2", "--seed", "1", "--give-up", "1"]
ELECTIONS = "import pytest\npytestmark = pytest.mark.own\n" + "".join(
    f"def TestWith{n}Servers2A(make_config):\n    with make_config({n}) as cfg:\n        cfg.checkOneLeader()\n"
    for n in (2, 3, 4)
)
ODD = [
    BAD,
    HOSTILE["aborts"][0],
    HOSTILE["exits"][0],
    "import os, signal\ndef Make(*a):\n    os.kill(os.getppid(), signal.SIGKILL)\n    os.kill(os.getpid(), signal.SIGKILL)\n",
]


@pytest.fixture
def machines(tmp_path: Path) -> Iterator[Machines]:
    """A cluster with one worker process."""
    with Machines(tmp_path, 1) as found:
        yield found


def records_of(out: Path, name: str) -> list[dict[str, object]]:
    found = []
    for file in sorted(out.glob(f"trials/{name}/*/runs/*/box/report/records.jsonl")):
        for line in file.read_bytes().splitlines():
            record = json.loads(line)
            del record["elapsed"], record["repeat"]  # the command has the path of the test's file on its machine
            found.append(record)
    return sorted(found, key=lambda r: (r["test"], r["trial"]))


@pytest.mark.timeout(600)
def test_lost_worker_and_scheduler_do_not_change_grades(tmp_path: Path) -> None:
    for number, source in enumerate(ODD):
        (tmp_path / f"odd{number}.py").write_text(source)
    (tmp_path / "test_elections.py").write_text(ELECTIONS)
    how = [*HOW, "--with", f"{tmp_path}/test_elections.py", "-m", "own"]
    everybody = [*map(str, tmp_path.glob("odd*.py")), *hand_in(tmp_path / "in", 2)]
    _, ending, _ = with_accidents(tmp_path, 2, everybody, 32, *how)
    assert "the scheduler has stopped responding" in ending
    assert "Nothing is lost: rerun the command to resume" in ending
    out, undisturbed = tmp_path / "out", tmp_path / "undisturbed"
    assert main(["grade", *everybody, *how, "--out", str(undisturbed), "-n", "2"]) == 0
    assert (out / "grades.csv").read_bytes() == (undisturbed / "grades.csv").read_bytes()
    for name in ("s000", "odd0", "odd1"):  # correct, broken, and one that ends its process
        assert (out / name / "results.json").read_text() == (undisturbed / name / "results.json").read_text()
        assert records_of(out, name) == records_of(undisturbed, name) != []


def test_custom_tests_and_isolated_trials_run_on_a_cluster(
    tmp_path: Path, machines: Machines, monkeypatch: pytest.MonkeyPatch
) -> None:
    from support.course.grading import MINE

    monkeypatch.setattr("labgrade.commands.settings.collect", lambda grading: {"TestMine2A": "2A"})
    (tmp_path / "test_mine.py").write_text(MINE)
    (tmp_path / "ann.py").write_text(GOOD)
    how = ["--with", f"{tmp_path}/test_mine.py", "--sim", "--trials", "3", "--seed", "1"]
    out = tmp_path / "out"
    command = ["grade", f"{tmp_path}/ann.py", *how, "--out", str(out), "--cluster", str(machines.file)]
    assert main(command) == 0
    (test,) = grades_of(out)["ann"]["tests"]
    assert (test["passed"], test["score"]) == (3, 10)


def test_missing_dask_is_reported_with_the_command_of_the_manual(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.setitem(sys.modules, "distributed", None)
    (tmp_path / "ann.py").write_text(GOOD)
    assert main(["grade", f"{tmp_path}/ann.py", *HOW, "--out", f"{tmp_path}/out", "--cluster", "any"]) == 2
    command = capsys.readouterr().err.strip().partition("In the folder of the lab, run: ")[2]
    assert command.startswith("python -m pip install ")
    assert f"\n{command} " in (REPOSITORY / "docs/platforms.md").read_text()


@pytest.fixture
def engine(tmp_path: Path) -> Iterator[cluster.ClusterRunner]:
    """A cluster whose scheduler and worker are threads of this process."""
    import distributed  # not above: it takes long, also when these tests are deselected

    runner = BlockRunner(Processes(Grading(mode="sim", sandbox="none", trusted=True), tmp_path))
    with (
        distributed.LocalCluster(n_workers=1, processes=False, dashboard_address="127.0.0.1:0") as here,
        closing(cluster.ClusterRunner(here.scheduler_address, runner)) as engine,
    ):
        yield engine


@pytest.fixture
def block(tmp_path: Path) -> Block:
    (tmp_path / "ann.py").write_text(GOOD)
    graded = Graded(Submission(tmp_path / "ann.py", "ann", solution="ann.py"), tmp_path)
    return Block(graded, "trials", [TrialKey("TestReElection2A", 0)])


@pytest.mark.slow
@pytest.mark.parametrize(
    ("answer", "complaint"),
    [
        (cluster.RemoteResult("w1", "another"), r"the worker w1 has lab another, and here it is \d.*: install"),
        ({"answer": "of an older release"}, "a worker has another version of the lab"),
    ],
)
def test_worker_with_another_lab_version_is_rejected(engine, block, monkeypatch, answer, complaint):
    monkeypatch.setattr(cluster, "RUN_BLOCK", repr(msgspec.msgpack.encode(answer)))
    with pytest.raises(cluster.GradingError, match=complaint):
        engine.run(block)
    assert not block.graded.runs.exists()


def test_worker_runs_no_job_of_another_version():
    answer = cluster.run_block(msgspec.msgpack.encode({"version": "another"}))
    done = msgspec.msgpack.decode(answer, type=cluster.RemoteResult)
    assert (done.version, done.error, done.runs) == (cluster.version(), "", [])


@pytest.mark.slow
@pytest.mark.parametrize("error", [CancelledError, ConnectionResetError])
def test_scheduler_that_is_lost_while_it_sends_a_result_is_reported(engine, block, monkeypatch, error):
    async def lose_connection(*args, **kwargs):
        raise error

    monkeypatch.setattr(cluster, "RUN_BLOCK", "job")
    monkeypatch.setattr(engine._client, "_gather_remote", lose_connection)
    with pytest.raises(cluster.GradingError, match="the scheduler has stopped responding"):
        engine.run(block)


def test_closed_client_is_reported_as_a_lost_scheduler(engine, block):
    engine.close()
    assert not logging.getLogger("distributed.client").isEnabledFor(logging.ERROR)
    with pytest.raises(cluster.GradingError, match="the scheduler has stopped responding"):
        engine.run(block)


def test_progress_says_that_the_cluster_has_no_worker(tmp_path, monkeypatch, capsys):
    import distributed

    def show_and_stop(self, last=False):
        show(self, last=True)
        if not last:
            raise KeyboardInterrupt

    show = Progress.show
    monkeypatch.setattr(Progress, "show", show_and_stop)
    (tmp_path / "ann.py").write_text(GOOD)
    with distributed.LocalCluster(n_workers=0, processes=False, dashboard_address="127.0.0.1:0") as empty:
        command = ["grade", f"{tmp_path}/ann.py", *HOW, f"--out={tmp_path}/out", f"--cluster={empty.scheduler_address}"]
        assert main(command) == 130
    printed = capsys.readouterr().err
    assert "the cluster has no worker" in printed
    assert "now ann" not in printed


def test_worker_without_the_lab_is_reported(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    (tmp_path / "ann.py").write_text(GOOD)
    (tmp_path / "hidden").mkdir()
    (tmp_path / "hidden/labgrade.py").write_text("raise ModuleNotFoundError(\"No module named 'labgrade'\")")
    with Machines(tmp_path, 1, PYTHONPATH=str(tmp_path / "hidden")) as machines:
        command = ["grade", f"{tmp_path}/ann.py", *HOW, "--out", f"{tmp_path}/out", "--cluster", str(machines.file)]
        assert main(command) == 2
    assert "a worker cannot import the lab (No module named 'labgrade'): install" in capsys.readouterr().err


@pytest.mark.slow
@pytest.mark.parametrize(
    ("address", "complaint"),
    [("tcp://127.0.0.1:{port}", "no scheduler answers"), ("nosuch.json", "there is no such scheduler file")],
)
def test_missing_scheduler_is_reported(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str], address: str, complaint: str
) -> None:
    monkeypatch.setattr(cluster, "CONNECT_TIMEOUT", 1)
    (tmp_path / "ann.py").write_text(GOOD)
    with socket.socket() as silent:  # it has a port, and does not listen
        silent.bind(("127.0.0.1", 0))
        address = address.format(port=silent.getsockname()[1])
        command = ["grade", f"{tmp_path}/ann.py", *HOW, "--out", f"{tmp_path}/out", "--cluster", address]
        assert main(command) == 2
    assert f"--cluster {address}: {complaint}" in capsys.readouterr().err
