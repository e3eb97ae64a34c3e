"""The manual's Dask commands listen only on the address that the user gives."""

import shlex
import subprocess
import sys
from contextlib import ExitStack

import pytest

from labgrade.base.paths import DOCS


def test_commands_of_the_manual_listen_only_on_their_host(tmp_path):
    distributed = pytest.importorskip("distributed")
    psutil = pytest.importorskip("psutil")
    lines = [line for line in (DOCS / "platforms.md").read_text().splitlines() if line.startswith("dask ")]
    assert all("--host $HOST --dashboard-address $HOST:" in line for line in lines)  # before anything listens
    processes = []
    with ExitStack() as stack:
        for line, option in zip(lines, ["--port=0", "--nworkers=1"], strict=True):
            command = [sys.executable, "-m", *shlex.split(line.replace("$HOST", "127.0.0.1")), option]
            process = stack.enter_context(subprocess.Popen(command, cwd=tmp_path))
            stack.callback(process.terminate)
            processes.append(psutil.Process(process.pid))
        with distributed.Client(scheduler_file=str(tmp_path / "cluster.json"), set_as_default=False) as client:
            client.wait_for_workers(1, timeout=100)
        processes += processes[-1].children(recursive=True)
        sockets = [each for process in processes for each in process.net_connections() if each.status == "LISTEN"]
    assert {each.laddr.ip for each in sockets} == {"127.0.0.1"}
