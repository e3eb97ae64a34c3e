"""The explanation of a failure does only the work that this failure needs, and the terminal does not wait for it."""

import json
import re
import shlex
from pathlib import Path

from conftest import needs_fork
from labrun.session.debugging.captured_output import without_shown_rows
from support.changes import changed, write_service
from test_labrun.session.pseudo_terminal import run_in_terminal
from tools.correct_rafts import plain_raft

RAFT = Path(plain_raft.__file__).read_text()
NO_MAJORITY = {"count > len(self.peers) // 2": "count > len(self.peers)"}
PRINTS = {
    "        self.votedFor = self.me\n": '        self.votedFor = self.me\n        print("term", self.currentTerm)\n'
}
WRONG_TERM = {"self.currentTerm, True": "99, True"}
NEVER_EXECUTES = {"self.execute(msg.Command)": "pass"}

NOTE_WORK = """
import json, pathlib
from labrun.run.virtual_time import VirtualTimeRun
from labwatch.findings import detection

WORK = {"examinations": 0, "runs": []}
detect, simulate = detection.detect, VirtualTimeRun.simulate

def count_and_detect(*args):
    WORK["examinations"] += 1
    return detect(*args)

def simulate_and_note(self, *args, **kwargs):
    __tracebackhide__ = True
    try:
        simulate(self, *args, **kwargs)
    finally:
        recorded = self._recorder.recording.ran if self._recorder else ()
        WORK["runs"].append([self._length.seconds, sorted(pathlib.Path(path).name for path in recorded)])

detection.detect, VirtualTimeRun.simulate = count_and_detect, simulate_and_note

def pytest_unconfigure():
    pathlib.Path("work.json").write_text(json.dumps(WORK))
"""

INTERRUPT_HIDDEN_RUN = """
from labrun.explain import reruns

def interrupt(*args):
    raise KeyboardInterrupt

reruns.run_trial = interrupt
"""

SHORT_TEST = """
import kvraft.config

def TestOnePut3A(make_config):
    with make_config(3) as cfg:
        cfg.makeClient(cfg.All()).Put("a", "1")
"""


class Work:
    """The output of a run in virtual time, and the runs and examinations behind it."""

    def __init__(self, lab, *options):
        Path("note_work.py").write_text(NOTE_WORK)
        output = lab.run_as_given("--raft=myraft.py", "--sim", "--seed=1", "-pnote_work", *options).stdout.str()
        work = json.loads(Path("work.json").read_text())
        self.output = output
        self.screen = " ".join(output.partition("lab: first failure")[2].split())
        self.examinations = work["examinations"]
        self.seconds = [seconds for seconds, _ in work["runs"]]
        self.has_recorded_raft = ["myraft.py" in files for _, files in work["runs"]]


def service_with(lab, raft_edits, service_edits, *options, test=SHORT_TEST):
    Path("myraft.py").write_text(changed(RAFT, raft_edits))
    write_service(lab.pytester.mkdir("mine"), "kvraft", service_edits)
    Path("test_short.py").write_text(test)
    return Work(lab, "test_short.py", "--service=mine", *options)


def test_hang_of_a_service_is_recorded_briefly_and_without_its_raft(lab):
    work = service_with(lab, {}, NEVER_EXECUTES)
    trial, hidden_run = work.seconds
    assert hidden_run < trial / 2
    assert (work.has_recorded_raft, work.examinations) == ([False, False], 1)
    assert re.search(r"server.py:\d+ in \w+, on server \d at ", work.screen)  # only a recording gives the visit
    assert "in the Raft" not in work.screen


def test_hang_until_the_time_limit_is_recorded_from_the_last_fault_on(lab):
    test = SHORT_TEST.replace(
        "        cfg.make", "        cfg.sleep(2)\n        cfg.partition([0, 1], [2])\n        cfg.make"
    )
    work = service_with(lab, {}, NEVER_EXECUTES, test=test)
    trial, hidden_run = work.seconds
    assert "test took longer than" in work.screen
    assert 5 <= hidden_run < 7 < trial


