"""Tests of labrun.session.command_line.shell, which writes commands for pasting."""

import json
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from conftest import REPOSITORY
from labrun import PACKAGES, TESTS
from labrun.session.command_line import shell
from support.paths import copy_sources

pytestmark = pytest.mark.platform

WORDS = [
    *(
        "2D",
        "2A or 2B",
        "--raft=a b",
        "R&D/raft.py",
        "raft(1).py",
        "lab[2]/raft.py",
        "a,b;c",
        "it's",
        "@a",
        "{a}",
        "a^b",
    ),
    *("#a", "~a", "a!b!", "größe.py", "a$HOME", "a$ b", "100%PATH%"),
]


def test_this_systems_shell_passes_each_word_on() -> None:
    command = shell.join([sys.executable, "-S", "-c", "import json, sys; print(json.dumps(sys.argv[1:]))", *WORDS])
    assert json.loads(subprocess.run(command, shell=True, capture_output=True, check=True).stdout) == WORDS


@pytest.mark.parametrize("windows", [False, True])
def test_usual_words_have_one_form_for_all_shells(windows: bool) -> None:
    words = ["pytest", "-m", "2A or 2B", "--raft", "R&D/raft(1).py", "--seed", "1"]
    assert shell.join(words, windows=windows) == 'pytest -m "2A or 2B" --raft "R&D/raft(1).py" --seed 1'


@pytest.mark.parametrize(
    ("word", "written"),
    [
        (r".\myraft.py", "./myraft.py"),
        ("C:\\My Raft\\", '"C:/My Raft/"'),
        (r"lab\$old raft.py", 'lab/"$"old" "raft.py'),
        ("%TEMP%", './"%"TEMP"%"'),
        ("it`s Ada's", "'it`s Ada''s'"),
    ],
)
def test_paths_on_windows(word: str, written: str) -> None:
    assert shell.join([word], windows=True) == written


@pytest.mark.release
@pytest.mark.parametrize(("option", "test"), [("--sim", "TestReElection2A"), ("--hunt", "TestHunt2A")])
def test_lab_finds_its_tests_below_a_folder_with_brackets(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, option: str, test: str
) -> None:
    home = tmp_path / "R&D [1]"
    for name in PACKAGES:
        copy_sources(REPOSITORY / name, home / name)
    for folder in ("tests", "mine"):
        (home / folder).mkdir()
    shutil.copy(TESTS / "test_2a.py", home / "tests")
    (home / "pytest.ini").touch()
    monkeypatch.setenv("PYTHONPATH", str(home))
    command = [sys.executable, "-m", "pytest", "-p", "no:hypothesispytest", "-q", "--collect-only", "-m", "2A", option]
    assert test in subprocess.run(command, cwd=home / "mine", capture_output=True, text=True).stdout
