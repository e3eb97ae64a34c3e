"""Fixtures of the harness tests, which run the lab in a process of its own, as its users do."""

import gc
import hashlib
import os
import signal
import sys
import time
from pathlib import Path

import pytest

from durations import print_slowest_folders
from screens import assert_no_internal_error
from support.fork_server import run_module

REPOSITORY = Path(__file__).parents[2]
needs_fork = pytest.mark.skipif(sys.platform == "win32", reason="isolated servers and graders need fork")
ISOLATE = pytest.param("--isolate", marks=needs_fork)


# Some containers forbid bytecode. Then each of the tests' many processes would compile all modules again.
os.environ.pop("PYTHONDONTWRITEBYTECODE", None)
sys.dont_write_bytecode = False

PATIENCE = 400  # s; many tests start whole runs of pytest, four at a time, on a machine that may be busy

LEVELS = {"quick": "quick and not (ci or release)", "ci": "(ci or not quick) and not release"}
"""The meaning of `-m quick` and `-m ci`. Of a test's markers the latest level counts, and without any it is `ci`."""

STRIDES = {"ci": 50, "release": 8}
"""With `--sample`, these levels run one in so many cases of the level release. The commit decides which ones."""

LEVEL = pytest.StashKey[str]()  # the value of -m, as it was given

COPIED_TO_HANDOUTS = ("test_labgob.py", "test_labrpc.py")
"""These files are quick. They cannot say so themselves, because a handout does not know the marker."""

QUICK_TEST = """
import pytest

pytestmark = getattr(pytest.mark, "2A")

def TestQuick2A(make_config):
    with make_config(3) as cfg:
        cfg.begin("Test (2A): quick")
        cfg.checkTerms()
        cfg.end()

def TestOther2A(make_config):
    with make_config(5) as cfg:
        cfg.begin("Test (2A): other")
        cfg.end()
"""


class Lab:
    """A folder in which a user runs the lab."""

    def __init__(self, pytester: pytest.Pytester) -> None:
        self.pytester = pytester
        self.allows_internal_errors = False

    def solution(self, source: str, name: str = "raft.py") -> Path:
        """Write a solution's file."""
        path = self.pytester.path / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(source, "utf-8")
        return path

    def run(self, *args: object) -> pytest.RunResult:
        """Run the lab's own tests from this folder."""
        return self.run_as_given(
            f"--rootdir={REPOSITORY}", f"-c={REPOSITORY}/pyproject.toml", f"{REPOSITORY}/tests", *args
        )

    def run_quick(self, *args: object, source: str = QUICK_TEST, ini: str = "") -> pytest.RunResult:
        """Run short lab tests, with this folder as the project."""
        (self.pytester.path / "conftest.py").write_text("")
        (self.pytester.path / "test_quick.py").write_text(source, "utf-8")
        settings = f"raft = {REPOSITORY}/raft/raft.py\n{ini}"
        (self.pytester.path / "pytest.ini").write_text(f"[pytest]\n{settings}", "utf-8")
        return self.run_as_given(*args)

    def run_as_given(self, *args: object) -> pytest.RunResult:
        """Run pytest in this folder with exactly these arguments."""
        began = time.monotonic()
        done = run_module("pytest", *args)
        print(done.stdout, done.stderr)  # pytest shows it if the test fails
        if not self.allows_internal_errors:
            assert_no_internal_error(done.stdout)
        out, err = done.stdout.splitlines(), done.stderr.splitlines()
        return pytest.RunResult(done.returncode, out, err, time.monotonic() - began)


@pytest.fixture
def lab(pytester: pytest.Pytester, monkeypatch: pytest.MonkeyPatch) -> Lab:
    monkeypatch.setenv("PYTHONPATH", str(REPOSITORY))
    monkeypatch.setenv("PYTEST_ADDOPTS", "-p no:hypothesispytest")  # importing hypothesis takes half of a short run
    return Lab(pytester)


@pytest.fixture(autouse=True, scope="session")
def _ctrl_c_not_ignored() -> None:
    """Let SIGINT work in all processes of the tests, although a shell starts background jobs with it ignored."""
    if signal.getsignal(signal.SIGINT) is signal.SIG_IGN:
        signal.signal(signal.SIGINT, signal.default_int_handler)


