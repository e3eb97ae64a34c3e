"""A hidden run changes no file, and sees the same files as a visible run."""

import builtins
import os
import sys
import tempfile
from contextlib import chdir
from unittest import mock

import pytest

from conftest import ISOLATE, needs_fork
from labrun.guards.file_overlay import FileOverlay
from labrun.guards.protected_files import limit_hidden_files
from labrun.run.hiding import no_output
from labsim import World
from support.changes import INHERITED, changed

pytestmark = [pytest.mark.quick, pytest.mark.platform]

PROGRAM = """
import glob, logging.handlers, os, shelve, shutil, sqlite3, tempfile, time
from pathlib import Path

result = None
try:
    {statement}
except OSError as error:
    result = str(error)
files = {{str(path): path.is_file() and path.read_bytes() for path in Path().rglob("*")}}
names = sorted(os.listdir())
"""

STATEMENTS = [
    "with open('log', 'a') as file: file.write('new'); file.flush(); os.fsync(file.fileno()); result = file.name",
    "with open('log', 'r+b', buffering=0) as file: file.write(b'N'); result = file.read()",
    "with open(file=b'log', mode='wb') as file: file.write(b'new')",
    "with open(os.devnull, 'w') as file: file.write('new')",
    "open('log', 'x')",
    "open('logs', 'w')",
    "open('missing/log', 'w')",
    "file = os.open('log', os.O_WRONLY); os.write(file, b'N'); os.close(file)",
    "Path(f'logs/{time.time()}.log').write_text('new')",
    "Path('log').absolute().unlink(); Path('new').touch()",
    "os.remove(path='log'); os.remove('log')",
    "Path('0').write_text('a'); os.chdir('logs'); Path('0').write_text('b'); os.chdir('..')",
    "os.truncate('log', 1)",
    "os.replace('log', 'logs/0')",
    "os.rename('missing', 'log')",
    "os.remove('logs/0'); os.rename('logs', 'older'); os.mkdir('logs')",
    "os.makedirs('logs', exist_ok=True); os.makedirs('a/b/c'); os.removedirs('a/b/c')",
    "os.rmdir('logs')",
    "import bz2, tarfile; os.mkdir('new'); bz2.open('new/log', 'a').close(); tarfile.open('new/all', 'w').close()",
    "list(map(os.remove, glob.glob('logs/*'))); os.rmdir('logs')",
    "shutil.rmtree('logs'); os.mkdir('logs'); Path('logs/2').write_text('new')",
    "shutil.rmtree('log', ignore_errors=True)",
    "shutil.copy2('log', 'logs'); shutil.copytree('logs', 'copy'); shutil.move('copy', 'logs')",
    "logging.root.addHandler(logging.handlers.RotatingFileHandler('log', 'a', 5, 2)); logging.error('new')",
    "file, name = tempfile.mkstemp(dir='.'); os.close(file); os.replace(name, 'log')",
    "os.mkdir('new'); tempfile.NamedTemporaryFile(dir='new').close(); tempfile.TemporaryFile().close()",
    "new = tempfile.mkdtemp(dir='logs'); result = os.path.relpath(os.path.dirname(new)); os.rename(new, 'new')",
    "with tempfile.NamedTemporaryFile(dir='logs') as file: result = os.path.relpath(os.path.dirname(file.name))",
    "with tempfile.TemporaryDirectory(dir='.') as new: shutil.move('log', os.path.basename(new) + '/log')",
    "with tempfile.TemporaryDirectory() as folder: shutil.move('log', folder); result = os.listdir(folder)",
    "os.mkdir('new'); db = sqlite3.connect('new/db'); db.execute('create table t (x)'); db.close()",
    "os.mkdir('new'); shelve.open('new/db').close(); shelve.open('new/db', 'r').close(); shutil.rmtree('new')",
]
if sys.platform != "win32":  # where links need a privilege
    STATEMENTS.append("os.symlink(os.path.abspath('log'), 'last'); Path('last').write_text('new')")
    STATEMENTS.append(
        "for to in ('log', 'logs/0'): os.symlink(to, 'last'); open('last', 'w').close(); os.remove('last')"
    )


@pytest.fixture
def temporary(tmp_path, monkeypatch):
    """The folder for temporary files."""
    folder = tmp_path / "tmp"
    folder.mkdir()
    monkeypatch.setattr(tempfile, "tempdir", str(folder))
    return folder


def make_files(folder):
    (folder / "logs").mkdir(parents=True)
    for name in ("log", "logs/0", "logs/1"):
        (folder / name).write_text(f"old {name}")
    return folder


