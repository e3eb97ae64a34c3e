"""Tests of a course's own solutions: the policy's keys `solutions` and `broken`, and the command `verify`."""

import os
import re
import shutil
import subprocess
import zipfile
from pathlib import Path

import pytest

from conftest import REPOSITORY
from labgrade.__main__ import main
from labgrade.base import package_files, policy
from labgrade.base.course_solutions import copy_solution, find_solution, secret_files
from labgrade.base.scratch import scratch_folder
from labgrade.base.syllabus import Syllabus
from labgrade.sandbox.kinds import choose
from labgrade.store.outdated_results import Conditions, describe_own_tests
from labgrade.submissions.similar_submissions import OF_COURSE, REFERENCE, alike, outlines_of_solution
from labgrade.submissions.submission import look
from labrun.labs.kv.description import SERVICE
from labrun.labs.raft.description import RAFT
from support.changes import edit
from support.course.grading import GOOD, MINE
from support.course.own_lab_example import FILES as OWN_LAB
from support.course.sandboxed import needs_sandbox, trouble
from support.paths import STYLES

SECRET = "# only the staff knows"
SERVICE_FILES = {name: (REPOSITORY / "kvraft" / name).read_text() for name in ("server.py", "client.py", "common.py")}
SERVER = SERVICE_FILES["server.py"] + "\nLIMITS = [1, 2]\n"  # another outline than the reference's
ONE_APPEND = """
import pytest
pytestmark = getattr(pytest.mark, "2A")  # the tests of lab 3 would take long

def TestOneAppend3A(make_config):
    with make_config(3) as cfg:
        clerk = cfg.makeClient(cfg.All())
        clerk.Put("k", "a")
        clerk.Append("k", "b")
        clerk.check("k", "ab")
"""
NEEDS_OURS = """import ApplyCh, Make as make_raft

def Make(*args):
    rf = make_raft(*args)
    rf.OURS
    return rf
"""
SETTINGS = '[tool.labgrade]\nmode = "sim"\ntrials = 1\nseed = 1\n'
RAFT_COURSE = {
    "policy.toml": f'{SETTINGS}tests = ["test_mine.py"]\nbroken = "staff_bugs"\n'
    'solutions = {raft = "staff_raft.py", service = "staff_kv"}\n',
    "test_mine.py": MINE,
    "staff_raft.py": f"{GOOD}\nimport staff_log  {SECRET}\n",
    "staff_log.py": f"{SECRET}\n",
    "staff_kv/__init__.py": "",
    "staff_kv/server.py": f"{SERVER}{SECRET}\n",
    "staff_kv/client.py": f"{SERVICE_FILES['client.py']}{SECRET}\n",
    "staff_kv/common.py": f"{SERVICE_FILES['common.py']}{SECRET}\n",
    "staff_bugs/mute.py": f'"""Part: 2A"""\nfrom staff_raft import *  {SECRET}\ndel Raft.RequestVote\n',
}
HASTY = OWN_LAB["backup.py"].replace("while not", "if not")
OWN_COURSE = OWN_LAB | {
    "test_backup.py": OWN_LAB["test_backup.py"].replace("range(20)", "range(70)"),  # so that each seed loses a write
    "policy.toml": f'{SETTINGS}broken = "staff_bugs"\nsolutions = {{solution = "staff_backup.py"}}\n',
    "staff_backup.py": f"{OWN_LAB['backup.py']}{SECRET}\n",
    "staff_bugs/hasty.py": f'"""Part: A"""\n{HASTY}{SECRET}\n',
}


def write(files, folder="."):
    for name, text in files.items():
        Path(folder, name).parent.mkdir(parents=True, exist_ok=True)
        Path(folder, name).write_text(text)


def read_policy():
    return policy.read(Path("policy.toml"))


@pytest.fixture(autouse=True)
def in_empty_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


@pytest.fixture
def labgrade(capsys):
    """Run a command, check its exit status, and return its output."""

    def run(command, status=0):
        found = main(command.split())
        output = "".join(capsys.readouterr())
        assert found == status, output
        return output

    return run


