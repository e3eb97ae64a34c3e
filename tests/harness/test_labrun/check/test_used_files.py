"""No check counts a pass of other bytes, or forgets a failure of these."""

import itertools
import os
import shutil
import subprocess
import sys
from pathlib import Path
from random import Random

import msgspec
import pytest

from labrun.check.interruptions import stamp_of
from labrun.check.results import CodeUnderTest
from labrun.check.used_files import UsedFiles
from labrun.check.worker.exchange import FileUse
from labrun.session.result_store import ResultStore, StoredSolution, digest
from labrun.solution.locate import find
from labrun.solution.solutions import Solutions
from support.course.grading import SITTING
from support.course.sandboxed import needs_sandbox

from .fake_check import PARTS, FakeProcess, Machine, problem

# --- a generated student ---

VARIANTS = {
    "main": [f"lazy from rules import majority\nNAME = 'timing.json'\n# {n}\n" for n in range(2)],
    "rules.py": ["majority = 1", "majority = 2"],
    "timing.json": ["0.1", "0.2", None],  # None: it is renamed away
    "computed.py": ["a = 1", "a = 2"],  # only a run shows that the solution needs this one
}


class Folder:
    """A solution on the disk, as the selection of a check sees it."""

    parts = PARTS[:1]

    def __init__(self, root):
        self.root, self.main = root, root / "my.py"
        self._seconds = itertools.count(1)
        for name, variants in VARIANTS.items():
            self.save(name, variants[0])

    def path(self, name):
        return self.main if name == "main" else self.root / name

    def save(self, name, text, *, by_renaming=False):
        file = self.path(name)
        if text is None:
            if file.exists():
                file.replace(self.root / "away")
            return
        draft = self.root / "draft" if by_renaming else file
        draft.write_text(text)
        os.utime(draft, (0, next(self._seconds)))  # no student edits twice within one tick of the file system
        draft.replace(file)

    def rename_main(self):
        self.main = self.main.rename(self.root / {"my.py": "mine.py", "mine.py": "my.py"}[self.main.name])

    def contents(self):
        return tuple(file.read_text() if file.exists() else None for file in map(self.path, VARIANTS))

    def _solution(self):
        return find(self.main.name, self.root)

    def code(self, part):
        return set(self._solution().modules())

    def named_data(self, part):
        return set(self._solution().files()) - self.code(part)

    def subject(self, part=None):
        name, version = StoredSolution.of(Solutions.of(self._solution()), self.root)
        return CodeUnderTest(name, version, digest(version))


class ReadingProcess(FakeProcess):
    """Reads the solution when it starts."""

    def __init__(self, job, machine):
        files = [machine.folder.path(name) for name in ("timing.json", "computed.py")]
        self._uses = [FileUse(os.fsencode(file), False, stamp_of(file)) for file in files]
        for item in job.items:
            machine.ran.add((machine.folder.contents(), item.test, item.seed))
        super().__init__(job, machine)

    def file_uses(self):
        uses, self._uses = self._uses, []
        return uses


class Student(Machine):
    def begin(self, root, seed):
        self.rng, self.folder, self.parts = Random(seed), Folder(root), Folder.parts
        self.ran = set()  # the contents of the files, the test and the seed of each trial
        self.rare_seeds = {}  # by the contents: the seed with which TestX2A fails. No check chooses it by itself

    def start(self, job):
        self.open.append(ReadingProcess(job, self))
        return self.open[-1]

    def fields_of(self, job, item):
        is_rare = (item.test, item.seed) == ("TestX2A", self.rare_seeds.get(self.folder.contents()))
        return {"cause": "lab"} if is_rare else {}

    def edit(self):
        name = self.rng.choice([*VARIANTS, "the name"])
        if name == "the name":
            self.folder.rename_main()
        else:
            self.folder.save(name, self.rng.choice(VARIANTS[name]), by_renaming=self.rng.random() < 0.5)

    def see_a_failure(self):
        seed = self.rare_seeds.setdefault(self.folder.contents(), 10**7 + 100 * len(self.rare_seeds))
        name, version, _ = self.folder.subject()
        stored = msgspec.structs.replace(problem("TestX2A", seed, version=version), solution=name)
        ResultStore(self.folder.root / "store").add(stored)

    def check_and_judge(self):
        edit_at = self.rng.choice([None, None, 0.25, 1.0, 3.0])
        self.meanwhile = lambda machine: self.edit() if machine.now == edit_at else None
        self.ctrl_c_at = self.rng.choice([2, float("inf"), float("inf")])
        self.store = ResultStore(self.folder.root / "store")
        self.store.compact()
        contents = self.folder.contents()
        screen = self.check(used=UsedFiles(self.folder, self.folder.root, self.store))
        if self.folder.contents() != contents:
            assert not screen.is_done
            return
        for tally in self.results._tallies.values():
            for test, verdicts in tally.verdicts.items():
                assert {(contents, test, seed) for seed in verdicts} <= self.ran
        if not self.interruptions.has_happened:
            assert (screen.is_done, screen.status) == ((False, 1) if contents in self.rare_seeds else (True, 0))


