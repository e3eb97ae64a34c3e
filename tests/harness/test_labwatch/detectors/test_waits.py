"""Tests of the detectors of waits, mostly in an instructor's own lab whose server has one thread that does jobs."""

import re
import textwrap

import pytest

from labrun.explain import explain
from labrun.explain.inspection import Inspection
from labrun.installation.own_lab import own_lab_in
from labrun.run.trial_settings import LabTest, TrialSettings
from labrun.solution.locate import find
from labrun.solution.solutions import Solutions
from labwatch.detectors.locks import lock_taken_twice
from support.diagnosis import kinds_of, texts_of
from support.paths import SOLUTIONS
from support.virtual_trials import inspected, run_and_inspect, run_failing

pytestmark = pytest.mark.filterwarnings("ignore")

LAB = """
[lab]
name = "Jobs"
solution = "jobs.py"
server = "Make"
parts.A = { subject = "jobs", tests = "test_jobs.py" }
"""

TESTS = """
def give_jobs(cfg):
    cfg.sleep(0.5)
    cfg.servers[0].Add()
    cfg.sleep(0.1)
    cfg.servers[0].Add()
    cfg.sleep(3)

def test_checks(make_config):
    with make_config(2) as cfg:
        give_jobs(cfg)
        if cfg.servers[0].done != 2:
            cfg.fail("a job is not done")

def test_checks_nothing(make_config):
    with make_config(2) as cfg:
        give_jobs(cfg)

def test_fails_anyway(make_config):
    with make_config(2) as cfg:
        give_jobs(cfg)
        cfg.fail("for another reason")

def test_cuts_off(make_config):
    with make_config(3) as cfg:
        cfg.net.LongDelays(True)
        for _ in range(3):
            cfg.sleep(0.5)
            cfg.disconnect(1)
            cfg.sleep(0.2)
            cfg.connect(1)
        cfg.sleep(3)
        cfg.fail("server 1 has heard too little")
"""

BASE = """
import queue, threading, time
from dataclasses import dataclass

@dataclass
class Empty:
    pass

def spawn(target):
    thread = threading.Thread(target=target, daemon=True)
    thread.start()
    return thread

class Base:
    def __init__(self, peers, me):
        self.peers, self.me = peers, me
        self.mu, self.other = threading.Lock(), threading.Lock()
        self.changed, self.event, self.box = threading.Condition(self.mu), threading.Event(), queue.Queue()
        self.added = self.done = self.calls = 0

    @property
    def left(self):
        return self.added - self.done

    def Add(self):
        with self.mu:
            self.added += 1  # changes
            self.signal()

    def signal(self):
        pass

    def ping(self, peer=1):
        self.peers[peer].Call("Server.Ping", Empty(), Empty())  # calls

    def Ping(self, args, reply):
        pass

def Make(peers, me, persister):
    server = Server(peers, me)
    for name in sorted(vars(Server)):
        if name.startswith("work"):
            spawn(getattr(server, name))
    return server

class Server(Base):
"""


def methods(*texts):
    return "".join(textwrap.indent(textwrap.dedent(text), "    ") for text in texts)


class Jobs:
    """Runs the lab's tests. In a pattern, `@word` stands for the line of the solution with the comment `# word`."""

    def __init__(self, folder, *texts):
        self.source = BASE + methods(*texts)
        for name, text in (("lab.toml", LAB), ("test_jobs.py", TESTS), ("jobs.py", self.source)):
            (folder / name).write_text(text)
        lab = own_lab_in(folder)
        self.solutions, self.file = Solutions(lab, (find("jobs.py", folder, lab.pieces[0]),)), folder / "test_jobs.py"

    def trial(self, test, **options):
        return TrialSettings(self.solutions, self.file, test, 1, part="A", **options)

    def explanation(self, test="test_checks", recorded=True, **options):
        result = run_failing(self.trial(test, keep_journal=True, **options))
        found = explain(result, LabTest() if recorded else None)
        assert not found.result.difference
        return found

    def inspection(self, test="test_checks_nothing"):
        return run_and_inspect(self.trial(test))

    def place(self, word):
        (number,) = (n for n, line in enumerate(self.source.splitlines(), 1) if line.endswith(f"# {word}"))
        return f"jobs.py:{number}"

    def matches(self, pattern, text):
        return re.search(re.sub(r"@(\w+)", lambda found: rf"{self.place(found[1])}\b", pattern), text)


