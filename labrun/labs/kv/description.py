"""The description of lab 3, a key/value service on Raft."""

from labrun.installation.description import EntryPoint, File, Lab, Part, Piece, sign_of_saved_scenario
from labrun.installation.home import HOME, TESTS
from labrun.labs.raft import description as lab2

SERVICE = Piece(
    name="service",
    option="--service",
    help="for lab 3: your key/value service, a folder with server.py and client.py (default: in a clone, mykv "
    "if it exists, or the reference service). If the folder also contains raft.py, that file is the default for --raft",
    entry_points=(
        EntryPoint(
            "service", "StartKVServer", "servers, me, persister, maxraftstate", method="Kill", api=("Kill", "rf")
        ),
        EntryPoint("clerk", "MakeClerk", "servers", module="client", method="Append"),
    ),
    files=tuple(File(f"kvraft/{name}.py", f"kvraft/skeleton/{name}.py") for name in ("server", "client", "common")),
    usual_files=("server.py", "kvraft/server.py", "mykv/server.py"),
    module="service",
    package="kvraft",
    aliases=("raft",),
    released_digests=frozenset({"8d1f9c5fe9ebb630", "87c8074852bacaee", "867b80d074d96c4e", "54fb624926e92be1"}),
)

LAB = Lab(
    name="lab 3",
    number=3,
    home=HOME,
    tests=TESTS,
    parts=(
        Part(
            "3A",
            "a key/value service",
            "test_3a.py",
            trials=1,
            saves_state=True,
            current_names=("4A",),
            broad_tests=("TestUnreliableOneKey3A", "TestOnePartition3A", "TestPersistPartitionUnreliable3A"),
        ),
        Part(
            "3B",
            "a key/value service with snapshots",
            "test_3b.py",
            trials=1,
            saves_state=True,
            current_names=("4B", "4C"),
            broad_tests=("TestSnapshotRPC3B", "TestSnapshotUnreliableRecoverConcurrentPartition3B"),
        ),
    ),
    pieces=(lab2.RAFT, SERVICE),
    pages=("kvraft.md",),
    package="kvraft",
    harness="labrun.labs.kv.harness.config",
    attached=(*lab2.LAB.attached, "labrun.labs.service.harness", "labrun.labs.kv.harness"),
    harness_modules=(*lab2.LAB.harness_modules, "kvraft.api", "kvraft.config", "kvraft.workload"),
    tools="labrun.labs.kv.tools:KeyValueTools",
    shared_tools=("labrun.labs.service",),
    has_hunts=True,
    sign_of_tests=sign_of_saved_scenario("3[AB]") + r"|kvraft\.workload|\.(makeClient|make_partition|ShutdownServer)\(",
    sign_of_package="def use_raft(",
)

LABS = (LAB,)
