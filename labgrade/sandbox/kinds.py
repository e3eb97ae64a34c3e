"""The kinds of sandbox, and the choice of one that works on this machine. `labgrade.sandbox` describes them."""

import os
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Iterable, Sequence
from dataclasses import dataclass, replace
from pathlib import Path
from typing import IO, Any, Literal, TypedDict, Unpack

from labgrade.base.policy import Kind
from labgrade.sandbox import bubblewrap
from labgrade.sandbox.confine import STAGE, USER_NAME
from labgrade.sandbox.files import DEVICES, TEMPORARY, VisibleFiles, check_reachable
from labgrade.sandbox.process import Process, SandboxError, SandboxJob, take_user
from labwatch.wording import listed, shown_path

Rights = dict[str, Any]  # arguments of labgrade.sandbox.confine.confine

PROBE_TIMEOUT = 20.0  # s
UMASK = 0o022  # whatever the grader's is: a process may go on as another user, who must read the files that it made
CONFINE = Path(__file__).with_name("confine.py")
FORKED_FOLDERS = "/tmp/servers"  # in bubblewrap: contains the folders of forked processes that cannot mount their own
WITHOUT_SANDBOX = "If you trust all submissions, pass --sandbox none to `grade` or `verify`"


class Streams(TypedDict, total=False):
    """The open files of a process, as for subprocess.Popen. The standard streams are /dev/null by default."""

    stdin: int
    stdout: int | IO[bytes]
    stderr: int | IO[bytes]
    pass_fds: Sequence[int]