@pytest.mark.parametrize(
    ("old", "new", "message"),
    [
        ("raft =", "rfat =", "solutions has no key rfat: write raft or service"),
        ('{raft = "staff_raft.py", service = "staff_kv"}', '"staff_raft.py"', "Expected a table with a path for each"),
        ('"staff_raft.py"', '"staff_rfat.py"', r"solutions\.raft: there is no file .* did you mean .*staff_raft\.py"),
        ('"staff_raft.py"', '"test_mine.py"', r"students get test_mine\.py"),
        ('"staff_raft.py"', f'"{REPOSITORY}/raft/skeleton.py"', r"students get raft/skeleton\.py"),
        ('"staff_kv"', '"staff_kv/client.py"', r"specify a folder that contains server\.py and client\.py"),
        ('"staff_bugs"', '"bugs"', "`broken` key: there is no folder"),
        ('"staff_bugs"', '"."', "a folder that contains only the broken solutions"),
    ],
)
def test_wrong_policy_is_refused(labgrade, old, new, message):
    write(RAFT_COURSE)
    edit("policy.toml", old, new)
    for command in ("verify", "gallery", "handout lab", "classroom lab", "gradescope lab.zip"):
        assert re.search(message, labgrade(f"{command} --policy policy.toml", status=2))
    assert not list(Path().glob("lab*"))


def test_secret_files_are_the_solutions_and_their_own_modules(tmp_path):
    write(RAFT_COURSE | {"ann.py": GOOD})
    shutil.copy(REPOSITORY / "kvraft/skeleton/common.py", "staff_kv")
    assert {file.relative_to(tmp_path).as_posix() for file in secret_files(read_policy())} == {
        *("staff_raft.py", "staff_log.py", "staff_kv/server.py", "staff_kv/client.py", "staff_bugs/mute.py"),
    }


@pytest.mark.parametrize(
    ("piece", "named", "files", "place"),
    [
        (RAFT, "a/b", {"a/b/raft.py": "from .log import Make", "a/b/log.py": ""}, "b/raft.py"),
        (RAFT, "a/b", {"a/b/__init__.py": "from .c.d import Make", "a/b/c/d.py": ""}, "b"),
        (RAFT, "a/b/x.py", {"a/b/x.py": "import b.y, z", "a/b/y.py": "", "a/z.py": ""}, "b/x.py"),
        (RAFT, "a/raft/raft.py", {"a/raft/raft.py": "import raft.log", "a/raft/log.py": ""}, "raft/raft.py"),
        (
            SERVICE,
            "a/kvraft",
            {"a/kvraft/server.py": "import kvraft.store", "a/kvraft/client.py": "", "a/kvraft/store.py": ""},
            "kvraft/server.py",
        ),
    ],
)
def test_copy_of_a_solution_has_its_modules_in_their_places(tmp_path, piece, named, files, place):
    write({**files, "a/notes.py": "", "policy.toml": f'{SETTINGS}solutions.{piece.key} = "{named}"\n'})
    assert copy_solution(find_solution(read_policy(), piece), tmp_path / "copy") == tmp_path / "copy" / place
    assert {f"a/{file.relative_to('copy').as_posix()}" for file in Path("copy").rglob("*.py")} == set(files)


@pytest.mark.slow
@pytest.mark.parametrize("course", [RAFT_COURSE, OWN_COURSE], ids=["raft", "own"])
def test_nothing_for_students_has_the_solutions_or_their_paths(labgrade, tmp_path, course):
    write(course)
    labgrade("classroom made/template --policy policy.toml")  # it contains a handout
    labgrade("gradescope made/autograder.zip --policy policy.toml")
    with zipfile.ZipFile("made/autograder.zip") as whole:
        whole.extractall("made/autograder")
    files = [file for file in Path("made").rglob("*") if file.is_file()]
    assert {"policy.json", ".lab.json"} <= {file.name for file in files}
    signs = [SECRET, str(tmp_path), *(name.partition("/")[0] for name in course if name.startswith("staff_"))]
    assert not [(file, sign) for file in files for sign in signs if sign.encode() in file.read_bytes()]


