"""A student pastes the command of each kind of problem into a terminal, with each of her debugging tools."""

import re
import shlex
import shutil
from dataclasses import dataclass
from pathlib import Path

import pytest

from conftest import REPOSITORY, needs_fork
from support.changes import changed, edit, write_service
from support.paths import SOLUTIONS, copy_sources
from support.raft_hunts import ONLY_WALKS
from test_labrun.session.pseudo_terminal import run_in_terminal
from tools.correct_rafts import plain_raft

pytestmark = [needs_fork, pytest.mark.usefixtures("lab")]

RAFT = Path(plain_raft.__file__).read_text()
HALF_IS_ENOUGH = {"count > len(self.peers) // 2": "count >= len(self.peers) // 2"}
FOLLOW = "    def follow(self, leader):\n"
FORGETS_VOTE = {FOLLOW: f"{FOLLOW}        self.votedFor = NOBODY\n"}
NO_MAJORITY = {"count > len(self.peers) // 2": "count > len(self.peers)"}
SEND = "    def send_entries(self, peer, args):\n"
READS_TERM_LATE = {SEND: f"{SEND}        with self.mu:\n            args.Term = self.currentTerm\n"}


@dataclass(frozen=True)
class Problem:
    """A mistake, the command that finds it, and words on the last screen that show that it is of its kind."""

    edits: dict[str, str]
    command: str
    sign: str
    status: int = 1
    file: str = "myraft.py"
    line: str = "        self.votedFor = self.me\n"  # below which the student adds her own lines
    watched: str = "currentTerm"


PROBLEMS = {
    "walk of lab 2": Problem(HALF_IS_ENOUGH, "-m 2A --hunt 100x -p only_walks", "shrunk from"),
    "test": Problem(NO_MAJORITY, "-m 2A -k Initial --sim", "first failure, TestInitialElection2A"),
    "wrong step": Problem(FORGETS_VOTE, "-m 2A -k Initial --inspect", "wrong step at", status=0),
    "wrong step in a hunt": Problem(FORGETS_VOTE, "-k steps_down_for_a_newer_leader --inspect", "wrong step", 0),
    "broken rule": Problem(READS_TERM_LATE, "-m 2A -k Many --sim --trials 4 --paper", "first failure, TestMany"),
    "race": Problem(
        {"        with self.mu:\n            return self.currentTerm,": "        return self.currentTerm,"},
        "-m 2A -k Initial --race",
        "data race on",
    ),
    "written": Problem(
        {"self.currentTerm == args.Term and reply.VoteGranted": "reply.VoteGranted"},
        "-m 2A --hunt 1x -k ignores_votes",
        "in the scenario: ",
    ),
    "walk": Problem(
        {
            "applied.get(timeout=TIMEOUT) == op and self.rf.GetState()[0] == term": "applied.get(timeout=TIMEOUT)",
        },
        "-m 4A --shardctrler mine --hunt 60x -p only_walks",
        "cfg.walk.start",
        file="mine/server.py",
        line="            self.waiting[index] = applied\n",
        watched="configs",
    ),
    "waiting handler of lab 3": Problem(
        {"may have been replaced\n        return False": "may have been replaced\n        return True"},
        "-m 3A --service kv -k OnePartition --sim",
        "in commit, on server",
        file="kv/server.py",
        line="        _, term, leads = self.rf.Start(op)\n",
        watched="data",
    ),
    "waiting handler of lab 4": Problem(
        {"may have been replaced\n        return False": "may have been replaced\n        return True"},
        "-m 4A --shardctrler ctrler --hunt 60x -p only_walks",
        "in commit, on server",
        file="ctrler/server.py",
        line="        _, term, leads = self.rf.Start(op)\n",
        watched="configs",
    ),
}  # fmt: skip


def add_once(problem, code, top=""):
    """Add code that runs once in each run of the solution, so that its effects count the visible runs."""
    indent = problem.line[: -len(problem.line.lstrip())]
    edit(problem.file, problem.line, f"{problem.line}{indent}if not next(VISITS):\n{indent}    {code}\n")
    with open(problem.file, "a") as file:
        file.write(f"\nimport itertools\nVISITS = itertools.count()\n{top}\n")


def last_command(session):
    """Return the arguments of the last command on the screen."""
    return shlex.split(re.findall(r"^(?: *repeat with: )?pytest (.*)", session.screen, re.MULTILINE)[-1])