def test_lock_taken_twice_shows_the_calls_of_its_holder_among_threads_of_one_name(tmp_path):
    jobs = Jobs(
        tmp_path,
        """
        def work(self):
            spawn(self.send)
            time.sleep(1)
            spawn(self.send)

        def send(self):
            time.sleep(0 if self.added else 60)
            with self.mu:
                self.prepare()

        def prepare(self):
            self.count()  # between

        def count(self):
            with self.mu:
                self.calls += 1
        """,
    )
    result = run_failing(jobs.trial("test_checks", keep_journal=True))
    (finding,) = lock_taken_twice(result.model)
    assert str(finding.quoted) == jobs.place("between")


# --- waits for a signal ---

NOTIFY = "def signal(self):\n    self.changed.notify_all()\n"
SET = "def signal(self):\n    self.event.set()\n"

LOOPS = {
    "while": (
        """
        def work(self):
            with self.mu:
                while True:
                    while self.done == self.added:
                        self.changed.wait()  # waits
                    self.done += 1
        """,
        NOTIFY,
        "notify",
    ),
    "wait_for with a method, in a helper": (
        """
        def has_jobs(self):
            return self.left > 0

        def next_job(self):
            return self.changed.wait_for(self.has_jobs)  # waits

        def work(self):
            with self.mu:
                while self.next_job():
                    self.done += 1
        """,
        NOTIFY,
        "notify",
    ),
    "an Event without a condition": (
        """
        def work(self):
            while True:
                self.event.wait()  # waits
                self.event.clear()
                with self.mu:
                    self.done = self.added
        """,
        SET,
        r"set\(\)",
    ),
    "a Queue": (
        """
        def work(self):
            while True:
                self.box.get()  # waits
                with self.mu:
                    for _ in range(self.done, self.added):
                        self.done += 1
        """,
        "def signal(self):\n    self.box.put(None)\n",
        "put",
    ),
}
"""A loop, the signal that it needs, and the name of that signal."""


@pytest.mark.parametrize("loop", LOOPS)
@pytest.mark.parametrize("is_woken", [False, True])
def test_waiting_thread_gets_its_line_and_the_time_of_its_last_signal(tmp_path, loop, is_woken):
    text, signal, name = LOOPS[loop]
    jobs = Jobs(tmp_path, text, signal if is_woken else "")
    found = jobs.explanation("test_fails_anyway")
    said = rf"^0\.{6 if is_woken else 0}0\d s  server \d  began to wait, and no {name} woke it  in \w+ \(@waits\)"
    assert any(jobs.matches(said, fact) for fact in found.failure.facts), found
    assert not found.causes


HARMLESS = {
    "a lock is a signal": """
        def arm(self):
            self.other.acquire()
            spawn(self.follow)

        def work(self):
            self.arm()
            self.event.wait()

        def follow(self):
            self.other.acquire()
        """,
    "a wait with a lock that no thread needs": """
        def work(self):
            with self.other:
                self.event.wait()
        """,
}


@pytest.mark.parametrize("design", HARMLESS)
def test_harmless_wait_is_not_accused(tmp_path, design):
    jobs = Jobs(tmp_path, HARMLESS[design])
    assert jobs.inspection() == Inspection()
    assert not jobs.explanation("test_fails_anyway").causes


# --- waits with a lock held ---

HOLDER = """
    def work(self):
        time.sleep(0.2)
        with self.other:
            {}  # waits

    def work_later(self):
        time.sleep(0.3)
        self.take()

    def take(self):
        with self.other:  # needs
            pass
    """


@pytest.mark.parametrize(
    ("statement", "call", "is_endless"),
    [
        ("self.box.get()", "box.get", True),
        ("self.event.wait()", "event.wait", True),
        ("spawn(self.event.wait).join()", r"spawn\(event.wait\).join", True),
        ("self.box.put(1), self.box.join()", "box.join", True),
        ("time.sleep(60)", "time.sleep", False),
        ("while True: time.sleep(0.01)", "time.sleep", False),
    ],
)
def test_holder_of_a_lock_is_named_with_its_wait(tmp_path, statement, call, is_endless):
    jobs = Jobs(tmp_path, HOLDER.format(statement))
    found = jobs.explanation()
    (cause,) = texts_of(found)
    said = r"^server \d work waits at @waits while it holds Server.other of server \d"
    assert jobs.matches(rf"{said}, which blocks 1 other thread since 0\.[35]\d\d s", cause)
    assert any(jobs.matches(rf"began to wait in {call} with", fact) for fact in found.failure.facts)
    assert any(jobs.matches(r"began to wait for that lock  in take \(@needs\)", fact) for fact in found.failure.facts)
    assert [warning.place for warning in jobs.inspection().findings] == [jobs.place("waits")] * is_endless


