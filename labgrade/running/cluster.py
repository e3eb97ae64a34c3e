"""Grade on more than one machine with Dask's `distributed`, the extra `cluster`; see docs/platforms.md.

Everyone who can connect to the scheduler can run programs on all workers.

The grader sends blocks of trials to the workers. A RemoteBlock contains a copy of the submission, the course's own
tests and the grading. The worker returns the records (RemoteResult), and the grader stores them like those of its own
machine. In virtual time a seed gives the same record on every machine, except for the seconds that the trial took. A
grading may therefore begin on a cluster and continue without one.

- Each worker needs the grader's version of the lab; with another one, the grading ends with an error that names the
  worker. The scheduler does not need the lab.
- Submissions run in sandboxed child processes of the worker, as they do without a cluster.
- In real time, give a machine no more worker threads than it has processors.

`dask worker` limits only the memory of its own process, not of its child processes.
"""

import asyncio
import contextlib
import functools
import hashlib
import logging
import os
import re
import threading
import time
from collections.abc import Sequence
from concurrent.futures import CancelledError, Future, wait
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any

import msgspec

from labgrade.base.errors import GradingError
from labgrade.base.package_files import package_files
from labgrade.base.policy import Grading
from labgrade.base.scratch import scratch_folder
from labgrade.running.block_runner import BlockRunner
from labgrade.running.launch import Processes
from labgrade.sandbox.process import SandboxError
from labgrade.store.trial_results import Block, CostlyFailures, Graded
from labgrade.submissions.find_solution import Work
from labgrade.submissions.safe_copy import make_folder
from labgrade.submissions.submission import Submission, take
from labgrade.worker.run_folder import RunFolder, Stage
from labrun.installation.lab_files import install_command
from labrun.installation.version import lab_version
from labrun.trial_id import TrialKey

POLL = 0.5  # s between two checks whether the scheduler is lost
SCHEDULER_TIMEOUT = 5.0  # s without an answer, after which the scheduler counts as lost
CONNECT_TIMEOUT = 20.0  # s
BLOCKS_PER_THREAD = 2  # one runs, and one waits at the worker
RUN_BLOCK = "__import__('labgrade.running.cluster', fromlist=['_']).run_block(job)"
"""The expression that a worker evaluates. With a function instead, the scheduler would import the function's module."""


@dataclass(frozen=True)
class RemoteBlock:
    """A block of trials with all that a worker needs."""

    version: str
    grading: Grading
    submission: dict[str, Any]  # the fields of the Submission that a worker needs
    files: dict[bytes, bytes]  # the submission in copy/ and the course's files in tests/; a path may be no valid UTF-8
    stage: Stage
    todo: list[TrialKey]
    parts: dict[str, str]  # of the tests
    costly: dict[str, CostlyFailures]  # by test


@dataclass(frozen=True)
class RemoteResult:
    """The result of a RemoteBlock."""

    worker: str
    version: str  # of the worker's lab
    error: str = ""  # why the worker cannot run trials
    trouble: str = ""  # why the submission cannot be graded
    not_judged: bool = False
    log: str = ""  # the traceback for `trouble`
    runs: Sequence[dict[str, bytes]] = ()  # the files of each run (RunFolder.packed)


@functools.cache
def version() -> str:
    """Return the version of the lab and a digest of the grader's files, the same in a wheel and in its checkout."""
    digest = hashlib.sha256()
    for name, file in package_files().items():
        if name.startswith("labgrade/") and name.endswith(".py"):
            digest.update(name.encode() + b"\0" + file.read_bytes())
    return f"{lab_version()}, grader {digest.hexdigest()[:12]}"