class Student:
    """A student in the current folder, to whom the lab has just reported a problem."""

    def __init__(self, problem, first):
        self.problem = problem
        self.first = first
        self.command = last_command(first)

    def add(self, code, top=""):
        add_once(self.problem, code, top)

    def paste(self, *options, typed=""):
        session = run_in_terminal(*self.command, *options, typed=typed)
        assert session.status == self.problem.status
        assert "internal error" not in session.text
        return session

    def assert_same_problem(self, session):
        """The times of a report show that an edit has left the whole run as it was."""
        times = [re.findall(r"\d\.\d{3} s", each.screen.rpartition("= lab: ")[2]) for each in (self.first, session)]
        assert times[0][:1] == times[1][:1]


@pytest.fixture(scope="module")
def found():
    """By kind of problem: the folder and the output of the run that has found it."""
    return {}


@pytest.fixture
def student_with(found, tmp_path_factory):
    def prepare(kind):
        problem = PROBLEMS[kind]
        if kind not in found:
            Path("myraft.py").write_text(RAFT)
            Path("only_walks.py").write_text(ONLY_WALKS)
            copy_sources(SOLUTIONS / "plain_shards/shardctrler", "mine")
            for folder, package in (("kv", "kvraft"), ("ctrler", "shardctrler")):
                Path(folder).mkdir()
                write_service(Path(folder), package, {})
            Path(problem.file).write_text(changed(Path(problem.file).read_text(), problem.edits))
            first = run_in_terminal("--raft", "myraft.py", "--seed", 1, *problem.command.split())
            assert first.status == problem.status
            assert problem.sign in " ".join(first.text.split())
            found[kind] = copy_sources(".", tmp_path_factory.mktemp("found") / "folder"), first
        folder, first = found[kind]
        shutil.copytree(folder, ".", dirs_exist_ok=True)
        return Student(problem, first)

    return prepare


def with_print(student):
    student.add('print("seen", 6 * 7)')
    session = student.paste()
    assert len(re.findall(r"^ +\d+\.\d{3} s  server \d +seen 42$", session.text, re.MULTILINE)) == 1
    assert session.text.count("seen 42") == 1
    assert "lab: scroll up for your prints with their times" in session.screen
    student.assert_same_problem(session)


def with_print_and_s(student):
    student.add('print("seen", 6 * 7)')
    session = student.paste("-s")
    (line,) = (line for line in session.lines if "seen 42" in line)
    assert re.fullmatch(r"(\S+\.py )?seen 42", line)  # pytest may have begun the line with the test's file
    assert "your prints (without -s, they get their times)" in session.screen


def with_logging(student):
    student.add('logging.info("seen %d", 6 * 7)', top="import logging\nlogging.basicConfig(level=logging.INFO)")
    session = student.paste()
    assert session.text.count("seen 42") == 1
    student.assert_same_problem(session)


def with_log_file(student):
    student.add('print("seen", file=LOG, flush=True)', top='LOG = open("my.log", "a")')
    student.paste()
    assert Path("my.log").read_text() == "seen\n"


def with_breakpoint(student):
    student.add("breakpoint()")
    session = student.paste(typed="p ('server', self.me in range(7))\ncontinue\n")
    assert "(Pdb) ('server', True)" in session.text
    assert session.text.count("(Pdb)") == 2


def with_pdb(student):
    session = student.paste("--pdb", typed="p ('server', self.me in range(7))\ncontinue\n")
    assert "(Pdb) ('server', True)" in session.text
    file, line = re.search(r"^> .*/(\w+\.py)\((\d+)\)", session.text, re.MULTILINE).groups()
    assert f"-- {file}:{line} in " in student.first.screen
    assert f" {file}:{line} in " in session.text.partition("(Pdb)")[0]  # she reads the report before the prompt


def with_watch(student):
    session = student.paste("--watch", student.problem.watched)
    assert re.search(rf"\d\.\d{{3}} s  .*{student.problem.watched}\S*: ", session.text)
    assert "lab: scroll up for the watched fields" in session.screen


def with_picture(student):
    session = student.paste("--picture")
    picture = Path(re.search(r"^picture: (\S+)", session.screen, re.MULTILINE)[1])
    assert picture.stat().st_size


TOOLS = [with_print, with_print_and_s, with_logging, with_log_file, with_breakpoint, with_pdb, with_watch, with_picture]


@pytest.mark.release
@pytest.mark.parametrize("tool", TOOLS, ids=lambda tool: tool.__name__)
@pytest.mark.parametrize("kind", PROBLEMS)
def test_printed_command_works_with_the_tool(student_with, kind, tool):
    tool(student_with(kind))