def test_server_that_still_sends_gets_no_warning_about_a_lock(tmp_path):
    sender = """
        def work_regularly(self):
            while not self.event.wait(0.1):
                self.ping()
        """
    assert Jobs(tmp_path, HOLDER.format("self.box.get()"), sender).inspection() == Inspection()


LOCKS_IN_TURN = """
    def work(self):
        with self.mu:
            time.sleep(0.2)
            with self.other:  # first
                pass

    def work_too(self):
        with self.other:
            time.sleep(0.2)
            {}  # second
    """


def test_two_locks_in_different_orders_are_named(tmp_path):
    jobs = Jobs(tmp_path, LOCKS_IN_TURN.format("with self.mu: pass"))
    found = jobs.explanation()
    assert texts_of(found)[0].endswith("do all threads take the two locks in the same order?")
    assert all(jobs.matches(line, texts_of(found)[0]) for line in ("@first", "@second"))
    assert found.failure.kind == "lock cycle"


def test_chain_of_locks_leads_to_the_thread_that_waits_for_something_else(tmp_path):
    jobs = Jobs(tmp_path, LOCKS_IN_TURN.format("self.box.get()"))
    assert jobs.matches(
        r"^server \d work_too waits at @second while it holds Server.other", texts_of(jobs.explanation())[0]
    )


def test_holder_of_a_lock_is_named_without_a_recording(tmp_path):
    jobs = Jobs(tmp_path, LOCKS_IN_TURN.format("self.box.get()"))
    (cause,) = texts_of(jobs.explanation(recorded=False))
    assert jobs.matches(
        r"^server \d work_too waits at @second while it holds Server.other .* needs that lock at @first", cause
    )


@pytest.mark.parametrize("recorded", [True, False])
def test_lock_for_which_nobody_waits_is_no_cause(tmp_path, recorded):
    jobs = Jobs(tmp_path, "def work(self):\n    with self.other:\n        self.box.get()\n")
    assert not [cause for cause in texts_of(jobs.explanation(recorded=recorded)) if "holds Server.other" in cause]


def test_call_with_a_lock_held_has_the_waiting_threads_as_facts(tmp_path):
    handler = "def Ping(self, args, reply):\n    time.sleep(2)\n"
    jobs = Jobs(tmp_path, HOLDER.format("self.ping()"), handler)
    found = jobs.explanation()
    assert kinds_of(found) == ("Call with a lock held",)
    for said in (r"with Server.other of server \d held  in ping \(@calls\)", r"for that lock  in take \(@needs\)"):
        assert any(jobs.matches(said, fact) for fact in found.failure.facts)


# --- loops that wait for a Call ---

SENDERS = """
    def work_for_1(self):
        while self.me == 0 and not self.event.wait(0.1):
            {}  # waits

    def work_for_2(self):
        while self.me == 0 and not self.event.wait(0.1):
            {}
    """


@pytest.mark.parametrize(
    ("first", "second", "said"),
    [
        (
            "self.ping(1)",
            "self.ping(2)",
            r"^server 0 sent server 1 nothing .* Ping to server 2; work_for_1, .* @calls",
        ),
        ("spawn(self.ping).join()", "pass", r"^server 0 work_for_1 waits at @waits for a thread .* Call at @calls"),
        ("spawn(self.ping)", "self.ping(2)", None),
        ("self.ping(1)", "self.ping(2), spawn(self.ping)", None),
        ("spawn(self.ping).join()", "self.ping(2)", None),
    ],
)
def test_loop_that_waits_for_a_call_is_named_if_the_server_sends_too_little(tmp_path, first, second, said):
    jobs = Jobs(tmp_path, SENDERS.format(first, second))
    found = jobs.explanation("test_cuts_off")
    assert [bool(jobs.matches(said, cause)) for cause in texts_of(found)] == [True] if said else not found.causes


# --- in a Raft ---


@pytest.mark.slow
@pytest.mark.parametrize("style", ["conditions", "events", "pool"])
def test_correct_raft_gets_no_warning(style):
    assert inspected(SOLUTIONS / f"styles/{style}.py", "TestFailAgree2B") == Inspection()
