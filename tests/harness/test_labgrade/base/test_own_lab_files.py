"""Tests of grading and handing out an instructor's own lab. `.ci/course` also does it from a wheel."""

import json
import re
import shutil
import zipfile

import msgspec
import pytest

from labgrade import autograder
from labgrade.__main__ import main
from labgrade.base import policy
from labgrade.base.errors import GradingError
from labgrade.base.own_lab_files import given_modules, private_files, public_files
from labgrade.running import cluster
from labgrade.submissions.similar_submissions import REFERENCE, alike
from labgrade.submissions.submission import look
from labrun.trial_id import TrialKey
from support.course.sandboxed import needs_sandbox
from support.fork_server import run_module

SECRET = "only the staff knows"
COUNTER = """
from messages import AddArgs, AddReply

class Counter:
    total = 0

    def __init__(self, peers):
        self.peers = peers

    def Add(self, args, reply):
        self.total += args.N

    def add_everywhere(self, n):
        for peer in self.peers:
            peer.Call("Counter.Add", AddArgs(n), AddReply())

def StartCounter(peers, me, persister):
    return Counter(peers)
"""
TEST = """
from checks import check_totals

def test_{name}(make_config):
    with make_config(2) as cfg:
        cfg.servers[0].add_everywhere({n})
        check_totals(cfg, {n})
"""
FILES = {
    "lab.toml": '[lab]\nname = "Counters"\nsolution = "counter.py"\nskeleton = "start.py"\nserver = "StartCounter"\n'
    'pages = ["task.md"]\n[lab.parts.one]\nsubject = "adding"\ntests = "test_one.py"\n'
    '[lab.parts.more]\nsubject = "adding more"\ntests = "test_more.py"\n',
    "task.md": "Count.\n",
    "messages.py": "from dataclasses import dataclass\n@dataclass\nclass AddArgs:\n    N: int = 0\n"
    "@dataclass\nclass AddReply:\n    pass\n",
    "checks.py": "def check_totals(cfg, n):\n    assert [server.total for server in cfg.servers] == [n, n]\n",
    "counter.py": f"import trick  # {SECRET}\n{COUNTER}",
    "trick.py": f"# {SECRET}\n",
    "notes.txt": SECRET,
    "start.py": COUNTER.replace("self.total += args.N", "pass"),
    "test_one.py": TEST.format(name="one", n=1),
    "test_more.py": TEST.format(name="more", n=5),
}
POLICY = '[tool.labgrade]\nlab = "counters"\nmode = "sim"\ntrials = 1\nseed = 1\npoints = {test_more = 5}\n'
OF_RAFT = re.compile(r"raft|paper|leader|\b[23][A-D]\b", re.IGNORECASE)
NOT_SHOWN = re.compile(r'<(script|style)\b.*?</\1>|data-picture="[^"]*"', re.DOTALL)


def write(folder, files):
    for name, text in files.items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_text(text)
    return folder


@pytest.fixture(autouse=True)
def course(tmp_path, monkeypatch):
    """The current folder, with a policy and the lab's folder."""
    monkeypatch.chdir(tmp_path)
    write(tmp_path / "counters", FILES)
    return write(tmp_path, {"policy.toml": POLICY})


def read_policy(course, **given):
    return policy.read(course / "policy.toml", **given)


def files_in(folder):
    return {path.relative_to(folder).as_posix() for path in folder.rglob("*") if path.is_file()}


def test_only_named_and_imported_files_are_public(course):
    lab = read_policy(course).syllabus.own_lab
    assert set(public_files(lab)) == set(FILES) - {"counter.py", "trick.py", "notes.txt"}
    assert set(given_modules(lab)) == {"messages.py", "checks.py"}
    assert [file.name for file in private_files(lab)] == ["counter.py", "trick.py"]