@pytest.mark.release
@pytest.mark.parametrize(
    ("command", "file", "put"),
    [
        ("handout lab", "staff_raft.py", os.symlink),
        ("gradescope lab.zip", "staff_log.py", shutil.copy),
        ("classroom lab", "staff_bugs/mute.py", shutil.copy),
    ],
)
def test_solution_that_the_skeleton_imports_stops_the_command(labgrade, tmp_path, monkeypatch, command, file, put):
    write(RAFT_COURSE)
    for package in package_files.ALL_PACKAGES:
        shutil.copytree(REPOSITORY / package, f"checkout/{package}", ignore=shutil.ignore_patterns("__pycache__"))
    monkeypatch.setattr(package_files, "HOME", tmp_path / "checkout")
    Path("checkout/raft/skeleton.py").write_text("import raft.mine")
    put(tmp_path / file, "checkout/raft/mine.py")
    output = labgrade(f"{command} --policy policy.toml", status=2)
    assert re.search(rf"would reveal the course's {file} as (lab/)?raft/mine\.py", output)
    assert not list(Path().glob("lab*"))


def test_solution_among_the_pages_of_an_own_lab_is_refused(labgrade):
    write(OWN_COURSE)
    edit("lab.toml", "[lab]", '[lab]\npages = ["staff_backup.py"]')
    assert "students get staff_backup.py" in labgrade("handout lab --policy policy.toml", status=2)


@pytest.mark.parametrize("kind", ["bwrap", "user"])
@pytest.mark.parametrize(("shown", "hidden"), [("real", "link"), ("link", "real")])
def test_sandbox_hides_a_file_that_a_symbolic_link_names(kind, shown, hidden):
    if trouble(kind):
        pytest.skip(trouble(kind))
    with scratch_folder() as top, open("output", "wb") as output:  # other users can reach a scratch folder
        prints = [f"    print(open('{top / shown / name}').read())\n" for name in ("open.txt", "ours.py")]
        write({"open.txt": "for all", "ours.py": SECRET, "show.py": f"def main():\n{''.join(prints)}"}, top / "real")
        os.symlink("real", top / "link")
        sandbox = choose(kind, readable=[top / shown], hidden=[top / hidden / "ours.py"], path=[top / shown])
        if kind == "user" and not sandbox.landlock:
            pytest.skip("without Landlock, only a fork server hides files")
        with sandbox.start("show:main", stdout=output, stderr=subprocess.STDOUT) as process:
            process.wait(60)
    assert "for all" in Path("output").read_text()
    assert SECRET not in Path("output").read_text()


@needs_sandbox
def test_submission_cannot_read_solutions_in_a_folder_that_the_sandbox_shows(labgrade, tmp_path, monkeypatch):
    """A sandbox shows Python's folders. They contain the whole course after `python -m venv .`."""
    write(OWN_COURSE, "course")
    monkeypatch.setattr("labgrade.base.paths.additional_libraries", lambda: [tmp_path / "course"])
    reads = "def read(name):\n    try:\n        return open(name).read()\n    except OSError:\n        return ''\n"
    names = [str(tmp_path / "course" / name) for name in ("lab.toml", "staff_backup.py", "staff_bugs/hasty.py")]
    write({"ann.py": f"{reads}Make = None\nraise ValueError([bool(read(name)) for name in {names}])\n"})
    assert "[True, False, False]" in labgrade("grade ann.py --policy course/policy.toml --out out -n 1")


