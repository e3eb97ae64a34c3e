"""Test that grading on a cluster survives killed processes, and measure the speedup.

    python -m tests.harness.tools.bench_cluster [SUBMISSIONS]

The cluster consists of a Dask scheduler and its workers, all running on this machine.

1. Grade the submissions (200 by default) on four workers. Kill one worker after half of the trials, and stop the
   scheduler after three quarters, which aborts the run. Then rerun the command to resume.
2. Grade the same submissions without a cluster. `grades.csv` must be the same, byte for byte.
3. Grade some of the submissions on four workers and on one, and compare the times.

The submissions are copies of the reference Raft and of broken Rafts from the gallery, each with a unique comment.
"""

from __future__ import annotations

import argparse
import os
import signal
import subprocess
import sys
import time
from collections import Counter
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any, Self

from labrun import HOME

BROKEN = Path(__file__).parents[1] / "staff" / "solutions" / "broken"
KINDS = ("", "claims_to_lead_as_candidate", "", "half_the_votes_are_enough", "", "does_not_increment_term")
HOW = ["--sim", "--trials", "2", "--confirm", "0", "--seed", "1"]
COMPARED = 24  # submissions that are graded on four workers and on one


class Machines:
    """A scheduler and its workers. `file` is the argument of --cluster."""

    def __init__(self, folder: Path, workers: int, **environment: str) -> None:
        self.file = folder / "cluster.json"
        self.file.unlink(missing_ok=True)
        self._log = (folder / "dask.txt").open("ab")
        self._environment = os.environ | environment
        self.scheduler = self._start("scheduler", "--port=0", "--no-dashboard")
        self._workers = self._start("worker", f"--nworkers={workers}", "--nthreads=1", f"--local-directory={folder}")
        with self._client() as client:
            client.wait_for_workers(workers, timeout=100)

    def _start(self, what: str, *options: str) -> subprocess.Popen[bytes]:
        command = [sys.executable, "-P", "-m", "dask", what, f"--scheduler-file={self.file}", "--host=127.0.0.1"]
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
        (own / "raft.py").write_text(f"{source}\n# {k}\n")
    return sorted(map(str, folder.iterdir()))


def records(out: Path) -> int:
    return sum(len(file.read_bytes().splitlines()) for file in out.glob("*/runs/*/box/report/records.jsonl"))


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
    """Grade into `folder/out`, as the module says, and tell what happens. `most` are the records that there will be."""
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
    with Machines(folder, workers):
        ended(grade(everybody, out, *how))
    yield f"the same command went on from {kept} records to {records(out)}"


@contextmanager
def timed(what: str, submissions: int) -> Iterator[None]:
    began = time.monotonic()
    yield
    seconds = time.monotonic() - began
    print(f"{what}: {submissions} submissions in {seconds:.0f} s, {submissions / seconds:.2f} a second", flush=True)


def bench(submissions: int) -> None:
    with TemporaryDirectory(prefix="bench-", ignore_cleanup_errors=True) as scratch:
        folder = Path(scratch)
        folder.chmod(0o755)
        everybody = hand_in(folder / "in", submissions)
        with timed("four workers, with accidents", submissions):
            for line in with_accidents(folder, 4, everybody, 6 * submissions, *HOW):
                print(f"  {line}", flush=True)
        with timed("without a cluster, -n 2", submissions):
            ended(grade(everybody, folder / "undisturbed", *HOW, "-n", "2"))
        disturbed, undisturbed = ((folder / out / "grades.csv").read_bytes() for out in ("out", "undisturbed"))
        same = disturbed == undisturbed
        scores = Counter(line.split(b",")[4].decode() for line in undisturbed.splitlines()[1:])
        print(f"grades.csv is the same, byte for byte: {same}; how many have which score: {dict(scores)}", flush=True)
        assert same
        some = everybody[:COMPARED]
        for workers in (4, 1):
            with Machines(folder, workers) as machines, timed(f"workers: {workers}", len(some)):
                ended(grade(some, folder / f"out{workers}", *HOW, "--cluster", str(machines.file)))


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument(
        "submissions", nargs="?", type=int, default=200, metavar="SUBMISSIONS", help="class size (default: 200)"
    )
    bench(parser.parse_args().submissions)


if __name__ == "__main__":
    main()
