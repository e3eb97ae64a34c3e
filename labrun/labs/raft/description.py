"""The description of lab 2, Raft."""

from labrun.installation.description import EntryPoint, File, Lab, Part, Piece
from labrun.installation.home import HOME, TESTS

RAFT = Piece(
    name="Raft",
    option="--raft",
    help="the Raft to test, which must define Make: a file, a package, a folder that contains raft.py, or a dotted "
    "module name (default: the 'raft' ini setting; in a clone, myraft.py if it exists; or raft/raft.py)",
    entry_points=(
        EntryPoint(
            "raft",
            "Make",
            "peers, me, persister, applyCh",
            noun="server",
            method="GetState",
            api=("GetState", "Start", "Snapshot", "CondInstallSnapshot", "Kill"),
        ),
    ),
    files=(File("raft/raft.py", "raft/skeleton.py"),),
    usual_files=("raft.py", "raft/raft.py", "myraft.py"),
    setting="raft",
    package="raft",
    aliases=("raft",),
    released_digests=frozenset(
        {
            "621bb6fafd2396e2",  # skeleton.py of version 1.0
            "349c9c954ffe0141",  # skeleton.py of version 1.1 (79d03a1)
            "194eb583a27f789a",  # skeleton.py of version 1.1 (b7ef8d7)
            "c5ca56a30c7c2f68",  # skeleton.py of version 1.1 (e33de1a)
            "af356b0dfa79e24f",  # skeleton.py of version 1.1 (3e1d70c) to 1.3
            "38a7fb9d7864b911",  # skeleton.py of version 1.4
            "5a952da767910d06",  # skeleton.py of version 1.5 to 1.10
            "4b34ceedab814ab8",  # skeleton.py of version 1.11
            "4cd963b906d17524",  # skeleton.py of version 1.12
            "baabbae43d17c4d4",  # raft.py of version 1.0
            "a590aa2c0b08ede4",  # raft.py of version 1.1 (79d03a1)
            "ce1ee639d49d724b",  # raft.py of version 1.1 (b7ef8d7 and e33de1a)
            "6be324554d262f28",  # raft.py of version 1.1 (3e1d70c) to 1.5
        }
    ),
)

LAB = Lab(
    name="lab 2",
    number=2,
    home=HOME,
    tests=TESTS,
    parts=(
        Part("2A", "leader election", "test_2a.py", trials=20, current_names=("3A",)),
        Part("2B", "log replication", "test_2b.py", trials=10, current_names=("3B",)),
        Part(
            "2C",
            "persistence",
            "test_2c.py",
            trials=1,
            saves_state=True,
            current_names=("3C",),
            broad_tests=(
                "TestPersist12C",
                "TestPersist22C",
                "TestPersist32C",
                "TestFigure82C",
                "TestUnreliableAgree2C",
                "TestUnreliableChurn2C",
            ),
        ),
        Part("2D", "log compaction", "test_2d.py", trials=2, saves_state=True, current_names=("3D",)),
    ),
    pieces=(RAFT,),
    pages=(
        "students.md",
        "assignment.md",
        "api.md",
        "debugging.md",
        "check.md",
        "from-go.md",
        "virtual-time.md",
        "rules.md",
        "hunting.md",
        "limits.md",
        "picture.png",
    ),
    package="raft",
    harness="labrun.labs.raft.harness.config",
    attached=("labrun.labs.raft.harness",),
    harness_modules=("raft.api", "raft.config", "raft.persister"),
    tools="labrun.labs.raft.tools:RaftTools",
    has_hunts=True,
    sign_of_tests=r"\.(checkOneLeader|checkNoLeader|checkTerms|nCommitted|one|raft|start1|crash1)\(|\.rafts\b",
)

LABS = (LAB,)
