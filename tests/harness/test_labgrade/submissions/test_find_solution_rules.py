"""Unit tests of how the grader chooses a submission's solution, and describes the files that it leaves out."""

from dataclasses import replace
from pathlib import Path

import pytest

from conftest import REPOSITORY
from labgrade.results.grades import describe_doubt
from labgrade.submissions.find_solution import Work, find_work
from labgrade.submissions.safe_copy import SubmissionCopy
from labgrade.submissions.submission import Submission
from labgrade.submissions.submission_copy import copy_submission
from labrun.installation.labs import PIECES
from support.course.instant_judge import SKELETON
from support.course.submissions import MAKE, folder

pytestmark = pytest.mark.quick

RAFT, _, CONTROLLER, _ = PIECES
REFERENCE = (REPOSITORY / "raft/raft.py").read_text("utf-8")
OTHER = f"{MAKE}x = 2\n"


@pytest.fixture
def work_in(tmp_path):
    def find(files, piece=RAFT, chosen=(), unreadable=()):
        (tmp_path / "copy").mkdir()
        copy = SubmissionCopy(tmp_path / "copy", RAFT)
        copy_submission(Submission(folder(tmp_path / "ada", files), "ada").handed_in, copy)
        copy.unreadable += unreadable
        return find_work(copy, chosen)[piece.key]

    return find


@pytest.mark.parametrize(
    ("files", "chosen", "graded", "others", "reason"),
    [
        ({"raft.py": f"import log\n{MAKE}", "log.py": "", "a.py": OTHER}, [], ("raft.py", "log.py"), ("a.py",), ""),
        ({"raft.py": MAKE, "a.py": OTHER}, ["a.py"], ("a.py",), ("raft.py",), ""),
        ({"a.py": MAKE, "b.py": OTHER}, [], (), ("a.py", "b.py"), "hand in only your own Raft"),
        ({"a.py": "", "b.py": ""}, [], (), (), "holds no file that defines Make"),
        ({"raft.py": "", "b.txt": ""}, [], (), (), "is empty"),
        ({"raft.py": "def (", "a.py": MAKE}, [], (), ("raft.py", "a.py"), "(left out: a.py)"),
        ({"raft.py": "", "a.py": MAKE}, ["raft.py"], (), (), "is empty"),
    ],
)
def test_work_has_its_files_or_a_reason_and_the_candidates_that_the_staff_may_choose(
    work_in, files, chosen, graded, others, reason
):
    work = work_in(files, chosen=chosen)
    assert (work.files, work.others, bool(work.reason)) == (graded, others, bool(reason))
    assert reason in work.reason


@pytest.mark.parametrize(("code", "reason"), [("", "a.zip is damaged"), (MAKE, "")])
def test_unreadable_archive_is_the_reason_only_without_a_candidate(work_in, code, reason):
    assert work_in({"a.py": code, "b.py": ""}, unreadable=["a.zip is damaged"]).reason == reason


@pytest.mark.parametrize(
    ("code", "is_untouched"), [(REFERENCE, True), (f"{REFERENCE}x = 1", False)], ids=["lab's", "own"]
)
def test_unchanged_file_of_the_lab_is_marked(work_in, code, is_untouched):
    work = work_in({"raft.py": code, "b.py": ""})
    assert (work.is_untouched, len(work.outlines)) == (is_untouched, 1)


@pytest.mark.parametrize(
    ("files", "strays"),
    [
        ({"raft.py.new": OTHER, "tests/raft.py": f"{OTHER}y = 1"}, ("raft.py.new", "tests/raft.py")),
        ({"raft.py.new": MAKE}, ()),  # a copy of the graded file
        ({"raft.py.new": SKELETON}, ()),
        ({"notes.txt": "Make", "tests/helper.py": OTHER}, ()),
    ],
)
def test_other_version_that_is_no_candidate_is_a_stray(work_in, files, strays):
    assert work_in({"raft.py": MAKE, **files}).strays == strays


def test_stray_of_a_service_belongs_to_the_service_with_its_parameters(work_in):
    server = "def StartServer(servers, me, persister): ...\n"
    files = {"raft.py": MAKE, "shardctrler/server.py": server, "shardctrler/client.py": ""}
    files |= {"new.py": f"{server}x = 1", "shards.py": "def StartServer(a, b, c, d, e, f, g): ..."}
    assert work_in(files, CONTROLLER).strays == ("new.py",)


ADA = Submission(Path("ada"), "ada")
ONLY_FILE = Work(("raft.py",))


@pytest.mark.parametrize(
    ("s", "work", "doubt"),
    [
        (ADA, ONLY_FILE, ""),
        (ADA, Work((), ("a.py", "b.py")), ""),
        (ADA, replace(ONLY_FILE, is_untouched=True), ", although it is an unchanged file of the lab"),
        (replace(ADA, skipped=("c.7z",)), replace(ONLY_FILE, others=("a.py",), strays=("b.txt",)), "; left out: a.py, b.txt, c.7z"),
    ],
)  # fmt: skip
def test_doubt_names_what_was_left_out(s, work, doubt):
    assert describe_doubt(s, RAFT, work) == (doubt and f"raft.py is graded as the Raft{doubt}")
