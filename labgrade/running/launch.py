"""Start the processes of a grading: pytest with the lab's tests, with captured output and limits.

The process that runs trials is a judge: it executes no line of the submission, has the grader's rights, and starts each
server in the sandbox (labgrade.sandbox.servers). In a hunt, the submission and the harness share a process in the
sandbox, which is much faster. The gallery's trusted solutions also share one with the harness, but without a sandbox. A
process starts in a copy of the submission's folder, or for a trusted solution in the folder itself.
"""

import compileall
import subprocess
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any

from labgrade.base import paths
from labgrade.base.course_solutions import secret_files
from labgrade.base.errors import GradingError
from labgrade.base.own_lab_files import given_modules, private_files
from labgrade.base.policy import Grading
from labgrade.base.selection import collect, pytest_arguments
from labgrade.sandbox.kinds import choose
from labgrade.sandbox.process import MEGABYTE, OVERHEAD, Limits, Process, SandboxError
from labgrade.sandbox.servers import describe_servers
from labgrade.store.trial_results import Block
from labgrade.submissions.find_solution import Work, folder_of
from labgrade.submissions.given_modules import add_modules
from labgrade.worker.run_folder import RunFolder, RunPlan, Stage
from labrun import HOME, PACKAGES
from labrun.check.worker.exchange import Task, worker_arguments
from labrun.installation.description import Lab
from labrun.installation.lab_files import SOLUTIONS
from labrun.installation.version import lab_version, running_python
from labrun.record import Mode
from labrun.trial_id import TrialKey

__all__ = ["Processes", "collect"]

UNLIMITED = 1 << 46  # bytes of address space, which threads reserve for stacks; `Processes.memory` limits their use
MAX_SERVERS = 7  # in one trial


