"""Tests of the handout: it is complete, contains no solution, and its skeleton fails as it should."""

import hashlib
import json
import os
import re
import shutil
import site
import subprocess
import sys
import tomllib
from pathlib import Path

import pytest

from conftest import REPOSITORY
from labgrade.__main__ import main
from labgrade.base.errors import GradingError
from labgrade.base.policy import Grading
from labgrade.base.syllabus import Syllabus
from labgrade.handout import contents as handout
from labgrade.handout.contents import Handout
from labgrade.handout.handout_pages import for_handout, only_parts
from labgrade.handout.readme import CourseRules, readme_of_project
from labrun.installation.lab_files import SOLUTIONS
from labrun.installation.labs import DEFAULT_LAB, PARTS
from labrun.installation.version import RELEASE, lab_version
from labrun.solution.in_folder import Folder
from labrun.solution.parsed_file import outline_of
from support.course.speedups.handouts import add_bytecode
from support.fork_server import run_module


@pytest.fixture(scope="module")
def tree(tmp_path_factory: pytest.TempPathFactory) -> Path:
    folder = tmp_path_factory.mktemp("handout") / "lab"
    Handout().make(folder)
    return folder


def run(tree: Path, *arguments: str) -> str:
    add_bytecode(tree)
    command = [sys.executable, "-m", "pytest", "-p", "no:cacheprovider", *arguments]
    return subprocess.run(
        command, cwd=tree, env={"PYTHONPATH": str(tree), "PATH": os.environ["PATH"]}, capture_output=True, text=True
    ).stdout


def test_handout_contains_the_skeleton_and_no_solution(tree: Path) -> None:
    skeleton, starter = (REPOSITORY / "raft/skeleton.py").read_text(), (tree / "raft/raft.py").read_text()
    assert (tree / "raft/skeleton.py").read_text() == starter == skeleton
    names = {str(path.relative_to(tree)) for path in tree.rglob("*")}
    assert not {"labgrade", "tests/harness/broken", "tests/harness/staff/solutions/styles", ".git", ".ci"} & names
    for path in tree.rglob("*.py"):
        assert "becomeLeader" not in path.read_text(), path


def test_grader_finds_the_untouched_raft_of_a_handout(tree: Path, tmp_path: Path) -> None:
    mine = shutil.copytree(tree, tmp_path / "mine")
    (mine / "raft/raft.py").write_text("# Ada\n" + (tree / "raft/raft.py").read_text())
    found = Folder(mine, ["raft/raft.py", "raft/skeleton.py"]).find(DEFAULT_LAB.subject)
    assert found == (["raft/raft.py"], "raft/raft.py", ["raft/raft.py"], False)


def labs_in(tree: Path) -> list[str]:
    """Return the packages and the tools of the labs after the first."""
    folders = "kvraft/_harness", "shardctrler", "shardkv", "labrun/labs/service", "labrun/labs/shards"
    return [folder for folder in folders if (tree / folder).exists()]


def test_handout_of_lab_2_has_no_later_lab_and_only_two_of_our_tests(tree: Path) -> None:
    assert labs_in(tree) == []
    assert sorted(file.name for file in (tree / "tests/harness").rglob("*.py")) == ["test_labgob.py", "test_labrpc.py"]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("own_test", "graded"),
    [("import kvraft.workload", {}), ("def TestMine3A(make_config): ...", {}), ("", {"TestBasic3A": "3A"})],
    ids=["package", "part", "policy"],
)
def test_handout_has_lab_3_if_the_course_may_need_it(tmp_path: Path, own_test: str, graded: dict[str, str]) -> None:
    (tmp_path / "test_mine.py").write_text(own_test)
    Handout("2A", [tmp_path / "test_mine.py"], names=graded).make(tmp_path / "tree")
    assert labs_in(tmp_path / "tree") == ["kvraft/_harness", "labrun/labs/service"]


