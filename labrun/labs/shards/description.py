"""The descriptions of lab 4, a sharded key/value service.

Each part has its own description, because the parts differ in their pieces and in their harness.
"""

from labrun.installation.description import EntryPoint, File, Lab, Part, Piece, sign_of_saved_scenario
from labrun.installation.home import HOME, TESTS
from labrun.labs.kv import description as lab3
from labrun.labs.raft import description as lab2

_MODULES = ("server", "client", "common")

CONTROLLER = Piece(
    name="controller",
    option="--shardctrler",
    help="for lab 4: your shard controller, a folder with server.py and client.py (default: in a clone, myctrler if "
    "it exists, or the reference controller)",
    entry_points=(
        EntryPoint("controller", "StartServer", "servers, me, persister", method="Kill", api=("Kill", "rf")),
        EntryPoint("controller clerk", "MakeClerk", "servers", module="client", noun="clerk", method="Query"),
    ),
    files=tuple(File(f"shardctrler/{name}.py", f"shardctrler/skeleton/{name}.py") for name in _MODULES),
    usual_files=("shardctrler/server.py", "server.py", "myctrler/server.py"),
    module="controller",
    package="shardctrler",
    aliases=("raft",),
    released_digests=frozenset({"374652aef5e95a0c", "f813d09c90fc314f", "da368bb7a8cd8910", "2ec40eabe05318e7"}),
)

SHARDED_SERVICE = Piece(
    name="sharded service",
    option="--shardkv",
    help="for part 4B: your sharded key/value service, a folder with server.py and client.py (default: in a clone, "
    "myshardkv if it exists, or the reference service). If the folder also contains a controller or a Raft, these are "
    "the defaults for --shardctrler and --raft",
    entry_points=(
        EntryPoint(
            "service",
            "StartServer",
            "servers, me, persister, maxraftstate, gid, ctrlers, make_end",
            method="Kill",
            api=("Kill", "rf"),
        ),
        EntryPoint("clerk", "MakeClerk", "ctrlers, make_end", module="client", method="Append"),
    ),
    files=tuple(File(f"shardkv/{name}.py", f"shardkv/skeleton/{name}.py") for name in _MODULES),
    usual_files=("shardkv/server.py", "server.py", "myshardkv/server.py"),
    module="sharded_service",
    package="shardkv",
    aliases=("raft",),
    released_digests=frozenset({"53f561bf7e2f82e5", "a61a6ce12f3ebf00", "c9ecbaa693aaa047", "5760904215e970d8"}),
)

CONTROLLER_LAB = Lab(
    name="lab 4A",
    number=4,
    home=HOME,
    tests=TESTS,
    parts=(Part("4A", "the shard controller", "test_4a.py", trials=10, saves_state=True, current_names=("5A",)),),
    pieces=(lab2.RAFT, CONTROLLER),
    pages=("shardkv.md",),
    package="shardctrler",
    harness="labrun.labs.shards.controller_harness.config",
    attached=(*lab3.LAB.attached, "labrun.labs.shards.controller_harness"),
    harness_modules=(*lab3.LAB.harness_modules, "shardctrler.api", "shardctrler.config"),
    tools="labrun.labs.shards.tools:ControllerTools",
    has_hunts=True,
    sign_of_tests=sign_of_saved_scenario("4A")
    + r"|TestHunt4A|\.check_groups\(|(?s:\A(?=.*\.makeClient\().*\.(Join|Leave|Move|Query)\()",
    yields_parts=True,
    sign_of_package="between the harness and a shard controller",
)

SHARDED_LAB = Lab(
    name="lab 4B",
    number=4,
    home=HOME,
    tests=TESTS,
    parts=(
        Part(
            "4B",
            "a sharded key/value service",
            "test_4b.py",
            trials=1,
            saves_state=True,
            current_names=("5B", "5C"),
            broad_tests=("TestJoinLeave", "TestMissChange", "TestUnreliable2"),
        ),
    ),
    pieces=(lab2.RAFT, CONTROLLER, SHARDED_SERVICE),
    pages=CONTROLLER_LAB.pages,
    optional_tests=("TestChallenge1Delete", "TestChallenge2Unaffected", "TestChallenge2Partial"),
    package="shardkv",
    harness="labrun.labs.shards.harness.config",
    attached=(*CONTROLLER_LAB.attached, "labrun.labs.shards.harness"),
    harness_modules=(*CONTROLLER_LAB.harness_modules, "shardkv.api", "shardkv.config", "shardkv.workload"),
    tools="labrun.labs.shards.tools:ShardTools",
    has_hunts=True,
    sign_of_tests=sign_of_saved_scenario("4B")
    + r"|TestHunt4B|shardkv\.workload|\.makeClient\(\)|\bcfg\.(StartGroup|ShutdownGroup|joinm?|leavem?)\(",
    yields_parts=True,
    sign_of_package="def use_controller(",
)

LABS = (CONTROLLER_LAB, SHARDED_LAB)
