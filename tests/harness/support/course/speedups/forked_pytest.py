"""Fork the grader's runs of pytest from a process that has imported pytest and the lab, as support.fork_server does.

The grader starts pytest to list the tests, and as the judge of each block. A forked judge runs the grader's own command,
with its limits, folder and environment. Processes in a sandbox start as usual, and so does every process of a grader
that a test has started as a program.
"""

import atexit
import contextlib
import functools
import gc
import importlib
import json
import os
import socket
import subprocess
import sys
import tempfile
import threading
import time
import traceback
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any, NoReturn

from support import fork_server

HARNESS = str(Path(__file__).parents[3])
MAX_MESSAGE = 1 << 20  # bytes


class ForkingSubprocess:
    """A replacement for the module `subprocess` in the grader's modules."""

    def __getattr__(self, name: str) -> Any:
        return getattr(subprocess, name)

    def Popen(self, command: Sequence[str], **options: Any) -> Any:
        """Fork a judge, and start any other process."""
        *program, code = command
        is_judge = program[1:] == ["-P", "-s", "-c"] and "\nenter('pytest:main', " in code
        if not is_judge or (options["stdout"], options["stderr"]) != (subprocess.PIPE, subprocess.STDOUT):
            return subprocess.Popen(command, **options)
        code = code.replace(f"'parent': {os.getpid()},", "'parent': os.getppid(),")  # it dies with the fork server
        reader, writer = os.pipe()
        try:
            judge = ForkedProcess(code, options["cwd"], options["env"], [writer, writer], options["umask"])
        finally:
            os.close(writer)
        judge.stdout = open(reader, "rb")  # noqa: SIM115  # the grader closes it
        return judge

    def run(self, command: Sequence[str], **options: Any) -> subprocess.CompletedProcess[str]:
        """Fork the run that lists the tests, and start any other process."""
        if command[1:4] != ["-P", "-m", "pytest"]:
            return subprocess.run(command, **options)
        code = f"import runpy, sys; sys.argv = {command[3:]!r}; runpy.run_module('pytest', run_name='__main__')"
        with tempfile.TemporaryFile("w+") as out, tempfile.TemporaryFile("w+") as err:
            status = ForkedProcess(code, os.getcwd(), options["env"], [out.fileno(), err.fileno()]).wait()
            out.seek(0)
            err.seek(0)
            return subprocess.CompletedProcess(command, status, out.read(), err.read())


class ForkedProcess:
    """`python -c CODE` in a session of its own, with the part of Popen's interface that the grader uses."""

    def __init__(self, code: str, cwd: object, env: Mapping[str, str], outputs: list[int], umask: int = 0o022) -> None:
        self.pid = _ask({"start": [code, str(cwd), dict(env), umask]}, outputs)
        self.returncode: int | None = None
        self.stdout: Any = None

    def poll(self) -> int | None:
        if self.returncode is None:
            self.returncode = _ask({"poll": self.pid})
        return self.returncode

    def wait(self) -> int:
        while (status := self.poll()) is None:
            time.sleep(0.02)
        return status


_starting = threading.Lock()  # the grader runs blocks in several threads


def _ask(request: dict[str, Any], files: Sequence[int] = ()) -> Any:
    """Send a request to the fork server, with a pipe for its answer."""
    with _starting:
        server = _server()
    reader, writer = os.pipe()
    with open(reader) as answer:
        try:
            socket.send_fds(server, [json.dumps(request).encode()], [writer, *files])
        finally:
            os.close(writer)
        return json.loads(answer.readline())


@functools.cache
def _server() -> socket.socket:
    ours, theirs = socket.socketpair(type=socket.SOCK_SEQPACKET)
    code = f"import sys; sys.path.append({HARNESS!r}); import {__name__} as module; module.serve()"
    environment = {  # Python reads these at its start
        "LANG": "C.UTF-8",
        "PYTHONUNBUFFERED": "1",
        "MALLOC_ARENA_MAX": "2",
        "PYTHONPATH": str(Path(HARNESS).parent.parent),  # this copy of the lab, even if another one is installed
    }
    with theirs:
        server = subprocess.Popen(
            [sys.executable, "-P", "-s", "-c", code],
            stdin=theirs,
            stdout=subprocess.DEVNULL,
            cwd="/",
            env=environment,
            start_new_session=True,
        )
    atexit.register(server.wait)
    atexit.register(ours.close)
    return ours


def serve() -> None:
    """Answer the requests on stdin until it is closed."""
    sys.path.remove(HARNESS)
    fork_server._preload()
    importlib.import_module("labgrade.sandbox.kinds")
    importlib.import_module("labrun.installation.version").lab_version()  # it reads the whole harness, and is cached
    gc.freeze()
    requests = socket.socket(fileno=os.dup(0))
    while True:
        message, files, _, _ = socket.recv_fds(requests, MAX_MESSAGE, 3)
        if not message:
            return
        match json.loads(message):
            case {"start": job}:
                answer = os.fork()
                if answer == 0:
                    requests.close()
                    _become(files, *job)
                while os.getsid(answer) != answer:  # the grader may kill its group at once
                    time.sleep(0.001)
            case {"poll": pid}:
                has_ended, status = os.waitpid(pid, os.WNOHANG)
                answer = os.waitstatus_to_exitcode(status) if has_ended else None
        with contextlib.suppress(BrokenPipeError):  # a signal has interrupted the test
            os.write(files[0], f"{json.dumps(answer)}\n".encode())
        for file in files:
            os.close(file)


def _become(files: list[int], code: str, cwd: str, environment: dict[str, str], umask: int) -> NoReturn:
    os.setsid()
    os.umask(umask)
    os.chdir(cwd)
    nothing = os.open(os.devnull, os.O_RDONLY)
    for number, file in enumerate([nothing, *files[1:]]):
        os.dup2(file, number)
    for file in (nothing, *files):
        os.close(file)
    os.environ.clear()
    os.environ.update(environment)
    tempfile.tempdir = None  # so that TMPDIR is read again
    sys.path[:0] = environment["PYTHONPATH"].split(os.pathsep)
    status = 0
    try:
        exec(code, {"__name__": "__main__"})
    except SystemExit as e:
        status = e.code
    except BaseException:
        traceback.print_exc()
        status = 1
    fork_server._exit(status)