@pytest.mark.release
def test_update_adds_lab_3_around_the_files_of_the_student(tree: Path, tmp_path: Path) -> None:
    mine = shutil.copytree(tree, tmp_path / "mine")
    (mine / "kvraft").mkdir()
    for name in ("server.py", "workload.py", "notes.txt"):
        (mine / "kvraft" / name).write_text("# mine")
    assert "changed by the student, so the new version is in: kvraft/workload.py.new" in Handout("3A").update(mine)
    assert labs_in(mine) == ["kvraft/_harness", "labrun/labs/service"]
    assert {(mine / "kvraft" / name).read_text() for name in ("server.py", "workload.py", "notes.txt")} == {"# mine"}
    assert (mine / "kvraft/client.py").read_text() == (REPOSITORY / "kvraft/skeleton/client.py").read_text()
    (mine / "kvraft/workload.py.new").write_text("# half merged")
    for _ in range(2):
        assert Handout("3A").update(mine)[-1].endswith(": kvraft/workload.py.new.new")
    assert (mine / "kvraft/workload.py.new").read_text() == "# half merged"


@pytest.mark.release
def test_handout_explains_the_current_name_of_a_part_without_lab_3(tree: Path) -> None:
    assert "run: pytest -m 2A" in " ".join(run(tree, "-m", "3A").split())


def test_handout_has_the_version_of_the_lab_that_made_it(tmp_path: Path) -> None:
    def version() -> str:
        command = [sys.executable, "-c", "from labrun.installation.version import lab_version; print(lab_version())"]
        return subprocess.run(command, cwd=tree, capture_output=True, text=True, check=True).stdout.strip()

    tree = tmp_path / "tree"
    Handout("2A", harness=False).make(tree)
    for name in (*(name for name in SOLUTIONS if (tree / name).exists()), "raft/delays.py"):
        (tree / name).write_text("# the student's own")
    config = tree / "raft/config.py"
    config.write_bytes(config.read_bytes().replace(b"\n", b"\r\n"))  # as Git for Windows does
    assert version() == lab_version()
    assert f"This is version {lab_version()} of the lab." in (tree / "README.md").read_text()
    (tree / "tests/test_2a.py").write_text("")
    assert version() != lab_version()


@pytest.mark.quick
def test_skeleton_in_the_handout_fails_part_2a(tree: Path) -> None:
    output = run(tree, "-m", "2A", "--sim")
    assert f"\nlab version {RELEASE}\nlab: --raft raft/raft.py " in output
    assert "3 failed" in output
    assert "LabFailure: expected one leader, got none" in output
    assert "also in TestReElection2A, TestManyElections2A" in output


@pytest.mark.release
def test_readme_has_a_command_that_works_if_python_skips_the_pth_files(tree: Path) -> None:
    assert re.search("(?s)No module named 'labrun'.*`python -m pytest`", (tree / "README.md").read_text())
    command = [sys.executable, "-S", "-m", "pytest", "-p", "no:cacheprovider", "-m", "2A", "--sim"]
    libraries = os.pathsep.join(site.getsitepackages())  # Python reads no .pth files in PYTHONPATH
    done = subprocess.run(command, cwd=tree, env={"PYTHONPATH": libraries}, capture_output=True, text=True)
    assert "expected one leader, got none" in done.stdout


def test_harness_tests_pass_in_the_handout(tree: Path) -> None:
    assert re.fullmatch(r"\d{3} passed(, \d skipped)? in .*", run(tree, "tests/harness", "-q").splitlines()[-1])


def test_handout_pages_omit_staff_commands(tree: Path) -> None:
    assert {page.name for page in (tree / "docs").iterdir()} == {*DEFAULT_LAB.pages}
    for page in (tree / "README.md", *tree.glob("docs/*.md")):
        text = page.read_text()
        for word in ("labgrade", "policy.toml", "myraft", "<!--", "lab of your own"):
            assert word not in text, page
        assert ("skeleton.py" in text) == (page.name == "README.md"), page
        assert not re.search(r"\$\w", text), page  # a placeholder
        for link in re.findall(r"\]\(([^)#]+)", text):
            assert "://" in link or (page.parent / link).exists(), f"{page.name}: {link}"


def test_readme_lists_only_files_that_the_handout_has(tree: Path) -> None:
    section = (tree / "README.md").read_text().partition("## Which files to read")[2].partition("\n## ")[0]
    files = re.findall(r"`(\S+\.py)`", section)
    assert "raft/config.py" in files
    assert [file for file in files if not (tree / file).is_file()] == []