@pytest.fixture(autouse=True, scope="module")
def _frozen_objects() -> None:
    """Exclude what pytest and earlier files have left from garbage collection, which many tests start."""
    gc.collect()
    gc.freeze()


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption(
        "--sample", metavar="COMMIT", help="with -m ci or -m release: run this commit's sample of the level release"
    )


def pytest_configure(config: pytest.Config) -> None:
    config.addinivalue_line("markers", "drawn: a case of the level release that --sample has chosen")
    # Hypothesis asks the garbage collector who holds its generator, and the collector does not see `_frozen_objects`.
    config.addinivalue_line("filterwarnings", "ignore:It looks like `register_random` was passed an object")
    level = config.stash[LEVEL] = config.option.markexpr
    config.option.markexpr = LEVELS.get(level, level)
    if _is_sampled(config):
        config.option.markexpr = f"({LEVELS['ci']}) or drawn" if level == "ci" else "drawn"


def _is_sampled(config: pytest.Config) -> bool:
    return bool(config.getoption("sample", None)) and config.stash[LEVEL] in STRIDES


def _is_drawn(case: pytest.Item, *, is_first: bool) -> bool:
    """Whether a case of the level release belongs to the sample."""
    config, level = case.config, case.config.stash[LEVEL]
    if level == "release" and is_first:  # a release runs each function
        return True
    if config.getoption("lf", False):  # the commit with the fix has another sample
        return case.nodeid in config.cache.get("cache/lastfailed", {})
    digest = hashlib.sha256(f"{config.getoption('sample')} {case.nodeid}".encode()).digest()
    return int.from_bytes(digest) % STRIDES[level] == 0


@pytest.hookimpl(wrapper=True)
def pytest_collection():
    """Collect without the garbage collector, which would search the thousands of new cases again and again."""
    gc.disable()
    try:
        return (yield)
    finally:
        gc.freeze()
        gc.enable()


@pytest.hookimpl(wrapper=True)
def pytest_pycollect_makeitem(collector: pytest.Collector):
    """Give a function's cases their levels. This hook gets all of them, whichever of them a command selects."""
    cases = yield
    for position, case in enumerate(cases if isinstance(cases, list) else []):
        if collector.path.name in COPIED_TO_HANDOUTS:
            case.add_marker("quick")
        if position > 0 and case.get_closest_marker("slow"):
            case.add_marker("release")
        may_be_drawn = _is_sampled(collector.config) and case.get_closest_marker("release")
        if may_be_drawn and _is_drawn(case, is_first=position == 0):
            case.add_marker("drawn")
    return cases


@pytest.hookimpl(wrapper=True)
def pytest_report_teststatus(report: pytest.TestReport):
    """Name a failed test at once, in place of its letter. A run that a time limit ends never prints its summary."""
    status = yield
    if status and report.failed and report.nodeid.startswith("tests/harness/"):
        category, _, word = status
        return category, f"\n{category}: {report.nodeid}\n", word
    return status


def pytest_terminal_summary(terminalreporter: pytest.TerminalReporter, config: pytest.Config) -> None:
    if config.option.durations is not None:
        print_slowest_folders(terminalreporter)


def pytest_ignore_collect(collection_path: Path, config: pytest.Config) -> bool | None:
    """For the quick tests, skip the files without any, because each worker of xdist would compile them."""
    may_skip = collection_path.match("test_*.py") and collection_path.name not in COPIED_TO_HANDOUTS
    if config.option.markexpr == LEVELS["quick"] and may_skip and b"mark.quick" not in collection_path.read_bytes():
        return True
    return None  # False would overrule --ignore


def pytest_collection_modifyitems(items: list[pytest.Item]) -> None:
    """Give the tests of the harness a time limit of their own. The project's limit is meant for the lab's tests."""
    for item in items:
        if item.path.is_relative_to(Path(__file__).parent) and not item.get_closest_marker("timeout"):
            item.add_marker(pytest.mark.timeout(PATIENCE))