@pytest.mark.release
@pytest.mark.parametrize(
    "kind", ["test", "wrong step", "written", "walk", "waiting handler of lab 3", "waiting handler of lab 4"]
)
def test_pdb_opens_in_the_visit_that_the_report_shows(student_with, kind):
    """The prompt has the excerpt's server and time, and each number or truth value that its main line has read."""
    student = student_with(kind)
    excerpt = re.search(
        r"^-+ \S+\.py:(\d+) in \w+, on server (\d+) at (\S+) s.*?\n(.*?)^--", student.first.screen, re.M | re.S
    )
    line, server, time, rows = excerpt.groups()
    mark = re.search(rf"^ *{line} \|.*\n((?: +\|.*\n)*)", rows, re.MULTILINE)[1]
    values = dict(re.findall(r"[:,|] +([\w.]+) = (-?\d+|True|False)\b", mark)) | {"me": server}
    typed = "".join(f"p {name!r}, eval({name!r}, vars(self) | locals())\n" for name in values)
    text = student.paste("--pdb", typed=f"{typed}continue\n").text
    assert f"this is the line that the report shows, just before it ran on server {server} at {time} s" in " ".join(
        text.split()
    )
    for name, value in values.items():
        assert f"(Pdb) ({name!r}, {value})" in text


@pytest.mark.release
@pytest.mark.parametrize("kind", ["walk of lab 2", "test"])
def test_last_screen_says_that_the_failure_has_gone(student_with, kind):
    student = student_with(kind)
    student.paste()
    Path("myraft.py").write_text(RAFT)
    session = run_in_terminal(*student.command)
    assert session.status == 0
    assert "has failed with this seed before, and passes" in session.screen


@pytest.mark.slow
@pytest.mark.parametrize(
    ("command", "advice"),
    [
        ("-m 2A --watch votes", "pytest -m 2A --watch=votes --raft=myraft.py --sim"),
        ("-m 2A --isolate --watch votes", "pytest -m 2A --watch=votes --raft=myraft.py --sim"),
        ("-m 2A --hunt 1x -p only_walks --picture", "pytest -m 2A --raft myraft.py -p only_walks --sim --picture"),
        ("-m 2A --check --picture", "add it to the command that the check prints"),
        ("-m 2A -k Initial --check 1 -n 1 -s", "add it to the command that the check prints"),
    ],
)  # fmt: skip
def test_impossible_combination_names_the_command_that_works(command, advice):
    Path("myraft.py").write_text(RAFT)
    Path("only_walks.py").write_text(ONLY_WALKS)
    assert advice in " ".join(run_in_terminal(*command.split(), "--raft", "myraft.py").text.split())


@pytest.mark.release
def test_real_threads_point_to_virtual_time_for_prints_and_pdb(student_with):
    student_with("test").add('print("seen")')
    session = run_in_terminal("-m", "2A", "-k", "Initial", "--raft", "myraft.py", "--pdb", typed="continue\n")
    assert re.search(r"\npytest .* --sim --seed \d+ --pdb\n", session.text.partition("(Pdb)")[0])
    assert "your prints above are from real threads" in session.screen


@pytest.mark.release
def test_quitting_the_debugger_gives_no_all_clear(student_with):
    student = student_with("written")
    student.add("breakpoint()")
    screen = run_in_terminal(*student.command, "--inspect", typed="quit\n").screen
    assert "no wrong step" not in screen
    assert "lab: the run ended before the lab had explained the failure" in screen


@pytest.mark.release
def test_breakpoint_in_a_hunt_with_xdist_gets_a_note(student_with):
    student = student_with("written")
    student.add("breakpoint()")
    assert "lab: breakpoint() has no effect with -n" in student.paste("-n", "1").screen


@pytest.mark.release
def test_breakpoint_in_an_isolated_server_gets_no_likely_cause(student_with):
    student = student_with("test")
    student.add("breakpoint()")
    screen = student.paste("--isolate").screen
    assert "the debugger needs a run without --isolate" in " ".join(screen.split())
    assert "likely causes" not in screen


@pytest.mark.release
def test_command_continues_shrinking_that_was_cut_short(student_with):
    student_with("walk of lab 2").add('print("seen", 6 * 7)')
    shutil.rmtree(".pytest_cache")
    Path("hasty.py").write_text("import labrun.hunt.search as s\ns.MAX_SHRINK_RUNS = 1\n")
    first = run_in_terminal(
        *PROBLEMS["walk of lab 2"].command.split(), "-p", "hasty", "--raft", "myraft.py", "--seed", 1
    )
    command = re.search(r"to give it a few minutes, run:\n +(pytest .*)", first.text)[1]
    second = run_in_terminal(*shlex.split(command)[1:])
    assert "cut short" not in second.text
    assert second.text.count("seen 42") == 1  # the shrinking runs stay hidden
    assert second.text.count("        cfg.") < first.text.count("        cfg.")
    assert Path(last_command(second)[0]).read_text().count("        cfg.") == second.text.count("        cfg.")


