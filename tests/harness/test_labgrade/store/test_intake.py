"""Tests of class folders: exports of Moodle and Canvas, files that are no submissions, and moved folders."""

import re
import shutil
import subprocess
import sys
import tarfile
import unicodedata
from pathlib import Path

import pytest

from labgrade.base.policy import Grading
from labgrade.results.agenda import Agenda
from labgrade.results.grades import Failure, Grade, TestGrade
from labgrade.results.pages import write_class_pages
from labgrade.submissions.submission import look
from support.course.grading import grades_of
from support.course.small_course import SmallCourse
from support.course.small_course import course as course
from support.course.submissions import MAKE, folder, run_make, zipped

pytestmark = pytest.mark.quick

MOODLE = ["Ada Bos_12_assignsubmission_file", "Björn Eng_13_assignsubmission_file"]
CANVAS = ["bosada_12_9051_raft.py", "engbjorn_LATE_13_9052_raft.py"]


def grade(course: SmallCourse, *paths: Path, out: Path = Path("out"), status: int = 0) -> str:
    return course.run("grade", *map(str, paths), f"--out={out}", "--policy=policy.toml", status=status)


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


def test_files_that_are_no_submissions_are_skipped(course: SmallCourse) -> None:
    files = {"ann.py": MAKE, "essay.txt": "My Raft is good.", "desktop.ini": "", "Thumbs.db": "", "~$essay.docx": ""}
    folder(Path(), files | {"__MACOSX/._ann.py": "", "__pycache__/ann.pyc": "", "old/grading.json": "{}"})
    others = "Thumbs.db, __MACOSX, __pycache__, desktop.ini, old, policy.toml, ~$essay.docx"
    assert f"left out, because they are not submissions: {others}\n" in course.grade(files="*")
    assert list(course.grades()) == ["ann", "essay"]
    assert re.search("no submission to grade: left out, .*: desktop.ini", grade(course, Path("desktop.ini"), status=2))


@pytest.mark.parametrize("names", [MOODLE, CANVAS])
@pytest.mark.parametrize("below", ["", "raft_lab/"])
def test_unopened_class_export_is_rejected_with_the_right_path(
    course: SmallCourse, tmp_path: Path, names: list[str], below: str
) -> None:
    files: dict[str, str | bytes] = {
        below + name + ("" if name.endswith(".py") else "/raft.py"): MAKE for name in names
    }
    export = zipped(tmp_path / "export.zip", files)
    unpacked = folder(tmp_path / ("long-name" * 12), files | {".DS_Store": ""})
    assert grade(course, export, status=2).endswith(
        f"{export} holds the submissions of 2 students: unpack it, and pass the files in it, such as export/{below}*\n"
    )
    assert grade(course, unpacked, status=2).endswith(
        f"{unpacked} holds the submissions of 2 students: pass the files in it, {unpacked}/{below}*\n"
    )
    assert not Path("out").exists()
    printed = grade(course, export, *(unpacked / below / name for name in names))  # an archive may lie beside its files
    assert [g["id"] for g in course.grades().values()] == ["12", "13"]
    assert "left out, because they are not submissions: export.zip\n" in printed


def test_folder_of_several_submissions_gets_a_warning(course: SmallCourse, tmp_path: Path) -> None:
    source = folder(tmp_path / "in", {"ann/raft.py": MAKE, "bob/raft.py": f"{MAKE}x = 1"})
    assert f"if this folder holds several submissions, name {source}/*" in grade(course, source)
    assert "holds 2 files that define Make (ann/raft.py, bob/raft.py)" in course.grades()["in"]["reason"]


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
def test_moved_class_keeps_its_submission_names(course: SmallCourse, tmp_path: Path, how: str) -> None:
    source, out = folder(tmp_path / "course/in", CLASS), tmp_path / "course/out"
    grade(course, *sorted(source.iterdir()), out=out)
    names = ["ann", "bob", "eve", "kim", "lea"]
    assert list(grades_of(out)) == names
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
    grade(course, *paths, out=elsewhere / "out")
    grades = grades_of(elsewhere / "out")
    assert list(grades) == names
    assert [name for name in names if grades[name]["reason"]] == ["bob", "eve"] + ["kim"] * (how != "one link")


def test_same_file_name_of_two_students_gives_two_submissions(course: SmallCourse) -> None:
    files = {"raft": "ann/raft.py", "bob-raft": "bob/raft.py", "ann": "section 2/ann.py"}
    source = folder(Path("in").absolute(), dict.fromkeys(files.values(), MAKE))
    for file in files.values():
        grade(course, source / file)
    assert {name: g["path"] for name, g in course.grades().items()} == {
        name: str(source / files[name]) for name in files
    }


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
    course: SmallCourse, tmp_path: Path, before: str, now: str, files: dict[str, str | bytes]
) -> None:
    for export, start in (("1", before), ("2", now)):
        source = folder(tmp_path / export, {f"{start}{name}": content for name, content in files.items()})
        grade(course, *sorted(source.iterdir()))
    assert len(course.grades()) == len(list(Path("out").glob("trials/*/*/*/0*"))) == 1


# -- output ----------------------------------------------------------------------------------------------------------


def test_anonymous_pages_contain_no_names(tmp_path: Path) -> None:
    grades = []
    for score, name in enumerate(["Ada", "Ben", "Kim", "Lea"]):
        failure = Failure(f"{name}: no leader at my_{name.lower()}_raft.py:3", [1], f"--raft {name}.py")
        test = TestGrade("TestX2A", 0, 1, 0, 10, [failure])
        reason = f"the zip holds {name}_1.py and {name}_2.py" if name == "Kim" else ""
        path = f"{tmp_path}/{name}.py"
        grades.append(
            Grade(
                name,
                path,
                score,
                10,
                digest=name,
                reason=reason,
                look=[name],
                tests=[test],
                names=name,
                final_score=None if reason else score,
            )
        )
    write_class_pages(tmp_path, grades, Grading(), Agenda())
    index = (tmp_path / "anonymous/index.html").read_text()
    pages = "".join(page.read_text() for page in (tmp_path / "anonymous").iterdir())
    assert not re.search(r"\b(Ben|Kim|Lea)\b|_(ada|ben|kim|lea)_", pages, re.IGNORECASE)
    assert "no leader at raft.py:3" in pages  # although that word contains Lea's name
    scores = re.findall(r'class="number" data-value="(-?\d)"', index.partition("<tbody>")[2])
    assert sorted(scores) == ["-1", "0", "1", "3"] != scores  # -1 for no score; sorted by number, not by name
    rows = re.findall(r'<tr>\s*<td class="text"><a href="submission-(\d)', index)
    assert rows == ["1", "2", "3", "4"]


@pytest.mark.ci
def test_closed_output_pipe_causes_no_traceback(course: SmallCourse) -> None:
    course.write("in/ada.py", MAKE)
    course.grade()
    command = [sys.executable, "-m", "labgrade", "status", "out"]
    process = subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.PIPE)
    assert process.stdout is not None
    process.stdout.close()
    _, errors = process.communicate()
    assert (process.returncode, errors) == (141, b"")


def test_grades_folder_inside_a_submission_is_refused(course: SmallCourse) -> None:
    course.write("ada/raft.py", MAKE)
    assert re.search(
        "is inside the submission .* --out", grade(course, Path("ada"), out=Path("ada/a/grades"), status=2)
    )
