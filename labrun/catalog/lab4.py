"""Lab 4, a sharded key/value service: its records, and beside this file all tools that know about shards.

Each part has a record of its own, because the parts differ in their pieces and in their harness.
"""

from labrun.catalog import lab2, lab3
from labrun.catalog.record import EntryPoint, File, Lab, Lazy, Part, Piece
from labrun.home import HOME, TESTS

_MODULES = ("server", "client", "common")

CONTROLLER = Piece(
    name="controller",
    option="--shardctrler",
    help="for lab 4: your shard controller, a folder with server.py and client.py (default: the reference controller)",
    entry_points=(
        EntryPoint("controller", "StartServer", "servers, me, persister", method="Kill"),
        EntryPoint("controller clerk", "MakeClerk", "servers", module="client", noun="clerk", method="Query"),
    ),
    files=tuple(File(f"shardctrler/{name}.py", f"shardctrler/skeleton/{name}.py") for name in _MODULES),
    usual_files=("shardctrler/server.py", "server.py"),
    module="controller",
    package="shardctrler",
    aliases=("raft",),
)

SHARDED_SERVICE = Piece(
    name="sharded service",
    option="--shardkv",
    help="for part 4B: your sharded key/value service, a folder with server.py and client.py (default: the reference "
    "service). It runs with the controller that --shardctrler names, and on the Raft that --raft names, or with those "
    "in the folder",
    entry_points=(
        EntryPoint(
            "service", "StartServer", "servers, me, persister, maxraftstate, gid, ctrlers, make_end", method="Kill"
        ),
        EntryPoint("clerk", "MakeClerk", "ctrlers, make_end", module="client", method="Append"),
    ),
    files=tuple(File(f"shardkv/{name}.py", f"shardkv/skeleton/{name}.py") for name in _MODULES),
    usual_files=("shardkv/server.py", "server.py"),
    module="sharded_service",
    package="shardkv",
    aliases=("raft",),
)

CONTROLLER_LAB = Lab(
    name="lab 4A",
    home=HOME,
    tests=TESTS,
    parts=(Part("4A", "the shard controller", "test_4a.py", weight=1, saves_state=True, current_names=("5A",)),),
    pieces=(lab2.RAFT, CONTROLLER),
    pages=("shardkv.md",),
    first_handout="4A",
    package="shardctrler",
    harness="shardctrler.config",
    harness_modules=(*lab3.LAB.harness_modules, "shardctrler.api", "shardctrler.config"),
    judge=Lazy("labrun.labs.lab4.isolated.judge:ControllerJudge"),
    hunts=Lazy("labrun.labs.lab4.hunt.parts:PLANS"),
    rules=Lazy("labrun.labs.lab2.rules:Monitor"),
    extended_rules=Lazy("labrun.labs.lab2.rules:EXTENDED_RULES"),
    newest_rules=Lazy("labrun.labs.lab2.rules:NEWEST_RULES"),
    examined_trial=Lazy("labrun.labs.lab4.diagnoses.sharded_trial:ShardedTrial"),
    detectors=Lazy("labrun.labs.lab4.diagnoses:DETECTORS_OF_CONTROLLER"),
    inspections=Lazy("labrun.labs.lab4.diagnoses:INSPECTIONS"),
    inspected_tests=("TestBasic",),
    narrator=Lazy("labrun.labs.lab2.narrator:RaftNarrator"),
    sign_of_tests=r"TestHunt4A|\.check_groups\(|(?s:\.makeClient\(.*\.(Join|Leave|Move|Query)\()",
    yields_parts=True,
    sign_of_package="between the harness and a shard controller",
)

SHARDED_LAB = Lab(
    name="lab 4B",
    home=HOME,
    tests=TESTS,
    parts=(
        Part("4B", "a sharded key/value service", "test_4b.py", weight=4, saves_state=True, current_names=("5B", "5C")),
    ),
    pieces=(lab2.RAFT, CONTROLLER, SHARDED_SERVICE),
    pages=CONTROLLER_LAB.pages,
    optional_tests=("TestChallenge1Delete", "TestChallenge2Unaffected", "TestChallenge2Partial"),
    first_handout=CONTROLLER_LAB.first_handout,
    package="shardkv",
    harness="shardkv.config",
    harness_modules=(*CONTROLLER_LAB.harness_modules, "shardkv.api", "shardkv.config", "shardkv.workload"),
    judge=Lazy("labrun.labs.lab4.isolated.judge:ShardJudge"),
    hunts=Lazy("labrun.labs.lab4.hunt.parts:PLANS"),
    rules=Lazy("labrun.labs.lab2.rules:Monitor"),
    extended_rules=Lazy("labrun.labs.lab2.rules:EXTENDED_RULES"),
    newest_rules=Lazy("labrun.labs.lab2.rules:NEWEST_RULES"),
    examined_trial=Lazy("labrun.labs.lab4.diagnoses.sharded_trial:ShardedTrial"),
    detectors=Lazy("labrun.labs.lab4.diagnoses:DETECTORS"),
    inspections=Lazy("labrun.labs.lab4.diagnoses:INSPECTIONS"),
    inspected_tests=("TestJoinLeave", "TestMissChange"),
    narrator=Lazy("labrun.labs.lab2.narrator:RaftNarrator"),
    sign_of_tests=r"TestHunt4B|shardkv\.workload|\.makeClient\(\)|\bcfg\.(StartGroup|ShutdownGroup|joinm?|leavem?)\(",
    yields_parts=True,
    sign_of_package="def use_controller(",
    tracks=Lazy("labrun.labs.lab4.ownership:describe_ownership"),
)