def test_copies_of_each_piece_are_noticed():
    write(RAFT_COURSE)
    timers, events = ((STYLES / f"{style}.py").read_text() for style in ("timers", "events"))
    write({"in/ann.py": GOOD + "import my_log\n", "in/ben/raft.py": timers, "in/cy/raft.py": events})
    write(SERVICE_FILES | {"server.py": SERVER, "workload.py": timers}, "in/ben/kv")
    write(SERVICE_FILES, "in/cy/kvraft")
    ours = [outlines_of_solution(find_solution(read_policy(), piece)) for piece in (RAFT, SERVICE)]
    found = {s.name: s.outlines_of([RAFT, SERVICE]) for s in look(sorted(Path("in").iterdir()))}
    copies = [[OF_COURSE, "ann"], [OF_COURSE, "ben"]]
    assert alike(found, Syllabus(), ours, ["3A"]) == [[REFERENCE, "cy"], *copies]
    assert alike(found, Syllabus(), ours, ["2A"]) == copies  # a clone of the project has the reference service


@pytest.mark.release
@needs_sandbox
def test_grades_folder_goes_on_after_the_solution_has_moved(labgrade):
    write(RAFT_COURSE | {"ann.py": GOOD + "import random\n", "ben.py": (STYLES / "timers.py").read_text()})
    grade, note = "grade ann.py ben.py --policy policy.toml --out out -n 1", f"{OF_COURSE}, ann"
    assert note in labgrade(grade)
    for file in [*Path("out/ann").glob("feedback.*"), Path("out/ann/results.json")]:
        assert "staff_" not in file.read_text()
    runs = sorted(Path("out").glob("trials/*/*/runs/*"))

    Path("staff_raft.py").rename("moved.py")
    shutil.rmtree("staff_bugs")
    assert "ann: 40 of 40" in labgrade("explain out ann")
    assert note in labgrade("return out")
    assert re.search(rf"(?s)there is no file .* The grader continues.*{note}", labgrade(grade))
    assert "there is no file" in labgrade(grade.replace("--out out", "--out new"), status=2)
    edit("policy.toml", "staff_raft.py", "moved.py")
    assert note in labgrade(grade)
    assert sorted(Path("out").glob("trials/*/*/runs/*")) == runs

    Path("moved.py").unlink()
    assert note in labgrade("regrade out ann -n 1")


@pytest.mark.release
@needs_sandbox
def test_which_half_runs_the_solutions_of_the_course(labgrade):
    """Only the course's Raft has what this student's service needs."""
    write(RAFT_COURSE | {"test_mine.py": ONE_APPEND, "staff_raft.py": f"{GOOD}\nimport staff_log\nRaft.OURS = 1\n"})
    write(SERVICE_FILES | {"raft.py": f"{GOOD}\ndel Raft.AppendEntries\n"}, "ann")
    edit("ann/server.py", "import ApplyCh, Make\n", NEEDS_OURS)
    labgrade("grade ann --policy policy.toml --out out -n 1")
    assert (
        "the Raft makes the difference: your Raft under the course's service fails with seed 1, "
        "and your service on the course's Raft passes 5 trials"
    ) in labgrade("explain out ann --which-half")
    Path("staff_kv").rename("moved")
    assert "correct the policy, and run `grade` again" in labgrade("explain out ann --which-half", status=2)


@needs_sandbox
def test_verify_passes_a_correct_solution_and_an_empty_skeleton(labgrade):
    write(OWN_COURSE | {"backup.py": HASTY})
    output = labgrade("verify --policy policy.toml -n 1")
    assert output.startswith("the course's solution: staff_backup.py\n")
    assert "ok: the solution gets all 20 points\nok: the skeleton gets 0 of 20 points\n" in output
    assert re.search(r"^each test has \d+ trials?\nok: ", output, re.MULTILINE)


@pytest.mark.slow
@needs_sandbox
@pytest.mark.parametrize(
    ("files", "message"),
    [
        (
            {"staff_backup.py": HASTY},
            r"missed a write.*--solution staff_backup\.py.*WRONG: the solution gets only 10 of",
        ),
        ({"skeleton.py": OWN_LAB["backup.py"]}, "ok: the solution .*WRONG: the skeleton gets all 20 points"),
        ({"skeleton.py": "def Make(:\n"}, "WRONG: the skeleton has no score"),
    ],
)
def test_verify_fails_if_one_of_them_is_wrong(labgrade, files, message):
    write(OWN_COURSE | files)
    assert re.search(message, labgrade("verify --policy policy.toml -n 1", status=1), re.DOTALL)


