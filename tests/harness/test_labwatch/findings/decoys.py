"""Add code to a solution that looks suspicious and changes nothing."""

import ast
import copy
from pathlib import Path
from random import Random

PITFALLS = [
    "time.sleep(300)",
    "threading.Thread(target=print)",
    "threading.Thread(target=self.GetState()).start()",
    "threading.Timer(0.3, print).start()",
    "self.timer.cancel()",
    "for _peer in range(3):\n    threading.Thread(target=lambda: print(_peer)).start()",
    "labgob.NewDecoder(None).Decode(list)",
    "ApplyMsg(Command=1, CommandIndex=1)",
    "self.mu.acquire()\nif self.me:\n    return self.me\nself.mu.release()",
    "with self.mu:\n    time.sleep(1)",
    "return self.me",
]
"""Statements that some diagnosis blames if they run."""

RAFT_CODE = [
    "self.peers[0].Call('Raft.RequestVote', None, None)",
    "self.peers[0].Call('Raft.AppendEntries', None, None)",
    "self.currentTerm += 1",
    "self.commitIndex = self.lastApplied = 0",
    "self.nextIndex[0] -= 5",
    "self.applyCh.put(None)",
    "self.persister.ReadRaftState()",
]
"""Statements with a job in a Raft. They stand only in dead code: a diagnosis may rightly ask why others did not run."""

TEXTS = ["Raft.RequestVote", "AppendEntries", "time.sleep(300)", "self.mu.release()", "with self.mu:", "Decode(list)"]
FIELDS = ["term", "current_term", "voted_for", "state", "logs", "commit", "applied", "next_idx", "match", "vote_count"]


def write_with_decoys(text: str, file: Path, rng: Random, *, has_unused_function: bool) -> None:
    """Write a Raft with decoys of all kinds, and a module of the same base name that it imports.

    If the Raft's mistake is an unused function, nothing tells it from another unused one with the same job. Then the
    unused decoys contain only pitfalls.
    """
    tree = ast.parse(text)
    used = {node.attr for node in ast.walk(tree) if isinstance(node, ast.Attribute)}
    for cls in [node for node in tree.body if isinstance(node, ast.ClassDef)]:
        methods = [node for node in cls.body if isinstance(node, ast.FunctionDef)]
        if methods and "Raft" in ast.unparse(ast.Tuple([ast.Name(cls.name), *cls.bases])):
            if has_unused_function:
                cls.body.insert(0, _unused_method(PITFALLS, rng))
            else:
                cls.body[:0] = [*_old_versions(methods, rng), _unused_method(PITFALLS + RAFT_CODE, rng)]
            for method in methods:
                _add_to_method(method, rng, [field for field in FIELDS if field not in used])
    tree.body += ast.parse(f"_TRACING = False\nimport spare.{file.stem}").body
    lines = ast.unparse(tree).splitlines()
    file.write_text(
        "".join(f"{line}  # {rng.choice(TEXTS)}\n" if line.endswith(":") else f"{line}\n" for line in lines)
    )
    (file.parent / "spare").mkdir()
    classes = [node for node in ast.parse(text).body if isinstance(node, ast.ClassDef)]
    functions = [node for cls in classes for node in cls.body if isinstance(node, ast.FunctionDef)]
    spare = "".join(f"    def {function.name}(self):\n        return self.other\n" for function in functions)
    (file.parent / "spare" / file.name).write_text(f"class Spare:\n    pass\n{spare}")


def _old_versions(methods: list[ast.FunctionDef], rng: Random) -> list[ast.FunctionDef]:
    copies = copy.deepcopy(rng.sample(methods, min(3, len(methods))))
    for method in copies:
        method.name = f"old_{method.name.strip('_')}_"
    return copies


def _unused_method(statements: list[str], rng: Random) -> ast.stmt:
    method = ast.parse(f"def {rng.choice(['dump', 'Dump'])}(self): pass").body[0]
    method.body = [_branch("self.me", statement) for statement in statements]
    return method


def _add_to_method(method: ast.FunctionDef, rng: Random, fields: list[str]) -> None:
    decoys = [
        _branch(rng.choice(["_TRACING", "_TRACING and __debug__"]), rng.choice(PITFALLS + RAFT_CODE)),
        _branch("len(__name__) < 0", rng.choice(PITFALLS)),
        *ast.parse(f"_label = {rng.choice(TEXTS)!r}").body,
    ]
    for decoy in decoys:
        blocks = [node.body for node in ast.walk(method) if isinstance(node, ast.FunctionDef | ast.With | ast.While)]
        block = rng.choice(blocks)
        block.insert(rng.randrange(len(block)), decoy)
    if method.name == "__init__":
        method.body[:0] = ast.parse("\n".join(f"self.{field} = 0" for field in fields)).body


def _branch(condition: str, statements: str) -> ast.stmt:
    return ast.If(ast.parse(condition, mode="eval").body, ast.parse(statements).body, [])