def state_of(folder):
    return {path: (path.stat().st_mtime_ns, path.is_file() and path.read_bytes()) for path in folder.rglob("*")}


def run_in(folder, statement):
    program = folder.with_suffix(".py")
    program.write_text(PROGRAM.format(statement=statement))
    with chdir(folder), World("seed", fresh=[]) as world:
        module = world.load("program", program)
        return module.result, module.files, module.names


@pytest.mark.parametrize("statement", STATEMENTS)
def test_hidden_run_takes_the_same_course_and_changes_nothing(tmp_path, temporary, statement):
    expected = run_in(make_files(tmp_path / "visible"), statement)
    folder = make_files(tmp_path / "hidden")
    before = state_of(folder)
    with no_output():
        assert run_in(folder, statement) == expected
        assert state_of(folder) == before  # already now, because the process may be killed
    assert state_of(folder) == before
    assert not os.listdir(temporary)


def test_lab_writes_its_own_files_and_gets_its_functions_back(tmp_path):
    functions = builtins.open, os.remove
    with no_output():
        with no_output():
            (tmp_path / "cache").write_text("new")
        run_in(make_files(tmp_path / "hidden"), "os.remove('log')")
    assert (tmp_path / "cache").read_text() == "new"
    assert (tmp_path / "hidden/log").exists()
    assert (builtins.open, os.remove) == functions


@needs_fork
def test_sandbox_that_starts_in_a_repetition_gets_real_folders(tmp_path):
    from labrun.run.isolated.judge.launcher import Launcher, LauncherError

    def start(module, stdin):
        (tmp_path / "scratch").mkdir()
        raise OSError

    program = tmp_path / "program.py"
    program.write_text("def judge(launcher): launcher.start(0)")
    with no_output(), World("seed", fresh=[]) as world, pytest.raises(LauncherError):
        world.load("program", program).judge(Launcher(virtual=True, start=start))
    assert (tmp_path / "scratch").is_dir()


@pytest.mark.parametrize(
    ("statement", "size"),
    [
        ("with open('log', 'a') as file: file.write('new')", 3),
        ("Path('log').touch()", 0),
        ("os.rename('log', 'older'); os.rename('older', 'log')", 0),
        ("with open('log', 'r+') as file: file.write('new')", 2_000_000),
        ("sqlite3.connect('log').close()", 2_000_000),
        ("open('log').close()", 2_000_000),
    ],
)
def test_long_file_is_copied_only_for_an_update_in_place(tmp_path, statement, size):
    folder = make_files(tmp_path / "hidden")
    os.truncate(folder / "log", 2_000_000)
    with no_output():
        for _ in range(2):
            limit_hidden_files()
            _, files, _ = run_in(folder, statement)
            assert len(files["log"]) == size
    assert (folder / "log").stat().st_size == 2_000_000


def test_log_that_is_opened_for_each_line_is_looked_up_once(tmp_path):
    with mock.patch.object(FileOverlay, "_take", autospec=True, side_effect=FileOverlay._take) as take, no_output():
        run_in(make_files(tmp_path / "hidden"), "for _ in range(5): open('log', 'a').close()")
    assert take.call_count == 1


FAILS = """
def TestFails2A(make_config):
    with make_config(2) as cfg:
        cfg.fail(f"the servers have read {[raft.GetState()[0] for raft in cfg.rafts]} lines")
"""

REMOVES_LOG = """
import contextlib, os
with contextlib.suppress(FileNotFoundError):  # isolated servers import at the same time, so asking first would race
    os.rename("raft.log", f"older{len(os.listdir())}.log")
"""

COUNTS_LINES = """
    def GetState(self):
        with open("raft.log", "a+") as log:
            log.write("asked\\n")
            log.seek(0)
            return len(log.readlines()), False
"""


@pytest.mark.ci
@pytest.mark.slow
@pytest.mark.parametrize("how", ["--sim", ISOLATE])
def test_servers_of_a_repetition_share_their_files_and_keep_the_log(lab, how):
    lab.solution(changed(INHERITED, methods=COUNTS_LINES, top=REMOVES_LOG))
    output = lab.run_quick("--sim", "--raft=raft.py", "--trials=2", how, source=FAILS).stdout.str()
    assert "have read [1, 2] lines" in output
    assert "ended differently" not in output
    assert (lab.pytester.path / "raft.log").read_text() == "asked\n" * 2
    assert len(list(lab.pytester.path.glob("older*.log"))) == 1  # of the first trial
