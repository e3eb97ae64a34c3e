"""Tests of a handout in an editor. They run the commands of VS Code, with the options in the handout's own settings."""

import itertools
import json
import os
import re
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from conftest import REPOSITORY
from labgrade.__main__ import main
from labgrade.handout.contents import Handout
from labrun.installation.lab_files import SOLUTIONS
from support.changes import edit
from tools.correct_rafts import plain_raft

SETTINGS = ".vscode/settings.json"
LAUNCH = ".vscode/launch.json"
CLICKED = {  # by lab: a test, and a method with which the student's file takes part in it
    "raft": ("tests/test_2a.py::TestInitialElection2A", "raft/raft.py", "GetState"),
    "kvraft": ("tests/test_3a.py::TestOnePartition3A", "kvraft/server.py", "commit"),
    "shardctrler": ("tests/test_4a.py::TestMulti", "shardctrler/server.py", "commit"),
}


@pytest.fixture
def handout(tmp_path: Path) -> Path:
    Handout("4A").make(tmp_path / "lab")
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

    assert {"labrun/plugin.py", "labrun/labs/raft/harness/services.py", "kvraft/_harness/client.py"} <= skipped
    shown = {name.partition("/")[0] for name in set(git(handout, "ls-files")) - skipped if "/" in name}
    assert shown == {".vscode", "docs", "kvraft", "labgob", "labrpc", "raft", "shardctrler", "shardkv", "tests"}


def test_update_keeps_the_settings_of_a_student(handout: Path) -> None:
    (handout / SETTINGS).write_text("{}")
    (handout / ".ignore").unlink()
    Handout("3A").update(handout)
    assert (handout / SETTINGS).read_text() == "{}"
    assert "pytestEnabled" in (handout / f"{SETTINGS}.new").read_text()
    assert (handout / ".ignore").exists()


@pytest.mark.parametrize("own", ['{"name": "Mine"}', ""])
def test_update_adds_debug_test_to_the_configurations_of_a_student(handout: Path, own: str) -> None:
    expected = [debug_test(handout), *([json.loads(own)] if own else [])]
    comment = '// my "configurations": [\n'
    (handout / LAUNCH).write_text(f'{comment}{{"configurations": [{own}]}}')
    for _ in range(2):
        Handout("4A").update(handout)
        text = (handout / LAUNCH).read_text()
        assert text.startswith(comment)
        assert json.loads(text.removeprefix(comment))["configurations"] == expected


# --- wrong ways to start ---


def python_in(handout: Path, *arguments: str) -> subprocess.CompletedProcess[str]:
    command = [sys.executable, *arguments]
    return subprocess.run(command, cwd=handout, env=environment_of(handout), capture_output=True, text=True)


def environment_of(handout: Path) -> dict[str, str]:
    """The path stands for an installation. The editor's plugin only listens, so an empty one will do."""
    (handout.parent / "vscode_pytest.py").touch()
    return os.environ | {"PYTHONPATH": os.pathsep.join([str(handout), str(handout.parent)])}


def test_run_button_on_each_starter_file_names_the_command(handout: Path) -> None:
    for name in SOLUTIONS:
        (line,) = python_in(handout, "-S", name).stderr.splitlines()
        assert re.search(r"pytest -m \d[AB] --sim$", line)


@pytest.mark.release
@pytest.mark.parametrize("library", ["msgspec", "greenlet"])
def test_interpreter_without_a_library_gets_one_line(handout: Path, library: str) -> None:
    done = python_in(handout, "-c", f"import sys, pytest; sys.modules[{library!r}] = None; pytest.main([])")
    (line,) = done.stderr.strip().splitlines()
    assert "choose .venv as your editor's interpreter" in line


# --- the Testing view ---


def editors_arguments(handout: Path, *more: str) -> list[str]:
    options = json.loads((handout / SETTINGS).read_text())["python.testing.pytestArgs"]
    return ["-p", "vscode_pytest", *options, f"--rootdir={handout}", *more]


def click(handout: Path, *more: str) -> subprocess.CompletedProcess[str]:
    return python_in(handout, "-m", "pytest", *editors_arguments(handout, *more))


def seed_in(done: subprocess.CompletedProcess[str]) -> str:
    return re.findall(r"--seed (\d+)", done.stdout)[-1]


def solve(handout: Path) -> None:
    for name in SOLUTIONS:
        shutil.copyfile(REPOSITORY / name, handout / name)


@pytest.mark.release
def test_view_lists_each_part_and_the_students_own_tests(handout: Path) -> None:
    (handout / "tests/test_mine.py").write_text("def test_mine():\n    pass\n")
    link = handout.with_name("link")
    link.symlink_to(handout)
    files = set(re.findall(r"test_(\w+)\.py::", click(link, "--collect-only", "-q").stdout))
    assert files == {"2a", "2b", "2c", "2d", "3a", "3b", "4a", "mine"}
    assert "test_3a" not in python_in(handout, "-m", "pytest", "--sim", "--collect-only", "-q").stdout


