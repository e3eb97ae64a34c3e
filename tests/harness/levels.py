"""Choose the level of each case of the project's tests. docs/contributing.md says when each level runs.

Each case gets exactly one of three markers, so `pytest tests/harness -m LEVEL` selects a level:

    quick      the unit tests in QUICK_FILES, and the whole runs in QUICK_RUNS
    ci         all other cases, except most cases of a function with the marker `slow`
    release    the remaining cases of slow functions, the tests that have this marker, and those in ONLY_IN_RELEASE

An entry of the tables is a folder, a file, a function or a case, written as a node id of pytest, relative to tests/harness.
"""

from __future__ import annotations

import re
from collections.abc import Iterable
from pathlib import Path

import pytest

from support.released import RELEASES

HARNESS = Path(__file__).parent

QUICK_FILES = (
    # the lab itself, and its checks
    "test_labgob",
    "test_labrpc",
    "test_raft",
    "test_kvraft",
    "test_shardctrler",
    "test_shardkv",
    "test_lab",
    # virtual time and races
    "test_labsim/modules/test_importer.py",
    "test_labsim/modules/test_stdlib_shims.py",  # it needs CPython's own tests, which the system's Python may lack
    "test_labsim/modules/test_threading_patches.py",
    "test_labsim/race",
    "test_labsim/scheduler",
    "test_labsim/test_world.py",
    # the journal, and what it shows
    "test_labwatch/detectors/test_slips.py",
    "test_labwatch/findings/test_finding_diagnoses.py",
    "test_labwatch/findings/test_findings.py",
    "test_labwatch/source",
    "test_labwatch/state",
    "test_labwatch/test_groups.py",
    "test_labwatch/test_journal.py",
    "test_labwatch/views",
    # the plugin
    "test_labrun/catalog",
    "test_labrun/session/terminal/test_terminal.py",
    "test_labrun/report",
    "test_labrun/solution",
    "test_labrun/check/test_result_store.py",
    "test_labrun/run/test_trial_id.py",
    # the verdict of a trial
    "test_labrun/guards",
    "test_labrun/run/isolated",
    "test_labrun/session/items/test_refused_by_graders.py",
    "test_labrun/labs/raft/test_model_learning.py",
    "test_labrun/labs/raft/test_model_recognition.py",
    "test_labrun/labs/raft/rules",
    "test_labrun/labs/shards/test_ownership.py",
    "test_labrun/run/test_busy_machine.py",
    "test_labrun/run/test_floods.py",
    "test_labrun/run/test_virtual_time_races.py",
    "test_labrun/run/watchers",
    # scores
    "test_labrun/check/test_estimate.py",
    "test_labrun/check/test_course_python.py",
    "test_labrun/check/test_queue.py",
    "test_labrun/report/test_scoring.py",
    "test_labrun/report/test_tally.py",
    "test_labgrade/base/test_policy.py",
    "test_labgrade/base/test_policy_lateness.py",
    "test_labgrade/base/test_policy_python.py",
    "test_labgrade/commands/test_autograder_time.py",
    "test_labgrade/commands/test_grade.py",
    "test_labgrade/commands/test_grade_again.py",
    "test_labgrade/commands/test_grade_cheating.py",
    "test_labgrade/commands/test_grade_corrections.py",
    "test_labgrade/platforms",
    "test_labgrade/results",
    "test_labgrade/store",
    "test_labgrade/students",
    "test_labgrade/submissions",
    "test_labgrade/test_autograder.py",
    "test_labgrade/test_autograder_scores.py",
)
"""The tests in these files are quick, unless they are marked `slow` or start pytest with the fixture `lab`."""

QUICK_RUNS = (
    # the main paths of a student
    "test_lab/test_correct_solutions.py",
    "test_kvraft/test_kvraft.py::test_reference_service_passes",
    "test_labrun/session/command_line/test_options.py::test_single_trial_prints_the_labs_lines",
    "test_labrun/report/test_sections_stored_screens.py",
    "test_labrun/run/test_virtual_time_races.py::test_race_report_shows_accesses_locks_and_advice",
    "test_labrun/run/watchers/test_rule_check.py::test_paper_option_fails_on_two_votes_in_one_term",
    "test_labrun/hunt/test_hunt.py::test_hunt_finds_hidden_bug_and_writes_a_failing_test",
    "test_labrun/check/test_session.py::test_part_that_is_not_written_ends_with_its_first_test",
    # those of a grader and an instructor
    "test_labgrade/platforms/test_platforms.py::test_moodle_class_is_graded_and_exported",
    "test_labgrade/handout/test_handout.py::test_skeleton_in_the_handout_fails_part_2a",
    # the README's environment is the only one with the newest pytest
    "test_labrun/installation/test_pytest_internals.py",
    # verdicts that only a whole run of pytest shows
    "test_labrun/guards/test_integrity.py",
    "test_labrun/session/items/test_outcomes.py",
    "test_labrun/run/test_busy_machine.py::test_trial_runs_again_after_a_busy_moment",
    "test_labrun/run/test_busy_machine.py::test_failure_stands_if_virtual_time_shows_it_too",
)
"""These tests are quick although they start pytest or the grader. Of a slow function, only the first case is."""

STORED_SCREENS = "test_labrun/report/test_sections_stored_screens.py::test_last_screen_is_the_stored_one"

GALLERY = "test_labgrade/commands/test_gallery.py::test_broken_solution_is_caught_and_explained_as_its_docstring_says"