def test_page_for_a_handout_names_the_file_that_students_edit() -> None:
    page = """You write `myraft.py`: see [races](races.md#top), and [lab 3](kvraft.md).

<!-- not in a handout -->
Name your file with `--raft myraft.py`.
<!-- end -->

Start from the skeleton<!-- not in a handout -->: `cp raft/skeleton.py myraft.py`<!-- end -->.
<!-- in a handout
It is there already.
-->
$ pytest -m 3A --service mykv --raft myraft.py --sim
    myraft.py:6 in Raft.GetState
"""
    expected = """You write `raft/raft.py`: see [races](races.md#top), and lab 3.

Start from the skeleton.
It is there already.
$ pytest -m 3A --sim
    raft.py:6 in Raft.GetState
"""
    assert for_handout(page, ["races.md"]) == expected


def test_page_has_only_the_passages_about_its_parts() -> None:
    page = """Vote.<!-- with 2B --> Append.<!-- end --><!-- with 2C --> Save.<!-- end -->

<!-- with 2B -->
On logs.
<!-- end -->

<!-- with 2C -->
On saving.
<!-- end -->

| test | |
| TestCount2B | |
| TestFigure82C | |

## Part 2D: snapshots

Discard.

## Limits
"""
    assert only_parts(page, ["2A", "2B"]) == "Vote. Append.\n\nOn logs.\n\n| test | |\n| TestCount2B | |\n\n## Limits\n"


@pytest.mark.parametrize("last", PARTS)
def test_handout_mentions_only_its_own_parts(last: str) -> None:
    """If this fails, mark the passage as labgrade.handout.handout_pages says."""
    syllabus = Syllabus()
    parts = syllabus.parts_until(last)
    names = syllabus.pages_of(parts)
    pages = {
        name: for_handout((REPOSITORY / "docs" / name).read_text(), names, parts) for name in names if ".md" in name
    }
    pages["README.md"] = readme_of_project(syllabus, parts, CourseRules(), harness=True)
    others = [part for part in PARTS if part not in parts] + [
        f"{word} {number}" for number in "34" for word in ("lab", "Lab") if f"{number}A" not in parts
    ]
    for name, page in pages.items():
        page = re.sub(r".*MIT's current pages.*", "", page)  # MIT calls part 2A 3A
        assert not [line for line in page.splitlines() if any(x in line for x in [*others, "<!--"])], name
        for target, anchor in re.findall(r"\]\(([\w.-]*)#([^)]*)\)", page):
            headings = re.findall(r"(?m)^#+ (.*)", pages[target or name])
            assert anchor in [re.sub(r"[^\w -]", "", h).lower().replace(" ", "-") for h in headings], (name, anchor)


def test_help_begins_with_the_options_of_students_and_omits_those_without_use(tree: Path) -> None:
    everyday, _, rest = run(tree, "--help").partition("\ngeneral:")
    assert re.findall(r"(?m)^  (--[\w-]+)", everyday) == ["--check", "--sim", "--seed", "--picture", "--hunt"]
    assert "test another Raft than the one in raft/raft.py" in " ".join(rest.split())
    assert "in a clone" not in " ".join(rest.split())
    assert not re.search(r"\n  (--service|--shard|--which-half)", rest)
    assert re.search(r"(?s)\n  --service.*\n  --which-half", run_module("pytest", "--help", cwd=REPOSITORY).stdout)


def test_readme_says_which_parts_are_graded(tree: Path, tmp_path: Path) -> None:
    assert "Your course tells you which parts are graded." in (tree / "README.md").read_text()
    names = ["TestReElection2A", "TestBasicAgree2B", "TestPersist12C"]
    Handout("2B", harness=False, grading=Grading(parts="not 2D"), names={name: name[-2:] for name in names}).make(
        tmp_path
    )
    readme = (tmp_path / "README.md").read_text()
    assert "The tests of parts 2A to 2C are graded: see [How you are graded](#how-you-are-graded)." in readme
    assert "The lab's tests of part 2C are not in this handout." in readme
    assert "Each test of parts 2A to 2C has 20 trials" in readme