@pytest.mark.release
@pytest.mark.parametrize("lab", CLICKED)
def test_failure_keeps_its_seed_in_the_view_until_it_passes(handout: Path, lab: str) -> None:
    test, _, _ = CLICKED[lab]
    first, again = click(handout, test), click(handout, test)
    assert (first.returncode, again.returncode) == (1, 1)
    assert seed_in(again) == seed_in(first)

    in_terminal = python_in(handout, "-m", "pytest", "--sim", test)
    assert seed_in(in_terminal) != seed_in(first)

    solve(handout)
    assert click(handout, test).returncode == 0
    assert "keeps its own seed" not in click(handout, test).stdout


@pytest.mark.release
def test_view_repeats_a_later_trial_that_has_failed_in_the_terminal(handout: Path) -> None:
    test = CLICKED["raft"][0]
    python_in(handout, "-m", "pytest", "--sim", "--seed=7", "--trials=2", "-k", "trial1", test)
    assert seed_in(click(handout, test)) == "8"


@pytest.mark.release
@pytest.mark.parametrize(
    ("rule", "old", "new"),
    [
        ('paper = "fail"', "self.votedFor in (NOBODY, args.CandidateId)", "True"),
        ('mode = "race"', "        with self.mu:\n            return self.currentTerm,", "        return self.currentTerm,"),
    ],
    ids=["paper", "race"],
)  # fmt: skip
def test_view_fails_a_trial_only_if_the_policy_does(tmp_path: Path, rule: str, old: str, new: str) -> None:
    statuses = []
    for name, setting in (("strict", rule), ("lenient", "")):
        (tmp_path / "policy.toml").write_text(f'[tool.labgrade]\nparts = "2A"\n{setting}\n')
        main(["handout", str(tmp_path / name), "--policy", str(tmp_path / "policy.toml")])
        edit(shutil.copyfile(plain_raft.__file__, tmp_path / name / "raft/raft.py"), old, new)
        statuses.append(click(tmp_path / name, "-k", "Many", "--seed=1", "--trials=4").returncode)
    assert statuses == [1, 0]


# --- pictures ---


@pytest.mark.release
@pytest.mark.skipif(not shutil.which("git"), reason="git is missing")
def test_picture_is_in_a_visible_folder_that_git_ignores(handout: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("BROWSER", "true")
    arguments = "-m", "pytest", "-k", "TestInitialElection2A", "--sim", "--seed=1", "--picture"
    (handout / "lab-pictures").touch()  # so that nobody can write into it
    assert re.search("\nno picture: cannot write the file: .*lab-pictures", python_in(handout, *arguments).stdout)

    (handout / "lab-pictures").unlink()
    python_in(handout, *arguments)
    assert (handout / "lab-pictures/TestInitialElection2A-seed1.html").is_file()
    git(handout, "init", "-q")
    assert "lab-pictures/" not in git(handout, "status", "--short")


# --- the debugger ---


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


def debug_test(handout: Path) -> dict:
    configurations = json.loads((handout / LAUNCH).read_text())["configurations"]
    return next(each for each in configurations if "debug-test" in each.get("purpose", ()))


@pytest.mark.release
def test_f5_stops_and_steps_in_the_raft(handout: Path) -> None:
    configuration = json.loads((handout / LAUNCH).read_text())["configurations"][0]
    assert_stops_and_steps(handout, configuration, "raft/raft.py", "GetState")


@pytest.mark.release
@pytest.mark.parametrize("lab", CLICKED)
def test_debug_test_stops_and_steps_in_the_solution(handout: Path, lab: str) -> None:
    test, file, method = CLICKED[lab]
    configuration = debug_test(handout) | {"module": "pytest", "args": editors_arguments(handout, test)}
    assert_stops_and_steps(handout, configuration, file, method)


def assert_stops_and_steps(handout: Path, configuration: dict, name: str, method: str) -> None:
    """Stop at the line in which a method takes its lock, and step into it."""
    solve(handout)
    file = handout / name
    before_lock = re.match(rf"(?s).*?def {method}\(.*?with self\.\w+:", file.read_text())[0]
    line = before_lock.count("\n") + 1
    configuration |= {"cwd": str(handout), "console": "internalConsole"}  # there is no terminal

    command, environment = [sys.executable, "-m", "debugpy.adapter"], environment_of(handout)
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, env=environment) as adapter:
        editor = Editor(adapter)
        editor.ask("initialize", adapterID="debugpy")
        editor.send("launch", **configuration)
        editor.wait_for("initialized")
        editor.ask("setBreakpoints", source={"path": str(file)}, breakpoints=[{"line": line}])
        editor.send("configurationDone")

        thread, frame = editor.wait_for_stop()
        assert (Path(frame["source"]["path"]), frame["line"]) == (file, line)
        assert editor.ask("evaluate", expression="self.me", frameId=frame["id"])["result"].isdigit()

        editor.ask("setBreakpoints", source={"path": str(file)}, breakpoints=[])
        editor.send("stepIn", threadId=thread)
        thread, frame = editor.wait_for_stop()
        # The step ends in the solution, and not in the simulated lock. But another thread may have run first.
        assert Path(frame["source"]["path"]).relative_to(handout).as_posix() in SOLUTIONS

        editor.send("continue", threadId=thread)
        assert editor.wait_for("exited")["exitCode"] == 0
        editor.send("disconnect")