def test_group_that_commits_nothing_gets_a_second_run_with_its_raft(lab):
    work = service_with(lab, NO_MAJORITY, {})
    assert (work.has_recorded_raft, work.examinations) == ([False, False, True], 1)
    assert "in the Raft: " in work.screen
    assert "count > len(self.peers)" in work.screen


def test_raft_that_commits_but_misleads_its_service_keeps_its_cause(lab):
    work = service_with(lab, WRONG_TERM, NEVER_EXECUTES)
    assert work.has_recorded_raft == [False, False, True]
    assert re.search(r"in the Raft: Start .* returned term 99", " ".join(work.output.split()))


def test_service_that_changes_a_command_gets_a_second_run_with_its_raft(lab):
    work = service_with(lab, {}, {"self.execute(msg.Command)": "msg.Command.Seen = True"})
    assert work.has_recorded_raft == [False, False, True]
    assert "changed a command in the log" in work.output


def test_inspection_of_a_service_always_records_its_raft(lab):
    assert service_with(lab, {}, NEVER_EXECUTES, "--inspect").has_recorded_raft == [False, True]


def test_only_a_failure_like_an_earlier_one_is_examined_before_its_recording(lab):
    Path("myraft.py").write_text(changed(RAFT, NO_MAJORITY))
    work = Work(lab, "-m2A")
    assert "3 failed" in work.output
    assert (work.has_recorded_raft, work.examinations) == ([False, True, False, False], 3)


@needs_fork
def test_terminal_shows_the_message_and_the_prints_before_any_hidden_run(lab):
    Path("myraft.py").write_text(changed(RAFT, NO_MAJORITY, PRINTS))
    Path("interrupt.py").write_text(INTERRUPT_HIDDEN_RUN)
    session = run_in_terminal("-m2A", "--raft=myraft.py", "--sim", "--seed=1", "-pinterrupt")
    at_once, _, rest = session.text.partition("--- FAIL: TestInitialElection2A")
    assert re.search(r"(?m)^ +\d\.\d{3} s  server \d  term 1$", at_once)
    assert rest.splitlines()[1] == "    expected one leader, got none"
    assert "--- FAIL" not in rest
    assert re.search(r"(?m)^pytest -m 2A -k TestInitialElection2A .*--seed 1$", session.screen)


@needs_fork
def test_prints_appear_once_in_the_terminal_and_stay_in_the_report(lab):
    Path("myraft.py").write_text(changed(RAFT, NO_MAJORITY, PRINTS))
    session = run_in_terminal(*shlex.split("-m2A --raft=myraft.py --sim --seed=1 -k Initial --report=out"))
    assert session.text.count("Captured stdout call") == 1
    assert session.text.index("  term 1\n") < session.text.index("--- FAIL")
    assert "likely causes" in session.screen
    assert "lab: scroll up for your prints with their times" in session.screen
    assert "  term 1\n" in Path("out/logs/TestInitialElection2A-seed1.log").read_text()


def test_report_has_the_rows_of_long_output_that_the_terminal_has_not_shown():
    shown = [("Captured stdout call", "c\nd\n"), ("Captured stderr call", "e\n")]
    sections = [("facts", "c"), ("Captured stdout call", "a\nb\nc\n"), ("Captured stderr call", "e\n")]
    assert without_shown_rows(sections, shown) == [("facts", "c"), ("Captured stdout call, further lines", "a\nb\n")]


@needs_fork
def test_quitting_the_debugger_starts_no_hidden_run(lab):
    Path("myraft.py").write_text(RAFT)
    write_service(lab.pytester.mkdir("mine"), "kvraft", {"self.execute(msg.Command)": "breakpoint()"})
    Path("test_short.py").write_text(SHORT_TEST)
    Path("note_work.py").write_text(NOTE_WORK)
    session = run_in_terminal(
        "test_short.py", "--raft=myraft.py", "--service=mine", "--sim", "-pnote_work", typed="q\n"
    )
    assert "Quitting debugger" in session.screen
    assert len(json.loads(Path("work.json").read_text())["runs"]) == 1
