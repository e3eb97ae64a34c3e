"""List the public names and signatures of a release, so that the current code can be compared with them.

    python -m tests.harness.tools.public_names COMMIT

The command writes the differences from the previous release to tests/harness/test_project/released/names/COMMIT.txt.
The file has one entry per changed module. A name with a leading dot is a member of the preceding class:

    raft.persister: Persister +.Copy(observer=None) -.RaftStateSize

`+` adds a name or replaces its signature, and `-` removes it. A module or class without a sign is unchanged.

A name is public if it does not begin with `_`, and its module defines it or lists it in `__all__`. pytest hooks are
omitted. Signatures omit annotations, and show `...` for any default other than a number, a bool, None or a one-word
string. Classes list only the members that this project defines. This makes the list identical on all Python versions.
"""

from __future__ import annotations

import argparse
import ast
import contextlib
import functools
import importlib
import inspect
import math
import os
import re
import subprocess
import sys
import tempfile
import textwrap
from collections.abc import Iterable, Iterator
from inspect import Parameter, Signature
from pathlib import Path
from types import ModuleType
from typing import NamedTuple

RELEASES = [
    "97a521f",
    "79d03a1",
    "b7ef8d7",
    "e33de1a",
    "3e1d70c",
    "4856d3b",
    "f1393c3",
    "25cf341",
    "c632e59",
    "51d5a3f0",
    "296c3b12",
    "0e554b85",
    "d24cef73",
    "adf01596",
    "15d286b2",
]
LISTS = Path(__file__).parents[1] / "test_project" / "released" / "names"
PACKAGES = ("labgob", "labrpc", "raft", "kvraft", "shardctrler", "shardkv", "labsim", "labwatch", "labrun", "labgrade")

WHOLE_MODULES = """
    labgob labrpc labrpc.harness raft.api raft.config raft.persister raft.raft raft.skeleton kvraft.api kvraft.client
    kvraft.common kvraft.config kvraft.server kvraft.skeleton.client kvraft.skeleton.common kvraft.skeleton.server
    kvraft.workload shardctrler.api shardctrler.client shardctrler.common shardctrler.config shardctrler.server
    shardctrler.skeleton.client shardctrler.skeleton.common shardctrler.skeleton.server shardkv.api shardkv.client
    shardkv.common shardkv.config shardkv.server shardkv.skeleton.client shardkv.skeleton.common shardkv.skeleton.server
    shardkv.workload labsim labwatch labwatch.journal labrun.plugin labrun.record labrun.report labrun.scoring
    labrun.trials_table labgrade.autograder
""".split()  # noqa: SIM905
SINGLE_NAMES = {
    "labsim.race": "Detector Race",
    "labrun": "HOME LAB TESTS",
    "labgrade.cluster": "Cluster run_block",
    "labgrade.handout": "handout",
    "labgrade.sandbox": "choose Limits Sandbox",
}
PUBLIC_MODULES = [*WHOLE_MODULES, *SINGLE_NAMES]
"""As in docs/architecture.md."""

ALIASED_NAMES = {
    "labsim.scheduler": "Wakeups",
    "labwatch.columns": "columns painted",
    "labwatch.newer_terms": "NewerTerms",
    "labwatch.paper": "Broken Monitor judge",
    "labrun.settings": "repeat_command",
    "labgrade": "HOME report solution",
}
"""The names in other modules that keep working."""

WITH_ALL_PATHS = "e33de1a"
"""The last release that did not say which modules are internal. Its list has the paths of all its modules."""


class Name(NamedTuple):
    """A module, a name in it, or a member of one of its classes."""

    module: str
    name: str = ""  # such as "Persister.Copy"
    parameters: str = ""  # in parentheses; "" for anything but a function or a class

    @property
    def path(self) -> str:
        return f"{self.module}.{self.name}".rstrip(".")


# --- the names of the code that this process imports ---


def _is_ours(thing: object) -> bool:
    return str(getattr(thing, "__module__", "")).partition(".")[0] in PACKAGES


def _public_names(module: ModuleType) -> list[str]:
    nodes = ast.walk(ast.parse(Path(module.__file__).read_bytes()))
    imported = {(node.asname or node.name).partition(".")[0] for node in nodes if isinstance(node, ast.alias)}
    defined = {name for name, value in vars(module).items() if not inspect.ismodule(value)} - imported
    names = defined.union(getattr(module, "__all__", ()))
    return sorted(name for name in names if not name.startswith(("_", "pytest_")))


