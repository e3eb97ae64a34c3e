"""The old paths of modules that a released version offered, and the import finder that keeps them working.

An old path gives the same module object as the new one, unless the module was split. Python asks this finder last, so a
student's own file with an old name, such as `raft/delays.py`, comes first. A module that became a package of the same
name exports its names itself, and labrun.released_names has single names that have left their modules.

The finders of other packages execute this file while they hold Python's import lock. So it must import only modules
that are loaded already.
"""

import importlib
import os
from importlib.machinery import ModuleSpec, SourceFileLoader
from types import CodeType, ModuleType

MOVED_MODULES: dict[str, str | tuple[str, ...]] = {
    "raft.check_events": "labrpc.harness.check_events",
    "raft.command_summary": "labrpc.harness.command_summary",
    "raft.delays": "raft._harness.scenarios.delays",
    "raft.differences": "raft._harness.differences",
    "raft.leaks": "labrpc.harness.stacks.leaks",
    "raft.locks_in_source": "labrpc.harness.stacks.locks_in_source",
    "raft.observer": "labrpc.harness.observer",
    "raft.services": "raft._harness.services",
    "raft.thread_report": "labrpc.harness.stacks.thread_report",
    "raft.threads": "labrpc.harness.stacks.threads",
    "raft.without_kill": "raft._harness.without_kill",
    "kvraft.clerk_calls": "kvraft._harness.clerk_calls",
    "kvraft.contradictions": "kvraft._harness.contradictions",
    "kvraft.history": "kvraft._harness.history",
    "kvraft.linearizability": "kvraft._harness.linearizability",
    "kvraft.observed_raft": "kvraft._harness.observed_raft",
    "kvraft.operation": "kvraft._harness.operation",
    "labsim.access_history": "labsim.race.access_history",
    "labsim.access_hooks": "labsim.race.access_hooks",
    "labsim.attributes": "labsim.race.attributes",
    "labsim.ctrl_c": "labsim.scheduler.ctrl_c",
    "labsim.dataclass_cache": "labsim.modules.dataclass_cache",
    "labsim.function_scopes": "labsim.race.function_scopes",
    "labsim.greenlet_pool": "labsim.scheduler.greenlet_pool",
    "labsim.hang_detector": "labsim.scheduler.hang_detector",
    "labsim.importer": "labsim.modules.importer",
    "labsim.instrument": "labsim.race.instrument",
    "labsim.primitives": "labsim.scheduler.primitives",
    "labsim.python_versions": "labsim.scheduler.python_versions",
    "labsim.race_detector": "labsim.race.detector",
    "labsim.race_report": "labsim.race.report",
    "labsim.shared_modules": "labsim.modules.shared_modules",
    "labsim.shared_variables": "labsim.race.shared_variables",
    "labsim.simulated_thread": "labsim.scheduler.simulated_thread",
    "labsim.spin_watchdog": "labsim.scheduler.spin_watchdog",
    "labsim.stdlib_shims": "labsim.modules.stdlib_shims",
    "labsim.thread_dump": "labsim.scheduler.thread_dump",
    "labsim.thread_exit": "labsim.scheduler.thread_exit",
    "labsim.time_shims": "labsim.modules.time_shims",
    "labsim.unsupported": "labsim.modules.unsupported",
    "labsim.vector_clocks": "labsim.race.vector_clocks",
    "labwatch.call_graph": "labwatch.source.call_graph",
    "labwatch.causes": ("labrun.labs.lab2.diagnoses",),
    "labwatch.causes.common": "labrun.labs.lab2.diagnoses.common",
    "labwatch.causes.lab2": "labrun.labs.lab2.diagnoses",
    "labwatch.causes.lab3": "labrun.labs.lab3.diagnoses",
    "labwatch.causes.pointers": "labrun.labs.lab2.places",
    "labwatch.causes.applying": "labrun.labs.lab2.diagnoses.applying",
    "labwatch.causes.elections": "labrun.labs.lab2.diagnoses.election_stages",
    "labwatch.causes.interface": "labrun.labs.lab2.diagnoses.interface",
    "labwatch.causes.leaders": "labrun.labs.lab2.diagnoses.election_stages",
    "labwatch.causes.persistence": "labrun.labs.lab2.diagnoses.persistence",
    "labwatch.causes.pitfalls": "labwatch.detectors.pitfalls",
    "labwatch.causes.replication": "labrun.labs.lab2.diagnoses.log_stages",
    "labwatch.causes.request_numbers": "labrun.labs.lab3.diagnoses.request_numbers",
    "labwatch.causes.rules": "labrun.labs.lab2.diagnoses.rules",
    "labwatch.causes.service_progress": "labrun.labs.lab3.diagnoses.service_progress",
    "labwatch.causes.service_results": "labrun.labs.lab3.diagnoses.wrong_effects",
    "labwatch.causes.threads": "labrun.labs.lab2.diagnoses.threads",
    "labwatch.code_patterns": "labwatch.source.code_patterns",
    "labwatch.code_places": "labrun.labs.lab2.places",
    "labwatch.columns": "labwatch.views.text_timeline",
    "labwatch.message_fields": "labrun.labs.lab2.model.message_fields",
    "labwatch.message_text": "labrun.labs.lab2.model.message_text",
    "labwatch.newer_terms": "labrun.labs.lab2.rules.newer_terms",
    "labwatch.paper": "labwatch.released_names",
    "labwatch.raft_rules": ("labrun.labs.lab2.rules",),
    "labwatch.raft_rules.applying": "labrun.labs.lab2.rules.applying",
    "labwatch.raft_rules.cluster": "labrun.labs.lab2.model.cluster",
    "labwatch.raft_rules.commitment": "labrun.labs.lab2.rules.commitment",
    "labwatch.raft_rules.elections": "labrun.labs.lab2.rules.elections",
    "labwatch.raft_rules.findings": "labrun.labs.lab2.rules.findings",
    "labwatch.raft_rules.logs": "labrun.labs.lab2.rules.logs",
    "labwatch.raft_rules.monitor": "labrun.labs.lab2.rules.monitor",
    "labwatch.raft_rules.newer_terms": "labrun.labs.lab2.rules.newer_terms",
    "labwatch.raft_rules.storage": "labrun.labs.lab2.rules.storage",
    "labwatch.raft_rules.terms": "labrun.labs.lab2.rules.terms",
    "labwatch.raft_rules.timers": "labrun.labs.lab2.rules.timers",
    "labwatch.raft_rules.traffic": "labrun.labs.lab2.rules.traffic",
    "labwatch.server_roles": "labrun.labs.lab2.model.server_roles",
    "labwatch.service_index": "labrun.labs.lab3.service_model",
    "labwatch.service_places": "labrun.labs.lab3.places",
    "labwatch.step_log": "labwatch.views.trial_log",
    "labwatch.text_timeline": "labwatch.views.text_timeline",
    "labwatch.trial_index": "labrun.labs.lab2.diagnoses.raft_model",
    "labrun.busy_loops": "labrun.watchers.busy_loops",
    "labrun.excerpt": "labrun.worded_finding",
    "labrun.current_course_names": "labrun.command_line.current_course_names",
    "labrun.evidence": "labrun.trials.evidence",
    "labrun.hang_watchdog": "labrun.watchers.hang_watchdog",
    "labrun.hunt.generate": ("labrun.labs.lab2.hunt.plan", "labrun.hunt.shrink"),
    "labrun.hunt.patterns": "labrun.labs.lab2.hunt.patterns",
    "labrun.hunt.pytest_items": "labrun.items.hunt_items",
    "labrun.hunt.scenario": "labrun.labs.lab2.hunt.interpreter",
    "labrun.hunt.situations": "labrun.labs.lab2.hunt.situations",
    "labrun.integrity": "labrun.guards.integrity",
    "labrun.interrupted_trials": "labrun.items.shared_folder",
    "labrun.isolated.attributes": "labrun.isolated.protocol.attributes",
    "labrun.isolated.clock": "labrun.isolated.judge.clock",
    "labrun.isolated.election_check": "labrun.labs.lab2.isolated.election_check",
    "labrun.isolated.fork_server": ("labrun.isolated.server.fork_server", "labrun.isolated.protocol.fork_commands"),
    "labrun.isolated.launcher": "labrun.isolated.judge.launcher",
    "labrun.isolated.local_classes": "labrun.isolated.server.local_classes",
    "labrun.isolated.message_schema": "labrun.isolated.protocol.message_schema",
    "labrun.isolated.processor": "labrun.isolated.protocol.processor",
    "labrun.isolated.quota": "labrun.isolated.judge.server_proxy",
    "labrun.isolated.real_clock": "labrun.isolated.judge.real_clock",
    "labrun.isolated.reports": "labrun.isolated.judge.reports",
    "labrun.isolated.run": "labrun.isolated.judge.run",
    "labrun.isolated.server_process": "labrun.isolated.server.real_server",
    "labrun.isolated.server_proxy": "labrun.isolated.judge.server_proxy",
    "labrun.isolated.service_judge": "labrun.labs.lab3.isolated.judge",
    "labrun.isolated.service_process": "labrun.labs.lab3.isolated.maker",
    "labrun.isolated.shared_clock": "labrun.isolated.judge.shared_clock",
    "labrun.isolated.shared_state": "labrun.solution.shared_state",
    "labrun.isolated.solution_server": "labrun.isolated.server.solution_server",
    "labrun.isolated.turns": "labrun.isolated.protocol.turns",
    "labrun.isolated.virtual_server": "labrun.isolated.server.virtual_server",
    "labrun.isolated.wire_protocol": ("labrun.isolated.protocol.frames", "labrun.isolated.protocol.connection"),
    "labrun.isolated.workers": "labrun.isolated.judge.thread_pool",
    "labrun.item_runner": "labrun.items.item_runner",
    "labrun.lab_tests": "labrun.command_line.collection",
    "labrun.locked_calls": "labrun.watchers.locked_calls",
    "labrun.options": "labrun.command_line.options",
    "labrun.output_capture": "labrun.guards.output_capture",
    "labrun.package_names": "labrun.solution.package_names",
    "labrun.pytest_internals": "labrun.command_line.pytest_internals",
    "labrun.raft_in_folder": "labrun.solution.in_folder",
    "labrun.real_time": "labrun.trials.real_time",
    "labrun.refused_by_graders": "labrun.items.refused_by_graders",
    "labrun.refused_calls": "labrun.guards.refused_calls",
    "labrun.repeat_command": "labrun.command_line.repeat_command",
    "labrun.rule_check": "labrun.watchers.rule_check",
    "labrun.sanitize": "labrpc.harness.wording",
    "labrun.seeds": "labrun.command_line.seeds",
    "labrun.service": ("labrun.solution.locate", "labrun.solution.solutions"),
    "labrun.settings": "labrun.command_line.settings",
    "labrun.simulated_world": "labrun.trials.simulated_world",
    "labrun.solution_imports": "labrun.solution.imports",
    "labrun.solution_logging": "labrun.guards.solution_logging",
    "labrun.standstills": "labrun.watchers.standstills",
    "labrun.terminal": "labrun.items.terminal",
    "labrun.trial_report": "labrun.items.trial_report",
    "labrun.trial_run": "labrun.trials.trial_run",
    "labrun.virtual_time": "labrun.trials.virtual_time",
    "labrun.which_half": "labrun.trials.which_half",
    "labgrade.archives": "labgrade.submissions.archives",
    "labgrade.batch": "labgrade.running.batch",
    "labgrade.block_runner": "labgrade.running.block_runner",
    "labgrade.bubblewrap": "labgrade.sandbox.bubblewrap",
    "labgrade.busy_machine_retries": "labgrade.running.busy_machine_retries",
    "labgrade.class_folder": "labgrade.store.intake",
    "labgrade.class_grading": ("labgrade.commands.grade", "labgrade.commands.decisions"),
    "labgrade.cluster": "labgrade.running.cluster",
    "labgrade.confine": "labgrade.sandbox.confine",
    "labgrade.export_names": ("labgrade.submissions.export_names", "labrpc.harness.wording"),
    "labgrade.feedback_files": "labgrade.results.feedback_files",
    "labgrade.find_raft": "labgrade.submissions.find_solution",
    "labgrade.gallery": "labgrade.commands.gallery",
    "labgrade.give_up": "labgrade.running.give_up",
    "labgrade.grade_texts": "labgrade.results.texts",
    "labgrade.gradebooks": "labgrade.results.gradebooks",
    "labgrade.graded": "labgrade.store.trial_results",
    "labgrade.graded_tests": "labgrade.base.selection",
    "labgrade.grades": "labgrade.results.grades",
    "labgrade.grades_folder": "labgrade.store.grades_folder",
    "labgrade.gradescope_results": "labgrade.results.gradescope_results",
    "labgrade.handout_pages": "labgrade.handout.handout_pages",
    "labgrade.installed_packages": "labgrade.submissions.installed_packages",
    "labgrade.kept_roster": "labgrade.store.kept_roster",
    "labgrade.last_attempt": "labgrade.submissions.last_attempt",
    "labgrade.lateness": "labgrade.students.lateness",
    "labgrade.outdated_results": "labgrade.store.outdated_results",
    "labgrade.pages": "labgrade.results.pages",
    "labgrade.paths": "labgrade.base.paths",
    "labgrade.policy": "labgrade.base.policy",
    "labgrade.process": "labgrade.running.launch",
    "labgrade.progress": ("labgrade.running.progress", "labgrade.commands.status"),
    "labgrade.protocol": "labgrade.worker.run_folder",
    "labgrade.publish": "labgrade.results.publish",
    "labgrade.repeat": "labgrade.commands.repeat",
    "labgrade.resubmissions": "labgrade.store.resubmissions",
    "labgrade.returning": "labgrade.results.uploads",
    "labgrade.roster": "labgrade.students.roster",
    "labgrade.roster_columns": "labgrade.students.roster_columns",
    "labgrade.roster_dates": "labgrade.students.roster_dates",
    "labgrade.safe_copy": ("labgrade.submissions.safe_copy", "labrpc.harness.wording"),
    "labgrade.sandbox_files": "labgrade.sandbox.files",
    "labgrade.sandboxed_process": "labgrade.sandbox.process",
    "labgrade.sandboxed_servers": "labgrade.sandbox.servers",
    "labgrade.score_column": "labgrade.students.score_column",
    "labgrade.scratch": "labgrade.base.scratch",
    "labgrade.similar_submissions": "labgrade.submissions.similar_submissions",
    "labgrade.student_lookup": "labgrade.students.lookup",
    "labgrade.submission_copy": "labgrade.submissions.submission_copy",
    "labgrade.trial_counts": "labgrade.store.trial_results",
    "labgrade.which_half": "labgrade.commands.which_half",
    "labgrade.worker_plugin": "labrun.worker.plugin",
    "labgrade.workflow": "labgrade.handout.workflow",
}
"""The new path for each old one, or the modules into which it was split."""