class Processes:
    """Starts the processes of one grading, whose results go to `out`. Raises GradingError without a sandbox."""

    def __init__(self, grading: Grading, out: Path, secrets: Sequence[Path] = (), *, has_secrets: bool = True) -> None:
        """`secrets` are the files and folders besides `out` that no submission may read.

        Without `has_secrets`, the machine has only one submission and no solution, as an autograder's container does.
        """
        self.grading = grading
        labs = [HOME / name for name in PACKAGES]
        syllabus, own_tests = grading.syllabus, list(map(Path, grading.tests))
        libraries = paths.additional_libraries()
        public_tests, hidden_files = list(map(Path, grading.for_students().tests)), grading.hidden_files()
        readable = [*labs, *syllabus.test_files, *public_tests, *libraries]
        hidden = [*(HOME / file for file in SOLUTIONS), *paths.STAFF_FOLDERS, *secret_files(grading), *hidden_files]
        self._given_modules: dict[str, Path] = {}
        if syllabus.own_lab:
            hidden += private_files(syllabus.own_lab, own_tests)
            self._given_modules = given_modules(syllabus.own_lab, public_tests)
        for folder in labs:  # sandboxed processes cannot store bytecode, so each would compile the harness again
            compileall.compile_dir(folder, quiet=2)
        try:
            self._no_sandbox = choose("none", readable=[], path=[HOME, *libraries])
            kind, hidden = ("none", []) if grading.trusted else (grading.sandbox, hidden)
            self._sandbox = choose(kind, readable=readable, hidden=hidden, path=[HOME, *libraries])
            self._sandbox.check(out)
            if has_secrets:
                self._sandbox.keep_secret([out, *secrets, *hidden_files])
        except SandboxError as e:
            raise GradingError(str(e)) from None
        self.line = self._sandbox.line  # names the sandbox in the output

    def memory(self, stage: Stage) -> int:
        """Return how many bytes a process and its descendants may use."""
        g = self.grading
        limit = g.memory * MEGABYTE * (MAX_SERVERS if g.isolated(stage) else 1) + OVERHEAD
        return min(limit, g.memory_in_all * MEGABYTE) if g.memory_in_all else limit

    def plan(
        self,
        block: Block,
        run: RunFolder,
        trials: list[TrialKey],
        copy: str = "",
        servers: dict[str, Any] | None = None,
    ) -> None:
        """Write the plan of a run into its folder. Raises OSError."""
        g, stage, submission = self.grading, block.stage, block.graded.submission
        isolated = g.isolated(stage)
        mode: Mode
        if g.virtual(stage):  # with or without isolated servers
            mode = "virtual"
        elif isolated:
            mode = "isolated"
        else:
            mode = "real"
        plan = RunPlan(
            stage,
            mode,
            g.seed,
            copy,
            lab_version(),
            submission.digest,
            trials,
            isolated=isolated,
            python=running_python(),
        )
        run.prepare(plan, Task(trials, submission.called, servers, seeks_harm=stage == "scenarios"))

    def start(
        self, block: Block, copy: Path, run: RunFolder, options: Sequence[str] = (), stdout: int = subprocess.PIPE
    ) -> Process:
        """Start a process for a block's remaining trials. `options` are for pytest. Raises OSError and SandboxError."""
        g, stage, todo = self.grading, block.stage, block.left
        solution = block.graded.submission.solution
        folder, _, inside = solution.partition("/")
        if inside:  # the submission is a folder: start in it, because it may open files there
            copy, solution = copy / folder, inside
        work = block.graded.submission.work
        below = "" if inside else f"{folder}/"  # a submission that is a package runs from its parent
        labs = [g.lab_of(test, block.parts.get(test, "")) for test in dict.fromkeys(key.test for key in todo)]
        add_modules(self._given_modules, copy / solution, copy)
        judge = g.isolated(stage)
        virtual = g.virtual(stage)
        seconds = int(g.limit_of(stage) * len(todo)) + 60
        if virtual:
            limits = Limits(memory=g.memory * MEGABYTE, seconds=seconds)
        else:  # real threads: the judge's own, or all servers' threads if they share this process
            limits = Limits(memory=UNLIMITED, seconds=10 * seconds, processes=5000)
        servers = None
        if judge:
            # Real threads reserve address space for their stacks.
            address_space = g.memory * MEGABYTE * (1 if virtual else 4)
            limits_of_server = Limits(memory=address_space, seconds=seconds, processes=512 * MAX_SERVERS)
            servers = describe_servers(self._sandbox, limits_of_server)
        self.plan(block, run, todo, str(copy), servers)
        trials = max(key.trial for key in todo) + 1
        walks = g.hunt if stage == "hunt" else 1  # which the task for the scenarios leaves out
        arguments = [
            *pytest_arguments(g if stage == "trials" else g.for_students()),  # a hunt shares its process
            *worker_arguments(run.box),
            f"--report={run.box / 'report'}",
            *([f"--{g.mode}"] if g.mode != "real" else []),
            *(["--isolate", "-p", "labgrade.sandbox.servers"] if judge else []),
            *([f"--trials={trials}", f"--paper-rules={g.paper}"] if stage == "trials" else [f"--hunt={walks}x"]),
            *options,
            *_choose_solutions(g, labs, solution, work, below),
            f"--timeout={0 if virtual else g.limit_of(stage)}",
        ]
        return (self._no_sandbox if judge else self._sandbox).start(
            "pytest:main",
            arguments,
            copy=copy,
            limits=limits,
            writable=run.box,
            stdout=stdout,
            stderr=subprocess.STDOUT,
        )


def _choose_solutions(
    g: Grading, labs: Sequence[Lab], solution: str, work: Mapping[str, Work], below: str
) -> list[str]:
    """Return the options that name the pieces of a submission for the tests of some labs. Raises Refused.

    A trusted solution is the lab's subject, and runs on the course's solutions or the references for the other pieces.
    """
    if g.trusted:
        lab = max(labs, key=lambda lab: len(lab.pieces))
        bases = [f"{piece.option}={g.solutions[piece.key]}" for piece in lab.pieces[:-1] if piece.key in g.solutions]
        return [*bases, f"{lab.subject.option}={solution}"]
    later = dict.fromkeys(piece for lab in labs for piece in lab.pieces[1:])
    options = [f"{piece.option}={below}{folder_of(work[piece.key])}" for piece in later]
    return [*options, f"{labs[0].pieces[0].option}={solution}"]