@pytest.mark.parametrize("seed", range(6))
def test_results_stay_with_their_bytes(tmp_path, seed):
    student = Student()
    student.begin(tmp_path, seed)
    for _ in range(100):
        steps = student.edit, student.see_a_failure, student.check_and_judge
        student.rng.choices(steps, weights=[10, 1, 10])[0]()
    assert student.rare_seeds


def test_undoing_an_edit_of_data_brings_the_passes_back(tmp_path):
    student = Student()
    student.begin(tmp_path, 1)
    trials = []
    for text in ("a = 1", "a = 2", "a = 1"):
        student.folder.save("computed.py", text)
        before = len(student.ran)
        assert student.check(used=UsedFiles(student.folder, tmp_path, student.store)).is_done
        trials.append(len(student.ran) - before)
    assert trials[0] == trials[1] > trials[2] == 0


# --- real checks ---

TEST = """
import pytest

pytestmark = getattr(pytest.mark, "2A")

def TestQuick2A(make_config):
    make_config(1).end()
"""
READS = """
import importlib, pathlib

HERE = pathlib.Path(__file__).parent
assert importlib.import_module("ru" + "les").IS_RIGHT
assert (HERE / ("timing" + ".json")).read_text() == "1"
with open(HERE / "trace.txt", "a") as trace:
    print("loaded", file=trace)
(HERE / "copy.txt").write_text((HERE / "trace.txt").read_text())
"""
CHECK = "test_quick.py", "--raft=my.py", "--check", "-n1"


@pytest.fixture
def solution(lab):
    lab.solution(TEST, "test_quick.py")
    lab.solution(READS + SITTING + "\ndef Make(*args):\n    return Raft()\n", "my.py")
    lab.solution("IS_RIGHT = True", "rules.py")
    lab.solution("1", "timing.json")


@pytest.mark.slow
@pytest.mark.parametrize(("file", "wrong"), [("rules.py", "IS_RIGHT = False"), ("timing.json", "2")])
def test_file_with_a_computed_name_counts_and_a_log_does_not(lab, solution, file, wrong):
    assert lab.run_as_given(*CHECK).ret == 0
    right, trace = Path(file).read_text(), Path("trace.txt").read_text()
    lab.solution(wrong, file)
    assert lab.run_as_given(*CHECK).ret == 1
    lab.solution(right, file)
    assert lab.run_as_given(*CHECK).ret == 0
    assert Path("trace.txt").read_text() == trace, "no trial has run again"


@pytest.mark.slow
@needs_sandbox
@pytest.mark.parametrize("kilobytes", [16, 32])
def test_full_disk_ends_the_check_with_one_line(lab, solution, kilobytes):
    if not shutil.which("bwrap"):
        pytest.skip("the test needs bubblewrap for a small disk")
    disk = Path("small").absolute()
    disk.mkdir()
    small_disk = ["bwrap", "--dev-bind", "/", "/", "--size", str(1024 * kilobytes), "--tmpfs", disk]
    command = [*small_disk, sys.executable, "-m", "pytest", *CHECK]
    done = subprocess.run(command, env=os.environ | {"TMPDIR": str(disk)}, capture_output=True, text=True)
    assert done.returncode == pytest.ExitCode.INTERNAL_ERROR
    assert done.stdout.splitlines()[-1] == f"lab: the disk of {disk} is full. Free some space, and check again"
    assert "Error" not in done.stdout + done.stderr
