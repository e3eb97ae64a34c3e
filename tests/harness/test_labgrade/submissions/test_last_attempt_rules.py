"""Each rule of labgrade.submissions.last_attempt, with a few small files."""

from pathlib import Path

import pytest

from labgrade.platforms.common import HandedInFile
from labgrade.submissions.export_names import parse_name
from labgrade.submissions.last_attempt import last_attempt

pytestmark = pytest.mark.quick

MOODLE = "Ada Bos_12_assignsubmission"


@pytest.fixture(autouse=True)
def _in_empty_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def handed_in(file, text=None):
    """Write a file. Without a text, it differs from all others."""
    path = Path(file).absolute()
    path.parent.mkdir(exist_ok=True)
    path.write_text(f"# {file}" if text is None else text)
    return HandedInFile(path, parse_name(path.name))


def uploads(*names):
    return [handed_in(f"in/ada_11_{name}") for name in names]


def numbers(attempt):
    return [file.name.upload for file in attempt.files]


@pytest.mark.parametrize(
    ("names", "counting"),
    [
        (["5001_raft.py", "5002_raft-1.py"], [5002]),
        (["5001_raft.py", "5002_log.py", "5003_raft-1.py", "5004_raft-2.py"], [5002, 5004]),
        (["5001_raft-2.py", "5002_raft-1.py"], [5001, 5002]),  # the student's own numbers
        (["5001_report.pdf", "5002_report-1.pdf"], [5001, 5002]),
    ],
)
def test_upload_replaces_an_earlier_solution_of_the_same_name(names, counting):
    attempt = last_attempt(uploads(*names))
    assert numbers(attempt) == counting
    assert ["because it came after" in note for note in attempt.notes] == ([True] if names[len(counting) :] else [])


def test_upload_with_the_same_content_is_no_choice():
    attempt = last_attempt([handed_in(f"in/ada_11_{name}", "same") for name in ("5001_a.py", "5002_a-1.py")])
    assert (numbers(attempt), attempt.notes) == ([5002], [])


def test_file_that_comes_again_without_late_counts_once():
    files = [handed_in("in/ada_LATE_11_5001_report.pdf"), *uploads("5001_report.pdf")]
    assert last_attempt(files).files == files[1:]


def test_files_in_one_download_from_moodle_are_one_attempt():
    files = [handed_in(f"in/{MOODLE}_file_{name}") for name in ("raft.py", "raft-1.py")]
    assert last_attempt(files).files == files


@pytest.mark.parametrize("chosen", [0, 1])
def test_staff_may_choose_any_upload(chosen):
    files = uploads("5001_raft.py", "5002_raft-1.py")
    assert last_attempt(files, preferred=files[chosen].path) == ([files[chosen]], [])