@dataclass
class Sandbox:
    """Starts processes that run a submission. Threads may share one; `choose` creates it.

    Another process can create an equal Sandbox from the fields, without trying out what works.
    """

    kind: Literal["bwrap", "user", "none"]
    python: str
    readable: list[str]  # absolute paths, as in the next two
    hidden: list[str]
    path: list[str]
    # Features of the sandbox that work on this machine:
    user_namespace: bool = False
    sized: bool = False  # bubblewrap can limit a tmpfs
    landlock: bool = False  # with `bwrap`: forked processes use Landlock, because they may not mount folders
    bwrap: str = "bwrap"  # the program that works: a judge has another PATH than the grader

    def __post_init__(self) -> None:
        self.line = f"sandbox {self.kind}"
        self.own_user = self.kind == "user" or (self.kind == "bwrap" and os.geteuid() == 0)
        self._files = VisibleFiles(self.python, self.readable, self.hidden)

    def start(self, target: str, arguments: Sequence[str] = (), **options: Any) -> Process:
        """Run the Python function `target` ("pytest:main") in a process, with sys.argv[1:] = `arguments`.

        `options` are the other fields of a SandboxJob, and the Streams. See `run`.
        """
        streams: Any = {name: options.pop(name) for name in Streams.__annotations__ if name in options}
        return self.run(SandboxJob(target, arguments, **options), **streams)

    def run(self, job: SandboxJob, **streams: Unpack[Streams]) -> Process:
        """Start a process for a job.

        Raises SandboxError if its user cannot reach the job's folders, and OSError if no process can start.
        """
        process = Process(take_user() if self.own_user else None, job, self.kind == "bwrap")
        try:
            options: dict[str, Any] = dict.fromkeys(("stdin", "stdout", "stderr"), subprocess.DEVNULL) | streams
            if process.user and self._needs_open_folders():
                check_reachable(job.copy, job.writable)
                if not (job.forks and self.kind == "user"):  # this fork server stays root
                    options |= {"user": process.user.id, "group": process.user.id, "extra_groups": []}
            if self.kind == "bwrap":
                command = [*self._bwrap_command(job), *self._python_command(job, self._rights_in_bwrap(job, process))]
                folder = None
            else:
                command = self._python_command(job, self._rights_without_bwrap(job, process))
                folder = job.copy
            process.begin(command, cwd=folder or "/", env=self._environment(process), umask=UMASK, **options)
        except BaseException:
            process.kill()
            raise
        return process

    def folder_of_copies(self, fork_server: Process) -> Path | None:
        """Return the folder in which each forked process has a subfolder, or None if they mount their own folders."""
        return Path(FORKED_FOLDERS) if self.kind == "bwrap" and self.landlock else fork_server.scratch

    def check(self, writable: Path) -> None:
        """Raise SandboxError if the users of submissions cannot reach the contents of a folder."""
        if self._needs_open_folders():
            check_reachable(writable / "*")

    def _needs_open_folders(self) -> bool:
        """Return whether another user opens the sandbox's paths. In bubblewrap without a user namespace, root does."""
        return self.own_user and (self.kind == "user" or self.user_namespace)

    def _environment(self, process: Process) -> dict[str, str]:
        home = str(process.scratch or "/tmp")
        return {
            "PATH": "/usr/local/bin:/usr/bin:/bin",
            "HOME": home,
            "USER": USER_NAME,
            "LOGNAME": USER_NAME,
            "TMPDIR": home,
            "LANG": "C.UTF-8",
            "PYTHONUNBUFFERED": "1",  # a killed process has written all its output
            "PYTHONPATH": os.pathsep.join(self.path),
            "MALLOC_ARENA_MAX": "2",  # by default each thread reserves 64 MB, which count towards the limit
        }

    def _python_command(self, job: SandboxJob, rights: Rights) -> list[str]:
        """Return the command line of Python, which runs labgrade.sandbox.confine and then the job's function."""
        limits = job.limits.resources(own_user=self.own_user, user_namespace=self.user_namespace)
        rights = rights | {"limits": limits, "calls": self.kind != "none"}
        call = f"{'fork_from' if job.forks else 'enter'}({job.target!r}, {list(job.arguments)!r}, **{rights!r})"
        text = f"{CONFINE.read_text(encoding='utf-8')}\n\n{call}\n"
        return [self.python, "-P", "-s", *(["-B"] if self.kind != "none" else []), "-c", text]

    def _bwrap_command(self, job: SandboxJob) -> list[str]:
        options = [*bubblewrap.NAMESPACES, "--hostname", "lab", "--die-with-parent"]
        if self.user_namespace:
            options.append("--unshare-user")
        elif self.own_user:
            options += [
                "--cap-add",
                "CAP_SETUID",
                "--cap-add",
                "CAP_SETGID",
            ]  # until labgrade.sandbox.confine drops them
        if job.forks and not self.landlock:  # to give each process folders of its own, and to kill it
            options += ["--cap-add", "CAP_SYS_ADMIN", "--cap-add", "CAP_KILL", "--dir", STAGE]
        options += bubblewrap.file_options(self._files, job, sized=self.sized)
        return [self.bwrap, *options, "--remount-ro", "/", "--chdir", str(job.copy or "/")]

    def _rights_in_bwrap(self, job: SandboxJob, process: Process) -> Rights:
        rights: Rights = {}
        if process.user and not self.user_namespace:
            rights["user"] = process.user.id, process.user.id
            if not job.forks:  # bubblewrap has mounted them for root, and before 0.5 it cannot set their mode
                rights["opened"] = [*TEMPORARY, *([str(job.copy)] if job.copy else [])]
        if job.copy:
            rights["copy"] = bubblewrap.ORIGINAL, str(job.copy)
        if job.forks and self.landlock:
            rights["scratch"] = FORKED_FOLDERS
            rights["files"] = self._landlock_rules(job, self._files.shown, [])  # bubblewrap covers the hidden files
        elif job.forks:
            own_copy = {str(job.copy): job.limits.folder_size} if job.copy else {}
            rights["folders"] = dict.fromkeys(TEMPORARY, job.limits.file_size) | own_copy
            rights["kept"] = bubblewrap.shown_below_tmp(self._files)
        return rights

    def _rights_without_bwrap(self, job: SandboxJob, process: Process) -> Rights:
        rights: Rights = {"parent": os.getpid() if sys.platform == "linux" else 0}
        if job.forks:
            rights["scratch"] = str(process.scratch)
            if job.copy:
                rights["copy"] = str(job.copy), str(job.copy)
            if process.user:
                rights["user"] = process.user.id, process.user.id
            if not self.landlock:  # only here: without a fork server, the harness shares the process, and may read them
                rights["hidden"] = self._files.hidden
        elif job.copy and self.kind == "user":
            rights["copy"] = str(job.copy), f"{process.scratch}/{job.copy.name}"
        if self.landlock:
            visible, listed = self._files.without_hidden()
            rights["files"] = self._landlock_rules(job, visible, listed, None if job.forks else process.scratch)
        return rights

    @staticmethod
    def _landlock_rules(job: SandboxJob, visible: list[str], listed: list[str], home: Path | None = None) -> object:
        """Return the paths that a process may read, only list, and write."""
        read = [*visible, *DEVICES, *([str(job.copy)] if job.copy else [])]
        return read, listed, [*(str(path) for path in (home, job.writable) if path), "/dev/null"]

    @property
    def _hides_files(self) -> bool:
        return self.kind == "bwrap" or self.landlock

    def keep_secret(self, paths: Iterable[Path]) -> None:
        """Hide files and folders even inside shown ones, and confirm it with a process. Call this before other methods.

        Raises SandboxError if the sandbox does not hide one, or cannot hide any.
        """
        if self.kind == "none":
            return
        if not self._hides_files:  # other modes of the files would not help: each submission has a readable copy
            raise SandboxError(
                "the sandbox user cannot hide files without Landlock, so a submission could read solutions, other "
                "submissions and the grades. Use a machine on which bubblewrap works, or Linux 5.13 or later with "
                f"Landlock enabled. {WITHOUT_SANDBOX}"
            )
        secrets = [path.absolute() for path in paths if not self._files.lie_in(path)]  # the staff may grade the lab
        self.hidden = [*self.hidden, *map(str, filter(self._files.surround, secrets))]
        self._files = VisibleFiles(self.python, self.readable, self.hidden)
        if readable := listed([shown_path(path) for path in self._find_readable(secrets)]):
            raise SandboxError(f"the sandbox {self.kind} does not hide {readable}: move the course to another folder")

    def _find_readable(self, paths: Sequence[Path]) -> list[Path]:
        """Return the files that a process can read, and the folders in which it can read the first file."""
        files = [next(filter(os.path.isfile, path.rglob("*")), path) if path.is_dir() else path for path in paths]
        with tempfile.TemporaryFile() as names, tempfile.TemporaryFile() as numbers:
            names.write(b"\0".join(os.fsencode(os.path.realpath(file)) for file in files))
            names.seek(0)
            with self.run(
                SandboxJob("__main__:find_readable", forks=True), stdin=names.fileno(), stdout=numbers
            ) as process:
                if process.wait(PROBE_TIMEOUT) != 0:
                    raise SandboxError(f"the sandbox {self.kind} could not confirm that it hides the course's files")
            numbers.seek(0)
            return [paths[int(number)] for number in numbers]

    def describe(self) -> str:
        """The protection by `bwrap` or `user` in one line."""
        user = "runs as a separate user" if self.own_user else "has a user namespace of its own"
        files = "sees Python, the lab and itself" if self._hides_files else "can read all world-readable files"
        return f"sandbox {self.kind}: a submission {user}, and {files}; no network"

    def probe(self) -> str:
        """Run a process that does nothing. Return "" if it works, and the reason otherwise."""
        try:
            if self._needs_open_folders():
                check_reachable(*map(Path, filter(os.path.exists, self._files.shown)))
            job = SandboxJob("__main__:probe", forks=True)
            with self.run(job, stdout=subprocess.PIPE, stderr=subprocess.STDOUT) as process:
                status = process.wait(PROBE_TIMEOUT)
        except (OSError, SandboxError) as e:
            return str(e)
        return "" if status == 0 else process.last_line or f"a probe run ended with status {status}"


