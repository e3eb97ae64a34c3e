"""Tests of class folders: exports of Moodle and Canvas, files that are no submissions, and moved folders."""

from __future__ import annotations

import json
import re
import shutil
import subprocess
import sys
import tarfile
import unicodedata
from pathlib import Path

import pytest

from labgrade.__main__ import main
from labgrade.base.errors import GradingError
from labgrade.base.policy import Grading
from labgrade.results.grades import Failure, Grade, TestGrade
from labgrade.results.pages import write_pages
from labgrade.results.texts import Agenda
from labgrade.store.graded_class import open_class
from labgrade.store.grades_folder import GradesFolder, locked_folder, read_submissions
from labgrade.store.intake import read_class
from labgrade.submissions.submission import Submission, look
from support.course.submissions import MAKE, folder, run_make, zipped

MOODLE = ["Ada Bos_12_assignsubmission_file", "Björn Eng_13_assignsubmission_file"]
CANVAS = ["bosada_12_9051_raft.py", "engbjorn_LATE_13_9052_raft.py"]


def graded(paths: list[Path], out: Path) -> list[Submission]:
    """Examine submissions and store them in a grades folder, without running trials."""
    with locked_folder(out, may_be_new=True) as grades:
        found, _ = read_class(list(map(str, paths)), grades)
        open_class(grades, Grading(), {"TestX2A": "2A"}, submissions=found)
    return found


# -- accents ---------------------------------------------------------------------------------------------------------


def without_flag(path: Path, folder: str, files: dict[str, str | bytes], encoding: str) -> Path:
    """Write a zip with a folder whose name is in an encoding that the zip does not declare."""
    raw = folder.encode(encoding)
    zipped(path, {f"{'x' * len(raw)}/{name}": content for name, content in files.items()})
    path.write_bytes(path.read_bytes().replace(b"x" * len(raw), raw))
    return path


@pytest.mark.parametrize("kind", ["zip", "zip utf-8", "zip cp850", "zip NFD", "tar NFD", "folder NFD"])
def test_file_names_with_accents_survive_every_archive_type(tmp_path: Path, kind: str) -> None:
    archive, _, encoding = kind.partition(" ")
    form = "NFD" if encoding == "NFD" else "NFC"  # macOS decomposes letters
    top, helper = (unicodedata.normalize(form, name) for name in ("Übung 2", "zähler.py"))
    files: dict[str, str | bytes] = {"raft.py": f"from zähler import one\n{MAKE}", helper: "one = 1"}
    if encoding in ("utf-8", "cp850"):
        files = {"raft.py": MAKE}
        path = without_flag(tmp_path / "ann.zip", top, files, encoding)
    elif archive == "zip":
        path = zipped(tmp_path / "ann.zip", {f"{top}/{name}": content for name, content in files.items()})
    else:
        path = folder(tmp_path / "ann", {f"{top}/{name}": content for name, content in files.items()})
        if archive == "tar":
            with tarfile.open(tmp_path / "ann.tar", "w") as whole:
                whole.add(path / top, top)
            path = tmp_path / "ann.tar"
    (submission,) = look([path])
    assert submission.solution == "ann/Übung 2/raft.py"
    assert run_make(submission, tmp_path / "copy") == 1


# -- which files are submissions -------------------------------------------------------------------------------------


def test_files_that_are_no_submissions_are_skipped(tmp_path: Path) -> None:
    files = {"ann.py": MAKE, "essay.txt": "My Raft is good.", "desktop.ini": "", "Thumbs.db": "", "~$essay.docx": ""}
    files |= {"__MACOSX/._ann.py": "", "__pycache__/ann.pyc": "", "old/grading.json": "{}", "policy.toml": ""}
    source = folder(tmp_path / "in", dict(files))
    paths = sorted(map(str, source.iterdir()))
    found, notes = read_class(paths, GradesFolder(source / "out"), others=[source / "policy.toml"])
    assert [s.name for s in found] == ["ann", "essay"]
    assert notes == [
        "left out, because they are not submissions: Thumbs.db, __MACOSX, __pycache__, desktop.ini, old, policy.toml, ~$essay.docx"
    ]
    with pytest.raises(GradingError, match="there is no submission to grade: left out, .*: desktop.ini"):
        read_class([str(source / "desktop.ini")], GradesFolder(tmp_path / "out"))


