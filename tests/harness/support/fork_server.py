"""Run `python -m MODULE` in a process that is forked from one which has imported pytest and the lab.

Most of a short run of pytest goes into starting Python and importing modules. A forked process skips both, and still has
its own threads, signals, output and exit status. Tests of the start itself need a new interpreter instead.

A run without --seed gets a seed that depends only on the test, and on the number of its runs so far.
"""

import atexit
import collections
import functools
import gc
import importlib
import inspect
import json
import os
import random
import runpy
import signal
import subprocess
import sys
import tempfile
import threading
import types
from pathlib import Path
from typing import NoReturn

import pytest

PRELOADED = (
    "email.policy",  # for the plugins' names in pytest's header
    "importlib.metadata._adapters",
    "labrun.explain.stored_form",
    "labrun.labs.raft.diagnoses",
    "labrun.labs.raft.hunt.parts",
    "labrun.labs.raft.narrator",
    "labrun.labs.raft.rules",
    "labrun.labs.raft.tools",
    "labrun.report.code_rows",
    "labrun.report.mistakes",
    "labrun.run.isolated.judge.run",
    "labrun.run.real_time",
    "labrun.run.trial_recorder",
    "labrun.run.virtual_time",
    "labrun.session.hunts.hunt_items",
    "labrun.session.items.lab_test_runner",
    "labrun.session.terminal.run_notes",
    "labsim.race.detector",
    "labwatch.findings.origins.choice",
    "labwatch.picture",
    "pdb",
    "unittest.mock",
)


def run_module(module: str, *args: object, cwd: Path | None = None) -> subprocess.CompletedProcess[str]:
    """Run `python -m module args` with the current environment and without input, and return its status and output."""
    command = [module, *map(str, args)]
    if sys.platform != "linux":  # Windows cannot fork, and macOS's libraries may crash after a fork
        command = [sys.executable, "-m", *command]
        return subprocess.run(command, cwd=cwd, stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False)
    server = _server()
    with tempfile.NamedTemporaryFile("r") as out, tempfile.NamedTemporaryFile("r") as err:
        request = [command, os.path.abspath(cwd or "."), dict(os.environ), out.name, err.name, _next_seed()]
        print(json.dumps(request), file=server.stdin, flush=True)
        pid = int(server.stdout.readline())
        try:
            status = int(server.stdout.readline())
        except BaseException:  # Ctrl-C, or the test's time limit
            os.kill(pid, signal.SIGKILL)
            server.stdout.readline()
            raise
        return subprocess.CompletedProcess(command, status, out.read(), err.read())


_runs: collections.Counter[str] = collections.Counter()  # by test


def _next_seed() -> str:
    test = os.environ.get("PYTEST_CURRENT_TEST", "").partition("::")[2]
    _runs[test] += 1
    return f"{test} {_runs[test]}"


@functools.cache
def _server() -> subprocess.Popen[str]:
    server = subprocess.Popen([sys.executable, __file__], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
    atexit.register(server.communicate)
    return server


def _serve() -> None:
    """Fork for each request on stdin, and answer with the child's process id and then with its exit status."""
    _preload()
    for line in sys.stdin:
        pid = os.fork()
        if pid == 0:
            _exit(_run(*json.loads(line)))
        print(pid, flush=True)
        print(os.waitstatus_to_exitcode(os.waitpid(pid, 0)[1]), flush=True)


def _preload() -> None:
    """Import modules in a run without tests, so that pytest imports its plugins itself."""
    os.environ["PYTEST_ADDOPTS"] = "-p no:hypothesispytest -p no:terminal -p no:cacheprovider"
    os.environ.pop("PYTEST_PLUGINS", None)  # those of the first request
    with tempfile.TemporaryDirectory() as empty:
        pytest.main([empty], [_Preloader()])
    # pytest lists the files of all installed plugins, to rewrite their asserts. They are imported by now.
    mark_plugins = pytest.Config._mark_plugins_for_rewrite
    pytest.Config._mark_plugins_for_rewrite = lambda config, hook, disable_autoload: mark_plugins(config, hook, True)
    inspect.getmodule(compile("", "unknown", "exec"))  # fills the cache of all modules' files, for pytest's tracebacks
    gc.collect()
    gc.freeze()


class _Preloader:
    def pytest_sessionstart(self) -> None:
        for name in PRELOADED:
            importlib.import_module(name)


def _run(command: list[str], cwd: str, environment: dict[str, str], out: str, err: str, seed: str) -> int:
    for number, (path, mode) in enumerate([(os.devnull, "r"), (out, "w"), (err, "w")]):
        with open(path, mode) as file:
            os.dup2(file.fileno(), number)
    os.chdir(cwd)
    os.environ.clear()
    os.environ.update(environment)
    tempfile.tempdir = None  # so that TMPDIR is read again
    sys.path[:0] = [cwd, *filter(None, environment.get("PYTHONPATH", "").split(os.pathsep))]
    sys.argv = command
    sys.modules["labrun.session.command_line.seeds"].random = types.SimpleNamespace(
        SystemRandom=lambda: random.Random(seed)
    )
    try:
        runpy.run_module(command[0], run_name="__main__", alter_sys=True)
    except SystemExit as e:
        if not isinstance(e.code, int):
            raise
        return e.code
    return 0


def _exit(status: int) -> NoReturn:
    """End as Python does, but without freeing all objects, which would copy most of the parent's memory."""
    threading._shutdown()
    atexit._run_exitfuncs()
    sys.stdout.flush()
    sys.stderr.flush()
    os._exit(status)


if __name__ == "__main__":
    _serve()