class Finder:
    """Finds and loads a module under its old path.

    Another thread may use a module as soon as it is in `sys.modules`. So `create_module` returns the finished module.
    """

    def __init__(self) -> None:
        self._own_specs: dict[ModuleType, ModuleSpec | None] = {}

    def find_spec(self, name: str, path: object = None, target: object = None) -> ModuleSpec | None:
        if name not in MOVED_MODULES:
            return None
        is_package = any(old.startswith(f"{name}.") for old in MOVED_MODULES)
        spec = ModuleSpec(name, self, origin=_file_of(name), is_package=is_package)  # type: ignore[arg-type]
        spec.has_location = True
        return spec

    def create_module(self, spec: ModuleSpec) -> ModuleType:
        new = MOVED_MODULES[spec.name]
        if isinstance(new, str):
            module = importlib.import_module(new)
            self._own_specs.setdefault(module, module.__spec__)
            return module
        module = ModuleType(spec.name)
        for part in map(importlib.import_module, reversed(new)):
            vars(module).update({name: value for name, value in vars(part).items() if not name.startswith("__")})
        return module

    def exec_module(self, module: ModuleType) -> None:
        """Give the module its own spec back, which Python has replaced by the old path's."""
        module.__spec__ = self._own_specs.get(module, module.__spec__)

    def get_code(self, name: str) -> CodeType | None:
        """Return the code that `python -m` runs."""
        return SourceFileLoader(name, _file_of(name)).get_code(name)


def _file_of(old: str) -> str:
    """Return the file of the module that has replaced an old one, or of the first of its parts."""
    new = MOVED_MODULES[old]
    home = os.path.dirname(os.path.dirname(os.path.abspath(__file__)))
    path = os.path.join(home, *(new if isinstance(new, str) else new[0]).split("."))
    return os.path.join(path, "__init__.py") if os.path.isdir(path) else f"{path}.py"