@pytest.mark.parametrize("names", [MOODLE, CANVAS])
@pytest.mark.parametrize("below", ["", "raft_lab/"])
def test_unopened_class_export_is_rejected_with_the_right_path(tmp_path: Path, names: list[str], below: str) -> None:
    files: dict[str, str | bytes] = {
        below + name + ("" if name.endswith(".py") else "/raft.py"): MAKE for name in names
    }
    export = zipped(tmp_path / "export.zip", files)
    unpacked = folder(tmp_path / ("long-name" * 12), files | {".DS_Store": ""})
    with pytest.raises(GradingError) as error:
        read_class([str(export)], GradesFolder(tmp_path / "out"))
    assert str(error.value) == (
        f"{export} holds the submissions of 2 students: unpack it, and pass the files in it, such as export/{below}*"
    )
    with pytest.raises(GradingError) as error:
        read_class([str(unpacked)], GradesFolder(tmp_path / "out"))
    assert (
        str(error.value) == f"{unpacked} holds the submissions of 2 students: pass the files in it, {unpacked}/{below}*"
    )
    paths = [str(export), *(str(unpacked / below / name) for name in names)]
    found, notes = read_class(paths, GradesFolder(tmp_path / "out"))  # an archive beside its files is no mistake
    assert [s.id for s in found] == ["12", "13"]
    assert notes == ["left out, because they are not submissions: export.zip"]


def test_folder_of_several_submissions_gets_a_warning(tmp_path: Path) -> None:
    source = folder(tmp_path / "in", {"ann/raft.py": MAKE, "bob/raft.py": f"{MAKE}x = 1"})
    (submission,), _ = read_class([str(source)], GradesFolder(tmp_path / "out"))
    assert submission.reason.startswith("the folder in holds 2 files that define Make (ann/raft.py, bob/raft.py)")
    assert submission.doubts == (f"if this folder holds several submissions, name {source}/*",)


def test_anonymous_canvas_files_are_grouped_and_marked_late(tmp_path: Path) -> None:
    source = folder(tmp_path / "in", {"LATE_anon_aB3xY_9051_raft.py": f"import util\n{MAKE}"})
    folder(source, {"LATE_anon_aB3xY_9052_util.py": "", "anon_12345_9053_raft.py": MAKE})
    found = look(sorted(source.iterdir()))
    assert {(s.name, s.id, s.late, len(s.files)) for s in found} == {
        ("anon_aB3xY", "anon_aB3xY", True, 2),
        ("anon_12345", "anon_12345", False, 0),
    }


# -- classes that are graded again -----------------------------------------------------------------------------------


CLASS: dict[str, str | bytes] = {
    "ann.py": MAKE,
    "bob.py": f"{MAKE}# bob\n",
    "eve.txt": "My Raft is good.",
    "kim/raft.py": f"{MAKE}# kim\n",
    "lea/raft.py": f"{MAKE}# lea\n",
}


@pytest.mark.parametrize("how", ["moved", "copied", "linked", "one link"])
def test_moved_class_keeps_its_submission_names(tmp_path: Path, how: str) -> None:
    source, out = folder(tmp_path / "course/in", CLASS), tmp_path / "course/out"
    names = [s.name for s in graded(sorted(source.iterdir()), out)]
    assert names == ["ann", "bob", "eve", "kim", "lea"]
    elsewhere = tmp_path / "elsewhere"
    if how == "moved":
        (tmp_path / "course").rename(elsewhere)
    elif how == "copied":
        shutil.copytree(tmp_path / "course", elsewhere)
    else:
        elsewhere.symlink_to(tmp_path / "course")
    (elsewhere / "in/bob.py").write_text("changed")
    (elsewhere / "in/kim/raft.py").write_text("changed")
    paths = [elsewhere / "in/bob.py"] if how == "one link" else sorted((elsewhere / "in").iterdir())
    found = graded(paths, elsewhere / "out")
    assert [s.name for s in found] == (["bob"] if how == "one link" else names)
    assert sorted(read_submissions(elsewhere / "out")) == names


def test_same_file_name_of_two_students_gives_two_submissions(tmp_path: Path) -> None:
    source = folder(tmp_path / "in", {"ann/raft.py": MAKE, "bob/raft.py": MAKE, "section 2/ann.py": MAKE})
    assert [s.name for s in graded([source / "ann/raft.py"], tmp_path / "out")] == ["raft"]
    assert [s.name for s in graded([source / "bob/raft.py"], tmp_path / "out")] == ["bob-raft"]  # the same content
    assert [s.name for s in graded([source / "section 2/ann.py"], tmp_path / "out")] == ["ann"]
    assert sorted(read_submissions(tmp_path / "out")) == ["ann", "bob-raft", "raft"]


HELPED: dict[str, str | bytes] = {"raft.py": f"import util\n{MAKE}", "util.py": ""}


@pytest.mark.parametrize(
    ("before", "now", "files"),
    [
        ("Ada Bos_12_assignsubmission_file_", "Ada Bos_12_assignsubmission_file/", {"raft.py": MAKE}),
        ("Ada_12_assignsubmission_file_", "Ada_12_assignsubmission_file/", HELPED),
        ("Participant_12_assignsubmission_file/", "Ada Bos_12_assignsubmission_file/", HELPED),  # no longer anonymous
        ("bosada_12_9051_", "bosada_12_9052_my_", {"raft.py": MAKE}),
    ],
)
def test_same_files_in_another_form_of_export_are_not_graded_again(
    tmp_path: Path, before: str, now: str, files: dict[str, str | bytes]
) -> None:
    for export, start in (("1", before), ("2", now)):
        source = folder(tmp_path / export, {f"{start}{name}": content for name, content in files.items()})
        (submission,) = graded(sorted(source.iterdir()), tmp_path / "out")
    assert not list((tmp_path / "out" / submission.name).glob("earlier-*"))


