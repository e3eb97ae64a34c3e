"""Each rule of labrun.solution.in_folder, with a few small files."""

import hashlib
import sys
from dataclasses import replace

import pytest

from conftest import REPOSITORY
from labrun.installation.labs import PIECES
from labrun.solution.in_folder import Folder, TooMuchSource

pytestmark = pytest.mark.quick

RAFT, SERVICE, CONTROLLER, SHARDS = PIECES
SKELETON = (REPOSITORY / "raft/skeleton.py").read_text("utf-8")
REFERENCE = (REPOSITORY / "raft/raft.py").read_text("utf-8")
MAKE = "def Make(*args): return 1\n"
OTHER = f"{MAKE}x = 2\n"
LAB = {"labrpc/__init__.py": ""}


@pytest.fixture
def folder_of(tmp_path):
    def write(files, **limits):
        for name, code in files.items():
            (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
            (tmp_path / name).write_bytes(code.encode())
        return Folder(tmp_path, files, **limits)

    return write


@pytest.mark.parametrize(
    ("name", "beside", "is_of_lab"),
    [
        ("a/labgob/x.py", ["a/labrpc/__init__.py"], True),
        ("a/labgob/x.py", [], False),
        ("a/mine/x.py", ["a/labrpc/__init__.py"], False),
        ("a/raft/x.py", ["a/labrpc/__init__.py"], False),
        ("labtools/x.py", ["labtools/labrpc/__init__.py"], True),
        ("labtools/x.py", [], False),
        ("mine.py", ["labtools/labrpc/__init__.py"], False),
        ("raft/config.py", [], True),
        ("mine/config.py", ["mine/api.py"], True),
        ("mine/config.py", [], False),
    ],
)
def test_file_is_the_labs_only_in_a_copy_of_the_lab_or_of_a_package(tmp_path, name, beside, is_of_lab):
    assert Folder(tmp_path, [name, *beside]).is_of_lab(name) is is_of_lab


def test_file_and_folder_may_reach_their_limits(folder_of):
    folder = folder_of(
        {"a.py": "a = 1", "copy.py": "a = 1", "b.py": "b = 1", "c.py": "c", "long.py": "a = 123"},
        max_file=5,
        max_total=10,
    )
    assert [folder.problem(RAFT, name) for name in ("a.py", "copy.py", "b.py")] == ["", "", ""]
    assert "is larger than" in folder.problem(RAFT, "long.py")
    assert folder.code("long.py") != folder.code("a.py")
    with pytest.raises(TooMuchSource):
        folder.parsed("c.py")


def test_only_the_file_of_a_package_may_be_empty(folder_of):
    folder = folder_of({"raft.py": "\n", "__init__.py": "\n"})
    assert (folder.problem(RAFT, "raft.py")[:8], folder.problem(RAFT, "__init__.py")) == ("is empty", "")


def setting(text):
    return LAB | {"pyproject.toml": f'[tool.pytest.ini_options]\nraft = "{text}"'}


@pytest.mark.parametrize(
    ("files", "candidates", "chosen"),
    [
        # files that count as candidates
        ({"a.py": MAKE, "test_a.py": OTHER}, ["a.py"], "a.py"),
        ({"notes.py": "", "test_a.py": MAKE}, [], ""),
        ({"test_a.py": MAKE}, ["test_a.py"], "test_a.py"),
        ({"a.py": MAKE, "b.py": "def Make(:"}, ["a.py", "b.py"], ""),
        ({"a.py": MAKE, "b.py": "print(Make)"}, ["a.py"], "a.py"),
        ({"a.py": MAKE, "raft.py": "from x import Make"}, ["raft.py", "a.py"], "raft.py"),
        ({"a.py": MAKE, "raft.py": "def ("}, ["raft.py", "a.py"], "raft.py"),
        ({"a.py": "from x import Make", "b.py": "from y import Make"}, ["a.py", "b.py"], ""),
        ({"p/__init__.py": f"from .raft import Make as make\n{MAKE}", "p/raft.py": OTHER, "b.py": OTHER}, ["b.py", "p/__init__.py"], ""),
        # equal candidates, and the lab's own files
        ({"a.py": MAKE, "b.py": MAKE}, ["a.py"], "a.py"),
        ({"a.py": MAKE, "b.py": f"{MAKE}# a comment"}, ["a.py", "b.py"], ""),
        ({"a.py": SKELETON, "b.py": f"{SKELETON}# Ada"}, ["a.py"], "a.py"),
        ({"raft.py": SKELETON, "myraft.py": REFERENCE, "a.py": MAKE}, ["a.py"], "a.py"),
        ({"raft.py": SKELETON, "a.py": REFERENCE}, ["raft.py", "a.py"], ""),
        # the usual places
        ({"raft.py": MAKE, "a.py": OTHER}, ["raft.py", "a.py"], "raft.py"),
        ({"raft.py": MAKE, "myraft.py": OTHER}, ["raft.py", "myraft.py"], ""),
        ({"raft.py": "from myraft import Make", "myraft.py": MAKE, "a.py": OTHER}, ["raft.py", "a.py"], "raft.py"),
        ({"raft.py": f"{SKELETON}x = 1", "a.py": MAKE}, ["raft.py", "a.py"], ""),
        ({"raft.py": MAKE, "lab/a.py": OTHER, "lab/labrpc/__init__.py": ""}, ["raft.py", "lab/a.py"], ""),
        ({"raft.py": MAKE, "a.py": OTHER, **LAB}, ["raft.py", "a.py"], "raft.py"),
        # a handout's setting
        ({"p/a.py": MAKE, "p/b.py": OTHER, **setting("p")}, ["p/a.py", "p/b.py"], ""),
        ({"raft.py": MAKE, "a.py": f"{SKELETON}x = 1", **setting("a.py")}, ["a.py", "raft.py"], "a.py"),
        ({"p/raft.py": MAKE, "p/a.py": OTHER, "myraft.py": "Make = 3", **setting("p")}, ["p/raft.py", "myraft.py", "p/a.py"], "p/raft.py"),
    ],
)  # fmt: skip
def test_raft_is_chosen_only_if_a_rule_decides(folder_of, files, candidates, chosen):
    assert folder_of(files).find(RAFT)[:2] == (candidates, chosen)


@pytest.mark.parametrize(("own_lines", "chosen"), [(2, ""), (3, "raft.py")])
def test_file_wins_by_its_place_only_if_more_than_a_fifth_of_its_lines_are_new(folder_of, own_lines, chosen):
    given = MAKE + "".join(f"a{number} = 1\n" for number in range(7))
    own = given + "".join(f"b{number} = 1\n" for number in range(own_lines))
    piece = replace(RAFT, package="", skeleton_code=given)
    assert folder_of({"raft.py": own, "a.py": OTHER}).find(piece).chosen == chosen


def test_skeleton_of_an_earlier_release_is_the_labs(folder_of):
    folder = folder_of({"raft.py": MAKE})
    piece = replace(RAFT, released_digests={hashlib.sha256(MAKE.encode()).hexdigest()[:16]})
    assert (folder.is_unchanged(piece, "raft.py"), folder.is_unchanged(RAFT, "raft.py")) == (True, False)


def test_skeleton_with_the_future_import_of_earlier_releases_is_the_labs(folder_of):
    docstring, rest = (REPOSITORY / "raft/skeleton.py").read_text().split("\nif __name__", 1)
    folder = folder_of({"raft.py": f"{docstring}\nfrom __future__ import annotations\n\nif __name__{rest}"})
    assert folder.is_unchanged(RAFT, "raft.py")


def test_reference_is_not_the_labs_in_a_handout(folder_of, monkeypatch):
    monkeypatch.setattr("labrun.solution.in_folder.has_references", lambda: False)
    assert not folder_of({"raft.py": f"{REFERENCE}# Ada"}).is_unchanged(RAFT, "raft.py")


@pytest.mark.parametrize(
    ("name", "code", "pieces"),
    [
        ("shardkv/server.py", "import shardkv.api\ndef StartServer(a, b, c): ...", [CONTROLLER]),
        ("kvraft/server.py", "import shardctrler.api, shardkv.api", [SHARDS]),
        ("kvraft/server.py", "import shardctrler.api", [CONTROLLER]),
        ("kvraft/server.py", "", [SERVICE]),
        ("mine/server.py", "", []),
    ],
)
def test_service_is_known_by_its_parameters_or_its_imports_or_its_folder(folder_of, name, code, pieces):
    assert folder_of({name: code}).pieces_in(name) == pieces


def service(folder, code=""):
    return {f"{folder}/server.py": code, f"{folder}/client.py": ""}


@pytest.mark.parametrize(
    ("files", "candidates"),
    [
        (service("kvraft", "x = 1") | service("mine") | service("shardkv"), ["kvraft/server.py"]),
        (service("mine") | service("shardkv", "x = 1"), ["mine/server.py"]),
        ({"kvraft/server.py": "x = 1"}, []),
    ],
)
def test_folder_needs_both_files_and_may_be_any_service_if_nothing_tells(folder_of, files, candidates):
    assert folder_of(files).find(SERVICE).candidates == candidates


@pytest.mark.skipif(sys.platform == "win32", reason="links need a privilege")
def test_tools_and_environments_are_not_searched_and_only_links_at_the_top_are_followed(folder_of, tmp_path):
    ignored = [".git/a.py", "venv/a.py", "env/pyvenv.cfg", "env/lib/a.py"]
    folder_of(dict.fromkeys([*ignored, "env/mine.py", "lib/a.py"], ""))
    (tmp_path / "top").symlink_to("lib")
    (tmp_path / "lib/inner").symlink_to("../env")
    assert Folder.on_disk(tmp_path).python == ["env/mine.py", "lib/a.py", "top/a.py"]