@functools.cache
def _members(cls: type) -> list[str]:
    """Return the methods, fields and attributes of instances that this project's code gives a class."""
    members = set()
    for base in filter(_is_ours, cls.__mro__):
        members.update(vars(base), inspect.get_annotations(base))
        for method in filter(inspect.isfunction, vars(base).values()):
            with contextlib.suppress(OSError):  # a dataclass has generated it
                members.update(_assigned_attributes(inspect.getsource(method)))
    return sorted(name for name in members if not name.startswith("_"))


def _assigned_attributes(method: str) -> Iterator[str]:
    for node in ast.walk(ast.parse(textwrap.dedent(method))):
        match node:
            case ast.Attribute(value=ast.Name(id="self"), attr=name, ctx=ast.Store()):
                yield name


def _signature(thing: object, *, is_member: bool) -> Signature | None:
    """Return the signature of one of this project's functions or classes, without a member's `self`."""
    if not (_is_ours(thing) and callable(thing)) or not (inspect.isroutine(thing) or inspect.isclass(thing)):
        return None
    if inspect.isclass(thing) and not any(map(_is_ours, (thing.__init__, thing.__new__))):
        fields = getattr(thing, "_fields", None) or getattr(thing, "__struct_fields__", None)
        if not fields:  # it has Python's constructor
            return None
    parameters = [p for p in inspect.signature(thing).parameters.values() if not (is_member and p.name == "self")]
    return Signature([p.replace(annotation=p.empty, default=_plain(p.default)) for p in parameters])


def _plain(default: object) -> object:
    is_word = type(default) is str and re.fullmatch(r"\w*", default)
    return default if is_word or type(default) in (type(None), bool, int, float) or default is Parameter.empty else ...


def _in_words(module: ModuleType, name: str) -> Iterator[str]:
    def word(prefix: str, thing: object) -> str:
        signature = _signature(thing, is_member=prefix.startswith("."))
        return prefix + str(signature or "").replace("Ellipsis", "...").replace(" ", "")

    thing = getattr(module, name)
    yield word(name, thing)
    if inspect.isclass(thing):
        yield from (word(f".{member}", getattr(thing, member, None)) for member in _members(thing))


def list_names(tree: Path, *, all_paths: bool) -> Iterator[str]:
    """Yield the entries for a copy of the project, which must be the one that this process imports."""
    files = [file.relative_to(tree).with_suffix("") for package in PACKAGES for file in (tree / package).rglob("*.py")]
    for path in sorted(".".join(file.parts).removesuffix(".__init__") for file in files):
        words = []
        if path in PUBLIC_MODULES or path in ALIASED_NAMES:
            module = importlib.import_module(path)
            chosen = (SINGLE_NAMES | ALIASED_NAMES).get(path, "").split()
            names = [name for name in chosen if hasattr(module, name)] if chosen else _public_names(module)
            words = [word for name in names for word in _in_words(module, name)]
        if words or all_paths:
            yield " ".join([f"{path}:", *words])


# --- stored lists ---


def names_in_commit(commit: str) -> set[Name]:
    """Return the public names of a commit. Another process imports the commit's code."""
    with tempfile.TemporaryDirectory() as tree:
        archive = subprocess.run(["git", "archive", commit], stdout=subprocess.PIPE, check=True).stdout
        subprocess.run(["tar", "-x"], input=archive, cwd=tree, check=True)
        call = f"list_names(Path.cwd(), all_paths={commit == WITH_ALL_PATHS})"
        program = f"from public_names import Path, list_names; print(*{call}, sep='\\n')"
        environment = os.environ | {"PYTHONPATH": str(Path(__file__).parent)}
        entries = subprocess.check_output([sys.executable, "-c", program], cwd=tree, env=environment, text=True)
    return apply_differences(set(), " ".join(f"+{word}" for word in entries.split()))


def stored_names(releases: Iterable[str]) -> set[Name]:
    """Return the public names of the last of `releases`, which must begin with the first release."""
    names: set[Name] = set()
    for release in releases:
        names = apply_differences(names, (LISTS / f"{release}.txt").read_text())
    return names


