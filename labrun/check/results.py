"""The results of --check: the entries and verdicts of this check, and the passes that the store has for this code.

The store keeps no entry, because the cause may lie outside the solution and be gone by then. The next check repeats the
entry's trial instead.
"""

from collections import Counter
from collections.abc import Iterable, Mapping, Sequence
from typing import NamedTuple, get_args

import msgspec

from labrun.check.checks import HUNT, TESTS, Check, SelectedPart
from labrun.check.entries import Entry, entries_of
from labrun.check.queue import Item
from labrun.check.worker.exchange import WorkerOutcome
from labrun.hunt.scenario import Tried
from labrun.report.mistakes import Level, by_mistake
from labrun.report.tally import Tally, Verdict, verdict_of
from labrun.run.watchers.polling import Polling
from labrun.session.hunts.checklist import State
from labrun.session.items.claims import EarlierExplanation
from labrun.session.result_store import ResultStore, StoredResult, kind_of_message
from labrun.trial_id import portable

MAX_NOTES = 20


class CodeUnderTest(NamedTuple):
    """How the store identifies the code that the tests of a part run; see StoredResult."""

    solution: str
    version: str
    context: str


class Results:
    """The results of one check. `subjects` has those of the parts, and `addresses` those of the tests, by their names.

    `settings` are the check's options of pytest, and `run` is its name for `--seed failed`.
    """

    def __init__(
        self,
        store: ResultStore,
        subjects: Mapping[str, CodeUnderTest],
        addresses: Mapping[str, str],
        settings: tuple[str, ...] = (),
        run: str = "",
    ) -> None:
        self.settings = settings
        self._run = run
        self._problems: Counter[str] = Counter()  # by test: the number that this check has stored
        self.entries: list[Entry] = []  # the first one with each key
        self.notes: dict[str, None] = {}  # about what the trials could not check, and hints
        self.polling: Polling | None = None  # of the inspected trial that a longer sleep would speed up most
        self.recorded: dict[str, dict[str, EarlierExplanation]] = {}  # by part, for Job.recorded
        # By a rule that has an entry: the trials that have broken it, too, and gone on. These have no entry.
        self.later_breaks: dict[str, set[tuple[Check, str, Verdict]]] = {}
        self._store, self._subjects, self._addresses = store, subjects, addresses
        self._tallies: dict[str, Tally] = {}  # by check. A trial's number is its seed
        self._passes: Counter[tuple[str, str]] = Counter()  # of tests and walks, by check and test
        self._written: dict[tuple[str, str], dict[str, bool]] = {}  # by hunt and name: Result.is_reached by situation

    # --- the store ---

    def load_passes(self, parts: Sequence[SelectedPart], checks: Iterable[Check]) -> None:
        """Count the passes of earlier checks of the same code."""
        places = {
            (*self._subjects[part.name], self._address(test), check.options): (check, test)
            for check in checks
            for part in parts
            for test in part.tests_of(check)
        }
        for result in self._store:
            if place := places.get((result.solution, result.version, result.context, result.test, result.way)):
                self._count_pass(*place, result)
                self._add_notes(result.notes)

    def problems_in(self, part: SelectedPart) -> dict[str, list[StoredResult]]:
        """Return the stored problems of each test and of the hunt, the newest first."""
        problems = self._store.problems_of(*self._subjects[part.name])
        tests = [*part.tests, *part.tests_of(HUNT)]
        return {test: [each for each in problems if each.test == self._address(test)] for test in tests}

    def version_of(self, part: SelectedPart) -> str:
        return self._subjects[part.name].version

    def retire(self, part: SelectedPart, problems: Iterable[StoredResult]) -> None:
        self._store.retire(problems, self._subjects[part.name].context)

    def _address(self, test: str) -> str:
        return portable(self._addresses.get(test, test))

    def _result(self, item: Item, seed: int, **fields: object) -> StoredResult:
        subject = self._subjects[item.part.name]
        settings = item.repeats.settings if item.repeats else self.settings
        test = self._address(item.test)
        result = StoredResult(solution=subject.solution, version=subject.version, test=test, way=item.way, seed=seed)
        return msgspec.structs.replace(result, settings=settings, **fields)

    # --- new results ---

    def add_entries(self, item: Item, outcome: WorkerOutcome, position: int) -> list[Entry]:
        """Return the entries of a trial or a scenario, keep the new ones, and store it if it must run again."""
        record = outcome.record
        self.recorded.setdefault(item.part.name, {}).update(outcome.recorded)
        if outcome.polling and outcome.polling.speedup > (self.polling.speedup if self.polling else 0):
            self.polling = outcome.polling
        entries = [] if record.cause == "load" else list(entries_of(outcome, item.part, item.check, position))
        known = {entry.key for entry in self.entries}
        new = [entry for entry in entries if entry.key not in known]
        self.entries += new
        is_problem = new or record.excused or any(outcome.scenario or entry.level != "warning" for entry in entries)
        if is_problem and record.cause != "import":  # every trial shows an import error, so it needs no stored seed
            seed = outcome.scenario.seed if outcome.scenario else record.trial
            fields = {"verdict": verdict_of(record), "kind": kind_of_message(record.message)}
            problem = self._result(item, seed, is_problem=True, scenario=outcome.scenario, **fields)
            if item.check != HUNT:  # `--seed failed` runs a test's failures as its first trials
                trial = seed if item.test in item.part.scenarios else self._problems[item.test]
                problem = msgspec.structs.replace(problem, run=self._run, trial=trial)
                self._problems[item.test] += 1
            self._store.add(problem)
        return entries

    def add_trial(self, item: Item, outcome: WorkerOutcome, entries: Sequence[Entry]) -> State:
        """Count a test's trial, whose entries have been added. Return its state."""
        record = outcome.record
        verdict = verdict_of(record)
        if record.passed and outcome.reported_rules:
            verdict = verdict_of(record.changed(outcome="failed", cause="paper"))
            for rule in outcome.reported_rules:
                self.later_breaks.setdefault(rule, set()).add((item.check, item.test, verdict))
        notes = (*record.unchecked, *([f"hint: {outcome.hint}"] if outcome.hint else ()))
        self._add_notes(notes)
        if verdict in ("passed", "warning") and not entries:
            self._add_pass(item, record.trial, verdict=verdict, notes=notes)
            return "passed"
        if not item.repeats or item.repeats.settings == self.settings:
            self.tally(item.check).verdicts.setdefault(item.test, {})[record.trial] = verdict
        return "with a warning" if verdict in ("passed", "warning") and _are_warnings(entries) else "FAILED"

    def add_scenario(self, item: Item, tried: Tried, entries: Sequence[Entry]) -> State:
        """Count a scenario, or one of its cases, whose entries have been added. Return its state."""
        self._add_notes(tried.notes)
        if tried.has_failed:
            self.tally(HUNT).verdicts.setdefault(item.test, {})[tried.seed] = "failure"
        if tried.is_off_topic:  # the line of that rule shows the failure
            return "not reached"
        if tried.has_failed or entries:
            return "with a warning" if not tried.has_failed and _are_warnings(entries) else "FAILED"
        if not item.repeats:
            fields = {"written": item.written, "situation": tried.situation, "is_reached": tried.is_reached}
            self._add_pass(item, tried.seed, notes=tried.notes, **fields)
        return "passed" if tried.is_reached else "not reached"

    def _add_pass(self, item: Item, seed: int, **fields: object) -> None:
        """A pass with other options cannot stand for the check's own trial."""
        result = self._result(item, seed, context=self._subjects[item.part.name].context, **fields)
        if (result.way, result.settings) == (item.check.options, self.settings):
            self._store.add(result)
            self._count_pass(item.check, item.test, result)

    def _count_pass(self, check: Check, test: str, result: StoredResult) -> None:
        if result.written:
            self._written.setdefault((test, result.written), {})[result.situation] = result.is_reached
        elif result.seed not in (verdicts := self.tally(check).verdicts.setdefault(test, {})):
            verdicts[result.seed] = result.verdict
            self._passes[check.name, test] += 1

    def _add_notes(self, notes: Iterable[str]) -> None:
        if len(self.notes) < MAX_NOTES:
            self.notes |= dict.fromkeys(notes)

    # --- what is known ---

    def tally(self, check: Check) -> Tally:
        return self._tallies.setdefault(check.name, Tally())

    def known_state(self, item: Item) -> State | None:
        """Return the state of an item that need not run, because other trials have passed in its place."""
        if item.repeats:
            return None
        if not item.written:
            return "passed" if item.number < self._passes[item.check.name, item.test] else None
        is_reached = self._written.get((item.test, item.written), {}).get("")
        if is_reached is None:  # the scenario has not run
            return None
        return "passed" if is_reached else "not reached"

    def passed_cases(self, item: Item) -> list[str]:
        """Return the situations of a written scenario's cases that have passed."""
        return list(self._written.get((item.test, item.written), ()))

    def has_test_failed(self, test: str) -> bool:
        """Whether a test has failed its own checks in a plain trial. After a broken rule, its next trials go on."""
        return "failure" in self.tally(TESTS).verdicts.get(test, {}).values()

    def is_unwritten(self, part: SelectedPart) -> bool:
        """Whether a part's first test has failed in all trials so far, so that the student has much left to write."""
        if part.tests[0] in part.scenarios or not part.is_whole:
            return False
        return set(self.tally(TESTS).verdicts.get(part.tests[0], {}).values()) == {"failure"}

    def reached(self, parts: Sequence[SelectedPart]) -> Sequence[SelectedPart]:
        """Return the parts up to the first one that is not written yet. The later ones build on it."""
        reached = []
        for part in parts:
            reached.append(part)
            if self.is_unwritten(part):
                break
        return reached

    def entries_in(self, part: SelectedPart) -> list[Entry]:
        """Return a part's entries: the worst first, and then in the order of the queue."""
        entries = [entry for entry in self.entries if entry.part == part.name]
        return sorted(entries, key=lambda entry: (get_args(Level).index(entry.level), entry.position))

    def reported_rules(self, part: SelectedPart) -> frozenset[str]:
        """Return the rules for which a part has a failure."""
        failures = (entry.record for entry in self.entries_in(part) if entry.level == "failure")
        return frozenset(record.failed_rule for record in failures if record.failed_rule)

    def has_failed(self, part: SelectedPart, test: str = "") -> bool:
        """Whether a part, or one of its tests, has a failure among its entries."""
        failures = (entry for entry in self.entries if entry.part == part.name and entry.level == "failure")
        return any(test in ("", entry.record.test) for entry in failures)

    def groups(self, parts: Sequence[SelectedPart], shown: Sequence[Entry] = ()) -> list[list[Entry]]:
        """Return the entries of each mistake, the earliest part first.

        One entry is enough for an unwritten part and the parts after it, unless the check has `shown` more.
        """
        entries, reached = [], self.reached(parts)
        for part in parts:
            for place, entry in enumerate(self.entries_in(part)):
                if entry in shown:
                    entries.append(entry)
                elif part in reached:
                    is_surplus = place > 0 and self.is_unwritten(part)
                    if not is_surplus:
                        entries.append(entry)
        return by_mistake(entries)


def _are_warnings(entries: Iterable[Entry]) -> bool:
    return all(entry.level == "warning" for entry in entries)