class ClusterRunner:
    """Runs blocks of trials on a cluster, with the same methods as BlockRunner. Raises GradingError.

    `address` is the scheduler's address, or the path of its scheduler file.
    """

    def __init__(self, address: str, runner: BlockRunner) -> None:
        self._address = address
        self._runner = runner
        try:
            import distributed
        except ImportError:
            command = install_command('".[cluster]"')
            raise self._error(f"it needs Dask. In the folder of the lab, run: {command}") from None
        if not os.path.isfile(address) and not re.search(r"://|:\d+$", address):
            raise self._error("there is no such scheduler file, and an address looks like tcp://host:8786")
        for logger in ("distributed", "distributed.client"):  # Dask gives the second one a level of its own
            logging.getLogger(logger).setLevel(logging.CRITICAL)  # users see a GradingError instead
        where: dict[str, Any] = {"scheduler_file": address} if os.path.isfile(address) else {"address": address}
        try:
            self._client = distributed.Client(**where, timeout=CONNECT_TIMEOUT, set_as_default=False)
        except (OSError, ValueError, TimeoutError) as e:
            raise self._error(f"no scheduler answers ({e})") from None
        self._lost_worker: type[Exception] = distributed.scheduler.KilledWorker
        self._last_answer = time.monotonic()
        self._stop = threading.Event()
        self.has_workers = True  # when `max_blocks` last asked the scheduler

    def _error(self, text: str) -> GradingError:
        return GradingError(f"--cluster {self._address}: {text}")

    def max_blocks(self, stage: Stage, again: int) -> int:
        """The number of blocks that may be at the workers at once, which grows with the cluster."""
        threads = 0
        with contextlib.suppress(Exception):  # `_store` reports a lost scheduler
            threads = sum(self._client.nthreads().values())
            self.has_workers = threads > 0
        return BLOCKS_PER_THREAD * threads or 1

    def run(self, block: Block) -> None:
        """Run a block on a worker. If the worker is lost, no trial has a record, and the batch runs them again."""
        with block.graded.errors_as_trouble():
            self._store(block, self._submit(self._job(block)))

    def _submit(self, job: bytes) -> Future[bytes]:
        """Send a job to the scheduler. A future of Dask's executor would never end if fetching its result failed."""
        try:
            task = self._client.submit(eval, RUN_BLOCK, {"job": job}, pure=False)
            result = self._client.gather(task, asynchronous=True)
            return asyncio.run_coroutine_threadsafe(result, self._client.loop.asyncio_loop)
        except Exception:  # a client that has closed itself raises no particular class
            if self._client.status == "running":
                raise
            raise self._gone(self._client.status) from None

    def _job(self, block: Block) -> bytes:
        """Return an encoded RemoteBlock. Raises Refused if the submission can no longer be copied."""
        s, grading = block.graded.submission, self._runner.grading
        files = {os.fsencode(f"tests/{name}"): file.read_bytes() for name, file in grading.course_files().items()}
        with scratch_folder() as scratch:
            take(s, scratch)
            for path in filter(Path.is_file, scratch.rglob("*")):
                files[os.fsencode(f"copy/{path.relative_to(scratch)}")] = path.read_bytes()
        fields = {name: getattr(s, name) for name in ("name", "solution", "called", "digest", "work")}
        job = RemoteBlock(
            version(), grading, fields, files, block.stage, block.left, dict(block.parts), block.graded.costly
        )
        return msgspec.msgpack.encode(job)

    def _store(self, block: Block, future: Future[bytes]) -> None:
        """Wait for a worker's result, and store it like those of this machine."""
        while not wait([future], POLL).done:
            if self._stop.is_set():
                return
            if self._client.status == "running":
                self._last_answer = time.monotonic()
            elif time.monotonic() - self._last_answer > SCHEDULER_TIMEOUT:
                raise self._gone(self._client.status)
        try:
            found = msgspec.msgpack.decode(future.result(), type=RemoteResult)
        except self._lost_worker:
            return
        except CancelledError, asyncio.CancelledError, OSError:
            raise self._gone("the connection is lost") from None
        except ModuleNotFoundError as e:
            raise self._error(f"a worker cannot import the lab ({e}): install the same lab there") from None
        except msgspec.ValidationError:
            raise self._error("a worker has another version of the lab: install the same version there") from None
        if found.version != version():
            versions = f"has lab {found.version}, and here it is {version()}"
            raise self._error(f"the worker {found.worker} {versions}: install the same version there")
        if found.error:
            raise self._error(f"the worker {found.worker} cannot run trials: {found.error}")
        for files in found.runs:
            self._runner.adopt(block, files)
        if found.trouble:
            block.graded.trouble, block.graded.not_judged = found.trouble, found.not_judged
            block.graded.log_trouble(found.log)

    def _gone(self, why: str) -> GradingError:
        return self._error(
            f"the scheduler has stopped responding ({why}). Nothing is lost: rerun the command to resume, on this "
            "cluster when it is back, on another one, or without --cluster"
        )

    def stop(self) -> None:
        """Wait for no more results. Blocks that run on a worker end by themselves."""
        self._stop.set()

    def close(self) -> None:
        with contextlib.suppress(Exception):
            self._client.close(timeout=2)


def run_block(data: bytes) -> bytes:
    """Run an encoded RemoteBlock and return an encoded RemoteResult. Run nothing if the grader has another version."""
    done = RemoteResult(f"{os.uname().nodename}, process {os.getpid()}", version())
    if msgspec.msgpack.decode(data)["version"] == version():
        try:
            done = _run(msgspec.msgpack.decode(data, type=RemoteBlock), done)
        except (OSError, SandboxError, GradingError) as e:
            done = replace(done, error=f"{type(e).__name__}: {e}")
    return msgspec.msgpack.encode(done)


def _run(job: RemoteBlock, done: RemoteResult) -> RemoteResult:
    if mismatch := job.grading.python_mismatch:
        return replace(done, error=mismatch)
    with scratch_folder() as scratch:
        for name, content in job.files.items():
            file = scratch / os.fsdecode(name)
            file.parent.mkdir(parents=True, exist_ok=True)
            file.write_bytes(content)
        (path,) = (scratch / "copy").iterdir()
        results = scratch / "results"
        make_folder(results)
        grading = job.grading.moved_to(scratch / "tests")
        fields: dict[str, Any] = job.submission | {"work": msgspec.convert(job.submission["work"], dict[str, Work])}
        submission = Submission(path, piece=grading.syllabus.piece, kept_copy=path, **fields)
        graded = Graded(submission, results, costly=job.costly)
        BlockRunner(Processes(grading, results)).run(Block(graded, job.stage, job.todo, job.parts))
        runs = [RunFolder(run).packed() for run in sorted(graded.runs.glob("*"))]
        trouble = results / "trouble.log"
        log = trouble.read_text(errors="replace") if trouble.exists() else ""
        return replace(done, trouble=graded.trouble, not_judged=graded.not_judged, log=log, runs=runs)