def apply_differences(old: set[Name], differences: str) -> set[Name]:
    """Return the names after the changes in `differences`, which is the text of a stored file."""
    parameters = {(name.module, name.name): name.parameters for name in old}
    module = owner = ""
    for word in differences.split():
        name, parenthesis, rest = word.lstrip("+-").partition("(")
        if name.endswith(":"):
            module = name.removesuffix(":")
            name = ""
        elif name.startswith("."):
            name = owner + name
        else:
            owner = name
        if word.startswith("+"):
            parameters[module, name] = parenthesis + rest
        elif word.startswith("-"):
            del parameters[module, name]
    return {Name(module, name, text) for (module, name), text in parameters.items()}


def format_differences(old: set[Name], new: set[Name]) -> str:
    """Return the text with which `apply_differences` turns `old` into `new`."""
    changes = {(name.module, name.name): ("-", "") for name in old - new}
    changes |= {(name.module, name.name): ("+", name.parameters) for name in new - old}
    for module, name in list(changes):  # a changed name follows its module and its class
        changes.setdefault((module, ""), ("", ""))
        changes.setdefault((module, name.partition(".")[0]), ("", ""))

    entries: list[str] = []
    for (module, name), (sign, parameters) in sorted(changes.items()):
        _, dot, last_part = name.rpartition(".")
        if name:
            entries[-1] += f" {sign}{dot}{last_part}{parameters}"
        else:
            entries.append(f"{sign}{module}:")

    with_names = [entry for entry in entries if not entry.endswith(":")]
    only_paths = " ".join(entry for entry in entries if entry.endswith(":"))
    wrapper = textwrap.TextWrapper(120, subsequent_indent="    ", break_long_words=False, break_on_hyphens=False)
    return "".join(f"{line}\n" for entry in (*with_names, only_paths) for line in wrapper.wrap(entry))


def what_broke(old: Name) -> str:
    """Say why a program that uses a released name fails today; "" if it works."""
    top, _, member = old.name.partition(".")
    try:
        module = importlib.import_module(old.module)
        thing = getattr(module, top) if top else module
    except (ImportError, AttributeError):
        return "is missing"
    if member:
        if not hasattr(thing, member) and member not in _members(thing):
            return "is missing"
        thing = getattr(thing, member, None)
    new = _signature(thing, is_member=bool(member))
    if old.parameters and new and not accepts_all_calls(new, parse_signature(old.parameters)):
        return f"took {old.parameters}, and takes {new}"
    return ""


def parse_signature(parameters: str) -> Signature:
    return inspect.signature(eval(f"lambda {parameters[1:-1]}: None", {"inf": math.inf}))


def accepts_all_calls(new: Signature, old: Signature) -> bool:
    """Whether each call of `old` gives the same values to the same parameters of `new`."""
    named = [p for p in old.parameters.values() if p.kind not in (p.VAR_POSITIONAL, p.VAR_KEYWORD)]
    by_position = [p.name for p in named if p.kind != p.KEYWORD_ONLY]
    new_by_position = [p.name for p in new.parameters.values() if p.kind <= p.POSITIONAL_OR_KEYWORD]
    if new_by_position[: len(by_position)] != by_position:
        return False
    variadic = {p.kind for p in old.parameters.values() if p not in named}
    if variadic - {p.kind for p in new.parameters.values()}:
        return False
    for p in named:
        default = new.parameters.get(p.name, p).default
        if p.default not in (p.empty, ...) and default != p.default:
            return False
    for given in (named, [p for p in named if p.default is p.empty]):  # the longest call, and the shortest
        try:
            new.bind(
                *(p for p in given if p.kind == p.POSITIONAL_ONLY),
                **{p.name: p for p in given if p.kind != p.POSITIONAL_ONLY},
            )
        except TypeError:
            return False
    return True


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument(
        "commit", metavar="COMMIT", choices=RELEASES, help="the release's commit, as listed in RELEASES"
    )
    commit = parser.parse_args().commit
    previous = stored_names(RELEASES[: RELEASES.index(commit)])
    (LISTS / f"{commit}.txt").write_text(format_differences(previous, names_in_commit(commit)))


if __name__ == "__main__":
    main()
