"""Lab 3, a key/value service on Raft: its record, and beside this file all tools that know the service."""

from labrun.catalog import lab2
from labrun.catalog.record import EntryPoint, File, Lab, Lazy, Part, Piece
from labrun.home import HOME, TESTS

SERVICE = Piece(
    name="service",
    option="--service",
    help="for lab 3: your key/value service, a folder with server.py and client.py (default: the reference service). "
    "It runs on the Raft that --raft names, or on the folder's own raft.py",
    entry_points=(
        EntryPoint("service", "StartKVServer", "servers, me, persister, maxraftstate", method="Kill"),
        EntryPoint("clerk", "MakeClerk", "servers", module="client", method="Append"),
    ),
    files=tuple(File(f"kvraft/{name}.py", f"kvraft/skeleton/{name}.py") for name in ("server", "client", "common")),
    usual_files=("server.py", "kvraft/server.py"),
    module="service",
    package="kvraft",
    aliases=("raft",),
    is_found_by_name=True,
)

LAB = Lab(
    name="lab 3",
    home=HOME,
    tests=TESTS,
    parts=(
        Part("3A", "a key/value service", "test_3a.py", weight=4, saves_state=True, current_names=("4A",)),
        Part(
            "3B",
            "a key/value service with snapshots",
            "test_3b.py",
            weight=3,
            saves_state=True,
            current_names=("4B", "4C"),
        ),
    ),
    pieces=(lab2.RAFT, SERVICE),
    pages=("kvraft.md",),
    package="kvraft",
    harness="kvraft.config",
    harness_modules=(*lab2.LAB.harness_modules, "kvraft.api", "kvraft.config", "kvraft.workload"),
    judge=Lazy("labrun.labs.lab3.isolated.judge:ServiceJudge"),
    hunts=Lazy("labrun.labs.lab3.hunt:PLANS"),
    rules=Lazy("labrun.labs.lab2.rules:Monitor"),
    extended_rules=Lazy("labrun.labs.lab2.rules:EXTENDED_RULES"),
    newest_rules=Lazy("labrun.labs.lab2.rules:NEWEST_RULES"),
    examined_trial=Lazy("labrun.labs.lab3.service_index:ServiceTrial"),
    detectors=Lazy("labrun.labs.lab3.diagnoses:DETECTORS"),
    inspections=Lazy("labrun.labs.lab3.diagnoses:INSPECTIONS"),
    inspected_tests=("TestUnreliableOneKey3A", "TestOnePartition3A", "TestSnapshotRPC3B"),
    narrator=Lazy("labrun.labs.lab2.narrator:RaftNarrator"),
    sign_of_tests=r"kvraft\.workload|\.(makeClient|start_clients|make_partition|ShutdownServer)\(",
    sign_of_package="def use_raft(",
)
