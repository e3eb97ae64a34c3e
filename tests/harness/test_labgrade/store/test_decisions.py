"""The staff may edit decisions.toml: a mistake gets an error with its line, and commands keep the staff's text."""

import tomllib
from datetime import UTC, datetime

import msgspec
import pytest

from labgrade.base.errors import GradingError
from labgrade.store import decisions as kinds
from labgrade.store.decisions import Decisions, Late, OnTime, Remove
from labgrade.submissions.submission import Submission

pytestmark = pytest.mark.quick

FILES, OTHER_FILES = "0123456789ab", "ba9876543210"
VALID = f'[[decision]]\nkind = "on time"\nsubmission = "ada"\nfiles = "{FILES}"\n\n'  # five lines


@pytest.fixture
def file(tmp_path):
    return tmp_path / "decisions.toml"


def append(file, *new):
    decisions = Decisions(file)
    for decision in new:
        decisions.add(decision)
    decisions.save()
    return decisions


def unsigned(decisions):
    return [msgspec.structs.replace(each, by="", at=None) for each in decisions]


def test_each_kind_is_read_as_it_was_written(file):
    each_kind = [
        kinds.Assign("ada", "1001", member="Addy"),
        kinds.Assign("ada", "1001", submitters=("Addy", "ada@x.example")),
        kinds.Confirm("ada", FILES, "draft"),
        Remove("ada", FILES, until_submitted=True),
        kinds.Restore("ada", FILES),
        kinds.Correct("ada", FILES, OTHER_FILES),
        kinds.Choose("ada", FILES, "lab/raft.py"),
        OnTime("ada", FILES),
        Late("ada", FILES),
        Late("ada", FILES, 26.5, "2026-12-07 23:59"),
        kinds.Keep("1001", "40", 0.0, "Ada Bos"),
        kinds.Replace("1001", "A-", 1e-7, class_list=datetime(2026, 12, 7, 9, 0, 0, 1, UTC)),
        kinds.Extension("Ada Bos", "2026-12-07 23:59"),
        kinds.ConfirmAll("the deadline is right"),
        kinds.Undo("0123abcd"),
        kinds.Sender("team_12_3456_7890_raft.py", "team_12"),
        kinds.Column("a=b", "Due"),
        kinds.Status("Palautettu", "submitted"),
    ]
    written = append(file, *each_kind)
    assert list(Decisions(file)) == list(written)
    assert unsigned(written) == each_kind
    assert Decisions(file).meanings == written.meanings


def test_entry_says_who_has_decided_and_when(file, monkeypatch):
    monkeypatch.setenv("LOGNAME", "grace")
    before = datetime.now(UTC).replace(microsecond=0)
    append(file, OnTime("ada", FILES))
    (entry,) = tomllib.loads(file.read_text())["decision"]
    assert before <= entry.pop("at") <= datetime.now(UTC)
    assert entry == {"kind": "on time", "submission": "ada", "files": FILES, "by": "grace"}


@pytest.mark.parametrize(
    "text", ["\"'\\", "a\n[[decision]]\n", "\r\t\0\x1b\x7f\x85\u2028", "Đặng 🚀 # 李", "'''\"\"\"", r"\udce9"]
)
def test_odd_characters_are_read_as_they_were_written(file, text):
    new = [kinds.Choose("ada", FILES, text), kinds.Sender(text, "12")]
    append(file, *new)
    assert unsigned(Decisions(file)) == new


@pytest.mark.parametrize(
    "text",
    [
        f"# Grace's notes\n{VALID}reason   = 'she was ill'  # see her mail",
        "\ufeff" + VALID.replace("\n", "\r\n"),
        VALID.replace("[[decision]]", '  [[ "decision" ]] # a comment'),
        f"{VALID}at = 2026-12-08\n#[[decision]]\n",
    ],
    ids=["comments", "Notepad", "spaces", "entry in a comment"],
)
def test_new_entry_leaves_the_staffs_text_as_it_is(file, text):
    file.write_bytes(text.encode())
    append(file, Late("ada", FILES))
    assert file.read_text().startswith(text.removeprefix("\ufeff").replace("\r", ""))
    assert list(map(type, Decisions(file))) == [OnTime, Late]


def test_later_entry_counts_and_only_for_its_own_files(file):
    decisions = append(file, OnTime("ada", FILES), Late("ada", FILES), Remove("ada", FILES), OnTime("ben", FILES))
    assert isinstance(decisions.latest("ada", f"{FILES}cdef", OnTime, Late), Late)
    assert decisions.latest("ada", f"{OTHER_FILES}cdef", OnTime, Late) is None


@pytest.mark.parametrize(
    ("entry", "complaint"),
    [
        (VALID.replace("on time", "in time"), "in time"),
        (VALID.replace('kind = "on time"', ""), "kind"),
        (f"{VALID}hours = 2", "hours"),
        (VALID.replace(FILES, FILES[:5]), "files"),
        (VALID.replace("on time", "late") + "hours = -1", "hours"),
        (VALID.replace("on time", "late") + "hours = nan", "hours"),
        (VALID.replace("[[decision]]", "[[decisions]]"), "begin each entry with the line"),
        (VALID.replace("[[decision]]", "[[decision]"), "not valid TOML"),
        ('[[decision]]\nkind = "column"\ntitle = "Until"\nmeaning = "Later"', "Extension"),
        (VALID.replace("ada", "eve"), "there is no submission eve"),
        (VALID.replace(FILES, OTHER_FILES), f"ada has no files {OTHER_FILES}; remove the key"),
        (VALID.replace("on time", "correct") + f'instead = "{OTHER_FILES}"', f"has no files {OTHER_FILES}"),
        ("# Bj\udcf6rn", "save the file as UTF-8"),
    ],
)
def test_mistake_gets_an_error_with_its_line(file, entry, complaint):
    file.write_text(VALID + entry, errors="surrogateescape")
    with pytest.raises(GradingError, match=r"decisions\.toml.*line 6\b.*Nothing has changed") as error:
        Decisions(file).check([Submission(file, "ada", content=f"{FILES}cdef")])
    assert complaint in str(error.value)
