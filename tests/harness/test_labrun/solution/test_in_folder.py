"""Tests of the rules that find the Raft in a folder, and of files that Python cannot read."""

from pathlib import Path

import pytest

from conftest import REPOSITORY, Lab, needs_fork
from labrun.labs.raft.description import RAFT
from labrun.solution.in_folder import Folder
from labrun.solution.load import loaded
from labrun.solution.locate import SolutionError, find

pytestmark = [pytest.mark.quick, pytest.mark.platform]

MAKE = "def Make(*args): return 1\n"


def write(folder: Path, files: dict[str, str]) -> Path:
    for name, source in files.items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_text(source)
    return folder


LAYOUTS = {
    "myraft": ({"myraft.py": MAKE}, "myraft.py"),
    "any name": ({"ada.py": MAKE, "test_ada.py": "from ada import Make"}, "ada.py"),
    "deep": ({"a/b/raft.py": MAKE, "notes.txt": ""}, "a/b/raft.py"),
    "raft first": ({"raft.py": MAKE, "myraft.py": MAKE}, "raft.py"),
    "raft without Make": ({"raft.py": "x = 1", "ada.py": MAKE}, "ada.py"),
    "environment": ({"ada.py": MAKE, ".venv/raft.py": MAKE, "venv/raft.py": MAKE}, "ada.py"),
    "package": ({"__init__.py": "from .core import Make", "core.py": MAKE, "myraft.py": MAKE}, "__init__.py"),
    "package with code": ({"__init__.py": f"from .raft import Make as make\n{MAKE}", "raft.py": MAKE}, "__init__.py"),
    "forwarding package": ({"__init__.py": "from .raft import Make\n__all__ = ['Make']", "raft.py": MAKE}, "raft.py"),
    "settings": (
        {
            "labrpc/__init__.py": "",
            "raft/raft.py": MAKE,
            "mine/second.py": MAKE,
            "pyproject.toml": '[tool.pytest.ini_options]\nraft = "mine.second"',
        },
        "mine/second.py",
    ),
}


@pytest.mark.parametrize(("files", "chosen"), LAYOUTS.values(), ids=LAYOUTS)
def test_raft_option_finds_the_raft_in_a_folder(tmp_path: Path, files: dict[str, str], chosen: str) -> None:
    solution = find("sub", write(tmp_path / "sub", files).parent)
    assert solution.file == tmp_path / "sub" / chosen
    with loaded(solution) as module:
        assert module.Make() == 1


@needs_fork
@pytest.mark.parametrize(("files", "chosen"), LAYOUTS.values(), ids=LAYOUTS)
def test_grader_finds_the_same_raft(tmp_path: Path, files: dict[str, str], chosen: str) -> None:
    from labgrade.submissions.submission import look

    (submission,) = look([write(tmp_path / "sub", files)])
    assert find(submission.solution, tmp_path).file == tmp_path / "sub" / chosen


def test_unchanged_skeleton_gives_way_to_another_raft(tmp_path: Path) -> None:
    write(tmp_path, {"raft/raft.py": (REPOSITORY / "raft/skeleton.py").read_text(), "notes.py": ""})
    assert find(".", tmp_path).file == tmp_path / "raft/raft.py"
    assert find(".", write(tmp_path, {"ada.py": MAKE})).file == tmp_path / "ada.py"


@pytest.mark.parametrize(
    ("files", "message"),
    [
        ({"a.py": MAKE, "b.py": f"{MAKE}x = 1"}, "several files define Make; name one of a.py, b.py"),
        ({"a.py": "x = 1"}, "has no Python file that defines Make"),
        ({"raft.py": "def make(): ..."}, r"defines no Make\(.*defines make"),
        ({"ada.py": "def Make(:"}, r"SyntaxError at import.*ada.py, line 1"),
    ],
)
def test_folder_without_a_single_raft_is_explained(tmp_path: Path, files: dict[str, str], message: str) -> None:
    with pytest.raises(SolutionError, match=message), loaded(find(".", write(tmp_path, files))):
        pass


@pytest.mark.ci
def test_header_names_a_raft_with_an_unusual_name(lab: Lab) -> None:
    lab.solution(MAKE, "folder/ada.py")
    lab.run_quick("--raft=folder", "--collect-only").stdout.fnmatch_lines(["lab: --raft folder *; the Raft is ada.py"])


@pytest.mark.parametrize(
    ("raft", "helper", "message"),
    [
        (b"Make = print\n\0", b"", "mine.py has NUL bytes in line 2"),
        (b"\0" * 64, b"", "mine.py has NUL bytes in line 1"),
        (b"import helper", b"\n\nx = 1\0\0", "helper.py has NUL bytes in line 3"),
        (b"import helper", "x = 1".encode("utf-16-be"), "helper.py is saved as UTF-16: save it as UTF-8"),
        (MAKE.encode("utf-16"), b"", "mine.py is saved as UTF-16: save it as UTF-8"),
    ],
)
def test_file_with_nul_bytes_is_named(tmp_path: Path, raft: bytes, helper: bytes, message: str) -> None:
    (tmp_path / "mine.py").write_bytes(raft)
    (tmp_path / "helper.py").write_bytes(helper)
    (tmp_path / "a_file_that_nobody_imports.py").write_text(MAKE, "utf-16")
    with pytest.raises(SolutionError, match=f"^cannot load the solution: {message}"), loaded(find("mine.py", tmp_path)):
        pass


@pytest.mark.parametrize("raft", ["raft/raft.py", "raft/mine.py"])
def test_make_of_the_services_api_is_no_raft(tmp_path: Path, raft: str) -> None:
    sources = {raft: "raft/skeleton.py", "kvraft/api.py": "kvraft/api.py"}
    write(tmp_path, {name: (REPOSITORY / source).read_text() for name, source in sources.items()})
    assert Folder.on_disk(tmp_path).find(RAFT).candidates == [raft]
