"""The functions that decide verdicts and points, and their mutants."""

from collections.abc import Iterable
from dataclasses import dataclass
from fnmatch import fnmatchcase
from pathlib import Path
from random import Random
from typing import NamedTuple

from support.code_changes import Change, find_changes


class Code(NamedTuple):
    """Some functions of a file. Both fields are patterns for their names, separated by spaces."""

    file: str
    only: str = "*"
    without: str = ""  # functions that only word or draw a result

    def has(self, function: str) -> bool:
        outermost = function.partition(".")[0]
        is_named = any(fnmatchcase(outermost, pattern) for pattern in self.only.split())
        return is_named and not any(fnmatchcase(outermost, pattern) for pattern in self.without.split())


SUBJECTS = {
    "checks": (
        Code("labrpc/harness/config.py", only="end check checkTimeout _check_timeout_in_wait _fail_later"),
        Code("labrun/harness/cluster.py", only="_overtime"),
        Code(
            "raft/config.py",
            only="check* _states nCommitted _count_applied wait one _agree applier* ingestSnap _receive equal",
        ),
        Code("labrun/labs/raft/harness/services.py"),
        Code("raft/_harness/observed_raft.py"),
        Code("raft/_harness/received_values.py"),
        Code("labrun/labs/raft/harness/duties.py"),
        Code("labrun/labs/raft/harness/idle_traffic.py"),
        Code("kvraft/config.py", only="check* partition connect _must_answer_since"),
        Code("kvraft/workload.py"),
        Code("kvraft/_harness/clerk_config.py", only="check* _check* wait_for*"),
        Code("labrun/labs/service/harness/cluster.py", only="check* _check* state_size_of_majority"),
        Code("labrun/labs/kv/harness/config.py", only="check*"),
        Code("labrun/labs/shards/harness/config.py", only="check*"),
        Code("kvraft/_harness/client.py", only="Get check _record"),
        Code("shardctrler/config.py", only="check* reject"),
        Code("labrun/labs/shards/controller_harness/invariants.py", without="_describe"),
        Code("shardkv/config.py", only="check* saved_bytes"),
        Code("shardkv/workload.py"),
    ),
    "linearizability": (
        Code("kvraft/_harness/history.py", without="_explain"),
        Code("kvraft/_harness/linearizability.py"),
        Code("kvraft/_harness/contradictions.py"),
        Code("kvraft/_harness/operation.py", only="by_key"),
    ),
    "scoring": (Code("labrun/report/scoring.py"), Code("labrun/report/tally.py")),
    "grades": (
        Code(
            "labgrade/results/grades.py",
            without="lateness how_late *_summary *describe_* uploaded_names *_notes _why_not_run *_warnings* "
            "_for_students _failures",
        ),
        Code("labgrade/store/trial_results.py"),
        Code("labgrade/results/class_results.py", without="texts"),
    ),
    "lateness": (
        Code("labgrade/students/lateness.py", without="question_about_cells"),
        Code("labgrade/base/dates.py"),
        Code("labgrade/base/delay.py", without="describe_*"),
        Code("labgrade/results/late_work.py", without="_with_platforms_advice _unknown_hours"),
        Code("labgrade/results/attempts.py"),
        Code("labgrade/students/roster_dates.py"),
        Code("labgrade/platforms/moodle_times.py"),
    ),
    "files": (
        Code("labrun/solution/in_folder.py"),
        Code("labgrade/submissions/find_solution.py", without="_why_missing describe_choice _path_in_lab"),
        Code("labgrade/submissions/last_attempt.py"),
        Code("labgrade/store/current_files.py"),
        Code("labgrade/results/doubts.py"),
        Code("labgrade/results/version_doubts.py"),
    ),
    "matching": (
        Code("labgrade/students/matching.py", without="_ask* _question_* _describe _with_rows"),
        Code("labgrade/students/matches.py", without="joined_names"),
        Code("labgrade/students/lookup.py"),
        Code("labgrade/students/readings.py", without="choices"),
        Code("labgrade/students/student.py", without="label*"),
        Code("labgrade/students/student_index.py"),
    ),
    "uploads": (
        Code("labgrade/results/upload/rules.py", without="describe"),
        Code("labgrade/results/upload/contents.py"),
        Code("labgrade/results/gradebooks.py"),
        Code("labgrade/students/score_column.py"),
        Code("labgrade/store/class_lists.py"),
    ),
}


@dataclass(frozen=True)
class Mutant:
    """The project with one change."""

    subject: str
    file: str
    change: Change

    @property
    def name(self) -> str:
        return f"{self.subject} | {self.file} | {self.change.name}"


def find_mutants(root: Path) -> list[Mutant]:
    """Return all mutants of the project in `root`, in a fixed order."""
    mutants = []
    for subject, codes in SUBJECTS.items():
        for code in codes:
            for change in find_changes((root / code.file).read_text("utf-8"), arithmetic=True):
                # "early" imitates a mistake of order in a handler, and mostly repeats a statement here.
                if code.has(change.function) and not change.kind.startswith("early"):
                    mutants.append(Mutant(subject, code.file, change))
    return mutants


def draw(mutants: Iterable[Mutant], count: int, seed: int) -> list[Mutant]:
    """Return a sample, in the order of files and lines.

    Each mutant draws its own lot, so that a change elsewhere in the code leaves most of the sample as it is.
    """
    by_lot = sorted(mutants, key=lambda mutant: Random(f"{seed} {mutant.name}").random())
    return sorted(by_lot[:count], key=lambda mutant: (mutant.file, mutant.change.line))
