"""Tests of labrun.moved_modules: the modules of the last release import under their old paths."""

from __future__ import annotations

import importlib
import shutil
import subprocess
import sys

import pytest

from conftest import QUICK_TEST, REPOSITORY, Lab
from labrun.moved_modules import MOVED_MODULES

RELEASED = """
kvraft kvraft.api kvraft.clerk_calls kvraft.client kvraft.common kvraft.config kvraft.contradictions kvraft.history
kvraft.linearizability kvraft.observed_raft kvraft.operation kvraft.server kvraft.skeleton kvraft.skeleton.client
kvraft.skeleton.common kvraft.skeleton.server kvraft.workload labgob labgob.annotations labgob.errors labgrade
labgrade.__main__ labgrade.archives labgrade.autograder labgrade.batch labgrade.block_runner labgrade.bubblewrap
labgrade.busy_machine_retries labgrade.class_folder labgrade.class_grading labgrade.cluster labgrade.confine
labgrade.export_names labgrade.feedback_files labgrade.find_raft labgrade.gallery labgrade.give_up labgrade.grade_texts
labgrade.gradebooks labgrade.graded labgrade.graded_tests labgrade.grades labgrade.grades_folder
labgrade.gradescope_results labgrade.handout labgrade.handout_pages labgrade.installed_packages labgrade.kept_roster
labgrade.last_attempt labgrade.lateness labgrade.outdated_results labgrade.pages labgrade.pages.anonymous labgrade.paths
labgrade.plugin labgrade.policy labgrade.process labgrade.progress labgrade.protocol labgrade.publish labgrade.repeat
labgrade.resubmissions labgrade.returning labgrade.roster labgrade.roster_columns labgrade.roster_dates
labgrade.safe_copy labgrade.sandbox labgrade.sandbox_files labgrade.sandboxed_process labgrade.sandboxed_servers
labgrade.score_column labgrade.scratch labgrade.similar_submissions labgrade.student_lookup labgrade.students
labgrade.submission_copy labgrade.submissions labgrade.trial_counts labgrade.which_half labgrade.worker_plugin
labgrade.workflow labgrade.workflow.grade labrpc labrun labrun.busy_loops labrun.current_course_names labrun.evidence
labrun.hang_watchdog labrun.hunt labrun.hunt.execute labrun.hunt.generate labrun.hunt.patterns labrun.hunt.pytest_items
labrun.hunt.scenario labrun.hunt.search labrun.hunt.situations labrun.integrity labrun.interrupted_trials
labrun.isolated labrun.isolated.attributes labrun.isolated.clock labrun.isolated.election_check
labrun.isolated.fork_server labrun.isolated.judge labrun.isolated.launcher labrun.isolated.library_folders
labrun.isolated.local_classes labrun.isolated.message_schema labrun.isolated.processor labrun.isolated.quota
labrun.isolated.real_clock labrun.isolated.reports labrun.isolated.run labrun.isolated.server_process
labrun.isolated.server_proxy labrun.isolated.service_judge labrun.isolated.service_process labrun.isolated.shared_clock
labrun.isolated.shared_state labrun.isolated.solution_server labrun.isolated.turns labrun.isolated.virtual_server
labrun.isolated.wire_protocol labrun.isolated.workers labrun.item_runner labrun.lab_tests labrun.locked_calls
labrun.options labrun.output_capture labrun.package_names labrun.plugin labrun.pytest_internals labrun.raft_in_folder
labrun.real_time labrun.record labrun.refused_by_graders labrun.refused_calls labrun.released_names
labrun.repeat_command labrun.report labrun.rule_check labrun.sanitize labrun.scoring labrun.seeds labrun.service
labrun.settings labrun.simulated_world labrun.solution labrun.solution_imports labrun.solution_logging
labrun.standstills labrun.terminal labrun.trial_report labrun.trial_run labrun.trials_table labrun.version
labrun.virtual_time labrun.which_half labsim labsim.access_history labsim.access_hooks labsim.attributes labsim.ctrl_c
labsim.dataclass_cache labsim.errors labsim.function_scopes labsim.greenlet_pool labsim.hang_detector labsim.importer
labsim.instrument labsim.primitives labsim.python_versions labsim.race_detector labsim.race_report labsim.released_names
labsim.scheduler labsim.shared_modules labsim.shared_variables labsim.simulated_thread labsim.spin_watchdog
labsim.stdlib_shims labsim.thread_dump labsim.thread_exit labsim.time_shims labsim.trace labsim.unsupported
labsim.vector_clocks labsim.world labwatch labwatch.call_graph labwatch.causes labwatch.causes.applying
labwatch.causes.common labwatch.causes.elections labwatch.causes.interface labwatch.causes.lab2 labwatch.causes.lab3
labwatch.causes.leaders labwatch.causes.persistence labwatch.causes.pitfalls labwatch.causes.pointers
labwatch.causes.replication labwatch.causes.request_numbers labwatch.causes.rules labwatch.causes.service_progress
labwatch.causes.service_results labwatch.causes.threads labwatch.code_patterns labwatch.code_places labwatch.journal
labwatch.message_fields labwatch.message_text labwatch.picture labwatch.picture.data labwatch.raft_rules
labwatch.raft_rules.applying labwatch.raft_rules.cluster labwatch.raft_rules.commitment labwatch.raft_rules.elections
labwatch.raft_rules.findings labwatch.raft_rules.logs labwatch.raft_rules.monitor labwatch.raft_rules.newer_terms
labwatch.raft_rules.storage labwatch.raft_rules.terms labwatch.raft_rules.timers labwatch.raft_rules.traffic
labwatch.released_names labwatch.server_roles labwatch.service_index labwatch.service_places labwatch.source
labwatch.step_log labwatch.text_timeline labwatch.trial_index raft raft.api raft.check_events raft.command_summary
raft.config raft.delays raft.differences raft.leaks raft.locks_in_source raft.observer raft.persister raft.raft
raft.services raft.skeleton raft.thread_report raft.threads raft.without_kill
""".split()  # noqa: SIM905 - the modules of e33de1a; do not change them