def test_handout_admits_no_newer_pytest_than_the_tested_one(tree: Path) -> None:
    tested = re.findall(
        r"^(pytest(?:-xdist|-timeout)?)==(\d+)\.(\d+)", (REPOSITORY / ".ci/constraints.txt").read_text(), re.MULTILINE
    )
    bounds = re.findall(r'"([\w-]+)>=[\d.]+,<([\d.]+)"', (tree / "pyproject.toml").read_text())
    assert dict(bounds) == {name: f"{major}.{int(minor) + 1}" for name, major, minor in tested}


def test_starter_code_of_earlier_releases_keeps_its_outline() -> None:
    """Otherwise the grader would take their untouched files for similar submissions."""
    for name in SOLUTIONS.values():
        code = (REPOSITORY / name).read_bytes()
        earlier, count = re.subn(rb"if __name__.*\n.*\n", b"", code)
        assert count == 1
        assert outline_of(earlier) == outline_of(code)


def test_handout_keeps_project_name_and_dependencies(tree: Path) -> None:
    project = tomllib.loads((tree / "pyproject.toml").read_text())["project"]
    ours = tomllib.loads((REPOSITORY / "pyproject.toml").read_text())["project"]
    assert project["version"] == RELEASE
    for key in ("name", "version", "requires-python", "entry-points"):
        assert project[key] == ours[key]
    only_for_graders = ["jinja2", "pyyaml", "charset-normalizer", "dateparser"]
    assert [name.partition(">")[0] for name in [*project["dependencies"], *only_for_graders]] == [
        name.partition(">")[0] for name in ours["dependencies"]
    ]


def test_handout_rejects_an_existing_folder(tmp_path: Path) -> None:
    (tmp_path / "thesis.txt").write_text("years of work")
    with pytest.raises(GradingError, match="exists already: name a new folder"):
        Handout().make(tmp_path)
    result = run_module("labgrade", "handout", tmp_path)
    assert (result.returncode, result.stdout) == (2, "")
    assert result.stderr.startswith("labgrade: ")


def test_handout_says_how_to_leave_out_parts_that_are_not_graded(tmp_path, capsys):
    (tmp_path / "policy.toml").write_text('[tool.labgrade]\nparts = "2A"\n')
    assert main(["handout", str(tmp_path / "lab"), "--policy", str(tmp_path / "policy.toml")]) == 0
    assert "the policy grades nothing after 2A; --part 2A leaves out" in capsys.readouterr().out