def choose(
    kind: Kind,
    *,
    readable: Sequence[Path],
    hidden: Sequence[Path] = (),
    path: Sequence[Path] = (),
    python: str = sys.executable,
) -> Sandbox:
    """Return the sandbox of this kind, or for "auto" the strongest that works here. Raises SandboxError.

    `readable` are the files and folders that a process sees in addition to Python's and the submission's: the lab.
    `hidden` are files and folders inside them that it does not see, nor their bytecode: solutions and files for staff.
    `path` is the beginning of its module search path, for a lab that is not installed.
    """
    python = os.path.abspath(python)  # a path with `..` may lead through a folder that the sandbox lacks
    seen, unseen, imports = ([str(one.absolute()) for one in some] for some in (readable, hidden, path))
    none = Sandbox("none", python, seen, unseen, imports)
    reasons: list[str] = []
    for name, find in (("bwrap", _find_bwrap), ("user", _find_user)):
        if kind in ("auto", name):
            try:
                sandbox = find(none)
            except SandboxError as e:
                reasons.append(f"{name} does not work here ({e})")
            else:
                sandbox.line = "; ".join([sandbox.describe(), *reasons])
                return sandbox
    if kind in ("bwrap", "user"):
        raise SandboxError(f"--sandbox {kind}: {reasons[0]}")
    if kind == "auto":
        raise SandboxError(
            f"there is no sandbox, so a submission could read and change all your files: {'; '.join(reasons)}. "
            f"{WITHOUT_SANDBOX}"
        )
    none.line = "sandbox none: a submission can read and change all your files"
    return none


def _find_bwrap(base: Sandbox) -> Sandbox:
    """Return a variant of `bwrap` that works on this machine, with the paths of `base`. Raises SandboxError."""
    if sys.platform != "linux":
        raise SandboxError("it needs Linux")
    if not (program := shutil.which("bwrap")):
        raise SandboxError("it is not installed: install the package bubblewrap")
    as_root = replace(base, kind="bwrap", bwrap=os.path.abspath(program), sized=True)
    as_user = replace(as_root, user_namespace=True)
    # In a container, root may lack the rights to use namespaces without a user namespace.
    usual = [as_root, as_user] if as_root.own_user else [as_user]
    reasons = []
    for sandbox in (*usual, replace(as_user, landlock=True)):
        reason = sandbox.probe()
        if "--size" in reason:  # bubblewrap before 0.7 lacks the option, and one with the setuid bit refuses it
            sandbox.sized = False
            reason = sandbox.probe()
        if not reason:
            return sandbox
        reasons.append(reason)
    errors = "; as another user: ".join(reasons[: len(usual)])
    remedy = bubblewrap.remedy_for(errors)
    raise SandboxError(f"{errors}. {remedy}" if remedy else errors)


def _find_user(base: Sandbox) -> Sandbox:
    """Return a variant of `user` that works on this machine, with the paths of `base`. Raises SandboxError."""
    if os.geteuid() != 0 or sys.platform != "linux":
        raise SandboxError("it needs root, on Linux")
    for landlock in (True, False):
        sandbox = replace(base, kind="user", landlock=landlock)
        reason = sandbox.probe()
        if not reason:
            return sandbox
    raise SandboxError(reason)
