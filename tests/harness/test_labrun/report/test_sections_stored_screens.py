"""The last screens of failures in all labs are those in tests/harness/screens/, word for word."""

import pytest

from screens import STORED, Failure
from tools.bench_reports.switches import switches

pytestmark = pytest.mark.quick

FILES = {file.stem: file for file in sorted(STORED.glob("*.txt"))}

SLOWEST = """
    configuration-fetched-but-not-applied exception-after-a-wrong-step fact-calls-itself fact-change-outside-the-log
    fact-loop-takes-the-lock-twice fact-slow-service fact-snapshot-does-not-return hang-after-a-shutdown
    harmless-change-and-a-waiting-handler harmless-shared-dict harmless-undeclared-field
    helper-hides-the-missing-notify index-too-large install-turned-away log-not-trimmed no-heartbeats
    none-after-kill none-in-a-command poller-ends raft-Start-2 raft-accepts_leader-2 raft-consider raft-consider-3
    raft-is_majority raft-next_message raft-observe raft-observe-keeps-vote raft-send_entries raft-take_entries
    raft-take_entries-2 raft-take_entries-4 raft-tick raft-time_out remedy-any reply-taken-for-a-refusal
    sender-misses-the-leader sends-without-pause service-Append service-do service-do-2 service-do-3 service-execute
    service-execute-2 service-forgets-writes service-init service-init-2 service-run service-run-2
    shard-without-a-source shardctrler-applier shardctrler-applier-2 shardctrler-call shardctrler-fills-in-later
    shardctrler-move-in-place shardctrler-old-query shardctrler-rebalance shardctrler-submit shardctrler-wrong-move
    shardkv-applier shardkv-call shardkv-changeConfig shardkv-changeConfig-3 shardkv-executeClientOp
    shardkv-numbers-per-shard shardkv-submit slip-called-target slip-late-binding slip-unrelated
    slip-unstarted-thread slip-unused-local slip-without-effect snapshot-fails-its-guard
    snapshot-taken-for-a-command source-of-a-message source-of-a-missing-shard source-of-a-snapshot-term
    stall-between-two-sections stall-without-a-suspect unsaved-snapshot-without-a-restart vote-with-a-local-variable
    wrong-number-in-a-request wrong-number-in-a-transfer entries-overwritten-in-place exception-after-a-restart
    exception-after-kill leader-withholds-entries loop-waits-for-its-own-future loop-waits-in-a-full-queue
    snapshot-merged-into-the-old-state
""".split()  # noqa: SIM905
"""These screens each take about a second of CPU time or more, so they run only before a release."""

SWITCH_OFF = """
import pkgutil

def pytest_configure():
    pkgutil.resolve_name({function!r}).__code__ = (lambda *args, **kwargs: {nothing}).__code__
"""


def heuristics():
    """Yield each function whose docstring names a screen, with the result that stands for finding nothing."""
    for switch in switches():
        if switch.screen:
            yield pytest.param(*switch, id=switch.name.partition(":")[2])


def screens():
    first, *others = FILES
    yield first
    for name in others:
        yield pytest.param(name, marks=pytest.mark.release if name in SLOWEST else pytest.mark.ci)


@pytest.mark.parametrize("name", list(screens()))
def test_last_screen_is_the_stored_one(name):
    stored = Failure.read(FILES[name])
    assert stored.screen
    assert stored.run().screen == stored.screen, (
        "if the change is intended, run `python -m tests.harness.tools.screens`"
    )


def test_each_named_screen_is_stored():
    named = {case.values[2] for case in heuristics()}
    assert named
    assert named | set(SLOWEST) <= set(FILES)


@pytest.mark.slow
@pytest.mark.parametrize(("function", "nothing", "name"), list(heuristics()))
def test_screen_changes_without_its_heuristic(function, nothing, name):
    stored = Failure.read(FILES[name])
    screen = stored.run(plugin=SWITCH_OFF.format(function=function, nothing=nothing)).screen
    assert screen
    assert screen != stored.screen, "name a screen that needs this function, or delete the function"
