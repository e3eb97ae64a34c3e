"""Tests of the check whether a solution's servers might share state."""

import pytest

from labrun import HOME
from labrun.solution.stateless_modules import may_keep_state
from tools.bench_check.sharing import RACES, SHARED_STATE

pytestmark = pytest.mark.quick

CONSTANTS = """
import enum, logging, os, time
from dataclasses import dataclass, field

__all__ = ["Make"]
FOLLOWER, LEADER = range(2)
TIMEOUTS = (0.3, 2 * 0.3)
DEBUG = os.environ.get("DEBUG", "") in ["1", "yes"]
START = time.time()
print_lock = threading.Lock()
log = logging.getLogger(__name__)
Callback = Callable[[int], None] | None

class Role(enum.Enum):
    FOLLOWER = enum.auto()

@dataclass(frozen=True)
class Args:
    Entries: list[int] = field(default_factory=lambda: [0])

class Server:
    def handle(self, args, reply, timeout=0.5):
        waiting = {}
        waiting[1] = self.table[args.key] = reply.Value = []
"""


@pytest.mark.parametrize(
    "source",
    [
        "IDS = itertools.count()",
        "TABLES = {}",
        "PAIR = ([], 0)",
        "TABLES = tuple({} for _ in range(10))",
        "class Op:\n    table: Table = field(default=Table())",
        "import random\nrandom.seed(42)",
        "try:\n    CACHE = Cache()\nexcept ImportError:\n    pass",
        "class Server:\n    waiting = dict()",
        "def put(key, seen=set()): pass",
        "ID = 0\ndef next_id():\n    global ID\n    ID += 1",
        "class Clerk:\n    def __init__(self):\n        Clerk.last = self",
        "class Clerk:\n    count = 0\n    def __init__(self):\n        type(self).count += 1",
        "class Clerk:\n    count = 0\n    def __init__(self):\n        self.__class__.count += 1",
        "from . import common\ndef save(data):\n    common.saved = data",
        "import os\ndef save(data):\n    os.environ['SAVED'] = data",
        "import builtins\ndef save(data):\n    setattr(builtins, 'saved', data)",
        "@functools.cache\ndef table_of(gid):\n    return {}",
    ],
)
def test_module_may_keep_state(source, tmp_path):
    (tmp_path / "server.py").write_text(source)
    assert may_keep_state(tmp_path / "server.py")


def test_constants_keep_no_state(tmp_path):
    (tmp_path / "server.py").write_text(CONSTANTS)
    assert not may_keep_state(tmp_path / "server.py")


@pytest.mark.parametrize("package", ["raft", "kvraft", "shardctrler", "shardkv"])
def test_reference_solutions_and_starter_code_keep_no_state(package):
    patterns = "raft.py", "server.py", "client.py", "common.py", "skeleton*.py", "skeleton/*.py"
    files = [file for pattern in patterns for file in (HOME / package).glob(pattern)]
    assert files
    assert not any(map(may_keep_state, files))


@pytest.mark.parametrize("name", [*SHARED_STATE, "race in a handler"])
def test_shared_state_of_the_benchmark_is_noticed(name, tmp_path):
    folder = (SHARED_STATE | RACES)[name].writer(tmp_path)
    assert any(map(may_keep_state, folder.glob("*.py"))) == (name in SHARED_STATE)
