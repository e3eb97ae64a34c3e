"""A Dask cluster on this machine, and a grading that loses a worker and the scheduler."""

import os
import signal
import subprocess
import sys
import time
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import Any, Self

from labrun import HOME
from support.paths import BROKEN

KINDS = ("", "claims_to_lead_as_candidate", "", "half_the_votes_are_enough", "", "does_not_increment_term")

QUIET_DASK = {  # otherwise each idle process spends CPU time on watching itself
    "DASK_DISTRIBUTED__WORKER__PROFILE__ENABLED": "False",
    "DASK_DISTRIBUTED__ADMIN__TICK__INTERVAL": "500ms",
    "DASK_DISTRIBUTED__ADMIN__SYSTEM_MONITOR__INTERVAL": "5s",
}


class Machines:
    """A scheduler and its workers. `file` is the argument of --cluster."""

    def __init__(self, folder: Path, workers: int, **environment: str) -> None:
        self.file = folder / "cluster.json"
        self.file.unlink(missing_ok=True)
        self._log = (folder / "dask.txt").open("ab")
        self._environment = os.environ | QUIET_DASK | environment
        self.scheduler = self._start("scheduler", "--port=0", "--no-dashboard")
        self._workers = self._start("worker", f"--nworkers={workers}", "--nthreads=1", f"--local-directory={folder}")
        with self._client() as client:
            client.wait_for_workers(workers, timeout=100)

    def _start(self, what: str, *options: str) -> subprocess.Popen[bytes]:
        command = [sys.executable, "-P", "-m", "dask", what, f"--scheduler-file={self.file}", "--host=127.0.0.1"]
        command.append("--dashboard-address=127.0.0.1:0")
        return subprocess.Popen(
            [*command, *options], env=self._environment, stdout=self._log, stderr=self._log, start_new_session=True
        )

    def _client(self) -> Any:
        import distributed  # not above: it takes long, and test_cluster.py imports this module

        while not self.file.exists():
            assert self.scheduler.poll() is None, "the scheduler has not started: see dask.txt"
            time.sleep(0.1)
        return distributed.Client(scheduler_file=str(self.file), set_as_default=False)

    def pids(self) -> list[int]:
        """Return the process numbers of the workers."""
        with self._client() as client:
            return list(client.run(os.getpid).values())

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        for process in (self._workers, self.scheduler):  # the workers first, because they would wait for the scheduler
            process.terminate()
            try:
                process.wait(20)
            except subprocess.TimeoutExpired:
                os.killpg(process.pid, signal.SIGKILL)
                process.wait()
        self._log.close()


def hand_in(folder: Path, number: int) -> list[str]:
    """Write submissions, and return their folders. A broken one has the shipped Raft beside it, which it extends."""
    shipped = (HOME / "raft" / "raft.py").read_text()
    for k in range(number):
        kind, own = KINDS[k % len(KINDS)], folder / f"s{k:03}"
        own.mkdir(parents=True)
        if kind:
            (own / "shipped.py").write_text(shipped)
        source = (BROKEN / f"{kind}.py").read_text().replace("raft.raft", "shipped") if kind else shipped
        (own / "raft.py").write_text(f"{source}\nSUBMISSION = {k}\n")
    return sorted(map(str, folder.iterdir()))


def records(out: Path) -> int:
    return sum(len(file.read_bytes().splitlines()) for file in out.glob("trials/*/*/runs/*/box/report/records.jsonl"))


def grade(everybody: Sequence[str], out: Path, *how: str) -> subprocess.Popen[str]:
    command = [sys.executable, "-m", "labgrade", "grade", *everybody, "--out", str(out), *how]
    return subprocess.Popen(command, cwd=HOME, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)


def ended(grading: subprocess.Popen[str], status: int = 0) -> str:
    """Wait for the end of a grading, and return its output."""
    said, _ = grading.communicate()
    assert grading.returncode == status, said
    assert "Traceback" not in said, said
    return said


def with_accidents(folder: Path, workers: int, everybody: Sequence[str], most: int, *how: str) -> Iterator[str]:
    """Grade into `folder/out`, and yield a line about each event. `most` is the final number of records.

    Kill a worker after half of the trials, and the scheduler after three quarters. Then resume with one worker.
    """
    out = folder / "out"
    how = (*how, "--cluster", str(folder / "cluster.json"))

    def until(share: float) -> str:
        while records(out) < most * share:
            assert grading.poll() is None, ended(grading)
            time.sleep(0.2)
        return f"with {records(out)} of {most} records"

    with Machines(folder, workers) as machines:
        grading = grade(everybody, out, *how)
        pids = machines.pids()
        when = until(1 / 2)
        os.kill(pids[0], signal.SIGKILL)
        yield f"{when} the worker {pids[0]} of {pids} was killed"
        when = until(3 / 4)
        machines.scheduler.kill()
        yield f"{when} the scheduler was killed; the grading said: {ended(grading, 2).splitlines()[-1]}"
    kept = records(out)
    assert 0 < kept < most
    with Machines(folder, 1):
        ended(grade(everybody, out, *how))
    yield f"the same command went on from {kept} records to {records(out)}"