@pytest.mark.release
def test_handout_for_one_part_omits_later_parts(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    (tmp_path / "test_mine.py").write_text("# mine\n")
    (tmp_path / "policy.toml").write_text('[tool.labgrade]\nmode = "sim"\npoints = {TestReElection2A = 25}\n')
    tree = tmp_path / "tree"
    how = ["--part", "2B", "--with", str(tmp_path / "test_mine.py"), "--without-harness-tests"]
    assert main(["handout", str(tree), *how]) == 0
    said = capsys.readouterr().out
    assert f"{tree}: the lab for students, with the tests of parts 2A to 2B, tests/test_mine.py, without the" in said
    assert f"students write {tree}/raft/raft.py; all tests fail until then. Try it there: pytest -m 2A --check" in said
    assert sorted(path.name for path in (tree / "tests").iterdir()) == ["test_2a.py", "test_2b.py", "test_mine.py"]
    readme = (tree / "README.md").read_text()
    assert "| 2B | log replication |" in readme
    for word in (
        "pytest -m 2C",
        "pytest -m 2D",
        "| 2C",
        "| 2D",
        "TestFigure8",
        "tests/harness",
        "How you are graded",
    ):
        assert word not in readme, word
    assert main(["handout", str(tmp_path / "told"), "--policy", str(tmp_path / "policy.toml")]) == 0
    told = (tmp_path / "told/README.md").read_text()
    assert "## How you are graded\n\nEach test of part 2A has 20 trials in virtual time" in told
    assert "| TestReElection2A | 25 |" in told
    (tmp_path / "told/labrpc/__init__.py").unlink()
    assert main(["handout", str(tmp_path / "told"), "--update"]) == 0  # it keeps its text about grading
    assert "updated: labrpc/__init__.py\n" in capsys.readouterr().out
    assert (tmp_path / "told/README.md").read_text() == told


def test_handout_update_keeps_files_of_the_student(
    tree: Path, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    mine = tmp_path / "mine"
    shutil.copytree(tree, mine)
    manifest = json.loads((mine / ".lab.json").read_text())
    old = {"labrpc/__init__.py": "older\n", "labrpc/gone.py": "gone\n", "README.md": "older\n"}
    for name, text in old.items():  # as if an older lab had written them
        (mine / name).write_text(text)
        manifest["files"][name] = hashlib.sha256(text.encode()).hexdigest()
    (mine / ".lab.json").write_text(json.dumps({**manifest, "lab": "1.0.0+0123456789ab"}))
    theirs = {"raft/raft.py": "my Raft\n", "raft/util.py": "mine\n", "notes.txt": "mine\n", "README.md": "my notes\n"}
    for name, text in theirs.items():
        (mine / name).write_text(text)
    assert main(["handout", str(mine), "--update"]) == 0
    said = capsys.readouterr().out
    assert f"{mine}: from lab 1.0.0+0123456789ab to {RELEASE}" in said
    assert "updated: labrpc/__init__.py\n" in said
    assert "removed: labrpc/gone.py\n" in said
    assert "changed by the student, so the new version is in: README.md.new\n" in said
    assert {name: (mine / name).read_text() for name in theirs} == theirs
    assert not (mine / "labrpc/gone.py").exists()
    for name in ("labrpc/__init__.py", ".lab.json"):
        assert (mine / name).read_text() == (tree / name).read_text()
    assert (mine / "README.md.new").read_text() == (tree / "README.md").read_text()
    assert not list(mine.rglob("*.part"))
    (tmp_path / "labgrade").mkdir()
    for name in ("plugin.py", "__main__.py"):  # as in this repository
        (tmp_path / "labgrade" / name).touch()
    assert main(["handout", str(tmp_path), "--update"]) == 2
    assert "--update needs a folder made by handout" in capsys.readouterr().err


def test_interrupted_handout_update_can_be_repeated(
    tree: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    mine = tmp_path / "mine"
    shutil.copytree(tree, mine)
    manifest = json.loads((mine / ".lab.json").read_text())
    for name in ("labgob/__init__.py", "labrpc/__init__.py", "tests/test_2a.py"):
        (mine / name).write_text("older\n")
        manifest["files"][name] = hashlib.sha256(b"older\n").hexdigest()
    (mine / ".lab.json").write_text(json.dumps(manifest))
    replace = os.replace

    def interrupted(source: Path, target: Path) -> None:
        if target.parent.name == "labrpc":
            raise KeyboardInterrupt
        replace(source, target)

    monkeypatch.setattr(os, "replace", interrupted)
    assert main(["handout", str(mine), "--update"]) == 130
    monkeypatch.undo()
    assert main(["handout", str(mine), "--update"]) == 0
    assert "updated: labrpc/__init__.py, tests/test_2a.py\n" in capsys.readouterr().out
    assert not list(mine.rglob("*.new"))


def test_handout_of_lab_3_keeps_its_parts_and_page(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    tree = tmp_path / "tree"
    assert main(["handout", str(tree), "--part", "3A"]) == 0
    readme = (tree / "README.md").read_text()
    assert "(docs/kvraft.md)" in readme
    assert "For lab 3, hand in the folders `raft` and `kvraft`." in readme
    for page in tree.glob("docs/*.md"):
        for word in ("labgrade", "myraft", "mykv", "on the reference", "<!--"):
            assert word not in page.read_text(), page
    (tree / "tests/test_3a.py").write_text("older\n")
    manifest = json.loads((tree / ".lab.json").read_text())
    manifest["files"]["tests/test_3a.py"] = hashlib.sha256(b"older\n").hexdigest()
    (tree / ".lab.json").write_text(json.dumps(manifest))
    assert main(["handout", str(tree), "--update"]) == 0
    said = capsys.readouterr().out
    assert "updated: tests/test_3a.py\n" in said
    assert "removed" not in said


def test_update_keeps_a_lab_3_of_the_course(tmp_path: Path) -> None:
    (tmp_path / "test_3a.py").write_text("# the course's own\n")
    Handout(tests=[tmp_path / "test_3a.py"], harness=False).make(tmp_path / "tree")
    assert Handout("2A").update(tmp_path / "tree")[1:] == ["nothing has changed"]


@pytest.mark.release
def test_handout_update_keeps_the_choice_of_tests(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    tree, own = tmp_path / "tree", tmp_path / "test_mine.py"
    own.write_text("# mine\n")
    assert main(["handout", str(tree), "--part", "2B", "--with", str(own), "--without-harness-tests"]) == 0
    capsys.readouterr()
    for _ in range(2):
        assert main(["handout", str(tree), "--update"]) == 0
        assert "nothing has changed" in capsys.readouterr().out
    own.write_text("# better\n")
    assert main(["handout", str(tree), "--with", str(own), "--update"]) == 0
    assert "updated: tests/test_mine.py\n" in capsys.readouterr().out
    (tree / "tests/test_mine.py").write_text("# changed by the student\n")
    assert main(["handout", str(tree), "--update"]) == 0
    assert (tree / "tests/test_mine.py").read_text() == "# changed by the student\n"


def test_handout_that_git_has_given_windows_line_ends_is_updated(
    tree: Path, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    mine = tmp_path / "mine"
    shutil.copytree(tree, mine)
    manifest = json.loads((mine / ".lab.json").read_text())
    (mine / "labrpc/__init__.py").write_text("older\n")
    manifest["files"]["labrpc/__init__.py"] = hashlib.sha256(b"older\n").hexdigest()
    (mine / ".lab.json").write_text(json.dumps(manifest))
    for path in mine.rglob("*"):
        if path.is_file() and path.suffix != ".png":
            path.write_bytes(path.read_bytes().replace(b"\n", b"\r\n"))
    assert main(["handout", str(mine), "--update"]) == 0
    assert capsys.readouterr().out.splitlines()[1:] == ["updated: labrpc/__init__.py"]
    assert not list(mine.rglob("*.new"))


def test_update_replaces_a_test_with_windows_line_ends_from_an_earlier_release(tmp_path: Path) -> None:
    """Earlier releases wrote a digest of the unchanged bytes into the manifest."""
    own, student = tmp_path / "test_own.py", tmp_path / "student"
    own.write_bytes(b"# first edition\r\n")
    Handout(tests=[own], harness=False).make(student)
    manifest = json.loads((student / handout.MANIFEST).read_text())
    manifest["files"]["tests/test_own.py"] = hashlib.sha256(own.read_bytes()).hexdigest()
    (student / handout.MANIFEST).write_text(json.dumps(manifest))
    own.write_bytes(b"# second edition\r\n")
    assert Handout(tests=[own], harness=False).update(student)[1:] == ["updated: tests/test_own.py"]


@pytest.mark.release
def test_updates_keep_the_helper_of_a_course_test_that_the_student_has_changed(tmp_path: Path) -> None:
    source, tree = "import helper\ndef TestMine2A(make_config): pass\n", tmp_path / "lab"
    (tmp_path / "test_mine.py").write_text(source)
    (tmp_path / "helper.py").write_text("SERVERS = 3\n")
    Handout(part="2A", tests=[tmp_path / "test_mine.py"]).make(tree)
    (tree / "tests/test_mine.py").write_text(f"{source}print(1)\n")
    for part in ("2B", "2C"):
        Handout(part=part).update(tree)
    assert (tree / "tests/helper.py").exists()
    assert (tree / "tests/test_mine.py").read_text().endswith("print(1)\n")


def test_pytest_refuses_a_handout_with_an_edited_api(tree: Path, tmp_path: Path) -> None:
    mine = shutil.copytree(tree, tmp_path / "mine")
    api = mine / "raft/api.py"
    command = [sys.executable, "-m", "pytest", "-m2A", "--sim", "--collect-only"]
    api.write_bytes(api.read_bytes().replace(b"\n", b"\r\n") + b"# a note\r\n")  # the code stays the same
    assert subprocess.run(command, cwd=mine, capture_output=True).returncode == 0
    api.write_text(api.read_text().replace("SnapshotTerm", "CommandTerm"))
    assert "raft/api.py has been changed" in subprocess.run(command, cwd=mine, capture_output=True, text=True).stderr