@pytest.mark.release
@needs_sandbox
@pytest.mark.parametrize("whose", ["the course's", "the lab's"])
def test_verify_grades_a_solution_of_two_pieces(labgrade, whose):
    write(RAFT_COURSE | {"test_mine.py": ONE_APPEND})
    if whose == "the lab's":
        edit("policy.toml", "solutions =", "# ")
    output = labgrade("verify --policy policy.toml -n 1")
    assert re.search(rf"(?s){whose} Raft: .*{whose} service: .*gets all 40 points.*gets 0 of 40", output)


@pytest.mark.release
def test_gallery_runs_the_broken_solutions_of_an_own_lab(labgrade):
    write(OWN_COURSE | {"staff_bugs/fine/backup.py": f'"""Part: A"""\n{OWN_LAB["backup.py"]}', "messages.py": ""})
    edit("test_backup.py", "def test_lost", "import messages\ndef test_lost")
    output = labgrade("gallery --policy policy.toml -n 1", status=1)
    assert re.search(r"^fine +0% +0% .*MISSED: it passes every trial\nhasty +0% +100% .*missed a write", output, re.M)
    assert not list(Path("staff_bugs").rglob("messages.py"))


@pytest.mark.release
def test_gallery_runs_own_tests_and_puts_a_broken_service_on_the_raft_of_the_course(labgrade):
    write(RAFT_COURSE | {"staff_raft.py": f"{GOOD}\nRaft.OURS = 1\n"})
    output = labgrade("gallery --policy policy.toml -n 1")
    assert re.search(r"(?s)4  TestMine2A.*\nmute +100% +100% +100% +100% ", output)
    assert "needs_all_votes" not in output

    server = SERVER.replace("import ApplyCh, Make\n", NEEDS_OURS.replace("rf.OURS", "raise ValueError(rf.OURS + 41)"))
    write(SERVICE_FILES | {"server.py": server, "__init__.py": '"""Part: 3A"""'}, "staff_bugs/kv")
    assert re.search(r"\nkv +100% .*ValueError: 42", labgrade("gallery --policy policy.toml -n 1 -m 3A"))


def test_gallery_needs_the_key_broken(labgrade):
    write({"policy.toml": SETTINGS})
    assert "has no `broken` key" in labgrade("gallery --policy policy.toml", status=2)


WITH_HELPER = {
    "policy.toml": f'{SETTINGS}parts = "mine"\ntests = ["test_mine.py"]\n',
    "test_mine.py": "import helper, pytest\n@pytest.mark.mine\ndef TestMine(make_config):\n"
    "    make_config(helper.SERVERS).checkOneLeader()\n",
    "helper.py": "import pathlib\nSERVERS = int(pathlib.Path(__file__).with_name('servers.txt').read_text())\n",
    "servers.txt": "3",
}


@pytest.mark.release
def test_helpers_and_data_are_shipped_and_survive_an_update(labgrade):
    write(WITH_HELPER)
    assert "tests/helper.py, tests/servers.txt" in labgrade("handout lab --with test_mine.py --part 2A")
    assert "nothing has changed" in labgrade("handout lab --update")
    assert Path("lab/tests/servers.txt").read_text() == "3"
    labgrade("gradescope grader.zip --policy policy.toml")
    assert zipfile.Path("grader.zip", "course/servers.txt").exists()


def test_changed_data_outdates_results():
    write(WITH_HELPER)
    before = Conditions(describe_own_tests(read_policy()))
    write({"servers.txt": "5"})
    assert before.describe_change(Conditions(describe_own_tests(read_policy()))) == "servers.txt has changed"


@pytest.mark.release
@needs_sandbox
def test_verify_tries_only_the_files_that_are_shipped(labgrade):
    write(WITH_HELPER)
    assert "ok: the solution gets all 10 points" in labgrade("verify --policy policy.toml")
    edit("helper.py", "'servers.txt'", "'servers' + '.txt'")
    assert "the tests need more than these files" in labgrade("verify --policy policy.toml", 2)