@pytest.mark.release
def test_terminal_shows_the_progress_and_a_pipe_does_not(lab, student_with):
    student = student_with("walk of lab 2")
    Path("eager.py").write_text("import labrun.session.debugging.progress as p\np.DELAY, p.INTERVAL = 0, 0.001\n")
    command = *student.problem.command.split(), "--raft", "myraft.py", "--seed", 1, "-p", "eager"
    first = run_in_terminal(*command)
    assert re.search(r"\r  \d+ walks?, \d+ left", first.raw)
    assert "\r  explaining the failure, " in first.raw
    assert "\r  shrinking: " in first.raw
    assert not re.search("s so far|shrinking:", first.text)

    piped = lab.run_as_given(*command).stdout.str()
    assert not re.search("s so far|\x1b", piped)


SAVED_WALK = """
import pytest

@getattr(pytest.mark, "4A")
@pytest.mark.hunt(seed=1)
def {name}(make_config):
    print("the test begins")
    with make_config(3, controls_raft=True) as cfg:
        cfg.walk.start(2)
        cfg.walk.begin(1, "Join", {{2: ["server-2"]}})
        cfg.walk.finish()
        import random
        print("drawn:", random.random())
"""
SAVED = ("test_saved.py", "--shardctrler", "mine", "--raft", f"{REPOSITORY}/raft/raft.py", "-s")


@pytest.mark.release
def test_saved_walk_runs_once_and_alike_under_any_name(lab):
    copy_sources(SOLUTIONS / "plain_shards/shardctrler", "mine")
    draws = []
    for name in ("TestHunt4A", "test_lost_join"):
        Path("test_saved.py").write_text(SAVED_WALK.format(name=name))
        output = lab.run_as_given(*SAVED).stdout.str()
        assert output.count("the test begins") == 1
        assert "own Raft" not in output
        draws += re.findall("drawn: .*", output)
    assert draws == [draws[0]] * 2


@pytest.mark.release
@pytest.mark.parametrize(("code", "leaves_stand_in"), [("print(self.rf.commitIndex)", True), ("breakpoint()", False)])
def test_only_the_code_can_take_a_saved_walk_off_the_stand_in(code, leaves_stand_in):
    copy_sources(SOLUTIONS / "plain_shards/shardctrler", "mine")
    Path("test_saved.py").write_text(SAVED_WALK.format(name="TestHunt4A"))
    add_once(PROBLEMS["walk"], code)
    session = run_in_terminal(*SAVED, typed="self.rf.currentTerm\ncontinue\n")
    assert session.status == 0
    assert session.text.count("the test begins") == 1
    assert ("on your own Raft, and so are slower, because the service uses" in session.screen) == leaves_stand_in
    assert ("stand-in for your Raft, which has no `currentTerm`" in session.text) != leaves_stand_in


@pytest.mark.release
def test_character_that_the_output_cannot_hold_is_escaped(monkeypatch):
    monkeypatch.setenv("PYTHONIOENCODING", "cp1252")
    line = "        self.votedFor = self.me\n"
    edits = {
        line: f'{line}        print("now \u2192 candidate")\n',
        "return count > len(self.peers)": "return count > len(self.peers)  # \u2192",
    }
    Path("myraft.py").write_text(changed(RAFT, NO_MAJORITY, edits), "utf-8")
    session = run_in_terminal(*PROBLEMS["test"].command.split(), "--raft", "myraft.py", "--seed", 1, "-s")
    assert "now \\u2192 candidate" in session.lines
    assert "len(self.peers)  # \\u2192\n" in session.screen
    assert "\\n" not in session.text


@pytest.mark.release
def test_steps_of_the_test_end_at_the_broken_rule(student_with):
    student = student_with("broken rule")
    failed = student.first
    broken_at = float(re.search(r"and (\d+\.\d+) s", " ".join(failed.screen.partition("first failure")[2].split()))[1])
    steps = failed.text.partition(" the test so far ")[2].partition("\n--")[0]
    assert 0 < max(map(float, re.findall(r"^ +(\d+\.\d+) s  ", steps, re.MULTILINE))) <= broken_at
    cause = failed.screen.partition("likely causes")[2].partition("repeat with")[0]
    assert ".py:" in cause
    by_default = [word for word in student.command if word != "--paper"]
    assert cause[:200] in run_in_terminal(*by_default).screen  # of the passing test
