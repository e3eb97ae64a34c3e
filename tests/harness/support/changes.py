"""Make a broken or unusual solution from a correct one."""

import re
import shutil
import subprocess
import textwrap
from collections.abc import Mapping
from pathlib import Path

from labrun import HOME
from support.paths import SOLUTIONS

MARK = "  # the mistake"
"""A comment for the line that a report must name."""

REFERENCE = (HOME / "raft/raft.py").read_text()
PLAIN = (SOLUTIONS / "broken/_plain.py").read_text() + "\n\ndef Make(*args):\n    return make(Raft, *args)\n"
INHERITED = """
import os, sys, threading, time
from dataclasses import dataclass, field
import raft.raft as base
from raft.raft import *

def Make(peers, me, persister, applyCh):
    rf = Raft(peers, me, persister, applyCh)
    rf.boot()
    return rf
"""
"""The reference Raft as an import, so that the solution's file has only the changed methods."""
PASSES_ON_A_HEARTBEAT = (
    PLAIN
    + """

def pass_on_once(rf, args, reply, handle=Raft.AppendEntries):
    handle(rf, args, reply)
    with rf.mu:
        has_passed_on, rf.hasPassedOn = getattr(rf, "hasPassedOn", False), True
    if not has_passed_on and (rf.me + 1) % len(rf.peers) != args.LeaderId:  # which would step down
        rf.peers[(rf.me + 1) % len(rf.peers)].Call("Raft.AppendEntries", args, type(reply)())


Raft.AppendEntries = pass_on_once
"""
)
"""Correct, but a follower passes its first heartbeat on to another. So the messages suggest two leaders of one term."""
TWO_LEADERS = (
    PLAIN
    + """

def lead_once(rf, args, reply, handle=Raft.AppendEntries):
    handle(rf, args, reply)
    with rf.mu:
        has_led, rf.hasLed = getattr(rf, "hasLed", False), True
        if not has_led and rf.me == (args.LeaderId + 1) % len(rf.peers):
            rf.state = "leader"
            rf.nextIndex, rf.matchIndex = [len(rf.log)] * len(rf.peers), [0] * len(rf.peers)
            rf.broadcast()


Raft.AppendEntries = lead_once
"""
)
"""Passes the lab's own checks. After its first heartbeat, one follower leads the same term, and deposes the leader."""


def changed(source: str, *edits: Mapping[str, str], methods: str = "", top: str = "") -> str:
    """Return a source in which each key of the `edits` is replaced by its value. A key must occur.

    `methods` override those of the class Raft in PLAIN or INHERITED, and `top` is code that they need.
    """
    for replacements in edits:
        for old, new in replacements.items():
            assert old in source, old
            source = source.replace(old, new)
    if methods:
        body = textwrap.indent(textwrap.dedent(methods), "    ")
        return changed(source, {"\ndef Make(": f"{top}\n\nclass Raft(Raft):\n{body}\n\ndef Make("})
    return source


def write_raft(folder: Path, source: str, name: str = "myraft.py") -> Path:
    (folder / name).write_text(source, "utf-8")
    return folder / name


def write_service(folder: Path, package: str, edits: Mapping[str, str]) -> Path:
    """Write the reference solution of a package with edits in any of its files, and return its server.py."""
    names = "server.py", "client.py", "common.py"
    joined = "\0".join((HOME / package / name).read_text() for name in names)
    for name, source in zip(names, changed(joined, edits).split("\0"), strict=True):
        (folder / name).write_text(source)
    return folder / "server.py"


def write_patched(diff: Path, folder: Path) -> Path:
    """Apply a diff in a folder, and return the path of the solution there for its lab's option.

    Each line `Base: PATH` above the diff names a file or a folder in SOLUTIONS, whose modules are copied first.
    """
    folder.mkdir(exist_ok=True)
    for name in re.findall(r"^Base: (.+)", diff.read_text("utf-8"), re.MULTILINE):
        base = SOLUTIONS / name
        for file in base.glob("[!_]*.py") if base.is_dir() else [base]:
            shutil.copy(file, folder)
    subprocess.run(["git", "apply", "-p1", diff], cwd=folder, check=True)
    return solution_in(folder)


def solution_in(folder: Path) -> Path:
    """Return a service's folder itself, or the only file of a Raft."""
    if (folder / "server.py").exists():
        return folder
    (file,) = folder.glob("*.py")
    return file


def edit(file: Path | str, old: str, new: str) -> None:
    """Change a file in its place."""
    Path(file).write_text(changed(Path(file).read_text(), {old: new}))


def marked_line(file: Path) -> int:
    """Return the number of the line with MARK, or 0."""
    return next((number for number, line in enumerate(file.read_text().splitlines(), 1) if MARK in line), 0)
