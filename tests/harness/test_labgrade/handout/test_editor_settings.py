"""Tests of a handout's settings for editors: they hide only the tools, and their debugger stops in the student's Raft."""

from __future__ import annotations

import itertools
import json
import os
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from conftest import REPOSITORY
from labgrade.handout.contents import Handout

SETTINGS = ".vscode/settings.json"


@pytest.fixture
def handout(tmp_path: Path) -> Path:
    Handout("3A").make(tmp_path / "lab")
    return tmp_path / "lab"


def git(folder: Path, *arguments: str) -> list[str]:
    return subprocess.run(["git", *arguments], cwd=folder, capture_output=True, text=True, check=True).stdout.split()


@pytest.mark.skipif(not shutil.which("git"), reason="git is missing")
def test_each_program_hides_the_same_tools(handout: Path) -> None:
    git(handout, "init", "-q")
    git(handout, "add", ".")
    skipped = set(git(handout, "ls-files", "--cached", "--ignored", "--exclude-from=.ignore"))  # as ripgrep reads it
    folded = set(git(handout, "ls-files", ":(attr:linguist-generated)"))
    patterns = json.loads((handout / SETTINGS).read_text())["files.exclude"]
    hidden = [file for pattern in patterns for folder in handout.glob(pattern) for file in folder.rglob("*")]
    assert skipped == folded == {file.relative_to(handout).as_posix() for file in hidden if file.is_file()}

    assert {"labrun/plugin.py", "raft/_harness/services.py", "kvraft/_harness/client.py"} <= skipped
    shown = {name.partition("/")[0] for name in set(git(handout, "ls-files")) - skipped if "/" in name}
    assert shown == {".vscode", "docs", "kvraft", "labgob", "labrpc", "raft", "tests"}


def test_update_keeps_the_settings_of_a_student(handout: Path) -> None:
    (handout / SETTINGS).write_text("{}")
    (handout / ".ignore").unlink()
    Handout("3A").update(handout)
    assert (handout / SETTINGS).read_text() == "{}"
    assert "pytestEnabled" in (handout / f"{SETTINGS}.new").read_text()
    assert (handout / ".ignore").exists()


class Editor:
    """Talks to debugpy as VS Code does, in the Debug Adapter Protocol."""

    def __init__(self, adapter: subprocess.Popen[bytes]) -> None:
        self._adapter = adapter
        self._numbers = itertools.count(1)

    def send(self, command: str, **arguments) -> None:
        message = {"seq": next(self._numbers), "type": "request", "command": command, "arguments": arguments}
        body = json.dumps(message).encode()
        self._adapter.stdin.write(b"Content-Length: %d\r\n\r\n%s" % (len(body), body))
        self._adapter.stdin.flush()

    def wait_for(self, name: str) -> dict:
        """Return the body of the next event or response with this name."""
        while True:
            length = int(self._adapter.stdout.readline().partition(b":")[2])
            self._adapter.stdout.readline()
            message = json.loads(self._adapter.stdout.read(length))
            found = message.get("event") or message.get("command")
            if found == name:
                return message.get("body", {})
            assert found != "terminated", f"the program has ended before {name}"

    def ask(self, command: str, **arguments) -> dict:
        self.send(command, **arguments)
        return self.wait_for(command)

    def wait_for_stop(self) -> tuple[int, dict]:
        """Return the thread that has stopped, and its innermost frame."""
        thread = self.wait_for("stopped")["threadId"]
        return thread, self.ask("stackTrace", threadId=thread)["stackFrames"][0]


@pytest.mark.release
def test_debugger_stops_and_steps_in_the_raft(handout: Path) -> None:
    raft = handout / "raft/raft.py"
    shutil.copyfile(REPOSITORY / "raft/raft.py", raft)
    lines = raft.read_text().splitlines()
    line = lines.index("        with self.mu:", lines.index("    def GetState(self) -> tuple[int, bool]:")) + 1
    text = (handout / ".vscode/launch.json").read_text().replace("${workspaceFolder}", handout.as_posix())
    configuration = json.loads(text)["configurations"][0] | {"console": "internalConsole"}  # there is no terminal

    command = [sys.executable, "-m", "debugpy.adapter"]
    environment = os.environ | {"PYTHONPATH": str(handout)}  # in place of an installation
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, env=environment) as adapter:
        editor = Editor(adapter)
        editor.ask("initialize", adapterID="debugpy")
        editor.send("launch", **configuration)
        editor.wait_for("initialized")
        editor.ask("setBreakpoints", source={"path": str(raft)}, breakpoints=[{"line": line}])
        editor.send("configurationDone")

        thread, frame = editor.wait_for_stop()
        assert (Path(frame["source"]["path"]), frame["line"]) == (raft, line)
        assert editor.ask("evaluate", expression="self.me", frameId=frame["id"])["result"] in ("0", "1", "2")

        editor.ask("setBreakpoints", source={"path": str(raft)}, breakpoints=[])
        editor.send("stepIn", threadId=thread)
        thread, frame = editor.wait_for_stop()
        assert (Path(frame["source"]["path"]), frame["line"]) == (raft, line + 1)  # and not in the simulated lock

        editor.send("continue", threadId=thread)
        assert editor.wait_for("exited")["exitCode"] == 0
        editor.send("disconnect")