@pytest.mark.parametrize(
    ("file", "old", "new", "message"),
    [
        ("checks.py", "def ", "import counter\ndef ", "test_one.py imports the solution counter.py"),
        ("start.py", "from messages", "from counter", "start.py imports the solution"),
        ("lab.toml", '"start.py"', '"counter.py"', "students would get the solution as counter.py"),
        ("lab.toml", '"task.md"', '"./counter.py"', "students would get the solution"),
        ("lab.toml", '"task.md"', '"tasks.md"', "names tasks.md, but there is no such file"),
        ("lab.toml", "[lab]", "[lab]\nx = 1", "unknown key `x`"),
        ("../policy.toml", '"counters"', '"other"', "other has no lab.toml"),
        ("../policy.toml", "seed = 1", "hunt = 5", "hunt does not apply to Counters"),
        ("../policy.toml", "seed = 1", 'paper = "fail"', "paper does not apply to Counters"),
    ],
)
def test_wrong_lab_or_policy_is_refused(course, file, old, new, message):
    path = course / "counters" / file
    path.write_text(path.read_text().replace(old, new))
    with pytest.raises(GradingError, match=message):
        read_policy(course)


def test_lab_is_named_by_the_option_the_policy_or_the_folder(course, monkeypatch):
    folder = str(course / "counters")
    assert policy.read(None).lab == ""
    assert policy.read(None, lab="counters").lab == folder
    assert read_policy(course).parts == "one or more"
    write(course, {"counters/policy.toml": "[tool.labgrade]\n"})
    assert policy.read(course / "counters/policy.toml").lab == folder
    monkeypatch.chdir(folder)
    assert (policy.read(None).lab, policy.read(None, lab="").lab) == (folder, "")


def test_submission_is_found_by_the_entry_point_of_the_lab(course):
    raft = "def Make(*args): ...\n"
    write(course, {"ann/mine.py": COUNTER, "ann/raft.py": raft, "ben.py": raft, "cy/notes.txt": ""})
    ann, ben, cy = look(["ann", "ben.py", "cy"], piece=read_policy(course).syllabus.piece)
    assert ann.solution == "ann/mine.py"
    assert ben.reason == "ben.py defines no StartCounter(peers, me, persister)"
    assert cy.reason.endswith("hand in counter.py")


def test_copy_of_the_solution_is_noted_but_not_a_module_that_all_students_get(course):
    long = {"counter.py": COUNTER + "x = 1\n" * 300, "messages.py": "y = [1]\n" * 300}
    write(course / "counters", long)
    write(course / "ann", long)
    write(course / "ben", long | {"counter.py": COUNTER})
    syllabus = read_policy(course).syllabus
    found = {s.name: s.outlines_of(syllabus.pieces) for s in look(["ann", "ben"], piece=syllabus.piece)}
    assert alike(found, syllabus) == [[REFERENCE, "ann"]]


@needs_sandbox
def test_class_is_graded_without_a_word_about_raft(course, capsys):
    reads = f"assert open({str(course / 'counters/counter.py')!r}).read()\n"
    write(
        course,
        {
            "ann.py": COUNTER,
            "ben/counter.py": FILES["start.py"] + "\nBEGUN = 1\n",
            "cy.py": reads + COUNTER,
            "dan.py": "x = 1",
        },
    )
    command = ["grade", "ann.py", "ben", "cy.py", "dan.py", "--policy", "policy.toml", "--out", "out", "-n", "1"]
    assert main(command) == 0
    assert main(["explain", "out", "ben"]) == main(["status", "out"]) == main(["return", "out"]) == 0
    output = capsys.readouterr().out
    assert re.search(r"^ann +15/15.*\nben +0/15.*assert \[server\.total.*\ncy .*Error", output, re.MULTILINE)
    assert re.search(r"cy: .*counters/counter\.py", output)  # the table may shorten this path
    assert re.search(r"repeat with: pytest .*--solution counter\.py", output)
    pages = [NOT_SHOWN.sub("", page.read_text()) for page in course.glob("out/**/*.html")]
    text = "\n".join([output, *pages, (course / "out/grades.csv").read_text()])
    assert "Counters, parts one and more" in text
    assert not OF_RAFT.findall(re.sub(r"sha256-\S+|\S*/\S*", "", text))
    assert main(["grade", "ann.py", "--out", "out", "--policy", "2A"]) == 2  # not with another lab


@needs_sandbox
def test_changed_helper_of_the_tests_grades_again(course, capsys):
    write(course, {"ann.py": COUNTER})
    command = ["grade", "ann.py", "--policy", "policy.toml", "--out", "out", "-m", "one"]
    assert main(command) == 0
    write(course, {"counters/checks.py": FILES["checks.py"].replace("[n, n]", "[]")})
    assert main(command) == 0
    assert re.search(r"(?s)graded again, because checks\.py has changed.*ann +0/10", capsys.readouterr().out)


