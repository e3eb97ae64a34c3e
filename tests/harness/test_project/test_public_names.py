"""Compare today's public names and signatures with the stored list of each release (tools/public_names.py).

If a name is missing or has another signature, restore it or add an alias. Never edit a list.
"""

from __future__ import annotations

import re
import subprocess
import sys
from pathlib import Path

import pytest

from conftest import REPOSITORY
from kvraft._harness import released_names
from labrun.lab_files import STUDENT_PACKAGES
from tools.public_names import (
    LISTS,
    PUBLIC_MODULES,
    RELEASES,
    Name,
    accepts_all_calls,
    apply_differences,
    format_differences,
    parse_signature,
    stored_names,
    what_broke,
)

LOST_AFTER = {
    "97a521f": """
        labrpc.Server.dispatch labrpc.Service.dispatch labsim.race.Race raft.raft.Role raft.raft.encoded
    """,
    "79d03a1": """
        labgob.plain_but labgrade.autograder.LEAST labgrade.autograder.VIRTUAL labgrade.cluster.Cluster.check
        labgrade.cluster.Cluster.collect labgrade.cluster.Cluster.submit labgrade.cluster.Cluster.window
        labgrade.sandbox.Limits labgrade.sandbox.Sandbox.described labgrade.sandbox.Sandbox.of
        labgrade.sandbox.Sandbox.seccomp labrpc.Network.left labrpc.Network.way labrun.plugin.EXIT_STATUS
        labrun.plugin.RUN labrun.report.Report labrun.report.Report.begin labrun.report.marks labrun.report.write_journal
        labsim.Deadlock.own_locks labsim.Endless.own_locks labsim.SimulationError.own_locks labsim.Spin.own_locks
        labsim.Stuck.own_locks labsim.Unsupported.own_locks labsim.race.Detector labsim.race.Detector.close
        labsim.race.Detector.code labsim.race.Detector.helpers labsim.race.Detector.read_deep labsim.race.Detector.told
        labsim.race.Race.plainness labwatch.Monitor.state labwatch.journal.AT_RECEIVER labwatch.journal.NO_MORE
        labwatch.journal.Refused labwatch.journal.SAID labwatch.journal.TOOK labwatch.journal.Unread
        labwatch.paper.Monitor.state raft.config.Trial.own_locks raft.raft.Raft.go raft.raft.Raft.savedLog
        raft.raft.Raft.stillLeading raft.raft.SavedLog
    """,
    "b7ef8d7": """
        kvraft.workload.use_random_keys labrpc.ClientEnd.transmit labrpc.Network.forget labrpc.Network.run
        labrpc.Network.transmit
    """,
}
"""The names that the next release removed or changed, before the manual said which modules are public.

Each belongs to a mechanism that no longer exists, or has another signature in the later releases. Add none.
"""


def names_of(release: str) -> list[Name]:
    return sorted(stored_names(RELEASES[: RELEASES.index(release) + 1]))


@pytest.mark.parametrize("release", RELEASES)
def test_public_names_and_signatures_of_a_release_still_work(release: str) -> None:
    broken = {name.path: why for name in names_of(release) if (why := what_broke(name))}
    lost = {path for later in RELEASES[RELEASES.index(release) :] for path in LOST_AFTER.get(later, "").split()}
    lost_classes = {path for path in lost if broken.get(path) == "is missing"}
    assert not [f"{x} {why}" for x, why in broken.items() if x not in lost and x.rpartition(".")[0] not in lost_classes]
    assert broken.keys() >= set(LOST_AFTER.get(release, "").split())


def test_each_list_belongs_to_a_release() -> None:
    assert {file.stem for file in LISTS.iterdir()} == set(RELEASES)


@pytest.mark.parametrize(
    ("entry", "reason"),
    [
        ("+raft.gone:", "is missing"),
        ("raft.config: +GONE", "is missing"),
        ("raft.config: Config +.gone", "is missing"),
        ("raft.config: Config +.one(cmd,servers,retry)", "took (cmd,servers,retry), and takes (cmd, expectedServers, retry)"),
        ("raft.config: Config +.net", ""),  # only instances have it
    ],
)  # fmt: skip
def test_broken_name_is_noticed(entry: str, reason: str) -> None:
    (name,) = apply_differences(set(), entry)
    assert what_broke(name) == reason


def test_only_the_differences_between_releases_are_stored() -> None:
    old = apply_differences(set(), "+a: +C(x) +.changed(x) +.gone() +.kept +b: +KEPT +gone:")
    new = apply_differences(set(), "+a: +C(x) +.changed(x,y=-1) +.kept +b: +KEPT +c: +f()")
    differences = format_differences(old, new)
    assert differences == "a: C +.changed(x,y=-1) -.gone\n+c: +f()\n-gone:\n"
    assert apply_differences(old, differences) == new


@pytest.mark.parametrize(
    ("old", "new", "is_kept"),
    [
        ("(a)", "(a=1,b=2,*,c=3)", True),
        ("(*,a,b)", "(b,a)", True),
        ("(a,*,b=1)", "(a,**options)", True),
        ("(a=...)", "(a=None)", True),
        ("(a)", "(a,b)", False),
        ("(a)", "(b)", False),
        ("(a)", "(a,/)", False),
        ("(a)", "(*,a)", False),
        ("(a,b=1)", "(a,c=2,b=1)", False),
        ("(a=1)", "(a=2)", False),
        ("(a=...)", "(a)", False),
        ("(*,a=1)", "()", False),
        ("(a,*more)", "(a)", False),
    ],
)
def test_signature_is_kept_if_all_old_calls_work(old: str, new: str, is_kept: bool) -> None:
    assert accepts_all_calls(parse_signature(new), parse_signature(old)) == is_kept


def test_manual_names_the_same_public_modules() -> None:
    table = (REPOSITORY / "docs/architecture.md").read_text().partition("| package | public modules |")[2]
    named = set(re.findall(r"`([\w.]+)`", table.partition("\n\n")[0]))
    for module in PUBLIC_MODULES:
        package, _, rest = module.partition(".")
        assert (package in STUDENT_PACKAGES and package in named) or module in named or rest in named, module


def test_mypy_finds_the_public_names(tmp_path: Path) -> None:
    """The releases whose names all work. Running the program would not show that a type checker can read it."""
    names = {name for release in RELEASES[4:] for name in names_of(release) if name.module in PUBLIC_MODULES}
    imports = {(name.module, name.name) for name in names if name.name and "." not in name.name}
    imports -= {("kvraft.config", alias) for alias in vars(released_names)}  # no release has exported them to mypy
    lines = [f"from {module} import {name} as name{n}" for n, (module, name) in enumerate(sorted(imports))]
    (tmp_path / "program.py").write_text("\n".join(lines))
    command = [sys.executable, "-m", "mypy", "--follow-imports=silent", tmp_path / "program.py"]
    done = subprocess.run(command, cwd=REPOSITORY, capture_output=True, text=True)
    assert done.returncode == 0, done.stdout