# -- version 1.0 -----------------------------------------------------------------------------------------------------


@pytest.fixture
def first_release(tmp_path: Path) -> Path:
    """A finished grading as version 1.0 wrote it."""
    out = tmp_path / "out"
    settings = {"parts": "2A", "trials": 2, "seed": 5, "mode": "sim", "timeout": 15.0, "memory": 1024, "give_up": 3}
    failure = {"message": "expected one leader, got none", "seeds": [5, 6], "repeat": "pytest -m 2A", "log": ""}
    test = {"test": "TestX2A", "passed": 0, "trials": 2, "score": 0.0, "max_score": 10.0, "failures": [failure]}
    grade = {"name": "ann", "path": "/in/ann.py", "score": 0.0, "max_score": 10.0, "tests": [test]}
    grades = {"schema": 1, "settings": settings | {"rule": "all"}, "submissions": [grade]}
    folder(
        out,
        {
            "grading.json": json.dumps({"settings": settings | {"trusted": False}, "submissions": {"ann": "12ab"}}),
            "grades.json": json.dumps(grades),
            "ann/results.json": "{}",
            "ann/runs/0001/report/results.json": "{}",
        },
    )
    return out


def test_grades_folder_of_the_first_release_can_be_read(
    first_release: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    assert main(["status", str(first_release)]) == 0
    assert (
        "part 2A, 2 trials starting at seed 5, sim, by an older release\n1 submission, all done"
        in capsys.readouterr().out
    )
    assert main(["explain", str(first_release), "ann"]) == 0
    assert "expected one leader, got none\n      with seeds 5, 6\n" in capsys.readouterr().out


def test_grading_continues_in_a_folder_of_the_first_release(first_release: Path, tmp_path: Path) -> None:
    (tmp_path / "ann.py").write_text(MAKE)
    graded([tmp_path / "ann.py"], first_release)
    assert (first_release / "earlier-1/ann/results.json").exists()
    assert (first_release / "earlier-1/grades.json").exists()
    assert not (first_release / "ann/runs").exists()
    assert main(["status", str(first_release)]) == 0


# -- output ----------------------------------------------------------------------------------------------------------


def test_anonymous_pages_contain_no_names(tmp_path: Path) -> None:
    grades = []
    for score, name in enumerate(["Ada", "Ben", "Kim", "Lea"]):
        (tmp_path / name).mkdir()
        failure = Failure(f"{name}: no leader at my_{name.lower()}_raft.py:3", [1], f"--raft {name}.py")
        test = TestGrade("TestX2A", 0, 1, 0, 10, [failure])
        reason = f"the zip holds {name}_1.py and {name}_2.py" if name == "Kim" else ""
        path = f"{tmp_path}/{name}.py"
        grades.append(Grade(name, path, score, 10, digest=name, reason=reason, look=[name], tests=[test], names=name))
    write_pages(tmp_path, grades, Grading(), Agenda())
    index = (tmp_path / "anonymous/index.html").read_text()
    pages = "".join(page.read_text() for page in (tmp_path / "anonymous").iterdir())
    assert not re.search(r"\b(Ben|Kim|Lea)\b|_(ada|ben|kim|lea)_", pages, re.IGNORECASE)
    assert "no leader at raft.py:3" in pages  # although that word contains Lea's name
    scores = re.findall(r'class="number" data-value="(\d)"', index.partition("<tbody>")[2])
    assert sorted(scores) == ["0", "1", "2", "3"] != scores  # sorted by number, not by name
    rows = re.findall(r'<tr>\s*<td class="text"><a href="submission-(\d)', index)
    assert rows == ["1", "2", "3", "4"]


@pytest.mark.slow
def test_closed_output_pipe_causes_no_traceback(first_release: Path) -> None:
    command = [sys.executable, "-m", "labgrade", "status", str(first_release)]
    process = subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.PIPE)
    assert process.stdout is not None
    process.stdout.close()
    _, errors = process.communicate()
    assert (process.returncode, errors) == (141, b"")


def test_grades_folder_inside_a_submission_is_refused(tmp_path: Path) -> None:
    (tmp_path / "raft.py").write_text("def Make(*a):\n    return 'RequestVote'\n")
    with pytest.raises(GradingError, match=r"is inside the submission .* --out"):
        read_class([str(tmp_path)], GradesFolder(tmp_path / "results/grades"))