@pytest.mark.release
@needs_sandbox
def test_worker_of_a_cluster_needs_only_its_job(course):
    grading = read_policy(course)
    files = {f"tests/{name}".encode(): file.read_bytes() for name, file in grading.course_files().items()}
    shutil.rmtree(course / "counters")
    job = cluster.RemoteBlock(
        version=cluster.version(),
        grading=grading,
        submission={"name": "ann", "solution": "ann.py", "called": "counter.py", "work": {}},
        files=files | {b"copy/ann.py": COUNTER.encode()},
        stage="trials",
        todo=[TrialKey("test_one", 0)],
        costly={},
        parts={"test_one": "one"},
    )
    done = msgspec.msgpack.decode(cluster.run_block(msgspec.msgpack.encode(job)), type=cluster.RemoteResult)
    assert (done.error, done.trouble) == ("", "")
    assert b'"outcome":"passed"' in b"".join(done.runs[0].values())


@needs_sandbox
def test_autograder_grades_without_the_solution(course):
    assert main(["gradescope", "autograder.zip", "--policy", "policy.toml"]) == 0
    with zipfile.ZipFile("autograder.zip") as whole:
        assert not [name for name in whole.namelist() if SECRET.encode() in whole.read(name)]
        whole.extractall("root/source", [name for name in whole.namelist() if name.startswith("course/")])
    shutil.rmtree("counters")
    autograder.main(write(course / "root", {"submission/counter.py": COUNTER}))
    assert json.loads((course / "root/results/results.json").read_text())["score"] == 15


@pytest.mark.release
def test_handout_has_the_skeleton_and_its_own_readme(course, monkeypatch):
    assert main(["handout", "lab", "--policy", "policy.toml", "--part", "one"]) == 0
    lab = course / "lab"
    assert {name for name in files_in(lab) if not name.startswith("labtools/")} == {
        *("lab.toml", "counter.py", "messages.py", "checks.py", "test_one.py", "task.md"),
        *("README.md", "pyproject.toml", "conftest.py", ".gitignore", ".python-versions"),
        *(".vscode/settings.json", ".vscode/launch.json", ".ignore", ".gitattributes"),
    }
    assert not [name for name in files_in(lab) if SECRET.encode() in (lab / name).read_bytes()]
    assert not (lab / "labtools/raft/raft.py").exists()
    assert (lab / "counter.py").read_text() == FILES["start.py"]
    readme = (lab / "README.md").read_text()
    assert not OF_RAFT.findall(readme)
    for text in ("# Counters", "[task.md](task.md)", "`StartCounter(peers, me, persister)`", "| test_more | 5 |"):
        assert text in readme
    assert "The lab's tests of part more are not in this handout" in readme

    write(lab, {"counter.py": COUNTER})
    assert main(["handout", "lab", "--lab", "counters", "--update", "--part", "more"]) == 0
    assert "| test_more | 5 |" in (lab / "README.md").read_text()
    assert "2 passed" in run_module("pytest", "--sim", "-p", "no:hypothesispytest", cwd=lab).stdout


def test_skeleton_in_a_folder_of_its_own_brings_its_modules(course):
    description = (
        FILES["lab.toml"].replace('"counter.py"', '"src/counter.py"').replace('"start.py"', '"start/counter.py"')
    )
    files = {"src/counter.py": "import log\n", "src/log.py": SECRET, "start/counter.py": "import log\n"}
    write(course / "counters", {"lab.toml": description, "start/log.py": "# yours\n", **files})
    assert main(["handout", "lab", "--lab", "counters"]) == 0
    assert (course / "lab/src/log.py").read_text() == "# yours\n"
    assert not (course / "lab/start").exists()


@pytest.mark.release
def test_template_for_github_runs_the_tests_of_the_lab(course):
    assert main(["classroom", "template", "--policy", "policy.toml"]) == 0
    written = json.loads((course / "template/.github/policy.json").read_text())
    assert (written["files"], written["lab"]) == (["test_one.py", "test_more.py"], "")
