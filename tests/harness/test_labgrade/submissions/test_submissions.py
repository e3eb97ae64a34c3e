"""Tests of all kinds of submissions: each one is accepted, or rejected with a reason, and does no harm."""

import bz2
import errno
import gzip
import io
import lzma
import os
import socket
import stat
import struct
import sys
import tarfile
import tempfile
import traceback
import zipfile
import zlib
from dataclasses import replace
from pathlib import Path

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from labgrade.platforms.common import HandedInFile
from labgrade.submissions.export_names import parse_name, result_names, safe_name
from labgrade.submissions.safe_copy import Refused, SizeLimits, SubmissionCopy, open_file
from labgrade.submissions.submission import Submission, look, take
from labrun import HOME
from labrun.solution.in_folder import Folder
from labwatch.wording import one_line
from support.course.submissions import MAKE, folder, run_make, zipped

pytestmark = pytest.mark.quick

OTHER = f"{MAKE}x = 1\n"
SMALL = SizeLimits(size=3_000_000, files=50, entries=200, depth=10, source=100_000, sources=250_000)


@pytest.fixture(autouse=True)
def small_limits(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(SubmissionCopy, "limits", SMALL)


def examine(path: Path) -> Submission:
    (submission,) = look([path])
    return submission


def tarred(path: Path, *members: tarfile.TarInfo, files: dict[str, str] | None = None) -> Path:
    with tarfile.open(path, "w:gz" if path.suffix in (".gz", ".tgz") else "w") as archive:
        for name, content in (files or {}).items():
            info = tarfile.TarInfo(name)
            info.size = len(content)
            archive.addfile(info, io.BytesIO(content.encode()))
        for member in members:
            archive.addfile(member)
    return path


def copied_files(submission: Submission, to: Path) -> list[str]:
    """Copy a submission, and return the files of the copy."""
    to.mkdir()
    take(submission, to)
    return sorted(path.relative_to(to).as_posix() for path in to.rglob("*") if not path.is_dir())


# -- which file is the solution --------------------------------------------------------------------------------------


@pytest.mark.parametrize(
    "name", ["raft.py", "queue.py", "random.py", "my raft (1).py", "-rf.py", "RAFT.PY", "raft.py.txt"]
)
def test_single_python_file_is_accepted_under_any_name(tmp_path: Path, name: str) -> None:
    path = folder(tmp_path, {name: MAKE}) / name
    submission = examine(path)
    assert run_make(submission, tmp_path / "copy") == 1
    assert submission.called == "raft/raft.py"
    if name == "queue.py":
        assert submission.solution == "queue.py"
    assert sys.modules["random"].__name__ == "random"


@pytest.mark.parametrize(
    ("files", "solution", "how"),
    [
        ({"raft.py": MAKE, "other.py": MAKE}, "sub/raft.py", "raft.py in the folder sub"),
        (
            {"raft/raft.py": MAKE, "labrpc/__init__.py": "", "tests/test_2a.py": "from raft import Make"},
            "sub/raft/raft.py",
            "raft/raft.py in the folder sub",
        ),
        (
            {"__init__.py": "from .impl import Make", "impl.py": MAKE},
            "sub",
            "__init__.py in the folder sub",
        ),
        ({"a/b/raft.py": MAKE, "README": "x"}, "sub/a/b/raft.py", "a/b/raft.py in the folder sub"),
        ({"pkg/__init__.py": MAKE}, "sub/pkg", "pkg/__init__.py in the folder sub"),
        (
            {"mine.py": MAKE, "util.py": "x = 1", "test_it.py": "from mine import Make"},
            "sub/mine.py",
            "mine.py in the folder sub",
        ),
        (
            {"raft.py": "x = 1", "mine.py": MAKE},
            "sub/mine.py",
            "mine.py in the folder sub",
        ),
        (
            {
                "mine.py": MAKE,
                "lab-pictures/mine.py": MAKE,
                ".ipynb_checkpoints/mine-checkpoint.py": MAKE,
                ".history/mine_20261220.py": MAKE,
            },
            "sub/mine.py",
            "mine.py in the folder sub",
        ),
        ({"raft.py": "globals()['Make'] = lambda *a: 1"}, "sub/raft.py", "raft.py in the folder sub"),
        ({"raft.py": "if True:\n    Make = lambda *a: 1"}, "sub/raft.py", "raft.py in the folder sub"),
        (
            {
                "x/a.py": "try:\n    from impl import Make\nexcept ImportError:\n    def Make(*a): return 1",
                "y/b.py": "",
            },
            "sub/x/a.py",
            "x/a.py in the folder sub",
        ),
        ({"raft.py": "from .impl import *", "impl.py": MAKE}, "sub/raft.py", "raft.py in the folder sub"),
        ({"raft.py/raft.py": MAKE}, "sub/raft.py/raft.py", "raft.py/raft.py in the folder sub"),
        ({"raft.py": b"\xef\xbb\xbf" + MAKE.encode()}, "sub/raft.py", "raft.py in the folder sub"),
        (
            {"raft.py": b"# coding: latin-1\nname = '\xe9'\n" + MAKE.encode()},
            "sub/raft.py",
            "raft.py in the folder sub",
        ),
    ],
)
def test_solution_in_a_folder_is_found_and_loaded(
    tmp_path: Path, files: dict[str, str | bytes], solution: str, how: str
) -> None:
    submission = examine(folder(tmp_path / "sub", files))
    assert (submission.solution, submission.how, submission.reason) == (solution, how, "")
    assert run_make(submission, tmp_path / "copy") == 1


@pytest.mark.parametrize(
    ("files", "called"),
    [
        ({"raft.py": MAKE, "log.py": ""}, "raft/raft.py"),
        ({"raft/raft.py": MAKE, "kvraft/server.py": ""}, "raft/raft.py"),
        ({"Lab 2/raft.py": f"from raft.api import ApplyMsg\n{MAKE}"}, "raft/raft.py"),
        ({"lab/raft/api.py": "", "lab/raft/raft.py": MAKE}, "raft/raft.py"),
        ({"lab/raft/api.py": "", "lab/mine/raft.py": MAKE}, "mine/raft.py"),
        ({"lab/raft/api.py": "", "lab/myraft.py": MAKE}, "myraft.py"),
        ({"mine/raft.py": f"import mine.log\n{MAKE}", "mine/log.py": ""}, "mine/raft.py"),
        ({"mine/__init__.py": MAKE, "mine/log.py": ""}, "mine"),
        ({"node.py": MAKE, "log.py": ""}, "node.py"),
    ],
)
def test_repeat_command_names_the_raft_in_the_students_lab(
    tmp_path: Path, files: dict[str, str | bytes], called: str
) -> None:
    assert examine(folder(tmp_path / "sub", files)).called == called


def test_single_file_keeps_the_name_that_the_manual_suggests(tmp_path: Path) -> None:
    assert examine(folder(tmp_path, {"myraft-2.py": MAKE}) / "myraft-2.py").called == "myraft.py"


SKELETON = (HOME / "raft/skeleton.py").read_bytes()
OLDER = SKELETON.replace(b"# 2A", b"# an earlier handout: 2A")
REFERENCE = (HOME / "raft/raft.py").read_bytes()
NAMES_MINE = '[tool.pytest.ini_options]\nraft = "mine"\n'


@pytest.mark.parametrize(
    ("files", "chosen", "others"),
    [
        ({"myraft.py": MAKE}, "myraft.py", []),
        ({"mine/raft.py": MAKE, "tests/test_mine.py": MAKE}, "mine/raft.py", []),
        ({"raft/mine.py": MAKE}, "raft/mine.py", []),
        ({"raft/raft.py": REFERENCE.replace(b"\n", b"\r\n"), "ada.py": MAKE}, "ada.py", []),
        ({"raft/raft.py": OLDER, "raft/skeleton.py": OLDER, "ada.py": MAKE}, "ada.py", []),
        ({"raft/raft.py": MAKE, "ada.py": OTHER}, "raft/raft.py", ["ada.py"]),
        ({"raft/raft.py": MAKE, "mine/raft.py": MAKE, "pyproject.toml": NAMES_MINE}, "mine/raft.py", []),
        ({"raft/raft.py": MAKE, "pyproject.toml": NAMES_MINE}, "raft/raft.py", []),
        ({"raft/raft.py": MAKE, "pyproject.toml": NAMES_MINE.replace("mine", "~nobody/x")}, "raft/raft.py", []),
        ({}, "raft/raft.py", []),
    ],
)
def test_students_raft_is_found_in_a_complete_handout(
    tmp_path: Path, files: dict[str, str | bytes], chosen: str, others: list[str]
) -> None:
    lab: dict[str, str | bytes] = {"labrpc/__init__.py": "", "raft/skeleton.py": SKELETON, "raft/raft.py": SKELETON}
    submission = examine(folder(tmp_path / "sub", lab | files))
    assert (submission.solution, list(submission.work["raft"].others)) == (f"sub/{chosen}", others)


def test_myraft_is_chosen_among_several_rafts(tmp_path: Path) -> None:
    assert examine(folder(tmp_path / "sub", {"myraft.py": MAKE, "a.py": OTHER})).solution == "sub/myraft.py"


@pytest.mark.parametrize("name", ["RAFT.PY", "raft.py.txt", "a/raft.py.txt"])
def test_solution_with_unusual_suffix_is_accepted(tmp_path: Path, name: str) -> None:
    assert run_make(examine(folder(tmp_path / "sub", {name: MAKE, "b.txt": "x"})), tmp_path / "copy") == 1


def test_solution_can_import_from_the_parent_folder(tmp_path: Path) -> None:
    helper = "from mine.helper import Make\nimport other"
    submission = examine(folder(tmp_path / "sub", {"mine/raft.py": helper, "mine/helper.py": MAKE, "other.py": ""}))
    assert run_make(submission, tmp_path / "copy") == 1


def test_folder_with_linked_raft_is_rejected_with_a_reason(tmp_path: Path) -> None:
    (tmp_path / "elsewhere.py").write_text(MAKE)
    (tmp_path / "sub").mkdir()
    (tmp_path / "sub/raft.py").symlink_to(tmp_path / "elsewhere.py")
    reason = examine(tmp_path / "sub").reason
    assert reason == "the folder sub holds no Python file (left out raft.py: a link or a special file): hand in raft.py"


def test_examining_a_submission_runs_none_of_its_code(tmp_path: Path) -> None:
    touched = tmp_path / "touched"
    source = f"open({str(touched)!r}, 'w')\n{MAKE}"
    assert not examine(folder(tmp_path / "sub", {"__init__.py": source, "conftest.py": source})).reason
    assert not touched.exists()


@pytest.mark.parametrize(
    ("files", "reason"),
    [
        ({}, "the folder sub holds no Python file, as it is empty: hand in raft.py"),
        ({"a.txt": "x"}, "the folder sub holds no Python file (it holds a.txt): hand in raft.py"),
        (
            {"a.py": "a = 1", "b.py": "b = 1", "c.py": "c = 1"},
            "the folder sub holds no file that defines Make, only a.py, b.py, c.py",
        ),
        (
            {"a.py": MAKE, "b.py": OTHER},
            "the folder sub holds 2 files that define Make (a.py, b.py): hand in only your own Raft",
        ),
        ({"raft.py": "x = 1"}, "the folder sub holds no file that defines Make, only raft.py"),
        ({"raft.py": ""}, "raft.py in the folder sub is empty: hand in the file with your Raft"),
        ({"raft.py": "def Make(:"}, "raft.py in the folder sub is not valid in Python 3.*, line 1: *"),
        ({"raft.py": MAKE.encode("utf-16")}, "raft.py in the folder sub is saved as UTF-16: save it as UTF-8"),
        (
            {"raft.py": b"x = '\xe9'"},
            "raft.py in the folder sub is not valid in Python 3.*, line 1: *-8*",
        ),
        ({"raft.py": "(" * 10_000}, "raft.py in the folder sub is not valid in Python 3.*"),
        ({"raft.py": "x" + ".x" * 40_000}, "*the folder sub *"),  # too deep for some versions of Python
        ({"raft.py": "x" * 200_000}, "raft.py in the folder sub is larger than 0.1 MB: *"),
        (
            {f"{name}.py": f"{name} = Make\n" * 10_000 for name in "abc"},
            "the folder sub holds more than 0.25 MB of Python to look for Make in: hand in the Raft alone",
        ),
        ({"a" * 200: "x", "\x1b[2J\n": "y"}, "the folder sub holds no Python file (it holds \\x1b[2J\\n, aaa*..."),
    ],
)
def test_folder_without_raft_is_rejected_with_a_reason(
    tmp_path: Path, files: dict[str, str | bytes], reason: str
) -> None:
    submission = examine(folder(tmp_path / "sub", files))
    pattern = pytest.LineMatcher([submission.reason])
    pattern.fnmatch_lines([reason.replace("[", "[[]") + ("*" if reason.endswith("...") else "")])
    assert not submission.log


@pytest.mark.parametrize(
    ("name", "content", "reason"),
    [
        ("raft.py", b"", "raft.py is empty: hand in the file with your Raft"),
        ("raft.py", b"x = 1", "raft.py defines no Make(peers, me, persister, applyCh): see raft/api.py of the lab"),
        ("raft.pdf", b"%PDF", "raft.pdf is neither a Python file nor a folder, a zip or a tar: hand in raft.py"),
        ("raft", b"x", "raft is neither a Python file nor a folder, a zip or a tar: hand in raft.py"),
    ],
)
def test_file_without_raft_is_rejected_with_a_reason(tmp_path: Path, name: str, content: bytes, reason: str) -> None:
    (tmp_path / name).write_bytes(content)
    assert examine(tmp_path / name).reason == reason


def test_module_shadowed_by_standard_library_is_noted(tmp_path: Path) -> None:
    files: dict[str, str | bytes] = {"raft.py": f"import queue, helper\n{MAKE}", "queue.py": "", "helper.py": ""}
    notes = examine(folder(tmp_path / "sub", files)).notes
    assert notes == ("queue.py beside raft.py is not what `import queue` finds: Python has one, too",)


# -- skipped and unreadable files ------------------------------------------------------------------------------------


def test_links_devices_and_tool_files_are_not_copied(tmp_path: Path) -> None:
    source = folder(
        tmp_path / "sub",
        {
            "raft.py": MAKE,
            ".git/x.py": "",
            "a/__pycache__/x.pyc": "",
            ".venv/x": "",
            "node_modules/x": "",
            "._raft.py": "",
        },
    )
    (source / "dangling").symlink_to("nowhere")
    (source / "passwd").symlink_to("/etc/passwd")
    (source / "system").symlink_to("/etc")
    os.mkfifo(source / "fifo")
    with socket.socket(socket.AF_UNIX) as s:
        s.bind(str(source / "socket"))
    submission = examine(source)
    assert sorted(submission.notes) == [
        "left out dangling: a link or a special file",
        "left out fifo: a link or a special file",
        "left out passwd: a link or a special file",
        "left out socket: a link or a special file",
        "left out system: a link or a special file",
    ]
    assert copied_files(submission, tmp_path / "copy") == ["sub/raft.py"]


@pytest.mark.parametrize("target", ["nowhere", "/etc/passwd", "real.py", "/etc"])
def test_submission_that_is_a_link_is_rejected(tmp_path: Path, target: str) -> None:
    (tmp_path / "real.py").write_text(MAKE)
    (tmp_path / "raft.py").symlink_to(target)
    assert examine(tmp_path / "raft.py").reason == ("raft.py is a link or a special file: hand in a readable file")


def test_fifo_or_missing_submission_is_rejected(tmp_path: Path) -> None:
    os.mkfifo(tmp_path / "raft.py")
    fifo, missing = look([tmp_path / "raft.py", tmp_path / "none.py"])
    assert fifo.reason == "raft.py is a link or a special file: hand in a readable file"
    assert missing.reason.startswith("none.py cannot be read (No such file or directory)")


def test_opening_a_fifo_raises_instead_of_blocking(tmp_path: Path) -> None:
    os.mkfifo(tmp_path / "raft.py")
    with pytest.raises(Refused, match="a link or a special file"):
        open_file(tmp_path / "raft.py", "raft.py")


@pytest.mark.parametrize("what", ["raft.py", "closed"])
def test_unreadable_file_is_reported(what: str) -> None:
    root = os.geteuid() == 0
    with tempfile.TemporaryDirectory() as scratch:
        os.chmod(scratch, 0o755)
        source = folder(Path(scratch, "sub"), {"raft.py": MAKE, "closed/x": ""})
        (source / what).chmod(0)
        if root:
            os.seteuid(65534)  # root can read every file
        try:
            submission = examine(source)
        finally:
            if root:
                os.seteuid(0)
            (source / what).chmod(0o700)
    assert submission.reason.startswith(f"{what} ")
    assert "cannot be read (Permission denied): " in submission.reason


def test_file_names_may_contain_any_bytes(tmp_path: Path) -> None:
    source = folder(tmp_path / "sub", {"raft.py": MAKE})
    odd = [b"\xff\xfe.py", b"caf\xe9", b"new\nline", b"-rf", b"=cmd", b"con.txt", b"a\\b", b"..."]
    for name in odd:
        Path(os.fsdecode(os.fsencode(source) + b"/" + name)).write_bytes(b"x = 1")
    submission = examine(source)
    (tmp_path / "copy").mkdir()
    take(submission, tmp_path / "copy")
    assert set(os.listdir(os.fsencode(tmp_path / "copy" / "sub"))) == {b"raft.py", *odd}
    for name in odd[:2]:
        (alone,) = look([os.fsdecode(os.fsencode(source) + b"/" + name)])
        assert alone.reason.isprintable()
        assert alone.name.encode()
        assert "Traceback" not in alone.log


def test_submission_beyond_limits_is_rejected_with_a_reason(tmp_path: Path) -> None:
    big = folder(tmp_path / "big", {"raft.py": MAKE, "data.py": bytes(3_000_001)})
    assert examine(big).reason == "the folder big holds more than 3 MB, at data.py: hand in the Raft alone"
    many = folder(tmp_path / "many", {f"{n}.txt": "" for n in range(51)})
    assert examine(many).reason == "the folder many holds more than 50 files: hand in the Raft alone"
    deep = folder(tmp_path / "deep", {"/".join("d" * 11) + "/raft.py": MAKE})
    assert examine(deep).reason == "the folder deep nests folders more than 10 deep: hand in the Raft alone"
    ignored = folder(tmp_path / "ignored", {"raft.py": MAKE, ".git/pack": bytes(3_000_001)})
    assert examine(ignored).reason == ""


# -- archives --------------------------------------------------------------------------------------------------------


def test_archive_inside_an_archive_is_unpacked(tmp_path: Path) -> None:
    inner = zipped(tmp_path / "inner.zip", {"lab/raft.py": MAKE}).read_bytes()
    outer = zipped(tmp_path / "ada.zip", {"lab 2/inner.zip": inner, "lab 2/report.pdf": "x"})
    assert run_make(examine(outer), tmp_path / "copy") == 1
    assert run_make(examine(folder(tmp_path / "ben", {"a/ada.zip": outer.read_bytes()})), tmp_path / "copy 2") == 1


@pytest.mark.parametrize(
    ("depth", "reason"),
    [(8, ""), (12, "the submission nests archives more than 8 deep, at 3.zip: hand in the Raft alone")],
)
def test_nesting_of_archives_is_limited(tmp_path: Path, depth: int, reason: str) -> None:
    archive = zipped(tmp_path / "0.zip", {"raft.py": MAKE})
    for level in range(1, depth):
        archive = zipped(tmp_path / f"{level}.zip", {archive.name: archive.read_bytes()})
    assert examine(archive).reason == reason


def test_too_large_archive_is_rejected_for_its_size(tmp_path: Path) -> None:
    archive = zipped(tmp_path / "ada.zip", {"raft.py": MAKE})
    os.truncate(archive, 30_000_001)
    assert examine(archive).reason == "ada.zip is larger than 30 MB: hand in the Raft alone"


def test_archive_gives_the_same_submission_as_its_folder(tmp_path: Path) -> None:
    files: dict[str, str | bytes] = {"hand/raft.py": "import util\n" + MAKE, "hand/util.py": "x = 1\n"}
    plain = folder(tmp_path / "sub", files)
    archives = [
        zipped(tmp_path / "sub.zip", files),
        zipped(tmp_path / "windows.zip", {"hand\\": "", **{name.replace("/", "\\"): files[name] for name in files}}),
    ]
    with tarfile.open(tmp_path / "sub.tar", "w") as tar:
        tar.add(plain, arcname=".")
    archives.append(tmp_path / "sub.tar")
    for suffix, compress in (("gz", gzip.compress), ("bz2", bz2.compress)):
        archives.append(tmp_path / f"sub.tar.{suffix}")
        archives[-1].write_bytes(compress((tmp_path / "sub.tar").read_bytes()))
    (tmp_path / "moodle").mkdir()
    archives.append(zipped(tmp_path / "moodle" / "sub.zip", files))
    submissions = look([plain, *archives[:-1], tmp_path / "moodle"])
    assert [s.reason for s in submissions] == [""] * 7
    assert {s.digest for s in submissions} == {submissions[0].digest}
    for number, submission in enumerate(submissions):
        assert submission.solution.endswith("/hand/raft.py")
        assert run_make(submission, tmp_path / f"copy{number}") == 1


@pytest.mark.parametrize("name", ["../raft.py", "/etc/raft.py", "a/../../raft.py", "..\\raft.py", "C:\\raft.py"])
def test_path_that_leads_out_of_an_archive_stays_in_the_copy(tmp_path: Path, name: str) -> None:
    for path in zipped(tmp_path / "slip.zip", {name: MAKE}), tarred(tmp_path / "slip.tar", files={name: MAKE}):
        around = folder(tmp_path / path.suffix, {})
        (file,) = copied_files(examine(path), around / "copy")
        assert file.startswith("slip/")
        assert list(around.iterdir()) == [around / "copy"]


@pytest.mark.parametrize("name", ["...zip", "..zip", ".zip", "a/...zip", "x" * 251 + ".zip"])
def test_archive_with_an_odd_name_stays_in_the_copy(tmp_path: Path, name: str) -> None:
    files = {"raft.py": MAKE, name: zipped(io.BytesIO(), {"old.py": OTHER}).getvalue()}
    submission = examine(folder(tmp_path / "sub", files))
    assert len(submission.work["raft"].others) == 1
    assert [file[:4] for file in copied_files(submission, tmp_path / "copy")] == ["sub/"] * 2


def test_archives_that_python_reads_are_accepted(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    plain_zip = zipped(io.BytesIO(), {"raft.py": MAKE}).getvalue()
    plain_tar = tarred(tmp_path / "plain.tar", files={"raft.py": MAKE}).read_bytes()
    monkeypatch.setattr(zipfile, "ZIP_FILECOUNT_LIMIT", 0)
    archives = {
        "dropbox.zip": zipped(io.BytesIO(), {"/": "", "raft.py": MAKE}).getvalue(),
        "zip64.zip": zipped(io.BytesIO(), {"raft.py": MAKE}).getvalue()[:-14] + b"\xff" * 12 + b"\0\0",
        "self_extracting.zip": b"MZ" * 500 + plain_zip,
        "padded.tgz": gzip.compress(plain_tar) + b"\r\n",
        "old.tar.lzma": lzma.compress(plain_tar, lzma.FORMAT_ALONE),
        "misnamed.zip": plain_tar,
        "without_suffix": plain_zip,
    }
    submissions = look(folder(tmp_path / "in", archives).iterdir())
    assert {s.path.name: s.reason for s in submissions} == dict.fromkeys(archives, "")


@pytest.mark.parametrize("pack", [folder, zipped])
def test_long_log_is_skipped_and_crowds_out_no_module(tmp_path: Path, pack) -> None:
    submission = examine(pack(tmp_path / "sub.zip", {"a.log": bytes(3_000_000), "b.log": "x", "raft.py": MAKE}))
    assert (submission.reason, submission.skipped) == ("", ("b.log",))


def test_links_and_devices_in_archives_are_skipped(tmp_path: Path) -> None:
    def member(name: str, kind: bytes, target: str = "") -> tarfile.TarInfo:
        info = tarfile.TarInfo(name)
        info.type, info.linkname = kind, target
        return info

    tar = examine(
        tarred(
            tmp_path / "t.tgz",
            member("out", tarfile.SYMTYPE, "/tmp"),
            member("hard", tarfile.LNKTYPE, "/etc/passwd"),
            member("fifo", tarfile.FIFOTYPE),
            member("disk", tarfile.BLKTYPE),
            files={"raft.py": MAKE},
        )
    )
    assert tar.notes == (
        "left out out: a link or a special file",
        "left out hard: a link or a special file",
        "left out fifo: a link or a special file",
        "left out disk: a link or a special file",
    )
    assert copied_files(tar, tmp_path / "copy") == ["t/raft.py"]
    with zipfile.ZipFile(tmp_path / "z.zip", "w") as archive:
        archive.writestr("raft.py", MAKE)
        link = zipfile.ZipInfo("out")
        link.create_system, link.external_attr = 3, (stat.S_IFLNK | 0o777) << 16
        archive.writestr(link, "/tmp")
        archive.writestr("__MACOSX/._raft.py", b"\0\5\x16")
    z = examine(tmp_path / "z.zip")
    assert (z.notes, z.reason) == (("left out out: a link or a special file",), "")


def test_file_below_an_archived_link_stays_inside_the_copy(tmp_path: Path) -> None:
    (tmp_path / "victim").mkdir()
    link = tarfile.TarInfo("out")
    link.type, link.linkname = tarfile.SYMTYPE, str(tmp_path / "victim")
    behind = tarfile.TarInfo("out/raft.py")
    path = tarred(tmp_path / "t.tar", link, behind, files={"raft.py": MAKE})
    assert copied_files(examine(path), tmp_path / "copy") == ["t/out/raft.py", "t/raft.py"]
    assert not list((tmp_path / "victim").iterdir())


def test_archive_bombs_are_rejected(tmp_path: Path) -> None:
    bomb = zipped(tmp_path / "bomb.zip", {"raft.py": MAKE, "zeros.py": bytes(4_000_000)})
    assert examine(bomb).reason == "the zip bomb.zip holds more than 3 MB, at zeros.py: hand in the Raft alone"
    lying = bytearray(bomb.read_bytes())  # the header says that the file is small
    at = lying.rfind(b"PK\x01\x02")
    lying[at + 24 : at + 28] = struct.pack("<L", 10)
    (tmp_path / "lying.zip").write_bytes(lying)
    assert "the zip lying.zip cannot be unpacked" in examine(tmp_path / "lying.zip").reason
    (tmp_path / "bomb.tar.gz").write_bytes(gzip.compress(bytes(100)) + zlib.compress(b""))
    member = tarfile.TarInfo(".git/zeros")  # skipped, but still read
    member.size = 40_000_000
    packed = io.BytesIO()
    with gzip.GzipFile(fileobj=packed, mode="wb", compresslevel=1) as stream:
        stream.write(member.tobuf() + bytes(40_000_000))
    (tmp_path / "bomb.tar.gz").write_bytes(packed.getvalue())
    assert examine(tmp_path / "bomb.tar.gz").reason == (
        "the tar bomb.tar.gz expands to more than 30 MB: hand in the Raft alone"
    )


def test_archive_with_too_many_entries_is_rejected(tmp_path: Path) -> None:
    entry = b"PK\1\2" + bytes(24) + b"\1" + bytes(17) + b"a"
    directory = entry * 65_534
    end = struct.pack("<4s4H2LH", b"PK\5\6", 0, 0, 65_534, 65_534, len(directory), 0, 0)
    (tmp_path / "many.zip").write_bytes(b"PK\3\4" + directory + end)
    assert (
        examine(tmp_path / "many.zip").reason
        == "the zip many.zip holds more than 2,000 entries: hand in the Raft alone"
    )
    members = tarfile.TarInfo("d/x").tobuf() * 100_000
    (tmp_path / "many.tar.gz").write_bytes(gzip.compress(members, 1))
    assert "the tar many.tar.gz holds " in examine(tmp_path / "many.tar.gz").reason


def test_encrypted_and_damaged_archives_are_rejected(tmp_path: Path) -> None:
    whole = zipped(tmp_path / "w.zip", {"raft.py": MAKE * 50, "b.py": "x = 1" * 50}).read_bytes()
    (tmp_path / "cut.zip").write_bytes(whole[: len(whole) // 2])
    assert examine(tmp_path / "cut.zip").reason == (
        "the zip cut.zip cannot be unpacked (File is not a zip file): pack it again, and hand it in"
    )
    (tmp_path / "not.zip").write_bytes(b"hello")
    assert "the zip not.zip cannot be unpacked" in examine(tmp_path / "not.zip").reason
    wrong = bytearray(whole)
    wrong[60] ^= 255  # in the first member's data
    (tmp_path / "wrong.zip").write_bytes(wrong)
    assert "the zip wrong.zip cannot be unpacked" in examine(tmp_path / "wrong.zip").reason
    locked = bytearray(whole)
    for magic, offset in ((b"PK\1\2", 8), (b"PK\3\4", 6)):
        locked[locked.find(magic) + offset] |= 1
    (tmp_path / "locked.zip").write_bytes(locked)
    assert examine(tmp_path / "locked.zip").reason == (
        "the zip locked.zip is encrypted, at raft.py: pack it without a password"
    )
    tar = tarred(tmp_path / "t.tar.gz", files={"raft.py": MAKE, "b.py": os.urandom(9_000).hex()}).read_bytes()
    for cut in (len(tar) // 2, len(tar) - 4):
        (tmp_path / "cut.tar.gz").write_bytes(tar[:cut])
        assert "the tar cut.tar.gz cannot be unpacked" in examine(tmp_path / "cut.tar.gz").reason


def test_last_member_of_a_name_is_graded_and_the_earlier_one_is_a_candidate(tmp_path: Path) -> None:
    path = tarred(tmp_path / "t.tar", files={"./raft.py": OTHER, "raft.py": MAKE})
    submission = examine(path)
    assert submission.work["raft"].candidates == ("raft.py", "raft~1.py")
    assert run_make(replace(submission, solution="t/raft~1.py"), tmp_path / "copy") == 1
    assert (tmp_path / "copy/t/raft.py").read_text() == MAKE


@pytest.mark.parametrize("name", ["raft.py/x", "x" * 300 + ".py"])
def test_member_with_an_impossible_name_is_skipped(tmp_path: Path, name: str) -> None:
    submission = examine(zipped(tmp_path / "z.zip", {"raft.py": MAKE, name: ""}))
    assert (submission.reason, submission.skipped) == ("", (one_line(name),))


# -- digests, changes and errors -------------------------------------------------------------------------------------


def test_digest_depends_on_content_and_not_on_location(tmp_path: Path) -> None:
    one = folder(tmp_path / "one", {"raft.py": MAKE, "b/c": "x"})
    two = folder(tmp_path / "elsewhere" / "two", {"b/c": "x", "raft.py": MAKE, ".git/HEAD": "z"})
    moved = folder(tmp_path / "moved", {"raft.py": MAKE, "b/d": "x"})
    other = folder(tmp_path / "other", {"raft.py": MAKE, "b/c": "y"})
    digests = [s.digest for s in look([one, two, moved, other])]
    assert digests[0] == digests[1]
    assert len(set(digests)) == 3
    (tmp_path / "raft.py").write_text(MAKE)
    (tmp_path / "doe_123_9456_raft-1.py").write_text(MAKE)
    a, b = look([tmp_path / "raft.py", tmp_path / "doe_123_9456_raft-1.py"])
    assert a.digest == b.digest


def test_submission_changed_during_grading_is_reported(tmp_path: Path) -> None:
    source = folder(tmp_path / "sub", {"raft.py": MAKE})
    submission = examine(source)
    (source / "raft.py").write_text(MAKE + "# better\n")
    (tmp_path / "copy").mkdir()
    with pytest.raises(Refused, match=r"^sub has changed since it was examined: grade it again$"):
        take(submission, tmp_path / "copy")


def test_unexpected_exception_affects_only_one_submission(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    for name in ("a.py", "b.py", "c.py"):
        (tmp_path / name).write_text(MAKE)
    parse = Folder.parsed

    def explode(self: Folder, name: str) -> object:
        if name == "b.py":
            raise RuntimeError("lone \ud800 surrogate")
        return parse(self, name)

    monkeypatch.setattr(Folder, "parsed", explode)
    a, b, c = look([tmp_path / name for name in ("a.py", "b.py", "c.py")])
    assert (a.reason, c.reason) == ("", "")
    assert b.reason == "b.py cannot be examined (RuntimeError: lone \\ud800 surrogate): its log has the details"
    assert "in explode" in b.log
    assert b.log.encode()


def test_full_disk_raises_instead_of_blaming_the_submission(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    (tmp_path / "a").mkdir()
    (tmp_path / "a/raft.py").write_text(MAKE)

    def full(*args: object) -> None:
        raise OSError(errno.ENOSPC, "No space left on device")

    monkeypatch.setattr(SubmissionCopy, "store", full)
    with pytest.raises(OSError, match="No space left") as caught:
        look([tmp_path / "a"])
    assert traceback.extract_tb(caught.value.__traceback__)[-1].name == "full"


def test_copy_is_readable_by_other_users_with_any_umask(tmp_path: Path) -> None:
    source = folder(tmp_path / "sub", {"raft.py": MAKE, "a/b": ""})
    (tmp_path / "copy").mkdir()
    before = os.umask(0o077)
    try:
        take(examine(source), tmp_path / "copy")
    finally:
        os.umask(before)
    assert [stat.S_IMODE((tmp_path / "copy" / p).stat().st_mode) for p in ("sub", "sub/a", "sub/raft.py")] == [
        0o755,
        0o755,
        0o644,
    ]


# -- names -----------------------------------------------------------------------------------------------------------


@pytest.mark.parametrize(
    ("text", "parsed"),
    [
        ("Jane Doe_1234567_assignsubmission_file_raft.py", ("Jane Doe", "1234567", False, "raft.py")),
        ("Jane Doe_1234567_assignsubmission_file_", ("Jane Doe", "1234567", False, "")),
        ("Jane Doe_1234567_assignsubmission_file", ("Jane Doe", "1234567", False, "")),
        ("doejane_123_9456_raft.zip", ("doejane", "123", False, "raft.zip")),
        ("doejane_LATE_123_9456_my_raft-1.zip", ("doejane", "123", True, "my_raft-1.zip")),
        ("team_12_941_8501_raft.py", ("team_12", "941", False, "raft.py")),
        ("mu\u0308llermax_LATE_943_8502_raft.py", ("m\u00fcllermax", "943", True, "raft.py")),
        ("2024_12_2501_ada.py", ("", "", False, "2024_12_2501_ada.py")),
        ("my_raft_1_2.py", ("", "", False, "my_raft_1_2.py")),
        ("lab_2024_01_ann.py", ("", "", False, "lab_2024_01_ann.py")),
        (
            "Eve_1_assignsubmission_file_Jane_2_assignsubmission_file_raft.py",
            ("Eve", "1", False, "Jane_2_assignsubmission_file_raft.py"),
        ),
    ],
)
def test_file_names_of_moodle_and_canvas_are_parsed(text: str, parsed: tuple[str, str, bool, str]) -> None:
    assert parse_name(text)[:4] == parsed


def test_copied_files_get_the_names_that_students_gave_them(tmp_path: Path) -> None:
    names = ["Jane Doe_12_assignsubmission_file_raft.py", "doe_LATE_123_9456_queue.py"]
    moodle, canvas = look([folder(tmp_path, {name: MAKE}) / name for name in names])
    assert (moodle.name, moodle.student, moodle.id, moodle.solution) == ("Jane_Doe_12", "Jane Doe", "12", "raft.py")
    assert (canvas.name, canvas.late, canvas.solution) == ("doe_123", True, "queue.py")


HELPED = "from util import one\ndef Make(*a):\n    return one\n"
MOODLES = "Jane Doe_12_assignsubmission"


@pytest.mark.parametrize(
    ("files", "how", "notes", "doubts"),
    [
        (
            {"doe_123_9051_raft.py": HELPED, "doe_123_9052_util.py": "one = 1"},
            "raft.py in the submission of 2 files",
            (),
            (),
        ),
        (
            {f"{MOODLES}_file_raft.py": HELPED, f"{MOODLES}_file_util.py": "one = 1"},
            "raft.py in the submission of 2 files",
            (),
            (),
        ),
        (
            {f"{MOODLES}_file/raft.py": MAKE, f"{MOODLES}_onlinetext/onlinetext.html": "See the file."},
            "raft.py in the submission",
            ("left out the online text: it cannot contain a Raft",),
            (),
        ),
        (
            {"doe_123_9051_raft.py": MAKE, "doe_123_9052_report.pdf": "%PDF"},
            "raft.py in the submission of 2 files",
            (),
            (),
        ),
        (
            {"doe_123_9999_raft.py": "", "doe_LATE_123_10000_raft-1.py": MAKE},
            "raft-1.py",
            (),
            ("raft-1.py counts, because it came after raft.py",),
        ),
        (
            {"doe_123_9051_raft.py": MAKE, "doe_123_9052_mine.py": MAKE},
            "raft.py in the submission of 2 files",
            (),
            (),
        ),
    ],
)
def test_files_with_the_same_id_form_one_submission(
    tmp_path: Path, files: dict[str, str | bytes], how: str, notes: tuple[str, ...], doubts: tuple[str, ...]
) -> None:
    source = folder(tmp_path / "in", files)
    paths = sorted(source.iterdir())
    (submission,) = [s for s in look(paths) if s.platform]
    assert (submission.how, submission.notes, submission.doubts) == (how, notes, doubts)
    assert run_make(submission, tmp_path / "copy") == 1
    assert submission.late == any("LATE" in name for name in files)
    assert [s for s in look(paths[-1:]) if s.platform] == [submission]  # each of its files leads to the same submission


@pytest.mark.parametrize(
    "files",
    [
        ["ada_2026_12_raft.py", "ben_2026_12_raft.py"],  # a month, not an ID of Canvas
        ["raft_2026_12_ada.py", "raft_2026_12_ben.py"],
        ["hw1/Ada_7_assignsubmission_file_raft.py", "hw2/Ben_7_assignsubmission_file_raft.py"],
    ],
    ids=["name first", "name last", "two assignments"],
)
def test_files_of_two_students_are_never_merged(tmp_path: Path, files: list[str]) -> None:
    source = folder(tmp_path / "in", dict.fromkeys(files, MAKE))
    found = look([source / file for file in files])
    assert [s.path for s in found] == [source / file for file in files]
    assert len({s.who for s in found}) == len({s.name for s in found}) == 2


@pytest.mark.parametrize(
    ("own", "other", "files", "chosen", "doubt"),
    [
        ("raft.py.zip", "report.zip", {}, "raft.py", ""),
        ("mine.py", "lab.zip", {"raft/raft.py": MAKE}, "mine.py", ""),
        ("raft.py", "new.zip", {"raft.py": MAKE}, "raft.py", ""),
        ("mine.py", "run.log.gz", {}, "mine.py", ""),
        ("mine.py", "lab.tgz", {}, "mine.py", "the tar lab.tgz cannot be unpacked"),
    ],
)
def test_archive_beside_a_raft_does_not_replace_it(
    tmp_path: Path, own: str, other: str, files: dict[str, str | bytes], chosen: str, doubt: str
) -> None:
    mine = tmp_path / f"doe_123_9051_{own}"
    if own.endswith("zip"):
        zipped(mine, {"raft.py": MAKE})
    else:
        mine.write_text(MAKE)
    if other.endswith("zip"):
        zipped(tmp_path / f"doe_123_9052_{other}", files)
    else:
        (tmp_path / f"doe_123_9052_{other}").write_bytes(gzip.compress(b"a log"))
    (submission,) = look([mine])
    assert not submission.reason
    assert submission.how.startswith(f"{chosen} in ") or submission.how == chosen
    assert "".join(submission.doubts).startswith(doubt)


def test_archives_of_one_student_are_unpacked_side_by_side(tmp_path: Path) -> None:
    zipped(tmp_path / "doe_123_9051_code.zip", {"raft.py": MAKE})
    zipped(tmp_path / "doe_123_9052_plots.zip", {"plot.py": ""})
    (submission,) = look([tmp_path / "doe_123_9051_code.zip"])
    assert submission.how == "code/raft.py in the submission of 2 files"
    assert copied_files(submission, tmp_path / "copy") == ["submission/code/raft.py", "submission/plots/plot.py"]


def test_online_text_is_examined_if_there_is_no_file(tmp_path: Path) -> None:
    source = folder(tmp_path / f"{MOODLES}_onlinetext", {"onlinetext.html": "See my page."})
    assert examine(source).reason.endswith("holds no Python file (it holds onlinetext.html): hand in raft.py")


def test_submission_names_are_unique_ignoring_case(tmp_path: Path) -> None:
    paths = ["a/raft.py", "b/raft.py", "x/Bob.py", "y/bob.py", "x/bob", "z/bob.zip", "index.html", "Index.html"]
    files = [HandedInFile(tmp_path / path, parse_name(Path(path).name)) for path in paths]
    names = result_names(files, reserved=["index.html", "z-bob"])
    assert names == ["a-raft", "b-raft", "x-Bob", "y-bob", "x-bob-2", "z-bob-2", *names[6:]]
    assert len({name.casefold() for name in [*names, "index.html", "z-bob"]}) == len(names) + 2


@pytest.mark.parametrize(
    ("text", "name"),
    [
        ("con.txt", "_con.txt"),
        ("LPT1", "_LPT1"),
        ("..", "submission"),
        ("-rf", "rf"),
        ("=cmd", "_cmd"),
        ("a/b", "a_b"),
        ("José", "José"),
        ("\udcff", "_"),
        ("", "submission"),
        ("trailing. ", "trailing._"),
    ],
)
def test_safe_name_replaces_only_unsafe_characters(text: str, name: str) -> None:
    assert safe_name(text) == name


@settings(deadline=None, derandomize=True)
@given(st.text(st.characters(exclude_categories=()), max_size=300))
def test_safe_name_and_shown_accept_any_text(text: str) -> None:
    name = safe_name(text)
    assert 0 < len(name.encode()) <= 201
    assert not set(name) & set('/\\:*?"<>|\0 ')
    assert name.isprintable()
    assert name[0] not in "-.=+@"
    assert name[-1] not in ". "
    assert safe_name(name) == name
    assert one_line(text).isprintable()
    one_line(text).encode()


@pytest.mark.ci
@settings(deadline=None, derandomize=True)
@given(st.lists(st.binary(min_size=1, max_size=20).filter(lambda b: not set(b) & {0, 47}), max_size=8, unique=True))
def test_paths_of_any_bytes_get_unique_names(names: list[bytes]) -> None:
    found = look([os.fsdecode(b"/nonexistent/" + name) for name in names])
    assert len({s.name.casefold() for s in found}) == len(names)
    assert all(s.reason.isprintable() or s.name == "nonexistent" for s in found if s.reason)


def test_tar_may_have_hard_links_and_any_first_name_but_no_cut_header(tmp_path):
    source = folder(tmp_path / "BZhang", {"backup": MAKE})
    (source / "raft.py").hardlink_to(source / "backup")
    with tarfile.open(tmp_path / "whole.tar", "w", format=tarfile.USTAR_FORMAT) as archive:
        archive.add(source, source.name)
    (tmp_path / "cut.tar").write_bytes((tmp_path / "whole.tar").read_bytes()[: 3 * tarfile.BLOCKSIZE + 100])
    whole, cut = look([tmp_path / "whole.tar", tmp_path / "cut.tar"])
    assert whole.how == "BZhang/raft.py in the tar whole.tar"
    assert "unexpected end of data" in cut.reason