SLOWEST_SCREENS = (
    "configuration-fetched-but-not-applied",
    "exception-after-a-wrong-step",
    "fact-calls-itself",
    "fact-change-outside-the-log",
    "fact-loop-takes-the-lock-twice",
    "fact-slow-service",
    "fact-snapshot-does-not-return",
    "hang-after-a-shutdown",
    "harmless-change-and-a-waiting-handler",
    "harmless-shared-dict",
    "harmless-undeclared-field",
    "helper-hides-the-missing-notify",
    "index-too-large",
    "install-turned-away",
    "log-not-trimmed",
    "no-heartbeats",
    "none-after-kill",
    "none-in-a-command",
    "poller-ends",
    "raft-Start-2",
    "raft-accepts_leader-2",
    "raft-consider",
    "raft-consider-3",
    "raft-is_majority",
    "raft-next_message",
    "raft-observe",
    "raft-observe-keeps-vote",
    "raft-send_entries",
    "raft-take_entries",
    "raft-take_entries-2",
    "raft-take_entries-4",
    "raft-tick",
    "raft-time_out",
    "remedy-any",
    "reply-taken-for-a-refusal",
    "sender-misses-the-leader",
    "sends-without-pause",
    "service-Append",
    "service-do",
    "service-do-2",
    "service-do-3",
    "service-execute",
    "service-execute-2",
    "service-forgets-writes",
    "service-init",
    "service-init-2",
    "service-run",
    "service-run-2",
    "shard-without-a-source",
    "shardctrler-applier",
    "shardctrler-applier-2",
    "shardctrler-call",
    "shardctrler-fills-in-later",
    "shardctrler-move-in-place",
    "shardctrler-old-query",
    "shardctrler-rebalance",
    "shardctrler-submit",
    "shardctrler-wrong-move",
    "shardkv-applier",
    "shardkv-call",
    "shardkv-changeConfig",
    "shardkv-changeConfig-3",
    "shardkv-executeClientOp",
    "shardkv-numbers-per-shard",
    "shardkv-submit",
    "slip-called-target",
    "slip-late-binding",
    "slip-unrelated",
    "slip-unstarted-thread",
    "slip-unused-local",
    "slip-without-effect",
    "snapshot-fails-its-guard",
    "snapshot-taken-for-a-command",
    "source-of-a-message",
    "source-of-a-missing-shard",
    "source-of-a-snapshot-term",
    "stall-between-two-sections",
    "stall-without-a-suspect",
    "unsaved-snapshot-without-a-restart",
    "vote-with-a-local-variable",
    "wrong-number-in-a-request",
    "wrong-number-in-a-transfer",
)
"""These screens each take about a second of CPU time or more. The level `ci` has all others."""

EVERY_CASE_IN_CI = (
    STORED_SCREENS,
    "test_project/test_docs.py",
    # each case is another way to cheat or to disturb the grader
    "test_labrun/guards/test_integrity.py",
    "test_labrun/run/isolated/test_isolated_virtual.py::test_misbehaving_server_fails_its_trial_and_is_named",
    "test_labgrade/sandbox",
    # stored data
    f"test_project/test_released_folders.py::test_handout_is_updated[{RELEASES[-1]}]",  # the oldest is its first case
)
"""Slow cases that must pass before any change lands, unless ONLY_IN_RELEASE lists them."""

ONLY_IN_RELEASE = (
    "test_tools",
    "test_lab/test_documented_calls.py::test_calls_work[4B-]",  # on real threads
    "test_lab/test_correct_solutions.py::test_correct_raft_passes_without_any_complaint[without_kill-TestUnreliableChurn2C]",
    f"{GALLERY}[answers_whatever_is_at_the_index]",
    *(f"{STORED_SCREENS}[{name}]" for name in SLOWEST_SCREENS),
)
"""The tests of the contributors' tools, and single slow cases. A whole function gets the marker `release` instead."""

STRIDE = 13
"""The level `ci` has the first case of a slow function, and each 13th after it.

The number is prime, so that the sample has different values of each parameter if a function combines several.
"""


def level_of(case: pytest.Function, position: int) -> str:
    """Return the level of a case. `position` is its place among all cases of its function, from 0."""
    name = f"{case.path.relative_to(HARNESS).as_posix()}::{case.nodeid.partition('::')[2]}"
    is_slow = case.get_closest_marker("slow") is not None
    starts_pytest = "pytester" in case.fixturenames
    if case.get_closest_marker("release") or is_listed(name, ONLY_IN_RELEASE):
        return "release"
    if is_listed(name, QUICK_RUNS) and (not is_slow or position == 0):
        return "quick"
    if is_listed(name, QUICK_FILES) and not is_slow and not starts_pytest:
        return "quick"
    if not is_slow or position % STRIDE == 0 or is_listed(name, EVERY_CASE_IN_CI):
        return "ci"
    return "release"


def may_have_quick_cases(file: Path) -> bool:
    files_of_runs = [entry.partition("::")[0] for entry in QUICK_RUNS]
    return is_listed(file.relative_to(HARNESS).as_posix(), [*QUICK_FILES, *files_of_runs])


def is_listed(name: str, entries: Iterable[str]) -> bool:
    """Return whether `name` is one of the entries, or lies in one."""
    beginnings = {name[: separator.start()] for separator in re.finditer(r"/|::|\[|$", name)}
    return not beginnings.isdisjoint(entries)