def test_every_released_module_can_be_imported() -> None:
    for name in RELEASED:
        importlib.import_module(name)


def test_old_path_gives_the_module_itself_or_the_names_of_all_its_parts() -> None:
    for old, new in MOVED_MODULES.items():
        if isinstance(new, str):
            assert importlib.import_module(old) is importlib.import_module(new)
    wire_protocol = importlib.import_module("labrun.isolated.wire_protocol")
    assert wire_protocol.Connection
    assert wire_protocol.Frame


@pytest.mark.parametrize("name", ["raft.leaks", "kvraft.history", "labsim.thread_dump", "labwatch.trial_index"])
def test_old_path_can_be_the_first_import_of_a_program(name: str) -> None:
    subprocess.run([sys.executable, "-c", f"import {name}"], cwd=REPOSITORY, check=True)


WAYS = [[], ["--sim"], ["--isolate"], ["--sim", "--isolate"]]


@pytest.mark.parametrize("how", WAYS, ids="".join)
def test_own_module_hides_a_moved_one_and_the_others_stay(lab: Lab, how: list[str]) -> None:
    lab.solution("PAUSE = 0.01", "raft/delays.py")
    imports = "from raft.delays import PAUSE\nfrom raft.leaks import LeakWarning\n"
    lab.solution((REPOSITORY / "raft/skeleton.py").read_text() + imports, "raft/raft.py")
    test = "from raft.thread_report import describe_hang\n" + QUICK_TEST
    lab.run_quick("-k", "Other", "--raft", "raft/raft.py", *how, source=test).assert_outcomes(passed=1)


SERVICE_TEST = """
import pytest

pytestmark = getattr(pytest.mark, "3A")

def TestStarts3A(make_config):
    with make_config(1) as cfg:
        cfg.makeClient(cfg.All())
"""


@pytest.mark.parametrize("how", WAYS, ids="".join)
def test_service_of_a_handout_imports_its_own_common(lab: Lab, how: list[str]) -> None:
    service = shutil.copytree(REPOSITORY / "kvraft", lab.pytester.path / "ann/kvraft")
    for name, line in (("common.py", "OWN = True"), ("client.py", "from kvraft.common import OWN")):
        (service / name).write_text(f"{(service / name).read_text()}\n{line}\n")
    lab.run_quick("--service", "ann", *how, source=SERVICE_TEST).assert_outcomes(passed=1)
