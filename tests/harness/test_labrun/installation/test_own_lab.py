"""Tests of an instructor's own lab, with the example in docs/own-lab.md."""

import re
import shlex

import pytest

from conftest import REPOSITORY
from labrun.installation.own_lab import LabError, own_lab_in
from labrun.record import from_line
from support.changes import changed
from support.course.own_lab_example import FILES, PAGE, write_example

COMMANDS = [line.partition("#")[0].strip() for line in PAGE.splitlines() if line.startswith("pytest")]
OF_RAFT = re.compile(r"raft|paper|leader|\bterm|elect|\b[23][A-D]\b", re.IGNORECASE)


@pytest.fixture
def folder(lab):
    write_example(lab.pytester.path)
    return lab.pytester.path


def run(lab, *args):
    """Run pytest in the folder, and check that its output says nothing about Raft."""
    result = lab.run_as_given(*args, "--no-header")
    text = result.stdout.str() + result.stderr.str()
    for path in (lab.pytester.path, REPOSITORY):
        text = text.replace(str(path), "")
    assert not OF_RAFT.findall(text.replace("collect", "").replace("select", ""))
    return result


@pytest.mark.slow
@pytest.mark.parametrize("command", COMMANDS)
def test_example_passes_with_each_command_of_the_page(lab, folder, command):
    result = run(lab, *shlex.split(command)[1:])
    assert result.ret == 0
    assert "warning" not in result.stdout.str()


@pytest.mark.slow
@pytest.mark.parametrize("how", ["--sim", "--sim --isolate", "--sim --columns --picture", "--race"])
def test_mistake_of_the_page_fails(lab, folder, how):
    result = run(lab, "--solution", "hasty.py", "--seed=1", *how.split())
    result.assert_outcomes(passed=1, failed=1)
    result.stdout.fnmatch_lines(["backup ? has missed a write: it has *", "pytest * --solution hasty.py * --seed 1"])


def test_skeleton_fails(lab, folder):
    run(lab, "--solution=skeleton.py", "--sim").assert_outcomes(failed=2)


def test_race_is_found(lab, folder):
    lab.solution(
        changed(
            FILES["backup.py"],
            {"        with self.lock:\n            if args": "        if True:\n            if args"},
        ),
        "mine.py",
    )
    (folder / "test_backup.py").write_text(
        "import threading\n"
        "def test_two_writers(make_config):\n"
        "    with make_config(2) as cfg:\n"
        "        threads = [threading.Thread(target=cfg.servers[0].write, args=(v,)) for v in 'abcdef']\n"
        "        [t.start() for t in threads], [t.join() for t in threads]\n"
    )
    run(lab, "--solution=mine.py", "--race", "--seed=1", "--trials=5").stdout.fnmatch_lines(
        ["*data race on Replica.v*"]
    )


@pytest.mark.slow
@pytest.mark.parametrize("how", ["--sim", "--sim --isolate"])
def test_deadlock_is_explained_with_its_line(lab, folder, how):
    lab.solution(
        changed(
            FILES["backup.py"], {"    def keep(self, args):\n": "    def keep(self, args):\n        self.read()\n"}
        ),
        "mine.py",
    )
    result = run(lab, "--solution=mine.py", "-k", "crash", *how.split())
    result.assert_outcomes(failed=1)
    result.stdout.fnmatch_lines(["*mine.py:27*"])


@pytest.mark.release
def test_exception_in_an_isolated_server_is_recorded_with_its_line(lab, folder):
    lab.solution(
        changed(FILES["backup.py"], {"if args.Version > self.version": "if args.Version > self.vresion"}), "mine.py"
    )
    run(lab, "--solution=mine.py", "-k", "crash", "--sim", "--isolate", "--report=report").assert_outcomes(failed=1)
    code = from_line((folder / "report/records.jsonl").read_bytes()).code
    assert re.match(r"mine\.py:40 \| if args.Version > self.vresion", code)


def test_columns_show_the_delay_of_a_reply(lab, folder):
    result = run(lab, "-k", "lost", "--sim", "--seed=1", "--columns", "--watch=value")
    assert re.search(r"\d+ ms late", " ".join(re.findall(r"\w+", result.stdout.str())))


def test_watch_shows_the_changes_with_their_lines(lab, folder):
    run(lab, "--sim", "-k", "crash", "--watch=value").stdout.fnmatch_lines(
        ["*server 2*value: '' -> 'one'*backup.py:44*"]
    )


def test_files_give_their_tests_the_markers_of_the_parts(lab, folder):
    with (folder / "lab.toml").open("a") as file:
        file.write('[lab.parts.B]\nsubject = "more"\ntests = "test_more.py"\n')
    (folder / "test_more.py").write_text("def TestMore(make_config):\n    make_config(1).cleanup()\n")
    run(lab, "-m", "B", "--sim", "--trials=2", "--strict-markers").assert_outcomes(passed=2)
    run(lab, "-m", "C", "--sim").stdout.fnmatch_lines(["*The parts are A, B"])


def test_lab_is_found_from_the_folder_above(lab):
    write_example(lab.pytester.mkdir("exercise"))
    lab.run_as_given("--sim", "--seed=1").stdout.fnmatch_lines(["lab: --solution backup.py --seed 1*", "*2 passed*"])


@pytest.mark.parametrize(
    ("option", "message"),
    [
        ("--hunt", "*--hunt needs scenarios for the protocol, which Primary and backups does not have"),
        ("--raft=backup.py", "*--raft does not apply to Primary and backups: write --solution"),
        ("--solution=test_backup.py", "*defines no Make(peers, me, persister)*"),
        ("backup.py", "*backup.py is a solution, not a test: write --solution backup.py"),
    ],
)
def test_wrong_command_line_says_what_to_write(lab, folder, option, message):
    result = lab.run_as_given("--sim", option)
    assert result.ret != 0
    pytest.LineMatcher([*result.errlines, *result.outlines]).fnmatch_lines([message])


@pytest.mark.parametrize(
    ("old", "new", "message"),
    [
        ('server = "Make"\n', "", r"\[lab\] missing required key `server`"),
        ("skeleton =", "skelton =", "unknown key `skelton`"),
        ('"Make"', '"Make()"', "server takes the name of a function"),
        ("parts.A", 'parts."part 1"', "only letters, digits and _"),
        ('"test_backup.py"', '"backup_tests.py"', "tests takes a file test_NAME.py"),
        ('"backup.py"', '"../backup.py"', "must lie in the folder"),
        ('"replication"', "replication", r"line 8"),
    ],
)
def test_wrong_description_names_its_file_and_the_mistake(tmp_path, old, new, message):
    (tmp_path / "lab.toml").write_text(FILES["lab.toml"].replace(old, new))
    with pytest.raises(LabError, match=rf"lab\.toml: .*{message}"):
        own_lab_in(tmp_path)


def test_description_may_be_saved_on_windows(tmp_path):
    (tmp_path / "lab.toml").write_bytes(FILES["lab.toml"].replace("\n", "\r\n").encode("utf-8-sig"))
    assert own_lab_in(tmp_path).name == "Primary and backups"


def test_other_file_of_that_name_is_no_lab(tmp_path):
    (tmp_path / "lab.toml").write_text('[tool.labgrade]\nparts = "2A"\n')
    assert own_lab_in(tmp_path) is None
